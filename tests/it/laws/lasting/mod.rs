//! Once a workload is bounded, each Pod that passes the webhook has a maxmemory that fits its limit, until somebody is
//! told otherwise in a first warning.

mod autoscaler;
mod deploys;
mod site;

use self::autoscaler::Constraint;
use self::site::{Manifest, Memory, Site};
use crate::support::api_in_memory::Admitted;
use crate::support::left_out::is_test_all;
use crate::support::random::Random;

const STEPS: usize = 10;

#[derive(Debug, Clone, Copy)]
enum Step {
    Apply,
    Replace,
    Restart,
    Undo,
    NewImage,
    HigherLimit,
    OldManifest,
    HelmRollback,
}

impl Step {
    const ALL: [Self; 8] = [
        Self::Apply,
        Self::Replace,
        Self::Restart,
        Self::Undo,
        Self::NewImage,
        Self::HigherLimit,
        Self::OldManifest,
        Self::HelmRollback,
    ];

    fn take(self, site: &mut Site, tool: &str) -> Admitted {
        let last = site.manifest();
        match self {
            Self::Apply => site.apply(last, tool),
            Self::Replace => site.replace(if tool.starts_with("kubectl") { "kubectl-replace" } else { tool }),
            Self::Restart => site.restart(),
            Self::Undo => site.undo(),
            Self::NewImage => site.apply(Manifest { patch_release: last.patch_release + 1, ..last }, tool),
            Self::HigherLimit => site.apply(Manifest { limit: Some(1024), request: Some(1024), ..last }, tool),
            Self::OldManifest => site.apply(site.manifests[0], tool),
            Self::HelmRollback => site.apply(site.manifests[site.manifests.len().saturating_sub(2)], "helm"),
        }
    }
}

/// Returns the number of refused steps.
fn walk(write_to: &str, random: &mut Random) -> usize {
    let limit = random.pick(&[None, Some(256), Some(256)]);
    let request = random.pick(&[limit, Some(128)]);
    let manifest = Manifest {
        is_deployment: random.below(2) == 0,
        has_volume: random.below(3) > 0,
        limit,
        request,
        ..Manifest::default()
    };
    let tool = random.pick(&["kubectl-client-side-apply", "kubectl", "helm", "argocd-controller"]);
    let start = random.pick(&["created", "adopted", "adopted", "raised by hand"]);
    let mut site = match start {
        "created" => Site::created(write_to, manifest),
        "adopted" => Site::adopted(write_to, manifest),
        _ => deploys::raise_by_hand(write_to, manifest),
    };
    let constraint = random.pick(&[Constraint::None, Constraint::None, Constraint::Quota, Constraint::Ratio]);
    let autoscaler_from = random.below(STEPS * 3 / 2);
    let mut story = format!("{manifest:?} {start}, with {tool} under {constraint:?}");
    let mut running = Memory::of(&site.next_pod());
    let mut refused = 0;
    for index in 0..STEPS {
        let step = random.pick(&Step::ALL);
        story = format!("{story}, {step:?}");
        let answer = step.take(&mut site, tool);
        if let Some(denial) = &answer.denial {
            assert!(denial.contains("memory-limit-below-data"), "{story}: {denial}");
            refused += 1;
        }
        let next = Memory::of(&site.next_pod());
        let can_load = !manifest.has_volume || next.limit.is_none_or(|limit| Some(limit * 9 / 10) > running.maxmemory);
        assert!(can_load, "{story}: the data of {running:?} kills {next:?}");
        let Some(maxmemory) = next.maxmemory else {
            let is_told = answer
                .warnings
                .first()
                .is_some_and(|first| first.contains("loses its maxmemory") && first.contains("plimsoll adopt"));
            assert!(is_told && start == "raised by hand", "{story}: unbounded after {:#?}", answer.warnings);
            break;
        };
        assert!(next.limit.is_none_or(|limit| maxmemory * 4 <= limit * 3), "{story}: {next:?}");
        running = next;
        if index >= autoscaler_from {
            story.push_str(" (autoscaled)");
            autoscaler::assert_harmless(&site, constraint, random, &story);
        }
    }
    refused
}

fn walk_many(write_to: &str) {
    let mut random = Random::for_test(1);
    let refused: usize = (0..if is_test_all() { 400 } else { 40 }).map(|_| walk(write_to, &mut random)).sum();
    assert!(refused > 0, "no walk has met a rollback below the data");
}

#[test]
fn bound_in_the_workload_outlasts_deploys_and_autoscalers() {
    walk_many("workload");
}

#[test]
fn bound_in_a_plan_outlasts_deploys_and_autoscalers() {
    walk_many("pods");
}
