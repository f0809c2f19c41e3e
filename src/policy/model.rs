//! A loaded policy, and the action that it takes on each finding.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::action::{Action, Mode};
use super::api::images::ImageAlias;
use super::api::matching::RawMatch;
use super::api::schema::{DeliveryMode, FixDestination, OnBudget, OnError, OnRecovery, RawExceptions, Replaces};
use super::custom_rules::CustomRule;
use super::memory_size::MemorySize;
use super::ruleset::Ruleset;
use crate::purpose::{Purpose, PurposeSource};
use crate::rules::{
    self, ConfiguredRule, Derivation, Door, Finding, GivenMemory, OutputBufferClass, RuleInfo, Severity, Writes,
};

/// A loaded and validated `RedisPolicy` or profile.
#[derive(Debug, Clone)]
pub struct Policy {
    /// The name of the `RedisPolicy` or profile.
    pub name: String,
    /// The setting that decides where a fix writes the computed maxmemory, such as in the mounted ConfigMap.
    pub(crate) delivery: DeliveryMode,
    /// A digest of the policy's spec. Saved reports use it to detect that the policy was edited.
    pub(crate) checksum: String,
    pub(crate) priority: i32,
    pub(crate) matches: RawMatch,
    pub(crate) mode: Mode,
    pub(crate) derivation: Derivation,
    /// The expected write load while Redis saves an RDB snapshot; `None` unless the policy gives a write rate or sets
    /// `derive: headroom`.
    pub(crate) writes: Option<Writes>,
    pub(crate) write_to: FixDestination,
    pub(crate) purpose: Option<Purpose>,
    pub(crate) replaces: Replaces,
    pub(crate) on_error: OnError,
    pub(crate) on_budget: OnBudget,
    pub(crate) on_recovery: OnRecovery,
    /// The memory limit for a new Redis server that sets no memory: that of `--default-memory`, or else of the profile
    /// that this policy extends.
    pub(crate) default_memory: Option<MemorySize>,
    pub(crate) rules: BTreeMap<&'static str, RuleSetting>,
    /// The pin; `None` if the policy has none.
    pub(crate) ruleset: Option<Ruleset>,
    pub(crate) custom: Vec<CustomRule>,
    pub(crate) images: Vec<ImageAlias>,
    pub(crate) exceptions: RawExceptions,
    pub(super) exempt_users: Vec<String>,
}

/// A policy's configuration of one built-in rule: its parameters and actions.
#[derive(Debug, Clone)]
pub(crate) struct RuleSetting {
    pub(crate) info: &'static RuleInfo,
    pub(crate) check: Arc<dyn ConfiguredRule>,
    pub(super) response: FindingActions,
    pub(super) severities: BTreeMap<Severity, FindingActions>,
    /// True if the rule applies only to servers whose purpose is `cache`.
    pub(crate) is_only_for_caches: bool,
    /// True if the rule is newer than the policy's pin, so that it at most warns, and fails no run.
    pub(super) is_advisory: bool,
}

/// The actions for a finding. `otherwise` applies if `action` is `mutate` and the finding can't be fixed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct FindingActions {
    pub(crate) action: Action,
    pub(crate) otherwise: Action,
}

impl RuleSetting {
    /// Returns this rule's action, such as `mutate`, for a finding of this severity, and its fallback action if the
    /// finding can't be fixed.
    pub(crate) fn actions_for_severity(&self, severity: Severity) -> FindingActions {
        self.cap_if_advisory(self.severities.get(&severity).copied().unwrap_or(self.response))
    }

    fn cap_if_advisory(&self, response: FindingActions) -> FindingActions {
        if !self.is_advisory {
            return response;
        }
        let action = response.action.min(Action::Warn);
        FindingActions { action, otherwise: response.otherwise.min(action) }
    }

    /// Returns true if, for at least one severity, this rule's action and fallback action satisfy `predicate`.
    pub(crate) fn actions_match_for_any_severity(&self, predicate: impl Fn(FindingActions) -> bool) -> bool {
        if self.severities.is_empty() {
            return predicate(self.cap_if_advisory(self.response));
        }
        Severity::ALL.into_iter().any(|severity| predicate(self.actions_for_severity(severity)))
    }

    /// Returns true if the rule denies findings of some severity, at least when they can't be fixed.
    pub(crate) fn denies_findings_of_some_severity(&self) -> bool {
        self.actions_match_for_any_severity(|response| response.otherwise == Action::Deny)
    }

    /// Returns true if the rule's action is `mutate` for some severity, and its fix edits the workload and not an
    /// object of another kind.
    pub(crate) fn may_mutate_workload(&self) -> bool {
        self.actions_match_for_any_severity(|response| response.action == Action::Mutate)
            && self.info.fixes_kind.is_none()
    }

    /// Returns true if the rule is set to `mutate` and its fix adds `directive`.
    fn mutates_by_adding_directive(&self, directive: &str) -> bool {
        self.info.adds_directive == Some(directive)
            && self.actions_for_severity(self.info.severity).action == Action::Mutate
    }

    /// Returns true if the rule's fix limits a client output buffer. `derive: resilient` enables such fixes.
    pub(super) fn has_fix_that_limits_client_output_buffer(&self) -> bool {
        self.info.adds_directive.and_then(OutputBufferClass::from_directive_name).is_some()
    }

    fn is_off_for_all_severities(&self) -> bool {
        self.response.action == Action::Off && self.severities.values().all(|response| response.action == Action::Off)
    }
}

impl Policy {
    /// Returns a rule's configured action at this severity, and the fallback action for a finding that can't be fixed.
    /// Both are `off` for a rule that is not in the policy.
    #[must_use]
    pub fn action(&self, rule_id: &str, severity: Severity) -> (Action, Action) {
        if let Some(custom) = self.custom.iter().find(|custom| **custom.id() == *rule_id) {
            return (custom.action(), custom.action());
        }
        self.rules.get(rule_id).map_or((Action::Off, Action::Off), |setting| {
            let response = setting.actions_for_severity(severity);
            (response.action, response.otherwise)
        })
    }

    /// Returns true if the rule is newer than the policy's pin, so that its findings fail no run and get no fix.
    pub(crate) fn is_advisory(&self, rule_id: &str) -> bool {
        self.rules.get(rule_id).is_some_and(|setting| setting.is_advisory)
    }

    /// Sets the pin, and compares each rule with it.
    pub(super) fn pin(&mut self, pin: Option<Ruleset>) {
        self.ruleset = pin;
        for setting in self.rules.values_mut() {
            setting.is_advisory = !Ruleset::in_force(pin).has_rule_since(setting.info.since);
        }
    }

    /// Returns the action and the fallback action for a violation.
    pub(crate) fn action_and_fallback_for(&self, violation: &Finding) -> (Action, Action) {
        let (action, otherwise) = self.action(&violation.rule, violation.severity);
        if violation.is_never_denied || violation.purpose_source.is_some_and(PurposeSource::is_inferred) {
            // A purpose that was inferred from labels or clients, and not declared, may lead to a patch but never to a
            // denial.
            return (if action == Action::Deny { Action::Warn } else { action }, otherwise.min(Action::Warn));
        }
        (action, otherwise)
    }

    /// Returns true if this policy denies a request with this violation, at least when the violation can't be fixed.
    pub(crate) fn denies_violation_if_unfixed(&self, violation: &Finding) -> bool {
        self.action_and_fallback_for(violation).1 == Action::Deny
    }

    /// Returns true if a fix of this policy adds `directive` to the ConfigMap that a server mounts, when the server
    /// lacks the directive.
    pub(crate) fn fix_adds_directive_to_config_map(&self, directive: &str) -> bool {
        self.delivery == DeliveryMode::ConfigMap
            && self.rules.values().any(|setting| setting.mutates_by_adding_directive(directive))
    }

    /// Lists the built-in rules that this policy does not set to `off` and that run at `door`, such as at admission.
    pub(crate) fn list_rules_active_at(&self, door: Door) -> impl Iterator<Item = &RuleSetting> {
        self.rules
            .values()
            .filter(move |setting| setting.info.doors.include(door) && !setting.is_off_for_all_severities())
    }

    /// Lists the rules whose findings admission may fix in the workload itself.
    pub(crate) fn list_rules_that_mutate_workloads(&self) -> impl Iterator<Item = &RuleSetting> {
        self.rules
            .values()
            .filter(|setting| setting.may_mutate_workload() && setting.info.doors.include(Door::Admission))
    }

    /// Lists the enabled rules that compare two versions of a workload, which `check --before` runs.
    pub(crate) fn list_enabled_rules_comparing_old_and_new_workload(&self) -> impl Iterator<Item = &RuleSetting> {
        let comparing = rules::entries().filter(|entry| entry.info.change_harm.is_some());
        comparing
            .filter_map(|entry| self.rules.get(entry.info.id))
            .filter(|setting| !setting.is_off_for_all_severities())
    }

    /// Returns the values that tell this policy from an edited one. Marks store a digest of them, so their form is fixed.
    pub(crate) fn identity(&self) -> [serde_json::Value; 3] {
        [
            serde_json::json!(self.name),
            serde_json::json!(self.checksum),
            serde_json::json!(Ruleset::in_force(self.ruleset)),
        ]
    }

    /// Returns true if the policy exempts this user, whose requests are then neither patched nor denied.
    #[must_use]
    pub(crate) fn exempts(&self, user: &str) -> bool {
        self.exempt_users.iter().any(|exempt| match exempt.strip_suffix('*') {
            Some(stem) => user.starts_with(stem),
            None => user == exempt,
        })
    }

    /// Sets the actions that depend on more than the profile, for the rules that the policy does not name.
    pub(super) fn settle_unnamed_rules(&mut self, named: &[String]) {
        let is_derived = self.derivation.is_resilient() || self.derivation.headroom().is_some();
        for setting in self.rules.values_mut().filter(|setting| !named.iter().any(|id| id == setting.info.id)) {
            if setting.info.is_opt_in && !is_derived {
                setting.response = FindingActions { action: Action::Off, otherwise: Action::Off };
            } else if setting.info.always_fixes_caches && setting.is_off_for_all_severities() {
                setting.response = FindingActions { action: Action::Mutate, otherwise: Action::Warn };
                setting.is_only_for_caches = true;
            }
        }
    }

    /// Returns a copy of this policy whose fixes write the size of `fix --memory`.
    pub(crate) fn with_given_memory(&self, memory: GivenMemory) -> Self {
        let mut policy = self.clone();
        for entry in rules::entries() {
            if let Some(configure) = entry.info.with_first_limit
                && let Some(setting) = policy.rules.get_mut(entry.info.id)
            {
                setting.check = configure(memory);
            }
        }
        policy
    }

    pub(super) fn new_without_rules(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            delivery: DeliveryMode::Auto,
            checksum: String::new(),
            priority: 0,
            matches: RawMatch::default(),
            mode: Mode::Enforce,
            derivation: Derivation::default(),
            writes: None,
            write_to: FixDestination::Workload,
            purpose: None,
            replaces: Replaces::Mutate,
            on_error: OnError::Allow,
            on_budget: OnBudget::Warn,
            on_recovery: OnRecovery::Deny,
            default_memory: None,
            rules: BTreeMap::new(),
            ruleset: None,
            custom: Vec::new(),
            images: Vec::new(),
            exceptions: RawExceptions::default(),
            exempt_users: Vec::new(),
        }
    }
}
