//! The command line of a server or Sentinel, from the manifest or from the image's entrypoint.

use crate::needs::Needs;
use crate::shell::base_name;
use crate::workload::flavours;
use crate::workload::start::Startup;
use crate::workload::start::entrypoint::ArgvPosition;
use crate::workload::start::way::FilesAtStart;

/// The arguments of a server or Sentinel, without the program name.
pub(crate) struct ServerArguments {
    pub(crate) words: Vec<String>,
    /// The position of the server's arguments in the manifest's `command` and `args`; `None` if a script builds them.
    /// Arguments from an environment variable follow those of the manifest.
    pub(crate) manifest_position: Option<ArgvPosition>,
    /// The missing input, if the server may get further arguments that Plimsoll can't read, such as flags from a
    /// Secret; `None` if the command line is complete.
    pub(crate) unknown_rest: Option<Needs>,
    /// True if the image's entrypoint generates the configuration file.
    pub(crate) is_config_generated: bool,
    /// True if the first arguments come from the image rather than the manifest.
    pub(crate) starts_with_image_arguments: bool,
}

impl ServerArguments {
    pub(crate) fn from_startup(start: &Startup, files: &FilesAtStart, is_sentinel: bool) -> Self {
        let process = &start.process;
        let argv = &files.start_command.argv;
        let program = argv.first().map(|program| base_name(program));
        let is_program = program.is_some_and(|program| program.contains("-server") || program.contains("-sentinel"));
        let programs = usize::from(is_program);
        let mut command = Self {
            words: argv.iter().skip(programs).cloned().collect(),
            manifest_position: advance_argv_position(process.argv_position, programs),
            unknown_rest: None,
            is_config_generated: false,
            starts_with_image_arguments: false,
        };
        // The image's start script passes its own arguments to the server first, and then the arguments that it
        // received.
        let mut script_arguments: Vec<String> = Vec::new();
        if flavours::image_script_builds_command_line(process) {
            let words = std::mem::take(&mut command.words);
            if files.start_command.uses_image_script {
                script_arguments = words;
            }
            command.manifest_position = None;
        }
        if !is_program && command.words.is_empty() {
            command.starts_with_image_arguments = true;
            command.words = flavours::list_image_default_arguments(start, files, is_sentinel);
            command.is_config_generated = command.words.first().is_none_or(|first| first.starts_with("--"));
        }
        if let Some(file) = flavours::find_config_file_put_before_options(start) {
            command.words.insert(0, file.to_owned());
        }
        // Redis Stack's wrapper script passes a configuration file first, and its own options after the file.
        if command.is_config_generated && script_arguments.first().is_some_and(|first| !first.starts_with("--")) {
            command.words.insert(0, script_arguments.remove(0));
            command.is_config_generated = false;
        }
        if let Some(variable) = flavours::find_extra_flags_env_variable(start.container, process) {
            let (words, hidden) = variable.read_arguments_up_to_first_unknown(start, files);
            command.words.extend(words);
            command.unknown_rest = hidden;
        }
        if let Some(name) = flavours::find_flags_variable_the_image_may_ignore(start)
            && start
                .environment
                .get_value_if_declared_and_fully_known(name)
                .map_or(start.environment.may_declare_variable(name), |flags| !flags.trim().is_empty())
        {
            command.unknown_rest = Some(Needs::answer("how this version of the image takes {}").with(name));
        }
        command.words.extend(script_arguments);
        command
    }
}

/// Returns the position of a command line in the manifest, advanced by `word_count` arguments.
fn advance_argv_position(position: Option<ArgvPosition>, word_count: usize) -> Option<ArgvPosition> {
    position.map(|position| ArgvPosition { skipped: position.skipped + word_count, ..position })
}
