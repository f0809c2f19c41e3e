//! The names of directives, variables, keys and command-line options that indicate a password.

/// The text that replaces a password in output.
pub(crate) const HIDDEN: &str = "(redacted)";

/// The lower-case substrings that indicate a password in a name or a line.
pub(super) const SECRET_NAME_PARTS: [&str; 15] = [
    "requirepas", // Also the commonest typing mistake.
    "masterauth",
    "primaryauth",
    "masteruser",
    "auth-pass",
    "auth-user",
    "password",
    "passwd",
    "secret",
    "token",
    "credential",
    "-pass",
    "_pass",
    "_auth",
    "_pwd",
];

/// The command-line options whose value may be a password, even if the option's name does not suggest one.
const PASSWORD_OPTIONS: [&str; 6] = ["-a", "-u", "--pass", "--user", "--sentinel", "--tls-key-file-pass"];
/// The options in a shell script whose value may be a password, with their surrounding spaces.
pub(super) const PASSWORD_OPTIONS_IN_SCRIPT: [&str; 3] = [" -a ", " -u ", "--user "];

/// The words that precede a password in a probe's command, as separate arguments or within a shell script.
pub(super) const PROBE_PASSWORD_OPTIONS: [&str; 7] = ["-a", "--pass", "--user", "-u", "AUTH", "auth", "--password"];
/// The words in probes that are never passwords: programs, options, Redis commands and their replies.
pub(super) const SAFE_PROBE_WORDS: [&str; 77] = [
    "sh",
    "bash",
    "ash",
    "dash",
    "redis-cli",
    "valkey-cli",
    "keydb-cli",
    "timeout",
    "grep",
    "egrep",
    "test",
    "exit",
    "exec",
    "sleep",
    "if",
    "then",
    "else",
    "elif",
    "fi",
    "while",
    "until",
    "do",
    "done",
    "true",
    "false",
    "cat",
    "tr",
    "wc",
    "head",
    "-c",
    "-ec",
    "-e",
    "-h",
    "-p",
    "-n",
    "-t",
    "-s",
    "-q",
    "-E",
    "-Eq",
    "-qE",
    "-eq",
    "-ne",
    "-z",
    "-i",
    "-r",
    "-w",
    "-lt",
    "--tls",
    "--raw",
    "--no-auth-warning",
    "--cacert",
    "--cert",
    "--key",
    "--insecure",
    "ping",
    "PING",
    "PONG",
    "LOADING",
    "MASTERDOWN",
    "info",
    "INFO",
    "cluster",
    "CLUSTER",
    "replication",
    "persistence",
    "role",
    "ROLE",
    "loading:0",
    "sentinel",
    "cluster_state:ok",
    "master_link_status:up",
    "localhost",
    "127.0.0.1",
    "0.0.0.0",
    "dbsize",
    "masters",
];

/// Returns true if `name` contains a word that indicates a secret, such as `password` or `token`.
pub(super) fn name_suggests_secret(name: &str) -> bool {
    let name = name.to_lowercase();
    SECRET_NAME_PARTS.iter().any(|part| name.contains(part))
}

/// Returns true if a variable's name says that it holds the password itself, as `REDIS_PW` and `REDISCLI_AUTH` do.
pub(super) fn is_password_variable_name(name: &str) -> bool {
    let last = name.rsplit('_').next().unwrap_or_default();
    let is_password = ["PW", "PASS", "AUTH", "PASSWD", "PASSWORD"].iter().any(|end| last.ends_with(end));
    is_password && last != "BYPASS" && !name.contains("ALLOW_EMPTY")
}

/// Returns true if the value of the command-line option may be a password.
pub(super) fn option_value_may_be_secret(option: &str) -> bool {
    PASSWORD_OPTIONS.contains(&option) || name_suggests_secret(option)
}

/// Returns true if the value of the directive `name` must not be shown, because it may contain credentials.
pub(crate) fn is_secret_directive(name: &str) -> bool {
    // Fast path: every secret directive contains `pass`, `auth` or `user`, and few other names do.
    if !name.as_bytes().windows(4).any(|part| matches!(part, b"pass" | b"auth" | b"user")) {
        return false;
    }
    matches!(
        name,
        "requirepass"
            | "masterauth"
            | "primaryauth"
            | "masteruser"
            | "user"
            | "tls-key-file-pass"
            | "tls-client-key-file-pass"
    ) || name.contains("auth-pass")
        || name.contains("auth-user")
        || name.contains("sentinel-pass")
        || name.contains("sentinel-user")
        || name.contains("passw")
}
