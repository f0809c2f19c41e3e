//! Redirections, and reading and writing through descriptors.

use super::content::Content;
use super::field::Field;
use super::interpreter::Interpreter;
use super::paths::{Path, absolute};
use super::state::{State, Status};
use super::streams::Stream;
use super::world::AtPath;
use crate::needs::Needs;
use crate::shell::dialect::Dialect;
use crate::shell::syntax::{Command, CommandKind, Redirect, RedirectKind, Word};
use crate::shell::text::{Piece, Shape, Text};

/// The stream that a redirection opens, and the file descriptors that point to it.
struct Opened {
    descriptors: Vec<u32>,
    stream: Stream,
    /// `Some(true)` if opening succeeds, and `None` if that is unknown. The command does not run if opening fails.
    succeeds: Option<bool>,
}

/// The file descriptors as they were before a command's redirections.
#[derive(Clone)]
struct Before {
    streams: Vec<(u32, Option<Stream>)>,
    /// The number of files that the enclosing commands had open.
    held: usize,
}

impl Interpreter<'_> {
    /// Calls `run` with the redirections applied, and restores the file descriptors afterwards. If a redirection fails,
    /// `on_failure` is called in place of `run`.
    pub(super) fn run_redirected(
        &mut self,
        redirects: &[Redirect],
        mut state: State,
        on_failure: impl FnOnce(&mut Self, State) -> Option<State>,
        run: impl FnOnce(&mut Self, State) -> Option<State>,
    ) -> Option<State> {
        let mut saved = Before { streams: Vec::new(), held: state.streams.held.len() };
        let mut succeeds = Some(true);
        for redirect in redirects {
            let opened = self.open(redirect, &mut state)?;
            if opened.succeeds != Some(true) {
                succeeds = opened.succeeds;
            }
            for descriptor in opened.descriptors {
                saved.streams.push((descriptor, state.streams.open.insert(descriptor, opened.stream.clone())));
            }
            if succeeds == Some(false) {
                break;
            }
        }
        let skipped = match succeeds {
            Some(true) => None,
            Some(false) => return on_failure(self, State { status: Status::Failure, ..close(state, saved) }),
            None => {
                let skipped = self.fork(&state);
                on_failure(self, State { status: Status::Failure, ..close(skipped, saved.clone()) })
            }
        };
        let end = run(self, state).map(|end| close(end, saved));
        self.join(end, skipped)
    }

    /// Handles a failed redirection of a special builtin: `sh` exits, and bash continues.
    pub(super) fn end_refused(&mut self, state: State) -> Option<State> {
        if self.dialect == Dialect::Posix { self.exit(state) } else { Some(state) }
    }

    /// Handles a failed redirection of a compound command, after which busybox continues even under `set -e`.
    pub(super) fn pass_refused(&mut self, mut state: State) -> Option<State> {
        if self.dialect == Dialect::Posix && state.options.ends_on_failure == Some(true) {
            state.options.ends_on_failure = None;
        }
        self.end_on_failure(state)
    }

    /// Applies redirections for the rest of the script, as `exec` without a command does.
    pub(super) fn keep_redirected(&mut self, redirects: &[Redirect], mut state: State) -> Option<State> {
        let mut failed_state = None;
        for redirect in redirects {
            let before = self.fork(&state);
            let opened = self.open(redirect, &mut state)?;
            if opened.succeeds != Some(true) {
                let files = state.files.clone();
                let end = self.end_refused(State { status: Status::Failure, files, ..before });
                failed_state = self.join(failed_state, end);
            }
            if opened.succeeds == Some(false) {
                return failed_state;
            }
            for descriptor in opened.descriptors {
                state.streams.open.insert(descriptor, opened.stream.clone());
            }
        }
        self.join(Some(state), failed_state)
    }

    fn open(&mut self, redirect: &Redirect, state: &mut State) -> Option<Opened> {
        let (default, stream, succeeds) = match &redirect.kind {
            RedirectKind::Here(word) => (0, Stream::Input(self.expand_here_document(word, state)?), Some(true)),
            RedirectKind::HereString(word) => {
                let mut text = self.expand_text(word, state)?;
                text.push_str("\n");
                (0, Stream::Input(text), Some(true))
            }
            RedirectKind::Read(word) => match self.expand_target(word, state)? {
                Some(path) => {
                    let succeeds = self.opens_for_reading(&path, state);
                    (0, self.open_input(&path, state), succeeds)
                }
                None => (0, Stream::Nowhere, Some(false)),
            },
            RedirectKind::ReadWrite(word) => {
                if let Some(path) = self.expand_target(word, state)? {
                    self.note_connection(&path, state);
                    self.forget_file(&path, &Needs::thing("a file that is open for both"), state);
                }
                (0, Stream::Unknown(Needs::thing("a file that is open for both")), None)
            }
            RedirectKind::Write(word)
            | RedirectKind::Append(word)
            | RedirectKind::WriteBoth(word)
            | RedirectKind::AppendBoth(word) => match self.expand_target(word, state)? {
                Some(path) => {
                    let truncates = matches!(redirect.kind, RedirectKind::Write(_) | RedirectKind::WriteBoth(_));
                    if truncates && state.options.keeps_files != Some(false) && !self.is_missing(&path, state) {
                        self.forget_file(&path, &Needs::thing("`set -C`"), state);
                        return Some(Opened {
                            descriptors: vec![redirect.descriptor.unwrap_or(1)],
                            stream: Stream::Unknown(Needs::thing("a file that may be there")),
                            succeeds: None,
                        });
                    }
                    let succeeds = self.opens_for_writing(&path, state);
                    (1, self.open_output(path, truncates, state), succeeds)
                }
                None => (1, Stream::Nowhere, Some(false)),
            },
            RedirectKind::Duplicate(word) => {
                let text = self.expand_text(word, state)?;
                let (stream, succeeds) = duplicate(&text, state);
                (1, stream, succeeds)
            }
        };
        let descriptors = match redirect.kind {
            RedirectKind::WriteBoth(_) | RedirectKind::AppendBoth(_) => vec![1, 2],
            _ => vec![redirect.descriptor.unwrap_or(default)],
        };
        Some(Opened { descriptors, stream, succeeds })
    }

    fn is_missing(&self, path: &Path, state: &State) -> bool {
        matches!(path, Path::Known(path) if matches!(state.files.look_up_path(path, self.world), AtPath::Missing))
    }

    fn opens_for_reading(&mut self, path: &Path, state: &State) -> Option<bool> {
        match path {
            Path::Known(path) if path.starts_with("/dev/") => Some(true),
            Path::Known(path) => match self.look(path, state) {
                AtPath::File(_) | AtPath::Folder => Some(true),
                AtPath::Missing => Some(false),
                AtPath::Unknown(_) => None,
            },
            Path::Unknown(_) => None,
        }
    }

    /// Returns `Some(true)` if `path` can be opened for writing; `None` if that is unknown. An unknown file is assumed
    /// not to be a folder, because a server could not read it otherwise.
    pub(super) fn opens_for_writing(&self, path: &Path, state: &State) -> Option<bool> {
        match path {
            Path::Known(path) if path.starts_with("/dev/") || path.starts_with("/proc/") => Some(true),
            Path::Known(path) if matches!(state.files.look_up_path(path, self.world), AtPath::Folder) => Some(false),
            Path::Known(path) => state.files.can_write(path, self.world),
            Path::Unknown(_) => None,
        }
    }

    /// Expands a here-document. On an unset variable under `set -u`, bash exits, while dash continues without the text.
    fn expand_here_document(&mut self, word: &Word, state: &mut State) -> Option<Text> {
        let text = self.expand_text(word, state);
        if state.options.refuses_unset == Some(false) || (text.is_none() && self.dialect == Dialect::Bash) {
            return text;
        }
        let text = text.filter(|text| text.pieces().iter().all(is_set));
        Some(text.unwrap_or_else(|| Text::any(Needs::answer("which variables of a here-document are set"))))
    }

    /// Returns the file that a redirection names. Returns `Some(None)` if bash rejects the target because it is not
    /// exactly one word, and `None` if the execution path ends.
    fn expand_target(&mut self, word: &Word, state: &mut State) -> Option<Option<Path>> {
        if self.dialect == Dialect::Posix {
            let text = self.expand_text(word, state)?;
            return Some(Some(absolute(&text, state)));
        }
        let fields = self.expand_words(std::slice::from_ref(word), state)?;
        Some(match fields.as_slice() {
            [Field::One(text)] => Some(absolute(text, state)),
            [Field::Any(unknown), ..] => Some(absolute(&unknown.clone().into(), state)),
            [Field::Maybe(_), ..] => Some(Path::Unknown(Needs::thing("a file whose name is an element of an array"))),
            [] | [Field::One(_), ..] => None,
        })
    }

    /// Opens a file for reading, and returns a stream with the file's content.
    fn open_input(&mut self, path: &Path, state: &mut State) -> Stream {
        match path {
            Path::Known(path) if path == "/dev/null" => Stream::Input(Text::default()),
            Path::Known(path) => {
                let is_written = state.streams.is_written(&self.world.locate(path));
                self.hold(path, true, state);
                match self.search_file(path, state) {
                    AtPath::File(content) if !is_written => Stream::Input(content.text_or_unknown(path)),
                    AtPath::Unknown(needs) => Stream::Unknown(needs),
                    _ => Stream::Unknown(Needs::thing("the text of {}").with(path)),
                }
            }
            Path::Unknown(needs) => Stream::Unknown(needs.clone()),
        }
    }

    /// Records a redirection to bash's `/dev/tcp/…`, because commands on that connection may reconfigure a running
    /// server.
    fn note_connection(&mut self, path: &Path, state: &State) {
        if matches!(path, Path::Known(path) if path.starts_with("/dev/tcp/")) && self.has_server(state) {
            self.change_server("/dev/tcp");
        }
    }

    /// Opens a file for writing. The file is emptied at once if `truncates` is true or the file is missing.
    pub(super) fn open_output(&mut self, path: Path, truncates: bool, state: &mut State) -> Stream {
        const TWICE: Needs = Needs::thing("a file that is written through two descriptors");
        self.note_connection(&path, state);
        match path {
            Path::Known(path) if path.starts_with("/dev/") || path.starts_with("/proc/") => Stream::Nowhere,
            Path::Known(path) if self.opens_for_writing(&Path::Known(path.clone()), state) == Some(false) => {
                Stream::Nowhere
            }
            Path::Known(path) => {
                let is_already_open = self.is_held(&path, state);
                self.hold(&path, false, state);
                if is_already_open {
                    self.forget_file(&Path::Known(path), &TWICE, state);
                    return Stream::Unknown(TWICE);
                }
                if truncates || matches!(state.files.look_up_path(&path, self.world), AtPath::Missing) {
                    self.put(&path, Content::default(), state);
                }
                Stream::File(path)
            }
            Path::Unknown(needs) => {
                state.files.forget_all(&needs);
                self.note_any();
                Stream::Unknown(needs.clone())
            }
        }
    }

    /// Returns the file or folder that is currently at `path`, and records the path as read.
    pub(super) fn look(&mut self, path: &str, state: &State) -> AtPath {
        self.note(path);
        self.touched.read.insert(path.to_owned());
        state.files.look_up_path(path, self.world)
    }

    /// Returns the text on the current command's standard input.
    pub(super) fn input(&mut self, state: &State) -> Text {
        match state.streams.get(0) {
            Stream::Input(text) => {
                self.reads_input |= !text.is_empty();
                text
            }
            Stream::Nowhere => Text::default(),
            Stream::File(_) | Stream::Captured(_) => Text::any(Needs::thing("its input")),
            Stream::Unknown(needs) => Text::any(needs),
        }
    }
}

fn is_set(piece: &Piece) -> bool {
    !matches!(piece, Piece::Unknown(unknown) if unknown.shape > Shape::Token)
}

/// Handles `>&N` and `>&-`. Returns the stream and whether the redirection succeeds (`None` if unknown).
fn duplicate(descriptor: &Text, state: &mut State) -> (Stream, Option<bool>) {
    match descriptor.known().map(str::parse::<u32>) {
        Some(Ok(from)) => {
            let stream = state.streams.get(from);
            if let Stream::Input(_) = stream {
                // Both descriptors share one read position, so the input that remains on the original is unknown.
                state.streams.open.insert(from, Stream::Unknown(Needs::answer("what is left of a shared input")));
            }
            (stream, Some(true))
        }
        Some(Err(_)) if descriptor.known() == Some("-") => (Stream::Nowhere, Some(true)),
        _ => (Stream::Unknown(Needs::thing("a descriptor that is not known")), None),
    }
}

/// Restores the descriptors that a command redirected. Input that was read through other descriptors stays consumed.
fn close(mut state: State, saved: Before) -> State {
    state.streams.held.truncate(saved.held);
    for (descriptor, stream) in saved.streams.into_iter().rev() {
        match stream {
            Some(stream) => drop(state.streams.open.insert(descriptor, stream)),
            None => drop(state.streams.open.remove(&descriptor)),
        }
    }
    state
}

impl Command {
    /// Returns true for `{ (…) > A; } > B`, a redirected group around only a redirected subshell. dash and busybox drop
    /// the subshell's redirections there, while bash applies both.
    pub(super) fn loses_redirects(&self) -> bool {
        !self.redirects.is_empty() && holds_redirected_subshell(&self.kind)
    }
}

fn holds_redirected_subshell(kind: &CommandKind) -> bool {
    let CommandKind::Group(list) = kind else { return false };
    let [item] = list.as_slice() else { return false };
    let [inner] = item.first.commands.as_slice() else { return false };
    let is_alone = item.rest.is_empty() && !item.is_background && !item.first.is_negated;
    is_alone
        && match &inner.kind {
            CommandKind::Subshell(_) => !inner.redirects.is_empty(),
            group => inner.redirects.is_empty() && holds_redirected_subshell(group),
        }
}
