//! Translates a step of a fix into edits of a known Helm chart's values. Findings and the commands `fix`, `size` and
//! `generate values` all use this translation.

use serde_json::{Value, json};

use super::lines::{PASSWORD_KEY, refer_to_password};
use super::step::{Step, spread_term};
use super::step_edits::READINESS_SECONDS;
use crate::kubernetes::Pointer;
use crate::purpose::PURPOSE;
use crate::workload::{Chart, ChartRelease, Container, Role, Section, Topology, ValueEdit, ValueSetting, Workload};

/// The keys in a Helm chart's values that configure one container of a release.
pub(crate) struct ChartKeys<'a> {
    pub(crate) chart: &'static Chart,
    pub(crate) section: &'static Section,
    pub(crate) topology: Topology,
    /// The JSON pointer to the container in its workload.
    pub(crate) container: &'a Pointer,
    /// The prefix of a subchart's keys in the parent chart's values, such as `redis.`.
    pub(crate) prefix: &'a str,
}

impl<'a> ChartKeys<'a> {
    /// Returns `None` if the chart has no keys for this container.
    pub(crate) fn of(
        release: ChartRelease,
        workload: &Workload,
        container: &'a Container,
        subchart_prefix: &'a str,
    ) -> Option<Self> {
        let section = release.section(container.role == Role::Sentinel)?;
        Some(Self {
            chart: release.chart,
            section,
            topology: workload.topology,
            container: &container.at,
            prefix: subchart_prefix,
        })
    }

    /// Returns the edits of Helm values that carry out a step of a fix; `None` if the chart has no value for the step.
    pub(crate) fn to_edits(&self, step: &Step) -> Option<Vec<ValueEdit>> {
        let Self { chart, section, .. } = *self;
        let resource = |field: &str, amount: Value| self.set(&format!("{}.{field}", section.resources), amount);
        let probe = |field: &str, value: Value| Some(self.set(&format!("{}{field}", section.probes?), value));
        Some(match step {
            Step::Directive { name, value } => {
                let keys = section.find_directives(name)?.without_eviction();
                let default_lines = section.lines_replaced_by(&keys.key(name));
                vec![ValueEdit::Directive(keys.to_edit(self.prefix, name, value, default_lines))]
            }
            Step::RaiseLimit(amount) | Step::Memory(amount) => {
                vec![resource("requests.memory", json!(amount)), resource("limits.memory", json!(amount))]
            }
            Step::CpuRequest(amount) => vec![resource("requests.cpu", json!(amount))],
            Step::CpuLimit(cores) => vec![resource("limits.cpu", json!(cores))],
            Step::Field { object: None, at, value } => vec![self.set(&self.find_key(at)?, value.clone())],
            Step::Quorum { new, .. } => vec![self.set(chart.quorum?, *new)],
            Step::Purpose(purpose) => vec![self.set(&section.pod_annotations_key(), json!({PURPOSE: purpose.name()}))],
            Step::Claim(size) => {
                let switches = section.persistence.unwrap_or_default().iter().map(|key| self.set(key, true));
                switches.chain([self.size_claim(size)?]).collect()
            }
            Step::ClaimSize { size, .. } => vec![self.size_claim(size)?],
            Step::Recreate => vec![self.set(section.strategy?, "Recreate")],
            Step::DisruptionBudget => self.set_all(section.disruption_budget?, &Value::Null)?,
            // The Helm value is the timeout of the probe's command; the chart sets `timeoutSeconds` one second higher.
            Step::ProbeTiming { at, seconds, command } => {
                vec![probe(&self.name_field(at)?, json!(seconds - i64::from(command.is_some())))?]
            }
            Step::ReadinessProbe { .. } => vec![
                probe("readinessProbe.enabled", json!(true))?,
                probe("readinessProbe.timeoutSeconds", json!(READINESS_SECONDS))?,
            ],
            // A chart's startupProbe may pass while the server still loads data, so delay the livenessProbe instead.
            Step::StartupProbe { seconds, .. } => vec![probe("livenessProbe.initialDelaySeconds", json!(seconds))?],
            Step::Spread { selector, .. } => {
                let preferred = json!({"preferredDuringSchedulingIgnoredDuringExecution": [spread_term(selector)]});
                vec![self.set(&section.affinity_key(), json!({"podAntiAffinity": preferred}))]
            }
            Step::Exporter { is_image_gone, has_monitors, fields } => {
                self.add_exporter(*is_image_gone, *has_monitors, fields)?
            }
            Step::Password(secret) => self.add_password(secret.as_ref()?)?,
            Step::ExporterPassword(source) => {
                let mut settings = chart.password_keys.extras.iter().filter_map(|setting| setting.fill(source));
                let (key, value) = settings.find(|(key, _)| key.starts_with("metrics."))?;
                vec![self.set(key, value)]
            }
            _ => return None,
        })
    }

    /// Returns the Helm key from which the chart renders the workload's field at this JSON pointer.
    pub(super) fn find_key(&self, field_pointer: &Pointer) -> Option<String> {
        let key = match field_pointer.as_str() {
            "/spec/replicas" if self.topology == Topology::Sentinel => self.chart.sentinel_pods,
            "/spec/replicas" => self.chart.cluster_pods,
            "/spec/podManagementPolicy" => self.section.pod_management,
            "/spec/template/spec/terminationGracePeriodSeconds" => self.section.grace_period,
            _ => {
                return Some(
                    [self.section.resources, self.name_field(field_pointer)?.strip_prefix("resources")?].concat(),
                );
            }
        };
        key.map(str::to_owned)
    }

    /// Converts a JSON pointer to a dotted path relative to the container; `None` if it points outside the container.
    fn name_field(&self, field_pointer: &Pointer) -> Option<String> {
        Some(field_pointer.as_str().strip_prefix(self.container.as_str())?.strip_prefix('/')?.replace('/', "."))
    }

    /// Returns a key with the subchart's prefix. Keys below `global` get no prefix: Helm shares them with the parent.
    pub(super) fn key(&self, key: &str) -> String {
        if key.starts_with("global.") { key.to_owned() } else { format!("{}{key}", self.prefix) }
    }

    pub(super) fn set(&self, key: &str, value: impl Into<Value>) -> ValueEdit {
        ValueEdit::Set { key: self.key(key), value: value.into() }
    }

    /// Returns one edit for each setting; `None` if the user has to supply one of the values.
    fn set_all(&self, settings: &[ValueSetting], password_source: &Value) -> Option<Vec<ValueEdit>> {
        settings.iter().map(|setting| setting.fill(password_source).map(|(key, value)| self.set(key, value))).collect()
    }

    fn size_claim(&self, size: &str) -> Option<ValueEdit> {
        Some(ValueEdit::AtLeast { key: self.key(self.section.claim_size?), size: size.to_owned() })
    }

    fn add_exporter(
        &self,
        is_image_gone: bool,
        has_service_monitors: bool,
        container_fields: &Value,
    ) -> Option<Vec<ValueEdit>> {
        let mut edits = vec![self.set(self.chart.exporter?, true)];
        if !has_service_monitors && let Some(key) = self.chart.service_monitor {
            edits.push(self.set(key, false));
        }
        for (field, key) in self.chart.exporter_fields {
            edits.extend(container_fields.get(field).map(|value| self.set(key, value.clone())));
        }
        if is_image_gone && !self.chart.images.is_empty() {
            edits.push(self.set("metrics.image.repository", "bitnamilegacy/redis-exporter"));
            edits.push(self.set("global.security.allowInsecureImages", true));
        }
        Some(edits)
    }

    fn add_password(&self, secret: &str) -> Option<Vec<ValueEdit>> {
        let keys = &self.chart.password_keys;
        let secret_name = keys.secret?;
        let mut edits = Vec::from_iter(keys.switch.map(|switch| self.set(switch, true)));
        match keys.secret_key {
            Some(secret_key) => edits.extend([self.set(secret_name, secret), self.set(secret_key, PASSWORD_KEY)]),
            // An environment variable reaches only the server. Sentinels need the password in a Secret of another form.
            None if self.topology == Topology::Sentinel => return None,
            None => {}
        }
        edits.extend(self.set_all(keys.extras, &refer_to_password(secret))?);
        Some(edits)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::ChartKeys;
    use crate::kubernetes::Pointer;
    use crate::rules::Step;
    use crate::workload::Topology::{self, Cluster, Sentinel, Standalone};
    use crate::workload::{Chart, ValueEdit};

    /// Translates a step for the first server of a subchart `db`, into a map from its keys to their values.
    #[expect(clippy::unwrap_in_result, reason = "a missing chart must fail the test")]
    fn translate(id: &str, topology: Topology, step: &Step) -> Option<Value> {
        let chart = Chart::list().into_iter().find(|chart| chart.id == id).unwrap();
        let section = chart.sections_of(topology).next().unwrap();
        let keys = ChartKeys { chart, section, topology, container: &Pointer::new("/containers/1"), prefix: "db." };
        let pairs = keys.to_edits(step)?.into_iter().map(|edit| match edit {
            ValueEdit::Set { key, value } => (key, value),
            ValueEdit::AtLeast { key, size } => (key, json!(format!("{size} or more"))),
            ValueEdit::Directive(edit) => (edit.key, json!(format!("{} {}", edit.name, edit.value))),
        });
        Some(pairs.collect())
    }

    #[test]
    fn sets_a_directive_in_an_effective_key_without_side_effects() {
        let set = |id, name| translate(id, Standalone, &Step::directive(name, "1"));
        assert_eq!(set("bitnami-redis", "maxmemory"), Some(json!({"db.master.configuration": "maxmemory 1"})));
        assert_eq!(set("cloudpirates-valkey", "maxmemory"), Some(json!({"db.config.extraConfig": "maxmemory 1"})));
        assert_eq!(set("argo-cd", "save"), None);
        assert_eq!(set("harbor", "maxmemory"), None);
    }

    #[test]
    fn sets_the_timeout_of_the_probe_command() {
        let at = Pointer::new("/containers/1/livenessProbe/timeoutSeconds");
        let set = |id, command| translate(id, Standalone, &Step::of_change(at.clone(), &json!(6), command));
        let command = Some((Pointer::new("/containers/1/livenessProbe/exec/command/2"), json!("ping 5")));
        assert_eq!(set("bitnami-redis", command), Some(json!({"db.master.livenessProbe.timeoutSeconds": 5})));
        assert_eq!(set("valkey-helm", None), Some(json!({"db.livenessProbe.timeoutSeconds": 6})));
        assert_eq!(set("pascaliske-redis", None), None);
    }

    #[test]
    fn a_field_of_another_container_has_no_key() {
        let set = |at| translate("redis-ha", Sentinel, &Step::field(Pointer::new(at), "1Gi"));
        assert_eq!(
            set("/containers/1/resources/limits/memory"),
            Some(json!({"db.redis.resources.limits.memory": "1Gi"}))
        );
        assert_eq!(set("/containers/10/resources/limits/memory"), None);
        assert_eq!(set("/containers/1/image"), None);
    }

    #[test]
    fn replica_count_key_depends_on_the_topology() {
        let set = |id, topology| translate(id, topology, &Step::replicas(3));
        assert_eq!(set("bitnami-redis", Sentinel), Some(json!({"db.replica.replicaCount": 3})));
        assert_eq!(set("bitnami-redis-cluster", Cluster), Some(json!({"db.cluster.nodes": 3})));
        assert_eq!(set("bitnami-redis", Standalone), None);
    }

    #[test]
    fn a_global_key_has_no_prefix() {
        let step = Step::Exporter { is_image_gone: true, has_monitors: false, fields: Value::Null };
        let set = |id| translate(id, Standalone, &step);
        assert_eq!(set("bitnami-redis").unwrap()["global.security.allowInsecureImages"], true);
        assert_eq!(set("cloudpirates-redis"), Some(json!({"db.metrics.enabled": true})));
    }

    #[test]
    fn an_exporter_gets_the_fields_that_its_chart_leaves_empty() {
        let fields = json!({"resources": {"limits": {"cpu": "100m"}}, "securityContext": {"runAsNonRoot": true}});
        let step = Step::Exporter { is_image_gone: false, has_monitors: false, fields: fields.clone() };
        let values = translate("valkey-helm", Standalone, &step).unwrap();
        assert_eq!(values["db.metrics.exporter.securityContext"], fields["securityContext"]);
        let expected = json!({"db.exporter.enabled": true, "db.exporter.resources": fields["resources"]});
        assert_eq!(translate("redis-ha", Sentinel, &step), Some(expected));
    }

    #[test]
    fn a_password_needs_a_secret_that_all_containers_get() {
        let step = Step::Password(Some("a\"b".to_owned()));
        let expected = json!({"db.auth": true, "db.existingSecret": "a\"b", "db.authKey": "password"});
        assert_eq!(translate("redis-ha", Sentinel, &step), Some(expected));
        let by_variable = translate("groundhog2k-redis", Standalone, &step).unwrap();
        assert_eq!(by_variable["db.env"][0]["valueFrom"]["secretKeyRef"]["name"], "a\"b");
        assert_eq!(translate("groundhog2k-redis", Sentinel, &step), None);
        assert_eq!(translate("harbor", Standalone, &step), None);
        assert_eq!(translate("redis-ha", Sentinel, &Step::Password(None)), None);
    }

    #[test]
    fn sets_a_minimum_claim_size_and_the_pod_affinity() {
        let expected = json!({"db.persistentVolume.enabled": true, "db.persistentVolume.size": "2Gi or more"});
        assert_eq!(translate("redis-ha", Sentinel, &Step::Claim("2Gi".to_owned())), Some(expected));
        let spread = Step::Spread { at: Pointer::root(), selector: json!({}) };
        assert!(translate("redis-ha", Sentinel, &spread).unwrap()["db.affinity"].is_object());
        assert!(translate("bitnami-redis", Sentinel, &spread).unwrap()["db.replica.affinity"].is_object());
    }
}
