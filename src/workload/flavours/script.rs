//! The flavour of a server that a custom shell command or start script runs, in any image but Bitnami's.

use serde_json::Value;

use super::facts::FlavourFacts;
use crate::workload::start::entrypoint::ContainerProcess;

/// The flavour of a server that a custom shell command or start script runs.
pub(crate) struct ScriptFlavour;

impl FlavourFacts for ScriptFlavour {
    fn name(&self) -> &'static str {
        "script"
    }

    fn one_sentence_description(&self) -> &'static str {
        "A shell command or start script of somebody's own."
    }

    fn matches_container(&self, _container: &Value, process: &ContainerProcess) -> bool {
        process.is_scripted
    }
}
