//! The requests of Vertical Pod Autoscaler 1.7: its webhook's patch of a new Pod, and its updater's resize.

use serde_json::{Value, json};

use super::site::{Manifest, Memory, Site};
use crate::support::api_in_memory::{Admitted, Call};
use crate::support::random::Random;

const QUOTA: u64 = 1100;
const MAX_RATIO: u64 = 2;

#[derive(Debug, Clone, Copy)]
pub(super) enum Constraint {
    None,
    Quota,
    Ratio,
}

impl Constraint {
    fn admits(self, limit: u64, request: u64) -> bool {
        match self {
            Self::None => true,
            Self::Quota => limit <= QUOTA - 500,
            Self::Ratio => limit <= request * MAX_RATIO,
        }
    }

    /// Stores it, or else an object of its name that constrains nothing.
    fn store(self, site: &Site) {
        let hard = if matches!(self, Self::Quota) { json!({"limits.memory": format!("{QUOTA}Mi")}) } else { json!({}) };
        site.api.put(&json!({"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "memory"},
            "spec": {"hard": hard}, "status": {"hard": hard, "used": {"limits.memory": "500Mi"}}}));
        let ratio = if matches!(self, Self::Ratio) { json!({"memory": MAX_RATIO.to_string()}) } else { json!({}) };
        site.api.put(&json!({"apiVersion": "v1", "kind": "LimitRange", "metadata": {"name": "ratio"},
            "spec": {"limits": [{"type": "Container", "maxLimitRequestRatio": ratio}]}}));
    }
}

fn create_autoscaler(site: &Site) {
    site.api.put(
        &json!({"apiVersion": "autoscaling.k8s.io/v1", "kind": "VerticalPodAutoscaler", "metadata": {"name": "cart"},
        "spec": {"targetRef": {"apiVersion": "apps/v1", "kind": site.stored["kind"], "name": "cart"}}}),
    );
}

/// Sets the request, and keeps the ratio of the limit to it.
fn scale(pod: &Value, request: u64) -> Value {
    let (old, mut pod) = (Memory::of(pod), pod.clone());
    let resources = &mut pod["spec"]["containers"][0]["resources"];
    resources["requests"]["memory"] = format!("{request}Mi").into();
    if let Some((limit, old_request)) = old.limit.zip(old.request) {
        resources["limits"]["memory"] = format!("{}Mi", limit * request / old_request).into();
    }
    pod
}

fn resize(site: &Site, pod: &Value, request: u64, manager: Option<&str>) -> Admitted {
    let user = Some("system:serviceaccount:kube-system:vpa-updater");
    site.api.admit(&scale(pod, request), Call { old: Some(pod), manager, subresource: Some("resize"), user })
}

/// Lets the autoscaler size a new Pod before and after Plimsoll's first call, and resize a running one.
pub(super) fn assert_harmless(site: &Site, constraint: Constraint, random: &mut Random, story: &str) {
    create_autoscaler(site);
    constraint.store(site);
    let request = random.pick(&[100, 250, 490, 2000]);
    let running = site.next_pod();
    let usual = Memory::of(&running);
    for sent in [scale(&site.pod_from_template(), request), scale(&running, request)] {
        let pod = site.admit_pod(&sent);
        let (asked, got) = (Memory::of(&sent), Memory::of(&pod));
        let story = format!("{story}: usually {usual:?}, asked for {asked:?}, got {got:?}");
        assert_eq!(Memory::of(&site.admit_pod(&pod)), got, "{story}");
        assert_eq!(got.request, Some(request), "{story}");
        // Where the namespace forbids the floor, Plimsoll's maxmemory falls with the limit, and the owner's stays.
        let has_floor = usual.limit.is_none_or(|limit| constraint.admits(limit, request));
        assert!(got.maxmemory >= usual.maxmemory || !has_floor, "{story}");
        let Some(limit) = got.limit else { continue };
        let is_owners = !has_floor && site.manifests.iter().any(|manifest| manifest.maxmemory.is_some());
        assert!(limit >= request && (got.maxmemory.unwrap() * 4 <= limit * 3 || is_owners), "{story}");
        assert!(
            constraint.admits(limit, request) || asked.limit.is_none_or(|asked| !constraint.admits(asked, request)),
            "{story}"
        );
    }
    let resized = resize(site, &running, request, None);
    let got = Memory::of(&resized.object);
    assert!(
        resized.denial.is_none() && got.limit.is_none_or(|limit| Some(limit / 2) >= usual.maxmemory),
        "{story}: {got:?} {:?}",
        resized.denial
    );
    Constraint::None.store(site);
}

#[test]
fn request_moves_and_limit_keeps_its_floor() {
    let own = Manifest { maxmemory: Some(238), ..Manifest::store(1024) };
    for site in [
        Site::created("workload", Manifest::store(512)),
        Site::adopted("workload", Manifest::store(512)),
        Site::created("workload", own),
    ] {
        create_autoscaler(&site);
        let running = site.next_pod();
        for pod in [site.admit_pod(&scale(&running, 250)), resize(&site, &running, 250, None).object] {
            assert_eq!(Memory::of(&pod), Memory { limit: Some(512), request: Some(250), maxmemory: Some(238) });
        }
    }
}

#[test]
fn plan_does_not_lower_a_raised_request() {
    let site = Site::created("pods", Manifest::default());
    create_autoscaler(&site);
    assert_eq!(Memory::of(&site.admit_pod(&scale(&site.next_pod(), 2000))).request, Some(2000));
}

#[test]
fn second_call_changes_no_adopted_pod_whose_floor_is_forbidden() {
    let site = Site::adopted("workload", Manifest::store(256));
    create_autoscaler(&site);
    Constraint::Ratio.store(&site);
    let pod = site.admit_pod(&scale(&site.pod_from_template(), 100));
    assert_eq!(Memory::of(&pod), Memory { limit: Some(100), request: Some(100), maxmemory: Some(75) });
    assert_eq!(site.admit_pod(&pod), pod);
}

#[test]
fn resize_keeps_both_amounts_where_the_api_server_would_refuse_the_floor() {
    for (class, constraint) in [("Guaranteed", Constraint::None), ("Burstable", Constraint::Ratio)] {
        let site = Site::created("workload", Manifest::store(1024));
        create_autoscaler(&site);
        constraint.store(&site);
        let mut running = site.next_pod();
        running["status"] = json!({"qosClass": class});
        assert_eq!(resize(&site, &running, 250, None).object, running);
    }
}

#[test]
fn person_is_refused_or_warned_beside_an_autoscaler() {
    let site = Site::created("workload", Manifest::store(1024));
    create_autoscaler(&site);
    assert!(resize(&site, &site.next_pod(), 250, Some("kubectl-patch")).denial.is_some());

    let site = Site::adopted("workload", Manifest::store(1024));
    create_autoscaler(&site);
    let warnings = resize(&site, &site.pod_from_template(), 250, Some("kubectl-patch")).warnings;
    assert!(
        warnings[0].contains("adopted maxmemory 481mb, and can be OOMKilled under the limit 250Mi"),
        "{warnings:?}"
    );
    assert!(Memory::of(&resize(&site, &site.pod_from_template(), 250, None).object).limit > Some(1000));
}
