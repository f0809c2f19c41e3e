//! The commands of `sed`, and the addresses that select their lines.

use super::substitute::Substitution;
use crate::shell::text::Text;
use crate::shell::tools::regex::Regex;

/// One command of a `sed` script, with its addresses.
#[derive(Debug, Clone)]
pub(super) struct Command {
    pub(super) lines: Lines,
    /// True if the addresses are negated with `!`.
    is_negated: bool,
    pub(super) function: Function,
    /// The index of this command in the script, which is also the index of its [`RangeState`].
    number: usize,
}

/// The lines to which a `sed` command applies.
#[derive(Debug, Clone)]
pub(super) enum Lines {
    All,
    At(Address),
    /// The lines from the first address to the second address.
    Range(Address, Address),
}

#[derive(Debug, Clone)]
pub(super) enum Address {
    Number(usize),
    /// The address `$`, which selects the last line.
    Last,
    Match(Regex),
}

#[derive(Debug, Clone)]
pub(super) enum Function {
    /// The command `s`.
    Substitute(Substitution),
    /// The command `d`.
    Delete,
    /// The command `p`.
    Print,
    /// The command `q`.
    Quit,
    /// The command `a`, with the text to append.
    Append(Text),
    /// The command `i`, with the text to insert.
    Insert(Text),
    /// The command `c`, with the text that replaces the line.
    Change(Text),
    /// A block of commands in `{ … }`.
    Group(Vec<Command>),
}

/// The progress of `sed` through the address range of a command, such as `2,5`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum RangeState {
    #[default]
    Before,
    Inside,
    /// The range has ended for good, because a range that starts at a line number starts only once.
    Over,
}

/// The input line that `sed` is currently processing.
pub(super) struct Current<'l> {
    pub(super) number: usize,
    /// True for the last line of the input; `None` if the text that follows may or may not be another line.
    pub(super) is_last: Option<bool>,
    /// The text of the line after the earlier commands have edited it.
    pub(super) text: &'l Text,
}

/// The result of checking a command's addresses against a line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Selected {
    Yes,
    No,
    Unknown,
    /// The result is unknown for this line and for all following lines.
    Lost,
}

impl Command {
    pub(super) fn new(lines: Lines, is_negated: bool, function: Function, number: usize) -> Self {
        Self { lines, is_negated, function, number }
    }

    /// Returns true if the command's effect on a line depends on other lines, as with line numbers, `$`, ranges and
    /// `q`.
    pub(super) fn counts_lines(&self) -> bool {
        let depends_on_position = match &self.lines {
            Lines::All | Lines::At(Address::Match(_)) => false,
            Lines::At(_) | Lines::Range(..) => true,
        };
        depends_on_position
            || match &self.function {
                Function::Quit => true,
                Function::Group(commands) => commands.iter().any(Self::counts_lines),
                _ => false,
            }
    }

    /// Returns true if the command may affect `text`, which may contain line breaks at unknown positions. The result is
    /// not valid for a command that depends on other lines.
    pub(super) fn may_touch(&self, text: &Text) -> bool {
        let may_select = match (&self.lines, self.is_negated) {
            (Lines::At(Address::Match(regex)), false) => regex.may_match_within(text),
            _ => true,
        };
        may_select
            && match &self.function {
                Function::Substitute(substitution) => substitution.may_touch(text),
                Function::Group(commands) => commands.iter().any(|command| command.may_touch(text)),
                _ => true,
            }
    }

    /// Checks if the command applies to the current line, and updates the state of the command's address range.
    pub(super) fn selects(&self, line: &Current, range_states: &mut [RangeState]) -> Selected {
        let selected = match &self.lines {
            Lines::All => Selected::Yes,
            Lines::At(address) => address.selects(line),
            Lines::Range(first, last) => match range_states.get_mut(self.number) {
                Some(state) => selects_range(first, last, state, line),
                None => Selected::Lost,
            },
        };
        match selected {
            Selected::Yes if self.is_negated => Selected::No,
            Selected::No if self.is_negated => Selected::Yes,
            other => other,
        }
    }
}

impl Address {
    fn selects(&self, line: &Current) -> Selected {
        let is_match = match self {
            Self::Number(number) => Some(*number == line.number),
            Self::Last => line.is_last,
            Self::Match(regex) => regex.is_match(line.text),
        };
        match is_match {
            Some(true) => Selected::Yes,
            Some(false) => Selected::No,
            None => Selected::Unknown,
        }
    }
}

fn selects_range(first: &Address, last: &Address, state: &mut RangeState, line: &Current) -> Selected {
    let begins_at_number = matches!(first, Address::Number(_));
    match *state {
        RangeState::Over => Selected::No,
        RangeState::Before => {
            if let Address::Number(number) = first
                && line.number > *number
            {
                // GNU `sed` starts the range late if the range's first line was deleted before this command saw it.
                return Selected::Lost;
            }
            match first.selects(line) {
                Selected::Yes => {
                    let is_single = match last {
                        Address::Number(number) => *number <= line.number,
                        Address::Last => match line.is_last {
                            Some(is_last) => is_last,
                            None => return Selected::Lost,
                        },
                        Address::Match(_) => false,
                    };
                    *state = match (is_single, begins_at_number) {
                        (false, _) => RangeState::Inside,
                        (true, true) => RangeState::Over,
                        (true, false) => RangeState::Before,
                    };
                    Selected::Yes
                }
                Selected::No => Selected::No,
                Selected::Unknown | Selected::Lost => Selected::Lost,
            }
        }
        RangeState::Inside => {
            let ends = match last {
                Address::Number(number) if *number < line.number => return Selected::Lost,
                last => last.selects(line),
            };
            match ends {
                Selected::Yes => *state = if begins_at_number { RangeState::Over } else { RangeState::Before },
                Selected::No => {}
                Selected::Unknown | Selected::Lost => return Selected::Lost,
            }
            Selected::Yes
        }
    }
}
