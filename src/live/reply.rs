//! Reads a server's replies (RESP2) with limits on size and depth, since the server is not trusted.
//!
//! Plimsoll has its own reader because the available libraries limit neither the depth nor the size of a reply.

use tokio::io::{AsyncBufRead, AsyncBufReadExt as _, AsyncReadExt as _};

use super::refusal::QueryError;

/// The maximum size of one reply. `INFO` of a busy server has 10,000 bytes, and `CLUSTER SHARDS` has 300 for each node.
const MAX_REPLY_BYTES: usize = 1 << 20;
/// The maximum nesting depth of a reply. `CLUSTER SHARDS` nests four lists.
const MAX_DEPTH: usize = 6;

/// One RESP2 reply of a server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Reply {
    Text(String),
    Error(String),
    List(Vec<Reply>),
    Null,
}

impl Reply {
    pub(crate) fn as_text(&self) -> Option<&str> {
        if let Self::Text(text) = self { Some(text) } else { None }
    }

    pub(crate) fn as_list_or_empty(&self) -> &[Self] {
        if let Self::List(list) = self { list } else { &[] }
    }

    /// Returns the value that follows `name` in a flat list of alternating names and values.
    pub(crate) fn find_value_by_name(&self, name: &str) -> Option<&Self> {
        let pairs = self.as_list_or_empty().chunks_exact(2);
        pairs.filter_map(|pair| pair.split_first()).find(|(key, _)| key.as_text() == Some(name))?.1.first()
    }
}

/// Reads one RESP2 reply from `stream`.
pub(crate) async fn read_reply(stream: &mut (impl AsyncBufRead + Unpin + Send)) -> Result<Reply, QueryError> {
    ReplyReader { stream, remaining_bytes: MAX_REPLY_BYTES }.read_reply_at_depth(0).await
}

struct ReplyReader<'a, S> {
    stream: &'a mut S,
    /// The number of bytes that the rest of the reply may have.
    remaining_bytes: usize,
}

impl<S: AsyncBufRead + Unpin + Send> ReplyReader<'_, S> {
    async fn read_reply_at_depth(&mut self, depth: usize) -> Result<Reply, QueryError> {
        let line = self.read_line().await?;
        let (kind, rest) = line.split_at_checked(1).ok_or(QueryError::NotRedis("an empty line"))?;
        match kind {
            "+" | ":" => Ok(Reply::Text(rest.to_owned())),
            "-" => Ok(Reply::Error(rest.to_owned())),
            "$" | "*" if rest == "-1" => Ok(Reply::Null),
            "$" => self.read_bulk_string(parse_length(rest)?).await.map(Reply::Text),
            "*" if depth >= MAX_DEPTH => Err(QueryError::NotRedis("nested too deeply")),
            "*" => {
                let mut list = Vec::new(); // Don't preallocate: the declared length is not trusted.
                for _ in 0..parse_length(rest)? {
                    list.push(Box::pin(self.read_reply_at_depth(depth + 1)).await?);
                }
                Ok(Reply::List(list))
            }
            _ => Err(QueryError::NotRedis("in another protocol")),
        }
    }

    async fn read_line(&mut self) -> Result<String, QueryError> {
        let mut line = Vec::new();
        let limit = u64::try_from(self.remaining_bytes).unwrap_or(u64::MAX);
        let read = (&mut *self.stream).take(limit).read_until(b'\n', &mut line).await?;
        self.remaining_bytes -= read;
        match line.strip_suffix(b"\r\n") {
            Some(line) => Ok(String::from_utf8_lossy(line).into_owned()),
            None if self.remaining_bytes == 0 => Err(QueryError::NotRedis("too long")),
            None if read == 0 => Err(QueryError::Closed),
            None => Err(QueryError::NotRedis("in another protocol")),
        }
    }

    async fn read_bulk_string(&mut self, length: usize) -> Result<String, QueryError> {
        self.remaining_bytes =
            self.remaining_bytes.checked_sub(length.saturating_add(2)).ok_or(QueryError::NotRedis("too long"))?;
        let mut bytes = vec![0; length + 2];
        self.stream.read_exact(&mut bytes).await?;
        bytes.truncate(length);
        Ok(String::from_utf8_lossy(&bytes).into_owned())
    }
}

fn parse_length(text: &str) -> Result<usize, QueryError> {
    text.parse().map_err(|_| QueryError::NotRedis("in another protocol"))
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn read(bytes: &[u8]) -> Result<Reply, QueryError> {
        read_reply(&mut &*bytes).await
    }

    #[tokio::test]
    async fn parses_each_reply_type() {
        let text = |text: &str| Reply::Text(text.to_owned());
        assert_eq!(read(b"+OK\r\n").await, Ok(text("OK")));
        assert_eq!(read(b"-ERR no\r\n").await, Ok(Reply::Error("ERR no".to_owned())));
        assert_eq!(read(b"$4\r\na\r\nb\r\n").await, Ok(text("a\r\nb")));
        let list = read(b"*4\r\n$1\r\na\r\n:7\r\n$1\r\nb\r\n*-1\r\n").await.unwrap();
        assert_eq!(
            (list.find_value_by_name("a"), list.find_value_by_name("b"), list.find_value_by_name("7")),
            (Some(&text("7")), Some(&Reply::Null), None)
        );
    }

    #[tokio::test]
    async fn rejects_oversized_and_malformed_replies() {
        let deep = b"*1\r\n".repeat(100_000);
        assert_eq!(read(&deep).await, Err(QueryError::NotRedis("nested too deeply")));
        for long in [b"$99999999999\r\n".to_vec(), vec![b'+'; MAX_REPLY_BYTES + 1], b"*1\r\n$1048576\r\n".to_vec()] {
            assert_eq!(read(&long).await, Err(QueryError::NotRedis("too long")));
        }
        let many = [b"*999999999\r\n".to_vec(), b":1\r\n".repeat(MAX_REPLY_BYTES)].concat();
        assert_eq!(read(&many).await, Err(QueryError::NotRedis("too long")));
        for odd in ["", "*2\r\n:1\r\n"] {
            assert_eq!(read(odd.as_bytes()).await, Err(QueryError::Closed), "{odd}");
        }
        for odd in ["HTTP/1.1 400 Bad Request\r\n", "\r\n", "$x\r\n", "$-7\r\n", "+no end\n"] {
            assert!(matches!(read(odd.as_bytes()).await, Err(QueryError::NotRedis(_))), "{odd}");
        }
    }
}
