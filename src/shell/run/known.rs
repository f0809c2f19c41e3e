//! Simulates the programs and shell functions of an image whose behaviour is known.

use super::call::ExpandedCommand;
use super::interpreter::Interpreter;
use super::start::ServerStart;
use super::state::{ExitStatus, ShellState};
use super::world::ImageCommandBehaviour;
use crate::needs::Needs;
use crate::shell::text::PartialText;

impl Interpreter<'_> {
    /// Simulates the known behaviour of a program or shell function that the image provides.
    pub(super) fn run_known_image_command(
        &mut self,
        behaviour: &ImageCommandBehaviour,
        call: ExpandedCommand,
        mut state: ShellState,
    ) -> Option<ShellState> {
        state.status = ExitStatus::Success;
        match behaviour {
            ImageCommandBehaviour::HasNoEffect => {
                self.write_to_descriptor(
                    2,
                    &PartialText::fully_unknown(Needs::answer("what a function logs")),
                    &mut state,
                );
                Some(state)
            }
            ImageCommandBehaviour::Prints(text) => Some(self.print_and_succeed(text, state)),
            ImageCommandBehaviour::ReturnsStatus(answer) => {
                Some(ShellState { status: ExitStatus::from_success(*answer), ..state })
            }
            ImageCommandBehaviour::RunsArguments(count) => {
                let inner =
                    ExpandedCommand { skips_functions: false, ..call.without_first_words_bypassing_functions(*count) };
                self.run_expanded_command_within_depth_limit(inner, state)
            }
            ImageCommandBehaviour::RunsScript(text, _) if self.outcome.has_script => {
                let call = call.with_unknown_tail_from_first_optional_word();
                let mut words = vec![PartialText::from("sh"), PartialText::from("-c"), PartialText::from(*text)];
                words.extend(call.words.iter().cloned());
                self.run_expanded_command_within_depth_limit(
                    ExpandedCommand { words, skips_functions: true, ..call },
                    state,
                )
            }
            ImageCommandBehaviour::RunsScript(_, otherwise) => self.run_known_image_command(otherwise, call, state),
            ImageCommandBehaviour::RunsServer(program) => {
                let mut words = vec![PartialText::from(*program)];
                words.extend(call.arguments().iter().cloned());
                let inner = ExpandedCommand { words, skips_functions: true, ..call };
                self.run_expanded_command_within_depth_limit(inner, state)
            }
            ImageCommandBehaviour::EvaluatesArgument(index) => {
                let Some(text) = call.known_word_at(*index).map(str::to_owned) else {
                    self.print_unknown_output(&Needs::thing("a command"), &mut state);
                    return Some(ShellState { status: ExitStatus::Unknown, ..state });
                };
                let end = self.run_script_in_current_shell(&text, state)?;
                Some(ShellState { status: ExitStatus::Unknown, ..end })
            }
            ImageCommandBehaviour::ReplacesInFile => Some(self.run_bitnami_replace_in_file(&call, state)),
            ImageCommandBehaviour::StartsServer => {
                let start = ServerStart {
                    words: call.words.clone(),
                    optional: Vec::new(),
                    unknown_tail: call.unknown_tail.clone().map(|rest| rest.needs),
                    files: state.files.clone(),
                    directory: state.directory.clone(),
                    input: None,
                    after: self.classify_script_behaviour_after_server_start(&call),
                    is_built_by_image: true,
                };
                self.outcome.starts.push(start);
                None
            }
        }
    }
}
