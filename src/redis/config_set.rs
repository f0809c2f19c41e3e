//! Predicts the reply of a running server to `CONFIG SET`.
//!
//! `IMMUTABLE` lists the directives that Redis 6.2.5, 7.0.15 and 8.8.0 and Valkey 9.1.0 refuse to change at run time.

use super::accept::TargetServer;
use super::refused::has_placeholder;
use super::server::Server;
use super::versions::{KnownRelease, Product, directive_name, find_value_kind_of_directive};

/// The directives that can be set only at startup, by their names in Redis 7.0.
const IMMUTABLE: [&str; 39] = [
    "aclfile",
    "always-show-logo",
    "aof_rewrite_cpulist",
    "appenddirname",
    "appendfilename",
    "bgsave_cpulist",
    "bio_cpulist",
    "cluster-config-file",
    "cluster-databases",
    "cluster-enabled",
    "cluster-port",
    "daemonize",
    "databases",
    "disable-thp",
    "enable-debug-command",
    "enable-module-command",
    "enable-protected-configs",
    "hash-seed",
    "io-threads",
    "io-threads-do-reads",
    "logfile",
    "mptcp",
    "pidfile",
    "rdbchecksum",
    "rdma-completion-vector",
    "rdma-rx-size",
    "repl-mptcp",
    "replicaof",
    "server_cpulist",
    "set-proc-title",
    "socket-mark-id",
    "supervised",
    "syslog-enabled",
    "syslog-facility",
    "syslog-ident",
    "tcp-backlog",
    "unixsocket",
    "unixsocketgroup",
    "unixsocketperm",
];

/// The keywords of redis.conf that `CONFIG SET` does not know, because they are not settings.
const NOT_SETTINGS: [&str; 5] = ["include", "loadmodule", "rename-command", "sentinel", "user"];

/// The directives that Redis 7.0 and later by default refuse to change with `CONFIG SET`.
const PROTECTED: [&str; 2] = ["dbfilename", "dir"];

/// The predicted reply to one `CONFIG SET`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum ConfigSetReply {
    /// The server accepts the value. Contains the words of the value, as redis.conf would have them.
    Accepted(Vec<String>),
    /// Every possible version of the server refuses the `CONFIG SET`. Contains the reason, which quotes neither the
    /// directive's name nor its value.
    Refused(&'static str),
    /// The reply to `CONFIG SET` can't be predicted, because it depends on the version or on a module.
    Unsure,
}

/// Returns true if some Redis or Valkey version accepts the directive `directive` only at startup, and refuses it in
/// `CONFIG SET`.
pub(crate) fn is_settable_only_at_start(directive: &str) -> bool {
    IMMUTABLE.contains(&directive_name(directive))
}

/// Predicts whether the running `server` accepts or refuses `CONFIG SET name value`.
pub(crate) fn predict_config_set(server: &Server, name: &str, value: &str) -> ConfigSetReply {
    let name = name.to_ascii_lowercase();
    let usual_name = directive_name(&name);
    if is_config_set_special_case_some_release_accepts(server, usual_name, value) {
        return ConfigSetReply::Unsure;
    }
    if is_settable_only_at_start(usual_name) || NOT_SETTINGS.contains(&usual_name) {
        return ConfigSetReply::Refused("it can be set only at start");
    }
    if PROTECTED.contains(&usual_name) && !server.releases.any(is_before_version_7) {
        return ConfigSetReply::Refused("it is protected since Redis 7.0");
    }
    let is_multi = find_value_kind_of_directive(&name).is_some_and(super::kind::ValueKind::takes_multiple_words);
    let words: Vec<String> = if is_multi && !value.trim().is_empty() {
        value.split_whitespace().map(str::to_owned).collect()
    } else {
        vec![value.to_owned()]
    };
    if usual_name == "save" && words.iter().any(|word| word.starts_with(['"', '\''])) {
        return ConfigSetReply::Refused("CONFIG SET takes quotes as part of the value");
    }
    let target = TargetServer { server, releases: server.releases, is_sentinel: false };
    let answer = target.check_directive_in_all_possible_releases(
        &name,
        &words.iter().map(|word| word.clone().into_bytes()).collect::<Vec<_>>(),
    );
    match answer.refused {
        None => ConfigSetReply::Accepted(words),
        Some(_) if find_value_kind_of_directive(&name).is_some() && has_placeholder(value.as_bytes()) => {
            ConfigSetReply::Accepted(words)
        }
        Some(refused) if !refused.certain || has_placeholder(name.as_bytes()) => ConfigSetReply::Unsure,
        Some(refused) if refused.kind == super::loaded::ProblemKind::UnknownDirective => {
            ConfigSetReply::Refused("this version has no such directive")
        }
        Some(_) => ConfigSetReply::Refused("the directive does not take this value"),
    }
}

/// Returns true for the special cases in which a possible release accepts `CONFIG SET name value`, although the checks
/// for redis.conf or the list `IMMUTABLE` would refuse it. An example is `io-threads` on Valkey.
fn is_config_set_special_case_some_release_accepts(server: &Server, name: &str, value: &str) -> bool {
    match name {
        "io-threads" => server.releases.any(|release| release.product == Product::Valkey),
        "disable-thp" | "watchdog-period" => server.releases.any(is_before_version_7),
        // Redis 6.2 accepts several client classes in `CONFIG SET`, but only one on a line of redis.conf.
        "client-output-buffer-limit" => {
            value.split_whitespace().count() > 4 && server.releases.any(is_before_version_7)
        }
        _ => false,
    }
}

fn is_before_version_7(release: &KnownRelease) -> bool {
    release.first < [7, 0, 0]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn predicts_the_replies_of_redis() {
        let ask = |image: &str, name: &str, value: &str| predict_config_set(&Server::of_image(image), name, value);
        let accepted = |words: &[&str]| ConfigSetReply::Accepted(words.iter().map(|word| (*word).to_owned()).collect());
        assert_eq!(ask("redis:7.0.15", "MaxMemory", "1gb"), accepted(&["1gb"]));
        assert_eq!(ask("redis:7.0.15", "save", "900 1 300 10"), accepted(&["900", "1", "300", "10"]));
        assert_eq!(ask("redis:7.0.15", "save", ""), accepted(&[""]));
        assert_eq!(ask("redis:6.2.6", "dir", "/data"), accepted(&["/data"]));
        for (name, value) in [
            ("databases", "4"),
            ("slaveof", "a 6379"),
            ("rename-command", "KEYS x"),
            ("dir", "/data"),
            ("maxmemory", "1Gi"),
            ("maxmemory", "1 gb"),
            ("save", "\"\""),
            ("max-memory", "1gb"),
        ] {
            assert!(matches!(ask("redis:7.0.15", name, value), ConfigSetReply::Refused(_)), "{name} {value}");
        }
        assert_eq!(ask("valkey/valkey:9.0.0", "io-threads", "4"), ConfigSetReply::Unsure);
        assert_eq!(
            ask("redis:6.2.6", "client-output-buffer-limit", "normal 0 0 0 slave 0 0 0"),
            ConfigSetReply::Unsure
        );
        assert_eq!(ask("redis:6.2.6", "disable-thp", "yes"), ConfigSetReply::Unsure);
    }
}
