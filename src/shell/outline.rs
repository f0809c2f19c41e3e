//! Lists the simple commands of a script in source order, without running or expanding anything.

use super::dialect::Dialect;
use super::parse::parse_within;
use super::syntax::{Argument, AssignedValue, Assignment, Command, CommandKind, Connector, List, Part, Pipeline, Word};

/// The memory limit for the syntax tree of a script whose commands are listed.
const MAX_TREE_BYTES: usize = 256 << 10;

/// One simple command of a script, with its words as text.
///
/// A parameter is written as `$NAME`, and a command substitution as `$(program)`. An assignment is listed as a command
/// of the program `=`, the patterns of a `case` as a command `case`, and a function definition as a command `function`
/// followed by the commands of its body.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Stmt {
    pub(crate) words: Vec<String>,
    pub(crate) link: Link,
    /// True if the command is inside `$(…)`. Such a command is listed before the command that uses its output.
    pub(crate) is_substituted: bool,
}

/// The shell operator that precedes a command: `;` or a line break, `&&`, `||` or `|`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Link {
    Sequence,
    And,
    Or,
    Pipe,
}

/// Lists the simple commands of a script; `None` if the script can't be parsed to its end.
pub(crate) fn outline(script: &str) -> Option<Vec<Stmt>> {
    // This fast path skips the parser: most probes are one plain command, and the rules read them often.
    let is_plain = script.bytes().all(|byte| byte.is_ascii_alphanumeric() || b" -_./".contains(&byte));
    if is_plain && (script.starts_with('/') || script.starts_with("redis-cli ")) {
        let words = script.split_whitespace().map(str::to_owned).collect();
        return Some(vec![Stmt { words, link: Link::Sequence, is_substituted: false }]);
    }
    let parsed = parse_within(MAX_TREE_BYTES, script, Dialect::Bash);
    if parsed.broken.is_some() {
        return None;
    }
    let mut outline = Outline::default();
    outline.add_list(&parsed.list);
    Some(outline.steps)
}

#[derive(Default)]
struct Outline {
    steps: Vec<Stmt>,
    is_substituted: bool,
}

impl Outline {
    fn add_list(&mut self, list: &List) {
        for item in list {
            self.add_pipeline(&item.first, Link::Sequence);
            for (connector, pipeline) in &item.rest {
                self.add_pipeline(pipeline, if *connector == Connector::And { Link::And } else { Link::Or });
            }
        }
    }

    fn add_pipeline(&mut self, pipeline: &Pipeline, operator: Link) {
        for (index, command) in pipeline.commands.iter().enumerate() {
            self.add_command(command, if index == 0 { operator } else { Link::Pipe });
        }
    }

    fn add_command(&mut self, command: &Command, operator: Link) {
        match &command.kind {
            CommandKind::Simple { assignments, words } => {
                self.add_assignments(assignments, operator);
                if !words.is_empty() {
                    self.add_step(None, words, operator);
                }
            }
            CommandKind::Declare { arguments, .. } => {
                for argument in arguments {
                    match argument {
                        Argument::Assignment(assignment) => self.add_assignments([assignment], operator),
                        Argument::Word(word) => self.add_step(Some("="), [word], operator),
                    }
                }
            }
            CommandKind::Group(body)
            | CommandKind::Subshell(body)
            | CommandKind::For { body, .. }
            | CommandKind::ArithmeticFor { body, .. } => self.add_list(body),
            CommandKind::If { branches, otherwise } => {
                for list in branches.iter().flat_map(|(condition, body)| [condition, body]).chain(otherwise) {
                    self.add_list(list);
                }
            }
            CommandKind::Loop { condition, body, .. } => {
                self.add_list(condition);
                self.add_list(body);
            }
            CommandKind::Case { subject, arms } => {
                let patterns = arms.iter().flat_map(|arm| &arm.patterns);
                self.add_step(Some("case"), std::iter::once(subject).chain(patterns), operator);
                for arm in arms {
                    self.add_list(&arm.body);
                }
            }
            CommandKind::Function { name, body, .. } => {
                self.push(vec!["function".to_owned(), name.clone()], operator);
                self.add_command(body, Link::Sequence);
            }
            CommandKind::Condition(words) => self.add_step(Some("[["), words, operator),
            CommandKind::Arithmetic(word) => self.add_step(Some("[["), [word], operator),
        }
    }

    fn add_assignments<'w>(&mut self, assignments: impl IntoIterator<Item = &'w Assignment>, operator: Link) {
        for assignment in assignments {
            let mut words = vec!["=".to_owned(), assignment.name.clone()];
            match &assignment.value {
                AssignedValue::Word(word) => words.push(self.render(&word.parts)),
                AssignedValue::Array(items) => words.extend(items.iter().map(|(_, word)| self.render(&word.parts))),
            }
            self.push(words, operator);
        }
    }

    fn add_step<'w>(&mut self, program: Option<&str>, words: impl IntoIterator<Item = &'w Word>, operator: Link) {
        let mut rendered: Vec<String> = program.map(str::to_owned).into_iter().collect();
        for word in words {
            rendered.push(self.render(&word.parts));
        }
        self.push(rendered, operator);
    }

    fn push(&mut self, words: Vec<String>, operator: Link) {
        self.steps.push(Stmt { words, link: operator, is_substituted: self.is_substituted });
    }

    /// Returns the text of a word, and adds the commands inside its substitutions to the list.
    fn render(&mut self, parts: &[Part]) -> String {
        let mut text = String::new();
        for part in parts {
            match part {
                Part::Bare(piece) | Part::Quoted(piece) | Part::AnsiQuoted(piece) => text.push_str(piece),
                Part::DoubleQuoted(parts) => text.push_str(&self.render(parts)),
                Part::Parameter(parameter) => text.extend(["$", &parameter.name]),
                Part::Arithmetic(_) => text.push_str("$(())"),
                Part::Substitution(list) | Part::Process(list) => {
                    let (first, outer) = (self.steps.len(), std::mem::replace(&mut self.is_substituted, true));
                    self.add_list(list);
                    self.is_substituted = outer;
                    let program = self.steps.get(first).and_then(|step| step.words.first());
                    text.extend(["$(", program.map_or("", String::as_str), ")"]);
                }
            }
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lines(script: &str) -> Vec<String> {
        outline(script).unwrap().iter().map(|step| format!("{:?} {}", step.link, step.words.join(" "))).collect()
    }

    #[test]
    fn lists_commands_in_substitutions_pipelines_and_case_arms() {
        assert_eq!(
            lines("# PONG\nr=$(redis-cli -h \"${HOST}\" ping | head) || exit 1\ncase $r in PONG|LOAD*) :;; esac"),
            [
                "Sequence redis-cli -h $HOST ping",
                "Pipe head",
                "Sequence = r $(redis-cli)",
                "Or exit 1",
                "Sequence case $r PONG LOAD*",
                "Sequence :"
            ]
        );
        assert_eq!(outline("if true; then"), None);
    }
}
