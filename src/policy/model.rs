//! A loaded policy, and the action that it takes on each finding.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::action::{Action, Mode};
use super::api::images::ImageAlias;
use super::api::matching::RawMatch;
use super::api::schema::{DeliveryMode, OnBudget, OnError, OnRecovery, RawExceptions, Replaces, WriteTo};
use super::custom_rules::CustomRule;
use super::memory_size::MemorySize;
use crate::purpose::{Purpose, PurposeSource};
use crate::rules::{self, Buffer, ConfiguredRule, Derivation, Door, RuleInfo, Ruleset, Severity, Violation, Writes};

/// One policy, ready to judge.
#[derive(Debug, Clone)]
pub struct Policy {
    /// Its name.
    pub name: String,
    /// How a derived maxmemory gets to the server.
    pub delivery: DeliveryMode,
    /// A digest of its spec, by which saved reports tell that it was edited.
    pub(crate) checksum: String,
    pub(crate) priority: i32,
    pub(crate) matches: RawMatch,
    pub(crate) mode: Mode,
    pub(crate) derivation: Derivation,
    /// The writes during a snapshot, if the policy gives a rate or derives by headroom.
    pub(crate) writes: Option<Writes>,
    pub(crate) write_to: WriteTo,
    pub(crate) purpose: Option<Purpose>,
    pub(crate) replaces: Replaces,
    pub(crate) on_error: OnError,
    pub(crate) on_budget: OnBudget,
    pub(crate) on_recovery: OnRecovery,
    /// The installation's memory limit for a new server that names no memory.
    pub(crate) default_memory: Option<MemorySize>,
    pub(crate) rules: BTreeMap<&'static str, RuleSetting>,
    /// The ruleset that it names.
    pub(crate) ruleset: Option<Ruleset>,
    /// The full settings of the rules that are capped because they are newer than that ruleset.
    pub(super) uncapped: BTreeMap<&'static str, RuleSetting>,
    pub(crate) custom: Vec<CustomRule>,
    pub(crate) images: Vec<ImageAlias>,
    pub(crate) exceptions: RawExceptions,
    pub(super) exempt_users: Vec<String>,
}

/// One rule of a policy.
#[derive(Debug, Clone)]
pub(crate) struct RuleSetting {
    pub(crate) info: &'static RuleInfo,
    pub(crate) check: Arc<dyn ConfiguredRule>,
    pub(super) response: Response,
    pub(super) severities: BTreeMap<Severity, Response>,
    /// True if the rule is off for any server but a cache.
    pub(crate) is_only_for_caches: bool,
}

/// What is done about a finding: `otherwise` is for what `mutate` can't fix.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Response {
    pub(crate) action: Action,
    pub(crate) otherwise: Action,
}

impl RuleSetting {
    /// The response to a finding of this severity.
    pub(crate) fn response(&self, severity: Severity) -> Response {
        self.severities.get(&severity).copied().unwrap_or(self.response)
    }

    /// Whether the response to findings of some severity is like this.
    pub(crate) fn may_respond(&self, is_like: impl Fn(Response) -> bool) -> bool {
        if self.severities.is_empty() {
            return is_like(self.response);
        }
        Severity::ALL.into_iter().any(|severity| is_like(self.response(severity)))
    }

    /// Returns true if some findings are denied, at least where they can't be fixed.
    pub(crate) fn may_deny(&self) -> bool {
        self.may_respond(|response| response.otherwise == Action::Deny)
    }

    /// Whether findings may be fixed in the workload itself.
    pub(crate) fn fixes_workload(&self) -> bool {
        self.may_respond(|response| response.action == Action::Mutate) && self.info.fixes_kind.is_none()
    }

    /// Whether it is to be fixed by adding this directive.
    fn adds(&self, directive: &str) -> bool {
        self.info.adds_directive == Some(directive) && self.response(self.info.severity).action == Action::Mutate
    }

    /// Returns true if its fix limits an output buffer. `derive: resilient` asks for those under any ruleset.
    pub(super) fn sizes_buffer(&self) -> bool {
        self.info.adds_directive.and_then(Buffer::of_directive).is_some()
    }

    fn is_off(&self) -> bool {
        self.response.action == Action::Off && self.severities.values().all(|response| response.action == Action::Off)
    }
}

impl Policy {
    /// The action for a finding of a rule at this severity, as the tables print it; `off` for rules not in the policy.
    #[must_use]
    pub fn action(&self, rule: &str, severity: Severity) -> (Action, Action) {
        if let Some(custom) = self.custom.iter().find(|custom| **custom.id() == *rule) {
            return (custom.action(), custom.action());
        }
        self.rules.get(rule).map_or((Action::Off, Action::Off), |setting| {
            let response = setting.response(severity);
            (response.action, response.otherwise)
        })
    }

    /// Returns the same for one finding. One that came after its rule warns at most, even if the rule is named.
    pub(crate) fn action_on(&self, finding: &Violation) -> (Action, Action) {
        let (action, otherwise) = self.action(&finding.rule, finding.severity);
        if self.unnamed_widening(finding).is_some() {
            return (action.min(Action::Warn), otherwise.min(Action::Warn));
        }
        if finding.is_never_denied || finding.purpose_source.is_some_and(PurposeSource::is_inferred) {
            // An inferred purpose may lead to a patch, but never to a denial.
            return (if action == Action::Deny { Action::Warn } else { action }, otherwise.min(Action::Warn));
        }
        (action, otherwise)
    }

    /// Returns true if a finding is denied, at least where it can't be fixed.
    pub(crate) fn may_deny(&self, finding: &Violation) -> bool {
        self.action_on(finding).1 == Action::Deny
    }

    /// Returns the ruleset that added a finding to an older rule, unless this policy names it or a later one.
    pub(crate) fn unnamed_widening(&self, finding: &Violation) -> Option<Ruleset> {
        finding.since.filter(|since| self.ruleset < Some(*since))
    }

    /// Whether a missing directive is written into the mounted ConfigMap.
    pub(crate) fn adds_to_config_map(&self, directive: &str) -> bool {
        self.delivery == DeliveryMode::ConfigMap && self.rules.values().any(|setting| setting.adds(directive))
    }

    /// The rules that are not off and are checked at this door.
    pub(crate) fn active_at(&self, door: Door) -> impl Iterator<Item = &RuleSetting> {
        self.rules.values().filter(move |setting| setting.info.doors.include(door) && !setting.is_off())
    }

    /// Lists the rules whose findings admission may fix in the workload itself.
    pub(crate) fn fixing(&self) -> impl Iterator<Item = &RuleSetting> {
        self.rules.values().filter(|setting| setting.fixes_workload() && setting.info.doors.include(Door::Admission))
    }

    /// Lists the rules that are not off and that `check --before` runs on a change.
    pub(crate) fn active_on_changes(&self) -> impl Iterator<Item = &RuleSetting> {
        let comparing = rules::entries().filter(|entry| entry.traits.change_harm.is_some());
        comparing.filter_map(|entry| self.rules.get(entry.info.id)).filter(|setting| !setting.is_off())
    }

    /// Whether requests of this user are neither patched nor denied under this policy.
    #[must_use]
    pub fn exempts(&self, user: &str) -> bool {
        self.exempt_users.iter().any(|exempt| match exempt.strip_suffix('*') {
            Some(stem) => user.starts_with(stem),
            None => user == exempt,
        })
    }

    /// Caps the rules that the policy's author can't have known, so that an upgrade never starts to deny or patch.
    pub(super) fn cap_new_rules(&mut self, ruleset: Option<Ruleset>, named: &[String]) {
        self.ruleset = ruleset;
        self.drop_subscriber_limit(named);
        self.turn_off_snapshots_of_caches(named);
        let is_resilient = self.derivation.is_resilient();
        for setting in self.rules.values_mut().filter(|setting| !(is_resilient && setting.sizes_buffer())) {
            let is_named = named.iter().any(|id| id == setting.info.id);
            let cap = match ruleset {
                Some(Ruleset(version)) if setting.info.since > version => Action::Audit,
                None if setting.info.since > Ruleset::FIRST.0 && !is_named => Action::Warn,
                _ => continue,
            };
            // A further directive is for most servers, and `fix` would write it under any other action.
            let cap = if setting.info.adds_directive.is_some() && !is_named { Action::Off } else { cap };
            self.uncapped.insert(setting.info.id, setting.clone());
            for response in std::iter::once(&mut setting.response).chain(setting.severities.values_mut()) {
                response.action = response.action.min(cap);
                response.otherwise = response.otherwise.min(cap);
            }
        }
    }

    /// Turns the limit on subscribers' buffers off unless the policy asks for it. It loses messages even on an empty server.
    fn drop_subscriber_limit(&mut self, named: &[String]) {
        let is_derived = self.derivation.is_resilient() || self.derivation.headroom.is_some();
        if is_derived || !rules::ruleset::limits_subscribers_on_request(self.ruleset) {
            return;
        }
        for setting in self.rules.values_mut() {
            if setting.adds(Buffer::Subscriber.directive()) && !named.iter().any(|id| id == setting.info.id) {
                setting.response = Response { action: Action::Off, otherwise: Action::Off };
            }
        }
    }

    /// Lets a profile that demands a volume write `save ""` for a cache, which needs none.
    fn turn_off_snapshots_of_caches(&mut self, named: &[String]) {
        if !rules::ruleset::spares_caches_denials(self.ruleset) {
            return;
        }
        for setting in self.rules.values_mut() {
            let is_named = named.iter().any(|id| id == setting.info.id);
            if setting.info.adds_directive == Some(rules::SAVE) && setting.is_off() && !is_named {
                setting.response = Response { action: Action::Mutate, otherwise: Action::Warn };
                setting.is_only_for_caches = true;
            }
        }
    }

    /// Returns the ruleset under which this policy has a stronger action for a finding.
    pub(crate) fn ruleset_to_raise(&self, finding: &Violation) -> Option<Ruleset> {
        if let Some(ruleset) = self.unnamed_widening(finding) {
            return Some(ruleset);
        }
        let full = self.uncapped.get(finding.rule.as_str())?;
        let is_capped = full.response(finding.severity) != self.rules.get(full.info.id)?.response(finding.severity);
        is_capped.then_some(Ruleset(full.info.since))
    }

    /// Returns the ruleset that the user has to name before a finding changes an exit code; `None` if it counts already.
    pub(crate) fn ruleset_to_count(&self, finding: &Violation) -> Option<Ruleset> {
        let of_rule = self.uncapped.get(finding.rule.as_str()).map(|full| Ruleset(full.info.since));
        self.unnamed_widening(finding).or(of_rule).filter(|ruleset| *ruleset > Ruleset::LAST_COUNTED)
    }

    /// Returns this policy with the full actions of the rules up to a ruleset.
    pub(crate) fn with_ruleset(&self, ruleset: Ruleset) -> Self {
        let mut raised = self.clone();
        raised.ruleset = self.ruleset.max(Some(ruleset));
        for (id, full) in &self.uncapped {
            if full.info.since <= ruleset.0 {
                raised.rules.insert(id, full.clone());
            }
        }
        raised
    }

    /// Returns this policy with a size for the servers that have no memory limit.
    pub(crate) fn with_first_limit(&self, bytes: u64) -> Self {
        let mut policy = self.clone();
        for entry in rules::entries() {
            if let Some(configure) = entry.traits.with_first_limit
                && let Some(setting) = policy.rules.get_mut(entry.info.id)
            {
                setting.check = configure(bytes);
            }
        }
        policy
    }

    pub(super) fn empty(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            delivery: DeliveryMode::Auto,
            checksum: String::new(),
            priority: 0,
            matches: RawMatch::default(),
            mode: Mode::Enforce,
            derivation: Derivation::default(),
            writes: None,
            write_to: WriteTo::Workload,
            purpose: None,
            replaces: Replaces::Mutate,
            on_error: OnError::Allow,
            on_budget: OnBudget::Warn,
            on_recovery: OnRecovery::Deny,
            default_memory: None,
            rules: BTreeMap::new(),
            ruleset: None,
            uncapped: BTreeMap::new(),
            custom: Vec::new(),
            images: Vec::new(),
            exceptions: RawExceptions::default(),
            exempt_users: Vec::new(),
        }
    }
}
