//! Adds judged workloads to a report, with the file and line of each finding.

use std::collections::BTreeMap;

use serde_json::Value;

use super::edits::list_text_edits_per_finding;
use super::excerpts::ExcerptReader;
use crate::engine::{self, Judged};
use crate::impact::measure_memory_requests_added_at_creation;
use crate::kubernetes::{Place, Pointer, Snapshot};
use crate::manifests::{ManifestWorkload, locate_places_in_manifests};
use crate::policy::{Policies, Target};
use crate::report::{CheckedFinding, CheckedWorkload, Excerpts, RunReport, TextEdit};
use crate::rules::{Context, Derivation, Door, Finding, Lifecycle, Rank, Scene, Writes};
use crate::workload::{Topology, Workload};
use crate::yaml::Location;

/// A workload with its findings.
struct JudgedWorkload<'a> {
    workload: ManifestWorkload<'a>,
    root: Place,
    findings: Vec<CheckedFinding>,
}

/// The amount of source information that a report has for each finding.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SourceDetail {
    /// Only the file and line of each finding.
    Places,
    /// The locations, the text edits of the fixes, and the memory that the fixes add.
    Edits,
    /// The locations and the source lines of the findings.
    Excerpts,
    /// The locations, the text edits and the source lines.
    All,
}

/// Adds workloads to a report. `findings` has one list for each workload, in the same order.
pub(crate) fn add_workloads_to_report(
    report: &mut RunReport,
    workloads: Vec<ManifestWorkload>,
    findings: Vec<Vec<Judged>>,
    policies: &Policies,
    detail: SourceDetail,
) {
    if matches!(detail, SourceDetail::Edits | SourceDetail::All) {
        report.namespaces.extend(measure_memory_requests_added_at_creation(policies, &workloads, &findings));
    }
    let findings: Vec<Vec<CheckedFinding>> = findings.into_iter().map(into_checked_findings).collect();
    let mut judged_workloads = Vec::with_capacity(workloads.len());
    for (workload, findings) in workloads.into_iter().zip(findings) {
        let root = Place::new(workload.name().clone(), Pointer::root());
        judged_workloads.push(JudgedWorkload { workload, root, findings });
    }
    let locations = locate_workloads_and_findings(&judged_workloads);
    report.excerpts.extend(collect_excerpts(&judged_workloads, &locations, detail));
    let mut locations = locations.into_iter();
    let mut edits = collect_text_edits(&judged_workloads, detail).into_iter();

    for JudgedWorkload { workload, findings, .. } in judged_workloads {
        let spot = locations.next().flatten();
        let purpose = workload.find_purpose(policies);
        let policy = policies.of(&Target::workload(&workload.workload, workload.object()));
        let mut located = Vec::with_capacity(findings.len());
        for finding in findings {
            let finding = assign_next_locations(finding, &mut locations);
            located.push(CheckedFinding { edits: edits.next().unwrap_or_default(), ..finding });
        }
        let mut checked = CheckedWorkload {
            component: workload.operator_generated_name(),
            purpose,
            writes: policy.writes.unwrap_or(Writes::ASSUMED),
            labels: workload.labels(),
            namespace_labels: policies.labels_of_namespace(&workload.name().namespace).cloned().unwrap_or_default(),
            spot,
            is_rendered: workload.is_rendered(),
            is_generated: false,
            source: Some(workload.source_file().into()),
            adopted_maxmemory: BTreeMap::new(),
            findings: located,
            workload: into_model_with_detected_topology(workload),
        };
        checked.workload.drop_probes_and_config_files();
        report.workloads.push(checked);
    }
}

/// Returns a flat list of source locations: for each workload its own, followed by those of its findings' places.
fn locate_workloads_and_findings(workloads: &[JudgedWorkload]) -> Vec<Option<Location>> {
    let mut wanted: Vec<(&ManifestWorkload, &Place)> = Vec::new();
    let mut whole_objects = Vec::new();
    for JudgedWorkload { workload, root, findings } in workloads {
        wanted.push((workload, root));
        for place in findings.iter().flat_map(|checked| list_places_of_finding(checked.finding())) {
            if workload.is_rendered() && place.at == Pointer::root() {
                whole_objects.push(wanted.len());
            }
            wanted.push((workload, place));
        }
    }
    let mut locations = locate_places_in_manifests(&wanted);
    for index in whole_objects {
        // The root of a rendered object maps to its chart or overlay. Locating `kind` instead finds the file that
        // defines the object.
        let (Some((workload, place)), Some(location)) = (wanted.get(index), locations.get_mut(index)) else { continue };
        let kind = Place::new(place.object.clone(), Pointer::root().key("kind"));
        *location = locate_places_in_manifests(&[(*workload, &kind)]).pop().flatten();
    }
    locations
}

/// Converts a workload into the model for the report. A master gets the topology `Replication` if other workloads
/// replicate from it.
pub(crate) fn into_model_with_detected_topology(workload: ManifestWorkload) -> Box<Workload> {
    let context = Context::new(Door::Files, Lifecycle::Creating, Derivation::default());
    let is_master = Scene::new(&context, &workload.workload, workload.object(), workload.inventory())
        .is_standalone_with_external_replicas();
    let mut model = workload.into_model_for_display();
    if is_master {
        model.topology = Topology::Replication;
    }
    model
}

/// Judges a running server that has no Kubernetes object.
pub(crate) fn judge_server_without_object(server: Workload, policies: &Policies) -> CheckedWorkload {
    let judged = engine::judge(policies, &server, &Value::Null, &Snapshot::new());
    CheckedWorkload::new(Box::new(server), into_checked_findings(judged))
}

/// Returns the text edits of each finding's fix, in order; empty if `detail` asks for no edits.
fn collect_text_edits(workloads: &[JudgedWorkload], detail: SourceDetail) -> Vec<Vec<TextEdit>> {
    if matches!(detail, SourceDetail::Places | SourceDetail::Excerpts) {
        return Vec::new();
    }
    let judged = workloads.iter().flat_map(|judged_workload| {
        judged_workload.findings.iter().map(move |checked| (&judged_workload.workload, &checked.judged))
    });
    list_text_edits_per_finding(&judged.collect::<Vec<_>>())
}

/// Reads the source lines of all findings. `locations` has, for each workload, its own location and then those of its
/// findings.
fn collect_excerpts(workloads: &[JudgedWorkload], locations: &[Option<Location>], detail: SourceDetail) -> Excerpts {
    if matches!(detail, SourceDetail::Places | SourceDetail::Edits) {
        return Excerpts::new();
    }
    let mut reader = ExcerptReader::default();
    let mut locations = locations.iter();
    for JudgedWorkload { workload, findings, .. } in workloads {
        locations.next();
        for finding in findings.iter().map(CheckedFinding::finding) {
            for (place, location) in list_places_of_finding(finding).zip(&mut locations) {
                if let Some(location) = location {
                    reader.request_excerpt((workload, place), location, finding.quoted.as_deref());
                }
            }
        }
    }
    reader.read_all_excerpts()
}

/// Lists the places of a finding: the main place first, then the related places.
pub(super) fn list_places_of_finding(finding: &Finding) -> impl Iterator<Item = &Place> {
    std::iter::once(&finding.at).chain(finding.related.iter().map(|related| &related.place))
}

/// Sets the source locations of a finding, by taking one item from `locations` for each of its places.
pub(super) fn assign_next_locations(
    mut finding: CheckedFinding,
    locations: &mut impl Iterator<Item = Option<Location>>,
) -> CheckedFinding {
    finding.spot = locations.next().flatten();
    for related in &mut finding.related {
        *related = locations.next().flatten();
    }
    finding
}

fn into_checked_findings(mut findings: Vec<Judged>) -> Vec<CheckedFinding> {
    findings.sort_by_key(|judged| Rank::of(&judged.finding));
    findings.into_iter().map(CheckedFinding::new).collect()
}

/// Returns a finding for each exception that is expired, about to expire or unused.
pub(crate) fn list_findings_on_exceptions(policies: &Policies, report: &RunReport) -> Vec<CheckedFinding> {
    let workloads = report.workloads.iter().map(|reported| &reported.workload.object);
    let judged = engine::exception_findings(policies, workloads, report.all_findings().map(|finding| &finding.judged));
    into_checked_findings(judged)
}
