//! A Redis server with more threads than cores.

use crate::rules::advice::step::AdviceStep;
use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{AUDIT, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::gap::fraction_of;
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::scene::{Scene, ThreadDirective};

rule! {
    /// A server runs more threads than its CPU limit has cores
    ///
    /// ## What it checks
    /// The rule reports an `io-threads` above the server's CPU limit in cores. That number includes the main thread. It checks
    /// Redis 8's `search-workers` in the same way. A server without a CPU limit passes.
    ///
    /// ## Why it matters
    /// All threads draw on one quota. Four busy threads use up the limit of one core in 25 ms, and the whole server is then
    /// stopped for 75 ms. It answers later than it would with one thread.
    ///
    /// ## Fails
    /// ```yaml
    /// args: [--io-threads, "4"]
    /// resources: {requests: {cpu: 1}, limits: {cpu: 1}}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// args: [--io-threads, "4"]
    /// resources: {requests: {cpu: 1}, limits: {cpu: 4}}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// No automatic fix, but `fix --suggested` can write the advice.
    /// Choose between more cores and fewer threads.
    ///
    /// ## Sources
    /// redis.conf, "THREADED I/O". Linux, "CFS Bandwidth Control".
    pub(crate) struct IoThreadsExceedCpu = RuleInfo {
        id: "io-threads-exceed-cpu",
        group: "cpu",
        severity: Severity::Medium,
        fix: FixSafety::Display,
        profiles: Profiles::all(AUDIT).production(WARN).cache(WARN),
        follows_resources: true,
    }
}

impl SceneRule for IoThreadsExceedCpu {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        for server in workload.servers() {
            let Some(ThreadDirective { directive, count, origin }) = scene.find_directive_with_most_threads(server)
            else {
                continue;
            };
            let Some(limit) = scene.effective_cpu_resources(server).and_then(|cpu| cpu.limit) else { continue };
            let needed_millicores = count.saturating_mul(1000);
            if needed_millicores <= limit.0 {
                continue;
            }
            let message = ViolationMessage::with_container_label(
                &server.name,
                format!(
                    "{directive} {count} exceeds the CPU limit {limit}: the threads use up the quota, and all clients wait"
                ),
            );
            let fewer_threads = match limit.0 / 1000 {
                0 => vec![AdviceStep::CpuLimit(1), AdviceStep::set_directive(directive, "1")],
                cores => vec![AdviceStep::set_directive(directive, cores.to_string())],
            };
            let fix = Fix::manual_from_options(vec![AdviceStep::CpuLimit(count).into(), fewer_threads.into()]);
            findings.push(
                Self::finding(workload, &server.name, origin, message)
                    .with_gap_to_allowed_value(fraction_of(needed_millicores - limit.0, needed_millicores))
                    .with_fix(fix),
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::IoThreadsExceedCpu as Rule;
    use crate::rules::testing::{advises, finds, passes};

    #[test]
    fn requires_one_core_for_each_thread() {
        finds::<Rule>(
            "{args: [--io-threads, '2'], resources: {limits: {cpu: 1500m}}}",
            "io-threads 2 exceeds the CPU limit 1500m",
        );
        advises::<Rule>("{args: [--io-threads, '8'], resources: {limits: {cpu: 2}}}", "to 8, or set `io-threads 2`");
        passes::<Rule>("{args: [--io-threads, '4'], resources: {limits: {cpu: 4}}}");
        passes::<Rule>("{args: [--io-threads, '4'], resources: {requests: {cpu: 1}}}");
        passes::<Rule>("{args: [--io-threads, '1'], resources: {limits: {cpu: 500m}}}");
    }

    #[test]
    fn search_workers_and_variables_of_the_image_count() {
        finds::<Rule>(
            "{image: 'redis:8.2', args: [--search-workers, '6'], resources: {limits: {cpu: 2}}}",
            "search-workers 6",
        );
        finds::<Rule>(
            "{image: 'bitnami/redis:7.4', env: [{name: REDIS_IO_THREADS, value: '4'}], resources: {limits: {cpu: 2}}}",
            "io-threads 4",
        );
    }
}
