//! Simulates the programs and shell functions of an image whose behaviour is known.

use super::call::Call;
use super::interpreter::Interpreter;
use super::start::Start;
use super::state::{State, Status};
use super::world::Known;
use crate::needs::Needs;
use crate::shell::text::Text;

impl Interpreter<'_> {
    /// Simulates the known behaviour of a program or shell function that the image provides.
    pub(super) fn run_known(&mut self, behaviour: &Known, call: Call, mut state: State) -> Option<State> {
        state.status = Status::Success;
        match behaviour {
            Known::Nothing => {
                self.print(2, &Text::any(Needs::answer("what a function logs")), &mut state);
                Some(state)
            }
            Known::Prints(text) => Some(self.print_and_succeed(text, state)),
            Known::Answers(answer) => Some(State { status: Status::of(*answer), ..state }),
            Known::Runs(count) => {
                let inner = Call { is_program: false, ..call.behind(*count) };
                self.run_named(inner, state)
            }
            Known::RunsScript(text, _) if self.outcome.has_script => {
                let call = call.without_optional();
                let mut words = vec![Text::from("sh"), Text::from("-c"), Text::from(*text)];
                words.extend(call.words.iter().cloned());
                self.run_named(Call { words, is_program: true, ..call }, state)
            }
            Known::RunsScript(_, otherwise) => self.run_known(otherwise, call, state),
            Known::RunsServer(program) => {
                let mut words = vec![Text::from(*program)];
                words.extend(call.arguments().iter().cloned());
                let inner = Call { words, is_program: true, ..call };
                self.run_named(inner, state)
            }
            Known::Evaluates(index) => {
                let Some(text) = call.known(*index).map(str::to_owned) else {
                    self.print_unknown(&Needs::thing("a command"), &mut state);
                    return Some(State { status: Status::Unknown, ..state });
                };
                let end = self.run_text(&text, state)?;
                Some(State { status: Status::Unknown, ..end })
            }
            Known::ReplacesInFile => Some(self.replace_in_file(&call, state)),
            Known::StartsServer => {
                let start = Start {
                    words: call.words.clone(),
                    optional: Vec::new(),
                    rest: call.rest.clone().map(|rest| rest.needs),
                    files: state.files.clone(),
                    directory: state.directory.clone(),
                    input: None,
                    after: self.after_server(&call),
                    is_of_image: true,
                };
                self.outcome.starts.push(start);
                None
            }
        }
    }
}
