//! The list of rules, by group.

use std::io;

use crate::policy::{Action, Policies, Target};
use crate::report::format::ToText;
use crate::report::page::{BOLD, DIM, Page};
use crate::report::rule_table::RuleTable;
use crate::rules::{FixSafety, RuleInfo};

const INDENT: usize = 4;
const FOOTER: &str = "Rules of ruleset 0.2 warn at most until a policy names them or that ruleset (`--ruleset 0.2`). \
                      `plimsoll explain RULE` says more about one rule.";

impl ToText for RuleTable {
    fn write_text(&self, page: &mut Page<'_>) -> io::Result<()> {
        for group in self.rules.chunk_by(|one, other| one.group == other.group) {
            writeln!(page.out, "{BOLD}{}{BOLD:#}", group.first().map_or("", |rule| rule.group))?;
            for rule in group {
                let (major, minor) = rule.since;
                let facts = format!("{}, {}, ruleset {major}.{minor}", rule.severity, describe_fix(rule.fix));
                writeln!(page.out, "  {BOLD}{}{BOLD:#}  {DIM}{facts}{DIM:#}", rule.id)?;
                page.wrapped(rule.summary.trim(), INDENT)?;
                page.wrapped(&describe_actions(rule, &self.profiles), INDENT)?;
            }
            writeln!(page.out)?;
        }
        page.wrapped(FOOTER, 0)
    }
}

fn describe_fix(fix: FixSafety) -> &'static str {
    match fix {
        FixSafety::Safe => "auto-fix",
        FixSafety::SafeOnCreate => "auto-fix on create",
        FixSafety::Unsafe => "unsafe fix",
        FixSafety::Display => "manual fix",
    }
}

/// Says what each profile does about a finding of the rule's severity.
fn describe_actions(rule: &RuleInfo, profiles: &[(&str, Policies)]) -> String {
    let mut actions = Vec::new();
    for (name, policies) in profiles {
        actions.push(match policies.of(&Target::namespace("")).action(rule.id, rule.severity) {
            (Action::Mutate, otherwise) => format!("{name}: mutate or {}", otherwise.name()),
            (action, _) => format!("{name}: {}", action.name()),
        });
    }
    actions.join("; ")
}
