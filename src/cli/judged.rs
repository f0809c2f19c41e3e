//! From judged workloads to a report, with the place of each finding where it is in a file.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::edits::find_edits;
use super::excerpts::ExcerptReader;
use super::newer_ruleset::find_newer_actions;
use super::progress;
use super::purposes::note_older_ruleset;
use crate::engine::{self, Decision, Judged};
use crate::impact::measure_creation;
use crate::kubernetes::{Place, Pointer, Snapshot};
use crate::manifests::{ManifestWorkload, judge_workloads, locate_in_manifests};
use crate::policy::{Policies, Target};
use crate::report::{self, Excerpts, Report, ReportedWorkload, TextEdit};
use crate::rules::{Context, Derivation, Door, Finding, Lifecycle, Scene, ruleset};
use crate::workload::{Topology, Workload};
use crate::yaml::Location;

/// A workload and what was found on it.
struct JudgedWorkload<'a> {
    workload: ManifestWorkload<'a>,
    root: Place,
    judged: Vec<Judged>,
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

/// Judges all workloads, then finds all places at once.
pub(crate) fn report_workloads(
    objects: usize,
    workloads: Vec<ManifestWorkload>,
    policies: &Policies,
    detail: Detail,
) -> Report {
    progress::stage("Checking workloads");
    let decisions = judge_workloads(policies, &workloads);
    report_decisions(objects, workloads, decisions, policies, detail)
}

/// Reports workloads that are judged already. `decisions` holds the findings of each.
pub(super) fn report_decisions(
    objects: usize,
    workloads: Vec<ManifestWorkload>,
    decisions: Vec<Vec<Decision>>,
    policies: &Policies,
    detail: Detail,
) -> Report {
    let newer = find_newer_actions(policies, &workloads, &decisions);
    let mut report = Report { is_brief: ruleset::prints_briefly(policies.newest_ruleset()), ..Report::default() };
    let judged = record_decisions(&mut report, decisions);
    let namespaces = if matches!(detail, Detail::Edits | Detail::All) {
        measure_creation(policies, &workloads, &judged)
    } else {
        Vec::new()
    };
    let mut found = Vec::with_capacity(workloads.len());
    for (workload, judged) in workloads.into_iter().zip(judged) {
        let root = Place::new(workload.name().clone(), Pointer::root());
        found.push(JudgedWorkload { workload, root, judged });
    }
    progress::stage("Locating findings");
    let locations = locate_all(&found);
    let excerpts = collect_excerpts(&found, &locations, detail);
    let mut locations = locations.into_iter();
    let mut edits = collect_edits(&found, detail).into_iter();
    let mut reported = Vec::with_capacity(found.len());
    let mut writes = BTreeMap::new();
    let mut rendered = BTreeSet::new();
    let mut has_idle_purpose = false;
    for JudgedWorkload { workload, judged, .. } in found {
        let spot = locations.next().flatten();
        if workload.is_rendered() {
            rendered.extend(spot.clone());
        }
        let mut labels = workload.labels();
        let purpose = workload.purpose(policies);
        report::attach_purpose(&mut labels, purpose.as_ref());
        let policy = policies.of(&Target::workload(&workload.workload, workload.object()));
        has_idle_purpose |= purpose.is_some() && !ruleset::follows_purposes(policy.ruleset);
        if let Some(given) = policy.writes {
            writes.insert(workload.workload.object.clone(), given);
        }
        let mut findings = Vec::with_capacity(judged.len());
        for judged in judged {
            let found = with_locations(judged, &mut locations);
            findings.push(report::LocatedFinding { edits: edits.next().unwrap_or_default(), ..found });
        }
        let workload = model_among_others(workload);
        reported.push(ReportedWorkload { workload, labels, spot, findings });
    }
    if has_idle_purpose {
        note_older_ruleset();
    }
    Report { objects, workloads: reported, namespaces, writes, excerpts, rendered, newer, ..report }
}

/// Notes in the report what each finding assumes and how it counts for the exit code, and returns the findings of each workload.
fn record_decisions(report: &mut Report, decisions: Vec<Vec<Decision>>) -> Vec<Vec<Judged>> {
    let mut counted = BTreeSet::new();
    let mut all = Vec::with_capacity(decisions.len());
    for of_workload in decisions {
        let mut findings = Vec::with_capacity(of_workload.len());
        for Decision { judged, weight, assumed, rewordings } in of_workload {
            report.brief_sentences.extend(rewordings.into_iter().map(|rewording| (rewording.usual, rewording.brief)));
            if let Some(assumed) = assumed {
                report.assumed.insert(judged.finding.message.clone(), assumed);
            }
            let fingerprint = judged.finding.fingerprint();
            if let Some(action) = weight.counted_action {
                report.gate_actions.insert(fingerprint.clone(), action);
            }
            if let Some(ruleset) = weight.ruleset_to_count {
                report.advisory.insert(fingerprint, ruleset);
            } else {
                counted.insert(fingerprint);
            }
            findings.push(judged);
        }
        all.push(findings);
    }
    // Two environments may share a fingerprint.
    report.advisory.retain(|fingerprint, _| !counted.contains(fingerprint));
    all
}

/// Locates each workload, followed by the places of its findings.
fn locate_all(found: &[JudgedWorkload]) -> Vec<Option<Location>> {
    let mut wanted: Vec<(&ManifestWorkload, &Place)> = Vec::new();
    let mut whole_objects = Vec::new();
    for JudgedWorkload { workload, root, judged } in found {
        wanted.push((workload, root));
        for place in judged.iter().flat_map(|judged| places(&judged.finding)) {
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
pub(super) fn model_among_others(workload: ManifestWorkload) -> Box<Workload> {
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
pub(crate) fn report_server(server: Workload, policies: &Policies) -> ReportedWorkload {
    let judged = engine::judge(policies, &server, &Value::Null, &Snapshot::new());
    let findings = judged.into_iter().map(|judged| with_locations(judged, &mut std::iter::empty())).collect();
    ReportedWorkload { workload: Box::new(server), labels: BTreeMap::new(), spot: None, findings }
}

/// What the fixes of all findings write in files, in their order.
fn collect_edits(found: &[JudgedWorkload], detail: Detail) -> Vec<Vec<TextEdit>> {
    if matches!(detail, Detail::Places | Detail::Excerpts) {
        return Vec::new();
    }
    let judged = found.iter().flat_map(|found| found.judged.iter().map(move |judged| (&found.workload, judged)));
    find_edits(&judged.collect::<Vec<_>>())
}

/// Reads the source lines of all findings. `locations` has each workload's own, then those of its findings.
fn collect_excerpts(found: &[JudgedWorkload], locations: &[Option<Location>], detail: Detail) -> Excerpts {
    if matches!(detail, Detail::Places | Detail::Edits) {
        return Excerpts::new();
    }
    let mut reader = ExcerptReader::default();
    let mut locations = locations.iter();
    for JudgedWorkload { workload, judged, .. } in found {
        locations.next();
        for Judged { finding, .. } in judged {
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
pub(crate) fn places(finding: &Finding) -> impl Iterator<Item = &Place> {
    std::iter::once(&finding.at).chain(finding.related.iter().map(|related| &related.place))
}

/// A finding with the locations of its places, which are the next of all.
pub(crate) fn with_locations(
    judged: Judged,
    locations: &mut impl Iterator<Item = Option<Location>>,
) -> report::LocatedFinding {
    let spot = locations.next().flatten();
    let mut related = Vec::new();
    for _ in &judged.finding.related {
        related.push(locations.next().flatten());
    }
    report::LocatedFinding { judged, spot, related, edits: Vec::new(), refused: None, restarts: false }
}
