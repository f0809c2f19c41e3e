//! Finds the programs, files and folders that a Pod needs to start and provably lacks. This runs on demand, not while
//! the model is built.

mod image;
mod paths;
mod programs;

use serde_json::Value;

pub(crate) use self::image::is_busybox_or_alpine_image;
use self::image::is_official_server_image_with_official_tag;
pub(crate) use self::paths::AbsenceReason;
use self::paths::prove_path_absent;
use self::programs::{
    MissingProgram, find_called_bitnami_script_that_image_lacks, find_missing_program_in_command,
    find_unrunnable_program_in_command_or_args, prove_program_cannot_run, to_missing_program_if_path_provably_absent,
};
use super::config::load::ExecutionPathConfig;
use super::flavours::AllFlavours;
use super::model::{Container, Workload};
use super::role::Role;
use super::start::Startup;
use super::start::pod::PodContext;
use super::start::prepared::PodAfterInit;
use super::start::way::StartCommand;
use super::surroundings::Surroundings;
use crate::kubernetes::{LookupRecorder, ObjectRef, Place, array_at, strings_at, text_at};
use crate::redis::{Applied, HardenedImage, Loaded, Stage};

const TLS_FILES: [&str; 4] = ["tls-cert-file", "tls-key-file", "tls-ca-cert-file", "tls-dh-params-file"];

/// A program, file or folder that a container needs and lacks.
pub(crate) struct MissingFile {
    pub(crate) container: String,
    pub(crate) needed_by: NeededBy,
    pub(crate) path: String,
    pub(crate) absence: AbsenceReason,
    pub(crate) at: Place,
}

/// The user of a missing file within a container, such as its command, a probe or a Redis directive.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NeededBy {
    Command,
    /// The missing file is a Bitnami script that the container's start script calls, although the image lacks it.
    BitnamiScript,
    /// The missing file is needed by the probe with this field name, such as `livenessProbe`.
    Probe(&'static str),
    /// The missing file is the server's configuration file, or the target of an `include`.
    Configuration,
    Directive(&'static str),
}

/// Lists, for each container and init container, the first program, file or folder that it needs but provably lacks.
pub(crate) fn find_first_missing_file_per_container(
    workload: &Workload,
    object: &Value,
    surroundings: Surroundings,
) -> Vec<MissingFile> {
    let recorder = LookupRecorder::new(surroundings.inventory);
    let Some(pod) = PodContext::from_workload_object(object, &recorder, surroundings.script_cache())
        .filter(|pod| !pod.has_injector_annotation_other_than_service_mesh())
    else {
        return Vec::new();
    };
    let prepared = PodAfterInit::simulate_init_containers(&pod, &AllFlavours);
    let mut missing = Vec::new();
    for field in ["/spec/initContainers", "/spec/containers"] {
        for (index, container) in array_at(pod.template, field).iter().enumerate() {
            let startup =
                Startup::simulate_container(&pod, pod.template_at.join(field).key(index), container, &prepared);
            let model = workload.containers.iter().find(|model| model.at == startup.at);
            let file = find_missing_file_in_container(&startup, model);
            if pod.meter.is_spent() {
                return missing;
            }
            missing.extend(file);
        }
    }
    missing
}

/// Returns the first program, file or folder that a container provably lacks; `None` if there is none. `model` is
/// `None` for an init container.
fn find_missing_file_in_container(startup: &Startup, model: Option<&Container>) -> Option<MissingFile> {
    if let Some(program) = find_unrunnable_program_in_command_or_args(startup) {
        return Some(MissingFile::from_missing_program(startup, NeededBy::Command, program));
    }
    let model = model.filter(|model| model.role.is_redis() || model.role == Role::Unknown)?;
    if let Some(script) = find_called_bitnami_script_that_image_lacks(startup) {
        return Some(MissingFile::from_missing_program(startup, NeededBy::BitnamiScript, script));
    }
    if let Some(path) = &startup.process.missing_script {
        return Some(MissingFile::from_missing_program(
            startup,
            NeededBy::Command,
            to_missing_program_if_path_provably_absent(startup, &[], path)?,
        ));
    }
    let start_commands = &startup.process.start_commands;
    if start_commands.is_empty() || startup.process.unseen.is_some() {
        return None;
    }
    // A start script may start the server with one of several commands. A missing file is reported only if each of
    // these commands needs a file that is missing.
    let missing_in_all: Option<Vec<MissingFile>> = start_commands
        .iter()
        .map(|command| find_missing_file_for_start_command(startup, command, model.role))
        .collect();
    if let Some(files) = missing_in_all {
        return files.into_iter().next();
    }
    for probe in ["startupProbe", "readinessProbe", "livenessProbe"] {
        if let Some(program) = find_missing_program_in_command(
            startup,
            start_commands,
            &strings_at(&startup.container[probe], "/exec/command"),
        ) {
            return Some(MissingFile::from_missing_program(startup, NeededBy::Probe(probe), program));
        }
    }
    None
}

fn find_missing_file_for_start_command(
    startup: &Startup,
    start_command: &StartCommand,
    role: Role,
) -> Option<MissingFile> {
    // No file can be proved missing if an image's own script, or an unknown entrypoint, may change the server's command
    // line.
    let image = text_at(startup.container, "/image");
    let has_known_entrypoint =
        is_official_server_image_with_official_tag(image) || HardenedImage::identify(image).is_some();
    if start_command.uses_image_script || !(startup.process.has_command || has_known_entrypoint) {
        return None;
    }
    let commands = std::slice::from_ref(start_command);
    if startup.process.is_scripted
        && let Some(program) = prove_program_cannot_run(startup, commands, start_command.argv.first()?)
    {
        return Some(MissingFile::from_missing_program(startup, NeededBy::Command, program));
    }
    let config = ExecutionPathConfig::load_for_start_command(startup, start_command, role == Role::Sentinel);
    let container = text_at(startup.container, "/name").to_owned();
    for path in &config.loaded.files {
        let Some(absence) = prove_path_absent(startup, commands, path) else { continue };
        let unseen = config.loaded.unseen.iter().find(|unseen| unseen.path == *path).map(|unseen| &unseen.origin);
        let unopened =
            config.loaded.problems.iter().find(|problem| problem.stage == Stage::Open).map(|problem| &problem.origin);
        let at = match unseen.or(unopened) {
            Some(Some(include)) => config.places.place_of_directive(include),
            _ => place_of_command_or_args(startup),
        };
        // The argument that names the configuration file may contain options after the path. They may include a
        // password, so the reported path ends at the first whitespace.
        let path = path.split_once(char::is_whitespace).map_or(path.clone(), |(first, _)| format!("{first} …"));
        return Some(MissingFile { container, needed_by: NeededBy::Configuration, path, absence, at });
    }
    // No path in a directive is reported as missing if part of the configuration is unreadable, since that part may
    // override the directive.
    if config.find_missing_input().is_some() {
        return None;
    }
    for RequiredPath { directive, line, path } in list_paths_required_by_config(&config.loaded) {
        let Some(absence) = prove_path_absent(startup, commands, path) else { continue };
        if directive == "aclfile" && matches!(absence, AbsenceReason::WrongSubPath(_)) {
            continue; // Redis reads a folder as an ACL file without users.
        }
        let at = config.places.place_of_directive(&line.origin);
        return Some(MissingFile {
            container,
            needed_by: NeededBy::Directive(directive),
            path: path.to_owned(),
            absence,
            at,
        });
    }
    let (path, origin) = config.loaded.missing_directory.as_ref()?;
    let absence = prove_path_absent(startup, commands, path)?;
    let at = config.places.place_of_directive(origin);
    Some(MissingFile { container, needed_by: NeededBy::Directive("dir"), path: path.clone(), absence, at })
}

/// A file or folder without which a server exits.
struct RequiredPath<'a> {
    directive: &'static str,
    line: &'a Applied,
    path: &'a str,
}

fn list_paths_required_by_config(loaded: &Loaded) -> Vec<RequiredPath<'_>> {
    let mut directives = vec!["dir", "logfile", "unixsocket", "loadmodule", "aclfile"];
    if loaded
        .last("tls-port")
        .is_some_and(|line| first_argument_of_directive(line).parse::<u16>().is_ok_and(|port| port > 0))
    {
        directives.extend(TLS_FILES);
    }
    let mut paths = Vec::new();
    for directive in directives {
        // Every `dir` and `loadmodule` line takes effect. For the other directives, the last line wins.
        let lines: Vec<&Applied> = match directive {
            "dir" | "loadmodule" => loaded.all(directive).collect(),
            _ => loaded.last(directive).into_iter().collect(),
        };
        for line in lines {
            let mut path = first_argument_of_directive(line);
            if matches!(directive, "logfile" | "unixsocket") {
                path = path.rsplit_once('/').map_or("", |(folder, _)| folder);
            }
            paths.push(RequiredPath { directive, line, path });
        }
    }
    paths
}

fn first_argument_of_directive(line: &Applied) -> &str {
    line.words.first().and_then(|word| word.text()).unwrap_or_default()
}

fn place_of_command_or_args(startup: &Startup) -> Place {
    let field = if array_at(startup.container, "/command").is_empty() { "args" } else { "command" };
    Place::new(ObjectRef::of(startup.pod.object), startup.at.key(field))
}

impl MissingFile {
    fn from_missing_program(startup: &Startup, needed_by: NeededBy, program: MissingProgram) -> Self {
        let mut at = place_of_command_or_args(startup);
        match needed_by {
            NeededBy::Probe(probe) => at.at = startup.at.key(probe),
            NeededBy::BitnamiScript => at.at = startup.at.key("image"),
            _ => {}
        }
        let container = text_at(startup.container, "/name").to_owned();
        Self { container, needed_by, path: program.name, absence: program.absence, at }
    }
}
