//! Lists the simple commands of a script in source order, without running or expanding anything.

use super::dialect::Dialect;
use super::parse::parse_with_memory_limit;
use super::syntax::{
    AssignedValue, CommandKind, CommandList, Connector, DeclareArgument, ParameterOperation, Pipeline, ShellCommand,
    ShellWord, VariableAssignment, WordPart,
};

/// The memory limit for the syntax tree of a script whose commands are listed.
const MAX_TREE_BYTES: usize = 256 << 10;

/// One simple command of a script, with its words as text.
///
/// A parameter is written as `$NAME`, or as `$NAME…` if an operator changes its value, and a command substitution as
/// `$(program)`. An assignment is listed as a command of the program `=`, the patterns of a `case` as a command `case`,
/// and a function definition as a command `function` followed by the commands of its body.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ScriptCommand {
    pub(crate) words: Vec<String>,
    pub(crate) preceding_operator: ControlOperator,
    /// True if the command is inside `$(…)`. Such a command is listed before the command that uses its output.
    pub(crate) is_substituted: bool,
}

/// The shell operator that precedes a command: `;` or a line break, `&&`, `||` or `|`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ControlOperator {
    Sequence,
    And,
    Or,
    Pipe,
}

/// Lists the simple commands of a script; `None` if the script can't be parsed to its end.
pub(crate) fn list_script_commands(script: &str) -> Option<Vec<ScriptCommand>> {
    // This fast path skips the parser: most probes are one plain command, and the rules read them often.
    let is_plain = script.bytes().all(|byte| byte.is_ascii_alphanumeric() || b" -_./".contains(&byte));
    if is_plain && (script.starts_with('/') || script.starts_with("redis-cli ")) {
        let words = script.split_whitespace().map(str::to_owned).collect();
        return Some(vec![ScriptCommand {
            words,
            preceding_operator: ControlOperator::Sequence,
            is_substituted: false,
        }]);
    }
    let parsed = parse_with_memory_limit(MAX_TREE_BYTES, script, Dialect::Bash);
    if parsed.syntax_error.is_some() {
        return None;
    }
    let mut outline = CommandCollector::default();
    outline.add_command_list(&parsed.list);
    Some(outline.commands)
}

#[derive(Default)]
struct CommandCollector {
    commands: Vec<ScriptCommand>,
    is_substituted: bool,
}

impl CommandCollector {
    fn add_command_list(&mut self, list: &CommandList) {
        for item in list {
            self.add_pipeline(&item.first, ControlOperator::Sequence);
            for (connector, pipeline) in &item.rest {
                self.add_pipeline(
                    pipeline,
                    if *connector == Connector::And { ControlOperator::And } else { ControlOperator::Or },
                );
            }
        }
    }

    fn add_pipeline(&mut self, pipeline: &Pipeline, preceding_operator: ControlOperator) {
        for (index, command) in pipeline.commands.iter().enumerate() {
            self.add_command(command, if index == 0 { preceding_operator } else { ControlOperator::Pipe });
        }
    }

    fn add_command(&mut self, command: &ShellCommand, preceding_operator: ControlOperator) {
        match &command.kind {
            CommandKind::Simple { assignments, words } => {
                self.add_assignments(assignments, preceding_operator);
                if !words.is_empty() {
                    self.add_simple_command(None, words, preceding_operator);
                }
            }
            CommandKind::Declare { arguments, .. } => {
                for argument in arguments {
                    match argument {
                        DeclareArgument::Assignment(assignment) => {
                            self.add_assignments([assignment], preceding_operator);
                        }
                        DeclareArgument::Word(word) => self.add_simple_command(Some("="), [word], preceding_operator),
                    }
                }
            }
            CommandKind::Group(body)
            | CommandKind::Subshell(body)
            | CommandKind::For { body, .. }
            | CommandKind::ArithmeticFor { body, .. } => self.add_command_list(body),
            CommandKind::If { branches, otherwise } => {
                for list in branches.iter().flat_map(|(condition, body)| [condition, body]).chain(otherwise) {
                    self.add_command_list(list);
                }
            }
            CommandKind::Loop { condition, body, .. } => {
                self.add_command_list(condition);
                self.add_command_list(body);
            }
            CommandKind::Case { subject, arms } => {
                let patterns = arms.iter().flat_map(|arm| &arm.patterns);
                self.add_simple_command(Some("case"), std::iter::once(subject).chain(patterns), preceding_operator);
                for arm in arms {
                    self.add_command_list(&arm.body);
                }
            }
            CommandKind::Function { name, body, .. } => {
                self.push_command(vec!["function".to_owned(), name.clone()], preceding_operator);
                self.add_command(body, ControlOperator::Sequence);
            }
            CommandKind::Condition(words) => self.add_simple_command(Some("[["), words, preceding_operator),
            CommandKind::Arithmetic(word) => self.add_simple_command(Some("[["), [word], preceding_operator),
        }
    }

    fn add_assignments<'w>(
        &mut self,
        assignments: impl IntoIterator<Item = &'w VariableAssignment>,
        preceding_operator: ControlOperator,
    ) {
        for assignment in assignments {
            let mut words = vec!["=".to_owned(), assignment.name.clone()];
            match &assignment.value {
                AssignedValue::Word(word) => words.push(self.render_word_and_collect_substituted_commands(&word.parts)),
                AssignedValue::Array(items) => {
                    words.extend(
                        items.iter().map(|(_, word)| self.render_word_and_collect_substituted_commands(&word.parts)),
                    );
                }
            }
            self.push_command(words, preceding_operator);
        }
    }

    fn add_simple_command<'w>(
        &mut self,
        program: Option<&str>,
        words: impl IntoIterator<Item = &'w ShellWord>,
        preceding_operator: ControlOperator,
    ) {
        let mut rendered: Vec<String> = program.map(str::to_owned).into_iter().collect();
        for word in words {
            rendered.push(self.render_word_and_collect_substituted_commands(&word.parts));
        }
        self.push_command(rendered, preceding_operator);
    }

    fn push_command(&mut self, words: Vec<String>, preceding_operator: ControlOperator) {
        self.commands.push(ScriptCommand { words, preceding_operator, is_substituted: self.is_substituted });
    }

    /// Returns the text of a word, and adds the commands inside its substitutions to the list.
    fn render_word_and_collect_substituted_commands(&mut self, parts: &[WordPart]) -> String {
        let mut text = String::new();
        for part in parts {
            match part {
                WordPart::Bare(piece) | WordPart::Quoted(piece) | WordPart::AnsiQuoted(piece) => text.push_str(piece),
                WordPart::DoubleQuoted(parts) => {
                    text.push_str(&self.render_word_and_collect_substituted_commands(parts));
                }
                WordPart::Parameter(parameter) => {
                    let keeps_value = matches!(
                        parameter.operation,
                        ParameterOperation::Value
                            | ParameterOperation::Default { .. }
                            | ParameterOperation::Assign { .. }
                            | ParameterOperation::Require { .. }
                    );
                    text.extend(["$", &parameter.name, if keeps_value { "" } else { "…" }]);
                }
                WordPart::Arithmetic(_) => text.push_str("$(())"),
                WordPart::Substitution(list) | WordPart::Process(list) => {
                    let (first, outer) = (self.commands.len(), std::mem::replace(&mut self.is_substituted, true));
                    self.add_command_list(list);
                    self.is_substituted = outer;
                    let program = self.commands.get(first).and_then(|step| step.words.first());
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
        list_script_commands(script)
            .unwrap()
            .iter()
            .map(|step| format!("{:?} {}", step.preceding_operator, step.words.join(" ")))
            .collect()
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
        assert_eq!(list_script_commands("if true; then"), None);
    }
}
