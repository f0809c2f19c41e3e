//! What a script finds: the files and the environment of its container, and what is known of its image.

use super::content::Content;
use crate::budget::Meter;
use crate::needs::Needs;
use crate::shell::text::{Shape, Text};

/// What is at a path.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum AtPath {
    File(Content),
    Missing,
    Folder,
    /// What it would take to see it.
    Unknown(Needs),
}

/// What a container is before its first command runs.
pub(crate) trait World {
    /// What running its scripts has taken so far.
    fn meter(&self) -> &Meter;

    /// What is at an absolute path.
    fn look(&self, path: &str) -> AtPath;

    /// The names in a folder, where all of them are known and no script can change them.
    fn list(&self, folder: &str) -> Option<Vec<String>>;

    /// Whether a mount gives what is at a path, which no command can change: a ConfigMap, a Secret, a read-only volume.
    fn is_given(&self, path: &str) -> bool;

    /// Whether a mount gives what is at a path as a link, as the kubelet does for the keys of a ConfigMap or Secret.
    fn is_link(&self, _path: &str) -> bool {
        false
    }

    /// Whether a command can change what is at a path; nothing where that depends on the image.
    fn is_writable(&self, path: &str) -> Option<bool>;

    /// Whether the file that a mount gives may be run as a program.
    fn is_executable(&self, path: &str) -> bool;

    /// Where a path really is, in words that two containers of a Pod share where they share a volume.
    fn locate(&self, path: &str) -> String;

    /// What is at a [location](World::locate).
    fn look_at_location(&self, location: &str) -> AtPath;

    /// The value of an environment variable that the container starts with.
    fn variable(&self, name: &str) -> Text;

    /// Whether a container certainly starts without a variable.
    fn lacks_variable(&self, name: &str) -> bool;

    /// Returns true if a variable that nobody declares is assumed to be unset.
    fn assumes_unset(&self, _name: &str) -> bool {
        false
    }

    /// Returns true if a symbolic link is assumed to show, in every container, what its file held when it was made.
    fn assumes_link_is_copy(&self) -> bool {
        false
    }

    /// Returns true if a search through the answer of a client is assumed to give one address.
    fn assumes_one_address(&self) -> bool {
        false
    }

    /// Returns true if the value in a line of a file that begins so is assumed to hold no line break.
    fn assumes_one_line(&self, _start: &str) -> bool {
        false
    }

    /// What is certain of a variable of this name, whoever sets it.
    fn shape_of_variable(&self, name: &str) -> Shape;

    /// What a program or function of the image is known to do; nothing for what is not known.
    fn known_command(&self, name: &str, arguments: &[Text]) -> Option<Known>;
}

/// What a command of an image is known to do.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum Known {
    /// It changes nothing, and prints nothing that matters.
    Nothing,
    /// It prints this.
    Prints(Text),
    /// It succeeds or fails.
    Answers(Option<bool>),
    /// It runs its arguments behind these many as a command.
    Runs(usize),
    /// Called by a script it runs this script with its arguments. Called by a manifest it does the other thing: there what it
    /// appends is a `FlagsVariable`, which fixes may write to.
    RunsScript(&'static str, Box<Self>),
    /// It runs this server with its arguments.
    RunsServer(&'static str),
    /// It runs this argument as a script, perhaps several times.
    Evaluates(usize),
    /// `replace_in_file FILE PATTERN WITH` of Bitnami's library: `sed -E` over the lines of the file.
    ReplacesInFile,
    /// The server or Sentinel is started by it; the whole command line is made by the image.
    StartsServer,
}
