//! All rules of a policy over one workload.

use serde_json::Value;

use super::assumed::run_check;
use super::causes::group_by_cause;
use crate::engine::assess::assessment::Assessment;
use crate::engine::assess::hold::Hold;
use crate::engine::message::describe_unseen;
use crate::kubernetes::{Place, text};
use crate::policy::{Action, Facts, MemorySize, Policies, Policy, RuleSetting, Target};
use crate::purpose::KnownPurpose;
use crate::rules::{
    Door, Edit, Harm, Identity, Message, Remark, Scene, SettingGroup, Severity, UNKNOWN_FACT, Urgency, Violation,
    ruleset, settings_of,
};
use crate::workload::{Container, FactName, Needs, Workload};

/// The rules to run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scope<'a> {
    /// All, with the facts that could not be seen.
    All,
    /// The built-in ones, the only ones whose findings have fixes.
    Builtin,
    /// Those whose fixes can be applied.
    Staged,
    /// Those that decide the patch of a Pod template and its warnings.
    Patching,
    /// Those that decide whether a request is patched or denied, and those with these ids. The answer is not worded.
    Outcome(&'a [&'a str]),
    /// Those whose findings may be denied.
    Denying,
    /// Those on a failed start that admission leaves out, since another webhook may still complete the Pod.
    FailedStart,
    /// Those that compare two states of the files.
    Changes,
}

impl Scope<'_> {
    /// Returns true if the findings get an action, so that custom rules count too.
    pub(crate) fn is_judged(self) -> bool {
        matches!(self, Self::All | Self::Outcome(_) | Self::Denying)
    }

    fn runs(self, setting: &RuleSetting) -> bool {
        let rule = setting.info;
        match self {
            Self::All | Self::Builtin | Self::Changes => true,
            Self::Staged => rule.stage.is_some(),
            Self::Denying => setting.may_deny(),
            Self::FailedStart => {
                let harm = crate::rules::entry(rule.id).and_then(|entry| entry.traits.harm);
                harm == Some(Harm::FailedStart) && !rule.doors.include(Door::Admission)
            }
            Self::Patching => {
                rule.reported_with.is_some() || setting.may_respond(|response| response.action == Action::Mutate)
            }
            Self::Outcome(ids) => {
                rule.adds_directive.is_some()
                    || settings_of(rule.id) == Some(SettingGroup::Request)
                    || setting.may_respond(|response| matches!(response.action, Action::Mutate | Action::Deny))
                    || ids.contains(&rule.id)
            }
        }
    }

    fn reports_unknown_facts(self) -> bool {
        match self {
            Self::Outcome(ids) => ids.contains(&UNKNOWN_FACT),
            _ => self == Self::All,
        }
    }
}

/// Lists what is wrong with a workload, most urgent first.
pub(crate) fn evaluate<'p>(policy: &'p Policy, scene: &Scene, scope: Scope) -> Vec<Assessment<'p>> {
    let followed = scene.model_with_followers();
    let (workload, door) = (followed.as_ref().unwrap_or(scene.workload()), scene.context().door);
    let owned = &scene.context().owned;
    let mut found = run_check(policy, workload, owned, |workload| {
        let scene = scene.with_model(workload).with_writes(policy.writes).under_ruleset(policy.ruleset);
        let scene = scene.with_default_memory(policy.default_memory.map(MemorySize::bytes));
        let mut findings = Vec::new();
        if scope == Scope::Changes {
            for setting in policy.active_on_changes() {
                setting.check.check_scene(&scene, &mut findings);
            }
            return findings;
        }
        for setting in policy.active_at(door).filter(|setting| scope.runs(setting)) {
            setting.check.check_scene(&scene, &mut findings);
        }
        findings
    });
    for one in &mut found {
        one.has_followers = followed.is_some();
        distrust_read_request(one, workload);
        // Admission has no answers of servers, so its simulation must not use them.
        if door == Door::Cluster {
            crate::rules::distrust_maxmemory_below_data(&mut one.violation, workload);
        }
    }
    if scope.is_judged() && policy.custom.iter().any(|rule| rule.action() != Action::Off) {
        found.extend(run_check(policy, workload, owned, |workload| custom_findings(policy, workload, scene)));
    }
    if scope.reports_unknown_facts() {
        let unknown = unknown_facts(policy, scene, scope, &found);
        found.extend(unknown.into_iter().map(|finding| Assessment::new(policy, finding)));
    }
    found.sort_by(|Assessment { violation: one, .. }, Assessment { violation: other, .. }| {
        let by_urgency = Urgency::of(&one.rule, one.severity).cmp(&Urgency::of(&other.rule, other.severity));
        by_urgency.then_with(|| (&one.rule, &one.subject).cmp(&(&other.rule, &other.subject)))
    });
    found
}

/// Runs the custom rules. An inferred purpose neither causes a denial nor lifts one, so they also run without it.
fn custom_findings(policy: &Policy, workload: &Workload, scene: &Scene) -> Vec<Violation> {
    let with_purpose = run_custom_rules(policy, workload, scene, scene.purpose());
    let Some(inferred) = scene.purpose().filter(|purpose| !purpose.is_declared()) else { return with_purpose };
    let mut violations = run_custom_rules(policy, workload, scene, None);
    violations.retain(|violation| violation.needs.is_none() && policy.may_deny(violation));
    for violation in with_purpose {
        if !violations.iter().any(|denied| denied.is_same(&violation)) {
            violations.push(violation.resting_on(inferred));
        }
    }
    violations
}

fn run_custom_rules(
    policy: &Policy,
    workload: &Workload,
    scene: &Scene,
    purpose: Option<&KnownPurpose>,
) -> Vec<Violation> {
    let facts = Facts::of(workload).with_maps(workload, scene.object(), &policy.custom).with_purpose(purpose);
    let facts = facts.with_servers(&scene.with_model(workload), &policy.custom);
    let context = facts.context();
    let mut findings = Vec::new();
    for rule in policy.custom.iter().filter(|rule| rule.action() != Action::Off) {
        rule.check(&context, &mut findings, workload);
    }
    findings.into_iter().map(Violation::from).collect()
}

/// A request that a container reads may be what its maxmemory is made of: then it is for people to change.
fn distrust_read_request(one: &mut Assessment, workload: &Workload) {
    let changes_read_request = |container: &Container| {
        let request = container.at.join("resources/requests/memory");
        container.memory.is_request_read
            && one.edits().iter().any(|edit| matches!(edit, Edit::Set { at, .. } if *at == request))
    };
    if one.is_safe() && workload.redis_containers().any(changes_read_request) {
        one.hold(Hold::RequestRead);
        let caveat = "a resourceFieldRef passes the request to the container, so check its use first";
        one.violation.remarks.push(Remark::Caveat(caveat.to_owned()));
    }
}

/// What our rules find on an object that is created while no workload names it.
pub(crate) fn unnamed_findings<'p>(policies: &'p Policies, namespace: &str, object: &Value) -> Vec<Assessment<'p>> {
    let policy = policies.of(&Target::namespace(namespace));
    let kind = text(object, "/kind");
    let mut findings = Vec::new();
    for setting in policy.active_at(Door::Admission).filter(|setting| setting.info.fixes_kind == Some(kind)) {
        setting.check.check_unnamed(&mut findings, object);
    }
    findings.into_iter().map(|finding| Assessment::new(policy, finding)).collect()
}

/// Returns one finding for each cause of unknown facts. `found` is what the rules say.
fn unknown_facts(policy: &Policy, scene: &Scene, scope: Scope, found: &[Assessment]) -> Vec<Violation> {
    let workload = scene.workload();
    let mut findings = Vec::new();
    for (unknown, facts) in group_by_cause(workload) {
        let mut message = describe_unseen(&facts, &unknown.needs);
        let silent = if scope == Scope::All { list_silent_rules(policy, scene, &facts, found) } else { Vec::new() };
        if !silent.is_empty() {
            message = format!("{message}; not checked, among others: {}", silent.join(", "));
        }
        let mut finding =
            unknown_fact(workload, unknown.fact.field(), workload.place(unknown.at.clone()), message.into());
        finding.fact = Some(unknown.fact);
        finding.needs = Some(unknown.needs.clone());
        findings.push(finding);
    }
    for redis in workload.redis_containers() {
        let problems = redis.config.iter().flat_map(|config| &config.problems);
        for problem in problems.filter(|problem| !problem.certain) {
            let directive = problem.directive.as_deref().unwrap_or("configuration");
            let subject = format!("{}/{directive}", redis.name);
            // An older ruleset keeps the unknown fact, since the rule's finding does not count there.
            let is_reported = found.iter().any(|one| one.violation.subject == subject);
            if is_reported && ruleset::refuses_bad_config_maps(policy.ruleset) {
                continue;
            }
            let message = Message::in_container(&redis.name, format!("redis-server may refuse {}", problem.message));
            let needs = Needs::thing("the redis-server version and the final text of this line");
            let mut finding = unknown_fact(workload, &subject, problem.place.clone(), message);
            finding.needs = Some(needs);
            findings.push(finding.quoting(problem.quoted()));
        }
    }
    findings
}

/// Lists the active rules that say nothing because the cause of these facts hides their input.
fn list_silent_rules(policy: &Policy, scene: &Scene, facts: &[FactName], found: &[Assessment]) -> Vec<&'static str> {
    let mut silent = Vec::new();
    if scene.workload().is_dragonfly() {
        return silent;
    }
    for setting in policy.active_at(scene.context().door) {
        let id = setting.info.id;
        let input = crate::rules::entry(id).and_then(|entry| entry.traits.input);
        let is_hidden = input.is_some_and(|input| input.is_hidden_with(facts, scene));
        if is_hidden && found.iter().all(|one| one.violation.rule != id) {
            silent.push(id);
        }
    }
    silent
}

fn unknown_fact(workload: &Workload, subject: &str, at: Place, message: Message) -> Violation {
    let identity =
        Identity { rule: UNKNOWN_FACT.into(), workload: workload.object.clone(), subject: subject.to_owned() };
    Violation::new(identity, Severity::Info, at, message)
}
