//! Checks that the result of a real shell is among the results that the interpreter predicts.

use regex::Regex;

use crate::shell::run::content::Content;
use crate::shell::run::start::Start;
use crate::shell::text::{Piece, Shape, Text};

/// Returns true if `words`, a real server's command line, matches the predicted `start`.
pub(super) fn allows_words(start: &Start, words: &[String]) -> bool {
    let mut pattern = String::from("^");
    for index in 0..=start.words.len() {
        for (_, group) in start.optional.iter().filter(|(before, _)| *before == index) {
            let group: String = group.iter().map(|word| format!("{}\0", to_regex(word))).collect();
            pattern.extend(["(", &group, ")?"]);
        }
        if let Some(word) = start.words.get(index) {
            pattern.extend([&to_regex(word), "\0"]);
        }
    }
    pattern.push_str(if start.rest.is_some() { "(?s:.*)$" } else { "$" });
    let joined_words: String = words.iter().map(|word| format!("{word}\0")).collect();
    Regex::new(&pattern).unwrap().is_match(&joined_words)
}

/// Returns true if `text`, a real file, matches the predicted `content`. If `content` has optional lines, empty lines
/// are ignored.
pub(super) fn allows_text(content: &Content, text: &str) -> bool {
    if content.parts().iter().all(|part| part.is_certain) {
        let whole = content.text().unwrap();
        return Regex::new(&format!("^{}$", to_regex(&whole))).unwrap().is_match(text);
    }
    let text = format!("\n{text}");
    let mut pattern = String::from("^\n*");
    for part in content.parts() {
        if part.is_certain {
            pattern.push_str(&to_regex(&part.text));
            continue;
        }
        for line in part.text.lines().unwrap() {
            pattern.extend(["(", &to_regex(&line), ")?"]);
        }
    }
    let pattern = format!("{}\n*$", pattern.replace('\n', "\n+").replace("^\n+*", "^\n*"));
    Regex::new(&pattern).unwrap().is_match(&text)
}

fn to_regex(text: &Text) -> String {
    let mut pattern = String::new();
    for piece in text.pieces() {
        match piece {
            Piece::Known(known) => pattern.push_str(&regex::escape(known)),
            Piece::Unknown(unknown) => pattern.push_str(match unknown.shape {
                Shape::Word => "[A-Za-z0-9._:/][A-Za-z0-9._:/-]*",
                Shape::Token => r"[^ \t\n\x00]+",
                Shape::Field => r"[^ \t\n\x00]*",
                Shape::Line => r"[^\n\x00]*",
                Shape::Ended => r"[^\n\x00]*\n*",
                Shape::Any => r"(?s:[^\x00]*)",
            }),
        }
    }
    pattern
}
