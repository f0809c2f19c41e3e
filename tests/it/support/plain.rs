//! Plain HTTP, for probes and metrics.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};

use super::control_plane::PATIENCE;

/// GET in plain HTTP: the status and the body.
pub(crate) fn get(address: SocketAddr, path: &str) -> Result<(u16, String), String> {
    let stream = TcpStream::connect(address).map_err(|error| error.to_string())?;
    stream.set_read_timeout(Some(PATIENCE)).map_err(|error| error.to_string())?;
    ask(stream, &address.to_string(), path)
}

/// Likewise over any connection, which then ends. By HTTP/1.0 no answer comes in chunks.
fn ask(mut stream: impl Read + Write, host: &str, path: &str) -> Result<(u16, String), String> {
    let wrong = |error: std::io::Error| error.to_string();
    write!(stream, "GET {path} HTTP/1.0\r\nhost: {host}\r\n\r\n").map_err(wrong)?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer).map_err(wrong)?;
    let (head, body) = answer.split_once("\r\n\r\n").ok_or("no head")?;
    let status = head.split(' ').nth(1).and_then(|code| code.parse().ok()).ok_or("no status")?;
    Ok((status, body.to_owned()))
}
