//! The changes that suggestions are made of, and their words. `step_edits` turns them into edits of objects, and
//! `chart_values` into Helm values.

use serde_json::{Value, json};

use super::maxmemory::size;
use crate::kubernetes::{ObjectRef, Place, Pointer, plain};
use crate::operators::{CONTAINER, Component, Feature, Switch, field_name};
use crate::purpose::{PURPOSE, Purpose};
use crate::workload::ValueEdit;

pub(super) const ANTI_AFFINITY: &str = "a preferred podAntiAffinity with topologyKey kubernetes.io/hostname";

/// One change of a server, or of the objects around it.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Step {
    /// A line of redis.conf.
    Directive {
        name: String,
        value: String,
    },
    /// A lower maxmemory, in bytes.
    LowerMaxmemory(u64),
    /// A higher memory limit with the same request, as a quantity.
    RaiseLimit(String),
    /// A memory request and limit, as a quantity.
    Memory(String),
    CpuRequest(String),
    /// A CPU limit, in cores.
    CpuLimit(u64),
    /// A field of the workload, or of another object. Null removes it.
    Field {
        object: Option<ObjectRef>,
        at: Pointer,
        value: Value,
    },
    /// The last word of the `sentinel monitor` line at a place.
    Quorum {
        line: Place,
        old: u64,
        new: u64,
    },
    Purpose(Purpose),
    /// A claim of this size at the data directory.
    Claim(String),
    /// A larger request of a claim or of its template.
    ClaimSize {
        request: Place,
        size: String,
    },
    /// The strategy Recreate for a Deployment.
    Recreate,
    DisruptionBudget,
    /// A headless Service of this name for the Pods.
    HeadlessService(String),
    /// A probe's timeout or delay.
    ProbeTiming {
        at: Pointer,
        seconds: i64,
        /// The place and the new text of a command with a timeout of its own, which ends a second sooner.
        command: Option<(Pointer, Value)>,
    },
    /// A first readinessProbe. Without a port, only a chart can write it.
    ReadinessProbe {
        at: Pointer,
        port: Option<u16>,
        /// The port that a client in the container has to name; `None` for the client's default.
        ping_port: Option<u16>,
    },
    /// A first startupProbe, which waits this long for the data to load.
    StartupProbe {
        at: Pointer,
        probe: Value,
        seconds: u64,
    },
    /// A first list of preferred terms, which keeps the selected Pods on different nodes.
    Spread {
        at: Pointer,
        selector: Value,
    },
    /// `redis_exporter` as a sidecar.
    Exporter {
        /// True if the server's image is one of Bitnami's that are gone. The exporter's default is then gone too.
        is_image_gone: bool,
        /// True if the kind `ServiceMonitor` is known to be in use. Without its definition, Helm installs nothing.
        has_monitors: bool,
        /// The fields of its container that follow the server's; null for the chart's defaults.
        fields: Value,
    },
    /// A password from the key `password` of a Secret; `None` if the user has to name one.
    Password(Option<String>),
    /// The exporter's password, as the `valueFrom` of a variable.
    ExporterPassword(Value),
    /// A flag of Dragonfly, in the list that its user knows by this name.
    Flag {
        list: String,
        name: &'static str,
        value: String,
    },
    /// Values of a chart. Only `chart_words` makes these, each from one of the above.
    Values {
        clause: Clause,
        edits: Vec<ValueEdit>,
    },
}

/// The words for a step. Steps with the same verb share it.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Clause {
    pub(super) verb: &'static str,
    pub(super) rest: String,
}

impl Step {
    pub(crate) fn directive(name: &str, value: impl Into<String>) -> Self {
        Self::Directive { name: name.to_owned(), value: value.into() }
    }

    /// Sets a field of the workload.
    pub(crate) fn field(at: Pointer, value: impl Into<Value>) -> Self {
        Self::Field { object: None, at, value: value.into() }
    }

    /// Returns the step that a changed field stands for. `command` is the change of a probe's command beside it.
    pub(crate) fn of_change(at: Pointer, value: &Value, command: Option<(Pointer, Value)>) -> Self {
        match value.as_i64() {
            Some(seconds) if at.parent().is_some_and(|probe| probe.as_str().ends_with("Probe")) => {
                Self::ProbeTiming { at, seconds, command }
            }
            _ => Self::field(at, value.clone()),
        }
    }

    /// Sets a field of another object.
    pub(crate) fn field_of(object: &ObjectRef, at: Pointer, value: impl Into<Value>) -> Self {
        Self::Field { object: Some(object.clone()), at, value: value.into() }
    }

    pub(crate) fn replicas(count: u64) -> Self {
        Self::field(Pointer::new("/spec/replicas"), count)
    }

    /// Returns the edits of a chart's values that it stands for.
    pub(crate) fn value_edits(&self) -> &[ValueEdit] {
        if let Self::Values { edits, .. } = self { edits } else { &[] }
    }

    /// Returns the field by which an operator takes this step.
    pub(crate) fn find_switch<'c>(&self, component: &'c Component) -> Option<&'c Switch> {
        let feature = match self {
            Self::Claim(_) => Feature::Claim,
            Self::DisruptionBudget => Feature::DisruptionBudget,
            _ => return None,
        };
        component.switches.iter().find(|switch| switch.feature == feature)
    }

    /// Says where the resource of a component takes a directive.
    fn place_directive(&self, component: Option<&Component>) -> Option<String> {
        let (Self::Directive { value, .. }, Some(component)) = (self, component) else { return None };
        component
            .find_other_place(value)
            .or(component.directives.as_ref().map(|field| format!("in {}", field_name(field))))
    }

    /// Words it for a manifest, or for the resource of a component.
    fn word(&self, component: Option<&Component>) -> Clause {
        if let Some(Switch { field, value, .. }) = component.and_then(|component| self.find_switch(component)) {
            return Clause { verb: "set", rest: format!("{} to {value}", field_name(field)) };
        }
        let (verb, rest) = match self {
            Self::Directive { name, value } => match self.place_directive(component) {
                Some(place) => ("set", format!("`{name} {value}` {place}")),
                None => ("set", format!("`{name} {value}`")),
            },
            Self::LowerMaxmemory(bytes) => ("lower", format!("maxmemory to {}", size::directive(*bytes))),
            Self::RaiseLimit(amount) => ("raise", format!("the limit to {amount} and the request with it")),
            Self::Memory(amount) => {
                ("set", format!("{0}.requests.memory and {0}.limits.memory to {amount}", name_resources(component)))
            }
            Self::CpuRequest(amount) => ("request", format!("{amount} of CPU")),
            Self::CpuLimit(cores) => ("raise", format!("the CPU limit to {cores}")),
            Self::Field { object, at, value } => return word_field(object.as_ref(), at, value, component),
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
        Clause { verb, rest }
    }
}

/// Returns a preferred term that keeps the selected Pods on different nodes.
pub(super) fn spread_term(selector: &Value) -> Value {
    json!({"weight": 100, "podAffinityTerm": {"topologyKey": "kubernetes.io/hostname", "labelSelector": selector}})
}

/// Words steps that are taken together.
pub(super) fn word_steps(steps: &[Step], component: Option<&Component>) -> String {
    let mut clauses = Vec::new();
    for (index, step) in steps.iter().enumerate() {
        let next_place = steps.get(index + 1).and_then(|next| next.place_directive(component));
        let shares_place = next_place.is_some() && next_place == step.place_directive(component);
        clauses.push(step.word(if shares_place { None } else { component }));
    }
    let mut sentences = Vec::new();
    for alike in clauses.chunk_by(|one, other| one.verb == other.verb) {
        let objects: Vec<&str> = alike.iter().map(|clause| clause.rest.as_str()).collect();
        sentences.extend(alike.first().map(|first| format!("{} {}", first.verb, enumerate(&objects, " and "))));
    }
    enumerate(&sentences.iter().map(String::as_str).collect::<Vec<_>>(), ", and ")
}

fn enumerate(items: &[&str], before_last: &str) -> String {
    match items.split_last() {
        Some((last, others)) if !others.is_empty() => format!("{}{before_last}{last}", others.join(", ")),
        _ => items.concat(),
    }
}

/// Names the field that holds the server's requests and limits.
pub(super) fn name_resources(component: Option<&Component>) -> String {
    let field = component.and_then(|component| component.field_of(&Pointer::new(CONTAINER).key("resources")));
    field.map_or_else(|| "resources".to_owned(), |field| field_name(&field))
}

fn word_field(object: Option<&ObjectRef>, at: &Pointer, value: &Value, component: Option<&Component>) -> Clause {
    let name = match component.filter(|_| object.is_none()).and_then(|component| component.field_of(at)) {
        Some(field) => field_name(&field),
        None => shorten(at),
    };
    let place = object.map_or(String::new(), |object| format!(" in {} {}", object.kind, object.name));
    match value {
        Value::Null => Clause { verb: "remove", rest: name },
        _ => Clause { verb: "set", rest: format!("{name} to {}{place}", word_value(value)) },
    }
}

/// Names a field within the spec or the list item that holds it.
fn shorten(at: &Pointer) -> String {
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

/// Words a value so that YAML reads it as it is meant.
pub(super) fn word_value(value: &Value) -> String {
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
        Value::String(text) if text.parse::<f64>().is_ok() || !text.chars().all(is_plain) => value.to_string(),
        _ => plain(value),
    }
}

fn is_plain(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || matches!(letter, '-' | '_' | '.' | '/' | ' ')
}

#[cfg(test)]
mod tests {
    use super::{Step, word_steps};
    use crate::kubernetes::Pointer;

    #[test]
    fn steps_with_one_verb_share_it() {
        let steps = [
            Step::directive("appendonly", "yes"),
            Step::field(Pointer::new("/spec/template/spec/securityContext/fsGroup"), 999),
            Step::field(Pointer::new("/spec/template/spec/containers/0/resources/limits/cpu"), "1"),
            Step::LowerMaxmemory(1 << 20),
        ];
        assert_eq!(
            word_steps(&steps, None),
            "set `appendonly yes`, the Pod's securityContext.fsGroup to 999 and resources.limits.cpu to `\"1\"`, \
             and lower maxmemory to 1mb"
        );
    }
}
