//! The places through which an added directive can reach a server.

use serde_json::Value;

use crate::kubernetes::Pointer;
use crate::needs::Needs;

/// The place to write a directive so that it takes effect and overrides the server's other settings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Delivery {
    /// The directive's name and value are appended to `args`.
    Args,
    /// The directive goes into this environment variable, such as `REDIS_EXTRA_FLAGS`, which the image's entrypoint
    /// appends to the command line.
    Env(String),
    /// The option is appended to each command that starts the server in a shell script within `command` or `args`.
    Script,
    /// The mounted configuration folder is replaced with an overlay, in which the file that is read last ends with
    /// Plimsoll's directive.
    Overlay(Overlay),
    /// Plimsoll has no place to write the directive. The text tells the user why, and where to add it by hand.
    Display(String),
    /// The place to write a directive is unknown, because the container's startup can't be analysed without this
    /// missing input.
    Unknown(Needs),
}

/// The inputs from which the `patch` module builds an overlay.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Overlay {
    /// The name of the user's volume that the overlay replaces.
    pub(crate) volume: String,
    /// The `volumes` entry that the overlay replaces, as the user wrote it.
    pub(crate) source: Value,
    /// The JSON pointer to the server container's `volumeMounts` entry for the configuration folder.
    pub(crate) mount: Pointer,
    /// The `mountPath` at which the server's container mounts the configuration folder.
    pub(crate) mount_path: String,
    /// The name of the ConfigMap that the user's volume mounts.
    pub(crate) config_map: String,
    /// The ConfigMap key of the configuration file that the server reads last.
    pub(crate) key: String,
}
