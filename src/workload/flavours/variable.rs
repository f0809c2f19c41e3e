//! Reads environment variables as an image's scripts do, including values that come from a file.

use crate::needs::Needs;
use crate::shell::{ContainerAtStartup, PartialText, PathEntry, TextPiece, TextShape};
use crate::workload::start::Startup;
use crate::workload::start::way::{FilesAtStart, format_with_placeholders};

/// An environment variable whose value an image's entrypoint appends to the server's command line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct FlagsVariable {
    pub(crate) name: &'static str,
    /// The name of a second variable, such as `REDIS_EXTRA_FLAGS_FILE`, that may name a file with the options instead;
    /// `None` if the image has none.
    pub(crate) file_variable: Option<&'static str>,
    /// True if the entrypoint reads only the first line of the value.
    pub(crate) reads_first_line_only: bool,
    /// True if the variable's arguments come after the manifest's arguments, and so override them.
    pub(crate) follows_manifest_args: bool,
}

impl FlagsVariable {
    /// Returns a variable that the entrypoint splits at blanks and newlines, and appends after all other arguments.
    pub(super) const fn appended_last_with_word_splitting(name: &'static str) -> Self {
        Self { name, file_variable: None, reads_first_line_only: false, follows_manifest_args: true }
    }

    /// Returns the server arguments in this environment variable, up to the first whose value is unknown. The second
    /// result is the missing input for the remaining arguments; `None` if all are known.
    pub(crate) fn read_arguments_up_to_first_unknown(
        &self,
        start: &Startup,
        files: &FilesAtStart,
    ) -> (Vec<String>, Option<Needs>) {
        let value =
            read_file_or_env_value_within_budget(start, files, self.name, self.file_variable).unwrap_or_default();
        split_into_words_up_to_first_unknown(&value, self.reads_first_line_only)
    }
}

/// Returns the content of the file that `file_variable` names, or else the value of the variable `value_variable`;
/// `None` if the manifest sets neither.
pub(super) fn read_file_or_env_value_within_budget(
    start: &Startup,
    files: &FilesAtStart,
    value_variable: &str,
    file_variable: Option<&str>,
) -> Option<PartialText> {
    /// The worst-case memory per byte of a value after it is split into words, which occurs with one-letter words.
    const SPLIT: usize = 64;
    let value = read_value_from_file_or_env(start, files, value_variable, file_variable)?;
    let meter = files.world.budget_meter();
    Some(if meter.lend(SPLIT * value.size_in_bytes()) { value } else { PartialText::fully_unknown(Needs::Budget) })
}

fn read_value_from_file_or_env(
    start: &Startup,
    files: &FilesAtStart,
    value_variable: &str,
    file_variable: Option<&str>,
) -> Option<PartialText> {
    let environment = &start.environment;
    // Assume that an unreadable Secret sets only passwords, and not the variable that names a file of options.
    let Some(file_variable) = file_variable.filter(|file_variable| environment.declares_variable(file_variable)) else {
        return environment.value_from_manifest(value_variable);
    };
    let Some(path) = environment.get_value_if_declared_and_fully_known(file_variable) else {
        return Some(PartialText::fully_unknown(Needs::variable(file_variable)));
    };
    if path.is_empty() {
        return environment.value_from_manifest(value_variable);
    }
    match files.look_up_path(path) {
        PathEntry::File(content) if !files.world.budget_meter().lend(2 * content.size_in_bytes()) => {
            Some(PartialText::fully_unknown(Needs::Budget))
        }
        PathEntry::File(content) => Some(content.text_or_unknown_if_branch_dependent(path).without_trailing_newlines()),
        PathEntry::Missing => environment.value_from_manifest(value_variable),
        PathEntry::Folder => Some(PartialText::fully_unknown(Needs::thing("the text of {}").with(path))),
        PathEntry::Unknown(needs) => Some(PartialText::fully_unknown(needs)),
    }
}

/// Splits a text into words as a shell does, up to the first unknown piece that could be an option or contain a blank.
/// Returns the words, and the missing input for that piece; `None` if no piece stopped the split.
fn split_into_words_up_to_first_unknown(text: &PartialText, first_line_only: bool) -> (Vec<String>, Option<Needs>) {
    let mut words: Vec<String> = Vec::new();
    let mut word = String::new();
    for piece in text.pieces() {
        let known = match piece {
            TextPiece::Known(known) => known,
            TextPiece::Unknown(unknown) => {
                let is_value = words.last().is_some_and(|last| last.starts_with("--"));
                let is_within = match unknown.shape {
                    TextShape::Word => true,
                    TextShape::Token => is_value || !word.is_empty(),
                    TextShape::Field => !word.is_empty(),
                    TextShape::Line | TextShape::Ended | TextShape::Any => false,
                };
                if !is_within {
                    return (words, Some(unknown.needs.clone()));
                }
                word.push_str(&format_with_placeholders(&unknown.clone().into()));
                continue;
            }
        };
        for character in known.chars() {
            match character {
                '\n' if first_line_only => {
                    words.extend((!word.is_empty()).then_some(word));
                    return (words, None);
                }
                ' ' | '\t' | '\n' => words.extend((!word.is_empty()).then(|| std::mem::take(&mut word))),
                _ => word.push(character),
            }
        }
    }
    words.extend((!word.is_empty()).then_some(word));
    (words, None)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shell::UnknownPiece;

    fn with_secret(shape: TextShape, before: &str, behind: &str) -> PartialText {
        let mut text = PartialText::from(before);
        text.push_text(&UnknownPiece::new(shape, Needs::variable("PW")).into());
        text.push_str(behind);
        text
    }

    #[test]
    fn splits_a_text_into_words_like_a_shell() {
        for (text, is_one_line, words) in [
            ("", true, &[][..]),
            (" --save 60\t1 ", true, &["--save", "60", "1"]),
            ("--save 60 1\n", true, &["--save", "60", "1"]),
            ("--hz 10\n--maxmemory 1gb", true, &["--hz", "10"]),
            ("\n--maxmemory 1gb", true, &[]),
            ("--hz 10\n--maxmemory 1gb", false, &["--hz", "10", "--maxmemory", "1gb"]),
            ("--save \"\"", false, &["--save", "\"\""]),
        ] {
            let (actual, hidden) = split_into_words_up_to_first_unknown(&text.into(), is_one_line);
            assert_eq!(
                (actual.as_slice(), hidden),
                (&words.iter().map(|word| (*word).to_owned()).collect::<Vec<_>>()[..], None),
                "{text:?}"
            );
        }
    }

    #[test]
    fn an_unknown_password_keeps_later_options_known() {
        let text = with_secret(TextShape::Token, "--requirepass ", " --maxmemory 1gb");
        assert_eq!(
            split_into_words_up_to_first_unknown(&text, true).0,
            ["--requirepass", "${PW}", "--maxmemory", "1gb"]
        );
        for (shape, before) in
            [(TextShape::Any, "--requirepass "), (TextShape::Field, "--requirepass "), (TextShape::Token, "")]
        {
            let (_, hidden) =
                split_into_words_up_to_first_unknown(&with_secret(shape, before, " --maxmemory 1gb"), true);
            assert_eq!(hidden, Some(Needs::variable("PW")), "{shape:?} behind {before:?}");
        }
    }
}
