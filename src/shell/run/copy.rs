//! Parses the arguments of `cp`, `mv` and `install`.

use crate::shell::text::PartialText;

/// The treatment of a file that already exists at the target of a copy.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum OverwriteMode {
    WriteInPlace,
    /// The existing file is kept (`cp -n`).
    Keep,
    /// The existing file is kept unless it is older than the source (`cp -u`).
    KeepUnlessOlder,
    /// A new file replaces the existing one, which matters if the existing file is a link.
    Replace,
}

/// A parsed `cp`, `mv` or `install` command.
#[expect(clippy::struct_excessive_bools, reason = "independent options")]
pub(super) struct CopyCommand {
    pub(super) sources: Vec<PartialText>,
    pub(super) target: PartialText,
    /// True if the command names its target with `-t`, or for another reason requires the target to be a folder.
    pub(super) into_folder: bool,
    pub(super) is_move: bool,
    pub(super) overwrite_mode: OverwriteMode,
    /// True if a symbolic link is copied as a link and not followed.
    pub(super) keeps_links: bool,
    pub(super) is_recursive: bool,
}

impl CopyCommand {
    /// Parses the arguments of `cp`, `mv` or `install`; `None` if an option is unsupported or an operand is missing.
    pub(super) fn parse_arguments(program: &str, arguments: &[PartialText]) -> Option<Self> {
        let mut copy = Self {
            sources: Vec::new(),
            target: PartialText::default(),
            into_folder: false,
            is_move: program == "mv",
            overwrite_mode: if program == "cp" { OverwriteMode::WriteInPlace } else { OverwriteMode::Replace },
            keeps_links: false,
            is_recursive: false,
        };
        let mut follows_links = false;
        let mut paths: Vec<PartialText> = Vec::new();
        let mut words = arguments.iter();
        while let Some(text) = words.next() {
            let Some(word) = text.as_known_str() else {
                paths.push(text.clone());
                continue;
            };
            match word {
                "--" => paths.extend(words.by_ref().cloned()),
                "-t" | "--target-directory" => {
                    copy.target = words.next()?.clone();
                    copy.into_folder = true;
                }
                "-n" | "--no-clobber" => copy.overwrite_mode = OverwriteMode::Keep,
                "-m" | "-o" | "-g" if program == "install" => drop(words.next()?),
                "--force" => copy.overwrite_mode = OverwriteMode::Replace,
                "--verbose" => {}
                word if is_option_with_only_letters(word, "pvDT") && program == "install" => {}
                word if is_option_with_only_letters(word, "fpvaLHPRrTd") && program != "install" => {
                    if word.contains('f') {
                        copy.overwrite_mode = OverwriteMode::Replace;
                    }
                    copy.is_recursive |= word.contains(['a', 'R', 'r']);
                    copy.keeps_links |= word.contains(['a', 'R', 'r', 'P', 'd']);
                    follows_links |= word.contains(['L', 'H']);
                }
                word if program == "cp"
                    && (is_option_with_only_letters(word, "npvL") || is_option_with_only_letters(word, "upvL")) =>
                {
                    copy.overwrite_mode =
                        if word.contains('n') { OverwriteMode::Keep } else { OverwriteMode::KeepUnlessOlder };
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
fn is_option_with_only_letters(word: &str, letters: &str) -> bool {
    word.strip_prefix('-').is_some_and(|word| !word.is_empty() && word.chars().all(|letter| letters.contains(letter)))
}
