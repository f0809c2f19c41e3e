//! How a server reads its command line and files: every directive in order with its origin, and what it refuses.
//!
//! A server ends at the first problem; we go on behind it, so that all of them can be told.

use std::borrow::Cow;

use super::accept::{Accepted, TargetServer};
use super::acl::Users;
use super::args::{Arguments, Reading, readings, takes_more};
use super::budget::{Budget, MAX_DEPTH, TooMuch, keep_problem};
use super::commands::Commands;
use super::glob::fits;
use super::invisible::{find_look_alike, is_look_alike, shown_name};
use super::kind::ValueKind;
use super::line::{Quotes, split_line, split_line_as};
use super::loaded::{
    Applied, FileSeen, Files, Loaded, Mode, Origin, Problem, ProblemKind, Stage, Start, Unseen, UnseenPart,
};
use super::malformed::is_malformed;
use super::redacted::is_secret_directive;
use super::refused::{Line, Refused};
use super::sentinel;
use super::server::Knowledge;
use super::text::{Part, Text};
use super::versions::{Directive, ModuleNames, Release, is_directive};
use super::word::Word;

/// Bytes that a directive takes beside its words.
const LINE: usize = 256;

/// Reads a start as its server does. Never fails: what it would die of is in [`Loaded::problems`].
#[must_use]
pub fn load(start: &Start) -> Loaded {
    load_with_doubt(start).loaded
}

/// The result of [`load`], with facts that the released type has no fields for.
#[derive(Default)]
pub(crate) struct Outcome {
    pub(crate) loaded: Loaded,
    /// True if it has a line that only a release without a table may take.
    pub(crate) needs_newer_release: bool,
    /// The folder of the first `dir` that was refused, and the line that names it.
    pub(crate) missing_directory: Option<(String, Origin)>,
}

pub(crate) fn load_with_doubt(start: &Start) -> Outcome {
    let mut outcomes =
        readings(start.args, start.server.releases).into_iter().map(|reading| load_reading(start, &reading));
    let mut newest = outcomes.next().unwrap_or_default();
    let mut older = Vec::new();
    for outcome in outcomes {
        newest.needs_newer_release &= outcome.needs_newer_release || is_refused(&outcome.loaded);
        older.push(outcome.loaded);
    }
    let takes_options = takes_more(start.args, start.server.releases);
    Outcome { loaded: Loaded { takes_options, ..agreed(newest.loaded, &older, start.server.knowledge) }, ..newest }
}

fn is_refused(loaded: &Loaded) -> bool {
    loaded.problems.iter().any(|problem| problem.certain)
}

/// What is certain where releases read the command line in different ways: what keeps all of them from starting.
fn agreed(mut newest: Loaded, older: &[Loaded], knowledge: Knowledge) -> Loaded {
    let all_refuse = is_refused(&newest) && older.iter().all(is_refused);
    for problem in &mut newest.problems {
        problem.certain &= all_refuse && knowledge != Knowledge::Outside;
    }
    newest
}

fn load_reading(start: &Start, reading: &Reading) -> Outcome {
    let taken = &reading.arguments;
    let sentinel = start.argv0.contains("redis-sentinel")
        || start.argv0.contains("valkey-sentinel")
        || start.argv0.contains("keydb-sentinel")
        || start.args.iter().any(|argument| argument == b"--sentinel");
    let mut loader = Loader {
        files: start.files,
        asked: TargetServer { server: start.server, among: reading.releases, is_sentinel: sentinel },
        directory: start.working_dir.to_owned(),
        loaded: Loaded {
            mode: if sentinel { Mode::Sentinel } else { Mode::Server },
            exits: taken.exits,
            ..Loaded::default()
        },
        users: Users::of(reading.releases),
        commands: Commands::default(),
        by_name: Vec::new(),
        budget: Budget::default(),
        depth: 0,
        has_newer_name: false,
        has_newer_value: false,
        missing_directory: None,
    };
    if !taken.exits {
        loader.main(taken, start.stdin);
    }
    Outcome {
        loaded: loader.loaded,
        needs_newer_release: loader.has_newer_name || loader.has_newer_value,
        missing_directory: loader.missing_directory,
    }
}

struct Loader<'a> {
    files: &'a dyn Files,
    asked: TargetServer<'a>,
    directory: String,
    loaded: Loaded,
    users: Users,
    commands: Commands,
    /// Host names that a Sentinel monitors: fatal unless some line, in any order, has them resolved.
    by_name: Vec<Problem>,
    budget: Budget,
    depth: usize,
    /// True after a name that only a release without a table may take.
    has_newer_name: bool,
    /// The same for a value.
    has_newer_value: bool,
    missing_directory: Option<(String, Origin)>,
}

impl Loader<'_> {
    fn main(&mut self, taken: &Arguments, stdin: Option<&[u8]>) {
        let mut text = Text::default();
        if let Some(file) = &taken.file {
            self.append_file(&mut text, &String::from_utf8_lossy(file), None);
        }
        if taken.stdin {
            match stdin {
                Some(stdin) => text.push(Part::Stdin, stdin),
                None => self.unseen("-", UnseenPart::Input, None),
            }
        }
        text.push_options(&taken.options, taken.began.clone());
        self.text(&text);
        if self.loaded.mode == Mode::Sentinel && taken.file.is_none() {
            self.problem(
                Stage::Start,
                ProblemKind::File,
                None,
                "a Sentinel needs a configuration file that it can write",
            );
        }
        self.unresolved();
        self.doubt_names();
        super::start::check(&mut self.loaded, self.files);
    }

    /// Appends a file, or all that a pattern matches.
    fn append_file(&mut self, text: &mut Text, name: &str, origin: Option<&Origin>) {
        let path = self.absolute(name);
        if name.is_empty() && origin.is_some() {
            self.problem(Stage::Open, ProblemKind::File, origin.cloned(), "an include names no file");
        } else if name.contains(['*', '?', '[']) && self.asked.among.any(|release| release.globs) {
            for path in self.matching(&path, origin) {
                self.append_path(text, &path, origin);
            }
        } else {
            self.append_path(text, &path, origin);
        }
    }

    fn append_path(&mut self, text: &mut Text, path: &str, origin: Option<&Origin>) {
        let seen = self.files.read(path);
        let bytes = if let FileSeen::Text(content) = &seen { content.len() } else { 0 };
        match self.budget.take_file(bytes) {
            Ok(()) => self.loaded.files.push(path.to_owned()),
            Err(TooMuch::First) => return self.unseen(path, UnseenPart::MoreFiles, origin),
            Err(TooMuch::Again) => return,
        }
        match seen {
            FileSeen::Text(content) => text.push(Part::File(path.into()), &content),
            FileSeen::Folder => text.push(Part::File(path.into()), b""),
            FileSeen::Missing => {
                let message = format!("can't open {path}: there is no such file");
                self.problem(Stage::Open, ProblemKind::File, origin.cloned(), &message);
            }
            FileSeen::Unknown => self.unseen(path, UnseenPart::File, origin),
        }
    }

    fn unseen(&mut self, path: &str, what: UnseenPart, origin: Option<&Origin>) {
        let applied = self.loaded.applied.len();
        let origin = origin.cloned();
        self.loaded.unseen.push(Unseen { path: path.to_owned(), what, origin, applied });
    }

    /// The files that a pattern matches, sorted by bytes.
    fn matching(&mut self, path: &str, origin: Option<&Origin>) -> Vec<String> {
        let mut found = vec![String::new()];
        for part in path.split('/').filter(|part| !part.is_empty()) {
            if !part.contains(['*', '?', '[']) {
                for folder in &mut found {
                    folder.extend(["/", part]);
                }
                continue;
            }
            let mut next = Vec::new();
            for folder in found {
                // A name may be tried at each of its bytes, and a match gets the rest of the path.
                let names = self.files.list(&folder);
                let costs = names.iter().flatten().map(|name| folder.len() + path.len() + name.len() * part.len());
                match names.as_ref().filter(|_| self.files.take_room(costs.sum())) {
                    Some(names) => {
                        let fitting = names.iter().filter(|name| fits(part, name));
                        next.extend(fitting.map(|name| format!("{folder}/{name}")));
                    }
                    None => self.unseen(&folder, UnseenPart::Names, origin),
                }
            }
            found = next;
        }
        found.retain(|path| self.files.read(path) != FileSeen::Missing);
        found.sort();
        found
    }

    fn absolute(&self, name: &str) -> String {
        if name.starts_with('/') { name.to_owned() } else { format!("{}/{name}", self.directory.trim_end_matches('/')) }
    }

    fn text(&mut self, text: &Text) {
        for (number, line, origin) in text.lines() {
            if line.is_empty() || line.first() == Some(&b'#') {
                continue;
            }
            // Some lines are held against all before them.
            if !self.files.take_room(LINE + 2 * line.len() + self.loaded.applied.len()) {
                return self.unseen("", UnseenPart::MoreLines, Some(&origin));
            }
            self.line(&Line::new(number, line, &origin));
        }
        let follows = self.first_word("replicaof").is_some_and(|host| host != b"no");
        if self.first_word("cluster-enabled").is_some_and(|value| value == b"yes") && follows {
            let message = "replicaof is not allowed where cluster-enabled is yes";
            self.problem_of_known_releases(Stage::Config, ProblemKind::Conflict, None, message);
        }
    }

    /// The first word behind the last directive of a name, in lower case.
    fn first_word(&self, name: &str) -> Option<Vec<u8>> {
        Some(self.loaded.last(name)?.words.first()?.bytes().to_ascii_lowercase())
    }

    fn line(&mut self, line: &Line) {
        let Some(mut words) = self.split(line) else { return };
        if words.is_empty() {
            return;
        }
        let name = String::from_utf8_lossy(&words.remove(0)).to_ascii_lowercase();
        if line.stands_for_lines() {
            self.unseen("", UnseenPart::Include, Some(line.origin));
        }
        if let Err(refused) = self.directive(line, &name, words) {
            let shown = shown_name(&name);
            let message = match find_look_alike(line.text) {
                Some(found) if name.contains(is_look_alike) => {
                    format!("{shown}: the line has {found}; type it again")
                }
                Some(found) => format!("{shown}: {}; the line has {found}", refused.message),
                None => format!("{shown}: {}", refused.message),
            };
            keep_problem(&mut self.loaded.problems, line.refuse(Some(&shown), Refused { message, ..refused }));
        }
    }

    /// The words of a line; nothing where all refuse it.
    fn split(&mut self, line: &Line) -> Option<Vec<Vec<u8>>> {
        if let Ok(words) = split_line(line.text) {
            return Some(words);
        }
        let message = "a line with unbalanced quotes: a closing quote must be followed by a blank or the line's end";
        let refused = Refused { kind: ProblemKind::Quoting, message: message.to_owned(), certain: true };
        let is_open = |release: &Release| release.quotes == Quotes::Open;
        let words = self.asked.among.any(is_open).then(|| split_line_as(line.text, Quotes::Open).ok()).flatten();
        if words.is_none() && !self.asked.server.has_tables && split_line_as(line.text, Quotes::Open).is_ok() {
            // Valkey 9 has begun to take such a line, and others may follow.
            self.has_newer_value |= self.asked.server.knowledge != Knowledge::Outside && !line.has_placeholder;
            keep_problem(&mut self.loaded.problems, line.refuse(None, Refused { certain: false, ..refused }));
            return None;
        }
        let some_refuse = self.asked.among.any(|release| !is_open(release));
        if words.is_none() || (some_refuse && self.asked.server.knowledge == Knowledge::Version) {
            keep_problem(&mut self.loaded.problems, line.refuse(None, Refused { certain: words.is_none(), ..refused }));
        }
        words
    }

    fn directive(&mut self, line: &Line, name: &str, words: Vec<Vec<u8>>) -> Result<(), Refused> {
        let origin = line.origin;
        match (name, words.as_slice()) {
            ("sentinel", []) => Ok(()),
            ("include", [file]) => {
                self.include(&String::from_utf8_lossy(file), line);
                Ok(())
            }
            ("rename-command", [_, _]) => self.rename(words, origin),
            ("user", [_, ..]) => {
                self.users.user(&words).map_err(|error| Refused::doubtful(error.to_string()))?;
                self.apply(Cow::Owned(name.to_owned()), words, origin);
                Ok(())
            }
            ("loadmodule", [_, ..]) => {
                self.apply(Cow::Owned(name.to_owned()), words, origin);
                Ok(())
            }
            ("sentinel", _) => self.sentinel(words, line),
            ("include", [_, _, ..]) | ("rename-command", [_, _, _, ..])
                if !self.asked.server.has_tables && !is_malformed(&ValueKind::Text, &words) =>
            {
                self.has_newer_value |= self.asked.server.knowledge != Knowledge::Outside && !line.has_placeholder;
                if name == "include" {
                    self.unseen("", UnseenPart::Include, Some(origin));
                }
                let refused = Refused::arity("too many arguments, unless a newer release takes more");
                Err(Refused { certain: false, ..refused })
            }
            ("include" | "rename-command" | "user" | "loadmodule", _) => {
                Err(Refused::arity("wrong number of arguments"))
            }
            _ => self.ask(name, words, line),
        }
    }

    /// Asks the releases that the server may be; a refusal may stand beside what one of them takes.
    fn ask(&mut self, name: &str, words: Vec<Vec<u8>>, line: &Line) -> Result<(), Refused> {
        let origin = line.origin;
        let answer = self.asked.ask(name, words);
        if answer.needs_newer_release && !line.has_placeholder {
            match &answer.refused {
                Some(refused) if refused.kind == ProblemKind::UnknownDirective => self.has_newer_name = true,
                None if !is_directive(name) => self.has_newer_name = true,
                _ => self.has_newer_value = true,
            }
        }
        match answer.accepted {
            Some(Accepted::Own(directive, words)) => self.take(directive, words, origin)?,
            Some(Accepted::OfModule(words)) => self.apply(Cow::Owned(name.to_owned()), words, origin),
            Some(Accepted::Added(name, words)) => self.apply(Cow::Borrowed(name), words, origin),
            Some(Accepted::Nothing) | None => {}
        }
        answer.refused.map_or(Ok(()), Err)
    }

    fn take(&mut self, directive: &'static Directive, words: Vec<Vec<u8>>, origin: &Origin) -> Result<(), Refused> {
        let words = match directive.kind {
            ValueKind::Ignored => return Ok(()),
            // Anything but a pair saves nothing, and what stood before is gone all the same.
            ValueKind::LaxSave if words.len() > 2 => Vec::new(),
            _ => words,
        };
        if directive.name == "dir" {
            let folder = self.absolute(&String::from_utf8_lossy(words.first().map_or(&[], Vec::as_slice)));
            if matches!(self.files.read(&folder), FileSeen::Missing | FileSeen::Text(_)) {
                self.missing_directory.get_or_insert((folder, origin.clone()));
                return Err(Refused {
                    kind: ProblemKind::File,
                    message: "there is no such folder".to_owned(),
                    certain: false,
                });
            }
            self.loaded.directory = Some(folder.clone());
            self.directory = folder;
        }
        self.apply(Cow::Borrowed(directive.name), words, origin);
        Ok(())
    }

    /// A module that is loaded may know names that its server does not, from Redis 8.0 on.
    fn doubt_names(&mut self) {
        let may_know = self.asked.among.any(|release| release.modules == ModuleNames::Any);
        if !may_know || self.loaded.last("loadmodule").is_none() {
            return;
        }
        self.has_newer_name = false;
        for problem in &mut self.loaded.problems {
            problem.certain &= problem.kind != ProblemKind::UnknownDirective;
        }
    }

    fn include(&mut self, file: &str, line: &Line) {
        let origin = line.origin;
        if line.has_placeholder {
            self.unseen(file, UnseenPart::Include, Some(origin));
            return;
        }
        if self.depth >= MAX_DEPTH {
            let message = "includes without end: redis-server crashes";
            if !self.loaded.problems.iter().any(|problem| problem.stage == Stage::Crash) {
                self.problem(Stage::Crash, ProblemKind::File, Some(origin.clone()), message);
            }
            return;
        }
        let mut text = Text::default();
        self.append_file(&mut text, file, Some(origin));
        self.depth += 1;
        self.text(&text);
        self.depth -= 1;
    }

    fn rename(&mut self, words: Vec<Vec<u8>>, origin: &Origin) -> Result<(), Refused> {
        let [command, to] = words.as_slice() else { return Err(Refused::arity("wrong number of arguments")) };
        if command.contains(&b'|') {
            let message = "rename-command of a subcommand crashes redis-server 7.0";
            self.problem_of_known_releases(Stage::Crash, ProblemKind::Value, Some(origin.clone()), message);
            return Ok(());
        }
        self.commands.rename(command, to)?;
        self.apply(Cow::Borrowed("rename-command"), words, origin);
        Ok(())
    }

    /// Tells the host names that nothing resolves.
    fn unresolved(&mut self) {
        let pending = std::mem::take(&mut self.by_name);
        if sentinel::resolves(&self.loaded) {
            return;
        }
        for mut problem in pending {
            // The line may stand where we don't see it.
            problem.certain &= self.loaded.unseen.is_empty();
            self.loaded.problems.push(problem);
        }
    }

    fn sentinel(&mut self, words: Vec<Vec<u8>>, line: &Line) -> Result<(), Refused> {
        if self.loaded.mode == Mode::Server {
            let message = "a sentinel directive, but the server is not a Sentinel".to_owned();
            return Err(Refused { certain: true, ..Refused::value(message) });
        }
        sentinel::check(&words, &self.loaded)?;
        // Redis before 6.2 resolves host names unasked, and refuses `resolve-hostnames`.
        let server = self.asked.server;
        if sentinel::needs_resolving(&words) && !server.is_redis_before([6, 2, 0]) {
            let is_known = server.knowledge == Knowledge::Version && !server.may_be_newer();
            let message = "sentinel monitor: a host name needs the line `sentinel resolve-hostnames yes`".to_owned();
            let refused = Refused { certain: is_known, ..Refused::value(message) };
            self.by_name.push(line.refuse(Some("sentinel monitor"), refused));
        }
        self.apply(Cow::Borrowed("sentinel"), words, line.origin);
        Ok(())
    }

    fn apply(&mut self, name: Cow<'static, str>, words: Vec<Vec<u8>>, origin: &Origin) {
        let first = || words.first().map(|word| String::from_utf8_lossy(word).to_ascii_lowercase());
        let secret = is_secret_directive(&name)
            || (name == "sentinel" && first().is_some_and(|first| is_secret_directive(&first)));
        let words = words.into_iter().map(|word| Word::new(word, secret)).collect();
        self.loaded.applied.push(Applied { name, words, origin: origin.clone() });
    }

    fn problem(&mut self, stage: Stage, kind: ProblemKind, origin: Option<Origin>, message: &str) {
        keep_problem(&mut self.loaded.problems, new_problem(stage, kind, origin, message));
    }

    /// Keeps a problem that a release after the newest table may not have.
    fn problem_of_known_releases(&mut self, stage: Stage, kind: ProblemKind, origin: Option<Origin>, message: &str) {
        let mut problem = new_problem(stage, kind, origin, message);
        if self.asked.server.may_be_newer() {
            problem.certain = false;
            problem.message.push_str(", unless a newer release allows it");
            self.has_newer_value |= self.asked.server.knowledge != Knowledge::Outside;
        }
        keep_problem(&mut self.loaded.problems, problem);
    }
}

fn new_problem(stage: Stage, kind: ProblemKind, origin: Option<Origin>, message: &str) -> Problem {
    Problem {
        stage,
        kind,
        origin,
        line: None,
        column: None,
        directive: None,
        message: message.to_owned(),
        certain: stage != Stage::Start,
        placeholder: false,
    }
}
