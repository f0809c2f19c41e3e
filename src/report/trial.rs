//! What `try` has seen: what the webhook was asked about, and what became of it.

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::Value;

use crate::redis::Redacted;
use crate::rules::Ruleset;
use crate::yaml::Diagnostic;

/// All of it.
#[derive(Debug, Default)]
pub struct Trial {
    /// In order.
    pub events: Vec<TrialEvent>,
}

/// A trial with the settings that its text names.
pub(crate) struct TrialStory<'a> {
    pub(crate) trial: &'a Trial,
    /// The ruleset under which the built-in release meets a stricter profile.
    pub(crate) demo_ruleset: Ruleset,
    /// The options that give a suggested command the same rules. Each starts with a space.
    pub(crate) options: &'a str,
}

/// Something that happened, or was found out.
#[derive(Debug)]
pub enum TrialEvent {
    /// Something can't be read, or not be judged.
    Problem(Diagnostic),
    /// There is no object to try.
    NothingToTry,
    /// The webhook answers at this address.
    WebhookStarted(String),
    /// Something else begins.
    Stage(TrialStage),
    /// An object was applied, or edited.
    Object(Box<TriedObject>),
    /// So many objects pass as they are, and are not listed.
    PassedUnchanged(usize),
    /// Objects that no webhook is called for by its conditions, and that are not listed: their number by the reason.
    KeptAway(BTreeMap<String, usize>),
    /// Objects that no webhook is called for by their kind: their number by the kind.
    NotReviewed(BTreeMap<String, usize>),
    /// How all of them fared.
    Counted(TrialCounts),
    /// All was tried.
    Ended {
        /// What was tried.
        tried: TrialInput,
        /// How many reviews were sent.
        reviews: usize,
        /// What they took.
        took: Duration,
    },
}

/// What is tried.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TrialInput {
    /// The release that is built in.
    Release,
    /// The user's manifests.
    Manifests,
}

/// What is done with the objects that follow.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TrialStage {
    /// The user's manifests are applied, under the policies of this name.
    Manifests(String),
    /// The built-in release is applied, under the policies of this name.
    Release(String),
    /// It is applied under a stricter profile.
    Production,
    /// A person edits it as the refusal says.
    Edited,
    /// It is applied again.
    Applied,
    /// The same is applied once more.
    AppliedAgain,
}

/// What became of one object.
#[derive(Debug)]
pub struct TriedObject {
    /// As kubectl names it.
    pub name: String,
    /// How it fared.
    pub result: ApplyResult,
    /// The conditions of webhooks that could not be evaluated.
    pub notes: Vec<String>,
    /// The webhook's warnings.
    pub warnings: Vec<String>,
    /// A note about what is omitted here.
    pub remark: Option<Remark>,
    /// Why it is refused.
    pub denial: Option<Denial>,
    /// What is changed in it.
    pub change: Option<ObjectChange>,
}

/// How an object fared.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ApplyResult {
    /// A person edited it; nobody was asked.
    Edited,
    /// It is stored, and no webhook was called: for this reason.
    KeptAway(String),
    /// It is stored.
    Stored(StoredAs, WebhookEffect),
    /// It is not stored.
    Refused,
}

/// What a cluster held before.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StoredAs {
    /// Nothing.
    Created,
    /// The object in another state.
    Configured,
    /// The same.
    Unchanged,
}

/// What the webhook did about an object that is stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WebhookEffect {
    /// Nothing that matters.
    None,
    /// It had something to say.
    Reported,
    /// It changed the object.
    Changed,
}

/// A note about what is omitted from an object's output.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Remark {
    /// What a warning calls fixed is not stored, since the object is refused.
    FixNotStored,
    /// The webhook's changes are stored already.
    ChangesStored,
    /// This many warnings and changes were shown earlier.
    Repeated {
        /// Warnings.
        warnings: usize,
        /// Changes.
        changes: usize,
    },
}

/// A refusal.
#[derive(Debug, Clone)]
pub struct Denial {
    /// The file that kubectl would name.
    pub file: String,
    /// The webhook that refuses, as the API server calls it.
    pub webhook: String,
    /// Why.
    pub message: String,
}

/// How objects fared, in numbers.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct TrialCounts {
    /// Those that the webhook was asked about.
    pub reviewed: usize,
    /// Those that it changed.
    pub changed: usize,
    /// Those that it warned of.
    pub warned: usize,
    /// Those that are not stored.
    pub refused: usize,
}

/// Two different states of an object, without passwords: these may be alike then.
#[derive(Debug)]
pub struct ObjectChange {
    /// The earlier one.
    pub before: Redacted,
    /// The later one.
    pub after: Redacted,
}

impl Trial {
    /// Adds what happened.
    pub fn add(&mut self, event: TrialEvent) {
        self.events.push(event);
    }

    /// Adds an object and what became of it.
    pub fn object(&mut self, object: TriedObject) {
        self.add(TrialEvent::Object(Box::new(object)));
    }
}

impl ObjectChange {
    /// The change; nothing where both states are alike.
    #[must_use]
    pub fn between(before: &Value, after: &Value) -> Option<Self> {
        if before == after {
            return None;
        }
        Some(Self { before: Redacted::object(before), after: Redacted::object(after) })
    }
}
