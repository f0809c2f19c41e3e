//! Reads from the marks of workloads which values Plimsoll wrote, their previous values, how they were derived, and
//! whether they are still in place.

use serde_json::Value;

use crate::kubernetes::ObjectRef;
use crate::patch::ownership::Record;
use crate::patch::plan::with_mark_from_applied_plan;
use crate::patch::{AppliedValue, Key, MARK_ANNOTATION, applied_values};
use crate::workload::{Fact, Workload};

/// A list of workloads, each with the values that its mark records.
#[derive(Debug)]
pub(crate) struct Marks {
    /// The workloads, in input order.
    pub(crate) workloads: Vec<MarkedWorkload>,
}

/// A workload and the values that its mark records.
#[derive(Debug)]
pub(crate) struct MarkedWorkload {
    /// The workload.
    pub(crate) object: ObjectRef,
    /// True if the workload has a mark that can't be parsed.
    pub(crate) is_unreadable: bool,
    /// The values that Plimsoll wrote.
    pub(crate) values: Vec<MarkedValue>,
    /// The place that has to get the maxmemory, if the Pods have one at their start only from the webhook.
    pub(crate) start_place: Option<&'static str>,
}

/// One value that Plimsoll wrote. Text that may be a password is hidden.
#[derive(Debug)]
pub(crate) struct MarkedValue {
    /// The name of the container.
    pub(crate) container: String,
    /// The path within the container, such as `resources.requests.memory`.
    pub(crate) path: String,
    /// The value that Plimsoll wrote.
    pub(crate) set: String,
    /// The previous value; `None` if the value was added.
    pub(crate) was: Option<String>,
    /// For a directive, its delivery: `args`, `script`, `env:NAME` or `overlay:<mountPath>:<key>`.
    pub(crate) via: Option<String>,
    /// For a directive, the memory limit from which the value was derived.
    pub(crate) limit: Option<String>,
    /// For a directive, the formula that derived the value, such as `ratio:0.75`.
    pub(crate) derive: Option<String>,
    /// True if the object still has the value that Plimsoll wrote.
    pub(crate) holds: bool,
    /// A description of the current value, such as `holds` or `drifted: removed`.
    pub(crate) now: String,
}

impl MarkedWorkload {
    /// Reads the mark of an object and compares it with the object.
    #[must_use]
    pub(crate) fn read(workload: &Workload, object: &Value) -> Self {
        let annotation =
            object.pointer("/metadata/annotations").and_then(|annotations| annotations.get(MARK_ANNOTATION));
        let applied = applied_values(with_mark_from_applied_plan(object).as_ref().unwrap_or(object));
        Self {
            object: workload.object.clone(),
            is_unreadable: annotation.is_some() && applied.is_empty() && Record::of(object).is_none(),
            values: applied.iter().map(|applied| MarkedValue::new(workload, applied)).collect(),
            start_place: None,
        }
    }

    pub(crate) fn describe_reliance_on_webhook(start_place: &str) -> String {
        format!(
            "only the webhook gives its Pods a maxmemory at their start; before an uninstall, write one into {start_place}"
        )
    }

    /// Describes these values as those of an adoption, which the Pod template still lacks.
    pub(crate) fn with_adopted(mut self, adopted: &[Key]) -> Self {
        for value in
            self.values.iter_mut().filter(|value| adopted.contains(&Key::directive(&value.container, &value.path)))
        {
            let for_pods = if value.via.take().is_some() { "each new Pod gets it, and " } else { "" };
            value.now = format!("recorded by `plimsoll adopt`: {for_pods}the next rollout writes it");
            value.holds = false;
        }
        self
    }
}

impl MarkedValue {
    fn new(workload: &Workload, applied: &AppliedValue) -> Self {
        let entry = &applied.entry;
        let mut value = Self {
            container: applied.key.container.clone(),
            path: applied.key.path.clone(),
            set: if entry.set.is_null() {
                "not yet".to_owned()
            } else {
                format_value_unless_secret(&applied.key, &entry.set)
            },
            was: entry.was.as_ref().map(|was| describe_value_before_fix(applied, was)),
            via: entry.via.clone(),
            limit: entry.limit.clone(),
            derive: entry.derive.clone(),
            holds: applied.holds,
            now: describe_current_value_and_drift(workload, applied),
        };
        if applied.key.is_probe_argument()
            && let Some([was, set]) =
                entry.was.as_ref().and_then(|was| find_old_and_new_timeout_seconds(was, &entry.set))
        {
            value.set = format!("a timeout of {set} s");
            value.was = Some(format!("{was} s, written by the user"));
        }
        value
    }
}

/// Returns the old and the new timeout in seconds, from the first word in which two versions of a probe's command
/// differ. The rest of the command may contain a password, so it is never shown.
pub(crate) fn find_old_and_new_timeout_seconds(old_command: &Value, new_command: &Value) -> Option<[u16; 2]> {
    let mut words = old_command.as_str()?.split_whitespace().zip(new_command.as_str()?.split_whitespace());
    let (was, set) = words.find(|(was, set)| was != set)?;
    Some([was.trim_end_matches('s').parse().ok()?, set.trim_end_matches('s').parse().ok()?])
}

fn describe_value_before_fix(applied: &AppliedValue, former_value: &Value) -> String {
    if applied.entry.via.as_deref() == Some("command") && former_value.is_array() {
        return "the operator's default command; Plimsoll wrote it into command and added to it".to_owned();
    }
    if applied.entry.via.is_some() && former_value.is_array() {
        return "the image's default command; Plimsoll wrote it into args and added to it".to_owned();
    }
    if applied.entry.via.is_some() {
        return "the user's own value; Plimsoll added to it".to_owned();
    }
    format!("{}, written by the user", format_value_unless_secret(&applied.key, former_value))
}

fn describe_current_value_and_drift(workload: &Workload, applied: &AppliedValue) -> String {
    if applied.holds {
        let changed = applied.limit_changed().map_or(String::new(), |limit| {
            format!("; the limit is {limit} now, and {} follows it at the next rollout", applied.key.path)
        });
        return format!("holds{changed}");
    }
    let directive = || describe_effective_directive(workload, &applied.key);
    match (&applied.entry.via, &applied.now) {
        _ if applied.entry.set.is_null() => {
            format!("{}; Plimsoll gives one at a rollout only if you set none", directive())
        }
        (Some(_), _) => {
            format!("drifted: {}; Plimsoll gives its own again at a rollout only if you set none", directive())
        }
        (None, Some(value)) => format!("drifted: {}", format_value_unless_secret(&applied.key, value)),
        (None, None) => "drifted: removed".to_owned(),
    }
}

/// Describes the current value of the directive `key` in its container and where it is set, or why it is unknown.
fn describe_effective_directive(workload: &Workload, key: &Key) -> String {
    // The mark of an operator's resource names a block of its spec in place of a container.
    let is_resource = workload.is_attributed_to_operator_resource();
    let server = workload.containers.iter().find(|server| is_resource || server.name == key.container);
    let name = &key.path;
    match server.and_then(|server| server.config.as_ref()).map(|config| config.directive(name)) {
        Some(Fact::Set(setting)) => {
            format!("{name} {} at {} {}", setting.value, setting.origin.object, setting.origin.at)
        }
        Some(Fact::Unset) => format!("no {name}"),
        Some(Fact::Unknown(needs)) => format!("unknown: {}", needs.format_reason_for_unknown_fact()),
        None => "no such container".to_owned(),
    }
}

/// Formats `value`, or a placeholder if the field at `key` may contain a password, as commands and variables may.
fn format_value_unless_secret(key: &Key, value: &Value) -> String {
    if key.may_hold_password() {
        return "(hidden: it may hold a password)".to_owned();
    }
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn extracts_only_the_timeout_from_a_changed_command() {
        let find = |was: &str, set: &str| find_old_and_new_timeout_seconds(&was.into(), &set.into());
        assert_eq!(find("ping.sh -a 1234 1", "ping.sh -a 1234 5"), Some([1, 5]));
        assert_eq!(find("ping.sh -a old", "ping.sh -a new"), None);
    }
}
