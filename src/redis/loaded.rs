//! The input and the result of loading a server's configuration: directives with their origins, problems and unreadable
//! files.

use std::borrow::Cow;
use std::sync::Arc;

use super::memory::Bytes;
use super::server::Server;
use super::versions::find_value_kind_of_directive;
use super::word::Word;

/// The command line, working directory and files with which a server starts.
pub(crate) struct Start<'a> {
    /// The product and version of the server.
    pub(crate) server: &'a Server,
    /// The program's name. `redis-sentinel` starts the server as a Sentinel.
    pub(crate) argv0: &'a str,
    /// The arguments after the program's name.
    pub(crate) args: &'a [Vec<u8>],
    /// The absolute path of the working directory.
    pub(crate) working_dir: &'a str,
    /// The content of standard input; `None` if it is unknown.
    pub(crate) stdin: Option<&'a [u8]>,
    /// The file system from which the server reads its configuration files.
    pub(crate) files: &'a dyn Files,
}

/// The file system of a server, accessed by absolute path.
pub(crate) trait Files {
    /// Returns the content of the file at `path`, or the reason why there is none.
    fn read(&self, path: &str) -> FileSeen;

    /// Lists the entries of `folder`, for glob patterns in `include`; `None` if the entries are unknown.
    fn list(&self, folder: &str) -> Option<Vec<String>>;

    /// Charges `bytes` bytes of directives, or an equal amount of work, against the caller's budget. Returns false if
    /// the budget is exhausted, and the loader then stops reading.
    fn take_room(&self, bytes: usize) -> bool {
        let _ = bytes;
        true
    }
}

/// The result of reading a path in the server's file system: a file's content, a directory, missing or unknown.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum FileSeen {
    /// The path is a file with this content.
    Text(Vec<u8>),
    /// The path certainly does not exist.
    Missing,
    /// A directory, which the server reads as an empty file.
    Folder,
    /// The content of the path is unknown, and so is its existence.
    Unknown,
}

/// The configuration that a server loads at startup, with its problems.
#[derive(Debug, Default)]
pub(crate) struct Loaded {
    /// The mode in which the process runs: server or Sentinel.
    pub(crate) mode: Mode,
    /// The directives in the order in which they take effect.
    pub(crate) applied: Vec<Applied>,
    /// The errors in the configuration, in order. A real server exits at the first error.
    pub(crate) problems: Vec<Problem>,
    /// The parts of the configuration that could not be read.
    pub(crate) unseen: Vec<Unseen>,
    /// The paths of the configuration files that were read, in the order in which they were opened.
    pub(crate) files: Vec<String>,
    /// The server's working directory from a `dir` directive; `None` if no directive sets it.
    pub(crate) directory: Option<String>,
    /// True if every possible version of the server parses an option appended to its command line as a new directive,
    /// and not as the value of the preceding option.
    pub(crate) takes_options: bool,
    /// True if the server only prints something and exits, as with `--version`.
    #[cfg(test)]
    pub(crate) exits: bool,
    /// True if the configuration has a line that only a release missing from `versions.txt` may accept.
    pub(crate) needs_newer_release: bool,
    /// What becomes of the save points that the server has without any `save` line.
    pub(crate) default_save_points: DefaultSavePoints,
    /// The origin of each refused line, with what is known of the refusal besides the server's error.
    pub(crate) refusals: Vec<(Origin, RefusalKind)>,
    /// The path and origin of the first `dir` directive whose directory does not exist.
    pub(crate) missing_directory: Option<(String, Origin)>,
}

/// Redis before 6.2 drops its default save points as soon as it gets an argument or a file.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum DefaultSavePoints {
    #[default]
    Kept,
    /// The server has no argument, and may be such a release.
    DroppedByAnyArgument,
    /// The server has an argument, and may be such a release.
    MaybeDropped,
    Dropped,
}

/// The mode in which `redis-server` runs.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Mode {
    /// The process runs as an ordinary Redis server that stores data, not as a Sentinel.
    #[default]
    Server,
    /// The process runs as a Sentinel, which monitors masters and stores no data.
    Sentinel,
}

/// A directive that the server accepted from a line of redis.conf or a command-line option, with its arguments and its
/// origin.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Applied {
    /// The directive's canonical name, in lower case and with aliases resolved.
    pub(crate) name: Cow<'static, str>,
    /// The arguments after the directive's name.
    pub(crate) words: Vec<Word>,
    /// The file line or the argument that sets the directive.
    pub(crate) origin: Origin,
}

/// The place that a directive comes from: a line of a file, a line of standard input, or a command-line option.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Origin {
    /// A line of a configuration file.
    File {
        /// The absolute path of the file.
        path: Arc<str>,
        /// The line number in the configuration file, starting at 1.
        line: u32,
    },
    /// The directive comes from a line of the configuration that the server reads from standard input.
    Stdin {
        /// The line number in standard input, starting at 1.
        line: u32,
    },
    /// The directive comes from an option on the server's command line, such as `--maxmemory 1gb`.
    Args {
        /// The index of the argument with the option's name. The first argument after the program has index 0.
        index: usize,
    },
}

/// An error in the configuration, on which `redis-server` exits.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Problem {
    /// The phase of startup in which the server exits.
    pub(crate) stage: Stage,
    /// The category of the configuration error, such as an unknown directive or an invalid value.
    pub(crate) kind: ProblemKind,
    /// The source of the faulty line; `None` if no single line causes the error.
    pub(crate) origin: Option<Origin>,
    /// The line number that the server prints in its error; `None` if Plimsoll predicts none. The lines of standard
    /// input and the options are numbered after the file's lines.
    pub(crate) line: Option<u32>,
    /// The column of the error in its line, starting at 1; `None` if unknown. For an invalid value, it is the column at
    /// which the value starts.
    pub(crate) column: Option<u32>,
    /// The name of the faulty directive; `None` if the problem is not tied to a directive's name.
    pub(crate) directive: Option<String>,
    /// Plimsoll's description of the error, which never contains a secret value.
    pub(crate) message: String,
    /// True if every possible version of the server exits on this error; false if the server may still start.
    pub(crate) certain: bool,
    /// True if the line contains a placeholder that is filled in later: `${X}`, `{{ }}`, `%X%` or `__X__`.
    pub(crate) placeholder: bool,
}

/// The phase of startup in which a server exits on a problem.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Stage {
    /// The server refuses the syntax or a value while it parses the configuration.
    Config,
    /// The server exits because it can't open a configuration file.
    Open,
    /// The server parses the whole configuration but then fails to start, for example on a missing TLS certificate.
    Start,
    /// The server crashes with a signal while it loads the configuration, for example on a cycle of includes.
    Crash,
}

/// The category of a configuration error.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ProblemKind {
    /// A line has unbalanced quotes.
    Quoting,
    /// The server does not know the directive's name.
    UnknownDirective,
    /// The directive has too few or too many arguments.
    Arity,
    /// The directive does not accept the value.
    Value,
    /// A file is missing, or the includes form a cycle.
    File,
    /// Directives are valid alone but keep the server from starting, such as `replicaof` with `cluster-enabled yes`.
    Conflict,
}

/// A part of the configuration that could not be read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Unseen {
    /// The path of the unreadable file or folder; `-` for standard input, and empty if the part has no path.
    pub(crate) path: String,
    /// The kind of configuration input that could not be read, such as a file, standard input or a directory listing.
    pub(crate) what: UnseenPart,
    /// The origin of the line, usually an `include`, that leads to the unreadable part; `None` for the main file and
    /// standard input, which are read before the command-line options.
    pub(crate) origin: Option<Origin>,
    /// The number of directives that took effect before the unreadable part.
    pub(crate) applied: usize,
}

/// The kind of configuration input that could not be read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum UnseenPart {
    /// The content of a configuration file is unknown. Only the implementor of [`Files`] can give the reason.
    File,
    /// The content of the server's standard input is unknown.
    Input,
    /// The entries of a directory are unknown, so the glob pattern of an `include` can't be expanded.
    Names,
    /// An `include` path or a whole line is a placeholder, such as `${EXTRA}`, so the directives that it adds are
    /// unknown.
    Include,
    /// The remaining files were skipped, because the limit on the number or total size of files was reached.
    MoreFiles,
    /// The remaining lines were skipped, because the memory budget for directives was exhausted.
    MoreLines,
}

/// The kinds of persistence that a server has enabled.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Persistence {
    /// True if the append-only file is enabled.
    pub(crate) aof: bool,
    /// True if RDB snapshots are enabled.
    pub(crate) rdb: bool,
}

impl Loaded {
    /// Returns the last line that sets `directive`, which overrides the earlier lines; `None` if no line sets it.
    #[must_use]
    pub(crate) fn last(&self, directive: &str) -> Option<&Applied> {
        self.applied.iter().rev().find(|applied| applied.name == directive)
    }

    /// Returns all lines that set `directive`, in order.
    pub(crate) fn all(&self, directive: &str) -> impl Iterator<Item = &Applied> {
        self.applied.iter().filter(move |applied| applied.name == directive)
    }

    /// Returns true if no unreadable file can override `directive`: the directive takes a single value, and is
    /// set after all unreadable parts. An option on the command line overrides any file.
    #[must_use]
    pub(crate) fn is_certain(&self, directive: &str) -> bool {
        let is_single = find_value_kind_of_directive(directive).is_some_and(|kind| !kind.takes_multiple_words());
        if !is_single {
            return false;
        }
        let Some(index) = self.applied.iter().rposition(|applied| applied.name == directive) else {
            return false;
        };
        let is_option = self.applied.get(index).is_some_and(|last| matches!(last.origin, Origin::Args { .. }));
        self.unseen.iter().all(|unseen| match unseen.origin {
            Some(_) => index >= unseen.applied,
            None => is_option,
        })
    }

    /// Returns the effective `maxmemory`, which may be 0, and its origin; `None` if no directive sets it.
    #[must_use]
    pub(crate) fn maxmemory(&self) -> Option<(Bytes, &Origin)> {
        let applied = self.last("maxmemory")?;
        Some((Bytes::parse(applied.words.first()?.unredacted_bytes()).ok()?, &applied.origin))
    }

    /// Returns the effective `maxmemory-policy` in lower case, and its origin; `None` if no directive sets it.
    #[must_use]
    pub(crate) fn maxmemory_policy(&self) -> Option<(String, &Origin)> {
        let applied = self.last("maxmemory-policy")?;
        Some((applied.words.first()?.text()?.to_ascii_lowercase(), &applied.origin))
    }
}

/// What is known of a refused line besides the server's error.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RefusalKind {
    /// The tag's release is not listed, but its value is a typo, or is wrong throughout a superseded release line.
    WrongValue,
    /// A listed release after the tag's accepts the line.
    NeedsUpgrade,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::redis::load;

    /// A file system in which only `/seen.conf` can be read.
    struct Folder(&'static str);

    impl Files for Folder {
        fn read(&self, path: &str) -> FileSeen {
            if path == "/seen.conf" { FileSeen::Text(self.0.as_bytes().to_vec()) } else { FileSeen::Unknown }
        }

        fn list(&self, _: &str) -> Option<Vec<String>> {
            None
        }
    }

    fn loaded(text: &'static str, args: &[&str]) -> Loaded {
        let args: Vec<Vec<u8>> = args.iter().map(|word| word.as_bytes().to_vec()).collect();
        let (server, files) = (Server::unknown(), Folder(text));
        load(&Start {
            server: &server,
            argv0: "redis-server",
            args: &args,
            working_dir: "/data",
            stdin: None,
            files: &files,
        })
    }

    #[test]
    fn a_directive_after_all_unreadable_files_is_certain() {
        let options = ["/unseen.conf", "--maxmemory", "1gb", "--save", "60 1"];
        assert!(loaded("", &options).is_certain("maxmemory"));
        assert!(!loaded("", &options).is_certain("save"), "save points add up");
        assert!(!loaded("", &options).is_certain("hz"), "nobody writes it where we see it");
        let file = "maxmemory 1gb\ninclude /unseen.conf\nhz 10\n";
        assert!(!loaded(file, &["/seen.conf"]).is_certain("maxmemory"));
        assert!(loaded(file, &["/seen.conf"]).is_certain("hz"));
        assert!(!loaded(file, &["/seen.conf", "-"]).is_certain("hz"), "standard input comes behind the file");
        assert!(loaded(file, &["/seen.conf", "--maxmemory", "2gb", "-"]).is_certain("maxmemory"));
        assert!(!loaded("", &["--maxmemory", "1gb", "--include", "/unseen.conf"]).is_certain("maxmemory"));
    }

    #[test]
    fn messages_omit_the_text_after_an_equals_sign() {
        let loaded = loaded("", &["--requirepass=hunter2", "--maxmemory=1gb"]);
        let problem = loaded.problems.first().unwrap();
        assert!(problem.certain && problem.message.starts_with("requirepass: write it"), "{}", problem.message);
        assert!(!format!("{:?}", loaded.problems).contains("hunter2"));
    }
}
