//! One way to start a server, handed to the grammar of redis-server with the files that it finds then.

use std::sync::Arc;

use super::command::Command;
use super::places::Places;
use crate::kubernetes::text;
use crate::needs::Needs;
use crate::redis::{self, Loaded, Origin, Server};
use crate::shell::{After, SEVERAL_SERVERS};
use crate::workload::start::Startup;
use crate::workload::start::way::{StartCommand, WayFiles};

/// What one way to start comes to.
#[derive(Debug, Clone)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
pub(crate) struct LoadedWay {
    pub(crate) loaded: Arc<Loaded>,
    pub(crate) places: Arc<Places>,
    /// What it would take to see anything of it.
    pub(crate) hidden: Option<Needs>,
    /// What it would take to read the first file that could not be.
    unread: Option<Needs>,
    /// What comes after it.
    pub(crate) after: After,
    /// Whether the image's entrypoint makes the configuration file.
    pub(crate) is_made: bool,
    /// Whether the image, not the manifest, gives the first words.
    pub(crate) is_of_image: bool,
    /// Whether an option after its words begins a line of its own, at least in the newest version that the image may hold.
    pub(crate) takes_options: bool,
    /// Whether it has a line that only a release without a table may take.
    needs_newer_release: bool,
    /// Whether a known maker has built the image. Anybody else's may hold a fork with directives of its own.
    is_of_known_maker: bool,
    /// The folder of the first `dir` that was refused, and the line that names it.
    pub(crate) missing_directory: Option<(String, Origin)>,
}

impl LoadedWay {
    pub(crate) fn read(start: &Startup, way: &StartCommand, sentinel: bool) -> Self {
        let world = start.world();
        let files = WayFiles { world: &world, way };
        let Command { mut words, written, hidden, is_made, is_of_image } = Command::read(start, &files, sentinel);
        let hidden = hidden.or_else(|| way.hidden.clone());
        if hidden.is_some() && words.last().is_some_and(|last| last.starts_with("--") && last != "--sentinel") {
            words.pop(); // Its value may be the first of the words that are not known.
        }
        let argv0 = if sentinel { "redis-sentinel" } else { "redis-server" };
        let args: Vec<Vec<u8>> = words.iter().map(|word| word.clone().into_bytes()).collect();
        let directory = way.directory.as_deref().unwrap_or(UNKNOWN_DIRECTORY);
        let stdin = way.input.as_deref().map(str::as_bytes);
        let server = identify_server(start);
        let redis::Outcome { loaded, needs_newer_release, missing_directory } = redis::load_with_doubt(&redis::Start {
            server: &server,
            argv0,
            args: &args,
            working_dir: directory,
            stdin,
            files: &files,
        });
        let places = Places::new(start, (way, written), &loaded);
        let is_bare = args.is_empty() && way.argv.is_empty() && !start.process.scripted;
        let is_baked = is_bare && server.may_bake_configuration();
        let baked = is_baked.then(|| Needs::thing("the configuration inside the image"));
        let hidden = hidden.or(baked);
        let unread = loaded.unseen.first().map(|unseen| files.needs(unseen));
        let takes_options = loaded.takes_options || server.newest_takes_more(&args);
        let (loaded, places) = (Arc::new(loaded), Arc::new(places));
        Self {
            loaded,
            places,
            hidden,
            unread,
            after: way.after,
            is_made,
            is_of_image,
            takes_options,
            needs_newer_release,
            is_of_known_maker: !server.may_bake_configuration(),
            missing_directory,
        }
    }

    /// Returns true if the server is the container's own process: no shell is left behind it.
    pub(crate) fn is_main_process(&self) -> bool {
        self.after == After::Nothing
    }

    /// Returns true if a script runs the server in the foreground, and not as a condition.
    pub(crate) fn is_awaited(&self) -> bool {
        self.after == After::Ends
    }

    /// Returns true if the container ends here, unless its release is newer than all tables.
    pub(crate) fn needs_newer_release(&self) -> bool {
        self.needs_newer_release && self.after != After::GoesOn && self.hidden.is_none()
    }

    /// Returns true if the container ends here, unless its release has this unknown directive after all.
    pub(crate) fn ends_at_unknown(&self, name: &str) -> bool {
        let mut problems = self.loaded.problems.iter();
        let has_line = problems.any(|problem| problem.directive.as_deref() == Some(name) && !problem.placeholder);
        let is_server = self.loaded.mode == redis::Mode::Server; // Some Sentinels skip unknown names.
        has_line && is_server && self.is_of_known_maker && self.after != After::GoesOn && self.hidden.is_none()
    }

    /// What could not be read of it, if anything.
    pub(crate) fn unseen(&self) -> Option<Needs> {
        self.hidden.clone().or_else(|| self.unread.clone())
    }

    /// What it would take to see a directive, where a file is not seen that could say otherwise.
    pub(crate) fn needs_file(&self, name: &str) -> Option<Needs> {
        self.unread.clone().filter(|_| !self.loaded.is_certain(name))
    }
}

/// What it takes to know a value of which the ways to start say different things.
pub(crate) fn distinguish_ways(ways: &[LoadedWay]) -> Needs {
    let is_followed_by = |after| ways.iter().any(|way| way.after == after);
    if is_followed_by(After::IsBeside) {
        SEVERAL_SERVERS
    } else if is_followed_by(After::GoesOn) {
        Needs::answer("which server runs: the start script starts another one when the first ends")
    } else {
        Needs::branch("runs")
    }
}

/// The server of the container's image.
fn identify_server(start: &Startup) -> Server {
    let server = Server::of_image(text(start.container, "/image"));
    if start.process.has_command { server.without_entrypoint() } else { server }
}

/// Where a relative path of an unknown working directory is looked for: a placeholder, so that nothing is there.
const UNKNOWN_DIRECTORY: &str = "/${working directory}";
