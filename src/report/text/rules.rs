//! Prints the list of all rules, by group.

use std::io;

use crate::policy::{Action, Policies, Target};
use crate::report::format::ToText;
use crate::report::page::{BOLD, DIM, Page};
use crate::report::rule_table::RuleTable;
use crate::rules::{FixSafety, RuleInfo};

const INDENT: usize = 4;
const FOOTER: &str = "`plimsoll explain RULE` says more about one rule.";

impl ToText for RuleTable {
    fn write_text(&self, page: &mut Page<'_>) -> io::Result<()> {
        for group in self.rules.chunk_by(|first, other| first.group == other.group) {
            writeln!(page.out, "{BOLD}{}{BOLD:#}", group.first().map_or("", |rule| rule.group))?;
            for rule in group {
                let facts = format!("{}, {}", rule.severity, describe_fix_safety(rule.fix));
                writeln!(page.out, "  {BOLD}{}{BOLD:#}  {DIM}{facts}{DIM:#}", rule.id)?;
                page.write_wrapped(rule.summary.trim(), INDENT)?;
                page.write_wrapped(&describe_action_of_each_profile(rule, &self.profiles), INDENT)?;
            }
            writeln!(page.out)?;
        }
        page.write_wrapped(FOOTER, 0)
    }
}

fn describe_fix_safety(fix: FixSafety) -> &'static str {
    match fix {
        FixSafety::Safe => "auto-fix",
        FixSafety::SafeOnCreate => "auto-fix on create",
        FixSafety::Unsafe => "unsafe fix",
        FixSafety::Display => "no automatic fix",
    }
}

/// Describes each profile's action on a finding that has the rule's own severity.
fn describe_action_of_each_profile(rule: &RuleInfo, profiles: &[(&str, Policies)]) -> String {
    let mut actions = Vec::new();
    for (name, policies) in profiles {
        actions.push(format!("{name}: {}", describe_profile_action(rule, policies)));
    }
    actions.join("; ")
}

/// Describes a profile's action for a rule.
pub(super) fn describe_profile_action(rule: &RuleInfo, profile: &Policies) -> String {
    let (action, otherwise) = profile.of(&Target::namespace("")).action(rule.id, rule.severity);
    if action == Action::Mutate { format!("mutate or {}", otherwise.name()) } else { action.name().to_owned() }
}
