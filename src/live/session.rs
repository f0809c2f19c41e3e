//! A connection to a server that sends commands and reads replies.

use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt as _, BufReader};

use super::access::RedisLogin;
use super::command::ReadOnlyCommand;
use super::refusal::QueryError;
use super::reply::{Reply, read_reply};

/// A byte stream to a server: TCP or a port-forward, with or without TLS.
pub(crate) trait ServerStream: AsyncRead + AsyncWrite + Unpin + Send {}
impl<S: AsyncRead + AsyncWrite + Unpin + Send> ServerStream for S {}

pub(super) struct RedisSession<'a> {
    stream: BufReader<Box<dyn ServerStream>>,
    login: &'a RedisLogin,
    pub(super) has_logged_in: bool,
}

impl<'a> RedisSession<'a> {
    /// Starts a session, and logs in if `login` has a user. Otherwise the password is sent only after a `NOAUTH` reply.
    pub(super) async fn start_and_log_in_if_user_given(
        stream: Box<dyn ServerStream>,
        login: &'a RedisLogin,
    ) -> Result<Self, QueryError> {
        let mut session = Self { stream: BufReader::new(stream), login, has_logged_in: false };
        if login.user.is_some() {
            session.authenticate().await?;
        }
        Ok(session)
    }

    /// Sends a command and returns the reply. After `NOAUTH` it logs in and retries; any other error reply becomes an
    /// `Err`.
    pub(super) async fn run_command_and_log_in_if_required(
        &mut self,
        command: ReadOnlyCommand<'_>,
    ) -> Result<Reply, QueryError> {
        let mut reply = self.send_and_read_raw_reply(command).await?;
        if self.login.password.is_some() && matches!(&reply, Reply::Error(error) if error.starts_with("NOAUTH")) {
            self.authenticate().await?;
            reply = self.send_and_read_raw_reply(command).await?;
        }
        self.convert_error_reply_to_err(reply, command)
    }

    /// Converts an error reply into a `QueryError`, and returns any other reply unchanged.
    pub(super) fn convert_error_reply_to_err(
        &self,
        reply: Reply,
        command: ReadOnlyCommand<'_>,
    ) -> Result<Reply, QueryError> {
        match reply {
            Reply::Error(error) => {
                Err(QueryError::from_error_reply(&error, command.name(), self.login.password.is_some()))
            }
            reply => Ok(reply),
        }
    }

    /// Sends a command and returns the reply unchanged, even if it is an error reply.
    pub(super) async fn send_and_read_raw_reply(&mut self, command: ReadOnlyCommand<'_>) -> Result<Reply, QueryError> {
        // Write errors are ignored: a server that has closed the connection may have sent an error reply first.
        if self.stream.write_all(&command.to_resp_bytes()).await.is_ok() {
            let _ = self.stream.flush().await;
        }
        read_reply(&mut self.stream).await
    }

    /// Returns the underlying stream, which stays logged in.
    pub(super) fn into_stream(self) -> BufReader<Box<dyn ServerStream>> {
        self.stream
    }

    async fn authenticate(&mut self) -> Result<(), QueryError> {
        self.has_logged_in = true;
        let login = self.login;
        let password = login.password.as_ref().ok_or(QueryError::NoPassword)?;
        let command = ReadOnlyCommand::Auth { user: login.user.as_deref(), password };
        let reply = self.send_and_read_raw_reply(command).await?;
        self.convert_error_reply_to_err(reply, command).map(drop)
    }
}
