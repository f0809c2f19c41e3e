//! Ranks findings by harm, finds the finding that most likely caused an incident, and groups findings by cause.

use super::incident::{FailedProbe, Incident, IncidentKind, LikelyCause};
use crate::report::{CheckedFinding, CheckedWorkload};
use crate::rules::{self, Finding, Harm, OutageCause, Rank, Severity, UNKNOWN_FACT, Urgency};

/// The rule groups whose findings on one workload count as a single cause, since they are fixed together.
const SINGLE_CAUSE_RULE_GROUPS: [&str; 3] = ["memory", "probes", "monitoring"];

/// The worst finding and the number of findings among those that share one cause.
pub(in crate::report) struct CauseSummary<'a> {
    /// The worst finding with this cause.
    pub(in crate::report) worst_finding: &'a Finding,
    pub(in crate::report) count: usize,
}

pub(crate) fn find_harm_of_rule(finding: &Finding) -> Option<Harm> {
    rules::entry(&finding.rule)?.info.harm
}

/// Lists the findings that are neither suppressed nor unknown facts.
pub(crate) fn list_unsuppressed_known_findings(checked: &CheckedWorkload) -> impl Iterator<Item = &Finding> {
    checked
        .findings
        .iter()
        .filter(|finding| finding.is_unsuppressed() && !finding.is_unknown_fact())
        .map(CheckedFinding::finding)
}

/// Finds a finding of high severity whose rule leads to `harm`.
pub(crate) fn find_high_severity_finding(checked: &CheckedWorkload, harm: Harm) -> Option<&Finding> {
    list_unsuppressed_known_findings(checked)
        .find(|finding| finding.severity == Severity::High && find_harm_of_rule(finding) == Some(harm))
}

/// Returns a sort key that is lowest for the worst finding. Ties follow the table of rules, which lists causes before
/// their effects within each group.
fn worst_first_sort_key(finding: &Finding) -> (Urgency, u8, usize) {
    let by_harm = match find_harm_of_rule(finding) {
        Some(Harm::Outage | Harm::Intrusion) => 0,
        Some(_) => 1,
        None => 2,
    };
    let position = rules::entries().position(|entry| entry.info.id == finding.rule.as_str());
    (Urgency::from_rule_and_severity(&finding.rule, finding.severity), by_harm, position.unwrap_or(usize::MAX))
}

/// Finds the finding that most likely caused an incident. Suppressed findings are included, since they do the same
/// harm.
pub(super) fn find_likely_cause(checked: &CheckedWorkload, incident: &Incident) -> Option<LikelyCause> {
    let findings = checked
        .findings
        .iter()
        .map(CheckedFinding::finding)
        .filter(|finding| can_explain_incident(checked, finding, incident));
    let finding = findings.min_by_key(|finding| worst_first_sort_key(finding))?;
    Some(LikelyCause {
        rule: finding.rule.to_string(),
        fingerprint: finding.fingerprint(),
        message: finding.message(),
        fix: finding.advice(),
    })
}

/// Returns true if `finding` can explain `incident`. Without evidence of the cause, only a finding of high severity
/// can.
fn can_explain_incident(checked: &CheckedWorkload, finding: &Finding, incident: &Incident) -> bool {
    if incident.container.as_ref().is_some_and(|container| !is_about_container(checked, finding, container)) {
        return false;
    }
    if let Some(fault) = incident.fault.filter(|fault| *fault != OutageCause::ProbeFailed) {
        let is_doubtful_line = finding.needs.is_some() && finding.fact.is_none() && finding.rule == UNKNOWN_FACT;
        return (is_doubtful_line && fault == OutageCause::ConfigRefused)
            || rules::entry(&finding.rule).is_some_and(|entry| entry.info.explains.contains(&fault));
    }
    let is_harm_proved =
        matches!(incident.kind, IncidentKind::OomKilled | IncidentKind::SentinelsOnOneNode) || incident.fault.is_some();
    // A readiness probe never restarts a container, so its findings can explain only a lack of ready Pods.
    let can_cause = incident.kind == IncidentKind::NotReady || !finding.at.at.to_string().contains("readinessProbe");
    incident.harm.is_some()
        && find_harm_of_rule(finding) == incident.harm
        && can_cause
        && incident.failed_probe.is_none_or(|probe| fits_failed_probe(finding, probe))
        && (is_harm_proved || finding.severity == Severity::High)
}

/// Returns false if `finding` is about the other probe, or predicts another failure than the Events show.
fn fits_failed_probe(finding: &Finding, probe: FailedProbe) -> bool {
    let place = finding.at.at.to_string();
    if ["livenessProbe", "startupProbe"].into_iter().any(|field| field != probe.field && place.contains(field)) {
        return false;
    }
    match (rules::entry(&finding.rule).and_then(|entry| entry.info.probe_symptom), probe.symptom) {
        (None, _) => true,
        (Some(predicted), Some(shown)) => predicted == shown,
        (Some(_), None) => finding.severity == Severity::High,
    }
}

/// Flags the findings that are unrelated to the workload's current incidents. Without a current incident, none is
/// flagged.
pub(super) fn flag_findings_unrelated_to_incidents(checked: &mut CheckedWorkload, incidents: &[Incident]) {
    let current: Vec<&Incident> = incidents.iter().filter(|incident| incident.is_current).collect();
    if current.is_empty() {
        return;
    }
    let mut related = Vec::with_capacity(checked.findings.len());
    for finding in checked.findings.iter().map(CheckedFinding::finding) {
        // A fatal finding is always relevant, since it would keep the workload down after the incident is over.
        let is_fatal = Urgency::from_rule_and_severity(&finding.rule, finding.severity) == Urgency::Fatal;
        related.push(is_fatal || current.iter().any(|incident| can_explain_incident(checked, finding, incident)));
    }
    for (finding, is_related) in checked.findings.iter_mut().zip(related) {
        finding.is_unrelated_to_incident = !is_related && finding.is_unsuppressed() && !finding.is_unknown_fact();
    }
}

/// Returns true if `finding` names this container, or if it names no container and this container runs Redis.
fn is_about_container(checked: &CheckedWorkload, finding: &Finding, container_name: &str) -> bool {
    let names = |name: &str| finding.subject.split('/').any(|part| part == name);
    let workload = &checked.workload;
    names(container_name)
        || (workload.redis_containers().any(|redis| redis.name == container_name)
            && !workload.containers.iter().any(|other| names(&other.name)))
}

/// Groups the findings of a workload by cause, the worst first.
pub(in crate::report) fn group_findings_by_cause(checked: &CheckedWorkload) -> Vec<CauseSummary<'_>> {
    let mut findings: Vec<&Finding> = list_unsuppressed_known_findings(checked).collect();
    findings.sort_by_cached_key(|finding| (Rank::of(finding), worst_first_sort_key(finding)));
    let mut groups: Vec<CauseSummary> = Vec::new();
    for finding in findings {
        match groups.iter_mut().find(|group| cause_grouping_key(group.worst_finding) == cause_grouping_key(finding)) {
            Some(group) => group.count += 1,
            None => groups.push(CauseSummary { worst_finding: finding, count: 1 }),
        }
    }
    groups
}

fn cause_grouping_key(finding: &Finding) -> &str {
    match rules::entry(&finding.rule) {
        Some(entry) if entry.info.harm == Some(Harm::OomKill) => "memory",
        Some(entry)
            if entry.info.harm != Some(Harm::FailedStart) && SINGLE_CAUSE_RULE_GROUPS.contains(&entry.info.group) =>
        {
            entry.info.group
        }
        _ => finding.rule.as_str(),
    }
}
