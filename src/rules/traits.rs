//! `RuleTraits`, the metadata of a rule for which the public `RuleInfo` has no field. A rule declares both in `rule!`.

use std::sync::Arc;

use super::before::ChangeHarm;
use super::chart_fix::{ChartTopic, TranslateToHelmValues};
use super::fault::OutageCause;
use super::finding::Severity;
use super::harm::Harm;
use super::info::{Door, RuleInfo};
use super::input::RequiredRuleInput;
use super::rule::ConfiguredRule;
use super::ruleset::Ruleset;
use super::same_cause::SameCause;
use crate::operators::OperatorFeature;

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

/// The metadata of a rule that is not part of the public API.
#[derive(Debug, Clone, Copy)]
#[expect(clippy::struct_excessive_bools, reason = "the traits are independent")]
pub(crate) struct RuleTraits {
    /// An alternative id that users may write for the rule.
    pub(crate) alias: Option<&'static str>,
    /// The group of settings that the rule checks and fixes.
    pub(crate) settings: Option<SettingGroup>,
    /// The kind of incident that the rule's findings can lead to, such as an OOM kill.
    pub(crate) harm: Option<Harm>,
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
    /// The ruleset from which admission denies the findings that one request proves, for a rule that finds more in files.
    /// Under every older ruleset the profiles warn, and that warning counts for no `--fail-on`.
    pub(crate) denies_proved_part_since: Option<Ruleset>,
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

impl RuleTraits {
    pub(crate) const DEFAULT: Self = Self {
        alias: None,
        settings: None,
        harm: None,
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
        denies_proved_part_since: None,
        is_fixed_by_other_rules: false,
        is_opt_in: false,
        always_fixes_caches: false,
        lists_services: false,
        follows_resources: false,
        follows_data_size: false,
        is_always_listed: false,
        is_about_durability: false,
        is_never_minor: false,
        finds_no_password: false,
        loses_data: None,
    };

    /// Returns true if admission reports only some of the findings of the rule `info`, or none.
    pub(crate) fn finds_more_in_files(&self, info: &RuleInfo) -> bool {
        !info.doors.include(Door::Admission) || self.denies_proved_part_since.is_some()
    }
}

/// Gives access to the `RuleTraits` of a built-in rule. The macro `rule!` implements it.
pub(crate) trait HasTraits {
    const TRAITS: RuleTraits;
}
