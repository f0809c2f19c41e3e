//! Inputs that are designed to make the parser slow or to overflow its stack.

use super::super::{ParsedScript, parse};
use crate::processor_time::thread_time;
use crate::shell::dialect::Dialect;
use proptest::prelude::*;
use std::time::Duration;

/// Parses `text` on a thread with a small stack, and bounds its processor time.
#[track_caller]
fn parse_with_limits(text: &str) -> ParsedScript {
    let (parsed, took) = std::thread::scope(|scope| {
        let thread = std::thread::Builder::new().stack_size(1024 * 1024);
        thread.spawn_scoped(scope, || (parse(text, Dialect::Bash), thread_time())).unwrap().join().unwrap()
    });
    let shown: String = text.chars().take(40).collect();
    assert!(took < Duration::from_secs(20), "{shown}… takes {took:?}");
    parsed
}

/// Fragments that are repeated to build long inputs.
const PIECES: &[&str] = &[
    "$(((((",
    "$((",
    "((",
    "(",
    "{ ",
    "\"${",
    "${x:-",
    "\"$(",
    "`",
    "\\`",
    "\\\\`",
    "\"",
    "'",
    "$(",
    "<(",
    "a[",
    "a[;",
    "A=(",
    "A=([",
    "${A[",
    "if ",
    "if :; then ",
    "case x in x) ",
    "while ",
    "for x in ",
    "f() ",
    "[[ ( ",
    "[[ ! ",
    "! ",
    "time ",
    "<<E ",
    "cat <<E\n",
    "cat <<E; ",
    "$((a);",
    "$((a) (",
    "((a);",
    "((a) ",
    "$'",
    "\\\n",
    "#",
    "\n",
    ";",
    "&",
    "1",
    "{x",
    "x=",
    "$[",
    "${x/",
    "${x:",
    "${x:(",
    "é",
    "@(",
    "$(cat <<E\n",
    "$(( $(cat <<E\n",
    "cat <<E\n$((`",
    "\"${x:-'",
    "}",
    "]",
];

#[test]
fn long_texts_take_little_time() {
    for piece in PIECES {
        parse_with_limits(&piece.repeat(100_000 / piece.len()));
        parse_with_limits(&format!("{}x{}", piece.repeat(20), "a ".repeat(40_000)));
    }
}

#[test]
fn closed_constructs_take_little_time() {
    for (opening, closing) in [
        ("$((", ") )"),
        ("((", ") )"),
        ("$(( $(cat <<E\n", "\nE\n) )"),
        ("`echo $((", ") )`"),
        ("a[", "]"),
        ("A=([$(", ")])"),
        ("\"${x:-'", "'}\""),
        ("$(", ")"),
        ("${x/", "/}"),
        ("${A[", "]}"),
        ("@(", ")"),
        ("[[ (", ") ]]"),
    ] {
        for depth in [5, 31, 63, 1000] {
            let middle = "a ".repeat(20_000);
            parse_with_limits(&format!("{}{middle}{}", opening.repeat(depth), closing.repeat(depth)));
            parse_with_limits(&format!("x={}a{}", opening.repeat(depth), closing.repeat(depth)).repeat(10));
        }
    }
}

#[test]
fn here_documents_take_little_time() {
    let parsed = parse_with_limits(&format!("{}a\n", "cat <<E\na\nE\n".repeat(10_000)));
    assert_eq!((parsed.syntax_error, parsed.list.len()), (None, 10_001));
    let broken = parse_with_limits(&format!("cat {}\n", "<<E ".repeat(10_000))).syntax_error.unwrap();
    assert_eq!(broken.message, "more than 16 here-documents on one line");
    let ends: String = (0..9_000).map(|number| format!("cat <<E{number}\n")).collect();
    assert_eq!(parse_with_limits(&ends).syntax_error, None);
}

#[test]
fn rejects_nesting_deeper_than_the_limit() {
    for (start, opening, closing) in [
        (": ", "$(: ", ")"),
        (": ", "\"$(: ", ")\""),
        (": ", "${x:-", "}"),
        ("", "( ", ")"),
        ("", "{ ", "; }"),
        ("", "if ", "; then :; fi"),
        ("", "f() { ", "; }"),
        ("[[ ", "( ", ") "),
    ] {
        let end = if start == "[[ " { "]]" } else { "" };
        let nested = |depth| format!("a\n{start}{}b{}{end}\n", opening.repeat(depth), closing.repeat(depth));
        assert_eq!(parse_with_limits(&nested(15)).syntax_error, None, "{}", nested(15));
        let parsed = parse_with_limits(&nested(65));
        let broken = parsed.syntax_error.unwrap();
        assert_eq!((broken.message.as_str(), broken.is_certain, broken.line), ("nested deeper than 64", false, 2));
        assert_eq!(parsed.list.len(), 1, "the line before is read");
    }
}

#[test]
fn rejects_a_script_longer_than_the_limit() {
    let parsed = parse_with_limits(&"a\n".repeat(128 * 1024 + 1));
    assert_eq!(
        (parsed.list.len(), parsed.syntax_error.unwrap().to_string()),
        (0, "line 1: longer than 256 KiB".to_owned())
    );
    assert_eq!(parse_with_limits(&"a\n".repeat(128 * 1024)).syntax_error, None);
}

proptest! {
    #[test]
    fn parsing_arbitrary_text_terminates(text in any::<String>()) {
        parse(&text, Dialect::Bash);
        parse(&text, Dialect::Posix);
    }

    #[test]
    fn parsing_random_tokens_terminates(text in "([a-c \n\t;&|<>(){}\\[\\]$`'\"\\\\#!=~*?@+:-]|if|do|done|case|esac|<<E|é){0,400}") {
        parse(&text, Dialect::Bash);
        parse(&text, Dialect::Posix);
    }
}
