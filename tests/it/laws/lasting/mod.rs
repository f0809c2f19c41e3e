//! Once a workload is bounded, each Pod that passes the webhook has a maxmemory that fits its limit.

mod autoscaler;
mod deploys;
mod lives;
mod site;
mod unread;

use self::autoscaler::Constraint;
use self::site::{Image, Manifest, Memory, Site, Unread};
use crate::support::answers::assert_recorded;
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
    ImageName(Image),
    Settings(Unread),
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

    /// The edits that make a fact unknown, and the way back.
    const HIDING: [Self; 6] = [
        Self::ImageName(Image::Copy),
        Self::ImageName(Image::HardenedCopy),
        Self::Settings(Unread::File),
        Self::Settings(Unread::Variable),
        Self::Settings(Unread::EnvFrom),
        Self::Settings(Unread::Nothing),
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
            Self::ImageName(image) => site.apply(Manifest { image, ..last }, tool),
            Self::Settings(unread) => site.apply(Manifest { unread, ..last }, tool),
        }
    }
}

/// Returns the number of refused steps.
fn walk(write_to: &str, random: &mut Random, lines: &mut String) -> usize {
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
        let maxmemory = next.maxmemory.unwrap_or_else(|| panic!("{story}: unbounded after {:#?}", answer.warnings));
        assert!(next.limit.is_none_or(|limit| maxmemory * 4 <= limit * 3), "{story}: {next:?}");
        running = next;
        if index >= autoscaler_from {
            story.push_str(" (autoscaled)");
            autoscaler::assert_harmless(&site, constraint, random, &story);
        }
    }
    lines.push_str(&site.answers.into_inner().into_line());
    refused
}

/// Returns the number of edits that were refused because the maxmemory would have had no place.
fn walk_through_unknown_facts(write_to: &str, random: &mut Random, lines: &mut String) -> usize {
    let limit = random.pick(&[None, Some(256)]);
    let image = random.pick(&[Image::Redis, Image::BareRedis, Image::Valkey, Image::Bitnami]);
    let manifest =
        Manifest { is_deployment: random.below(2) == 0, limit, request: limit, image, ..Manifest::default() };
    let tool = random.pick(&["kubectl-client-side-apply", "kubectl", "helm"]);
    let start = random.pick(&["created", "adopted", "adopted with an unread file"]);
    let mut site = match start {
        "created" => Site::created(write_to, manifest),
        "adopted" => Site::adopted(write_to, manifest),
        _ => Site::adopted(write_to, Manifest { unread: Unread::File, ..manifest }),
    };
    let mut story = format!("{manifest:?} {start}, with {tool}");
    let mut running = Memory::of(&site.next_pod());
    let mut refused = 0;
    for _ in 0..STEPS {
        let step = if random.below(2) == 0 { random.pick(&Step::HIDING) } else { random.pick(&Step::ALL) };
        story = format!("{story}, {step:?}");
        let answer = step.take(&mut site, tool);
        if let Some(denial) = &answer.denial {
            let has_no_place = denial.contains("would lose its maxmemory");
            assert!(has_no_place || denial.contains("memory-limit-below-data"), "{story}: {denial}");
            refused += usize::from(has_no_place);
        }
        let pod = site.next_pod();
        let next = Memory::of(&pod);
        assert!(next.maxmemory.is_some(), "{story}: unbounded after {:#?}", answer.warnings);
        assert!(next.limit.is_none_or(|limit| next.maxmemory <= Some(limit * 3 / 4)), "{story}: {next:?}");
        let may_go_back =
            matches!(step, Step::Undo | Step::OldManifest | Step::HelmRollback) || next.limit < running.limit;
        assert!(may_go_back || next.maxmemory >= running.maxmemory, "{story}: {running:?}, then {next:?}");
        let server = &pod["spec"]["containers"][0];
        assert!(
            server["envFrom"].is_null() || !server["env"].to_string().contains("--maxmemory"),
            "{story}: it hides the owner's flags: {server}"
        );
        assert_eq!(Memory::of(&site.admit_pod(&pod)), next, "{story}");
        running = next;
    }
    lines.push_str(&site.answers.into_inner().into_line());
    refused
}

fn walk_many(write_to: &str) {
    let mut random = Random::for_test(1);
    let mut lines = String::new();
    let refused: usize =
        (0..if is_test_all() { 400 } else { 40 }).map(|_| walk(write_to, &mut random, &mut lines)).sum();
    assert!(refused > 0, "no walk has met a rollback below the data");
    let walks = 0..if is_test_all() { 400 } else { 40 };
    let refused: usize = walks.map(|_| walk_through_unknown_facts(write_to, &mut random, &mut lines)).sum();
    assert!(refused > 0, "no walk has met an edit that leaves no place");
    if !is_test_all() && std::env::var_os("PLIMSOLL_SEED").is_none() {
        assert_recorded(&format!("walks-{write_to}"), &lines);
    }
}

#[test]
fn bound_in_the_workload_outlasts_deploys_and_autoscalers() {
    walk_many("workload");
}

#[test]
fn bound_in_a_plan_outlasts_deploys_and_autoscalers() {
    walk_many("pods");
}
