//! The rule for a configuration that redis-server refuses.

use crate::kubernetes::array_at;
use crate::redis::{BUS_PROTECTION, RefusalKind, Server};
use crate::rules::advice::chart_fix::{ChartFix, HelmAdvice};
use crate::rules::define::context::Context;
use crate::rules::define::harm::Harm;
use crate::rules::define::info::{FixSafety, Strongest};
use crate::rules::define::input::RequiredRuleInput;
use crate::rules::define::profile::{DENY, Profiles};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::ModelRule;
use crate::rules::finding::fault::OutageCause;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::{ConfigLoadEffect, Finding, ViolationMessage};
use crate::rules::scene::{BusProtectionCause, Scene, StartVariant};
use crate::workload::{Config, ConfigProblem, Container, Workload, WrongStart};

/// The marker in a finding's subject for directives whose combination keeps the server from starting.
const CONFLICT_MARKER: &str = "/conflict/";
const CORRECT_LINE: &str = "correct the line, or redis-server exits and the Pod crash-loops";

rule! {
    /// redis-server refuses this configuration
    ///
    /// ## What it checks
    /// The rule reads the redis.conf, its includes and the arguments of each server and Sentinel as redis-server does. It checks
    /// quoting, names, numbers of arguments and values, for the product and version that the image names.
    ///
    /// What is denied depends on how much the image tells. Any other doubtful line gets a warning.
    ///
    /// - On any image: a mistake that no release accepts, such as `maxmemory 1Gi`, `appendonly true` or a missing argument.
    /// - On a public image: also a misspelt directive, such as `maxmemory-polcy`, and a misspelt choice, such as `allkeys_lru`.
    /// - On a release line that a newer one has superseded, such as `redis:7.4`: also any wrong value, such as `appendonly yse`
    ///   or `timeout 300s`.
    /// - On Redis 6 or older: also a directive that came with Redis 7.0, such as `maxmemory-clients`.
    /// - On an exact release whose directives Plimsoll knows: also any unknown name or value.
    ///
    /// The rule also reports directives that stop the server in combination:
    /// - TLS without a certificate and key, or without a CA while clients or peers are verified. Bitnami's variables count too;
    /// - the same number for `tls-port` and `port`, which is 6379 by default, or `port 0` with nothing else to listen on;
    /// - `user` lines together with `aclfile`;
    /// - in a Cluster, `replicaof` or a port that leaves no number for the bus port.
    ///
    /// A newer release may allow a missing CA, `user` with `aclfile`, or `replicaof`. These get only a warning if the image may be
    /// such a release.
    ///
    /// It also reports a start that a hardened image can't run:
    /// - On `dhi.io/redis`, `args` that begin with an option or a file need a `-compat` tag. A shell needs `-compat` or `-dev`.
    /// - On Chainguard's images, `args` must not begin with a program, because the entrypoint is the server.
    ///
    /// On Redis 8.12 or later, a Cluster must set `tls-cluster yes` or `cluster-bus-port-protected-mode no`. On `redis:8`, `latest`
    /// or a private image tagged 8.12, this finding is medium and never denied. Operators' resources and Bitnami's entrypoint are
    /// not checked for it.
    ///
    /// ## Why it matters
    /// redis-server exits at the first line that it does not understand: the Pod crash-loops, and on an update the old
    /// one is already gone.
    ///
    /// ## Fails
    /// ```yaml
    /// args: [--maxmemory, 512Mi]
    /// resources: {requests: {memory: 1Gi}, limits: {memory: 1Gi}}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// args: [--maxmemory, 512mb]
    /// resources: {requests: {memory: 1Gi}, limits: {memory: 1Gi}}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix: correct the line. Where Plimsoll can't be sure, it reports an unknown fact and denies nothing. That applies to
    /// a line that some version behind the tag accepts, to versions that Plimsoll does not know, to placeholders, and to files
    /// that a script edits.
    ///
    /// ## Sources
    /// Sources or servers of Redis 6.2 to 8.8, Valkey 7.2 to 9.1 and KeyDB 6.3; 692 cases, each with the answers of real servers.
    /// The Cluster bus of Redis 8.12 is from redis/redis, pull request 15722; that release was not run.
    pub(crate) struct ConfigNotAccepted = RuleInfo {
        id: "config-not-accepted",
        group: "memory",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(DENY),
        at_config_map: Strongest::Deny,
        is_fixed_by_other_rules: true,
        explains: &[OutageCause::ConfigRefused],
        harm: Some(Harm::FailedStart),
        input: Some(RequiredRuleInput::Configuration),
        in_values: Some(advise_on_helm_values),
        is_essential: true,
    }
}

impl ModelRule for ConfigNotAccepted {
    fn check(&self, _: &Context, findings: &mut Vec<Finding>, workload: &Workload) {
        for redis in workload.redis_containers() {
            let Some(config) = &redis.config else { continue };
            // Report each directive once: redis-server exits at the first bad line, so further findings would only
            // repeat it.
            let mut reported: Vec<&str> = Vec::new();
            for problem in config.problems.iter().filter(|problem| problem.certain) {
                let directive = problem.directive.as_deref().unwrap_or("the configuration");
                if reported.contains(&directive) {
                    continue;
                }
                reported.push(directive);
                findings.push(report_refused_line(workload, redis, config, problem));
            }
        }
    }

    fn check_scene(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        self.check(scene.context(), findings, scene.workload());
        for redis in scene.workload().redis_containers() {
            findings.extend(report_misspelt_directives(scene.workload(), redis));
            findings.extend(report_wrong_values(scene.workload(), redis));
        }
        // An operator adds directives that its resource does not show.
        if scene.custom_resource_kind().is_none() {
            for redis in scene.workload().redis_containers() {
                findings.extend(
                    report_conflicting_directives(scene, redis).or_else(|| report_missing_tls_variable(scene, redis)),
                );
                findings.extend(report_cluster_bus_without_tls(scene, redis));
                findings.extend(report_wrong_start_of_hardened_image(scene, redis));
            }
        }
    }
}

fn report_refused_line(workload: &Workload, redis: &Container, config: &Config, problem: &ConfigProblem) -> Finding {
    let subject = format!("{}/{}", redis.name, problem.directive.as_deref().unwrap_or("the configuration"));
    let message =
        ViolationMessage::with_container_label(&redis.name, format!("redis-server refuses {}", problem.message));
    let mut finding = ConfigNotAccepted::finding(workload, &subject, problem.place.clone(), message)
        .with_quoted_text_to_redact(problem.quoted());
    if !config.exits_at(problem, RefusalKind::NeedsUpgrade) {
        return finding.with_fix(Fix::display(CORRECT_LINE));
    }
    finding.when_loaded = Some(ConfigLoadEffect::ExitsUntilUpgrade);
    finding.with_fix(Fix::display("use a newer image or correct the line, or else the Pod crash-loops"))
}

/// Reports the values that stop a server although Plimsoll lacks the table of its exact release.
fn report_wrong_values(workload: &Workload, redis: &Container) -> Vec<Finding> {
    let mut findings = Vec::new();
    let Some(config) = &redis.config else { return findings };
    let mut reported: Vec<_> =
        config.problems.iter().filter(|problem| problem.certain).map(|problem| &problem.directive).collect();
    for problem in &config.problems {
        if !reported.contains(&&problem.directive) && config.exits_at(problem, RefusalKind::WrongValue) {
            reported.push(&problem.directive);
            findings.push(report_refused_line(workload, redis, config, problem));
        }
    }
    findings
}

/// Reports directive names that look like typos of real ones. No known release accepts such a name, so the version
/// behind the image's tag does not matter.
fn report_misspelt_directives(workload: &Workload, redis: &Container) -> Vec<Finding> {
    let mut findings: Vec<Finding> = Vec::new();
    let Some(config) = &redis.config else { return findings };
    for problem in &config.problems {
        let Some((meant, name)) =
            config.find_intended_directive_for_fatal_typo(problem).zip(problem.directive.as_deref())
        else {
            continue;
        };
        let subject = format!("{}/{name}", redis.name);
        if findings.iter().any(|finding| finding.subject == subject) {
            continue;
        }
        let message = ViolationMessage::with_container_label(
            &redis.name,
            format!("redis-server refuses {name}: not a directive (did you mean `{meant}`?)"),
        );
        let finding = ConfigNotAccepted::finding(workload, &subject, problem.place.clone(), message);
        findings.push(finding.with_quoted_text_to_redact(problem.quoted()).with_fix(Fix::display(CORRECT_LINE)));
    }
    findings
}

fn report_wrong_start_of_hardened_image(scene: &Scene, redis: &Container) -> Option<Finding> {
    let (sentence, advice) = match StartVariant::list_for_container(redis).next()?.wrong_start()? {
        WrongStart::ProgramMissing => (
            "it can't start: this image takes the first of `args` for a program",
            "begin `args` with `redis-server`, or use a `-compat` tag",
        ),
        WrongStart::ProgramRepeated => (
            "it can't start: this image runs the server itself, which takes the first of `args` for its configuration file",
            "remove the program from `args`, or move it to `command`",
        ),
        WrongStart::NoShell => {
            ("it can't start: this image has no shell", "run `redis-server` directly, or use a `-compat` tag")
        }
    };
    let field = if array_at(scene.container_json(redis), "/command").is_empty() { "args" } else { "command" };
    let (workload, message) = (scene.workload(), ViolationMessage::with_container_label(&redis.name, sentence));
    let subject = format!("{}/entrypoint", redis.name);
    let finding = ConfigNotAccepted::finding(workload, &subject, workload.place(redis.at.join(field)), message);
    Some(finding.with_fix(Fix::display(advice)))
}

fn report_missing_tls_variable(scene: &Scene, redis: &Container) -> Option<Finding> {
    let (workload, name) = (scene.workload(), scene.find_missing_bitnami_tls_variable(redis)?);
    let message = ViolationMessage::with_container_label(
        &redis.name,
        format!("Bitnami's entrypoint exits: TLS is enabled, but *_{name} is not set"),
    );
    let subject = format!("{}{CONFLICT_MARKER}tls-port", redis.name);
    let finding = ConfigNotAccepted::finding(workload, &subject, workload.place(redis.at.join("env")), message);
    Some(finding.with_fix(Fix::display("set the variable to the path of the mounted file")))
}

/// Reports conflicting directives if every execution path that starts the server has a conflict, and no script may
/// correct it or start another server.
fn report_conflicting_directives(scene: &Scene, redis: &Container) -> Option<Finding> {
    let mut first = None;
    for variant in StartVariant::list_for_container(redis) {
        let conflict = variant.find_fatal_directive_conflict()?;
        if variant.is_started_by_image_script(scene.container_json(redis))
            || !(variant.is_main_process() || variant.runs_in_script_foreground())
        {
            return None;
        }
        first.get_or_insert((variant, conflict));
    }
    let (variant, conflict) = first?;
    let directive = &conflict.line.name;
    let is_in_doubt =
        conflict.newer_release_may_allow && Server::of_image(&redis.image).may_be_newer_than_known_releases();
    let doubt = if is_in_doubt { ", unless a newer release allows it" } else { "" };
    let sentence = format!("redis-server exits at its start: {directive} {}{doubt}", conflict.reason);
    let message = ViolationMessage::with_container_label(&redis.name, sentence);
    let subject = format!("{}{CONFLICT_MARKER}{directive}", redis.name);
    let finding = ConfigNotAccepted::finding(scene.workload(), &subject, variant.place_of_line(conflict.line), message);
    let finding = finding.with_fix(Fix::display(conflict.advice));
    Some(if is_in_doubt { downgrade_to_warning(finding) } else { finding })
}

/// Reports a Cluster node whose Redis release refuses to start because the Cluster bus has no TLS.
fn report_cluster_bus_without_tls(scene: &Scene, redis: &Container) -> Option<Finding> {
    const WITH_TLS: &str = "set `tls-cluster yes` with certificates, which cuts a node off until all nodes have it";
    let bus = scene.find_cluster_bus_start_failure(redis)?;
    let sentence = match bus.cause {
        BusProtectionCause::Written => {
            "redis-server exits at its start in a Cluster with a protected bus port and no tls-cluster"
        }
        BusProtectionCause::ByDefault => "Redis 8.12 and later do not start in a Cluster without tls-cluster",
        BusProtectionCause::PerhapsByDefault => {
            "the image can be Redis 8.12 or later, which does not start in a Cluster without tls-cluster"
        }
    };
    let is_in_doubt = bus.cause == BusProtectionCause::PerhapsByDefault;
    let waiver = format!("set `{BUS_PROTECTION} no` if only trusted Pods can reach the bus port");
    let advice = if is_in_doubt {
        format!(
            "pin the release that runs now; or pin 8.12 and {waiver} (older releases may refuse that line); or {WITH_TLS}"
        )
    } else {
        format!("{waiver}; or {WITH_TLS}")
    };
    let subject = format!("{}{CONFLICT_MARKER}cluster-enabled", redis.name);
    let message = ViolationMessage::with_container_label(&redis.name, sentence);
    let finding =
        ConfigNotAccepted::finding(scene.workload(), &subject, bus.place, message).with_fix(Fix::display(&advice));
    Some(if is_in_doubt { downgrade_to_warning(finding) } else { finding })
}

/// Lowers a finding to medium and exempts it from denial, because it applies only to some of the releases that the
/// image may contain.
fn downgrade_to_warning(mut finding: Finding) -> Finding {
    finding.is_never_denied = true;
    finding.with_severity(Severity::Medium)
}

/// Returns advice that names the Helm value which contains the refused line.
fn advise_on_helm_values(chart: &ChartFix) -> Option<HelmAdvice> {
    let problems = &chart.container.config.as_ref()?.problems;
    let problem = problems.iter().find(|problem| problem.place == chart.finding.at);
    let directive = problem.and_then(|problem| problem.directive.as_deref());
    Some(
        chart.note_referring_to_key(
            &chart
                .find_helm_key_of_directive_at(&chart.finding.at)?
                .values_key_of_directive_or_its_enclosing_map(directive.unwrap_or_default()),
        ),
    )
}

#[cfg(test)]
mod tests {
    use crate::rules::finding::fix::Severity;
    use crate::rules::memory::config_not_accepted::ConfigNotAccepted;
    use crate::rules::testing::{Fixture, advises, finds, passes};

    fn finding_severities(fragment: &str) -> Vec<Severity> {
        let rule = crate::rules::entry("config-not-accepted").unwrap().build(None).unwrap();
        Fixture::new(fragment).findings(&*rule).iter().map(|finding| finding.severity).collect()
    }

    #[test]
    fn redis_6_refuses_the_directives_of_redis_7() {
        for line in ["--maxmemory-clients, 92mb", "--shutdown-timeout, '5'"] {
            for image in ["redis:6.2-alpine", "redis:6", "redis:6.2.20", "redis:6.0.9", "redis:5"] {
                finds::<ConfigNotAccepted>(
                    &format!("{{image: '{image}', args: [{line}]}}"),
                    "not a directive of Redis",
                );
            }
            for image in ["redis:7.0", "redis", "valkey/valkey:7.2", "registry.example.com/redis:6.2"] {
                passes::<ConfigNotAccepted>(&format!("{{image: '{image}', args: [{line}]}}"));
            }
        }
    }

    #[test]
    fn a_hardened_image_needs_the_start_that_its_entrypoint_takes() {
        let shell = "[sh, -c, 'exec redis-server']";
        for (image, start, words) in [
            ("dhi.io/redis:8.8", "args: [--hz, '20']", Some("for a program")),
            ("dhi.io/redis:8.6-alpine3.23-dev", "args: [/etc/redis/redis.conf]", Some("for a program")),
            ("dhi.io/redis:8.8-debian13-compat-dev", "args: [--hz, '20']", None),
            ("dhi.io/redis@sha256:0a", "args: [--hz, '20']", None),
            ("dhi.io/redis:8.8", "command: [redis-server], args: [--hz, '20']", None),
            ("dhi.io/valkey:9.1", "args: [--hz, '20']", None),
            ("dhi.io/redis:8.8", &format!("command: {shell}"), Some("no shell")),
            ("dhi.io/redis:8.8", &format!("args: {shell}"), Some("no shell")),
            ("dhi.io/redis:8.8-dev", &format!("command: {shell}"), None),
            ("dhi.io/valkey:9.1", &format!("command: {shell}"), None),
            ("cgr.dev/chainguard/redis", "args: [redis-server]", Some("configuration file")),
            ("cgr.dev/chainguard/valkey:latest-dev", "args: [/usr/bin/valkey-server]", Some("configuration file")),
            ("cgr.dev/chainguard/redis", &format!("args: {shell}"), Some("configuration file")),
            ("cgr.dev/chainguard/redis", "command: [redis-server]", None),
            ("cgr.dev/chainguard/redis", "args: [--hz, '20']", None),
        ] {
            let container = format!("{{image: '{image}', {start}}}");
            match words {
                Some(words) => finds::<ConfigNotAccepted>(&container, words),
                None => passes::<ConfigNotAccepted>(&container),
            }
        }
    }

    #[test]
    fn a_finding_points_at_its_option_although_the_entrypoint_adds_a_file() {
        let rule = crate::rules::entry("config-not-accepted").unwrap().build(None).unwrap();
        let [compat, official] = ["dhi.io/redis:8.8-compat", "redis:8.8"].map(|image| {
            let container = format!("{{image: '{image}', args: [--hz, '20', --maxmemory, 1Gi]}}");
            Fixture::new(&container).findings(&*rule).remove(0).at
        });
        assert_eq!(compat, official);
    }

    fn cluster_node_yaml(image: &str, extra_args: &str) -> String {
        format!("{{image: '{image}', args: [--cluster-enabled, 'yes', {extra_args}]}}")
    }

    #[test]
    fn the_image_tag_sets_the_severity_of_a_cluster_without_tls() {
        for image in ["redis:8.12.0", "redis:8.12-alpine", "mirror.example.com/library/redis:8.14.1", "redis:9"] {
            assert_eq!(finding_severities(&cluster_node_yaml(image, "")), [Severity::High], "{image}");
        }
        for image in ["redis", "redis:latest", "redis:alpine", "redis:8-alpine", "example.com/team/redis:8.12.0"] {
            assert_eq!(finding_severities(&cluster_node_yaml(image, "")), [Severity::Medium], "{image}");
        }
        for image in [
            "redis:8.10.2",
            "redis:8.10",
            "redis:8.0-rc1",
            "redis:7",
            "redis:${TAG}",
            "valkey/valkey",
            "valkey/valkey:9.2.2",
            "redis/redis-stack-server",
            "example.com/team/redis:2026.1",
        ] {
            passes::<ConfigNotAccepted>(&cluster_node_yaml(image, ""));
        }
    }

    #[test]
    fn each_advised_option_lets_a_cluster_start() {
        const TLS: &str =
            "--tls-cluster, 'yes', --tls-port, '6380', --tls-cert-file, /c, --tls-key-file, /k, --tls-ca-cert-file, /a";
        for image in ["redis:8.12.0", "redis:8"] {
            advises::<ConfigNotAccepted>(&cluster_node_yaml(image, ""), "`cluster-bus-port-protected-mode no`");
            advises::<ConfigNotAccepted>(&cluster_node_yaml(image, ""), "`tls-cluster yes`");
            passes::<ConfigNotAccepted>(&cluster_node_yaml(image, "--cluster-bus-port-protected-mode, 'no'"));
            passes::<ConfigNotAccepted>(&cluster_node_yaml(image, TLS));
        }
        advises::<ConfigNotAccepted>(&cluster_node_yaml("redis:8", ""), "older releases may refuse that line");
    }

    #[test]
    fn the_bus_check_depends_only_on_the_bus_directives() {
        finds::<ConfigNotAccepted>(
            &cluster_node_yaml("redis:8.12.0", "--a-directive-of-tomorrow, '1'"),
            "without tls-cluster",
        );
        finds::<ConfigNotAccepted>(
            &cluster_node_yaml("redis:8.2.10", "--cluster-bus-port-protected-mode, 'yes'"),
            "protected bus port",
        );
        passes::<ConfigNotAccepted>(&cluster_node_yaml("redis:8.12.0", "--tls-cluster, '${TLS}'"));
        passes::<ConfigNotAccepted>("{image: 'redis:8.12.0', args: [/unseen.conf, --cluster-enabled, 'yes']}");
        passes::<ConfigNotAccepted>("{image: 'redis:8.12.0', args: [--cluster-enabled, 'no']}");
    }

    #[test]
    fn a_conflict_that_a_newer_release_may_allow_is_medium() {
        let users = |image: &str| format!("{{image: '{image}', args: [--aclfile, /users.acl, --user, app, 'on']}}");
        assert_eq!(finding_severities(&users("redis:7.4")), [Severity::High]);
        assert_eq!(finding_severities(&users("redis:8")), [Severity::Medium]);
        assert_eq!(finding_severities("{image: 'redis:8', args: [--port, '0']}"), [Severity::High]);
    }

    #[test]
    fn reports_a_kubernetes_quantity_as_maxmemory() {
        finds::<ConfigNotAccepted>("{args: [--maxmemory, 512Mi]}", "redis-server refuses");
    }

    #[test]
    fn reports_an_invalid_sentinel_monitor_line() {
        let sentinel = |lines: &str| {
            format!("command: [sh, -c, \"printf '{lines}' > /tmp/s.conf; exec redis-sentinel /tmp/s.conf\"]")
        };
        finds::<ConfigNotAccepted>(&sentinel("sentinel monitor m 10.0.0.1 6379 0"), "the quorum is 1 or more");
        let twice = "sentinel monitor m 10.0.0.1 6379 2\\\\n".repeat(2);
        finds::<ConfigNotAccepted>(&sentinel(&twice), "a master of this name is watched already");
        passes::<ConfigNotAccepted>(&sentinel("sentinel monitor m 10.0.0.1 6379 1"));
    }

    #[test]
    fn reports_a_misspelt_directive_under_every_official_tag() {
        let misspelt = |image: &str| format!("{{image: '{image}', args: [--maxmemory-polcy, noeviction]}}");
        for tag in ["7.4.1", "7.4.11", "7.4", "7.4-alpine", "7", "8.2.1", "latest"] {
            finds::<ConfigNotAccepted>(&misspelt(&format!("redis:{tag}")), "did you mean `maxmemory-policy`?");
        }
        passes::<ConfigNotAccepted>(&misspelt("mine/redis:1.4"));
    }

    #[test]
    fn a_directive_of_another_version_is_not_refused() {
        finds::<ConfigNotAccepted>(
            "{image: 'redis:7.4.1', args: [--a-directive-of-tomorrow, '1']}",
            "not a directive of",
        );
        passes::<ConfigNotAccepted>("{image: 'mine/redis:1.4', args: [--a-directive-of-tomorrow, '1']}");
        passes::<ConfigNotAccepted>("{image: 'redis:9.9', args: [--a-directive-of-tomorrow, '1']}");
    }
}
