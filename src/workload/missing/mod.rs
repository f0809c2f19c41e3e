//! Finds the programs, files and folders that a Pod needs to start and provably lacks. This runs on demand, not while
//! the model is built.

mod image;
mod paths;
mod programs;

use serde_json::Value;

pub(crate) use self::image::is_busybox;
use self::image::is_stock_server;
pub(crate) use self::paths::Absence;
use self::paths::find_absence;
use self::programs::{
    MissingProgram, find_bitnami_script, find_file, find_in_command, find_in_entrypoint, find_program,
};
use super::config::load::LoadedWay;
use super::flavours::Flavours;
use super::model::{Container, Workload};
use super::role::Role;
use super::start::Startup;
use super::start::pod::Pod;
use super::start::prepared::Prepared;
use super::start::way::StartCommand;
use crate::kubernetes::{Inventory, ObjectRef, Place, Recorder, list, text, words};
use crate::redis::{Applied, Loaded, Stage};

const TLS_FILES: [&str; 4] = ["tls-cert-file", "tls-key-file", "tls-ca-cert-file", "tls-dh-params-file"];

/// A program, file or folder that a container needs and lacks.
pub(crate) struct MissingFile {
    pub(crate) container: String,
    pub(crate) needed_by: NeededBy,
    pub(crate) path: String,
    pub(crate) absence: Absence,
    pub(crate) at: Place,
}

/// The part of a container that needs a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NeededBy {
    Command,
    /// A start script that was written for Bitnami's image.
    BitnamiScript,
    /// The probe with this field name, such as `livenessProbe`.
    Probe(&'static str),
    /// The server, which needs the file as its configuration file or for an `include`.
    Configuration,
    Directive(&'static str),
}

/// Lists the first missing file of each container and init container.
pub(crate) fn find_missing_files(workload: &Workload, object: &Value, inventory: &dyn Inventory) -> Vec<MissingFile> {
    let recorder = Recorder::new(inventory);
    let Some(pod) = Pod::of_workload(object, &recorder, None).filter(|pod| !pod.has_injection_annotation()) else {
        return Vec::new();
    };
    let prepared = Prepared::of_pod(&pod, &Flavours);
    let mut missing = Vec::new();
    for field in ["/spec/initContainers", "/spec/containers"] {
        for (index, container) in list(pod.template, field).iter().enumerate() {
            let startup = Startup::follow(&pod, pod.template_at.join(field).key(index), container, &prepared);
            let model = workload.containers.iter().find(|model| model.at == startup.at);
            let file = find_in_container(&startup, model);
            if pod.meter.is_spent() {
                return missing;
            }
            missing.extend(file);
        }
    }
    missing
}

/// Returns the first file that a container lacks. `model` is `None` for an init container.
fn find_in_container(startup: &Startup, model: Option<&Container>) -> Option<MissingFile> {
    if let Some(program) = find_in_entrypoint(startup) {
        return Some(MissingFile::of_program(startup, NeededBy::Command, program));
    }
    let model = model.filter(|model| model.role.is_redis() || model.role == Role::Unknown)?;
    if let Some(script) = find_bitnami_script(startup) {
        return Some(MissingFile::of_program(startup, NeededBy::BitnamiScript, script));
    }
    if let Some(path) = &startup.process.missing_script {
        return Some(MissingFile::of_program(startup, NeededBy::Command, find_file(startup, &[], path)?));
    }
    let start_commands = &startup.process.ways;
    if start_commands.is_empty() || startup.process.unseen.is_some() {
        return None;
    }
    // A file is reported only if every possible start command lacks one.
    let missing_in_all: Option<Vec<MissingFile>> =
        start_commands.iter().map(|command| find_in_way(startup, command, model.role)).collect();
    if let Some(files) = missing_in_all {
        return files.into_iter().next();
    }
    for probe in ["startupProbe", "readinessProbe", "livenessProbe"] {
        if let Some(program) =
            find_in_command(startup, start_commands, &words(&startup.container[probe], "/exec/command"))
        {
            return Some(MissingFile::of_program(startup, NeededBy::Probe(probe), program));
        }
    }
    None
}

fn find_in_way(startup: &Startup, start_command: &StartCommand, role: Role) -> Option<MissingFile> {
    // Another image's entrypoint may change the command line.
    if start_command.is_of_image || !(startup.process.has_command || is_stock_server(text(startup.container, "/image")))
    {
        return None;
    }
    let commands = std::slice::from_ref(start_command);
    if startup.process.scripted
        && let Some(program) = find_program(startup, commands, start_command.argv.first()?)
    {
        return Some(MissingFile::of_program(startup, NeededBy::Command, program));
    }
    let config = LoadedWay::read(startup, start_command, role == Role::Sentinel);
    let container = text(startup.container, "/name").to_owned();
    for path in &config.loaded.files {
        let Some(absence) = find_absence(startup, commands, path) else { continue };
        let unseen = config.loaded.unseen.iter().find(|unseen| unseen.path == *path).map(|unseen| &unseen.origin);
        let unopened =
            config.loaded.problems.iter().find(|problem| problem.stage == Stage::Open).map(|problem| &problem.origin);
        let at = match unseen.or(unopened) {
            Some(Some(include)) => config.places.of_origin(include),
            _ => place_of_command(startup),
        };
        // The argument may contain options after the path, and those may include a password, so they are cut off.
        let path = path.split_once(char::is_whitespace).map_or(path.clone(), |(first, _)| format!("{first} …"));
        return Some(MissingFile { container, needed_by: NeededBy::Configuration, path, absence, at });
    }
    // A line that was not read may override the others.
    if config.unseen().is_some() {
        return None;
    }
    for NamedPath { directive, line, path } in list_named_paths(&config.loaded) {
        let Some(absence) = find_absence(startup, commands, path) else { continue };
        if directive == "aclfile" && matches!(absence, Absence::WrongSubPath(_)) {
            continue; // Redis reads a folder as an ACL file without users.
        }
        let at = config.places.of_origin(&line.origin);
        return Some(MissingFile {
            container,
            needed_by: NeededBy::Directive(directive),
            path: path.to_owned(),
            absence,
            at,
        });
    }
    let (path, origin) = config.missing_directory.as_ref()?;
    let absence = find_absence(startup, commands, path)?;
    let at = config.places.of_origin(origin);
    Some(MissingFile { container, needed_by: NeededBy::Directive("dir"), path: path.clone(), absence, at })
}

/// A file or folder without which a server exits.
struct NamedPath<'a> {
    directive: &'static str,
    line: &'a Applied,
    path: &'a str,
}

fn list_named_paths(loaded: &Loaded) -> Vec<NamedPath<'_>> {
    let mut directives = vec!["dir", "logfile", "unixsocket", "loadmodule", "aclfile"];
    if loaded.last("tls-port").is_some_and(|line| first_word(line).parse::<u16>().is_ok_and(|port| port > 0)) {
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
            let mut path = first_word(line);
            if matches!(directive, "logfile" | "unixsocket") {
                path = path.rsplit_once('/').map_or("", |(folder, _)| folder);
            }
            paths.push(NamedPath { directive, line, path });
        }
    }
    paths
}

fn first_word(line: &Applied) -> &str {
    line.words.first().and_then(|word| word.text()).unwrap_or_default()
}

fn place_of_command(startup: &Startup) -> Place {
    let field = if list(startup.container, "/command").is_empty() { "args" } else { "command" };
    Place::new(ObjectRef::of(startup.pod.object), startup.at.key(field))
}

impl MissingFile {
    fn of_program(startup: &Startup, needed_by: NeededBy, program: MissingProgram) -> Self {
        let mut at = place_of_command(startup);
        match needed_by {
            NeededBy::Probe(probe) => at.at = startup.at.key(probe),
            NeededBy::BitnamiScript => at.at = startup.at.key("image"),
            _ => {}
        }
        let container = text(startup.container, "/name").to_owned();
        Self { container, needed_by, path: program.name, absence: program.absence, at }
    }
}
