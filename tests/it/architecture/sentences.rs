//! Facts travel as data: no code takes Plimsoll's own sentences apart, so rewording one changes nothing else.

use regex::Regex;

use super::source::read_all;

/// The files that may search a message, each with the reason.
const MAY_SEARCH: [(&str, &str); 6] = [
    ("kubernetes/webhook_token.rs", "the messages are the API server's"),
    ("engine/message/redactor.rs", "its last pass over every text guards against leaks"),
    ("cli/args/settings_file.rs", "the messages are the TOML parser's"),
    ("yaml/syntax_error.rs", "the messages are the YAML parser's"),
    ("manifests/render/tools/command.rs", "the messages are Helm's"),
    ("cli/self_test/mod.rs", "it reads warnings as any client of the API server gets them"),
];

#[test]
fn no_code_searches_or_splits_a_message() {
    let search = Regex::new(
        r"\b(message|description|warning|by_hand)\s*(\.as_str\(\)\s*)?(\.(contains|starts_with|ends_with|strip_\w+|r?split\w*|r?find|replacen)\(|[=!]= [A-Z\x22])",
    )
    .unwrap();
    assert!(search.is_match("fix.description\n    .split_once(' ')") && search.is_match("fix.description == EVICT"));
    let mut offenders = Vec::new();
    for file in read_all().values() {
        if MAY_SEARCH.iter().any(|(path, _)| file.path.ends_with(path)) {
            continue;
        }
        for hit in search.find_iter(&file.code) {
            offenders.push(format!("{}: {}", file.path.display(), hit.as_str()));
        }
    }
    assert!(offenders.is_empty(), "pass the fact as data instead:\n{}", offenders.join("\n"));
}

#[test]
fn message_text_is_never_used_as_a_map_key() {
    let as_key = Regex::new(r"\.(get|get_mut|entry|contains_key|remove|insert)\(\s*&?(\w+(\(\))?\.)*(message|description|sentence|advice)\b").unwrap();
    for code in
        ["assumed.insert(judged.finding.message.clone(), a)", "brief.get(sentence)", "a.get(&b.finding().message)"]
    {
        assert!(as_key.is_match(code), "{code}");
    }
    for file in read_all().values() {
        let hit = as_key.find(&file.code).map(|hit| hit.as_str());
        assert_eq!(hit, None, "{}: make the fact a field of the message's owner", file.path.display());
    }
}
