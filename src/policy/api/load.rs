//! From what users write to policies and exceptions that can judge. All errors are found in one pass, each with its place.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::Value;

use super::crd::POLICY_SPEC;
use super::images::{ImageAlias, check_images};
use super::matching::{RawMatch, check_namespaces};
use super::object::{head, read};
use super::schema::{
    DeliveryMode, Derive, OnBudget, OnError, POLICY, Profile, RawExceptions, RawMaxmemory, RawRule, RawSpec, Replaces,
    WriteTo,
};
use crate::kubernetes::ObjectRef;
use crate::policy::action::{Action, Mode};
use crate::policy::custom_rules::{self, CustomRule};
use crate::policy::profiles::{ALL_PROFILE_NAMES, PROFILES};
use crate::purpose::{Purpose, PurposeSource};
use crate::rules::{self, Buffer, ConfiguredRule, Derivation, Door, RuleInfo, Ruleset, Severity, Violation, Writes};
use crate::yaml::{self, Diagnostic, Diagnostics, Path, hint};

/// One policy, ready to judge.
#[derive(Debug, Clone)]
pub struct Policy {
    /// Its name.
    pub name: String,
    /// How a derived maxmemory gets to the server.
    pub delivery: DeliveryMode,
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
    pub(crate) rules: BTreeMap<&'static str, RuleSetting>,
    /// The ruleset that it names.
    pub(crate) ruleset: Option<Ruleset>,
    /// The full settings of the rules that are capped because they are newer than that ruleset.
    uncapped: BTreeMap<&'static str, RuleSetting>,
    pub(crate) custom: Vec<CustomRule>,
    pub(crate) images: Vec<ImageAlias>,
    pub(crate) exceptions: RawExceptions,
    exempt_users: Vec<String>,
}

/// One rule of a policy.
#[derive(Debug, Clone)]
pub(crate) struct RuleSetting {
    pub(crate) info: &'static RuleInfo,
    pub(crate) check: Arc<dyn ConfiguredRule>,
    response: Response,
    severities: BTreeMap<Severity, Response>,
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

    /// Whether findings may be fixed in the workload itself.
    pub(crate) fn fixes_workload(&self) -> bool {
        self.may_respond(|response| response.action == Action::Mutate) && self.info.fixes_kind.is_none()
    }

    /// Whether it is to be fixed by adding this directive.
    fn adds(&self, directive: &str) -> bool {
        self.info.adds_directive == Some(directive) && self.response(self.info.severity).action == Action::Mutate
    }

    /// Returns true if its fix limits an output buffer. `derive: resilient` asks for those under any ruleset.
    fn sizes_buffer(&self) -> bool {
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
        if finding.purpose_source.is_some_and(PurposeSource::is_inferred) {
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
    fn cap_new_rules(&mut self, ruleset: Option<Ruleset>, named: &[String]) {
        self.ruleset = ruleset;
        self.drop_subscriber_limit(named);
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

    fn empty(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            delivery: DeliveryMode::Auto,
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

/// Loads a shipped profile, pinned to a ruleset if one is given.
pub(crate) fn profile(name: &str, ruleset: Option<Ruleset>) -> Result<Policy, Diagnostics> {
    let mut policy = uncapped_profile(name)?;
    policy.cap_new_rules(ruleset, &[]);
    Ok(policy)
}

/// Loads a shipped profile with the full action of every rule.
fn uncapped_profile(name: &str) -> Result<Policy, Diagnostics> {
    let text = PROFILES.iter().find(|(profile, _)| *profile == name).map(|(_, text)| *text);
    let Some(text) = text else {
        let what = format!("`{name}` does not exist; write one of {}", ALL_PROFILE_NAMES.join(", "));
        return Err(Diagnostic::of_file("profile", what).into());
    };
    let file = format!("policies/{name}.yaml");
    let documents = yaml::read_documents(&file, text);
    let Some(document) = documents.objects.first() else {
        return Err(Diagnostic::of_file(&file, "holds no policy").into());
    };
    let mut diagnostics = Vec::new();
    let policy = build(&document.value, Some(Policy::empty(name)), &mut diagnostics);
    policy.ok_or_else(|| Diagnostics(document.with_spans(diagnostics)))
}

/// The error of a policy that has the priority, or the name, of another.
pub(crate) fn clash<'a>(mut others: impl Iterator<Item = &'a Policy>, policy: &Policy) -> Option<Diagnostic> {
    others.find_map(|other| {
        let spec = Path::root("spec");
        if other.name == policy.name {
            let what = format!("there are two policies of the name {}", policy.name);
            return Some(Diagnostic::new(Path::root("metadata").key("name"), what));
        }
        let what = format!(
            "policies {} and {} both have priority {}; the highest matching one wins whole, so give each its own",
            other.name, policy.name, policy.priority
        );
        (other.priority == policy.priority).then(|| Diagnostic::new(spec.key("priority"), what))
    })
}

/// One policy.
pub(crate) fn policy(object: &Value) -> Result<Policy, Vec<Diagnostic>> {
    let mut diagnostics = Vec::new();
    head(object, POLICY, &mut diagnostics)?;
    let policy = build(object, None, &mut diagnostics);
    if diagnostics.is_empty() { policy.ok_or(diagnostics) } else { Err(diagnostics) }
}

/// The policy that `object` writes over `base`, or over the profile that it extends.
fn build(object: &Value, base: Option<Policy>, diagnostics: &mut Vec<Diagnostic>) -> Option<Policy> {
    let is_profile = base.is_some();
    // Building the schema takes longer than most runs do. A test holds the shipped profiles against it.
    let schema = if is_profile { &Value::Null } else { &*POLICY_SPEC };
    let spec: RawSpec = read(object, schema, diagnostics)?;
    let at = Path::root("spec");
    let named: Vec<String> = spec.rules.keys().cloned().collect();
    let base = match (base, spec.extends) {
        (Some(base), None) => base,
        (_, extends) => match uncapped_profile(extends.unwrap_or(Profile::Baseline).name()) {
            Ok(profile) => profile,
            Err(error) => {
                diagnostics.push(Diagnostic::new(at.key("extends"), error.to_string()));
                return None;
            }
        },
    };
    check_spec(&spec, &at, diagnostics);
    let writes = build_writes(&spec.maxmemory, base.writes.unwrap_or(Writes::ASSUMED));
    let derivation = build_derivation(&spec.maxmemory, base.derivation, writes);
    let mut policy = Policy {
        name: ObjectRef::of(object).name,
        priority: spec.priority,
        matches: spec.matches,
        mode: spec.mode.unwrap_or(base.mode),
        derivation,
        writes: derivation.headroom.or(spec.maxmemory.writes_per_second.map(|_| writes)),
        delivery: spec.delivery.unwrap_or(base.delivery),
        write_to: spec.write_to.unwrap_or(base.write_to),
        purpose: spec.purpose,
        replaces: spec.replaces.unwrap_or(base.replaces),
        on_error: spec.on_error.unwrap_or(base.on_error),
        on_budget: spec.on_budget.unwrap_or(base.on_budget),
        rules: base.rules,
        ruleset: None,
        uncapped: BTreeMap::new(),
        custom: Vec::new(),
        images: spec.images,
        exceptions: spec.exceptions,
        exempt_users: spec.exempt_users,
    };
    if matches!(spec.maxmemory.derive, Some(Derive::Resilient | Derive::Headroom)) {
        for setting in policy.rules.values_mut().filter(|setting| setting.sizes_buffer()) {
            setting.response = Response { action: Action::Mutate, otherwise: Action::Warn };
        }
    }
    for (id, rule) in spec.rules {
        let at = at.key("rules").key(&id);
        match rules::entry(&id) {
            Some(entry) => diagnostics.extend(set_rule(&mut policy, entry, rule, &at)),
            None => diagnostics.push(Diagnostic::new(at, no_rule(&id))),
        }
    }
    policy.custom = custom_rules::load(&policy.name, &spec.custom_rules, &at.key("customRules"), diagnostics);
    match spec.ruleset.as_deref().map(str::parse).transpose() {
        Ok(_) if is_profile => {}
        Ok(ruleset) => policy.cap_new_rules(ruleset, &named),
        Err(error) => diagnostics.push(Diagnostic::new(at.key("ruleset"), format!("{error}"))),
    }
    Some(policy)
}

fn check_spec(spec: &RawSpec, at: &Path, diagnostics: &mut Vec<Diagnostic>) {
    spec.matches.check(&at.key("match"), diagnostics);
    let homes = at.key("exceptions").key("namespaces");
    check_namespaces(&spec.exceptions.namespaces, "name each: there is no pattern", &homes, diagnostics);
    check_images(&spec.images, &at.key("images"), diagnostics);
    check_users(&spec.exempt_users, &at.key("exemptUsers"), diagnostics);
    diagnostics.extend(check_write_to(spec.write_to, spec.delivery));
}

fn check_write_to(write_to: Option<WriteTo>, delivery: Option<DeliveryMode>) -> Option<Diagnostic> {
    let what =
        "`configmap` changes your ConfigMaps, which is the drift that `writeTo: pods` avoids; remove one of them";
    let is_drift = write_to == Some(WriteTo::Pods) && delivery == Some(DeliveryMode::ConfigMap);
    is_drift.then(|| Diagnostic::new(Path::root("spec").key("delivery"), what.to_owned()))
}

fn no_rule(id: &str) -> String {
    let ids: Vec<&str> = rules::entries().map(|entry| entry.info.id).collect();
    format!("there is no rule `{id}`{} (`plimsoll rules` lists them)", hint(id, &ids))
}

fn build_writes(raw: &RawMaxmemory, base: Writes) -> Writes {
    Writes {
        per_second: raw.writes_per_second.unwrap_or(base.per_second),
        snapshot_seconds: raw.snapshot_seconds.unwrap_or(base.snapshot_seconds),
    }
}

fn build_derivation(raw: &RawMaxmemory, base: Derivation, writes: Writes) -> Derivation {
    Derivation {
        ratio: raw.ratio.unwrap_or(base.ratio),
        override_: raw.override_.unwrap_or(base.override_),
        headroom: match raw.derive {
            Some(Derive::Headroom) => Some(writes),
            Some(Derive::Ratio | Derive::Resilient) => None,
            None => base.headroom.map(|_| writes),
        },
        existing: raw.existing.unwrap_or(base.existing),
    }
    .resilient(raw.derive.map_or(base.is_resilient(), |derive| derive == Derive::Resilient))
}

/// What the name of each service account begins with.
const SERVICE_ACCOUNTS: &str = "system:serviceaccount:";

fn check_users(users: &[String], at: &Path, diagnostics: &mut Vec<Diagnostic>) {
    for (index, user) in users.iter().enumerate() {
        let stem = user.strip_suffix('*').unwrap_or(user);
        let what = if user == "*" {
            "`*` would exempt everybody; use mode: observe for that"
        } else if stem != user && SERVICE_ACCOUNTS.starts_with(stem) && !stem.is_empty() {
            "would exempt all service accounts; name a namespace: system:serviceaccount:backup:*"
        } else if stem.is_empty() {
            "is empty"
        } else if stem.contains('*') {
            "takes a `*` only at the end"
        } else {
            continue;
        };
        diagnostics.push(Diagnostic::new(at.index(index), what.to_owned()));
    }
}

/// Sets what is written of a rule; the rest stays the profile's. An action stands for all severities but those written.
fn set_rule(policy: &mut Policy, entry: &rules::Entry, rule: RawRule, at: &Path) -> Vec<Diagnostic> {
    let mut diagnostics = Vec::new();
    let profile = policy.rules.get(entry.info.id);
    let inherited = profile.map(|setting| setting.response);
    let inherited = inherited.unwrap_or(Response { action: Action::Audit, otherwise: Action::Audit });
    let fallback = if inherited.action == Action::Mutate { inherited.otherwise } else { Action::Warn };
    let response = build_response(rule.action.unwrap_or(inherited.action), rule.otherwise, fallback);
    let action = if rule.is_short { at.clone() } else { at.key("action") };
    diagnostics.extend(rule.action.and_then(|written| without_fix(entry.info, written, &action)));
    diagnostics.extend(rule.otherwise.and_then(|_| check_unused_otherwise(response.action, &at.key("otherwise"))));
    let kept = profile.filter(|_| rule.action.is_none()).map(|setting| setting.severities.clone());
    let mut severities = kept.unwrap_or_default();
    severities.extend(rule.severities.into_iter().map(|(severity, raw)| {
        let at = at.key("severities").key(severity.name());
        let action = if raw.is_short { at.clone() } else { at.key("action") };
        diagnostics.extend(without_fix(entry.info, raw.action, &action));
        diagnostics.extend(raw.otherwise.and_then(|_| check_unused_otherwise(raw.action, &at.key("otherwise"))));
        (severity, build_response(raw.action, raw.otherwise, Action::Warn))
    }));
    let check = match (profile, &rule.params) {
        (Some(profile), None) => Ok(Arc::clone(&profile.check)),
        (_, params) => entry.configure(params.as_ref()).map(Arc::from),
    };
    match check {
        Ok(check) => {
            let setting = RuleSetting { info: entry.info, check, response, severities };
            policy.rules.insert(entry.info.id, setting);
        }
        Err(error) => diagnostics.push(Diagnostic::new(at.key("params"), error.to_string())),
    }
    diagnostics
}

/// The response of an action: only a mutation may come to something else.
fn build_response(action: Action, otherwise: Option<Action>, fallback: Action) -> Response {
    let otherwise = if action == Action::Mutate { otherwise.unwrap_or(fallback) } else { action };
    Response { action, otherwise }
}

/// `mutate` where there is no fix that is safe to apply.
fn without_fix(info: &RuleInfo, written: Action, at: &Path) -> Option<Diagnostic> {
    let what = format!("{} has no safe fix, so nothing can be mutated; write deny, warn, audit or off", info.id);
    (written == Action::Mutate && !info.fix.is_ever_safe()).then(|| Diagnostic::new(at.clone(), what))
}

/// `otherwise` beside an action, written or inherited, that leaves nothing to it.
fn check_unused_otherwise(action: Action, at: &Path) -> Option<Diagnostic> {
    let what = format!(
        "is for what `mutate` can't fix, and the action here is {}; leave it out, or write action: mutate",
        action.name()
    );
    (action != Action::Mutate).then(|| Diagnostic::new(at.clone(), what))
}
