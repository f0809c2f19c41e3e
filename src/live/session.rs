//! A connection to a server that sends commands and reads replies.

use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt as _, BufReader};

use super::access::Login;
use super::command::Command;
use super::refusal::Refusal;
use super::reply::{Reply, read_reply};

/// A byte stream to a server: TCP or a port-forward, with or without TLS.
pub(crate) trait Stream: AsyncRead + AsyncWrite + Unpin + Send {}
impl<S: AsyncRead + AsyncWrite + Unpin + Send> Stream for S {}

pub(super) struct Session<'a> {
    stream: BufReader<Box<dyn Stream>>,
    login: &'a Login,
    pub(super) has_logged_in: bool,
}

impl<'a> Session<'a> {
    /// Starts a session, and logs in if `login` has a user. Otherwise the password is sent only after a `NOAUTH` reply.
    pub(super) async fn open(stream: Box<dyn Stream>, login: &'a Login) -> Result<Self, Refusal> {
        let mut session = Self { stream: BufReader::new(stream), login, has_logged_in: false };
        if login.user.is_some() {
            session.authenticate().await?;
        }
        Ok(session)
    }

    /// Sends a command and returns the reply. After `NOAUTH` it logs in and retries; any other error reply becomes an
    /// `Err`.
    pub(super) async fn ask(&mut self, command: Command<'_>) -> Result<Reply, Refusal> {
        let mut reply = self.send(command).await?;
        if self.login.password.is_some() && matches!(&reply, Reply::Error(error) if error.starts_with("NOAUTH")) {
            self.authenticate().await?;
            reply = self.send(command).await?;
        }
        self.accept(reply, command)
    }

    /// Converts an error reply into a `QueryError`, and returns any other reply unchanged.
    pub(super) fn accept(&self, reply: Reply, command: Command<'_>) -> Result<Reply, Refusal> {
        match reply {
            Reply::Error(error) => Err(Refusal::of_error(&error, command.name(), self.login.password.is_some())),
            reply => Ok(reply),
        }
    }

    /// Sends a command and returns the reply unchanged, even if it is an error reply.
    pub(super) async fn send(&mut self, command: Command<'_>) -> Result<Reply, Refusal> {
        // Write errors are ignored: a server that has closed the connection may have sent an error reply first.
        if self.stream.write_all(&command.to_bytes()).await.is_ok() {
            let _ = self.stream.flush().await;
        }
        read_reply(&mut self.stream).await
    }

    /// Returns the underlying stream, which stays logged in.
    pub(super) fn into_stream(self) -> BufReader<Box<dyn Stream>> {
        self.stream
    }

    async fn authenticate(&mut self) -> Result<(), Refusal> {
        self.has_logged_in = true;
        let login = self.login;
        let password = login.password.as_ref().ok_or(Refusal::NoPassword)?;
        let command = Command::Auth { user: login.user.as_deref(), password };
        let reply = self.send(command).await?;
        self.accept(reply, command).map(drop)
    }
}
