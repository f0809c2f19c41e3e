//! Handles the edits that depend on a server's purpose (cache, queue or store): its annotation and its eviction policy.

use serde_json::Value;

use super::attempt::{Attempt, Sources};
use super::drafts::Drafts;
use super::state::RenderedFix;
use super::tree::{below, find, list_nodes};
use super::unwritable::Unwritable;
use crate::kubernetes::{Pointer, string_in_map};
use crate::purpose::{PURPOSE, PurposeSource};

/// The usual keys for the annotations of a workload.
const WORKLOAD_KEYS: [&str; 4] =
    ["annotations", "workloadAnnotations", "statefulsetAnnotations", "deploymentAnnotations"];

impl Sources<'_> {
    /// Returns true if a fix depends on a purpose, such as `cache`, that other releases of the chart may not share.
    pub(super) fn is_for_this_release_only(&self, fix: &RenderedFix, drafts: &Drafts) -> bool {
        let has_own_values = || self.values.given(drafts).as_object().is_some_and(|given| !given.is_empty());
        match fix.applied.fixable.purpose_source {
            Some(PurposeSource::Release) => true,
            Some(PurposeSource::Settings | PurposeSource::Policy) => has_own_values(),
            Some(PurposeSource::Annotation) => {
                let template = fix.template.as_deref().and_then(|path| self.open(path));
                let literal = format!("{PURPOSE}: cache");
                has_own_values() && !template.is_some_and(|template| drafts.text(&template).contains(&literal))
            }
            Some(PurposeSource::Labels | PurposeSource::Client) | None => false,
        }
    }

    /// Lists the attempts that set the purpose annotation through the values: first on the workload, and then on its
    /// Pods.
    pub(super) fn list_annotations(
        &self,
        fix: &RenderedFix,
        base_attempt: &Attempt,
        merged_values: &Value,
        purpose: &str,
    ) -> Vec<Attempt> {
        let mut on_workload = Vec::new();
        let mut on_pods = Vec::new();
        let controller = string_in_map(&fix.old, "/metadata/labels", "app.kubernetes.io/controller")
            .or_else(|| string_in_map(&fix.old, "/metadata/labels", "app.kubernetes.io/component"));
        let nodes = list_nodes(merged_values, &fix.prefix);
        if let Some(controller) = controller {
            let ending = format!("/controllers/{controller}");
            on_workload.extend(
                nodes.iter().filter(|(at, _)| at.as_str().ends_with(&ending)).map(|(at, _)| at.key("annotations")),
            );
        }
        let is_value = |at: &Pointer| find(merged_values, at).is_some();
        for section in list_sections(fix) {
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
                self.add_values(
                    &mut placed,
                    base_attempt,
                    merged_values,
                    &[(place.key(PURPOSE), purpose.into())],
                    None,
                );
                // Prefer the last unblocked attempt, because the fewest other releases read the file that it edits.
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

/// Returns the new value of the purpose annotation; `None` if the fix does not change that annotation.
pub(super) fn annotated_purpose(fix: &RenderedFix) -> Option<&str> {
    let before = string_in_map(&fix.old, "/metadata/annotations", PURPOSE);
    string_in_map(&fix.new, "/metadata/annotations", PURPOSE).filter(|purpose| before != Some(purpose))
}

/// Lists the sections of the Helm values that may configure the server.
fn list_sections(fix: &RenderedFix) -> Vec<Pointer> {
    match fix.container.as_ref().and_then(|container| container.section) {
        Some(section) => Vec::from_iter(below(&fix.prefix, section.pod_annotations_key().split('.')).parent()),
        None => vec![fix.prefix.key("redis"), fix.prefix.key("valkey"), fix.prefix.clone()],
    }
}
