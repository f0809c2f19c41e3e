//! Tracks the names of Redis commands as `rename-command` lines change them.

use std::sync::LazyLock;

use super::refused::DirectiveError;

/// The sorted names of the commands of redis-server 7.0.15, against which `rename-command` lines are checked.
static COMMANDS: LazyLock<Vec<&[u8]>> =
    LazyLock::new(|| include_str!("commands.txt").lines().map(str::as_bytes).collect());

/// The names of a server's commands, after the `rename-command` lines read so far.
#[derive(Debug, Default)]
pub(crate) struct CommandNames {
    /// The command names that `rename-command` lines have taken away, by renaming or disabling the command.
    removed_names: Vec<Vec<u8>>,
    /// The new names that `rename-command` lines have given to commands.
    added_names: Vec<Vec<u8>>,
}

impl CommandNames {
    /// Renames `command`, or disables it if `new_name` is empty. A conflict with an earlier rename is a certain error.
    /// Other errors are uncertain, because the set of commands depends on the version.
    pub(crate) fn rename_or_disable_command(&mut self, command: &[u8], new_name: &[u8]) -> Result<(), DirectiveError> {
        let (command, new_name) = (command.to_ascii_lowercase(), new_name.to_ascii_lowercase());
        if !self.has_command_after_renames(&command) {
            if self.removed_names.contains(&command) {
                return Err(DirectiveError::certain_invalid_value("the command was renamed before".to_owned()));
            }
            return Err(DirectiveError::uncertain_invalid_value("there is no such command".to_owned()));
        }
        if !new_name.is_empty() && new_name != command && self.has_command_after_renames(&new_name) {
            let message = "a command of the new name exists".to_owned();
            let was_given = self.added_names.contains(&new_name);
            return Err(if was_given {
                DirectiveError::certain_invalid_value(message)
            } else {
                DirectiveError::uncertain_invalid_value(message)
            });
        }
        self.added_names.retain(|name| *name != command);
        self.removed_names.push(command);
        self.added_names.push(new_name);
        Ok(())
    }

    fn has_command_after_renames(&self, name: &[u8]) -> bool {
        let is_name = |known: &Vec<u8>| known == name;
        self.added_names.iter().any(is_name)
            || (COMMANDS.binary_search(&name).is_ok() && !self.removed_names.iter().any(is_name))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_commands_are_sorted() {
        assert!(
            COMMANDS.is_sorted() && COMMANDS.iter().all(|name| CommandNames::default().has_command_after_renames(name))
        );
        assert!(!CommandNames::default().has_command_after_renames(b"no-command"));
    }

    #[test]
    fn a_command_is_renamed_once() {
        let mut commands = CommandNames::default();
        assert!(commands.rename_or_disable_command(b"CONFIG", b"").is_ok());
        assert!(commands.rename_or_disable_command(b"config", b"x").is_err_and(|refused| refused.certain));
        assert!(
            commands.rename_or_disable_command(b"flushall", b"y").is_ok()
                && commands.rename_or_disable_command(b"y", b"z").is_ok()
        );
        assert!(commands.rename_or_disable_command(b"flushdb", b"Z").is_err_and(|refused| refused.certain));
        assert!(commands.rename_or_disable_command(b"of-tomorrow", b"").is_err_and(|refused| !refused.certain));
    }
}
