//! Turns the words of a script into a command's arguments: expansion, field splitting and pathname expansion.

use super::field::Field;
use super::interpreter::Interpreter;
use super::paths::{Path, absolute};
use super::splitting::{Fragment, split_fields, weight_of_fields};
use super::state::{State, Status, Value};
use super::streams::Stream;
use crate::needs::Needs;
use crate::shell::dialect::Dialect;
use crate::shell::syntax::{CommandKind, List, Part, RedirectKind, Word};
use crate::shell::text::{Shape, Text, Unknown};
use crate::shell::tools::pattern::{self, Pattern};

/// The maximum size of one expanded text, such as a here-document. Without a limit, a few lines of `x=$x$x` would
/// exceed that size.
const MAX_TEXT_BYTES: usize = 64 << 10;

impl Interpreter<'_> {
    /// Expands `words` into the fields that a command receives; `None` if an expansion ends the script.
    pub(super) fn expand_words(&mut self, words: &[Word], state: &mut State) -> Option<Vec<Field>> {
        let mut fields = Vec::new();
        for word in words {
            if !has_braces(word) {
                self.expand_word(word, state, &mut fields)?;
                continue;
            }
            match expand_braces(word) {
                Some(words) if self.dialect == Dialect::Bash => {
                    for word in &words {
                        self.expand_word(word, state, &mut fields)?;
                    }
                }
                _ => fields.push(make_unknown_field(Needs::answer("what the shell makes of braces"))),
            }
        }
        Some(fields)
    }

    fn expand_word(&mut self, word: &Word, state: &mut State, fields: &mut Vec<Field>) -> Option<()> {
        // Fast path: most words are a single literal.
        if let [Part::Quoted(text)] = word.parts.as_slice() {
            fields.push(Field::One(self.literal(text)));
            return Some(());
        }
        let fragments = self.fragments(&word.parts, state)?;
        let Value::Text(ifs) = state.value("IFS", self.world) else {
            fields.push(make_unknown_field(Needs::answer("how the start script splits words at IFS")));
            return Some(());
        };
        if !self.world.meter().keep(weight_of_fields(&fragments, ifs.known())) {
            return None;
        }
        for (field, has_pattern) in split_fields(&fragments, ifs.known()) {
            match field {
                Field::One(text) if has_pattern => match state.options.expands_no_paths {
                    Some(true) => fields.push(Field::One(text)),
                    Some(false) => {
                        self.note_pattern(&text, state);
                        self.expand_path(text, fields);
                    }
                    None => fields.push(make_unknown_field(Needs::thing("the files that a pattern may name"))),
                },
                field => fields.push(field),
            }
        }
        Some(())
    }

    /// Records that the script searches the files that match the glob `pattern`.
    fn note_pattern(&mut self, pattern: &Text, state: &State) {
        if let Path::Known(path) = absolute(pattern, state) {
            self.outcome.searched.insert(path);
        }
    }

    /// Appends the paths that the glob in `text` matches, or an unknown field if the directory can't be listed. A glob
    /// without matches is appended unchanged.
    fn expand_path(&mut self, text: Text, fields: &mut Vec<Field>) {
        let pattern = text.known().map(str::to_owned);
        let Some(pattern) = pattern.filter(|pattern| pattern.starts_with('/')) else {
            fields.push(make_unknown_field(Needs::thing("the files that a pattern names")));
            return;
        };
        let (folder, name) = pattern.rsplit_once('/').unwrap_or(("", &pattern));
        let names = self.world.list(folder).filter(|_| !folder.contains(['*', '?', '[']));
        let Some(names) = names else {
            fields.push(make_unknown_field(Needs::thing("the files that {} names").with(pattern)));
            return;
        };
        let matcher = Pattern::new(&[pattern::Fragment::bare(name)], self.dialect);
        let mut matched_names = Vec::new();
        for candidate in names {
            match matcher.matches(&Text::from(candidate.as_str())) {
                Some(true) if !candidate.starts_with('.') => matched_names.push(candidate),
                Some(_) => {}
                None => {
                    fields.push(make_unknown_field(Needs::thing("the files that {} names").with(pattern)));
                    return;
                }
            }
        }
        matched_names.sort();
        if matched_names.is_empty() {
            fields.push(Field::One(text));
        }
        fields.extend(matched_names.into_iter().map(|name| Field::One(Text::from(format!("{folder}/{name}")))));
    }

    /// Expands `word` without field splitting, as for the value of an assignment, the target of a redirection or a
    /// here-document.
    pub(super) fn expand_text(&mut self, word: &Word, state: &mut State) -> Option<Text> {
        let fragments = self.fragments(&word.parts, state)?;
        self.join_fragments(fragments)
    }

    /// Concatenates the expanded fragments of a word into one text; `None` if the budget is used up.
    pub(super) fn join_fragments(&self, fragments: Vec<Fragment>) -> Option<Text> {
        let mut whole = Text::default();
        for fragment in fragments {
            let text = match fragment {
                Fragment::Kept { text, .. } | Fragment::Split(text) => text,
                Fragment::Break => Text::from(" "),
                Fragment::Maybe(_) => Text::any(Needs::thing("the elements of an array")),
                Fragment::Any(unknown) => Text::any(unknown.needs),
            };
            if !self.extend(&mut whole, &text) {
                return None;
            }
            if whole.size() > MAX_TEXT_BYTES {
                return Some(Text::any(Needs::thing("a text of this size")));
            }
        }
        Some(whole)
    }

    /// Expands the parts of a word into fragments, which are not yet split into fields.
    pub(super) fn fragments(&mut self, parts: &[Part], state: &mut State) -> Option<Vec<Fragment>> {
        let mut fragments = Vec::new();
        for (index, part) in parts.iter().enumerate() {
            match part {
                Part::Bare(text) => fragments.push(self.bare(text, index == 0, state)),
                Part::Quoted(text) => {
                    fragments.push(Fragment::Kept { text: self.literal(text), is_quoted: true });
                }
                Part::AnsiQuoted(text) => {
                    let text = match self.dialect {
                        Dialect::Bash => self.literal(text),
                        Dialect::Posix => Text::any(Needs::answer("what `sh` makes of $'…'")),
                    };
                    fragments.push(Fragment::Kept { text, is_quoted: true });
                }
                Part::DoubleQuoted(inner) => self.double_quoted(inner, state, &mut fragments)?,
                Part::Parameter(parameter) => self.parameter(parameter, false, state, &mut fragments)?,
                Part::Substitution(list) => {
                    let text = self.substitute(list, state)?;
                    fragments.push(Fragment::Split(text));
                }
                Part::Arithmetic(word) => {
                    let text = self.arithmetic_text(word, state)?;
                    let ifs = state.value("IFS", self.world);
                    // A number stays one field even if its value is unknown, unless `IFS` contains a digit or `-`.
                    let stays_unsplit =
                        matches!(ifs, Value::Text(ifs) if ifs.known().is_some_and(|ifs| !splits_numbers(ifs)));
                    fragments.push(if stays_unsplit {
                        Fragment::Kept { text, is_quoted: true }
                    } else {
                        Fragment::Split(text)
                    });
                }
                Part::Process(list) => {
                    self.substitute_process(list, state);
                    fragments.push(Fragment::Kept {
                        text: Text::any(Needs::thing("the output of a command")),
                        is_quoted: true,
                    });
                }
            }
        }
        Some(fragments)
    }

    /// Runs the commands of a process substitution, and keeps only their effect on files.
    fn substitute_process(&mut self, commands: &List, state: &mut State) {
        let mut inner = self.fork(state);
        // `<(…)` and `>(…)` are treated alike: either descriptor may be connected to the outer command, so both become
        // unknown.
        for descriptor in [0, 1] {
            let stream = Stream::Unknown(Needs::thing("a command that runs beside another"));
            if let Some(Stream::File(path)) = inner.streams.open.insert(descriptor, stream) {
                self.forget_file(&Path::Known(path), &Needs::thing("a command that runs beside another"), &mut inner);
            }
        }
        let end = self.run_subshell(inner, |runner, inner| runner.run_list(commands, inner));
        if let Some(end) = end {
            state.files = end.files;
        }
    }

    /// Converts a literal of the script to a `PartialText`, and charges its size to the memory budget.
    fn literal(&self, text: &str) -> Text {
        self.world.meter().keep(text.len());
        Text::from(text)
    }

    fn bare(&self, text: &str, starts_word: bool, state: &State) -> Fragment {
        if starts_word && text.starts_with('~') {
            let home = match (text.strip_prefix('~'), state.value("HOME", self.world)) {
                (Some(rest), Value::Text(mut home)) if rest.is_empty() || rest.starts_with('/') => {
                    home.push_str(rest);
                    home
                }
                _ => Unknown::new(Shape::Field, Needs::thing("a home directory")).into(),
            };
            return Fragment::Kept { text: home, is_quoted: true };
        }
        Fragment::Kept { text: self.literal(text), is_quoted: false }
    }

    fn double_quoted(&mut self, inner: &[Part], state: &mut State, fragments: &mut Vec<Fragment>) -> Option<()> {
        // `"$@"` alone may expand to no field at all; any other quoted string gives at least an empty field.
        if inner.len() != 1 || !matches!(inner.first(), Some(Part::Parameter(parameter)) if parameter.is_list()) {
            fragments.push(Fragment::Kept { text: Text::default(), is_quoted: true });
        }
        for part in inner {
            match part {
                Part::Parameter(parameter) => self.parameter(parameter, true, state, fragments)?,
                Part::Substitution(list) => {
                    let text = self.substitute(list, state)?;
                    fragments.push(Fragment::Kept { text, is_quoted: true });
                }
                Part::Arithmetic(word) => {
                    let text = self.arithmetic_text(word, state)?;
                    fragments.push(Fragment::Kept { text, is_quoted: true });
                }
                Part::Quoted(text) | Part::Bare(text) | Part::AnsiQuoted(text) => {
                    fragments.push(Fragment::Kept { text: self.literal(text), is_quoted: true });
                }
                Part::DoubleQuoted(inner) => self.double_quoted(inner, state, fragments)?,
                Part::Process(_) => {}
            }
        }
        Some(())
    }

    /// Runs a command substitution, and returns its output without trailing newlines; `None` if the execution path
    /// ends.
    pub(super) fn substitute(&mut self, commands: &List, state: &mut State) -> Option<Text> {
        if let Some(word) = file_of(commands) {
            return self.substitute_file(word, state);
        }
        let mut inner = self.fork(state);
        inner.streams.capture();
        // bash turns `set -e` off inside a command substitution; dash does not.
        inner.options.ends_on_failure = match (self.dialect, state.options.ends_on_failure) {
            (Dialect::Bash, _) | (_, Some(false)) => Some(false),
            _ => None,
        };
        let start_count = self.outcome.starts.len();
        // In a command substitution on the left of `||`, dash obeys `set -e`, and bash does not.
        let conditions = self.conditions;
        let unsure = self.unsure;
        if self.dialect == Dialect::Posix && conditions > 0 {
            self.conditions = 0;
            self.unsure = true;
        }
        let end = self.run_subshell(inner, |runner, inner| runner.run_list(commands, inner));
        self.conditions = conditions;
        self.unsure = unsure;
        let Some(mut end) = end else {
            if self.outcome.starts.len() > start_count {
                return None;
            }
            return Some(Text::any(Needs::thing("the output of a command that does not end")));
        };
        let output = end.streams.captured.pop().unwrap_or_default();
        let outer_status = state.status;
        Self::leave_subshell(state, end);
        state.substituted = Some(std::mem::replace(&mut state.status, outer_status));
        Some(output.without_final_newlines())
    }

    /// Expands `$(< FILE)`. bash reads the file; dash only opens it, which gives an empty text.
    fn substitute_file(&mut self, path: &Word, state: &mut State) -> Option<Text> {
        let text = self.expand_text(path, state)?;
        let content = self.read_operand(&text, state);
        state.substituted = Some(match &content {
            Some(content) if content.known().is_some() => Status::Success,
            Some(_) => Status::Unknown,
            None => Status::Failure,
        });
        let content = content.unwrap_or_default().without_final_newlines();
        Some(match self.dialect {
            Dialect::Bash => content,
            Dialect::Posix => content.join(&Text::default(), &Needs::answer("what `$(< FILE)` gives in this shell")),
        })
    }
}

fn splits_numbers(ifs: &str) -> bool {
    ifs.contains(|letter: char| letter == '-' || letter.is_ascii_digit())
}

/// Returns the word `FILE` if the commands of a substitution are just `< FILE`.
fn file_of(list: &List) -> Option<&Word> {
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
fn make_unknown_field(needs: Needs) -> Field {
    Field::Any(Unknown::new(Shape::Any, needs))
}

/// Returns true if `word` has unquoted braces that bash may expand.
fn has_braces(word: &Word) -> bool {
    let bare = word.parts.iter().filter_map(|part| match part {
        Part::Bare(text) => Some(text.as_str()),
        _ => None,
    });
    let bare: String = bare.collect();
    bare.find('{')
        .is_some_and(|start| bare.get(start..).is_some_and(|rest| rest.contains('}') && rest.contains([',', '.'])))
}

/// Expands `a{b,c}d` into `abd` and `acd`; `None` unless `word` is an unquoted literal with one pair of braces.
fn expand_braces(word: &Word) -> Option<Vec<Word>> {
    let [Part::Bare(text)] = word.parts.as_slice() else { return None };
    let (before, rest) = text.split_once('{')?;
    let (inside, after) = rest.split_once('}')?;
    if inside.contains(['{', '\\']) || after.contains(['{', '}']) || !inside.contains(',') {
        return None;
    }
    let mut words = Vec::new();
    for choice in inside.split(',') {
        words.push(Word { parts: vec![Part::Bare(format!("{before}{choice}{after}"))] });
    }
    Some(words)
}
