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
    #[error("it has restarted, or its maxmemory has changed, since it was measured")]
    Changed,
    #[error("its data has grown to {}", size::about(*.0))]
    Outgrown(u64),
    #[error("it accepted the value, but reports another")]
    NotKept,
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
        }
    }

    fn to_wire(self) -> String {
        let mut words: Vec<String> = self.name().split(' ').chain([MAXMEMORY]).map(str::to_owned).collect();
        if let Self::SetMaxmemory(bytes) = self {
            words.push(bytes.to_string());
        }
        let bulks: String = words.iter().map(|word| format!("${}\r\n{word}\r\n", word.len())).collect();
        format!("*{}\r\n{bulks}", words.len())
    }
}

impl Writer {
    /// Connects, and makes sure that it is the same process with the same maxmemory.
    pub(super) async fn open(survey: &Survey, server: &Server) -> Result<Self, WriteError> {
        let open = survey.open(&server.contact).await.map_err(WriteError::Refused)?;
        match (Sample::read(&open.answers), &server.sample) {
            (Some(sample), Ok(before)) if sample.run == before.run && sample.maxmemory == before.maxmemory => {
                Ok(Self { open, timeout: survey.asker.access.timeout, sample })
            }
            _ => Err(WriteError::Changed),
        }
    }

    /// Sets maxmemory if the data still fits with room to grow, and returns the server's numbers.
    pub(super) async fn bound(self, bytes: u64) -> Result<Sample, WriteError> {
        if self.sample.lowest_maxmemory() > bytes {
            return Err(WriteError::Outgrown(self.sample.data));
        }
        self.set(bytes).await
    }

    /// Takes maxmemory away, and returns the server's numbers.
    pub(super) async fn unbound(self) -> Result<Sample, WriteError> {
        self.set(0).await
    }

    async fn set(mut self, bytes: u64) -> Result<Sample, WriteError> {
        self.send(WriteCommand::SetMaxmemory(bytes)).await.map_err(WriteError::Refused)?;
        let reply = self.send(WriteCommand::GetMaxmemory).await.map_err(WriteError::Refused)?;
        let read = reply.get(MAXMEMORY).and_then(Reply::text).and_then(size::of_directive);
        if read == Some(bytes) { Ok(Sample { maxmemory: bytes, ..self.sample }) } else { Err(WriteError::NotKept) }
    }

    async fn send(&mut self, command: WriteCommand) -> Result<Reply, Refusal> {
        let stream = &mut self.open.stream;
        let exchange = async {
            stream.write_all(command.to_wire().as_bytes()).await?;
            stream.flush().await?;
            read_reply(stream).await
        };
        match within(self.timeout, exchange).await? {
            Reply::Error(error) => Err(Refusal::of_error(&error, command.name(), true)),
            reply => Ok(reply),
        }
    }
}
