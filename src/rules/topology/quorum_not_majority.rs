//! Reports a Sentinel quorum that is unreachable, needs every Sentinel, or is below a majority.

use super::too_few_sentinels::TooFewSentinels;
use crate::rules::advice::remedy::AdviceOption;
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::context::Context;
use crate::rules::define::info::{FixSafety, Strongest};
use crate::rules::define::input::RequiredRuleInput;
use crate::rules::define::profile::{ProfileAction, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::ModelRule;
use crate::rules::define::same_cause::SameCause;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::Severity;
use crate::rules::scene::sentinel_set::likely_has_sentinels_elsewhere;
use crate::workload::{FactName, Setting, Workload};

rule! {
    /// The quorum of the Sentinels is not their majority
    ///
    /// ## What it checks
    /// The rule compares the quorum for each master with the number of Sentinels that watch it. It counts the Sentinels
    /// of this workload, those of other workloads, and those that the configuration names (`sentinel known-sentinel`).
    ///
    /// One or two Sentinels with a higher quorum may belong to a set that is spread over workloads, clusters or
    /// machines. The finding is then medium, unless an update reduces the Sentinels to so few.
    ///
    /// ## Why it matters
    /// - If the quorum exceeds the number of Sentinels, they never agree that the master is down. This is high.
    /// - If it equals their number, the loss of one Sentinel prevents every failover, and one is often lost with the
    ///   master. This is medium.
    /// - If it is below a majority, a minority can start elections that it can't win. This is low, since a failover
    ///   needs a majority anyway.
    ///
    /// ## Fails
    /// ```yaml
    /// apiVersion: apps/v1
    /// kind: Deployment
    /// metadata: {name: sentinels, namespace: shop}
    /// spec:
    ///   replicas: 3
    ///   selector: {matchLabels: {app: sentinels}}
    ///   template:
    ///     metadata: {labels: {app: sentinels}}
    ///     spec:
    ///       containers:
    ///         - {name: sentinel, image: "redis:7.4", command: [redis-sentinel, /etc/redis/sentinel.conf], volumeMounts: [{name: conf, mountPath: /etc/redis}]}
    ///       volumes: [{name: conf, configMap: {name: sentinels}}]
    /// ---
    /// apiVersion: v1
    /// kind: ConfigMap
    /// metadata: {name: sentinels, namespace: shop}
    /// data: {sentinel.conf: "sentinel monitor main 10.0.0.1 6379 4\n"}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// apiVersion: apps/v1
    /// kind: Deployment
    /// metadata: {name: sentinels, namespace: shop}
    /// spec:
    ///   replicas: 3
    ///   selector: {matchLabels: {app: sentinels}}
    ///   template:
    ///     metadata: {labels: {app: sentinels}}
    ///     spec:
    ///       containers:
    ///         - {name: sentinel, image: "redis:7.4", command: [redis-sentinel, /etc/redis/sentinel.conf], volumeMounts: [{name: conf, mountPath: /etc/redis}]}
    ///       volumes: [{name: conf, configMap: {name: sentinels}}]
    /// ---
    /// apiVersion: v1
    /// kind: ConfigMap
    /// metadata: {name: sentinels, namespace: shop}
    /// data: {sentinel.conf: "sentinel monitor main 10.0.0.1 6379 2\n"}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// No automatic fix, but `fix --suggested` can write the advice.
    /// The quorum is set in a script or file that Sentinel itself rewrites.
    ///
    /// ## Sources
    /// Redis, "High availability with Redis Sentinel".
    pub(crate) struct QuorumNotMajority = RuleInfo {
        id: "quorum-not-majority",
        group: "topology",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN.by_severity(&[(Severity::High, ProfileAction::Deny)])).cache(WARN),
        at_scale: Strongest::Deny,
        input: Some(RequiredRuleInput::Fact(FactName::Quorum)),
        same_cause: Some(SameCause::AsInWorkload(TooFewSentinels::INFO.id)),
        is_essential: true,
    }
}

impl ModelRule for QuorumNotMajority {
    fn check(&self, context: &Context, findings: &mut Vec<Finding>, workload: &Workload) {
        let Some(sentinels) = workload.sentinels.as_ref().filter(|sentinels| sentinels.quorum.is_known()) else {
            return;
        };
        let mut worst: Option<Finding> = None;
        for master in &sentinels.masters {
            let Some(count) = sentinels.known_for(master).filter(|count| *count > 0) else { continue };
            let finding = check_quorum_against_sentinel_count(context, workload, &master.quorum, count);
            if finding.as_ref().map(violation_severity) > worst.as_ref().map(violation_severity) {
                worst = finding;
            }
        }
        findings.extend(worst);
    }
}

fn violation_severity(finding: &Finding) -> Severity {
    finding.severity
}

/// Returns a violation if the quorum for one master is below a majority of `sentinel_count`, or not below that count.
fn check_quorum_against_sentinel_count(
    context: &Context,
    workload: &Workload,
    quorum: &Setting<u64>,
    sentinel_count: u64,
) -> Option<Finding> {
    let value = quorum.value;
    let majority = sentinel_count / 2 + 1;
    let counts_on_others =
        workload.sentinels.as_ref().is_some_and(|sentinels| likely_has_sentinels_elsewhere(context, sentinels));
    let (severity, consequence) = if value > sentinel_count && counts_on_others {
        (Severity::Medium, "unless others watch the same master, they never agree that it is down")
    } else if value > sentinel_count {
        (Severity::High, "they can never agree that the master is down")
    } else if value == sentinel_count {
        (Severity::Medium, "after the loss of one, no failover is possible")
    } else if value < majority {
        (Severity::Low, "a minority starts elections that it can't win")
    } else {
        return None;
    };
    let noun = if sentinel_count == 1 { "Sentinel" } else { "Sentinels" };
    let message = format!("quorum {value} of {sentinel_count} {noun}: {consequence}");
    let fix = suggest_majority_quorum(workload, quorum, sentinel_count);
    #[expect(clippy::cast_precision_loss, reason = "a gap is compared, not added up")]
    let gap = value.abs_diff(majority) as f64 / majority as f64;
    let finding = QuorumNotMajority::finding(workload, "quorum", quorum.origin.clone(), message);
    Some(finding.with_severity(severity).with_fix(fix).with_gap_to_allowed_value(gap))
}

fn suggest_majority_quorum(workload: &Workload, quorum: &Setting<u64>, sentinel_count: u64) -> AdviceOption {
    let set_quorum = |new| AdviceStep::Quorum { line: quorum.origin.clone(), old: quorum.value, new };
    if sentinel_count >= 3 {
        return set_quorum(sentinel_count / 2 + 1)
            .suggest_with_note(format!("the majority of {sentinel_count}"))
            .into();
    }
    if workload.replicas.value() != Some(&sentinel_count) {
        return AdviceOption::from_decision_text("run three Sentinels with a quorum of 2");
    }
    let mut steps = vec![AdviceStep::set_replicas(3)];
    steps.extend((quorum.value != 2).then(|| set_quorum(2)));
    steps.into()
}

#[cfg(test)]
mod tests {
    use crate::rules::finding::fix::Severity;
    use crate::rules::testing::{Fixture, finds, passes};
    use crate::rules::topology::quorum_not_majority::QuorumNotMajority;
    use crate::rules::topology::too_few_sentinels::TooFewSentinels;

    /// Returns a Deployment of `replicas` Sentinels whose sentinel.conf has the text `conf`.
    fn sentinels(name: &str, replicas: u64, conf: &str) -> String {
        format!(
            "---\n{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: {name}, namespace: shop}}, spec: {{replicas: {replicas}, \
             template: {{metadata: {{labels: {{app: {name}}}}}, spec: {{containers: [{{name: sentinel, image: 'redis:7.4', \
             command: [sh, -c, \"printf '{conf}' > /tmp/s.conf; exec redis-sentinel /tmp/s.conf\"]}}]}}}}}}}}\n"
        )
    }

    #[track_caller]
    fn severity_and_message(text: &str) -> Option<(Severity, String)> {
        let mut findings = Fixture::new(text).findings(&QuorumNotMajority {});
        assert!(findings.len() < 2, "{findings:?}");
        findings.pop().map(|finding| (finding.severity, finding.message()))
    }

    const TWO: &str = "sentinel monitor main 10.0.0.7 6379 2\\n";

    #[test]
    fn the_worst_quorum_of_several_masters_is_reported() {
        let conf = format!("{TWO}sentinel monitor other 10.0.0.8 6379 5\\n");
        let (severity, message) = severity_and_message(&sentinels("a", 3, &conf)).unwrap();
        assert_eq!(severity, Severity::High);
        assert!(message.starts_with("quorum 5 of 3 Sentinels: they can never agree"), "{message}");
    }

    #[test]
    fn few_sentinels_may_be_part_of_a_larger_set() {
        let (severity, message) = severity_and_message(&sentinels("a", 1, TWO)).unwrap();
        assert_eq!(severity, Severity::Medium, "{message}");
        assert!(message.contains("unless others watch the same master"), "{message}");
    }

    #[test]
    fn is_high_after_a_scale_down_below_the_quorum() {
        let update = format!("{}{}", sentinels("a", 3, TWO), sentinels("a", 1, TWO));
        assert_eq!(severity_and_message(&update).unwrap().0, Severity::High);
        finds::<TooFewSentinels>(&update, "1 Sentinel watches");
        passes::<TooFewSentinels>(&sentinels("a", 1, TWO));
        finds::<TooFewSentinels>(&sentinels("a", 1, &TWO.replace(" 2", " 1")), "1 Sentinel watches");
        finds::<TooFewSentinels>(&sentinels("a", 2, TWO), "2 Sentinels watch");
    }

    #[test]
    fn sentinels_that_the_configuration_names_count() {
        let known = "sentinel known-sentinel main 10.0.0.8 26379 a\\nsentinel known-sentinel main 10.0.0.9 26379 b\\n";
        passes::<QuorumNotMajority>(&sentinels("a", 1, &format!("{TWO}{known}")));
        // A `known-sentinel` line that names one of the workload's own Pods must not count that Pod twice.
        let own = "sentinel resolve-hostnames yes\\nsentinel known-sentinel main a-1.a 26379 a\\n";
        assert!(severity_and_message(&sentinels("a", 2, &format!("{TWO}{own}"))).is_some());
    }
}
