//! A server with `daemonize yes`, whose container exits when the server forks into the background.

use serde_json::Value;

use crate::kubernetes::iter_strings_at;
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::harm::Harm;
use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{DENY, Profiles};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::fix::Severity;
use crate::rules::finding::{ConfigLoadEffect, Finding, ViolationMessage};
use crate::rules::scene::{MountedFile, Scene, StartVariant};

rule! {
    /// `daemonize yes` makes the container exit
    ///
    /// ## What it checks
    /// The rule reports `daemonize yes` on a server or Sentinel that is the container's process, or the last command of its start
    /// script. A later `--daemonize no` overrides it, as in the start scripts of Bitnami and Redis Stack. A script that continues
    /// after it has started the server passes.
    ///
    /// ## Why it matters
    /// The process forks and exits with 0. The kubelet takes the container for finished, kills the fork and starts it again,
    /// for ever: `Completed`, then `CrashLoopBackOff`. Files copied from a host installation often have this line.
    ///
    /// ## Fails
    /// ```yaml
    /// args: [--daemonize, "yes"]
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// args: [--daemonize, "no"]
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// No automatic fix, but `fix --suggested` can write the advice.
    /// Change the line, where it is written.
    ///
    /// ## Sources
    /// redis.conf, "daemonize".
    pub(crate) struct ServerLeavesContainer = RuleInfo {
        id: "server-leaves-container",
        group: "configuration",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(DENY),
        harm: Some(Harm::FailedStart),
        is_essential: true,
    }
}

impl SceneRule for ServerLeavesContainer {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        for redis in workload.redis_containers() {
            let Some(first_variant) = StartVariant::list_for_container(redis).next() else { continue };
            if !StartVariant::list_for_container(redis).all(|variant| {
                variant.directive_value("daemonize").equals_ignoring_case("yes")
                    && container_exits_if_server_daemonizes(scene, scene.container_json(redis), variant)
            }) {
                continue;
            }
            let message = ViolationMessage::with_container_label(
                &redis.name,
                "with `daemonize yes` its process exits at once, and is restarted in a loop",
            );
            let fix = AdviceStep::set_directive("daemonize", "no");
            let mut finding =
                Self::finding(workload, &redis.name, first_variant.place_of_directive("daemonize"), message)
                    .with_fix(fix);
            finding.when_loaded = Some(ConfigLoadEffect::Exits);
            findings.push(finding);
        }
    }
}

fn container_exits_if_server_daemonizes<'a>(scene: &Scene<'a>, container: &'a Value, variant: StartVariant) -> bool {
    if variant.is_started_by_image_script(container) {
        return false;
    }
    if variant.is_main_process() {
        return true;
    }
    let Some(last_word) = iter_strings_at(container, "/command").chain(iter_strings_at(container, "/args")).last()
    else {
        return false;
    };
    let files = scene.list_mounted_files(container);
    let mounted = files.iter().find(|file| file.path == last_word).and_then(MountedFile::contents);
    variant.runs_in_script_foreground() && is_server_last_command(mounted.unwrap_or(&last_word))
}

/// Returns true if the last command of a script starts a server, and the script has no `trap` that could wait for it.
fn is_server_last_command(script: &str) -> bool {
    let script = script.replace("\\\n", " ");
    let lines = script.lines().filter(|line| !line.trim_start().starts_with('#'));
    let mut commands = lines.flat_map(|line| line.split([';', '&', '|']));
    let program = commands.rfind(|command| !command.trim().is_empty()).and_then(|last| last.split_whitespace().next());
    program.is_some_and(|program| program.ends_with("-server") || program.ends_with("-sentinel"))
        && !script.contains("trap ")
}

#[cfg(test)]
mod tests {
    use super::ServerLeavesContainer;
    use crate::rules::testing::{finds, passes, with_file};

    fn started_by(container: &str) -> String {
        with_file(container, "redis.conf", "daemonize yes\n")
    }

    #[test]
    fn finds_a_daemon_that_is_the_main_process_or_the_last_command() {
        for container in [
            "args: [/conf/redis.conf]",
            "command: [tini, --, valkey-server, /conf/redis.conf]",
            "command: [sh, -c, 'mkdir -p /tmp/a; exec redis-server /conf/redis.conf']",
            "command: [sh, -c, 'mkdir -p /tmp/a && redis-server /conf/redis.conf']",
            "command: [sh, -c, 'cp /conf/redis.conf /tmp/s.conf; redis-sentinel /tmp/s.conf']",
        ] {
            finds::<ServerLeavesContainer>(&started_by(container), "restarted in a loop");
        }
    }

    #[test]
    fn a_wrapper_that_waits_or_overrides_passes() {
        for container in [
            "args: [/conf/redis.conf, --daemonize, 'no']",
            "command: [sh, -c, 'redis-server /conf/redis.conf; tail -f /dev/null']",
            "command: [sh, -c, 'redis-server /conf/redis.conf && sleep infinity']",
            "image: example.com/redis:7.4.1\nargs: [/conf/redis.conf]",
            "image: bitnami/redis:7.4\nenv: [{name: REDIS_OVERRIDES_FILE, value: /conf/redis.conf}]",
        ] {
            passes::<ServerLeavesContainer>(&started_by(container));
        }
    }
}
