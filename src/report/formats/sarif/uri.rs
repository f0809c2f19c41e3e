//! Files as URIs.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

/// All but what a path may hold as it is (RFC 3986). A colon is not among that: in a relative reference it would end a scheme.
const PATH: &AsciiSet = &NON_ALPHANUMERIC.remove(b'/').remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// The URI of a file, relative where the file was named so.
pub(super) fn of_file(file: &str) -> String {
    let path = utf8_percent_encode(file, PATH);
    // Two slashes at the start of a reference name a host.
    if file.starts_with('/') { format!("file://{path}") } else { path.to_string() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_paths_and_nothing_else() {
        for (file, uri) in [
            ("deploy/redis.yaml", "deploy/redis.yaml"),
            ("redis 1.yaml", "redis%201.yaml"),
            ("/srv/redis.yaml", "file:///srv/redis.yaml"),
            ("javascript:a?b#c", "javascript%3Aa%3Fb%23c"),
            ("<stdin>", "%3Cstdin%3E"),
        ] {
            assert_eq!(of_file(file), uri);
        }
    }
}
