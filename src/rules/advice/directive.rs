//! Builds the fixes that set a directive on a server, each with its delivery, its applicability and its description.

use crate::redis::DEFAULT_SAVE_OPTIONS;
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::context::Context;
use crate::rules::finding::applicability::Applicability;
use crate::rules::finding::cost::FixSideEffect;
use crate::rules::finding::fix::{Edit, Fix};
use crate::rules::finding::remark::{ReasonStyle, ViolationRemark, format_advice_with_remarks};
use crate::rules::maxmemory::derived::Derived;
use crate::workload::{Config, Container, Delivery, Fact, format_assuming_that_phrase};

/// The redis.conf directive that schedules RDB snapshots.
pub(crate) const SAVE: &str = "save";

/// A value for a directive, optionally with an explanation of how it was derived.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct DirectiveValue {
    text: String,
    reason: Option<String>,
    derived: Option<Derived>,
}

impl DirectiveValue {
    /// Sets the explanation of the value that messages show, such as `0.75 of the limit 1Gi`.
    #[must_use]
    pub(crate) fn because(mut self, reason: String) -> Self {
        self.reason = Some(reason);
        self
    }

    /// Records, for the mark, the memory limit that the value was derived from and the formula, such as `ratio:0.75`.
    #[must_use]
    pub(crate) fn derived(mut self, limit: String, by: String) -> Self {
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
    /// Returns a fix that sets a directive on a server through its delivery, and replaces any value that is already
    /// set.
    ///
    /// The fix is `Safe` on a create, if Plimsoll already owns the directive, or if the policy allows it for existing
    /// servers. Otherwise it is `Unsafe`, because the server may have data. It is `Display` if there is no delivery
    /// that Plimsoll may write to. The given `remarks` explain the value.
    pub(crate) fn for_setting_directive(
        context: &Context,
        server: &Container,
        name: &str,
        value: DirectiveValue,
        mut remarks: Vec<ViolationRemark>,
    ) -> Self {
        let DirectiveValue { text, reason, derived } = value;
        remarks.extend(reason.map(ViolationRemark::Reason));
        // For an owned directive, the user was already warned of the side effect when Plimsoll first set it.
        if !context.owned.contains(&server.name, name) {
            remarks.extend(FixSideEffect::from_setting_directive(server, name, &text).map(ViolationRemark::Cost));
        }
        let line = format!("{name} {text}");
        let by_hand = format_manual_edit_advice(server, &line, remarks.clone());
        let needs_save_points =
            name != SAVE && server.config.as_ref().is_some_and(Config::needs_save_points_with_first_argument);
        let options =
            if needs_save_points { format!("--{SAVE} {DEFAULT_SAVE_OPTIONS} --{line}") } else { format!("--{line}") };
        let manual = if needs_save_points { format!("add `{options}`") } else { format!("set `{line}`") };
        let description = match &*server.delivery_of(name) {
            Delivery::Script => format!("add `{options}` to the start script"),
            Delivery::Args => match server.config.as_ref().and_then(|config| config.image_command) {
                Some(command) => format!("set args to `{} {options}`", command.join(" ")),
                None => format!("add `{options}` to args"),
            },
            Delivery::Env(variable) => format!("add `{options}` to env {variable}"),
            Delivery::Overlay(overlay) => format!("append `{line}` to {}", overlay.key),
            Delivery::Display(reason) => {
                remarks.push(ViolationRemark::Caveat(reason.clone()));
                return Self { remarks, ..Self::display(&manual) };
            }
            Delivery::Unknown(needs) => {
                remarks.push(ViolationRemark::Caveat(format!(
                    "where it takes effect is unknown: {}",
                    needs.format_reason_for_unknown_fact()
                )));
                return Self { needs: Some(needs.clone()), remarks, ..Self::display(&manual) };
            }
        };
        if !server.delivery_assumptions().is_empty() {
            remarks.push(ViolationRemark::FixAssumption(format_assuming_that_phrase(server.delivery_assumptions())));
        }
        let withheld = context.check_directive_is_safe_for_existing_data(server, name, &text).err();
        let applicability = if withheld.is_none() { Applicability::Safe } else { Applicability::Unsafe };
        let mut fix = Self::new(applicability, &description);
        fix.withheld = withheld;
        fix.by_hand = Some(by_hand);
        fix.replaces = is_directive_set(server, name);
        let steps = vec![AdviceStep::set_directive(name, &text)];
        fix.edits.push(Edit::Directive { container: server.name.clone(), name: name.to_owned(), value: text, derived });
        Self { steps, remarks, ..fix }
    }
}

/// Returns true if a server's data directory is known to be on no volume.
pub(crate) fn has_data_directory_on_no_volume(server: &Container) -> bool {
    server.storage.as_ref().is_some_and(|storage| storage.volume.is_unset() && storage.missed.is_empty())
}

/// Returns the advice for a user who adds the redis.conf line by hand, with the file to edit if it is known.
fn format_manual_edit_advice(server: &Container, config_line: &str, mut remarks: Vec<ViolationRemark>) -> String {
    remarks.retain(ViolationRemark::is_shown_for_unapplied_fix);
    let file = server.config.as_ref().and_then(|config| config.files.last());
    let advice = if let Some(file) = file
        && let Some(key) = file.at.segments().last()
    {
        format!("write `{config_line}` into {key} of {}", file.object)
    } else {
        remarks.push(ViolationRemark::Caveat("the policy's `delivery` leaves that to you".to_owned()));
        format!("set `{config_line}`")
    };
    format_advice_with_remarks(advice, &remarks, ReasonStyle::Parenthesis)
}

fn is_directive_set(server: &Container, directive: &str) -> bool {
    let setting = server.config.as_ref().map(|config| config.directive(directive));
    matches!(setting, Some(Fact::Set(_)))
}

#[cfg(test)]
mod tests {
    use crate::kubernetes::Snapshot;
    use crate::rules::define::context::{Context, Lifecycle, OwnedValue, OwnedValues};
    use crate::rules::define::door::Door;
    use crate::rules::finding::applicability::Applicability;
    use crate::rules::finding::fix::{Edit, Fix};
    use crate::rules::finding::remark::{ReasonStyle, format_advice_with_remarks};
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
        let mut fix =
            Fix::for_setting_directive(context, &workload.containers[0], POLICY, "allkeys-lru".into(), Vec::new());
        fix.description = format_advice_with_remarks(fix.description, &fix.remarks, ReasonStyle::Parenthesis);
        fix
    }

    #[test]
    fn is_safe_on_create_and_for_an_owned_directive() {
        let owned_value = OwnedValue {
            container: "redis".into(),
            path: POLICY.into(),
            maxmemory: None,
            is_waiting: false,
            formula: None,
            is_from_limit_range: false,
        };
        let trust = |lifecycle, owned| fix(&context(lifecycle, owned), &["redis-server"]).applicability;
        assert_eq!(trust(Lifecycle::Creating, OwnedValues::default()), Applicability::Safe);
        assert_eq!(trust(Lifecycle::MayHoldData, OwnedValues::default()), Applicability::Unsafe);
        assert_eq!(trust(Lifecycle::MayHoldData, std::iter::once(owned_value).collect()), Applicability::Safe);
    }

    #[test]
    fn describes_the_edit_and_marks_a_replacement() {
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
    fn is_manual_without_a_writable_delivery() {
        let fix = fix(&context(Lifecycle::Creating, OwnedValues::default()), &["redis-server", "-"]);
        assert_eq!(fix.applicability, Applicability::Display);
        let at = "set `maxmemory-policy allkeys-lru` (evicts any key: queues can lose jobs); it reads its configuration from standard input: write the line there";
        assert_eq!(fix.description, at);
        assert!(fix.edits.is_empty());
    }
}
