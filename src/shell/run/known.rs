//! Simulates the programs and shell functions of an image whose behaviour is known.

use super::call::ExpandedCommand;
use super::interpreter::Interpreter;
use super::start::ServerStart;
use super::state::{ExitStatus, ShellState};
use super::world::KnownCommand;
use crate::needs::Needs;
use crate::shell::text::PartialText;

impl Interpreter<'_> {
    /// Simulates the known behaviour of a program or shell function that the image provides.
    pub(super) fn run_known_image_command(
        &mut self,
        behaviour: &KnownCommand,
        call: ExpandedCommand,
        mut state: ShellState,
    ) -> Option<ShellState> {
        state.status = ExitStatus::Success;
        match behaviour {
            KnownCommand::HasNoEffect => {
                self.write_to_descriptor(
                    2,
                    &PartialText::fully_unknown(Needs::answer("what a function logs")),
                    &mut state,
                );
                Some(state)
            }
            KnownCommand::Prints(text) => Some(self.print_and_succeed(text, state)),
            KnownCommand::ReturnsStatus(answer) => {
                Some(ShellState { status: ExitStatus::from_success(*answer), ..state })
            }
            KnownCommand::RunsArguments(count) => {
                let inner = ExpandedCommand { skips_functions: false, ..call.skip_words(*count) };
                self.run_nested_command(inner, state)
            }
            KnownCommand::RunsScript(text, _) if self.outcome.has_script => {
                let call = call.with_optional_words_as_unknown();
                let mut words = vec![PartialText::from("sh"), PartialText::from("-c"), PartialText::from(*text)];
                words.extend(call.words.iter().cloned());
                self.run_nested_command(ExpandedCommand { words, skips_functions: true, ..call }, state)
            }
            KnownCommand::RunsScript(_, otherwise) => self.run_known_image_command(otherwise, call, state),
            KnownCommand::RunsServer(program) => {
                let mut words = vec![PartialText::from(*program)];
                words.extend(call.arguments().iter().cloned());
                let inner = ExpandedCommand { words, skips_functions: true, ..call };
                self.run_nested_command(inner, state)
            }
            KnownCommand::EvaluatesArgument(index) => {
                let Some(text) = call.known_word_at(*index).map(str::to_owned) else {
                    self.print_unknown_output(&Needs::thing("a command"), &mut state);
                    return Some(ShellState { status: ExitStatus::Unknown, ..state });
                };
                let end = self.run_script_in_current_shell(&text, state)?;
                Some(ShellState { status: ExitStatus::Unknown, ..end })
            }
            KnownCommand::ReplacesInFile => Some(self.run_bitnami_replace_in_file(&call, state)),
            KnownCommand::StartsServer => {
                let start = ServerStart {
                    words: call.words.clone(),
                    optional: Vec::new(),
                    unknown_tail: call.unknown_tail.clone().map(|rest| rest.needs),
                    files: state.files.clone(),
                    directory: state.directory.clone(),
                    input: None,
                    after: self.classify_behaviour_after_server_start(&call),
                    is_built_by_image: true,
                };
                self.outcome.starts.push(start);
                None
            }
        }
    }
}
