//! A command that skips the script by which an image loads its modules.

use crate::kubernetes::array_at;
use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::scene::Scene;
use crate::workload::split_repository_and_tag;

rule! {
    /// The command skips the modules that the image was chosen for
    ///
    /// ## What it checks
    /// The rule reports a container of Redis Stack, `valkey-bundle` or `redismod` that replaces the image's start command, and has
    /// no `loadmodule` line.
    ///
    /// ## Why it matters
    /// The modules are loaded by the image's start script, not by its server. Without them each `JSON.` and `FT.` command is
    /// unknown, and a server whose snapshot holds their keys exits while it loads.
    ///
    /// ## Fails
    /// ```yaml
    /// image: redis/redis-stack-server:7.4.0-v8
    /// command: [redis-server, --appendonly, "yes"]
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// image: redis/redis-stack-server:7.4.0-v8
    /// env: [{name: REDIS_ARGS, value: --appendonly yes}]
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix: move the options, or name the modules that you use.
    ///
    /// ## Sources
    /// The start scripts of redis-stack/redis-stack and valkey-io/valkey-bundle. The images
    /// were not run.
    pub(crate) struct ModulesNotLoaded = RuleInfo {
        id: "modules-not-loaded",
        group: "configuration",
        severity: Severity::Medium,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN),
    }
}

impl SceneRule for ModulesNotLoaded {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        for server in workload.servers() {
            let field = if array_at(scene.container_json(server), "/command").is_empty() { "args" } else { "command" };
            let advice = match (split_repository_and_tag(&server.image).0.rsplit('/').next(), field) {
                // Redis Stack loads its modules in the image's default command, so `args` alone already replace that
                // script.
                (Some("redis-stack" | "redis-stack-server"), _) => "remove it, and put the options into REDIS_ARGS",
                (Some("valkey-bundle"), "command") => "remove it, and put the options into args",
                (Some("redismod"), _) => "add --loadmodule for each module",
                _ => continue,
            };
            if array_at(scene.container_json(server), &format!("/{field}")).is_empty() || scene.may_load_modules(server)
            {
                continue;
            }
            let message = ViolationMessage::with_container_label(
                &server.name,
                format!("`{field}` skips the start that loads the image's modules"),
            );
            let at = workload.place(server.at.join(field));
            findings.push(Self::finding(workload, &server.name, at, message).with_fix(Fix::display(advice)));
        }
    }
}
