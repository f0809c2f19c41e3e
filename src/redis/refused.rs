//! Why a server refuses a line, and whether that is certain: another version or a template may see to it.

use super::loaded::{Origin, Problem, ProblemKind, Stage};

/// A line that is being read.
pub(crate) struct Line<'a> {
    /// Counted from 1 over all that is read at once.
    pub(crate) number: u32,
    pub(crate) text: &'a [u8],
    pub(crate) origin: &'a Origin,
    pub(crate) has_placeholder: bool,
}

impl<'a> Line<'a> {
    pub(crate) fn new(number: u32, text: &'a [u8], origin: &'a Origin) -> Self {
        Self { number, text, origin, has_placeholder: has_placeholder(text) }
    }

    /// Whether it begins with a placeholder, which may become any directives.
    pub(crate) fn stands_for_lines(&self) -> bool {
        let first = self.text.split(u8::is_ascii_whitespace).next().unwrap_or_default();
        let begins_with_sign = first.first().is_some_and(|byte| b"<{[(".contains(byte));
        self.has_placeholder && (begins_with_sign || has_placeholder(first))
    }

    /// The problem of a line that is refused. What is to be filled in is never certain.
    pub(crate) fn refuse(&self, directive: Option<&str>, refused: Refused) -> Problem {
        Problem {
            stage: Stage::Config,
            kind: refused.kind,
            origin: Some(self.origin.clone()),
            line: Some(self.number),
            column: column(self.text, refused.kind),
            directive: directive.map(str::to_owned),
            message: refused.message,
            certain: refused.certain && !self.has_placeholder,
            placeholder: self.has_placeholder,
        }
    }
}

/// What is wrong with a line.
pub(crate) struct Refused {
    pub(crate) kind: ProblemKind,
    pub(crate) message: String,
    pub(crate) certain: bool,
}

impl Refused {
    /// A value that another version might take.
    pub(crate) fn doubtful(message: String) -> Self {
        Self { certain: false, ..Self::value(message) }
    }

    /// A value that is not taken.
    pub(crate) fn value(message: String) -> Self {
        Self { kind: ProblemKind::Value, message, certain: true }
    }

    /// A number of words that is not taken.
    pub(crate) fn arity(message: &str) -> Self {
        Self { kind: ProblemKind::Arity, message: message.to_owned(), certain: true }
    }
}

/// The signs around a placeholder. `ENC[…]` is a value that SOPS has encrypted.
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

/// Whether a template engine, a secret manager or a script fills something in later: `${X}`, `$(X)`, `$X`, `{{ }}`, `%X%`,
/// `__X__`, `@X@`, `#{X}#`, `<%= x %>`, `((x))`, `<x>`, `<path:kv/x#key>`, `vault:kv/x#key`, `ref+vault://kv/x`.
#[must_use]
pub fn has_placeholder(line: &[u8]) -> bool {
    if !line.iter().any(|byte| matches!(byte, b'{' | b'%' | b'_' | b'$' | b'@' | b'(' | b'[' | b'<' | b':')) {
        return false; // Most lines hold no letter of one.
    }
    let text = String::from_utf8_lossy(line);
    BRACKETS.into_iter().any(|(open, close)| text.split_once(open).is_some_and(|(_, rest)| rest.contains(close)))
        || ["%", "__", "@"].into_iter().any(|sign| has_named(&text, sign))
        || text.split('$').skip(1).any(begins_with_name)
        || text.split('<').skip(1).any(is_closed_name)
        || text.split([' ', '\t', '"', '\'']).any(is_secret_reference)
}

/// Whether the text after a `<` is a name up to a `>`. In an ACL rule, `<old >new` are two passwords.
fn is_closed_name(text: &str) -> bool {
    let Some((name, _)) = text.split_once('>') else { return false };
    name.starts_with(|letter: char| letter.is_ascii_alphabetic()) && !name.ends_with(char::is_whitespace)
}

/// Whether a word names a secret for Bank-Vaults (`vault:kv/x#key`), vals (`ref+vault://kv/x`) or 1Password (`op://x/y`).
fn is_secret_reference(word: &str) -> bool {
    (word.starts_with("vault:") && word.contains('#'))
        || (word.contains("ref+") && word.contains("://"))
        || word.starts_with("op://")
}

/// Whether a text begins with a name in capitals, as a shell reads it behind `$`.
fn begins_with_name(text: &str) -> bool {
    let name = text.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_').next().unwrap_or_default();
    name.starts_with(|letter: char| letter.is_ascii_uppercase()) && is_name(name)
}

/// Whether a name in capitals stands behind a sign that stands there twice.
fn has_named(text: &str, sign: &str) -> bool {
    let parts = text.split(sign).count();
    text.split(sign).take(parts - 1).skip(1).any(is_name)
}

fn is_name(part: &str) -> bool {
    !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_uppercase() || byte == b'_' || byte.is_ascii_digit())
}

/// The column of the first value, from 1, in characters.
fn column(line: &[u8], kind: ProblemKind) -> Option<u32> {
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
    fn what_is_filled_in_later_is_told_from_text() {
        for open in [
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
            assert!(has_placeholder(format!("maxmemory {open}").as_bytes()), "{open}");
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
