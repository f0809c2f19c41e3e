//! The types of value that redis.conf directives accept, such as a boolean, an integer or a memory size.

/// The type of value that a directive accepts, as `versions.txt` declares it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum ValueKind {
    /// The directive takes `yes` or `no`, in upper or lower case.
    Bool,
    /// The directive takes one of these keywords, in upper or lower case.
    OneOf(Vec<&'static str>),
    /// The directive takes any number of these keywords, in upper or lower case.
    SomeOf(Vec<&'static str>),
    /// An integer between the given minimum and maximum, without `+` or a leading zero.
    Int(i128, i128),
    /// An octal number up to the given maximum.
    Octal(u32),
    /// A memory size between the given minimum and maximum, in bytes.
    Memory(u64, u64),
    /// A memory size between the given minimum and maximum, which may also be written as `-0`.
    LaxMemory(u64, u64),
    /// A memory size, or a percentage of maxmemory.
    MemoryOrPercent,
    /// A memory size, or a negative integer down to the given minimum.
    SignedMemory(i128),
    /// The directive takes any single word, which may be empty.
    Text,
    /// The directive takes any single word that is not empty.
    NonEmptyText,
    /// A file name without a slash.
    FileName,
    /// A file name without a slash, which must not be empty.
    NonEmptyFileName,
    /// The path of a directory that must exist.
    Dir,
    /// The directive takes any number of words, including none.
    Words,
    /// The directive takes one or more words.
    SomeWords,
    /// The save points of `save`: pairs of seconds and changes, or an empty value.
    Save,
    /// The value of `save` before Redis 7.0: one pair of seconds and changes. Any other number of words is silently
    /// ignored.
    LaxSave,
    /// The value of `client-output-buffer-limit`: one or more groups of client class, hard limit, soft limit and
    /// seconds.
    OutputBuffer,
    /// The value of `client-output-buffer-limit` before Redis 7.0: one group of client class, hard limit, soft limit
    /// and seconds, in which an invalid size is read as 0.
    LaxOutputBuffer,
    /// The value of `oom-score-adj-values`: three numbers from -2000 to 2000.
    OomScores,
    /// The value of `notify-keyspace-events`: one word, such as `KEA`, made of the given letters for classes of events.
    Events(&'static str),
    /// The value of `replicaof`: a host and a port, or `no one`.
    Replicaof,
    /// A list of percentiles, each a number from 0 to 100.
    Percentiles,
    /// A template for the process title, with `{name}` variables.
    Template,
    /// The directive takes a host name: letters, digits, hyphens and dots.
    HostName,
    /// The directive takes an IP address, or an empty string.
    Address,
    /// Any single word. The directive is obsolete and has no effect.
    Ignored,
    /// A single word that the server parses with `atoi` or a similar function. Plimsoll does not validate it.
    Lax,
    /// Plimsoll does not know the syntax of the directive's value, not even its number of words, and accepts any value.
    Unsure,
}

impl ValueKind {
    /// Parses the type column of `versions.txt`; `None` if `text` is not a known type.
    pub(crate) fn parse_type_column_of_version_table(text: &'static str) -> Option<Self> {
        let mut words = text.split_ascii_whitespace();
        let word = words.next()?;
        let rest: Vec<&'static str> = words.collect();
        Some(match (word, rest.as_slice()) {
            ("bool", []) => Self::Bool,
            ("one-of", [_, ..]) => Self::OneOf(rest),
            ("some-of", [_, ..]) => Self::SomeOf(rest),
            ("int", [min, max]) => Self::Int(min.parse().ok()?, max.parse().ok()?),
            ("octal", [_, max]) => Self::Octal(max.parse().ok()?),
            ("memory", [min, max]) => Self::Memory(min.parse().ok()?, max.parse().ok()?),
            ("lax-memory", [min, max]) => Self::LaxMemory(min.parse().ok()?, max.parse().ok()?),
            ("memory-or-percent", [_, _]) => Self::MemoryOrPercent,
            ("signed-memory", [min, _]) => Self::SignedMemory(min.parse().ok()?),
            ("events", [letters]) => Self::Events(letters),
            (plain, []) => Self::parse_type_name_without_parameters(plain)?,
            _ => return None,
        })
    }

    fn parse_type_name_without_parameters(type_name: &str) -> Option<Self> {
        Some(match type_name {
            "text" => Self::Text,
            "set-text" => Self::NonEmptyText,
            "file" => Self::FileName,
            "set-file" => Self::NonEmptyFileName,
            "dir" => Self::Dir,
            "words" => Self::Words,
            "some-words" => Self::SomeWords,
            "save" => Self::Save,
            "lax-save" => Self::LaxSave,
            "output-buffer" => Self::OutputBuffer,
            "lax-output-buffer" => Self::LaxOutputBuffer,
            "oom-scores" => Self::OomScores,
            "replicaof" => Self::Replicaof,
            "percentiles" => Self::Percentiles,
            "template" => Self::Template,
            "host-name" => Self::HostName,
            "ip" => Self::Address,
            "ignored" => Self::Ignored,
            "lax" => Self::Lax,
            "unsure" => Self::Unsure,
            _ => return None,
        })
    }

    /// Returns true if a value of this type may have several words. All other types have exactly one word.
    pub(crate) fn takes_multiple_words(&self) -> bool {
        matches!(
            self,
            Self::Words
                | Self::SomeWords
                | Self::Save
                | Self::LaxSave
                | Self::OutputBuffer
                | Self::LaxOutputBuffer
                | Self::OomScores
                | Self::Replicaof
                | Self::Percentiles
                | Self::SomeOf(_)
                | Self::Unsure
        )
    }
}
