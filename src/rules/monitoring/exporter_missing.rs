//! The rule for a Redis server without a metrics exporter.

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value;

use crate::kubernetes::{ClientRole, Kind, array_at, join_command_and_args_in_lowercase};
use crate::operators::OperatorFeature;
use crate::rules::advice::lines;
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::info::{Doors, FixSafety};
use crate::rules::define::profile::{AUDIT, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::scene::{Auth, EnvValue, HostKind, Scene, Tristate};
use crate::workload::{ChartRelease, Container, Role, split_repository_and_tag};

/// The parameters, as a `RedisPolicy` writes them.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct ExporterMissing {
    /// Whether files must include the exporter too (default false).
    required: bool,
}

rule! {
    /// No exporter publishes the metrics of a server
    ///
    /// ## What it checks
    /// A server needs a redis_exporter, either in its own Pod or in another workload whose `REDIS_ADDR` names one of
    /// its Services. A Datadog check in the Pod's annotations counts too. A missing exporter is a low finding. In files
    /// it is reported only if `required` is set, because the exporter may be deployed by other means.
    ///
    /// If the server requires a password, the exporter in its Pod must have one too. Otherwise the finding is medium.
    ///
    /// ## Why it matters
    /// Memory, evictions, the hit ratio and replication lag are known only to the server. Without them the first sign
    /// of trouble is an outage.
    ///
    /// ## Fails
    /// ```yaml
    /// apiVersion: v1
    /// kind: Pod
    /// metadata: {name: cache, namespace: shop, labels: {app: cache}}
    /// spec:
    ///   containers:
    ///     - {name: redis, image: "redis:7.4"}
    /// ---
    /// {apiVersion: v1, kind: Namespace, metadata: {name: shop}}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// apiVersion: v1
    /// kind: Pod
    /// metadata: {name: cache, namespace: shop, labels: {app: cache}}
    /// spec:
    ///   containers:
    ///     - {name: redis, image: "redis:7.4"}
    ///     - name: exporter
    ///       image: oliver006/redis_exporter:v1.62.0
    ///       env: [{name: REDIS_PASSWORD, valueFrom: {secretKeyRef: {name: cache-password, key: password, optional: true}}}]
    ///       ports: [{name: metrics, containerPort: 9121}]
    ///       resources: {requests: {cpu: 10m, memory: 64Mi}, limits: {memory: 64Mi}}
    /// ---
    /// {apiVersion: v1, kind: Namespace, metadata: {name: shop}}
    /// ```
    ///
    /// ## Parameters
    /// `required`: report a missing exporter in files too. It is true under `bounded`, `resilient` and `production`,
    /// and false otherwise.
    ///
    /// ## Fix safety
    /// No automatic fix: the exporter needs the password, and adding it restarts the Pods. `fix --suggested --details`
    /// prints the lines to add. They follow the server's security context, and set the same kinds of limits. Turn the
    /// rule off if another agent collects the metrics.
    ///
    /// ## Sources
    /// The metrics that `plimsoll generate alerts` needs.
    ExporterMissing = RuleInfo {
        id: "exporter-missing",
        group: "monitoring",
        severity: Severity::Medium,
        fix: FixSafety::Display,
        profiles: Profiles::all(AUDIT).production(WARN.params(&[("required", "true")])),
        doors: Doors::FILES_AND_CLUSTER,
        feature: Some(OperatorFeature::Exporter),
    }
}

const LOGIN_VARIABLES: [&str; 3] = ["REDIS_PASSWORD", "REDIS_PASSWORD_FILE", "REDIS_USER"];

impl SceneRule for ExporterMissing {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        let Some(server) = workload.servers().next() else { return };
        findings.extend(check_exporter_has_password(scene, server));
        let may_export = workload.containers.iter().any(|other| matches!(other.role, Role::Exporter | Role::Unknown));
        if may_export
            || !(self.required || scene.has_complete_inventory())
            || has_datadog_check(scene)
            || !scene.list_client_connections(ClientRole::Exporter).is_empty()
        {
            return;
        }
        let message =
            "no redis_exporter publishes its metrics: nothing alerts you when it fills up, evicts or lags".to_owned();
        let fix = Fix::display("add redis_exporter as a sidecar; most charts and operators have a switch for it")
            .with_step(AdviceStep::Exporter {
                is_image_gone: is_retired_bitnami_image(&server.image),
                has_monitors: should_enable_chart_service_monitor(scene, &server.name),
                fields: lines::derive_exporter_resources_and_security_context(scene, server),
            });
        let mut finding = Self::finding(workload, "exporter", workload.place(server.at.clone()), message);
        finding.needs_user_decision = true;
        findings.push(
            finding
                .with_severity(Severity::Low)
                .with_fix(fix)
                .with_example_lines(lines::build_exporter_snippets(scene, server)),
        );
    }
}

/// Reports an exporter sidecar that is known to lack the password which its server requires.
fn check_exporter_has_password(scene: &Scene, server: &Container) -> Option<Finding> {
    let workload = scene.workload();
    let exporter = scene.find_exporter_container()?;
    if scene.custom_resource_kind().is_some() || workload.servers().count() != 1 {
        return None;
    }
    let auth = scene.ports_and_auth(server);
    let container = scene.container_json(exporter);
    let may_log_in = LOGIN_VARIABLES.iter().any(|name| scene.read_env_variable(container, name) != EnvValue::Unset);
    let command = join_command_and_args_in_lowercase(container);
    // An exporter that a shell script starts is skipped, because the script may set the password variable.
    let has_options = ["password", "user", "addr", "sh "].iter().any(|word| command.contains(word));
    if auth.password != Tristate::Yes
        || may_log_in
        || has_options
        || !exporter_scrapes_server_in_own_pod(scene, container, auth)
    {
        return None;
    }
    let message = format!("exporter {} has no password, so it publishes only `redis_up 0`", exporter.name);
    let source = lines::password_value_from_or_placeholder(scene, server);
    let lines = lines::build_exporter_password_snippets(scene, exporter, &source);
    let fix = Fix::display("set the exporter's REDIS_PASSWORD from the Secret of the server's password");
    let finding = ExporterMissing::finding(workload, "exporter/password", workload.place(exporter.at.clone()), message);
    Some(finding.with_fix(fix.with_step(AdviceStep::ExporterPassword(source))).with_example_lines(lines))
}

fn exporter_scrapes_server_in_own_pod<'a>(scene: &Scene<'a>, exporter: &'a Value, auth: Auth) -> bool {
    let is_written = array_at(exporter, "/env").iter().any(|entry| entry["name"] == "REDIS_ADDR");
    let address = match scene.read_env_variable(exporter, "REDIS_ADDR") {
        // The default address applies only if `REDIS_ADDR` is absent. If it is empty, Prometheus chooses the servers.
        EnvValue::Unset if !is_written => "localhost:6379",
        EnvValue::Text(address) if !address.contains('@') => address.rsplit("://").next().unwrap_or(address),
        _ => return false,
    };
    let (host, port) = address.rsplit_once(':').unwrap_or((address, "6379"));
    scene.classify_host(host) == HostKind::OwnPod
        && auth.open_ports().any(|server_port| port.parse() == Ok(server_port))
}

/// Returns true if the server's Helm chart can create a ServiceMonitor, and either the release's values enable it or
/// some ServiceMonitor already exists.
fn should_enable_chart_service_monitor(scene: &Scene, container_name: &str) -> bool {
    let key = ChartRelease::recognise_from_workload(scene.object(), container_name)
        .and_then(|release| release.chart.service_monitor);
    let Some(key) = key else { return false };
    let release = scene.rendering_facts().and_then(|facts| facts.values.as_ref());
    let monitors = scene
        .list_in_all_namespaces(&Kind::SERVICE_MONITOR)
        .or_else(|| scene.list_in_own_namespace(&Kind::SERVICE_MONITOR));
    // A subchart's values include its defaults, so they do not show that the user enabled the monitor.
    let is_wanted = release.is_some_and(|release_values| {
        release_values.prefix.is_empty() && key.split('.').fold(&release_values.values, |map, key| &map[key]) == true
    });
    is_wanted || monitors.is_some_and(|monitors| !monitors.is_empty())
}

/// Returns true for an image of Bitnami's that has moved to `bitnamilegacy`.
fn is_retired_bitnami_image(image: &str) -> bool {
    let (repository, tag) = split_repository_and_tag(image);
    let repository = repository.trim_start_matches("docker.io/");
    repository.starts_with("bitnamilegacy/")
        || (repository.starts_with("bitnami/") && tag.is_some_and(|tag| tag != "latest"))
}

fn has_datadog_check(scene: &Scene) -> bool {
    let annotations = scene
        .pointer_in_pod_template("metadata/annotations")
        .find(scene.object())
        .and_then(|annotations| annotations.as_object());
    annotations.is_some_and(|annotations| annotations.keys().any(|key| key.starts_with("ad.datadoghq.com/")))
}

#[cfg(test)]
mod tests {
    use super::ExporterMissing;
    use crate::rules::testing::{CACHE_SERVICE, Fixture, client, finds, in_cluster, passes};

    #[test]
    fn files_pass_unless_an_exporter_is_required() {
        passes::<ExporterMissing>("{}");
        assert_eq!(Fixture::new("{}").findings_of_scene_rule(ExporterMissing { required: true }).len(), 1);
    }

    #[test]
    fn an_exporter_needs_the_password_of_its_server() {
        let pod = |server: &str, exporter: &str| {
            format!(
                "pod: {{containers: [{{name: redis, image: 'redis:7.4', args: [{server}]}}, \
                 {{name: metrics, image: oliver006/redis_exporter, {exporter}}}]}}"
            )
        };
        for exporter in ["", "env: [{name: REDIS_ADDR, value: 'redis://127.0.0.1:6379'}]", "args: [--debug]"] {
            finds::<ExporterMissing>(&pod("--requirepass, x", exporter), "publishes only `redis_up 0`");
            passes::<ExporterMissing>(&pod("--hz, '10'", exporter));
        }
        for exporter in [
            "env: [{name: REDIS_PASSWORD, valueFrom: {secretKeyRef: {name: a, key: b}}}]",
            "env: [{name: REDIS_ADDR, value: 'redis://:x@localhost:6379'}]",
            "env: [{name: REDIS_ADDR, value: 'localhost:26379'}]",
            "env: [{name: REDIS_ADDR, value: ''}]",
            "envFrom: [{secretRef: {name: a}}]",
            "args: [--redis.password-file, /a]",
            "command: [sh, /start]",
        ] {
            passes::<ExporterMissing>(&pod("--requirepass, x", exporter));
        }
    }

    #[test]
    fn an_exporter_elsewhere_counts_if_it_names_the_service() {
        let exporter =
            client("image: oliver006/redis_exporter, env: [{name: REDIS_ADDR, value: 'redis://cache:6379'}]");
        let all = in_cluster(&format!("{{}}{CACHE_SERVICE}{exporter}"));
        passes::<ExporterMissing>(&all);
        finds::<ExporterMissing>(&all.replace("//cache", "//other"), "no redis_exporter");
    }

    #[test]
    fn an_exporter_of_something_else_does_not_count() {
        let beside = |container: &str| in_cluster(&format!("{{}}{CACHE_SERVICE}{}", client(container)));
        let url = "env: [{name: REDIS_URL, value: 'redis://cache:6379'}]";
        finds::<ExporterMissing>(&beside(&format!("image: shop/invoice-exporter, {url}")), "no redis_exporter");
        passes::<ExporterMissing>(&beside(&format!("image: mirror/valkey-exporter, {url}")));
        passes::<ExporterMissing>(&beside("image: mirror/exporter, args: ['--redis.addr=redis://cache:6379']"));
        passes::<ExporterMissing>(&beside(&format!("image: mirror/exporter, {}", url.replace("URL", "ADDR"))));
    }
}
