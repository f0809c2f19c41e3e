//! The interpreter's view of a container: its files, its environment variables and the known commands of its image.

use super::content::FileContent;
use crate::budget::Meter;
use crate::needs::Needs;
use crate::shell::text::{PartialText, TextShape};

/// The result of looking up a path in a container's file system.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum PathEntry {
    File(FileContent),
    Missing,
    Folder,
    /// The path can't be inspected without this missing input.
    Unknown(Needs),
}

/// The files, variables and commands that a container has before its first command runs.
pub(crate) trait ContainerAtStartup {
    /// Returns the meter that counts the work and memory that the container's scripts have used.
    fn budget_meter(&self) -> &Meter;

    /// Looks up an absolute path in the container's file system.
    fn look_up_path(&self, path: &str) -> PathEntry;

    /// Returns the names in `folder`; `None` unless all of them are known and no script can change them.
    fn list_folder_if_known_and_unchangeable(&self, folder: &str) -> Option<Vec<String>>;

    /// Returns true if `path` is in a mount that no command can change: a ConfigMap, a Secret or a read-only volume.
    fn is_in_read_only_mount(&self, path: &str) -> bool;

    /// Returns true if a mount provides `path` as a symbolic link, as the kubelet does for the keys of a ConfigMap or
    /// Secret.
    fn is_symlink_created_by_volume_mount(&self, _path: &str) -> bool {
        false
    }

    /// Returns true if a command can write `path`; `None` if that depends on the image.
    fn is_writable(&self, path: &str) -> Option<bool>;

    /// Returns true if the mounted file at `path` may be executed.
    fn is_executable(&self, path: &str) -> bool;

    /// Returns a location for `path` that is the same in all containers of the Pod that mount its volume: `VOLUME:PATH`
    /// in a shared volume, and otherwise the path itself.
    fn to_volume_qualified_path(&self, path: &str) -> String;

    /// Returns the file or folder that is at `location` when the container starts. `location` is `VOLUME:PATH` for a
    /// shared volume, and otherwise an absolute path.
    fn look_up_volume_qualified_path(&self, location: &str) -> PathEntry;

    /// Returns the value that an environment variable has when the container starts.
    fn environment_variable(&self, name: &str) -> PartialText;

    /// Returns true if the container certainly starts without the environment variable `name`.
    fn is_variable_certainly_unset(&self, name: &str) -> bool;

    /// Returns true if the environment variable, which the manifest does not declare, is assumed to be unset.
    fn assumes_variable_is_unset(&self, _name: &str) -> bool {
        false
    }

    /// Returns true if the simulation may treat each `ln -s` as a copy of the link's target, made when the link is
    /// created, also for the Pod's other containers.
    fn treats_symlink_as_copy(&self) -> bool {
        false
    }

    /// Returns true if `grep` on the reply of a Redis client is assumed to print a single address.
    fn assumes_grep_of_redis_cli_reply_is_one_address(&self) -> bool {
        false
    }

    /// Returns true if an unknown value is assumed to contain no line break in a file's line that begins with
    /// `line_start`.
    fn assumes_value_has_no_line_break(&self, _line_start: &str) -> bool {
        false
    }

    /// Returns the characters that a variable with this name can contain, whatever sets it.
    fn shape_implied_by_variable_name(&self, name: &str) -> TextShape;

    /// Returns the behaviour of a program or shell function of the image; `None` if it is unknown.
    fn find_known_image_command(&self, name: &str, arguments: &[PartialText]) -> Option<ImageCommandBehaviour>;
}

/// The known behaviour of a program or shell function that an image provides.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum ImageCommandBehaviour {
    /// The command changes nothing, and prints nothing that matters.
    HasNoEffect,
    /// The command prints this text.
    Prints(PartialText),
    /// The command only succeeds (`true`) or fails (`false`); `None` if its exit status is unknown.
    ReturnsStatus(Option<bool>),
    /// The command skips this many words, its own name included, and runs the remaining words as a command.
    RunsArguments(usize),
    /// A command that runs this script text with its own arguments, if a script calls it. If the manifest calls it
    /// directly, it has the boxed behaviour instead, so that the flags that it appends from an environment variable are
    /// modelled as a variable to which fixes may write.
    RunsScript(&'static str, Box<Self>),
    /// The command runs the named server program, and passes its own arguments on to that server.
    RunsServer(&'static str),
    /// The command runs the word at this index of its command line as a shell script, perhaps several times.
    EvaluatesArgument(usize),
    /// `replace_in_file FILE PATTERN WITH` of Bitnami's library, which runs `sed -E` on the lines of the file.
    ReplacesInFile,
    /// The command starts the server or Sentinel, with a command line that the image builds by itself.
    StartsServer,
}
