//! A shell that remains PID 1 of the container and does not forward SIGTERM to the server.

use serde_json::Value;

use crate::kubernetes::{strings_at, text_at};
use crate::redis::is_official_image;
use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{AUDIT, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::scene::{CommandScope, ConfiguredValue, Scene, StartVariant};
use crate::shell::{ControlOperator, base_name, list_script_commands, mentions_server_program};
use crate::workload::{Container, Persistence, split_repository_and_tag};

rule! {
    /// The stop signal does not reach the server
    ///
    /// ## What it checks
    /// The rule reports a script that starts a server with save points without `exec`, so that the stop signal does not reach
    /// the server. Some shells use `exec` by themselves:
    ///
    /// | shell | `-c` with the server last | script file, or a command after the server |
    /// |---|---|---|
    /// | `sh` of Debian's images (dash) | signal lost | signal lost |
    /// | `sh` of Alpine's images (busybox) | lost if a line break follows | signal lost |
    /// | bash | arrives, unless inside `if` or `case` | signal lost |
    ///
    /// A script with a `trap` passes, and so does a preStop hook that saves or stops the server. The finding is low if the server
    /// has an append-only file.
    ///
    /// ## Why it matters
    /// The kubelet sends SIGTERM to process 1, where a shell ignores it. At the end of the grace period the server is
    /// killed without its final snapshot. So each rollout is slow, and loses the writes since the last save point.
    ///
    /// ## Fails
    /// ```yaml
    /// command: [sh, -c, 'redis-server --save "900 1"']
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// command: [sh, -c, 'exec redis-server --save "900 1"']
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix: start the server with `exec`. No later line of the script runs then.
    ///
    /// ## Sources
    /// Redis, "Signal handling". Tried with dash, bash and busybox.
    pub(crate) struct StopSignalLost = RuleInfo {
        id: "stop-signal-lost",
        group: "configuration",
        severity: Severity::Medium,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN).cache(AUDIT),
        is_about_durability: true,
    }
}

impl SceneRule for StopSignalLost {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        for server in workload.servers() {
            let (severity, harm) = match Scene::intended_persistence(server) {
                Some(Persistence::Rdb) => (Severity::Medium, "each stop loses the writes since the last snapshot"),
                Some(Persistence::Both) => {
                    (Severity::Low, "each stop takes the whole grace period, and ends with a kill")
                }
                _ => continue,
            };
            if scene.custom_resource_kind().is_some()
                || !shell_remains_pid_1(scene, server)
                || has_custom_shutdown_handling(scene, server)
            {
                continue;
            }
            let message = ViolationMessage::with_container_label(
                &server.name,
                format!("its shell keeps SIGTERM from the server: {harm}"),
            );
            let fix = Fix::display("start the server with `exec`, as the last command of each script on the way");
            let field = if scene.container_json(server)["command"].is_null() { "args" } else { "command" };
            let finding = Self::finding(workload, &server.name, workload.place(server.at.join(field)), message);
            findings.push(finding.with_severity(severity).with_fix(fix));
        }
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
