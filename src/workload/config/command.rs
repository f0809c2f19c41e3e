//! The command line of a server or Sentinel, from the manifest or from the image's entrypoint.

use crate::needs::Needs;
use crate::shell::base_name;
use crate::workload::flavours;
use crate::workload::start::Startup;
use crate::workload::start::entrypoint::Written;
use crate::workload::start::way::WayFiles;

/// The arguments of a server or Sentinel, without the program name.
pub(crate) struct Command {
    pub(crate) words: Vec<String>,
    /// The position of the arguments in the manifest's `command` and `args`. Arguments from a variable come after
    /// those.
    pub(crate) written: Option<Written>,
    /// The missing input, if more arguments may follow that are not known.
    pub(crate) hidden: Option<Needs>,
    /// True if the image's entrypoint generates the configuration file.
    pub(crate) is_made: bool,
    /// True if the first arguments come from the image rather than the manifest.
    pub(crate) is_of_image: bool,
}

impl Command {
    pub(crate) fn read(start: &Startup, files: &WayFiles, is_sentinel: bool) -> Self {
        let process = &start.process;
        let argv = &files.way.argv;
        let program = argv.first().map(|program| base_name(program));
        let is_program = program.is_some_and(|program| program.contains("-server") || program.contains("-sentinel"));
        let programs = usize::from(is_program);
        let mut command = Self {
            words: argv.iter().skip(programs).cloned().collect(),
            written: skip_words(process.written, programs),
            hidden: None,
            is_made: false,
            is_of_image: false,
        };
        // The image's start script passes its own arguments to the server first, and then the arguments that it
        // received.
        let mut script_arguments: Vec<String> = Vec::new();
        if flavours::makes_command_line(process) {
            let words = std::mem::take(&mut command.words);
            if files.way.is_of_image {
                script_arguments = words;
            }
            command.written = None;
        }
        if !is_program && command.words.is_empty() {
            command.is_of_image = true;
            command.words = flavours::own_words(start, files, is_sentinel);
            command.is_made = command.words.first().is_none_or(|first| first.starts_with("--"));
        }
        // Redis Stack's wrapper script passes a configuration file first, and its own options after the file.
        if command.is_made && script_arguments.first().is_some_and(|first| !first.starts_with("--")) {
            command.words.insert(0, script_arguments.remove(0));
            command.is_made = false;
        }
        if let Some(variable) = flavours::flags_variable(start.container, process) {
            let (words, hidden) = variable.words(start, files);
            command.words.extend(words);
            command.hidden = hidden;
        }
        if let Some(name) = flavours::doubtful_flags_variable(start)
            && start.environment.get(name).map_or(start.environment.may_hold(name), |flags| !flags.trim().is_empty())
        {
            command.hidden = Some(Needs::answer("how this version of the image takes {}").with(name));
        }
        command.words.extend(script_arguments);
        command
    }
}

/// Returns the position of a command line in the manifest, advanced by `word_count` arguments.
fn skip_words(written: Option<Written>, word_count: usize) -> Option<Written> {
    written.map(|written| Written { skipped: written.skipped + word_count, ..written })
}
