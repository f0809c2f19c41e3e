//! The builds that a benchmark measures in turn: this one, and the one that the variable `BASELINE` names.

use std::path::PathBuf;

/// The newest ruleset, and the newest of the last release.
const NEWEST: &str = "0.4";
const RELEASED: &str = "0.3";

/// A binary under one ruleset.
pub(crate) struct Build {
    /// Its name in tables, which is also valid for a namespace.
    pub(crate) name: String,
    pub(crate) program: PathBuf,
    pub(crate) ruleset: &'static str,
}

impl Build {
    /// Returns this build under the newest ruleset.
    pub(crate) fn current() -> Self {
        Self::new("plimsoll", env!("CARGO_BIN_EXE_plimsoll").into(), NEWEST)
    }

    /// Lists the builds to measure. The last is the current one.
    pub(crate) fn all() -> Vec<Self> {
        let Some(baseline) = std::env::var_os("BASELINE") else { return vec![Self::current()] };
        vec![
            Self::new("baseline", baseline.into(), RELEASED),
            Self::new("plimsoll", Self::current().program, RELEASED),
            Self::current(),
        ]
    }

    fn new(name: &str, program: PathBuf, ruleset: &'static str) -> Self {
        Self { name: format!("{name}-{}", ruleset.replace('.', "-")), program, ruleset }
    }
}
