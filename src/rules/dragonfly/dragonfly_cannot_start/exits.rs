//! The flags and environment variables that make Dragonfly exit at startup. The checks follow Dragonfly's own flag
//! validators and its `dfly_main.cc`.

use crate::kubernetes::Place;
use crate::rules::scene::{DragonflyServer, Scene, Tristate};

/// The first Dragonfly release that reads `DFLY_` environment variables, and exits if one of them is unknown.
const FIRST_RELEASE_READING_VARIABLES: (u16, u16) = (1, 11);
/// The oldest Dragonfly release whose flag validation was compared with the checks in this file.
const OLDEST_CHECKED_RELEASE: (u16, u16) = (1, 20);
const KNOWN_FLAGS: &str = include_str!("flags.txt");

/// One reason why Dragonfly exits at startup. The messages never quote a flag's value, which may be a secret.
pub(super) struct DragonflyStartupError {
    pub(super) topic: &'static str,
    pub(super) at: Place,
    pub(super) reason: String,
    pub(super) advice: String,
}

/// A check for values of one flag that make Dragonfly exit. The check is only called with a non-empty value.
struct FlagValidator {
    flag: &'static str,
    refuses: fn(&DragonflyServer, &str) -> bool,
    reason: &'static str,
    advice: &'static str,
}

const VALIDATORS: [FlagValidator; 11] = [
    FlagValidator {
        flag: "notify_keyspace_events",
        refuses: |server, value| {
            if server.is_known_release() { value != "Ex" } else { !value.eq_ignore_ascii_case("Ex") }
        },
        reason: "supports only the value Ex",
        advice: "set `--notify_keyspace_events=Ex`, or use Redis if clients need other events",
    },
    FlagValidator {
        flag: "cluster_mode",
        refuses: |_, value| !matches!(value, "yes" | "emulated"),
        reason: "is neither yes nor emulated",
        advice: "set one of these values, or remove the flag",
    },
    FlagValidator {
        flag: "cluster_node_id",
        refuses: |server, _| {
            server.flags.get_effective_value("cluster_mode").value().is_some_and(|mode| mode.value == "emulated")
        },
        reason: "is set for an emulated cluster",
        advice: "remove the flag",
    },
    FlagValidator {
        flag: "dbnum",
        refuses: |_, value| value.parse::<u64>().is_ok_and(|count| count > 1024),
        reason: "is above 1024",
        advice: "use at most 1024 databases",
    },
    FlagValidator {
        flag: "dbfilename",
        refuses: is_invalid_dbfilename,
        reason: "has quotes, a folder, or an extension that does not fit the snapshot's format",
        advice: "write a name without an extension, and its folder in `--dir`; `.rdb` needs `--nodf_snapshot_format`",
    },
    FlagValidator {
        flag: "snapshot_cron",
        refuses: |_, value| value.starts_with(['"', '\'']) || value.split_whitespace().count() < 5,
        reason: "has quotes, or fewer than five fields",
        advice: "write five fields without quotes of their own, such as `*/5 * * * *`",
    },
    FlagValidator {
        flag: "replicaof",
        refuses: |_, value| value.rsplit_once(':').is_none_or(|(host, port)| host.is_empty() || port.is_empty()),
        reason: "lacks a host or a port",
        advice: "write `--replicaof=HOST:PORT`",
    },
    FlagValidator {
        flag: "port",
        refuses: |server, value| match value.parse::<i64>() {
            Ok(0) => server.has_nonempty_flag("unixsocket") == Tristate::No,
            Ok(port) => !(-1..=65535).contains(&port),
            Err(_) => false,
        },
        reason: "leaves it nothing to listen on",
        advice: "set a port from 1 to 65535",
    },
    FlagValidator {
        flag: "memcached_port",
        refuses: |server, _| {
            server.flags.get_effective_value("port").needs().is_none()
                && server.memcached_port().is_some_and(|port| Some(port) == server.port_reachable_by_other_pods(""))
        },
        reason: "is also the main port",
        advice: "give it a port of its own, such as 11211",
    },
    FlagValidator {
        flag: "tls",
        refuses: |server, _| {
            server.is_flag_enabled("tls") == Tristate::Yes && server.has_nonempty_flag("tls_key_file") == Tristate::No
        },
        reason: "is on without a key",
        advice: "set `--tls_key_file` and `--tls_cert_file`",
    },
    FlagValidator {
        flag: "tls_replication",
        refuses: tls_replication_lacks_credentials,
        reason: "is on without a client certificate or a password for the master",
        advice: "set `--tls_key_file` and `--tls_cert_file`",
    },
];

pub(super) fn find_startup_errors(scene: &Scene, server: &DragonflyServer) -> Vec<DragonflyStartupError> {
    let mut exits = Vec::new();
    if server.major_minor_version().is_none_or(|release| release >= FIRST_RELEASE_READING_VARIABLES) {
        exits.extend(find_unknown_variable(server));
        exits.extend(find_conflicting_service_link_variables(scene, server));
    }
    if server.major_minor_version().is_some_and(|release| release < OLDEST_CHECKED_RELEASE) {
        return exits;
    }
    exits.extend(find_unknown_flag(server));
    for FlagValidator { flag, refuses, reason: why, advice } in VALIDATORS {
        if let Some(setting) = server.flags.get_effective_value(flag).value()
            && !setting.value.is_empty()
            && refuses(server, &setting.value)
        {
            exits.push(DragonflyStartupError {
                topic: flag,
                at: setting.origin.clone(),
                reason: format!("--{flag} {why}"),
                advice: advice.to_owned(),
            });
        }
    }
    exits
}

fn is_invalid_dbfilename(server: &DragonflyServer, file_name: &str) -> bool {
    if file_name.contains("://") {
        return false;
    }
    if file_name.starts_with('"') || file_name.contains('/') {
        return true;
    }
    let Some((_, extension)) = file_name.trim_start_matches('.').rsplit_once('.') else { return false };
    let has_own_format = server.flags.get_effective_value("df_snapshot_format").is_unset()
        || server.is_flag_enabled("df_snapshot_format") == Tristate::Yes;
    has_own_format || !extension.eq_ignore_ascii_case("rdb")
}

fn tls_replication_lacks_credentials(server: &DragonflyServer, _: &str) -> bool {
    let needed = match server.has_nonempty_flag("tls_key_file") {
        Tristate::Yes => "tls_cert_file",
        Tristate::No => "masterauth",
        Tristate::Unknown => return false,
    };
    server.is_flag_enabled("tls_replication") == Tristate::Yes && server.has_nonempty_flag(needed) == Tristate::No
}

fn is_known_flag(flag_name: &str) -> bool {
    KNOWN_FLAGS
        .lines()
        .filter(|line| !line.starts_with('#'))
        .flat_map(str::split_whitespace)
        .any(|flag| flag == flag_name)
}

/// Returns true if Dragonfly may have a flag of this name. A release whose source was not checked for this rule may
/// have any lowercase flag.
fn may_be_valid_flag(server: &DragonflyServer, name: &str) -> bool {
    let is_lowercase = !name.contains(|letter: char| letter.is_ascii_uppercase());
    (is_lowercase && (!server.is_known_release() || name.contains("log") || name.contains("help")))
        || is_known_flag(name)
}

fn find_unknown_flag(server: &DragonflyServer) -> Option<DragonflyStartupError> {
    if !server.flags.get_effective_value("undefok").is_unset() {
        return None;
    }
    // Skip words such as `-1`: a negative number is not a flag, but the value of the preceding flag.
    let mut flags =
        server.flags.list_command_line_and_flagfile_flags().filter(|(name, ..)| name.starts_with(char::is_alphabetic));
    let (.., at) = flags
        .find(|(name, ..)| !may_be_valid_flag(server, name) && !name.strip_prefix("no").is_some_and(is_known_flag))?;
    Some(DragonflyStartupError {
        topic: "unknown-flag",
        at: at.clone(),
        reason: "it has no flag of this name".to_owned(),
        advice: "correct or remove the flag; `dragonfly --helpfull` lists all".to_owned(),
    })
}

fn find_unknown_variable(server: &DragonflyServer) -> Option<DragonflyStartupError> {
    // `DFLY_PASSWORD` is skipped, because a separate check reports that variable.
    let name = server
        .flags
        .list_names_of_flags_set_by_env()
        .find(|name| !matches!(*name, "DEV_ENV" | "PASSWORD") && !may_be_valid_flag(server, name))?;
    let lowercase = name.to_ascii_lowercase();
    let mut exit = DragonflyStartupError {
        topic: "variable",
        at: server.flags.place_of_env_for_flag(name),
        reason: "a variable begins with DFLY_, and names none of its flags".to_owned(),
        advice: "remove the variable, or give it another prefix".to_owned(),
    };
    // Quote the variable only if it is a known flag in upper case: another name may be a key of a ConfigMap.
    if is_known_flag(&lowercase) {
        exit.reason = format!("the variable DFLY_{name} names none of its flags, which are in lower case");
        exit.advice = format!("rename the variable to DFLY_{lowercase}");
    }
    Some(exit)
}

fn find_conflicting_service_link_variables(scene: &Scene, server: &DragonflyServer) -> Option<DragonflyStartupError> {
    let service = scene.find_service_injecting_dfly_variables()?;
    let advice = if scene.custom_resource_kind().is_some() {
        "rename the Service; for that of a Dragonfly, set spec.serviceSpec.name and delete the old one"
    } else {
        "set `enableServiceLinks: false` in the Pod's spec, or rename the Service"
    };
    Some(DragonflyStartupError {
        topic: "service-link",
        at: scene.workload().place(server.container.at.clone()),
        reason: format!(
            "Service {service} gives every new Pod of the namespace variables that begin with DFLY_, and name none of its flags"
        ),
        advice: advice.to_owned(),
    })
}
