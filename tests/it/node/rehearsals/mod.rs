//! Follows the advice that Plimsoll prints on servers that hold data, and counts the keys that are there at the end.
//!
//! Each rehearsal deploys a server, fills it, and keeps redis-py writing through the address that an application would use. It
//! takes the step as printed, deletes each Pod once, and deploys again with the same tool. Every acknowledged key must then be
//! there, unless the advice announced its loss. `PLIMSOLL_REHEARSE=first-claim,exporter` runs those whose names hold such a word.

mod decisions;
mod files;
mod lines;
mod moving_data;
mod network_policy;
mod precautions;
mod reader;
mod running_set;
mod sentinel_order;
mod sentinel_sets;
mod single_servers;
mod site;

use std::path::PathBuf;
use std::process::Command;
use std::sync::{Mutex, PoisonError};
use std::time::Instant;

use self::files::{Files, Shape};
use self::site::{Site, Tool};
use super::{BUSY, Node, missing};
use crate::support::control_plane::programs::client;
use crate::support::control_plane::{run, tool};
use crate::support::left_out::{is_test_all, left_out};

/// The number of rehearsals that share the node at one time.
const SIDE_BY_SIDE: usize = 5;

const STEPS: [&[Rehearsal]; 4] =
    [decisions::REHEARSALS, precautions::REHEARSALS, moving_data::REHEARSALS, single_servers::REHEARSALS];
const VARIANTS: [&[Rehearsal]; 2] = [decisions::VARIANTS, precautions::VARIANTS];

/// The advice of one rule, on servers with one fault.
struct Rehearsal {
    name: &'static str,
    /// The rule whose finding the advice must end.
    rule: &'static str,
    /// Words that the advice must hold, so that the rehearsal is known to have taken that step. `kubectl` asks for each tool.
    says: &'static [&'static str],
    /// The shapes that the advice is printed for. The short form takes the first.
    shapes: &'static [Shape],
    /// Gives a sound deployment the fault.
    spoil: fn(&mut Files),
    /// Follows the advice, and checks what it promises beside the keys.
    follow: fn(&mut Site),
}

/// One rehearsal on one shape with one tool.
struct Run {
    rehearsal: &'static Rehearsal,
    shape: Shape,
    tool: Tool,
}

impl Run {
    fn name(&self) -> String {
        format!("{}-{:?}-{:?}", self.rehearsal.name, self.shape, self.tool).to_lowercase()
    }

    #[expect(clippy::print_stdout, reason = "the time of each run, for `--nocapture`")]
    fn perform(&self, node: &Node) {
        let started = Instant::now();
        let Rehearsal { rule, says, spoil, follow, .. } = self.rehearsal;
        let mut site = Site::new(node, &self.name(), self.shape, self.tool, rule);
        spoil(&mut site.files);
        site.open();
        follow(&mut site);
        site.count_keys();
        site.delete_each_pod();
        site.deploy();
        site.count_keys();
        for words in *says {
            assert!(site.followed.contains(words), "the advice does not say `{words}`: {}", site.followed);
        }
        assert_eq!(site.find_advice(&[]), None, "the finding is still there");
        println!("{} passed in {} s", self.name(), started.elapsed().as_secs());
    }
}

/// Lists one run of each step, with the tools in turn. The long form goes on until it has had each shape, and each tool if the
/// step changes an object behind the tool's back.
fn list_runs() -> Vec<Run> {
    let mut rehearsals: Vec<&'static Rehearsal> = STEPS.into_iter().flatten().collect();
    if is_test_all() {
        rehearsals.extend(VARIANTS.into_iter().flatten());
    }
    let mut runs = Vec::new();
    for (index, rehearsal) in rehearsals.into_iter().enumerate() {
        let shapes = rehearsal.shapes;
        let least = if rehearsal.says.iter().any(|words| words.contains("kubectl")) { Tool::ALL.len() } else { 1 };
        let count = if is_test_all() { shapes.len().max(least) } else { 1 };
        for turn in 0..count {
            let tool = Tool::ALL[(index + turn) % Tool::ALL.len()];
            runs.push(Run { rehearsal, shape: shapes[turn % shapes.len()], tool });
        }
    }
    if let Ok(words) = std::env::var("PLIMSOLL_REHEARSE") {
        runs.retain(|run| words.split(',').any(|word| run.name().contains(word)));
        assert!(!runs.is_empty(), "PLIMSOLL_REHEARSE names no rehearsal");
    }
    runs
}

/// Finds the programs that give the node Services and an exporter, or says what this machine lacks.
pub(super) fn find_programs() -> Result<Vec<PathBuf>, String> {
    if let Some(why) = missing() {
        return Err(why);
    }
    if !run(Command::new("sh").args(["-c", "/usr/bin/python3 -c 'import redis' && command -v iptables"]), "").ok {
        return Err("redis-py or iptables is not installed; `make debian-packages` installs them".to_owned());
    }
    tool("helm4")?;
    Ok(vec![client("coredns")?, tool("kube-proxy")?, tool("redis_exporter")?])
}

#[test]
fn printed_steps_preserve_keys_and_client_access() {
    let programs = match find_programs() {
        Ok(programs) => programs,
        Err(why) => return left_out("printed_steps_preserve_keys_and_client_access", &format!("no node ({why})")),
    };
    let _busy = BUSY.read().unwrap_or_else(PoisonError::into_inner);
    let node = &Node::start_with("rehearsals", &programs);
    let waiting = Mutex::new(list_runs().into_iter());
    let take_next = || waiting.lock().unwrap().next();
    let failed = Mutex::new(Vec::new());
    std::thread::scope(|scope| {
        for _ in 0..SIDE_BY_SIDE {
            scope.spawn(|| {
                while let Some(run) = take_next() {
                    if std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| run.perform(node))).is_err() {
                        println!("{} FAILED", run.name());
                        failed.lock().unwrap().push(run.name());
                    }
                }
            });
        }
    });
    assert_eq!(failed.into_inner().unwrap(), [""; 0]);
}
