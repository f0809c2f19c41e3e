//! Adds judged workloads to a report, with the place of each finding where it is in a file.

use serde_json::Value;

use super::edits::find_edits;
use super::excerpts::ExcerptReader;
use super::newer_ruleset::add_newer_actions;
use crate::engine::{self, DetailedFinding};
use crate::impact::measure_creation;
use crate::kubernetes::{Place, Pointer, Snapshot};
use crate::manifests::{ManifestWorkload, locate_in_manifests};
use crate::policy::{Policies, Target};
use crate::report::{CheckedFinding, CheckedWorkload, Excerpts, RunReport, TextEdit};
use crate::rules::{Context, Derivation, Door, Finding, Lifecycle, Scene, Writes, ruleset};
use crate::workload::{Topology, Workload};
use crate::yaml::Location;

/// A workload and what was found on it.
struct JudgedWorkload<'a> {
    workload: ManifestWorkload<'a>,
    root: Place,
    findings: Vec<CheckedFinding>,
}

/// How much is found out about places in files.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Detail {
    /// Where findings are.
    Places,
    /// Also the text that their fixes would write, and the memory that they add.
    Edits,
    /// Their source lines too.
    Excerpts,
    /// Both edits and source lines.
    All,
}

/// Adds workloads to a report. `findings` holds those of each.
pub(crate) fn add_workloads(
    report: &mut RunReport,
    workloads: Vec<ManifestWorkload>,
    findings: Vec<Vec<DetailedFinding>>,
    policies: &Policies,
    detail: Detail,
) {
    report.ruleset = policies.newest_ruleset();
    if matches!(detail, Detail::Edits | Detail::All) {
        report.namespaces.extend(measure_creation(policies, &workloads, &findings));
    }
    let mut findings: Vec<Vec<CheckedFinding>> = findings.into_iter().map(to_checked).collect();
    add_newer_actions(&mut findings, &workloads, policies);
    let mut found = Vec::with_capacity(workloads.len());
    for (workload, findings) in workloads.into_iter().zip(findings) {
        let root = Place::new(workload.name().clone(), Pointer::root());
        found.push(JudgedWorkload { workload, root, findings });
    }
    let locations = locate_all(&found);
    report.excerpts.extend(collect_excerpts(&found, &locations, detail));
    let mut locations = locations.into_iter();
    let mut edits = collect_edits(&found, detail).into_iter();

    for JudgedWorkload { workload, findings, .. } in found {
        let spot = locations.next().flatten();
        let purpose = workload.purpose(policies);
        let policy = policies.of(&Target::workload(&workload.workload, workload.object()));
        report.has_idle_purpose |= purpose.is_some() && !ruleset::follows_purposes(policy.ruleset);
        let mut located = Vec::with_capacity(findings.len());
        for found in findings {
            let found = with_locations(found, &mut locations);
            located.push(CheckedFinding { edits: edits.next().unwrap_or_default(), ..found });
        }
        let mut checked = CheckedWorkload {
            component: workload.made_name(),
            purpose,
            writes: policy.writes.unwrap_or(Writes::ASSUMED),
            labels: workload.labels(),
            namespace_labels: policies.labels_of_namespace(&workload.name().namespace).cloned().unwrap_or_default(),
            spot,
            is_rendered: workload.is_rendered(),
            is_generated: false,
            findings: located,
            workload: model_among_others(workload),
        };
        checked.workload.shrink_for_report();
        report.workloads.push(checked);
    }
}

/// Locates each workload, followed by the places of its findings.
fn locate_all(found: &[JudgedWorkload]) -> Vec<Option<Location>> {
    let mut wanted: Vec<(&ManifestWorkload, &Place)> = Vec::new();
    let mut whole_objects = Vec::new();
    for JudgedWorkload { workload, root, findings } in found {
        wanted.push((workload, root));
        for place in findings.iter().flat_map(|checked| places(checked.finding())) {
            if workload.is_rendered() && place.at == Pointer::root() {
                whole_objects.push(wanted.len());
            }
            wanted.push((workload, place));
        }
    }
    let mut locations = locate_in_manifests(&wanted);
    for index in whole_objects {
        // A rendered object is located at its chart or overlay, but a finding belongs where the object is written.
        let (Some((workload, place)), Some(location)) = (wanted.get(index), locations.get_mut(index)) else { continue };
        let kind = Place::new(place.object.clone(), Pointer::root().key("kind"));
        *location = locate_in_manifests(&[(*workload, &kind)]).pop().flatten();
    }
    locations
}

/// Returns the model to show, in which a master is part of a replication if other workloads follow it.
pub(crate) fn model_among_others(workload: ManifestWorkload) -> Box<Workload> {
    let context = Context::new(Door::Files, Lifecycle::Creating, Derivation::default());
    let is_master =
        Scene::new(&context, &workload.workload, workload.object(), workload.inventory()).is_master_of_others();
    let mut model = workload.into_model_to_show();
    if is_master {
        model.topology = Topology::Replication;
    }
    model
}

/// Judges a server of which no object is known.
pub(crate) fn report_server(server: Workload, policies: &Policies) -> CheckedWorkload {
    let judged = engine::judge(policies, &server, &Value::Null, &Snapshot::new());
    CheckedWorkload::new(Box::new(server), to_checked(judged))
}

/// What the fixes of all findings write in files, in their order.
fn collect_edits(found: &[JudgedWorkload], detail: Detail) -> Vec<Vec<TextEdit>> {
    if matches!(detail, Detail::Places | Detail::Excerpts) {
        return Vec::new();
    }
    let judged = found
        .iter()
        .flat_map(|found| found.findings.iter().map(move |checked| (&found.workload, &checked.weighed.judged)));
    find_edits(&judged.collect::<Vec<_>>())
}

/// Reads the source lines of all findings. `locations` has each workload's own, then those of its findings.
fn collect_excerpts(found: &[JudgedWorkload], locations: &[Option<Location>], detail: Detail) -> Excerpts {
    if matches!(detail, Detail::Places | Detail::Edits) {
        return Excerpts::new();
    }
    let mut reader = ExcerptReader::default();
    let mut locations = locations.iter();
    for JudgedWorkload { workload, findings, .. } in found {
        locations.next();
        for finding in findings.iter().map(CheckedFinding::finding) {
            for (place, location) in places(finding).zip(&mut locations) {
                if let Some(location) = location {
                    reader.add((workload, place), location, finding.quoted.as_deref());
                }
            }
        }
    }
    reader.read()
}

/// The places of a finding: its own, then the related ones.
pub(super) fn places(finding: &Finding) -> impl Iterator<Item = &Place> {
    std::iter::once(&finding.at).chain(finding.related.iter().map(|related| &related.place))
}

/// Gives a finding the locations of its places, which are the next of all.
pub(super) fn with_locations(
    mut found: CheckedFinding,
    locations: &mut impl Iterator<Item = Option<Location>>,
) -> CheckedFinding {
    found.spot = locations.next().flatten();
    for related in &mut found.related {
        *related = locations.next().flatten();
    }
    found
}

fn to_checked(findings: Vec<impl Into<DetailedFinding>>) -> Vec<CheckedFinding> {
    findings.into_iter().map(|finding| CheckedFinding::new(finding.into())).collect()
}

/// Lists the exceptions that are expired, about to expire or unused.
pub(crate) fn check_exceptions(policies: &Policies, report: &RunReport) -> Vec<CheckedFinding> {
    let workloads = report.workloads.iter().map(|reported| &reported.workload.object);
    let judged = engine::exception_findings(policies, workloads, report.all().map(|found| &found.weighed.judged));
    to_checked(judged)
}
