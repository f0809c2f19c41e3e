//! A shell that remains PID 1 of the container and does not forward SIGTERM to the server.

use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{AUDIT, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::scene::Scene;
use crate::workload::Persistence;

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
            if !scene.loses_stop_signal(server) {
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
