//! Connections that any Pod can open, and leave hanging.

use std::any::Any;

use rustls::version::TLS13;
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpStream;

use super::client::Client;

/// What a client of HTTP/2 says first, with settings that let one byte of each answer through (RFC 9113, 3.4 and 6.5).
const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\x06\x04\0\0\0\0\0\0\x04\0\0\0\x01";
/// `POST https://x/validate` in HPACK.
const POST: &[u8; 16] = b"\x83\x87\x04\x09/validate\x01\x01x";
const END_STREAM: u8 = 1;
const END_HEADERS: u8 = 4;

/// Many connections that each send the same, and then nothing.
pub(crate) struct Stall {
    pub(crate) name: &'static str,
    count: usize,
    /// Nothing for TCP without TLS.
    protocol: Option<&'static str>,
    sent: Vec<u8>,
}

/// Each that is known.
pub(crate) fn stalls() -> Vec<Stall> {
    allow_many_files();
    let head = "POST /validate HTTP/1.1\r\nhost: x\r\n";
    let body = format!("{head}content-length: 65000\r\n\r\n{}", " ".repeat(60_000));
    let header = format!("{head}x: {}", "a".repeat(400_000));
    vec![
        Stall { name: "5,000 idle TCP connections", count: 5000, protocol: None, sent: Vec::new() },
        Stall { name: "1,100 idle HTTP/2 connections", count: 1100, protocol: Some("h2"), sent: PREFACE.to_vec() },
        Stall { name: "300 slow bodies", count: 300, protocol: Some("http/1.1"), sent: body.into() },
        Stall { name: "400 headers without end", count: 400, protocol: Some("http/1.1"), sent: header.into() },
        Stall {
            name: "25,000 requests without a body",
            count: 100,
            protocol: Some("h2"),
            sent: open_streams(END_HEADERS),
        },
        Stall {
            name: "10,000 unread answers",
            count: 40,
            protocol: Some("h2"),
            sent: open_streams(END_HEADERS | END_STREAM),
        },
    ]
}

/// As many requests as one connection may have.
fn open_streams(flags: u8) -> Vec<u8> {
    let mut sent = PREFACE.to_vec();
    for stream in (1..500_u32).step_by(2) {
        sent.extend([0, 0, 16, 1, flags]);
        sent.extend(stream.to_be_bytes());
        sent.extend(POST);
    }
    sent
}

/// Many systems allow a process 1,024 files until it asks for more. Processes that it starts later inherit the limit.
fn allow_many_files() {
    let script = format!("prlimit --pid {} --nofile=$(ulimit -Hn):", std::process::id());
    let _ = std::process::Command::new("sh").args(["-c", &script]).status();
}

impl Stall {
    /// Opens the connections; they hang until they are dropped, or the server ends them.
    pub(crate) async fn open(&self, client: &Client) -> Vec<Box<dyn Any + Send>> {
        let mut open: Vec<Box<dyn Any + Send>> = Vec::new();
        for _ in 0..self.count {
            let Some(protocol) = self.protocol else {
                open.push(Box::new(TcpStream::connect(client.address).await.unwrap()));
                continue;
            };
            let mut stream = client.connect(protocol, &TLS13).await;
            let _ = stream.write_all(&self.sent).await.and(stream.flush().await);
            open.push(Box::new(stream));
        }
        open
    }
}
