//! `cp`, `mv`, `install`, `ln`, `rm`, `touch` and `mkdir`: which files there are after them.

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
    pub(super) fn run_copy(&mut self, name: &str, call: &Call, mut state: State) -> State {
        let copy = Copy::read(name, call.arguments());
        if copy.is_none() || ['r', 'R', 'a'].into_iter().any(|letter| has_option(call, letter)) {
            // Somebody may look into the copy of a folder.
            self.note_operands("", call, &state);
        }
        // Options that are not known: its last word is what it writes, or it may be a folder.
        let Some(copy) = copy else { return self.forget_words(name, call, state) };
        let copy = self.with_contents(copy, &state);
        state.status = Status::Success;
        let makes_parents = name == "install" && has_option(call, 'D');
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

    /// `cp -r FOLDER/. TARGET` copies what the folder holds: of one that an object mounts that is known.
    fn with_contents(&self, copy: Copy, state: &State) -> Copy {
        let [source] = copy.sources.as_slice() else { return copy };
        let folder = source.known().and_then(|source| source.strip_suffix("/.")).filter(|_| copy.keeps_links);
        let Some(Path::Known(folder)) = folder.map(|folder| absolute(&Text::from(folder), state)) else { return copy };
        let Some(names) = self.world.list(&folder).filter(|_| self.world.is_given(&folder)) else { return copy };
        let is_folder = matches!(absolute(&copy.target, state), Path::Known(target) if
            matches!(state.files.look(&target, self.world), AtPath::Folder));
        if !is_folder || names.is_empty() || names.iter().any(|name| name.contains('/')) {
            return copy;
        }
        let sources = names.iter().map(|name| Text::from(format!("{folder}/{name}"))).collect();
        // The links lead to files that are copied with them.
        Copy { sources, into_folder: true, keeps_links: false, ..copy }
    }

    /// What is at the target of several files, which has to be a folder; nothing for one file. A folder that is not seen is
    /// taken to be there for a copy: a server that starts from it could not start else.
    fn folder_of(&self, copy: &Copy, state: &State) -> Option<AtPath> {
        if copy.sources.len() < 2 && !copy.into_folder {
            return None;
        }
        match absolute(&copy.target, state) {
            Path::Known(target) => Some(state.files.look(&target, self.world)),
            Path::Unknown(needs) => Some(AtPath::Unknown(needs)),
        }
    }

    fn forget_known(&mut self, path: &str, why: &'static str, state: &mut State) {
        self.forget_file(&Path::Known(path.to_owned()), &Needs::thing(why), state);
    }

    /// A copy of which it is not known whether it goes to its target or into it.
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

    /// Where a file goes: into a folder under its own name, or to the target.
    fn target_of(&self, source: &Text, copy: &Copy, state: &State) -> Option<String> {
        let Path::Known(target) = absolute(&copy.target, state) else { return None };
        let is_folder = copy.into_folder
            || copy.target.known().is_some_and(|word| {
                word.ends_with('/') || word == "." || word.ends_with("/.") || word.ends_with("/..")
            })
            || copy.sources.len() > 1
            || match state.files.look(&target, self.world) {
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
        let writes = state.files.can_write(target, self.world);
        if is_itself && copy.is_move {
            return Status::Unknown; // Busybox says nothing, others refuse it.
        }
        if is_itself || writes == Some(false) {
            return Status::Failure;
        }
        let seen = self.look(&from, state);
        if matches!(copy.if_there, IfThere::Kept | IfThere::Updated) && self.keep_existing(target, copy, state) {
            return Status::Success;
        }
        match seen {
            AtPath::File(_) if copy.keeps_links && self.world.is_link(&from) => {
                self.forget_known(target, "a copy of a link without its file", state);
                Status::Success
            }
            // What is written to it from now on goes to where it is now.
            AtPath::File(_) if copy.is_move && state.streams.is_written(&self.world.locate(&from)) => {
                self.forget_known(target, "a move while it is written", state);
                self.forget_known(&from, "a move while it is written", state);
                Status::Unknown
            }
            AtPath::File(content) => {
                self.write(target, content, state);
                if writes.is_none() {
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
                // It fails without `-r`, and so does a move into itself.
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

    /// Copies or moves a file whose path is not known.
    fn copy_unknown(&mut self, source: &Text, target: &str, copy: &Copy, state: &mut State) {
        self.forget_known(target, "a copy of a file that is not known", state);
        if copy.is_move {
            self.forget_file(&absolute(source, state), &Needs::thing("a move"), state);
        }
    }

    /// `cp -n` and `cp -u`: whether something is or may be at the target, which then stays or is unknown.
    fn keep_existing(&mut self, target: &str, copy: &Copy, state: &mut State) -> bool {
        self.note_made(target);
        match state.files.look(target, self.world) {
            AtPath::Missing => false,
            AtPath::File(_) if copy.if_there == IfThere::Kept => true,
            AtPath::File(_) | AtPath::Folder | AtPath::Unknown(_) => {
                self.forget_known(target, "a copy that is made where there is none", state);
                true
            }
        }
    }

    /// A link shows what its target has; of those to files that can be written nothing is known.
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
            match state.files.look(&to, self.world) {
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
            let writes = state.files.can_write(&to, self.world);
            state.files.link(&to, content, self.world);
            return State { status: Status::of(writes), ..state };
        }
        self.note_operands("", call, &state);
        // A file with two names: what is written to one changes the other.
        state.files.spoil_all(&Needs::thing("a link"));
        self.note_any();
        State { status: Status::Unknown, ..state }
    }

    /// Writes a known file in the place of a symbolic link to it; `None` if the reading may not assume that.
    fn link_as_copy(&mut self, call: &Call, source: &Text, target: &Text, state: &mut State) -> Option<Status> {
        if !has_option(call, 's') || !self.world.assumes_link_is_copy() {
            return None;
        }
        let Path::Known(to) = absolute(target, state) else { return None };
        let is_free = has_option(call, 'f') || matches!(state.files.look(&to, self.world), AtPath::Missing);
        if !is_free || is_folder(&to) != Some(false) {
            return None;
        }
        // A relative link starts in its own folder.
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
        let takes_folders = call.arguments().iter().any(may_take_folders);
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
            let seen = state.files.look(path, self.world);
            if !matches!(seen, AtPath::Missing) && self.world.is_writable(path) != Some(true) {
                state.status = Status::Unknown;
            }
            if matches!(seen, AtPath::Folder) && !takes_folders {
                state.status = Status::Failure;
                continue;
            }
            if matches!(seen, AtPath::Missing) {
                state.status = if is_forced { state.status } else { Status::Failure };
                continue;
            }
            if !matches!(seen, AtPath::File(_)) {
                // Whether there is one, `-f` or not, decides how it ends.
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
            let writes = state.files.can_write(&path, self.world);
            if writes != Some(true) {
                state.status = if writes.is_some() { Status::Failure } else { Status::Unknown };
            }
            self.note_made(&path);
            if matches!(state.files.look(&path, self.world), AtPath::Missing) {
                self.write(&path, Content::default(), &mut state);
            }
        }
        state
    }

    pub(super) fn run_make_folder(&mut self, call: &Call, mut state: State) -> State {
        state.status = Status::Success;
        let mut skips = false;
        let makes_parents = call.arguments().iter().any(|word| matches!(word.known(), Some("-p" | "--parents")));
        for word in call.arguments() {
            if std::mem::take(&mut skips) {
                continue;
            }
            if word.known_start().starts_with('-') {
                skips = matches!(word.known(), Some("-m" | "--mode"));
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
                    if !matches!(state.files.look(&path, self.world), AtPath::Folder) {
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

    /// Makes the folders above a path that may not be there.
    fn make_parents(&mut self, path: &str, state: &mut State) {
        for (at, _) in path.match_indices('/').skip(1) {
            let folder = path.get(..at).unwrap_or_default();
            if matches!(state.files.look(folder, self.world), AtPath::Missing | AtPath::Unknown(_)) {
                state.files.make_folder(folder, self.world);
            }
        }
    }
}

/// Whether an option of `rm` has it go on where there is no file.
fn is_forced(word: &Text) -> bool {
    word.known()
        .is_some_and(|word| word == "--force" || word.starts_with('-') && !word.starts_with("--") && word.contains('f'))
}

/// Whether an option of `rm` has it take folders.
fn may_take_folders(word: &Text) -> bool {
    let start = word.known_start();
    start.starts_with('-') && (word.known().is_none() || start.contains(['r', 'R', 'd']) && start != "--force")
}

/// Whether an option of a call holds this letter.
fn has_option(call: &Call, letter: char) -> bool {
    call.arguments().iter().map(Text::known_start).any(|start| start.starts_with('-') && start.contains(letter))
}
