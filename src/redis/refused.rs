//! The errors of a single configuration line. An error is uncertain if another version may accept the line, or if the
//! line has a placeholder.

use super::loaded::{Origin, Problem, ProblemKind, Stage};

/// One line of Redis configuration that the loader is parsing, with its number and its origin.
pub(crate) struct RedisConfLine<'a> {
    /// The line number, starting at 1, within the joined text of the file, standard input and options.
    pub(crate) number: u32,
    pub(crate) text: &'a [u8],
    pub(crate) origin: &'a Origin,
    pub(crate) has_placeholder: bool,
}

impl<'a> RedisConfLine<'a> {
    pub(crate) fn new(number: u32, text: &'a [u8], origin: &'a Origin) -> Self {
        Self { number, text, origin, has_placeholder: has_placeholder(text) }
    }

    /// Returns true if the line starts with a placeholder, which may expand to any directives.
    pub(crate) fn starts_with_placeholder(&self) -> bool {
        let first = self.text.split(u8::is_ascii_whitespace).next().unwrap_or_default();
        let starts_with_bracket = first.first().is_some_and(|byte| b"<{[(".contains(byte));
        self.has_placeholder && (starts_with_bracket || has_placeholder(first))
    }

    /// Converts `error` to a `Problem` at this line. If the line has a placeholder such as `${X}`, the problem is
    /// marked as uncertain, because the filled-in line may be valid.
    pub(crate) fn convert_error_to_problem_at_this_line(
        &self,
        directive: Option<&str>,
        error: DirectiveError,
    ) -> Problem {
        Problem {
            stage: Stage::Config,
            kind: error.kind,
            origin: Some(self.origin.clone()),
            line: Some(self.number),
            column: find_problem_column(self.text, error.kind),
            directive: directive.map(str::to_owned),
            message: error.message,
            certain: error.certain && !self.has_placeholder,
            placeholder: self.has_placeholder,
        }
    }
}

/// The reason why a server refuses a directive.
pub(crate) struct DirectiveError {
    pub(crate) kind: ProblemKind,
    pub(crate) message: String,
    pub(crate) certain: bool,
}

impl DirectiveError {
    /// Returns an error for an invalid value, marked as uncertain because another version of the server might accept
    /// the value.
    pub(crate) fn uncertain_invalid_value(message: String) -> Self {
        Self { certain: false, ..Self::certain_invalid_value(message) }
    }

    /// Returns the error for a value that the server certainly refuses.
    pub(crate) fn certain_invalid_value(message: String) -> Self {
        Self { kind: ProblemKind::Value, message, certain: true }
    }

    /// Returns the error for a wrong number of arguments.
    pub(crate) fn wrong_argument_count(message: &str) -> Self {
        Self { kind: ProblemKind::Arity, message: message.to_owned(), certain: true }
    }
}

/// The opening and closing delimiters of template placeholders, such as `${X}` and `{{ x }}`. `ENC[…]` is a value that
/// SOPS has encrypted.
const BRACKETS: [(&str, &str); 10] = [
    ("${", "}"),
    ("$(", ")"),
    ("{{", "}}"),
    ("{%", "%}"),
    ("#{", "}"),
    ("%{", "}"),
    ("<%", "%>"),
    ("((", "))"),
    ("[[", "]]"),
    ("ENC[", "]"),
];

/// Returns true if `line` has a placeholder that a template engine, a secret manager or a script fills in later:
/// `${X}`, `$(X)`, `$X`, `{{ }}`, `%X%`, `__X__`, `@X@`, `#{X}#`, `<%= x %>`, `((x))`, `<x>`, `<path:kv/x#key>`,
/// `vault:kv/x#key` or `ref+vault://kv/x`.
#[must_use]
pub(crate) fn has_placeholder(line: &[u8]) -> bool {
    if !line.iter().any(|byte| matches!(byte, b'{' | b'%' | b'_' | b'$' | b'@' | b'(' | b'[' | b'<' | b':')) {
        return false; // Fast path: most lines have no character that a placeholder needs.
    }
    let text = String::from_utf8_lossy(line);
    BRACKETS.into_iter().any(|(open, close)| text.split_once(open).is_some_and(|(_, rest)| rest.contains(close)))
        || ["%", "__", "@"].into_iter().any(|delimiter| has_uppercase_name_between(&text, delimiter))
        || text.split('$').skip(1).any(starts_with_uppercase_variable_name)
        || text.split('<').skip(1).any(starts_with_name_and_closing_angle_bracket)
        || text.split([' ', '\t', '"', '\'']).any(is_secret_manager_reference)
}

/// Returns true if `text`, which follows a `<`, completes a placeholder such as `<size>`. The ACL rules `<old >new` are
/// two passwords and do not match.
fn starts_with_name_and_closing_angle_bracket(text: &str) -> bool {
    let Some((name, _)) = text.split_once('>') else { return false };
    name.starts_with(|letter: char| letter.is_ascii_alphabetic()) && !name.ends_with(char::is_whitespace)
}

/// Returns true if `word` refers to a secret in Bank-Vaults (`vault:kv/x#key`), vals (`ref+vault://kv/x`) or 1Password
/// (`op://x/y`).
fn is_secret_manager_reference(word: &str) -> bool {
    (word.starts_with("vault:") && word.contains('#'))
        || (word.contains("ref+") && word.contains("://"))
        || word.starts_with("op://")
}

/// Returns true if `text`, which follows a `$`, starts with the upper-case name of a shell variable.
fn starts_with_uppercase_variable_name(text: &str) -> bool {
    let name = text.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_').next().unwrap_or_default();
    name.starts_with(|letter: char| letter.is_ascii_uppercase()) && has_only_uppercase_digits_and_underscores(name)
}

/// Returns true if `text` has an upper-case name between two occurrences of `delimiter`, as in `%NAME%`.
fn has_uppercase_name_between(text: &str, delimiter: &str) -> bool {
    let parts = text.split(delimiter).count();
    text.split(delimiter).take(parts - 1).skip(1).any(has_only_uppercase_digits_and_underscores)
}

fn has_only_uppercase_digits_and_underscores(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_uppercase() || byte == b'_' || byte.is_ascii_digit())
}

/// Returns the column, in characters from 1, at which to report an error in `line`: the start of the first argument for
/// an error in the value, and otherwise 1. Returns `None` if that argument is missing.
fn find_problem_column(line: &[u8], kind: ProblemKind) -> Option<u32> {
    let text = String::from_utf8_lossy(line);
    let column = match kind {
        ProblemKind::Value | ProblemKind::Arity => {
            let name = text.find(char::is_whitespace)?;
            let rest = text.get(name..)?;
            let value = rest.find(|letter: char| !letter.is_whitespace())?;
            text.get(..name + value)?.chars().count() + 1
        }
        _ => 1,
    };
    u32::try_from(column).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn distinguishes_placeholders_from_literal_text() {
        for placeholder in [
            "${X}",
            "${X:-1gb}",
            "$MAX_MEMORY",
            "{{ .Values.x }}",
            "#{X}#",
            "<%= x %>",
            "((x))",
            "%X%",
            "a __X__ b",
            "@X@",
            "$(X)",
            "%{x}",
            "[[ .x ]]",
            "<size>",
            "<path:kv/data/cache#size>",
            "<path:kv/data/cache#size | base64decode>",
            "vault:kv/data/cache#size",
            "\"ref+awsssm://cache/size\"",
            "op://shop/cache/size",
            "ENC[AES256_GCM,data:AA==,type:str]",
        ] {
            assert!(has_placeholder(format!("maxmemory {placeholder}").as_bytes()), "{placeholder}");
        }
        for plain in [
            "user a on >pa$$word ~* +@all -@ADMIN",
            "requirepass $1$abc",
            "maxmemory 50%",
            "logfile /var/log/redis_1.log",
            "user b (~a +get) (~b +@READ)",
            "rename-command CONFIG __x",
            "user c <old >new ~cart:[ab]* +get",
            "replicaof vault:6379",
            "bind ::1",
        ] {
            assert!(!has_placeholder(plain.as_bytes()), "{plain}");
        }
    }
}
