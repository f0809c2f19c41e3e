//! The builds that a benchmark measures in turn: the one that the variable `BASELINE` names, and this one. `MEASURED` names
//! a binary to take the place of this one.

use std::path::PathBuf;

/// The settings that `plimsoll init` writes. `policy.yaml` has them for the benchmarks that run in process.
const NEWEST: Settings = Settings { profile: "bounded", ruleset: "0.11" };
/// Those of the last release. Both builds run under them, so that they do the same work.
const RELEASED: Settings = Settings { profile: "bounded", ruleset: "0.9" };

#[derive(Clone, Copy)]
struct Settings {
    profile: &'static str,
    ruleset: &'static str,
}

/// A binary under one profile and ruleset.
pub(crate) struct Build {
    /// Its name in tables, which is also valid for a namespace.
    pub(crate) name: String,
    pub(crate) program: PathBuf,
    settings: Settings,
}

impl Build {
    /// Returns this build under the newest settings.
    pub(crate) fn current() -> Self {
        let program = std::env::var_os("MEASURED").unwrap_or_else(|| env!("CARGO_BIN_EXE_plimsoll").into());
        Self::new("plimsoll", program.into(), NEWEST)
    }

    /// Lists the builds to measure. The last is the current one.
    pub(crate) fn all() -> Vec<Self> {
        let Some(baseline) = std::env::var_os("BASELINE") else { return vec![Self::current()] };
        vec![Self::new("baseline", baseline.into(), RELEASED), Self::new("plimsoll", Self::current().program, RELEASED)]
    }

    /// Returns the options that choose its ruleset and profile.
    pub(crate) fn options(&self) -> [&'static str; 4] {
        ["--ruleset", self.settings.ruleset, "--profile", self.settings.profile]
    }

    fn new(name: &str, program: PathBuf, settings: Settings) -> Self {
        Self { name: format!("{name}-{}", settings.ruleset.replace('.', "-")), program, settings }
    }
}
