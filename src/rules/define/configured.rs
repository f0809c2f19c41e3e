//! A rule as the engine runs it.

use std::fmt::Debug;

use serde_json::Value;

use crate::rules::advice::resource_fix::ResourceFix;
use crate::rules::finding::Finding;
use crate::rules::scene::Scene;

/// A rule of either kind that has its parameters and is ready for the engine to run.
pub(crate) trait ConfiguredRule: Debug + Send + Sync {
    fn check_scene(&self, scene: &Scene, findings: &mut Vec<Finding>);

    /// Adds the findings on a new object to which no workload refers yet.
    fn check_object_without_workload(&self, _findings: &mut Vec<Finding>, _object: &Value) {}

    /// Describes a fix in terms of an operator's custom resource.
    fn describe_fix_for_custom_resource(&self, _fix: &ResourceFix) -> Option<String> {
        None
    }
}
