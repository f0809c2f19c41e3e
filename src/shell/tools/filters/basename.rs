//! Simulates `basename` and `dirname`.

use crate::needs::Needs;
use crate::shell::text::PartialText;
use crate::shell::tools::filtered::CommandOutput;
use crate::shell::tools::symbols::{Symbol, join_symbols, split_into_symbols};
use crate::shell::tools::unseen::{make_unknown_text, shape_covering_every_substring};

pub(super) fn simulate_basename(arguments: &[PartialText], needs: &Needs) -> Option<CommandOutput> {
    let (path, suffix) = match operands_if_no_options(arguments)? {
        [path] => (path, None),
        [path, suffix] => (path, Some(suffix)),
        _ => return None,
    };
    let name = last_path_component(path).and_then(|name| match suffix {
        None => Some(name),
        Some(suffix) => without_suffix(&name, suffix.as_known_str()?),
    });
    Some(CommandOutput::success(format_path_part_as_line_or_unknown(name, path, needs)))
}

pub(super) fn simulate_dirname(arguments: &[PartialText], needs: &Needs) -> Option<CommandOutput> {
    let [path] = operands_if_no_options(arguments)? else { return None };
    Some(CommandOutput::success(format_path_part_as_line_or_unknown(find_parent_folder(path), path, needs)))
}

/// Returns the operands; `None` if any argument may be an option.
fn operands_if_no_options(arguments: &[PartialText]) -> Option<&[PartialText]> {
    match arguments {
        [first, rest @ ..] if first.as_known_str() == Some("--") => Some(rest),
        _ if arguments.iter().any(|word| word.may_begin_with('-')) => None,
        _ => Some(arguments),
    }
}

fn format_path_part_as_line_or_unknown(
    known_part: Option<PartialText>,
    whole_path: &PartialText,
    needs: &Needs,
) -> PartialText {
    let mut line = known_part.unwrap_or_else(|| make_unknown_text(shape_covering_every_substring(whole_path), needs));
    line.push_str("\n");
    line
}

/// Returns the name after the last slash of `path`; `None` if an unknown piece may contain that slash.
fn last_path_component(path: &PartialText) -> Option<PartialText> {
    let mut symbols = split_into_symbols(path);
    strip_final_slashes(&mut symbols);
    if symbols.len() == 1 && symbols.last() == Some(&Symbol::Char('/')) {
        return Some("/".into());
    }
    let start = symbols.iter().rposition(|symbol| *symbol == Symbol::Char('/')).map_or(0, |slash| slash + 1);
    let name = symbols.get(start..)?;
    (!name.iter().any(may_contain_slash)).then(|| join_symbols(name))
}

fn may_contain_slash(symbol: &Symbol) -> bool {
    matches!(symbol, Symbol::UnknownText(unknown) if unknown.shape.may_contain('/'))
}

fn without_suffix(name: &PartialText, suffix: &str) -> Option<PartialText> {
    let known = name.as_known_str()?;
    let stem = known.strip_suffix(suffix).filter(|stem| !stem.is_empty());
    Some(stem.unwrap_or(known).into())
}

/// Returns the parent directory of `path`; `None` if an unknown piece may contain the last slash.
fn find_parent_folder(path: &PartialText) -> Option<PartialText> {
    // POSIX lets a leading `//` mean something other than `/`, so the parent of such a path is unknown.
    if path.known_prefix().starts_with("//") {
        return None;
    }
    let mut symbols = split_into_symbols(path);
    strip_final_slashes(&mut symbols);
    while let Some(symbol) = symbols.pop() {
        match symbol {
            Symbol::Char('/') => {
                if symbols.is_empty() {
                    return Some("/".into());
                }
                symbols.push(Symbol::Char('/'));
                strip_final_slashes(&mut symbols);
                let is_end_known = symbols.last().is_some_and(|symbol| symbol.known_char().is_some());
                return is_end_known.then(|| join_symbols(&symbols));
            }
            Symbol::UnknownText(unknown) if unknown.shape.may_contain('/') => return None,
            _ => {}
        }
    }
    Some(".".into())
}

fn strip_final_slashes(symbols: &mut Vec<Symbol>) {
    while symbols.len() > 1 && symbols.last() == Some(&Symbol::Char('/')) {
        symbols.pop();
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::prints;
    use super::*;
    use crate::shell::text::{TextShape, UnknownPiece};
    use crate::shell::tools::filters::run_filter;

    #[test]
    fn splits_paths() {
        prints(&["basename", "/etc/redis.conf"], "", "redis.conf\n", Some(true));
        prints(&["basename", "/etc/redis.conf", ".conf"], "", "redis\n", Some(true));
        prints(&["basename", "a/b//"], "", "b\n", Some(true));
        prints(&["basename", "/"], "", "/\n", Some(true));
        prints(&["basename", "a", "a"], "", "a\n", Some(true));
        prints(&["dirname", "/etc/redis.conf"], "", "/etc\n", Some(true));
        prints(&["dirname", "redis.conf"], "", ".\n", Some(true));
        prints(&["dirname", "/etc"], "", "/\n", Some(true));
        prints(&["dirname", "a//b/"], "", "a\n", Some(true));
        prints(&["dirname", "//a"], "", "<Field>\n", Some(true));
        prints(&["basename", "-a", "x"], "", "<Any>", None);
    }

    #[test]
    fn splits_paths_with_unknown_pieces() {
        let mut path = PartialText::from("/data/");
        path.push_text(&UnknownPiece::new(TextShape::Word, Needs::Budget).into());
        let print = |name: &str, path: &PartialText| {
            run_filter(name, std::slice::from_ref(path), &PartialText::default()).unwrap().output
        };
        assert_eq!(print("basename", &path).as_known_str(), None);
        path.push_str("/redis.conf");
        assert_eq!(print("basename", &path).as_known_str(), Some("redis.conf\n"));
        assert_eq!(print("dirname", &path).as_known_str(), None);
        path.push_str("/x");
        let folder = print("dirname", &path);
        assert_eq!((folder.known_prefix(), folder.known_suffix()), ("/data/", "/redis.conf\n"));
    }
}
