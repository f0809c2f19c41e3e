//! All rules of a policy over one workload.

use serde_json::Value;

use super::assumed::mark_assumed;
use super::causes::group_by_cause;
use super::delivery::adapt_fix_to_delivery;
use crate::engine::message::describe_unseen;
use crate::kubernetes::{Place, text};
use crate::policy::{Action, Facts, Policy};
use crate::rules::{Applicability, Door, Edit, Finding, Identity, RuleInfo, Scene, Severity, UNKNOWN_FACT};
use crate::workload::{Needs, Workload};

/// Everything wrong with a workload, and what could not be seen, most severe first.
pub(crate) fn evaluate(policy: &Policy, scene: &Scene) -> Vec<Finding> {
    let (context, workload) = (scene.context(), scene.workload());
    let mut findings: Vec<Finding> = builtin_findings(policy, scene)
        .into_iter()
        .map(|finding| adapt_fix_to_delivery(policy, context, finding))
        .collect();
    if policy.custom.iter().any(|rule| rule.action() != Action::Off) {
        findings.extend(mark_assumed(workload, |workload| custom_findings(policy, workload, scene.object())));
    }
    unknown_facts(&mut findings, workload);
    sort(&mut findings);
    findings
}

fn custom_findings(policy: &Policy, workload: &Workload, object: &Value) -> Vec<Finding> {
    let facts = Facts::of(workload).with_maps(workload, object, &policy.custom);
    let context = facts.context();
    let mut findings = Vec::new();
    for rule in policy.custom.iter().filter(|rule| rule.action() != Action::Off) {
        rule.check(&context, &mut findings, workload);
    }
    findings
}

/// Runs the built-in rules, the only ones whose findings have fixes.
pub(crate) fn builtin_findings(policy: &Policy, scene: &Scene) -> Vec<Finding> {
    run_rules(policy, scene, |_| true)
}

/// Runs only the rules whose fixes can be applied.
pub(crate) fn findings_with_stage(policy: &Policy, scene: &Scene) -> Vec<Finding> {
    run_rules(policy, scene, |rule| rule.stage.is_some())
}

fn run_rules(policy: &Policy, scene: &Scene, is_wanted: fn(&RuleInfo) -> bool) -> Vec<Finding> {
    let workload = scene.workload();
    let mut findings = mark_assumed(workload, |workload| {
        let scene = scene.with_model(workload).with_writes(policy.writes);
        let mut findings = Vec::new();
        for setting in policy.active_at(scene.context().door).filter(|setting| is_wanted(setting.info)) {
            setting.check.check_scene(&scene, &mut findings);
        }
        findings
    });
    for finding in &mut findings {
        distrust_read_request(finding, workload);
        // Admission has no answers of servers, so its simulation must not use them.
        if scene.context().door == Door::Cluster {
            crate::rules::distrust_maxmemory_below_data(finding, workload);
        }
    }
    sort(&mut findings);
    findings
}

/// A request that a container reads may be what its maxmemory is made of: then it is for people to change.
fn distrust_read_request(finding: &mut Finding, workload: &Workload) {
    let Some(fix) = finding.fix.as_mut().filter(|fix| fix.applicability == Applicability::Safe) else { return };
    for container in workload.redis_containers() {
        let request = container.at.join("resources/requests/memory");
        let changes_request = fix.edits.iter().any(|edit| matches!(edit, Edit::Set { at, .. } if *at == request));
        if changes_request && container.memory.is_request_read {
            fix.applicability = Applicability::Unsafe;
            fix.description
                .push_str("; a resourceFieldRef passes the request to the container, so check its use first");
        }
    }
}

/// What our rules find on an object that is created while no workload names it.
pub(crate) fn unnamed_findings(policy: &Policy, object: &Value) -> Vec<Finding> {
    let kind = text(object, "/kind");
    let mut findings = Vec::new();
    for setting in policy.active_at(Door::Admission).filter(|setting| setting.info.fixes_kind == Some(kind)) {
        setting.check.check_unnamed(&mut findings, object);
    }
    findings
}

fn sort(findings: &mut [Finding]) {
    findings.sort_by(|one, other| {
        other.severity.cmp(&one.severity).then_with(|| (&one.rule, &one.subject).cmp(&(&other.rule, &other.subject)))
    });
}

fn unknown_facts(findings: &mut Vec<Finding>, workload: &Workload) {
    for (unknown, facts) in group_by_cause(workload) {
        let message = describe_unseen(&facts, &unknown.needs);
        let mut finding = unknown_fact(workload, unknown.fact.field(), workload.place(unknown.at.clone()), message);
        finding.fact = Some(unknown.fact);
        findings.push(finding.needs(unknown.needs.clone()));
    }
    for redis in workload.redis_containers() {
        let problems = redis.config.iter().flat_map(|config| &config.problems);
        for problem in problems.filter(|problem| !problem.certain) {
            let directive = problem.directive.as_deref().unwrap_or("configuration");
            let subject = format!("{}/{directive}", redis.name);
            let message = format!("container {}: redis-server may refuse {}", redis.name, problem.message);
            let needs = Needs::thing("the redis-server version and the final text of this line");
            let finding = unknown_fact(workload, &subject, problem.place.clone(), message);
            findings.push(finding.quoting(problem.quoted()).needs(needs));
        }
    }
}

fn unknown_fact(workload: &Workload, subject: &str, at: Place, message: String) -> Finding {
    let identity =
        Identity { rule: UNKNOWN_FACT.into(), workload: workload.object.clone(), subject: subject.to_owned() };
    Finding::new(identity, Severity::Info, at, message)
}
