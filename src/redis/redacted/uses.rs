//! Finds the variables and texts that are passwords by their use, whatever their names are.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use serde_json::{Map, Value};

use super::references::is_variable_reference_or_start_of_cat_substitution;
use super::source_line::is_safe_field;
use super::words::{HIDDEN, is_password_variable_name};

/// A shorter password is hidden only by its place, because many other values would equal it.
const MIN_LENGTH: usize = 4;
/// A password of this length is also hidden inside other text.
const DISTINCT_LENGTH: usize = 8;
/// The endings of the directives and options that a password follows.
const BEFORE_PASSWORD: [&str; 6] = ["requirepass", "masterauth", "primaryauth", "-pass", "-password", "--pwd"];
/// The programs whose option `-a` takes no password.
const OTHER_PROGRAMS: [&str; 11] = ["[", "[[", "test", "cp", "ls", "tee", "rsync", "grep", "read", "declare", "local"];
const QUOTES: [char; 3] = ['"', '\'', '\\'];

/// The variables and texts that some objects use as passwords. It has no `Debug`, so that it can't be printed.
#[derive(Default)]
pub(crate) struct Passwords {
    variables: BTreeSet<String>,
    texts: BTreeSet<Vec<u8>>,
}

impl Passwords {
    /// Adds the passwords of objects that share their variables, such as a workload and its ConfigMaps.
    pub(crate) fn add_objects<'a>(&mut self, objects: impl IntoIterator<Item = &'a Value>) {
        let mut uses = Uses::default();
        for object in objects {
            uses.scan(object);
        }
        let named: Vec<&str> = uses.assigned.keys().copied().filter(|name| is_password_variable_name(name)).collect();
        for name in named {
            uses.passwords.extend(uses.assigned.remove(name).unwrap_or_default());
        }
        while let Some(word) = uses.passwords.pop() {
            if !word.contains('$') && !word.starts_with(['/', '-', '|', '&', '>', '{']) {
                self.add_text(word.as_bytes());
            }
            for (name, _) in list_references(word).filter(|(name, _)| !name.ends_with("_FILE")) {
                self.variables.insert(name.to_owned());
                uses.passwords.extend(uses.assigned.remove(name).unwrap_or_default());
            }
        }
    }

    /// Adds a text that is known to be a password.
    pub(crate) fn add_text(&mut self, text: &[u8]) {
        if text.len() >= MIN_LENGTH && ![HIDDEN, "true", "false", "null"].iter().any(|word| word.as_bytes() == text) {
            self.texts.insert(text.to_vec());
        }
    }

    /// Hides these passwords in `value`.
    pub(crate) fn hide_in(&self, value: &mut Value) {
        match value {
            Value::Object(members) => {
                let is_password = text_of(members, "name").is_some_and(|name| self.has_variable(name));
                for (key, member) in members {
                    let is_variable = (is_password && key == "value") || (is_upper_case(key) && self.has_variable(key));
                    if is_variable && (member.is_number() || member.as_str().is_some_and(is_literal)) {
                        *member = HIDDEN.into();
                    } else if !(member.is_string() && is_safe_field(key)) {
                        self.hide_in(member);
                    }
                }
            }
            Value::Array(items) => items.iter_mut().for_each(|item| self.hide_in(item)),
            Value::String(text) => {
                *text = text.split('\n').map(|line| self.hide_in_line(line)).collect::<Vec<_>>().join("\n");
            }
            Value::Number(number) if self.texts.contains(number.to_string().as_bytes()) => *value = HIDDEN.into(),
            _ => {}
        }
    }

    /// Returns a line of a script or of a file up to the first of these passwords.
    pub(crate) fn hide_in_line(&self, line: &str) -> String {
        let mut starts = Vec::from_iter(self.find_text(line));
        for (name, rest) in list_assignments(line) {
            if self.has_variable(name) && is_literal(first_shell_word(rest)) {
                starts.push(line.len() - rest.len());
            }
        }
        match starts.into_iter().min().and_then(|start| line.split_at_checked(start)) {
            Some((shown, rest)) if !rest.trim_start().starts_with(HIDDEN) => format!("{shown}{HIDDEN}"),
            _ => line.to_owned(),
        }
    }

    fn has_variable(&self, name: &str) -> bool {
        self.variables.contains(name) || is_password_variable_name(name)
    }

    /// Returns the offset of the first known password in `line`.
    fn find_text(&self, line: &str) -> Option<usize> {
        if self.texts.is_empty() {
            return None;
        }
        for (at, start) in line.as_bytes().windows(MIN_LENGTH).enumerate() {
            let candidates = self.texts.range::<[u8], _>((Bound::Included(start), Bound::Unbounded));
            for text in candidates.take_while(|text| text.starts_with(start)) {
                if line.as_bytes()[at..].starts_with(text)
                    && let Some((before, after)) = line.get(..at).zip(line.get(at + text.len()..))
                    && may_be_password_between(before, text, after)
                {
                    return Some(at);
                }
            }
        }
        None
    }
}

/// Returns false where a text only happens to equal a password, as the image `redis` does if that is the password too.
fn may_be_password_between(before: &str, text: &[u8], after: &str) -> bool {
    let is_name = text.iter().all(|byte| byte.is_ascii_lowercase() || b"-_.".contains(byte));
    let is_common = is_name || text.iter().all(u8::is_ascii_digit);
    let field = before.trim_end_matches(QUOTES).trim_end().strip_suffix(':');
    let key = field.and_then(|before| before.rsplit([' ', '{', ',']).next());
    if is_common && key.is_some_and(|key| is_safe_field(key.trim_matches(QUOTES))) {
        return false;
    }
    // A common word is also a part of names, paths and URLs.
    let joins = if is_common && !before.contains("sed ") { "-_./" } else { "" };
    let goes_on = |letter: char| letter.is_ascii_alphanumeric() || joins.contains(letter);
    text.len() >= DISTINCT_LENGTH
        || !(before.ends_with(goes_on) || after.starts_with(goes_on) || after.starts_with("://"))
}

/// The words of some objects that stand where a password belongs, and the words that each variable may hold.
#[derive(Default)]
struct Uses<'a> {
    passwords: Vec<&'a str>,
    assigned: BTreeMap<&'a str, Vec<&'a str>>,
}

impl<'a> Uses<'a> {
    fn scan(&mut self, value: &'a Value) {
        match value {
            Value::Object(members) => {
                if let Some((name, value)) = text_of(members, "name").zip(text_of(members, "value")) {
                    self.assign(name, value);
                }
                let lists = ["command", "args"].into_iter().filter_map(|field| members.get(field)?.as_array());
                self.assign_script_arguments(lists.flatten().filter_map(Value::as_str));
                for (key, member) in members {
                    match member.as_str() {
                        Some(text) if is_upper_case(key) => self.assign(key, text),
                        Some(text) if BEFORE_PASSWORD[..3].contains(&key.as_str()) => self.passwords.push(text),
                        _ => {}
                    }
                    self.scan(member);
                }
            }
            Value::Array(items) => {
                self.scan_texts(items.iter().filter_map(Value::as_str));
                items.iter().filter(|item| !item.is_string()).for_each(|item| self.scan(item));
            }
            Value::String(text) => self.scan_texts([text.as_str()]),
            _ => {}
        }
    }

    fn assign(&mut self, name: &'a str, word: &'a str) {
        self.assigned.entry(name).or_default().push(word);
    }

    /// Records the words after `sh -c SCRIPT`, which the script reads as `$0`, `$1` and so on.
    fn assign_script_arguments(&mut self, words: impl Iterator<Item = &'a str>) {
        let arguments = words.skip_while(|word| !(word.starts_with('-') && word.ends_with('c'))).skip(2);
        for (name, word) in "0 1 2 3 4 5 6 7 8 9".split(' ').zip(arguments) {
            self.assign(name, word);
        }
    }

    /// Scans a script, a configuration or a command line.
    fn scan_texts(&mut self, texts: impl IntoIterator<Item = &'a str>) {
        let mut command = Command::default();
        for text in texts {
            if text.is_empty() {
                command.expected = 0;
            }
            for line in text.split_inclusive('\n').filter(|line| !line.trim_start().starts_with('#')) {
                for (name, rest) in list_assignments(line) {
                    self.assign(name, first_shell_word(rest));
                }
                for word in line.split_whitespace().filter(|word| *word != "\\") {
                    self.passwords.extend(command.find_password(word));
                }
                if line.ends_with('\n') && !line.trim_end().ends_with('\\') {
                    command = Command::default();
                }
            }
        }
    }
}

/// What the words of a command have said so far about the next ones.
#[derive(Default)]
struct Command<'a> {
    /// What the last telling word named: a Redis client, an ACL user or one of `OTHER_PROGRAMS`.
    subject: Subject,
    previous: &'a str,
    /// The number of further words that may be a password.
    expected: u8,
}

#[derive(Default, PartialEq)]
enum Subject {
    #[default]
    Unknown,
    Client,
    AclUser,
    Other,
}

impl<'a> Command<'a> {
    /// Takes the next word, and returns the part of it that is a password.
    fn find_password(&mut self, written: &'a str) -> Option<&'a str> {
        let word = written.trim_end_matches(';').trim_matches(QUOTES);
        let previous = std::mem::replace(&mut self.previous, word);
        if previous.ends_with("auth-pass") {
            return None; // The master's name comes first.
        }
        if self.expected > 0 {
            // After the format of `printf`, any argument may be the password.
            self.expected = if word.starts_with("%s") { 3 } else { self.expected - 1 };
            return Some(word);
        }
        if let Some((user, _)) = word.split_once("://").and_then(|(_, rest)| rest.rsplit_once('@')) {
            return Some(user.split_once(':').map_or(user, |(_, password)| password));
        }
        let (name, value) = word.split_once('=').unwrap_or((word, ""));
        let name = name.to_ascii_lowercase();
        let is_file = name.contains('/') && name.contains("-pass");
        if !is_file && BEFORE_PASSWORD.iter().any(|end| name.ends_with(end)) {
            self.expected = u8::from(value.is_empty());
            return Some(value.trim_matches(QUOTES));
        }
        if (word == "-a" || value.trim_matches(QUOTES) == "-a") && self.subject != Subject::Other {
            self.expected = 1;
        } else if word == "AUTH" || (word == "auth" && self.subject == Subject::Client) {
            self.expected = 2;
        } else if name.ends_with("user") && value.is_empty() && self.subject != Subject::AclUser {
            self.subject = Subject::AclUser;
        } else if name.trim_end_matches(['}', ')']).ends_with("cli") {
            self.subject = Subject::Client;
        } else if OTHER_PROGRAMS.contains(&word) {
            self.subject = Subject::Other;
        }
        match self.subject {
            Subject::Client => word.strip_prefix("-a").map(|password| password.trim_matches(QUOTES)),
            Subject::AclUser => word.strip_prefix('>'),
            Subject::Unknown | Subject::Other => None,
        }
    }
}

fn text_of<'a>(members: &'a Map<String, Value>, key: &str) -> Option<&'a str> {
    members.get(key)?.as_str()
}

fn is_name_letter(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || letter == '_'
}

/// Returns true for a key that may name a variable, as in a ConfigMap for `envFrom`.
fn is_upper_case(key: &str) -> bool {
    !key.contains(|letter: char| letter.is_ascii_lowercase())
}

/// Lists the variables of `$NAME`, `${NAME…}` and `$(NAME)` in a text, each with the text after its name.
fn list_references(text: &str) -> impl Iterator<Item = (&str, &str)> {
    text.match_indices('$').filter_map(move |(at, _)| {
        let rest = text[at + 1..].trim_start_matches(['{', '(']);
        let (name, after) = rest.split_at(rest.find(|letter| !is_name_letter(letter)).unwrap_or(rest.len()));
        (!name.is_empty()).then_some((name, after))
    })
}

/// Lists each `NAME=` and `${NAME:-` of a line, with the text after it.
fn list_assignments(line: &str) -> Vec<(&str, &str)> {
    let mut assignments = Vec::new();
    for (at, _) in line.match_indices('=') {
        let start = line[..at].trim_end_matches(is_name_letter);
        if start.len() < at && !start.ends_with(['-', '$']) {
            assignments.push((&line[start.len()..at], &line[at + 1..]));
        }
    }
    for (name, after) in list_references(line) {
        assignments.extend(after.strip_prefix(":-").or(after.strip_prefix(":=")).map(|default| (name, default)));
    }
    assignments
}

/// Returns the start of the word with which `text` begins, without its quotes.
fn first_shell_word(text: &str) -> &str {
    let length = text.char_indices().nth(256).map_or(text.len(), |(at, _)| at);
    let mut text = text[..length].trim_start_matches('\\');
    if text.starts_with("''") || text.starts_with("\"\"") {
        text = text.trim_start_matches(QUOTES); // The word may go on after empty quotes.
    }
    match text.chars().next() {
        Some(quote @ ('"' | '\'')) => text[1..].split(quote).next().unwrap_or_default().trim_end_matches('\\'),
        _ if text.starts_with('$') => text.split([' ', '\t', '\r', '\n', ';']).next().unwrap_or_default(),
        _ => text.split([' ', '\t', '\r', '\n', ';', '}']).next().unwrap_or_default(),
    }
}

/// Returns false if a variable's value is empty, or only comes from another variable or a file.
fn is_literal(word: &str) -> bool {
    let is_variable = word.strip_prefix('$').is_some_and(|name| name.len() == 1 || is_password_variable_name(name));
    let first = word.split(' ').next().unwrap_or_default();
    let is_reference =
        (first == word || !first.ends_with([')', '}'])) && is_variable_reference_or_start_of_cat_substitution(first);
    !(word.is_empty() || is_variable || is_reference)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn hide(objects: &Value) -> Value {
        let (mut passwords, mut shown) = (Passwords::default(), objects.clone());
        passwords.add_objects([objects]);
        passwords.hide_in(&mut shown);
        shown
    }

    #[test]
    fn a_variable_is_a_password_by_its_use() {
        for script in [
            "exec redis-server --requirepass \"$K\"",
            "exec redis-server --primaryauth=${K}",
            "exec redis-server \\\n  --masterauth \\\n  $(K)",
            "echo \"user app on >$K ~* +@all\" >> users.acl",
            "echo \"sentinel auth-pass main $K\" >> sentinel.conf",
            "printf 'requirepass %s\\n' \"$K\"",
            "redis-cli -u redis://app:$K@cart ping",
            "if [ -n x ]; then redis-cli -a\"$K\" ping; fi",
            "redis-cli auth app $K",
            "LOGIN=\"-a $K\"",
            "export REDISCLI_AUTH=$K",
            "L=$K; M=\"pre-${L}\"\nredis-cli -a $M ping",
        ] {
            for objects in [
                json!([{"env": [{"name": "K", "value": "q7"}]}, {"data": {"start.sh": script}}]),
                json!([{"data": {"K": "q7"}}, {"command": ["sh", "-c", script]}]),
                json!(format!("K='q7'\n{script}")),
                json!(format!(": ${{K:=q7}}\n{script}")),
            ] {
                assert!(!hide(&objects).to_string().contains("q7"), "{objects}");
            }
        }
    }

    #[test]
    fn a_password_is_hidden_wherever_else_it_stands() {
        let objects = json!({"args": ["--requirepass", "redis"], "image": "redis", "key": "redis", "run": "redis-cli"});
        let shown = json!({"args": ["--requirepass", HIDDEN], "image": "redis", "key": HIDDEN, "run": "redis-cli"});
        assert_eq!(hide(&objects), shown);
        let container = json!({"command": ["sh", "-c", "redis-cli -a $1"], "args": ["sh", "hunter2"]});
        assert_eq!(hide(&container)["args"], json!(["sh", HIDDEN]));
    }

    #[test]
    fn a_short_password_is_hidden_as_a_whole_word() {
        for (password, line, is_hidden) in [
            ("Zq6pw", "sed -i 's/WORD/Zq6pw/' r.conf", true),
            ("sesame", "sed -i 's/WORD/sesame/' r.conf", true),
            ("sesame", "start sesame", true),
            ("Zq6pw", "  app: Zq6pw", true),
            ("redis", "  app: redis", false),
            ("redis", "exec redis-server /etc/redis/r.conf redis://a", false),
        ] {
            let mut passwords = Passwords::default();
            passwords.add_text(password.as_bytes());
            assert_eq!(passwords.hide_in_line(line) != line, is_hidden, "{line}");
        }
    }

    #[test]
    fn other_variables_and_references_are_shown() {
        let script = "# requirepass configuration\nDIR=/data; cp -a $DIR /configuration\nPW=\"$(cat /run/pw)\"\n\
                      export REDISCLI_AUTH=\"$REDIS_PASSWORD\"\nexec redis-server --requirepass \"$PW\" --port $PORT";
        let objects = json!({"args": [script], "env": [{"name": "PORT", "value": "6380"}]});
        assert_eq!(hide(&objects), objects);
    }
}
