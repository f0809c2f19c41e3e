//! Decides where a volume may hold a file that Plimsoll can't read. Such a file is unknown, however it is mounted.

use serde_json::Value;

use super::filesystem::ContainerMounts;
use super::pod::WORK_OF_FIELD;
use crate::kubernetes::{array_at, json_member, text_at};
use crate::workload::assumption::name_suggests_credential;
use crate::workload::mount_paths::sub_path;

impl ContainerMounts<'_> {
    /// Returns true if a volume may provide a file at `path` that no simulated script has written.
    pub(super) fn may_have_unread_file(&self, path: &str) -> bool {
        let Some((_, mount, _)) = self.find_mount_index_json_and_relative_path(path) else { return false };
        !self.is_of_kind(mount, "emptyDir") || self.may_be_written_by_unread_script(path)
    }

    /// Returns true if a volume is mounted at `path` itself, and may give a file there and not a folder.
    pub(super) fn may_be_mount_of_one_file(&self, path: &str) -> bool {
        let Some((_, mount, "")) = self.find_mount_index_json_and_relative_path(path) else { return false };
        if has_sub_path(mount) {
            return self.may_have_unread_file(path);
        }
        let volume = self.volume_by_name(text_at(mount, "/name")).unwrap_or(&Value::Null);
        self.is_of_kind(mount, "hostPath") && !text_at(volume, "/hostPath/type").starts_with("Directory")
    }

    /// Returns true if the unread file at `path` may be the owner's configuration. A search of the Pod's texts then
    /// says nothing about a directive.
    pub(super) fn may_be_unread_config(&self, path: &str) -> bool {
        let Some((_, mount, _)) = self.find_mount_index_json_and_relative_path(path) else { return false };
        let volume = self.volume_by_name(text_at(mount, "/name")).unwrap_or(&Value::Null);
        let has_secret = || array_at(volume, "/projected/sources").iter().any(|source| source["secret"].is_object());
        let is_searched = ["emptyDir", "configMap", "downwardAPI"].iter().any(|kind| self.is_of_kind(mount, kind))
            || (self.is_of_kind(mount, "projected") && !has_secret());
        let is_credential = name_suggests_credential(path)
            || [".acl", ".crt", ".pem"].iter().any(|extension| path.ends_with(extension));
        !is_searched && !is_credential && !self.may_be_written_by_unread_script(path)
    }

    /// Returns true if an init container whose script is unknown, or a native sidecar, can write to `path`.
    fn may_be_written_by_unread_script(&self, path: &str) -> bool {
        let Some((_, mount, _)) = self.find_mount_index_json_and_relative_path(path) else { return false };
        if self.mounts_config_map_secret_downward_or_projected(mount) {
            return false;
        }
        let name = text_at(mount, "/name");
        let path_in_volume = self.find_mount_and_path_in_volume(path).map(|(_, inner)| inner);
        let is_unknown = self.volumes_of_unread_scripts.iter().any(|volume| volume == name);
        for container in array_at(self.pod.template, "/spec/initContainers") {
            if std::ptr::eq(container, self.container) {
                break;
            }
            let mounts = array_at(container, "/volumeMounts");
            self.pod.meter.work(WORK_OF_FIELD * (1 + mounts.len()));
            if (is_unknown || text_at(container, "/restartPolicy") == "Always")
                && mounts.iter().any(|mount| may_write_through(mount, name, path_in_volume.as_deref()))
            {
                return true;
            }
        }
        false
    }

    fn is_of_kind(&self, mount: &Value, kind: &str) -> bool {
        let name = text_at(mount, "/name");
        let source = self.volume_by_name(name).and_then(|volume| json_member(volume, kind));
        source.is_some() && !self.pod.has_claim_template(name)
    }
}

fn has_sub_path(mount: &Value) -> bool {
    !sub_path(mount).is_empty() || !text_at(mount, "/subPathExpr").is_empty()
}

/// Returns true if a mount lets its container create a file at `path_in_volume`, which is `None` if it is unknown.
fn may_write_through(mount: &Value, volume: &str, path_in_volume: Option<&str>) -> bool {
    if text_at(mount, "/name") != volume || mount["readOnly"] == true {
        return false;
    }
    let folder = sub_path(mount);
    folder.is_empty()
        || path_in_volume.is_none_or(|path| path.strip_prefix(&*folder).is_some_and(|rest| rest.starts_with('/')))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use crate::kubernetes::Snapshot;
    use crate::workload::Workload;

    fn is_maxmemory_unknown(server: &Value, volume: &Value, init: &Value) -> bool {
        let spec = json!({"initContainers": init, "containers": [server], "volumes": [volume]});
        let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a"}, "spec": spec});
        let workload = Workload::read(&pod, &Snapshot::complete([])).unwrap();
        workload.containers[0].config.as_ref().unwrap().maxmemory.is_unknown()
    }

    #[test]
    fn a_host_path_may_be_one_file_unless_its_type_is_a_folder() {
        let server = json!({"name": "a", "image": "redis:7.4", "args": ["redis-server", "/etc/settings"],
            "volumeMounts": [{"name": "v", "mountPath": "/etc/settings"}]});
        for (kind, is_unknown) in [("", true), ("File", true), ("FileOrCreate", true), ("Directory", false)] {
            let volume = json!({"name": "v", "hostPath": {"path": "/srv/settings", "type": kind}});
            assert_eq!(is_maxmemory_unknown(&server, &volume, &json!([])), is_unknown, "{kind}");
        }
    }

    #[test]
    fn an_empty_dir_is_unknown_only_where_an_unread_container_can_write() {
        let server = json!({"name": "a", "image": "bitnami/redis:7.4",
            "volumeMounts": [{"name": "v", "mountPath": "/opt/bitnami/redis/mounted-etc", "subPath": "etc"}]});
        let volume = json!({"name": "v", "emptyDir": {}});
        for (sub_path, is_read_only, is_unknown) in
            [("", false, true), ("etc", false, true), ("etc", true, false), ("tmp", false, false), ("et", false, false)]
        {
            let mount = json!({"name": "v", "mountPath": "/work", "subPath": sub_path, "readOnly": is_read_only});
            let mut init = json!([{"name": "b", "image": "example.com/render:1", "volumeMounts": [mount]}]);
            assert_eq!(is_maxmemory_unknown(&server, &volume, &init), is_unknown, "{mount}");
            init[0]["restartPolicy"] = "Always".into();
            assert_eq!(is_maxmemory_unknown(&server, &volume, &init), is_unknown, "sidecar with {mount}");
        }
        assert!(!is_maxmemory_unknown(&server, &volume, &json!([])));
    }
}
