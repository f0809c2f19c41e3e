//! Simulates `basename` and `dirname`.

use crate::needs::Needs;
use crate::shell::text::Text;
use crate::shell::tools::filtered::Filtered;
use crate::shell::tools::symbols::{Symbol, symbols_of, text_of};
use crate::shell::tools::unseen::{shape_of_part, unseen};

pub(super) fn basename(arguments: &[Text], needs: &Needs) -> Option<Filtered> {
    let (path, suffix) = match operands(arguments)? {
        [path] => (path, None),
        [path, suffix] => (path, Some(suffix)),
        _ => return None,
    };
    let name = last_part(path).and_then(|name| match suffix {
        None => Some(name),
        Some(suffix) => without_suffix(&name, suffix.known()?),
    });
    Some(Filtered::success(format_line(name, path, needs)))
}

pub(super) fn dirname(arguments: &[Text], needs: &Needs) -> Option<Filtered> {
    let [path] = operands(arguments)? else { return None };
    Some(Filtered::success(format_line(find_parent(path), path, needs)))
}

/// Returns the operands; `None` if any argument may be an option.
fn operands(arguments: &[Text]) -> Option<&[Text]> {
    match arguments {
        [first, rest @ ..] if first.known() == Some("--") => Some(rest),
        _ if arguments.iter().any(|word| word.may_begin_with('-')) => None,
        _ => Some(arguments),
    }
}

fn format_line(result: Option<Text>, path: &Text, needs: &Needs) -> Text {
    let mut line = result.unwrap_or_else(|| unseen(shape_of_part(path), needs));
    line.push_str("\n");
    line
}

/// Returns the name after the last slash of `path`; `None` if an unknown piece may contain that slash.
fn last_part(path: &Text) -> Option<Text> {
    let mut symbols = symbols_of(path);
    strip_final_slashes(&mut symbols);
    if symbols.len() == 1 && symbols.last() == Some(&Symbol::Char('/')) {
        return Some("/".into());
    }
    let start = symbols.iter().rposition(|symbol| *symbol == Symbol::Char('/')).map_or(0, |slash| slash + 1);
    let name = symbols.get(start..)?;
    (!name.iter().any(may_hold_slash)).then(|| text_of(name))
}

fn may_hold_slash(symbol: &Symbol) -> bool {
    matches!(symbol, Symbol::Run(unknown) if unknown.shape.may_hold('/'))
}

fn without_suffix(name: &Text, suffix: &str) -> Option<Text> {
    let known = name.known()?;
    let stem = known.strip_suffix(suffix).filter(|stem| !stem.is_empty());
    Some(stem.unwrap_or(known).into())
}

/// Returns the parent directory of `path`; `None` if an unknown piece may contain the last slash.
fn find_parent(path: &Text) -> Option<Text> {
    // POSIX lets a leading `//` mean something other than `/`.
    if path.known_start().starts_with("//") {
        return None;
    }
    let mut symbols = symbols_of(path);
    strip_final_slashes(&mut symbols);
    while let Some(symbol) = symbols.pop() {
        match symbol {
            Symbol::Char('/') => {
                if symbols.is_empty() {
                    return Some("/".into());
                }
                symbols.push(Symbol::Char('/'));
                strip_final_slashes(&mut symbols);
                let is_end_known = symbols.last().is_some_and(|symbol| symbol.letter().is_some());
                return is_end_known.then(|| text_of(&symbols));
            }
            Symbol::Run(unknown) if unknown.shape.may_hold('/') => return None,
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
    use crate::shell::text::{Shape, Unknown};
    use crate::shell::tools::filters::run;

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
        let mut path = Text::from("/data/");
        path.push(&Unknown::new(Shape::Word, Needs::Budget).into());
        let print = |name: &str, path: &Text| run(name, std::slice::from_ref(path), &Text::default()).unwrap().output;
        assert_eq!(print("basename", &path).known(), None);
        path.push_str("/redis.conf");
        assert_eq!(print("basename", &path).known(), Some("redis.conf\n"));
        assert_eq!(print("dirname", &path).known(), None);
        path.push_str("/x");
        let folder = print("dirname", &path);
        assert_eq!((folder.known_start(), folder.known_end()), ("/data/", "/redis.conf\n"));
    }
}
