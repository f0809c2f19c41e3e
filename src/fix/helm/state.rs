//! The rendered manifests of one Helm release, with the fixes that they need.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use serde_json::Value;

use super::tree::{append_keys_to_pointer, find_non_null_value, list_values_breadth_first};
use super::unwritable::UnwritableReason;
use super::values::format_dotted_key;
use crate::fix::finding_id::FindingId;
use crate::fix::plan::{AppliedFileFix, ObjectChangeByFix, PlannedFixes};
use crate::fix::proof::{Rendering, RenderingVerifier};
use crate::fix::round::list_referenced_config_maps;
use crate::fix::selection::FixSelection;
use crate::kubernetes::Pointer;
use crate::manifests::{DocumentId, ManifestDocument, ManifestSet, ManifestWorkload, list_subcharts_in_template_path};
use crate::patch::stages::stage_of_finding;
use crate::policy::Policies;
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::rules::{self, Applicability, Edit, Stage};
use crate::workload::{ChartRelease, ChartSection, Role, Topology};

/// The rendered Redis container that a fix applies to.
#[derive(Clone)]
pub(super) struct RenderedContainer {
    pub(super) name: String,
    pub(super) at: Pointer,
    pub(super) release: Option<ChartRelease>,
    /// The container's values keys in Plimsoll's table of known charts.
    pub(super) section: Option<&'static ChartSection>,
    pub(super) topology: Topology,
    pub(super) lacks_maxmemory: bool,
    /// True if the release was rendered with a substitute chart of another version or publisher.
    pub(super) has_stand_in: bool,
    /// The key under which the values of the container's chart stand.
    pub(super) subchart_prefix: Pointer,
}

impl RenderedContainer {
    /// Returns the reason not to set a directive that the user has written under a key which the chart ignores.
    pub(super) fn find_ignored_directive(&self, merged_values: &Value, name: &str) -> Option<UnwritableReason> {
        if name == MAXMEMORY && !self.lacks_maxmemory {
            return None;
        }
        let values = find_non_null_value(merged_values, &self.subchart_prefix)?;
        let ignored = self.release?.find_ignored_key_setting_directive(values, name)?;
        let [ignored, home] = [ignored, self.section?.directives?.values_key_for_directive(name)]
            .map(|key| format_dotted_key(&append_keys_to_pointer(&self.subchart_prefix, key.split('.'))));
        Some(UnwritableReason::IgnoredDirectives(ignored, home))
    }
}

/// The `resources` of a server in a rendered object.
pub(super) struct ServerResources {
    pub(super) template: Option<String>,
    pub(super) object: Arc<Value>,
    pub(super) at: Pointer,
}

/// One fix, as a change of a rendered object.
pub(super) struct RenderedFix {
    pub(super) id: FindingId,
    pub(super) applied: AppliedFileFix,
    pub(super) old: Arc<Value>,
    pub(super) new: Arc<Value>,
    pub(super) container: Option<RenderedContainer>,
    /// The `resources` of the servers that the change affects.
    pub(super) resources: Vec<ServerResources>,
    /// The name of the release's chart.
    pub(super) chart: String,
    /// The path of the object's template in the release's chart; `None` if the object comes from a subchart.
    pub(super) template: Option<String>,
    /// The path in the values of the subchart that renders the object; the root for the main chart.
    pub(super) subchart_prefix: Pointer,
    /// The top-level keys of the values that seem meant for a Redis server, but affect none.
    pub(super) unread_keys: Vec<&'static str>,
}

impl RenderedFix {
    pub(super) fn sets_maxmemory(&self) -> bool {
        matches!(self.edits(), [Edit::Directive { name, .. }] if name == MAXMEMORY)
    }

    pub(super) fn edits(&self) -> &[Edit] {
        &self.applied.chosen.edits
    }

    pub(super) fn stage(&self) -> Option<Stage> {
        stage_of_finding(&self.applied.fixable.finding)
    }
}

#[derive(Clone)]
pub(super) struct RenderedRelease {
    pub(super) proof: RenderingVerifier,
    /// The planned fixes, in order. A later fix may depend on an earlier fix.
    pub(super) fixes: Vec<Rc<RenderedFix>>,
    /// The values of a known chart that `--suggested` would set.
    pub(super) suggestions: Vec<AppliedFileFix>,
    /// True if the release's chart is in Plimsoll's table of public charts. A copy in the repository is then vendored.
    pub(super) is_public_chart: bool,
    /// The containers, by their workload and their name.
    pub(super) containers: Rc<BTreeMap<(DocumentId, String), RenderedContainer>>,
    /// The sum of the memory requests, in bytes.
    pub(super) requested_memory_bytes: u64,
}

impl RenderedRelease {
    /// Tolerates the findings in `after` about a request below a newly added limit. Only the limit is written into a
    /// chart's defaults, and the request is raised later.
    pub(super) fn tolerate_requests_below_new_limits(&mut self, after: &Self) {
        for request in after.fixes.iter().filter(|fix| fix.stage() == Some(Stage::Request)) {
            if self.fixes.iter().any(|fix| fix.stage() == Some(Stage::Limit) && fix.id.workload == request.id.workload)
            {
                self.proof.allow_new_finding(&request.id);
            }
        }
    }

    /// Lists the release's planned fixes, and then its suggestions for the chart's values.
    pub(super) fn list_planned_fixes_and_suggestions(&self) -> impl Iterator<Item = &AppliedFileFix> {
        self.fixes.iter().map(|fix| &fix.applied).chain(&self.suggestions)
    }

    /// Plans the fixes for a rendered release. `set` is unchanged when this returns. `earlier` is the plan from before the
    /// last edit.
    pub(super) fn plan_fixes_for_rendering(
        set: &mut ManifestSet,
        policies: &Policies,
        selection: &FixSelection,
        earlier: Option<&Self>,
    ) -> Self {
        let before = Rendering::from_manifests(set, policies);
        let (containers, is_public_chart) = index_containers_and_detect_public_chart(set, policies);
        let planned_earlier = earlier.iter().flat_map(|release| &release.fixes).map(|fix| fix.id.clone()).collect();
        let mut plan = PlannedFixes { planned_earlier, ..PlannedFixes::default() };
        plan.apply_harmless_fixes(set, policies, selection);
        let intended = if plan.applied.is_empty() { before.clone() } else { Rendering::from_manifests(set, policies) };
        let unread_keys = set.list_redis_values_keys_ignored_by_chart();
        let mut steps = Vec::new();
        let workloads =
            if plan.changes.is_empty() { Vec::new() } else { set.redis_workloads_with_image_aliases(Some(policies)) };
        for change in &plan.changes {
            let Some(applied) = plan.applied.get(&change.key) else { continue };
            let source =
                set.document(change.document).and_then(ManifestDocument::find_helm_template_path).unwrap_or_default();
            let subcharts = list_subcharts_in_template_path(&source);
            let name = applied.fixable.finding.container.clone().unwrap_or_default();
            let container = containers.get(&(applied.owner, name)).cloned();
            steps.push(Rc::new(RenderedFix {
                id: FindingId::from_finding(&applied.fixable.finding),
                applied: applied.clone(),
                old: Arc::clone(&change.old),
                new: Arc::clone(&change.new),
                resources: list_resources_affected_by_change(set, &workloads, change, container.as_ref()),
                container,
                chart: source.split('/').next().unwrap_or_default().to_owned(),
                template: find_template_path_in_main_chart(set, change.document),
                unread_keys: unread_keys.clone(),
                subchart_prefix: append_keys_to_pointer(&Pointer::root(), subcharts),
            }));
        }
        let proof = RenderingVerifier::new(before, intended, plan.applied.values());
        drop(workloads);
        plan.revert_all_fixes(set);
        let mut suggested = plan.helm_value_suggestions;
        suggested.retain(|suggestion| !should_skip_sizing_suggestion(suggestion, &containers));
        Self {
            proof,
            fixes: steps,
            suggestions: suggested,
            is_public_chart,
            containers: Rc::new(containers),
            requested_memory_bytes: plan.original_request_bytes,
        }
    }
}

/// Returns the path of an object's template in the release's chart; `None` if the object comes from a subchart.
fn find_template_path_in_main_chart(set: &ManifestSet, document: DocumentId) -> Option<String> {
    let source = set
        .document(document)?
        .find_helm_template_path()
        .filter(|source| list_subcharts_in_template_path(source).is_empty())?;
    Some(source.split_once('/')?.1.to_owned())
}

/// Lists the `resources` that a change affects: those of the fix's container, of an operator's custom resource, or of
/// all servers that read the changed ConfigMap.
fn list_resources_affected_by_change(
    set: &ManifestSet,
    workloads: &[ManifestWorkload],
    change: &ObjectChangeByFix,
    container: Option<&RenderedContainer>,
) -> Vec<ServerResources> {
    let mut resources = Vec::new();
    for workload in workloads {
        let Some(id) = set.find_document_id_for_workload(workload, workload.name()) else { continue };
        let is_changed = id == change.document;
        if !is_changed
            && !list_referenced_config_maps(workload)
                .any(|name| set.find_document_id_for_workload(workload, name) == Some(change.document))
        {
            continue;
        }
        let object = workload.written_object();
        let places: Vec<Pointer> = match container {
            Some(container) if is_changed => vec![container.at.key("resources")],
            Some(_) => workload.workload.servers().map(|server| server.at.key("resources")).collect(),
            None => {
                let nodes = list_values_breadth_first(object, &Pointer::new("/spec")).into_iter();
                let limited = nodes.filter(|(_, node)| node.pointer("/limits/memory").is_some()).map(|(at, _)| at);
                limited.filter(|at| !at.as_str().to_ascii_lowercase().contains("exporter")).collect()
            }
        };
        for at in places {
            resources.push(ServerResources {
                template: find_template_path_in_main_chart(set, id),
                object: Arc::clone(object),
                at,
            });
        }
    }
    resources
}

/// Returns the Redis containers by workload and name, and true if the release's main chart is a known public chart.
fn index_containers_and_detect_public_chart(
    set: &ManifestSet,
    policies: &Policies,
) -> (BTreeMap<(DocumentId, String), RenderedContainer>, bool) {
    let (mut containers, mut is_public_chart) = (BTreeMap::new(), false);
    for workload in
        set.redis_workloads_with_image_aliases(Some(policies)).iter().filter(|workload| workload.component().is_none())
    {
        let Some(id) = set.find_document_id_for_workload(workload, workload.name()) else { continue };
        let model = &workload.workload;
        let template = set.document(id).and_then(ManifestDocument::find_helm_template_path).unwrap_or_default();
        let subchart = list_subcharts_in_template_path(&template).pop();
        let release = model.servers().next().and_then(|server| {
            let (object, name) = (workload.object(), &server.name);
            ChartRelease::recognise_from_workload(object, name)
                .or_else(|| ChartRelease::recognise_from_workload_of_aliased_subchart(object, name, subchart?))
        });
        is_public_chart |= release.is_some() && subchart.is_none();
        for container in model.redis_containers() {
            let section = release
                .and_then(|release| release.values_section_of_server_or_sentinel(container.role == Role::Sentinel));
            let (name, at) = (container.name.clone(), container.at.clone());
            let lacks_maxmemory = container.config.as_ref().is_some_and(|config| config.maxmemory.is_unset());
            let (has_stand_in, topology) = (workload.is_rendered_with_substitute_chart(), model.topology);
            let subchart_prefix = append_keys_to_pointer(&Pointer::root(), list_subcharts_in_template_path(&template));
            let container = RenderedContainer {
                name,
                at,
                release,
                section,
                topology,
                lacks_maxmemory,
                has_stand_in,
                subchart_prefix,
            };
            containers.insert((id, container.name.clone()), container);
        }
    }
    (containers, is_public_chart)
}

/// Returns true for a suggestion about memory sizes that the automatic fixes handle instead. They write a new limit
/// together with its maxmemory, and check which sizes of a substitute chart are reliable.
fn should_skip_sizing_suggestion(
    suggested: &AppliedFileFix,
    containers: &BTreeMap<(DocumentId, String), RenderedContainer>,
) -> bool {
    let finding = &suggested.fixable.finding;
    let is_safe = finding.fix.as_ref().is_some_and(|fix| fix.applicability == Applicability::Safe);
    let has_stand_in = containers.iter().any(|((id, _), container)| *id == suggested.owner && container.has_stand_in);
    let is_sized = rules::entry(&finding.rule).is_some_and(|entry| entry.info.follows_resources);
    is_sized && (has_stand_in || (is_safe && stage_of_finding(finding) != Some(Stage::Request)))
}
