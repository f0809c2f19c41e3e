//! What runs beside a container's start: its `postStart` hook, its probes, and the other containers of its Pod. Whatever
//! these write or set, the server may find or not.

use std::rc::Rc;

use serde_json::Value;

use super::container::ContainerWorld;
use super::entrypoint::{CommandLine, Process};
use super::environment::Environment;
use super::filesystem::Mounts;
use super::images::directory_of;
use super::pod::{Pod, WORK_OF_FIELD, WORK_OF_LOOKUP};
use super::pod_scripts::{SEARCHED, mentions_name, said_by, says_config_set, scripts_behind, scripts_of, take_words};
use super::reinitializer::is_reinitializer;
use crate::budget::estimate_bytes;
use crate::kubernetes::{list, plain, said, text};
use crate::needs::Needs;
use crate::shell::{Effects, Invocation, RunMode, Text, base_name};
use crate::workload::assumption::Assumption;
use crate::workload::image::image_name;

/// Variables that are looked for in scripts because they hold the path of a file.
const MAX_VARIABLES: usize = 16;

/// Takes from what is known of a start what others may change meanwhile.
pub(super) fn follow_beside(world: &ContainerWorld, process: &mut Process) {
    const HOOK: &str = "the postStart hook";
    let Effects { touched, outcome } = follow_post_start(world);
    for way in &mut process.ways {
        if touched.any {
            way.files.forget_all(&Needs::answer("what the postStart hook writes"));
        }
        way.spoiled.extend(touched.written.iter().map(|path| (path.clone(), HOOK.to_owned())));
    }
    let is_sentinel = process.starts_sentinel();
    process.changes = process.changes.take().or(outcome.changes).or_else(|| changed_beside(world, is_sentinel));
    for other in list_other_containers(world) {
        spoil_by(other, world, process);
    }
}

/// The containers that run at the same time, as far as the budget goes: past it no configuration is known anyway.
fn list_other_containers<'a>(world: &ContainerWorld<'_, 'a>) -> impl Iterator<Item = &'a Value> {
    let template = world.mounts.pod.template;
    let sidecars = list(template, "/spec/initContainers").iter();
    let sidecars = sidecars.filter(|container| text(container, "/restartPolicy") == "Always");
    let own = world.mounts.container;
    let meter = &world.mounts.pod.meter;
    let all = list(template, "/spec/containers").iter().chain(sidecars);
    all.filter(move |other| !std::ptr::eq(*other, own)).take_while(|_| meter.work(WORK_OF_LOOKUP))
}

fn follow_post_start(world: &ContainerWorld) -> Effects {
    let command = list(world.mounts.container, "/lifecycle/postStart/exec/command");
    if command.is_empty() {
        return Effects::default();
    }
    // The kubelet expands no variables in it.
    let words: Vec<Text> = command.iter().map(|word| Text::from(plain(word))).collect();
    world.run(&Invocation::new(RunMode::Hook, words, world.directory))
}

/// What the probes of a container, and the other containers of its Pod, may set while its server runs.
fn changed_beside(world: &ContainerWorld, is_sentinel: bool) -> Option<Needs> {
    let (pod, container) = (world.mounts.pod, world.mounts.container);
    let has_setter = scripts_of(pod).any(|(_, script)| script_sets_config(pod, script, is_sentinel));
    let sets = |said: &[String]| command_sets_config(pod, said, is_sentinel, has_setter);
    for probe in ["startupProbe", "readinessProbe", "livenessProbe"] {
        if sets(&take_words(pod, said(container, &format!("/{probe}/exec/command")))) {
            return Some(Needs::answer("what its {} sets while the server runs").with(probe));
        }
    }
    let other = list_other_containers(world).find(|other| sets(&said_by(pod, other)) || may_set(world, other))?;
    Some(Needs::answer("what container {} sets while the server runs").with(text(other, "/name")))
}

/// Whether a command, or a script that it calls, reconfigures the server. `has_setter`: some script of the Pod does.
fn command_sets_config(pod: &Pod, said: &[String], is_sentinel: bool, has_setter: bool) -> bool {
    let sets = |script: &str| script_sets_config(pod, script, is_sentinel);
    sets(&said.join(" ")) || (has_setter && scripts_behind(pod, said).iter().any(|(_, script)| sets(script)))
}

fn script_sets_config(pod: &Pod, script: &str, is_sentinel: bool) -> bool {
    says_config_set(script, &pod.meter) || (is_sentinel && says_quorum_set(script))
}

/// Whether another container may set something by words that only running its script would show: it is a client, or has an image
/// with one and a script that is not seen.
fn may_set(world: &ContainerWorld, other: &Value) -> bool {
    let pod = world.mounts.pod;
    let said = said_by(pod, other);
    let scripts = scripts_behind(pod, &said);
    let is_of_redis = !said.is_empty() && matches!(image_name(text(other, "/image")), "redis" | "valkey" | "keydb");
    let is_client = is_of_redis || speaks_of(&said, &scripts, "-cli");
    if runs_server(&said, &scripts) || !is_client || is_reinitializer(pod, other) {
        return false;
    }
    let environment = Environment::read(pod, other);
    let mounts = Mounts::of_manifest(pod, other, &environment);
    match run_sidecar(world, &mounts, &environment) {
        Some(effects) => effects.outcome.changes.is_some() || (is_of_redis && !effects.outcome.hidden.is_empty()),
        None => speaks_of(&said, &scripts, "maxmemory") || !world.assume(Assumption::NamedNowhere),
    }
}

/// Whether the words of a container or the scripts behind them hold a text.
fn speaks_of(said: &[String], scripts: &[(&str, &str)], text: &str) -> bool {
    mentions_name(said, text) || scripts.iter().any(|(_, script)| script.contains(text))
}

/// Whether they name a server or a Sentinel, which is what the container is for then.
fn runs_server(said: &[String], scripts: &[(&str, &str)]) -> bool {
    ["-server", "-sentinel"].iter().any(|program| speaks_of(said, scripts, program))
}

/// Runs the command line of another container of the same Pod, which has these mounts and this environment. It is run
/// once for all the others; `None` if it is too large.
fn run_sidecar(world: &ContainerWorld, mounts: &Mounts, environment: &Environment) -> Option<Rc<Effects>> {
    let (pod, address) = (mounts.pod, std::ptr::from_ref(mounts.container));
    if let Some(effects) = pod.effects.borrow().get(&address) {
        return effects.clone();
    }
    let directory = directory_of(mounts.container, world.images);
    let sidecar =
        ContainerWorld { mounts, environment, directory, keeps_files: false, is_init: false, images: world.images };
    let effects = pod.run_apart(
        || Rc::new(sidecar.run(&Invocation::new(RunMode::Sidecar, CommandLine::read(&sidecar).words, directory))),
        estimate_bytes,
    );
    pod.effects.borrow_mut().insert(address, effects.clone());
    effects
}

/// Which probe or hook of a container may read a file itself: it, a script that it calls, or a variable that one of them uses names
/// the file or its folder.
pub(crate) fn reads_beside(world: &ContainerWorld, path: &str) -> Option<&'static str> {
    const COMMANDS: [(&str, &str); 5] = [
        ("startupProbe", "/startupProbe/exec/command"),
        ("livenessProbe", "/livenessProbe/exec/command"),
        ("readinessProbe", "/readinessProbe/exec/command"),
        ("postStart hook", "/lifecycle/postStart/exec/command"),
        ("preStop hook", "/lifecycle/preStop/exec/command"),
    ];
    let pod = world.mounts.pod;
    let folder = path.rsplit_once('/').map_or(path, |(folder, _)| folder);
    let said_of_file = [base_name(path), if folder.is_empty() { path } else { folder }];
    let mut variables = Vec::new();
    for variable in list(world.mounts.container, "/env") {
        let value = text(variable, "/value");
        pod.meter.work(WORK_OF_FIELD + value.len() / SEARCHED);
        if said_of_file.iter().any(|said| value.contains(said)) {
            variables.push(text(variable, "/name"));
        }
    }
    // Where so many variables hold the path, one of them is likely to be used.
    let is_everywhere = variables.len() > MAX_VARIABLES;
    let names = |text: &str| is_everywhere || said_of_file.iter().chain(&variables).any(|said| text.contains(said));
    for (name, command) in COMMANDS {
        let said = take_words(pod, said(world.mounts.container, command));
        if said.iter().any(|word| names(word)) || scripts_behind(pod, &said).iter().any(|(_, script)| names(script)) {
            return Some(name);
        }
        // The configuration may be known by now, so a search that the budget ended must not count as one that found nothing.
        if pod.meter.is_spent() && !list(world.mounts.container, command).is_empty() {
            return Some(name);
        }
    }
    None
}

/// Whether a text gives Sentinels another quorum while they run.
fn says_quorum_set(script: &str) -> bool {
    let said = script.to_ascii_lowercase();
    said.contains("sentinel set") && said.contains("quorum")
}

/// Forgets the files of shared volumes that another container writes. It is followed only where its scripts name one, or a variable
/// that may hold the name.
fn spoil_by(other: &Value, world: &ContainerWorld, process: &mut Process) {
    let pod = world.mounts.pod;
    let mut shared: Vec<String> = Vec::new();
    for way in &process.ways {
        shared.extend(way.files.written_in_volumes().map(str::to_owned));
    }
    shared.retain(|file| mounts_volume_of(pod, other, file));
    if shared.is_empty() {
        return;
    }
    let said = said_by(pod, other);
    let scripts = scripts_behind(pod, &said);
    let may_hold_name = speaks_of(&said, &scripts, "$") && !runs_server(&said, &scripts);
    if !may_hold_name && !shared.iter().any(|file| mentions_file(&said, &scripts, file)) {
        return;
    }
    if is_reinitializer(pod, other) {
        return;
    }
    let environment = Environment::read(pod, other);
    let mounts = Mounts::of_manifest(pod, other, &environment);
    let mut written: Vec<String> = Vec::new();
    if let Some(effects) = run_sidecar(world, &mounts, &environment) {
        let places = effects.touched.written.iter().filter_map(|path| mounts.place_in_volume(path));
        written.extend(places.filter_map(|(mount, inner)| world.mounts.path_of(text(mount, "/name"), &inner)));
    } else {
        // Of a script that is too large, only the text is known.
        if !may_hold_name || world.assume(Assumption::NamedNowhere) {
            shared.retain(|file| mentions_file(&said, &scripts, file));
        }
        let places = shared.iter().filter_map(|file| file.split_once(':'));
        written.extend(places.filter_map(|(volume, inner)| world.mounts.path_of(volume, inner)));
    }
    let who = format!("container {}", text(other, "/name"));
    for path in written {
        for way in &mut process.ways {
            way.spoiled.push((path.clone(), who.clone()));
        }
    }
}

/// Whether a container mounts the volume of a file, given as `volume:path`.
fn mounts_volume_of(pod: &Pod, container: &Value, file: &str) -> bool {
    let mounts = list(container, "/volumeMounts");
    pod.meter.work(WORK_OF_FIELD * mounts.len());
    let volume = file.split_once(':').map_or("", |(volume, _)| volume);
    mounts.iter().any(|mount| text(mount, "/name") == volume)
}

/// Whether a command or its scripts name a file, given as `volume:path`.
fn mentions_file(said: &[String], scripts: &[(&str, &str)], file: &str) -> bool {
    let path = file.split_once(':').map_or(file, |(_, inner)| inner);
    speaks_of(said, scripts, base_name(path))
}
