//! All that a script asked of its container, with the answers. In a container that answers the same it does the same.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::hash::Hash;

use crate::budget::{Meter, estimate_bytes};
use crate::shell::{AtPath, Known, Shape, Text, World};

/// Bytes after which nothing more is recorded.
const MAX_BYTES: usize = 192 << 10;

/// Asks one question again, and says whether the answer is the same.
type Check = Box<dyn Fn(&dyn World) -> bool + Send + Sync>;

/// The questions of one run, with their answers.
#[derive(Default)]
pub(super) struct Transcript {
    checks: Vec<Check>,
    /// The memory that it takes.
    pub(super) bytes: usize,
}

impl Transcript {
    /// Whether `world` gives the same answers. It is asked in the script's order and only up to the first difference, so nothing
    /// is looked up that the script would not ask for.
    pub(super) fn holds_in(&self, world: &dyn World) -> bool {
        self.checks.iter().all(|check| check(world))
    }
}

/// Answers as another world does, and writes a transcript.
pub(super) struct Transcriber<'a> {
    world: &'a dyn World,
    /// Nothing once it has grown too large.
    transcript: RefCell<Option<Transcript>>,
    /// The paths and names that were asked about, by method: scripts repeat their questions.
    asked: RefCell<BTreeMap<&'static str, BTreeSet<String>>>,
}

impl<'a> Transcriber<'a> {
    pub(super) fn new(world: &'a dyn World) -> Self {
        Self { world, transcript: RefCell::new(Some(Transcript::default())), asked: RefCell::default() }
    }

    /// The transcript; nothing where it grew too large.
    pub(super) fn into_transcript(self) -> Option<Transcript> {
        self.transcript.into_inner()
    }

    fn ask<T>(&self, method: &'static str, subject: &str, question: fn(&dyn World, &str) -> T) -> T
    where
        T: Clone + Eq + Hash + Send + Sync + 'static,
    {
        let answer = question(self.world, subject);
        let mut asked = self.asked.borrow_mut();
        let subjects = asked.entry(method).or_default();
        if self.is_recording() && !subjects.contains(subject) {
            subjects.insert(subject.to_owned());
            self.record((subject.to_owned(), answer.clone()), move |world, (subject, answer)| {
                question(world, subject) == *answer
            });
        }
        answer
    }

    fn is_recording(&self) -> bool {
        self.transcript.borrow().is_some()
    }

    fn record<T>(&self, entry: T, check: impl Fn(&dyn World, &T) -> bool + Send + Sync + 'static)
    where
        T: Hash + Send + Sync + 'static,
    {
        let Some(mut transcript) = self.transcript.take() else { return };
        transcript.bytes += size_of::<(Check, T)>() + estimate_bytes(&entry);
        transcript.checks.push(Box::new(move |world| check(world, &entry)));
        self.transcript.replace((transcript.bytes <= MAX_BYTES).then_some(transcript));
    }
}

// A method that was left to its default would not be recorded.
#[deny(clippy::missing_trait_methods)]
impl World for Transcriber<'_> {
    fn meter(&self) -> &Meter {
        self.world.meter()
    }

    fn look(&self, path: &str) -> AtPath {
        self.ask("look", path, |world, path| world.look(path))
    }

    fn list(&self, folder: &str) -> Option<Vec<String>> {
        self.ask("list", folder, |world, folder| world.list(folder))
    }

    fn is_given(&self, path: &str) -> bool {
        self.ask("is_given", path, |world, path| world.is_given(path))
    }

    fn is_link(&self, path: &str) -> bool {
        self.ask("is_link", path, |world, path| world.is_link(path))
    }

    fn is_writable(&self, path: &str) -> Option<bool> {
        self.ask("is_writable", path, |world, path| world.is_writable(path))
    }

    fn is_executable(&self, path: &str) -> bool {
        self.ask("is_executable", path, |world, path| world.is_executable(path))
    }

    fn locate(&self, path: &str) -> String {
        self.ask("locate", path, |world, path| world.locate(path))
    }

    fn look_at_location(&self, location: &str) -> AtPath {
        self.ask("look_at_location", location, |world, location| world.look_at_location(location))
    }

    fn variable(&self, name: &str) -> Text {
        self.ask("variable", name, |world, name| world.variable(name))
    }

    fn lacks_variable(&self, name: &str) -> bool {
        self.ask("lacks_variable", name, |world, name| world.lacks_variable(name))
    }

    fn assumes_unset(&self, name: &str) -> bool {
        self.ask("assumes_unset", name, |world, name| world.assumes_unset(name))
    }

    fn assumes_link_is_copy(&self) -> bool {
        self.ask("assumes_link_is_copy", "", |world, _| world.assumes_link_is_copy())
    }

    fn assumes_one_address(&self) -> bool {
        self.ask("assumes_one_address", "", |world, _| world.assumes_one_address())
    }

    fn assumes_one_line(&self, start: &str) -> bool {
        self.ask("assumes_one_line", start, |world, start| world.assumes_one_line(start))
    }

    fn shape_of_variable(&self, name: &str) -> Shape {
        self.ask("shape_of_variable", name, |world, name| world.shape_of_variable(name))
    }

    fn known_command(&self, name: &str, arguments: &[Text]) -> Option<Known> {
        let answer = self.world.known_command(name, arguments);
        if self.is_recording() {
            let entry = (name.to_owned(), arguments.to_vec(), answer.clone());
            self.record(entry, |world, (name, arguments, answer)| world.known_command(name, arguments) == *answer);
        }
        answer
    }
}
