//! Fixes that give a server a directive: where it is written, how far that may be trusted, and how it is said.

use super::context::Context;
use super::cost::Cost;
use super::finding::{Applicability, Derived, Edit, Fix};
use super::proposal::Proposal;
use super::remark::{ReasonStyle, Remark, word_advice};
use super::step::Step;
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
        let Proposal { fix, mut remarks, .. } = Proposal::directive(context, server, name, value.into(), Vec::new());
        remarks.retain(Remark::is_shown_with_advice);
        Self { description: word_advice(fix.description, &remarks, ReasonStyle::Parenthesis), ..fix }
    }
}

impl Proposal {
    /// Returns [`Fix::directive`] with its reasons, its cost and its assumptions as remarks. `remarks` explain the value.
    pub(crate) fn directive(
        context: &Context,
        server: &Container,
        name: &str,
        value: DirectiveValue,
        mut remarks: Vec<Remark>,
    ) -> Self {
        let DirectiveValue { text, reason, derived } = value;
        remarks.extend(reason.map(Remark::Reason));
        // The user heard the cost when the server first got the directive.
        if !context.owned.contains(&server.name, name) {
            remarks.extend(Cost::of_directive(server, name, &text).map(Remark::Cost));
        }
        let line = format!("{name} {text}");
        let by_hand = by_hand(server, &line, remarks.clone());
        let description = match &*server.delivery_of(name) {
            _ if server.delivers_in_script(name) => format!("add `--{line}` to the start script"),
            Delivery::Args => match server.config.as_ref().and_then(|config| config.image_command) {
                Some(command) => format!("set args to `{} --{line}`", command.join(" ")),
                None => format!("add `--{line}` to args"),
            },
            Delivery::Env(variable) => format!("add `--{line}` to env {variable}"),
            Delivery::Overlay(overlay) => format!("append `{line}` to {}", overlay.key),
            Delivery::Display(why) => {
                remarks.push(Remark::Caveat(why.clone()));
                return Self { remarks, ..Fix::display(&format!("set `{line}`")).into() };
            }
            Delivery::Unknown(needs) => {
                remarks.push(Remark::Caveat(format!("where it takes effect is unknown: {}", needs.reason())));
                let fix = Fix { needs: Some(needs.clone()), ..Fix::display(&format!("set `{line}`")) };
                return Self { remarks, ..fix.into() };
            }
        };
        if !server.delivery_assumptions().is_empty() {
            remarks.push(Remark::FixAssumption(describe_assumptions(server.delivery_assumptions())));
        }
        let withheld = context.check_data(server, name, &text).err();
        let trust = if withheld.is_none() { Applicability::Safe } else { Applicability::Unsafe };
        let mut fix = Fix::new(trust, &description);
        fix.withheld = withheld;
        fix.by_hand = Some(by_hand);
        fix.replaces = is_set(server, name);
        let steps = vec![Step::directive(name, &text)];
        fix.edits.push(Edit::Directive { container: server.name.clone(), name: name.to_owned(), value: text, derived });
        Self { steps, remarks, ..fix.into() }
    }
}

/// Returns true if a server's data directory is known to be on no volume.
pub(crate) fn is_on_no_volume(server: &Container) -> bool {
    server.storage.as_ref().is_some_and(|storage| storage.volume.is_unset() && storage.missed.is_empty())
}

/// Where a human writes the line.
fn by_hand(server: &Container, line: &str, mut remarks: Vec<Remark>) -> String {
    remarks.retain(Remark::is_shown_with_advice);
    let file = server.config.as_ref().and_then(|config| config.files.last());
    let advice = if let Some(file) = file
        && let Some(key) = file.at.segments().last()
    {
        format!("write `{line}` into {key} of {}", file.object)
    } else {
        remarks.push(Remark::Caveat("the policy's `delivery` leaves that to you".to_owned()));
        format!("set `{line}`")
    };
    word_advice(advice, &remarks, ReasonStyle::Parenthesis)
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
