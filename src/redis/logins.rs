//! Finds the logins that a configuration, an ACL file or a command line sets.

use std::borrow::Cow;
use std::cmp::Reverse;

use super::args::convert_options_to_config_text;
use super::line::{QuoteSyntax, split_line_with_quote_syntax};
use super::loaded::{Applied, Origin};
use super::passwords::parse_user_lines_of_acl_file;
use super::rights::acl_rules_allow_command;
use super::word::Word;

/// The names, besides their own, under which an ACL rule allows the subcommands of `CONFIG`.
const CONFIG_GROUPS: &[&str] = &["config", "@admin", "@slow", "@dangerous"];

/// A user and its password. The type has no `Debug`, so that it can't be printed.
pub(crate) struct WrittenLogin {
    /// `None` for the user `default`.
    pub(crate) user: Option<String>,
    pub(crate) password: Vec<u8>,
    rights: Rights,
}

/// How much of a query, and of setting a maxmemory, a user may do.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rights {
    Info,
    ReadConfig,
    WriteConfig,
}

/// Lists the logins of these lines that may run `INFO`. Those with the most rights come first, then the user `default`,
/// and then those of later lines.
pub(crate) fn list_logins_of_lines(lines: &[Applied]) -> Vec<WrittenLogin> {
    let mut logins = Vec::new();
    for line in lines.iter().rev() {
        match (&*line.name, line.words.as_slice()) {
            ("requirepass", [password, ..]) => {
                let password = password.unredacted_bytes().to_vec();
                logins.push(WrittenLogin { user: None, password, rights: Rights::WriteConfig });
            }
            ("user", [name, rules @ ..]) => logins.extend(read_login_of_user(name.unredacted_bytes(), rules)),
            _ => {}
        }
    }
    logins.retain(|login| !login.password.is_empty());
    logins.sort_by_key(|login| (Reverse(login.rights), login.user.is_some()));
    logins
}

fn read_login_of_user(name: &[u8], words: &[Word]) -> Option<WrittenLogin> {
    let (mut passwords, mut rules) = (Vec::new(), Vec::new());
    let (mut is_on, mut is_in_selector) = (false, false);
    for word in words.iter().map(Word::unredacted_bytes) {
        if is_in_selector || word.starts_with(b"(") {
            is_in_selector = !word.ends_with(b")");
            continue;
        }
        let rule = String::from_utf8_lossy(word).to_ascii_lowercase();
        match (rule.as_str(), word) {
            (_, [b'>', password @ ..]) => passwords.push(password.to_vec()),
            (_, [b'<', removed @ ..]) => passwords.retain(|password| password != removed),
            // Such a user accepts any password, and the user `default` needs no login.
            ("nopass", _) if name != b"default" => passwords = vec![word.to_vec()],
            ("nopass" | "resetpass", _) => passwords.clear(),
            ("reset", _) => (is_on, passwords) = (false, Vec::new()),
            ("on" | "off", _) => is_on = rule == "on",
            _ => {}
        }
        rules.push(rule);
    }
    if !is_on || !acl_rules_allow_command(&rules, "info", &["@slow", "@dangerous"]) {
        return None;
    }
    let rights = if !acl_rules_allow_command(&rules, "config|get", CONFIG_GROUPS) {
        Rights::Info
    } else if acl_rules_allow_command(&rules, "config|set", CONFIG_GROUPS) {
        Rights::WriteConfig
    } else {
        Rights::ReadConfig
    };
    let user = (name != b"default").then(|| String::from_utf8_lossy(name).into_owned());
    Some(WrittenLogin { user, password: passwords.pop()?, rights })
}

/// Parses the `requirepass` and `user` lines of a file. Quotes are syntax in redis.conf and plain text in an ACL file,
/// so a text with quotes is read in both ways. The reading that the file's name suggests comes last.
pub(crate) fn parse_login_lines_of_file(name: &str, text: &str) -> Vec<Applied> {
    let as_config = parse_login_lines_of_config(text.as_bytes());
    if !text.contains(['"', '\'']) {
        return as_config;
    }
    let as_acl_file = parse_user_lines_of_acl_file(name, text);
    if name.contains("acl") { [as_config, as_acl_file].concat() } else { [as_acl_file, as_config].concat() }
}

/// Parses the options `--requirepass` and `--user` of any command line, or of a script within it.
pub(crate) fn parse_login_options(command_line: &[String]) -> Vec<Applied> {
    let mut arguments = Vec::new();
    for word in command_line {
        if word.contains(" --") {
            arguments.extend(word.lines().flat_map(|line| split_leniently(line.as_bytes())));
        } else {
            arguments.push(word.as_bytes().to_vec());
        }
    }
    parse_login_lines_of_config(&convert_options_to_config_text(&arguments))
}

fn parse_login_lines_of_config(text: &[u8]) -> Vec<Applied> {
    let mut lines = Vec::new();
    for (line, text) in (1..).zip(text.split(|byte| *byte == b'\n')) {
        let words = split_leniently(text);
        let [keyword, _, ..] = words.as_slice() else { continue };
        let Some(name) = ["requirepass", "user"].into_iter().find(|name| keyword.eq_ignore_ascii_case(name.as_bytes()))
        else {
            continue;
        };
        let words = words.into_iter().skip(1).map(|word| Word::new(word, true)).collect();
        lines.push(Applied { name: Cow::Borrowed(name), words, origin: Origin::Stdin { line } });
    }
    lines
}

/// The server runs, so a line that only some releases accept is valid.
fn split_leniently(line: &[u8]) -> Vec<Vec<u8>> {
    split_line_with_quote_syntax(line, QuoteSyntax::Open).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn describe(lines: &[Applied]) -> Vec<String> {
        let mut described = Vec::new();
        for login in list_logins_of_lines(lines) {
            let password = String::from_utf8_lossy(&login.password);
            described.push(format!("{}:{password}", login.user.as_deref().unwrap_or("default")));
        }
        described
    }

    #[test]
    fn a_file_is_split_as_the_server_splits_it() {
        for (name, text, first) in [
            ("redis.conf", "requirepass\tword\r\n", "default:word"),
            ("redis.conf", "  REQUIREPASS word", "default:word"),
            ("redis.conf", r#"requirepass "a\x41\"b c""#, "default:aA\"b c"),
            ("redis.conf", r#"requirepass "dogs'""#, "default:dogs'"),
            ("redis.conf", "requirepass old\nrequirepass new\n# requirepass comment", "default:new"),
            ("redis.conf", "USER admin ON \">a b\" AllCommands", "admin:a b"),
            ("users.acl", "user admin on >\"a\" +@all", "admin:\"a\""),
            ("users.conf", "user admin on >it's +@all", "admin:it's"),
        ] {
            assert_eq!(describe(&parse_login_lines_of_file(name, text))[0], first, "{text}");
        }
    }

    #[test]
    fn users_are_ordered_by_their_rights() {
        for (text, expected) in [
            ("user default on >a +@all\nuser admin on >b +@all", &["default:a", "admin:b"][..]),
            ("user default on nopass -@all +ping\nuser admin on nopass +@all", &["admin:nopass"]),
            ("user admin on >a +@all\nuser app on >b +@all -@dangerous", &["admin:a"]),
            (
                "user ops on >a +info +config\nuser metrics on >b +info +config|get\nuser default on >c +info",
                &["ops:a", "metrics:b", "default:c"],
            ),
            ("user admin on >a >b <b (~x -@all +get) +@all", &["admin:a"]),
            ("user default off >a +@all\nuser admin on #5e88 +@all\nuser gone on >b reset on +@all", &[]),
        ] {
            assert_eq!(describe(&parse_login_lines_of_file("users.acl", text)), expected, "{text}");
        }
    }

    #[test]
    fn options_are_found_behind_any_program() {
        for (command_line, expected) in [
            (&["/start", "--requirepass", "two words", "--hz", "20"][..], "default:two words"),
            (&["--requirepass word"], "default:word"),
            (&["--user", "admin", "on", ">word", "+@all"], "admin:word"),
            (&["sh", "-c", "prepare\nexec /start --requirepass 'two words'"], "default:two words"),
        ] {
            let command_line: Vec<String> = command_line.iter().map(|word| (*word).to_owned()).collect();
            assert_eq!(describe(&parse_login_options(&command_line)), [expected]);
        }
    }
}
