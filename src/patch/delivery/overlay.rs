//! The overlay is a configuration file that Plimsoll mounts in place of the user's file. It passes directives to a
//! server whose start script fixes the command line, and leaves the user's ConfigMap unchanged.
//!
//! The mount of the configuration folder is switched to a projected volume. In that volume, the file whose directives
//! take precedence comes from an annotation of the Pod template. This overlay file includes the user's file, and ends
//! with the owned lines. The user's volume stays in the Pod, so that removing Plimsoll never leaves an invalid object.
//! If paths in a projected volume collide, the kubelet uses the last source, and new keys of the ConfigMap still
//! appear.

use serde_json::{Value, json};

use super::directive::Directive;
use super::list::insert_into_list;
use super::tail::{DirectiveSyntax, Tail};
use crate::kubernetes::{Pointer, text_at};
use crate::patch::container_path;
use crate::patch::edit::{self, TreeError};
use crate::redis::{MAXMEMORY_CLIENTS, split_directive_name_and_value};
use crate::workload::{
    OVERLAY_ANNOTATION, OVERLAY_FOLDER, Overlay, Workload, clean_absolute_path, is_overlay_volume, overlay_volume_name,
};

/// The most trailing lines of the overlay file that can count as owned. A user can write any number of lines into the
/// annotation that contains the file.
const MAX_OWNED_LINES: usize = 16;
/// The most volume names that are compared with the overlay volume's name, because each long name has to be hashed.
const MAX_HASHED_NAMES: usize = 16;

/// Adds a directive to the overlay file, and first creates the overlay's volume and annotation if they are missing.
/// Returns true if `object` changed.
///
/// # Errors
/// Fails, and leaves `object` unchanged, if `object` has no field that can take the overlay.
pub(crate) fn add_directive_to_overlay(
    object: &mut Value,
    workload: &Workload,
    overlay: &Overlay,
    directive: Directive,
) -> Result<bool, TreeError> {
    add_overlay_directive_to_template(object, &workload.template, overlay, directive)
}

fn add_overlay_directive_to_template(
    object: &mut Value,
    template: &Pointer,
    overlay: &Overlay,
    directive: Directive,
) -> Result<bool, TreeError> {
    let volumes = template.join("spec/volumes");
    let volume_list = volumes
        .find(object)
        .and_then(Value::as_array)
        .ok_or_else(|| edit::unwritable_path_error(&volumes, "it is not a list"))?;
    let mount = overlay.mount.find(object).filter(|mount| mount.is_object());
    let mount = mount.ok_or_else(|| edit::unwritable_path_error(&overlay.mount, "there is no such mount"))?;
    let name = overlay_volume_name(&overlay.volume);
    let volume_index = find_volume_index(volume_list, &name);
    let existing_text =
        read_overlay_annotation(object).filter(|_| mount.get("name").and_then(Value::as_str) == Some(&name));
    let text = existing_text.map_or_else(
        || format_new_overlay_file(overlay, directive),
        |text| format_file_with_directive(text, directive),
    );
    let at = template.join("metadata/annotations").key(OVERLAY_ANNOTATION);
    let mut is_changed = edit::set_and_detect_change(object, &at, Value::from(text))?;
    is_changed |= match volume_index {
        Some(index) => {
            edit::set_and_detect_change(object, &volumes.key(index), build_projected_volume(&name, overlay))?
        }
        None => edit::set_and_detect_change(object, &volumes.key("-"), build_projected_volume(&name, overlay))?,
    };
    is_changed |= edit::set_and_detect_change(object, &overlay.mount.key("name"), Value::from(name))?;
    Ok(is_changed)
}

/// Returns the text of a new overlay file: an `include` of the user's file, followed by the directive.
fn format_new_overlay_file(overlay: &Overlay, directive: Directive) -> String {
    let folder = clean_absolute_path(&overlay.mount_path);
    format!("include {folder}/{OVERLAY_FOLDER}/{}\n{}", overlay.key, DirectiveSyntax::Lines.format_directive(directive))
}

/// Returns the overlay file's `text` with `directive` added or replaced. The first line, the `include` of the user's
/// file, stays first.
fn format_file_with_directive(text: &str, directive: Directive) -> String {
    let lines = text.split_once('\n').map_or("", |(_, lines)| lines);
    let mut known_directives = vec![directive];
    for line in lines.lines().rev().take(MAX_OWNED_LINES) {
        let name = split_directive_name_and_value(line).map_or(line, |(name, _)| name);
        known_directives.push(Directive { name, value: "" });
    }
    let mut tail = Tail::split_off_trailing_directives(DirectiveSyntax::Lines, text, &known_directives);
    tail.insert_sorted(directive);
    tail.format_whole_text()
}

/// The stored object from which directives are restored, with the pointer to the Redis container in that object.
pub(crate) struct StoredContainer<'a> {
    pub(crate) object: &'a Value,
    pub(crate) container: Pointer,
}

/// A volume mount that has or gets an overlay file, with the owned directives in that file.
pub(crate) struct OverlayMount<'a> {
    pub(crate) container: &'a Pointer,
    pub(crate) mount_path: &'a str,
    pub(crate) owned: &'a [Directive<'a>],
}

impl OverlayMount<'_> {
    /// Returns the index of a directive among the owned lines of the overlay file; `None` if it is absent.
    pub(crate) fn find_index_among_owned_directives(&self, object: &Value, directive: Directive) -> Option<usize> {
        let tail = self.split_trailing_directives(object).filter(|tail| tail.contains_directive(directive))?;
        tail.find_directive_index(directive.name)
    }

    /// Returns true if the mount has an overlay whose file already sets the directive `directive_name`, or has none of the owned
    /// lines.
    pub(crate) fn sets_directive_or_lacks_owned_lines(&self, object: &Value, directive_name: &str) -> bool {
        if !self.find_volume_mount(object).is_some_and(|mount| mounts_overlay_volume(object, &mount)) {
            return false;
        }
        let Some(tail) = self.split_trailing_directives(object) else { return true };
        tail.find_directive_index(directive_name).is_some()
            || !self.owned.iter().any(|owned| tail.contains_directive(*owned))
    }

    /// Adds a directive to the overlay of the user's file `config_map_key`. Fails unless the mounted volume is a ConfigMap.
    pub(crate) fn add_directive(
        &self,
        object: &mut Value,
        config_map_key: &str,
        directive: Directive,
    ) -> Result<(), TreeError> {
        let template = container_path::pod_template_pointer(object);
        let overlay = self.describe_overlay_for_config_map_key(object, &template, config_map_key);
        let overlay =
            overlay.ok_or_else(|| edit::unwritable_path_error(self.container, "no ConfigMap is mounted there"))?;
        add_overlay_directive_to_template(object, &template, &overlay, directive).map(drop)
    }

    fn describe_overlay_for_config_map_key(
        &self,
        object: &Value,
        template: &Pointer,
        config_map_key: &str,
    ) -> Option<Overlay> {
        let mount = self.find_volume_mount(object)?;
        let volumes = template.join("spec/volumes").find(object)?.as_array()?;
        let mounted_name = text_at(mount.find(object)?, "/name");
        let volume = find_volume_replaced_by_overlay(volumes, mounted_name).unwrap_or(mounted_name);
        let source = volumes.get(find_volume_index(volumes, volume)?)?;
        Some(Overlay {
            volume: volume.to_owned(),
            source: source.clone(),
            mount,
            mount_path: self.mount_path.to_owned(),
            config_map: source.pointer("/configMap/name")?.as_str()?.to_owned(),
            key: config_map_key.to_owned(),
        })
    }

    /// Removes a directive from the overlay file. Removing the last owned directive removes the whole overlay.
    pub(crate) fn remove_directive(&self, object: &mut Value, directive: Directive) {
        let (Some(mount), Some(mut tail)) = (self.find_volume_mount(object), self.split_trailing_directives(object))
        else {
            return;
        };
        tail.remove_directive(directive.name);
        if tail.directives.is_empty() {
            return remove_overlay(object, &mount);
        }
        let text = tail.format_whole_text();
        // This can't fail, because the annotation was just read.
        let _ = edit::set(object, &overlay_annotation_pointer(object), Value::from(text));
    }

    /// Restores a directive as it is in `stored`, and also the overlay's volume and mount if `object` lacks them. The
    /// volume follows the user's ConfigMap. Nothing is restored over another kind of volume, which the overlay would hide.
    pub(crate) fn restore_directive_from_stored(
        &self,
        object: &mut Value,
        stored: &StoredContainer,
        config_map_key: &str,
        directive: Directive,
    ) -> Result<(), TreeError> {
        let stored_overlay = OverlayMount { container: &stored.container, ..*self };
        let stored = stored.object;
        let template = container_path::pod_template_pointer(stored);
        let overlay = self.describe_overlay_for_config_map_key(object, &template, config_map_key);
        let (Some(overlay), Some(stored_mount)) = (overlay, stored_overlay.find_volume_mount(stored)) else {
            return Ok(());
        };
        let Some(text) = self.format_file_with_restored_directive(object, stored, directive) else { return Ok(()) };
        let stored_name = stored_mount.key("name").find(stored).cloned().unwrap_or_default();
        let volumes = template.join("spec/volumes");
        let Some(index) = find_volume_index_in_object(stored, &volumes, &stored_name) else { return Ok(()) };
        let mut volume = volumes.key(index).find(stored).cloned().unwrap_or_default();
        let name = overlay_volume_name(&overlay.volume);
        if stored_name != name || text_at(&volume, "/projected/sources/0/configMap/name") != overlay.config_map {
            volume = build_projected_volume(&name, &overlay);
        }
        let name = Value::from(name);
        match find_volume_index_in_object(object, &volumes, &name) {
            Some(current_index) => edit::set(object, &volumes.key(current_index), volume).map(drop)?,
            None => insert_into_list(object, &volumes, index, volume)?,
        }
        edit::set(object, &overlay_annotation_pointer(object), Value::from(text))?;
        edit::set(object, &overlay.mount.key("name"), name).map(drop)
    }

    /// Changes the value of an existing directive in the overlay file.
    pub(crate) fn set_directive_value(&self, object: &mut Value, directive: Directive, new_value: &str) {
        let Some(mut tail) = self.split_trailing_directives(object).filter(|tail| tail.contains_directive(directive))
        else {
            return;
        };
        tail.replace_directive(Directive { value: new_value, ..directive });
        let text = tail.format_whole_text();
        // This can't fail, because the annotation was just read.
        let _ = edit::set(object, &overlay_annotation_pointer(object), Value::from(text));
    }

    /// Returns the overlay file of `stored`, without the owned lines that `object` lacks, except for `directive`.
    fn format_file_with_restored_directive(
        &self,
        object: &Value,
        stored: &Value,
        directive: Directive,
    ) -> Option<String> {
        let current_tail = self.split_trailing_directives(object);
        // A rollout has given up `maxmemory-clients` by now, although the stored file still has it.
        let is_given_up = |line: &&str| {
            line.starts_with(MAXMEMORY_CLIENTS) && !self.owned.iter().any(|owned| owned.name == MAXMEMORY_CLIENTS)
        };
        let text: String =
            read_overlay_annotation(stored)?.split_inclusive('\n').filter(|line| !is_given_up(line)).collect();
        let mut tail = Tail::split_off_trailing_directives(DirectiveSyntax::Lines, &text, self.owned);
        tail.directives.retain(|line| {
            !self.owned.contains(line)
                || *line == directive
                || current_tail.as_ref().is_some_and(|current_tail| current_tail.contains_directive(*line))
        });
        Some(tail.format_whole_text())
    }

    /// Splits the overlay file before its owned lines; `None` if the mount has no overlay.
    fn split_trailing_directives<'o>(&self, object: &'o Value) -> Option<Tail<'o>> {
        let mount = self.find_volume_mount(object)?;
        if !mounts_overlay_volume(object, &mount) {
            return None;
        }
        Some(Tail::split_off_trailing_directives(DirectiveSyntax::Lines, read_overlay_annotation(object)?, self.owned))
    }

    fn find_volume_mount(&self, object: &Value) -> Option<Pointer> {
        let at = self.container.key("volumeMounts");
        let list = at.find(object)?.as_array()?;
        let path = Some(self.mount_path);
        let index = list.iter().position(|mount| mount.get("mountPath").and_then(Value::as_str) == path)?;
        Some(at.key(index))
    }
}

/// Removes the volume and the annotation of a mount's overlay, and points the mount at the user's volume again.
fn remove_overlay(object: &mut Value, mount: &Pointer) {
    let template = container_path::pod_template_pointer(object);
    let Some(overlay_name) = mount.key("name").find(object).and_then(Value::as_str).map(str::to_owned) else {
        return;
    };
    let volumes = template.join("spec/volumes");
    let Some(volume_list) = volumes.find(object).and_then(Value::as_array) else { return };
    let Some(users_volume) = find_volume_replaced_by_overlay(volume_list, &overlay_name).map(str::to_owned) else {
        return;
    };
    if let Some(index) = find_volume_index(volume_list, &overlay_name) {
        edit::remove(object, &volumes.key(index));
    }
    edit::remove(object, &overlay_annotation_pointer(object));
    // This can't fail, because the mount exists.
    let _ = edit::set(object, &mount.key("name"), Value::from(users_volume));
}

/// Removes the overlay volumes that no container mounts, and the annotation together with the last overlay volume. Such
/// a volume remains when the mount is reset to the user's volume, while Plimsoll is down or by a reapplied manifest.
/// The leftover volume would still refer to the user's old ConfigMap.
pub(crate) fn remove_unmounted_overlay_volumes(object: &mut Value) {
    let template = container_path::pod_template_pointer(object);
    let volumes = template.join("spec/volumes");
    let Some(volume_list) = volumes.find(object).and_then(Value::as_array) else { return };
    let spec = template.join("spec").find(object).unwrap_or(&Value::Null);
    let overlay_indices: Vec<usize> =
        (0..volume_list.len()).filter(|&index| is_overlay_volume(&volume_list[index])).collect();
    let unmounted_indices: Vec<usize> =
        overlay_indices.iter().copied().filter(|&index| !is_mounted(spec, &volume_list[index])).collect();
    if unmounted_indices.is_empty() {
        return;
    }
    for index in unmounted_indices.iter().rev() {
        edit::remove(object, &volumes.key(index));
    }
    if unmounted_indices.len() == overlay_indices.len() {
        edit::remove(object, &overlay_annotation_pointer(object));
    }
}

fn is_mounted(spec: &Value, volume: &Value) -> bool {
    let containers = ["containers", "initContainers"].into_iter().filter_map(|list| spec[list].as_array()).flatten();
    let mut mounts = containers.filter_map(|container| container["volumeMounts"].as_array()).flatten();
    mounts.any(|mount| mount["name"] == volume["name"])
}

/// Returns true if a mount refers to an overlay volume, and the user's volume that the overlay replaces still exists.
fn mounts_overlay_volume(object: &Value, mount: &Pointer) -> bool {
    let name = mount.key("name").find(object).and_then(Value::as_str).unwrap_or_default();
    let volumes =
        container_path::pod_template_pointer(object).join("spec/volumes").find(object).and_then(Value::as_array);
    volumes.is_some_and(|volumes| find_volume_replaced_by_overlay(volumes, name).is_some())
}

/// Returns the name of the user's volume that the volume `overlay_name` replaces. Both names share a prefix.
fn find_volume_replaced_by_overlay<'a>(volumes: &'a [Value], overlay_name: &str) -> Option<&'a str> {
    const SHARED_PREFIX_BYTES: usize = 32;
    let names = volumes.iter().map(|volume| text_at(volume, "/name"));
    let candidates = names.filter(|name| overlay_name.starts_with(name.get(..SHARED_PREFIX_BYTES).unwrap_or(name)));
    candidates.take(MAX_HASHED_NAMES).find(|name| overlay_volume_name(name) == overlay_name)
}

fn overlay_annotation_pointer(object: &Value) -> Pointer {
    container_path::pod_template_pointer(object).join("metadata/annotations").key(OVERLAY_ANNOTATION)
}

fn read_overlay_annotation(object: &Value) -> Option<&str> {
    overlay_annotation_pointer(object).find(object)?.as_str()
}

/// Returns the index of the volume `name` in the list that `volumes` points to.
fn find_volume_index_in_object(object: &Value, volumes: &Pointer, name: &Value) -> Option<usize> {
    volumes.find(object)?.as_array()?.iter().position(|volume| volume.get("name") == Some(name))
}

fn find_volume_index(volumes: &[Value], name: &str) -> Option<usize> {
    volumes.iter().position(|volume| volume.get("name").and_then(Value::as_str) == Some(name))
}

/// Builds the overlay's projected volume. It contains the files of the user's ConfigMap, a copy of the overridden file
/// in a subfolder, and the overlay annotation under the overridden file's name.
fn build_projected_volume(volume_name: &str, overlay: &Overlay) -> Value {
    let source = &overlay.source["configMap"];
    let items: &[Value] = source["items"].as_array().map_or(&[], Vec::as_slice);
    let is_overridden = |item: &&Value| item["key"] == overlay.key.as_str();
    let path_of_key = items.iter().find(is_overridden).and_then(|item| item["path"].as_str());
    let other_items: Vec<Value> = items.iter().filter(|item| !is_overridden(item)).cloned().collect();
    let mut sources = Vec::new();
    if items.is_empty() || !other_items.is_empty() {
        sources.push(build_config_map_projection(overlay, other_items));
    }
    let original = json!({"key": overlay.key, "path": format!("{OVERLAY_FOLDER}/{}", overlay.key)});
    sources.push(build_config_map_projection(overlay, vec![original]));
    let field = json!({"apiVersion": "v1", "fieldPath": format!("metadata.annotations['{OVERLAY_ANNOTATION}']")});
    let file = path_of_key.unwrap_or(&overlay.key);
    sources.push(json!({"downwardAPI": {"items": [{"path": file, "fieldRef": field}]}}));
    let mode = source.get("defaultMode").filter(|mode| !mode.is_null()).cloned().unwrap_or(Value::from(0o644));
    json!({"name": volume_name, "projected": {"sources": sources, "defaultMode": mode}})
}

fn build_config_map_projection(overlay: &Overlay, items: Vec<Value>) -> Value {
    let mut source = json!({"name": overlay.config_map});
    if !items.is_empty() {
        source["items"] = Value::from(items);
    }
    if let Some(optional) = overlay.source["configMap"].get("optional").filter(|optional| !optional.is_null()) {
        source["optional"] = optional.clone();
    }
    json!({"configMap": source})
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_overlay_volume(mounted: &str) -> Value {
        json!({"kind": "StatefulSet", "spec": {"template": {
            "metadata": {"annotations": {OVERLAY_ANNOTATION: "x", "theirs": "y"}},
            "spec": {
                "containers": [{"name": "redis", "volumeMounts": [{"name": mounted, "mountPath": "/conf"}]}],
                "volumes": [
                    {"name": "config", "configMap": {"name": "old"}},
                    {"name": "config-plimsoll", "projected": {"sources": [{"downwardAPI": {"items": [
                        {"path": "redis.conf", "fieldRef": {"fieldPath": format!("metadata.annotations['{OVERLAY_ANNOTATION}']")}},
                    ]}}]}},
                ],
            },
        }}})
    }

    #[test]
    fn removes_only_unmounted_overlay_volumes() {
        let mut object = with_overlay_volume("config-plimsoll");
        remove_unmounted_overlay_volumes(&mut object);
        assert_eq!(object, with_overlay_volume("config-plimsoll"));
        let mut object = with_overlay_volume("config");
        remove_unmounted_overlay_volumes(&mut object);
        let template = &object["spec"]["template"];
        assert_eq!(template["spec"]["volumes"], json!([{"name": "config", "configMap": {"name": "old"}}]));
        assert_eq!(template["metadata"]["annotations"], json!({"theirs": "y"}));
    }

    #[test]
    fn owned_lines_are_sorted_at_the_end_of_the_file() {
        let overlay = Overlay {
            volume: "config".into(),
            source: json!({}),
            mount: Pointer::root(),
            mount_path: "/conf/".into(),
            config_map: "conf".into(),
            key: "master.conf".into(),
        };
        let [maxmemory, policy] = [("maxmemory", "768mb"), ("maxmemory-policy", "allkeys-lru")]
            .map(|(name, value)| Directive { name, value });
        let include = "include /conf/plimsoll/master.conf\n";
        assert_eq!(format_new_overlay_file(&overlay, maxmemory), format!("{include}maxmemory 768mb\n"));
        let both = format!("{include}maxmemory 768mb\nmaxmemory-policy allkeys-lru\n");
        assert_eq!(format_file_with_directive(&format_new_overlay_file(&overlay, maxmemory), policy), both);
        assert_eq!(format_file_with_directive(&format_new_overlay_file(&overlay, policy), maxmemory), both);
        assert_eq!(
            format_file_with_directive(&both, Directive { value: "1mb", ..maxmemory }),
            both.replace("768mb", "1mb")
        );
    }
}
