//! Tests of the syntax trees that the parser produces.

use super::super::parse;
use super::print::format_script;
use crate::shell::dialect::Dialect;
use crate::shell::syntax::{
    AssignedValue, CommandKind, DeclareArgument, ParameterOperation, RedirectKind, ShellCommand, ShellWord, WordPart,
};

#[track_caller]
fn parse_commands(script: &str) -> Vec<ShellCommand> {
    let parsed = parse(script, Dialect::Bash);
    assert_eq!(parsed.syntax_error, None, "{script}");
    parsed.list.into_iter().map(|item| item.first.commands.into_iter().next().unwrap()).collect()
}

#[track_caller]
fn parse_first_argument(script: &str) -> Vec<WordPart> {
    match parse_commands(script).remove(0).kind {
        CommandKind::Simple { mut words, .. } => words.remove(1).parts,
        other => panic!("{other:?}"),
    }
}

fn bare_part(text: &str) -> WordPart {
    WordPart::Bare(text.to_owned())
}

fn quoted_part(text: &str) -> WordPart {
    WordPart::Quoted(text.to_owned())
}

/// Each command has its source line number, even after here-documents, line continuations and substitutions.
#[test]
fn commands_have_their_source_line_numbers() {
    let script = "a\n\n# c\nb \\\n c\nd <<E; e\n1\n2\\\n3\nE\nf \"\n\"\ng";
    let lines: Vec<u32> = parse_commands(script).iter().map(|command| command.line).collect();
    assert_eq!(lines, [1, 4, 6, 6, 11, 13]);
    for script in ["a\n: $(\n\nb)", "a\n: `\n\nb`", "cat <<E\n1\n$(\nb)\nE\n", "cat <<-E\n\t1\\\n\t$(b\n)\nE\n"] {
        let list = match find_substitution_in_last_command(script) {
            WordPart::Substitution(list) => list,
            other => panic!("{other:?}"),
        };
        let expected = 1 + script.chars().take_while(|next| *next != 'b').filter(|next| *next == '\n').count();
        assert_eq!(list[0].first.commands[0].line as usize, expected, "{script}");
    }
}

fn find_substitution_in_last_command(script: &str) -> WordPart {
    let command = parse_commands(script).pop().unwrap();
    match (command.redirects.as_slice(), command.kind) {
        ([redirect], _) => match &redirect.kind {
            RedirectKind::HereDocument(word) => {
                word.parts.iter().find(|part| matches!(part, WordPart::Substitution(_))).unwrap().clone()
            }
            other => panic!("{other:?}"),
        },
        (_, CommandKind::Simple { words, .. }) => words[1].parts[0].clone(),
        (_, other) => panic!("{other:?}"),
    }
}

#[test]
fn quotes_are_distinguished() {
    assert_eq!(
        parse_first_argument("a b'c'\\d\"e\"''"),
        [bare_part("b"), quoted_part("cd"), WordPart::DoubleQuoted(vec![quoted_part("e")]), quoted_part("")]
    );
    assert_eq!(
        parse_first_argument("a \"\\$\\`\\\\\\\"\\a'\""),
        [WordPart::DoubleQuoted(vec![quoted_part("$`\\\"\\a'")])]
    );
    assert_eq!(parse_first_argument("a $'\\n\\x41\\101\\'\\\\\\z'"), [WordPart::AnsiQuoted("\nAA'\\\\z".to_owned())]);
    assert_eq!(parse_first_argument("a $'b\\0c'"), [WordPart::AnsiQuoted("b".to_owned())]);
    assert_eq!(parse_first_argument("a ~/{b,c}*\\\n?"), [bare_part("~/{b,c}*?")]);
    assert_eq!(parse_first_argument("a b\r\n"), [bare_part("b\r")]);
    assert_eq!(parse_first_argument("a $ $"), [bare_part("$")]);
}

#[test]
fn operations_are_distinguished() {
    let operation = |script: &str| match parse_first_argument(&format!("a {script}")).remove(0) {
        WordPart::Parameter(parameter) => (parameter.name, parameter.operation),
        other => panic!("{other:?}"),
    };
    let expected = |name: &str, operation: ParameterOperation| (name.to_owned(), operation);
    let text = |text: &str| ShellWord { parts: vec![bare_part(text)] };
    assert_eq!(operation("${#}"), expected("#", ParameterOperation::Value));
    assert_eq!(operation("${##}"), expected("#", ParameterOperation::Length));
    assert_eq!(operation("${#-b}"), expected("#", ParameterOperation::Default { with_colon: false, word: text("b") }));
    assert_eq!(operation("${!}"), expected("!", ParameterOperation::Value));
    assert_eq!(operation("${!:-b}"), expected("!", ParameterOperation::Default { with_colon: true, word: text("b") }));
    assert_eq!(operation("${!b}"), expected("b", ParameterOperation::Indirect));
    assert_eq!(operation("${!b@}"), expected("b", ParameterOperation::Names));
    assert_eq!(operation("${!b[@]}"), expected("b", ParameterOperation::Keys));
    assert_eq!(operation("${-}"), expected("-", ParameterOperation::Value));
    assert_eq!(operation("${10}"), expected("10", ParameterOperation::Value));
    assert_eq!(operation("$10"), expected("1", ParameterOperation::Value));
    assert_eq!(
        operation("${x##a}"),
        expected("x", ParameterOperation::RemovePrefix { is_longest: true, pattern: text("a") })
    );
    assert_eq!(operation("${x,,}"), expected("x", ParameterOperation::Case { is_upper: false, is_all: true }));
    for other in ["${x,,a}", "${x@Q}"] {
        assert_eq!(operation(other), expected("x", ParameterOperation::Other), "{other}");
    }
}

#[test]
fn arguments_of_local_are_parsed_as_assignments() {
    let CommandKind::Declare { program, arguments, .. } = parse_commands("local -a A=(b) c=$d e 'f'=g").remove(0).kind
    else {
        panic!();
    };
    assert_eq!(program, "local");
    let kinds: Vec<&str> = arguments
        .iter()
        .map(|argument| match argument {
            DeclareArgument::Word(_) => "word",
            DeclareArgument::Assignment(assignment) if matches!(assignment.value, AssignedValue::Array(_)) => "array",
            DeclareArgument::Assignment(_) => "assignment",
        })
        .collect();
    assert_eq!(kinds, ["word", "array", "assignment", "word", "word"]);
    assert!(matches!(parse_commands("\\export a=b").remove(0).kind, CommandKind::Simple { .. }));
}

#[test]
fn duplicating_redirects_have_explicit_descriptors() {
    for (script, expected) in [("a <&3", 0), ("a >&3", 1), ("a 2>&1", 2), ("a |& b", 2)] {
        let command = parse_commands(script).remove(0);
        assert_eq!(command.redirects[0].descriptor, Some(expected), "{script}");
    }
    let script = "a >&f 2>/dev/null <<E\nb\nE\n";
    assert_eq!(format_script(&parse(script, Dialect::Bash).list), "a  &> f 2> /dev/null <<'END1'\nb\nEND1\n");
}

/// Each case puts bash-only syntax on the third line, and the parser must report that line.
#[test]
fn first_bash_only_line_is_noted() {
    for script in [
        "A=(b)",
        "A[1]=b",
        "A+=b",
        "[[ a ]]",
        "function f { :; }",
        "a $'b'",
        "a $\"b\"",
        "a <<<b",
        "a &>b",
        "a &>>b",
        "a >&b",
        "a <(b)",
        "a ${x^}",
        "a ${x//b}",
        "a ${x:0:2}",
        "a ${!x}",
        "a ${x[0]}",
        "a {b,c}",
        "a {1..3}",
        "a |& b",
        "time a",
        "((1))",
        "for ((;;)); do :; done",
        "case a in a) ;& esac",
        "a $[1]",
        "declare b",
        "a-b() { :; }",
        "a 10>b",
        "a {b}>c",
        "for x in a; { :; }",
        "! ! a",
        "alias a=b",
        "a ${x@Q}",
        "a $((b) )",
        "a $(( \"1\" ))",
        "export() { :; }",
    ] {
        let parsed = parse(&format!("a\na\n{script}\n[[ a ]]"), Dialect::Posix);
        assert_eq!((parsed.syntax_error, parsed.first_bash_only_line), (None, Some(3)), "{script}");
    }
}

#[test]
fn lines_before_the_broken_one_are_read() {
    let parsed = parse("a\nb; c\nd; if\nx; then", Dialect::Bash);
    assert_eq!(parsed.list.len(), 3);
    assert_eq!(parsed.syntax_error.unwrap().to_string(), "line 4: the script ends inside a command");
    for (script, message) in [
        ("if a; then b", "line 1: `if` without `fi`"),
        ("\n\nwhile a", "line 3: `while` without `do`"),
        ("case a in b)", "line 1: `case` without `esac`"),
        ("a\n(b", "line 2: `(` without `)`"),
        ("{ secret_word }; fi", "line 1: unexpected `fi`"),
        ("a;;", "line 1: unexpected `;;`"),
        ("(a) secret_word", "line 1: unexpected word"),
        ("a >", "line 1: the script ends inside a command"),
    ] {
        assert_eq!(parse(script, Dialect::Bash).syntax_error.unwrap().to_string(), message, "{script}");
    }
}

#[test]
fn extended_globs_need_shopt_on_an_earlier_line() {
    let script = "shopt -s extglob\ncase a in @(a|b) | !(c)) : ;; esac; a +(b|'c')d";
    assert_eq!(parse(script, Dialect::Bash).syntax_error, None);
    assert!(parse(&script.replace('\n', ";"), Dialect::Bash).syntax_error.is_some_and(|broken| !broken.is_certain));
}
