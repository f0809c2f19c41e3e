//! The interactive questions of `init`. Enter accepts the default, and the end of input accepts all remaining defaults.

use std::io::{self, BufRead as _, IsTerminal as _};

use super::servers::DiscoveredServer;
use crate::cli::failure::CliError;
use crate::cli::output::{print_bytes, print_to_stdout};
use crate::kubernetes::to_printable_line;

const PURPOSES: &str = "
A cache evicts keys when it is full. A store (sessions, locks, data) drops
nothing. A queue drops nothing, and must keep its jobs through a restart.
Enter leaves a purpose undeclared; Ctrl-D skips all remaining questions.
";

/// Asks the user questions on the terminal, or returns the defaults if the run is not interactive.
pub(super) struct Prompter {
    is_interactive: bool,
}

impl Prompter {
    /// Creates a prompter that asks only if both standard input and standard output are terminals.
    pub(super) fn interactive_if_terminal() -> Self {
        Self { is_interactive: io::stdin().is_terminal() && io::stdout().is_terminal() }
    }

    /// Creates a prompter that returns every default without asking.
    pub(super) fn non_interactive() -> Self {
        Self { is_interactive: false }
    }

    /// Asks for the purpose of each server whose purpose the webhook could not infer. A guess is shown, but is never
    /// the default.
    pub(super) fn ask_purposes(&mut self, servers: &mut [DiscoveredServer]) -> Result<(), CliError> {
        if self.is_interactive && servers.iter().any(DiscoveredServer::needs_purpose_declaration) {
            print_bytes(PURPOSES.as_bytes())?;
        }
        for server in servers.iter_mut().filter(|server| server.needs_purpose_declaration()) {
            let guess = server
                .detected_purpose
                .as_ref()
                .map_or(String::new(), |known| format!(" It looks like a {}.", known.value));
            let question = format!("What is {server}?{guess} [cache, queue, store]");
            server.chosen_purpose =
                self.ask_choice(&question, &["cache", "queue", "store"])?.and_then(|choice| choice.parse().ok());
        }
        Ok(())
    }

    /// Asks until the answer is one of `choices`; `None` if the answer is empty. Abbreviations are not accepted,
    /// because a user may mean quit by `q` and skip by `s`.
    pub(super) fn ask_choice(
        &mut self,
        question: &str,
        choices: &[&'static str],
    ) -> Result<Option<&'static str>, CliError> {
        while let Some(answer) = self.ask_and_read_line(question)? {
            if let Some(choice) = choices.iter().find(|choice| choice.eq_ignore_ascii_case(&answer)) {
                return Ok(Some(choice));
            }
            print_paragraph(&format!("Type one of {}, or press Enter.", choices.join(", ")))?;
        }
        Ok(None)
    }

    /// Asks a question once; `None` if the answer is empty or the run is not interactive.
    pub(super) fn ask_and_read_line(&mut self, question: &str) -> Result<Option<String>, CliError> {
        if !self.is_interactive {
            return Ok(None);
        }
        print_bytes(format!("{} ", to_printable_line(question)).as_bytes())?;
        let mut line = Vec::new();
        if io::stdin().lock().read_until(b'\n', &mut line).is_err() || !line.ends_with(b"\n") {
            self.is_interactive = false;
            print_paragraph("")?;
        }
        Ok(Some(String::from_utf8_lossy(line.trim_ascii()).into_owned()).filter(|answer| !answer.is_empty()))
    }
}

/// Prints a wrapped paragraph to standard output.
pub(super) fn print_paragraph(text: &str) -> Result<(), CliError> {
    print_to_stdout(|page| page.write_wrapped(text, 0))
}

/// Prints an indented paragraph, as a detail of the previous paragraph.
pub(super) fn print_indented(text: &str) -> Result<(), CliError> {
    print_to_stdout(|page| page.write_wrapped(text, 2))
}
