//! The complete list of commands that a query can send to a running server. A session accepts only a
//! [`ReadOnlyCommand`], never free text.

use super::access::RedisPassword;

/// A Redis command that changes nothing on the server.
#[derive(Debug, Clone, Copy)]
pub(super) enum ReadOnlyCommand<'a> {
    /// `AUTH`. Without a `user`, the command logs in as the user `default`.
    Auth {
        user: Option<&'a str>,
        password: &'a RedisPassword,
    },
    Info,
    InfoCommandStats,
    /// `CONFIG GET` with a directive's name or a pattern. Directives that contain passwords are never requested.
    ConfigGet(&'a str),
    LatencyLatest,
    ClusterInfo,
    ClusterNodes,
    ClusterShards,
    SentinelMasters,
    /// `SENTINEL CKQUORUM` with the name of a master.
    SentinelCkquorum(&'a str),
}

impl ReadOnlyCommand<'_> {
    /// Returns the command's name, as it appears in `rename-command` and in messages.
    pub(super) fn name(&self) -> &'static str {
        match self {
            Self::Auth { .. } => "AUTH",
            Self::Info | Self::InfoCommandStats => "INFO",
            Self::ConfigGet(_) => "CONFIG GET",
            Self::LatencyLatest => "LATENCY LATEST",
            Self::ClusterInfo => "CLUSTER INFO",
            Self::ClusterNodes => "CLUSTER NODES",
            Self::ClusterShards => "CLUSTER SHARDS",
            Self::SentinelMasters => "SENTINEL MASTERS",
            Self::SentinelCkquorum(_) => "SENTINEL CKQUORUM",
        }
    }

    /// Encodes the command in RESP, as an array of bulk strings.
    pub(super) fn to_resp_bytes(self) -> Vec<u8> {
        let mut arguments: Vec<&[u8]> = self.name().split(' ').map(str::as_bytes).collect();
        match &self {
            Self::Auth { user, password } => {
                arguments.extend(user.map(str::as_bytes));
                arguments.push(password.as_bytes());
            }
            Self::ConfigGet(argument) | Self::SentinelCkquorum(argument) => arguments.push(argument.as_bytes()),
            Self::InfoCommandStats => arguments.push(b"commandstats"),
            Self::Info
            | Self::LatencyLatest
            | Self::ClusterInfo
            | Self::ClusterNodes
            | Self::ClusterShards
            | Self::SentinelMasters => {}
        }
        let mut bytes = format!("*{}\r\n", arguments.len()).into_bytes();
        for argument in arguments {
            bytes.extend_from_slice(format!("${}\r\n", argument.len()).as_bytes());
            bytes.extend_from_slice(argument);
            bytes.extend_from_slice(b"\r\n");
        }
        bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A new command must be read-only and be added to this list. `tests/it/live` checks on real servers that it
    /// changes nothing.
    #[test]
    fn encodes_each_allowed_command_and_hides_the_password() {
        let password = RedisPassword::from("secret".to_owned());
        let all = [
            ReadOnlyCommand::Auth { user: Some("auditor"), password: &password },
            ReadOnlyCommand::Info,
            ReadOnlyCommand::InfoCommandStats,
            ReadOnlyCommand::ConfigGet("maxmemory"),
            ReadOnlyCommand::LatencyLatest,
            ReadOnlyCommand::ClusterInfo,
            ReadOnlyCommand::ClusterNodes,
            ReadOnlyCommand::ClusterShards,
            ReadOnlyCommand::SentinelMasters,
            ReadOnlyCommand::SentinelCkquorum("mymaster"),
        ];
        let sent: Vec<String> = all.iter().map(|command| String::from_utf8(command.to_resp_bytes()).unwrap()).collect();
        let words: Vec<Vec<&str>> = sent.iter().map(|sent| sent.split("\r\n").skip(2).step_by(2).collect()).collect();
        assert_eq!(
            words,
            [
                vec!["AUTH", "auditor", "secret"],
                vec!["INFO"],
                vec!["INFO", "commandstats"],
                vec!["CONFIG", "GET", "maxmemory"],
                vec!["LATENCY", "LATEST"],
                vec!["CLUSTER", "INFO"],
                vec!["CLUSTER", "NODES"],
                vec!["CLUSTER", "SHARDS"],
                vec!["SENTINEL", "MASTERS"],
                vec!["SENTINEL", "CKQUORUM", "mymaster"],
            ]
        );
        assert!(!format!("{all:?}").contains("secret"));
    }
}
