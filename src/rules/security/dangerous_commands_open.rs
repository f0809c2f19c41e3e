//! The rule `dangerous-commands-open`: commands and settings that Redis 7 disables by default are open to every client.

use crate::rules::advice::remedy::Suggestion;
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::context::Context;
use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{AUDIT, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::ModelRule;
use crate::rules::finding::fix::Severity;
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::scene::StartVariant;
use crate::workload::Workload;

rule! {
    /// DEBUG, MODULE or protected settings are open to every client
    ///
    /// ## What it checks
    /// `enable-debug-command`, `enable-module-command` and `enable-protected-configs` are not `yes`. `local` passes.
    ///
    /// ## Why it matters
    /// With them a client can crash the server, load native code, or write files anywhere by changing `dir`. Redis 7 turned
    /// them off because attacks on open servers use exactly these.
    ///
    /// ## Fails
    /// ```yaml
    /// args: [--enable-debug-command, "yes"]
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// args: [--enable-debug-command, local]
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// No automatic fix, but `fix --suggested` can write the advice.
    /// A tool of yours may use them from outside the Pod.
    ///
    /// ## Sources
    /// redis.conf, "enable-protected-configs".
    pub(crate) struct DangerousCommandsOpen = RuleInfo {
        id: "dangerous-commands-open",
        group: "security",
        severity: Severity::Medium,
        fix: FixSafety::Display,
        profiles: Profiles::all(AUDIT).production(WARN),
    }
}

/// The directives that unlock dangerous commands, each with the harm that a client can then do.
const DANGEROUS_DIRECTIVES: [(&str, &str); 3] = [
    ("enable-module-command", "load native code"),
    ("enable-protected-configs", "write files anywhere"),
    ("enable-debug-command", "crash the server"),
];

impl ModelRule for DangerousCommandsOpen {
    fn check(&self, _: &Context, findings: &mut Vec<Finding>, workload: &Workload) {
        for server in workload.servers() {
            let (mut names, mut harms, mut place) = (Vec::new(), Vec::new(), None);
            let mut steps = Vec::new();
            for (name, harm) in DANGEROUS_DIRECTIVES {
                if let Some(variant) = StartVariant::list_for_container(server)
                    .find(|variant| variant.directive_value(name).equals_ignoring_case("yes"))
                {
                    names.push(format!("`{name} yes`"));
                    harms.push(harm);
                    steps.push(AdviceStep::set_directive(name, "local"));
                    place.get_or_insert_with(|| variant.place_of_directive(name));
                }
            }
            let Some(place) = place else { continue };
            let message = ViolationMessage::with_container_label(
                &server.name,
                format!("with {} a client can {}", names.join(", "), harms.join(", ")),
            );
            let fix = Suggestion::new(steps).with_note("only the Pod itself may then do so");
            findings.push(Self::finding(workload, &server.name, place, message).with_fix(fix));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::DangerousCommandsOpen;
    use crate::rules::testing::{finds, passes, with_file};

    #[test]
    fn reports_all_enabled_directives_in_one_finding() {
        let lines = "enable-debug-command YES\nenable-module-command yes\nenable-protected-configs local";
        let file = with_file("args: [/conf/redis.conf]", "redis.conf", lines);
        finds::<DangerousCommandsOpen>(&file, "a client can load native code, crash the server");
    }

    #[test]
    fn passes_if_a_later_line_disables_the_directive() {
        let container = "args: [/conf/redis.conf, --enable-debug-command, 'no']";
        passes::<DangerousCommandsOpen>(&with_file(container, "redis.conf", "enable-debug-command yes"));
    }
}
