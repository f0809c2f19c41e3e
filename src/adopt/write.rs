//! The only Redis commands that change a running server. They are private to `adopt`, which `audit` and `live` may not
//! import.

use std::time::Duration;

use tokio::io::AsyncWriteExt as _;

use super::server::{QueriedServer, ServerInfo};
use crate::live::{LoggedInConnection, QueryError, Reply, ServerSurvey, read_reply, run_with_timeout};
use crate::rules::maxmemory::size::{self, MAXMEMORY};

/// A command that a [`MaxmemoryWriter`] can send. No variant takes a directive's name, so only maxmemory can be set.
#[derive(Debug, Clone, Copy)]
enum MaxmemoryWriterCommand {
    /// Sets maxmemory to this many bytes; 0 removes it.
    SetMaxmemory(u64),
    GetMaxmemory,
    CommandStatistics,
    Rewrite,
}

/// The free memory that a new maxmemory must leave above the server's data.
#[derive(Debug, Clone, Copy)]
pub(super) enum RequiredHeadroom {
    ForGrowth,
    /// No headroom is required: the data only has to fit. This is enough for a server that had the same maxmemory
    /// before.
    OnlyCurrentData,
}

/// The evidence in `INFO commandstats` that a server has rewritten its configuration file since it started.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct ConfigRewriteEvidence {
    /// The number of successful `CONFIG REWRITE` calls. Servers before Redis 7.0 don't count them.
    pub(super) count: u64,
    /// True if a server before Redis 7.0 has received `REPLICAOF`, which Sentinel sends together with `CONFIG REWRITE`.
    pub(super) is_likely: bool,
}

/// A connection for changing the maxmemory of a server that the adoption plan has measured.
pub(super) struct MaxmemoryWriter {
    open: LoggedInConnection,
    timeout: Option<Duration>,
    /// The server's `INFO` values, read when this connection was opened.
    pub(super) info: ServerInfo,
}

/// The reason why the maxmemory of a server could not be changed.
#[derive(Debug, thiserror::Error)]
pub(super) enum ConfigWriteError {
    #[error("it requires {}", .0.describe_missing_input("the server"))]
    QueryFailed(QueryError),
    #[error("it has restarted, or its maxmemory or eviction policy has changed, since it was measured")]
    ServerChanged,
    #[error("its data has grown to {}", size::format_mb_rounded_up(*.0))]
    Outgrown(u64),
    #[error("it accepted the value, but reports another")]
    NotKept,
    #[error("it can't write its configuration file")]
    ReadOnlyFile,
}

impl ConfigWriteError {
    /// Returns true if the server may have applied the new value despite the error, for example if the reply was lost.
    pub(super) fn may_have_changed_maxmemory(&self) -> bool {
        matches!(self, Self::QueryFailed(_) | Self::NotKept) && !self.is_config_command_refused()
    }

    /// Returns true if the server only refused the `CONFIG` command, so that its measurement is still valid.
    pub(super) fn is_config_command_refused(&self) -> bool {
        matches!(
            self,
            Self::QueryFailed(
                QueryError::NotPermitted(_) | QueryError::UnknownCommand(_) | QueryError::CommandFailed(_)
            )
        )
    }
}

impl MaxmemoryWriterCommand {
    fn redis_command_name(self) -> &'static str {
        match self {
            Self::SetMaxmemory(_) => "CONFIG SET",
            Self::GetMaxmemory => "CONFIG GET",
            Self::CommandStatistics => "INFO commandstats",
            Self::Rewrite => "CONFIG REWRITE",
        }
    }

    fn encode_as_resp(self) -> String {
        let mut arguments: Vec<String> = self.redis_command_name().split(' ').map(str::to_owned).collect();
        match self {
            Self::SetMaxmemory(bytes) => arguments.extend([MAXMEMORY.to_owned(), bytes.to_string()]),
            Self::GetMaxmemory => arguments.push(MAXMEMORY.to_owned()),
            Self::CommandStatistics | Self::Rewrite => {}
        }
        let bulks: String = arguments.iter().map(|argument| format!("${}\r\n{argument}\r\n", argument.len())).collect();
        format!("*{}\r\n{bulks}", arguments.len())
    }
}

impl ConfigRewriteEvidence {
    /// Parses the lines of `INFO commandstats`, such as `cmdstat_config|rewrite:calls=2,usec=9,failed_calls=1`.
    pub(super) fn parse_commandstats(commandstats: &str) -> Self {
        let successes = |command: &str| {
            let prefix = format!("cmdstat_{command}:");
            let fields = commandstats.lines().find_map(|line| line.strip_prefix(&prefix)).unwrap_or_default();
            let number = |name: &str| fields.split(',').find_map(|field| field.strip_prefix(name)?.parse::<u64>().ok());
            number("calls=").unwrap_or(0).saturating_sub(number("failed_calls=").unwrap_or(0))
        };
        let has_new_role = successes("slaveof") > 0 || successes("replicaof") > 0;
        Self {
            count: successes("config|rewrite"),
            is_likely: has_new_role && !commandstats.contains("cmdstat_config|"),
        }
    }
}

impl MaxmemoryWriter {
    /// Connects to the server. Fails if it has restarted, or changed its maxmemory or eviction policy, since it was
    /// measured.
    pub(super) async fn connect_if_server_unchanged(
        survey: &ServerSurvey,
        server: &QueriedServer,
    ) -> Result<Self, ConfigWriteError> {
        let open = survey.connect_log_in_and_read_info(&server.contact).await.map_err(ConfigWriteError::QueryFailed)?;
        match (ServerInfo::from_info_reply(&open.answers), &server.info) {
            (Some(sample), Ok(before))
                if sample.run_id == before.run_id
                    && sample.maxmemory == before.maxmemory
                    && sample.eviction_policy == before.eviction_policy =>
            {
                Ok(Self { open, timeout: survey.querier.settings.timeout, info: sample })
            }
            _ => Err(ConfigWriteError::ServerChanged),
        }
    }

    /// Sets maxmemory if the server's data still fits with the required headroom.
    pub(super) async fn set_maxmemory_if_data_fits(
        &mut self,
        maxmemory: u64,
        headroom: RequiredHeadroom,
    ) -> Result<(), ConfigWriteError> {
        let needed = match headroom {
            RequiredHeadroom::ForGrowth => self.info.lowest_maxmemory_with_headroom(),
            RequiredHeadroom::OnlyCurrentData => self.info.used_bytes,
        };
        if needed > maxmemory {
            return Err(ConfigWriteError::Outgrown(self.info.used_bytes));
        }
        self.set_and_verify_maxmemory(maxmemory).await
    }

    /// Removes the server's maxmemory by setting it to 0.
    pub(super) async fn remove_maxmemory(&mut self) -> Result<(), ConfigWriteError> {
        self.set_and_verify_maxmemory(0).await
    }

    pub(super) async fn query_config_rewrites(&mut self) -> Result<ConfigRewriteEvidence, ConfigWriteError> {
        let reply = self.send_command(MaxmemoryWriterCommand::CommandStatistics).await?;
        Ok(ConfigRewriteEvidence::parse_commandstats(reply.as_text().unwrap_or_default()))
    }

    /// Sends `CONFIG REWRITE`, which saves all runtime settings to the server's configuration file.
    pub(super) async fn send_config_rewrite(&mut self) -> Result<(), ConfigWriteError> {
        self.send_command(MaxmemoryWriterCommand::Rewrite).await.map(drop)
    }

    async fn set_and_verify_maxmemory(&mut self, bytes: u64) -> Result<(), ConfigWriteError> {
        self.send_command(MaxmemoryWriterCommand::SetMaxmemory(bytes)).await?;
        let reply = self.send_command(MaxmemoryWriterCommand::GetMaxmemory).await?;
        if reply.find_value_by_name(MAXMEMORY).and_then(Reply::as_text).and_then(size::parse_redis_size) != Some(bytes)
        {
            return Err(ConfigWriteError::NotKept);
        }
        self.info.maxmemory = bytes;
        Ok(())
    }

    async fn send_command(&mut self, command: MaxmemoryWriterCommand) -> Result<Reply, ConfigWriteError> {
        let stream = &mut self.open.stream;
        let exchange = async {
            stream.write_all(command.encode_as_resp().as_bytes()).await?;
            stream.flush().await?;
            read_reply(stream).await
        };
        match run_with_timeout(self.timeout, exchange).await.map_err(ConfigWriteError::QueryFailed)? {
            Reply::Error(error) if is_unwritable_config_file_error(&error) => Err(ConfigWriteError::ReadOnlyFile),
            Reply::Error(error) => Err(ConfigWriteError::QueryFailed(QueryError::from_error_reply(
                &error,
                command.redis_command_name(),
                true,
            ))),
            reply => Ok(reply),
        }
    }
}

/// Returns true if `CONFIG REWRITE` failed because the file is a mounted ConfigMap, or belongs to another user.
fn is_unwritable_config_file_error(error_reply: &str) -> bool {
    let Some(cause) = error_reply.strip_prefix("ERR Rewriting config file") else { return false };
    ["Read-only file system", "Permission denied", "busy"].iter().any(|phrase| cause.contains(phrase))
}
