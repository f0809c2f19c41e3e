//! The processes that run concurrently with a container's startup: its `postStart` hook, its probes, and the Pod's
//! other containers. The server may or may not see the files and settings that these change.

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
use super::way::ConcurrentWrite;
use crate::budget::estimate_bytes;
use crate::kubernetes::{list, plain, said, text};
use crate::needs::Needs;
use crate::shell::{Effects, Invocation, RunMode, Text, base_name};
use crate::workload::assumption::Assumption;
use crate::workload::image::image_name;

/// The maximum number of environment variables containing a file's path that scripts are searched for.
const MAX_VARIABLES: usize = 16;

/// Records in `process` the files and settings that the `postStart` hook, probes or other containers may change.
pub(super) fn follow_beside(world: &ContainerWorld, process: &mut Process) {
    const HOOK: &str = "the postStart hook";
    let Effects { touched, outcome } = follow_post_start(world);
    for command in &mut process.ways {
        if touched.any {
            command.files.forget_all(&Needs::answer("what the postStart hook writes"));
        }
        command
            .spoiled
            .extend(touched.written.iter().map(|path| ConcurrentWrite { path: path.clone(), writer: HOOK.to_owned() }));
    }
    let is_sentinel = process.starts_sentinel();
    process.changes = process.changes.take().or(outcome.changes).or_else(|| changed_beside(world, is_sentinel));
    for other in list_other_containers(world) {
        spoil_by(other, world, process);
    }
}

/// Lists the Pod's other containers and native sidecars. Stops when the budget is spent, since the configuration is
/// unknown then anyway.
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
    // The kubelet does not expand `$(VAR)` in a hook's command.
    let words: Vec<Text> = command.iter().map(|word| Text::from(plain(word))).collect();
    world.run(&Invocation::new(RunMode::Hook, words, world.directory))
}

/// Returns a missing input that names the probe or other container that may reconfigure the running server, if any.
fn changed_beside(world: &ContainerWorld, is_sentinel: bool) -> Option<Needs> {
    let (pod, container) = (world.mounts.pod, world.mounts.container);
    let has_reconfiguring_script = scripts_of(pod).any(|(_, script)| script_sets_config(pod, script, is_sentinel));
    let sets = |words: &[String]| command_sets_config(pod, words, is_sentinel, has_reconfiguring_script);
    for probe in ["startupProbe", "readinessProbe", "livenessProbe"] {
        if sets(&take_words(pod, said(container, &format!("/{probe}/exec/command")))) {
            return Some(Needs::answer("what its {} sets while the server runs").with(probe));
        }
    }
    let other = list_other_containers(world).find(|other| sets(&said_by(pod, other)) || may_set(world, other))?;
    Some(Needs::answer("what container {} sets while the server runs").with(text(other, "/name")))
}

/// Returns true if a command, or a script that it calls, reconfigures the server. The scripts are searched only if
/// `has_reconfiguring_script` is true, that is, if any script of the Pod does so.
fn command_sets_config(pod: &Pod, command_words: &[String], is_sentinel: bool, has_reconfiguring_script: bool) -> bool {
    let sets = |script: &str| script_sets_config(pod, script, is_sentinel);
    sets(&command_words.join(" "))
        || (has_reconfiguring_script && scripts_behind(pod, command_words).iter().any(|(_, script)| sets(script)))
}

fn script_sets_config(pod: &Pod, script: &str, is_sentinel: bool) -> bool {
    says_config_set(script, &pod.meter) || (is_sentinel && says_quorum_set(script))
}

/// Returns true if simulating another container shows that it may reconfigure the server. Only a container that calls a
/// Redis client, or that runs a command in a Redis image, is simulated.
fn may_set(world: &ContainerWorld, sidecar: &Value) -> bool {
    let pod = world.mounts.pod;
    let command_words = said_by(pod, sidecar);
    let scripts = scripts_behind(pod, &command_words);
    let has_redis_image =
        !command_words.is_empty() && matches!(image_name(text(sidecar, "/image")), "redis" | "valkey" | "keydb");
    let is_client = has_redis_image || speaks_of(&command_words, &scripts, "-cli");
    if runs_server(&command_words, &scripts) || !is_client || is_reinitializer(pod, sidecar) {
        return false;
    }
    let environment = Environment::read(pod, sidecar);
    let mounts = Mounts::of_manifest(pod, sidecar, &environment);
    match run_sidecar(world, &mounts, &environment) {
        Some(effects) => effects.outcome.changes.is_some() || (has_redis_image && !effects.outcome.hidden.is_empty()),
        None => speaks_of(&command_words, &scripts, "maxmemory") || !world.assume(Assumption::NamedNowhere),
    }
}

/// Returns true if a container's command, or a script that it calls, contains `needle`.
fn speaks_of(command_words: &[String], scripts: &[(&str, &str)], needle: &str) -> bool {
    mentions_name(command_words, needle) || scripts.iter().any(|(_, script)| script.contains(needle))
}

/// Returns true if a command or its scripts name a server or a Sentinel, which the container is then taken to run.
fn runs_server(command_words: &[String], scripts: &[(&str, &str)]) -> bool {
    ["-server", "-sentinel"].iter().any(|program| speaks_of(command_words, scripts, program))
}

/// Simulates the command of another container in the Pod, given its mounts and environment. The result is cached for
/// the whole Pod. Returns `None` if the script exceeds the budget.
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

/// Returns the name of a probe or hook that may read the file at `path`. That is the case if its command, a script that
/// it calls, or a variable that they use names the file or its folder.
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
    let file_names = [base_name(path), if folder.is_empty() { path } else { folder }];
    let mut variables = Vec::new();
    for variable in list(world.mounts.container, "/env") {
        let value = text(variable, "/value");
        pod.meter.work(WORK_OF_FIELD + value.len() / SEARCHED);
        if file_names.iter().any(|needle| value.contains(needle)) {
            variables.push(text(variable, "/name"));
        }
    }
    // If this many variables contain the path, assume that the command uses one of them.
    let is_everywhere = variables.len() > MAX_VARIABLES;
    let refers_to_file =
        |text: &str| is_everywhere || file_names.iter().chain(&variables).any(|needle| text.contains(needle));
    for (name, command) in COMMANDS {
        let words = take_words(pod, said(world.mounts.container, command));
        if words.iter().any(|word| refers_to_file(word))
            || scripts_behind(pod, &words).iter().any(|(_, script)| refers_to_file(script))
        {
            return Some(name);
        }
        // The configuration may already be known, so a search that ran out of budget must count as a match.
        if pod.meter.is_spent() && !list(world.mounts.container, command).is_empty() {
            return Some(name);
        }
    }
    None
}

/// Returns true if a script appears to change the quorum at run time with `SENTINEL SET`.
fn says_quorum_set(script: &str) -> bool {
    let lowercase = script.to_ascii_lowercase();
    lowercase.contains("sentinel set") && lowercase.contains("quorum")
}

/// Records the files on shared volumes that another container writes, so that their content counts as unknown. The
/// container is simulated only if its scripts name such a file, or use a variable that may contain the name.
fn spoil_by(sidecar: &Value, world: &ContainerWorld, process: &mut Process) {
    let pod = world.mounts.pod;
    let mut shared: Vec<String> = Vec::new();
    for command in &process.ways {
        shared.extend(command.files.written_in_volumes().map(str::to_owned));
    }
    shared.retain(|file| mounts_volume_of(pod, sidecar, file));
    if shared.is_empty() {
        return;
    }
    let words = said_by(pod, sidecar);
    let scripts = scripts_behind(pod, &words);
    let may_name_by_variable = speaks_of(&words, &scripts, "$") && !runs_server(&words, &scripts);
    if !may_name_by_variable && !shared.iter().any(|file| mentions_file(&words, &scripts, file)) {
        return;
    }
    if is_reinitializer(pod, sidecar) {
        return;
    }
    let environment = Environment::read(pod, sidecar);
    let mounts = Mounts::of_manifest(pod, sidecar, &environment);
    let mut written: Vec<String> = Vec::new();
    if let Some(effects) = run_sidecar(world, &mounts, &environment) {
        let places = effects.touched.written.iter().filter_map(|path| mounts.place_in_volume(path));
        written.extend(places.filter_map(|(mount, inner)| world.mounts.path_of(text(mount, "/name"), &inner)));
    } else {
        // The script is too large to simulate, so only its text is searched.
        if !may_name_by_variable || world.assume(Assumption::NamedNowhere) {
            shared.retain(|file| mentions_file(&words, &scripts, file));
        }
        let places = shared.iter().filter_map(|file| file.split_once(':'));
        written.extend(places.filter_map(|(volume, inner)| world.mounts.path_of(volume, inner)));
    }
    let writer = format!("container {}", text(sidecar, "/name"));
    for path in written {
        for command in &mut process.ways {
            command.spoiled.push(ConcurrentWrite { path: path.clone(), writer: writer.clone() });
        }
    }
}

/// Returns true if a container mounts the volume of a file, which is given as `volume:path`.
fn mounts_volume_of(pod: &Pod, container: &Value, volume_and_path: &str) -> bool {
    let mounts = list(container, "/volumeMounts");
    pod.meter.work(WORK_OF_FIELD * mounts.len());
    let volume = volume_and_path.split_once(':').map_or("", |(volume, _)| volume);
    mounts.iter().any(|mount| text(mount, "/name") == volume)
}

/// Returns true if a command or its scripts contain the base name of a file, which is given as `volume:path`.
fn mentions_file(words: &[String], scripts: &[(&str, &str)], volume_and_path: &str) -> bool {
    let path = volume_and_path.split_once(':').map_or(volume_and_path, |(_, inner)| inner);
    speaks_of(words, scripts, base_name(path))
}
