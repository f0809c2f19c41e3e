//! Defines the individual changes that a suggestion consists of, and formats them as text. `step_edits` turns the
//! changes into edits of objects, and `chart_values` turns them into Helm values.

use serde_json::{Value, json};

use crate::kubernetes::{ObjectRef, Place, Pointer, scalar_to_string};
use crate::operators::{CONTAINER, Component, FeatureSwitch, OperatorFeature, format_field_path};
use crate::purpose::{PURPOSE, Purpose};
use crate::rules::maxmemory::size;
use crate::workload::HelmValueEdit;

pub(in crate::rules) const ANTI_AFFINITY: &str = "a preferred podAntiAffinity with topologyKey kubernetes.io/hostname";

/// One suggested change to a server, or to an object around the server.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum AdviceStep {
    /// Sets a directive of redis.conf.
    Directive {
        name: String,
        value: String,
    },
    /// Lowers maxmemory to this number of bytes.
    LowerMaxmemory(u64),
    /// Raises the memory limit and the memory request to this quantity.
    RaiseLimit(String),
    /// Sets the memory request and the memory limit to this quantity.
    Memory(String),
    CpuRequest(String),
    /// Raises the CPU limit to this number of cores.
    CpuLimit(u64),
    /// Sets a field of the workload, or of another object. A null value removes the field.
    Field {
        object: Option<ObjectRef>,
        at: Pointer,
        value: Value,
    },
    /// Changes the quorum, which is the last argument of the `sentinel monitor` line.
    Quorum {
        line: Place,
        old: u64,
        new: u64,
    },
    Purpose(Purpose),
    /// Mounts a PersistentVolumeClaim of this size at the data directory.
    Claim(String),
    /// Raises the storage request of a claim or a claim template.
    ClaimSize {
        request: Place,
        size: String,
    },
    /// Sets a Deployment's strategy to `Recreate`.
    Recreate,
    DisruptionBudget,
    /// Creates a headless Service with this name that selects the Pods.
    HeadlessService(String),
    /// Raises a probe's timeout or delay.
    ProbeTiming {
        at: Pointer,
        seconds: i64,
        /// The pointer to a probe command that has its own timeout, and the new command, which times out one second
        /// before the probe.
        command: Option<(Pointer, Value)>,
    },
    /// Adds a `readinessProbe` to a container that has none. If `port` is `None`, the probe can be added only through
    /// Helm values.
    ReadinessProbe {
        at: Pointer,
        port: Option<u16>,
        /// The port to pass to `redis-cli -p` in the probe; `None` if the default port is correct.
        ping_port: Option<u16>,
    },
    /// Adds a `startupProbe` that waits up to `seconds` for the server to load its data.
    StartupProbe {
        at: Pointer,
        probe: Value,
        seconds: u64,
    },
    /// Adds a preferred `podAntiAffinity` that spreads the selected Pods over different nodes.
    Spread {
        at: Pointer,
        selector: Value,
    },
    /// Adds `redis_exporter` as a sidecar.
    Exporter {
        /// True if the server uses a Bitnami image that the registry no longer serves. The chart's default exporter
        /// image is then unavailable too.
        is_image_gone: bool,
        /// True if the kind `ServiceMonitor` is known to be in use. Without that CRD, a Helm release that contains a
        /// ServiceMonitor fails to install.
        has_monitors: bool,
        /// The fields of the exporter's container that are derived from the server's; JSON null to keep the chart's
        /// defaults.
        fields: Value,
    },
    /// Sets a password from the key `password` of the named Secret; `None` if the user has to choose the Secret.
    Password(Option<String>),
    /// Gives the exporter the server's password. The value is the `valueFrom` of the environment variable.
    ExporterPassword(Value),
    /// Sets a Dragonfly flag. `list` is the name of the field in which the user writes flags, such as `extraArgs`.
    Flag {
        list: String,
        name: &'static str,
        value: String,
    },
    /// Sets Helm values. Only the module `chart_words` creates this variant, by translating one of the other variants.
    Values {
        clause: AdviceClause,
        edits: Vec<HelmValueEdit>,
    },
}

/// The text for one step of a suggestion, split into the verb and the rest so that consecutive steps can share a verb.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct AdviceClause {
    pub(in crate::rules) verb: &'static str,
    pub(in crate::rules) rest: String,
}

impl AdviceStep {
    pub(crate) fn set_directive(name: &str, value: impl Into<String>) -> Self {
        Self::Directive { name: name.to_owned(), value: value.into() }
    }

    /// Creates a step that sets a field of the workload.
    pub(crate) fn set_workload_field(at: Pointer, value: impl Into<Value>) -> Self {
        Self::Field { object: None, at, value: value.into() }
    }

    /// Creates the step that sets the field `at`. If the field is a probe's timing, `probe_command` is the accompanying
    /// change to the probe's command.
    pub(crate) fn from_field_change(at: Pointer, value: &Value, probe_command: Option<(Pointer, Value)>) -> Self {
        match value.as_i64() {
            Some(seconds) if at.parent().is_some_and(|probe| probe.as_str().ends_with("Probe")) => {
                Self::ProbeTiming { at, seconds, command: probe_command }
            }
            _ => Self::set_workload_field(at, value.clone()),
        }
    }

    /// Creates a step that sets a field of an object other than the workload.
    pub(crate) fn set_field_of_object(object: &ObjectRef, at: Pointer, value: impl Into<Value>) -> Self {
        Self::Field { object: Some(object.clone()), at, value: value.into() }
    }

    pub(crate) fn set_replicas(count: u64) -> Self {
        Self::set_workload_field(Pointer::new("/spec/replicas"), count)
    }

    /// Returns the step's edits of Helm values. The slice is empty unless the step is `Values`.
    pub(crate) fn helm_value_edits(&self) -> &[HelmValueEdit] {
        if let Self::Values { edits, .. } = self { edits } else { &[] }
    }

    /// Returns the field of the custom resource that makes the operator create the claim or PodDisruptionBudget of this
    /// step.
    pub(crate) fn find_operator_feature_field<'c>(&self, component: &'c Component) -> Option<&'c FeatureSwitch> {
        let feature = match self {
            Self::Claim(_) => OperatorFeature::Claim,
            Self::DisruptionBudget => OperatorFeature::DisruptionBudget,
            _ => return None,
        };
        component.switches.iter().find(|switch| switch.feature == feature)
    }

    /// Returns a phrase such as `in spec.config`, for the location of a directive in the component's custom resource.
    fn describe_directive_location_in_resource(&self, component: Option<&Component>) -> Option<String> {
        let (Self::Directive { value, .. }, Some(component)) = (self, component) else { return None };
        component
            .describe_where_to_put_directive_if_appending_fails(value)
            .or(component.directives.as_ref().map(|field| format!("in {}", format_field_path(field))))
    }

    /// Formats the step as advice. If `component` is given, the advice uses the field names of its custom resource.
    fn format_as_clause(&self, component: Option<&Component>) -> AdviceClause {
        if let Some(FeatureSwitch { field, value, .. }) =
            component.and_then(|component| self.find_operator_feature_field(component))
        {
            return AdviceClause { verb: "set", rest: format!("{} to {value}", format_field_path(field)) };
        }
        let (verb, rest) = match self {
            Self::Directive { name, value } => match self.describe_directive_location_in_resource(component) {
                Some(place) => ("set", format!("`{name} {value}` {place}")),
                None => ("set", format!("`{name} {value}`")),
            },
            Self::LowerMaxmemory(bytes) => ("lower", format!("maxmemory to {}", size::format_redis_size(*bytes))),
            Self::RaiseLimit(amount) => ("raise", format!("the limit to {amount} and the request with it")),
            Self::Memory(amount) => (
                "set",
                format!("{0}.requests.memory and {0}.limits.memory to {amount}", resources_field_name(component)),
            ),
            Self::CpuRequest(amount) => ("request", format!("{amount} of CPU")),
            Self::CpuLimit(cores) => ("raise", format!("the CPU limit to {cores}")),
            Self::Field { object, at, value } => return format_field_change(object.as_ref(), at, value, component),
            Self::Quorum { new, .. } => ("set", format!("the quorum to {new}")),
            Self::Purpose(purpose) => ("annotate", format!("it with `{PURPOSE}: {purpose}`")),
            Self::Claim(size) => ("mount", format!("a PersistentVolumeClaim of {size} at the data directory")),
            Self::ClaimSize { size, .. } => ("request", format!("{size} or more")),
            Self::Recreate => ("set", "the strategy to Recreate".to_owned()),
            Self::DisruptionBudget => {
                ("create", "a PodDisruptionBudget with maxUnavailable: 1 and the Pods' labels as selector".to_owned())
            }
            Self::HeadlessService(name) => {
                ("create", format!("a headless Service {name} (clusterIP: None) with the Pods' labels as selector"))
            }
            Self::ProbeTiming { at, seconds, command: None } => {
                ("raise", format!("{} to {seconds}", at.segments().last().unwrap_or_default()))
            }
            Self::ProbeTiming { seconds, .. } => {
                ("raise", format!("the command's own timeout to {} s and timeoutSeconds to {seconds}", seconds - 1))
            }
            Self::ReadinessProbe { port: Some(port), .. } => {
                ("add", format!("a readinessProbe with a tcpSocket on port {port}"))
            }
            Self::ReadinessProbe { ping_port, .. } => {
                let option = ping_port.map_or(String::new(), |port| format!(" -p {port}"));
                ("add", format!("a readinessProbe that runs `redis-cli{option} ping` and expects PONG"))
            }
            Self::StartupProbe { seconds, .. } => {
                ("add", format!("a startupProbe that runs the livenessProbe's command for up to {seconds} s"))
            }
            Self::Spread { .. } => ("add", ANTI_AFFINITY.to_owned()),
            Self::Exporter { .. } => ("add", "redis_exporter as a sidecar".to_owned()),
            Self::Password(_) => ("give", "it a password from a Secret".to_owned()),
            Self::ExporterPassword(_) => ("give", "the exporter the server's password".to_owned()),
            Self::Flag { list, name, value } => ("set", format!("`--{name}={value}` in {list}")),
            Self::Values { clause, .. } => return clause.clone(),
        };
        AdviceClause { verb, rest }
    }
}

/// Returns a preferred `podAntiAffinity` term that spreads the selected Pods over different nodes.
pub(in crate::rules) fn preferred_anti_affinity_term(selector: &Value) -> Value {
    json!({"weight": 100, "podAffinityTerm": {"topologyKey": "kubernetes.io/hostname", "labelSelector": selector}})
}

/// Formats the steps of one suggestion as a single sentence.
pub(in crate::rules) fn format_steps_as_sentence(steps: &[AdviceStep], component: Option<&Component>) -> String {
    let mut clauses = Vec::new();
    for (index, step) in steps.iter().enumerate() {
        let next_place = steps.get(index + 1).and_then(|next| next.describe_directive_location_in_resource(component));
        let shares_place =
            next_place.is_some() && next_place == step.describe_directive_location_in_resource(component);
        clauses.push(step.format_as_clause(if shares_place { None } else { component }));
    }
    let mut sentences = Vec::new();
    for same_verb in clauses.chunk_by(|previous, next| previous.verb == next.verb) {
        let objects: Vec<&str> = same_verb.iter().map(|clause| clause.rest.as_str()).collect();
        sentences
            .extend(same_verb.first().map(|first| format!("{} {}", first.verb, join_as_prose_list(&objects, " and "))));
    }
    join_as_prose_list(&sentences.iter().map(String::as_str).collect::<Vec<_>>(), ", and ")
}

fn join_as_prose_list(items: &[&str], last_separator: &str) -> String {
    match items.split_last() {
        Some((last, others)) if !others.is_empty() => format!("{}{last_separator}{last}", others.join(", ")),
        _ => items.concat(),
    }
}

/// Returns the name of the field with the server's requests and limits, in the container or in the custom resource.
pub(in crate::rules) fn resources_field_name(component: Option<&Component>) -> String {
    let field = component
        .and_then(|component| component.find_resource_field_copied_to(&Pointer::new(CONTAINER).key("resources")));
    field.map_or_else(|| "resources".to_owned(), |field| format_field_path(&field))
}

fn format_field_change(
    object: Option<&ObjectRef>,
    at: &Pointer,
    value: &Value,
    component: Option<&Component>,
) -> AdviceClause {
    let name = match component
        .filter(|_| object.is_none())
        .and_then(|component| component.find_resource_field_copied_to(at))
    {
        Some(field) => format_field_path(&field),
        None => format_short_field_path(at),
    };
    let place = object.map_or(String::new(), |object| format!(" in {} {}", object.kind, object.name));
    match value {
        Value::Null => AdviceClause { verb: "remove", rest: name },
        _ => AdviceClause { verb: "set", rest: format!("{name} to {}{place}", format_value_as_yaml(value)) },
    }
}

/// Formats a JSON pointer as a dotted path, starting after the innermost `spec` or list index.
fn format_short_field_path(at: &Pointer) -> String {
    let mut keys = Vec::new();
    for key in at.segments() {
        if key == "spec" || key.parse::<usize>().is_ok() {
            keys.clear();
        } else {
            keys.push(key);
        }
    }
    let is_of_pod = !at.as_str().contains("ontainers/") && keys.len() > 1 && at.as_str().contains("/template/spec/");
    format!("{}{}", if is_of_pod { "the Pod's " } else { "" }, keys.join("."))
}

/// Formats a value for a message, with the quoting that it needs if the user copies it into YAML.
pub(in crate::rules) fn format_value_as_yaml(value: &Value) -> String {
    let yaml = to_flow_yaml(value);
    if yaml.starts_with(['{', '[', '"']) { format!("`{yaml}`") } else { yaml }
}

/// Writes a value as YAML on one line.
fn to_flow_yaml(value: &Value) -> String {
    match value {
        Value::Object(map) => {
            let fields: Vec<String> =
                map.iter().map(|(key, value)| format!("{key}: {}", to_flow_yaml(value))).collect();
            format!("{{{}}}", fields.join(", "))
        }
        Value::Array(items) => format!("[{}]", items.iter().map(to_flow_yaml).collect::<Vec<_>>().join(", ")),
        Value::String(text) if text.parse::<f64>().is_ok() || !text.chars().all(is_safe_in_unquoted_yaml) => {
            value.to_string()
        }
        _ => scalar_to_string(value),
    }
}

fn is_safe_in_unquoted_yaml(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || matches!(letter, '-' | '_' | '.' | '/' | ' ')
}

#[cfg(test)]
mod tests {
    use super::{AdviceStep, format_steps_as_sentence};
    use crate::kubernetes::Pointer;

    #[test]
    fn merges_consecutive_steps_with_the_same_verb() {
        let steps = [
            AdviceStep::set_directive("appendonly", "yes"),
            AdviceStep::set_workload_field(Pointer::new("/spec/template/spec/securityContext/fsGroup"), 999),
            AdviceStep::set_workload_field(Pointer::new("/spec/template/spec/containers/0/resources/limits/cpu"), "1"),
            AdviceStep::LowerMaxmemory(1 << 20),
        ];
        assert_eq!(
            format_steps_as_sentence(&steps, None),
            "set `appendonly yes`, the Pod's securityContext.fsGroup to 999 and resources.limits.cpu to `\"1\"`, \
             and lower maxmemory to 1mb"
        );
    }
}
