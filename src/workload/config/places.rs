//! Traces each line and argument of a server's configuration back to its place in a Kubernetes object.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::kubernetes::{ObjectRef, Place, array_at, text_at};
use crate::redis::{Loaded, Origin};
use crate::workload::flavours::{find_config_file_put_before_options, find_extra_flags_env_variable};
use crate::workload::start::Startup;
use crate::workload::start::entrypoint::ArgvPosition;
use crate::workload::start::way::StartCommand;

/// Maps the origins that the redis.conf parser reports to places in Kubernetes objects.
#[derive(Debug)]
pub(crate) struct ConfigPlaces {
    /// The place of the server's container.
    container_place: Place,
    /// The configuration files that come from Kubernetes objects, by their path in the container.
    files: BTreeMap<String, Box<SourceFilePlace>>,
    /// The position of the server's command line in the manifest's `command` and `args`, if it is written there.
    manifest_position: Option<ArgvPosition>,
    /// The number of arguments that the entrypoint puts before those of the manifest.
    image_words: usize,
    command_words: usize,
    args_words: usize,
    /// The place to report for a server argument that is in neither `command` nor `args`: the variable with extra
    /// flags, or else the start script, or else the container.
    fallback_place: Place,
    /// The place of the container's start script in a Kubernetes object; `None` if no such script is known.
    script: Option<Place>,
}

#[derive(Debug)]
struct SourceFilePlace {
    place: Place,
    /// The number of lines that the configuration file has in its ConfigMap or other source. Any later line was
    /// appended by the start script.
    lines: u32,
}

impl ConfigPlaces {
    /// Builds the map from configuration lines and arguments to their places in Kubernetes objects, for one execution
    /// path. `server_arguments_position` locates the server's arguments in `command` and `args`, if they are written
    /// there.
    pub(crate) fn new(
        start: &Startup,
        command: &StartCommand,
        server_arguments_position: Option<ArgvPosition>,
        loaded: &Loaded,
    ) -> Self {
        let mut files = BTreeMap::new();
        for path in &loaded.files {
            if !files.contains_key(path)
                && let Some(source) = start.read_mounted_source_of_possibly_copied_file(command, path)
            {
                let lines = count_lines(&source.text);
                files.insert(path.clone(), Box::new(SourceFilePlace { place: source.place, lines }));
            }
        }
        let container = Place::new(ObjectRef::of(start.pod.object), start.at.clone());
        Self {
            script: start.process.script_at.clone(),
            fallback_place: find_flags_variable_or_script_place(start).unwrap_or_else(|| container.clone()),
            container_place: container,
            files,
            manifest_position: server_arguments_position,
            image_words: usize::from(find_config_file_put_before_options(start).is_some()),
            command_words: array_at(start.container, "/command").len(),
            args_words: array_at(start.container, "/args").len(),
        }
    }

    /// Returns the place of a configuration file; `None` if the file does not come from a Kubernetes object.
    pub(crate) fn place_of_file(&self, path: &str) -> Option<Place> {
        self.files.get(path).map(|file| file.place.clone())
    }

    /// Returns true if a directive comes from a command-line argument or from a line that a script writes.
    pub(crate) fn is_from_argument_or_script_written_line(&self, origin: &Origin) -> bool {
        match origin {
            Origin::File { path, line } => self.files.get(&**path).is_none_or(|file| *line > file.lines),
            Origin::Stdin { .. } => false,
            Origin::Args { .. } => true,
        }
    }

    /// Returns the place in a Kubernetes object where the directive with this origin is written.
    pub(crate) fn place_of_directive(&self, origin: &Origin) -> Place {
        match origin {
            Origin::File { path, line } => match self.files.get(&**path) {
                Some(file) => Place { line: (*line <= file.lines).then_some(*line), ..file.place.clone() },
                // The configuration file is not mounted from a Kubernetes object, so a script must have written it.
                None => self.script.clone().unwrap_or_else(|| self.container_place.clone()),
            },
            Origin::Stdin { .. } => self.container_place.clone(),
            Origin::Args { index } => self.place_of_argument(*index),
        }
    }

    pub(crate) fn place_of_container(&self) -> Place {
        self.container_place.clone()
    }

    fn place_of_argument(&self, argument_index: usize) -> Place {
        let position = self.manifest_position.zip(argument_index.checked_sub(self.image_words));
        let Some((list, index)) = position.map(|(written, index)| written.manifest_field_and_index(index)) else {
            return self.fallback_place.clone();
        };
        let words = if list == "command" { self.command_words } else { self.args_words };
        if index >= words {
            return self.fallback_place.clone();
        }
        Place { at: self.container_place.at.join(list).key(index), ..self.container_place.clone() }
    }
}

/// Returns the place of the variable that the entrypoint appends to the command line, or else of the start script.
fn find_flags_variable_or_script_place(start: &Startup) -> Option<Place> {
    let variable = find_extra_flags_env_variable(start.container, &start.process);
    let env: &[Value] = array_at(start.container, "/env");
    let index = variable.and_then(|variable| env.iter().rposition(|entry| text_at(entry, "/name") == variable.name));
    match index {
        Some(index) => {
            let at = start.at.join("env").key(index).key("value");
            Some(Place::new(ObjectRef::of(start.pod.object), at))
        }
        None => start.process.script_at.clone(),
    }
}

/// Counts the lines of a text, including a last line without a newline.
pub(crate) fn count_lines(text: &str) -> u32 {
    let text = text.as_bytes();
    let ended = memchr::memchr_iter(b'\n', text).count();
    let lines = ended + usize::from(!text.is_empty() && !text.ends_with(b"\n"));
    u32::try_from(lines).unwrap_or(u32::MAX)
}
