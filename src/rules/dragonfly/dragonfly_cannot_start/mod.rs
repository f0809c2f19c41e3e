//! A Dragonfly server that exits at startup.

mod exits;

use self::exits::find_startup_errors;
use crate::kubernetes::Place;
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::harm::Harm;
use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{ProfileAction, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::fix::Severity;
use crate::rules::finding::gap::fraction_of;
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::maxmemory::size;
use crate::rules::scene::{DragonflyServer, DragonflyThreadCount, EffectiveMaxmemory, Scene, Tristate};

rule! {
    /// Dragonfly exits at its start
    ///
    /// ## What it checks
    /// Dragonfly exits unless its maxmemory is at least 256 MiB for each thread. Without `--maxmemory` it takes 80% of the memory
    /// limit, so each thread requires 320Mi of the limit.
    ///
    /// The number of threads is `--proactor_threads`, or else the CPU limit rounded up (cgroup v2), or else the node's cores.
    /// Before v1.38 a CPU limit overrides the flag. If the image's tag names no release, the lower number counts. If the node's
    /// cores decide, the rule reports memory that holds fewer than 16 threads, as a medium finding.
    ///
    /// Dragonfly also exits for `--tls` without a password or a client CA, for the variable `DFLY_PASSWORD` (since v1.14), for a
    /// maxmemory that is not a size, and for a flag and its value in one argument with a space. It exits for Redis' options too,
    /// such as `--appendonly` and `--maxmemory-policy`; these are medium if the tag names a release after v1.40, the newest that
    /// Plimsoll knows.
    ///
    /// The following causes are medium, unless the tag names a release up to v1.40:
    ///
    /// - A flag or a `DFLY_` variable names none of Dragonfly's flags, such as `DFLY_MAXMEMORY` in upper case.
    /// - The namespace has a Service named `dfly` or `dfly-…`, for which the kubelet sets such variables. A headless Service
    ///   passes, and so does `enableServiceLinks: false`. Admission sees only the workload's own Service.
    /// - `--notify_keyspace_events` is not `Ex`, `--cluster_mode` is neither `yes` nor `emulated`, or an emulated cluster has a
    ///   `--cluster_node_id`.
    /// - `--dbfilename` has a folder or an unfit extension, `--snapshot_cron` has quotes or too few fields, `--dbnum` is above
    ///   1024, or `--replicaof` lacks its port.
    /// - `--port` is out of range or also the memcached port, `--tls` has no key, or `--tls_replication` has no login.
    ///
    /// Flags are read from `command`, `args`, flag files in ConfigMaps and `DFLY_` variables, but not from a start script.
    ///
    /// ## Why it matters
    /// The Pod ends in `CrashLoopBackOff`. Without a number of threads it may run for months, and then fail on a larger node.
    ///
    /// ## Fails
    /// ```yaml
    /// name: dragonfly
    /// image: ghcr.io/dragonflydb/dragonfly:v1.40.1
    /// args: [--proactor_threads=2]
    /// resources: {limits: {memory: 512Mi}}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// name: dragonfly
    /// image: ghcr.io/dragonflydb/dragonfly:v1.40.1
    /// args: [--proactor_threads=2]
    /// resources: {limits: {memory: 640Mi}}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// No automatic fix, but `fix --suggested` can write the advice.
    /// Choose between more memory and fewer threads.
    ///
    /// ## Sources
    /// Read in dragonflydb/dragonfly f8eca6d (`src/server/dfly_main.cc`, `server_family.cc`) and its tags. No server was run.
    pub(crate) struct DragonflyCannotStart = RuleInfo {
        id: "dragonfly-cannot-start",
        group: "dragonfly",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN).production(WARN.by_severity(&[(Severity::High, ProfileAction::Deny)])),
        harm: Some(Harm::FailedStart),
        is_essential: true,
    }
}

/// The number of CPU cores that a Kubernetes node is assumed to be able to have.
const PLAUSIBLE_NODE_CORES: u64 = 16;
/// The first Dragonfly release that exits at startup if the variable `DFLY_PASSWORD` is set.
const FIRST_RELEASE_REFUSING_DFLY_PASSWORD: (u16, u16) = (1, 14);
/// Redis options that Dragonfly lacks. Options with a hyphen are not listed, because Dragonfly lacks all of them.
const REDIS_OPTIONS: [&str; 6] = ["appendfsync", "appendonly", "databases", "loglevel", "maxmemory_policy", "save"];

impl SceneRule for DragonflyCannotStart {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        for server in scene.list_dragonfly_servers() {
            findings.extend(check_maxmemory_suffices_for_threads(scene, &server));
            findings.extend(check_malformed_or_redis_only_flags(scene, &server));
            findings.extend(check_password_settings_allow_start(scene, &server));
            report_startup_errors(findings, scene, &server);
        }
    }
}

fn report_startup_errors(findings: &mut Vec<Finding>, scene: &Scene, server: &DragonflyServer) {
    let (severity, releases) =
        if server.is_known_release() { (Severity::High, "") } else { (Severity::Medium, " up to v1.40") };
    for exit in find_startup_errors(scene, server) {
        let message = format!("Dragonfly{releases} exits at its start: {}", exit.reason);
        let finding = build_startup_finding(scene, server, exit.topic, exit.at, &message);
        // A Redis option is also an unknown flag, so skip a place that already has a finding.
        if !findings.iter().any(|other| other.rule == finding.rule && other.at == finding.at) {
            findings.push(finding.with_severity(severity).with_fix(server.build_manual_fix(&exit.advice)));
        }
    }
}

fn build_startup_finding(scene: &Scene, server: &DragonflyServer, topic: &str, at: Place, message: &str) -> Finding {
    let name = &server.container.name;
    DragonflyCannotStart::finding(
        scene.workload(),
        &format!("{name}/{topic}"),
        at,
        ViolationMessage::with_container_label(name, message),
    )
}

fn check_maxmemory_suffices_for_threads(scene: &Scene, server: &DragonflyServer) -> Option<Finding> {
    let maxmemory = server.effective_maxmemory()?;
    let max_threads = maxmemory.bytes / DragonflyServer::THREAD_BYTES;
    let resources = scene.workload().place(server.container.at.key("resources"));
    let maxmemory_text = match (&maxmemory.flag, server.container.memory.limit_text()) {
        (None, Some(limit)) => format!("{}Mi (80% of the limit {limit})", maxmemory.bytes >> 20),
        _ => format!("{}Mi", maxmemory.bytes >> 20),
    };
    let by_flag = server.step_to_set_flag("proactor_threads", &max_threads);
    let by_limit = AdviceStep::set_workload_field(resources.at.join("limits/cpu"), max_threads);
    let threads = scene.count_dragonfly_threads(server);
    let is_proven = max_threads == 0 || !matches!(threads, DragonflyThreadCount::FlagUnlessDefault(..));
    let (count, at, source, fewer_threads) = match threads {
        DragonflyThreadCount::FlagUnlessDefault(count, at) => {
            (count, at, " (unless a LimitRange gives a CPU limit)", by_flag)
        }
        DragonflyThreadCount::Flag(count, at) => (count, at, "", by_flag),
        DragonflyThreadCount::CpuLimit(count) => (count, resources, " (by the CPU limit)", by_limit),
        DragonflyThreadCount::CpuLimitOverFlag(count) => {
            (count, resources, " (by the CPU limit, which wins over the flag before v1.38)", by_limit)
        }
        DragonflyThreadCount::Node if max_threads == 0 => {
            (1, resources, " or more (one for each core of the node)", by_flag)
        }
        DragonflyThreadCount::Unknown if max_threads == 0 => (1, resources, " or more", by_flag),
        DragonflyThreadCount::Node if max_threads < PLAUSIBLE_NODE_CORES => {
            return Some(build_finding_for_node_with_more_cores(
                scene,
                server,
                resources,
                max_threads,
                &maxmemory_text,
            ));
        }
        DragonflyThreadCount::Node | DragonflyThreadCount::Unknown => return None,
    };
    if count <= max_threads {
        return None;
    }
    let needed_bytes = count.saturating_mul(DragonflyServer::THREAD_BYTES);
    let threads = if count == 1 { format!("1 thread{source} needs") } else { format!("{count} threads{source} need") };
    let message = format!(
        "Dragonfly exits at its start: {threads} a maxmemory of {}, and it is {maxmemory_text}",
        size::format_quantity(needed_bytes)
    );
    let mut more_memory = build_steps_raising_maxmemory(server, &maxmemory, needed_bytes);
    more_memory.extend(source.starts_with(" or more").then(|| server.step_to_set_flag("proactor_threads", &1)));
    let advice =
        if max_threads == 0 { vec![more_memory.into()] } else { vec![fewer_threads.into(), more_memory.into()] };
    let finding =
        build_startup_finding(scene, server, "threads", at, &message).with_fix(server.build_manual_advice(advice));
    let severity = if is_proven { Severity::High } else { Severity::Medium };
    Some(
        finding
            .with_severity(severity)
            .with_gap_to_allowed_value(fraction_of(needed_bytes - maxmemory.bytes, needed_bytes)),
    )
}

fn build_finding_for_node_with_more_cores(
    scene: &Scene,
    server: &DragonflyServer,
    resources: Place,
    max_threads: u64,
    maxmemory_text: &str,
) -> Finding {
    let cores = if max_threads == 1 { "1 core".to_owned() } else { format!("{max_threads} cores") };
    let message = format!(
        "Dragonfly exits on a node with more than {cores}: it runs a thread for each, a thread needs 256Mi, and \
         maxmemory is {maxmemory_text}"
    );
    let fix = server.build_manual_advice(vec![server.step_to_set_flag("proactor_threads", &max_threads.min(2)).into()]);
    build_startup_finding(scene, server, "threads", resources, &message).with_severity(Severity::Medium).with_fix(fix)
}

/// Returns the steps that raise maxmemory to `needed_bytes`, and raise the memory limit too if that is necessary.
fn build_steps_raising_maxmemory(
    server: &DragonflyServer,
    maxmemory: &EffectiveMaxmemory,
    needed_bytes: u64,
) -> Vec<AdviceStep> {
    let limit = DragonflyServer::memory_limit_for_maxmemory(needed_bytes);
    let mut steps = Vec::new();
    if maxmemory.flag.is_some() {
        steps.push(server.step_to_set_flag("maxmemory", &size::format_quantity(needed_bytes)));
    }
    if maxmemory.flag.is_none() || server.container.memory.most_bytes() < Some(limit) {
        steps.push(AdviceStep::Memory(size::format_mi_rounded_up(limit)));
    }
    steps
}

fn check_malformed_or_redis_only_flags(scene: &Scene, server: &DragonflyServer) -> Option<Finding> {
    if let Some(at) = server.find_unparsable_maxmemory() {
        let fix = server
            .build_manual_fix("write a size such as `--maxmemory=512Mi`, or remove the flag to get 80% of the limit");
        return Some(
            build_startup_finding(scene, server, "flags", at, "Dragonfly exits at its start: maxmemory is no size")
                .with_fix(fix),
        );
    }
    // With `--undefok`, Dragonfly may ignore unknown flags instead of exiting.
    if server.flags.list_command_line_and_flagfile_flags().any(|(name, ..)| name == "undefok") {
        return None;
    }
    for (name, _, at) in server.flags.list_command_line_and_flagfile_flags() {
        // The message quotes a flag only if it is a known Redis directive: any other argument may be a secret.
        let (message, advice) = if name.contains(' ') && name.starts_with(|letter: char| letter.is_ascii_lowercase()) {
            ("a flag and its value are one word with a blank".to_owned(), "write it as `--flag=value`")
        } else if REDIS_OPTIONS.contains(&name) || (name.contains('-') && crate::redis::is_directive(name)) {
            (
                format!("--{name} is an option of Redis that it lacks"),
                "remove Redis' options; `dragonfly --helpfull` lists its own",
            )
        } else {
            continue;
        };
        let is_newer = server.major_minor_version().is_some() && !server.is_known_release();
        let (severity, releases) = if is_newer { (Severity::Medium, " up to v1.40") } else { (Severity::High, "") };
        let message = format!("Dragonfly{releases} exits at its start: {message}");
        return Some(
            build_startup_finding(scene, server, "flags", at.clone(), &message)
                .with_severity(severity)
                .with_fix(server.build_manual_fix(advice)),
        );
    }
    None
}

fn check_password_settings_allow_start(scene: &Scene, server: &DragonflyServer) -> Option<Finding> {
    let release = server.major_minor_version();
    if server.flags.has_env_for_flag("PASSWORD")
        && release.is_none_or(|release| release >= FIRST_RELEASE_REFUSING_DFLY_PASSWORD)
    {
        let at = scene.workload().place(server.container.at.key("env"));
        let message = "since v1.14 Dragonfly exits at its start if the variable DFLY_PASSWORD is set";
        let severity = if release.is_some() { Severity::High } else { Severity::Medium };
        let fix = server.build_manual_fix("rename the variable to DFLY_requirepass");
        return Some(
            build_startup_finding(scene, server, "password", at, message).with_severity(severity).with_fix(fix),
        );
    }
    let lacks_authority =
        ["tls_ca_cert_file", "tls_ca_cert_dir"].iter().all(|name| server.has_nonempty_flag(name) == Tristate::No);
    if server.is_flag_enabled("tls") != Tristate::Yes || !server.lacks_requirepass() || !lacks_authority {
        return None;
    }
    let at = server.flags.get_effective_value("tls").value()?.origin.clone();
    let message = "Dragonfly exits at its start: TLS is on without a password or a CA for client certificates";
    Some(
        build_startup_finding(scene, server, "password", at, message)
            .with_fix(server.build_manual_fix(server.keys.password_advice)),
    )
}
