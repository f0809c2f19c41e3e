//! The effects of `cp`, `mv`, `install`, `ln`, `rm`, `touch` and `mkdir` on a container's files.

use super::call::ExpandedCommand;
use super::content::FileContent;
use super::copy::{CopyCommand, OverwriteMode};
use super::interpreter::Interpreter;
use super::names::rule_out_folder_by_file_extension;
use super::paths::{ResolvedPath, resolve_absolute_path};
use super::state::{ExitStatus, ShellState};
use super::world::PathEntry;
use crate::needs::Needs;
use crate::shell::text::PartialText;

impl Interpreter<'_> {
    pub(super) fn run_copy_or_move(
        &mut self,
        program: &str,
        call: &ExpandedCommand,
        mut state: ShellState,
    ) -> ShellState {
        let copy = CopyCommand::parse_arguments(program, call.arguments());
        if copy.is_none() || ['r', 'R', 'a'].into_iter().any(|letter| has_option_letter(call, letter)) {
            // A later command may read the copied folder, so the operands count as files whose text a fix must not
            // change.
            self.record_operand_files_whose_text_may_matter("", call, &state);
        }
        // With unknown options the target is uncertain: the last word may be the written file or a folder.
        let Some(copy) = copy else { return self.mark_argument_paths_unknown(program, call, state) };
        let copy = self.replace_mounted_source_folder_with_its_files(copy, &state);
        state.status = ExitStatus::Success;
        let makes_parents = program == "install" && has_option_letter(call, 'D');
        if let (true, ResolvedPath::Known(target)) = (makes_parents, resolve_absolute_path(&copy.target, &state)) {
            self.make_parent_folders(&target, &mut state);
        }
        let folder = self.look_up_target_if_copy_requires_folder(&copy, &state);
        for source in &copy.sources {
            match folder {
                Some(PathEntry::Missing | PathEntry::File(_)) => {
                    state.status = ExitStatus::Failure;
                    continue;
                }
                Some(PathEntry::Unknown(_)) if copy.is_move => {
                    self.mark_copy_targets_and_moved_source_unknown(source, &copy, &mut state);
                    continue;
                }
                _ => {}
            }
            let Some(target) = self.resolve_copy_destination(source, &copy, &state) else {
                self.mark_copy_targets_and_moved_source_unknown(source, &copy, &mut state);
                continue;
            };
            let status = self.copy_or_move_one_source(source, &target, &copy, &mut state);
            if status != ExitStatus::Success {
                state.status = status;
            }
        }
        state
    }

    /// Rewrites `cp -r FOLDER/. TARGET` as a copy of each file in `FOLDER`, if `FOLDER` is a mount with known files.
    fn replace_mounted_source_folder_with_its_files(&self, copy: CopyCommand, state: &ShellState) -> CopyCommand {
        let [source] = copy.sources.as_slice() else { return copy };
        let folder = source.as_known_str().and_then(|source| source.strip_suffix("/.")).filter(|_| copy.keeps_links);
        let Some(ResolvedPath::Known(folder)) =
            folder.map(|folder| resolve_absolute_path(&PartialText::from(folder), state))
        else {
            return copy;
        };
        let Some(names) = self
            .world
            .list_folder_if_known_and_unchangeable(&folder)
            .filter(|_| self.world.is_in_read_only_mount(&folder))
        else {
            return copy;
        };
        let is_folder = matches!(resolve_absolute_path(&copy.target, state), ResolvedPath::Known(target) if
            matches!(state.files.look_up_path(&target, self.world), PathEntry::Folder));
        if !is_folder || names.is_empty() || names.iter().any(|name| name.contains('/')) {
            return copy;
        }
        let sources = names.iter().map(|name| PartialText::from(format!("{folder}/{name}"))).collect();
        // The symbolic links in the mount stay valid, because the files that they point to are copied too.
        CopyCommand { sources, into_folder: true, keeps_links: false, ..copy }
    }

    /// Looks up the target of a copy that requires a folder (several sources, or `-t`); `None` for any other copy. The
    /// caller assumes that an unknown folder exists, because a server that reads the copies could not start otherwise.
    fn look_up_target_if_copy_requires_folder(&self, copy: &CopyCommand, state: &ShellState) -> Option<PathEntry> {
        if copy.sources.len() < 2 && !copy.into_folder {
            return None;
        }
        match resolve_absolute_path(&copy.target, state) {
            ResolvedPath::Known(target) => Some(state.files.look_up_path(&target, self.world)),
            ResolvedPath::Unknown(needs) => Some(PathEntry::Unknown(needs)),
        }
    }

    fn mark_file_content_unknown(&mut self, path: &str, reason: &'static str, state: &mut ShellState) {
        self.mark_file_unknown(&ResolvedPath::Known(path.to_owned()), &Needs::thing(reason), state);
    }

    /// Handles a copy whose target may be a file or a folder: marks both possible destinations as unknown, and for a
    /// move also the source.
    fn mark_copy_targets_and_moved_source_unknown(
        &mut self,
        source: &PartialText,
        copy: &CopyCommand,
        state: &mut ShellState,
    ) {
        state.status = ExitStatus::Unknown;
        let target = resolve_absolute_path(&copy.target, state);
        if let (ResolvedPath::Known(target), Some(source)) = (&target, source.as_known_str()) {
            let inside = format!("{target}/{}", super::names::base_name(source));
            self.mark_file_unknown(&ResolvedPath::Known(inside), &Needs::thing("a copy"), state);
        }
        self.mark_file_unknown(&target, &Needs::thing("a copy"), state);
        if copy.is_move {
            self.mark_file_unknown(&resolve_absolute_path(source, state), &Needs::thing("a move"), state);
        }
    }

    /// Returns the path that `source` is copied to: the target, or a file in it if the target is a folder. Returns
    /// `None` if the path is unknown.
    fn resolve_copy_destination(&self, source: &PartialText, copy: &CopyCommand, state: &ShellState) -> Option<String> {
        let ResolvedPath::Known(target) = resolve_absolute_path(&copy.target, state) else { return None };
        let is_folder = copy.into_folder
            || copy.target.as_known_str().is_some_and(|word| {
                word.ends_with('/') || word == "." || word.ends_with("/.") || word.ends_with("/..")
            })
            || copy.sources.len() > 1
            || match state.files.look_up_path(&target, self.world) {
                PathEntry::Folder => true,
                PathEntry::File(_) | PathEntry::Missing => false,
                PathEntry::Unknown(_) => rule_out_folder_by_file_extension(&target)?,
            };
        if !is_folder {
            return Some(target);
        }
        let name = super::names::base_name(source.as_known_str()?.trim_end_matches('/'));
        Some(super::paths::normalise_path(&format!("{target}/{name}")).into_owned())
    }

    fn look_up_source_of_copy(&mut self, from: &str, copy: &CopyCommand, state: &mut ShellState) -> PathEntry {
        match self.look_up_path_and_record_read(from, state) {
            // An unread path may be a folder, whose copy can put any file below the target.
            PathEntry::Unknown(needs)
                if copy.is_recursive
                    && needs.is_unread_config()
                    && rule_out_folder_by_file_extension(from).is_none() =>
            {
                PathEntry::Folder
            }
            entry => entry,
        }
    }

    fn copy_or_move_one_source(
        &mut self,
        source: &PartialText,
        target: &str,
        copy: &CopyCommand,
        state: &mut ShellState,
    ) -> ExitStatus {
        let ResolvedPath::Known(from) = resolve_absolute_path(source, state) else {
            self.copy_or_move_from_unknown_path(source, target, copy, state);
            return ExitStatus::Unknown;
        };
        if copy.overwrite_mode == OverwriteMode::Replace {
            state.files.stop_treating_path_as_symlink(target, self.world);
        }
        let is_itself = self.world.to_volume_qualified_path(&from) == self.world.to_volume_qualified_path(target);
        let is_writable = state.files.can_write(target, self.world);
        if is_itself && copy.is_move {
            // busybox silently accepts a move of a file onto itself; other versions of `mv` fail.
            return ExitStatus::Unknown;
        }
        if is_itself || is_writable == Some(false) {
            return ExitStatus::Failure;
        }
        let source_entry = self.look_up_source_of_copy(&from, copy, state);
        if matches!(copy.overwrite_mode, OverwriteMode::Keep | OverwriteMode::KeepUnlessOlder)
            && self.should_skip_copy_and_mark_uncertain_target(target, copy, state)
        {
            return ExitStatus::Success;
        }
        match source_entry {
            PathEntry::File(_) if copy.keeps_links && self.world.is_symlink_created_by_volume_mount(&from) => {
                self.mark_file_content_unknown(target, "a copy of a link without its file", state);
                ExitStatus::Success
            }
            // An enclosing command has the source open for writing, and its later writes would go to the moved file.
            PathEntry::File(_)
                if copy.is_move && state.streams.is_open_for_writing(&self.world.to_volume_qualified_path(&from)) =>
            {
                self.mark_file_content_unknown(target, "a move while it is written", state);
                self.mark_file_content_unknown(&from, "a move while it is written", state);
                ExitStatus::Unknown
            }
            PathEntry::File(content) => {
                self.overwrite_file(target, content, state);
                if is_writable.is_none() {
                    return ExitStatus::Unknown;
                }
                if copy.is_move {
                    self.remove_file(&from, state);
                }
                ExitStatus::Success
            }
            PathEntry::Missing => ExitStatus::Failure,
            PathEntry::Folder => {
                let needs = Needs::thing("a copy of a folder");
                state.files.mark_folder_and_unchanged_writable_files_unknown(target, &needs, self.world);
                self.record_that_any_file_may_be_written();
                // Copying a folder fails without `-r`, and so does moving a folder into itself.
                ExitStatus::Unknown
            }
            PathEntry::Unknown(needs) => {
                self.record_write_for_race_detection(target);
                state.files.mark_file_unknown(target, &needs, self.world);
                if copy.is_move {
                    self.mark_file_unknown(&ResolvedPath::Known(from), &Needs::thing("a move that may fail"), state);
                }
                ExitStatus::Unknown
            }
        }
    }

    /// Simulates a copy or move from an unknown path: the target becomes unknown, and after a move so do all writable
    /// files.
    fn copy_or_move_from_unknown_path(
        &mut self,
        source: &PartialText,
        target: &str,
        copy: &CopyCommand,
        state: &mut ShellState,
    ) {
        self.mark_file_content_unknown(target, "a copy of a file that is not known", state);
        if copy.is_move {
            self.mark_file_unknown(&resolve_absolute_path(source, state), &Needs::thing("a move"), state);
        }
    }

    /// Returns true if `cp -n` or `cp -u` may skip the copy, because the target exists or may exist. The target becomes
    /// unknown unless it is a file that `cp -n` certainly keeps.
    fn should_skip_copy_and_mark_uncertain_target(
        &mut self,
        target: &str,
        copy: &CopyCommand,
        state: &mut ShellState,
    ) -> bool {
        self.record_path_that_script_creates_if_missing(target);
        match state.files.look_up_path(target, self.world) {
            PathEntry::Missing => false,
            PathEntry::File(_) if copy.overwrite_mode == OverwriteMode::Keep => true,
            PathEntry::File(_) | PathEntry::Folder | PathEntry::Unknown(_) => {
                self.mark_file_content_unknown(target, "a copy that is made where there is none", state);
                true
            }
        }
    }

    /// Runs `ln`. A symbolic link to a read-only mounted file gets that file's content. A link to a writable file makes
    /// all writable files unknown, unless the link may be assumed to be a copy.
    pub(super) fn run_ln(&mut self, call: &ExpandedCommand, mut state: ShellState) -> ShellState {
        let words: Vec<&PartialText> =
            call.arguments().iter().filter(|word| !word.known_prefix().starts_with('-')).collect();
        if let [source, target] = words.as_slice()
            && let Some(status) = self.simulate_symlink_as_copy(call, source, target, &mut state)
        {
            return ShellState { status, ..state };
        }
        if let [source, target] = words.as_slice()
            && source.as_known_str().is_some_and(|source| source.starts_with('/'))
            && let (ResolvedPath::Known(from), ResolvedPath::Known(to)) =
                (resolve_absolute_path(source, &state), resolve_absolute_path(target, &state))
            && self.world.is_in_read_only_mount(&from)
            && let PathEntry::File(content) = self.look_up_path_and_record_read(&from, &state)
            && rule_out_folder_by_file_extension(&to) == Some(false)
            && has_option_letter(call, 's')
        {
            match state.files.look_up_path(&to, self.world) {
                PathEntry::File(_) | PathEntry::Folder if !has_option_letter(call, 'f') => {
                    return ShellState { status: ExitStatus::Failure, ..state };
                }
                PathEntry::Unknown(_) if !has_option_letter(call, 'f') => {
                    self.mark_file_unknown(&ResolvedPath::Known(to), &Needs::thing("`ln` without `-f`"), &mut state);
                    return ShellState { status: ExitStatus::Unknown, ..state };
                }
                _ => {}
            }
            self.record_write_for_race_detection(&to);
            state.files.stop_treating_path_as_symlink(&to, self.world);
            let is_writable = state.files.can_write(&to, self.world);
            state.files.create_symlink_to_read_only_file(&to, content, self.world);
            return ShellState { status: ExitStatus::from_success(is_writable), ..state };
        }
        self.record_operand_files_whose_text_may_matter("", call, &state);
        // A link gives a file two names, and a write to one name changes the other, so writable files become unknown.
        state.files.mark_writable_files_unknown_despite_later_writes(&Needs::thing("a link"));
        self.record_that_any_file_may_be_written();
        ShellState { status: ExitStatus::Unknown, ..state }
    }

    /// Simulates `ln -s` by copying the known source file to the link's path, and returns the exit status; `None` if
    /// the link can't be treated as a copy.
    fn simulate_symlink_as_copy(
        &mut self,
        call: &ExpandedCommand,
        source: &PartialText,
        target: &PartialText,
        state: &mut ShellState,
    ) -> Option<ExitStatus> {
        if !has_option_letter(call, 's') || !self.world.treats_symlink_as_copy() {
            return None;
        }
        let ResolvedPath::Known(to) = resolve_absolute_path(target, state) else { return None };
        let is_free =
            has_option_letter(call, 'f') || matches!(state.files.look_up_path(&to, self.world), PathEntry::Missing);
        if !is_free || rule_out_folder_by_file_extension(&to) != Some(false) {
            return None;
        }
        // A relative symbolic link is resolved from the folder that contains the link.
        let source = source.as_known_str()?;
        let folder = if source.starts_with('/') { "" } else { to.rsplit_once('/')?.0 };
        let ResolvedPath::Known(from) = resolve_absolute_path(&PartialText::from(format!("{folder}/{source}")), state)
        else {
            return None;
        };
        let PathEntry::File(content) = self.look_up_path_and_record_read(&from, state) else { return None };
        self.record_write_for_race_detection(&to);
        state.files.write_file(&to, content, self.world);
        Some(ExitStatus::from_success(state.files.can_write(&to, self.world)))
    }

    pub(super) fn run_rm(&mut self, call: &ExpandedCommand, mut state: ShellState) -> ShellState {
        state.status = ExitStatus::Success;
        let removes_folders = call.arguments().iter().any(may_be_rm_option_that_removes_folders);
        let is_forced = call.arguments().iter().any(is_force_option_of_rm);
        for word in call.arguments() {
            if word.known_prefix().starts_with('-') {
                continue;
            }
            let path = resolve_absolute_path(word, &state);
            let ResolvedPath::Known(path) = &path else {
                self.mark_file_unknown(&path, &Needs::thing("`rm`"), &mut state);
                state.status = ExitStatus::Unknown;
                continue;
            };
            let entry = state.files.look_up_path(path, self.world);
            if !matches!(entry, PathEntry::Missing) && self.world.is_writable(path) != Some(true) {
                state.status = ExitStatus::Unknown;
            }
            if matches!(entry, PathEntry::Folder) && !removes_folders {
                state.status = ExitStatus::Failure;
                continue;
            }
            if matches!(entry, PathEntry::Missing) {
                state.status = if is_forced { state.status } else { ExitStatus::Failure };
                continue;
            }
            if !matches!(entry, PathEntry::File(_)) {
                // The exit status depends on whether the path exists, with or without `-f`.
                state.status = ExitStatus::Unknown;
                state.files.mark_folder_and_unchanged_writable_files_unknown(path, &Needs::thing("`rm`"), self.world);
                self.record_that_any_file_may_be_written();
            }
            self.remove_file(path, &mut state);
        }
        state
    }

    pub(super) fn run_touch(&mut self, call: &ExpandedCommand, mut state: ShellState) -> ShellState {
        state.status = ExitStatus::Success;
        for word in call.arguments() {
            let ResolvedPath::Known(path) = resolve_absolute_path(word, &state) else {
                state.status = ExitStatus::Unknown;
                continue;
            };
            let is_writable = state.files.can_write(&path, self.world);
            if is_writable != Some(true) {
                state.status = if is_writable.is_some() { ExitStatus::Failure } else { ExitStatus::Unknown };
            }
            self.record_path_that_script_creates_if_missing(&path);
            if matches!(state.files.look_up_path(&path, self.world), PathEntry::Missing) {
                self.overwrite_file(&path, FileContent::default(), &mut state);
            }
        }
        state
    }

    pub(super) fn run_mkdir(&mut self, call: &ExpandedCommand, mut state: ShellState) -> ShellState {
        state.status = ExitStatus::Success;
        let mut is_option_value = false;
        let makes_parents = call.arguments().iter().any(|word| matches!(word.as_known_str(), Some("-p" | "--parents")));
        for word in call.arguments() {
            if std::mem::take(&mut is_option_value) {
                continue;
            }
            if word.known_prefix().starts_with('-') {
                is_option_value = matches!(word.as_known_str(), Some("-m" | "--mode"));
                if !matches!(word.as_known_str(), Some("-p" | "--parents")) {
                    state.status = ExitStatus::Unknown;
                }
                continue;
            }
            match resolve_absolute_path(word, &state) {
                ResolvedPath::Known(path) => {
                    self.record_path_that_script_creates_if_missing(&path);
                    if makes_parents {
                        self.make_parent_folders(&path, &mut state);
                    }
                    if state.files.parent_folder_exists(&path, self.world) == Some(true) {
                        state.files.make_folder_if_path_is_free_and_writable(&path, self.world);
                    }
                    if !matches!(state.files.look_up_path(&path, self.world), PathEntry::Folder) {
                        state.status = ExitStatus::Unknown;
                    }
                }
                ResolvedPath::Unknown(_) => state.status = ExitStatus::Unknown,
            }
        }
        if !makes_parents {
            state.status = ExitStatus::Unknown;
        }
        state
    }

    /// Creates each parent folder of `path` that is missing or unknown.
    fn make_parent_folders(&mut self, path: &str, state: &mut ShellState) {
        for (index, _) in path.match_indices('/').skip(1) {
            let folder = path.get(..index).unwrap_or_default();
            if matches!(state.files.look_up_path(folder, self.world), PathEntry::Missing | PathEntry::Unknown(_)) {
                state.files.make_folder_if_path_is_free_and_writable(folder, self.world);
            }
        }
    }
}

/// Returns true if an argument of `rm` is `-f` or `--force`, which ignores missing files.
fn is_force_option_of_rm(word: &PartialText) -> bool {
    word.as_known_str()
        .is_some_and(|word| word == "--force" || word.starts_with('-') && !word.starts_with("--") && word.contains('f'))
}

/// Returns true if an argument of `rm` may be an option that removes folders, such as `-r` or `-d`.
fn may_be_rm_option_that_removes_folders(word: &PartialText) -> bool {
    let start = word.known_prefix();
    start.starts_with('-') && (word.as_known_str().is_none() || start.contains(['r', 'R', 'd']) && start != "--force")
}

/// Returns true if any option of the command contains `letter`.
fn has_option_letter(call: &ExpandedCommand, letter: char) -> bool {
    call.arguments().iter().map(PartialText::known_prefix).any(|start| start.starts_with('-') && start.contains(letter))
}
