//! Whether the kubelet's SIGTERM reaches a server that a shell has started.

use serde_json::Value;

use super::lists::Scene;
use super::scripts::CommandScope;
use super::ways::{ConfiguredValue, StartVariant};
use crate::kubernetes::{strings_at, text_at};
use crate::redis::is_official_image;
use crate::shell::{ControlOperator, base_name, list_script_commands, mentions_server_program};
use crate::workload::{Container, split_repository_and_tag};

impl Scene<'_> {
    /// Returns true if a shell keeps SIGTERM from the server, and nothing else stops it in good order.
    pub(crate) fn loses_stop_signal(&self, server: &Container) -> bool {
        self.custom_resource_kind().is_none()
            && shell_remains_pid_1(self, server)
            && !has_custom_shutdown_handling(self, server)
    }
}

/// Returns true if a shell remains PID 1 while the server runs, on every execution path of the start script.
fn shell_remains_pid_1(scene: &Scene, server: &Container) -> bool {
    let container = scene.container_json(server);
    let line = [strings_at(container, "/command"), strings_at(container, "/args")].concat();
    let Some((program, arguments)) = line.split_first() else { return false };
    let lacks_exec = StartVariant::list_for_container(server).all(|variant| !variant.is_main_process());
    let shell = base_name(program);
    if !matches!(shell, "sh" | "dash" | "ash" | "bash") {
        return lacks_exec && runs_mounted_server_script(scene, container, program);
    }
    let Some(operand) = arguments.iter().position(|word| !word.starts_with(['-', '+']) && word != "pipefail") else {
        return false;
    };
    let is_inline = arguments.iter().take(operand).any(|option| !option.starts_with("--") && option.contains('c'));
    let (Some(script), true) = (arguments.get(operand), is_inline) else { return lacks_exec };
    let image = text_at(container, "/image");
    // Busybox's shell implicitly `exec`s the last command only if no newline follows; a YAML block ends with a newline.
    let is_busybox = shell == "ash" || (shell == "sh" && image.contains("alpine"));
    if shell == "dash" || (shell == "sh" && image_uses_dash_as_sh(image)) || (is_busybox && script.ends_with('\n')) {
        return lacks_exec || !may_call_exec(script);
    }
    // The remaining shells implicitly `exec` the last command, but Bash does not inside an `if` or a `case`.
    let ends_in_compound = shell == "bash" && matches!(script.split_whitespace().last(), Some("fi" | "esac"));
    let is_in_file = !mentions_server_program(script) && runs_mounted_server_script(scene, container, script);
    lacks_exec
        && (ends_in_compound
            || is_in_file
            || pipes_server_output(script)
            || StartVariant::list_for_container(server).all(|variant| !variant.runs_in_script_foreground()))
}

/// Returns true if a script ends by piping the server's output to another program, such as `tee`.
fn pipes_server_output(script: &str) -> bool {
    let steps = list_script_commands(script).unwrap_or_default();
    let [.., server, reader] = steps.as_slice() else { return false };
    reader.preceding_operator == ControlOperator::Pipe && server.words.iter().any(|word| mentions_server_program(word))
}

/// Returns true if an inline script calls `exec`, or runs other code that may do so, for example through `eval`.
fn may_call_exec(script: &str) -> bool {
    let Some(steps) = list_script_commands(script) else { return true };
    let mut programs = steps.iter().filter_map(|step| step.words.first());
    programs.any(|program| matches!(program.as_str(), "exec" | "eval" | "." | "source") || program.starts_with('$'))
}

fn runs_mounted_server_script<'a>(scene: &Scene<'a>, container: &'a Value, command: &str) -> bool {
    let files = scene.list_mounted_files(container);
    let mut named = files.iter().filter(|file| command.contains(&file.path) && !file.file_name().contains(".conf"));
    named.any(|file| file.contents().is_some_and(mentions_server_program))
}

/// Returns true if the image is known to be based on Debian or Ubuntu, whose `sh` is dash. Returns false for an image
/// with only a digest.
fn image_uses_dash_as_sh(image: &str) -> bool {
    match split_repository_and_tag(image).1 {
        Some(tag) => tag.contains("debian") || (is_official_image(image) && !tag.contains("alpine")),
        None => is_official_image(image) && !image.contains('@'),
    }
}

/// Returns true if a `trap` or a preStop hook may save the data, or if the server would not save on SIGTERM anyway.
fn has_custom_shutdown_handling(scene: &Scene, server: &Container) -> bool {
    StartVariant::list_for_container(server)
        .any(|variant| variant.directive_value("shutdown-on-sigterm") != ConfiguredValue::Unset)
        || scene.script_text(CommandScope::Start).contains_phrase("trap ")
        || !scene.script_text(CommandScope::Stop).certainly_lacks_all(&["shutdown", "save", "kill"])
}
