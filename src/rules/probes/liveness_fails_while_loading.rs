//! The rule that reports a liveness or startup probe which restarts a server before the server has loaded its data set.

use serde_json::{Value, json};

use super::probe_cannot_pass::probe_always_fails;
use crate::redis::Redacted;
use crate::rules::advice::chart_fix::ChartTopic;
use crate::rules::advice::remedy::AdviceOption;
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::harm::{Harm, ProbeSymptom};
use crate::rules::define::info::{FixSafety, Stage};
use crate::rules::define::profile::{AUDIT, MUTATE_OR_WARN, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::fault::OutageCause;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::gap::fraction_of;
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::maxmemory::size;
use crate::rules::scene::Scene;
use crate::workload::{Container, Persistence, Probe};

const STARTUP_PROBE_FIELD: &str = "startupProbe";
const SLOW_AOF_CAUSE: &str = "an append-only file of any size can take minutes to load: then the server";
const PERIOD_SECONDS: u64 = 10;
/// The time that probes must allow for loading an append-only file. Redis replays the file's commands one by one, so
/// the load time can't be estimated from maxmemory.
const AOF_SECONDS: u64 = 1800;
/// The shortest time that probes must allow for loading an append-only file if Plimsoll can't add a `startupProbe`.
const MIN_AOF_SECONDS: u64 = 300;
/// The size limit for a liveness command that is copied into a new `startupProbe`, because the mark stores the copy
/// too.
const MAX_COMMAND_BYTES: usize = 2 << 10;

rule! {
    /// The liveness probe restarts a server that is still loading
    ///
    /// ## What it checks
    /// A liveness probe that demands PONG (by `grep`, a comparison or `redis-cli -e`) must leave the server time to
    /// load a full data set. Plimsoll assumes that the server loads its maxmemory at 100 MB/s, or proportionally slower
    /// under a CPU limit below one core. A startupProbe adds time only if it demands PONG too, since one that only
    /// connects passes at once. Such a startupProbe restarts the server when it gives up, so it must allow the whole time by itself.
    ///
    /// A server with an append-only file must get at least 30 minutes, whatever its size. Five minutes are enough if
    /// you wrote a startupProbe that waits for the load, or if an operator makes the probes.
    ///
    /// A plain `redis-cli ping`, a tcpSocket probe and a probe that accepts LOADING all succeed while Redis loads, so
    /// they are not reported.
    ///
    /// ## Why it matters
    /// Redis answers `-LOADING` until it has read its snapshot or append-only file. If the kubelet restarts it before that,
    /// it begins again and never comes up. This starts only once the data set has grown, at some later restart.
    /// The commands in an append-only file are run again one by one, which can take far longer than its size suggests.
    ///
    /// ## Fails
    /// ```yaml
    /// args: [--maxmemory, 6gb, --appendonly, "yes"]
    /// livenessProbe:
    ///   exec: {command: [sh, -c, "redis-cli ping | grep -q PONG"]}
    ///   initialDelaySeconds: 5
    ///   timeoutSeconds: 5
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// args: [--maxmemory, 6gb, --appendonly, "yes"]
    /// livenessProbe:
    ///   exec: {command: [sh, -c, "redis-cli ping | grep -Eq 'PONG|LOADING'"]}
    ///   initialDelaySeconds: 5
    ///   timeoutSeconds: 5
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Safe on CREATE, and unsafe on a running server. The fix adds a startupProbe with the liveness probe's own
    /// command. It allows three times the load time, and at least 30 minutes with an append-only file. A startupProbe that gives up too early
    /// gets a `failureThreshold` for the same time. The fix is manual if another startupProbe exists, or if the command may hold a password.
    ///
    /// ## Sources
    /// spotahome/redis-operator#316, bitnami/charts#31373. Tried on Redis 7.0 and 8.8 and on Valkey 9.1: `redis-cli ping` exits 0 on LOADING, and 1
    /// with `-e`.
    pub(crate) struct LivenessFailsWhileLoading = RuleInfo {
        id: "liveness-fails-while-loading",
        group: "probes",
        severity: Severity::Medium,
        fix: FixSafety::SafeOnCreate,
        profiles: Profiles::all(AUDIT).production(MUTATE_OR_WARN).cache(WARN),
        // After `Stage::Probes`: the copy must have the raised timeouts, or a second fix would change an owned value.
        stage: Some(Stage::Network),
        follows_data_size: true,
        harm: Some(Harm::ProbeKill),
        probe_symptom: Some(ProbeSymptom::Loading),
        explains: &[OutageCause::Loading],
        chart_topic: Some(ChartTopic::StartupProbe),
    }
}

impl SceneRule for LivenessFailsWhileLoading {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        for server in workload.servers() {
            let liveness = server.probes.liveness.as_ref().filter(|probe| !probe.is_open);
            let of_startup = report_startup_failure_during_load(scene, server);
            findings.extend(of_startup.or_else(|| report_liveness_failure_during_load(scene, server, liveness?)));
        }
    }
}

fn report_startup_failure_during_load(scene: &Scene, server: &Container) -> Option<Finding> {
    let (context, workload) = (scene.context(), scene.workload());
    let startup =
        server.probes.startup.as_ref().filter(|_| !context.owned.contains(&server.name, STARTUP_PROBE_FIELD))?;
    let (bytes, speed) = (scene.max_data_set_bytes(server).unwrap_or(0), scene.estimate_load_and_save_speed(server));
    let (load_seconds, allowed_seconds) = (speed.seconds_to_save_or_load(bytes), seconds_until_probe_fails(startup));
    let has_aof = matches!(Scene::intended_persistence(server), Some(Persistence::Aof | Persistence::Both));
    if load_seconds.max(if has_aof { MIN_AOF_SECONDS } else { 0 }) <= allowed_seconds
        || !may_load_data_at_startup(scene, server)
        || compute_startup_probe_delay(scene, server).is_none()
        || !scene.parse_probe_script(server, startup).fails_on_ping_error("loading")
        || probe_always_fails(scene, server, startup)
    {
        return None;
    }
    let cause = if load_seconds > allowed_seconds {
        format!(
            "loading {} takes about {load_seconds} s{}: a full server",
            size::format_mb_rounded_up(bytes),
            speed.describe_cpu_limit()
        )
    } else {
        SLOW_AOF_CAUSE.to_owned()
    };
    let text = format!(
        "startupProbe expects PONG and fails after {allowed_seconds} s, but {cause} is restarted again and again"
    );
    let wait_seconds = load_seconds.saturating_mul(3).max(if has_aof { AOF_SECONDS } else { 0 });
    let tries = i32::try_from(wait_seconds.div_ceil(startup.period_seconds.unsigned_abs().max(1))).unwrap_or(i32::MAX);
    let at = startup.at.key("failureThreshold");
    let fix = if scene.custom_resource_kind().is_some() {
        AdviceStep::set_workload_field(at, tries).into()
    } else {
        let step = AdviceStep::ProbeTiming { at, seconds: tries.into(), command: None };
        Fix::from_step(context.safe_on_create(&server.name, "startupProbe.failureThreshold"), step)
            .with_replaces_user_value(startup.declared.get("failureThreshold").is_some())
    };
    let message = ViolationMessage::with_container_label(&server.name, text);
    let finding =
        LivenessFailsWhileLoading::finding(workload, &server.name, workload.place(startup.at.clone()), message);
    let gap = fraction_of(load_seconds.saturating_sub(allowed_seconds), load_seconds.max(1));
    Some(finding.with_gap_to_allowed_value(gap).with_fix(fix))
}

fn report_liveness_failure_during_load(scene: &Scene, server: &Container, liveness: &Probe) -> Option<Finding> {
    let (bytes, speed) = (scene.max_data_set_bytes(server).unwrap_or(0), scene.estimate_load_and_save_speed(server));
    let load_seconds = speed.seconds_to_save_or_load(bytes);
    let has_aof = matches!(Scene::intended_persistence(server), Some(Persistence::Aof | Persistence::Both));
    if !has_aof && (load_seconds <= seconds_until_probe_fails(liveness) || !may_load_data_at_startup(scene, server)) {
        return None;
    }
    let startup = compute_startup_probe_delay(scene, server)?;
    let allowed_seconds = startup.seconds.saturating_add(seconds_until_probe_fails(liveness));
    let replay_seconds = if has_aof { required_aof_replay_seconds(scene, server, &startup) } else { 0 };
    let script = scene.parse_probe_script(server, liveness);
    if load_seconds.max(replay_seconds) <= allowed_seconds
        || !script.fails_on_ping_error("loading")
        || !script.runs_only_known_programs()
    {
        return None;
    }
    if probe_always_fails(scene, server, liveness) {
        return None; // `probe-cannot-pass` reports this probe, and a `startupProbe` with its command would fail too.
    }
    let new_finding = |cause: &str| {
        let text = format!(
            "livenessProbe expects PONG and fails after {allowed_seconds} s, but {cause} is restarted again and again"
        );
        let (workload, message) = (scene.workload(), ViolationMessage::with_container_label(&server.name, text));
        LivenessFailsWhileLoading::finding(workload, &server.name, workload.place(liveness.at.clone()), message)
    };
    let wait_seconds = load_seconds.saturating_mul(3).max(replay_seconds);
    if load_seconds <= allowed_seconds {
        let fix = propose_probe_that_waits_for_load(scene, server, liveness, wait_seconds);
        // The gap (the distance from the allowed value) is 0, so that the ratchet does not let this finding excuse a
        // probe that is too short for the size of the data set.
        return Some(new_finding(SLOW_AOF_CAUSE).with_gap_to_allowed_value(0.0).with_fix(fix));
    }
    let cause = format!(
        "loading {} takes about {load_seconds} s{}: a full server",
        size::format_mb_rounded_up(bytes),
        speed.describe_cpu_limit()
    );
    Some(
        new_finding(&cause)
            .with_gap_to_allowed_value(fraction_of(load_seconds - allowed_seconds, load_seconds))
            .with_fix(propose_probe_that_waits_for_load(scene, server, liveness, wait_seconds)),
    )
}

/// Returns the seconds that the probes must allow for loading an append-only file of any size; 0 if this is not
/// checked.
fn required_aof_replay_seconds(scene: &Scene, server: &Container, startup: &StartupProbeDelay) -> u64 {
    let has_deliberate_timing = startup.waits_for_load || scene.custom_resource_kind().is_some();
    if !has_deliberate_timing {
        return AOF_SECONDS;
    }
    // An owned `startupProbe` is rewritten at the next rollout.
    if scene.context().owned.contains(&server.name, STARTUP_PROBE_FIELD) { 0 } else { MIN_AOF_SECONDS }
}

fn may_load_data_at_startup(scene: &Scene, server: &Container) -> bool {
    Scene::intended_persistence(server).is_some_and(|persistence| persistence != Persistence::None)
        || scene.workload().may_start_as_or_become_replica(server)
}

/// Returns the seconds from the container's start until a probe that never passes has failed.
fn seconds_until_probe_fails(probe: &Probe) -> u64 {
    let tries = probe.period_seconds.saturating_mul(probe.failure_threshold);
    u64::try_from(probe.initial_delay_seconds.saturating_add(tries)).unwrap_or(0)
}

/// The time for which a `startupProbe` delays the liveness probe while the server loads its data.
struct StartupProbeDelay {
    seconds: u64,
    /// True if the `startupProbe` passes only after the server has loaded its data.
    waits_for_load: bool,
}

/// Returns the time for which the server's `startupProbe` delays the liveness probe; `None` if it is unknown whether
/// the `startupProbe` passes while the server loads.
fn compute_startup_probe_delay(scene: &Scene, server: &Container) -> Option<StartupProbeDelay> {
    let Some(startup) = &server.probes.startup else {
        return Some(StartupProbeDelay { seconds: 0, waits_for_load: false });
    };
    let script = scene.parse_probe_script(server, startup);
    let only_pings = script.calls.iter().all(|call| call.command == "ping");
    if startup.is_open || startup.declared.get("httpGet").is_some() || !script.runs_only_known_programs() || !only_pings
    {
        return None;
    }
    // A script that mentions `LOADING` but not `PONG` is taken to wait until the server has finished loading.
    let waits = script.fails_on_ping_error("loading")
        || (script.contains_text_outside_echo("loading") && !script.contains_text_outside_echo("pong"));
    let seconds =
        if waits { seconds_until_probe_fails(startup) } else { u64::try_from(startup.initial_delay_seconds).ok()? };
    Some(StartupProbeDelay { seconds, waits_for_load: waits })
}

fn propose_probe_that_waits_for_load(scene: &Scene, server: &Container, liveness: &Probe, wait_seconds: u64) -> Fix {
    let tries = wait_seconds.div_ceil(PERIOD_SECONDS).min(u64::from(u16::MAX));
    let seconds = tries * PERIOD_SECONDS;
    if scene.custom_resource_kind().is_some() {
        let period = u64::try_from(liveness.period_seconds).unwrap_or(PERIOD_SECONDS).max(1);
        return AdviceStep::set_workload_field(liveness.at.key("failureThreshold"), seconds.div_ceil(period)).into();
    }
    let exec = liveness.declared.get("exec").unwrap_or(&Value::Null);
    let may_hold_password = Redacted::probe(&liveness.declared).value().get("exec") != Some(exec);
    if server.probes.startup.is_some() || may_hold_password || exec.to_string().len() > MAX_COMMAND_BYTES {
        return AdviceOption::from_decision_text(format!(
            "let the livenessProbe accept LOADING, or give the container a startupProbe that waits for PONG for {seconds} s" )).into();
    }
    // The probe includes every field that the API server would default, so that the stored probe equals the owned
    // value.
    let probe = json!({
        "exec": exec,
        "timeoutSeconds": liveness.timeout_seconds,
        "periodSeconds": PERIOD_SECONDS,
        "successThreshold": 1,
        "failureThreshold": tries,
    });
    let step = AdviceStep::StartupProbe { at: server.at.key(STARTUP_PROBE_FIELD), probe, seconds };
    Fix::from_step(scene.context().safe_on_create(&server.name, STARTUP_PROBE_FIELD), step)
}

#[cfg(test)]
mod tests {
    use super::LivenessFailsWhileLoading as Rule;
    use crate::rules::testing::{finds, fixes, passes, shows};

    const PONG: &str = "redis-cli ping | grep -q PONG";

    fn server_with_liveness(script: &str, more: &str) -> String {
        let liveness = format!("livenessProbe: {{exec: {{command: [sh, -c, '{script}']}}, timeoutSeconds: 5}}");
        format!("{{args: [--maxmemory, 6gb, --appendonly, 'yes'], {liveness}, {more}}}")
    }

    #[test]
    fn adds_a_startup_probe_with_the_same_command() {
        let startup = format!(
            "startupProbe: {{exec: {{command: [sh, -c, '{PONG}']}}, timeoutSeconds: 5, periodSeconds: 10, \
             successThreshold: 1, failureThreshold: 20}}"
        );
        let [before, after] = ["", &startup].map(|more| server_with_liveness(PONG, more));
        let with_snapshots = |server: &str| server.replace("--appendonly, 'yes'", "--save, '60 1'");
        fixes::<Rule>(&with_snapshots(&before), &with_snapshots(&after));
        fixes::<Rule>(&before, &after.replace("failureThreshold: 20", "failureThreshold: 180"));
    }

    #[test]
    fn reports_only_a_probe_that_requires_pong() {
        for script in [
            PONG,
            "valkey-cli -e ping",
            "[ \"$(timeout 5 redis-cli -h $(hostname) ping)\" = PONG ]",
            "r=$(redis-cli ping); if [ \"$r\" != PONG ]; then echo still LOADING; exit 1; fi",
            "/health/ping_readiness_local.sh 5",
        ] {
            finds::<Rule>(&server_with_liveness(script, ""), "fails after 30 s, but loading 6144mb takes about 65 s");
        }
        for script in [
            "redis-cli ping",
            "redis-cli ping | grep -E \"PONG|LOADING\"",
            "redis-cli ping | grep PONG || true",
            "redis-cli ping | grep PONG || /other.sh",
            "/health/ping_liveness_local.sh 5",
            "/unseen.sh",
        ] {
            passes::<Rule>(&server_with_liveness(script, ""));
        }
    }

    #[test]
    fn a_startup_probe_counts_if_it_waits_for_the_load() {
        let startup =
            |handler: &str| server_with_liveness(PONG, &format!("startupProbe: {{{handler}, failureThreshold: 60}}"));
        passes::<Rule>(&startup("exec: {command: [redis-cli, -e, ping]}"));
        passes::<Rule>(&startup("exec: {command: [/unseen.sh]}"));
        shows::<Rule>(&startup("tcpSocket: {port: 6379}"));
        shows::<Rule>(&startup("exec: {command: [redis-cli, ping]}"));
    }

    #[test]
    fn a_startup_probe_that_gives_up_first_gets_more_tries() {
        let server = |script: &str, tries: u32| {
            let startup = format!("{{exec: {{command: [sh, -c, '{script}']}}, failureThreshold: {tries}}}");
            format!("{{args: [--maxmemory, 6gb, --save, '60 1'], startupProbe: {startup}}}")
        };
        fixes::<Rule>(&server(PONG, 3), &server(PONG, 20));
        passes::<Rule>(&server(PONG, 7));
        passes::<Rule>(&server("redis-cli ping", 3));
    }

    #[test]
    fn a_small_or_absent_data_set_loads_in_time() {
        passes::<Rule>(
            &server_with_liveness(PONG, "").replace("6gb", "2gb").replace("--appendonly, 'yes'", "--save, '60 1'"),
        );
        passes::<Rule>(&server_with_liveness(PONG, "").replace("--appendonly, 'yes'", "--save, ''"));
        finds::<Rule>(
            &server_with_liveness(PONG, "").replace("--appendonly, 'yes'", "--save, '', --replicaof, m, '6379'"),
            "65 s",
        );
    }

    #[test]
    fn an_append_only_file_needs_a_startup_probe_at_any_size() {
        let startup = format!(
            "startupProbe: {{exec: {{command: [sh, -c, '{PONG}']}}, timeoutSeconds: 5, periodSeconds: 10, \
             successThreshold: 1, failureThreshold: 180}}"
        );
        for maxmemory in ["64mb", "'0'"] {
            let [before, after] = ["", &startup].map(|more| server_with_liveness(PONG, more).replace("6gb", maxmemory));
            fixes::<Rule>(&before, &after);
        }
        shows::<Rule>(&server_with_liveness(PONG, "startupProbe: {tcpSocket: {port: 6379}}").replace("6gb", "64mb"));
        passes::<Rule>(&server_with_liveness("redis-cli ping", "").replace("6gb", "64mb"));
    }

    #[test]
    fn skips_a_probe_that_never_passes() {
        passes::<Rule>(&server_with_liveness("redis-cli -p 7000 ping | grep PONG", ""));
    }

    #[test]
    fn a_password_is_never_copied() {
        shows::<Rule>(&server_with_liveness("redis-cli -a hunter2 ping | grep PONG", ""));
    }

    #[test]
    fn the_probes_of_operators_are_judged_as_they_are() {
        shows::<Rule>(
            "{apiVersion: redis.redis.opstreelabs.in/v1beta2, kind: RedisReplication, metadata: {name: a, namespace: shop}, \
             spec: {clusterSize: 3, kubernetesConfig: {image: redis}, redisConfig: {dynamicConfig: [maxmemory 6gb]}}}",
        );
        passes::<Rule>(
            "{apiVersion: valkey.io/v1alpha1, kind: ValkeyCluster, metadata: {name: a, namespace: shop}, \
             spec: {shards: 3, replicas: 1, config: {maxmemory: 60gb}}}",
        );
    }
}
