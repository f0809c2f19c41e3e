//! The rule for an update that changes the memory limit but not maxmemory.

use crate::rules::advice::resource_fix::ResourceFix;
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::context::Context;
use crate::rules::define::info::{AtResize, Doors, FixSafety, SettingGroup, Stage, Strongest};
use crate::rules::define::profile::{MUTATE_OR_WARN, Profiles};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::ModelRule;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::gap::fraction_of;
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::maxmemory::headroom::memory_needed_without_fork;
use crate::rules::maxmemory::size;
use crate::workload::{Container, Workload};

rule! {
    /// An update changes the memory limit and leaves maxmemory as it was
    ///
    /// ## What it checks
    /// The rule reports an update that changes a server's memory limit, but not its maxmemory.
    ///
    /// ## Why it matters
    /// With a lower limit and the old maxmemory, the server may be OOMKilled. A higher limit reserves memory that is never used.
    ///
    /// ## Fails
    /// ```yaml
    /// # before
    /// args: [--maxmemory, 768mb]
    /// resources: {requests: {memory: 1Gi}, limits: {memory: 1Gi}}
    /// ---
    /// # after
    /// args: [--maxmemory, 768mb]
    /// resources: {requests: {memory: 2Gi}, limits: {memory: 2Gi}}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// # before
    /// args: [--maxmemory, 768mb]
    /// resources: {requests: {memory: 1Gi}, limits: {memory: 1Gi}}
    /// ---
    /// # after
    /// args: [--maxmemory, 1536mb]
    /// resources: {requests: {memory: 2Gi}, limits: {memory: 2Gi}}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// If Plimsoll set the maxmemory, it raises or lowers the value with the limit, in the same rollout. If you wrote it, change
    /// it yourself. After a resize in place, raise maxmemory only by changing the Pod template, because the next Pod gets the
    /// template's limit and has to load the same data.
    ///
    /// ## Sources
    /// redis.conf, "maxmemory".
    pub(crate) struct MaxmemoryFixedWhileLimitChanges = RuleInfo {
        id: "maxmemory-fixed-while-limit-changes",
        group: "memory",
        severity: Severity::Medium,
        fix: FixSafety::SafeOnCreate,
        profiles: Profiles::all(MUTATE_OR_WARN),
        stage: Some(Stage::Maxmemory),
        follows_limit: Some(size::MAXMEMORY),
        doors: Doors::ADMISSION,
        at_resize: AtResize { high: Strongest::Warn, lower: Strongest::Warn },
        settings: Some(SettingGroup::MaxmemoryValue),
    }
}

impl ModelRule for MaxmemoryFixedWhileLimitChanges {
    fn check(&self, context: &Context, findings: &mut Vec<Finding>, workload: &Workload) {
        let Some(old) = context.old else { return };
        for server in workload.servers() {
            let Some(before) = old.servers().find(|before| before.name == server.name) else { continue };
            let (Some(limit), Some(limit_before)) =
                (read_memory_limit_bytes_and_text(server), read_memory_limit_bytes_and_text(before))
            else {
                continue;
            };
            let (Some(maxmemory), Some(maxmemory_before)) =
                (find_maxmemory_and_place(server), find_maxmemory_and_place(before))
            else {
                continue;
            };
            if limit.0 == limit_before.0 || maxmemory.0 != maxmemory_before.0 {
                continue;
            }
            let is_partly_unread = server.config.as_ref().is_some_and(|config| config.unseen.is_some());
            if is_partly_unread && limit.0 > limit_before.0 && context.owned.contains(&server.name, size::MAXMEMORY) {
                continue; // The higher limit may be meant for a maxmemory in the unread part.
            }
            let Some(derived) = context.derivation.maxmemory_for(workload, server, limit.0) else { continue };
            if derived == maxmemory.0 {
                continue; // This maxmemory already matches the new limit, as an owned value does.
            }
            // Without a record of the last rollout, the old and the new maxmemory are both read from the current
            // ConfigMap, which may just have changed. So the message claims "stays" only for a value in the workload
            // itself.
            let verb = if maxmemory_before.1.object == old.object { "stays" } else { "is" };
            let message = ViolationMessage::with_container_label(
                &server.name,
                format!(
                    "the memory limit changes from {} to {}, maxmemory {verb} {}",
                    limit_before.1,
                    limit.1,
                    size::format_maxmemory_as_configured(server, maxmemory.0)
                ),
            );
            let fix = if context.is_update_of_existing_pod(workload) {
                Fix::display(&advise_maxmemory_for_in_place_resize(maxmemory.0, derived, limit.0))
            } else {
                let value = size::format_redis_size(derived);
                Fix::display(&format!("set maxmemory to {value} with it"))
                    .with_step(AdviceStep::set_directive(size::MAXMEMORY, value))
            };
            let gap = fraction_of(limit.0.abs_diff(limit_before.0), limit_before.0);
            findings.push(
                Self::finding(workload, &server.name, maxmemory.1, message)
                    .with_fix(fix)
                    .with_gap_to_allowed_value(gap),
            );
        }
    }

    fn describe_fix_for_custom_resource(&self, fix: &ResourceFix) -> Option<String> {
        let server = fix.find_container_of_finding()?;
        let derived = fix.context.derivation.maxmemory_for(fix.workload, server, server.memory.limit_bytes()?)?;
        fix.is_maxmemory_applied_before_limit
            .then(|| format!("set maxmemory to {} when all Pods have the new limit", size::format_redis_size(derived)))
    }
}

/// Returns the advice for a running Pod that is resized in place. Its replacement gets the Pod template's limit, and
/// must be able to load the data under that limit.
fn advise_maxmemory_for_in_place_resize(maxmemory: u64, derived_maxmemory: u64, new_limit: u64) -> String {
    if derived_maxmemory > maxmemory {
        return "to hold more data, raise the limit in the Pod template: the next Pod gets that limit, and must load the data".to_owned();
    }
    let derived_maxmemory = size::format_redis_size(derived_maxmemory);
    if memory_needed_without_fork(maxmemory) > new_limit {
        return format!("first roll out `maxmemory {derived_maxmemory}` in the Pod template");
    }
    format!("if its data fits, run `CONFIG SET maxmemory {derived_maxmemory}`, again after each restart")
}

/// Returns the server's memory limit in bytes and as the manifest spells it.
fn read_memory_limit_bytes_and_text(server: &Container) -> Option<(u64, String)> {
    server.memory.limit_bytes().zip(server.memory.limit_text())
}

fn find_maxmemory_and_place(server: &Container) -> Option<(u64, crate::kubernetes::Place)> {
    let setting = server.config.as_ref()?.maxmemory.value()?;
    (setting.value > 0).then(|| (setting.value, setting.origin.clone()))
}
