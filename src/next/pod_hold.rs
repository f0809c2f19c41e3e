//! The settings by which an owner keeps a rollout from replacing every Pod. Another rollout would not help then.

use serde_json::Value;

use crate::command::Command;
use crate::kubernetes::{ObjectRef, Pointer};
use crate::manifests::ManifestWorkload;

#[derive(Debug, Clone)]
pub(crate) struct PodHold {
    /// The field in the workload, or in its operator's resource.
    field: Pointer,
    held: Value,
    /// The value under which all Pods are replaced.
    released: Value,
}

impl PodHold {
    pub(crate) fn find(workload: &ManifestWorkload) -> Option<Self> {
        let component = workload.component();
        if let Some(component) = component
            && let Some(field) = component.switch_that_holds_master()
        {
            return Some(Self { field: Pointer::new(field), held: true.into(), released: false.into() });
        }
        let spec = &workload.object()["spec"];
        let partition = spec["updateStrategy"]["rollingUpdate"]["partition"].as_u64().unwrap_or(0);
        let (at, released) = if spec["updateStrategy"]["type"] == "OnDelete" {
            // The owner of a plain workload deletes the Pods.
            component?;
            ("/spec/updateStrategy/type", Value::from("RollingUpdate"))
        } else if partition > 0 {
            ("/spec/updateStrategy/rollingUpdate/partition", Value::from(0))
        } else if spec["paused"] == true {
            ("/spec/paused", Value::from(false))
        } else {
            return None;
        };
        let field = match component {
            Some(component) => component.find_resource_field_copied_to(&Pointer::new(at))?,
            // The Pods of any other operator are deleted, and get their maxmemory under any revision.
            None if workload.workload.operator.is_some() => return None,
            None => Pointer::new(at),
        };
        Some(Self { held: field.find(workload.written_object())?.clone(), field, released })
    }

    pub(crate) fn describe(&self) -> String {
        let path = self.field.segments().collect::<Vec<_>>().join(".");
        format!(
            "{path} is {}, so a rollout leaves Pods as they are. Set it to {} until all are replaced, which also gives them any \
             change that it holds back",
            self.held, self.released
        )
    }

    /// Returns the commands that lift the hold of `target`, and that put it back.
    pub(super) fn list_release_and_return(&self, target: &ObjectRef) -> [Command; 2] {
        [&self.released, &self.held].map(|value| Command::Patch(target.clone(), self.field.nest(value.clone())))
    }
}
