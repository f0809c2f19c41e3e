//! Stored workloads and operators' resources keep their marks, and an upgrade restarts none of them.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock};

use plimsoll::kubernetes::ObjectRef;
use plimsoll::patch::ownership::{Record, still_owned};
use plimsoll::patch::{MARK_ANNOTATION, Mark};
use plimsoll::policy::Policies;
use serde_json::{Value, json};

use super::{
    RELEASE_0_3, RELEASE_0_5, RELEASE_0_8, RELEASE_0_9, RELEASE_0_11, RELEASE_0_12, RELEASES, file_of, files_in, read,
    read_json,
};
use crate::support::command::{fix_stream, piped, root};
use crate::support::left_out::left_out;
use crate::support::namespace::Namespace;
use crate::support::plans::{plan_of, writing_to};
use crate::support::policy::policy_file;
use crate::support::releases::documents;
use crate::support::settings::{PROFILES, TestSettings};

const SHARED: &str = "../shared";

/// A workload or an operator's resource as a release stored it.
pub(crate) struct Stored {
    /// The release and the file, for messages.
    pub(crate) title: String,
    /// The file with the user's manifest and the objects around it.
    pub(crate) manifests: PathBuf,
    pub(crate) object: Arc<Value>,
}

/// The objects that a user applies.
pub(crate) struct Manifests {
    pub(crate) workload: Value,
    pub(crate) neighbours: Vec<Value>,
}

impl Stored {
    fn read(release: &str, path: &Path) -> Self {
        let name = path.file_name().unwrap().to_str().unwrap();
        let manifests = find_manifests(release, name.split_once("--").unwrap().0);
        Self { title: format!("{release}/{name}"), manifests, object: Arc::new(read_json(path)) }
    }

    /// Returns true if its manifest is in the project.
    pub(crate) fn has_own_manifest(&self) -> bool {
        !self.manifests.starts_with(SHARED)
    }

    pub(crate) fn read_manifests(&self) -> Manifests {
        let mut objects = documents(&read(&self.manifests));
        objects.retain(Value::is_object);
        for object in &mut objects {
            object["metadata"]["namespace"] = self.object["metadata"]["namespace"].clone();
        }
        let index = objects.iter().position(|object| ObjectRef::of(object) == ObjectRef::of(&self.object));
        let workload = objects.remove(index.unwrap_or_else(|| panic!("{}: no manifest", self.title)));
        Manifests { workload, neighbours: objects }
    }
}

fn find_manifests(release: &str, case: &str) -> PathBuf {
    let own = PathBuf::from(file_of(release, &format!("manifests/{case}.yaml")));
    if root().join(&own).exists() {
        return own;
    }
    Path::new(SHARED).join(match case.split_once('-') {
        Some(("chart", name)) => format!("charts/{name}.yaml"),
        Some((operator @ ("freshworks" | "opstree" | "spotahome" | "valkey"), name)) => {
            format!("operators/{operator}/{name}/resource.yaml")
        }
        _ => format!("corpus/{case}/objects.yaml"),
    })
}

/// Lists the stored objects that are in the project.
pub(crate) fn own_objects() -> Vec<Stored> {
    let mut all = Vec::new();
    for release in RELEASES {
        for path in files_in(&file_of(release, "stored")) {
            all.push(Stored::read(release, &path));
        }
    }
    assert_eq!(all.len(), 164);
    all
}

/// Lists the stored objects of other people's charts, which are read in place; `None` if they are absent.
fn shared_objects(test: &str) -> Option<Vec<Stored>> {
    if !root().join(SHARED).join("released").is_dir() {
        left_out(test, "../shared/released is absent");
        return None;
    }
    let mut all = Vec::new();
    for release in RELEASES {
        let own = root().join(file_of(release, "stored"));
        for path in files_in(&format!("{SHARED}/released/{release}/stored")) {
            if !own.join(path.file_name().unwrap()).exists() {
                all.push(Stored::read(release, &path));
            }
        }
    }
    for release in [RELEASE_0_8, RELEASE_0_9, RELEASE_0_11, RELEASE_0_12] {
        for settings in ["bounded-workload", "bounded-pods"] {
            for path in files_in(&format!("{SHARED}/released/{release}/{settings}/stored")) {
                all.push(Stored::read(release, &path));
            }
        }
    }
    assert!(all.len() >= 140, "only {} objects", all.len());
    Some(distinct(all))
}

/// Drops the objects that an earlier release stored alike from the same manifest, as most do.
pub(super) fn distinct(mut all: Vec<Stored>) -> Vec<Stored> {
    let mut seen = BTreeSet::new();
    all.retain(|stored| seen.insert((stored.manifests.clone(), stored.object.to_string())));
    all
}

/// The policies of each profile and of the recommended settings, under both values of `writeTo`.
static INSTALLATIONS: LazyLock<Vec<(String, Policies)>> = LazyLock::new(|| {
    let mut all = Vec::new();
    for settings in PROFILES.map(TestSettings::profile).into_iter().chain([TestSettings::recommended()]) {
        for place in ["workload", "pods"] {
            all.push((format!("{settings:?}, writeTo {place}"), writing_to(settings, place)));
        }
    }
    all
});

/// Applies `manifest` over a stored object under each installation: it is admitted, and its spec and mark stay.
#[track_caller]
fn assert_restarts_nothing(stored: &Stored, manifest: &Value, neighbours: &[Value]) {
    let mut namespace = Namespace::new(TestSettings::recommended());
    for neighbour in neighbours {
        namespace.snapshot.insert_object(Arc::new(neighbour.clone()));
    }
    for (settings, policies) in &*INSTALLATIONS {
        namespace.policies = policies.clone();
        namespace.snapshot.insert_object(Arc::clone(&stored.object));
        let (after, verdict) = namespace.apply(manifest, Some(&stored.object));
        let title = format!("{} under {settings}", stored.title);
        assert!(verdict.denial.is_none(), "{title}: {:?}", verdict.denial);
        assert_eq!(without_empty(&after["spec"]), without_empty(&stored.object["spec"]), "{title}");
        assert_eq!(mark_of(&after), mark_of(&stored.object), "{title}");
    }
}

/// A value without the null and empty members that an API server drops.
fn without_empty(value: &Value) -> Value {
    match value {
        Value::Object(members) => {
            let members = members.iter().map(|(key, member)| (key.clone(), without_empty(member)));
            members.filter(|(_, member)| !member.is_null() && *member != json!({}) && *member != json!([])).collect()
        }
        Value::Array(items) => items.iter().map(without_empty).collect(),
        other => other.clone(),
    }
}

/// Parses an object's mark as plain JSON; null if it has none.
pub(crate) fn mark_of(object: &Value) -> Value {
    serde_json::from_str(object["metadata"]["annotations"][MARK_ANNOTATION].as_str().unwrap_or("null")).unwrap()
}

/// Asserts that nothing of a mark is lost in reading, and that each of its values is still found in the object.
#[track_caller]
fn assert_mark_opens_whole(Stored { title, object, .. }: &Stored) {
    let (mark, written) = (Mark::of(object), mark_of(object));
    let mut copy = json!({"metadata": {}});
    // Writing a mark keeps the object's receipt, and the first limits of an operator's resource.
    let mut kept = json!({"v": 1});
    if let Some(receipt) = written.get("receipt") {
        kept["receipt"] = receipt.clone();
    }
    if let Some(limits) = written.pointer("/revisions/limits") {
        kept["revisions"] = json!({"limits": limits});
    }
    copy["metadata"]["annotations"][MARK_ANNOTATION] = kept.to_string().into();
    mark.write(&mut copy);
    if let Some(record) = Record::of(object) {
        record.write(&mut copy);
    }
    assert_eq!(mark_of(&copy), written, "{title}");

    if object["spec"]["template"].is_null() || plan_of(object).is_some() {
        let why = piped(&["why", "-", "-o", "json"], object.to_string());
        let owned = why.json()["workloads"][0]["owned"].take();
        let held = owned.as_array().into_iter().flatten().filter(|value| value["holds"] == true);
        assert_eq!(held.count(), mark.entries.len(), "{title}: {}", why.out);
        return;
    }
    assert_eq!(still_owned(object), mark, "{title}");
    if written["revisions"].is_object() {
        // With other digests the record would count as that of another revision.
        Record::of_rollout(object, &mark, Vec::new(), None).write(&mut copy);
        for digest in ["/revisions/template", "/revisions/seen/0/pod"] {
            assert_eq!(mark_of(&copy).pointer(digest), written.pointer(digest), "{title}: {digest}");
        }
    }
}

/// Applies a stored object over itself, with and without its mark, in an empty namespace.
#[track_caller]
fn assert_alone_restarts_nothing(stored: &Stored) {
    assert_restarts_nothing(stored, &stored.object, &[]);
    let mut without_mark = (*stored.object).clone();
    Mark::remove(&mut without_mark);
    assert_restarts_nothing(stored, &without_mark, &[]);
}

#[track_caller]
fn assert_manifest_restarts_nothing(stored: &Stored) {
    let Manifests { workload, neighbours } = stored.read_manifests();
    assert_restarts_nothing(stored, &workload, &neighbours);
    assert_restarts_nothing(stored, &stored.object, &neighbours);
}

#[test]
fn released_mark_round_trips_without_loss() {
    own_objects().iter().for_each(assert_mark_opens_whole);
}

#[test]
fn reapplying_a_stored_object_alone_causes_no_restart() {
    distinct(own_objects()).iter().for_each(assert_alone_restarts_nothing);
}

#[test]
fn the_users_manifest_applied_again_restarts_nothing() {
    own_objects().iter().filter(|stored| stored.has_own_manifest()).for_each(assert_manifest_restarts_nothing);
}

#[test]
fn an_adopted_workload_applied_again_restarts_nothing() {
    assert_alone_restarts_nothing(&Stored {
        title: "adopted.json".to_owned(),
        manifests: find_manifests(RELEASE_0_3, "running"),
        object: Arc::new(read_json(file_of(RELEASE_0_3, "adopted.json"))),
    });
}

#[test]
fn the_output_of_fix_restarts_no_server_that_0_5_adopted() {
    let stored = Stored::read(RELEASE_0_5, Path::new(&file_of(RELEASE_0_5, "stored/receipts--rates--adopted.json")));
    let manifest = stored.read_manifests().workload.to_string();
    // A newer rule adds a value, and so causes a rollout.
    let pinned = TestSettings::profile("resilient").policy("pinned", json!({"ruleset": "0.11"}));
    let policy = policy_file("resilient-0.11", &pinned.to_string());
    let fixed = documents(&fix_stream(&["--no-config", "--policy", &policy], manifest).out).remove(0);
    assert_ne!(fixed["spec"], stored.object["spec"], "the order of the buffer limits differs");
    assert_restarts_nothing(&stored, &fixed, &[]);
}

#[test]
#[ignore = "needs ../shared/released"]
fn released_mark_of_a_public_chart_round_trips_without_loss() {
    let Some(objects) = shared_objects("released_mark_of_a_public_chart_round_trips_without_loss") else { return };
    objects.iter().for_each(assert_mark_opens_whole);
}

#[test]
#[ignore = "needs ../shared/released"]
fn reapplying_a_stored_public_chart_object_alone_causes_no_restart() {
    let Some(objects) = shared_objects("reapplying_a_stored_public_chart_object_alone_causes_no_restart") else {
        return;
    };
    objects.iter().for_each(assert_alone_restarts_nothing);
}

#[test]
#[ignore = "needs ../shared/released"]
fn a_shared_manifest_applied_again_restarts_nothing() {
    let Some(mut objects) = shared_objects("a_shared_manifest_applied_again_restarts_nothing") else { return };
    objects.extend(distinct(own_objects()).into_iter().filter(|stored| !stored.has_own_manifest()));
    objects.iter().for_each(assert_manifest_restarts_nothing);
}
