//! The processes that run concurrently with a container's startup: its `postStart` hook, its probes, and the Pod's
//! other containers. The server may or may not see the files and settings that these change.

use std::rc::Rc;

use serde_json::Value;

use super::container::ContainerContext;
use super::entrypoint::{CommandLine, ContainerProcess};
use super::environment::ContainerEnvironment;
use super::filesystem::ContainerMounts;
use super::images::resolve_working_directory;
use super::pod::{PodContext, WORK_OF_FIELD, WORK_OF_LOOKUP};
use super::pod_scripts::{
    BYTES_SEARCHED_PER_WORK, any_word_contains, collect_words_within_budget, list_name_and_text_of_called_scripts,
    list_name_and_text_of_non_conf_config_map_files, may_config_set_directive_that_rules_read, read_command_and_args,
};
use super::reinitializer::is_sidecar_that_only_reruns_init_container_script;
use super::way::ConcurrentWrite;
use crate::budget::{Meter, estimate_bytes_in_memory};
use crate::kubernetes::{array_at, iter_strings_at, scalar_to_string, text_at};
use crate::needs::Needs;
use crate::shell::{CommandEffects, ContainerCommand, PartialText, RunMode, base_name};
use crate::workload::assumption::ModelAssumption;
use crate::workload::image::image_name;

/// The maximum number of environment variables that are searched for by name in probes and hooks because their values
/// contain a configuration file's path.
const MAX_VARIABLES: usize = 16;

/// Records in `process` the files and settings that the `postStart` hook, probes or other containers may change.
pub(super) fn record_changes_by_hooks_probes_and_sidecars(
    server_context: &ContainerContext,
    process: &mut ContainerProcess,
) {
    const HOOK: &str = "the postStart hook";
    let CommandEffects { touched, outcome } = simulate_post_start_hook(server_context);
    for command in &mut process.start_commands {
        if touched.may_write_any {
            command.files.mark_writable_files_unknown(&Needs::answer("what the postStart hook writes"));
        }
        command
            .concurrent_writes
            .extend(touched.written.iter().map(|path| ConcurrentWrite { path: path.clone(), writer: HOOK.to_owned() }));
    }
    let is_sentinel = process.script_starts_only_sentinels();
    process.runtime_config_changes = process
        .runtime_config_changes
        .take()
        .or(outcome.runtime_config_change)
        .or_else(|| find_config_change_by_probes_or_sidecars(server_context, is_sentinel));
    for other in list_other_containers_and_native_sidecars(server_context) {
        record_files_written_by_sidecar(other, server_context, process);
    }
}

/// Lists the Pod's other containers and native sidecars. Stops when the budget is spent, since the configuration is
/// unknown then anyway.
fn list_other_containers_and_native_sidecars<'a>(
    server_context: &ContainerContext<'_, 'a>,
) -> impl Iterator<Item = &'a Value> {
    let template = server_context.mounts.pod.template;
    let sidecars = array_at(template, "/spec/initContainers").iter();
    let sidecars = sidecars.filter(|container| text_at(container, "/restartPolicy") == "Always");
    let own = server_context.mounts.container;
    let meter = &server_context.mounts.pod.meter;
    let all = array_at(template, "/spec/containers").iter().chain(sidecars);
    all.filter(move |other| !std::ptr::eq(*other, own)).take_while(|_| meter.work(WORK_OF_LOOKUP))
}

fn simulate_post_start_hook(server_context: &ContainerContext) -> CommandEffects {
    let command = array_at(server_context.mounts.container, "/lifecycle/postStart/exec/command");
    if command.is_empty() {
        return CommandEffects::default();
    }
    // The kubelet does not expand `$(VAR)` in a hook's command.
    let words: Vec<PartialText> = command.iter().map(|word| PartialText::from(scalar_to_string(word))).collect();
    server_context.simulate_command(&ContainerCommand::new(RunMode::PostStartHook, words, server_context.directory))
}

/// Finds a probe or another container that may reconfigure the running server, as with `CONFIG SET`, and returns it as
/// a missing input; `None` if there is none.
fn find_config_change_by_probes_or_sidecars(server_context: &ContainerContext, is_sentinel: bool) -> Option<Needs> {
    let (pod, container) = (server_context.mounts.pod, server_context.mounts.container);
    let has_reconfiguring_script = list_name_and_text_of_non_conf_config_map_files(pod)
        .any(|(_, script)| mentions_runtime_change_of_config_or_quorum(&pod.meter, script, is_sentinel));
    let sets = |words: &[String]| command_reconfigures_server(pod, words, is_sentinel, has_reconfiguring_script);
    for probe in ["startupProbe", "readinessProbe", "livenessProbe"] {
        if sets(&collect_words_within_budget(pod, iter_strings_at(container, &format!("/{probe}/exec/command")))) {
            return Some(Needs::answer("what its {} sets while the server runs").with(probe));
        }
    }
    let other = list_other_containers_and_native_sidecars(server_context).find(|other| {
        sets(&read_command_and_args(pod, other)) || may_sidecar_reconfigure_server(server_context, other)
    })?;
    Some(Needs::answer("what container {} sets while the server runs").with(text_at(other, "/name")))
}

/// Returns true if a command, or a script that it calls, reconfigures the server. The scripts are searched only if
/// `pod_has_reconfiguring_script` is true, that is, if any script of the Pod does so.
fn command_reconfigures_server(
    pod: &PodContext,
    command_words: &[String],
    is_sentinel: bool,
    pod_has_reconfiguring_script: bool,
) -> bool {
    let sets = |script: &str| mentions_runtime_change_of_config_or_quorum(&pod.meter, script, is_sentinel);
    sets(&command_words.join(" "))
        || (pod_has_reconfiguring_script
            && list_name_and_text_of_called_scripts(pod, command_words).iter().any(|(_, script)| sets(script)))
}

fn mentions_runtime_change_of_config_or_quorum(meter: &Meter, script: &str, is_sentinel: bool) -> bool {
    may_config_set_directive_that_rules_read(script, meter) || (is_sentinel && mentions_sentinel_set_quorum(script))
}

/// Returns true if simulating another container shows that it may reconfigure the server. Only a container that calls a
/// Redis client, or that runs a command in a Redis image, is simulated.
fn may_sidecar_reconfigure_server(server_context: &ContainerContext, sidecar: &Value) -> bool {
    let pod = server_context.mounts.pod;
    let command_words = read_command_and_args(pod, sidecar);
    let named_scripts = list_name_and_text_of_called_scripts(pod, &command_words);
    let has_redis_image =
        !command_words.is_empty() && matches!(image_name(text_at(sidecar, "/image")), "redis" | "valkey" | "keydb");
    let is_client = has_redis_image || command_or_scripts_contain(&command_words, &named_scripts, "-cli");
    if mentions_server_or_sentinel(&command_words, &named_scripts)
        || !is_client
        || is_sidecar_that_only_reruns_init_container_script(pod, sidecar)
    {
        return false;
    }
    let environment = ContainerEnvironment::from_container(pod, sidecar);
    let mounts = ContainerMounts::from_manifest(pod, sidecar, &environment);
    match simulate_sidecar_with_cache(server_context, &mounts, &environment) {
        Some(effects) => {
            effects.outcome.runtime_config_change.is_some()
                || (has_redis_image && !effects.outcome.unfollowed.is_empty())
        }
        None => {
            command_or_scripts_contain(&command_words, &named_scripts, "maxmemory")
                || !server_context.record_assumption_if_allowed(ModelAssumption::UnnamedDirectiveIsUnset)
        }
    }
}

/// Returns true if a container's command, or a script that it calls, contains `needle`.
fn command_or_scripts_contain(command_words: &[String], named_scripts: &[(&str, &str)], needle: &str) -> bool {
    any_word_contains(command_words, needle) || named_scripts.iter().any(|(_, script)| script.contains(needle))
}

/// Returns true if a command or its scripts name a server or a Sentinel, which the container is then taken to run.
fn mentions_server_or_sentinel(command_words: &[String], named_scripts: &[(&str, &str)]) -> bool {
    ["-server", "-sentinel"].iter().any(|program| command_or_scripts_contain(command_words, named_scripts, program))
}

/// Simulates the command of another container in the Pod, given that container's mounts and environment. The result is
/// cached for the whole Pod. Returns `None` if the script exceeds the budget.
fn simulate_sidecar_with_cache(
    server_context: &ContainerContext,
    mounts: &ContainerMounts,
    environment: &ContainerEnvironment,
) -> Option<Rc<CommandEffects>> {
    let (pod, address) = (mounts.pod, std::ptr::from_ref(mounts.container));
    if let Some(effects) = pod.effects.borrow().get(&address) {
        return effects.clone();
    }
    let directory = resolve_working_directory(mounts.container, server_context.images);
    let sidecar = ContainerContext {
        mounts,
        environment,
        directory,
        ignores_files_of_earlier_starts: false,
        is_init: false,
        images: server_context.images,
    };
    let effects = pod.run_on_sidecar_budget(
        || {
            Rc::new(sidecar.simulate_command(&ContainerCommand::new(
                RunMode::Sidecar,
                CommandLine::read_with_env_references_expanded(&sidecar).words,
                directory,
            )))
        },
        estimate_bytes_in_memory,
    );
    pod.effects.borrow_mut().insert(address, effects.clone());
    effects
}

/// Returns the name of a probe or lifecycle hook that may read the file at `path`; `None` if none may. A probe or hook
/// may read the file if its command, a script that it calls, or a variable that they use names the file or its folder.
pub(crate) fn find_probe_or_hook_that_may_read_file(
    server_context: &ContainerContext,
    path: &str,
) -> Option<&'static str> {
    const COMMANDS: [(&str, &str); 5] = [
        ("startupProbe", "/startupProbe/exec/command"),
        ("livenessProbe", "/livenessProbe/exec/command"),
        ("readinessProbe", "/readinessProbe/exec/command"),
        ("postStart hook", "/lifecycle/postStart/exec/command"),
        ("preStop hook", "/lifecycle/preStop/exec/command"),
    ];
    let pod = server_context.mounts.pod;
    let folder = path.rsplit_once('/').map_or(path, |(folder, _)| folder);
    let file_names = [base_name(path), if folder.is_empty() { path } else { folder }];
    let mut variables = Vec::new();
    for variable in array_at(server_context.mounts.container, "/env") {
        let value = text_at(variable, "/value");
        pod.meter.work(WORK_OF_FIELD + value.len() / BYTES_SEARCHED_PER_WORK);
        if file_names.iter().any(|needle| value.contains(needle)) {
            variables.push(text_at(variable, "/name"));
        }
    }
    // If too many variables contain the file's path to search for each, every probe and hook is assumed to read the
    // file.
    let is_everywhere = variables.len() > MAX_VARIABLES;
    let refers_to_file =
        |text: &str| is_everywhere || file_names.iter().chain(&variables).any(|needle| text.contains(needle));
    for (name, command) in COMMANDS {
        let words = collect_words_within_budget(pod, iter_strings_at(server_context.mounts.container, command));
        if words.iter().any(|word| refers_to_file(word))
            || list_name_and_text_of_called_scripts(pod, &words).iter().any(|(_, script)| refers_to_file(script))
        {
            return Some(name);
        }
        // The budget ran out, so the search may have missed that this probe or hook reads the file. Assume that it
        // does, since the server's configuration may still be known and would otherwise get an overlay.
        if pod.meter.is_spent() && !array_at(server_context.mounts.container, command).is_empty() {
            return Some(name);
        }
    }
    None
}

/// Returns true if a script appears to change the quorum at run time with `SENTINEL SET`.
fn mentions_sentinel_set_quorum(script: &str) -> bool {
    let lowercase = script.to_ascii_lowercase();
    lowercase.contains("sentinel set") && lowercase.contains("quorum")
}

/// Records the files on shared volumes that another container writes, so that their content counts as unknown. The
/// container is simulated only if its scripts name such a file, or use a variable that may contain the name.
fn record_files_written_by_sidecar(sidecar: &Value, server_context: &ContainerContext, process: &mut ContainerProcess) {
    let pod = server_context.mounts.pod;
    let mut shared: Vec<String> = Vec::new();
    for command in &process.start_commands {
        shared.extend(command.files.list_written_volume_files().map(str::to_owned));
    }
    shared.retain(|file| mounts_volume_of_file(&pod.meter, sidecar, file));
    if shared.is_empty() {
        return;
    }
    let words = read_command_and_args(pod, sidecar);
    let named_scripts = list_name_and_text_of_called_scripts(pod, &words);
    let may_name_by_variable =
        command_or_scripts_contain(&words, &named_scripts, "$") && !mentions_server_or_sentinel(&words, &named_scripts);
    if !may_name_by_variable && !shared.iter().any(|file| command_or_scripts_mention_file(&words, &named_scripts, file))
    {
        return;
    }
    if is_sidecar_that_only_reruns_init_container_script(pod, sidecar) {
        return;
    }
    let environment = ContainerEnvironment::from_container(pod, sidecar);
    let mounts = ContainerMounts::from_manifest(pod, sidecar, &environment);
    let mut written: Vec<String> = Vec::new();
    if let Some(effects) = simulate_sidecar_with_cache(server_context, &mounts, &environment) {
        let places = effects.touched.written.iter().filter_map(|path| mounts.find_mount_and_path_in_volume(path));
        written.extend(places.filter_map(|(mount, inner)| {
            server_context.mounts.container_path_of_volume_file(text_at(mount, "/name"), &inner)
        }));
    } else {
        // The script is too large to simulate, so only its text is searched.
        if !may_name_by_variable
            || server_context.record_assumption_if_allowed(ModelAssumption::UnnamedDirectiveIsUnset)
        {
            shared.retain(|file| command_or_scripts_mention_file(&words, &named_scripts, file));
        }
        let places = shared.iter().filter_map(|file| file.split_once(':'));
        written.extend(
            places.filter_map(|(volume, inner)| server_context.mounts.container_path_of_volume_file(volume, inner)),
        );
    }
    let writer = format!("container {}", text_at(sidecar, "/name"));
    for path in written {
        for command in &mut process.start_commands {
            command.concurrent_writes.push(ConcurrentWrite { path: path.clone(), writer: writer.clone() });
        }
    }
}

/// Returns true if a container mounts the volume of a file, which is given as `volume:path`.
fn mounts_volume_of_file(meter: &Meter, container: &Value, volume_and_path: &str) -> bool {
    let mounts = array_at(container, "/volumeMounts");
    meter.work(WORK_OF_FIELD * mounts.len());
    let volume = volume_and_path.split_once(':').map_or("", |(volume, _)| volume);
    mounts.iter().any(|mount| text_at(mount, "/name") == volume)
}

/// Returns true if a command or its scripts contain the base name of a file, which is given as `volume:path`.
fn command_or_scripts_mention_file(words: &[String], named_scripts: &[(&str, &str)], volume_and_path: &str) -> bool {
    let path = volume_and_path.split_once(':').map_or(volume_and_path, |(_, inner)| inner);
    command_or_scripts_contain(words, named_scripts, base_name(path))
}
