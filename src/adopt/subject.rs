//! A workload that `adopt` considers, with its model, its policy and its annotations.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::Value;

use super::masters::{KnownMasters, enforces_maxmemory_as_replica};
use super::resource::{find_ignore_list, find_lasting_live_field, find_obstacle};
use super::rollout::{MaxmemoryAfterRollout, RolloutPrediction};
use super::server::QueriedServer;
use crate::change::predict_restart;
use crate::engine::{OPT_OUT, advise_images_entry, is_opted_out, takes_adopted_maxmemory};
use crate::kubernetes::Quantity;
use crate::kubernetes::{ObjectRef, string_in_map};
use crate::manifests::ManifestWorkload;
use crate::next::Situation;
use crate::operators::{ResourceField, find_operator_of_resource};
use crate::policy::{Action, MemorySize, Policies, Target};
use crate::purpose::KnownPurpose;
use crate::rules::maxmemory::first_limit::FirstLimit;
use crate::rules::maxmemory::limit::{Need, Sizing};
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::rules::{self, ADOPT, Derivation, MeasuredPeak, Measurement, SetMaxmemory};
use crate::workload::{Container, Workload, depends_on_unknown_image};

/// A workload with Redis servers that `adopt` considers.
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(super) struct AdoptionCandidate {
    pub(super) workload: Workload,
    /// The stored object: the workload itself, or the operator's custom resource that it comes from.
    pub(super) stored: Arc<Value>,
    pub(super) derivation: Derivation,
    /// The reason why an annotation, an exception or the policy excludes the workload from adoption; `None` if it is
    /// not excluded.
    pub(super) exclusion: Option<String>,
    /// The name, for messages, of the operator's custom resource that configures the workload; `None` without an
    /// operator.
    pub(super) resource: Option<String>,
    /// The reason why the user has to configure an operator's servers by hand; `None` if `adopt` can bound them.
    pub(super) obstacle: Option<String>,
    /// The name of a component of the same resource that can't be adopted yet.
    pub(super) blocking_component: Option<String>,
    /// The field of the resource that `--now` writes, because the servers also read it at their start.
    pub(super) lasting_field: Option<ResourceField>,
    /// For an undo, the bytes in that field, if `adopt` wrote them and nobody has taken them over.
    pub(super) written_maxmemory: Option<u64>,
    /// The path of the resource's list that keeps the annotations out of its Pods.
    pub(super) ignore_list: Option<String>,
    /// True for a component in whose namespace a webhook is known to enforce.
    pub(super) is_enforced: bool,
    pub(super) situation: Situation,
    /// Names the settings that make the image known, if the maxmemory depends on that.
    pub(super) image_advice: Option<String>,
    pub(super) is_adopted: bool,
    pub(super) measurement: Option<Measurement>,
    /// True if earlier runs have recorded a peak, and no adoption.
    pub(super) has_only_peak: bool,
    /// The description of the fix for each container's missing maxmemory, by container name.
    pub(super) fixes: BTreeMap<String, String>,
    pub(super) rollout: RolloutPrediction,
    pub(super) masters: KnownMasters,
    /// True if `--allow-eviction` was given, so that this run may activate the workload's eviction policy.
    pub(super) allows_eviction: bool,
    /// The workload's purpose, such as cache or queue; `None` if it is unknown.
    pub(super) purpose: Option<KnownPurpose>,
    pub(super) default_memory: Option<u64>,
    /// The bytes of `--memory`.
    pub(super) given_memory: Option<u64>,
    /// The limit that the next rollout gives each container that has none, in bytes.
    pub(super) first_limits: BTreeMap<String, u64>,
    /// True if a master has replicas that this run did not measure.
    pub(super) has_unseen_replicas: bool,
}

impl AdoptionCandidate {
    /// Creates a candidate from the stored object alone, without the policy's findings or a rollout prediction.
    pub(super) fn new(workload: Workload, stored: Arc<Value>, derivation: Derivation) -> Self {
        let adopt = string_in_map(&stored, "/metadata/annotations", ADOPT);
        let exclusion = if is_opted_out(&stored) {
            Some(format!("it is annotated {OPT_OUT}"))
        } else {
            adopt
                .filter(|value| !["true", ""].contains(value))
                .map(|_| format!("its annotation {ADOPT} is not \"true\""))
        };
        let measurement = Measurement::read_from_annotation(&stored);
        Self {
            exclusion,
            resource: workload.operator.as_ref().map(|kind| format!("its {kind}")),
            obstacle: workload.operator.as_ref().map(|kind| format!("its {kind} decides its settings")),
            blocking_component: None,
            lasting_field: None,
            written_maxmemory: None,
            ignore_list: None,
            is_enforced: false,
            situation: Situation::new(&workload, &stored),
            image_advice: None,
            is_adopted: adopt == Some("true"),
            has_only_peak: measurement.is_none() && MeasuredPeak::read(&stored).is_some(),
            measurement,
            fixes: BTreeMap::new(),
            rollout: RolloutPrediction::default(),
            masters: KnownMasters::default(),
            allows_eviction: false,
            purpose: None,
            default_memory: None,
            given_memory: None,
            first_limits: BTreeMap::new(),
            has_unseen_replicas: false,
            workload,
            stored,
            derivation,
        }
    }

    pub(super) fn from_manifest(policies: &Policies, manifest: &ManifestWorkload, is_enforced: bool) -> Self {
        let policy = policies.of(&Target::workload(&manifest.workload, manifest.object()));
        let mut subject = Self::new(
            manifest.model_for_sizing().into_owned(),
            Arc::clone(manifest.written_object()),
            policy.derivation,
        );
        subject.masters = KnownMasters::from_manifest(manifest, policy.derivation);
        subject.default_memory = policy.default_memory.map(MemorySize::bytes);
        subject.situation = Situation::read(manifest, policies, is_enforced);
        subject.purpose = manifest.find_purpose(policies);
        subject.image_advice = advise_on_unknown_image(policies, manifest);
        subject.read_operator(manifest, is_enforced);
        let Some(rule) = rules::entries().find(|entry| entry.info.adds_directive == Some(MAXMEMORY)) else {
            return subject;
        };
        if policy.action(rule.info.id, rule.info.severity).0 == Action::Off {
            subject.exclusion = Some(format!("its policy switches {} off", rule.info.id));
        }
        for judged in manifest.judge(policies).into_iter().filter(|judged| judged.finding.rule == rule.info.id) {
            if let Some(suppressor) = judged.suppressed_by {
                subject.exclusion = Some(format!("{} is suppressed ({suppressor})", rule.info.id));
            }
            // The subject of a component's finding begins with the component's name.
            let container = judged.finding.subject.rsplit('/').next().unwrap_or_default().to_owned();
            subject.fixes.extend(judged.finding.fix.map(|fix| (container, fix.description)));
        }
        subject
    }

    fn read_operator(&mut self, manifest: &ManifestWorkload, is_enforced: bool) {
        if let Some(component) = manifest.component() {
            self.obstacle = find_obstacle(&self.stored, component);
            self.lasting_field = find_lasting_live_field(&self.stored, component);
            self.ignore_list = find_ignore_list(component);
            self.is_enforced = is_enforced;
            self.resource = Some(manifest.name().to_string());
        } else if self.situation.start_step.is_some() {
            self.obstacle = None;
        }
    }

    /// Predicts what the steps that may be printed do to the servers, whose answers `manifest` should have by now.
    pub(super) fn forecast_steps(&mut self, policies: &Policies, manifest: &ManifestWorkload) {
        self.situation.add_forecasts(|step| predict_restart(manifest, step, policies));
    }

    /// Returns true if the new Pods of an operator get the maxmemory that `--now` sets.
    pub(super) fn keeps_adoption_in_new_pods(&self) -> bool {
        let has_start_value = self.situation.start_step.as_ref().is_some_and(|step| step.late_start.reaches_new_pods);
        self.obstacle.is_none() && (has_start_value || self.lasting_field.is_some())
    }

    pub(super) fn has_maxmemory_in_resource(&self) -> bool {
        self.situation.is_component && self.rollout.outlook == MaxmemoryAfterRollout::AlreadyConfigured
    }

    /// Returns true if a server has less maxmemory than its resource sets, and its operator will not send that.
    pub(super) fn is_behind_resource(&self, server: &QueriedServer) -> bool {
        let is_never_sent = self.situation.start_step.as_ref().is_some_and(|step| !step.late_start.is_sent_later);
        let configured = self.find_server_container(&server.container).and_then(configured_nonzero_maxmemory);
        let highest = server.limit.map_or(u64::MAX, |limit| self.derivation.ratio.of(limit) >> 20 << 20);
        let running = server.info.as_ref().map_or(u64::MAX, |sample| sample.maxmemory);
        is_never_sent && self.obstacle.is_none() && configured.is_some_and(|bytes| running < bytes.min(highest))
    }

    /// Returns the start value of a server's next Pod, if the server still runs with a higher start value.
    pub(super) fn find_lower_start_value(&self, server: &QueriedServer) -> Option<u64> {
        let running = server.info.as_ref().ok()?.maxmemory;
        let container = self.find_server_container(&server.container)?;
        let derivation = self.derivation_of_start_value();
        let derived = server.limit.and_then(|limit| derivation.maxmemory_for(&self.workload, container, limit));
        let next = configured_nonzero_maxmemory(container)?.max(derived.unwrap_or(0));
        (running > next && server.start_maxmemory == Some(running)).then_some(next)
    }

    /// Returns the limit under which a server's next Pod starts with room for its data; `None` if it does already.
    pub(super) fn find_limit_for_start_value(&self, server: &QueriedServer) -> Option<u64> {
        let (sample, container) = (server.info.as_ref().ok()?, self.find_server_container(&server.container)?);
        if sample.used_bytes <= self.find_lower_start_value(server)? {
            return None;
        }
        let sizing = Sizing::for_server(self.derivation_of_start_value(), &self.workload, container);
        let floor = FirstLimit::for_server(container, self.default_memory).bytes();
        Some(sizing.limit(Need::Data(sample.lowest_maxmemory_with_headroom()), floor))
    }

    fn derivation_of_start_value(&self) -> Derivation {
        let operator = find_operator_of_resource(&ObjectRef::of(&self.stored));
        match operator.and_then(|operator| operator.read_maxmemory_percent(&self.stored)) {
            Some(percent) => self.derivation.with_asked_percent(percent),
            None => self.derivation,
        }
    }

    /// Lists the Pods of an operator's workload that would lose their maxmemory at a restart, or keep one that is too high.
    pub(super) fn list_pods_without_start_value(&self, servers: &[QueriedServer]) -> Vec<String> {
        let mut pods = Vec::new();
        for server in servers {
            let has_none = server.start_maxmemory.is_none() && self.find_maxmemory_of_replacement_pod(server).is_none();
            if has_none || self.find_lower_start_value(server).is_some() {
                pods.push(server.pod.clone());
            }
        }
        pods
    }

    pub(super) fn recorded_limit(&self, container_name: &str) -> Option<u64> {
        self.measurement.as_ref()?.limits.get(container_name).copied()
    }

    /// Returns the limit that a server has, or else the one that its next rollout gives it.
    pub(super) fn present_or_first_limit(&self, server: &QueriedServer) -> Option<u64> {
        self.lower_of_running_and_template_memory_limit(server).or(self.first_limits.get(&server.container).copied())
    }

    pub(super) fn workload_ref(&self) -> &ObjectRef {
        &self.workload.object
    }

    /// Returns the number of Pods that the workload should have.
    pub(super) fn expected_pod_count(&self) -> u64 {
        self.workload.count_expected_pods(&self.stored)
    }

    /// Returns true if a server's container has a memory limit, or shares that of its Pod.
    pub(super) fn has_limit_in_pod(&self, server: &QueriedServer) -> bool {
        let container = self.find_server_container(&server.container);
        server.limit.is_some() || container.is_some_and(|container| container.memory.pod_limit.is_some())
    }

    pub(super) fn find_server_container(&self, name: &str) -> Option<&Container> {
        self.workload.servers().find(|container| container.name == name)
    }

    /// Returns the lower of two memory limits: that of the running container, and that in the Pod template.
    pub(super) fn lower_of_running_and_template_memory_limit(&self, server: &QueriedServer) -> Option<u64> {
        let declared =
            self.find_server_container(&server.container).and_then(|container| container.memory.limit_bytes());
        [server.limit, declared].into_iter().flatten().filter(|limit| *limit > 0).min()
    }

    /// Names both limits of a server whose Pod has another one than its template, and who changed it.
    pub(super) fn describe_differing_limits(&self, server: &QueriedServer) -> Option<String> {
        let template = self.find_server_container(&server.container)?.memory.limit_bytes()?;
        let running = server.limit.map_or("no limit".to_owned(), |bytes| Quantity::of_bytes(bytes).to_string());
        let cause = server.resizer.map(|resizer| format!(" from {resizer}")).unwrap_or_default();
        (server.limit != Some(template)).then(|| {
            format!("{} has {running}{cause}, and its template has {}", server.pod, Quantity::of_bytes(template))
        })
    }

    /// Returns the maxmemory in bytes to give a container's servers; `None` if they have no memory limit, or if it is
    /// too small to derive a maxmemory from.
    pub(super) fn derive_target_maxmemory(&self, container_name: &str, servers: &[QueriedServer]) -> Option<u64> {
        let model = self.find_server_container(container_name)?;
        let container_servers = servers.iter().filter(|server| server.container == container_name);
        let limit = container_servers
            .map(|server| self.present_or_first_limit(server))
            .min()
            .unwrap_or(model.memory.limit_bytes())?;
        let derived = self.derivation.maxmemory_for(&self.workload, model, limit)?;
        let next_limit = model.memory.limit_bytes().or(self.first_limits.get(container_name).copied());
        Some(match self.rollout.maxmemory.get(container_name) {
            // The operator would replace any other value by the resource's.
            Some(next) if self.situation.is_component && configured_nonzero_maxmemory(model).is_some() => {
                (*next).min(self.derivation.ratio.of(limit) >> 20 << 20)
            }
            // The next rollout's value may not fit the running Pod: a user's maxmemory may exceed the limit, and a Pod
            // may have been resized.
            Some(next) if configured_nonzero_maxmemory(model).is_some() || next_limit != Some(limit) => {
                derived.min(*next)
            }
            Some(next) => *next,
            None => derived,
        })
    }

    /// Finds the annotation's record that `adopt` set the server's current maxmemory; `None` if there is no such
    /// record. The record also matches after a restart, if a rewritten configuration file may have restored the value.
    pub(super) fn find_record_that_adopt_set_current_maxmemory(&self, server: &QueriedServer) -> Option<&SetMaxmemory> {
        let sample = server.info.as_ref().ok()?;
        let may_be_from_file = sample.has_config_file && self.takes_adopted_maxmemory(server);
        self.list_records_of_maxmemory_set_by_adopt(server)
            .find(|set| set.bytes == sample.maxmemory && (set.run == sample.run_id || may_be_from_file))
    }

    /// Returns a record of the adopted maxmemory if a server has it from the webhook, as a replacement Pod does. A server
    /// that did not answer may have it.
    pub(super) fn find_maxmemory_of_replacement_pod(&self, server: &QueriedServer) -> Option<SetMaxmemory> {
        let measurement = self.measurement.as_ref().filter(|_| self.takes_adopted_maxmemory(server))?;
        let (pod, container) = (server.pod.clone(), server.container.clone());
        let given = measurement.maxmemory_for_next_pod(&container, server.limit, self.derivation.ratio);
        let bytes = server.start_maxmemory.or(given).or(measurement.highest_maxmemory_set(&container))?;
        let Ok(sample) = &server.info else {
            return Some(SetMaxmemory { pod, container, run: String::new(), bytes, pending: false, rewrites: None });
        };
        let is_adopted_value =
            sample.maxmemory == bytes || measurement.earlier.get(&container) == Some(&sample.maxmemory);
        let was_set_while_running = measurement.set.iter().any(|set| set.run == sample.run_id);
        (is_adopted_value && !was_set_while_running).then(|| SetMaxmemory {
            pod,
            container,
            run: sample.run_id.clone(),
            bytes: sample.maxmemory,
            pending: false,
            rewrites: None,
        })
    }

    fn takes_adopted_maxmemory(&self, server: &QueriedServer) -> bool {
        let container = self.find_server_container(&server.container);
        container.is_some_and(|container| takes_adopted_maxmemory(container, &self.stored))
    }

    /// Returns true if a server runs with a maxmemory that `adopt` chose.
    pub(super) fn has_adopted_maxmemory(&self, server: &QueriedServer) -> bool {
        self.find_record_that_adopt_set_current_maxmemory(server).is_some()
            || (server.info.is_ok() && self.find_maxmemory_of_replacement_pod(server).is_some())
    }

    /// Lists the recorded maxmemory values that `adopt` set in this server's container, also before its last restart.
    pub(super) fn list_records_of_maxmemory_set_by_adopt<'a>(
        &'a self,
        server: &QueriedServer,
    ) -> impl Iterator<Item = &'a SetMaxmemory> {
        let records = self.measurement.iter().flat_map(|measurement| &measurement.set);
        records.filter(|set| set.pod == server.pod && set.container == server.container)
    }

    /// Returns true if `adopt` may change a server's maxmemory.
    pub(super) fn may_set_maxmemory(&self, server: &QueriedServer) -> bool {
        self.is_maxmemory_unset_or_set_by_adopt(server) || self.is_behind_resource(server)
    }

    /// Returns true if a server runs without a maxmemory, or with a maxmemory that `adopt` has set.
    pub(super) fn is_maxmemory_unset_or_set_by_adopt(&self, server: &QueriedServer) -> bool {
        server.info.as_ref().is_ok_and(|sample| sample.maxmemory == 0) || self.has_adopted_maxmemory(server)
    }

    /// Returns the maxmemory in bytes that `adopt` had set for a server that now runs without any, such as after a
    /// restart; `None` for any other server.
    pub(super) fn find_maxmemory_lost_in_restart(&self, server: &QueriedServer) -> Option<u64> {
        if !self.is_adopted || server.info.as_ref().ok()?.maxmemory > 0 {
            return None;
        }
        self.measurement.as_ref()?.highest_maxmemory_set(&server.container)
    }

    /// Returns true if the server is a replica that takes all of its master's data, regardless of its own maxmemory.
    pub(super) fn is_replica_ignoring_maxmemory(&self, server: &QueriedServer) -> bool {
        server.info.as_ref().is_ok_and(|sample| sample.is_replica)
            && !self.find_server_container(&server.container).is_some_and(enforces_maxmemory_as_replica)
    }

    /// Returns an instruction for setting a container's maxmemory in its manifest, Helm values or custom resource.
    pub(super) fn describe_how_to_set_maxmemory(&self, container_name: &str, maxmemory: u64) -> String {
        let value = size::format_redis_size(maxmemory);
        match self.fixes.get(container_name).filter(|fix| fix.contains(&format!(" {value}"))) {
            Some(fix) => fix.clone(),
            None => format!("set `maxmemory {value}` in the configuration of container {container_name}"),
        }
    }
}

fn advise_on_unknown_image(policies: &Policies, manifest: &ManifestWorkload) -> Option<String> {
    let (workload, object) = (&*manifest.workload, manifest.object());
    let mut containers = workload.containers.iter();
    let server = containers.find(|one| depends_on_unknown_image(workload, one, object, policies.image_aliases()))?;
    Some(format!(
        "the image of container {} is unknown; {}, and as `[[image]]` to plimsoll.toml",
        server.name,
        advise_images_entry(server, object)
    ))
}

/// Returns the maxmemory in a container's configuration; `None` if it is unset, 0 or unknown.
pub(super) fn configured_nonzero_maxmemory(container: &Container) -> Option<u64> {
    Some(container.config.as_ref()?.maxmemory.value()?.value).filter(|bytes| *bytes > 0)
}
