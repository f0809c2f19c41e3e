//! Parses the arguments of `cp`, `mv` and `install`.

use crate::shell::text::Text;

/// The treatment of a file that already exists at the target of a copy.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum IfThere {
    Written,
    /// The existing file is kept (`cp -n`).
    Kept,
    /// The existing file is kept unless it is older than the source (`cp -u`).
    Updated,
    /// A new file replaces the existing one, which matters if the existing file is a link.
    Replaced,
}

/// A parsed `cp`, `mv` or `install` command.
pub(super) struct Copy {
    pub(super) sources: Vec<Text>,
    pub(super) target: Text,
    /// True if the target must be a folder, as with `-t`.
    pub(super) into_folder: bool,
    pub(super) is_move: bool,
    pub(super) if_there: IfThere,
    /// True if a symbolic link is copied as a link and not followed.
    pub(super) keeps_links: bool,
}

impl Copy {
    /// Parses the arguments of `cp`, `mv` or `install`; `None` if an option is unsupported or an operand is missing.
    pub(super) fn read(program: &str, arguments: &[Text]) -> Option<Self> {
        let mut copy = Self {
            sources: Vec::new(),
            target: Text::default(),
            into_folder: false,
            is_move: program == "mv",
            if_there: if program == "cp" { IfThere::Written } else { IfThere::Replaced },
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
                "-m" | "-o" | "-g" if program == "install" => drop(words.next()?),
                "--force" => copy.if_there = IfThere::Replaced,
                "--verbose" => {}
                word if is_letters(word, "pvDT") && program == "install" => {}
                word if is_letters(word, "fpvaLHPRrTd") && program != "install" => {
                    if word.contains('f') {
                        copy.if_there = IfThere::Replaced;
                    }
                    copy.keeps_links |= word.contains(['a', 'R', 'r', 'P', 'd']);
                    follows_links |= word.contains(['L', 'H']);
                }
                word if program == "cp" && (is_letters(word, "npvL") || is_letters(word, "upvL")) => {
                    copy.if_there = if word.contains('n') { IfThere::Kept } else { IfThere::Updated };
                    follows_links |= word.contains('L');
                }
                word if word.starts_with("--preserve") => {}
                word if word.starts_with("-m") && program == "install" => {}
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

/// Returns true if `word` is a short option that consists only of `letters`.
fn is_letters(word: &str, letters: &str) -> bool {
    word.strip_prefix('-').is_some_and(|word| !word.is_empty() && word.chars().all(|letter| letters.contains(letter)))
}
