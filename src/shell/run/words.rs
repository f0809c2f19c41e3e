//! Turns the words of a script into a command's arguments: expansion, field splitting and pathname expansion.

use super::field::ExpandedField;
use super::interpreter::Interpreter;
use super::paths::{ResolvedPath, resolve_absolute_path};
use super::splitting::{WordFragment, estimate_bytes_after_splitting, split_into_fields_with_glob_flags};
use super::state::{ExitStatus, ShellState, VariableValue};
use super::streams::ShellStream;
use crate::needs::Needs;
use crate::shell::dialect::Dialect;
use crate::shell::syntax::{CommandKind, CommandList, RedirectKind, ShellWord, WordPart};
use crate::shell::text::{PartialText, TextShape, UnknownPiece};
use crate::shell::tools::pattern::{self, Pattern};

/// The maximum size of one expanded text, such as a here-document; a larger text becomes unknown. Without a limit, a
/// few lines of `x=$x$x` would grow a text exponentially.
const MAX_TEXT_BYTES: usize = 64 << 10;

impl Interpreter<'_> {
    /// Expands `words` into the fields that a command receives; `None` if an expansion ends the script.
    pub(super) fn expand_words_to_fields(
        &mut self,
        words: &[ShellWord],
        state: &mut ShellState,
    ) -> Option<Vec<ExpandedField>> {
        let mut fields = Vec::new();
        for word in words {
            if !may_need_brace_expansion(word) {
                self.expand_word_into_fields(word, state, &mut fields)?;
                continue;
            }
            match expand_single_brace_list_in_literal(word) {
                Some(words) if self.dialect == Dialect::Bash => {
                    for word in &words {
                        self.expand_word_into_fields(word, state, &mut fields)?;
                    }
                }
                _ => fields.push(make_any_number_of_unknown_words(Needs::answer("what the shell makes of braces"))),
            }
        }
        Some(fields)
    }

    fn expand_word_into_fields(
        &mut self,
        word: &ShellWord,
        state: &mut ShellState,
        fields: &mut Vec<ExpandedField>,
    ) -> Option<()> {
        // Fast path: most words are a single literal.
        if let [WordPart::Quoted(text)] = word.parts.as_slice() {
            fields.push(ExpandedField::Single(self.copy_literal_and_charge_budget(text)));
            return Some(());
        }
        let fragments = self.expand_parts_to_fragments(&word.parts, state)?;
        let VariableValue::Text(ifs) = state.read_variable("IFS", self.world) else {
            fields.push(make_any_number_of_unknown_words(Needs::answer("how the start script splits words at IFS")));
            return Some(());
        };
        if !self.world.budget_meter().keep(estimate_bytes_after_splitting(&fragments, ifs.as_known_str())) {
            return None;
        }
        for (field, has_pattern) in split_into_fields_with_glob_flags(&fragments, ifs.as_known_str()) {
            match field {
                ExpandedField::Single(text) if has_pattern => match state.options.noglob {
                    Some(true) => fields.push(ExpandedField::Single(text)),
                    Some(false) => {
                        self.record_glob_pattern_as_read_path(&text, state);
                        self.expand_glob_into_fields(text, fields);
                    }
                    None => {
                        fields
                            .push(make_any_number_of_unknown_words(Needs::thing("the files that a pattern may name")));
                    }
                },
                field => fields.push(field),
            }
        }
        Some(())
    }

    /// Records the glob `pattern`, as an absolute path, among the files whose text a fix must not change.
    fn record_glob_pattern_as_read_path(&mut self, pattern: &PartialText, state: &ShellState) {
        if let ResolvedPath::Known(path) = resolve_absolute_path(pattern, state) {
            self.outcome.inspected_files.insert(path);
        }
    }

    /// Appends the paths that the glob in `text` matches, or an unknown field if the directory can't be listed. A glob
    /// without matches is appended unchanged.
    fn expand_glob_into_fields(&mut self, text: PartialText, fields: &mut Vec<ExpandedField>) {
        let pattern = text.as_known_str().map(str::to_owned);
        let Some(pattern) = pattern.filter(|pattern| pattern.starts_with('/')) else {
            fields.push(make_any_number_of_unknown_words(Needs::thing("the files that a pattern names")));
            return;
        };
        let (folder, name) = pattern.rsplit_once('/').unwrap_or(("", &pattern));
        let names =
            self.world.list_folder_if_known_and_unchangeable(folder).filter(|_| !folder.contains(['*', '?', '[']));
        let Some(names) = names else {
            fields.push(make_any_number_of_unknown_words(Needs::thing("the files that {} names").with(pattern)));
            return;
        };
        let matcher = Pattern::new(&[pattern::ExpandedWordPart::from_unquoted_literal(name)], self.dialect);
        let mut matched_names = Vec::new();
        for candidate in names {
            match matcher.matches(&PartialText::from(candidate.as_str())) {
                Some(true) if !candidate.starts_with('.') => matched_names.push(candidate),
                Some(_) => {}
                None => {
                    fields
                        .push(make_any_number_of_unknown_words(Needs::thing("the files that {} names").with(pattern)));
                    return;
                }
            }
        }
        matched_names.sort();
        if matched_names.is_empty() {
            fields.push(ExpandedField::Single(text));
        }
        fields.extend(
            matched_names.into_iter().map(|name| ExpandedField::Single(PartialText::from(format!("{folder}/{name}")))),
        );
    }

    /// Expands `word` without field splitting, as for the value of an assignment, the target of a redirection or a
    /// here-document; `None` if the execution path ends.
    pub(super) fn expand_word_without_splitting(
        &mut self,
        word: &ShellWord,
        state: &mut ShellState,
    ) -> Option<PartialText> {
        let fragments = self.expand_parts_to_fragments(&word.parts, state)?;
        self.concatenate_fragments(fragments)
    }

    /// Concatenates the expanded fragments of a word into one text; `None` if the budget is used up.
    pub(super) fn concatenate_fragments(&self, fragments: Vec<WordFragment>) -> Option<PartialText> {
        let mut whole = PartialText::default();
        for fragment in fragments {
            let text = match fragment {
                WordFragment::Unsplit { text, .. } | WordFragment::Splittable(text) => text,
                WordFragment::WordBoundary => PartialText::from(" "),
                WordFragment::Optional(_) => PartialText::fully_unknown(Needs::thing("the elements of an array")),
                WordFragment::UnknownWords(unknown) => PartialText::fully_unknown(unknown.needs),
            };
            if !self.append_within_budget(&mut whole, &text) {
                return None;
            }
            if whole.size_in_bytes() > MAX_TEXT_BYTES {
                return Some(PartialText::fully_unknown(Needs::thing("a text of this size")));
            }
        }
        Some(whole)
    }

    /// Expands the parts of a word into fragments, which are not yet split into fields; `None` if the execution path
    /// ends.
    pub(super) fn expand_parts_to_fragments(
        &mut self,
        parts: &[WordPart],
        state: &mut ShellState,
    ) -> Option<Vec<WordFragment>> {
        let mut fragments = Vec::new();
        for (index, part) in parts.iter().enumerate() {
            match part {
                WordPart::Bare(text) => fragments.push(self.expand_tilde_in_unquoted_literal(text, index == 0, state)),
                WordPart::Quoted(text) => {
                    fragments.push(WordFragment::Unsplit {
                        text: self.copy_literal_and_charge_budget(text),
                        is_quoted: true,
                    });
                }
                WordPart::AnsiQuoted(text) => {
                    let text = match self.dialect {
                        Dialect::Bash => self.copy_literal_and_charge_budget(text),
                        Dialect::Posix => PartialText::fully_unknown(Needs::answer("what `sh` makes of $'…'")),
                    };
                    fragments.push(WordFragment::Unsplit { text, is_quoted: true });
                }
                WordPart::DoubleQuoted(inner) => self.expand_double_quoted_parts(inner, state, &mut fragments)?,
                WordPart::Parameter(parameter) => self.expand_parameter(parameter, false, state, &mut fragments)?,
                WordPart::Substitution(list) => {
                    let text = self.run_command_substitution(list, state)?;
                    fragments.push(WordFragment::Splittable(text));
                }
                WordPart::Arithmetic(word) => {
                    let text = self.expand_arithmetic(word, state)?;
                    let ifs = state.read_variable("IFS", self.world);
                    // A number stays one field even if its value is unknown, unless `IFS` contains a digit or `-`.
                    let stays_unsplit = matches!(ifs, VariableValue::Text(ifs) if ifs.as_known_str().is_some_and(|ifs| !ifs_can_split_numbers(ifs)));
                    fragments.push(if stays_unsplit {
                        WordFragment::Unsplit { text, is_quoted: true }
                    } else {
                        WordFragment::Splittable(text)
                    });
                }
                WordPart::Process(list) => {
                    self.run_process_substitution(list, state);
                    fragments.push(WordFragment::Unsplit {
                        text: PartialText::fully_unknown(Needs::thing("the output of a command")),
                        is_quoted: true,
                    });
                }
            }
        }
        Some(fragments)
    }

    /// Runs the commands of a process substitution, and keeps only their effect on files.
    fn run_process_substitution(&mut self, commands: &CommandList, state: &mut ShellState) {
        let mut inner = self.clone_state_and_charge_budget(state);
        // `<(…)` and `>(…)` are treated alike: the inner command's standard input or output may be connected to the
        // outer command, so both become unknown.
        for descriptor in [0, 1] {
            let stream = ShellStream::Unknown(Needs::thing("a command that runs beside another"));
            if let Some(ShellStream::File(path)) = inner.streams.open.insert(descriptor, stream) {
                self.mark_file_unknown(
                    &ResolvedPath::Known(path),
                    &Needs::thing("a command that runs beside another"),
                    &mut inner,
                );
            }
        }
        let end = self.run_subshell(inner, |runner, inner| runner.run_list(commands, inner));
        if let Some(end) = end {
            state.files = end.files;
        }
    }

    /// Converts a literal of the script to a `PartialText`, and charges its size to the memory budget.
    fn copy_literal_and_charge_budget(&self, text: &str) -> PartialText {
        self.world.budget_meter().keep(text.len());
        PartialText::from(text)
    }

    fn expand_tilde_in_unquoted_literal(&self, text: &str, starts_word: bool, state: &ShellState) -> WordFragment {
        if starts_word && text.starts_with('~') {
            let home = match (text.strip_prefix('~'), state.read_variable("HOME", self.world)) {
                (Some(rest), VariableValue::Text(mut home)) if rest.is_empty() || rest.starts_with('/') => {
                    home.push_str(rest);
                    home
                }
                _ => UnknownPiece::new(TextShape::Field, Needs::thing("a home directory")).into(),
            };
            return WordFragment::Unsplit { text: home, is_quoted: true };
        }
        WordFragment::Unsplit { text: self.copy_literal_and_charge_budget(text), is_quoted: false }
    }

    fn expand_double_quoted_parts(
        &mut self,
        inner: &[WordPart],
        state: &mut ShellState,
        fragments: &mut Vec<WordFragment>,
    ) -> Option<()> {
        // `"$@"` alone may expand to no field at all; any other quoted string gives at least an empty field.
        if inner.len() != 1
            || !matches!(inner.first(), Some(WordPart::Parameter(parameter)) if parameter.expands_to_separate_words_in_quotes())
        {
            fragments.push(WordFragment::Unsplit { text: PartialText::default(), is_quoted: true });
        }
        for part in inner {
            match part {
                WordPart::Parameter(parameter) => self.expand_parameter(parameter, true, state, fragments)?,
                WordPart::Substitution(list) => {
                    let text = self.run_command_substitution(list, state)?;
                    fragments.push(WordFragment::Unsplit { text, is_quoted: true });
                }
                WordPart::Arithmetic(word) => {
                    let text = self.expand_arithmetic(word, state)?;
                    fragments.push(WordFragment::Unsplit { text, is_quoted: true });
                }
                WordPart::Quoted(text) | WordPart::Bare(text) | WordPart::AnsiQuoted(text) => {
                    fragments.push(WordFragment::Unsplit {
                        text: self.copy_literal_and_charge_budget(text),
                        is_quoted: true,
                    });
                }
                WordPart::DoubleQuoted(inner) => self.expand_double_quoted_parts(inner, state, fragments)?,
                WordPart::Process(_) => {}
            }
        }
        Some(())
    }

    /// Runs a command substitution, and returns its output without trailing newlines; `None` if the execution path
    /// ends.
    pub(super) fn run_command_substitution(
        &mut self,
        commands: &CommandList,
        state: &mut ShellState,
    ) -> Option<PartialText> {
        if let Some(word) = find_path_if_list_is_only_input_redirect(commands) {
            return self.read_file_for_command_substitution(word, state);
        }
        let _copies = self.world.budget_meter().scope_copies();
        let mut inner = self.clone_state_and_charge_budget(state);
        inner.streams.start_capturing_stdout();
        // bash turns `set -e` off inside a command substitution; dash does not.
        inner.options.errexit = match (self.dialect, state.options.errexit) {
            (Dialect::Bash, _) | (_, Some(false)) => Some(false),
            _ => None,
        };
        let start_count = self.outcome.starts.len();
        // In a command substitution on the left of `||`, dash obeys `set -e`, and bash does not.
        let conditions = self.condition_depth;
        let unsure = self.is_errexit_uncertain;
        if self.dialect == Dialect::Posix && conditions > 0 {
            self.condition_depth = 0;
            self.is_errexit_uncertain = true;
        }
        let end = self.run_subshell(inner, |runner, inner| runner.run_list(commands, inner));
        self.condition_depth = conditions;
        self.is_errexit_uncertain = unsure;
        let Some(mut end) = end else {
            if self.outcome.starts.len() > start_count {
                return None;
            }
            return Some(PartialText::fully_unknown(Needs::thing("the output of a command that does not end")));
        };
        let output = end.streams.captured.pop().unwrap_or_default();
        let outer_status = state.status;
        Self::apply_subshell_effects(state, end);
        state.substitution_status = Some(std::mem::replace(&mut state.status, outer_status));
        Some(output.without_trailing_newlines())
    }

    /// Expands `$(< FILE)`; `None` if the execution path ends. bash reads the file; dash only opens it, which gives an
    /// empty text.
    fn read_file_for_command_substitution(&mut self, path: &ShellWord, state: &mut ShellState) -> Option<PartialText> {
        let text = self.expand_word_without_splitting(path, state)?;
        let content = self.read_file_operand(&text, state);
        state.substitution_status = Some(match &content {
            Some(content) if content.as_known_str().is_some() => ExitStatus::Success,
            Some(_) => ExitStatus::Unknown,
            None => ExitStatus::Failure,
        });
        let content = content.unwrap_or_default().without_trailing_newlines();
        Some(match self.dialect {
            Dialect::Bash => content,
            Dialect::Posix => content.merge_keeping_common_prefix_and_suffix(
                &PartialText::default(),
                &Needs::answer("what `$(< FILE)` gives in this shell"),
            ),
        })
    }
}

fn ifs_can_split_numbers(ifs: &str) -> bool {
    ifs.contains(|letter: char| letter == '-' || letter.is_ascii_digit())
}

/// Returns the word `FILE` if the commands of a substitution are just `< FILE`; `None` for any other commands.
fn find_path_if_list_is_only_input_redirect(list: &CommandList) -> Option<&ShellWord> {
    let [item] = list.as_slice() else { return None };
    let [command] = item.first.commands.as_slice() else { return None };
    let is_alone = item.rest.is_empty() && !item.is_background && !item.first.is_negated;
    match (&command.kind, command.redirects.as_slice()) {
        (CommandKind::Simple { assignments, words }, [redirect]) if is_alone => match &redirect.kind {
            RedirectKind::Read(word) if assignments.is_empty() && words.is_empty() => Some(word),
            _ => None,
        },
        _ => None,
    }
}

/// Returns a field that stands for any number of unknown words.
fn make_any_number_of_unknown_words(needs: Needs) -> ExpandedField {
    ExpandedField::UnknownWords(UnknownPiece::new(TextShape::Any, needs))
}

/// Returns true if `word` has unquoted braces that bash may expand.
fn may_need_brace_expansion(word: &ShellWord) -> bool {
    let bare = word.parts.iter().filter_map(|part| match part {
        WordPart::Bare(text) => Some(text.as_str()),
        _ => None,
    });
    let bare: String = bare.collect();
    bare.find('{')
        .is_some_and(|start| bare.get(start..).is_some_and(|rest| rest.contains('}') && rest.contains([',', '.'])))
}

/// Expands `a{b,c}d` into `abd` and `acd`; `None` unless `word` is an unquoted literal with one pair of braces.
fn expand_single_brace_list_in_literal(word: &ShellWord) -> Option<Vec<ShellWord>> {
    let [WordPart::Bare(text)] = word.parts.as_slice() else { return None };
    let (before, rest) = text.split_once('{')?;
    let (inside, after) = rest.split_once('}')?;
    if inside.contains(['{', '\\']) || after.contains(['{', '}']) || !inside.contains(',') {
        return None;
    }
    let mut words = Vec::new();
    for choice in inside.split(',') {
        words.push(ShellWord { parts: vec![WordPart::Bare(format!("{before}{choice}{after}"))] });
    }
    Some(words)
}
