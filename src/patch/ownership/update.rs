//! Keeps Plimsoll from causing a rollout. A new label, a scale, a GitOps sync, a new policy or a new Plimsoll version
//! leaves the stored Pod template unchanged, and applying the user's unchanged manifest stores the same object again.

use serde_json::Value;

use super::annotation::MarkContent;
use super::mark::{Entry, Key, Mark};
use super::marked::{MarkedObject, ParsedMark};
use super::owned::{directives_with_same_delivery, entry_as_directive, has_marked_value, read_field_at_key};
use super::restore_fields::has_users_original_value;
use super::rollout::{Rollout, roll_out};
use super::template::have_same_pod_template;
use crate::patch::{container_path, edit};

/// The kind of an update: with or without a change to the Pod template.
#[derive(Debug)]
pub(crate) enum Update {
    /// The Pod template is unchanged. The value is the new object with the owned values restored, and gets no further
    /// patch.
    Unchanged(Value),
    /// The user changed the Pod template.
    Rollout(Rollout),
}

#[cfg(test)]
pub(crate) fn update(stored: &Value, new: &Value) -> Update {
    classify_update(ParsedMark::read(stored).with_object(stored), ParsedMark::read(new).with_object(new))
}

/// Classifies an update as a rollout or as leaving the Pod template unchanged. `stored` is the object before the
/// update.
pub(crate) fn classify_update(stored: MarkedObject, new: MarkedObject) -> Update {
    let copy = with_owned_values_restored(stored, new);
    if have_same_pod_template(&copy, stored.object) {
        Update::Unchanged(copy)
    } else {
        Update::Rollout(begin_rollout_from_stored_mark(stored.mark, new.object))
    }
}

/// Begins the rollout from the stored object to the new one.
pub(crate) fn begin_rollout_from_stored_mark(stored: &ParsedMark, new: &Value) -> Rollout {
    Rollout { waiting: stored.waiting.clone(), ..roll_out(new, stored.owned.clone()) }
}

/// Returns `new` with the owned values and the record of `stored`. A record in the received object is ignored.
pub(crate) fn with_owned_values_restored(stored: MarkedObject, new: MarkedObject) -> Value {
    let mut copy = new.object.clone();
    let listed = restore_owned_values(&mut copy, stored);
    let content =
        MarkContent { listed, record: stored.mark.content.record.clone(), receipt: new.mark.content.receipt.clone() };
    if content != new.mark.content {
        content.write_to_object(&mut copy);
    }
    copy
}

/// Restores the owned values of `stored` in `copy`, unless the user changed them, and returns the entries to store.
/// Entries whose values `stored` lacks are kept unchanged.
fn restore_owned_values(copy: &mut Value, stored: MarkedObject) -> Mark {
    let owned = &stored.mark.owned;
    remove_directives_of_incomplete_deliveries(copy, owned);
    let mut kept = stored.all_mark_entries().clone();
    for (key, entry) in list_entries_in_stored_order(stored.object, owned) {
        let is_restored = has_marked_value(copy, owned, key)
            || match entry.via {
                Some(_) => restore_owned_directive(copy, stored.object, owned, key),
                None => restore_owned_field(copy, stored.object, key, entry),
            };
        if !is_restored {
            kept.entries.remove(key);
        }
    }
    kept
}

/// Returns the entries of `owned` with the directives in their order in `stored`, so that restoring them one by one
/// reproduces that order.
fn list_entries_in_stored_order<'m>(stored: &Value, owned: &'m Mark) -> Vec<(&'m Key, &'m Entry)> {
    let mut entries: Vec<(&Key, &Entry)> = owned.entries.iter().collect();
    entries.sort_by_cached_key(|(key, entry)| {
        let (delivered, directive) = directives_with_same_delivery(owned, key).zip(entry_as_directive(key, entry))?;
        delivered.find_directive_index(stored, directive)
    });
    entries
}

/// Removes all owned directives of a delivery path if any of them is missing, so that all can be restored in order.
fn remove_directives_of_incomplete_deliveries(copy: &mut Value, owned: &Mark) {
    let keys = owned.entries.keys();
    let incomplete: Vec<&Key> = keys.filter(|key| lacks_directive_with_same_delivery(copy, owned, key)).collect();
    for key in incomplete {
        let Some(entry) = owned.entries.get(key).filter(|_| has_marked_value(copy, owned, key)) else { continue };
        if let Some((delivered, directive)) =
            directives_with_same_delivery(owned, key).zip(entry_as_directive(key, entry))
        {
            delivered.remove_directive(copy, directive, entry.was.as_ref());
        }
    }
}

/// Returns true if `object` lacks any owned directive with the same container and delivery path as `key`.
fn lacks_directive_with_same_delivery(object: &Value, owned: &Mark, key: &Key) -> bool {
    let Some(delivered) = directives_with_same_delivery(owned, key) else { return false };
    delivered.directives.iter().any(|directive| !delivered.contains_directive(object, *directive))
}

fn restore_owned_directive(copy: &mut Value, stored: &Value, owned: &Mark, key: &Key) -> bool {
    let Some(entry) = owned.entries.get(key) else { return false };
    let Some((delivered, directive)) = directives_with_same_delivery(owned, key).zip(entry_as_directive(key, entry))
    else {
        return false;
    };
    !delivered.is_overridden_by_user(copy, stored, directive.name, entry.was.as_ref())
        && delivered.restore_directive_from_stored(copy, stored, directive).is_ok()
        && delivered.contains_directive(copy, directive)
}

fn restore_owned_field(copy: &mut Value, stored: &Value, key: &Key, entry: &Entry) -> bool {
    let Some(at) = container_path::pointer_for_mark_key(copy, key) else { return false };
    let Some(value) = read_field_at_key(stored, key) else { return false };
    has_users_original_value(copy, key, entry) && edit::set(copy, &at, value.clone()).is_ok()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::patch::ownership::rollout::ObjectStates;

    fn stored() -> Value {
        let mark = r#"{"v":1,"redis/maxmemory":{"via":"args","set":"768mb","limit":"1Gi","derive":"ratio:0.75"},"redis/resources.requests.memory":{"set":"1Gi","was":"256Mi"}}"#;
        json!({
            "kind": "StatefulSet",
            "metadata": {"name": "redis", "annotations": {"plimsoll.dev/applied": mark}},
            "spec": {"replicas": 1, "template": {"spec": {"containers": [{
                "name": "redis",
                "args": ["--appendonly", "no", "--maxmemory", "768mb"],
                "resources": {"requests": {"memory": "1Gi"}, "limits": {"memory": "1Gi"}},
            }]}}},
        })
    }

    fn manifest() -> Value {
        json!({
            "kind": "StatefulSet",
            "metadata": {"name": "redis"},
            "spec": {"replicas": 1, "template": {"spec": {"containers": [{
                "name": "redis",
                "args": ["--appendonly", "no"],
                "resources": {"requests": {"memory": "256Mi"}, "limits": {"memory": "1024Mi"}},
            }]}}},
        })
    }

    #[track_caller]
    fn unchanged(new: &Value) -> Value {
        match update(&stored(), new) {
            Update::Unchanged(copy) => copy,
            Update::Rollout(rollout) => panic!("rolls out: {rollout:#?}"),
        }
    }

    #[track_caller]
    fn rolls_out(new: &Value) -> Rollout {
        match update(&stored(), new) {
            Update::Unchanged(copy) => panic!("leaves it alone: {copy:#}"),
            Update::Rollout(rollout) => rollout,
        }
    }

    #[test]
    fn reapplied_manifest_gets_the_owned_values_back() {
        let copy = unchanged(&manifest());
        assert_eq!(
            copy["spec"]["template"]["spec"]["containers"][0]["args"],
            stored()["spec"]["template"]["spec"]["containers"][0]["args"]
        );
        assert_eq!(Mark::of(&copy), Mark::of(&stored()));
    }

    #[test]
    fn label_or_scale_is_not_a_rollout() {
        let mut new = stored();
        new["metadata"]["labels"] = json!({"team": "shop"});
        new["spec"]["replicas"] = json!(5);
        assert_eq!(unchanged(&new), new);
    }

    #[test]
    fn another_image_rolls_out_without_owned_values() {
        let mut new = manifest();
        new["spec"]["template"]["spec"]["containers"][0]["image"] = json!("redis:8");
        let rollout = rolls_out(&new);
        assert_eq!(rollout.object, new);
        let mut edited = stored();
        edited["spec"]["template"]["spec"]["containers"][0]["image"] = json!("redis:8");
        let rollout = rolls_out(&edited);
        let container = &rollout.object["spec"]["template"]["spec"]["containers"][0];
        assert_eq!(container["args"], json!(["--appendonly", "no"]));
        assert_eq!(container["resources"]["requests"]["memory"], "1Gi", "a replaced value stays");
        assert_eq!(rollout.mark.entries.len(), 1);
    }

    #[test]
    fn rollout_keeps_a_maxmemory_that_the_user_set() {
        let mut new = manifest();
        new["spec"]["template"]["spec"]["containers"][0]["args"] =
            json!(["--appendonly", "no", "--maxmemory", "500mb"]);
        let rollout = rolls_out(&new);
        assert_eq!(
            rollout.object["spec"]["template"]["spec"]["containers"][0]["args"],
            new["spec"]["template"]["spec"]["containers"][0]["args"]
        );
    }

    #[test]
    fn an_owned_request_follows_a_lowered_limit() {
        let mut new = stored();
        new["spec"]["template"]["spec"]["containers"][0]["resources"]["limits"]["memory"] = json!("512Mi");
        let rollout = rolls_out(&new);
        let resources = &rollout.object["spec"]["template"]["spec"]["containers"][0]["resources"];
        assert_eq!(resources["requests"]["memory"], "512Mi");
        let entry = rollout.mark.entries.values().next().unwrap();
        assert_eq!((entry.set.as_str(), entry.was.as_ref().and_then(Value::as_str)), (Some("512Mi"), Some("256Mi")));
    }

    #[test]
    fn directive_in_shared_variable_is_restored_only_if_the_users_text_is_unchanged() {
        let with = |value: &str| {
            let env = json!([{"name": "REDIS_EXTRA_FLAGS", "value": value}]);
            let mark =
                r#"{"v":1,"redis/maxmemory":{"via":"env:REDIS_EXTRA_FLAGS","set":"768mb","was":"--io-threads 2"}}"#;
            json!({
                "kind": "StatefulSet",
                "metadata": {"annotations": {"plimsoll.dev/applied": mark}},
                "spec": {"template": {"spec": {"containers": [{"name": "redis", "env": env}]}}},
            })
        };
        let stored = with("--io-threads 2 --maxmemory 768mb");
        assert!(matches!(update(&stored, &with("--io-threads 2")), Update::Unchanged(copy) if copy == stored));
        let new = with("--io-threads 4");
        assert!(matches!(update(&stored, &new), Update::Rollout(rollout) if rollout.object == new));
        let beside = with("--io-threads 4 --maxmemory 768mb");
        assert!(matches!(update(&stored, &beside), Update::Rollout(rollout) if rollout.object == new));
    }

    #[test]
    fn a_variable_that_another_source_may_set_is_not_put_back() {
        let mark = r#"{"v":1,"redis/maxmemory":{"via":"env:REDIS_ARGS","set":"768mb"}}"#;
        let with = |container: Value| {
            json!({
                "kind": "StatefulSet",
                "metadata": {"annotations": {"plimsoll.dev/applied": mark}},
                "spec": {"template": {"spec": {"containers": [container]}}},
            })
        };
        let owned_env = json!([{"name": "REDIS_ARGS", "value": "--maxmemory 768mb"}]);
        let stored = with(json!({"name": "redis", "image": "a", "env": owned_env}));
        let key = Key { container: "redis".to_owned(), path: "maxmemory".to_owned() };
        let secret = json!([{"secretRef": {"name": "flags"}}]);
        for (sources, received_env, is_restored) in
            [(json!([]), json!([]), true), (secret.clone(), json!([]), false), (secret, owned_env.clone(), false)]
        {
            // A three-way merge leaves the owned variable beside the new source.
            let new = with(json!({"name": "redis", "image": "b", "envFrom": sources, "env": received_env}));
            let Update::Rollout(mut rollout) = update(&stored, &new) else { panic!("leaves it alone") };
            rollout.restore(&ObjectStates { received: &new, stored: &stored }, &key, None);
            let env = &rollout.object["spec"]["template"]["spec"]["containers"][0]["env"];
            assert_eq!(*env == owned_env, is_restored, "{sources}");
        }
    }

    #[test]
    fn values_in_an_older_patched_template_count_as_owned() {
        let mut older = stored();
        let container = &mut older["spec"]["template"]["spec"]["containers"][0];
        container["args"] = json!(["--appendonly", "no", "--maxmemory", "384mb"]);
        container["resources"] = json!({"requests": {"memory": "512Mi"}, "limits": {"memory": "512Mi"}});
        let rollout = rolls_out(&older);
        assert_eq!(rollout.object["spec"]["template"]["spec"]["containers"][0]["args"], json!(["--appendonly", "no"]));
        assert_eq!(rollout.carried.entries.len(), 2);
    }

    #[test]
    fn a_submitted_record_is_replaced_by_the_stored_one() {
        let with_record = |record: Option<Value>| {
            let mut object = stored();
            MarkContent { record, ..MarkContent::read(&object) }.write_to_object(&mut object);
            object
        };
        let forged = with_record(Some(json!({"template": "forged"})));
        for stored in [with_record(Some(json!({"template": "real"}))), with_record(None)] {
            assert!(matches!(update(&stored, &forged), Update::Unchanged(copy) if copy == stored));
        }
    }

    #[test]
    fn entry_is_not_owned_once_the_user_changes_its_value() {
        let mut object = stored();
        object["spec"]["template"]["spec"]["containers"][0]["args"] = json!(["--maxmemory", "1gb"]);
        assert_eq!(ParsedMark::read(&object).owned.entries.len(), 1);
    }
}
