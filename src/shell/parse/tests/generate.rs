//! Generates random scripts. The scripts are safe to run: they only print words and set variables.

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;

/// The text of a command, and the bodies of its here-documents, which must follow the command's line.
type GeneratedCommand = (String, String);

/// The shell language of a generated script.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ScriptLanguage {
    /// Syntax that all shells should parse in the same way.
    Posix,
    Bash,
}

/// Generates a script that is usually valid.
pub(super) fn arbitrary_script(language: ScriptLanguage) -> BoxedStrategy<String> {
    let commands = vec((arbitrary_command(2, language), any::<bool>()), 1..5);
    let script = commands.prop_map(|commands| {
        let mut text = "x='a b' y= z=zz\nset -- 1 '2 3'\n".to_owned();
        for (piece, _) in commands {
            text.push_str(&format_command_line(&piece));
        }
        without_doubled_dollars(&text)
    });
    script.boxed()
}

/// Drops a `$` or backquote that follows a `$`. The process ID `$$` differs between runs, and the tests cannot print a
/// literal `$` before an expansion.
fn without_doubled_dollars(text: &str) -> String {
    let mut kept = String::new();
    for character in text.chars() {
        let before = kept.trim_end_matches(['\\', '\n']);
        if before.ends_with('$') && matches!(character, '$' | '`') {
            continue;
        }
        kept.push(character);
    }
    kept
}

/// Generates words, operators and quotes in random order, which is usually invalid syntax.
pub(super) fn arbitrary_token_sequence() -> BoxedStrategy<String> {
    let tokens = vec![
        "a", "b", "if", "then", "else", "elif", "fi", "for", "in", "do", "done", "case", "esac", "while", "until", "{",
        "}", "!", "(", ")", ";", ";;", "&", "&&", "|", "||", "\n", "\n", "<", ">", ">>", "<<E", "E\n", "\nE\n", "'",
        "\"", "`", "$", "$(", "${", "$((", "))", "((", "${x:-", "x=", "x", "1", "#", "\\", "\\\n", "=", "2>&1", "f()",
        "[[", "]]", "A=(", "*", "~", "$x", "\"$x\"", "'q'", ":-", "%", "function", "==", "-n", "<(", "&>", ";&",
        "in x)",
    ];
    let separators = vec!["", " ", " ", " "];
    let soup = vec((select(tokens), select(separators)), 1..14);
    soup.prop_map(|tokens| tokens.into_iter().flat_map(|(token, separator)| [token, separator]).collect()).boxed()
}

/// Generates a script in which a few characters are deleted, duplicated or replaced.
pub(super) fn arbitrary_damaged_script(language: ScriptLanguage) -> BoxedStrategy<String> {
    (arbitrary_script(language), any::<[prop::sample::Index; 2]>(), arbitrary_token_sequence(), 0..3)
        .prop_map(|(script, [from, length], soup, kind)| {
            let characters: Vec<char> = script.chars().collect();
            let from = from.index(characters.len());
            let to = (from + 1 + length.index(6)).min(characters.len());
            let middle: String = match kind {
                0 => String::new(),
                1 => characters[from..to].iter().chain(&characters[from..to]).collect(),
                _ => soup,
            };
            let (start, end) = (characters[..from].iter(), characters[to..].iter());
            start.collect::<String>() + &middle + &end.collect::<String>()
        })
        .boxed()
}

fn format_command_line((text, here): &GeneratedCommand) -> String {
    format!("{text}\n{here}")
}

fn arbitrary_command(depth: u32, language: ScriptLanguage) -> BoxedStrategy<GeneratedCommand> {
    let simple = arbitrary_simple_command(depth, language);
    if depth == 0 {
        return simple;
    }
    let inner = arbitrary_command(depth - 1, language);
    let word = arbitrary_word(depth - 1, language);
    let two = (inner.clone(), inner.clone());
    let joined = (two.clone(), select(vec![" && ", " || ", "; ", " | "]))
        .prop_map(|((a, b), operator)| (format!("{}{operator}{}", a.0, b.0), a.1 + &b.1));
    let block = (two.clone(), select(vec![("{ ", "}"), ("( ", ")"), ("if ", "fi"), ("while ", "done"), ("! { ", "}")]))
        .prop_map(|((a, b), (opening, end))| {
            let middle = match end {
                "fi" => "then ",
                "done" => "false; do ",
                _ => "",
            };
            (format!("{opening}{}{middle}{}{end}", format_command_line(&a), format_command_line(&b)), String::new())
        });
    let in_one_line = two.clone().prop_map(|(a, b)| (format!("if {}; then :; else {}; fi", a.0, b.0), a.1 + &b.1));
    let each =
        (inner.clone(), vec(word.clone(), 0..3), select(vec!["; ", "\n"])).prop_map(|(body, words, separator)| {
            (format!("for x in {}{separator}do {}done", words.join(" "), format_command_line(&body)), String::new())
        });
    let function = (inner.clone(), select(vec!["f", "g"])).prop_map(move |(body, name)| {
        (format!("{name}{depth}() {{ {}}} </dev/null; {name}{depth} arg", format_command_line(&body)), String::new())
    });
    let choice = (two, word.clone(), word.clone(), any::<bool>()).prop_map(|((a, b), subject, pattern, is_ended)| {
        let end = if is_ended { ";;\n" } else { "" };
        (
            format!(
                "case {subject} in {pattern}|q) {};;\n(*) {}{end}esac",
                format_command_line(&a),
                format_command_line(&b)
            ),
            String::new(),
        )
    });
    let common =
        prop_oneof![3 => simple, 2 => joined, 3 => block, 1 => in_one_line, 2 => each, 2 => function, 2 => choice];
    if language == ScriptLanguage::Posix {
        return common.boxed();
    }
    let condition = (word.clone(), word.clone(), select(vec!["==", "!=", "=", "<", "-nt"]), inner).prop_map(
        |(a, b, operator, (text, here))| {
            (format!("[[ ! ( -n {a} && {a} {operator} {b} ) ||\n -z {b} ]] && {text}"), here)
        },
    );
    let expression = (word, select(vec!["1+2", "x=3", "(1)", "z>1", "1 && (2)"]))
        .prop_map(|(word, expression)| (format!("(({expression})) && printf '<%s>' {word}"), String::new()));
    prop_oneof![6 => common, 1 => condition, 1 => expression].boxed()
}

fn arbitrary_simple_command(depth: u32, language: ScriptLanguage) -> BoxedStrategy<GeneratedCommand> {
    let depth = depth.saturating_sub(1);
    let word = arbitrary_word(depth, language);
    let printed = (vec(word.clone(), 1..4), select(vec!["", " 2>&1", " >&1", " 2>/dev/null </dev/null"]))
        .prop_map(|(words, redirect)| (format!("printf '<%s>' {}{redirect}", words.join(" ")), String::new()));
    let assigned =
        (select(vec!["x", "y"]), word.clone()).prop_map(|(name, value)| (format!("{name}={value}"), String::new()));
    let exported = (select(vec!["x", "y"]), arbitrary_quoted_word(depth, language))
        .prop_map(|(name, value)| (format!("export {name}={value}"), String::new()));
    let set = vec(word.clone(), 0..3)
        .prop_map(|words| (format!("set -- {}; printf '<%s>' \"$@\"", words.join(" ")), String::new()));
    let here = (vec(arbitrary_here_document_piece(depth, language), 0..5), select(vec!["E", "'E'", "-E", "- \\E"]))
        .prop_map(|(pieces, end)| (format!("cat <<{end}"), format!("{}\nE\n", pieces.concat())));
    let common = prop_oneof![4 => printed, 2 => assigned, 1 => exported, 1 => set, 2 => here];
    if language == ScriptLanguage::Posix {
        return common.boxed();
    }
    let array = vec(word.clone(), 0..3).prop_map(|words| {
        (format!("A=({} # c\n x); printf '<%s>' \"${{A[@]}}\" ${{#A[*]}}", words.join(" ")), String::new())
    });
    let declared = (word.clone(), select(vec!["declare", "export", "typeset -x"])).prop_map(|(word, program)| {
        (format!("{program} x={word} y+={word} A=({word}); printf '<%s>' \"$x\" \"$y\"; unset A"), String::new())
    });
    let fed = word.prop_map(|word| (format!("cat <<<{word} |& cat &>/dev/stdout"), String::new()));
    prop_oneof![6 => common, 1 => array, 1 => declared, 1 => fed].boxed()
}

/// Generates a word that appears outside quotes.
fn arbitrary_word(depth: u32, language: ScriptLanguage) -> BoxedStrategy<String> {
    let mut bare = vec![
        "a", "b", "1", "-", "=", "%", "+", ".", "/", ":", "{", "}", "a#b", "[", "]", "*", "?", "!", "@", "if", "in",
        "\\\\", "\\$", "\\ ", "\\'", "\\\"", "\\`", "\\a", "\\\n", "$", "''", "\"\"", "\\#",
    ];
    if language == ScriptLanguage::Bash {
        bare.extend(["{a,b}", "{1..3}", "$'a\\tb\\'\\x41'", "$\"a b\"", ",", "é"]);
    }
    let atom = prop_oneof![3 => select(bare).prop_map(str::to_owned), 4 => arbitrary_quoted_word(depth, language), 2 => arbitrary_expansion(depth, language, false)];
    vec(atom, 1..4).prop_map(|atoms| atoms.concat()).boxed()
}

/// Generates a word in single or double quotes.
fn arbitrary_quoted_word(depth: u32, language: ScriptLanguage) -> BoxedStrategy<String> {
    let single = "[a $`\"\\\\*}{#;\n]{0,5}".prop_map(|text| format!("'{text}'"));
    let double =
        vec(arbitrary_double_quoted_piece(depth, language), 0..4).prop_map(|atoms| format!("\"{}\"", atoms.concat()));
    prop_oneof![1 => single, 2 => double].boxed()
}

fn arbitrary_double_quoted_piece(depth: u32, language: ScriptLanguage) -> BoxedStrategy<String> {
    let plain = vec![
        "a", " ", "  ", "$", "\\$", "\\\\", "\\\"", "\\`", "\\a", "\\\n", "'", "}", "{", "#", "\n", "*", "(", ")", ";",
    ];
    prop_oneof![3 => select(plain).prop_map(str::to_owned), 2 => arbitrary_expansion(depth, language, true)].boxed()
}

fn arbitrary_here_document_piece(depth: u32, language: ScriptLanguage) -> BoxedStrategy<String> {
    let plain = vec!["a", " ", "\"", "'", "\\$", "\\\\", "\\\"", "\\a", "\\\n", "}", "#", "\n", "\n\t", "(", "E "];
    prop_oneof![3 => select(plain).prop_map(str::to_owned), 2 => arbitrary_expansion(depth, language, true)].boxed()
}

/// Generates an expansion, which begins with `$` or a backquote.
fn arbitrary_expansion(depth: u32, language: ScriptLanguage, is_quoted: bool) -> BoxedStrategy<String> {
    let mut plain =
        vec!["$x", "$y", "${z}", "$1", "$#", "${x}a", "$@", "$*", "${#x}", "$?", "$((1+2))", "$(( (1) + z0 ))", "${9}"];
    if language == ScriptLanguage::Bash {
        plain.extend([
            "${x^^}",
            "${z,}",
            "${x: -1}",
            "${x:1:$((1))}",
            "${x:z?1:2:1}",
            "${!z}",
            "$[1+1]",
            "${A[0]}",
            "${A[@]:0:1}",
        ]);
    }
    let plain = select(plain).prop_map(str::to_owned);
    if depth == 0 {
        return plain.boxed();
    }
    let value =
        vec(arbitrary_default_value_piece(depth - 1, language, is_quoted), 0..3).prop_map(|atoms| atoms.concat());
    let operators = select(vec![":-", "-", ":+", "+", ":="]);
    let default = (select(vec!["x", "y", "9", "u"]), operators, value).prop_map(|(name, operator, word)| {
        let operator = if name == "9" { operator.replace('=', "-") } else { operator.to_owned() };
        format!("${{{name}{operator}{word}}}")
    });
    let pattern = arbitrary_word(depth - 1, language);
    let mut operators = vec!["#", "##", "%", "%%"];
    if language == ScriptLanguage::Bash {
        operators.extend(["/", "//", "/#", "/a/", "//b/", "/%"]);
    }
    let cut = (select(vec!["x", "z"]), select(operators), pattern)
        .prop_map(|(name, operator, pattern)| format!("${{{name}{operator}{pattern}}}"));
    let commands = arbitrary_command(depth - 1, language);
    let substitution = commands.clone().prop_map(|piece| format!("$({})", format_command_line(&piece)));
    let backquotes = commands.prop_map(|piece| {
        let text = format_command_line(&piece).replace('\\', "\\\\").replace('`', "\\`").replace('$', "\\$");
        format!("`{text}`")
    });
    prop_oneof![4 => plain, 2 => default, 2 => cut, 1 => substitution, 1 => backquotes].boxed()
}

/// Generates a piece of the word after `${NAME:-`.
fn arbitrary_default_value_piece(depth: u32, language: ScriptLanguage, is_quoted: bool) -> BoxedStrategy<String> {
    let plain =
        vec!["a", " ", "{", "\\}", "#", "\\\\", "\\$", "*", "(", ";", "\n", "$", "\\a", "'", "''", "\"a  b\"", "\"}\""];
    let plain = select(plain).prop_map(str::to_owned);
    prop_oneof![3 => plain, 1 => arbitrary_quoted_word(depth, language), 1 => arbitrary_expansion(depth, language, is_quoted)].boxed()
}
