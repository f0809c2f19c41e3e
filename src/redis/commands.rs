//! Tracks the names of Redis commands as `rename-command` lines change them.

use std::sync::LazyLock;

use super::refused::Refused;

/// The commands of redis-server 7.0.15, sorted.
static COMMANDS: LazyLock<Vec<&[u8]>> =
    LazyLock::new(|| include_str!("commands.txt").lines().map(str::as_bytes).collect());

/// The names of a server's commands, after the `rename-command` lines read so far.
#[derive(Debug, Default)]
pub(crate) struct Commands {
    /// The old names of the renamed commands.
    gone: Vec<Vec<u8>>,
    /// The new names of the renamed commands.
    new: Vec<Vec<u8>>,
}

impl Commands {
    /// Renames `command`, or disables it if `new_name` is empty. A conflict with an earlier rename is a certain error.
    /// Other errors are uncertain, because the set of commands depends on the version.
    pub(crate) fn rename(&mut self, command: &[u8], new_name: &[u8]) -> Result<(), Refused> {
        let (command, new_name) = (command.to_ascii_lowercase(), new_name.to_ascii_lowercase());
        if !self.has(&command) {
            if self.gone.contains(&command) {
                return Err(Refused::value("the command was renamed before".to_owned()));
            }
            return Err(Refused::doubtful("there is no such command".to_owned()));
        }
        if !new_name.is_empty() && new_name != command && self.has(&new_name) {
            let message = "a command of the new name exists".to_owned();
            let was_given = self.new.contains(&new_name);
            return Err(if was_given { Refused::value(message) } else { Refused::doubtful(message) });
        }
        self.new.retain(|name| *name != command);
        self.gone.push(command);
        self.new.push(new_name);
        Ok(())
    }

    fn has(&self, name: &[u8]) -> bool {
        let is_name = |known: &Vec<u8>| known == name;
        self.new.iter().any(is_name) || (COMMANDS.binary_search(&name).is_ok() && !self.gone.iter().any(is_name))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_commands_are_sorted() {
        assert!(COMMANDS.is_sorted() && COMMANDS.iter().all(|name| Commands::default().has(name)));
        assert!(!Commands::default().has(b"no-command"));
    }

    #[test]
    fn a_command_is_renamed_once() {
        let mut commands = Commands::default();
        assert!(commands.rename(b"CONFIG", b"").is_ok());
        assert!(commands.rename(b"config", b"x").is_err_and(|refused| refused.certain));
        assert!(commands.rename(b"flushall", b"y").is_ok() && commands.rename(b"y", b"z").is_ok());
        assert!(commands.rename(b"flushdb", b"Z").is_err_and(|refused| refused.certain));
        assert!(commands.rename(b"of-tomorrow", b"").is_err_and(|refused| !refused.certain));
    }
}
