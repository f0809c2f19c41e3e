//! Fixes that give a server a directive: where it is written, how far that may be trusted, and how it is said.

use super::context::Context;
use super::finding::{Applicability, Derived, Edit, Fix};
use crate::workload::{Container, Delivery, Fact, describe_assumptions};

/// The directive of save points.
pub(crate) const SAVE: &str = "save";

/// A value for a directive.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DirectiveValue {
    text: String,
    reason: Option<String>,
    derived: Option<Derived>,
}

impl DirectiveValue {
    /// Says where it comes from, in the words of messages: `0.75 of the limit 1Gi`.
    #[must_use]
    pub fn because(mut self, reason: String) -> Self {
        self.reason = Some(reason);
        self
    }

    /// Says from which limit it was derived, and how, in the words of the mark.
    #[must_use]
    pub fn derived(mut self, limit: String, by: String) -> Self {
        self.derived = Some(Derived { limit, by });
        self
    }
}

impl From<String> for DirectiveValue {
    fn from(text: String) -> Self {
        Self { text, reason: None, derived: None }
    }
}

impl From<&str> for DirectiveValue {
    fn from(text: &str) -> Self {
        Self::from(text.to_owned())
    }
}

impl Fix {
    /// Gives a server a directive, where that takes effect. Safe on CREATE, where Plimsoll already owns it and where the
    /// policy gives it to existing servers; else Unsafe on a running data set, and manual where there is no place that
    /// Plimsoll may write. It replaces what somebody else has set.
    #[must_use]
    pub fn directive(context: &Context, server: &Container, name: &str, value: impl Into<DirectiveValue>) -> Self {
        let DirectiveValue { text, reason, derived } = value.into();
        let reason = reason.or_else(|| describe_cost(&text)).map_or(String::new(), |reason| format!(" ({reason})"));
        let mut description = match &*server.delivery_of(name) {
            _ if server.delivers_in_script(name) => format!("add `--{name} {text}` to the start script{reason}"),
            Delivery::Args => match server.config.as_ref().and_then(|config| config.image_command) {
                Some(command) => format!("set args to `{} --{name} {text}`{reason}", command.join(" ")),
                None => format!("add `--{name} {text}` to args{reason}"),
            },
            Delivery::Env(variable) => format!("add `--{name} {text}` to env {variable}{reason}"),
            Delivery::Overlay(overlay) => format!("append `{name} {text}` to {}{reason}", overlay.key),
            Delivery::Display(why) => return Self::display(&format!("set `{name} {text}`{reason}; {why}")),
            Delivery::Unknown(needs) => {
                return Self::waiting_for(&format!("set `{name} {text}`{reason}; where it takes effect"), needs);
            }
        };
        if !server.delivery_assumptions().is_empty() {
            description = format!("{description}, {}", describe_assumptions(server.delivery_assumptions()));
        }
        let withheld = context.check_data(server, name, &text).err();
        let trust = if withheld.is_none() { Applicability::Safe } else { Applicability::Unsafe };
        let mut fix = Self::new(trust, &description);
        fix.withheld = withheld;
        fix.by_hand = Some(by_hand(server, &format!("{name} {text}"), &reason));
        fix.replaces = is_set(server, name);
        fix.edit(Edit::Directive { container: server.name.clone(), name: name.to_owned(), value: text, derived })
    }
}

/// Says what users may lose by a value.
pub(crate) fn describe_cost(value: &str) -> Option<String> {
    value.starts_with("allkeys-").then(|| "evicts any key: queues can lose jobs".to_owned())
}

/// Returns true if a server's data directory is known to be on no volume.
pub(crate) fn is_on_no_volume(server: &Container) -> bool {
    server.storage.as_ref().is_some_and(|storage| storage.volume.is_unset() && storage.missed.is_empty())
}

/// Where a human writes the line.
fn by_hand(server: &Container, line: &str, reason: &str) -> String {
    let file = server.config.as_ref().and_then(|config| config.files.last());
    match file.and_then(|file| Some((file, file.at.segments().last()?))) {
        Some((file, key)) => format!("write `{line}` into {key} of {}{reason}", file.object),
        None => format!("set `{line}`{reason}; the policy's `delivery` leaves that to you"),
    }
}

fn is_set(server: &Container, name: &str) -> bool {
    let setting = server.config.as_ref().map(|config| config.directive(name));
    matches!(setting, Some(Fact::Set(_)))
}

#[cfg(test)]
mod tests {
    use crate::kubernetes::Snapshot;
    use crate::rules::context::{Context, Lifecycle, OwnedValue, OwnedValues};
    use crate::rules::finding::{Applicability, Edit, Fix};
    use crate::rules::info::Door;
    use crate::rules::maxmemory::derivation::Derivation;
    use crate::workload::Workload;
    use serde_json::json;

    const POLICY: &str = "maxmemory-policy";

    fn context(lifecycle: Lifecycle, owned: OwnedValues) -> Context<'static> {
        Context::new(Door::Admission, lifecycle, Derivation::default()).owned(owned)
    }

    fn fix(context: &Context, args: &[&str]) -> Fix {
        let object = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "cache"}, "spec": {
            "containers": [{"name": "redis", "image": "redis:7.4", "args": args}],
        }});
        let workload = Workload::read(&object, &Snapshot::new()).unwrap();
        Fix::directive(context, &workload.containers[0], POLICY, "allkeys-lru")
    }

    #[test]
    fn is_trusted_on_create_and_where_it_is_owned() {
        let owned_value =
            OwnedValue { container: "redis".into(), path: POLICY.into(), maxmemory: None, is_waiting: false };
        let trust = |lifecycle, owned| fix(&context(lifecycle, owned), &["redis-server"]).applicability;
        assert_eq!(trust(Lifecycle::Creating, OwnedValues::default()), Applicability::Safe);
        assert_eq!(trust(Lifecycle::MayHoldData, OwnedValues::default()), Applicability::Unsafe);
        assert_eq!(trust(Lifecycle::MayHoldData, std::iter::once(owned_value).collect()), Applicability::Safe);
    }

    #[test]
    fn says_what_it_does_and_whether_it_replaces() {
        let new = context(Lifecycle::Creating, OwnedValues::default());
        let fix = |args: &[&str]| fix(&new, args);
        let added = fix(&["redis-server"]);
        assert_eq!(
            added.description,
            "add `--maxmemory-policy allkeys-lru` to args (evicts any key: queues can lose jobs)"
        );
        assert_eq!(
            added.by_hand.as_deref(),
            Some(
                "set `maxmemory-policy allkeys-lru` (evicts any key: queues can lose jobs); the policy's `delivery` leaves that to you"
            )
        );
        assert!(!added.replaces);
        assert!(
            matches!(&added.edits[..], [Edit::Directive { name, value, derived: None, .. }] if name == POLICY && value == "allkeys-lru")
        );
        assert!(fix(&["redis-server", "--maxmemory-policy", "noeviction"]).replaces);
    }

    #[test]
    fn is_for_a_human_where_nothing_may_be_written() {
        let fix = fix(&context(Lifecycle::Creating, OwnedValues::default()), &["redis-server", "-"]);
        assert_eq!(fix.applicability, Applicability::Display);
        let at = "set `maxmemory-policy allkeys-lru` (evicts any key: queues can lose jobs); it reads its configuration from standard input: write the line there";
        assert_eq!(fix.description, at);
        assert!(fix.edits.is_empty());
    }
}
