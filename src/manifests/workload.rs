//! A workload among its manifests.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;
use std::sync::Arc;

use serde_json::Value;

use super::assumption::Assumption;
use super::document::Document;
use super::labels::find_missing_labels;
use super::locate::{locate_places, locate_values};
use super::nearest::NearestFirst;
use super::parallel::map_in_parallel;
use super::purposes::gather_evidence;
use super::resource::{Part, has_resource, read_parts};
use super::set::{DocumentId, ManifestSet};
use super::subchart::RenderedChart;
use crate::engine::{
    self, DetailedFinding, FixTrust, FixableFinding, IGNORE, IGNORE_REASON, Judged, OwnerRelation, Provenance,
    ResourceComponent, with_operator_settings_unknown,
};
use crate::kubernetes::{Inventory, Lookup, ObjectRef, Place, Pointer};
use crate::operators::{Component, Note};
use crate::policy::{Ignored, Policies, labels_of};
use crate::purpose::KnownPurpose;
use crate::workload::{Peer, Surroundings, Workload, find_ties};
use crate::yaml::{Diagnostic, Location};

/// A Redis workload among its manifests, or one that an operator makes of a resource among them.
pub(crate) struct ManifestWorkload<'a> {
    /// Boxed, since thousands of these are moved from list to list.
    pub(crate) workload: Box<Workload>,
    pub(crate) standing: OwnerRelation,
    document: &'a Document,
    inventory: NearestFirst<'a>,
    /// `None` unless the document is an operator's resource.
    part: Option<Box<Part<'a>>>,
}

impl ManifestSet {
    /// The Redis workloads, in the order of the files. Children of a workload that is given too are left to it.
    pub(crate) fn workloads(&self) -> Vec<ManifestWorkload<'_>> {
        self.workloads_under(None)
    }

    /// The same, with the `images` of these policies.
    pub(crate) fn workloads_under(&self, policies: Option<&Policies>) -> Vec<ManifestWorkload<'_>> {
        self.read_workloads(&self.candidates().collect::<Vec<_>>(), policies)
    }

    pub(super) fn read_workloads<'a>(
        &'a self,
        candidates: &[&'a Document],
        policies: Option<&Policies>,
    ) -> Vec<ManifestWorkload<'a>> {
        let read = map_in_parallel(candidates, |document| ManifestWorkload::read(self, document, policies));
        let mut workloads: Vec<ManifestWorkload> = read.into_iter().flatten().collect();
        join_sentinels(&mut workloads);
        workloads
    }

    /// Finds the document that a workload of this set means by a name.
    pub(crate) fn find_id(&self, workload: &ManifestWorkload, name: &ObjectRef) -> Option<DocumentId> {
        self.id_of(workload.inventory.find(name)?)
    }
}

/// Tells workloads what the Sentinels of others are to them.
fn join_sentinels(workloads: &mut [ManifestWorkload]) {
    let peers: Vec<Peer> = workloads.iter().map(|workload| workload.workload.peer()).collect();
    let ties = find_ties(
        &peers,
        |server, sentinels, host| is_watched(peers.get(server), workloads.get(server), workloads.get(sentinels), host),
        |one, other| sees_workload(workloads, one, other),
    );
    for (workload, ties) in workloads.iter_mut().zip(ties) {
        workload.workload.tie(&ties);
    }
}

/// Whether `host`, which `sentinels` watch, is `server`. False if any of them is missing.
fn is_watched<'a>(
    peer: Option<&Peer>,
    server: Option<&ManifestWorkload<'a>>,
    sentinels: Option<&ManifestWorkload<'a>>,
    host: &str,
) -> bool {
    let (Some(peer), Some(server), Some(sentinels)) = (peer, server, sentinels) else { return false };
    server.is_watched_by(peer, sentinels, host)
}

/// Whether the workload at index `one` sees the workload at index `other`.
fn sees_workload(workloads: &[ManifestWorkload], one: usize, other: usize) -> bool {
    workloads.get(one).zip(workloads.get(other)).is_some_and(|(one, other)| one.sees(other))
}

/// Judges workloads, each as [`ManifestWorkload::judge`] does.
pub(crate) fn judge_workloads(policies: &Policies, workloads: &[ManifestWorkload]) -> Vec<Vec<DetailedFinding>> {
    let mut judged = map_in_parallel(workloads, |workload| workload.decide(policies));
    let mut start = 0;
    for of_document in workloads.chunk_by(|one, other| std::ptr::eq(one.document, other.document)) {
        let components = of_document.iter().filter(|one| one.component().is_some_and(|it| !it.is_twin)).count();
        engine::deduplicate_unused_ignore_findings(judged.get_mut(start..start + components).unwrap_or_default());
        start += of_document.len();
    }
    judged
}

impl<'a> ManifestWorkload<'a> {
    /// Reads the workload of a document, or the components of a resource.
    fn read(set: &'a ManifestSet, document: &'a Document, policies: Option<&Policies>) -> Vec<Self> {
        let (object, inventory) = (document.value(), NearestFirst::new(set, document));
        let aliases = policies.and_then(Policies::image_aliases);
        let surroundings = Surroundings::from(&inventory as &dyn Inventory).with_aliases(aliases);
        let new = |workload, part| Self {
            workload: Box::new(workload),
            standing: OwnerRelation::NoOwner,
            document,
            inventory,
            part,
        };
        if let Some(parts) = read_parts(object, inventory, surroundings) {
            return parts.into_iter().map(|(workload, part)| new(workload, Some(Box::new(part)))).collect();
        }
        if has_resource(object, &inventory) {
            return Vec::new();
        }
        let Some(workload) = surroundings.read_workload(object) else { return Vec::new() };
        match OwnerRelation::for_workload(&workload, object, &inventory) {
            OwnerRelation::Child => Vec::new(),
            standing => vec![Self { standing, ..new(Arc::unwrap_or_clone(workload), None) }],
        }
    }

    /// Whether a host that Sentinels watch is one of its servers, as these see the manifests.
    fn is_watched_by(&self, peer: &Peer, sentinels: &Self, host: &str) -> bool {
        peer.answers_to(self.object(), host, &sentinels.document.name.namespace, sentinels.inventory())
            && sentinels.sees(self)
    }

    /// Whether another workload is the one that it means by that name: the same name in another folder is another stage's.
    fn sees(&self, other: &Self) -> bool {
        self.inventory.find(&other.document.name).is_some_and(|nearest| std::ptr::eq(nearest, other.document))
    }

    /// The object that the model was read from: as it is written, or as an operator would make it.
    pub(crate) fn object(&self) -> &Arc<Value> {
        self.component().map_or_else(|| self.resource(), |component| &component.object)
    }

    /// The object as it is written: the workload, or the operator's resource.
    pub(crate) fn resource(&self) -> &Arc<Value> {
        self.document.value()
    }

    /// The name of the object as it is written.
    pub(crate) fn name(&self) -> &ObjectRef {
        self.component().map_or(&self.workload.object, |component| &component.resource)
    }

    /// The part of an operator's resource that it is; `None` if the workload is written out.
    pub(crate) fn component(&self) -> Option<&Component> {
        self.part.as_ref().map(|part| &part.component)
    }

    /// Returns the name that an operator gives it; `None` if the workload is written out.
    pub(crate) fn made_name(&self) -> Option<String> {
        self.part.as_ref().map(|_| self.workload.object.name.clone())
    }

    /// True for a written workload, and for one component of each resource.
    pub(crate) fn is_first(&self) -> bool {
        self.part.as_ref().is_none_or(|part| part.is_first)
    }

    /// False if the operator refuses to make it.
    pub(crate) fn is_made(&self) -> bool {
        self.part.as_ref().is_none_or(|part| part.is_served)
    }

    /// The fields of its resource that the operator does not follow; empty unless it [is first](Self::is_first).
    pub(crate) fn notes(&self) -> &[Note] {
        self.part.as_ref().map_or(&[], |part| &part.component.notes)
    }

    /// Translates a place in [`Self::object`] to where it is written.
    pub(crate) fn written_at(&self, place: Place) -> Place {
        self.component().map(|component| component.locate(&place)).unwrap_or(place)
    }

    /// The model as users see it: a component under its resource's name, a child without what only its resource tells.
    pub(crate) fn model_to_show(&self) -> Cow<'_, Workload> {
        let mut workload = with_operator_settings_unknown(&self.workload, self.object());
        if let Some(component) = self.component() {
            component.present(workload.to_mut());
        }
        workload
    }

    /// The same as [`Self::model_to_show`], without a copy where nothing differs.
    pub(crate) fn into_model_to_show(self) -> Box<Workload> {
        match self.model_to_show() {
            Cow::Owned(workload) => Box::new(workload),
            Cow::Borrowed(_) => self.workload,
        }
    }

    /// Returns true if it comes from a chart or an overlay that was rendered.
    pub(crate) fn is_rendered(&self) -> bool {
        self.inventory.set().origin().is_some()
    }

    /// The text of the file that a place is in; `None` unless it is kept in memory as it was written.
    pub(crate) fn held_text(&self, place: &Place) -> Option<&'a str> {
        if self.is_rendered() {
            return None;
        }
        self.inventory.find(&place.object)?.source.held_text()
    }

    /// Returns its file, or that of the overlay, chart or release that makes it.
    pub(crate) fn file(&self) -> &str {
        &self.document.file
    }

    /// Lists the workload, the objects that it names, and the Services in its namespace that select it.
    pub(super) fn list_documents(&self) -> Vec<&Document> {
        let mut documents = vec![self.document];
        for reference in &self.workload.references {
            if let Lookup::Object(name) = reference {
                documents.extend(self.inventory.find(name));
            }
        }
        let labels = self.workload.template.join("metadata/labels");
        for service in self.inventory.set().services_in(&self.document.name.namespace) {
            let selector = service.value().pointer("/spec/selector").and_then(Value::as_object);
            let mut pairs = selector.into_iter().flatten();
            let selects = pairs.all(|(key, value)| labels.key(key).find(self.object()) == Some(value));
            if selects && selector.is_some() {
                documents.push(service);
            }
        }
        documents
    }

    /// Lists the files of those.
    pub(crate) fn files(&self) -> Vec<&str> {
        self.list_documents().into_iter().map(|document| &*document.file).collect()
    }

    pub(super) fn find_document(&self, name: &ObjectRef) -> Option<&'a Document> {
        self.inventory.find(name)
    }

    /// Finds the manifest that gives a Secret its values.
    pub(crate) fn find_secret_source(&self, name: &str) -> Option<&'a Value> {
        Some(self.inventory.find_secret_source(name)?.value())
    }

    /// The labels of the object.
    pub(crate) fn labels(&self) -> BTreeMap<String, String> {
        labels_of(self.object())
    }

    /// The other manifests, as it sees them.
    pub(crate) fn inventory(&self) -> &dyn Inventory {
        match &self.part {
            Some(part) => &part.inventory,
            None => &self.inventory,
        }
    }

    /// The other manifests alone, without the objects that an operator would make.
    pub(crate) fn manifests(&self) -> &dyn Inventory {
        &self.inventory
    }

    /// Everything found on it, with what is ignored marked as suppressed.
    pub(crate) fn judge(&self, policies: &Policies) -> Vec<Judged> {
        self.decide(policies).into_iter().map(|decision| decision.judged).collect()
    }

    pub(crate) fn decide(&self, policies: &Policies) -> Vec<DetailedFinding> {
        self.decide_with(policies, |policies, part| engine::judge_component(policies, part, &self.inventory))
    }

    /// Calls a judge of the engine with all that the repository says of this workload.
    pub(crate) fn decide_with(
        &self,
        policies: &Policies,
        judge: impl FnOnce(&Policies, ResourceComponent) -> Vec<DetailedFinding>,
    ) -> Vec<DetailedFinding> {
        let policies = &*self.add_evidence(policies);
        let ignored = self.list_ignored(policies);
        let chart = self.find_chart();
        let rendering = self.inventory.set().describe_rendering(self.document);
        let part = ResourceComponent {
            resource: self.resource(),
            component: self.component(),
            workload: &self.workload,
            owner_relation: self.standing,
            provenance: Provenance { rendering: Some(&rendering), ..self.provenance(&ignored, &chart) },
        };
        let mut decisions = judge(policies, part);
        for DetailedFinding { judged, .. } in &mut decisions {
            if judged.suppressed_by.is_none() {
                let ignored = self.find_ignored_at(policies, &judged.finding.rule, &judged.finding.at);
                judged.suppressed_by = ignored.map(|ignored| ignored.by.clone());
            }
        }
        decisions
    }

    pub(super) fn document(&self) -> &'a Document {
        self.document
    }

    pub(crate) fn set(&self) -> &'a ManifestSet {
        self.inventory.set()
    }

    /// Returns the file of its overlay, release or chart, or else its own.
    pub(crate) fn anchor_file(&self) -> &str {
        self.set().anchor_file().unwrap_or(&self.document.file)
    }

    /// Returns the words `assuming …`, if its rendering may differ from the cluster's.
    pub(crate) fn assuming(&self) -> Option<String> {
        Assumption::join(self.set().assumptions.iter().filter(|one| one.holds_for(self.document)))
    }

    /// Returns true if it was rendered with another chart than the one that is deployed.
    pub(crate) fn has_stand_in(&self) -> bool {
        !self.list_stand_ins_in(self.set()).is_empty()
    }

    /// Lists the assumptions by which a rendering, such as one of another state, has a stand-in in the place of its chart.
    pub(crate) fn list_stand_ins_in<'s>(&self, set: &'s ManifestSet) -> Vec<&'s str> {
        let stand_ins = set.assumptions.iter().filter(|one| one.is_stand_in && one.holds_for(self.document));
        stand_ins.map(|one| one.text.as_str()).collect()
    }

    fn find_chart(&self) -> RenderedChart {
        let Some(origin) = self.set().origin() else { return RenderedChart::default() };
        let chart = self.document.find_chart(origin.of(self.document).merge_values(), self.set().list_unread_keys());
        RenderedChart { assuming: self.assuming(), ..chart }
    }

    fn provenance<'b>(&'b self, ignored: &'b [&'b Ignored], chart: &'b RenderedChart) -> Provenance<'b> {
        Provenance {
            needed_version: if self.document.is_served { None } else { Some(&self.document.name.api_version) },
            assuming: chart.assuming.as_deref(),
            ignored,
            parent_chart: chart.parent.as_ref(),
            values: chart.values.as_ref(),
            unread_keys: &chart.unread_keys,
            rendering: None,
            minimum_ruleset: self.inventory.set().since,
        }
    }

    pub(crate) fn purpose(&self, policies: &Policies) -> Option<KnownPurpose> {
        engine::find_purpose_outside_admission(
            &self.add_evidence(policies),
            &self.workload,
            self.object(),
            self.inventory(),
        )
    }

    /// Adds what the repository says of this workload's purpose.
    fn add_evidence<'p>(&self, policies: &'p Policies) -> Cow<'p, Policies> {
        let Some(repository) = &policies.repository else { return Cow::Borrowed(policies) };
        let mut services = Vec::new();
        if !repository.clients.is_empty() {
            services = engine::list_all_service_names(&self.workload, self.object(), self.inventory());
        }
        Cow::Owned(policies.with_evidence(gather_evidence(repository, &self.inventory, self.document, &services)))
    }

    /// Lists the rules that its release or the repository switches off for it.
    fn list_ignored<'b>(&'b self, policies: &'b Policies) -> Vec<&'b Ignored> {
        let origin = self.inventory.set().origin();
        let mut all: Vec<&Ignored> = origin.into_iter().flat_map(|origin| &origin.ignored).collect();
        let file = origin.map_or(&*self.document.file, |origin| &*origin.anchor().file);
        let has_paths = policies.ignored.iter().any(|ignored| !ignored.paths.is_empty());
        let real = if has_paths { fs::canonicalize(file).unwrap_or_default() } else { PathBuf::new() };
        for ignored in policies.ignored.iter() {
            let mut names = origin.into_iter().flat_map(|origin| &origin.other_names).chain([&real]);
            if ignored.paths.is_empty() || names.any(|name| ignored.lists(name)) {
                all.push(ignored);
            }
        }
        all
    }

    /// Finds the setting that switches a rule off in the file in which a place is written.
    fn find_ignored_at<'p>(&self, policies: &'p Policies, rule: &str, place: &Place) -> Option<&'p Ignored> {
        let is_of_rule =
            |ignored: &&Ignored| ignored.matches_findings && engine::ignore_item_matches_rule(&ignored.rule, rule);
        let mut candidates = policies.ignored.iter().filter(is_of_rule).peekable();
        candidates.peek()?;
        let document = self.inventory.find(&place.object)?;
        let file = match self.set().origin() {
            Some(origin) if place.at == Pointer::root() => {
                origin.trace(document, &Place::new(place.object.clone(), place.at.key("kind"))).file
            }
            Some(origin) => origin.trace(document, place).file,
            None => Arc::clone(&document.file),
        };
        let file = fs::canonicalize(&*file).ok()?;
        candidates.find(|ignored| ignored.lists(&file))
    }

    /// Lists the findings with their alternatives down to the trust `least`. The first component of a resource has those of all.
    pub(crate) fn find_fixable(&self, policies: &Policies, least: FixTrust) -> Vec<FixableFinding> {
        if !self.is_first() {
            return Vec::new();
        }
        let policies = &*self.add_evidence(policies);
        let ignored = self.list_ignored(policies);
        let chart = self.find_chart();
        let rendering = (least > FixTrust::Unsafe).then(|| self.set().describe_rendering(self.document));
        let provenance = Provenance { rendering: rendering.as_ref(), ..self.provenance(&ignored, &chart) };
        let mut all = engine::list_fixable_findings(
            policies,
            &self.workload,
            self.resource(),
            &self.inventory,
            &provenance,
            least,
        );
        all.retain(|FixableFinding { finding, .. }| {
            self.find_ignored_at(policies, &finding.rule, &finding.at).is_none()
        });
        for fixable in &mut all {
            fixable.action.take_if(|_| !self.standing.should_report_rule(&fixable.finding.rule));
        }
        all
    }

    /// The words in its annotation that are not rule ids.
    pub(crate) fn unknown_rules(&self) -> impl Iterator<Item = Diagnostic> {
        engine::unknown_words(self.resource()).filter(|_| self.is_first()).map(|word| {
            let message = format!("{}: annotation {IGNORE} names `{word}`, which is not a rule", self.name());
            let help =
                word.contains(' ').then(|| format!("separate rules by commas; a reason goes into {IGNORE_REASON}"));
            Diagnostic { help, ..self.document.diagnostic(message) }
        })
    }
}

/// Says which policies ask for labels of a namespace that is not among the manifests: then another one has judged.
pub(crate) fn find_labels_to_give(policies: &Policies, workloads: &[ManifestWorkload]) -> Vec<Diagnostic> {
    let read_from = workloads.iter().map(|one| (&one.document.file, &*one.workload, &**one.object()));
    find_missing_labels(policies, read_from)
}

/// Where places are in their files; nothing where a place's object is not among the manifests, or all are of a cluster.
pub(crate) fn locate_in_manifests(wanted: &[(&ManifestWorkload, &Place)]) -> Vec<Option<Location>> {
    let mut located = locate(wanted, |known| locate_places(known).into_iter().map(Some).collect());
    for ((workload, place), location) in wanted.iter().zip(&mut located) {
        if let Some(origin) = workload.inventory.set().origin() {
            *location = workload.inventory.find(&place.object).map(|document| origin.trace(document, place));
        }
    }
    located
}

/// Where values are written, each on one line, so that others may be written in their place; nothing for one that is not.
pub(crate) fn locate_values_in_manifests(wanted: &[(&ManifestWorkload, &Place)]) -> Vec<Option<Location>> {
    locate(wanted, locate_values)
}

/// Finds places of documents in their files.
type Locate = fn(&[(&Document, &Place)]) -> Vec<Option<Location>>;

fn locate(wanted: &[(&ManifestWorkload, &Place)], locate: Locate) -> Vec<Option<Location>> {
    let mut documents = Vec::with_capacity(wanted.len());
    for (workload, place) in wanted {
        let is_in_file = !workload.inventory.is_of_cluster() && workload.inventory.set().origin().is_none();
        let document = workload.inventory.find(&place.object).filter(|_| is_in_file);
        documents.push(document.map(|document| (document, *place)));
    }
    let known: Vec<(&Document, &Place)> = documents.iter().flatten().copied().collect();
    let mut located = locate(&known).into_iter();
    documents.iter().map(|document| document.as_ref().and_then(|_| located.next().flatten())).collect()
}
