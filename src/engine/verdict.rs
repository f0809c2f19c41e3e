//! The engine's input and output: an admission request and its verdict. These types contain no HTTP and no
//! `AdmissionReview` envelope; a door decodes the request and encodes the verdict.

use std::collections::BTreeMap;
use std::sync::Arc;

use json_patch::PatchOperation;
use serde::Serialize;
use serde_json::Value;

use super::request::maker::Maker;
use crate::kubernetes::ObjectRef;
use crate::operators::find_operator_of_resource;
use crate::rules::{BriefText, Finding, MessageWithAssumptions, RuleId};
use crate::workload::Workload;

use crate::policy::Action;

/// The audit annotation that names the rules whose findings were fixed, joined by commas.
pub(crate) const FIXED_RULES_ANNOTATION: &str = "fixed";

/// A create or update request to the API server.
#[derive(Debug, Clone)]
pub struct Request {
    /// The operation. A DELETE never reaches the engine.
    pub operation: Operation,
    /// The subresource, such as `scale` or `resize`; `None` for the object itself.
    pub subresource: Option<String>,
    /// The object that the request changes, from the `AdmissionReview`'s `requestKind`, `resource` and `name`. For a
    /// `scale` request this is the workload, such as the StatefulSet, not the `autoscaling/v1` Scale.
    pub target: ObjectRef,
    /// The object as received.
    pub object: Arc<Value>,
    /// The stored object before an update.
    pub old: Option<Arc<Value>>,
    /// The requesting user, such as `system:serviceaccount:kube-system:statefulset-controller`.
    pub user: String,
}

/// Create or update.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Operation {
    /// CREATE.
    Create,
    /// UPDATE, a patch of a subresource included.
    Update,
}

/// The webhook that the API server calls.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Hook {
    /// The mutating webhook, which may patch. It denies only with `try again`, after a failed look-up.
    Mutate,
    /// The validating webhook, which may deny and never patches.
    Validate,
}

/// The engine's decision on a request.
#[derive(Debug, Clone, Default)]
pub struct Verdict {
    /// The denial message, with one line for each finding; `None` if the request is allowed.
    pub denial: Option<String>,
    /// The JSON patch for the received object; empty if nothing changes.
    pub patch: Vec<PatchOperation>,
    /// The warnings, most severe first. Each is one line of at most 256 characters, with at most 4,096 in total.
    pub warnings: Vec<String>,
    /// The full warnings for Kubernetes Events; `Some` if `warnings` has only the most severe in full.
    pub(crate) all_warnings: Option<Vec<String>>,
    /// The rules whose findings the patch fixes.
    pub(crate) fixed: Vec<RuleId>,
    /// The annotations for the API server's audit log, beside that of the fixed rules. The keys have no prefix or slash.
    pub audit_annotations: BTreeMap<String, String>,
    /// All findings, each with its action.
    pub judged: Vec<Judged>,
    /// True if the fixes did not converge within the allowed rounds, so nothing was patched.
    pub unsettled: bool,
    /// True if the denial says `try again`, because the same request may pass a moment later.
    pub(crate) must_retry: bool,
    /// The controller or operator that created the Redis workload under review; `None` if there is none.
    pub made_by: Option<Maker>,
}

impl Verdict {
    /// Returns `object` with the patch applied; `None` if the patch fails.
    pub(super) fn apply_to(&self, object: &Value) -> Option<Value> {
        let mut patched = object.clone();
        json_patch::patch(&mut patched, &self.patch).ok()?;
        Some(patched)
    }

    /// Returns the annotations for the API server's audit log, with the rules whose fixes the patch has.
    pub(crate) fn audit_annotations_with_fixes(&self) -> BTreeMap<String, String> {
        let mut annotations = self.audit_annotations.clone();
        if !self.fixed.is_empty() {
            let ids: Vec<&str> = self.fixed.iter().map(RuleId::as_str).collect();
            annotations.insert(FIXED_RULES_ANNOTATION.to_owned(), ids.join(","));
        }
        annotations
    }
}

/// A finding with the action that the policy takes on it.
#[derive(Debug, Clone)]
pub struct Judged {
    /// The finding. Once it leaves the engine, the description of its fix is the whole advice.
    pub finding: Finding,
    /// The action at this door. It may be weaker than the policy's, because each door has a maximum action and the
    /// ratchet doesn't deny a finding that the stored object already had.
    pub action: Action,
    /// The reason why the finding affects neither the exit code nor a denial, such as an ignore annotation; `None` if
    /// the finding counts.
    pub suppressed_by: Option<String>,
    /// The fix as patches per object, ready to print.
    pub(crate) patches: Vec<ObjectPatch>,
    /// The reason why admission does not apply a safe fix; `None` if the fix is applied, or if the reason is not
    /// reported.
    pub unapplied: Option<String>,
    /// The action that `--fail-on` counts, if that is not `action`.
    pub(crate) counted_action: Option<Action>,
    /// True if the finding fails no run, because its rule is newer than the policy's pin.
    pub(crate) is_advisory: bool,
    /// The message apart from its assumptions; `None` at admission, or if the finding assumes nothing.
    pub(crate) assumed: Option<MessageWithAssumptions>,
    /// The short form of the finding's text; empty at admission.
    pub(crate) brief: BriefText,
}

impl Judged {
    /// Returns a judged finding without patches.
    pub(crate) fn new(finding: Finding, action: Action, suppressed_by: Option<String>) -> Self {
        Self {
            finding,
            action,
            suppressed_by,
            patches: Vec::new(),
            unapplied: None,
            counted_action: None,
            is_advisory: false,
            assumed: None,
            brief: BriefText::default(),
        }
    }

    pub(crate) fn into_plain_text(self) -> Self {
        Self { finding: self.finding.into_plain_text(), ..self }
    }

    /// Returns true if the finding has `action`, and nothing suppresses it.
    pub(crate) fn counts_as(&self, action: Action) -> bool {
        self.action == action && self.suppressed_by.is_none()
    }

    pub(crate) fn is_denied(&self) -> bool {
        self.counts_as(Action::Deny)
    }

    /// Returns the action that `--fail-on` compares with its threshold.
    pub(crate) fn action_for_fail_on(&self) -> Action {
        self.counted_action.unwrap_or(self.action)
    }

    /// Caps the action at `Audit`, for a namespace in which the webhook is never called.
    pub(crate) fn cap_action_at_audit(&mut self) {
        self.action = self.action.min(Action::Audit);
        self.counted_action = None;
    }
}

/// A patch for one object.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct ObjectPatch {
    /// The object to patch.
    pub(crate) object: ObjectRef,
    /// The JSON patch (RFC 6902).
    pub(crate) patch: Vec<PatchOperation>,
}

impl ObjectPatch {
    /// Returns true if the patch changes the Pod template of `workload` and so restarts Pods. A workload with zero
    /// replicas has none to restart.
    #[must_use]
    pub(crate) fn restarts(&self, workload: &Workload) -> bool {
        let mut paths = self.patch.iter().map(|operation| operation.path().as_str());
        self.object == workload.object
            && workload.replicas.value() != Some(&0)
            && paths.any(|path| affects_pod_template(workload, path))
    }
}

/// Returns true if `json_pointer` points into the Pod template, or to a custom resource's field that the operator copies into
/// the template.
fn affects_pod_template(workload: &Workload, json_pointer: &str) -> bool {
    let Some(operator) = find_operator_of_resource(&workload.object) else {
        return json_pointer.starts_with(workload.template.as_str());
    };
    json_pointer.starts_with("/spec/")
        && !json_pointer.split('/').any(|key| operator.spec_keys_that_cause_no_rollout().contains(&key))
}
