//! Converts file paths to URIs.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

/// The characters that are percent-encoded in a URI path (RFC 3986). They include the colon, which in a relative
/// reference would be read as the end of a scheme.
const ESCAPED_PATH_CHARACTERS: &AsciiSet =
    &NON_ALPHANUMERIC.remove(b'/').remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// Returns the URI of a file. A relative path gives a relative URI.
pub(super) fn file_path_to_uri(file: &str) -> String {
    let path = utf8_percent_encode(file, ESCAPED_PATH_CHARACTERS);
    // An absolute path gets the `file://` scheme, because a bare reference that starts with `//` would name a host.
    if file.starts_with('/') { format!("file://{path}") } else { path.to_string() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percent_encodes_special_characters_in_paths() {
        for (file, uri) in [
            ("deploy/redis.yaml", "deploy/redis.yaml"),
            ("redis 1.yaml", "redis%201.yaml"),
            ("/srv/redis.yaml", "file:///srv/redis.yaml"),
            ("javascript:a?b#c", "javascript%3Aa%3Fb%23c"),
            ("<stdin>", "%3Cstdin%3E"),
        ] {
            assert_eq!(file_path_to_uri(file), uri);
        }
    }
}
