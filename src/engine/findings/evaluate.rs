//! Runs the rules of a policy on one workload.

use serde_json::Value;

use super::assumed::run_check_and_flag_unproven_findings;
use super::causes::group_unknown_facts_by_cause;
use crate::engine::assess::assessment::Assessment;
use crate::engine::assess::withhold_reason::WithholdReason;
use crate::engine::message::format_unknown_facts;
use crate::kubernetes::{Place, text_at};
use crate::policy::{Action, CustomRuleInput, MemorySize, Policies, Policy, RuleSetting, Target};
use crate::purpose::KnownPurpose;
use crate::rules::{
    Door, Edit, Finding, Harm, Identity, Scene, SettingGroup, Severity, Strongest, UNKNOWN_FACT, Urgency,
    ViolationMessage, ViolationRemark,
};
use crate::workload::{Container, FactName, Needs, Workload};

/// The subset of a policy's rules to run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scope<'a> {
    /// All rules. Unknown facts are reported as findings too.
    All,
    /// The built-in rules. Custom rules are skipped, because their findings have no fixes.
    Builtin,
    /// The rules that have a stage, which means that their fixes can be applied automatically.
    Staged,
    /// The rules that determine the patch of a Pod template and its warnings.
    Patching,
    /// The rules that determine whether a request is patched or denied, plus the rules with the given ids. Simulations
    /// use this scope, so no response messages are formatted.
    Outcome(&'a [&'a str]),
    /// The rules whose findings can cause a denial.
    Denying,
    /// Those, and the rules that predict a failed start. They decide whether a mutation warns, and of what first.
    FirstWarnings,
    /// The rules that predict a failed start and that admission skips, wholly or in part, because another webhook may
    /// still complete the Pod.
    FailedStart,
    /// The rules that compare the manifests before and after a change.
    Changes,
    /// The rules that compare a workload before and after a change, and may deny the update of its ConfigMap.
    ConfigMapUpdate,
}

impl Scope<'_> {
    /// Returns true if the findings in this scope get an action, in which case the custom rules must run too.
    pub(crate) fn gives_findings_an_action(self) -> bool {
        matches!(self, Self::All | Self::Outcome(_) | Self::Denying | Self::FirstWarnings)
    }

    fn includes_rule(self, setting: &RuleSetting) -> bool {
        let rule = setting.info;
        match self {
            Self::All | Self::Builtin | Self::Changes => true,
            Self::Staged => rule.stage.is_some(),
            Self::Denying => setting.denies_findings_of_some_severity(),
            Self::FirstWarnings => setting.denies_findings_of_some_severity() || rule.harm == Some(Harm::FailedStart),
            Self::FailedStart => setting.info.harm == Some(Harm::FailedStart) && setting.info.finds_more_in_files(),
            Self::ConfigMapUpdate => rule.change_harm.is_some() && rule.at_config_map == Strongest::Deny,
            Self::Patching => {
                rule.reported_with.is_some()
                    || setting.actions_match_for_any_severity(|response| response.action == Action::Mutate)
            }
            Self::Outcome(ids) => {
                rule.adds_directive.is_some()
                    || setting.info.settings == Some(SettingGroup::Request)
                    || setting.actions_match_for_any_severity(|response| {
                        matches!(response.action, Action::Mutate | Action::Deny)
                    })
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

/// Runs the rules in `scope` on the scene's workload, and returns the findings, most urgent first.
pub(crate) fn evaluate_rules<'p>(policy: &'p Policy, scene: &Scene, scope: Scope) -> Vec<Assessment<'p>> {
    let model_with_followers = scene.model_with_external_replicas();
    let (workload, door) = (model_with_followers.as_ref().unwrap_or(scene.workload()), scene.context().door);
    let mut assessments = run_check_and_flag_unproven_findings(policy, workload, |workload| {
        let scene = scene.with_workload_model(workload).with_expected_writes(policy.writes);
        let scene = scene.with_default_memory_limit(policy.default_memory.map(MemorySize::bytes));
        let mut findings = Vec::new();
        if scope == Scope::Changes {
            for setting in policy.list_enabled_rules_comparing_old_and_new_workload() {
                setting.check.check_scene(&scene, &mut findings);
            }
            return findings;
        }
        for setting in policy.list_rules_active_at(door).filter(|setting| scope.includes_rule(setting)) {
            setting.check.check_scene(&scene, &mut findings);
        }
        findings
    });
    for assessment in &mut assessments {
        assessment.has_replicas_in_other_workload = model_with_followers.is_some();
        withhold_fix_if_downward_api_reads_request(assessment, workload);
        // Only the cluster audit uses data from running servers. Admission has no such data, so a simulation of
        // admission must not use it.
        if door == Door::Cluster {
            crate::rules::mark_fix_unsafe_if_data_exceeds_maxmemory(&mut assessment.finding, workload);
        }
    }
    if scope.gives_findings_an_action() && policy.custom.iter().any(|rule| rule.action() != Action::Off) {
        assessments.extend(run_check_and_flag_unproven_findings(policy, workload, |workload| {
            run_custom_rules_guarding_inferred_purpose(policy, workload, scene)
        }));
    }
    if scope.reports_unknown_facts() {
        let unknown = findings_for_unknown_facts(policy, scene, scope, &assessments);
        assessments.extend(unknown.into_iter().map(|finding| Assessment::new(policy, finding)));
    }
    assessments.sort_by(|Assessment { finding: first, .. }, Assessment { finding: second, .. }| {
        let by_urgency = Urgency::from_rule_and_severity(&first.rule, first.severity)
            .cmp(&Urgency::from_rule_and_severity(&second.rule, second.severity));
        by_urgency.then_with(|| (&first.rule, &first.subject).cmp(&(&second.rule, &second.subject)))
    });
    assessments
}

/// Runs the custom rules. An inferred purpose must neither cause nor prevent a denial, so the rules also run without
/// that purpose.
fn run_custom_rules_guarding_inferred_purpose(policy: &Policy, workload: &Workload, scene: &Scene) -> Vec<Finding> {
    let with_purpose = run_custom_rules(policy, workload, scene, scene.purpose());
    let Some(inferred) = scene.purpose().filter(|purpose| !purpose.is_declared()) else { return with_purpose };
    let mut violations = run_custom_rules(policy, workload, scene, None);
    violations.retain(|finding| finding.needs.is_none() && policy.denies_violation_if_unfixed(finding));
    for finding in with_purpose {
        if !violations.iter().any(|denied| denied.is_same(&finding)) {
            violations.push(finding.depending_on_purpose(inferred));
        }
    }
    violations
}

fn run_custom_rules(
    policy: &Policy,
    workload: &Workload,
    scene: &Scene,
    purpose: Option<&KnownPurpose>,
) -> Vec<Finding> {
    let facts = CustomRuleInput::from_workload(workload)
        .with_pod_fields_metadata_and_directives(workload, scene.object(), &policy.custom)
        .with_purpose(purpose);
    let facts = facts.with_server_count_if_any_rule_reads_it(&scene.with_workload_model(workload), &policy.custom);
    let context = facts.to_cel_context();
    let mut findings = Vec::new();
    for rule in policy.custom.iter().filter(|rule| rule.action() != Action::Off) {
        rule.add_finding_if_expression_is_false_or_fails(&context, &mut findings, workload);
    }
    findings
}

/// Withholds a fix that changes a memory request which the container reads through a `resourceFieldRef`. The container
/// may compute its maxmemory from that request, so the user must decide.
fn withhold_fix_if_downward_api_reads_request(assessment: &mut Assessment, workload: &Workload) {
    let changes_read_request = |container: &Container| {
        let request = container.at.join("resources/requests/memory");
        container.memory.is_request_read
            && assessment.fix_edits().iter().any(|edit| matches!(edit, Edit::Set { at, .. } if *at == request))
    };
    if assessment.has_safe_fix() && workload.redis_containers().any(changes_read_request) {
        assessment.add_withhold_reason(WithholdReason::ContainerReadsRequest);
        let caveat = "a resourceFieldRef passes the request to the container, so check its use first";
        assessment.finding.remarks.push(ViolationRemark::Caveat(caveat.to_owned()));
    }
}

/// Returns the findings of the built-in rules for a new object, such as a Service, that no workload refers to yet.
pub(crate) fn findings_for_unreferenced_object<'p>(
    policies: &'p Policies,
    namespace: &str,
    object: &Value,
) -> Vec<Assessment<'p>> {
    let policy = policies.of(&Target::namespace(namespace));
    let kind = text_at(object, "/kind");
    let mut findings = Vec::new();
    for setting in policy.list_rules_active_at(Door::Admission).filter(|setting| setting.info.fixes_kind == Some(kind))
    {
        setting.check.check_object_without_workload(&mut findings, object);
    }
    findings.into_iter().map(|finding| Assessment::new(policy, finding)).collect()
}

/// Returns one finding for each cause of unknown facts, and for each configuration line that `redis-server` might
/// reject. `assessments` contains the findings of the rules.
fn findings_for_unknown_facts(
    policy: &Policy,
    scene: &Scene,
    scope: Scope,
    assessments: &[Assessment],
) -> Vec<Finding> {
    let workload = scene.workload();
    let mut findings = Vec::new();
    for (unknown, facts) in group_unknown_facts_by_cause(workload) {
        let mut message = format_unknown_facts(&facts, &unknown.needs);
        let unchecked_rules = list_rules_with_unknown_input(policy, scene, scope, &facts, assessments);
        if !unchecked_rules.is_empty() {
            message = format!("{message}; not checked, among others: {}", unchecked_rules.join(", "));
        }
        let mut finding = new_unknown_fact_violation(
            workload,
            unknown.fact.field(),
            workload.place(unknown.at.clone()),
            message.into(),
        );
        finding.fact = Some(unknown.fact);
        finding.needs = Some(unknown.needs.clone());
        findings.push(finding);
    }
    for redis in workload.redis_containers() {
        let problems = redis.config.iter().flat_map(|config| &config.problems);
        for problem in problems.filter(|problem| !problem.certain) {
            let directive = problem.directive.as_deref().unwrap_or("configuration");
            let subject = format!("{}/{directive}", redis.name);
            if assessments.iter().any(|assessment| assessment.finding.subject == subject) {
                continue;
            }
            let message = ViolationMessage::with_container_label(
                &redis.name,
                format!("redis-server may refuse {}", problem.message),
            );
            let needs = Needs::thing("the redis-server version and the final text of this line");
            let mut finding = new_unknown_fact_violation(workload, &subject, problem.place.clone(), message);
            finding.needs = Some(needs);
            findings.push(finding.with_quoted_text_to_redact(problem.quoted()));
        }
    }
    findings
}

/// Lists the ids of the active rules that have no finding because their input is unknown for the same cause as `unknown_facts`.
fn list_rules_with_unknown_input(
    policy: &Policy,
    scene: &Scene,
    scope: Scope,
    unknown_facts: &[FactName],
    assessments: &[Assessment],
) -> Vec<&'static str> {
    let mut unchecked_rules = Vec::new();
    if scope != Scope::All || scene.workload().is_dragonfly() {
        return unchecked_rules;
    }
    for setting in policy.list_rules_active_at(scene.context().door) {
        let id = setting.info.id;
        let is_hidden =
            setting.info.input.is_some_and(|input| input.is_unknown_for_same_reason_as(unknown_facts, scene));
        if is_hidden && assessments.iter().all(|assessment| assessment.finding.rule != id) {
            unchecked_rules.push(id);
        }
    }
    unchecked_rules
}

pub(crate) fn new_unknown_fact_violation(
    workload: &Workload,
    subject: &str,
    at: Place,
    message: ViolationMessage,
) -> Finding {
    let identity =
        Identity { rule: UNKNOWN_FACT.into(), workload: workload.object.clone(), subject: subject.to_owned() };
    Finding::new(identity, Severity::Info, at, message)
}
