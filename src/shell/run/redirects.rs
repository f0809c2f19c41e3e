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

/// What a redirection opens.
struct Opened {
    descriptors: Vec<u32>,
    stream: Stream,
    /// Whether that succeeds: else the command is not run.
    succeeds: Option<bool>,
}

/// What was open before.
#[derive(Clone)]
struct Before {
    streams: Vec<(u32, Option<Stream>)>,
    /// How many files were held.
    held: usize,
}

impl Interpreter<'_> {
    /// Runs a command with its redirections, which end with it. Where one fails the command is not run, and `refuse` says what
    /// follows.
    pub(super) fn run_redirected(
        &mut self,
        redirects: &[Redirect],
        mut state: State,
        refuse: impl FnOnce(&mut Self, State) -> Option<State>,
        run: impl FnOnce(&mut Self, State) -> Option<State>,
    ) -> Option<State> {
        let mut before = Before { streams: Vec::new(), held: state.streams.held.len() };
        let mut succeeds = Some(true);
        for redirect in redirects {
            let opened = self.open(redirect, &mut state)?;
            if opened.succeeds != Some(true) {
                succeeds = opened.succeeds;
            }
            for descriptor in opened.descriptors {
                before.streams.push((descriptor, state.streams.open.insert(descriptor, opened.stream.clone())));
            }
            if succeeds == Some(false) {
                break;
            }
        }
        let skipped = match succeeds {
            Some(true) => None,
            Some(false) => return refuse(self, State { status: Status::Failure, ..close(state, before) }),
            None => {
                let skipped = self.fork(&state);
                refuse(self, State { status: Status::Failure, ..close(skipped, before.clone()) })
            }
        };
        let end = run(self, state).map(|end| close(end, before));
        self.join(end, skipped)
    }

    /// What follows a special builtin that could not open a file: `sh` ends.
    pub(super) fn end_refused(&mut self, state: State) -> Option<State> {
        if self.dialect == Dialect::Posix { self.exit(state) } else { Some(state) }
    }

    /// What follows a compound command that could not open a file: busybox goes on, whatever `set -e` says.
    pub(super) fn pass_refused(&mut self, mut state: State) -> Option<State> {
        if self.dialect == Dialect::Posix && state.options.ends_on_failure == Some(true) {
            state.options.ends_on_failure = None;
        }
        self.end_on_failure(state)
    }

    /// Opens what redirections name for good, as `exec` does.
    pub(super) fn keep_redirected(&mut self, redirects: &[Redirect], mut state: State) -> Option<State> {
        let mut refused = None;
        for redirect in redirects {
            let before = self.fork(&state);
            let opened = self.open(redirect, &mut state)?;
            if opened.succeeds != Some(true) {
                let files = state.files.clone();
                let end = self.end_refused(State { status: Status::Failure, files, ..before });
                refused = self.join(refused, end);
            }
            if opened.succeeds == Some(false) {
                return refused;
            }
            for descriptor in opened.descriptors {
                state.streams.open.insert(descriptor, opened.stream.clone());
            }
        }
        self.join(Some(state), refused)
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
                    let is_new = matches!(redirect.kind, RedirectKind::Write(_) | RedirectKind::WriteBoth(_));
                    if is_new && state.options.keeps_files != Some(false) && !self.is_missing(&path, state) {
                        self.forget_file(&path, &Needs::thing("`set -C`"), state);
                        return Some(Opened {
                            descriptors: vec![redirect.descriptor.unwrap_or(1)],
                            stream: Stream::Unknown(Needs::thing("a file that may be there")),
                            succeeds: None,
                        });
                    }
                    let succeeds = self.opens_for_writing(&path, state);
                    (1, self.open_output(path, is_new, state), succeeds)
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
        matches!(path, Path::Known(path) if matches!(state.files.look(path, self.world), AtPath::Missing))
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

    /// An unseen file is assumed not to be a folder: otherwise a server could not read it.
    pub(super) fn opens_for_writing(&self, path: &Path, state: &State) -> Option<bool> {
        match path {
            Path::Known(path) if path.starts_with("/dev/") || path.starts_with("/proc/") => Some(true),
            Path::Known(path) if matches!(state.files.look(path, self.world), AtPath::Folder) => Some(false),
            Path::Known(path) => state.files.can_write(path, self.world),
            Path::Unknown(_) => None,
        }
    }

    /// The text of a here-document. Under `set -u` bash ends at a variable that is not set; dash goes on without the text.
    fn expand_here_document(&mut self, word: &Word, state: &mut State) -> Option<Text> {
        let text = self.expand_text(word, state);
        if state.options.refuses_unset == Some(false) || (text.is_none() && self.dialect == Dialect::Bash) {
            return text;
        }
        let text = text.filter(|text| text.pieces().iter().all(is_set));
        Some(text.unwrap_or_else(|| Text::any(Needs::answer("which variables of a here-document are set"))))
    }

    /// The file that a redirection names; nothing inside where bash finds several words, or none, and refuses them.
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

    /// What reading a file gives.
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

    /// Notes that bash opens a connection: what goes over it may change a server.
    fn note_connection(&mut self, path: &Path, state: &State) {
        if matches!(path, Path::Known(path) if path.starts_with("/dev/tcp/")) && self.has_server(state) {
            self.change_server("/dev/tcp");
        }
    }

    /// Opens a file to be written; a new one is empty at once.
    pub(super) fn open_output(&mut self, path: Path, is_new: bool, state: &mut State) -> Stream {
        const TWICE: Needs = Needs::thing("a file that is written through two descriptors");
        self.note_connection(&path, state);
        match path {
            Path::Known(path) if path.starts_with("/dev/") || path.starts_with("/proc/") => Stream::Nowhere,
            Path::Known(path) if self.opens_for_writing(&Path::Known(path.clone()), state) == Some(false) => {
                Stream::Nowhere
            }
            Path::Known(path) => {
                let is_held = self.is_held(&path, state);
                self.hold(&path, false, state);
                if is_held {
                    self.forget_file(&Path::Known(path), &TWICE, state);
                    return Stream::Unknown(TWICE);
                }
                if is_new || matches!(state.files.look(&path, self.world), AtPath::Missing) {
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

    /// What is at a path now; it counts as read.
    pub(super) fn look(&mut self, path: &str, state: &State) -> AtPath {
        self.note(path);
        self.touched.read.insert(path.to_owned());
        state.files.look(path, self.world)
    }

    /// What a command reads from its standard input.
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

/// `>&N` and `>&-`: the stream, and whether opening it succeeds.
fn duplicate(descriptor: &Text, state: &mut State) -> (Stream, Option<bool>) {
    match descriptor.known().map(str::parse::<u32>) {
        Some(Ok(from)) => {
            let stream = state.streams.get(from);
            if let Stream::Input(_) = stream {
                // What is read through one of the two is gone for the other.
                state.streams.open.insert(from, Stream::Unknown(Needs::answer("what is left of a shared input")));
            }
            (stream, Some(true))
        }
        Some(Err(_)) if descriptor.known() == Some("-") => (Stream::Nowhere, Some(true)),
        _ => (Stream::Unknown(Needs::thing("a descriptor that is not known")), None),
    }
}

/// Puts descriptors back to what they were; what was read through others stays read.
fn close(mut state: State, before: Before) -> State {
    state.streams.held.truncate(before.held);
    for (descriptor, stream) in before.streams.into_iter().rev() {
        match stream {
            Some(stream) => drop(state.streams.open.insert(descriptor, stream)),
            None => drop(state.streams.open.remove(&descriptor)),
        }
    }
    state
}

impl Command {
    /// Whether dash and busybox drop the redirections of a subshell because the group that holds nothing else has some too. bash
    /// follows both.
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
