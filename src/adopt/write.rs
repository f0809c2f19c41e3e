//! The only commands that change a running server. They are private to `adopt`, which `audit` and `live` may not import.

use std::time::Duration;

use tokio::io::AsyncWriteExt as _;

use super::server::{Sample, Server};
use crate::live::{OpenServer, Refusal, Reply, Survey, read_reply, within};
use crate::rules::maxmemory::size::{self, MAXMEMORY};

/// A command of a [`Writer`]. None takes a name, so no other directive can be set.
#[derive(Debug, Clone, Copy)]
enum WriteCommand {
    /// In bytes; 0 for none.
    SetMaxmemory(u64),
    GetMaxmemory,
    CommandStatistics,
    Rewrite,
}

/// The room that a maxmemory has to leave.
#[derive(Debug, Clone, Copy)]
pub(super) enum Room {
    ToGrow,
    /// Enough for a server that had this maxmemory before.
    ForData,
}

/// The signs that a server has rewritten its configuration file since its start.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Rewrites {
    /// The successful calls of `CONFIG REWRITE`. Servers before 7.0 don't count them.
    pub(super) count: u64,
    /// True if such an older server was given another role. Sentinel sends `CONFIG REWRITE` with that.
    pub(super) is_likely: bool,
}

/// A connection to the server that a plan has measured.
pub(super) struct Writer {
    open: OpenServer,
    timeout: Option<Duration>,
    /// The server's numbers, a moment ago and over this connection.
    pub(super) sample: Sample,
}

/// Why the maxmemory of a server was not changed.
#[derive(Debug, thiserror::Error)]
pub(super) enum WriteError {
    #[error("it requires {}", .0.requirement("the server"))]
    Refused(Refusal),
    #[error("it has restarted, or its maxmemory or eviction policy has changed, since it was measured")]
    Changed,
    #[error("its data has grown to {}", size::about(*.0))]
    Outgrown(u64),
    #[error("it accepted the value, but reports another")]
    NotKept,
    #[error("it can't write its configuration file")]
    ReadOnlyFile,
}

impl WriteError {
    /// Returns true if the server may have the new value all the same, as after a lost reply.
    pub(super) fn may_have_written(&self) -> bool {
        matches!(self, Self::Refused(_) | Self::NotKept) && !self.is_refusal_of_config()
    }

    /// Returns true if the server is as it was measured, and only does not take the command.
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
        let mut words: Vec<String> = self.name().split(' ').map(str::to_owned).collect();
        match self {
            Self::SetMaxmemory(bytes) => words.extend([MAXMEMORY.to_owned(), bytes.to_string()]),
            Self::GetMaxmemory => words.push(MAXMEMORY.to_owned()),
            Self::CommandStatistics | Self::Rewrite => {}
        }
        let bulks: String = words.iter().map(|word| format!("${}\r\n{word}\r\n", word.len())).collect();
        format!("*{}\r\n{bulks}", words.len())
    }
}

impl Rewrites {
    /// Reads lines such as `cmdstat_config|rewrite:calls=2,usec=9,failed_calls=1`.
    pub(super) fn read(statistics: &str) -> Self {
        let successes = |command: &str| {
            let prefix = format!("cmdstat_{command}:");
            let fields = statistics.lines().find_map(|line| line.strip_prefix(&prefix)).unwrap_or_default();
            let number = |name: &str| fields.split(',').find_map(|field| field.strip_prefix(name)?.parse::<u64>().ok());
            number("calls=").unwrap_or(0).saturating_sub(number("failed_calls=").unwrap_or(0))
        };
        let has_new_role = successes("slaveof") > 0 || successes("replicaof") > 0;
        Self { count: successes("config|rewrite"), is_likely: has_new_role && !statistics.contains("cmdstat_config|") }
    }
}

impl Writer {
    /// Connects, and makes sure that it is the same process with the same maxmemory and policy.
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

    /// Sets maxmemory if the data still fits.
    pub(super) async fn bound(&mut self, bytes: u64, room: Room) -> Result<(), WriteError> {
        let needed = match room {
            Room::ToGrow => self.sample.lowest_maxmemory(),
            Room::ForData => self.sample.data,
        };
        if needed > bytes {
            return Err(WriteError::Outgrown(self.sample.data));
        }
        self.set(bytes).await
    }

    /// Takes maxmemory away.
    pub(super) async fn unbound(&mut self) -> Result<(), WriteError> {
        self.set(0).await
    }

    pub(super) async fn find_rewrites(&mut self) -> Result<Rewrites, WriteError> {
        let reply = self.send(WriteCommand::CommandStatistics).await?;
        Ok(Rewrites::read(reply.text().unwrap_or_default()))
    }

    /// Makes the server store all its running settings in its configuration file.
    pub(super) async fn rewrite(&mut self) -> Result<(), WriteError> {
        self.send(WriteCommand::Rewrite).await.map(drop)
    }

    async fn set(&mut self, bytes: u64) -> Result<(), WriteError> {
        self.send(WriteCommand::SetMaxmemory(bytes)).await?;
        let reply = self.send(WriteCommand::GetMaxmemory).await?;
        if reply.get(MAXMEMORY).and_then(Reply::text).and_then(size::of_directive) != Some(bytes) {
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

/// Returns true for the errors of `CONFIG REWRITE` on a mounted ConfigMap, or on a file of another user.
fn is_read_only_file(error: &str) -> bool {
    let Some(cause) = error.strip_prefix("ERR Rewriting config file") else { return false };
    ["Read-only file system", "Permission denied", "busy"].iter().any(|words| cause.contains(words))
}
