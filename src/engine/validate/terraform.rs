//! The lines that a user of Terraform writes in place of the patch that any other client gets.

use crate::engine::message::snippet::Snippet;
use crate::engine::mutate::mutate;
use crate::engine::request::kind::RequestKind;
use crate::engine::request::options::{CachedReads, PriorSource};
use crate::engine::request::review::Review;
use crate::engine::request::sender::Client;
use crate::policy::{Action, Policies};
use crate::rules::{Edit, Finding};

const REASON: &str =
    "Plimsoll patches nothing that Terraform's kubernetes_manifest sends, because that would fail the apply.";

/// The fixes that a request does not get. Later fixes depend on earlier ones, so the denial shows them together.
#[derive(Default)]
pub(super) struct UnappliedFixes {
    fixed: Vec<Finding>,
    pub(super) lines: Vec<String>,
}

impl UnappliedFixes {
    pub(super) fn for_review(policies: &Policies, review: &Review) -> Self {
        let mut fixes = Self::default();
        let Some(component) = review.new.first() else { return fixes };
        if review.kind != RequestKind::Workload || !review.must_stay_as_sent() {
            return fixes;
        }
        let mutation =
            review.repeat_as_mutation(review.request, Client::Other, PriorSource::Inventory, CachedReads::default());
        let mut edits = Vec::new();
        let mut other_fixes = Vec::new();
        for judged in mutate(policies, mutation).judged.into_iter().filter(|judged| judged.action == Action::Mutate) {
            let Some(fix) = &judged.finding.fix else { continue };
            if review.operator.is_none() && fix.edits.iter().all(holds_no_users_text) {
                edits.extend_from_slice(&fix.edits);
            } else {
                other_fixes.push(format!("  {}: {}", judged.finding.rule, fix.description));
            }
            fixes.fixed.push(judged.finding);
        }
        if !fixes.fixed.is_empty() {
            fixes.lines.push(format!("{REASON} Write this into the manifest:"));
        }
        for snippet in Snippet::from_edits(&component.model, &review.request.object, &edits) {
            fixes.lines.extend(snippet.format_lines().iter().map(|line| format!("  {line}")));
        }
        fixes.lines.extend(other_fixes);
        fixes
    }

    pub(super) fn has_fix_for(&self, finding: &Finding) -> bool {
        self.fixed.iter().any(|fixed| fixed.is_same(finding))
    }
}

/// Returns false for an edit that may repeat a probe's command, which can hold a password.
fn holds_no_users_text(edit: &Edit) -> bool {
    match edit {
        Edit::Directive { .. } => true,
        Edit::Set { at, value, .. } => value.is_number() || at.as_str().contains("/resources/"),
    }
}
