//! Reports an append-only file that is never rewritten, and so grows until the volume is full.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::Value;

use crate::kubernetes::{ClientFacts, Kind, Lookup, NamedClient, array_at, json, text_at};
use crate::rules::advice::remedy::AdviceOption;
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::info::{Doors, FixSafety};
use crate::rules::define::profile::{Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::scene::{CommandScope, Scene};
use crate::workload::{Container, Fact, Persistence, VolumeSource};

rule! {
    /// The append-only file is never rewritten
    ///
    /// ## What it checks
    /// The rule reports `auto-aof-rewrite-percentage 0` on a server that keeps an append-only file on a claim. The
    /// server passes if a script in its Pod, or a CronJob in the namespace, runs `BGREWRITEAOF`.
    ///
    /// ## Why it matters
    /// The file records every write, however small the data set stays. It fills the claim, and the server then refuses
    /// all writes. Each start replays the whole file.
    ///
    /// ## Fails
    /// ```yaml
    /// args: [--appendonly, "yes", --auto-aof-rewrite-percentage, "0"]
    /// volumeMounts: [{name: data, mountPath: /data}]
    /// set:
    ///   volumeClaimTemplates:
    ///     - metadata: {name: data}
    ///       spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 4Gi}}}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// args: [--appendonly, "yes", --auto-aof-rewrite-percentage, "100"]
    /// volumeMounts: [{name: data, mountPath: /data}]
    /// set:
    ///   volumeClaimTemplates:
    ///     - metadata: {name: data}
    ///       spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 4Gi}}}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// No automatic fix, but `fix --suggested` can write the advice.
    /// Rewrites may be off on purpose, since each one forks.
    ///
    /// ## Sources
    /// redis.conf, `auto-aof-rewrite-percentage`; Redis, "Redis persistence", log rewriting.
    pub(crate) struct AofNeverRewritten = RuleInfo {
        id: "aof-never-rewritten",
        group: "storage",
        severity: Severity::Medium,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN),
        doors: Doors::FILES_AND_CLUSTER,
        needs: &["CronJob"],
    }
}

const DIRECTIVE: &str = "auto-aof-rewrite-percentage";

impl SceneRule for AofNeverRewritten {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        for server in workload.servers().filter(|server| writes_aof_to_claim(server)) {
            let Some(Fact::Set(setting)) = server.config.as_ref().map(|config| config.directive(DIRECTIVE)) else {
                continue;
            };
            if setting.value != "0" || may_script_or_cron_job_rewrite_aof(scene) {
                continue;
            }
            let message = ViolationMessage::with_container_label(
                &server.name,
                format!("{DIRECTIVE} is 0, so the append-only file grows until the claim is full and writes fail"),
            );
            let fix = Fix::manual_from_options(vec![
                AdviceStep::set_directive(DIRECTIVE, "100").into(),
                AdviceOption::from_decision_text("run BGREWRITEAOF on a schedule"),
            ]);
            findings.push(Self::finding(workload, &server.name, setting.origin, message).with_fix(fix));
        }
    }
}

fn writes_aof_to_claim(server: &Container) -> bool {
    let persistence = server.config.as_ref().and_then(|config| config.persistence.value());
    let source = server.storage.as_ref().and_then(|storage| storage.volume.value()).map(|volume| &volume.source);
    matches!(persistence, Some(Persistence::Aof | Persistence::Both))
        && matches!(
            source,
            Some(VolumeSource::ClaimTemplate(_) | VolumeSource::Claim(..) | VolumeSource::EphemeralClaim(_))
        )
}

fn may_script_or_cron_job_rewrite_aof(scene: &Scene) -> bool {
    may_cron_job_rewrite_aof(scene) || !scene.script_text(CommandScope::All).certainly_lacks_all(&["bgrewriteaof"])
}

fn may_cron_job_rewrite_aof(scene: &Scene) -> bool {
    if scene.list_in_own_namespace(&Kind::CRON_JOB).is_none() {
        return true;
    }
    let list = Lookup::All(&Kind::CRON_JOB, scene.workload().object.namespace.clone());
    let Some(jobs) = scene.inventory().share_or_copy(&list).map(|jobs| jobs.index(CronJobs::new)) else { return false };
    jobs.may_rewrite || jobs.config_maps.iter().filter_map(|name| scene.find_config_map(name)).any(mentions_rewrite)
}

/// What the CronJobs of a namespace have to do with rewrites.
#[derive(Default)]
struct CronJobs {
    may_rewrite: bool,
    /// The names of the ConfigMaps that they mount, which may hold their scripts.
    config_maps: BTreeSet<String>,
}

impl CronJobs {
    fn new(objects: &[Arc<Value>]) -> Self {
        let mut jobs = Self::default();
        for job in objects {
            // An audit keeps only a summary of each CronJob, with its hosts but without its commands.
            if ClientFacts::is_stub_object_with_client_facts(job) {
                let client = NamedClient::from_workload_or_stub_object(job).client;
                jobs.may_rewrite |= !client.is_backup && !client.mentions.is_empty();
                continue;
            }
            jobs.may_rewrite |= mentions_rewrite(job);
            let volumes = array_at(job, "/spec/jobTemplate/spec/template/spec/volumes").iter();
            jobs.config_maps.extend(volumes.map(|volume| text_at(volume, "/configMap/name").to_owned()));
        }
        jobs
    }
}

fn mentions_rewrite(object: &Value) -> bool {
    json::any_string_value_contains_any(object, &["bgrewriteaof", "BGREWRITEAOF"])
}

#[cfg(test)]
mod tests {
    use super::AofNeverRewritten;
    use crate::rules::testing::replication_fixtures::ON_CLAIM;
    use crate::rules::testing::{finds, passes};

    const NEVER: &str = "args: [--appendonly, 'yes', --auto-aof-rewrite-percentage, '0']";

    #[test]
    fn only_a_file_on_a_claim_is_reported() {
        finds::<AofNeverRewritten>(&format!("{NEVER}\n{ON_CLAIM}"), "grows until the claim is full");
        passes::<AofNeverRewritten>(&format!("{}\n{ON_CLAIM}", NEVER.replace("'yes'", "'no'")));
        passes::<AofNeverRewritten>(NEVER);
    }

    #[test]
    fn passes_if_a_hook_or_cron_job_runs_bgrewriteaof() {
        let hook = "lifecycle: {preStop: {exec: {command: [redis-cli, BGREWRITEAOF]}}}";
        passes::<AofNeverRewritten>(&format!("{NEVER}\n{ON_CLAIM}\n{hook}"));
        let job = "{apiVersion: batch/v1, kind: CronJob, metadata: {name: compact, namespace: shop}, spec: {jobTemplate: \
                   {spec: {template: {spec: {containers: [{args: [redis-cli, -h, cache, BGREWRITEAOF]}]}}}}}}";
        passes::<AofNeverRewritten>(&format!("{NEVER}\n{ON_CLAIM}\n---\n{job}"));
        let other = job.replace("BGREWRITEAOF", "BGSAVE");
        finds::<AofNeverRewritten>(&format!("{NEVER}\n{ON_CLAIM}\n---\n{other}"), "is 0");
    }
}
