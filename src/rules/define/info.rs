//! The metadata of a rule. Other modules read this metadata and never refer to a specific rule, so everything that is
//! specific to one rule stays in that rule's file.

use std::fmt;
use std::sync::Arc;

use crate::operators::OperatorFeature;
use crate::rules::advice::chart_fix::{ChartTopic, TranslateToHelmValues};
use crate::rules::define::configured::ConfiguredRule;
use crate::rules::define::door::Door;
use crate::rules::define::harm::{Harm, ProbeSymptom};
use crate::rules::define::input::RequiredRuleInput;
use crate::rules::define::profile::{AUDIT, Profiles};
use crate::rules::define::same_cause::SameCause;
use crate::rules::finding::fault::OutageCause;
use crate::rules::finding::fix::Severity;
use crate::rules::scene::before::ChangeHarm;

/// The metadata of a rule. The `rule!` macro fills in `summary` and `page`, and takes omitted fields from
/// `RuleInfo::DEFAULT`.
#[derive(Debug, Clone, Copy)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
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
    #[cfg_attr(not(test), expect(dead_code, reason = "`make bless` writes the profiles from it"))]
    pub(crate) profiles: Profiles,
    /// The major and minor version that introduced the rule, or 0.11 for an older rule. It is compared with a pin.
    pub(crate) since: (u16, u16),
    /// The stage in which the rule's fix is applied; `None` if the rule has no automatic fix.
    pub(crate) stage: Option<Stage>,
    /// The directive that the rule's fix adds if the configuration lacks it. The policy's `delivery` decides where the
    /// directive is written.
    pub(crate) adds_directive: Option<&'static str>,
    /// The directive that makes this rule's findings urgent. If another fix gives a workload this directive, the user
    /// gets a warning for these findings, even if the policy would only audit them.
    pub(crate) reported_with: Option<&'static str>,
    /// The directive that the rule keeps in step with the memory limit. If a Pod gets another limit than its template,
    /// the owned directive is derived again for the Pod, and the change is attributed to this rule.
    pub(crate) follows_limit: Option<&'static str>,
    /// The kind of the object that the rule's fix changes, if that is not the workload. The fix is then applied when
    /// that object is created, not when the workload is.
    pub(crate) fixes_kind: Option<&'static str>,
    /// The doors at which the rule is checked.
    pub doors: Doors,
    /// The strongest action that a policy may take on the rule's findings when only the number of replicas changes.
    pub(crate) at_scale: Strongest,
    /// The strongest action that a policy may take on the rule's findings when a Pod is resized in place.
    pub(crate) at_resize: AtResize,
    /// The strongest action that a policy may take when a ConfigMap changes and the finding points into that ConfigMap.
    pub(crate) at_config_map: Strongest,
    /// The kinds of objects to look up for the rule, besides the workload, its ConfigMaps and its LimitRanges.
    pub(crate) needs: &'static [&'static str],
    /// An alternative id that users may write for the rule.
    pub(crate) alias: Option<&'static str>,
    /// The group of settings that the rule checks and fixes.
    pub(crate) settings: Option<SettingGroup>,
    /// The kind of incident that the rule's findings can lead to, such as an OOM kill.
    pub(crate) harm: Option<Harm>,
    /// The only way in which the rule's findings make a probe fail; `None` if there are several.
    pub(crate) probe_symptom: Option<ProbeSymptom>,
    /// The faults diagnosed on a running server for which a finding of this rule is the explanation.
    pub(crate) explains: &'static [OutageCause],
    /// The kind of harm that the rule detects in an update; `None` unless the rule compares the old and the new
    /// manifests for `check --before`.
    pub(crate) change_harm: Option<ChangeHarm>,
    /// The input that must be known for the rule to report anything.
    pub(crate) input: Option<RequiredRuleInput>,
    /// The other findings that have the same cause as this rule's. Reports show them together as one finding.
    pub(crate) same_cause: Option<SameCause>,
    /// The ids of the rules that report a worse state of the same setting. A change that trades one of their findings
    /// for a finding of this rule counts as a repair.
    pub(crate) replaces: &'static [&'static str],
    /// The function that expresses the rule's fix as Helm values, if the fix's steps are not enough to derive them.
    pub(crate) in_values: Option<TranslateToHelmValues>,
    /// The topic of the Helm values that the advice points to, if the chart has no value for the fix's steps.
    pub(crate) chart_topic: Option<ChartTopic>,
    /// The feature of an operator's custom resource that fixes the rule's findings when it is turned on.
    pub(crate) feature: Option<OperatorFeature>,
    /// The function that configures the rule with the memory limit, in bytes, that the user passed to `fix --memory`.
    pub(crate) with_first_limit: Option<fn(GivenMemory) -> Arc<dyn ConfiguredRule>>,
    /// True if the rule's findings mean that a server can't work or that its memory is unbounded. The profile `bounded`
    /// denies only the findings of such rules.
    pub(crate) is_essential: bool,
    /// True if admission reports only the findings that one request proves, and files can show more.
    pub(crate) is_partial_at_admission: bool,
    /// True if the rule has no safe fix, but that of another rule, such as `save ""`, can resolve its findings.
    pub(crate) is_fixed_by_other_rules: bool,
    /// True if the rule is on only in a policy that names it, or whose `derive` is `resilient` or `headroom`.
    pub(crate) is_opt_in: bool,
    /// True if the rule fixes a cache even where the profile turns it off, unless the policy names it.
    pub(crate) always_fixes_caches: bool,
    /// True if the rule needs admission to list the namespace's Services whenever a server has no password.
    pub(crate) lists_services: bool,
    /// True if the rule's advice is about the container's requests and limits, or is derived from them.
    pub(crate) follows_resources: bool,
    /// True if the rule's findings depend only on requests and limits, so that an unread configuration can't hide them.
    pub(crate) reads_only_resources: bool,
    /// True if the rule's advice gives a server the time to load or save its data, so that a resize writes it too.
    pub(crate) follows_data_size: bool,
    /// True if `fix --suggested` lists the finding as a decision even though it does not fail `check`.
    pub(crate) is_always_listed: bool,
    /// True if the rule's findings matter only for data that must survive a restart. They are not reported for a cache,
    /// unless the policy denies them.
    pub(crate) is_about_durability: bool,
    /// True if a finding of the rule has a low severity only because the server's purpose is inferred. The text report
    /// shows such findings before the medium ones.
    pub(crate) is_never_minor: bool,
    /// True if the rule's findings mean that a server requires no password. Reports count such servers.
    pub(crate) finds_no_password: bool,
    /// The lowest severity at which a finding of the rule means that a server can lose data. Reports count such
    /// servers.
    pub(crate) loses_data: Option<Severity>,
}

impl RuleInfo {
    /// The default metadata: a rule with a manual fix, checked at every door.
    pub(crate) const DEFAULT: Self = Self {
        id: "",
        group: "",
        severity: Severity::Info,
        summary: "",
        page: "",
        fix: FixSafety::Display,
        profiles: Profiles::all(AUDIT),
        since: (0, 11),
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
        alias: None,
        settings: None,
        harm: None,
        probe_symptom: None,
        explains: &[],
        change_harm: None,
        input: None,
        same_cause: None,
        replaces: &[],
        in_values: None,
        chart_topic: None,
        feature: None,
        with_first_limit: None,
        is_essential: false,
        is_partial_at_admission: false,
        is_fixed_by_other_rules: false,
        is_opt_in: false,
        always_fixes_caches: false,
        lists_services: false,
        follows_resources: false,
        reads_only_resources: false,
        follows_data_size: false,
        is_always_listed: false,
        is_about_durability: false,
        is_never_minor: false,
        finds_no_password: false,
        loses_data: None,
    };

    /// Returns true if admission reports only some of the rule's findings, or none.
    pub(crate) fn finds_more_in_files(&self) -> bool {
        !self.doors.include(Door::Admission) || self.is_partial_at_admission
    }
}

/// The group of settings that a rule checks and fixes. The engine selects rules by this group, regardless of their
/// stage.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SettingGroup {
    /// The memory limit, and the directives that must be decided together with it before a maxmemory is derived.
    Limit,
    /// A container's request for memory or CPU.
    Request,
    /// The value of a maxmemory that is set, and may be too high for the limit.
    MaxmemoryValue,
    /// A missing maxmemory, or a related directive: the eviction policy or a limit on output buffers.
    MaxmemoryDirective,
}

/// The size of `fix --memory`, in bytes.
#[derive(Debug, Clone, Copy)]
pub(crate) enum GivenMemory {
    /// The limit of a server that has none.
    FirstLimit(u64),
    /// The limit of a server that has none, or a lower one.
    Resize(u64),
}

/// A group of fixes that are applied together. The stages run in this order, and the rules run again after each.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Stage {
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
    pub(crate) const ALL: [Self; 6] =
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
    pub(crate) fn symbol(self) -> &'static str {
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
    pub(crate) files: bool,
    /// True if the rule is checked in the cluster audit.
    pub(crate) cluster: bool,
}

impl Doors {
    /// The rule is checked at every door, and may deny a request.
    pub(crate) const ALL: Self = Self { admission: Strongest::Deny, files: true, cluster: true };
    /// The rule is checked at every door, but never denies a request.
    pub(crate) const WARN_AT_ADMISSION: Self = Self { admission: Strongest::Warn, ..Self::ALL };
    /// The rule is checked only at admission, because it compares the new object with the stored one.
    pub(crate) const ADMISSION: Self = Self { admission: Strongest::Deny, files: false, cluster: false };
    /// The rule is never checked at admission, so the webhook makes no look-ups for it.
    pub(crate) const FILES_AND_CLUSTER: Self = Self { admission: Strongest::Never, ..Self::ALL };
    /// The rule is checked only on files, because it needs the sources from which the manifests were rendered.
    pub(crate) const FILES: Self = Self { cluster: false, ..Self::FILES_AND_CLUSTER };
    /// The rule is checked only in the cluster audit, because it needs a running workload.
    pub(crate) const CLUSTER: Self = Self { files: false, ..Self::FILES_AND_CLUSTER };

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
pub(crate) struct AtResize {
    /// The strongest action for findings of high severity.
    pub(crate) high: Strongest,
    /// The strongest action for findings below high severity.
    pub(crate) lower: Strongest,
}

impl AtResize {
    /// The strongest action for a finding of this severity.
    #[must_use]
    pub(crate) fn strongest(self, severity: Severity) -> Strongest {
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
