//! Loads the configuration for one execution path of a server's startup, from the command line and the files on that
//! path.

use std::sync::Arc;

use super::command::ServerArguments;
use super::places::ConfigPlaces;
use crate::kubernetes::{Place, text_at};
use crate::needs::Needs;
use crate::redis::{self, HardenedImage, Loaded, RefusalKind, Server};
use crate::shell::{AfterServerStart, SEVERAL_SERVERS};
use crate::workload::flavours::{WrongStart, find_wrong_start};
use crate::workload::start::Startup;
use crate::workload::start::way::{FilesAtStart, StartCommand};

/// The configuration that a server loads on one execution path of its startup.
#[derive(Debug, Clone)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
pub(crate) struct ExecutionPathConfig {
    pub(crate) loaded: Arc<Loaded>,
    pub(crate) places: Arc<ConfigPlaces>,
    /// The missing input that makes the server's whole configuration unknown; `None` if at most single files are
    /// unreadable.
    pub(crate) missing_input: Option<Needs>,
    /// The missing input for the first configuration file that could not be read; `None` if all were read.
    pub(super) first_unreadable_file: Option<Needs>,
    /// The next action of the start script after it has started the server, such as exiting with it or continuing with
    /// other commands.
    pub(crate) after: AfterServerStart,
    /// True if the image's entrypoint generates the configuration file.
    pub(crate) is_config_generated: bool,
    /// True if the server's first arguments come from the image rather than the manifest.
    pub(crate) starts_with_image_arguments: bool,
    /// True if an option that Plimsoll appends to the command line becomes a new directive, not a value of the previous
    /// option, at least in the newest server version that the image may contain.
    pub(crate) accepts_appended_options: bool,
    /// True if the image is from a known publisher. Any other image may contain a fork with additional directives.
    is_from_known_publisher: bool,
    /// The hardened image that the container runs, or that its image is declared to be like.
    pub(crate) hardened_image: Option<HardenedImage>,
    /// The reason why that image can't run the container's `command` or `args`.
    pub(crate) wrong_start: Option<WrongStart>,
}

impl ExecutionPathConfig {
    pub(crate) fn load_for_start_command(start: &Startup, command: &StartCommand, is_sentinel: bool) -> Self {
        let world = start.to_container_context();
        let files = FilesAtStart { world: &world, start_command: command };
        let ServerArguments {
            mut words,
            manifest_position: written,
            unknown_rest: hidden,
            is_config_generated: is_made,
            starts_with_image_arguments: is_of_image,
        } = ServerArguments::from_startup(start, &files, is_sentinel);
        let hidden = hidden.or_else(|| command.unknown_arguments.clone());
        if hidden.is_some() && words.last().is_some_and(|last| last.starts_with("--") && last != "--sentinel") {
            words.pop(); // The option's value may be the first of the unknown arguments.
        }
        let argv0 = if is_sentinel { "redis-sentinel" } else { "redis-server" };
        let args: Vec<Vec<u8>> = words.iter().map(|word| word.clone().into_bytes()).collect();
        let directory = command.directory.as_deref().unwrap_or(UNKNOWN_DIRECTORY);
        let stdin = command.stdin.as_deref().map(str::as_bytes);
        let server = identify_server_from_image(start);
        let loaded = redis::load(&redis::Start {
            server: &server,
            argv0,
            args: &args,
            working_dir: directory,
            stdin,
            files: &files,
        });
        let places = ConfigPlaces::new(start, command, written, &loaded);
        let is_bare = args.is_empty() && command.argv.is_empty() && !start.process.is_scripted;
        let is_baked = is_bare && server.may_bake_configuration();
        let baked = is_baked.then(|| Needs::thing("the configuration inside the image"));
        let hidden = hidden.or(baked);
        let unread = loaded.unseen.first().map(|unseen| files.describe_missing_input(unseen));
        let takes_options = loaded.takes_options || server.newest_parser_reads_appended_option_as_own_directive(&args);
        let (loaded, places) = (Arc::new(loaded), Arc::new(places));
        Self {
            loaded,
            places,
            missing_input: hidden,
            first_unreadable_file: unread,
            after: command.after,
            is_config_generated: is_made,
            starts_with_image_arguments: is_of_image,
            accepts_appended_options: takes_options,
            is_from_known_publisher: !server.may_bake_configuration(),
            hardened_image: HardenedImage::identify(text_at(start.container, "/image")),
            wrong_start: find_wrong_start(start),
        }
    }

    /// Returns true if the server is the container's main process, with no shell remaining as its parent.
    pub(crate) fn is_server_main_process(&self) -> bool {
        self.after == AfterServerStart::ShellReplaced
    }

    /// Returns true if a script runs the server in the foreground and exits with it.
    pub(crate) fn script_waits_for_server_then_exits(&self) -> bool {
        self.after == AfterServerStart::ExitsWithServer
    }

    /// Returns true if the container exits at startup on this execution path, unless its Redis version is newer than
    /// those that Plimsoll knows.
    pub(crate) fn exits_unless_redis_is_newer_than_known(&self) -> bool {
        self.loaded.needs_newer_release
            && self.after != AfterServerStart::ContinuesAfterExit
            && self.missing_input.is_none()
    }

    /// Returns true if the container exits at startup on this execution path because of `directive_name`, a directive
    /// that Plimsoll does not know. This presumes that the image's Redis version does not know it either.
    pub(crate) fn exits_on_unknown_directive(&self, directive_name: &str) -> bool {
        let mut problems = self.loaded.problems.iter();
        let has_line =
            problems.any(|problem| problem.directive.as_deref() == Some(directive_name) && !problem.placeholder);
        let is_server = self.loaded.mode == redis::Mode::Server; // Some Sentinel versions skip unknown directives.
        has_line
            && is_server
            && self.is_from_known_publisher
            && self.after != AfterServerStart::ContinuesAfterExit
            && self.missing_input.is_none()
    }

    /// Returns true if the container exits on this execution path at this line, with a refusal of `kind`.
    pub(super) fn exits_at(&self, directive: Option<&str>, line: &Place, kind: RefusalKind) -> bool {
        let mut origins = self
            .loaded
            .problems
            .iter()
            .filter(|own| own.directive.as_deref() == directive)
            .filter_map(|own| own.origin.as_ref());
        let is_refused = origins.any(|origin| {
            let place = Place { column: line.column, ..self.places.place_of_directive(origin) };
            place == *line && self.loaded.refusals.contains(&(origin.clone(), kind))
        });
        is_refused && self.after != AfterServerStart::ContinuesAfterExit && self.missing_input.is_none()
    }

    /// Returns the missing input for any part of the configuration that could not be read; `None` if all was read.
    pub(crate) fn find_missing_input(&self) -> Option<Needs> {
        self.missing_input.clone().or_else(|| self.first_unreadable_file.clone())
    }

    /// Returns the missing input for an unreadable file that could change the directive `directive_name`; `None` if
    /// there is no such file.
    pub(crate) fn missing_input_if_unreadable_file_may_set_directive(&self, directive_name: &str) -> Option<Needs> {
        let needs = self.first_unreadable_file.as_ref()?;
        if self.loaded.is_certain(directive_name) { None } else { Some(needs.clone()) }
    }
}

/// Returns the missing input to report when a value differs between the execution paths of a start script. Usually that
/// is the answer to which branch of the script runs.
pub(crate) fn missing_input_when_execution_paths_differ(path_configs: &[ExecutionPathConfig]) -> Needs {
    let is_followed_by = |after| path_configs.iter().any(|path_config| path_config.after == after);
    if is_followed_by(AfterServerStart::RunsConcurrently) {
        SEVERAL_SERVERS
    } else if is_followed_by(AfterServerStart::ContinuesAfterExit) {
        Needs::answer("which server runs: the start script starts another one when the first ends")
    } else {
        Needs::branch("runs")
    }
}

/// Identifies the server product and version from the container's image.
fn identify_server_from_image(start: &Startup) -> Server {
    let server = Server::of_image(text_at(start.container, "/image"));
    if start.process.has_command { server.without_entrypoint() } else { server }
}

/// The stand-in for an unknown working directory. It is a placeholder, so that no relative path resolves to a known
/// file.
const UNKNOWN_DIRECTORY: &str = "/${working directory}";
