//! The builds that a benchmark measures in turn: the one that the variable `BASELINE` names, and this one. `MEASURED` names
//! a binary to take the place of this one.

use std::path::PathBuf;

const NEWEST: &str = "0.7";
/// The newest ruleset of the last release. Both builds run under it, so that they do the same work.
const RELEASED: &str = "0.4";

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
        let program = std::env::var_os("MEASURED").unwrap_or_else(|| env!("CARGO_BIN_EXE_plimsoll").into());
        Self::new("plimsoll", program.into(), NEWEST)
    }

    /// Lists the builds to measure. The last is the current one.
    pub(crate) fn all() -> Vec<Self> {
        let Some(baseline) = std::env::var_os("BASELINE") else { return vec![Self::current()] };
        vec![Self::new("baseline", baseline.into(), RELEASED), Self::new("plimsoll", Self::current().program, RELEASED)]
    }

    fn new(name: &str, program: PathBuf, ruleset: &'static str) -> Self {
        Self { name: format!("{name}-{}", ruleset.replace('.', "-")), program, ruleset }
    }
}
