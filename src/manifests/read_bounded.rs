//! Reading all that a file or standard input holds: devices may have no end.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

/// The most bytes that are read of a pipe or device, of which nobody knows how much comes.
const MAX_STREAM: u64 = 256 << 20;

/// All bytes of a file.
///
/// # Errors
/// When it can't be read, or is a device that goes on and on.
pub(crate) fn read_file(path: &Path) -> io::Result<Vec<u8>> {
    let file = File::open(path)?;
    let metadata = file.metadata()?;
    if !metadata.is_file() || metadata.len() == 0 {
        return read_stream(file, MAX_STREAM);
    }
    // With its size known a file takes one read, and there may be very many.
    let mut bytes = Vec::new();
    bytes.try_reserve_exact(usize::try_from(metadata.len()).unwrap_or(usize::MAX))?;
    file.take(metadata.len()).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// All bytes of standard input.
///
/// # Errors
/// As those of [`read_file`].
pub(crate) fn read_stdin() -> io::Result<Vec<u8>> {
    read_stream(io::stdin().lock(), MAX_STREAM)
}

fn read_stream(stream: impl Read, most: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    let read = stream.take(most + 1).read_to_end(&mut bytes)?;
    if read as u64 > most {
        return Err(io::Error::other(format!("goes on after {} MiB: write it to a file first", most >> 20)));
    }
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stream_without_end_is_given_up() {
        let error = read_stream(io::repeat(0), 1 << 20).unwrap_err();
        assert_eq!(error.to_string(), "goes on after 1 MiB: write it to a file first");
        assert_eq!(read_stream(&b"port 1"[..], 6).unwrap(), b"port 1");
        assert_eq!(read_file(Path::new("/dev/null")).unwrap(), b"");
    }
}
