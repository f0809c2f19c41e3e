//! The rule for a running server whose maxmemory does not match its configuration or its current memory limit.

use crate::kubernetes::Quantity;
use crate::rules::define::context::Context;
use crate::rules::define::harm::Harm;
use crate::rules::define::info::{Doors, FixSafety};
use crate::rules::define::live_check::{
    ServerProblem, check_running_servers, current_memory_limit, format_config_set_advice,
    is_maxmemory_too_high_for_limit,
};
use crate::rules::define::profile::{AUDIT, Profiles};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::Severity;
use crate::rules::finding::gap::fraction_of;
use crate::rules::maxmemory::existing::Existing;
use crate::rules::maxmemory::headroom::memory_needed_without_fork;
use crate::rules::maxmemory::measurement::Measurement;
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::rules::scene::{Scene, has_persistence_disabled};
use crate::workload::{Container, Fact, LiveServer, Topology, Workload};

rule! {
    /// A running server has another maxmemory than it ought to
    ///
    /// ## What it checks
    /// The rule compares a running server's maxmemory with the one that its configuration sets. The finding is high if the server
    /// has no maxmemory, or one that the memory limit can't hold. Both are reported even if the configuration can't be read.
    ///
    /// After a resize in place, the container's limit differs from that of its Pod template. The rule then reports:
    ///
    /// - a maxmemory that is too high for the new limit, or that stayed at the old, lower value;
    /// - data that the next Pod could not load under the template's limit (high), or a maxmemory that allows so much data (medium).
    ///   This is not checked if a VerticalPodAutoscaler sets the memory.
    ///
    /// ## Why it matters
    /// A value that was set by hand is gone at the next start. If maxmemory is too high for the limit, the server is killed before
    /// it evicts anything. If it is too low, reserved memory goes unused.
    ///
    /// ## Fails
    /// ```yaml
    /// {args: [--maxmemory, 768mb], resources: {limits: {memory: 1Gi}}}
    /// ---
    /// {live: cache-0, limit: 1Gi, info: {maxmemory: 0, used_memory: 104857600}}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// {args: [--maxmemory, 768mb], resources: {limits: {memory: 1Gi}}}
    /// ---
    /// {live: cache-0, limit: 1Gi, info: {maxmemory: 805306368, used_memory: 104857600}}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix: choose which of the two is right. The finding gives a `CONFIG SET` command only if the data fit the new
    /// maxmemory, because the server would otherwise evict keys or refuse writes.
    ///
    /// ## Sources
    /// Redis, "Key eviction"; Kubernetes, "Resize CPU and Memory Resources assigned to Containers".
    pub(crate) struct LiveMaxmemoryDiffers = RuleInfo {
        id: "live-maxmemory-differs",
        group: "live",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(AUDIT),
        doors: Doors::CLUSTER,
        harm: Some(Harm::OomKill),
    }
}

impl SceneRule for LiveMaxmemoryDiffers {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        check_running_servers::<Self>(findings, workload, |server| {
            let current_problem = check_running_maxmemory(scene.context(), workload, server);
            if current_problem.as_ref().is_some_and(|problem| problem.severity == Severity::High) {
                return current_problem;
            }
            check_data_against_template_limit(scene, server)
                .or(current_problem.filter(|_| !has_adopted_maxmemory(scene, server)))
        });
    }
}

/// Returns true if the server differs from its template only because its adoption awaits a rollout.
fn has_adopted_maxmemory(scene: &Scene, server: &LiveServer) -> bool {
    let (Some(container), Some(measurement)) =
        (scene.workload().container_of(server), Measurement::read_if_adopted(scene.object()))
    else {
        return false;
    };
    read_configured_maxmemory(container) == Some(0)
        && measurement.highest_maxmemory_set(&container.name) == server.answers.info.number(MAXMEMORY)
}

fn check_running_maxmemory(context: &Context, workload: &Workload, server: &LiveServer) -> Option<ServerProblem> {
    let running_maxmemory = server.answers.info.number(MAXMEMORY)?;
    if workload.containers.is_empty() {
        return (running_maxmemory == 0).then(report_missing_maxmemory);
    }
    let container = workload.container_of(server)?;
    let (limit, declared) = (current_memory_limit(workload, server), read_configured_maxmemory(container));
    let fitting = limit.map(|limit| context.maxmemory_for(workload, container, limit).unwrap_or(0));
    let resized_limit = server
        .limit_bytes
        .filter(|limit| container.memory.limit_bytes().is_some_and(|template_limit| template_limit != *limit));
    if let Some((limit, fitting)) = resized_limit.zip(fitting.filter(|fitting| *fitting > 0)) {
        let loadable = context.maxmemory_for(workload, container, container.memory.limit_bytes()?);
        let resize =
            InPlaceResize { limit, derived_maxmemory: fitting, template_maxmemory: loadable.unwrap_or(fitting) };
        return check_maxmemory_after_resize(server, running_maxmemory, declared, resize);
    }
    let exceeded_limit = limit
        .filter(|limit| is_maxmemory_too_high_for_limit(context, running_maxmemory, *limit))
        .map(Quantity::of_bytes);
    let mut problem = match (declared, &exceeded_limit) {
        (Some(declared), _) => compare_with_configured_maxmemory(server, running_maxmemory, declared, fitting)?,
        (None, Some(_)) => report_maxmemory_exceeding_limit(server, running_maxmemory, fitting),
        (None, None) => return (running_maxmemory == 0).then(report_missing_maxmemory),
    };
    let is_adopted = context.derivation.existing == Existing::AtRollout && declared == Some(0);
    if is_adopted && exceeded_limit.is_none() && fitting.is_none_or(|fitting| running_maxmemory <= fitting) {
        problem.fix = format!(
            "roll it out through the webhook, or add `{MAXMEMORY} {}` to the configuration; until then a restart loses it",
            size::format_redis_size(running_maxmemory)
        );
    }
    if let Some(limit) = exceeded_limit {
        problem.severity = Severity::High;
        problem.message =
            format!("{}; the server is OOMKilled at the memory limit {limit} before it evicts", problem.message);
    }
    Some(problem)
}

/// Reports a server that was resized in place and may hold more data than the next Pod can load under the Pod
/// template's memory limit.
fn check_data_against_template_limit(scene: &Scene, server: &LiveServer) -> Option<ServerProblem> {
    let container = scene.workload().container_of(server)?;
    let template_limit = container.memory.limit_bytes()?;
    let limit = server.limit_bytes.filter(|limit| *limit > template_limit)?;
    let running_maxmemory = server.answers.info.number(MAXMEMORY)?;
    let starts_empty = has_persistence_disabled(container) && scene.workload().topology == Topology::Standalone;
    // A VerticalPodAutoscaler also sets the limit of the next Pod, so the template's limit does not apply.
    if starts_empty || scene.find_memory_autoscaler(container).is_some() {
        return None;
    }
    let used = server.answers.bytes_counted_for_maxmemory().unwrap_or(0);
    let (severity, amount) = if memory_needed_without_fork(used) > template_limit {
        (Severity::High, format!("holds {}", size::format_mb_rounded_up(used)))
    } else if memory_needed_without_fork(running_maxmemory) > template_limit {
        (Severity::Medium, format!("may grow to maxmemory {}", size::format_redis_size(running_maxmemory)))
    } else {
        return None;
    };
    Some(ServerProblem {
        severity,
        gap: fraction_of(running_maxmemory.max(used), template_limit),
        message: format!(
            "{amount} after a resize in place, which the next Pod can't load under the template's limit {}",
            Quantity::of_bytes(template_limit)
        ),
        fix: advise_limit_in_pod_template(limit),
    })
}

fn advise_limit_in_pod_template(limit_bytes: u64) -> String {
    format!("set the memory limit to {} in the Pod template, with a maxmemory for it", Quantity::of_bytes(limit_bytes))
}

/// Reports a server without maxmemory whose configuration is unknown.
fn report_missing_maxmemory() -> ServerProblem {
    ServerProblem {
        severity: Severity::High,
        gap: 1.0,
        message: "runs without maxmemory: its data may grow until it is OOMKilled".to_owned(),
        fix: "set maxmemory to three quarters of the memory that it may use".to_owned(),
    }
}

/// Reports a server whose configuration is unknown and whose running maxmemory does not fit its memory limit.
fn report_maxmemory_exceeding_limit(
    server: &LiveServer,
    running_maxmemory: u64,
    derived_maxmemory: Option<u64>,
) -> ServerProblem {
    let derived_maxmemory = derived_maxmemory.filter(|derived_maxmemory| *derived_maxmemory > 0);
    ServerProblem {
        severity: Severity::High,
        gap: 1.0,
        message: format!("maxmemory is {}", size::format_redis_size(running_maxmemory)),
        fix: derived_maxmemory.map_or_else(
            || "raise the memory limit".to_owned(),
            |derived_maxmemory| advise_setting_maxmemory(server, derived_maxmemory),
        ),
    }
}

/// Returns the maxmemory that the configuration sets, or 0 if it sets none; `None` if the value is unknown.
fn read_configured_maxmemory(container: &Container) -> Option<u64> {
    match &container.config.as_ref()?.maxmemory {
        Fact::Set(setting) => Some(setting.value),
        Fact::Unset => Some(0),
        Fact::Unknown(_) => None,
    }
}

/// Reports a running maxmemory that differs from the configured value. The advice never raises maxmemory above the
/// value that is derived from the memory limit.
fn compare_with_configured_maxmemory(
    server: &LiveServer,
    running_maxmemory: u64,
    configured_maxmemory: u64,
    derived_maxmemory: Option<u64>,
) -> Option<ServerProblem> {
    if running_maxmemory == configured_maxmemory {
        return None;
    }
    let (message, severity) = match (running_maxmemory, configured_maxmemory) {
        (0, _) => (
            format!(
                "runs without maxmemory, but the configuration sets {}",
                size::format_redis_size(configured_maxmemory)
            ),
            Severity::High,
        ),
        (_, 0) => (
            format!("maxmemory is {}, but the configuration sets none", size::format_redis_size(running_maxmemory)),
            Severity::Medium,
        ),
        _ => {
            let [running_maxmemory, configured_maxmemory] =
                [running_maxmemory, configured_maxmemory].map(size::format_redis_size);
            (
                format!("maxmemory is {running_maxmemory}, but the configuration sets {configured_maxmemory}"),
                Severity::Medium,
            )
        }
    };
    let advised = if configured_maxmemory == 0 { running_maxmemory } else { configured_maxmemory };
    let is_lowered = configured_maxmemory > 0 && (running_maxmemory == 0 || configured_maxmemory < running_maxmemory);
    let fix = match configured_maxmemory {
        _ if !is_lowered && derived_maxmemory.is_some_and(|derived_maxmemory| advised > derived_maxmemory) => {
            format!("configure a {MAXMEMORY} that fits the memory limit: {} does not", size::format_redis_size(advised))
        }
        0 => {
            format!(
                "add `{MAXMEMORY} {}` to the configuration, or the next restart loses it",
                size::format_redis_size(running_maxmemory)
            )
        }
        _ => advise_setting_maxmemory(server, configured_maxmemory),
    };
    Some(ServerProblem {
        severity,
        gap: fraction_of(running_maxmemory.abs_diff(configured_maxmemory), configured_maxmemory),
        message,
        fix,
    })
}

/// The sizes, in bytes, that apply to a container after it was resized in place.
#[derive(Clone, Copy)]
struct InPlaceResize {
    /// The memory limit of the running container.
    limit: u64,
    /// The maxmemory that is derived from the running container's limit.
    derived_maxmemory: u64,
    /// The maxmemory that is derived from the Pod template's limit, which the next Pod gets.
    template_maxmemory: u64,
}

/// Reports a maxmemory that does not match the memory limit after a resize in place.
fn check_maxmemory_after_resize(
    server: &LiveServer,
    running_maxmemory: u64,
    configured_maxmemory: Option<u64>,
    resize: InPlaceResize,
) -> Option<ServerProblem> {
    let InPlaceResize { limit, derived_maxmemory, template_maxmemory } = resize;
    let is_above = running_maxmemory == 0 || running_maxmemory > derived_maxmemory;
    let is_stale = running_maxmemory < derived_maxmemory && configured_maxmemory == Some(running_maxmemory);
    if !is_above && !is_stale {
        return None;
    }
    let running_text = if running_maxmemory == 0 {
        "no maxmemory".to_owned()
    } else {
        format!("maxmemory {}", size::format_redis_size(running_maxmemory))
    };
    let (limit_text, derived_text) = (Quantity::of_bytes(limit), size::format_redis_size(derived_maxmemory));
    let message = format!(
        "runs with {running_text}, but its Pod's limit was changed to {limit_text}, which gives {derived_text}"
    );
    let severity = if is_above { Severity::High } else { Severity::Low };
    Some(ServerProblem {
        severity,
        gap: fraction_of(running_maxmemory.abs_diff(derived_maxmemory), derived_maxmemory),
        message,
        fix: if is_above {
            advise_setting_maxmemory(server, derived_maxmemory.min(template_maxmemory))
        } else {
            advise_limit_in_pod_template(limit)
        },
    })
}

/// Returns the advice to set `maxmemory` on a running server. It includes the `CONFIG SET` command only if the server's
/// data is known to fit.
fn advise_setting_maxmemory(server: &LiveServer, maxmemory: u64) -> String {
    let text = size::format_redis_size(maxmemory);
    match server.answers.bytes_counted_for_maxmemory() {
        Some(used) if used <= maxmemory => format_config_set_advice(server, MAXMEMORY, &text),
        Some(used) => format!(
            "raise the memory limit or delete keys first: the server holds {}, so `{MAXMEMORY} {text}` would evict keys or refuse writes",
            size::format_mb_rounded_up(used)
        ),
        None => format!("set `{MAXMEMORY} {text}` on {} once its data fit", server.name),
    }
}

#[cfg(test)]
mod tests {
    use super::LiveMaxmemoryDiffers;
    use crate::rules::testing::{advises, finds, passes};

    const SET: &str = "{args: [--maxmemory, 768mb], resources: {limits: {memory: 1Gi}}}\n---\n";

    fn running_server_yaml(server: &str) -> String {
        format!("{SET}{{live: cache-0, {server}}}")
    }

    #[test]
    fn compares_the_running_maxmemory_with_the_configured_value() {
        finds::<LiveMaxmemoryDiffers>(
            &running_server_yaml("limit: 1Gi, info: {maxmemory: 104857600}"),
            "100mb, but the configuration sets 768mb",
        );
        finds::<LiveMaxmemoryDiffers>(
            "{args: [--hz, '20']}\n---\n{live: cache-0, info: {maxmemory: 104857600}}",
            "the configuration sets none",
        );
        passes::<LiveMaxmemoryDiffers>("{args: [--hz, '20']}\n---\n{live: cache-0, info: {maxmemory: 0}}");
        passes::<LiveMaxmemoryDiffers>(&running_server_yaml("limit: 1Gi"));
    }

    /// After a resize in place, the rule uses the running container's limit instead of the Pod template's.
    #[test]
    fn uses_the_current_limit_after_a_resize_in_place() {
        let runs = |limit: &str, maxmemory_mb: u64| {
            running_server_yaml(&format!(
                "limit: {limit}, info: {{used_memory: 1000, maxmemory: {}}}",
                maxmemory_mb << 20
            ))
        };
        finds::<LiveMaxmemoryDiffers>(&runs("512Mi", 768), "which gives 384mb");
        finds::<LiveMaxmemoryDiffers>(&runs("2Gi", 768), "which gives 1536mb");
        passes::<LiveMaxmemoryDiffers>(&runs("2Gi", 900));
        passes::<LiveMaxmemoryDiffers>(&runs("512Mi", 300));
    }

    #[test]
    fn reports_data_that_the_next_pod_cannot_load() {
        let resized = |used_mb: u64, maxmemory_mb: u64| {
            running_server_yaml(&format!(
                "limit: 2Gi, info: {{used_memory: {}, maxmemory: {}}}",
                used_mb << 20,
                maxmemory_mb << 20
            ))
        };
        advises::<LiveMaxmemoryDiffers>(&resized(1, 768), "set the memory limit to 2Gi in the Pod template");
        advises::<LiveMaxmemoryDiffers>(&resized(1, 0), "CONFIG SET maxmemory 768mb");
        finds::<LiveMaxmemoryDiffers>(&resized(1, 1536), "may grow to maxmemory 1536mb");
        finds::<LiveMaxmemoryDiffers>(&resized(1200, 1536), "holds 1200mb after a resize in place");
        passes::<LiveMaxmemoryDiffers>(&resized(1200, 1536).replace("args: [", "args: [--save, '', "));
    }

    #[test]
    fn never_advises_a_maxmemory_that_exceeds_the_limit() {
        let fitting = running_server_yaml("info: {used_memory: 1000, maxmemory: 104857600}");
        advises::<LiveMaxmemoryDiffers>(&fitting, "CONFIG SET maxmemory 768mb");
        advises::<LiveMaxmemoryDiffers>(&fitting.replace("768mb", "2gb"), "fits the memory limit: 2048mb does not");
    }
}
