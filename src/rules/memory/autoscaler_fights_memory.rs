//! The rule for an autoscaler that may take away memory or Sentinels that Redis needs.

use crate::kubernetes::{ObjectRef, Place, Pointer};
use crate::rules::advice::remedy::AdviceOption;
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::harm::Harm;
use crate::rules::define::info::{Doors, FixSafety};
use crate::rules::define::profile::{AUDIT, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::maxmemory::size;
use crate::rules::scene::Scene;
use crate::workload::Container;

/// The smallest number of Sentinels that can still fail over after losing one.
const ENOUGH_SENTINELS: u64 = 3;

rule! {
    /// An autoscaler may take away memory or Sentinels that Redis needs
    ///
    /// ## What it checks
    /// The rule reports two kinds of autoscaler, in files and audits but not at admission:
    ///
    /// - A VerticalPodAutoscaler that sets a server's memory, unless its `minAllowed.memory` is at least the present request or
    ///   what maxmemory needs. One with `updateMode: "Off"`, `mode: "Off"` or `controlledResources: [cpu]` passes.
    /// - A HorizontalPodAutoscaler that may leave fewer than 3 Sentinels.
    ///
    /// A maxmemory that Plimsoll set needs that minimum too, because it is never lowered in a Pod that loads data.
    ///
    /// ## Why it matters
    /// A VerticalPodAutoscaler sizes a container by what it has used so far, and knows nothing of maxmemory or snapshots. It
    /// shrinks a half-empty server, which is then killed as it fills. It keeps the template's ratio of limit to request, so
    /// the webhook raises no request beside it.
    ///
    /// Fewer than 3 Sentinels can't fail over once one is lost.
    ///
    /// ## Fails
    /// ```yaml
    /// args: [--maxmemory, 768mb]
    /// resources: {requests: {memory: 1Gi}, limits: {memory: 1Gi}}
    /// ---
    /// apiVersion: autoscaling.k8s.io/v1
    /// kind: VerticalPodAutoscaler
    /// metadata: {name: cache, namespace: shop}
    /// spec:
    ///   targetRef: {apiVersion: apps/v1, kind: StatefulSet, name: cache}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// args: [--maxmemory, 768mb]
    /// resources: {requests: {memory: 1Gi}, limits: {memory: 1Gi}}
    /// ---
    /// apiVersion: autoscaling.k8s.io/v1
    /// kind: VerticalPodAutoscaler
    /// metadata: {name: cache, namespace: shop}
    /// spec:
    ///   targetRef: {apiVersion: apps/v1, kind: StatefulSet, name: cache}
    ///   resourcePolicy: {containerPolicies: [{containerName: redis, controlledResources: [cpu]}]}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix: change the autoscaler.
    ///
    /// ## Sources
    /// The API of the Vertical Pod Autoscaler, `autoscaling.k8s.io/v1`. Kubernetes, "Horizontal Pod Autoscaling".
    pub(crate) struct AutoscalerFightsMemory = RuleInfo {
        id: "autoscaler-fights-memory",
        group: "memory",
        severity: Severity::Medium,
        fix: FixSafety::Display,
        profiles: Profiles::all(AUDIT).production(WARN).cache(WARN),
        doors: Doors::FILES_AND_CLUSTER,
        needs: &["VerticalPodAutoscaler", "HorizontalPodAutoscaler"],
        harm: Some(Harm::OomKill),
    }
}

impl SceneRule for AutoscalerFightsMemory {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        findings
            .extend(scene.workload().servers().filter_map(|server| check_vertical_autoscaler_minimum(scene, server)));
        findings.extend(check_autoscaler_keeps_enough_sentinels(scene));
    }
}

fn check_vertical_autoscaler_minimum(scene: &Scene, server: &Container) -> Option<Finding> {
    let scaler = scene.find_memory_autoscaler(server)?;
    let context = scene.context();
    let maxmemory = server.config.as_ref()?.maxmemory.value().map(|setting| setting.value).filter(|bytes| *bytes > 0);
    let request = server.memory.request.as_ref().map(|request| request.bytes).or(server.memory.limit_bytes());
    let limit = maxmemory.map(|bytes| context.derivation.smallest_limit_for_server(scene.workload(), server, bytes));
    let needed = limit.into_iter().chain(request).min();
    let floor_clause = match scaler.min_request_bytes {
        None => "without a floor".to_owned(),
        Some(floor) if maxmemory.is_some() && Some(floor) < needed => {
            format!("to {}", size::format_mi_rounded_up(floor))
        }
        Some(_) => return None,
    };
    let (amount, outcome) = if scaler.scales_limit { ("limit", "killed") } else { ("request", "evicted") };
    let maxmemory_clause = maxmemory.map_or(String::new(), |bytes| {
        format!(", while maxmemory stays {}", size::format_maxmemory_as_configured(server, bytes))
    });
    let autoscaler = ObjectRef::of(scaler.autoscaler);
    let message = ViolationMessage::with_container_label(
        &server.name,
        format!(
            "VerticalPodAutoscaler {} may lower its memory {amount} {floor_clause}{maxmemory_clause}: it may be {outcome} as it fills",
            autoscaler.name
        ),
    );
    let floor = needed.map_or_else(|| "what a full server needs".to_owned(), size::format_mi_rounded_up);
    let fix = format!("set `controlledResources: [cpu]` for the container, or minAllowed.memory to {floor}");
    let place = Place::new(autoscaler, Pointer::new("/spec/targetRef"));
    Some(AutoscalerFightsMemory::finding(scene.workload(), &server.name, place, message).with_fix(Fix::display(&fix)))
}

fn check_autoscaler_keeps_enough_sentinels(scene: &Scene) -> Option<Finding> {
    let workload = scene.workload();
    let sentinels = workload.sentinels.as_ref()?;
    let (autoscaler, fewest_pods) = scene.find_hpa_with_min_replicas()?;
    let (own_sentinels, all_sentinels) = (sentinels.count?, sentinels.known()?);
    let in_each_pod = own_sentinels.checked_div(*workload.replicas.value()?)?;
    let fewest_sentinels =
        fewest_pods.saturating_mul(in_each_pod).saturating_add(all_sentinels.saturating_sub(own_sentinels));
    if fewest_sentinels >= ENOUGH_SENTINELS {
        return None;
    }
    let autoscaler = ObjectRef::of(autoscaler);
    let message = format!(
        "HorizontalPodAutoscaler {} may scale the Sentinels down to {fewest_sentinels}: after the loss of one, no failover is possible",
        autoscaler.name
    );
    let raise_minimum = AdviceStep::set_field_of_object(
        &autoscaler,
        Pointer::new("/spec/minReplicas"),
        fewest_pods + ENOUGH_SENTINELS - fewest_sentinels,
    );
    let fix =
        Fix::manual_from_options(vec![raise_minimum.into(), AdviceOption::from_decision_text("remove the autoscaler")]);
    let place = Place::new(autoscaler, Pointer::new("/spec/scaleTargetRef"));
    Some(AutoscalerFightsMemory::finding(workload, "replicas", place, message).with_fix(fix))
}

#[cfg(test)]
mod tests {
    use super::AutoscalerFightsMemory as Rule;
    use crate::rules::testing::{finds, passes};

    const TARGET: &str = "{apiVersion: apps/v1, kind: StatefulSet, name: cache}";

    fn vertical_autoscaler_yaml(policies: &str) -> String {
        format!(
            "{{args: [--maxmemory, 768mb], resources: {{limits: {{memory: 1Gi}}}}}}\n---\n\
             {{apiVersion: autoscaling.k8s.io/v1, kind: VerticalPodAutoscaler, metadata: {{name: a, namespace: shop}}, spec: \
             {{targetRef: {TARGET}, updatePolicy: {{updateMode: Recreate}}, resourcePolicy: {{containerPolicies: [{policies}]}}}}}}"
        )
    }

    #[test]
    fn reports_a_min_allowed_memory_too_low_for_maxmemory() {
        finds::<Rule>(
            &vertical_autoscaler_yaml(""),
            "may lower its memory limit without a floor, while maxmemory stays 768mb",
        );
        let low = vertical_autoscaler_yaml("{containerName: '*', minAllowed: {memory: 256Mi}}");
        finds::<Rule>(&low, "may lower its memory limit to 256Mi");
        passes::<Rule>(&low.replace("256Mi", "1Gi"));
        passes::<Rule>(&low.replace("--maxmemory, 768mb", ""));
        finds::<Rule>(
            &vertical_autoscaler_yaml("{containerName: redis, controlledValues: RequestsOnly}"),
            "it may be evicted",
        );
    }

    #[test]
    fn an_autoscaler_that_leaves_the_memory_alone_passes() {
        passes::<Rule>(&vertical_autoscaler_yaml("").replace("Recreate", "'Off'"));
        passes::<Rule>(&vertical_autoscaler_yaml("").replace("name: cache", "name: other"));
        passes::<Rule>(&vertical_autoscaler_yaml("{containerName: '*'}, {containerName: redis, mode: 'Off'}"));
        passes::<Rule>(&vertical_autoscaler_yaml("{containerName: '*', controlledResources: [cpu]}"));
        finds::<Rule>(&vertical_autoscaler_yaml("{containerName: exporter, mode: 'Off'}"), "without a floor");
    }

    #[test]
    fn reports_scaling_below_three_sentinels() {
        let scaled = |container: &str, fewest: &str| {
            format!(
                "{{{container}, set: {{replicas: 3}}}}\n---\n{{apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, \
                 metadata: {{name: a, namespace: shop}}, spec: {{scaleTargetRef: {TARGET}, maxReplicas: 9, {fewest}}}}}"
            )
        };
        let sentinel = "command: [redis-sentinel, /etc/sentinel.conf]";
        finds::<Rule>(&scaled(sentinel, ""), "may scale the Sentinels down to 1");
        finds::<Rule>(&scaled(sentinel, "minReplicas: 2").replace("autoscaling/v2", "autoscaling/v1"), "down to 2");
        passes::<Rule>(&scaled(sentinel, "minReplicas: 3"));
        passes::<Rule>(&scaled("args: [--replicaof, m, '6379']", ""));
    }
}
