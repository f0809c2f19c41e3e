//! Checks that the result of a real shell is among the results that the interpreter predicts.

use regex::Regex;

use crate::shell::run::content::FileContent;
use crate::shell::run::start::ServerStart;
use crate::shell::text::{PartialText, TextPiece, TextShape};

/// Returns true if `words`, a real server's command line, matches the predicted `start`.
pub(super) fn start_matches_real_words(start: &ServerStart, words: &[String]) -> bool {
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
    pattern.push_str(if start.unknown_tail.is_some() { "(?s:.*)$" } else { "$" });
    let joined_words: String = words.iter().map(|word| format!("{word}\0")).collect();
    Regex::new(&pattern).unwrap().is_match(&joined_words)
}

/// Returns true if `text`, a real file, matches the predicted `content`. If `content` has optional lines, empty lines
/// are ignored.
pub(super) fn content_matches_real_text(content: &FileContent, text: &str) -> bool {
    if content.segments().iter().all(|part| part.is_certain) {
        let whole = content.text_if_present_on_all_branches().unwrap();
        return Regex::new(&format!("^{}$", to_regex(&whole))).unwrap().is_match(text);
    }
    let text = format!("\n{text}");
    let mut pattern = String::from("^\n*");
    for part in content.segments() {
        if part.is_certain {
            pattern.push_str(&to_regex(&part.text));
            continue;
        }
        for line in part.text.split_before_line_breaks().unwrap() {
            pattern.extend(["(", &to_regex(&line), ")?"]);
        }
    }
    let pattern = format!("{}\n*$", pattern.replace('\n', "\n+").replace("^\n+*", "^\n*"));
    Regex::new(&pattern).unwrap().is_match(&text)
}

fn to_regex(text: &PartialText) -> String {
    let mut pattern = String::new();
    for piece in text.pieces() {
        match piece {
            TextPiece::Known(known) => pattern.push_str(&regex::escape(known)),
            TextPiece::Unknown(unknown) => pattern.push_str(match unknown.shape {
                TextShape::Word => "[A-Za-z0-9._:/][A-Za-z0-9._:/-]*",
                TextShape::Token => r"[^ \t\n\x00]+",
                TextShape::Field => r"[^ \t\n\x00]*",
                TextShape::Line => r"[^\n\x00]*",
                TextShape::Ended => r"[^\n\x00]*\n*",
                TextShape::Any => r"(?s:[^\x00]*)",
            }),
        }
    }
    pattern
}
