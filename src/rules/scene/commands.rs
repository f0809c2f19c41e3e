//! The commands that a probe or a hook runs, through shells and mounted scripts.

use std::sync::LazyLock;

use serde_json::Value;

use super::lists::Scene;
use crate::kubernetes::said;
use crate::shell::{Link, Stmt, base_name, outline};
use crate::workload::{Container, Probe};

/// Scripts that are read for one command, with those that they call.
const MAX_SCRIPTS: usize = 8;
const MAX_SCRIPT_BYTES: usize = 16 << 10;

/// The checks of Bitnami's probe scripts. They are known by name, so that admission need not look them up.
const BITNAMI_SCRIPTS: [(&[&str], &str); 4] = [
    (&["ping_liveness_local.sh"], "redis-cli -a $A -p $P ping | grep -e PONG -e LOADING -e MASTERDOWN"),
    (&["ping_readiness_local.sh", "ping_sentinel.sh"], "redis-cli -a $A -p $P ping | grep PONG"),
    (
        &["ping_liveness_local_and_master.sh", "ping_liveness_local_and_primary.sh"],
        "/ping_liveness_local.sh && redis-cli -a $A -h $MASTER -p $P ping | grep -e PONG -e LOADING",
    ),
    (
        &["ping_readiness_local_and_master.sh", "ping_readiness_local_and_primary.sh"],
        "/ping_readiness_local.sh && redis-cli -a $A -h $MASTER -p $P ping | grep PONG",
    ),
];

static BITNAMI_STEPS: LazyLock<[Option<Vec<Stmt>>; 4]> =
    LazyLock::new(|| BITNAMI_SCRIPTS.map(|(_, script)| outline(script)));

impl Scene<'_> {
    /// Lists the steps of a command, with the steps of its scripts in their place. A script that can't be read stays one step,
    /// and so does a mounted script without the text `wanted`.
    pub(super) fn steps_of(&self, container: &Container, command: Vec<String>, wanted: &'static str) -> Vec<Stmt> {
        let mut reader =
            StepReader { scene: self, container: self.container(container), wanted, scripts_left: MAX_SCRIPTS };
        let mut steps = Vec::new();
        reader.add(&mut steps, Stmt { words: command, link: Link::Sequence, is_substituted: false }, "");
        steps
    }
}

/// Returns true if a probe runs one of the scripts of Bitnami's charts.
pub(crate) fn runs_bitnami_script(probe: &Probe) -> bool {
    let mut words = said(&probe.declared, "/exec/command").filter(|word| word.contains("/ping_"));
    words.any(|word| BITNAMI_SCRIPTS.iter().any(|(names, _)| names.iter().any(|name| word.contains(name))))
}

struct StepReader<'s, 'a> {
    scene: &'s Scene<'a>,
    container: &'a Value,
    wanted: &'static str,
    scripts_left: usize,
}

impl StepReader<'_, '_> {
    /// Adds a step of a script in `folder`.
    fn add(&mut self, steps: &mut Vec<Stmt>, mut step: Stmt, folder: &str) {
        step.words.drain(..count_wrapper_words(&step.words));
        let Some((inner, folder)) = self.read_script(&step.words, folder) else {
            steps.push(step);
            return;
        };
        let first = inner.iter().position(|inner| !inner.is_substituted);
        for (index, mut inner) in inner.into_iter().enumerate() {
            inner.is_substituted |= step.is_substituted;
            if Some(index) == first {
                inner.link = step.link;
            }
            self.add(steps, inner, &folder);
        }
    }

    /// Returns the steps of the script that a command runs, and the script's folder.
    fn read_script(&mut self, words: &[String], folder: &str) -> Option<(Vec<Stmt>, String)> {
        let (program, arguments) = words.split_first()?;
        let mut path = program;
        if matches!(base_name(program), "sh" | "bash" | "dash" | "ash" | "." | "source") {
            let operand = arguments.iter().position(|word| !word.starts_with('-') && word != "pipefail")?;
            path = arguments.get(operand)?;
            if arguments.iter().take(operand).any(|option| !option.starts_with("--") && option.contains('c')) {
                return Some((self.parse(path)?, folder.to_owned()));
            }
        }
        let (directory, name) = path.rsplit_once('/')?;
        if let Some(index) = BITNAMI_SCRIPTS.iter().position(|(names, _)| names.contains(&name)) {
            return Some((BITNAMI_STEPS.get(index)?.clone()?, String::new()));
        }
        // `"$(dirname "$0")/other.sh"` is the usual way to call a neighbour.
        let directory = if directory.starts_with('$') { folder } else { directory };
        let path = format!("{directory}/{name}");
        let script = self.scene.mounted_files(self.container).into_iter().rfind(|file| file.path == path)?.text()?;
        if !script.contains(self.wanted) {
            return None;
        }
        Some((self.parse(script)?, directory.to_owned()))
    }

    fn parse(&mut self, script: &str) -> Option<Vec<Stmt>> {
        self.scripts_left = self.scripts_left.checked_sub(1)?;
        if script.len() > MAX_SCRIPT_BYTES { None } else { outline(script) }
    }
}

/// Counts the words before the program that a command really runs, such as `exec timeout -s 15 5`.
fn count_wrapper_words(words: &[String]) -> usize {
    let mut index = 0;
    while let Some(word) = words.get(index) {
        match base_name(word) {
            "exec" => index += 1,
            "timeout" => {
                index += 1;
                while let Some(option) = words.get(index).filter(|word| word.starts_with('-')) {
                    index += if matches!(option.as_str(), "-s" | "-k" | "--signal" | "--kill-after") { 2 } else { 1 };
                }
                index += 1;
            }
            _ => break,
        }
    }
    index.min(words.len())
}
