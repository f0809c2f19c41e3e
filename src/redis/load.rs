//! Loads a server's command line and configuration files into a list of directives, with their origins and problems.
//!
//! A real server exits at the first problem. The loader continues, so that all problems can be reported.

use std::borrow::Cow;

use super::accept::{AcceptedDirective, TargetServer};
use super::acl::AclUsers;
use super::args::{
    CommandLineForReleases, ParsedCommandLine, all_releases_read_appended_option_as_own_directive,
    parse_command_line_per_release,
};
use super::budget::{
    BudgetExceeded, ConfigReadBudget, MAX_INCLUDE_DEPTH, push_problem_if_below_limit_or_first_certain,
};
use super::commands::CommandNames;
use super::glob::matches_glob_requiring_explicit_leading_dot;
use super::invisible::{
    describe_first_invisible_or_lookalike_character, is_invisible_or_lookalike_character,
    truncate_directive_name_before_possible_password,
};
use super::kind::ValueKind;
use super::line::{QuoteSyntax, split_line, split_line_with_quote_syntax};
use super::loaded::{
    Applied, DefaultSavePoints, FileSeen, Files, Loaded, Mode, Origin, Problem, ProblemKind, Stage, Start, Unseen,
    UnseenPart,
};
use super::malformed::is_invalid_even_in_future_releases;
use super::near_miss::find_intended_directive_for_typo;
use super::redacted::{HIDDEN, is_secret_directive};
use super::refused::{DirectiveError, RedisConfLine};
use super::sentinel;
use super::server::VersionKnowledge;
use super::text::{ConfigTextSource, JoinedConfigText};
use super::versions::{DirectiveSpec, KnownRelease, ModuleDirectiveNames, is_directive};
use super::word::Word;

/// The fixed number of bytes that each loaded directive costs in the memory budget, in addition to the cost of its
/// text.
const BYTES_PER_DIRECTIVE: usize = 256;

/// Loads the configuration as the server would at startup. Never fails: the errors on which the server would exit are
/// in [`Loaded::problems`].
#[must_use]
pub(crate) fn load(start: &Start) -> Loaded {
    let mut groups = parse_command_line_per_release(start.args, start.server.releases)
        .into_iter()
        .map(|reading| load_config_for_one_group_of_releases(start, &reading));
    let mut newest = groups.next().unwrap_or_default();
    let mut older = Vec::new();
    for loaded in groups {
        newest.needs_newer_release &= loaded.needs_newer_release || certainly_fails_to_start(&loaded);
        if !certainly_fails_to_start(&loaded) {
            newest.refusals.retain(|refusal| loaded.refusals.contains(refusal));
        }
        older.push(loaded);
    }
    newest.takes_options = all_releases_read_appended_option_as_own_directive(start.args, start.server.releases);
    newest.default_save_points = match (start.server.may_drop_default_save_points, start.args.is_empty()) {
        (false, _) => DefaultSavePoints::Kept,
        (true, true) => DefaultSavePoints::DroppedByAnyArgument,
        (true, false) if start.server.drops_default_save_points() => DefaultSavePoints::Dropped,
        (true, false) => DefaultSavePoints::MaybeDropped,
    };
    mark_problems_uncertain_unless_all_releases_fail(newest, &older, start.server.knowledge)
}

fn certainly_fails_to_start(loaded: &Loaded) -> bool {
    loaded.problems.iter().any(|problem| problem.certain)
}

/// Returns `loaded_by_newest`, the configuration as the newest releases load it. Its problems stay certain only if the
/// older releases, which parse the command line differently, also fail to start, and the server's version is within the
/// range of `versions.txt`.
fn mark_problems_uncertain_unless_all_releases_fail(
    mut loaded_by_newest: Loaded,
    loaded_by_older_releases: &[Loaded],
    knowledge: VersionKnowledge,
) -> Loaded {
    let all_refuse =
        certainly_fails_to_start(&loaded_by_newest) && loaded_by_older_releases.iter().all(certainly_fails_to_start);
    for problem in &mut loaded_by_newest.problems {
        problem.certain &= all_refuse && knowledge != VersionKnowledge::OutOfRange;
    }
    loaded_by_newest
}

fn load_config_for_one_group_of_releases(start: &Start, parsed: &CommandLineForReleases) -> Loaded {
    let command_line = &parsed.arguments;
    let is_sentinel = start.argv0.contains("redis-sentinel")
        || start.argv0.contains("valkey-sentinel")
        || start.argv0.contains("keydb-sentinel")
        || start.args.iter().any(|argument| argument == b"--sentinel");
    let mut loader = ConfigLoader {
        files: start.files,
        target: TargetServer { server: start.server, releases: parsed.releases, is_sentinel },
        directory: start.working_dir.to_owned(),
        loaded: Loaded {
            mode: if is_sentinel { Mode::Sentinel } else { Mode::Server },
            #[cfg(test)]
            exits: command_line.exits,
            ..Loaded::default()
        },
        users: AclUsers::new_empty_for_releases(parsed.releases),
        commands: CommandNames::default(),
        unresolved_host_problems: Vec::new(),
        budget: ConfigReadBudget::default(),
        include_depth: 0,
        has_newer_name: false,
        has_newer_value: false,
    };
    if !command_line.exits {
        loader.load_file_stdin_and_options_and_check_startup(command_line, start.stdin);
    }
    Loaded { needs_newer_release: loader.has_newer_name || loader.has_newer_value, ..loader.loaded }
}

struct ConfigLoader<'a> {
    files: &'a dyn Files,
    target: TargetServer<'a>,
    directory: String,
    loaded: Loaded,
    users: AclUsers,
    commands: CommandNames,
    /// The pending errors for `sentinel monitor` lines that name their master by host name. They are reported unless
    /// `sentinel resolve-hostnames yes` appears anywhere in the configuration.
    unresolved_host_problems: Vec<Problem>,
    budget: ConfigReadBudget,
    include_depth: usize,
    /// True if the configuration has a directive name that no release in `versions.txt` knows, but a newer release may
    /// accept.
    has_newer_name: bool,
    /// True if the configuration has a value that the releases in `versions.txt` refuse, but a newer release may
    /// accept.
    has_newer_value: bool,
}

impl ConfigLoader<'_> {
    fn load_file_stdin_and_options_and_check_startup(
        &mut self,
        command_line: &ParsedCommandLine,
        stdin: Option<&[u8]>,
    ) {
        let mut text = JoinedConfigText::default();
        if let Some(file) = &command_line.file {
            self.append_file_or_glob(&mut text, &String::from_utf8_lossy(file), None);
        }
        if command_line.reads_stdin {
            match stdin {
                Some(stdin) => text.append_file_or_stdin_content(ConfigTextSource::Stdin, stdin),
                None => self.record_unreadable_config_part("-", UnseenPart::Input, None),
            }
        }
        text.append_command_line_options_as_lines(&command_line.options, command_line.line_start_indexes.clone());
        self.load_lines_and_check_cluster_replica_conflict(&text);
        if self.loaded.mode == Mode::Sentinel && command_line.file.is_none() {
            self.record_problem(
                Stage::Start,
                ProblemKind::File,
                None,
                "a Sentinel needs a configuration file that it can write",
            );
        }
        self.record_host_name_problems_unless_resolve_hostnames();
        self.mark_unknown_names_uncertain_if_module_loaded();
        super::start::add_post_parse_startup_problems_unless_sentinel(&mut self.loaded, self.files);
    }

    /// Appends the content of the file `path_or_glob` to `text`. If `path_or_glob` is a glob pattern, appends all
    /// matching files.
    fn append_file_or_glob(
        &mut self,
        text: &mut JoinedConfigText,
        path_or_glob: &str,
        include_origin: Option<&Origin>,
    ) {
        let path = self.resolve_path_against_working_directory(path_or_glob);
        if path_or_glob.is_empty() && include_origin.is_some() {
            self.record_problem(Stage::Open, ProblemKind::File, include_origin.cloned(), "an include names no file");
        } else if path_or_glob.contains(['*', '?', '['])
            && self.target.releases.any(|release| release.supports_include_globs)
        {
            for path in self.list_sorted_paths_matching_glob(&path, include_origin) {
                self.append_file_content_or_record_read_failure(text, &path, include_origin);
            }
        } else {
            self.append_file_content_or_record_read_failure(text, &path, include_origin);
        }
    }

    fn append_file_content_or_record_read_failure(
        &mut self,
        text: &mut JoinedConfigText,
        path: &str,
        include_origin: Option<&Origin>,
    ) {
        let seen = self.files.read(path);
        let bytes = if let FileSeen::Text(content) = &seen { content.len() } else { 0 };
        match self.budget.charge_file(bytes) {
            Ok(()) => self.loaded.files.push(path.to_owned()),
            Err(BudgetExceeded::FirstTime) => {
                return self.record_unreadable_config_part(path, UnseenPart::MoreFiles, include_origin);
            }
            Err(BudgetExceeded::Again) => return,
        }
        match seen {
            FileSeen::Text(content) => text.append_file_or_stdin_content(ConfigTextSource::File(path.into()), &content),
            FileSeen::Folder => text.append_file_or_stdin_content(ConfigTextSource::File(path.into()), b""),
            FileSeen::Missing => {
                let message = format!("can't open {path}: there is no such file");
                self.record_problem(Stage::Open, ProblemKind::File, include_origin.cloned(), &message);
            }
            FileSeen::Unknown => self.record_unreadable_config_part(path, UnseenPart::File, include_origin),
        }
    }

    fn record_unreadable_config_part(&mut self, path: &str, part: UnseenPart, include_origin: Option<&Origin>) {
        let applied = self.loaded.applied.len();
        let include_origin = include_origin.cloned();
        self.loaded.unseen.push(Unseen { path: path.to_owned(), what: part, origin: include_origin, applied });
    }

    /// Returns the paths of the files that match the glob `pattern`, sorted bytewise.
    fn list_sorted_paths_matching_glob(&mut self, pattern: &str, include_origin: Option<&Origin>) -> Vec<String> {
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
                // Each directory listing is charged to the work budget: the glob pattern may be tried at each byte of a
                // file name, and each match is extended by the rest of the path.
                let names = self.files.list(&folder);
                let costs =
                    names.iter().flatten().map(|name| folder.len() + pattern.len() + name.len() * segment.len());
                match names.as_ref().filter(|_| self.files.take_room(costs.sum())) {
                    Some(names) => {
                        let matching_names =
                            names.iter().filter(|name| matches_glob_requiring_explicit_leading_dot(segment, name));
                        next_paths.extend(matching_names.map(|name| format!("{folder}/{name}")));
                    }
                    None => self.record_unreadable_config_part(&folder, UnseenPart::Names, include_origin),
                }
            }
            paths = next_paths;
        }
        paths.retain(|path| self.files.read(path) != FileSeen::Missing);
        paths.sort();
        paths
    }

    fn resolve_path_against_working_directory(&self, path: &str) -> String {
        if path.starts_with('/') { path.to_owned() } else { format!("{}/{path}", self.directory.trim_end_matches('/')) }
    }

    fn load_lines_and_check_cluster_replica_conflict(&mut self, text: &JoinedConfigText) {
        let mut previous_line: &[u8] = &[];
        for (number, line, origin) in text.numbered_lines_with_origins() {
            let above = std::mem::replace(&mut previous_line, line);
            if line.is_empty() || line.first() == Some(&b'#') {
                continue;
            }
            // Each line is charged to the work budget. Its cost includes the number of earlier directives, because some
            // lines are compared with all of them.
            if !self.files.take_room(BYTES_PER_DIRECTIVE + 2 * line.len() + self.loaded.applied.len()) {
                return self.record_unreadable_config_part("", UnseenPart::MoreLines, Some(&origin));
            }
            self.apply_line_or_record_problem(&RedisConfLine::new(number, line, &origin), above);
        }
        let is_replica = self.effective_first_argument_in_lowercase("replicaof").is_some_and(|host| host != b"no");
        if self.effective_first_argument_in_lowercase("cluster-enabled").is_some_and(|value| value == b"yes")
            && is_replica
        {
            let message = "replicaof is not allowed where cluster-enabled is yes";
            self.record_problem_uncertain_if_server_may_be_newer(Stage::Config, ProblemKind::Conflict, None, message);
        }
    }

    /// Returns the first argument of the last line that sets the directive `directive`, in lower case; `None` if no
    /// line does.
    fn effective_first_argument_in_lowercase(&self, directive: &str) -> Option<Vec<u8>> {
        Some(self.loaded.last(directive)?.words.first()?.unredacted_bytes().to_ascii_lowercase())
    }

    fn apply_line_or_record_problem(&mut self, line: &RedisConfLine, above: &[u8]) {
        let Some(mut words) = self.split_line_or_record_problem(line) else { return };
        if words.is_empty() {
            return;
        }
        let name = String::from_utf8_lossy(&words.remove(0)).to_ascii_lowercase();
        if line.starts_with_placeholder() {
            self.record_unreadable_config_part("", UnseenPart::Include, Some(line.origin));
        }
        let stands_alone = words.is_empty() && !matches!(line.origin, Origin::Args { .. });
        if let Err(refused) = self.validate_and_apply_directive(line, &name, words) {
            let mut shown = truncate_directive_name_before_possible_password(&name);
            // A password may have slipped from the line above. In an ACL rule, it begins with `>`.
            let above = String::from_utf8_lossy(above).to_ascii_lowercase();
            let above = above.trim_matches(['#', ' ']);
            let is_awaited = !above.contains(' ') && is_secret_directive(above);
            if (stands_alone || is_awaited || name.starts_with('>'))
                && refused.kind == ProblemKind::UnknownDirective
                && !is_directive(&shown)
                && find_intended_directive_for_typo(&shown).is_none()
            {
                HIDDEN.clone_into(&mut shown);
            }
            let message = match describe_first_invisible_or_lookalike_character(line.text) {
                Some(character) if name.contains(is_invisible_or_lookalike_character) => {
                    format!("{shown}: the line has {character}; type it again")
                }
                Some(character) => format!("{shown}: {}; the line has {character}", refused.message),
                None => format!("{shown}: {}", refused.message),
            };
            push_problem_if_below_limit_or_first_certain(
                &mut self.loaded.problems,
                line.convert_error_to_problem_at_this_line(Some(&shown), DirectiveError { message, ..refused }),
            );
        }
    }

    /// Splits `line` into words, and records a problem if its quotes are invalid. Returns `None` if no possible release
    /// can split the line.
    fn split_line_or_record_problem(&mut self, line: &RedisConfLine) -> Option<Vec<Vec<u8>>> {
        if let Ok(words) = split_line(line.text) {
            return Some(words);
        }
        let message = "a line with unbalanced quotes: a closing quote must be followed by a blank or the line's end";
        let refused = DirectiveError { kind: ProblemKind::Quoting, message: message.to_owned(), certain: true };
        let is_open = |release: &KnownRelease| release.quotes == QuoteSyntax::Open;
        let words = self
            .target
            .releases
            .any(is_open)
            .then(|| split_line_with_quote_syntax(line.text, QuoteSyntax::Open).ok())
            .flatten();
        if words.is_none()
            && !self.target.server.is_covered_by_table
            && split_line_with_quote_syntax(line.text, QuoteSyntax::Open).is_ok()
        {
            // The line has text after a closing quote. Valkey 9 accepts that, and newer releases of other products may
            // do so too, so the error is uncertain.
            self.has_newer_value |=
                self.target.server.knowledge != VersionKnowledge::OutOfRange && !line.has_placeholder;
            push_problem_if_below_limit_or_first_certain(
                &mut self.loaded.problems,
                line.convert_error_to_problem_at_this_line(None, DirectiveError { certain: false, ..refused }),
            );
            return None;
        }
        let some_refuse = self.target.releases.any(|release| !is_open(release));
        if words.is_none() || (some_refuse && self.target.server.knowledge == VersionKnowledge::Known) {
            push_problem_if_below_limit_or_first_certain(
                &mut self.loaded.problems,
                line.convert_error_to_problem_at_this_line(
                    None,
                    DirectiveError { certain: words.is_none(), ..refused },
                ),
            );
        }
        words
    }

    fn validate_and_apply_directive(
        &mut self,
        line: &RedisConfLine,
        name: &str,
        words: Vec<Vec<u8>>,
    ) -> Result<(), DirectiveError> {
        let origin = line.origin;
        match (name, words.as_slice()) {
            ("sentinel", []) => Ok(()),
            ("include", [file]) => {
                self.load_included_file(&String::from_utf8_lossy(file), line);
                Ok(())
            }
            ("rename-command", [_, _]) => self.apply_rename_command(words, origin),
            ("user", [_, ..]) => {
                self.users
                    .validate_user_line_and_record_name(&words)
                    .map_err(|error| DirectiveError::uncertain_invalid_value(error.to_string()))?;
                self.record_applied_directive(Cow::Owned(name.to_owned()), words, origin);
                Ok(())
            }
            ("loadmodule", [_, ..]) => {
                self.record_applied_directive(Cow::Owned(name.to_owned()), words, origin);
                Ok(())
            }
            ("sentinel", _) => self.apply_sentinel_directive(words, line),
            ("include", [_, _, ..]) | ("rename-command", [_, _, _, ..])
                if !self.target.server.is_covered_by_table
                    && !is_invalid_even_in_future_releases(&ValueKind::Text, &words) =>
            {
                self.has_newer_value |=
                    self.target.server.knowledge != VersionKnowledge::OutOfRange && !line.has_placeholder;
                if name == "include" {
                    self.record_unreadable_config_part("", UnseenPart::Include, Some(origin));
                }
                let refused =
                    DirectiveError::wrong_argument_count("too many arguments, unless a newer release takes more");
                Err(DirectiveError { certain: false, ..refused })
            }
            ("include" | "rename-command" | "user" | "loadmodule", _) => {
                Err(DirectiveError::wrong_argument_count("wrong number of arguments"))
            }
            _ => self.apply_setting_if_any_release_accepts(name, &words, line),
        }
    }

    /// Checks a directive against each possible release, and applies it if any release accepts it. The result can still
    /// be an error, if another release refuses the directive.
    fn apply_setting_if_any_release_accepts(
        &mut self,
        name: &str,
        words: &[Vec<u8>],
        line: &RedisConfLine,
    ) -> Result<(), DirectiveError> {
        let origin = line.origin;
        let mut answer = self.target.check_directive_in_all_possible_releases(name, words);
        if !line.has_placeholder {
            for kind in self.target.examine_refusal(name, words, &mut answer) {
                self.loaded.refusals.push((origin.clone(), kind));
            }
        }
        if answer.needs_newer_release && !line.has_placeholder {
            match &answer.refused {
                Some(refused) if refused.kind == ProblemKind::UnknownDirective => self.has_newer_name = true,
                None if !is_directive(name) => self.has_newer_name = true,
                _ => self.has_newer_value = true,
            }
        }
        match answer.accepted {
            Some(AcceptedDirective::BuiltIn(directive, words)) => {
                self.record_builtin_directive_and_follow_dir_change(directive, words, origin)?;
            }
            Some(AcceptedDirective::OfModule(words)) => {
                self.record_applied_directive(Cow::Owned(name.to_owned()), words, origin);
            }
            Some(AcceptedDirective::Added(name, words)) => {
                self.record_applied_directive(Cow::Borrowed(name), words, origin);
            }
            Some(AcceptedDirective::Ignored) | None => {}
        }
        answer.refused.map_or(Ok(()), Err)
    }

    fn record_builtin_directive_and_follow_dir_change(
        &mut self,
        directive: &'static DirectiveSpec,
        words: Vec<Vec<u8>>,
        origin: &Origin,
    ) -> Result<(), DirectiveError> {
        let words = match directive.kind {
            ValueKind::Ignored => return Ok(()),
            // Before Redis 7.0, a `save` with more than one pair adds no save point, but still clears the defaults.
            ValueKind::LaxSave if words.len() > 2 => Vec::new(),
            _ => words,
        };
        if directive.name == "dir" {
            let folder = self.resolve_path_against_working_directory(&String::from_utf8_lossy(
                words.first().map_or(&[], Vec::as_slice),
            ));
            if matches!(self.files.read(&folder), FileSeen::Missing | FileSeen::Text(_)) {
                self.loaded.missing_directory.get_or_insert((folder, origin.clone()));
                return Err(DirectiveError {
                    kind: ProblemKind::File,
                    message: "there is no such folder".to_owned(),
                    certain: false,
                });
            }
            self.loaded.directory = Some(folder.clone());
            self.directory = folder;
        }
        self.record_applied_directive(Cow::Borrowed(directive.name), words, origin);
        Ok(())
    }

    /// Marks the errors for unknown directive names as uncertain if the configuration loads a module, because from
    /// Redis 8.0 on a module may define any name.
    fn mark_unknown_names_uncertain_if_module_loaded(&mut self) {
        let may_know = self.target.releases.any(|release| release.modules == ModuleDirectiveNames::Any);
        if !may_know || self.loaded.last("loadmodule").is_none() {
            return;
        }
        self.has_newer_name = false;
        for problem in &mut self.loaded.problems {
            problem.certain &= problem.kind != ProblemKind::UnknownDirective;
        }
    }

    fn load_included_file(&mut self, file: &str, line: &RedisConfLine) {
        let origin = line.origin;
        if line.has_placeholder {
            self.record_unreadable_config_part(file, UnseenPart::Include, Some(origin));
            return;
        }
        if self.include_depth >= MAX_INCLUDE_DEPTH {
            let message = "includes without end: redis-server crashes";
            if !self.loaded.problems.iter().any(|problem| problem.stage == Stage::Crash) {
                self.record_problem(Stage::Crash, ProblemKind::File, Some(origin.clone()), message);
            }
            return;
        }
        let mut text = JoinedConfigText::default();
        self.append_file_or_glob(&mut text, file, Some(origin));
        self.include_depth += 1;
        self.load_lines_and_check_cluster_replica_conflict(&text);
        self.include_depth -= 1;
    }

    fn apply_rename_command(&mut self, words: Vec<Vec<u8>>, origin: &Origin) -> Result<(), DirectiveError> {
        let [command, new_name] = words.as_slice() else {
            return Err(DirectiveError::wrong_argument_count("wrong number of arguments"));
        };
        if command.contains(&b'|') {
            let message = "rename-command of a subcommand crashes redis-server 7.0";
            self.record_problem_uncertain_if_server_may_be_newer(
                Stage::Crash,
                ProblemKind::Value,
                Some(origin.clone()),
                message,
            );
            return Ok(());
        }
        self.commands.rename_or_disable_command(command, new_name)?;
        self.record_applied_directive(Cow::Borrowed("rename-command"), words, origin);
        Ok(())
    }

    /// Reports each `sentinel monitor` with a host name, unless `sentinel resolve-hostnames yes` is set.
    fn record_host_name_problems_unless_resolve_hostnames(&mut self) {
        let pending = std::mem::take(&mut self.unresolved_host_problems);
        if sentinel::is_resolve_hostnames_enabled(&self.loaded) {
            return;
        }
        for mut problem in pending {
            // The error for a master's host name is certain only if the whole configuration was read, because
            // `resolve-hostnames yes` may be in an unreadable file.
            problem.certain &= self.loaded.unseen.is_empty();
            self.loaded.problems.push(problem);
        }
    }

    fn apply_sentinel_directive(&mut self, words: Vec<Vec<u8>>, line: &RedisConfLine) -> Result<(), DirectiveError> {
        if self.loaded.mode == Mode::Server {
            let message = "a sentinel directive, but the server is not a Sentinel".to_owned();
            return Err(DirectiveError { certain: true, ..DirectiveError::certain_invalid_value(message) });
        }
        sentinel::validate_sentinel_directive(&words, &self.loaded)?;
        // Redis before 6.2 always resolves host names, and refuses `resolve-hostnames`.
        let server = self.target.server;
        if sentinel::monitors_master_by_host_name(&words) && !server.is_certainly_redis_older_than([6, 2, 0]) {
            let is_known = server.knowledge == VersionKnowledge::Known && !server.may_be_newer_than_known_releases();
            let message = "sentinel monitor: a host name needs the line `sentinel resolve-hostnames yes`".to_owned();
            let refused = DirectiveError { certain: is_known, ..DirectiveError::certain_invalid_value(message) };
            self.unresolved_host_problems
                .push(line.convert_error_to_problem_at_this_line(Some("sentinel monitor"), refused));
        }
        self.record_applied_directive(Cow::Borrowed("sentinel"), words, line.origin);
        Ok(())
    }

    fn record_applied_directive(&mut self, name: Cow<'static, str>, words: Vec<Vec<u8>>, origin: &Origin) {
        let first = || words.first().map(|word| String::from_utf8_lossy(word).to_ascii_lowercase());
        let is_secret = is_secret_directive(&name)
            || (name == "sentinel" && first().is_some_and(|first| is_secret_directive(&first)));
        let words = words.into_iter().map(|word| Word::new(word, is_secret)).collect();
        self.loaded.applied.push(Applied { name, words, origin: origin.clone() });
    }

    fn record_problem(&mut self, stage: Stage, kind: ProblemKind, origin: Option<Origin>, message: &str) {
        push_problem_if_below_limit_or_first_certain(
            &mut self.loaded.problems,
            new_problem_certain_unless_at_start_stage(stage, kind, origin, message),
        );
    }

    /// Records a problem, as uncertain if the server may be newer than all releases in `versions.txt`.
    fn record_problem_uncertain_if_server_may_be_newer(
        &mut self,
        stage: Stage,
        kind: ProblemKind,
        origin: Option<Origin>,
        message: &str,
    ) {
        let mut problem = new_problem_certain_unless_at_start_stage(stage, kind, origin, message);
        if self.target.server.may_be_newer_than_known_releases() {
            problem.certain = false;
            problem.message.push_str(", unless a newer release allows it");
            self.has_newer_value |= self.target.server.knowledge != VersionKnowledge::OutOfRange;
        }
        push_problem_if_below_limit_or_first_certain(&mut self.loaded.problems, problem);
    }
}

fn new_problem_certain_unless_at_start_stage(
    stage: Stage,
    kind: ProblemKind,
    origin: Option<Origin>,
    message: &str,
) -> Problem {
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
