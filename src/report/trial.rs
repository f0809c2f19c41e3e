//! The record of a `plimsoll try` run: the objects that were sent to the webhook, and the result for each.

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::Value;

use crate::redis::{Passwords, Redacted};
use crate::yaml::Diagnostic;

/// The record of a whole `plimsoll try` run.
#[derive(Debug, Default)]
pub(crate) struct Trial {
    /// The events of the run, in the order in which they happened.
    pub(crate) events: Vec<TrialEvent>,
}

/// A `plimsoll try` run, with the settings that its text output mentions.
pub(crate) struct TrialWithSettings<'a> {
    pub(crate) trial: &'a Trial,
    /// The options that make a suggested command use the same rules as this run. Each starts with a space.
    pub(crate) options: &'a str,
}

/// One event of a `plimsoll try` run.
#[derive(Debug)]
pub(crate) enum TrialEvent {
    /// An input could not be read or judged.
    Problem(Diagnostic),
    /// There is no object to try.
    NothingToTry,
    /// The webhook has started, and listens at this address.
    WebhookStarted(String),
    /// A new stage of the run begins.
    Stage(TrialStage),
    /// An object was applied, or edited.
    Object(Box<TriedObject>),
    /// The number of objects that the webhook admitted unchanged, and that are not listed individually.
    PassedUnchanged(usize),
    /// The number of unlisted objects that a webhook's conditions kept from being sent, by reason.
    KeptAway(BTreeMap<String, usize>),
    /// The number of objects, by kind, that were not sent because no webhook is called for their kind.
    NotReviewed(BTreeMap<String, usize>),
    /// The totals of the reviewed, changed, warned and refused objects.
    Counted(TrialCounts),
    /// The run has ended.
    Ended {
        /// The input of the run: the built-in release or the user's manifests.
        tried: TrialInput,
        /// The number of admission reviews that were sent.
        reviews: usize,
        /// The total time that the admission reviews took.
        took: Duration,
    },
}

/// The source of the objects that `plimsoll try` applies.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TrialInput {
    /// The built-in demo release.
    Release,
    /// The user's manifests.
    Manifests,
}

/// A stage of a `plimsoll try` run, which describes how the following objects are applied.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum TrialStage {
    /// The user's manifests are applied. The string names the policies in use.
    Manifests(String),
    /// The built-in demo release is applied. The string names the policies in use.
    Release(String),
    /// The demo release is applied with a typo in its ConfigMap.
    Edited,
    /// The repaired ConfigMap is applied.
    Applied,
    /// The edited demo release is applied a second time, as by the next `helm upgrade`.
    AppliedAgain,
}

/// The result of applying one object in `plimsoll try`.
#[derive(Debug)]
pub(crate) struct TriedObject {
    /// The object's name as kubectl prints it, such as `statefulset.apps/cart`.
    pub(crate) name: String,
    /// The outcome: the object was stored, refused or not sent.
    pub(crate) result: ApplyResult,
    /// Notes on webhook conditions that could not be evaluated.
    pub(crate) notes: Vec<String>,
    /// The webhook's warnings.
    pub(crate) warnings: Vec<String>,
    /// A note on the details that this object's output omits.
    pub(crate) remark: Option<Remark>,
    /// The webhook's denial, if the object was refused.
    pub(crate) denial: Option<Denial>,
    /// The object before and after its change, if it was changed.
    pub(crate) change: Option<ObjectChange>,
}

/// The outcome of applying one object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum ApplyResult {
    /// The object was stored without a call to any webhook. The string is the reason.
    KeptAway(String),
    /// The webhook admitted the object, and it was stored.
    Stored(StoredAs, WebhookEffect),
    /// The webhook refused the object, so it was not stored.
    Refused,
}

/// The effect of an apply on the stored object, in kubectl's terms.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum StoredAs {
    /// The object did not exist before.
    Created,
    /// The object existed, and the apply changed it.
    Configured,
    /// The object existed, and the apply did not change it.
    Unchanged,
}

/// The webhook's effect on an object that it admitted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum WebhookEffect {
    /// The webhook had no noticeable effect.
    None,
    /// The webhook reported on the object, but did not change it.
    Reported,
    /// The webhook changed the object.
    Changed,
}

/// A note about what is omitted from an object's output.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Remark {
    /// A fix that a warning mentions was not stored, since the object was refused.
    FixNotStored,
    /// The stored object already has the webhook's changes.
    ChangesStored,
}

/// A webhook's refusal of an object.
#[derive(Debug, Clone)]
pub(crate) struct Denial {
    /// The file that kubectl would name in its error message.
    pub(crate) file: String,
    /// The name of the refusing webhook, as the API server reports it.
    pub(crate) webhook: String,
    /// The webhook's reason for the refusal.
    pub(crate) message: String,
}

/// The number of objects with each outcome in a `plimsoll try` run.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct TrialCounts {
    /// The number of objects that were sent to the webhook.
    pub(crate) reviewed: usize,
    /// The number of objects that the webhook changed.
    pub(crate) changed: usize,
    /// The number of objects that got a warning.
    pub(crate) warned: usize,
    /// The number of objects that were refused.
    pub(crate) refused: usize,
}

/// An object before and after a change. Passwords are redacted, so the two versions may look equal.
#[derive(Debug)]
pub(crate) struct ObjectChange {
    /// The object before the change.
    pub(crate) before: Redacted,
    /// The object after the change.
    pub(crate) after: Redacted,
}

impl Trial {
    /// Appends an event to the record.
    pub(crate) fn add(&mut self, event: TrialEvent) {
        self.events.push(event);
    }

    /// Appends the result of applying one object to the record.
    pub(crate) fn object(&mut self, object: TriedObject) {
        self.add(TrialEvent::Object(Box::new(object)));
    }
}

impl ObjectChange {
    /// Returns the change with passwords redacted; `None` if `before` and `after` are equal.
    #[must_use]
    pub(crate) fn between(before: &Value, after: &Value, known: &Passwords) -> Option<Self> {
        if before == after {
            return None;
        }
        Some(Self { before: Redacted::with(known, before), after: Redacted::with(known, after) })
    }
}
