//! The words of `cp`, `mv` and `install`.

use crate::shell::text::Text;

/// What becomes of a file that is at the target already.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum IfThere {
    Written,
    /// `-n`.
    Kept,
    /// `-u`: it stays if it is not older.
    Updated,
    /// A new file takes its place, which matters where the old one is a link.
    Replaced,
}

/// A copy or a move.
pub(super) struct Copy {
    pub(super) sources: Vec<Text>,
    pub(super) target: Text,
    /// The target is a folder by `-t`.
    pub(super) into_folder: bool,
    pub(super) is_move: bool,
    pub(super) if_there: IfThere,
    /// A link is copied as a link.
    pub(super) keeps_links: bool,
}

impl Copy {
    /// Reads the words of `cp`, `mv` and `install`; nothing where an option is not known.
    pub(super) fn read(name: &str, arguments: &[Text]) -> Option<Self> {
        let mut copy = Self {
            sources: Vec::new(),
            target: Text::default(),
            into_folder: false,
            is_move: name == "mv",
            if_there: if name == "cp" { IfThere::Written } else { IfThere::Replaced },
            keeps_links: false,
        };
        let mut follows_links = false;
        let mut paths: Vec<Text> = Vec::new();
        let mut words = arguments.iter();
        while let Some(text) = words.next() {
            let Some(word) = text.known() else {
                paths.push(text.clone());
                continue;
            };
            match word {
                "--" => paths.extend(words.by_ref().cloned()),
                "-t" | "--target-directory" => {
                    copy.target = words.next()?.clone();
                    copy.into_folder = true;
                }
                "-n" | "--no-clobber" => copy.if_there = IfThere::Kept,
                "-m" | "-o" | "-g" if name == "install" => drop(words.next()?),
                "--force" => copy.if_there = IfThere::Replaced,
                "--verbose" => {}
                word if is_letters(word, "pvDT") && name == "install" => {}
                word if is_letters(word, "fpvaLHPRrTd") && name != "install" => {
                    if word.contains('f') {
                        copy.if_there = IfThere::Replaced;
                    }
                    copy.keeps_links |= word.contains(['a', 'R', 'r', 'P', 'd']);
                    follows_links |= word.contains(['L', 'H']);
                }
                word if name == "cp" && (is_letters(word, "npvL") || is_letters(word, "upvL")) => {
                    copy.if_there = if word.contains('n') { IfThere::Kept } else { IfThere::Updated };
                    follows_links |= word.contains('L');
                }
                word if word.starts_with("--preserve") => {}
                word if word.starts_with("-m") && name == "install" => {}
                word if word.starts_with('-') && word.len() > 1 => return None,
                _ => paths.push(text.clone()),
            }
        }
        if !copy.into_folder {
            copy.target = paths.pop()?;
        }
        if paths.is_empty() {
            return None;
        }
        copy.keeps_links &= !follows_links;
        copy.sources = paths;
        Some(copy)
    }
}

/// Whether a word is an option of these letters alone.
fn is_letters(word: &str, letters: &str) -> bool {
    word.strip_prefix('-').is_some_and(|word| !word.is_empty() && word.chars().all(|letter| letters.contains(letter)))
}
