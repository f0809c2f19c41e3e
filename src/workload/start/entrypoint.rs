//! Which process a container runs: its command line behind wrappers, shells and start scripts, or each of several that its
//! scripts may come to.

use std::collections::BTreeSet;

use serde_json::Value;

use super::container::ContainerWorld;
use super::environment::{MAX_WORDS_BYTES, too_long};
use super::first_start::{Volumes, follow_first_start};
use super::way::{StartCommand, WayFiles};
use crate::budget::estimate_bytes;
use crate::kubernetes::{ObjectRef, Place, Pointer, json, list, text};
use crate::needs::Needs;
use crate::shell::{ANY_FILE, Invocation, Outcome, RunMode, Shared, Start, Text, World, base_name, is_server};
use crate::workload::start::filesystem::{Found, Mounts};

/// Work and memory of a word of a command line beside its characters, up to the directive that it is.
const WORK_OF_WORD: usize = 400;

/// How a container starts.
#[derive(Debug, Clone, Default)]
pub(crate) struct Process {
    /// The program and its arguments, after wrappers; empty where the image decides. Of several starts the first one. What
    /// is not known of a word reads `${…}`.
    pub(crate) argv: Vec<String>,
    /// Whether a shell or script is between the manifest and the program.
    pub(crate) scripted: bool,
    /// Whether the manifest names a `command`.
    pub(crate) has_command: bool,
    /// What it would take to follow the start, where it could not be.
    pub(crate) unseen: Option<Needs>,
    /// The same of a program that the manifest names itself: it may start anything.
    pub(crate) unfollowed: Option<Needs>,
    /// Whether there was no budget left to follow all of it.
    pub(crate) is_unfinished: bool,
    /// What it would take to see a script that is an object's: whether it starts a server is open until then.
    pub(crate) unread: Option<Needs>,
    /// Where the words of `argv` are in the manifest; nothing where they are a script's.
    pub(crate) written: Option<Written>,
    /// The script that was followed, by its place.
    pub(crate) script_at: Option<Place>,
    /// The script that is not there, if nothing else can start a server.
    pub(crate) missing_script: Option<String>,
    /// Programs of the script that were not followed.
    pub(crate) runs: Vec<String>,
    /// Each way in which it starts a server; one of them happens.
    pub(crate) ways: Vec<StartCommand>,
    /// What may change a running server's configuration.
    pub(crate) changes: Option<Needs>,
    /// Files of which something else than a server reads the text: they have to stay as they are.
    pub(crate) searched: BTreeSet<String>,
}

impl Process {
    /// Estimates the memory that it takes, in bytes.
    pub(super) fn size(&self) -> usize {
        let ways = self.ways.iter().map(|way| estimate_bytes(&(&way.argv, &way.files, &way.input)));
        estimate_bytes(&(&self.argv, &self.runs, &self.searched)) + ways.sum::<usize>()
    }

    /// Whether every way to start that was found starts a Sentinel.
    pub(crate) fn starts_sentinel(&self) -> bool {
        self.scripted && !self.ways.is_empty() && self.ways.iter().all(StartCommand::is_sentinel)
    }
}

/// The position of words in a manifest's `command` followed by its `args`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Written {
    /// How many of these precede the first word: wrappers such as `tini --`.
    pub(crate) skipped: usize,
    /// How many of these are of `command`.
    pub(crate) command: usize,
}

impl Written {
    /// The list and the index in it of a word.
    pub(crate) fn place(self, word: usize) -> (&'static str, usize) {
        let at = word + self.skipped;
        at.checked_sub(self.command).map_or(("command", at), |at| ("args", at))
    }
}

/// The words of a container as the kubelet expands them.
pub(crate) struct CommandLine {
    pub(crate) words: Vec<Text>,
    /// How many of them are of `command`.
    pub(crate) command: usize,
}

impl CommandLine {
    pub(crate) fn read(world: &ContainerWorld) -> Self {
        let container = world.mounts.container;
        let command = list(container, "/command").len();
        let mut line = Self { words: Vec::new(), command };
        let mut bytes = 0;
        for word in list(container, "/command").iter().chain(list(container, "/args")) {
            let word = world.environment.read_word(word);
            if !world.meter().keep(WORK_OF_WORD + word.size()) {
                break; // Nothing comes of the rest.
            }
            bytes += word.size();
            line.words.push(if bytes > MAX_WORDS_BYTES { too_long() } else { word });
        }
        line
    }

    /// Reads the words as they are written, which takes no budget. Those past a bound are unknown.
    fn read_unexpanded(container: &Value) -> Self {
        const MAX_WORDS: usize = 64;
        const MAX_BYTES: usize = 512;
        let command = list(container, "/command").len();
        let mut words = Vec::new();
        for word in list(container, "/command").iter().chain(list(container, "/args")) {
            let Some(word) = word.as_str().filter(|word| word.len() <= MAX_BYTES && words.len() < MAX_WORDS) else {
                words.extend([Text::any(Needs::Budget), Text::any(Needs::Budget)]); // One alone passes for a value.
                break;
            };
            words.push(Text::from(word));
        }
        Self { words, command }
    }

    /// Whether the image's entrypoint takes them for itself: none, options, or a configuration file.
    pub(crate) fn is_for_image(&self) -> bool {
        if self.command > 0 {
            return false;
        }
        match self.words.first() {
            None => true,
            Some(first) => {
                first.known_start().starts_with('-') || first.known().is_none_or(|word| word.ends_with(".conf"))
            }
        }
    }
}

/// What a container that is at `at` runs. `volumes` is what earlier containers left.
pub(crate) fn follow_entrypoint(world: &ContainerWorld, volumes: &Volumes, at: &Pointer) -> Process {
    let files = volumes.files.clone();
    let mut line = CommandLine::read(world);
    if world.meter().is_spent() {
        line = CommandLine::read_unexpanded(world.mounts.container);
    }
    let has_command = line.command > 0;
    let directory = world.directory.map(str::to_owned);
    if line.is_for_image() {
        let written = Some(Written { skipped: 0, command: 0 });
        let mut way = StartCommand::of_image(&line.words, files, directory);
        let argv = way.argv.clone();
        let replaced = world.images.replaced_start(text(world.mounts.container, "/image"));
        if let Some(needs) = replaced.filter(|_| !line.words.is_empty()) {
            way.argv.clear();
            way.hidden = Some(Needs::thing(needs));
        }
        return Process { argv, written, ways: vec![way], ..Process::default() };
    }
    if world.meter().is_spent() {
        return read_unfollowed(&line, directory);
    }
    let has_stdin = json::at(world.mounts.container, "/stdin") == Some(&Value::Bool(true));
    let mut invocation =
        Invocation { mode: RunMode::Entrypoint, words: line.words.clone(), directory, files, has_stdin };
    let mut outcome = world.run(&invocation).outcome;
    let may_be_kept = follow_first_start(world, volumes, &mut invocation, &mut outcome);
    let mut ways = outcome.starts.iter().map(StartCommand::of_start);
    if ways.any(|way| WayFiles { world, way: &way }.is_blurred()) {
        invocation.mode = RunMode::EntrypointByPaths;
        outcome = world.meter().run_within_part(|| world.run(&invocation).outcome).unwrap_or(outcome);
    }
    if may_be_kept {
        // An overlay would not reach the copy on a kept volume.
        outcome.searched.insert(ANY_FILE.to_owned());
    }
    Process { has_command, ..read_outcome(world, &line, outcome, at) }
}

/// Returns the process of a sidecar whose script does not fit into the budget of sidecars.
pub(super) fn read_too_large(world: &ContainerWorld, volumes: &Volumes, at: &Pointer) -> Process {
    let line = CommandLine::read_unexpanded(world.mounts.container);
    if line.is_for_image() || world.meter().is_spent() {
        return follow_entrypoint(world, volumes, at);
    }
    let process = read_unfollowed(&line, world.directory.map(str::to_owned));
    Process { unseen: Some(Needs::Budget), is_unfinished: process.ways.is_empty(), ..process }
}

/// Returns the process of a container for which no budget is left: a server only if its first word names one.
fn read_unfollowed(line: &CommandLine, directory: Option<String>) -> Process {
    let has_command = line.command > 0;
    if !line.words.first().and_then(Text::known).is_some_and(|program| is_server(base_name(program))) {
        return Process { has_command, scripted: true, unseen: Some(Needs::Budget), ..Process::default() };
    }
    let way = StartCommand::of_image(&line.words, Shared::default(), directory);
    let written = Some(Written { skipped: 0, command: line.command });
    Process { argv: way.argv.clone(), has_command, written, ways: vec![way], ..Process::default() }
}

/// From what running the words came to.
fn read_outcome(world: &ContainerWorld, line: &CommandLine, outcome: Outcome, at: &Pointer) -> Process {
    let has_program = !outcome.has_script && outcome.starts.is_empty();
    // A script that goes on for long, calls only what is known and speaks of no server is more likely to watch one.
    let is_watcher = !outcome.names_server && outcome.programs.is_empty();
    let starts_nothing = outcome.starts.is_empty() && outcome.hidden.is_empty() && outcome.programs.is_empty();
    let hidden = outcome.hidden.into_iter().find(|needs| !(is_watcher && *needs == Needs::Budget));
    let (unseen, unfollowed) = if has_program { (None, hidden) } else { (hidden, None) };
    let mut process = Process {
        scripted: outcome.has_script,
        unseen,
        unfollowed,
        unread: outcome.unread,
        missing_script: if starts_nothing { outcome.missing_script } else { None },
        runs: outcome.programs,
        changes: outcome.changes,
        searched: outcome.searched,
        ..Process::default()
    };
    if outcome.has_script {
        process.script_at = script_place(world.mounts, line, outcome.scripts.last(), at);
    }
    for start in &outcome.starts {
        if start.is_of_image {
            process.runs.extend(start.words.first().and_then(Text::known).map(str::to_owned));
        }
        process.ways.push(StartCommand::of_start(start));
    }
    if !process.ways.iter().all(StartCommand::is_sentinel) {
        // A Sentinel beside a server, or in its place, says nothing of how the server is configured.
        process.ways.retain(|way| !way.is_sentinel());
    }
    match process.ways.first() {
        Some(first) if !first.is_of_image => process.argv.clone_from(&first.argv),
        _ if !outcome.has_script => process.argv = line.words.iter().map(super::way::shown).collect(),
        _ => {}
    }
    if process.ways.is_empty() && process.scripted && process.unseen.is_none() {
        process.unseen = process.runs.last().map(|program| Needs::answer("what {} starts").with(program));
    }
    if !outcome.has_script {
        process.written = written_of(line, outcome.starts.first());
    }
    process
}

/// The position of a start's words among the manifest's, of which they are the last.
fn written_of(line: &CommandLine, start: Option<&Start>) -> Option<Written> {
    let Some(start) = start else { return Some(Written { skipped: 0, command: line.command }) };
    let skipped = line.words.len().checked_sub(start.words.len())?;
    (line.words.get(skipped..)? == start.words.as_slice()).then_some(Written { skipped, command: line.command })
}

/// The location of the followed script: in an object's file, else in the manifest's own words.
fn script_place(mounts: &Mounts, line: &CommandLine, path: Option<&String>, at: &Pointer) -> Option<Place> {
    if let Some(path) = path
        && let Found::File(source) = mounts.find(path)
    {
        return Some(source.place);
    }
    let inline =
        line.words.iter().position(|word| word.known().is_some_and(|word| word.contains(char::is_whitespace)))?;
    let (list, index) = Written { skipped: 0, command: line.command }.place(inline);
    Some(Place::new(ObjectRef::of(mounts.pod.object), at.join(list).key(index)))
}
