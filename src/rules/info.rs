//! The metadata of a rule. Other modules read this metadata and never refer to a specific rule, so everything that is
//! specific to one rule stays in that rule's file.

use std::fmt;

use super::finding::Severity;
use super::profile::{AUDIT, Profiles};

/// The metadata of a rule. The `rule!` macro fills in `summary` and `page`, and takes omitted fields from
/// [`RuleInfo::DEFAULT`].
#[derive(Debug, Clone, Copy)]
pub struct RuleInfo {
    /// The rule's id in kebab-case, which names the problem, such as `cpu-request-low`.
    pub id: &'static str,
    /// The rule's folder, such as `memory` or `network`.
    pub group: &'static str,
    /// The usual severity of the rule's findings; a rule may grade single findings higher or lower.
    pub severity: Severity,
    /// A one-line description of the problem that the rule finds.
    pub summary: &'static str,
    /// The rule's whole documentation page, in Markdown.
    pub page: &'static str,
    /// The safety level of the rule's fix, which decides whether the webhook may apply it.
    pub fix: FixSafety,
    /// The action that each built-in profile takes on the rule's findings.
    pub profiles: Profiles,
    /// The stage in which the rule's fix is applied; `None` if the rule has no automatic fix.
    pub stage: Option<Stage>,
    /// The directive that the rule's fix adds if the configuration lacks it. The policy's `delivery` decides where the
    /// directive is written.
    pub adds_directive: Option<&'static str>,
    /// The directive that makes this rule's findings urgent. If another fix gives a workload this directive, the user
    /// gets a warning for these findings, even if the policy would only audit them.
    pub reported_with: Option<&'static str>,
    /// The directive that the rule keeps in step with the memory limit. If a Pod gets another limit than its template,
    /// the owned directive is derived again for the Pod, and the change is attributed to this rule.
    pub follows_limit: Option<&'static str>,
    /// The kind of the object that the rule's fix changes, if that is not the workload. The fix is then applied when
    /// that object is created, not when the workload is.
    pub fixes_kind: Option<&'static str>,
    /// The doors at which the rule is checked.
    pub doors: Doors,
    /// The strongest action that a policy may take on the rule's findings when only the number of replicas changes.
    pub at_scale: Strongest,
    /// The strongest action that a policy may take on the rule's findings when a Pod is resized in place.
    pub at_resize: AtResize,
    /// The strongest action that a policy may take when a ConfigMap changes and the finding points into that ConfigMap.
    pub at_config_map: Strongest,
    /// The kinds of objects to look up for the rule, besides the workload, its ConfigMaps and its LimitRanges.
    pub needs: &'static [&'static str],
    /// The major and minor version of Plimsoll that introduced the rule. A policy with an older `ruleset` only audits
    /// the rule.
    pub since: (u16, u16),
}

impl RuleInfo {
    /// The default metadata: a rule from version 0.1 with a manual fix, checked at every door.
    pub const DEFAULT: Self = Self {
        id: "",
        group: "",
        severity: Severity::Info,
        summary: "",
        page: "",
        fix: FixSafety::Display,
        profiles: Profiles::all(AUDIT),
        stage: None,
        adds_directive: None,
        reported_with: None,
        follows_limit: None,
        fixes_kind: None,
        doors: Doors::ALL,
        at_scale: Strongest::Audit,
        at_resize: AtResize { high: Strongest::Audit, lower: Strongest::Audit },
        at_config_map: Strongest::Warn,
        needs: &[],
        since: (0, 1),
    };
}

/// A group of fixes that are applied together. The stages run in this order, and the rules run again after each.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Stage {
    /// Fixes of memory limits.
    Limit,
    /// Fixes of resource requests.
    Request,
    /// Fixes of `maxmemory` and `maxmemory-policy`.
    Maxmemory,
    /// Fixes of probes.
    Probes,
    /// Fixes of Services.
    Network,
    /// Fixes of the number of replicas.
    Topology,
}

impl Stage {
    /// All stages, in the order in which they run.
    pub const ALL: [Self; 6] =
        [Self::Limit, Self::Request, Self::Maxmemory, Self::Probes, Self::Network, Self::Topology];
}

/// The highest safety level of a rule's fix. The fix of a single finding has its own `Applicability`, which may be
/// lower.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FixSafety {
    /// The webhook may apply the fix.
    Safe,
    /// The webhook may apply the fix when the workload is created, or if Plimsoll owns the value.
    SafeOnCreate,
    /// The fix is applied only if the user asks for it.
    Unsafe,
    /// The fix is only shown; the user has to make the change by hand.
    Display,
}

impl FixSafety {
    /// Returns the letter that stands for this safety level in the tables of rules.
    #[must_use]
    pub fn symbol(self) -> &'static str {
        match self {
            Self::Safe => "S",
            Self::SafeOnCreate => "S¹",
            Self::Unsafe => "U",
            Self::Display => "D",
        }
    }

    /// Returns true if the webhook can ever apply the fix. Only then may a policy give the rule the action `mutate`.
    #[must_use]
    pub fn is_ever_safe(self) -> bool {
        matches!(self, Self::Safe | Self::SafeOnCreate)
    }
}

/// The entry point through which a workload is checked.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Door {
    /// An admission request that the API server sends to the webhook.
    Admission,
    /// Manifests in files, which are checked without being applied.
    Files,
    /// The objects that are stored in a cluster, as the audit reads them.
    Cluster,
}

/// The strongest action that a policy may take on a finding. The variants go from weakest to strongest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Strongest {
    /// The rule is not checked at all.
    Never,
    /// The finding is only recorded in reports.
    Audit,
    /// The request is allowed, with a warning.
    Warn,
    /// The request may be denied.
    Deny,
}

/// The doors at which a rule is checked. `Display` writes `A` for admission, `F` for files and `C` for the cluster
/// audit; a lowercase `a` means that the rule never denies a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Doors {
    /// The strongest action at admission.
    pub admission: Strongest,
    /// True if the rule is checked on files.
    pub files: bool,
    /// True if the rule is checked in the cluster audit.
    pub cluster: bool,
}

impl Doors {
    /// The rule is checked at every door, and may deny a request.
    pub const ALL: Self = Self { admission: Strongest::Deny, files: true, cluster: true };
    /// The rule is checked at every door, but never denies a request.
    pub const WARN_AT_ADMISSION: Self = Self { admission: Strongest::Warn, ..Self::ALL };
    /// The rule is checked only at admission, because it compares the new object with the stored one.
    pub const ADMISSION: Self = Self { admission: Strongest::Deny, files: false, cluster: false };
    /// The rule is never checked at admission, so the webhook makes no look-ups for it.
    pub const FILES_AND_CLUSTER: Self = Self { admission: Strongest::Never, ..Self::ALL };
    /// The rule is checked only on files, because it needs the sources from which the manifests were rendered.
    pub(crate) const FILES: Self = Self { cluster: false, ..Self::FILES_AND_CLUSTER };
    /// The rule is checked only in the cluster audit, because it needs a running workload.
    pub const CLUSTER: Self = Self { files: false, ..Self::FILES_AND_CLUSTER };

    /// The rule is checked only by `check --before`, because a single admission request does not show the problem.
    pub(crate) const CHANGED_FILES: Self = Self { admission: Strongest::Never, ..Self::ADMISSION };

    /// Returns true if the rule is checked at `door`.
    #[must_use]
    pub fn include(self, door: Door) -> bool {
        match door {
            Door::Admission => self.admission > Strongest::Never,
            Door::Files => self.files,
            Door::Cluster => self.cluster,
        }
    }
}

impl fmt::Display for Doors {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let admission = match self.admission {
            Strongest::Never => "",
            Strongest::Audit | Strongest::Warn => "a",
            Strongest::Deny => "A",
        };
        let files = if self.files { "F" } else { "" };
        let cluster = if self.cluster { "C" } else { "" };
        write!(formatter, "{admission}{files}{cluster}")
    }
}

/// The strongest actions that a policy may take when a Pod is resized in place, by the severity of the finding.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AtResize {
    /// The strongest action for findings of high severity.
    pub high: Strongest,
    /// The strongest action for findings below high severity.
    pub lower: Strongest,
}

impl AtResize {
    /// The strongest action for a finding of this severity.
    #[must_use]
    pub fn strongest(self, severity: Severity) -> Strongest {
        if severity == Severity::High { self.high } else { self.lower }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn doors_display_as_letters_and_include_only_their_own() {
        let all = [Doors::ALL, Doors::WARN_AT_ADMISSION, Doors::ADMISSION, Doors::FILES_AND_CLUSTER];
        assert_eq!(all.map(|doors| doors.to_string()), ["AFC", "aFC", "A", "FC"]);
        assert_eq!(all.map(|doors| doors.include(Door::Admission)), [true, true, true, false]);
        assert_eq!(all.map(|doors| doors.include(Door::Files)), [true, true, false, true]);
    }
}
