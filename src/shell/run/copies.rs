//! The effects of `cp`, `mv`, `install`, `ln`, `rm`, `touch` and `mkdir` on a container's files.

use super::call::Call;
use super::content::Content;
use super::copy::{Copy, IfThere};
use super::interpreter::Interpreter;
use super::names::is_folder;
use super::paths::{Path, absolute};
use super::state::{State, Status};
use super::world::AtPath;
use crate::needs::Needs;
use crate::shell::text::Text;

impl Interpreter<'_> {
    pub(super) fn run_copy(&mut self, program: &str, call: &Call, mut state: State) -> State {
        let copy = Copy::read(program, call.arguments());
        if copy.is_none() || ['r', 'R', 'a'].into_iter().any(|letter| has_option(call, letter)) {
            // A later command may read the copy of a folder, so the operands are recorded as read.
            self.note_operands("", call, &state);
        }
        // With unknown options the target is uncertain: the last word may be the written file or a folder.
        let Some(copy) = copy else { return self.forget_words(program, call, state) };
        let copy = self.with_contents(copy, &state);
        state.status = Status::Success;
        let makes_parents = program == "install" && has_option(call, 'D');
        if let (true, Path::Known(target)) = (makes_parents, absolute(&copy.target, &state)) {
            self.make_parents(&target, &mut state);
        }
        let folder = self.folder_of(&copy, &state);
        for source in &copy.sources {
            match folder {
                Some(AtPath::Missing | AtPath::File(_)) => {
                    state.status = Status::Failure;
                    continue;
                }
                Some(AtPath::Unknown(_)) if copy.is_move => {
                    self.forget_target(source, &copy, &mut state);
                    continue;
                }
                _ => {}
            }
            let Some(target) = self.target_of(source, &copy, &state) else {
                self.forget_target(source, &copy, &mut state);
                continue;
            };
            let status = self.copy_file(source, &target, &copy, &mut state);
            if status != Status::Success {
                state.status = status;
            }
        }
        state
    }

    /// Rewrites `cp -r FOLDER/. TARGET` as a copy of each file in `FOLDER`, if `FOLDER` is a mount with known files.
    fn with_contents(&self, copy: Copy, state: &State) -> Copy {
        let [source] = copy.sources.as_slice() else { return copy };
        let folder = source.known().and_then(|source| source.strip_suffix("/.")).filter(|_| copy.keeps_links);
        let Some(Path::Known(folder)) = folder.map(|folder| absolute(&Text::from(folder), state)) else { return copy };
        let Some(names) = self.world.list(&folder).filter(|_| self.world.is_given(&folder)) else { return copy };
        let is_folder = matches!(absolute(&copy.target, state), Path::Known(target) if
            matches!(state.files.look_up_path(&target, self.world), AtPath::Folder));
        if !is_folder || names.is_empty() || names.iter().any(|name| name.contains('/')) {
            return copy;
        }
        let sources = names.iter().map(|name| Text::from(format!("{folder}/{name}"))).collect();
        // The symbolic links in the mount stay valid, because the files that they point to are copied too.
        Copy { sources, into_folder: true, keeps_links: false, ..copy }
    }

    /// Looks up the target of a copy that requires a folder (several sources, or `-t`); `None` for any other copy. The
    /// caller assumes that an unknown folder exists, because a server that reads the copies could not start otherwise.
    fn folder_of(&self, copy: &Copy, state: &State) -> Option<AtPath> {
        if copy.sources.len() < 2 && !copy.into_folder {
            return None;
        }
        match absolute(&copy.target, state) {
            Path::Known(target) => Some(state.files.look_up_path(&target, self.world)),
            Path::Unknown(needs) => Some(AtPath::Unknown(needs)),
        }
    }

    fn forget_known(&mut self, path: &str, reason: &'static str, state: &mut State) {
        self.forget_file(&Path::Known(path.to_owned()), &Needs::thing(reason), state);
    }

    /// Marks both possible destinations as unknown, for a copy whose target may be a file or a folder.
    fn forget_target(&mut self, source: &Text, copy: &Copy, state: &mut State) {
        state.status = Status::Unknown;
        let target = absolute(&copy.target, state);
        if let (Path::Known(target), Some(source)) = (&target, source.known()) {
            let inside = format!("{target}/{}", super::names::base_name(source));
            self.forget_file(&Path::Known(inside), &Needs::thing("a copy"), state);
        }
        self.forget_file(&target, &Needs::thing("a copy"), state);
        if copy.is_move {
            self.forget_file(&absolute(source, state), &Needs::thing("a move"), state);
        }
    }

    /// Returns the path that `source` is copied to: the target, or a file in it if the target is a folder. Returns
    /// `None` if the path is unknown.
    fn target_of(&self, source: &Text, copy: &Copy, state: &State) -> Option<String> {
        let Path::Known(target) = absolute(&copy.target, state) else { return None };
        let is_folder = copy.into_folder
            || copy.target.known().is_some_and(|word| {
                word.ends_with('/') || word == "." || word.ends_with("/.") || word.ends_with("/..")
            })
            || copy.sources.len() > 1
            || match state.files.look_up_path(&target, self.world) {
                AtPath::Folder => true,
                AtPath::File(_) | AtPath::Missing => false,
                AtPath::Unknown(_) => is_folder(&target)?,
            };
        if !is_folder {
            return Some(target);
        }
        let name = super::names::base_name(source.known()?.trim_end_matches('/'));
        Some(super::paths::normalise(&format!("{target}/{name}")).into_owned())
    }

    fn copy_file(&mut self, source: &Text, target: &str, copy: &Copy, state: &mut State) -> Status {
        let Path::Known(from) = absolute(source, state) else {
            self.copy_unknown(source, target, copy, state);
            return Status::Unknown;
        };
        if copy.if_there == IfThere::Replaced {
            state.files.unlink(target, self.world);
        }
        let is_itself = self.world.locate(&from) == self.world.locate(target);
        let is_writable = state.files.can_write(target, self.world);
        if is_itself && copy.is_move {
            return Status::Unknown; // Busybox accepts this silently; other programs fail.
        }
        if is_itself || is_writable == Some(false) {
            return Status::Failure;
        }
        let source_entry = self.look(&from, state);
        if matches!(copy.if_there, IfThere::Kept | IfThere::Updated) && self.keep_existing(target, copy, state) {
            return Status::Success;
        }
        match source_entry {
            AtPath::File(_) if copy.keeps_links && self.world.is_link(&from) => {
                self.forget_known(target, "a copy of a link without its file", state);
                Status::Success
            }
            // The file is open for writing, so later writes go to the moved file.
            AtPath::File(_) if copy.is_move && state.streams.is_written(&self.world.locate(&from)) => {
                self.forget_known(target, "a move while it is written", state);
                self.forget_known(&from, "a move while it is written", state);
                Status::Unknown
            }
            AtPath::File(content) => {
                self.write(target, content, state);
                if is_writable.is_none() {
                    return Status::Unknown;
                }
                if copy.is_move {
                    self.remove(&from, state);
                }
                Status::Success
            }
            AtPath::Missing => Status::Failure,
            AtPath::Folder => {
                state.files.forget_below(target, &Needs::thing("a copy of a folder"), self.world);
                self.note_any();
                // Copying a folder fails without `-r`, and so does moving a folder into itself.
                Status::Unknown
            }
            AtPath::Unknown(needs) => {
                self.note_written(target);
                state.files.forget(target, &needs, self.world);
                if copy.is_move {
                    self.forget_file(&Path::Known(from), &Needs::thing("a move that may fail"), state);
                }
                Status::Unknown
            }
        }
    }

    /// Copies or moves a file whose path is unknown.
    fn copy_unknown(&mut self, source: &Text, target: &str, copy: &Copy, state: &mut State) {
        self.forget_known(target, "a copy of a file that is not known", state);
        if copy.is_move {
            self.forget_file(&absolute(source, state), &Needs::thing("a move"), state);
        }
    }

    /// Handles `cp -n` and `cp -u`. Returns true if the target exists or may exist; the target then stays unchanged or
    /// becomes unknown.
    fn keep_existing(&mut self, target: &str, copy: &Copy, state: &mut State) -> bool {
        self.note_made(target);
        match state.files.look_up_path(target, self.world) {
            AtPath::Missing => false,
            AtPath::File(_) if copy.if_there == IfThere::Kept => true,
            AtPath::File(_) | AtPath::Folder | AtPath::Unknown(_) => {
                self.forget_known(target, "a copy that is made where there is none", state);
                true
            }
        }
    }

    /// Runs `ln`. A symbolic link to a read-only mounted file gets that file's content. A link to a writable file makes
    /// all writable files unknown, unless the link may be assumed to be a copy.
    pub(super) fn run_link(&mut self, call: &Call, mut state: State) -> State {
        let words: Vec<&Text> = call.arguments().iter().filter(|word| !word.known_start().starts_with('-')).collect();
        if let [source, target] = words.as_slice()
            && let Some(status) = self.link_as_copy(call, source, target, &mut state)
        {
            return State { status, ..state };
        }
        if let [source, target] = words.as_slice()
            && source.known().is_some_and(|source| source.starts_with('/'))
            && let (Path::Known(from), Path::Known(to)) = (absolute(source, &state), absolute(target, &state))
            && self.world.is_given(&from)
            && let AtPath::File(content) = self.look(&from, &state)
            && is_folder(&to) == Some(false)
            && has_option(call, 's')
        {
            match state.files.look_up_path(&to, self.world) {
                AtPath::File(_) | AtPath::Folder if !has_option(call, 'f') => {
                    return State { status: Status::Failure, ..state };
                }
                AtPath::Unknown(_) if !has_option(call, 'f') => {
                    self.forget_file(&Path::Known(to), &Needs::thing("`ln` without `-f`"), &mut state);
                    return State { status: Status::Unknown, ..state };
                }
                _ => {}
            }
            self.note_written(&to);
            state.files.unlink(&to, self.world);
            let is_writable = state.files.can_write(&to, self.world);
            state.files.link(&to, content, self.world);
            return State { status: Status::of(is_writable), ..state };
        }
        self.note_operands("", call, &state);
        // A link gives a file two names, and a write to one name changes the other, so writable files become unknown.
        state.files.spoil_all(&Needs::thing("a link"));
        self.note_any();
        State { status: Status::Unknown, ..state }
    }

    /// Simulates `ln -s` by copying the known source file to the link's path; `None` if that cannot be assumed.
    fn link_as_copy(&mut self, call: &Call, source: &Text, target: &Text, state: &mut State) -> Option<Status> {
        if !has_option(call, 's') || !self.world.assumes_link_is_copy() {
            return None;
        }
        let Path::Known(to) = absolute(target, state) else { return None };
        let is_free = has_option(call, 'f') || matches!(state.files.look_up_path(&to, self.world), AtPath::Missing);
        if !is_free || is_folder(&to) != Some(false) {
            return None;
        }
        // A relative symbolic link is resolved from the folder that contains the link.
        let source = source.known()?;
        let folder = if source.starts_with('/') { "" } else { to.rsplit_once('/')?.0 };
        let Path::Known(from) = absolute(&Text::from(format!("{folder}/{source}")), state) else { return None };
        let AtPath::File(content) = self.look(&from, state) else { return None };
        self.note_written(&to);
        state.files.write(&to, content, self.world);
        Some(Status::of(state.files.can_write(&to, self.world)))
    }

    pub(super) fn run_remove(&mut self, call: &Call, mut state: State) -> State {
        state.status = Status::Success;
        let removes_folders = call.arguments().iter().any(may_take_folders);
        let is_forced = call.arguments().iter().any(is_forced);
        for word in call.arguments() {
            if word.known_start().starts_with('-') {
                continue;
            }
            let path = absolute(word, &state);
            let Path::Known(path) = &path else {
                self.forget_file(&path, &Needs::thing("`rm`"), &mut state);
                state.status = Status::Unknown;
                continue;
            };
            let entry = state.files.look_up_path(path, self.world);
            if !matches!(entry, AtPath::Missing) && self.world.is_writable(path) != Some(true) {
                state.status = Status::Unknown;
            }
            if matches!(entry, AtPath::Folder) && !removes_folders {
                state.status = Status::Failure;
                continue;
            }
            if matches!(entry, AtPath::Missing) {
                state.status = if is_forced { state.status } else { Status::Failure };
                continue;
            }
            if !matches!(entry, AtPath::File(_)) {
                // The exit status depends on whether the path exists, with or without `-f`.
                state.status = Status::Unknown;
                state.files.forget_below(path, &Needs::thing("`rm`"), self.world);
                self.note_any();
            }
            self.remove(path, &mut state);
        }
        state
    }

    pub(super) fn run_touch(&mut self, call: &Call, mut state: State) -> State {
        state.status = Status::Success;
        for word in call.arguments() {
            let Path::Known(path) = absolute(word, &state) else {
                state.status = Status::Unknown;
                continue;
            };
            let is_writable = state.files.can_write(&path, self.world);
            if is_writable != Some(true) {
                state.status = if is_writable.is_some() { Status::Failure } else { Status::Unknown };
            }
            self.note_made(&path);
            if matches!(state.files.look_up_path(&path, self.world), AtPath::Missing) {
                self.write(&path, Content::default(), &mut state);
            }
        }
        state
    }

    pub(super) fn run_make_folder(&mut self, call: &Call, mut state: State) -> State {
        state.status = Status::Success;
        let mut is_option_value = false;
        let makes_parents = call.arguments().iter().any(|word| matches!(word.known(), Some("-p" | "--parents")));
        for word in call.arguments() {
            if std::mem::take(&mut is_option_value) {
                continue;
            }
            if word.known_start().starts_with('-') {
                is_option_value = matches!(word.known(), Some("-m" | "--mode"));
                if !matches!(word.known(), Some("-p" | "--parents")) {
                    state.status = Status::Unknown;
                }
                continue;
            }
            match absolute(word, &state) {
                Path::Known(path) => {
                    self.note_made(&path);
                    if makes_parents {
                        self.make_parents(&path, &mut state);
                    }
                    if state.files.has_folder(&path, self.world) == Some(true) {
                        state.files.make_folder(&path, self.world);
                    }
                    if !matches!(state.files.look_up_path(&path, self.world), AtPath::Folder) {
                        state.status = Status::Unknown;
                    }
                }
                Path::Unknown(_) => state.status = Status::Unknown,
            }
        }
        if !makes_parents {
            state.status = Status::Unknown;
        }
        state
    }

    /// Creates each parent folder of `path` that is missing or unknown.
    fn make_parents(&mut self, path: &str, state: &mut State) {
        for (index, _) in path.match_indices('/').skip(1) {
            let folder = path.get(..index).unwrap_or_default();
            if matches!(state.files.look_up_path(folder, self.world), AtPath::Missing | AtPath::Unknown(_)) {
                state.files.make_folder(folder, self.world);
            }
        }
    }
}

/// Returns true if an argument of `rm` is `-f` or `--force`, which ignores missing files.
fn is_forced(word: &Text) -> bool {
    word.known()
        .is_some_and(|word| word == "--force" || word.starts_with('-') && !word.starts_with("--") && word.contains('f'))
}

/// Returns true if an argument of `rm` may be an option that removes folders, such as `-r` or `-d`.
fn may_take_folders(word: &Text) -> bool {
    let start = word.known_start();
    start.starts_with('-') && (word.known().is_none() || start.contains(['r', 'R', 'd']) && start != "--force")
}

/// Returns true if any option of the command contains `letter`.
fn has_option(call: &Call, letter: char) -> bool {
    call.arguments().iter().map(Text::known_start).any(|start| start.starts_with('-') && start.contains(letter))
}
