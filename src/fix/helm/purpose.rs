//! Handles the edits that depend on a server's purpose (cache, queue or store): its annotation and its eviction policy.

use serde_json::Value;

use super::attempt::{HelmEditAttempt, ReleaseSources};
use super::drafts::EditedTexts;
use super::state::RenderedFix;
use super::tree::{append_keys_to_pointer, find_non_null_value, list_values_breadth_first};
use super::unwritable::UnwritableReason;
use crate::kubernetes::{Pointer, string_in_map};
use crate::purpose::{PURPOSE, PurposeSource};

/// The usual keys for the annotations of a workload.
const WORKLOAD_KEYS: [&str; 4] =
    ["annotations", "workloadAnnotations", "statefulsetAnnotations", "deploymentAnnotations"];

impl ReleaseSources<'_> {
    /// Returns true if a fix depends on a purpose, such as `cache`, that other releases of the chart may not share.
    pub(super) fn depends_on_release_specific_purpose(&self, fix: &RenderedFix, drafts: &EditedTexts) -> bool {
        let has_own_values =
            || self.values.merge_without_chart_defaults(drafts).as_object().is_some_and(|given| !given.is_empty());
        match fix.applied.fixable.finding.purpose_source {
            Some(PurposeSource::Release) => true,
            Some(PurposeSource::Settings | PurposeSource::Policy) => has_own_values(),
            Some(PurposeSource::Annotation) => {
                let template = fix.template.as_deref().and_then(|path| self.open_chart_file(path));
                let literal = format!("{PURPOSE}: cache");
                has_own_values() && !template.is_some_and(|template| drafts.current_text(&template).contains(&literal))
            }
            Some(PurposeSource::Labels | PurposeSource::Client) | None => false,
        }
    }

    /// Lists the attempts that set the purpose annotation through the values: first on the workload, and then on its
    /// Pods.
    pub(super) fn list_attempts_to_annotate_purpose(
        &self,
        fix: &RenderedFix,
        base_attempt: &HelmEditAttempt,
        merged_values: &Value,
        purpose: &str,
    ) -> Vec<HelmEditAttempt> {
        let mut on_workload = Vec::new();
        let mut on_pods = Vec::new();
        let controller = string_in_map(&fix.old, "/metadata/labels", "app.kubernetes.io/controller")
            .or_else(|| string_in_map(&fix.old, "/metadata/labels", "app.kubernetes.io/component"));
        let nodes = list_values_breadth_first(merged_values, &fix.subchart_prefix);
        if let Some(controller) = controller {
            let ending = format!("/controllers/{controller}");
            on_workload.extend(
                nodes.iter().filter(|(at, _)| at.as_str().ends_with(&ending)).map(|(at, _)| at.key("annotations")),
            );
        }
        let is_value = |at: &Pointer| find_non_null_value(merged_values, at).is_some();
        for section in list_server_sections_in_values(fix) {
            on_workload.extend(WORKLOAD_KEYS.iter().map(|key| section.key(key)).filter(is_value));
            on_pods.push(section.key("podAnnotations"));
        }
        on_pods.sort_by_key(|at| !is_value(at));
        let mut attempts = Vec::new();
        for (places, is_allowed) in
            [(on_workload, true), (on_pods, self.selection.allows_unsafe || self.selection.is_new)]
        {
            for place in places {
                let mut placed = Vec::new();
                self.add_attempts_that_set_values(
                    &mut placed,
                    base_attempt,
                    merged_values,
                    &[(place.key(PURPOSE), purpose.into())],
                    None,
                );
                // Prefer the last unblocked attempt, because the fewest other releases read the file that it edits.
                let Some(mut attempt) = placed.into_iter().max_by_key(|attempt| attempt.blocker.is_none()) else {
                    continue;
                };
                if !is_allowed {
                    attempt.blocker = Some(UnwritableReason::RestartsPods);
                }
                attempts.push(attempt);
            }
        }
        attempts
    }
}

/// Returns the new value of the purpose annotation; `None` if the fix does not change that annotation.
pub(super) fn find_purpose_annotation_set_by_fix(fix: &RenderedFix) -> Option<&str> {
    let before = string_in_map(&fix.old, "/metadata/annotations", PURPOSE);
    string_in_map(&fix.new, "/metadata/annotations", PURPOSE).filter(|purpose| before != Some(purpose))
}

/// Lists the sections of the Helm values that may configure the server.
fn list_server_sections_in_values(fix: &RenderedFix) -> Vec<Pointer> {
    match fix.container.as_ref().and_then(|container| container.section) {
        Some(section) => Vec::from_iter(
            append_keys_to_pointer(&fix.subchart_prefix, section.pod_annotations_key().split('.')).parent(),
        ),
        None => vec![fix.subchart_prefix.key("redis"), fix.subchart_prefix.key("valkey"), fix.subchart_prefix.clone()],
    }
}
