//! The syntax tree of a shell script: POSIX `sh`, and the bash extensions that start scripts use.

use std::sync::Arc;

/// A sequence of commands that run one after the other.
pub(crate) type CommandList = Vec<AndOrList>;

/// Pipelines joined by `&&` and `||`, which form one entry of a command list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct AndOrList {
    /// The pipeline before the first `&&` or `||`, which always runs.
    pub(crate) first: Pipeline,
    /// The later pipelines, each with the `&&` or `||` before it. Both operators have the same precedence.
    pub(crate) rest: Vec<(Connector, Pipeline)>,
    /// True if the list ends in `&`, and so runs in the background.
    pub(crate) is_background: bool,
}

impl AndOrList {
    /// Returns the `if` or `case` command if the list consists of that command alone, without redirections; `None`
    /// otherwise. The failure of such a command does not end a script under `set -e`.
    pub(crate) fn as_lone_if_or_case(&self) -> Option<&ShellCommand> {
        let [command] = self.first.commands.as_slice() else { return None };
        let is_branching = matches!(command.kind, CommandKind::If { .. } | CommandKind::Case { .. });
        let is_alone = self.rest.is_empty() && !self.is_background && !self.first.is_negated;
        (is_branching && is_alone && command.redirects.is_empty()).then_some(command)
    }
}

/// The operator between two pipelines.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Connector {
    /// `&&` runs the next pipeline if the previous one succeeded.
    And,
    /// `||` runs the next pipeline if the previous one failed.
    Or,
}

/// Commands joined by `|`: the output of each is the input of the next.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Pipeline {
    /// True if `!` precedes the pipeline.
    pub(crate) is_negated: bool,
    /// True if bash's `time` precedes the pipeline. `time` writes to the standard error and changes nothing else.
    pub(crate) is_timed: bool,
    /// The commands of the pipeline; never empty.
    pub(crate) commands: Vec<ShellCommand>,
}

impl Pipeline {
    /// Returns true if the pipeline is a single compound command that runs in the current shell, not in a subshell.
    pub(crate) fn is_one_group_if_case_or_loop(&self) -> bool {
        let [command] = self.commands.as_slice() else { return false };
        matches!(
            command.kind,
            CommandKind::Group(_)
                | CommandKind::If { .. }
                | CommandKind::Loop { .. }
                | CommandKind::For { .. }
                | CommandKind::ArithmeticFor { .. }
                | CommandKind::Case { .. }
        )
    }
}

/// One command with its redirections.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ShellCommand {
    pub(crate) kind: CommandKind,
    /// The redirections, in source order.
    pub(crate) redirects: Vec<Redirect>,
    /// The line of the script on which the command begins, counted from 1.
    pub(crate) line: u32,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum CommandKind {
    /// A simple command: `A=b program word …`. If there are no words, the assignments persist in the shell.
    Simple { assignments: Vec<VariableAssignment>, words: Vec<ShellWord> },
    /// An unquoted `declare`, `typeset`, `local`, `export` or `readonly`, which is never parsed as `Simple`. bash does
    /// not split the value of an argument that is an assignment; dash splits it like any other word.
    Declare { assignments: Vec<VariableAssignment>, program: String, arguments: Vec<DeclareArgument> },
    /// A brace group: `{ …; }`.
    Group(CommandList),
    /// A subshell: `( … )`.
    Subshell(CommandList),
    /// An `if` command. `branches` has a condition and a body for the `if` and for each `elif`.
    If { branches: Vec<(CommandList, CommandList)>, otherwise: Option<CommandList> },
    /// A `while` or `until` loop.
    Loop { is_until: bool, condition: CommandList, body: CommandList },
    /// A `for NAME in …` loop. Without `in`, `words` is `None` and the loop runs over the positional parameters.
    For { name: String, words: Option<Vec<ShellWord>>, body: CommandList },
    /// bash's `for ((…; …; …))` loop.
    ArithmeticFor { init: ShellWord, condition: ShellWord, step: ShellWord, body: CommandList },
    /// A `case … in` command.
    Case { subject: ShellWord, arms: Vec<CaseArm> },
    /// A function definition: `NAME() …` or `function NAME …`.
    Function { name: String, body: Arc<ShellCommand>, is_keyword: bool },
    /// The words of bash's `[[ … ]]`. `&&`, `||`, `(`, `)`, `<`, `>`, `!` and the test operators are unquoted literals.
    Condition(Vec<ShellWord>),
    /// bash's arithmetic command: `(( … ))`.
    Arithmetic(ShellWord),
}

/// An argument of a command that declares variables.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum DeclareArgument {
    /// An option, a variable name, or a word such as `A={a,b}`, whose braces bash expands before it reads the
    /// assignment.
    Word(ShellWord),
    Assignment(VariableAssignment),
}

/// One branch of a `case`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct CaseArm {
    pub(crate) patterns: Vec<ShellWord>,
    pub(crate) body: CommandList,
    pub(crate) end: CaseArmEnd,
}

/// The terminator of a branch of a `case`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CaseArmEnd {
    /// `;;` ends the `case` command.
    Leave,
    /// bash's `;&` also runs the body of the next branch.
    FallThrough,
    /// bash's `;;&` goes on to test the patterns of the next branches.
    TryNext,
}

/// A `NAME=value`, either before a command or on its own.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct VariableAssignment {
    pub(crate) name: String,
    /// The array index in bash's `NAME[index]=value`; `None` for an assignment without an index.
    pub(crate) index: Option<ShellWord>,
    /// True for bash's `NAME+=value`.
    pub(crate) is_append: bool,
    pub(crate) value: AssignedValue,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum AssignedValue {
    Word(ShellWord),
    /// bash's array literal `( … )`. Each element may have an index: `[index]=value`.
    Array(Vec<(Option<ShellWord>, ShellWord)>),
}

/// A redirection of a command's input or output.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Redirect {
    /// The number before the operator; `None` for the operator's default descriptor (0 or 1).
    pub(crate) descriptor: Option<u32>,
    pub(crate) kind: RedirectKind,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum RedirectKind {
    /// `< file` reads from the file.
    Read(ShellWord),
    /// `> file` or `>| file` empties the file and writes to it.
    Write(ShellWord),
    /// `>> file` appends to the file.
    Append(ShellWord),
    /// `<> file` opens the file for reading and writing.
    ReadWrite(ShellWord),
    /// `<& n` or `>& n` duplicates or closes a descriptor. The word is a number, `-`, a number followed by `-`, or has
    /// expansions. `Redirect::descriptor` is always set for this kind.
    Duplicate(ShellWord),
    /// bash's `&> file` or `>& file`, which redirects the standard output and the standard error.
    WriteBoth(ShellWord),
    /// bash's `&>> file`, which appends the standard output and the standard error.
    AppendBoth(ShellWord),
    /// The body of a here-document (`<< DELIMITER`), which has expansions only if the delimiter is unquoted.
    HereDocument(ShellWord),
    /// bash's here-string `<<< word`. A line break is appended to the word.
    HereString(ShellWord),
}

/// A word of a script, before expansion.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct ShellWord {
    pub(crate) parts: Vec<WordPart>,
}

impl ShellWord {
    /// Returns the word's text if it is a single literal without quotes or expansions; `None` otherwise.
    pub(crate) fn as_unquoted_literal(&self) -> Option<&str> {
        match self.parts.as_slice() {
            [WordPart::Bare(text)] => Some(text),
            _ => None,
        }
    }

    /// Returns the word's text if it is a single literal without expansions, quoted or not; `None` otherwise.
    pub(crate) fn as_literal(&self) -> Option<&str> {
        let parts = if let [WordPart::DoubleQuoted(parts)] = self.parts.as_slice() { parts } else { &self.parts };
        match parts.as_slice() {
            [WordPart::Bare(text) | WordPart::Quoted(text)] => Some(text),
            _ => None,
        }
    }
}

/// A literal, a quoted string or an expansion within a shell word.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum WordPart {
    /// Unquoted characters, in which globs, a tilde and braces are special. `(`, `|` and `)` occur only as part of a
    /// pattern such as `@(a|b)` or of a bash regular expression.
    Bare(String),
    /// Quoted characters: in `'…'`, after a backslash, or literal text inside `"…"`.
    Quoted(String),
    /// bash's `$'…'`, with its escapes decoded. dash reads the `$` as a literal character.
    AnsiQuoted(String),
    /// The parts inside `"…"`. The list may be empty, and never contains an unquoted literal.
    DoubleQuoted(Vec<WordPart>),
    /// A parameter expansion: `$NAME` or `${…}`.
    Parameter(Box<ParameterExpansion>),
    /// A command substitution: `$(…)` or `` `…` ``.
    Substitution(Arc<CommandList>),
    /// An arithmetic expansion, `$((…))`. The expression is first expanded as if it were in double quotes.
    Arithmetic(Box<ShellWord>),
    /// bash's process substitution: `<(…)` or `>(…)`.
    Process(Arc<CommandList>),
}

/// A parameter expansion: `$NAME`, or `${NAME}` with an optional array index and operation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ParameterExpansion {
    /// A variable name, the number of a positional parameter, or one of `@*#?-$!`.
    pub(crate) name: String,
    /// The array index in `${NAME[…]}`; `None` if the expansion has no index.
    pub(crate) index: Option<ArrayIndex>,
    pub(crate) operation: ParameterOperation,
}

impl ParameterExpansion {
    /// Returns true if the expansion uses a bash extension, which other shells may reject.
    pub(crate) fn uses_bash_extension(&self) -> bool {
        let is_posix = matches!(
            self.operation,
            ParameterOperation::Value
                | ParameterOperation::Length
                | ParameterOperation::Default { .. }
                | ParameterOperation::Assign { .. }
                | ParameterOperation::Require { .. }
                | ParameterOperation::Alternative { .. }
                | ParameterOperation::RemovePrefix { .. }
                | ParameterOperation::RemoveSuffix { .. }
        );
        self.index.is_some() || !is_posix
    }
}

/// The subscript in bash's `${NAME[…]}`, which selects one element of an array or all of them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum ArrayIndex {
    /// `[@]` expands to each element as a separate word.
    Each,
    /// `[*]` expands to all elements, joined into one word if quoted.
    Joined,
    At(ShellWord),
}

/// The operation that `${…}` applies to the parameter's value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum ParameterOperation {
    /// `${NAME}` gives the value unchanged.
    Value,
    /// `${#NAME}` gives the length of the value.
    Length,
    /// bash's indirect expansion: `${!NAME}`.
    Indirect,
    /// bash's `${!NAME[@]}`, which lists the indices of an array.
    Keys,
    /// bash's `${!PREFIX*}`, which lists the variable names with that prefix.
    Names,
    /// `${NAME-word}` gives `word` if the variable is unset. With a colon, as in `${NAME:-word}`, an empty value counts
    /// as unset; the same goes for `=`, `?` and `+`.
    Default { with_colon: bool, word: ShellWord },
    /// `${NAME=word}` assigns `word` to the variable if the variable is unset.
    Assign { with_colon: bool, word: ShellWord },
    /// `${NAME?word}` exits the shell with the message `word` if the variable is unset.
    Require { with_colon: bool, word: ShellWord },
    /// `${NAME+word}` gives `word` if the variable is set, and otherwise an empty text.
    Alternative { with_colon: bool, word: ShellWord },
    /// `${NAME#pattern}` removes the shortest matching prefix, and `##` the longest.
    RemovePrefix { is_longest: bool, pattern: ShellWord },
    /// `${NAME%pattern}` removes the shortest matching suffix, and `%%` the longest.
    RemoveSuffix { is_longest: bool, pattern: ShellWord },
    /// bash's `${NAME/pattern/with}`. Since bash 5.2, an unquoted `&` in `with` stands for the matched text; in older
    /// versions it is literal.
    Replace { place: ReplaceScope, pattern: ShellWord, with: ShellWord },
    /// bash's `${NAME:offset:length}`.
    Substring { offset: ShellWord, length: Option<ShellWord> },
    /// bash's case conversion: `${NAME^^}` and `${NAME,,}`, or `^` and `,` for the first character only. A conversion
    /// with a pattern is parsed as `Other`.
    Case { is_upper: bool, is_all: bool },
    /// Any other syntax inside `${…}`. The parameter's name may then be empty.
    Other,
}

/// The matches that `${NAME/pattern/with}` replaces.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ReplaceScope {
    /// `/` replaces the first match.
    First,
    /// `//` replaces every match.
    All,
    /// `/#` replaces a match at the start of the value.
    Start,
    /// `/%` replaces a match at the end of the value.
    End,
}
