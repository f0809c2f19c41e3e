//! A request to the API server, as the engine sees it, and the engine's answer. No HTTP, no envelope: a door decodes
//! the one and encodes the other.

use std::collections::BTreeMap;
use std::sync::Arc;

use json_patch::PatchOperation;
use serde::Serialize;
use serde_json::Value;

use super::request::maker::Maker;
use crate::kubernetes::ObjectRef;
use crate::operators::operator_of;
use crate::rules::{Applicability, Finding};
use crate::workload::Workload;

use crate::policy::Action;

/// The audit annotation that names the rules whose findings were fixed, joined by commas.
pub(crate) const FIXED: &str = "fixed";

/// What is asked of the API server.
#[derive(Debug, Clone)]
pub struct Request {
    /// Create or update; a DELETE never gets here.
    pub operation: Operation,
    /// `scale`, `resize`, …; nothing for the object itself.
    pub subresource: Option<String>,
    /// The name of the object itself, from the review's fields (a Scale's own kind is `autoscaling/v1 Scale`; this
    /// names the StatefulSet: the review's `requestKind`/`resource` and `name`).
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

/// Which of the two webhooks asks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Hook {
    /// May patch, never denies.
    Mutate,
    /// May deny, never patches.
    Validate,
}

/// The answer.
#[derive(Debug, Clone, Default)]
pub struct Verdict {
    /// The text of a denial: one line a finding. `None` allows.
    pub denial: Option<String>,
    /// What to change; empty for nothing.
    pub patch: Vec<PatchOperation>,
    /// Most severe first, each on one line of at most 256 characters, 4,096 in all.
    pub warnings: Vec<String>,
    /// Keys without prefix or slash.
    pub audit_annotations: BTreeMap<String, String>,
    /// Everything found, with what is done about it.
    pub judged: Vec<Judged>,
    /// Set where fixes did not converge within the rounds allowed: nothing was patched.
    pub unsettled: bool,
    /// Who made the Redis workload under review, where that is a controller or an operator.
    pub made_by: Option<Maker>,
}

/// A verdict with the facts for which it has no field.
#[derive(Debug, Default)]
pub(crate) struct Answer {
    pub(crate) verdict: Verdict,
    /// The warnings for Events, if the verdict has only the worst.
    pub(crate) all_warnings: Option<Vec<String>>,
}

impl From<Verdict> for Answer {
    fn from(verdict: Verdict) -> Self {
        Self { verdict, all_warnings: None }
    }
}

/// A finding and what the policy does about it.
#[derive(Debug, Clone)]
pub struct Judged {
    /// The finding.
    pub finding: Finding,
    /// What is done about it at this door, after the door's cap and the ratchet.
    pub action: Action,
    /// What keeps it out of the exit code and the denials, such as an ignore annotation; nothing where it counts.
    pub suppressed_by: Option<String>,
    /// The fix as patches per object, ready to print.
    pub patches: Vec<ObjectPatch>,
    /// Why admission does not apply a safe fix; `None` if it does, or if this is not reported.
    pub unapplied: Option<String>,
}

impl Judged {
    /// A finding without patches.
    pub(crate) fn new(finding: Finding, action: Action, suppressed_by: Option<String>) -> Self {
        Self { finding, action, suppressed_by, patches: Vec::new(), unapplied: None }
    }

    pub(crate) fn is_denied(&self) -> bool {
        self.action == Action::Deny && self.suppressed_by.is_none()
    }

    /// Lowers the action in a namespace for which the webhook is never called.
    pub(crate) fn pass_unreviewed(&mut self) {
        self.action = self.action.min(Action::Audit);
    }

    /// Reports a fix that the namespace has no room for as unsafe, with the reason: applying it by hand loses Pods too.
    pub(crate) fn warn_of_no_room(mut self) -> Self {
        let Some(fix) = &mut self.finding.fix else { return self };
        let Some(why) = &fix.no_room else { return self };
        fix.description = format!("{}, if the namespace has room: {why}", fix.description);
        if fix.applicability == Applicability::Safe {
            fix.applicability = Applicability::Unsafe;
        }
        self
    }
}

/// A patch for one object.
#[derive(Debug, Clone, Serialize)]
pub struct ObjectPatch {
    /// The object.
    pub object: ObjectRef,
    /// RFC 6902.
    pub patch: Vec<PatchOperation>,
}

impl ObjectPatch {
    /// Whether it changes the Pod template of a workload that has Pods, which then restart.
    #[must_use]
    pub fn restarts(&self, workload: &Workload) -> bool {
        let mut paths = self.patch.iter().map(|operation| operation.path().as_str());
        self.object == workload.object
            && workload.replicas.value() != Some(&0)
            && paths.any(|path| is_of_template(workload, path))
    }
}

/// Returns true if a path leads into the Pod template, or to a field of an operator's resource that is copied there.
fn is_of_template(workload: &Workload, path: &str) -> bool {
    let Some(operator) = operator_of(&workload.object) else { return path.starts_with(workload.template.as_str()) };
    path.starts_with("/spec/") && !path.split('/').any(|key| operator.keys_without_rollout().contains(&key))
}
