//! Classifies programs and files by their names.

use crate::shell::text::{PartialText, TextShape};

/// Programs that change no file and start no other program, whatever their arguments.
pub(super) const HARMLESS_PROGRAMS: [&str; 39] = [
    "chmod",
    "chown",
    "chgrp",
    "date",
    "du",
    "df",
    "env",
    "false",
    "free",
    "getent",
    "getconf",
    "hostname",
    "host",
    "id",
    "ip",
    "ls",
    "netstat",
    "nc",
    "nproc",
    "nslookup",
    "dig",
    "ping",
    "printenv",
    "ps",
    "pgrep",
    "sleep",
    "ss",
    "stat",
    "stty",
    "sync",
    "sysctl",
    "true",
    "tty",
    "uname",
    "uptime",
    "whoami",
    "md5sum",
    "sha1sum",
    "sha256sum",
];

/// Returns the last component of a path.
pub(crate) fn base_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}

/// Returns true if `name` is the program of a server or a Sentinel.
pub(crate) fn is_server_or_sentinel_program_name(name: &str) -> bool {
    matches!(
        name,
        "redis-server" | "valkey-server" | "keydb-server" | "redis-sentinel" | "valkey-sentinel" | "keydb-sentinel"
    )
}

/// Returns true if `text` contains the program name of a server or a Sentinel.
pub(crate) fn mentions_server_program(text: &str) -> bool {
    ["redis-server", "valkey-server", "keydb-server", "redis-sentinel", "valkey-sentinel", "keydb-sentinel"]
        .iter()
        .any(|name| text.contains(name))
}

pub(super) fn never_changes_files_or_starts_programs(name: &str) -> bool {
    HARMLESS_PROGRAMS.contains(&name)
}

/// Guesses if `path` is a folder: `Some(false)` if it has a typical file extension such as `.conf`, and otherwise
/// `None`, for unknown. A server could not read such a path if it were a folder.
pub(super) fn rule_out_folder_by_file_extension(path: &str) -> Option<bool> {
    let name = base_name(path);
    let (stem, extension) = name.rsplit_once('.')?;
    let is_file = matches!(extension, "conf" | "acl" | "rdb" | "cfg" | "txt" | "sh" | "tmp" | "bak");
    (is_file && !stem.is_empty()).then_some(false)
}

/// Returns the characters that the output can contain, for a command that prints exactly one line, such as `hostname`;
/// `None` if the command may print more.
pub(super) fn shape_of_single_line_output(program: &str, arguments: &[PartialText]) -> Option<TextShape> {
    let option = match arguments {
        [] => "",
        [option] => option.as_known_str()?,
        _ => return None,
    };
    match (program, option) {
        ("hostname", "" | "-s") | ("nproc", "" | "--all") | ("whoami", "") | ("uname", "" | "-s" | "-m" | "-n") => {
            Some(TextShape::Word)
        }
        // These options of `hostname` print one name or address, because the kubelet writes the Pod's name and address
        // into its /etc/hosts.
        ("hostname", "-f" | "--fqdn" | "-i") => Some(TextShape::Word),
        ("uname", "-r") => Some(TextShape::Field),
        ("md5sum" | "sha1sum" | "sha256sum", "") | ("hostname", "-I") | ("uname", "-a") => Some(TextShape::Line),
        _ => None,
    }
}
