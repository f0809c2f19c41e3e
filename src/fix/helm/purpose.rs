//! Edits that are right for one purpose only: its annotation, and its eviction policy.

use serde_json::Value;

use super::attempt::{Attempt, Sources};
use super::drafts::Drafts;
use super::state::RenderedFix;
use super::tree::{below, find, list_nodes};
use super::unwritable::Unwritable;
use crate::kubernetes::{Pointer, field};
use crate::purpose::{PURPOSE, PurposeSource};

/// The usual keys for the annotations of a workload.
const WORKLOAD_KEYS: [&str; 4] =
    ["annotations", "workloadAnnotations", "statefulsetAnnotations", "deploymentAnnotations"];

impl Sources<'_> {
    /// Returns true if a fix follows a purpose that other releases of the chart need not have.
    pub(super) fn is_for_this_release_only(&self, step: &RenderedFix, drafts: &Drafts) -> bool {
        let has_own_values = || self.values.given(drafts).as_object().is_some_and(|given| !given.is_empty());
        match step.applied.fixable.purpose_source {
            Some(PurposeSource::Release) => true,
            Some(PurposeSource::Settings | PurposeSource::Policy) => has_own_values(),
            Some(PurposeSource::Annotation) => {
                let template = step.template.as_deref().and_then(|path| self.open(path));
                let literal = format!("{PURPOSE}: cache");
                has_own_values() && !template.is_some_and(|template| drafts.text(&template).contains(&literal))
            }
            Some(PurposeSource::Labels | PurposeSource::Client) | None => false,
        }
    }

    /// Lists the values that may annotate the workload, and then those that annotate its Pods.
    pub(super) fn list_annotations(
        &self,
        step: &RenderedFix,
        start: &Attempt,
        merged: &Value,
        purpose: &str,
    ) -> Vec<Attempt> {
        let mut on_workload = Vec::new();
        let mut on_pods = Vec::new();
        let controller = field(&step.old, "/metadata/labels", "app.kubernetes.io/controller")
            .or_else(|| field(&step.old, "/metadata/labels", "app.kubernetes.io/component"));
        let nodes = list_nodes(merged, &step.prefix);
        if let Some(controller) = controller {
            let ending = format!("/controllers/{controller}");
            on_workload.extend(
                nodes.iter().filter(|(at, _)| at.as_str().ends_with(&ending)).map(|(at, _)| at.key("annotations")),
            );
        }
        let is_value = |at: &Pointer| find(merged, at).is_some();
        for section in list_sections(step) {
            on_workload.extend(WORKLOAD_KEYS.iter().map(|key| section.key(key)).filter(is_value));
            on_pods.push(section.key("podAnnotations"));
        }
        on_pods.sort_by_key(|at| !is_value(at));
        let mut attempts = Vec::new();
        for (places, is_allowed) in
            [(on_workload, true), (on_pods, self.selection.allows_unsafe || self.selection.is_new())]
        {
            for place in places {
                let mut placed = Vec::new();
                self.add_values(&mut placed, start, merged, &[(place.key(PURPOSE), purpose.into())], None);
                // The last placement is the one that the fewest other releases read.
                let Some(mut attempt) = placed.into_iter().max_by_key(|attempt| attempt.obstacle.is_none()) else {
                    continue;
                };
                if !is_allowed {
                    attempt.obstacle = Some(Unwritable::RestartsPods);
                }
                attempts.push(attempt);
            }
        }
        attempts
    }
}

/// Returns the purpose that a fix writes as the annotation.
pub(super) fn annotated_purpose(step: &RenderedFix) -> Option<&str> {
    let before = field(&step.old, "/metadata/annotations", PURPOSE);
    field(&step.new, "/metadata/annotations", PURPOSE).filter(|purpose| before != Some(purpose))
}

/// Lists the parts of the values that may describe the server.
fn list_sections(step: &RenderedFix) -> Vec<Pointer> {
    match step.container.as_ref().and_then(|container| container.section) {
        Some(section) => Vec::from_iter(below(&step.prefix, section.pod_annotations_key().split('.')).parent()),
        None => vec![step.prefix.key("redis"), step.prefix.key("valkey"), step.prefix.clone()],
    }
}
