//! Chooses the recovery step for a server that can't start, and relates the crash to the workload's previous revision.

use serde_json::{Value, json};

use super::cure::{ContainerCli, RecoveryCommand, RecoveryStep, ServerEndpoint};
use super::shape::{persists_data_on_claim, persists_data_on_ephemeral_volume};
use crate::command::Command;
use crate::kubernetes::{Inventory, ObjectRef, Quantity, array_at, quote_for_shell, scalar_to_string, text_at};
use crate::redis::parse_image_version_if_publisher_is_known;
use crate::rules::maxmemory::size;
use crate::rules::{OutageCause, new_release_refuses_old_rdb_format};
use crate::workload::{Container, Persistence, VolumeSource, Workload};

/// The least time that the advised probe settings give a server to load its data.
const LOADING_SECONDS: i64 = 30 * 60;
/// The container fields that can cause a server to reject its configuration at startup.
const START_FIELDS: [&str; 4] = ["image", "command", "args", "env"];

/// A crashing container in one Pod, with the context that is needed to choose a recovery step.
pub(crate) struct CrashingContainer<'a> {
    pub(crate) workload: &'a Workload,
    /// The Kubernetes object, as JSON, that the crashing container's workload was read from.
    pub(crate) object: &'a Value,
    /// The object that the user edits: the workload itself, or its operator's custom resource.
    pub(crate) resource: &'a ObjectRef,
    pub(crate) container: &'a Container,
    pub(crate) pod: &'a ObjectRef,
    pub(crate) previous: Option<PreviousRevision>,
    pub(crate) inventory: &'a dyn Inventory,
    /// The address of the server in another Pod of the workload; `None` unless all other Pods are ready.
    pub(crate) peer: Option<ServerEndpoint>,
    /// True if the server may start as a master, whose replicas would then replace their data with its data.
    pub(crate) may_start_as_master: bool,
}

/// The workload's revision before the current rollout.
pub(crate) struct PreviousRevision {
    pub(crate) number: u64,
    pub(crate) template: Value,
    /// True if the Pod began to fail at about the time when this revision was replaced.
    pub(crate) ended_at_failure: bool,
}

impl CrashingContainer<'_> {
    /// Returns an explanation if the current image can't read the RDB data that the previous revision's image left on
    /// the volume; otherwise `None`.
    pub(crate) fn explain_if_image_cannot_read_old_data(&self) -> Option<String> {
        let (old, new) = (
            parse_image_version_if_publisher_is_known(self.image_in_previous_revision()?)?,
            parse_image_version_if_publisher_is_known(self.container.image.split('@').next()?)?,
        );
        if !new_release_refuses_old_rdb_format(old, new) || !persists_data_on_claim(self.container) {
            return None;
        }
        let [old, new] = [old, new].map(|(product, version)| format!("{} {version}", product.display_name()));
        Some(format!("{new} can't read the data that the previous revision's {old} wrote"))
    }

    fn container_in_previous_revision(&self) -> Option<&Value> {
        array_at(&self.previous.as_ref()?.template, "/spec/containers")
            .iter()
            .find(|container| text_at(container, "/name") == self.container.name)
    }

    fn image_in_previous_revision(&self) -> Option<&str> {
        text_at(self.container_in_previous_revision()?, "/image").split('@').next()
    }

    pub(crate) fn has_fs_group(&self) -> bool {
        self.workload
            .template
            .find(self.object)
            .is_some_and(|template| template.pointer("/spec/securityContext/fsGroup").is_some())
    }

    /// Returns the first recovery step for the cause of a crash; `None` if there is no safe step, so that the user has
    /// to decide.
    pub(crate) fn choose_first_recovery_step(&self, fault: OutageCause) -> Option<RecoveryStep> {
        let follows_change = self.previous.as_ref().is_some_and(|previous| previous.ended_at_failure);
        let has_other_image =
            follows_change && self.image_in_previous_revision() != self.container.image.split('@').next();
        match fault {
            OutageCause::VolumeFull => self.plan_doubling_of_volume_claim(),
            OutageCause::Loading => self.plan_longer_probe_delays(),
            OutageCause::NodesFileDamaged => self.plan_nodes_conf_rebuild_from_peer(),
            OutageCause::NewerFormat if self.explain_if_image_cannot_read_old_data().is_some() => self.plan_rollback(),
            // A server reports the intact files of another product as damaged, so after an image change a rollback
            // comes first.
            OutageCause::NewerFormat | OutageCause::AofIncomplete | OutageCause::SnapshotDamaged if has_other_image => {
                self.plan_rollback()
            }
            OutageCause::AofDamaged | OutageCause::SnapshotDamaged if self.may_start_as_master => {
                Some(RecoveryStep::without_command(
                    "if it starts as a master with a repaired file, its replicas drop their data too; back them up or promote one, and then audit with --live",
                ))
            }
            OutageCause::AofDamaged => self.plan_aof_repair(),
            OutageCause::SnapshotDamaged => self.plan_moving_damaged_rdb_aside(),
            OutageCause::AofUnknownCommand
            | OutageCause::TooFewDatabases
            | OutageCause::ConfigRefused
            | OutageCause::ModuleFailed
            | OutageCause::TlsFiles
            | OutageCause::AclRefused
            | OutageCause::PortTaken
                if follows_change =>
            {
                self.plan_configuration_revert()
            }
            OutageCause::ConfigMissing | OutageCause::SentinelFileUnwritable | OutageCause::NotWritable
                if follows_change && self.differs_from_previous_template_at("/spec") =>
            {
                self.plan_rollback()
            }
            _ => None,
        }
    }

    /// Returns true if the value at this JSON pointer differs between the current and the previous Pod template.
    fn differs_from_previous_template_at(&self, pointer: &str) -> bool {
        let old = self.previous.as_ref().and_then(|previous| previous.template.pointer(pointer));
        old != self.workload.template.find(self.object).and_then(|template| template.pointer(pointer))
    }

    /// Returns the step that reverts a configuration change; `None` if no change is found. `kubectl rollout undo`
    /// restores no ConfigMap or Secret, so it is advised only if the Pod template alone has changed.
    fn plan_configuration_revert(&self) -> Option<RecoveryStep> {
        let (old, new) = (self.container_in_previous_revision()?, self.container.at.find(self.object)?);
        let has_start_changed = START_FIELDS.iter().any(|field| old.get(field) != new.get(field));
        let volumes = array_at(&self.previous.as_ref()?.template, "/spec/volumes");
        let mounts = |file: &ObjectRef| {
            volumes.iter().any(|volume| {
                [text_at(volume, "/configMap/name"), text_at(volume, "/secret/secretName")]
                    .contains(&file.name.as_str())
            })
        };
        let files = self.container.config.iter().flat_map(|config| &config.files);
        let shared = files.map(|file| &file.object).rfind(|file| mounts(file));
        match shared {
            // Helm charts change a checksum annotation together with the file, so changed annotations suggest a changed
            // file.
            Some(file) if !has_start_changed || self.differs_from_previous_template_at("/metadata/annotations") => {
                let advice = format!(
                    "correct {} {}, or use `helm rollback`; undoing the rollout does not restore it",
                    file.kind, file.name
                );
                let actions = vec![
                    RecoveryCommand::kubectl_command("edit", file, &[]),
                    RecoveryCommand::kubectl_command("delete", self.pod, &[]),
                ];
                Some(RecoveryStep::new(advice, actions))
            }
            _ if has_start_changed || self.differs_from_previous_template_at("/spec/volumes") => self.plan_rollback(),
            _ => None,
        }
    }

    fn plan_longer_probe_delays(&self) -> Option<RecoveryStep> {
        let (object, probes) = (&self.workload.object, &self.container.probes);
        // The patch contains only the probes' timing fields, because a probe's command may contain a password.
        let mut container = json!({"name": self.container.name});
        if let Some(probe) = &probes.liveness {
            let delay = LOADING_SECONDS.max(probe.initial_delay_seconds.saturating_mul(2));
            container["livenessProbe"] = json!({"initialDelaySeconds": delay});
        }
        if let Some(probe) = &probes.startup {
            let tries = (LOADING_SECONDS / probe.period_seconds.max(1)).max(probe.failure_threshold.saturating_mul(2));
            container["startupProbe"] = json!({"failureThreshold": tries});
        }
        probes.liveness.as_ref().or(probes.startup.as_ref())?;
        let advice = "give it at least 30 minutes to load before a probe may kill it";
        if self.resource != object
            || object.api_version != "apps/v1"
            || persists_data_on_ephemeral_volume(self.container)
        {
            return Some(RecoveryStep::without_command(format!(
                "{advice}; its new Pod keeps only the data on a claim"
            )));
        }
        let patch = json!({"spec": {"template": {"spec": {"containers": [container]}}}}).to_string();
        let delete = RecoveryCommand::kubectl_command("delete", self.pod, &["--ignore-not-found"]);
        let actions = vec![RecoveryCommand::kubectl_command("patch", object, &["-p", &patch]), delete];
        Some(RecoveryStep::new(format!("{advice}, which restarts its Pods"), actions))
    }

    fn plan_rollback(&self) -> Option<RecoveryStep> {
        let (object, number) = (&self.workload.object, self.previous.as_ref()?.number);
        if self.resource != object || object.api_version != "apps/v1" {
            let advice = format!("undo the last change, and delete Pod {}", self.pod.name);
            return Some(RecoveryStep::new(advice, vec![RecoveryCommand::kubectl_command("edit", self.resource, &[])]));
        }
        let mut actions = vec![RecoveryCommand::Run(Command::RollBack(object.clone(), number))];
        // A StatefulSet does not replace a Pod that is not ready, so the Pod has to be deleted.
        if object.kind == "StatefulSet" {
            actions.push(RecoveryCommand::kubectl_command("delete", self.pod, &["--ignore-not-found"]));
        }
        Some(RecoveryStep::new("go back to the previous revision", actions))
    }

    fn plan_doubling_of_volume_claim(&self) -> Option<RecoveryStep> {
        let (volume, claim) = self.container.storage.as_ref()?.claimed()?;
        let name = match &volume.source {
            VolumeSource::ClaimTemplate(_) => format!("{}-{}", volume.name, self.pod.name),
            VolumeSource::Claim(name, _) => name.clone(),
            _ => return None,
        };
        let object = ObjectRef::new("v1", "PersistentVolumeClaim", &self.pod.namespace, &name);
        // The model has the size of the workload's smallest claim, but this Pod's claim may have been enlarged.
        let mut bytes = claim.storage.as_ref()?.bytes;
        for pointer in ["/spec/resources/requests/storage", "/status/capacity/storage"] {
            let stored_size = self.inventory.object(&object).found().and_then(|stored| stored.pointer(pointer));
            bytes = bytes
                .max(stored_size.and_then(|size| Quantity::parse(&scalar_to_string(size)).ok()?.bytes()).unwrap_or(0));
        }
        let doubled = size::format_mi_rounded_up(bytes.saturating_mul(2));
        let patch = json!({"spec": {"resources": {"requests": {"storage": doubled}}}}).to_string();
        let follow_up = match volume.source {
            VolumeSource::ClaimTemplate(_) => "leave the claim template, which can't change",
            _ => "a claim never shrinks, so make the same change in Git",
        };
        let advice = format!("enlarge its claim to {doubled}, if its StorageClass allows that; {follow_up}");
        Some(RecoveryStep::new(advice, vec![RecoveryCommand::kubectl_command("patch", &object, &["-p", &patch])]))
    }

    fn plan_aof_repair(&self) -> Option<RecoveryStep> {
        let loss = "all writes after the damage are dropped";
        if self.container.image.contains("opstree") {
            let advice = "its image has no tool for a repair; restore a backup, or copy the file and cut it with that of the official image";
            return Some(RecoveryStep::without_command(advice).with_data_loss_warning(loss));
        }
        let check = ContainerCli::tool_binary_name(&self.container.image, "check-aof");
        // Given the AOF manifest, `valkey-check-aof` 9 rejects its own base file. So the script passes the last
        // incremental file, which is the only file that can be truncated anyway.
        let last = r#"case $f in *.manifest) f=${f%/*}/$(grep ' type i' "$f" | tail -n 1 | cut -d ' ' -f 2);; esac"#;
        let repair =
            format!(r#"{last}; cp -r "${{f%/*}}" "$(mktemp -d damaged.XXXXXX)" && echo y | {check} --fix "$f""#);
        let script = format!(r#"for f in */*.manifest *.aof; do if [ -f "$f" ]; then {repair}; fi; done"#);
        let advice = "keep a copy of the file on the volume, and cut it at the damage";
        Some(
            RecoveryStep::new(advice, self.build_commands_to_run_script_in_data_dir(script, None)?)
                .with_data_loss_warning(loss),
        )
    }

    /// Returns the step that rebuilds a damaged nodes.conf from a peer's `CLUSTER NODES`. That output has the format of
    /// nodes.conf, so the node gets its ID, role and slots back.
    fn plan_nodes_conf_rebuild_from_peer(&self) -> Option<RecoveryStep> {
        if *self.resource != self.workload.object {
            return None;
        }
        let peer = self.peer.clone()?;
        let configured = self.container.config.as_ref()?.directive("cluster-config-file");
        let file = configured.value().map_or("nodes.conf", |setting| setting.value.as_str());
        if file.starts_with('/') && !file.starts_with(self.container.storage.as_ref()?.directory.value()?.as_str()) {
            return None;
        }
        let file = quote_for_shell(file);
        let script = format!(
            r#"[ "$(echo "$1" | grep -c ,fail)" = 1 ] && cp {file} "$(mktemp -d damaged.XXXXXX)" && echo "$1" | sed -E 's/myself,//; s/ ([a-z]+),fail[^ ]* / myself,\1 /' > {file} || echo 'nothing was changed'"#
        );
        let advice = "keep a copy of nodes.conf on the volume, and write it anew from the table of another node; that must mark exactly one node as failed";
        Some(RecoveryStep::new(advice, self.build_commands_to_run_script_in_data_dir(script, Some(peer))?))
    }

    fn plan_moving_damaged_rdb_aside(&self) -> Option<RecoveryStep> {
        // With AOF enabled, the damaged snapshot is the AOF's base file, so this step applies only without AOF.
        self.container
            .config
            .as_ref()?
            .persistence
            .value()
            .filter(|persistence| matches!(persistence, Persistence::Rdb | Persistence::None))?;
        let actions = self
            .build_commands_to_run_script_in_data_dir(r#"mv ./*.rdb "$(mktemp -d damaged.XXXXXX)""#.to_owned(), None)?;
        let cure = RecoveryStep::new("restore a backup if you have one; otherwise move the file aside", actions);
        Some(cure.with_data_loss_warning("the server starts without any of its keys"))
    }

    /// Returns the commands that run a script in the server's data directory, as the server's user, in an ephemeral
    /// container; `None` if the data volume is unknown or mounted with a subpath. The script's argument is the `CLUSTER
    /// NODES` output of `cluster_nodes_source`, if that is given.
    fn build_commands_to_run_script_in_data_dir(
        &self,
        script: String,
        cluster_nodes_source: Option<ServerEndpoint>,
    ) -> Option<Vec<RecoveryCommand>> {
        let storage = self.container.storage.as_ref()?;
        let mount = storage.volume.value()?.mount.find(self.object)?;
        // Kubernetes forbids subpath mounts in ephemeral containers.
        if !text_at(mount, "/subPath").is_empty() || !text_at(mount, "/subPathExpr").is_empty() {
            return None;
        }
        let mut fields = json!({"workingDir": storage.directory.value()?, "volumeMounts": [mount]});
        if let Some(context) = self.container.at.find(self.object)?.get("securityContext") {
            fields["securityContext"] = context.clone();
        }
        let (pod, image) = (self.pod.clone(), self.container.image.clone());
        let mut actions =
            vec![RecoveryCommand::Debug { pod, image, fields, script, peer: cluster_nodes_source.map(Box::new) }];
        // Deleting the Pod avoids waiting for the kubelet's restart back-off of up to five minutes.
        if persists_data_on_claim(self.container) && self.workload.object.kind != "Pod" {
            actions.push(RecoveryCommand::kubectl_command("delete", self.pod, &[]));
        }
        Some(actions)
    }
}
