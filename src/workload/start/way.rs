//! One possible command with which a container starts its server, and the files at that moment.

use std::sync::Arc;

use super::container::ContainerContext;
use crate::kubernetes::text_at;
use crate::needs::Needs;
use crate::redis::{self, FileSeen, UnseenPart};
use crate::shell::{
    AfterServerStart, ContainerAtStartup, ContainerFiles, CopyOnWrite, FileContent, PartialText, PathEntry,
    ServerStart, TextPiece, TextShape,
};

/// The work charged to the budget for each directive of a configuration file.
const WORK_OF_DIRECTIVE: usize = 800;

/// One possible command with which a container starts its server. Branches in a start script may give several.
#[derive(Debug, Clone, Default)]
pub(crate) struct StartCommand {
    /// The program and its arguments, or only the arguments if the image's entrypoint or start script receives them. An
    /// unknown part is shown as `${…}`.
    pub(crate) argv: Vec<String>,
    /// The missing input, such as an unreadable variable, that keeps the server's arguments after `argv` unknown;
    /// `None` if `argv` is complete.
    pub(crate) unknown_arguments: Option<Needs>,
    /// The container's files, as the start scripts left them.
    pub(crate) files: CopyOnWrite<ContainerFiles>,
    /// The files that another process writes while the server starts.
    pub(crate) concurrent_writes: Vec<ConcurrentWrite>,
    /// The working directory in which the server starts; `None` if unknown.
    pub(crate) directory: Option<String>,
    /// The text on the server's standard input; `None` if there is none or it is unknown.
    pub(crate) stdin: Option<String>,
    /// The start script's behaviour after it has launched the server, such as whether the script keeps running.
    pub(crate) after: AfterServerStart,
    /// The missing input, such as an unreadable variable, that keeps the path of the server's configuration file (its
    /// first argument) unknown; `None` if that argument is known or absent.
    pub(crate) unknown_file: Option<Needs>,
    /// True if a start script in the image builds the final command line.
    pub(crate) uses_image_script: bool,
}

/// A file that another process writes while the server starts, so that its content is unknown.
#[derive(Debug, Clone)]
pub(crate) struct ConcurrentWrite {
    pub(crate) path: String,
    /// The process that writes the file, as messages name it, such as `the postStart hook`.
    pub(crate) writer: String,
}

impl StartCommand {
    /// Returns the start command for the image's own entrypoint with these arguments.
    pub(super) fn from_image_entrypoint_args(
        arguments: &[PartialText],
        files: CopyOnWrite<ContainerFiles>,
        directory: Option<String>,
    ) -> Self {
        let (argv, hidden) = render_argv_until_word_may_be_unknown_option(arguments, &[], true);
        Self { argv, unknown_arguments: hidden, files, directory, ..Self::default() }
    }

    /// Returns the start command for a server that a simulated script starts.
    pub(super) fn from_server_start_in_script(start: &ServerStart) -> Self {
        let words = start.words.get(usize::from(start.is_built_by_image)..).unwrap_or_default();
        let (argv, hidden) =
            render_argv_until_word_may_be_unknown_option(words, &start.optional, start.is_built_by_image);
        Self {
            argv,
            uses_image_script: start.is_built_by_image,
            unknown_arguments: hidden.or_else(|| start.unknown_tail.clone()),
            files: start.files.clone(),
            concurrent_writes: Vec::new(),
            directory: start.directory.clone(),
            stdin: start.input.as_ref().and_then(PartialText::as_known_str).map(str::to_owned),
            after: start.after,
            unknown_file: words
                .get(usize::from(!start.is_built_by_image))
                .and_then(PartialText::first_unknown_piece)
                .map(|unknown| unknown.needs.clone()),
        }
    }

    /// Returns true if this command starts a Sentinel.
    pub(crate) fn is_sentinel(&self) -> bool {
        let is_program = self.argv.first().is_some_and(|program| program.ends_with("-sentinel"));
        is_program || self.argv.iter().any(|word| word == "--sentinel")
    }
}

/// Converts a command's words to strings, with `${…}` for unknown parts, and stops at the first unknown word that could
/// be an option. Returns the strings, and the missing input that caused the stop (`None` if all words were converted).
/// An unknown word directly after an option is taken as that option's value.
fn render_argv_until_word_may_be_unknown_option(
    words: &[PartialText],
    branch_only_words_by_index: &[(usize, Arc<[PartialText]>)],
    words_omit_program_name: bool,
) -> (Vec<String>, Option<Needs>) {
    let mut argv: Vec<String> = Vec::new();
    for index in 0..=words.len() {
        let word = words.get(index);
        for (_, group) in branch_only_words_by_index.iter().filter(|(before, _)| *before == index) {
            if let Some(value) = find_branch_only_word_needed_as_last_option_value(group, word, &argv) {
                argv.push(format_with_placeholders(value));
            } else if !try_append_branch_options_with_unknown_values(group, word, &mut argv) {
                let needs =
                    group.iter().find_map(PartialText::first_unknown_piece).map(|unknown| unknown.needs.clone());
                return (argv, Some(needs.unwrap_or(Needs::branch("adds words"))));
            }
        }
        let Some(word) = word else { break };
        let Some(unknown) = word.first_unknown_piece() else {
            argv.push(word.as_known_str().unwrap_or_default().to_owned());
            continue;
        };
        let is_file = index == usize::from(!words_omit_program_name);
        let is_value = argv.last().is_some_and(|last| last.starts_with("--") && last.len() > 2 && !last.contains(' '));
        let starts_known = !word.known_prefix().is_empty() && !word.known_prefix().starts_with('-');
        let is_one_word = word.overall_shape() <= TextShape::Field
            && words.get(index + 1).is_none_or(|next| next.known_prefix().starts_with("--"))
            && argv.iter().any(|word| word.starts_with("--"));
        if !(word.overall_shape() == TextShape::Word || is_file || is_value || starts_known || is_one_word) {
            return (argv, Some(unknown.needs.clone()));
        }
        argv.push(format_with_placeholders(word));
    }
    (argv, None)
}

/// Returns the single unknown word that a script passes only on some branches, if the last option in `argv`, such as
/// `--replicaof`, would lack a value without it. No server would start without the value, so the word counts as always
/// present. `None` otherwise.
fn find_branch_only_word_needed_as_last_option_value<'t>(
    branch_only_words: &'t [PartialText],
    next_word: Option<&PartialText>,
    argv: &[String],
) -> Option<&'t PartialText> {
    let [word] = branch_only_words else { return None };
    let at = argv.iter().rposition(|word| word.starts_with("--"))?;
    let values = argv.len() - 1 - at;
    let takes_two = matches!(argv.get(at).map(String::as_str), Some("--replicaof" | "--slaveof"));
    let is_last = next_word.is_none_or(|next_word| next_word.known_prefix().starts_with("--"));
    let is_missing = if takes_two { values < 2 } else { values == 0 && is_last };
    (is_missing && word.as_known_str().is_none() && word.overall_shape() <= TextShape::Field).then_some(word)
}

/// Appends to `argv` the server options that a script passes only on some branches, each with the value `${unknown}`.
/// Appends nothing and returns false if such an option could be the previous option's value, or could take `next_word`
/// as its own value.
fn try_append_branch_options_with_unknown_values(
    branch_only_words: &[PartialText],
    next_word: Option<&PartialText>,
    argv: &mut Vec<String>,
) -> bool {
    let is_option =
        |word: &PartialText| word.as_known_str().is_some_and(|word| word.starts_with("--") && !word.contains(' '));
    let awaits_value = argv.last().is_some_and(|last| last.starts_with("--"));
    if awaits_value || !branch_only_words.first().is_some_and(is_option) || !next_word.is_none_or(is_option) {
        return false;
    }
    for word in branch_only_words.iter().filter(|word| is_option(word)) {
        argv.push(word.as_known_str().unwrap_or_default().to_owned());
        argv.push("${unknown}".to_owned());
    }
    true
}

/// Formats a text with a `${…}` placeholder for each unknown part.
pub(crate) fn format_with_placeholders(text: &PartialText) -> String {
    let mut shown = String::new();
    for piece in text.pieces() {
        match piece {
            TextPiece::Known(known) => shown.push_str(known),
            TextPiece::Unknown(unknown) => {
                let name = if let Needs::Variable(name) = &unknown.needs { name } else { "unknown" };
                shown.extend(["${", name, "}"]);
            }
        }
    }
    shown
}

/// The files that a server finds at the moment when one start command runs.
pub(crate) struct FilesAtStart<'w, 's, 'a> {
    pub(crate) world: &'w ContainerContext<'s, 'a>,
    pub(crate) start_command: &'w StartCommand,
}

impl FilesAtStart<'_, '_, '_> {
    /// Looks up the file or folder at `path`. A file that another process writes concurrently is unknown.
    pub(crate) fn look_up_path(&self, path: &str) -> PathEntry {
        if redis::has_placeholder(path.as_bytes()) && path.contains("${") {
            let is_first = self
                .start_command
                .argv
                .get(usize::from(!self.start_command.uses_image_script))
                .is_some_and(|first| first == path);
            let needs =
                self.start_command.unknown_file.clone().filter(|needs| is_first && matches!(needs, Needs::Branch(_)));
            return PathEntry::Unknown(needs.unwrap_or_else(|| Needs::thing("the file {}").with(path)));
        }
        if let Some(ConcurrentWrite { writer, .. }) =
            self.start_command.concurrent_writes.iter().find(|write| write.path == path)
        {
            return PathEntry::Unknown(Needs::thing("the text of {}, which {} writes").with(path).with(writer));
        }
        self.start_command.files.look_up_path(path, self.world)
    }

    /// Reads a file for the redis.conf parser. The error names the missing input.
    fn read_config_file(&self, path: &str) -> Result<FileSeen, Needs> {
        match self.look_up_path(path) {
            // The file's size is charged to the memory budget twice, because its text is copied again when it is joined
            // with other files.
            PathEntry::File(content) if !self.world.budget_meter().lend(2 * content.size_in_bytes()) => {
                Err(Needs::Budget)
            }
            PathEntry::File(content) => {
                Ok(FileSeen::Text(render_config_with_placeholders(&content, self.world)?.into_bytes()))
            }
            PathEntry::Missing => Ok(FileSeen::Missing),
            PathEntry::Folder => Ok(FileSeen::Folder),
            PathEntry::Unknown(needs) => self.read_config_bundled_in_image_if_unchanged(path).ok_or(needs),
        }
    }

    /// Returns the known directives of a configuration file that ships in the image; `None` if it is unknown, hidden by
    /// a mount or changed by a script. Only the redis.conf parser gets this text, never a simulated script.
    fn read_config_bundled_in_image_if_unchanged(&self, path: &str) -> Option<FileSeen> {
        let ContainerContext { images, mounts, .. } = self.world;
        let directives = images.redis_conf_text_bundled_in_image(text_at(mounts.container, "/image"), path)?;
        let is_untouched = mounts.find_mount_index_json_and_relative_path(path).is_none()
            && self.look_up_path(path) == self.world.look_up_path(path);
        is_untouched.then(|| FileSeen::Text(directives.as_bytes().to_vec()))
    }

    /// Lists a folder that holds only the image's own settings; `None` if a mount or a script may add a file.
    fn list_drop_in_folder_of_image(&self, folder: &str) -> Option<Vec<String>> {
        const FILE: &str = "docker.conf";
        self.read_config_bundled_in_image_if_unchanged(&format!("{folder}/{FILE}"))?;
        let container = self.world.mounts.container;
        let may_run_script = container.get("command").is_some() && container["command"][0] != "redis-server";
        let may_have_more = may_run_script || self.world.mounts.has_mount_at_or_below(folder);
        (!may_have_more).then(|| vec![FILE.to_owned()])
    }

    /// Returns true if the server's options or its configuration file are unknown because of branches in the start
    /// script.
    pub(crate) fn is_argv_or_config_unknown_due_to_script_branches(&self) -> bool {
        let file = self.start_command.argv.get(1).filter(|word| word.starts_with('/'));
        matches!(self.start_command.unknown_arguments, Some(Needs::Branch(_)))
            || file.is_some_and(|path| self.is_file_unknown_due_to_script_branches(path))
    }

    /// Returns true if a configuration file can't be read because of branches in the start script.
    pub(super) fn is_file_unknown_due_to_script_branches(&self, path: &str) -> bool {
        matches!(self.read_config_file(path), Err(Needs::Branch(_)))
    }

    /// Returns the input that Plimsoll lacks to read a part of the configuration (such as an included file or standard
    /// input) that the redis.conf parser could not read.
    pub(crate) fn describe_missing_input(&self, unreadable_config_part: &redis::Unseen) -> Needs {
        match unreadable_config_part.what {
            UnseenPart::File => self.read_config_file(&unreadable_config_part.path).err().unwrap_or(Needs::Budget),
            UnseenPart::Input => Needs::answer("what is on standard input"),
            UnseenPart::Names => Needs::thing("the files of {}").with(&unreadable_config_part.path),
            UnseenPart::Include => Needs::thing("the final text of this include"),
            UnseenPart::MoreFiles => Needs::thing("fewer or smaller configuration files")
                .with_custom_reason_for_unknown_fact("the configuration files are too many or too large"),
            UnseenPart::MoreLines => Needs::thing("a configuration that takes less to read")
                .with_custom_reason_for_unknown_fact("the configuration is too large to analyse"),
        }
    }

    /// Returns true if a volume or a script may have put a file at `path`, where an image's start script looks for one.
    pub(crate) fn may_have_file(&self, path: &str) -> bool {
        let mounts = self.world.mounts;
        match self.look_up_path(path) {
            PathEntry::File(_) => true,
            PathEntry::Unknown(_) if self.world.is_in_read_only_mount(path) => true,
            unknown @ PathEntry::Unknown(_) => {
                mounts.may_have_unread_file(path) || unknown != self.world.look_up_path(path)
            }
            PathEntry::Missing | PathEntry::Folder => false,
        }
    }
}

impl redis::Files for FilesAtStart<'_, '_, '_> {
    fn read(&self, path: &str) -> FileSeen {
        self.read_config_file(path).unwrap_or(FileSeen::Unknown)
    }

    fn list(&self, folder: &str) -> Option<Vec<String>> {
        self.world.list_folder_if_known_and_unchangeable(folder).or_else(|| self.list_drop_in_folder_of_image(folder))
    }

    fn take_room(&self, bytes: usize) -> bool {
        self.world.budget_meter().work(WORK_OF_DIRECTIVE) && self.world.budget_meter().keep(bytes)
    }
}

/// Renders a file for the redis.conf parser. An unknown value, and the value of a line that only some branches write,
/// become `${…}`. Returns the missing input if it is uncertain which directives the file contains.
fn render_config_with_placeholders(content: &FileContent, context: &ContainerContext) -> Result<String, Needs> {
    const NEEDS: Needs = Needs::branch("writes a line");
    let mut text = String::new();
    let mut follows_uncertain = false;
    for (at, part) in content.segments().iter().enumerate() {
        // Text that only some branches of the script write must consist of whole lines. Otherwise it is unclear which
        // line the adjoining text belongs to.
        let begins_line = at == 0 || part.text.known_prefix().starts_with('\n');
        if !begins_line && (follows_uncertain || !part.is_certain) {
            return Err(NEEDS);
        }
        follows_uncertain = !part.is_certain;
        if part.is_certain {
            append_config_text_with_value_placeholders(&part.text, &mut text, context)?;
            continue;
        }
        for line in part.text.split_before_line_breaks().ok_or(NEEDS)? {
            try_append_branch_directive_with_unknown_value(&line, &mut text).ok_or(NEEDS)?;
        }
    }
    Ok(text)
}

fn append_config_text_with_value_placeholders(
    config_text: &PartialText,
    rendered: &mut String,
    context: &ContainerContext,
) -> Result<(), Needs> {
    for piece in config_text.pieces() {
        match piece {
            TextPiece::Known(known) => rendered.push_str(known),
            TextPiece::Unknown(unknown) => {
                let line = rendered.rsplit('\n').next().unwrap_or_default();
                let names_directive = line.trim_start().contains([' ', '\t']);
                if !names_directive
                    || (unknown.shape.may_contain_line_break() && !context.assumes_value_has_no_line_break(line))
                {
                    return Err(unknown.needs.clone());
                }
                rendered.push_str(&format_with_placeholders(&unknown.clone().into()));
            }
        }
    }
    Ok(())
}

/// Appends to `rendered` a redis.conf line that only some branches of a script write, with `${unknown}` as its value.
/// Returns `None` if the directive's name is unknown, or if it does more than set a value, as `include` does.
fn try_append_branch_directive_with_unknown_value(line: &PartialText, rendered: &mut String) -> Option<()> {
    let start = line.known_prefix().trim_start();
    if (start.is_empty() && line.as_known_str().is_some()) || start.starts_with('#') {
        return Some(());
    }
    let mut words = start.split([' ', '\t', '\n']);
    let name = words.next()?;
    // The directive's name is complete only if known text follows it, or if the whole line is known.
    if name.len() == start.len() && line.first_unknown_piece().is_some() {
        return None;
    }
    let second = words.next().unwrap_or_default();
    match name.to_ascii_lowercase().as_str() {
        "include" | "loadmodule" => None,
        "sentinel" if second.eq_ignore_ascii_case("monitor") || second.is_empty() => None,
        "sentinel" => {
            rendered.extend(["\nsentinel ", second, " ${unknown}"]);
            Some(())
        }
        "replicaof" | "slaveof" => {
            rendered.extend(["\n", name, " ${unknown} 6379"]);
            Some(())
        }
        _ => {
            rendered.extend(["\n", name, " ${unknown}"]);
            Some(())
        }
    }
}
