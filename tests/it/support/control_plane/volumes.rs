//! Volumes for claims. Most clusters bind a claim at once, and the webhook may answer differently for a bound one.

use serde_json::json;

use super::{ControlPlane, PATIENCE, wait_until};

impl ControlPlane {
    /// Makes a volume for a claim as a provisioner does, and waits until the controller manager has bound the two.
    #[track_caller]
    pub(crate) fn bind_claim(&self, namespace: &str, name: &str) {
        let claim = wait_until("the claim", PATIENCE, || self.try_get("pvc", namespace, name));
        let uid = claim["metadata"]["uid"].as_str().unwrap();
        let volume = claim["spec"]["volumeName"].as_str().unwrap_or(uid);
        if self.try_get("pv", "", volume).is_err() {
            let spec = json!({
                "accessModes": claim["spec"]["accessModes"], "storageClassName": claim["spec"]["storageClassName"],
                "capacity": claim["spec"]["resources"]["requests"],
                "claimRef": {"namespace": namespace, "name": name, "uid": uid},
                "hostPath": {"path": self.folder().join(volume), "type": "DirectoryOrCreate"},
            });
            self.create(
                "",
                &json!({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": volume}, "spec": spec}),
            );
        }
        wait_until("the claim to be bound", PATIENCE, || {
            let status = self.try_get("pvc", namespace, name)?["status"].take();
            if status["phase"] == "Bound" { Ok(()) } else { Err(status.to_string()) }
        });
    }
}
