//! The builds that a benchmark measures in turn: the one that the variable `BASELINE` names, and this one. `MEASURED` names
//! a binary to take the place of this one.

use std::path::PathBuf;

/// The default profile, named for the sake of older builds. `policy.yaml` has it for the benchmarks that run in process.
const PROFILE: &str = "--profile=bounded";
/// Two builds that are compared run under the same ruleset, so that they do the same work.
const COMPARED: &[&str] = &[PROFILE, "--ruleset=0.11"];

/// A binary with its settings.
pub(crate) struct Build {
    /// Its name in tables, which is also valid for a namespace.
    pub(crate) name: String,
    pub(crate) program: PathBuf,
    options: &'static [&'static str],
}

impl Build {
    pub(crate) fn current() -> Self {
        let program = std::env::var_os("MEASURED").unwrap_or_else(|| env!("CARGO_BIN_EXE_plimsoll").into());
        Self { name: "plimsoll".to_owned(), program: program.into(), options: &[PROFILE] }
    }

    /// Lists the builds to measure. The last is the current one.
    pub(crate) fn all() -> Vec<Self> {
        let Some(baseline) = std::env::var_os("BASELINE") else { return vec![Self::current()] };
        vec![
            Self { name: "baseline".to_owned(), program: baseline.into(), options: COMPARED },
            Self { options: COMPARED, ..Self::current() },
        ]
    }

    /// Returns the options that choose its settings.
    pub(crate) fn options(&self) -> &'static [&'static str] {
        self.options
    }
}
