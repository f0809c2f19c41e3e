//! The facts of a rule that the released `RuleInfo` has no field for. A rule declares both in `rule!`.

use std::sync::Arc;

use super::before::ChangeHarm;
use super::chart_fix::{ChartTopic, InValues};
use super::fault::Fault;
use super::finding::Severity;
use super::harm::Harm;
use super::input::Input;
use super::rule::ConfiguredRule;
use super::same_cause::SameCause;
use crate::operators::Feature;

/// The group of settings that a rule checks and fixes. The engine recognises rules by it, whatever their stage is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SettingGroup {
    /// The memory limit, and the directives that must be settled with it before a maxmemory is derived.
    Limit,
    /// A container's request for memory or CPU.
    Request,
    /// The value of a maxmemory that is set, and may be too high for the limit.
    MaxmemoryValue,
    /// A missing maxmemory, or a directive that goes with it: the eviction policy or a limit on output buffers.
    MaxmemoryDirective,
}

/// The private facts of a rule.
#[derive(Debug, Clone, Copy)]
#[expect(clippy::struct_excessive_bools, reason = "the traits are independent")]
pub(crate) struct RuleTraits {
    /// Another name that users may write for it.
    pub(crate) alias: Option<&'static str>,
    /// The settings that it checks and fixes.
    pub(crate) settings: Option<SettingGroup>,
    /// The harm that its findings lead to.
    pub(crate) harm: Option<Harm>,
    /// The faults of a running server that its findings explain.
    pub(crate) explains: &'static [Fault],
    /// The harm that it finds in a change; `None` unless it compares two states for `check --before`.
    pub(crate) change_harm: Option<ChangeHarm>,
    /// The input without which it is silent.
    pub(crate) input: Option<Input>,
    /// The findings with which its own are shown as one.
    pub(crate) same_cause: Option<SameCause>,
    /// The rules that find a worse state of the same setting. A change from there to a milder finding is a repair.
    pub(crate) replaces: &'static [&'static str],
    /// The function that puts its fix into the values of a chart, where its steps don't say all.
    pub(crate) in_values: Option<InValues>,
    /// The values that its findings point to, where a chart has none for their steps.
    pub(crate) chart_topic: Option<ChartTopic>,
    /// The feature of an operator that fixes its findings.
    pub(crate) feature: Option<Feature>,
    /// The function that configures it with the bytes of `fix --memory`.
    pub(crate) with_first_limit: Option<fn(u64) -> Arc<dyn ConfiguredRule>>,
    /// True if its findings say that a server can't work or has no bound. The profile `bounded` denies only these.
    pub(crate) is_essential: bool,
    /// True if admission lists the namespace's Services for it, where a server has no password.
    pub(crate) lists_services: bool,
    /// True if its advice is about the container's requests and limits, or derived from them.
    pub(crate) follows_resources: bool,
    /// True if its findings matter only for data that must survive a restart. Caches are spared them, unless they are denied.
    pub(crate) is_about_durability: bool,
    /// True if its findings are mild only because a purpose is inferred. The text shows them before the medium ones.
    pub(crate) is_never_minor: bool,
    /// True if its findings say that a server demands no password. Reports count those servers.
    pub(crate) finds_no_password: bool,
    /// The severity from which its findings say that a server can lose data. Reports count those servers.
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
        lists_services: false,
        follows_resources: false,
        is_about_durability: false,
        is_never_minor: false,
        finds_no_password: false,
        loses_data: None,
    };
}

/// A built-in rule; `rule!` implements it.
pub(crate) trait HasTraits {
    const TRAITS: RuleTraits;
}
