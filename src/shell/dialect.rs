//! The shell that runs a script.

/// The shell that runs a script. `sh` may be dash, busybox or bash, depending on the image, so any behaviour in which
/// they differ is treated as unknown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Dialect {
    /// `sh`, `dash` or `ash`. Only the behaviour that all of them share is treated as known.
    Posix,
    /// The script is known to run in bash, so bash's extensions are interpreted.
    Bash,
}
