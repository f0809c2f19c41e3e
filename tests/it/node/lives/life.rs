//! A life as data: what an operator does to a Redis, one step after the other, and what is right after each.
//!
//! `tests/fixtures/lives/README.md` describes the files.

use std::fs;
use std::path::PathBuf;

use serde::Deserialize;

use crate::support::command::root;
use crate::support::settings::TestSettings;
use crate::support::webhook::{BASELINE, PRODUCTION};

/// One file of `tests/fixtures/lives`.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Life {
    #[serde(default)]
    pub(super) profile: Profile,
    pub(super) steps: Vec<Step>,
}

/// What is done, and what is right then. A value that is not written is that of the step before.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Step {
    /// Its row in the table of the docs; without it the step is held to what is right, and not shown.
    pub(super) operation: Option<String>,
    /// What becomes of Plimsoll before this step.
    pub(super) plimsoll: Option<Presence>,
    /// For a shell, in the folder of the manifests and with the namespace as kubectl's own.
    pub(super) run: String,
    /// What each server reports, such as `48mb`, or `none`.
    pub(super) maxmemory: Option<String>,
    /// The memory request of the stored template.
    pub(super) request: Option<String>,
    /// The request has to fail because of Plimsoll: the rule that denies it, or other words of the answer.
    pub(super) refused: Option<String>,
    /// What the user has to be told, at least: ids of rules, or other words of the answer.
    #[serde(default)]
    pub(super) told: Vec<String>,
    /// Why Redis starts again though it would not without Plimsoll: for what can't be otherwise.
    pub(super) restart: Option<String>,
    /// It is not so today: what would be right, for those who read the docs.
    pub(super) shortfall: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) enum Presence {
    /// Dead, its registrations still there.
    Away,
    /// Alive again.
    Back,
    /// In a trial.
    Warn,
    /// No longer in a trial.
    Enforce,
    /// The registration of its mutating webhook is gone.
    Validating,
    /// Its registrations are gone.
    Uninstalled,
}

#[derive(Debug, Clone, Copy, Default, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) enum Profile {
    #[default]
    Baseline,
    Production,
    Cache,
    Recommended,
}

impl Profile {
    pub(super) fn settings(self) -> TestSettings {
        match self {
            Self::Baseline => BASELINE,
            Self::Production => PRODUCTION,
            Self::Cache => TestSettings { profile: "cache", ..BASELINE },
            Self::Recommended => TestSettings::recommended(),
        }
    }
}

pub(super) fn folder() -> PathBuf {
    root().join("tests/fixtures/lives")
}

impl Life {
    /// Reads a file; a `_` of the name is a `-` there.
    pub(super) fn read(name: &str) -> Self {
        let file = folder().join(format!("{}.yaml", name.replace('_', "-")));
        let text = fs::read_to_string(&file).unwrap_or_else(|error| panic!("{}: {error}", file.display()));
        serde_saphyr::from_str(&text).unwrap_or_else(|error| panic!("{}: {error}", file.display()))
    }

    /// Whether it needs a Plimsoll of its own.
    pub(super) fn changes_plimsoll(&self) -> bool {
        self.steps.iter().any(|step| step.plimsoll.is_some())
    }
}
