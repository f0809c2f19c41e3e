//! Parses the command line of a server: a configuration file, `--name value…` options, and `-` for standard input.

use super::line::{double_quote_and_escape_word, split_line};
use super::versions::{OptionSyntax, ReleaseSet};

/// The command line of a server, split into the configuration file and the options.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct ParsedCommandLine {
    /// The path of the configuration file; `None` if there is no argument, or the first is an option.
    pub(crate) file: Option<Vec<u8>>,
    /// True if the server also reads configuration from standard input.
    pub(crate) reads_stdin: bool,
    /// The command-line options as lines of redis.conf, as the server converts them: `--port 6380` becomes `port
    /// "6380"`.
    pub(crate) options: Vec<u8>,
    /// For each redis.conf line that the options are converted to, the index of the argument that starts the line.
    pub(crate) line_start_indexes: Vec<usize>,
    /// True if the server only prints something and exits, as with `--version` or `--help`.
    pub(crate) exits: bool,
}

/// A parsed command line, with the releases that parse it to this result.
pub(crate) struct CommandLineForReleases {
    pub(crate) arguments: ParsedCommandLine,
    pub(crate) releases: ReleaseSet,
}

/// Parses `args` as each of `releases` does, and groups the releases that get the same result, newest first.
pub(crate) fn parse_command_line_per_release(args: &[Vec<u8>], releases: ReleaseSet) -> Vec<CommandLineForReleases> {
    let mut readings: Vec<CommandLineForReleases> = Vec::new();
    for syntax in [
        OptionSyntax::BareSaveAndSentinel,
        OptionSyntax::BareSave,
        OptionSyntax::ValueRequired,
        OptionSyntax::AlwaysStartsOption,
    ] {
        let group = releases.intersection(ReleaseSet::matching(|release| release.option_syntax == syntax));
        if group.is_empty() {
            continue;
        }
        let arguments = parse_command_line(args, syntax);
        match readings.iter_mut().find(|reading| reading.arguments == arguments) {
            Some(reading) => reading.releases = reading.releases.union(group),
            None => readings.push(CommandLineForReleases { arguments, releases: group }),
        }
    }
    readings
}

/// Returns true if all of `releases` parse an option appended to `args` as a new directive. Returns false if a release
/// would take it as the value of the preceding option, which lacks its own value.
pub(crate) fn all_releases_read_appended_option_as_own_directive(args: &[Vec<u8>], releases: ReleaseSet) -> bool {
    let option = [b"--maxmemory".to_vec(), b"1".to_vec()];
    let longer = [args, &option].concat();
    let line = parse_command_line(&option, OptionSyntax::AlwaysStartsOption).options;
    [
        OptionSyntax::BareSaveAndSentinel,
        OptionSyntax::BareSave,
        OptionSyntax::ValueRequired,
        OptionSyntax::AlwaysStartsOption,
    ]
    .into_iter()
    .all(|syntax| {
        if releases.intersection(ReleaseSet::matching(|release| release.option_syntax == syntax)).is_empty() {
            return true;
        }
        let (before, after) = (parse_command_line(args, syntax), parse_command_line(&longer, syntax));
        let added = after.options.strip_prefix(before.options.as_slice());
        let added = added.map(|added| added.strip_prefix(b"\n").unwrap_or(added));
        added == Some(line.as_slice()) && before.file == after.file && before.reads_stdin == after.reads_stdin
    })
}

/// Returns the options among `args` as lines of redis.conf.
pub(super) fn convert_options_to_config_text(args: &[Vec<u8>]) -> Vec<u8> {
    parse_command_line(args, OptionSyntax::AlwaysStartsOption).options
}

fn parse_command_line(args: &[Vec<u8>], syntax: OptionSyntax) -> ParsedCommandLine {
    let mut parsed = ParsedCommandLine::default();
    let Some(first) = args.first() else { return parsed };
    let exits_at_once = match first.as_slice() {
        b"-v" | b"--version" | b"-h" | b"--help" | b"--test-memory" => true,
        b"--check-system" => syntax != OptionSyntax::AlwaysStartsOption,
        _ => false,
    };
    if exits_at_once {
        parsed.exits = true;
        return parsed;
    }
    let skip = usize::from(first.first() != Some(&b'-'));
    if skip == 1 {
        parsed.file = Some(first.clone());
    }
    // True if the preceding option has its value, so that the next `--x` starts a new option.
    let mut is_option_complete = true;
    for (index, argument) in args.iter().enumerate().skip(skip) {
        let is_last = index + 1 == args.len();
        if argument == b"-" && (index == 0 || is_last) {
            parsed.reads_stdin = true;
        } else if is_option_complete && argument.starts_with(b"--") {
            parsed.start_config_line_for_option(index, argument);
            is_option_complete =
                parsed.fill_bare_save_and_check_if_new_option_may_follow(argument, args.get(index + 1), syntax);
        } else {
            if parsed.line_start_indexes.is_empty() {
                parsed.line_start_indexes.push(index);
            }
            parsed.options.extend(double_quote_and_escape_word(argument));
            parsed.options.push(b' ');
            is_option_complete = true;
        }
    }
    parsed
}

impl ParsedCommandLine {
    /// Starts a new redis.conf line in `self.options` for `argument`, an option such as `--port` at `argument_index` on
    /// the command line.
    fn start_config_line_for_option(&mut self, argument_index: usize, argument: &[u8]) {
        if !self.options.is_empty() {
            self.options.push(b'\n');
        }
        self.line_start_indexes.push(argument_index);
        self.options.extend(argument.get(2..).unwrap_or_default());
        self.options.push(b' ');
    }

    /// Returns true if the option `argument` is complete, so that a following `--…` starts a new line and is not its
    /// value. Appends `""` to a `--save` that has no value.
    fn fill_bare_save_and_check_if_new_option_may_follow(
        &mut self,
        argument: &[u8],
        next_argument: Option<&Vec<u8>>,
        syntax: OptionSyntax,
    ) -> bool {
        match syntax {
            OptionSyntax::AlwaysStartsOption => return true,
            OptionSyntax::ValueRequired => return false,
            OptionSyntax::BareSave | OptionSyntax::BareSaveAndSentinel => {}
        }
        if split_line(argument).map_or(0, |words| words.len()) != 1 {
            return true; // The name and the value are one argument, as in `"--port 6380"`.
        }
        let is_option_next = next_argument.is_some_and(|next| next.starts_with(b"--"));
        if argument.eq_ignore_ascii_case(b"--save") && (is_option_next || next_argument.is_none()) {
            self.options.extend(b"\"\"");
            return is_option_next;
        }
        syntax == OptionSyntax::BareSaveAndSentinel && argument.eq_ignore_ascii_case(b"--sentinel") && is_option_next
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::redis::Server;

    #[test]
    fn detects_whether_an_appended_option_starts_a_new_directive() {
        for (image, args, expected) in [
            ("redis:7.4", &["--appendonly", "yes"][..], true),
            ("redis:7.0.2", &["--appendonly", "yes"], true),
            ("redis:7.4", &["/etc/redis.conf"], true),
            ("redis:7.4", &[], true),
            ("redis:7.4", &["--requirepass x"], true),
            ("redis:7.0.2", &["--requirepass x"], false),
            ("redis:7.0.15", &["--save"], true),
            ("redis:7.0.2", &["--save"], false),
            ("redis:7.4", &["--appendonly"], false),
            ("redis:7.4", &["-"], true),
            ("redis:7.4", &["--port", "1", "-"], false),
        ] {
            let args: Vec<Vec<u8>> = args.iter().map(|word| word.as_bytes().to_vec()).collect();
            assert_eq!(
                all_releases_read_appended_option_as_own_directive(&args, Server::of_image(image).releases),
                expected,
                "{image} {args:?}"
            );
        }
    }
}
