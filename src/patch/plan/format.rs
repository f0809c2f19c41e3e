//! The JSON format of a plan, and its validation. A plan is untrusted input, because a tenant can write the annotation.
//!
//! `{"v":1,"containers":{"redis":{"image":"redis","limit":1073741824,"start":"9f2c41aa0b7d3e58","values":{
//! "maxmemory":{"via":"args","set":"768mb","limit":"1Gi","derive":"ratio:0.75"},
//! "resources.requests.memory":{"set":"1Gi","was":"256Mi"}}}}}`.
//!
//! The values are entries of the mark. No entry repeats the user's arguments or environment variables, because those
//! may contain a password, and log collectors copy the annotations of Pods.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::guards::default_of_probe_setting;
use crate::kubernetes::capacity::parse_quantity_as_bytes;
use crate::kubernetes::{Pointer, parse_json_without_managed_fields};
use crate::patch::container_path;
use crate::patch::ownership::mark::{Entry, Key, Mark};
use crate::patch::ownership::probe_argument;
use crate::patch::ownership::{MEMORY_LIMIT_PATH, MEMORY_REQUEST_PATH, startup_probe};
use crate::redis::{EMPTY_WORD, MAXMEMORY_CLIENTS};
use crate::rules;

/// The Pod template annotation that contains the plan. Annotations named `plimsoll.dev/plan-…` are added and removed
/// together with it.
pub(crate) const PLAN: &str = "plimsoll.dev/plan";

const VERSION: u64 = 1;
const MAX_BYTES: usize = 16 << 10;
/// The most containers in a plan. The number is limited because each directive requires parsing its container's script.
const MAX_CONTAINERS: usize = 8;

/// The owned values of one Pod template.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Plan {
    v: u64,
    pub(super) containers: BTreeMap<String, ContainerPlan>,
}

/// The owned values of a container, with the facts about the container that those values depend on.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct ContainerPlan {
    /// The container's image name, without registry, path and version.
    pub(super) image: String,
    /// The container's memory limit in bytes, whether the user or this plan sets it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) limit: Option<u64>,
    /// The digest of the container's command line, and of the variables and volumes that the directives are added to.
    pub(super) start: String,
    /// The owned values, keyed by a directive's name or by a field path in the container.
    pub(super) values: BTreeMap<String, Entry>,
}

impl Plan {
    pub(super) fn new(containers: BTreeMap<String, ContainerPlan>) -> Self {
        Self { v: VERSION, containers }
    }

    /// Reads the plan of a workload or Pod; `None` if the plan is missing, or has any content that Plimsoll would not
    /// write.
    pub(super) fn read(object: &Value) -> Option<Self> {
        let text = pod_annotations_pointer(object).find(object)?.get(PLAN)?.as_str()?;
        if text.len() > MAX_BYTES {
            return None;
        }
        let plan: Self = serde_json::from_value(parse_json_without_managed_fields(text).ok()?).ok()?;
        let mut values = plan.containers.values().flat_map(|container| &container.values);
        let is_valid = values.all(|(path, entry)| is_allowed_plan_entry(path, entry));
        (is_valid && plan.v == VERSION && plan.containers.len() <= MAX_CONTAINERS).then_some(plan)
    }

    pub(super) fn to_annotation(&self) -> Value {
        Value::from(json!(self).to_string())
    }
}

impl ContainerPlan {
    /// Returns a mark with only the planned Redis directives, keyed by the name `container`.
    pub(super) fn directives_as_mark(&self, container: &str) -> Mark {
        let directives = self.values.iter().filter(|(_, entry)| entry.is_directive());
        Mark { entries: directives.map(|(name, entry)| (Key::directive(container, name), entry.clone())).collect() }
    }
}

/// Returns the pointer to the annotations of a workload's Pod template, or of a Pod itself.
pub(super) fn pod_annotations_pointer(object: &Value) -> Pointer {
    container_path::pod_template_pointer(object).join("metadata/annotations")
}

fn is_allowed_plan_entry(path: &str, entry: &Entry) -> bool {
    if entry.via.is_some() {
        let is_image_command = entry.was.as_ref().is_none_or(is_string_array);
        // A stored plan keeps its `maxmemory-clients` until the next rollout.
        let is_known = path == MAXMEMORY_CLIENTS || rules::entries().any(|rule| rule.info.adds_directive == Some(path));
        let is_safe = entry.set.as_str().is_some_and(is_safe_directive_value)
            || (path == rules::SAVE && entry.is_default_save_points());
        return is_known && is_safe && is_image_command;
    }
    match path {
        MEMORY_LIMIT_PATH | MEMORY_REQUEST_PATH => parse_quantity_as_bytes(&entry.set).is_some_and(|bytes| bytes > 0),
        startup_probe::STARTUP_PROBE_PATH => entry.set.get("exec").is_some(),
        _ if probe_argument::is_probe_argument_path(path) => entry.set.is_object(),
        _ => {
            default_of_probe_setting(path).is_some()
                && entry.set.as_u64().is_some_and(|number| i32::try_from(number).is_ok())
        }
    }
}

fn is_string_array(words: &Value) -> bool {
    words.as_array().is_some_and(|words| words.iter().all(Value::is_string))
}

/// Returns true if `value` has no shell syntax, and can't start another option or configuration line.
fn is_safe_directive_value(value: &str) -> bool {
    value == EMPTY_WORD
        || value.split(' ').all(|word| {
            word.starts_with(|first: char| first.is_ascii_alphanumeric())
                && word.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
        })
}
