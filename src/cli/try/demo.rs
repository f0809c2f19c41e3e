//! The demo of `plimsoll try`. It applies a built-in release in three steps: unchanged, under a stricter profile, and
//! after a manual fix.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::Value;

use super::tally::ReviewCounter;
use super::verdict;
use crate::kubernetes::ObjectRef;
use crate::manifests::Manifests;
use crate::policy::Policies;
use crate::report::{
    ApplyResult, ObjectChange, Remark, Trial, TrialEvent, TrialInput, TrialStage, TriedObject, format_count_with_noun,
};
use crate::rules::ruleset::{
    Ruleset, should_run_whole_try_demo_under_ruleset, should_shorten_webhook_messages,
    should_try_demo_use_bounded_profile,
};
use crate::sandbox::{ApplyOutcome, SandboxError, SimulatedCluster, helm_order};

const RELEASE: &str = include_str!("release.yaml");
/// An operator's custom resource, which the first step of the demo applies after the release.
const RESOURCE: &str = include_str!("resource.yaml");
/// The file name that the demo shows in kubectl-style error messages.
const FILE: &str = "release.yaml";

/// Returns the ruleset for the second and third steps of the demo, which use the stricter profile.
pub(super) fn choose_demo_ruleset(policies: &Policies) -> Ruleset {
    match policies.newest_ruleset_named_by_any_policy() {
        Some(named) if should_run_whole_try_demo_under_ruleset(Some(named)) => named,
        _ => Ruleset::FIRST,
    }
}

/// Runs the three steps of the demo, and records them in `trial`. `policies` applies only to the first step.
pub(crate) async fn run_demo(trial: &mut Trial, policies: Policies, policies_name: &str) -> Result<(), SandboxError> {
    let (release, mut tally) = (parse_objects_in_install_order(RELEASE), ReviewCounter::default());
    let is_brief = should_shorten_webhook_messages(policies.newest_ruleset_named_by_any_policy());
    let ruleset = Some(choose_demo_ruleset(&policies));
    let profile = if should_try_demo_use_bounded_profile(ruleset) { "bounded" } else { "production" };
    let stricter = Policies::load_profile_with_ruleset(profile, ruleset)
        .map_err(|_| SandboxError::NotLoaded("the second profile"))?;
    let mut cluster = SimulatedCluster::start(policies, BTreeMap::new()).await?;
    trial.add(TrialEvent::WebhookStarted(cluster.webhook_url()));
    trial.add(TrialEvent::Stage(TrialStage::Release(policies_name.to_owned())));
    let first = apply_objects_to_cluster(&mut cluster, &mut tally, &release).await?;
    let resources =
        apply_objects_to_cluster(&mut cluster, &mut tally, &parse_objects_in_install_order(RESOURCE)).await?;
    for applied in first.iter().filter(|applied| should_show_object(applied, is_brief)) {
        let mut object = verdict::describe_applied_object(FILE, applied);
        if is_brief && object.change.is_some() {
            let mut unmarked = applied.patched.clone();
            unmarked["metadata"] = applied.received["metadata"].clone();
            object.change = ObjectChange::between(&applied.received, &unmarked);
        }
        trial.object(object);
    }
    for applied in &resources {
        let mut object = verdict::describe_applied_object(FILE, applied);
        if is_brief {
            object.change = None;
        }
        trial.object(object);
    }

    trial.add(TrialEvent::Stage(TrialStage::Production));
    let mut cluster = SimulatedCluster::start(stricter.clone(), BTreeMap::new()).await?;
    let second = apply_objects_to_cluster(&mut cluster, &mut tally, &release).await?;
    add_results_without_repeats(trial, &second, &first, is_brief);

    fix_and_apply_demo_release(trial, &mut tally, stricter, &release, &first).await?;
    trial.add(tally.build_end_event(TrialInput::Release));
    Ok(())
}

/// Runs the third step of the demo: fixes the release as a user would, and applies it twice under the stricter profile.
async fn fix_and_apply_demo_release(
    trial: &mut Trial,
    tally: &mut ReviewCounter,
    stricter_policies: Policies,
    release: &[Value],
    first_results: &[ApplyOutcome],
) -> Result<(), SandboxError> {
    trial.add(TrialEvent::Stage(TrialStage::Edited));
    let is_brief = should_shorten_webhook_messages(stricter_policies.newest_ruleset_named_by_any_policy());
    let fixed = fix_demo_release(
        release,
        should_try_demo_use_bounded_profile(stricter_policies.newest_ruleset_named_by_any_policy()),
    );
    for (before, after) in release.iter().zip(&fixed) {
        if let Some(change) = ObjectChange::between(before, after) {
            trial.object(describe_manual_edit(&ObjectRef::of(after), change));
        }
    }
    let mut cluster = SimulatedCluster::start(stricter_policies, BTreeMap::new()).await?;
    for stage in [TrialStage::Applied, TrialStage::AppliedAgain] {
        trial.add(TrialEvent::Stage(stage));
        let applied = apply_objects_to_cluster(&mut cluster, tally, &fixed).await?;
        add_results_without_repeats(trial, &applied, first_results, is_brief);
    }
    Ok(())
}

/// Returns the output entry that shows a user's manual edit of an object.
fn describe_manual_edit(object: &ObjectRef, change: ObjectChange) -> TriedObject {
    TriedObject {
        name: helm_order::format_kubectl_object_name(object),
        result: ApplyResult::Edited,
        notes: Vec::new(),
        warnings: Vec::new(),
        remark: None,
        denial: None,
        change: Some(change),
    }
}

/// Returns false in brief output for an object that the webhook admits without a change or a message.
fn should_show_object(applied: &ApplyOutcome, is_brief: bool) -> bool {
    !is_brief || !verdict::is_admitted_unchanged_and_silently(applied)
}

/// Adds the results of the demo's second or third step to `trial`. Warnings are counted instead of listed, because
/// they would distract from the denial.
fn add_results_without_repeats(
    trial: &mut Trial,
    results: &[ApplyOutcome],
    first_results: &[ApplyOutcome],
    is_brief: bool,
) {
    for applied in results.iter().filter(|applied| should_show_object(applied, is_brief)) {
        let mut object = verdict::describe_without_repeats(FILE, applied, first_results);
        let mut shown = Vec::new();
        if is_brief {
            object.remark.take_if(|remark| matches!(remark, Remark::Repeated { .. }));
            // The first warning lists the changes in fewer lines than their diff.
            if object.change.take().is_some() {
                shown.extend(applied.warnings.first().cloned());
            }
            let hidden = applied.warnings.len() - shown.len();
            if hidden > 0 {
                object.notes.push(format!("({} not shown here)", format_count_with_noun(hidden, "warning")));
            }
        } else if !object.warnings.is_empty() {
            object
                .notes
                .push(format!("({} not shown here)", format_count_with_noun(object.warnings.len(), "other warning")));
        }
        object.warnings = shown;
        trial.object(object);
    }
}

/// Parses the objects of a built-in YAML file, and sorts them in Helm's install order.
fn parse_objects_in_install_order(yaml: &str) -> Vec<Value> {
    let manifests = Manifests::parse(FILE, yaml);
    let mut objects: Vec<Value> =
        manifests.documents.into_iter().map(|document| Arc::unwrap_or_clone(document.into_object())).collect();
    objects.sort_by_key(|object| helm_order::helm_install_rank(&ObjectRef::of(object).kind));
    objects
}

/// Edits the demo release as the webhook's denial advises: makes the Service headless and, under the profile
/// `production`, adds a third Sentinel.
fn fix_demo_release(release: &[Value], is_bounded_profile: bool) -> Vec<Value> {
    let mut fixed = release.to_vec();
    for object in &mut fixed {
        let (field, value) = match object.get("kind").and_then(Value::as_str) {
            Some("Service") => ("clusterIP", Value::from("None")),
            Some("StatefulSet") if !is_bounded_profile => ("replicas", Value::from(3)),
            _ => continue,
        };
        if let Some(spec) = object.get_mut("spec").and_then(Value::as_object_mut) {
            spec.insert(field.to_owned(), value);
        }
    }
    fixed
}

async fn apply_objects_to_cluster(
    cluster: &mut SimulatedCluster,
    tally: &mut ReviewCounter,
    objects: &[Value],
) -> Result<Vec<ApplyOutcome>, SandboxError> {
    let mut results = Vec::new();
    for object in objects {
        if cluster.has_webhook_for_kind_of(&ObjectRef::of(object)) {
            results.push(tally.apply_and_count_reviews(cluster, object).await?);
        } else {
            cluster.store_without_admission_unless_secret(object.clone());
        }
    }
    Ok(results)
}
