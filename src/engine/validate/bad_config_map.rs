//! Decides when a ConfigMap may be denied because of the configuration that a Pod would load at its next restart, and
//! formats the last lines of such a denial.

use serde_json::Value;

use crate::engine::assess::assessment::Assessment;
use crate::engine::request::kind::{RequestKind, is_sent_by_redis_operator};
use crate::engine::request::related::RelatedWorkload;
use crate::engine::request::review::Review;
use crate::engine::request::sender::Client;
use crate::kubernetes::{ObjectRef, json, to_printable_line};
use crate::rules::{self, ConfigLoadEffect, Finding, Harm, SettingGroup, Severity, setting_group_of_rule};

/// Words in the names of the annotations by which charts restart Pods when a ConfigMap changes.
const CHECKSUM_WORDS: [&str; 4] = ["checksum", "hash", "sha", "digest"];

const FIT_LIMIT_ADVICE: &str = "Set one that fits the limit, or raise the limit first and then edit this ConfigMap";

/// Returns true if the ConfigMap under review may be denied for a finding, even if the rule normally allows only a
/// warning.
pub(super) fn can_deny_config_map(review: &Review, assessment: &Assessment) -> bool {
    if review.kind != RequestKind::ConfigMap || is_sent_by_redis_operator(review.request) {
        return false;
    }
    let when_loaded = if is_in_reviewed_config_map(review, assessment) { assessment.finding.when_loaded } else { None };
    if when_loaded == Some(ConfigLoadEffect::Exits) {
        return true;
    }
    // A release may raise the memory limit in a later object, and an operator may set maxmemory itself.
    let has_no_operator =
        find_related_workload(review, &assessment.finding).is_some_and(|reader| reader.workload.operator.is_none());
    if review.client != Client::LoneEdit || !has_no_operator {
        return false;
    }
    when_loaded == Some(ConfigLoadEffect::OutgrowsLimit)
        || is_maxmemory_finding(&assessment.finding)
        || prevents_server_start(&assessment.finding)
}

/// Returns true if an edit of the ConfigMap is proved to keep a server from starting. For a workload, a profile may only
/// warn of a missing file, because another webhook may still add the file. No webhook adds files to a workload that is
/// already stored.
pub(super) fn is_config_map_edit_that_prevents_start(review: &Review, assessment: &Assessment) -> bool {
    rules::entry(&assessment.finding.rule).is_some_and(|entry| entry.info.finds_more_in_files())
        && assessment.finding.assumed_fact.is_none()
        && prevents_server_start(&assessment.finding)
        && can_deny_config_map(review, assessment)
}

/// Returns true if an applied ConfigMap has a line for a newer release. The same apply may bring that image, and its
/// rollout is judged with the line.
pub(super) fn may_come_with_newer_image(review: &Review, assessment: &Assessment) -> bool {
    review.kind == RequestKind::ConfigMap
        && review.client != Client::LoneEdit
        && assessment.finding.when_loaded == Some(ConfigLoadEffect::ExitsUntilUpgrade)
}

fn is_maxmemory_finding(finding: &Finding) -> bool {
    matches!(
        setting_group_of_rule(&finding.rule),
        Some(SettingGroup::MaxmemoryValue | SettingGroup::MaxmemoryDirective)
    )
}

fn prevents_server_start(finding: &Finding) -> bool {
    predicts_failed_start(&finding.rule) && finding.severity == Severity::High
}

pub(super) fn predicts_failed_start(rule: &str) -> bool {
    rules::entry(rule).is_some_and(|entry| entry.info.harm == Some(Harm::FailedStart))
}

/// Returns true if the finding is in the ConfigMap under review.
pub(super) fn is_in_reviewed_config_map(review: &Review, assessment: &Assessment) -> bool {
    let object = &assessment.finding.at.object;
    review.kind == RequestKind::ConfigMap && object.kind == "ConfigMap" && object.name == review.request.target.name
}

fn find_related_workload<'r>(review: &'r Review, finding: &Finding) -> Option<&'r RelatedWorkload> {
    review.related.iter().find(|related| related.workload.object == finding.workload)
}

/// Returns the last lines of a ConfigMap's denial: how to get the ConfigMap admitted, and which restarts the denial
/// doesn't prevent.
pub(super) fn explain_config_map_denial(review: &Review, denied: &[&Finding]) -> Vec<String> {
    let mut lines = Vec::new();
    if review.kind != RequestKind::ConfigMap {
        return lines;
    }
    if let Some(finding) = denied.iter().find(|finding| is_maxmemory_finding(finding)) {
        let ObjectRef { kind, name, .. } = &finding.workload;
        lines.push(if finding.at.object.kind != "ConfigMap" {
            format!("Any Pod of {kind}/{name} that restarts would run without a maxmemory, even without a rollout")
        } else if is_effective_maxmemory_set_elsewhere(review, finding) {
            format!("Only Plimsoll's argument would keep {kind}/{name} from loading this maxmemory. {FIT_LIMIT_ADVICE}")
        } else {
            format!("Any Pod of {kind}/{name} that restarts would load this maxmemory, even without a rollout. {FIT_LIMIT_ADVICE}")
        });
    }
    if review.client != Client::LoneEdit
        && let Some(reader) = review.related.iter().find(|related| has_checksum_in_pod_template(&related.object))
    {
        let ObjectRef { kind, name, .. } = &reader.workload.object;
        lines.push(format!(
            "{kind}/{name} has a checksum in its Pod template. If this release changes it, the Pods restart anyway with the \
             stored ConfigMap, and again if you revert it"
        ));
    }
    lines.iter().map(|line| to_printable_line(line)).collect()
}

fn is_effective_maxmemory_set_elsewhere(review: &Review, finding: &Finding) -> bool {
    let Some(RelatedWorkload { workload, .. }) = find_related_workload(review, finding) else { return false };
    let server = workload.servers().find(|server| server.name == finding.subject);
    let maxmemory = server.and_then(|server| server.config.as_ref()?.maxmemory.value());
    maxmemory.is_some_and(|maxmemory| maxmemory.origin.object != finding.at.object)
}

fn has_checksum_in_pod_template(workload: &Value) -> bool {
    for at in ["/spec/template/metadata/annotations", "/spec/template/metadata/labels"] {
        for key in json::at(workload, at).and_then(Value::as_object).into_iter().flat_map(|map| map.keys()) {
            let key = key.to_ascii_lowercase();
            let mut words = key.split(|letter: char| !letter.is_ascii_alphabetic());
            if words.any(|word| CHECKSUM_WORDS.iter().any(|known| word.ends_with(known))) {
                return true;
            }
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn recognises_checksum_annotation_by_words_in_its_name() {
        for (key, is_checksum) in [
            ("checksum/config", true),
            ("example.com/configHash", true),
            ("config-sha256", true),
            ("vault.hashicorp.com/role", false),
            ("shard", false),
        ] {
            let workload = json!({"spec": {"template": {"metadata": {"annotations": {key: "1"}}}}});
            assert_eq!(has_checksum_in_pod_template(&workload), is_checksum, "{key}");
        }
    }
}
