//! The only Redis commands that change a running server. They are private to `adopt`, which `audit` and `live` may not
//! import.

use std::time::Duration;

use tokio::io::AsyncWriteExt as _;

use super::server::{Sample, Server};
use crate::live::{OpenServer, Refusal, Reply, Survey, read_reply, within};
use crate::rules::maxmemory::size::{self, MAXMEMORY};

/// A command that a [`MaxmemoryWriter`] can send. No variant takes a directive's name, so only maxmemory can be set.
#[derive(Debug, Clone, Copy)]
enum WriteCommand {
    /// Sets maxmemory to this many bytes; 0 removes it.
    SetMaxmemory(u64),
    GetMaxmemory,
    CommandStatistics,
    Rewrite,
}

/// The free memory that a new maxmemory must leave above the server's data.
#[derive(Debug, Clone, Copy)]
pub(super) enum Room {
    ToGrow,
    /// The data only has to fit. This is enough for a server that had the same maxmemory before.
    ForData,
}

/// The evidence in `INFO commandstats` that a server has rewritten its configuration file since it started.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Rewrites {
    /// The number of successful `CONFIG REWRITE` calls. Servers before Redis 7.0 don't count them.
    pub(super) count: u64,
    /// True if a server before Redis 7.0 has received `REPLICAOF`, which Sentinel sends together with `CONFIG REWRITE`.
    pub(super) is_likely: bool,
}

/// A connection for changing the maxmemory of a server that the adoption plan has measured.
pub(super) struct Writer {
    open: OpenServer,
    timeout: Option<Duration>,
    /// The server's `INFO` values, read when this connection was opened.
    pub(super) sample: Sample,
}

/// The reason why the maxmemory of a server could not be changed.
#[derive(Debug, thiserror::Error)]
pub(super) enum WriteError {
    #[error("it requires {}", .0.requirement("the server"))]
    Refused(Refusal),
    #[error("it has restarted, or its maxmemory or eviction policy has changed, since it was measured")]
    Changed,
    #[error("its data has grown to {}", size::format_mb_rounded_up(*.0))]
    Outgrown(u64),
    #[error("it accepted the value, but reports another")]
    NotKept,
    #[error("it can't write its configuration file")]
    ReadOnlyFile,
}

impl WriteError {
    /// Returns true if the server may have applied the new value despite the error, for example if the reply was lost.
    pub(super) fn may_have_written(&self) -> bool {
        matches!(self, Self::Refused(_) | Self::NotKept) && !self.is_refusal_of_config()
    }

    /// Returns true if the server only refused the `CONFIG` command, so that its measurement is still valid.
    pub(super) fn is_refusal_of_config(&self) -> bool {
        matches!(self, Self::Refused(Refusal::NotPermitted(_) | Refusal::UnknownCommand(_) | Refusal::Refused(_)))
    }
}

impl WriteCommand {
    fn name(self) -> &'static str {
        match self {
            Self::SetMaxmemory(_) => "CONFIG SET",
            Self::GetMaxmemory => "CONFIG GET",
            Self::CommandStatistics => "INFO commandstats",
            Self::Rewrite => "CONFIG REWRITE",
        }
    }

    fn to_wire(self) -> String {
        let mut arguments: Vec<String> = self.name().split(' ').map(str::to_owned).collect();
        match self {
            Self::SetMaxmemory(bytes) => arguments.extend([MAXMEMORY.to_owned(), bytes.to_string()]),
            Self::GetMaxmemory => arguments.push(MAXMEMORY.to_owned()),
            Self::CommandStatistics | Self::Rewrite => {}
        }
        let bulks: String = arguments.iter().map(|argument| format!("${}\r\n{argument}\r\n", argument.len())).collect();
        format!("*{}\r\n{bulks}", arguments.len())
    }
}

impl Rewrites {
    /// Parses the lines of `INFO commandstats`, such as `cmdstat_config|rewrite:calls=2,usec=9,failed_calls=1`.
    pub(super) fn read(commandstats: &str) -> Self {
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

impl Writer {
    /// Connects to the server. Fails if it has restarted, or changed its maxmemory or eviction policy, since it was
    /// measured.
    pub(super) async fn open(survey: &Survey, server: &Server) -> Result<Self, WriteError> {
        let open = survey.open(&server.contact).await.map_err(WriteError::Refused)?;
        match (Sample::read(&open.answers), &server.sample) {
            (Some(sample), Ok(before))
                if sample.run == before.run
                    && sample.maxmemory == before.maxmemory
                    && sample.policy == before.policy =>
            {
                Ok(Self { open, timeout: survey.asker.access.timeout, sample })
            }
            _ => Err(WriteError::Changed),
        }
    }

    /// Sets maxmemory if the server's data still fits with the required headroom.
    pub(super) async fn bound(&mut self, maxmemory: u64, headroom: Room) -> Result<(), WriteError> {
        let needed = match headroom {
            Room::ToGrow => self.sample.lowest_maxmemory(),
            Room::ForData => self.sample.data,
        };
        if needed > maxmemory {
            return Err(WriteError::Outgrown(self.sample.data));
        }
        self.set(maxmemory).await
    }

    /// Removes the server's maxmemory by setting it to 0.
    pub(super) async fn unbound(&mut self) -> Result<(), WriteError> {
        self.set(0).await
    }

    pub(super) async fn find_rewrites(&mut self) -> Result<Rewrites, WriteError> {
        let reply = self.send(WriteCommand::CommandStatistics).await?;
        Ok(Rewrites::read(reply.text().unwrap_or_default()))
    }

    /// Sends `CONFIG REWRITE`, which saves all runtime settings to the server's configuration file.
    pub(super) async fn rewrite(&mut self) -> Result<(), WriteError> {
        self.send(WriteCommand::Rewrite).await.map(drop)
    }

    async fn set(&mut self, bytes: u64) -> Result<(), WriteError> {
        self.send(WriteCommand::SetMaxmemory(bytes)).await?;
        let reply = self.send(WriteCommand::GetMaxmemory).await?;
        if reply.get(MAXMEMORY).and_then(Reply::text).and_then(size::parse_redis_size) != Some(bytes) {
            return Err(WriteError::NotKept);
        }
        self.sample.maxmemory = bytes;
        Ok(())
    }

    async fn send(&mut self, command: WriteCommand) -> Result<Reply, WriteError> {
        let stream = &mut self.open.stream;
        let exchange = async {
            stream.write_all(command.to_wire().as_bytes()).await?;
            stream.flush().await?;
            read_reply(stream).await
        };
        match within(self.timeout, exchange).await.map_err(WriteError::Refused)? {
            Reply::Error(error) if is_read_only_file(&error) => Err(WriteError::ReadOnlyFile),
            Reply::Error(error) => Err(WriteError::Refused(Refusal::of_error(&error, command.name(), true))),
            reply => Ok(reply),
        }
    }
}

/// Returns true if `CONFIG REWRITE` failed because the file is a mounted ConfigMap, or belongs to another user.
fn is_read_only_file(error_reply: &str) -> bool {
    let Some(cause) = error_reply.strip_prefix("ERR Rewriting config file") else { return false };
    ["Read-only file system", "Permission denied", "busy"].iter().any(|phrase| cause.contains(phrase))
}
