//! Notices, which are findings that come from no rule: unknown facts, expired or unused exceptions, and unused ignore
//! annotations. No policy sets an action for a notice, so a notice is reported but never denies a request.

use crate::rules::define::info::Doors;
use crate::rules::finding::fix::Severity;

/// The id of a finding about a fact that Plimsoll could not determine.
pub(crate) const UNKNOWN_FACT: &str = "unknown-fact";
/// The id of a finding about an exception that has expired.
pub const EXCEPTION_EXPIRED: &str = "exception-expired";
/// The id of a finding about an exception that expires within a week.
pub const EXCEPTION_EXPIRING: &str = "exception-expiring";
/// The id of a finding about an exception that matches no finding.
pub const EXCEPTION_UNUSED: &str = "exception-unused";
/// The id of a finding about a `plimsoll.dev/ignore` annotation that suppresses no finding.
pub(crate) const IGNORE_UNUSED: &str = "ignore-unused";

/// The documentation that `plimsoll explain` prints for a kind of finding that comes from no rule.
#[derive(Debug, Clone, Copy)]
pub struct Notice {
    /// The notice's id, in kebab-case.
    pub id: &'static str,
    /// The highest severity with which the notice is reported.
    pub severity: Severity,
    /// The doors at which the notice is reported.
    pub(crate) doors: Doors,
    /// A summary of the notice in one line.
    pub summary: &'static str,
    /// The notice's full documentation, in Markdown.
    pub(crate) page: &'static str,
}

/// All kinds of findings that come from no rule.
pub const NOTICES: [Notice; 5] = [
    Notice {
        id: UNKNOWN_FACT,
        severity: Severity::Info,
        doors: Doors::WARN_AT_ADMISSION,
        summary: "A fact could not be determined",
        page: "\
## What it says
A rule depends on something that Plimsoll could not determine: a ConfigMap that was not given or does not exist yet, a start
script that can't be followed, a directive that only some versions of Redis know. The finding names the cause.
Facts with the same cause share one finding; `plimsoll inspect` lists each. The finding also names the main rules that could not
run, such as `auth-missing`. Other rules that read the same configuration are silent too.

## Why it matters
An unknown fact is neither right nor wrong. It is never a silent pass and never a denial, and no fix that depends on
it is applied.

## What to do
Give the missing object too (`helm template` prints all of them), or apply it before the workload. `plimsoll inspect`
shows what was understood. `check --strict` exits with 1 if any fact is unknown.
",
    },
    Notice {
        id: EXCEPTION_EXPIRED,
        severity: Severity::Low,
        doors: Doors::FILES_AND_CLUSTER,
        summary: "A RedisPolicyException has expired",
        page: "\
## What it says
The exception's expiry date has passed, or it is older than a policy allows (`spec.exceptions.maxDays`).

## Why it matters
The findings that it let through count again: the next change of the workload may be denied for them.

## What to do
Fix the workload, then delete the exception. `plimsoll exception create` writes a new one with a reason of its own.
",
    },
    Notice {
        id: EXCEPTION_EXPIRING,
        severity: Severity::Info,
        doors: Doors::FILES_AND_CLUSTER,
        summary: "A RedisPolicyException expires within a week",
        page: "\
## What it says
The exception still lets findings through, for seven days at most.

## Why it matters
From then on these findings count again: a change of the workload may be denied for them.

## What to do
Fix the workload in time. `plimsoll check` without the exception shows what it lets through.
",
    },
    Notice {
        id: EXCEPTION_UNUSED,
        severity: Severity::Low,
        doors: Doors::FILES_AND_CLUSTER,
        summary: "A RedisPolicyException matches no finding",
        page: "\
## What it says
The workload breaks none of the rules that the exception names, or no policy honours exceptions of its namespace
(`spec.exceptions.namespaces`). `check` can only tell that a rule is not broken if the workload is among its inputs.

## Why it matters
It could hide a later, unrelated mistake.

## What to do
Delete it; or, where it ought to count, put it into a namespace that a policy names.
",
    },
    Notice {
        id: IGNORE_UNUSED,
        severity: Severity::Info,
        doors: Doors::FILES_AND_CLUSTER,
        summary: "The annotation plimsoll.dev/ignore suppresses nothing",
        page: "\
## What it says
The annotation `plimsoll.dev/ignore` of a workload names a rule of which there is no finding on it.

## Why it matters
It could hide a later, unrelated mistake.

## What to do
Take the rule's id out of the annotation.
",
    },
];

/// Returns the notice with this id; `None` if there is none.
#[must_use]
pub(crate) fn notice(id: &str) -> Option<&'static Notice> {
    NOTICES.iter().find(|notice| notice.id == id)
}
