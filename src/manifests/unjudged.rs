//! Finds the objects that seem to run Redis but can't be judged as written: unknown kinds, resources of unsupported
//! operators, and API versions that are no longer served. Each kind is reported once.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde_json::{Value, json};

use super::document::CLUSTER_FILE_NAME;
use crate::kubernetes::{Kind, ObjectRef, Snapshot, array_at, json, text_at};
use crate::operators::find_owning_operator_resource;
use crate::workload::{Reading, is_operators, is_redis_enterprise_cluster_or_database, is_template_placeholder};
use crate::yaml::{Diagnostic, Position, Span};

const SERVER_NAMES: [&str; 3] = ["redis", "valkey", "keydb"];
/// The words in the names of programs that work with a Redis server but are not servers themselves.
const COMPANION_WORDS: [&str; 8] =
    ["exporter", "metrics", "client", "cli", "proxy", "operator", "insight", "commander"];

/// An object that may run Redis, and is either skipped or judged under another API version.
#[derive(Debug, Clone)]
pub(crate) struct UnjudgedObject {
    pub(super) file: Arc<str>,
    /// The 1-based line on which the object's document starts; 0 for an object of a cluster.
    pub(super) line: usize,
    /// The object's API version, kind, namespace and name, as written.
    pub(super) name: ObjectRef,
    pub(super) reason: UnjudgedReason,
}

/// The reason why an object can't be judged as written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum UnjudgedReason {
    /// Plimsoll does not know the kind, but the object's Pod template runs Redis.
    UnknownKind,
    /// The object is a Job or CronJob that starts a Redis server. A Job is meant to finish, and a server is not.
    Job,
    /// An unsupported operator creates Redis workloads from the object.
    UnsupportedOperator,
    /// The object is a Kustomization, which must be built first.
    Kustomization,
    /// A container's name suggests a Redis server, but its image is a placeholder.
    PlaceholderImage,
    /// The object's API version is no longer served, so the object is judged under the API version given here.
    RemovedApiVersion(&'static str),
}

impl UnjudgedReason {
    /// Returns the reason why an object can't be judged as written; `None` if it can be, or is unrelated to Redis.
    pub(super) fn for_object(name: &ObjectRef, object: &Value) -> Option<Self> {
        if let Some(version) = Kind::successor(&name.api_version, &name.kind) {
            return pod_template_may_run_redis(object).then_some(Self::RemovedApiVersion(version));
        }
        if let Some(template) = Kind::of(name).and_then(|kind| kind.template) {
            let containers =
                json::at(object, template).map_or(&[] as &[Value], |pod| array_at(pod, "/spec/containers"));
            let is_hidden = containers.iter().any(is_placeholder_image_for_redis)
                && matches!(Reading::of_object(object, &Snapshot::new()), Reading::NotRedis);
            return is_hidden.then_some(Self::PlaceholderImage);
        }
        if name.group() == "batch" {
            // Most Jobs with a Redis image run a client, so only a Job with a server is reported.
            let job = json::at(object, "/spec/jobTemplate").unwrap_or(object);
            let workload = read_pod_template_as_deployment(job).and_then(Reading::workload);
            return workload.filter(|workload| workload.servers().next().is_some()).map(|_| Self::Job);
        }
        // An intermediate object such as a ValkeyNode is skipped: the resource above it and the workload below it are
        // both judged.
        if Kind::of(name).is_some() || find_owning_operator_resource(object).is_some() {
            return None;
        }
        if name.kind == "Kustomization" && name.group() == "kustomize.config.k8s.io" {
            return Some(Self::Kustomization);
        }
        if is_operators(name, object) || is_redis_enterprise_cluster_or_database(name) {
            return Some(Self::UnsupportedOperator);
        }
        // An OpenShift Template has a list of objects under `objects`.
        let is_unknown =
            pod_template_may_run_redis(object) || array_at(object, "/objects").iter().any(pod_template_may_run_redis);
        is_unknown.then_some(Self::UnknownKind)
    }
}

/// Returns true if a container's image name is a placeholder, and the placeholder or the container's name suggests a
/// Redis server.
fn is_placeholder_image_for_redis(container: &Value) -> bool {
    let image = text_at(container, "/image");
    // A placeholder for only the registry or the tag still leaves the program recognisable.
    let name = image.rsplit('/').next().and_then(|last| last.split(':').next()).unwrap_or_default();
    if !is_template_placeholder(name) && !name.ends_with(['}', '>']) {
        return false;
    }
    let names = format!("{} {image}", text_at(container, "/name")).to_ascii_lowercase().replace("image", " ");
    let words: Vec<&str> = names.split(|letter: char| !letter.is_ascii_alphabetic()).collect();
    let runs_client = ["/command/0", "/args/0"].iter().any(|first| text_at(container, first).ends_with("-cli"));
    words.iter().any(|word| SERVER_NAMES.contains(word))
        && !words.iter().any(|word| COMPANION_WORDS.contains(word))
        && !runs_client
}

/// Returns true if the Pod template of an object of any kind runs Redis, or may run Redis.
fn pod_template_may_run_redis(object: &Value) -> bool {
    match read_pod_template_as_deployment(object) {
        Some(Reading::Workload(workload)) => !workload.is_dragonfly(),
        Some(Reading::Undecided(_)) => true,
        Some(Reading::NotRedis) | None => false,
    }
}

/// Reads an object's Pod template as if the object were a Deployment; `None` if there is no Pod template.
fn read_pod_template_as_deployment(object: &Value) -> Option<Reading> {
    let template =
        json::at(object, "/spec/template").filter(|template| json::at(template, "/spec/containers").is_some())?;
    let deployment = json!({"apiVersion": "apps/v1", "kind": "Deployment", "spec": {"template": template}});
    Some(Reading::of_object(&deployment, &Snapshot::new()))
}

impl UnjudgedObject {
    /// Returns true if the object is not judged at all, as opposed to being judged under another API version.
    pub(crate) fn is_skipped_entirely(&self) -> bool {
        !matches!(self.reason, UnjudgedReason::RemovedApiVersion(_))
    }

    /// Returns true if the object is skipped and probably runs a Redis server.
    pub(super) fn is_skipped_and_likely_redis_server(&self) -> bool {
        self.is_skipped_entirely() && self.reason != UnjudgedReason::Kustomization
    }
}

/// Lists the resources of unsupported operators that own any of a cluster's `objects`. The audit has no RBAC permission
/// to list those resources directly.
pub(super) fn find_owning_resources_of_unsupported_operators(
    objects: impl Iterator<Item = Arc<Value>>,
) -> Vec<UnjudgedObject> {
    let mut owners = BTreeSet::new();
    for object in objects.filter(|object| find_owning_operator_resource(object).is_none()) {
        let namespace = text_at(&object, "/metadata/namespace");
        for owner in array_at(&object, "/metadata/ownerReferences") {
            let name = ObjectRef::new(
                text_at(owner, "/apiVersion"),
                text_at(owner, "/kind"),
                namespace,
                text_at(owner, "/name"),
            );
            if Kind::of(&name).is_none()
                && (is_redis_enterprise_cluster_or_database(&name) || is_operators(&name, &Value::Null))
            {
                owners.insert(name);
            }
        }
    }
    owners
        .into_iter()
        .map(|name| UnjudgedObject {
            file: Arc::clone(&CLUSTER_FILE_NAME),
            line: 0,
            name,
            reason: UnjudgedReason::UnsupportedOperator,
        })
        .collect()
}

/// Returns one message for each kind and reason, located at the first such object.
pub(crate) fn describe_unjudged_objects(unjudged: &[UnjudgedObject]) -> Vec<Diagnostic> {
    let mut kinds: BTreeMap<(UnjudgedReason, &str, &str), Vec<&UnjudgedObject>> = BTreeMap::new();
    for object in unjudged {
        kinds.entry((object.reason, &object.name.api_version, &object.name.kind)).or_default().push(object);
    }
    let mut diagnostics = Vec::with_capacity(kinds.len());
    for same_kind in kinds.into_values() {
        let Some((first, others)) = same_kind.split_first() else { continue };
        let more = if others.is_empty() { String::new() } else { format!(", and {} more of its kind", others.len()) };
        let (name, version) = (&first.name, &first.name.api_version);
        let message = match first.reason {
            UnjudgedReason::UnknownKind => {
                format!("{name}{more}: may run Redis, but a {} of {version} is not judged", name.kind)
            }
            UnjudgedReason::Kustomization => {
                "a Kustomization is not judged: build it first: `kubectl kustomize … | plimsoll check -`".to_owned()
            }
            UnjudgedReason::Job => format!("{name}{more}: runs a Redis server, but a {} is not judged", name.kind),
            UnjudgedReason::UnsupportedOperator => {
                format!("{name}{more}: not judged: its Redis operator ({}) is not supported", name.group())
            }
            UnjudgedReason::PlaceholderImage => format!(
                "{name}{more}: may run Redis and is not judged: its image is a placeholder; fill it in, and pipe the result \
                 to `plimsoll check -`"
            ),
            UnjudgedReason::RemovedApiVersion(current_version) => {
                format!("{name}{more}: no API server serves {version} any more; judged as {current_version}")
            }
        };
        let start = Position { line: first.line, ..Position::START };
        let diagnostic = Diagnostic { message, ..Diagnostic::default() };
        diagnostics.push(if first.line == 0 {
            diagnostic
        } else {
            diagnostic.with_location(&first.file, Span::empty_at(start))
        });
    }
    diagnostics
}
