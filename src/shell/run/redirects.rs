//! Simulates a command's redirections, and reads from its standard input.

use super::content::FileContent;
use super::field::ExpandedField;
use super::interpreter::Interpreter;
use super::paths::{ResolvedPath, resolve_absolute_path};
use super::state::{ExitStatus, ShellState};
use super::streams::ShellStream;
use super::world::PathEntry;
use crate::needs::Needs;
use crate::shell::dialect::Dialect;
use crate::shell::syntax::{CommandKind, Redirect, RedirectKind, ShellCommand, ShellWord};
use crate::shell::text::{PartialText, TextPiece, TextShape};

/// The stream that a redirection opens, and the file descriptors that point to it.
struct OpenedRedirect {
    descriptors: Vec<u32>,
    stream: ShellStream,
    /// `Some(true)` if the redirection's target can be opened, `Some(false)` if not, and `None` if that is unknown. The
    /// command does not run if opening fails.
    succeeds: Option<bool>,
}

/// The file descriptors as they were before a command's redirections.
#[derive(Clone)]
struct SavedDescriptors {
    streams: Vec<(u32, Option<ShellStream>)>,
    /// The number of files that enclosing commands had open before this command's redirections were applied.
    open_file_count: usize,
}

impl Interpreter<'_> {
    /// Calls `run` with the redirections applied, and restores the file descriptors afterwards. If a redirection fails,
    /// `on_failure` is called in place of `run`.
    pub(super) fn run_with_redirects(
        &mut self,
        redirects: &[Redirect],
        mut state: ShellState,
        on_failure: impl FnOnce(&mut Self, ShellState) -> Option<ShellState>,
        run: impl FnOnce(&mut Self, ShellState) -> Option<ShellState>,
    ) -> Option<ShellState> {
        let mut saved = SavedDescriptors { streams: Vec::new(), open_file_count: state.streams.open_files.len() };
        let mut succeeds = Some(true);
        for redirect in redirects {
            let opened = self.open_redirect(redirect, &mut state)?;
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
            Some(false) => {
                return on_failure(
                    self,
                    ShellState { status: ExitStatus::Failure, ..restore_descriptors(state, saved) },
                );
            }
            None => {
                let skipped = self.clone_state_and_charge_budget(&state);
                on_failure(
                    self,
                    ShellState { status: ExitStatus::Failure, ..restore_descriptors(skipped, saved.clone()) },
                )
            }
        };
        let end = run(self, state).map(|end| restore_descriptors(end, saved));
        self.join_states(end, skipped)
    }

    /// Handles a failed redirection of a special builtin: `sh` exits, which gives `None`, and bash continues in the
    /// returned state.
    pub(super) fn handle_failed_redirect_of_special_builtin(&mut self, state: ShellState) -> Option<ShellState> {
        if self.dialect == Dialect::Posix { self.exit_current_shell(state) } else { Some(state) }
    }

    /// Handles a failed redirection of a compound command; `None` if the shell certainly exits. busybox continues even
    /// under `set -e`, so in `sh` that option becomes unknown.
    pub(super) fn handle_failed_redirect_of_compound(&mut self, mut state: ShellState) -> Option<ShellState> {
        if self.dialect == Dialect::Posix && state.options.errexit == Some(true) {
            state.options.errexit = None;
        }
        self.exit_if_errexit_applies(state)
    }

    /// Applies redirections for the rest of the script, as `exec` without a command does.
    pub(super) fn apply_redirects_for_rest_of_script(
        &mut self,
        redirects: &[Redirect],
        mut state: ShellState,
    ) -> Option<ShellState> {
        let mut failed_state = None;
        for redirect in redirects {
            let before = self.clone_state_and_charge_budget(&state);
            let opened = self.open_redirect(redirect, &mut state)?;
            if opened.succeeds != Some(true) {
                let files = state.files.clone();
                let end = self.handle_failed_redirect_of_special_builtin(ShellState {
                    status: ExitStatus::Failure,
                    files,
                    ..before
                });
                failed_state = self.join_states(failed_state, end);
            }
            if opened.succeeds == Some(false) {
                return failed_state;
            }
            for descriptor in opened.descriptors {
                state.streams.open.insert(descriptor, opened.stream.clone());
            }
        }
        self.join_states(Some(state), failed_state)
    }

    fn open_redirect(&mut self, redirect: &Redirect, state: &mut ShellState) -> Option<OpenedRedirect> {
        let (default, stream, succeeds) = match &redirect.kind {
            RedirectKind::HereDocument(word) => {
                (0, ShellStream::Input(self.expand_here_document(word, state)?), Some(true))
            }
            RedirectKind::HereString(word) => {
                let mut text = self.expand_word_without_splitting(word, state)?;
                text.push_str("\n");
                (0, ShellStream::Input(text), Some(true))
            }
            RedirectKind::Read(word) => match self.expand_redirect_target(word, state)? {
                Some(path) => {
                    let succeeds = self.can_open_for_reading(&path, state);
                    (0, self.open_file_for_reading(&path, state), succeeds)
                }
                None => (0, ShellStream::Null, Some(false)),
            },
            RedirectKind::ReadWrite(word) => {
                if let Some(path) = self.expand_redirect_target(word, state)? {
                    self.record_dev_tcp_use_as_possible_config_change(&path, state);
                    self.mark_file_unknown(&path, &Needs::thing("a file that is open for both"), state);
                }
                (0, ShellStream::Unknown(Needs::thing("a file that is open for both")), None)
            }
            RedirectKind::Write(word)
            | RedirectKind::Append(word)
            | RedirectKind::WriteBoth(word)
            | RedirectKind::AppendBoth(word) => match self.expand_redirect_target(word, state)? {
                Some(path) => {
                    let truncates = matches!(redirect.kind, RedirectKind::Write(_) | RedirectKind::WriteBoth(_));
                    if truncates && state.options.noclobber != Some(false) && !self.is_file_missing(&path, state) {
                        self.mark_file_unknown(&path, &Needs::thing("`set -C`"), state);
                        return Some(OpenedRedirect {
                            descriptors: vec![redirect.descriptor.unwrap_or(1)],
                            stream: ShellStream::Unknown(Needs::thing("a file that may be there")),
                            succeeds: None,
                        });
                    }
                    let succeeds = self.can_open_for_writing(&path, state);
                    (1, self.open_file_for_writing(path, truncates, state), succeeds)
                }
                None => (1, ShellStream::Null, Some(false)),
            },
            RedirectKind::Duplicate(word) => {
                let text = self.expand_word_without_splitting(word, state)?;
                let (stream, succeeds) = duplicate_descriptor_and_report_success(&text, state);
                (1, stream, succeeds)
            }
        };
        let descriptors = match redirect.kind {
            RedirectKind::WriteBoth(_) | RedirectKind::AppendBoth(_) => vec![1, 2],
            _ => vec![redirect.descriptor.unwrap_or(default)],
        };
        Some(OpenedRedirect { descriptors, stream, succeeds })
    }

    fn is_file_missing(&self, path: &ResolvedPath, state: &ShellState) -> bool {
        matches!(path, ResolvedPath::Known(path) if matches!(state.files.look_up_path(path, self.world), PathEntry::Missing))
    }

    fn can_open_for_reading(&mut self, path: &ResolvedPath, state: &ShellState) -> Option<bool> {
        match path {
            ResolvedPath::Known(path) if path.starts_with("/dev/") => Some(true),
            ResolvedPath::Known(path) => match self.look_up_path_and_record_read(path, state) {
                PathEntry::File(_) | PathEntry::Folder => Some(true),
                PathEntry::Missing => Some(false),
                PathEntry::Unknown(_) => None,
            },
            ResolvedPath::Unknown(_) => None,
        }
    }

    /// Returns `Some(true)` if `path` can be opened for writing; `None` if that is unknown. An unknown file is assumed
    /// not to be a folder, because a server could not read it otherwise.
    pub(super) fn can_open_for_writing(&self, path: &ResolvedPath, state: &ShellState) -> Option<bool> {
        match path {
            ResolvedPath::Known(path) if path.starts_with("/dev/") || path.starts_with("/proc/") => Some(true),
            ResolvedPath::Known(path) if matches!(state.files.look_up_path(path, self.world), PathEntry::Folder) => {
                Some(false)
            }
            ResolvedPath::Known(path) => state.files.can_write(path, self.world),
            ResolvedPath::Unknown(_) => None,
        }
    }

    /// Expands a here-document; `None` if the execution path ends. On an unset variable under `set -u`, bash exits,
    /// while dash continues without the text.
    fn expand_here_document(&mut self, word: &ShellWord, state: &mut ShellState) -> Option<PartialText> {
        let text = self.expand_word_without_splitting(word, state);
        if state.options.nounset == Some(false) || (text.is_none() && self.dialect == Dialect::Bash) {
            return text;
        }
        let text = text.filter(|text| text.pieces().iter().all(is_known_or_non_empty_piece));
        Some(
            text.unwrap_or_else(|| {
                PartialText::fully_unknown(Needs::answer("which variables of a here-document are set"))
            }),
        )
    }

    /// Returns the file that a redirection names. Returns `Some(None)` if bash rejects the target because it is not
    /// exactly one word, and `None` if the execution path ends.
    fn expand_redirect_target(&mut self, word: &ShellWord, state: &mut ShellState) -> Option<Option<ResolvedPath>> {
        if self.dialect == Dialect::Posix {
            let text = self.expand_word_without_splitting(word, state)?;
            return Some(Some(resolve_absolute_path(&text, state)));
        }
        let fields = self.expand_words_to_fields(std::slice::from_ref(word), state)?;
        Some(match fields.as_slice() {
            [ExpandedField::Single(text)] => Some(resolve_absolute_path(text, state)),
            [ExpandedField::UnknownWords(unknown), ..] => Some(resolve_absolute_path(&unknown.clone().into(), state)),
            [ExpandedField::Optional(_), ..] => {
                Some(ResolvedPath::Unknown(Needs::thing("a file whose name is an element of an array")))
            }
            [] | [ExpandedField::Single(_), ..] => None,
        })
    }

    /// Opens a file for reading, and returns a stream with the file's content.
    fn open_file_for_reading(&mut self, path: &ResolvedPath, state: &mut ShellState) -> ShellStream {
        match path {
            ResolvedPath::Known(path) if path == "/dev/null" => ShellStream::Input(PartialText::default()),
            ResolvedPath::Known(path) => {
                let is_written = state.streams.is_open_for_writing(&self.world.to_volume_qualified_path(path));
                self.record_file_as_open_for_nested_commands(path, true, state);
                match self.read_file_and_record_that_its_text_matters(path, state) {
                    PathEntry::File(content) if !is_written => {
                        ShellStream::Input(content.text_or_unknown_if_branch_dependent(path))
                    }
                    PathEntry::Unknown(needs) => ShellStream::Unknown(needs),
                    _ => ShellStream::Unknown(Needs::thing("the text of {}").with(path)),
                }
            }
            ResolvedPath::Unknown(needs) => ShellStream::Unknown(needs.clone()),
        }
    }

    /// Records a redirection to bash's `/dev/tcp/…`, because commands on that connection may reconfigure a running
    /// server.
    fn record_dev_tcp_use_as_possible_config_change(&mut self, path: &ResolvedPath, state: &ShellState) {
        if matches!(path, ResolvedPath::Known(path) if path.starts_with("/dev/tcp/"))
            && self.server_may_be_running(state)
        {
            self.record_possible_runtime_config_change("/dev/tcp");
        }
    }

    /// Opens a file for writing. The file is emptied at once if `truncates` is true or the file is missing.
    pub(super) fn open_file_for_writing(
        &mut self,
        path: ResolvedPath,
        truncates: bool,
        state: &mut ShellState,
    ) -> ShellStream {
        const TWICE: Needs = Needs::thing("a file that is written through two descriptors");
        self.record_dev_tcp_use_as_possible_config_change(&path, state);
        match path {
            ResolvedPath::Known(path) if path.starts_with("/dev/") || path.starts_with("/proc/") => ShellStream::Null,
            ResolvedPath::Known(path)
                if self.can_open_for_writing(&ResolvedPath::Known(path.clone()), state) == Some(false) =>
            {
                ShellStream::Null
            }
            ResolvedPath::Known(path) => {
                let is_already_open = self.check_if_open_and_make_readers_input_unknown(&path, state);
                self.record_file_as_open_for_nested_commands(&path, false, state);
                if is_already_open {
                    self.mark_file_unknown(&ResolvedPath::Known(path), &TWICE, state);
                    return ShellStream::Unknown(TWICE);
                }
                if truncates || matches!(state.files.look_up_path(&path, self.world), PathEntry::Missing) {
                    self.overwrite_file_without_checking_if_open(&path, FileContent::default(), state);
                }
                ShellStream::File(path)
            }
            ResolvedPath::Unknown(needs) => {
                state.files.mark_writable_files_unknown(&needs);
                self.record_that_any_file_may_be_written();
                ShellStream::Unknown(needs.clone())
            }
        }
    }

    /// Returns the file or folder that is currently at `path`, and records the path as read.
    pub(super) fn look_up_path_and_record_read(&mut self, path: &str, state: &ShellState) -> PathEntry {
        self.charge_budget_for_storing_file_path(path);
        self.touched.read.insert(path.to_owned());
        state.files.look_up_path(path, self.world)
    }

    /// Returns the text on the current command's standard input.
    pub(super) fn read_stdin(&mut self, state: &ShellState) -> PartialText {
        match state.streams.stream_of_descriptor(0) {
            ShellStream::Input(text) => {
                self.has_read_shared_input |= !text.is_empty();
                text
            }
            ShellStream::Null => PartialText::default(),
            ShellStream::File(_) | ShellStream::Captured(_) => PartialText::fully_unknown(Needs::thing("its input")),
            ShellStream::Unknown(needs) => PartialText::fully_unknown(needs),
        }
    }
}

fn is_known_or_non_empty_piece(piece: &TextPiece) -> bool {
    !matches!(piece, TextPiece::Unknown(unknown) if unknown.shape > TextShape::Token)
}

/// Simulates `>&N` or `>&-`. Returns the stream to redirect to, and `Some(true)` if the redirection succeeds or `None`
/// if that is unknown.
fn duplicate_descriptor_and_report_success(
    descriptor: &PartialText,
    state: &mut ShellState,
) -> (ShellStream, Option<bool>) {
    match descriptor.as_known_str().map(str::parse::<u32>) {
        Some(Ok(from)) => {
            let stream = state.streams.stream_of_descriptor(from);
            if let ShellStream::Input(_) = stream {
                // Both descriptors share one read position, so the input that remains on the original is unknown.
                state.streams.open.insert(from, ShellStream::Unknown(Needs::answer("what is left of a shared input")));
            }
            (stream, Some(true))
        }
        Some(Err(_)) if descriptor.as_known_str() == Some("-") => (ShellStream::Null, Some(true)),
        _ => (ShellStream::Unknown(Needs::thing("a descriptor that is not known")), None),
    }
}

/// Restores the descriptors that a command redirected. Input that was read through other descriptors stays consumed.
fn restore_descriptors(mut state: ShellState, saved: SavedDescriptors) -> ShellState {
    state.streams.open_files.truncate(saved.open_file_count);
    for (descriptor, stream) in saved.streams.into_iter().rev() {
        match stream {
            Some(stream) => drop(state.streams.open.insert(descriptor, stream)),
            None => drop(state.streams.open.remove(&descriptor)),
        }
    }
    state
}

impl ShellCommand {
    /// Returns true for `{ (…) > A; } > B`, a redirected group around only a redirected subshell. dash and busybox drop
    /// the subshell's redirections there, while bash applies both.
    pub(super) fn is_redirected_group_around_redirected_subshell(&self) -> bool {
        !self.redirects.is_empty() && is_group_around_redirected_subshell(&self.kind)
    }
}

fn is_group_around_redirected_subshell(kind: &CommandKind) -> bool {
    let CommandKind::Group(list) = kind else { return false };
    let [item] = list.as_slice() else { return false };
    let [inner] = item.first.commands.as_slice() else { return false };
    let is_alone = item.rest.is_empty() && !item.is_background && !item.first.is_negated;
    is_alone
        && match &inner.kind {
            CommandKind::Subshell(_) => !inner.redirects.is_empty(),
            group => inner.redirects.is_empty() && is_group_around_redirected_subshell(group),
        }
}
