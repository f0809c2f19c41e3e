//! Loads a server's command line and configuration files into a list of directives, with their origins and problems.
//!
//! A real server exits at the first problem. The loader continues, so that all problems can be reported.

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

/// The bytes that each directive is charged against the memory budget, in addition to its words.
const LINE: usize = 256;

/// Loads the configuration as the server would at startup. Never fails: the errors on which the server would exit are
/// in [`Loaded::problems`].
#[must_use]
pub fn load(start: &Start) -> Loaded {
    load_with_doubt(start).loaded
}

/// The result of [`load`], with details for which the public type `Loaded` has no fields.
#[derive(Default)]
pub(crate) struct Outcome {
    pub(crate) loaded: Loaded,
    /// True if the configuration has a line that only a release missing from `versions.txt` may accept.
    pub(crate) needs_newer_release: bool,
    /// The path in the first `dir` directive whose directory does not exist, and the origin of that directive.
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

/// Returns `newest`, in which a problem stays certain only if the `older` releases fail to start too and the server's
/// version is within the known range. Releases differ in how they parse the command line.
fn agreed(mut newest: Loaded, older: &[Loaded], knowledge: Knowledge) -> Loaded {
    let all_refuse = is_refused(&newest) && older.iter().all(is_refused);
    for problem in &mut newest.problems {
        problem.certain &= all_refuse && knowledge != Knowledge::Outside;
    }
    newest
}

fn load_reading(start: &Start, reading: &Reading) -> Outcome {
    let command_line = &reading.arguments;
    let is_sentinel = start.argv0.contains("redis-sentinel")
        || start.argv0.contains("valkey-sentinel")
        || start.argv0.contains("keydb-sentinel")
        || start.args.iter().any(|argument| argument == b"--sentinel");
    let mut loader = Loader {
        files: start.files,
        asked: TargetServer { server: start.server, among: reading.releases, is_sentinel },
        directory: start.working_dir.to_owned(),
        loaded: Loaded {
            mode: if is_sentinel { Mode::Sentinel } else { Mode::Server },
            exits: command_line.exits,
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
    if !command_line.exits {
        loader.main(command_line, start.stdin);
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
    /// The problems for masters that a Sentinel monitors by host name. They are fatal unless `resolve-hostnames yes`
    /// appears anywhere in the configuration.
    by_name: Vec<Problem>,
    budget: Budget,
    depth: usize,
    /// True once a directive's name was read that only a release missing from `versions.txt` may accept.
    has_newer_name: bool,
    /// True once a value was read that only a release missing from `versions.txt` may accept.
    has_newer_value: bool,
    missing_directory: Option<(String, Origin)>,
}

impl Loader<'_> {
    fn main(&mut self, command_line: &Arguments, stdin: Option<&[u8]>) {
        let mut text = Text::default();
        if let Some(file) = &command_line.file {
            self.append_file(&mut text, &String::from_utf8_lossy(file), None);
        }
        if command_line.stdin {
            match stdin {
                Some(stdin) => text.push(Part::Stdin, stdin),
                None => self.unseen("-", UnseenPart::Input, None),
            }
        }
        text.push_options(&command_line.options, command_line.began.clone());
        self.text(&text);
        if self.loaded.mode == Mode::Sentinel && command_line.file.is_none() {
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

    /// Appends the content of the file `name` to `text`. If `name` is a glob pattern, appends all matching files.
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

    fn unseen(&mut self, path: &str, part: UnseenPart, origin: Option<&Origin>) {
        let applied = self.loaded.applied.len();
        let origin = origin.cloned();
        self.loaded.unseen.push(Unseen { path: path.to_owned(), what: part, origin, applied });
    }

    /// Returns the paths of the files that match the glob `pattern`, sorted bytewise.
    fn matching(&mut self, pattern: &str, origin: Option<&Origin>) -> Vec<String> {
        let mut paths = vec![String::new()];
        for segment in pattern.split('/').filter(|segment| !segment.is_empty()) {
            if !segment.contains(['*', '?', '[']) {
                for folder in &mut paths {
                    folder.extend(["/", segment]);
                }
                continue;
            }
            let mut next_paths = Vec::new();
            for folder in paths {
                // Charge for the work: the pattern may be tried at each byte of a name, and each match is extended by
                // the rest of the path.
                let names = self.files.list(&folder);
                let costs =
                    names.iter().flatten().map(|name| folder.len() + pattern.len() + name.len() * segment.len());
                match names.as_ref().filter(|_| self.files.take_room(costs.sum())) {
                    Some(names) => {
                        let matching_names = names.iter().filter(|name| fits(segment, name));
                        next_paths.extend(matching_names.map(|name| format!("{folder}/{name}")));
                    }
                    None => self.unseen(&folder, UnseenPart::Names, origin),
                }
            }
            paths = next_paths;
        }
        paths.retain(|path| self.files.read(path) != FileSeen::Missing);
        paths.sort();
        paths
    }

    fn absolute(&self, path: &str) -> String {
        if path.starts_with('/') { path.to_owned() } else { format!("{}/{path}", self.directory.trim_end_matches('/')) }
    }

    fn text(&mut self, text: &Text) {
        for (number, line, origin) in text.lines() {
            if line.is_empty() || line.first() == Some(&b'#') {
                continue;
            }
            // The cost includes the number of earlier directives, because some lines are compared with all of them.
            if !self.files.take_room(LINE + 2 * line.len() + self.loaded.applied.len()) {
                return self.unseen("", UnseenPart::MoreLines, Some(&origin));
            }
            self.line(&Line::new(number, line, &origin));
        }
        let is_replica = self.first_word("replicaof").is_some_and(|host| host != b"no");
        if self.first_word("cluster-enabled").is_some_and(|value| value == b"yes") && is_replica {
            let message = "replicaof is not allowed where cluster-enabled is yes";
            self.problem_of_known_releases(Stage::Config, ProblemKind::Conflict, None, message);
        }
    }

    /// Returns the first argument of the last directive `name`, in lower case.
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
                Some(character) if name.contains(is_look_alike) => {
                    format!("{shown}: the line has {character}; type it again")
                }
                Some(character) => format!("{shown}: {}; the line has {character}", refused.message),
                None => format!("{shown}: {}", refused.message),
            };
            keep_problem(&mut self.loaded.problems, line.refuse(Some(&shown), Refused { message, ..refused }));
        }
    }

    /// Splits `line` into words, and records a problem if its quotes are invalid. Returns `None` if no possible release
    /// can split the line.
    fn split(&mut self, line: &Line) -> Option<Vec<Vec<u8>>> {
        if let Ok(words) = split_line(line.text) {
            return Some(words);
        }
        let message = "a line with unbalanced quotes: a closing quote must be followed by a blank or the line's end";
        let refused = Refused { kind: ProblemKind::Quoting, message: message.to_owned(), certain: true };
        let is_open = |release: &Release| release.quotes == Quotes::Open;
        let words = self.asked.among.any(is_open).then(|| split_line_as(line.text, Quotes::Open).ok()).flatten();
        if words.is_none() && !self.asked.server.has_tables && split_line_as(line.text, Quotes::Open).is_ok() {
            // Valkey 9 accepts text after a closing quote, and newer releases of other products may do so too.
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

    /// Checks a directive against each possible release, and applies it if any release accepts it. The result can still
    /// be an error, if another release refuses the directive.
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
            // Before Redis 7.0, a `save` with more than one pair adds no save point, but still clears the defaults.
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

    /// Marks unknown directives as uncertain if a module is loaded, because from Redis 8.0 on a module may define any
    /// name.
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
        let [command, new_name] = words.as_slice() else { return Err(Refused::arity("wrong number of arguments")) };
        if command.contains(&b'|') {
            let message = "rename-command of a subcommand crashes redis-server 7.0";
            self.problem_of_known_releases(Stage::Crash, ProblemKind::Value, Some(origin.clone()), message);
            return Ok(());
        }
        self.commands.rename(command, new_name)?;
        self.apply(Cow::Borrowed("rename-command"), words, origin);
        Ok(())
    }

    /// Reports each `sentinel monitor` with a host name, unless `sentinel resolve-hostnames yes` is set.
    fn unresolved(&mut self) {
        let pending = std::mem::take(&mut self.by_name);
        if sentinel::resolves(&self.loaded) {
            return;
        }
        for mut problem in pending {
            // `resolve-hostnames yes` may be in a file that could not be read.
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
        // Redis before 6.2 always resolves host names, and refuses `resolve-hostnames`.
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
        let is_secret = is_secret_directive(&name)
            || (name == "sentinel" && first().is_some_and(|first| is_secret_directive(&first)));
        let words = words.into_iter().map(|word| Word::new(word, is_secret)).collect();
        self.loaded.applied.push(Applied { name, words, origin: origin.clone() });
    }

    fn problem(&mut self, stage: Stage, kind: ProblemKind, origin: Option<Origin>, message: &str) {
        keep_problem(&mut self.loaded.problems, new_problem(stage, kind, origin, message));
    }

    /// Records a problem, as uncertain if the server may be newer than all releases in `versions.txt`.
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
