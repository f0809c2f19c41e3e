//! The command line of a server or Sentinel: its own words, or those of its image.

use crate::needs::Needs;
use crate::shell::base_name;
use crate::workload::flavours;
use crate::workload::start::Startup;
use crate::workload::start::entrypoint::Written;
use crate::workload::start::way::WayFiles;

/// The arguments behind the program.
pub(crate) struct Command {
    pub(crate) words: Vec<String>,
    /// Their position in the manifest; words from a variable follow them.
    pub(crate) written: Option<Written>,
    /// Why more may follow.
    pub(crate) hidden: Option<Needs>,
    /// Whether the image's entrypoint makes the configuration file.
    pub(crate) is_made: bool,
    /// Whether the image, not the manifest, gives the first words.
    pub(crate) is_of_image: bool,
}

impl Command {
    pub(crate) fn read(start: &Startup, files: &WayFiles, sentinel: bool) -> Self {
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
        // What the image's script is given comes behind what it says itself.
        let mut given: Vec<String> = Vec::new();
        if flavours::makes_command_line(process) {
            let words = std::mem::take(&mut command.words);
            if files.way.is_of_image {
                given = words;
            }
            command.written = None;
        }
        if !is_program && command.words.is_empty() {
            command.is_of_image = true;
            command.words = flavours::own_words(start, files, sentinel);
            command.is_made = command.words.first().is_none_or(|first| first.starts_with("--"));
        }
        // Redis Stack's wrapper takes a file, and puts its own options behind that.
        if command.is_made && given.first().is_some_and(|first| !first.starts_with("--")) {
            command.words.insert(0, given.remove(0));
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
        command.words.extend(given);
        command
    }
}

/// The position of a command line in the manifest, after skipping this many words.
fn skip_words(written: Option<Written>, words: usize) -> Option<Written> {
    written.map(|written| Written { skipped: written.skipped + words, ..written })
}
