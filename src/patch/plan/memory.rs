//! Formats the maxmemory and the memory request of a plan as an annotation that CEL can read. The
//! `MutatingAdmissionPolicy` in `deploy/plan/policy.yaml` applies both values to Pods without a webhook.
//!
//! Each container has one line: `NAME|LIMIT|CHECKSUM|USER'S REQUEST|REQUEST|MAXMEMORY|VIA|PLACE|DETAIL`, such as
//! `redis|1073741824|52117|256Mi|1Gi|768mb|args||`. Stored workloads keep their lines, so the format can't change.

use serde_json::Value;

use super::format::{ContainerPlan, Plan};
use crate::kubernetes::{array_at, text_at};
use crate::patch::delivery::path::DeliveryPath;
use crate::patch::ownership::MEMORY_REQUEST_PATH;
use crate::patch::ownership::mark::Entry;
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::workload::{InlineScript, clean_absolute_path, overlay_volume_name};

/// The Pod template annotation that contains the plan's memory values for the `MutatingAdmissionPolicy`.
pub(super) const PLAN_MEMORY: &str = "plimsoll.dev/plan-memory";

/// The characters that the checksum counts.
const CHECKSUM_CHARACTERS: &str = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789 ";
const CHECKSUM_MODULUS: usize = 1_000_003;

/// The planned maxmemory with its delivery path into a container. The `Default` value means that no maxmemory is set.
#[derive(Default)]
struct MaxmemoryDelivery {
    maxmemory: String,
    via: &'static str,
    /// The environment variable's name, the overlay's mount path, or the script's position such as `args/1`.
    place: String,
    /// The overlay's ConfigMap key and volume name, or the script's character ranges between which the option is
    /// inserted.
    detail: String,
}

/// Formats the [`PLAN_MEMORY`] annotation; `None` if the plan has no value that the `MutatingAdmissionPolicy` can
/// apply. `workload` must be as its user wrote it.
pub(super) fn format_plan_memory_annotation_for_cel(plan: &Plan, workload: &Value) -> Option<Value> {
    let spec = workload.pointer("/spec/template/spec")?;
    let mut lines = Vec::new();
    for container in array_at(spec, "/containers") {
        let container_plan = plan.containers.get(text_at(container, "/name"));
        lines.extend(
            container_plan
                .and_then(|container_plan| format_annotation_line_for_container(spec, container, container_plan)),
        );
    }
    (!lines.is_empty()).then(|| Value::from(lines.join("\n")))
}

fn format_annotation_line_for_container(
    spec: &Value,
    container: &Value,
    container_plan: &ContainerPlan,
) -> Option<String> {
    let maxmemory = container_plan.values.get(MAXMEMORY);
    let limit = container_plan.limit.or_else(|| maxmemory?.limit_bytes())?;
    let request = container_plan
        .values
        .get(MEMORY_REQUEST_PATH)
        .and_then(|entry| entry.was.as_ref()?.as_str().zip(entry.set.as_str()));
    // The CEL policy writes no save points, and a maxmemory without them would stop this server's snapshots.
    let needs_save_points = container_plan.values.values().any(Entry::is_default_save_points);
    let route =
        maxmemory.filter(|_| !needs_save_points).and_then(|entry| find_maxmemory_delivery(spec, container, entry));
    if request.is_none() && route.is_none() {
        return None;
    }
    let (was, request) = request.unwrap_or_default();
    let MaxmemoryDelivery { maxmemory, via, place, detail } = route.unwrap_or_default();
    let (name, sum) = (
        text_at(container, "/name"),
        checksum(&join_start_fields_for_checksum(spec, container, &container_plan.image, &place)),
    );
    Some(format!("{name}|{limit}|{sum}|{was}|{request}|{maxmemory}|{via}|{place}|{detail}"))
}

/// Returns the delivery of a planned maxmemory; `None` if only the webhook, and not CEL, can apply that delivery.
fn find_maxmemory_delivery(spec: &Value, container: &Value, entry: &Entry) -> Option<MaxmemoryDelivery> {
    let (via, place, detail) = match DeliveryPath::parse(entry.via.as_deref()?)? {
        // The CEL policy would also have to write the image's default command into `args`.
        DeliveryPath::Args if entry.was.is_some() => return None,
        DeliveryPath::Args => ("args", String::new(), String::new()),
        DeliveryPath::Env(name) => ("env", name, String::new()),
        DeliveryPath::Overlay { mount_path, key } => {
            let mount = list_items_by_field(container, "/volumeMounts", "/mountPath", &mount_path).pop()?;
            let volume = list_items_by_field(spec, "/volumes", "/name", text_at(mount, "/name")).pop()?;
            // The CEL policy writes the path into an `include` without cleaning it.
            let is_clean = clean_absolute_path(&mount_path) == mount_path.trim_end_matches('/');
            if !is_clean || !array_at(volume, "/configMap/items").is_empty() {
                return None;
            }
            ("overlay", mount_path, format!("{key},{}", overlay_volume_name(text_at(volume, "/name"))))
        }
        DeliveryPath::Script => {
            let script = InlineScript::find_sh_c_script_that_starts_server(container)?;
            (
                "script",
                format!("{}/{}", script.field, script.index),
                format_ranges_split_after_server_commands(&script)?,
            )
        }
    };
    let maxmemory = entry.set.as_str()?.to_owned();
    (!place.contains(['|', '\n'])).then_some(MaxmemoryDelivery { maxmemory, via, place, detail })
}

/// Splits a script after each command that starts the server, and formats the ranges like `0-120,120-135`. The offsets
/// count characters and not bytes, as CEL does.
fn format_ranges_split_after_server_commands(script: &InlineScript) -> Option<String> {
    let (mut spans, mut start) = (Vec::new(), 0);
    for end in script.commands.iter().map(|command| command.end).chain([script.text.len()]) {
        let end = script.text.get(..end)?.chars().count();
        spans.push(format!("{start}-{end}"));
        start = end;
    }
    Some(spans.join(","))
}

/// Joins the fields that determine how a container starts. The result must match the text that the variable `targets`
/// builds in `deploy/plan/policy.yaml`.
fn join_start_fields_for_checksum(spec: &Value, container: &Value, image: &str, delivery_location: &str) -> String {
    let mut texts = vec![image.to_owned()];
    for word in array_at(container, "/command").iter().chain(array_at(container, "/args")) {
        texts.push(word.as_str().unwrap_or_default().to_owned());
    }
    for source in array_at(container, "/envFrom") {
        texts.push([text_at(source, "/configMapRef/name"), text_at(source, "/secretRef/name")].concat());
    }
    for variable in list_items_by_field(container, "/env", "/name", delivery_location) {
        texts.push(text_at(variable, "/value").to_owned());
    }
    for mount in list_items_by_field(container, "/volumeMounts", "/mountPath", delivery_location) {
        for volume in list_items_by_field(spec, "/volumes", "/name", text_at(mount, "/name")) {
            texts.push(
                [text_at(volume, "/name"), text_at(volume, "/configMap/name"), text_at(mount, "/subPath")].concat(),
            );
        }
    }
    texts.join(" ")
}

fn list_items_by_field<'a>(parent: &'a Value, list_path: &str, field_path: &str, wanted: &str) -> Vec<&'a Value> {
    array_at(parent, list_path).iter().filter(|item| text_at(item, field_path) == wanted).collect()
}

/// Computes a checksum from the count, the first position and the last position of each counted character. CEL has no
/// hash function, and a loop over all characters would exceed its cost limit. The annotation can't contain `text`
/// itself, because `text` may include a password.
fn checksum(text: &str) -> usize {
    let characters: Vec<char> = text.chars().collect();
    let mut sum = characters.len();
    for (index, counted) in CHECKSUM_CHARACTERS.chars().enumerate() {
        let pieces = text.split(counted).count();
        let first = characters.iter().position(|character| *character == counted).map_or(0, |at| at + 1);
        let last = characters.iter().rposition(|character| *character == counted).map_or(0, |at| at + 1);
        sum += (pieces * 1009 + first * 31 + last) * (index + 1).pow(2);
    }
    sum % CHECKSUM_MODULUS
}
