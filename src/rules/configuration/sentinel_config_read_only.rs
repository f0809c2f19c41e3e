//! A Sentinel whose configuration file can't be written.

use serde_json::Value;

use crate::kubernetes::json_member;
use crate::rules::define::harm::Harm;
use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{DENY, Profiles};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::fault::OutageCause;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::scene::{Scene, StartVariant, find_mount_containing_path};
use crate::workload::Role;

rule! {
    /// A Sentinel's configuration file is read-only
    ///
    /// ## What it checks
    /// The rule reports a Sentinel whose configuration file is on a ConfigMap, a Secret or a mount with `readOnly: true`.
    ///
    /// ## Why it matters
    /// A Sentinel stores its id, its peers and the current master in that file. It checks at the start that it can write there,
    /// and exits otherwise. Kubernetes mounts ConfigMaps and Secrets read-only, also with `subPath` and for root.
    ///
    /// ## Fails
    /// ```yaml
    /// command: [redis-sentinel, /conf/sentinel.conf]
    /// volumeMounts: [{name: conf, mountPath: /conf}]
    /// pod: {volumes: [{name: conf, configMap: {name: sentinel}}]}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// command: [sh, -c, "cp /conf/sentinel.conf /data/ && exec redis-sentinel /data/sentinel.conf"]
    /// volumeMounts: [{name: conf, mountPath: /conf}, {name: data, mountPath: /data}]
    /// pod: {volumes: [{name: conf, configMap: {name: sentinel}}, {name: data, emptyDir: {}}]}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix: copy the file to a writable volume before the Sentinel starts. If you copy it only once, to a claim, the
    /// Sentinel also keeps its identity.
    ///
    /// ## Sources
    /// Redis, "High availability with Redis Sentinel".
    pub(crate) struct SentinelConfigReadOnly = RuleInfo {
        id: "sentinel-config-read-only",
        group: "configuration",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(DENY),
        explains: &[OutageCause::SentinelFileUnwritable],
        harm: Some(Harm::FailedStart),
        is_essential: true,
    }
}

impl SceneRule for SentinelConfigReadOnly {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        if scene.custom_resource_kind().is_some() {
            return; // An operator copies the Sentinel's configuration file itself.
        }
        for sentinel in workload.containers.iter().filter(|container| container.role == Role::Sentinel) {
            let mounts = StartVariant::list_for_container(sentinel).map(|variant| {
                find_read_only_config_mount_index_and_kind(scene, scene.container_json(sentinel), variant)
            });
            let Some(mounts) = mounts.collect::<Option<Vec<_>>>() else { continue };
            let Some((index, source)) = mounts.first() else { continue };
            let message = ViolationMessage::with_container_label(
                &sentinel.name,
                format!("its configuration file is on {source}; a Sentinel exits unless it can write that file"),
            );
            let fix =
                Fix::display("copy the file to a writable volume at the start, and start the Sentinel with the copy");
            let place = workload.place(sentinel.at.join("volumeMounts").key(index));
            findings.push(Self::finding(workload, &sentinel.name, place, message).with_fix(fix));
        }
    }
}

/// Returns the index of the read-only mount with the Sentinel's configuration file, and the kind of that volume, such
/// as "a ConfigMap".
fn find_read_only_config_mount_index_and_kind(
    scene: &Scene,
    container: &Value,
    variant: StartVariant,
) -> Option<(usize, &'static str)> {
    const SOURCES: [(&str, &str); 4] = [
        ("configMap", "a ConfigMap"),
        ("secret", "a Secret"),
        ("projected", "a projected volume"),
        ("downwardAPI", "a downwardAPI volume"),
    ];
    if variant.is_started_by_image_script(container)
        || !(variant.is_main_process() || variant.runs_in_script_foreground())
    {
        return None;
    }
    let path = variant.config_file_paths()?.first().filter(|path| !path.contains("${") && !path.contains(".."))?;
    let (index, mount) = find_mount_containing_path(container, path)?;
    let volume = scene.find_volume_for_mount(mount).unwrap_or(&Value::Null);
    let source = SOURCES.into_iter().find(|(field, _)| json_member(volume, field).is_some_and(Value::is_object));
    let source =
        source.map(|(_, source)| source).or_else(|| (mount["readOnly"] == true).then_some("a read-only mount"))?;
    Some((index, source))
}

#[cfg(test)]
mod tests {
    use super::SentinelConfigReadOnly;
    use crate::rules::testing::{finds, passes, with_file};

    fn sentinel(mount: &str, volume: &str) -> String {
        format!(
            "{{args: [/conf/s.conf, --sentinel], volumeMounts: [{{name: a, {mount}}}], pod: {{volumes: [{{name: a, {volume}}}]}}}}"
        )
    }

    #[test]
    fn finds_config_maps_secrets_and_read_only_mounts() {
        let finds = finds::<SentinelConfigReadOnly>;
        finds(
            &sentinel("mountPath: /conf/s.conf, subPath: s.conf", "configMap: {name: a, defaultMode: 511}"),
            "a ConfigMap",
        );
        finds(&sentinel("mountPath: /conf/", "secret: {secretName: a}"), "a Secret");
        finds(&sentinel("mountPath: /conf, readOnly: true", "emptyDir: {}"), "a read-only mount");
        passes::<SentinelConfigReadOnly>(&sentinel("mountPath: /conf", "emptyDir: {}"));
        passes::<SentinelConfigReadOnly>(&sentinel("mountPath: /con", "configMap: {name: a}"));
    }

    #[test]
    fn a_file_that_is_only_included_or_copied_passes() {
        let script = "command: [sh, -c, 'echo include /conf/s.conf > /tmp/s.conf; exec redis-sentinel /tmp/s.conf']";
        passes::<SentinelConfigReadOnly>(&with_file(script, "s.conf", "port 26379"));
        passes::<SentinelConfigReadOnly>(
            "{image: 'bitnami/redis-sentinel:7.4', pod: {volumes: [{name: a, configMap: {name: a}}]}, \
             volumeMounts: [{name: a, mountPath: /opt/bitnami/redis-sentinel/mounted-etc}]}",
        );
    }
}
