//! Reads files and standard input up to a size limit, because a device or pipe may never end.

use std::fs::File;
use std::io::{self, Read, Seek as _, SeekFrom};
use std::ops::Range;
use std::os::fd::AsFd as _;
use std::path::Path;
use std::sync::OnceLock;

use crate::kubernetes::Quantity;

const DEFAULT_MAX_SIZE: u64 = 512 << 20;
/// The number of bytes at the start of a file that suffice to recognise its type.
const HEAD_SIZE: u64 = 64 << 10;
/// A stream is read in blocks of this size. One growing buffer would take up to three times the limit.
const BLOCK_SIZE: usize = 1 << 20;

/// The value of `--max-file-size`, which applies to every file that the process reads.
static MAX_SIZE: OnceLock<u64> = OnceLock::new();

/// Sets the maximum size in bytes of a file or stream that is read. Only the first call has an effect.
pub(crate) fn set_max_file_size(bytes: u64) {
    let _ = MAX_SIZE.set(bytes);
}

pub(super) fn max_file_size() -> u64 {
    MAX_SIZE.get().copied().unwrap_or(DEFAULT_MAX_SIZE)
}

/// Reads a whole file.
///
/// # Errors
/// Fails if the file can't be read, or is larger than `--max-file-size`.
pub(crate) fn read_file_unless_too_large(path: &Path) -> io::Result<Vec<u8>> {
    let file = File::open(path)?;
    let metadata = file.metadata()?;
    if !metadata.is_file() || metadata.len() == 0 {
        return read_stream_unless_too_large(file, max_file_size());
    }
    if metadata.len() > max_file_size() {
        return Err(make_too_large_error(max_file_size()));
    }
    // Reserve the known size up front, so that each of the possibly many files needs only one read.
    let mut bytes = Vec::new();
    bytes.try_reserve_exact(usize::try_from(metadata.len()).unwrap_or(usize::MAX))?;
    file.take(metadata.len()).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Reads all of standard input.
///
/// # Errors
/// Fails if the input can't be read, or is larger than `--max-file-size`.
pub(crate) fn read_stdin_unless_too_large() -> io::Result<Vec<u8>> {
    if count_bytes_of_redirected_file().is_ok_and(|bytes| bytes > max_file_size()) {
        return Err(make_too_large_error(max_file_size()));
    }
    read_stream_unless_too_large(io::stdin().lock(), max_file_size())
}

/// Returns the bytes that are left in the file behind standard input, as in `check - < all.yaml`. Fails for a pipe.
fn count_bytes_of_redirected_file() -> io::Result<u64> {
    let mut file = File::from(io::stdin().as_fd().try_clone_to_owned()?);
    Ok(file.metadata()?.len().saturating_sub(file.stream_position()?))
}

/// Returns the first 64 KiB of a regular file; `None` if the read fails, and for a pipe or device, which can't be read
/// twice.
pub(crate) fn read_start_of_file(path: &Path) -> Option<Vec<u8>> {
    let mut bytes = Vec::new();
    path.is_file().then(|| File::open(path))?.ok()?.take(HEAD_SIZE).read_to_end(&mut bytes).ok()?;
    Some(bytes)
}

/// Reads a range of bytes from a regular file.
pub(super) fn read_byte_range(path: &Path, range: Range<usize>) -> io::Result<Vec<u8>> {
    let (mut file, mut bytes) = (File::open(path)?, vec![0; range.len()]);
    file.seek(SeekFrom::Start(range.start as u64))?;
    file.read_exact(&mut bytes)?;
    Ok(bytes)
}

fn make_too_large_error(max_bytes: u64) -> io::Error {
    let message = format!("is larger than {}; split it, or raise --max-file-size", Quantity::of_bytes(max_bytes));
    io::Error::new(io::ErrorKind::FileTooLarge, message)
}

fn read_stream_unless_too_large(stream: impl Read, max_bytes: u64) -> io::Result<Vec<u8>> {
    let mut stream = stream.take(max_bytes.saturating_add(1));
    let mut blocks = Vec::new();
    loop {
        let mut block = Vec::new();
        block.try_reserve_exact(BLOCK_SIZE)?;
        let length = stream.by_ref().take(BLOCK_SIZE as u64).read_to_end(&mut block)?;
        blocks.push(block);
        if length < BLOCK_SIZE {
            break;
        }
    }
    if stream.limit() == 0 {
        return Err(make_too_large_error(max_bytes));
    }
    let mut bytes = Vec::new();
    bytes.try_reserve_exact(blocks.iter().map(Vec::len).sum())?;
    for block in blocks {
        bytes.extend(block);
    }
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejects_an_endless_stream() {
        let error = read_stream_unless_too_large(io::repeat(0), 1 << 20).unwrap_err();
        assert_eq!(error.to_string(), "is larger than 1Mi; split it, or raise --max-file-size");
        assert_eq!(read_stream_unless_too_large(&b"port 1"[..], 6).unwrap(), b"port 1");
        assert_eq!(read_file_unless_too_large(Path::new("/dev/null")).unwrap(), b"");
    }

    #[test]
    fn joins_the_blocks_of_a_stream_in_order() {
        for length in [BLOCK_SIZE - 1, BLOCK_SIZE, 2 * BLOCK_SIZE + 1] {
            let bytes: Vec<u8> = (0..251).cycle().take(length).collect();
            let is_same = read_stream_unless_too_large(bytes.as_slice(), length as u64).unwrap() == bytes;
            assert!(is_same, "{length}");
            assert!(read_stream_unless_too_large(bytes.as_slice(), length as u64 - 1).is_err(), "{length}");
        }
    }
}
