//! The environment variables that an image's scripts read, as those find them.

use crate::needs::Needs;
use crate::shell::{AtPath, Piece, Shape, Text, World};
use crate::workload::start::Startup;
use crate::workload::start::way::{WayFiles, shown};

/// A variable whose words an image's entrypoint appends to the command line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct FlagsVariable {
    pub(crate) name: &'static str,
    /// Another variable, which names a file: its text comes in place of this one's value.
    pub(crate) file: Option<&'static str>,
    /// Whether the entrypoint reads its first line alone.
    pub(crate) is_one_line: bool,
    /// Whether its words follow the manifest's. If an option is repeated, the last one wins.
    pub(crate) is_last: bool,
}

impl FlagsVariable {
    /// One whose value the entrypoint splits at blanks and line breaks and puts behind everything else.
    pub(super) const fn split_by_shell(name: &'static str) -> Self {
        Self { name, file: None, is_one_line: false, is_last: true }
    }

    /// Its words, as far as it is certain what they are, and what it would take to know the others.
    pub(crate) fn words(&self, start: &Startup, files: &WayFiles) -> (Vec<String>, Option<Needs>) {
        let value = read_variable(start, files, self.name, self.file).unwrap_or_default();
        split(&value, self.is_one_line)
    }
}

/// The value of a variable: the text of the file that the variable `file` names, else its own. Nothing where the manifest
/// gives neither.
pub(super) fn read_variable(start: &Startup, files: &WayFiles, name: &str, file: Option<&str>) -> Option<Text> {
    /// The memory of a text that is split into words of one letter, for each of its bytes.
    const SPLIT: usize = 64;
    let value = find_value(start, files, name, file)?;
    let meter = files.world.meter();
    Some(if meter.lend(SPLIT * value.size()) { value } else { Text::any(Needs::Budget) })
}

fn find_value(start: &Startup, files: &WayFiles, name: &str, file: Option<&str>) -> Option<Text> {
    let environment = &start.environment;
    // A Secret that can't be seen is taken to set passwords, and not where a file of options is.
    let Some(file) = file.filter(|file| environment.contains_key(file)) else { return environment.given(name) };
    let Some(path) = environment.get(file) else { return Some(Text::any(Needs::variable(file))) };
    if path.is_empty() {
        return environment.given(name);
    }
    match files.look(path) {
        AtPath::File(content) if !files.world.meter().lend(2 * content.size()) => Some(Text::any(Needs::Budget)),
        AtPath::File(content) => Some(content.text_or_unknown(path).without_final_newlines()),
        AtPath::Missing => environment.given(name),
        AtPath::Folder => Some(Text::any(Needs::thing("the text of {}").with(path))),
        AtPath::Unknown(needs) => Some(Text::any(needs)),
    }
}

/// The words of a text that a shell splits. An unknown piece is a part of a word where it can hold no blank, and is not an option
/// where it follows one.
fn split(text: &Text, is_one_line: bool) -> (Vec<String>, Option<Needs>) {
    let mut words: Vec<String> = Vec::new();
    let mut word = String::new();
    for piece in text.pieces() {
        let known = match piece {
            Piece::Known(known) => known,
            Piece::Unknown(unknown) => {
                let is_value = words.last().is_some_and(|last| last.starts_with("--"));
                let is_within = match unknown.shape {
                    Shape::Word => true,
                    Shape::Token => is_value || !word.is_empty(),
                    Shape::Field => !word.is_empty(),
                    Shape::Line | Shape::Ended | Shape::Any => false,
                };
                if !is_within {
                    return (words, Some(unknown.needs.clone()));
                }
                word.push_str(&shown(&unknown.clone().into()));
                continue;
            }
        };
        for character in known.chars() {
            match character {
                '\n' if is_one_line => {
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
    use crate::shell::Unknown;

    fn with_secret(shape: Shape, before: &str, behind: &str) -> Text {
        let mut text = Text::from(before);
        text.push(&Unknown::new(shape, Needs::variable("PW")).into());
        text.push_str(behind);
        text
    }

    #[test]
    fn a_text_is_split_as_a_shell_does() {
        for (text, is_one_line, words) in [
            ("", true, &[][..]),
            (" --save 60\t1 ", true, &["--save", "60", "1"]),
            ("--save 60 1\n", true, &["--save", "60", "1"]),
            ("--hz 10\n--maxmemory 1gb", true, &["--hz", "10"]),
            ("\n--maxmemory 1gb", true, &[]),
            ("--hz 10\n--maxmemory 1gb", false, &["--hz", "10", "--maxmemory", "1gb"]),
            ("--save \"\"", false, &["--save", "\"\""]),
        ] {
            let (found, hidden) = split(&text.into(), is_one_line);
            assert_eq!(
                (found.as_slice(), hidden),
                (&words.iter().map(|word| (*word).to_owned()).collect::<Vec<_>>()[..], None),
                "{text:?}"
            );
        }
    }

    #[test]
    fn a_password_hides_no_other_option() {
        let text = with_secret(Shape::Token, "--requirepass ", " --maxmemory 1gb");
        assert_eq!(split(&text, true).0, ["--requirepass", "${PW}", "--maxmemory", "1gb"]);
        for (shape, before) in [(Shape::Any, "--requirepass "), (Shape::Field, "--requirepass "), (Shape::Token, "")] {
            let (_, hidden) = split(&with_secret(shape, before, " --maxmemory 1gb"), true);
            assert_eq!(hidden, Some(Needs::variable("PW")), "{shape:?} behind {before:?}");
        }
    }
}
