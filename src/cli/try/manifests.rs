//! Sends the user's manifests to the local webhook in Helm's install order, and records each verdict and the totals.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::Value;

use super::rendered::ManifestGroup;
use super::tally::ReviewCounter;
use super::verdict;
use crate::cli::passwords::find_passwords;
use crate::kubernetes::{ObjectRef, Snapshot};
use crate::manifests::{self, ManifestDocument, ManifestSet};
use crate::policy::Policies;
use crate::redis::Passwords;
use crate::report::{Trial, TrialCounts, TrialEvent, TrialInput, TrialStage};
use crate::sandbox::{ApplyOutcome, SandboxError, SimulatedCluster, helm_order};
use crate::workload::Workload;
use crate::yaml::Diagnostic;

/// The most unchanged objects, or skipped objects, that are listed individually. Above that, only a count is shown.
const MAX_LISTED_OBJECTS: usize = 12;

/// The file that defines an object, and the result of applying the object.
type FileAndApplyResult = (Arc<str>, ApplyOutcome);

/// Applies each group of manifests to its own simulated cluster. Returns false if there were no objects to apply.
pub(super) async fn apply_manifests_to_sandbox(
    trial: &mut Trial,
    policies: Policies,
    policies_name: &str,
    groups: Vec<ManifestGroup>,
) -> Result<bool, SandboxError> {
    let sets: Vec<_> =
        groups.iter().map(|group| ManifestSet::from_documents(group.manifests.documents.clone())).collect();
    let passwords = find_passwords(&sets, &policies);
    let sorted = sort_objects_and_add_problems(trial, groups, &sets);
    if sorted.is_empty() {
        trial.add(TrialEvent::NothingToTry);
        return Ok(false);
    }
    let objects = sorted.iter().flat_map(|(_, objects)| objects);
    let namespaces: BTreeMap<_, _> =
        objects.filter_map(|(_, object)| manifests::read_namespace_name_and_labels(object)).collect();
    let labelled = policies.clone().with_namespaces(namespaces.clone());
    for diagnostic in sorted.iter().flat_map(|(_, objects)| find_missing_namespace_labels(&labelled, objects)) {
        trial.add(TrialEvent::Problem(diagnostic));
    }
    let (mut tally, mut all_results) = (ReviewCounter::default(), Vec::new());
    // Counts the objects for which no webhook is registered. They are only stored, so that the webhook can look them
    // up.
    let mut unreviewed_by_kind = BTreeMap::new();
    for (index, (source, objects)) in sorted.into_iter().enumerate() {
        let mut cluster = SimulatedCluster::start(policies.clone(), namespaces.clone()).await?;
        if index == 0 {
            trial.add(TrialEvent::WebhookStarted(cluster.webhook_url()));
        }
        let about =
            source.map_or_else(|| policies_name.to_owned(), |file| format!("rendered from {file}, {policies_name}"));
        trial.add(TrialEvent::Stage(TrialStage::Manifests(about)));
        let mut tried = Vec::new();
        for (file, object) in objects {
            let name = ObjectRef::of(&object);
            if cluster.has_webhook_for_kind_of(&name) {
                tried.push((file, tally.apply_and_count_reviews(&mut cluster, &object).await?));
            } else {
                *unreviewed_by_kind.entry(name.kind).or_insert(0) += 1;
                cluster.store_without_admission_unless_secret(object);
            }
        }
        add_verdicts_to_trial(trial, &tried, &passwords);
        all_results.extend(tried);
    }
    if !unreviewed_by_kind.is_empty() {
        trial.add(TrialEvent::NotReviewed(unreviewed_by_kind));
    }
    trial.add(TrialEvent::Counted(count_admission_results(&all_results)));
    trial.add(tally.build_end_event(TrialInput::Manifests));
    Ok(true)
}

/// The source of a group, and its objects with their files.
type SortedGroup = (Option<Arc<str>>, Vec<(Arc<str>, Value)>);

/// Returns the groups that have objects, each in the order of an installation.
fn sort_objects_and_add_problems(
    trial: &mut Trial,
    groups: Vec<ManifestGroup>,
    sets: &[ManifestSet],
) -> Vec<SortedGroup> {
    let (mut sorted, mut unrelated_count) = (Vec::new(), 0);
    for (ManifestGroup { mut manifests, source }, set) in groups.into_iter().zip(sets) {
        for diagnostic in manifests.take_non_failing_warnings().into_iter().chain(find_api_server_rejections(set)) {
            trial.add(TrialEvent::Problem(diagnostic));
        }
        for diagnostic in
            manifests.diagnostics.into_iter().chain(manifests::describe_unjudged_objects(&manifests.unjudged))
        {
            trial.add(TrialEvent::Problem(diagnostic));
        }
        unrelated_count += manifests.unrelated_notes.len();
        sorted.push((source, list_objects_in_install_order(manifests.documents)));
    }
    if let Some(summary) = manifests::summarize_unrelated_notes(unrelated_count, "check") {
        trial.add(TrialEvent::Problem(summary));
    }
    sorted.retain(|(_, objects)| !objects.is_empty());
    sorted
}

/// Finds the values in workloads that a real API server would reject before it calls any webhook.
fn find_api_server_rejections(set: &ManifestSet) -> Vec<Diagnostic> {
    let workloads = set.redis_workloads();
    [
        manifests::report_non_strings_in_string_fields(&workloads),
        manifests::report_misplaced_cpu_and_memory_fields(&workloads),
    ]
    .concat()
}

/// Returns diagnostics for namespaces whose labels the policies need but the manifests don't provide.
fn find_missing_namespace_labels(policies: &Policies, objects: &[(Arc<str>, Value)]) -> Vec<Diagnostic> {
    let empty_inventory = Snapshot::new();
    let mut workloads = Vec::new();
    for (file, object) in objects {
        workloads.extend(Workload::read(object, &empty_inventory).map(|workload| (file, workload, object)));
    }
    let read_from = workloads.iter().map(|(file, workload, object)| (*file, workload, *object));
    manifests::report_policies_needing_unknown_namespace_labels(policies, read_from)
}

/// Returns the Kubernetes objects among the documents, each with its file, in Helm's install order.
fn list_objects_in_install_order(documents: Vec<ManifestDocument>) -> Vec<(Arc<str>, Value)> {
    let mut objects = Vec::new();
    for document in documents {
        if is_kubernetes_object(document.load_object()) {
            let file = Arc::clone(&document.file);
            let mut value = Arc::unwrap_or_clone(document.into_object());
            helm_order::set_default_namespace_if_missing(&mut value);
            objects.push((file, value));
        }
    }
    objects.sort_by_key(|(_, object)| helm_order::helm_install_rank(&ObjectRef::of(object).kind));
    objects
}

fn is_kubernetes_object(value: &Value) -> bool {
    let mut texts =
        ["/apiVersion", "/kind", "/metadata/name"].iter().map(|pointer| value.pointer(pointer).and_then(Value::as_str));
    texts.all(|text| text.is_some_and(|text| !text.is_empty()))
}

/// Adds the verdict of each object to `trial`, in order. Unchanged objects and objects that skipped the webhook are
/// only counted if there are many.
fn add_verdicts_to_trial(trial: &mut Trial, results: &[FileAndApplyResult], passwords: &Passwords) {
    let unchanged = results.iter().filter(|(_, applied)| verdict::is_admitted_unchanged_and_silently(applied)).count();
    let skip_reasons: Vec<&str> = results.iter().filter_map(|(_, applied)| applied.skip_reason.as_deref()).collect();
    for (file, applied) in results {
        let is_counted = (unchanged > MAX_LISTED_OBJECTS && verdict::is_admitted_unchanged_and_silently(applied))
            || (skip_reasons.len() > MAX_LISTED_OBJECTS && applied.skip_reason.is_some());
        if !is_counted {
            trial.object(verdict::describe_applied_object(file, applied, passwords));
        }
    }
    if unchanged > MAX_LISTED_OBJECTS {
        trial.add(TrialEvent::PassedUnchanged(unchanged));
    }
    if skip_reasons.len() > MAX_LISTED_OBJECTS {
        let mut reasons = BTreeMap::new();
        for reason in skip_reasons {
            *reasons.entry(reason.to_owned()).or_default() += 1;
        }
        trial.add(TrialEvent::KeptAway(reasons));
    }
}

fn count_admission_results(results: &[FileAndApplyResult]) -> TrialCounts {
    let mut counts = TrialCounts::default();
    for (_, applied) in results {
        let is_refused = applied.refusal.is_some();
        counts.reviewed += usize::from(applied.skip_reason.is_none());
        counts.changed += usize::from(!is_refused && applied.received != applied.patched);
        counts.warned += usize::from(!applied.warnings.is_empty());
        counts.refused += usize::from(is_refused);
    }
    counts
}
