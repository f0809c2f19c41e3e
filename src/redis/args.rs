//! Parses the command line of a server: a configuration file, `--name value…` options, and `-` for standard input.

use super::line::{quoted, split_line};
use super::versions::{Options, Releases};

/// The command line of a server, split into the configuration file and the options.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Arguments {
    /// The path of the configuration file, if the first argument is not an option.
    pub(crate) file: Option<Vec<u8>>,
    /// True if the server also reads configuration from standard input.
    pub(crate) stdin: bool,
    /// The options in redis.conf syntax, one a line, as the server converts them.
    pub(crate) options: Vec<u8>,
    /// For each line of `options`, the index of the argument that starts the line.
    pub(crate) began: Vec<usize>,
    /// True if the server only prints something and exits, as with `--version` or `--help`.
    pub(crate) exits: bool,
}

/// A parsed command line, with the releases that parse it to this result.
pub(crate) struct Reading {
    pub(crate) arguments: Arguments,
    pub(crate) releases: Releases,
}

/// Parses `args` as each of `releases` does, and groups the releases that get the same result, newest first.
pub(crate) fn readings(args: &[Vec<u8>], releases: Releases) -> Vec<Reading> {
    let mut readings: Vec<Reading> = Vec::new();
    for syntax in [Options::Free, Options::Saved, Options::Valued, Options::Each] {
        let group = releases.and(Releases::which(|release| release.options == syntax));
        if group.is_empty() {
            continue;
        }
        let arguments = take_apart(args, syntax);
        match readings.iter_mut().find(|reading| reading.arguments == arguments) {
            Some(reading) => reading.releases = reading.releases.with(group),
            None => readings.push(Reading { arguments, releases: group }),
        }
    }
    readings
}

/// Returns true if all of `releases` parse an option appended to `args` as a new directive. Some releases would parse
/// it as the value of the preceding option.
pub(crate) fn takes_more(args: &[Vec<u8>], releases: Releases) -> bool {
    let option = [b"--maxmemory".to_vec(), b"1".to_vec()];
    let longer = [args, &option].concat();
    let line = take_apart(&option, Options::Each).options;
    [Options::Free, Options::Saved, Options::Valued, Options::Each].into_iter().all(|syntax| {
        if releases.and(Releases::which(|release| release.options == syntax)).is_empty() {
            return true;
        }
        let (before, after) = (take_apart(args, syntax), take_apart(&longer, syntax));
        let added = after.options.strip_prefix(before.options.as_slice());
        let added = added.map(|added| added.strip_prefix(b"\n").unwrap_or(added));
        added == Some(line.as_slice()) && before.file == after.file && before.stdin == after.stdin
    })
}

fn take_apart(args: &[Vec<u8>], syntax: Options) -> Arguments {
    let mut parsed = Arguments::default();
    let Some(first) = args.first() else { return parsed };
    let exits_at_once = match first.as_slice() {
        b"-v" | b"--version" | b"-h" | b"--help" | b"--test-memory" => true,
        b"--check-system" => syntax != Options::Each,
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
            parsed.stdin = true;
        } else if is_option_complete && argument.starts_with(b"--") {
            parsed.begin_option(index, argument);
            is_option_complete = parsed.has_value(argument, args.get(index + 1), syntax);
        } else {
            if parsed.began.is_empty() {
                parsed.began.push(index);
            }
            parsed.options.extend(quoted(argument));
            parsed.options.push(b' ');
            is_option_complete = true;
        }
    }
    parsed
}

impl Arguments {
    /// Starts a new line in `options` for the option `argument`, which is at `index` on the command line.
    fn begin_option(&mut self, index: usize, argument: &[u8]) {
        if !self.options.is_empty() {
            self.options.push(b'\n');
        }
        self.began.push(index);
        self.options.extend(argument.get(2..).unwrap_or_default());
        self.options.push(b' ');
    }

    /// Returns true if the option `argument` is complete, so that a following `--…` starts a new line and is not its
    /// value. Appends `""` to a `--save` that has no value.
    fn has_value(&mut self, argument: &[u8], next_argument: Option<&Vec<u8>>, syntax: Options) -> bool {
        match syntax {
            Options::Each => return true,
            Options::Valued => return false,
            Options::Saved | Options::Free => {}
        }
        if split_line(argument).map_or(0, |words| words.len()) != 1 {
            return true; // The name and the value are one argument, as in `"--port 6380"`.
        }
        let is_option_next = next_argument.is_some_and(|next| next.starts_with(b"--"));
        if argument.eq_ignore_ascii_case(b"--save") && (is_option_next || next_argument.is_none()) {
            self.options.extend(b"\"\"");
            return is_option_next;
        }
        syntax == Options::Free && argument.eq_ignore_ascii_case(b"--sentinel") && is_option_next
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
            assert_eq!(takes_more(&args, Server::of_image(image).releases), expected, "{image} {args:?}");
        }
    }
}
