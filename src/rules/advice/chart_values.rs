//! Translates a step of a fix into edits of a known Helm chart's values. Findings and the commands `fix`, `size` and
//! `generate values` all use this translation.

use serde_json::{Value, json};

use crate::kubernetes::Pointer;
use crate::purpose::PURPOSE;
use crate::rules::advice::lines::{PASSWORD_KEY, build_password_secret_key_ref};
use crate::rules::advice::step::{AdviceStep, preferred_anti_affinity_term};
use crate::rules::advice::step_edits::READINESS_TIMEOUT_SECONDS;
use crate::workload::{
    ChartRelease, ChartSection, Container, HelmValueEdit, KnownChart, RequiredHelmValue, Role, Topology, Workload,
};

/// The keys in a Helm chart's values that configure one container of a release.
pub(crate) struct ChartKeys<'a> {
    pub(crate) chart: &'static KnownChart,
    pub(crate) section: &'static ChartSection,
    pub(crate) topology: Topology,
    /// The JSON pointer to the container in its workload.
    pub(crate) container: &'a Pointer,
    /// The prefix of a subchart's keys in the parent chart's values, such as `redis.`.
    pub(crate) prefix: &'a str,
}

impl<'a> ChartKeys<'a> {
    /// Returns `None` if the chart has no keys for this container.
    pub(crate) fn for_container(
        release: ChartRelease,
        workload: &Workload,
        container: &'a Container,
        subchart_prefix: &'a str,
    ) -> Option<Self> {
        let section = release.values_section_of_server_or_sentinel(container.role == Role::Sentinel)?;
        Some(Self {
            chart: release.chart,
            section,
            topology: workload.topology,
            container: &container.at,
            prefix: subchart_prefix,
        })
    }

    /// Returns the edits of Helm values that carry out a step of a fix; `None` if the chart has no value for the step.
    pub(crate) fn translate_step_to_value_edits(&self, step: &AdviceStep) -> Option<Vec<HelmValueEdit>> {
        let Self { chart, section, .. } = *self;
        let resource =
            |field: &str, amount: Value| self.build_set_value_edit(&format!("{}.{field}", section.resources), amount);
        let probe =
            |field: &str, value: Value| Some(self.build_set_value_edit(&format!("{}{field}", section.probes?), value));
        Some(match step {
            AdviceStep::Directive { name, value } => vec![self.build_edit_for_directive(name, value)?],
            AdviceStep::RaiseLimit(amount) | AdviceStep::Memory(amount) => {
                vec![resource("requests.memory", json!(amount)), resource("limits.memory", json!(amount))]
            }
            AdviceStep::CpuRequest(amount) => vec![resource("requests.cpu", json!(amount))],
            AdviceStep::CpuLimit(cores) => vec![resource("limits.cpu", json!(cores))],
            AdviceStep::Field { object: None, at, value } => {
                vec![self.build_set_value_edit(&self.find_helm_key_for_field(at)?, value.clone())]
            }
            AdviceStep::Quorum { new, .. } => vec![self.build_set_value_edit(chart.quorum?, *new)],
            AdviceStep::Purpose(purpose) => {
                vec![self.build_set_value_edit(&section.pod_annotations_key(), json!({PURPOSE: purpose.name()}))]
            }
            AdviceStep::Claim(size) => {
                let switches =
                    section.persistence.unwrap_or_default().iter().map(|key| self.build_set_value_edit(key, true));
                switches.chain([self.build_claim_size_edit(size)?]).collect()
            }
            AdviceStep::ClaimSize { size, .. } => vec![self.build_claim_size_edit(size)?],
            AdviceStep::Recreate => vec![self.build_set_value_edit(section.strategy?, "Recreate")],
            AdviceStep::DisruptionBudget => self.build_edits_for_settings(section.disruption_budget?, &Value::Null)?,
            // The Helm value is the timeout of the probe's command; the chart sets `timeoutSeconds` one second higher.
            AdviceStep::ProbeTiming { at, seconds, command } => {
                vec![probe(&self.dotted_path_in_container(at)?, json!(seconds - i64::from(command.is_some())))?]
            }
            AdviceStep::ReadinessProbe { .. } => vec![
                probe("readinessProbe.enabled", json!(true))?,
                probe("readinessProbe.timeoutSeconds", json!(READINESS_TIMEOUT_SECONDS))?,
            ],
            // A chart's startupProbe may pass while the server still loads data, so delay the livenessProbe instead.
            AdviceStep::StartupProbe { seconds, .. } => {
                vec![probe("livenessProbe.initialDelaySeconds", json!(seconds))?]
            }
            AdviceStep::Spread { selector, .. } => {
                let preferred = json!({"preferredDuringSchedulingIgnoredDuringExecution": [preferred_anti_affinity_term(selector)]});
                vec![self.build_set_value_edit(&section.affinity_key(), json!({"podAntiAffinity": preferred}))]
            }
            AdviceStep::Exporter { is_image_gone, has_monitors, fields } => {
                self.build_edits_enabling_exporter(*is_image_gone, *has_monitors, fields)?
            }
            AdviceStep::Password(secret) => self.build_edits_enabling_password(secret.as_ref()?)?,
            AdviceStep::ExporterPassword(source) => {
                let mut settings = chart
                    .password_keys
                    .extras
                    .iter()
                    .filter_map(|setting| setting.to_key_and_json_unless_user_supplied(source));
                let (key, value) = settings.find(|(key, _)| key.starts_with("metrics."))?;
                vec![self.build_set_value_edit(key, value)]
            }
            _ => return None,
        })
    }

    fn build_edit_for_directive(&self, name: &str, value: &str) -> Option<HelmValueEdit> {
        let keys =
            self.section.find_helm_keys_unless_chart_fixes_directive(name)?.prefer_config_lines_key_to_maxmemory_key();
        let default_lines =
            self.section.list_default_config_lines_lost_by_setting_key(&keys.values_key_for_directive(name));
        Some(HelmValueEdit::Directive(keys.build_directive_edit(self.prefix, name, value, default_lines)))
    }

    /// Returns the Helm key from which the chart renders the workload's field at this JSON pointer.
    pub(in crate::rules) fn find_helm_key_for_field(&self, field_pointer: &Pointer) -> Option<String> {
        let key = match field_pointer.as_str() {
            "/spec/replicas" if self.topology == Topology::Sentinel => self.chart.sentinel_pods,
            "/spec/replicas" => self.chart.cluster_pods,
            "/spec/podManagementPolicy" => self.section.pod_management,
            "/spec/template/spec/terminationGracePeriodSeconds" => self.section.grace_period,
            _ => {
                return Some(
                    [self.section.resources, self.dotted_path_in_container(field_pointer)?.strip_prefix("resources")?]
                        .concat(),
                );
            }
        };
        key.map(str::to_owned)
    }

    /// Converts a JSON pointer to a dotted path relative to the container; `None` if it points outside the container.
    fn dotted_path_in_container(&self, field_pointer: &Pointer) -> Option<String> {
        Some(field_pointer.as_str().strip_prefix(self.container.as_str())?.strip_prefix('/')?.replace('/', "."))
    }

    /// Returns a key with the subchart's prefix. Keys below `global` get no prefix: Helm shares them with the parent.
    pub(in crate::rules) fn with_subchart_prefix(&self, key: &str) -> String {
        if key.starts_with("global.") { key.to_owned() } else { format!("{}{key}", self.prefix) }
    }

    pub(in crate::rules) fn build_set_value_edit(&self, key: &str, value: impl Into<Value>) -> HelmValueEdit {
        HelmValueEdit::Set { key: self.with_subchart_prefix(key), value: value.into() }
    }

    /// Returns one edit for each setting; `None` if the user has to supply one of the values.
    fn build_edits_for_settings(
        &self,
        settings: &[RequiredHelmValue],
        password_source: &Value,
    ) -> Option<Vec<HelmValueEdit>> {
        settings
            .iter()
            .map(|setting| {
                setting
                    .to_key_and_json_unless_user_supplied(password_source)
                    .map(|(key, value)| self.build_set_value_edit(key, value))
            })
            .collect()
    }

    fn build_claim_size_edit(&self, size: &str) -> Option<HelmValueEdit> {
        Some(HelmValueEdit::AtLeast { key: self.with_subchart_prefix(self.section.claim_size?), size: size.to_owned() })
    }

    fn build_edits_enabling_exporter(
        &self,
        is_image_gone: bool,
        has_service_monitors: bool,
        container_fields: &Value,
    ) -> Option<Vec<HelmValueEdit>> {
        let mut edits = vec![self.build_set_value_edit(self.chart.exporter?, true)];
        if !has_service_monitors && let Some(key) = self.chart.service_monitor {
            edits.push(self.build_set_value_edit(key, false));
        }
        for (field, key) in self.chart.exporter_fields {
            edits.extend(container_fields.get(field).map(|value| self.build_set_value_edit(key, value.clone())));
        }
        if is_image_gone && !self.chart.images.is_empty() {
            edits.push(self.build_set_value_edit("metrics.image.repository", "bitnamilegacy/redis-exporter"));
            edits.push(self.build_set_value_edit("global.security.allowInsecureImages", true));
        }
        Some(edits)
    }

    fn build_edits_enabling_password(&self, secret: &str) -> Option<Vec<HelmValueEdit>> {
        let keys = &self.chart.password_keys;
        let secret_name = keys.secret?;
        let mut edits = Vec::from_iter(keys.switch.map(|switch| self.build_set_value_edit(switch, true)));
        match keys.secret_key {
            Some(secret_key) => edits.extend([
                self.build_set_value_edit(secret_name, secret),
                self.build_set_value_edit(secret_key, PASSWORD_KEY),
            ]),
            // An environment variable reaches only the server. Sentinels need the password in a Secret of another form.
            None if self.topology == Topology::Sentinel => return None,
            None => {}
        }
        edits.extend(self.build_edits_for_settings(keys.extras, &build_password_secret_key_ref(secret))?);
        Some(edits)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::ChartKeys;
    use crate::kubernetes::Pointer;
    use crate::rules::AdviceStep;
    use crate::workload::Topology::{self, Cluster, Sentinel, Standalone};
    use crate::workload::{HelmValueEdit, KnownChart};

    /// Translates a step for the first server of a subchart `db`, into a map from its keys to their values.
    #[expect(clippy::unwrap_in_result, reason = "a missing chart must fail the test")]
    fn translate(id: &str, topology: Topology, step: &AdviceStep) -> Option<Value> {
        let chart = KnownChart::list_newest_version_of_each_chart().into_iter().find(|chart| chart.id == id).unwrap();
        let section = chart.list_server_sections_for_topology(topology).next().unwrap();
        let keys = ChartKeys { chart, section, topology, container: &Pointer::new("/containers/1"), prefix: "db." };
        let pairs = keys.translate_step_to_value_edits(step)?.into_iter().map(|edit| match edit {
            HelmValueEdit::Set { key, value } => (key, value),
            HelmValueEdit::AtLeast { key, size } => (key, json!(format!("{size} or more"))),
            HelmValueEdit::Directive(edit) => (edit.key, json!(format!("{} {}", edit.name, edit.value))),
        });
        Some(pairs.collect())
    }

    #[test]
    fn sets_a_directive_in_an_effective_key_without_side_effects() {
        let set = |id, name| translate(id, Standalone, &AdviceStep::set_directive(name, "1"));
        assert_eq!(set("bitnami-redis", "maxmemory"), Some(json!({"db.master.configuration": "maxmemory 1"})));
        assert_eq!(set("cloudpirates-valkey", "maxmemory"), Some(json!({"db.config.extraConfig": "maxmemory 1"})));
        assert_eq!(set("argo-cd", "save"), None);
        assert_eq!(set("harbor", "maxmemory"), None);
    }

    #[test]
    fn sets_the_timeout_of_the_probe_command() {
        let at = Pointer::new("/containers/1/livenessProbe/timeoutSeconds");
        let set =
            |id, command| translate(id, Standalone, &AdviceStep::from_field_change(at.clone(), &json!(6), command));
        let command = Some((Pointer::new("/containers/1/livenessProbe/exec/command/2"), json!("ping 5")));
        assert_eq!(set("bitnami-redis", command), Some(json!({"db.master.livenessProbe.timeoutSeconds": 5})));
        assert_eq!(set("valkey-helm", None), Some(json!({"db.livenessProbe.timeoutSeconds": 6})));
        assert_eq!(set("pascaliske-redis", None), None);
    }

    #[test]
    fn a_field_of_another_container_has_no_key() {
        let set = |at| translate("redis-ha", Sentinel, &AdviceStep::set_workload_field(Pointer::new(at), "1Gi"));
        assert_eq!(
            set("/containers/1/resources/limits/memory"),
            Some(json!({"db.redis.resources.limits.memory": "1Gi"}))
        );
        assert_eq!(set("/containers/10/resources/limits/memory"), None);
        assert_eq!(set("/containers/1/image"), None);
    }

    #[test]
    fn replica_count_key_depends_on_the_topology() {
        let set = |id, topology| translate(id, topology, &AdviceStep::set_replicas(3));
        assert_eq!(set("bitnami-redis", Sentinel), Some(json!({"db.replica.replicaCount": 3})));
        assert_eq!(set("bitnami-redis-cluster", Cluster), Some(json!({"db.cluster.nodes": 3})));
        assert_eq!(set("bitnami-redis", Standalone), None);
    }

    #[test]
    fn a_global_key_has_no_prefix() {
        let step = AdviceStep::Exporter { is_image_gone: true, has_monitors: false, fields: Value::Null };
        let set = |id| translate(id, Standalone, &step);
        assert_eq!(set("bitnami-redis").unwrap()["global.security.allowInsecureImages"], true);
        assert_eq!(set("cloudpirates-redis"), Some(json!({"db.metrics.enabled": true})));
    }

    #[test]
    fn an_exporter_gets_the_fields_that_its_chart_leaves_empty() {
        let fields = json!({"resources": {"limits": {"cpu": "100m"}}, "securityContext": {"runAsNonRoot": true}});
        let step = AdviceStep::Exporter { is_image_gone: false, has_monitors: false, fields: fields.clone() };
        let values = translate("valkey-helm", Standalone, &step).unwrap();
        assert_eq!(values["db.metrics.exporter.securityContext"], fields["securityContext"]);
        let expected = json!({"db.exporter.enabled": true, "db.exporter.resources": fields["resources"]});
        assert_eq!(translate("redis-ha", Sentinel, &step), Some(expected));
    }

    #[test]
    fn a_password_needs_a_secret_that_all_containers_get() {
        let step = AdviceStep::Password(Some("a\"b".to_owned()));
        let expected = json!({"db.auth": true, "db.existingSecret": "a\"b", "db.authKey": "password"});
        assert_eq!(translate("redis-ha", Sentinel, &step), Some(expected));
        let by_variable = translate("groundhog2k-redis", Standalone, &step).unwrap();
        assert_eq!(by_variable["db.env"][0]["valueFrom"]["secretKeyRef"]["name"], "a\"b");
        assert_eq!(translate("groundhog2k-redis", Sentinel, &step), None);
        assert_eq!(translate("harbor", Standalone, &step), None);
        assert_eq!(translate("redis-ha", Sentinel, &AdviceStep::Password(None)), None);
    }

    #[test]
    fn sets_a_minimum_claim_size_and_the_pod_affinity() {
        let expected = json!({"db.persistentVolume.enabled": true, "db.persistentVolume.size": "2Gi or more"});
        assert_eq!(translate("redis-ha", Sentinel, &AdviceStep::Claim("2Gi".to_owned())), Some(expected));
        let spread = AdviceStep::Spread { at: Pointer::root(), selector: json!({}) };
        assert!(translate("redis-ha", Sentinel, &spread).unwrap()["db.affinity"].is_object());
        assert!(translate("bitnami-redis", Sentinel, &spread).unwrap()["db.replica.affinity"].is_object());
    }
}
