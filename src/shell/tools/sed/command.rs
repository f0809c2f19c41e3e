//! The commands of `sed`, and the addresses that select their lines.

use super::substitute::Substitution;
use crate::shell::text::PartialText;
use crate::shell::tools::regex::Regex;

/// One command of a `sed` script, with its addresses.
#[derive(Debug, Clone)]
pub(super) struct SedCommand {
    pub(super) lines: SedLineSelector,
    /// True if the addresses are negated with `!`.
    is_negated: bool,
    pub(super) function: SedFunction,
    /// The index of this command in the `sed` script. It also selects the command's entry in the list of
    /// [`RangeState`]s.
    index: usize,
}

/// The lines to which a `sed` command applies.
#[derive(Debug, Clone)]
pub(super) enum SedLineSelector {
    All,
    At(SedAddress),
    /// The lines from the first address to the second address.
    Range(SedAddress, SedAddress),
}

#[derive(Debug, Clone)]
pub(super) enum SedAddress {
    Number(usize),
    /// The address `$`, which selects the last line.
    Last,
    Match(Regex),
}

#[derive(Debug, Clone)]
pub(super) enum SedFunction {
    /// The command `s`.
    Substitute(Substitution),
    /// The command `d`.
    Delete,
    /// The command `p`.
    Print,
    /// The command `q`.
    Quit,
    /// The command `a`, with the text to append.
    Append(PartialText),
    /// The command `i`, with the text to insert.
    Insert(PartialText),
    /// The command `c`, with the text that replaces the line.
    Change(PartialText),
    /// A block of commands in `{ … }`.
    Group(Vec<SedCommand>),
}

/// The progress of `sed` through the address range of a command, such as `2,5`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum RangeState {
    #[default]
    Before,
    Inside,
    /// The address range has ended and can't start again, because its first address is a line number.
    Finished,
}

/// The input line that `sed` is currently processing.
pub(super) struct CurrentLine<'l> {
    pub(super) number: usize,
    /// True for the last line of the input; `None` if the text that follows may or may not be another line.
    pub(super) is_last: Option<bool>,
    /// The text of the line after the earlier commands have edited it.
    pub(super) text: &'l PartialText,
}

/// The result of checking a command's addresses against a line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum AddressMatch {
    Yes,
    No,
    Unknown,
    /// It is unknown if the `sed` command applies to this line, and also to each following line.
    UnknownFromHereOn,
}

impl SedCommand {
    pub(super) fn new(lines: SedLineSelector, is_negated: bool, function: SedFunction, index_in_script: usize) -> Self {
        Self { lines, is_negated, function, index: index_in_script }
    }

    /// Returns false if the command certainly substitutes nothing in `line`.
    pub(super) fn may_substitute_in(&self, line: &PartialText) -> bool {
        match &self.function {
            SedFunction::Substitute(substitution) => substitution.regex.is_match(line) != Some(false),
            SedFunction::Group(commands) => commands.iter().any(|command| command.may_substitute_in(line)),
            _ => false,
        }
    }

    /// Returns true if the command's effect on a line depends on other lines, as with line numbers, `$`, ranges and
    /// `q`.
    pub(super) fn depends_on_other_lines(&self) -> bool {
        let depends_on_position = match &self.lines {
            SedLineSelector::All | SedLineSelector::At(SedAddress::Match(_)) => false,
            SedLineSelector::At(_) | SedLineSelector::Range(..) => true,
        };
        depends_on_position
            || match &self.function {
                SedFunction::Quit => true,
                SedFunction::Group(commands) => commands.iter().any(Self::depends_on_other_lines),
                _ => false,
            }
    }

    /// Returns true if the command may affect `text`, which may contain line breaks at unknown positions. The result is
    /// not valid for a command that depends on other lines.
    pub(super) fn may_affect_text(&self, text: &PartialText) -> bool {
        let may_select = match (&self.lines, self.is_negated) {
            (SedLineSelector::At(SedAddress::Match(regex)), false) => regex.may_match_ignoring_anchors(text),
            _ => true,
        };
        may_select
            && match &self.function {
                SedFunction::Substitute(substitution) => substitution.may_match_text(text),
                SedFunction::Group(commands) => commands.iter().any(|command| command.may_affect_text(text)),
                _ => true,
            }
    }

    /// Checks if the command applies to the current line, and updates the state of the command's address range.
    pub(super) fn match_line_and_update_range_state(
        &self,
        line: &CurrentLine,
        range_states: &mut [RangeState],
    ) -> AddressMatch {
        let selected = match &self.lines {
            SedLineSelector::All => AddressMatch::Yes,
            SedLineSelector::At(address) => address.match_line(line),
            SedLineSelector::Range(first, last) => match range_states.get_mut(self.index) {
                Some(state) => match_range_and_update_its_state(first, last, state, line),
                None => AddressMatch::UnknownFromHereOn,
            },
        };
        match selected {
            AddressMatch::Yes if self.is_negated => AddressMatch::No,
            AddressMatch::No if self.is_negated => AddressMatch::Yes,
            other => other,
        }
    }
}

impl SedAddress {
    fn match_line(&self, line: &CurrentLine) -> AddressMatch {
        let is_match = match self {
            Self::Number(number) => Some(*number == line.number),
            Self::Last => line.is_last,
            Self::Match(regex) => regex.is_match(line.text),
        };
        match is_match {
            Some(true) => AddressMatch::Yes,
            Some(false) => AddressMatch::No,
            None => AddressMatch::Unknown,
        }
    }
}

fn match_range_and_update_its_state(
    start_address: &SedAddress,
    last: &SedAddress,
    state: &mut RangeState,
    line: &CurrentLine,
) -> AddressMatch {
    let begins_at_number = matches!(start_address, SedAddress::Number(_));
    match *state {
        RangeState::Finished => AddressMatch::No,
        RangeState::Before => {
            if let SedAddress::Number(number) = start_address
                && line.number > *number
            {
                // GNU `sed` starts the range late if the range's first line was deleted before this command saw it.
                return AddressMatch::UnknownFromHereOn;
            }
            match start_address.match_line(line) {
                AddressMatch::Yes => {
                    let is_single = match last {
                        SedAddress::Number(number) => *number <= line.number,
                        SedAddress::Last => match line.is_last {
                            Some(is_last) => is_last,
                            None => return AddressMatch::UnknownFromHereOn,
                        },
                        SedAddress::Match(_) => false,
                    };
                    *state = match (is_single, begins_at_number) {
                        (false, _) => RangeState::Inside,
                        (true, true) => RangeState::Finished,
                        (true, false) => RangeState::Before,
                    };
                    AddressMatch::Yes
                }
                AddressMatch::No => AddressMatch::No,
                AddressMatch::Unknown | AddressMatch::UnknownFromHereOn => AddressMatch::UnknownFromHereOn,
            }
        }
        RangeState::Inside => {
            let ends = match last {
                SedAddress::Number(number) if *number < line.number => return AddressMatch::UnknownFromHereOn,
                last => last.match_line(line),
            };
            match ends {
                AddressMatch::Yes => *state = if begins_at_number { RangeState::Finished } else { RangeState::Before },
                AddressMatch::No => {}
                AddressMatch::Unknown | AddressMatch::UnknownFromHereOn => return AddressMatch::UnknownFromHereOn,
            }
            AddressMatch::Yes
        }
    }
}
