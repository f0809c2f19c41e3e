//! The rule `auth-missing`: a server accepts clients without a password.

use crate::redis::is_official_image;
use crate::rules::advice::lines;
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::door::Door;
use crate::rules::define::info::FixSafety;
use crate::rules::define::input::RequiredRuleInput;
use crate::rules::define::profile::{DENY, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::remark::ViolationRemark;
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::scene::{ConfiguredValue, EnvValue, Port, Scene, StartVariant, Tristate};
use crate::workload::{ChartRelease, Container, Topology};

rule! {
    /// A server requires no password
    ///
    /// ## What it checks
    /// Each server must have one of these:
    ///
    /// - `requirepass`. An `aclfile` without the user `default` cancels it.
    /// - A user `default` that is off or has a password.
    /// - No plain port, and a TLS port that demands client certificates.
    ///
    /// `REDIS_PASSWORD` counts in Bitnami's images, but Docker Hub's `redis` and `valkey` ignore it. Sentinels pass,
    /// and so do servers that only their own Pod can reach.
    ///
    /// ## Why it matters
    /// Whoever reaches the port can read, change and delete all data, or point the server at another master. Docker's
    /// images turn protected mode off, so nothing else is in the way.
    ///
    /// ## Fails
    /// ```yaml
    /// args: [--protected-mode, "no"]
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// args: [--requirepass, $(REDIS_PASSWORD)]
    /// env:
    ///   - {name: REDIS_PASSWORD, valueFrom: {secretKeyRef: {name: cache-password, key: password}}}
    ///   - {name: REDISCLI_AUTH, valueFrom: {secretKeyRef: {name: cache-password, key: password}}}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix: deploy the clients' password with the server's, since they fail while only one side has it.
    /// `fix --suggested --details` prints the lines for your files.
    ///
    /// - In a script, write `"$REDIS_PASSWORD"`. To a shell, `$(REDIS_PASSWORD)` is a command.
    /// - Probes and hooks log in by `REDISCLI_AUTH`, and an exporter by `REDIS_PASSWORD`.
    /// - Replicated servers also need `--masterauth $(REDIS_PASSWORD) --masteruser default`. With the user's name, a new replica can
    ///   log in to a master that has no password yet.
    ///
    /// **A running set with Sentinels needs a planned stop**, so `fix` prints no lines for it. During a rollout its old
    /// and new Pods can't log in to each other, which stalls the rollout or leaves no master. The keys survive the stop
    /// only if they are saved on claims.
    ///
    /// 1. Give the servers `requirepass` and `masterauth` in your files, and the Sentinels `sentinel auth-pass MASTER_NAME PASSWORD`. A
    ///    script that asks a server needs `REDISCLI_AUTH`. For a known chart, the finding names the values. Don't deploy yet.
    /// 2. Stop the clients. Wait until `INFO replication` shows each replica in sync, and run `SAVE` on each server.
    /// 3. Check that no `persistentVolumeClaimRetentionPolicy` says `whenDeleted: Delete`. Delete the StatefulSets of the servers and
    ///    the Sentinels, and wait until their Pods are gone.
    /// 4. Deploy the servers, and then Sentinels that have their own workload.
    /// 5. Check that `INFO replication` says `role:master` on exactly one server. If it does not, repeat steps 3 and 4: a server that
    ///    can't reach the others at its start may make itself a master.
    ///    If the Pods start together, first set `podManagementPolicy: OrderedReady`.
    /// 6. Deploy the clients with the password.
    ///
    /// ## Sources
    /// Redis, "Security" and "ACL".
    pub(crate) struct AuthMissing = RuleInfo {
        id: "auth-missing",
        group: "security",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN).production(DENY),
        input: Some(RequiredRuleInput::Password),
        finds_no_password: true,
    }
}

impl SceneRule for AuthMissing {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        for server in workload.servers() {
            let auth = scene.ports_and_auth(server);
            let has_open_port = matches!(auth.port, Port::Open(_)) || auth.client_certificates == Tristate::No;
            if auth.password != Tristate::No || !has_open_port || scene.find_local_only_reason(server).is_some() {
                continue;
            }
            let Some(variant) = StartVariant::list_for_container(server).next() else { continue };
            let MissingPasswordCause { directive, detail, fix } = diagnose_missing_password(scene, server, variant);
            let has_values = scene.rendering_facts().is_some_and(|facts| facts.values.is_some())
                && ChartRelease::recognise_from_workload(scene.object(), &server.name).is_some();
            let has_sentinels = scene.may_be_watched_by_sentinels();
            let has_lines = !has_sentinels && (fix.is_none() || has_values);
            let lines = if has_lines { lines::build_password_snippets(scene, server) } else { Vec::new() };
            let mut fix = fix.map_or_else(|| format_requirepass_advice(scene, server), str::to_owned);
            if has_sentinels && scene.custom_resource_kind().is_none() {
                fix.push_str(format_sentinel_password_advice(scene));
            }
            let message = ViolationMessage::with_container_as_subject(
                &server.name,
                format!("requires no password{detail}: anyone who can connect can read and delete all data"),
            );
            let finding = Self::finding(workload, &server.name, variant.place_of_directive(directive), message);
            let fix = Fix::display(&fix).with_step(AdviceStep::Password(None));
            findings.push(add_password_rollout_risks(
                scene,
                finding.with_fix(fix).with_example_lines(lines),
                has_sentinels,
            ));
        }
    }
}

fn add_password_rollout_risks(scene: &Scene, mut finding: Finding, has_sentinels: bool) -> Finding {
    const PLANNED_STOP: &str = "a password needs a planned stop";
    let (context, clients) = (scene.context(), format_clients_need_password(scene));
    if !has_sentinels {
        return finding.with_risk_of_advice(clients);
    }
    if context.door != Door::Admission {
        return finding.with_risk_of_advice(format!(
            "{PLANNED_STOP} if it is deployed, since a rollout under Sentinels can stall or leave no master \
             (`plimsoll explain auth-missing` has the steps), and {clients}"
        ));
    }
    // The webhook's warning omits the risk that `Finding::with_risk_of_advice` sets, so the planned stop is added as a remark.
    if context.old.is_some() {
        finding.remarks.push(ViolationRemark::Risk(PLANNED_STOP.to_owned()));
    }
    finding.with_risk_of_advice(clients)
}

fn format_sentinel_password_advice(scene: &Scene) -> &'static str {
    match scene.context().door {
        Door::Admission => "; give the Sentinels `auth-pass`",
        Door::Files | Door::Cluster => {
            "; give the Sentinels `auth-pass`, and each script that asks a server REDISCLI_AUTH"
        }
    }
}

fn format_clients_need_password(scene: &Scene) -> String {
    const NAMED: usize = 3;
    let clients = if scene.context().door == Door::Admission { Vec::new() } else { scene.list_all_clients() };
    let names: Vec<String> =
        clients.iter().take(NAMED).map(|client| format!("{} {}", client.name.kind, client.name.name)).collect();
    match clients.len().saturating_sub(NAMED) {
        _ if names.is_empty() => "its clients need the password too".to_owned(),
        0 => format!("its clients need the password too ({})", names.join(", ")),
        more => format!("its clients need the password too ({} and {more} more)", names.join(", ")),
    }
}

/// Formats the advice to add `--requirepass`, for a server that takes its password on the command line.
fn format_requirepass_advice(scene: &Scene, server: &Container) -> String {
    let password = lines::password_variable_reference(scene, server);
    let mut advice = format!("add `--requirepass {password}`");
    let is_replicated = scene.workload().topology != Topology::Standalone;
    if is_replicated {
        advice.push_str(" and the same `--masterauth`");
    }
    if !has_password_variable(scene, server) {
        advice.push_str(", with the variable from a Secret");
    }
    if !is_replicated && scene.context().door != Door::Admission && scene.has_replicas_in_other_workloads() {
        advice.push_str("; give its replicas `masterauth`");
    }
    advice
}

fn has_password_variable(scene: &Scene, server: &Container) -> bool {
    matches!(
        scene.read_env_variable(scene.container_json(server), "REDIS_PASSWORD"),
        EnvValue::Secret | EnvValue::Text(_)
    )
}

/// The reason why a server has no password, with the texts for the finding.
struct MissingPasswordCause {
    /// The directive that the finding points to.
    directive: &'static str,
    /// The text that follows "requires no password" in the finding's message. It may be empty.
    detail: &'static str,
    /// The advice for the user; `None` if the advice is to add `--requirepass` to the command line.
    fix: Option<&'static str>,
}

/// Finds the directive that leaves the server without a password, and the texts for the finding's cause and fix.
fn diagnose_missing_password(scene: &Scene, server: &Container, variant: StartVariant) -> MissingPasswordCause {
    const BY_ACL: &str = "give the user default a password, or write `user default off`";
    let container = scene.container_json(server);
    if let Some(kind) = scene.custom_resource_kind() {
        let fix = match kind {
            "RedisFailover" => "name a Secret with the key `password` in spec.auth.secretPath",
            "ValkeyCluster" => {
                "give the user default a password from a Secret, in spec.acl.users (before valkey-operator v0.9.0, in spec.users)"
            }
            _ if server.image.contains("opstree") => "name a Secret and its key in spec.kubernetesConfig.redisSecret",
            _ => "give the operator's resource a password from a Secret",
        };
        return MissingPasswordCause { directive: "requirepass", detail: "", fix: Some(fix) };
    }
    if matches!(variant.directive_value("aclfile"), ConfiguredValue::Text(path) if !path.is_empty()) {
        return MissingPasswordCause {
            directive: "aclfile",
            detail: " (its ACL file leaves the user default open, whatever requirepass says)",
            fix: Some(BY_ACL),
        };
    }
    if variant.directive_lines("user").is_some_and(|mut users| users.next().is_some()) {
        return MissingPasswordCause { directive: "user", detail: " (the user default is open)", fix: Some(BY_ACL) };
    }
    if server.image.contains("bitnami") && variant.is_started_by_image_script(container) {
        return MissingPasswordCause {
            directive: "requirepass",
            detail: "",
            fix: Some("set the image's password variable (REDIS_PASSWORD, VALKEY_PASSWORD) from a Secret"),
        };
    }
    if server.image.contains("redis-stack") && variant.is_started_by_image_script(container) {
        return MissingPasswordCause {
            directive: "requirepass",
            detail: "",
            fix: Some("add `--requirepass $(REDIS_PASSWORD)` to REDIS_ARGS, with the variable from a Secret"),
        };
    }
    if is_official_image(&server.image) && has_password_variable(scene, server) {
        return MissingPasswordCause {
            directive: "requirepass",
            detail: " (its image ignores REDIS_PASSWORD)",
            fix: None,
        };
    }
    if variant.directive_value("protected-mode").equals_ignoring_case("no") {
        return MissingPasswordCause { directive: "protected-mode", detail: ", and protected-mode is off", fix: None };
    }
    MissingPasswordCause { directive: "requirepass", detail: "", fix: None }
}

#[cfg(test)]
mod tests {
    use super::AuthMissing;
    use crate::rules::testing::replication_fixtures::{
        master_discovering_sentinels_yaml, master_or_replica_container_yaml, sentinel_workload_yaml,
        server_container_yaml, stateful_set_yaml, three_servers_with_sentinels_yaml,
    };
    use crate::rules::testing::{Fixture, advises, finds, passes, with_file};

    #[test]
    fn names_the_cause_in_the_message() {
        finds::<AuthMissing>("{}", "requires no password: anyone");
        finds::<AuthMissing>("args: [--protected-mode, 'no']", "protected-mode is off");
        finds::<AuthMissing>("env: [{name: REDIS_PASSWORD, value: x}]", "ignores REDIS_PASSWORD");
        finds::<AuthMissing>("args: [--user, app, 'on', '>x']", "the user default is open");
        let acl = with_file("args: [--requirepass, x, --aclfile, /conf/users.acl]", "users.acl", "user app on >x");
        finds::<AuthMissing>(&acl, "whatever requirepass says");
    }

    #[test]
    fn adapts_the_fix_to_the_image() {
        advises::<AuthMissing>(
            "{image: 'bitnami/redis:7.4', env: [{name: ALLOW_EMPTY_PASSWORD, value: 'yes'}]}",
            "variable",
        );
        advises::<AuthMissing>("image: redis/redis-stack-server:7.4.0-v1", "REDIS_ARGS");
        passes::<AuthMissing>(
            "{image: 'redis/redis-stack:7.4.0-v1', env: [{name: REDIS_ARGS, value: --requirepass x}]}",
        );
    }

    #[test]
    fn the_fix_names_the_syntax_of_a_script_and_the_login_of_replicas() {
        advises::<AuthMissing>("command: [sh, -c, 'exec redis-server']", "`--requirepass \"$REDIS_PASSWORD\"`,");
        advises::<AuthMissing>("command: [redis-server, --dir, /bin/sh]", "`--requirepass $(REDIS_PASSWORD)`,");
        advises::<AuthMissing>("args: [--replicaof, cart, '6379']", "the same `--masterauth`");
        advises::<AuthMissing>("args: [--cluster-enabled, 'yes']", "the same `--masterauth`");
    }

    #[test]
    fn the_fix_names_sentinels_that_may_watch_the_servers() {
        let servers = stateful_set_yaml("cart", 3, &[master_or_replica_container_yaml("", "")]);
        let by_address = sentinel_workload_yaml("").replace("cart-0.cart", "10.0.0.7");
        for sentinels in [sentinel_workload_yaml(""), master_discovering_sentinels_yaml("cart-1.cart", ""), by_address]
        {
            advises::<AuthMissing>(&(servers.clone() + &sentinels), "give the Sentinels `auth-pass`");
        }
        advises::<AuthMissing>(&three_servers_with_sentinels_yaml("", ""), "give the Sentinels `auth-pass`");
        let lone = stateful_set_yaml("cache", 1, &[server_container_yaml("")])
            + &master_discovering_sentinels_yaml("cart-1.cart", "");
        let advice = Fixture::new(&lone).findings_of_scene_rule(AuthMissing {}).remove(0).fix.unwrap().description;
        assert!(!advice.contains("auth-pass"), "{advice}");
    }

    #[test]
    fn client_certificates_count_only_without_a_plain_port() {
        passes::<AuthMissing>("args: [--port, '0', --tls-port, '6379']");
        finds::<AuthMissing>("args: [--tls-port, '6380']", "no password");
        finds::<AuthMissing>("args: [--port, '0', --tls-port, '6379', --tls-auth-clients, 'no']", "no password");
    }

    #[test]
    fn a_server_that_only_its_pod_reaches_passes() {
        for args in ["--bind, 127.0.0.1", "--port, '0', --unixsocket, /tmp/s", "--protected-mode, 'yes'"] {
            passes::<AuthMissing>(&format!("args: [{args}]"));
        }
    }

    #[test]
    fn an_unknown_configuration_passes() {
        passes::<AuthMissing>("args: [/etc/secret/redis.conf]");
        passes::<AuthMissing>("image: example.com/redis:7.4.1");
        passes::<AuthMissing>("args: [--aclfile, /etc/secret/users.acl]");
    }
}
