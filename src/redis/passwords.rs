//! Inspects the passwords in directives without revealing them.

use std::borrow::Cow;
use std::sync::Arc;

use super::line::split_acl_file_line;
use super::loaded::{Applied, Origin};
use super::redacted::Passwords;
use super::refused::has_placeholder;
use super::word::Word;

/// The way in which a directive gives its password: empty, as plain text, as a template or as a variable.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PasswordForm {
    /// The password is an empty string, which means that there is no password.
    Empty,
    /// A password in plain text.
    Literal,
    /// The password contains a placeholder, such as `pre-${X}` or `{{ .password }}`, and is treated as never empty.
    Template,
    /// The whole password is a variable, such as `${PASSWORD}`, whose value may be empty.
    Variable,
}

/// The rights of a client that does not log in.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum AnonymousAccess {
    /// A client can run commands on keys without a password.
    Admitted,
    /// A client without a password gets the error `NOAUTH`.
    Refused,
    /// The access of a client without a password is unclear: it may run only some commands, or an ACL rule has a
    /// placeholder.
    Unclear,
}

impl Applied {
    /// Returns the form of the password in this directive; `None` if the directive has no password, or only a hash.
    pub(crate) fn classify_password(&self) -> Option<PasswordForm> {
        Some(match self.find_plaintext_password_argument()? {
            b"" => PasswordForm::Empty,
            bytes if bytes.starts_with(b"${") && bytes.ends_with(b"}") => PasswordForm::Variable,
            bytes if is_password_placeholder(bytes) => PasswordForm::Template,
            _ => PasswordForm::Literal,
        })
    }

    /// Returns true if the password in this directive equals `password`.
    pub(crate) fn password_equals(&self, password: &str) -> bool {
        self.find_plaintext_password_argument() == Some(password.as_bytes())
    }

    /// Returns true if both directives have a literal password, and the passwords differ.
    pub(crate) fn has_different_literal_password_than(&self, other: &Self) -> bool {
        let (Some(own), Some(other)) =
            (self.find_plaintext_password_argument(), other.find_plaintext_password_argument())
        else {
            return false;
        };
        own != other && [own, other].iter().all(|password| !password.is_empty() && !has_placeholder(password))
    }

    /// Adds the literal passwords of this directive to `passwords`.
    pub(crate) fn add_passwords_to(&self, passwords: &mut Passwords) {
        let words = self.words.iter().map(Word::unredacted_bytes);
        let found: Vec<&[u8]> = match &*self.name {
            "user" => words.filter_map(|rule| rule.strip_prefix(b">")).collect(),
            "tls-key-file-pass" | "tls-client-key-file-pass" => words.collect(),
            _ => Vec::from_iter(self.find_plaintext_password_argument()),
        };
        for password in found.into_iter().filter(|password| !is_password_placeholder(password)) {
            passwords.add_text(password);
        }
    }

    /// Returns true if this line is `sentinel <subcommand> …`.
    pub(crate) fn is_sentinel_directive(&self, subcommand: &str) -> bool {
        self.name == "sentinel" && self.words.first().is_some_and(|word| equals_ignoring_case(word, subcommand))
    }

    fn find_plaintext_password_argument(&self) -> Option<&[u8]> {
        match &*self.name {
            "requirepass" | "masterauth" => self.words.first().map(Word::unredacted_bytes),
            "user" => self.words.iter().skip(1).find_map(|rule| rule.unredacted_bytes().strip_prefix(b">")),
            _ if self.is_sentinel_directive("auth-pass") || self.is_sentinel_directive("sentinel-pass") => {
                self.words.last().map(Word::unredacted_bytes)
            }
            _ => None,
        }
    }
}

/// Returns true if the password `word` is a placeholder that is filled in later, such as `${PASSWORD}`. The test is
/// stricter than `has_placeholder`, because real passwords also contain `$`, `%` and `@`.
pub(crate) fn is_password_placeholder(word: &[u8]) -> bool {
    let is_marked =
        !word.first().is_some_and(u8::is_ascii_alphanumeric) || word.iter().any(|byte| b"{([:".contains(byte));
    is_marked && has_placeholder(word)
}

/// Parses the `user` lines of the ACL file at `path`, whose content is `text`.
pub(crate) fn parse_user_lines_of_acl_file(path: &str, text: &str) -> Vec<Applied> {
    let path: Arc<str> = path.into();
    let mut users = Vec::new();
    for (line, text) in (1..).zip(text.lines()) {
        let mut words = split_acl_file_line(text.as_bytes()).into_iter();
        if words.next().is_some_and(|keyword| keyword == b"user") {
            let words = words.map(|word| Word::new(word, true)).collect();
            let origin = Origin::File { path: Arc::clone(&path), line };
            users.push(Applied { name: Cow::Borrowed("user"), words, origin });
        }
    }
    users
}

/// Returns the access that the ACL user `default` gives to clients without a password; `None` if no line declares that
/// user. A declared user is off until a rule enables it.
pub(crate) fn evaluate_anonymous_access<'a>(
    acl_user_lines: impl Iterator<Item = &'a Applied>,
) -> Option<AnonymousAccess> {
    let mut rights = None;
    for user in acl_user_lines {
        let Some((name, rules)) = user.words.split_first() else { continue };
        if has_placeholder(name.unredacted_bytes()) {
            return Some(AnonymousAccess::Unclear);
        }
        if name.unredacted_bytes() == b"default" {
            rights = Some(anonymous_access_from_default_user_rules(rules));
        }
    }
    rights
}

fn anonymous_access_from_default_user_rules(rules: &[Word]) -> AnonymousAccess {
    let [mut is_on, mut has_no_password, mut has_keys, mut has_commands] = [false; 4];
    for rule in rules {
        match rule.unredacted_bytes().to_ascii_lowercase().as_slice() {
            b"on" => is_on = true,
            b"off" => is_on = false,
            b"nopass" => has_no_password = true,
            b"resetpass" | [b'>' | b'#', ..] => has_no_password = false,
            b"allkeys" | [b'~' | b'%', ..] => has_keys = true,
            b"resetkeys" => has_keys = false,
            b"allcommands" | b"+@all" | b"+@read" | b"+@write" => has_commands = true,
            b"nocommands" | b"-@all" => has_commands = false,
            b"reset" => [is_on, has_no_password, has_keys, has_commands] = [false; 4],
            _ if has_placeholder(rule.unredacted_bytes()) => return AnonymousAccess::Unclear,
            _ => {}
        }
    }
    match (is_on && has_no_password, has_keys && has_commands) {
        (false, _) => AnonymousAccess::Refused,
        (true, true) => AnonymousAccess::Admitted,
        (true, false) => AnonymousAccess::Unclear,
    }
}

fn equals_ignoring_case(word: &Word, text: &str) -> bool {
    word.unredacted_bytes().eq_ignore_ascii_case(text.as_bytes())
}
