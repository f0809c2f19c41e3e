//! What runs Redis, as far as can be determined, and is not judged as it is: kinds that we do not know, the resources
//! of operators, and versions that no API server serves any more. Each kind is named once.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde_json::{Value, json};

use super::document::CLUSTER;
use crate::kubernetes::{Kind, ObjectRef, Snapshot, json, list, text};
use crate::operators::resource_of;
use crate::rules::Ruleset;
use crate::workload::{Reading, is_enterprise_server, is_operators, is_to_be_filled_in};
use crate::yaml::{Diagnostic, Position, Span};

const SERVERS: [&str; 3] = ["redis", "valkey", "keydb"];
/// Words in the names of programs that only work with a server.
const COMPANIONS: [&str; 8] = ["exporter", "metrics", "client", "cli", "proxy", "operator", "insight", "commander"];

/// An object that is not judged as it is.
#[derive(Debug, Clone)]
pub(crate) struct Unjudged {
    pub(super) file: Arc<str>,
    /// The line on which its document starts, from 1; 0 for an object of a cluster.
    pub(super) line: usize,
    /// Its name, as it is written.
    pub(super) name: ObjectRef,
    pub(super) reason: Reason,
}

/// Why it is not judged as it is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Reason {
    /// We do not know its kind, but it runs Pods of Redis.
    UnknownKind,
    /// What a Job starts runs to an end, and a server does not.
    Job,
    /// An operator makes Redis workloads of it. It can fail a run from this ruleset on.
    Operator(Ruleset),
    /// Kustomize makes objects of it and of the files beside it.
    Kustomization,
    /// The image of a container that is named like a server is a placeholder.
    Placeholder,
    /// No API server serves its version any more: it is judged as an object of this one.
    Former(&'static str),
}

impl Reason {
    /// Why an object is not judged as it is; `None` if it is, or is nothing of Redis'.
    pub(super) fn of(name: &ObjectRef, object: &Value) -> Option<Self> {
        if let Some(version) = Kind::successor(&name.api_version, &name.kind) {
            return runs_redis(object).then_some(Self::Former(version));
        }
        if let Some(template) = Kind::of(name).and_then(|kind| kind.template) {
            let containers = json::at(object, template).map_or(&[] as &[Value], |pod| list(pod, "/spec/containers"));
            let is_hidden = containers.iter().any(may_hide_server)
                && matches!(Reading::of_object(object, &Snapshot::new()), Reading::NotRedis);
            return is_hidden.then_some(Self::Placeholder);
        }
        // A ValkeyNode stands between a resource and a workload, which are both judged.
        if Kind::of(name).is_some() || resource_of(object).is_some() {
            return None;
        }
        if name.kind == "Kustomization" && name.group() == "kustomize.config.k8s.io" {
            return Some(Self::Kustomization);
        }
        if is_operators(name, object) {
            return Some(Self::Operator(Ruleset::FIRST));
        }
        if is_enterprise_server(name) {
            return Some(Self::Operator(Ruleset::V0_3));
        }
        if name.group() == "batch" {
            // Most run a client.
            let job = json::at(object, "/spec/jobTemplate").unwrap_or(object);
            let workload = read_template(job).and_then(Reading::workload);
            return workload.filter(|workload| workload.servers().next().is_some()).map(|_| Self::Job);
        }
        // A Template of OpenShift holds objects.
        let is_unknown = runs_redis(object) || list(object, "/objects").iter().any(runs_redis);
        is_unknown.then_some(Self::UnknownKind)
    }
}

/// Returns true if the name of a container's image is a placeholder, and it or the container's name suggests a server.
fn may_hide_server(container: &Value) -> bool {
    let image = text(container, "/image");
    // A placeholder for the registry or the tag hides no program.
    let name = image.rsplit('/').next().and_then(|last| last.split(':').next()).unwrap_or_default();
    if !is_to_be_filled_in(name) && !name.ends_with(['}', '>']) {
        return false;
    }
    let names = format!("{} {image}", text(container, "/name")).to_ascii_lowercase().replace("image", " ");
    let words: Vec<&str> = names.split(|letter: char| !letter.is_ascii_alphabetic()).collect();
    let runs_client = ["/command/0", "/args/0"].iter().any(|first| text(container, first).ends_with("-cli"));
    words.iter().any(|word| SERVERS.contains(word))
        && !words.iter().any(|word| COMPANIONS.contains(word))
        && !runs_client
}

/// Whether the Pods of a template run Redis, or may, whatever the kind of the object that holds it.
fn runs_redis(object: &Value) -> bool {
    match read_template(object) {
        Some(Reading::Workload(workload)) => !workload.is_dragonfly(),
        Some(Reading::Undecided(_)) => true,
        Some(Reading::NotRedis) | None => false,
    }
}

/// The Pods of an object's template, read as those of a Deployment; nothing where it has none.
fn read_template(object: &Value) -> Option<Reading> {
    let template =
        json::at(object, "/spec/template").filter(|template| json::at(template, "/spec/containers").is_some())?;
    let deployment = json!({"apiVersion": "apps/v1", "kind": "Deployment", "spec": {"template": template}});
    Some(Reading::of_object(&deployment, &Snapshot::new()))
}

impl Unjudged {
    /// Whether nothing is found on it.
    pub(crate) fn is_passed_over(&self) -> bool {
        !matches!(self.reason, Reason::Former(_))
    }

    /// Returns true if it is passed over and probably runs Redis.
    pub(super) fn is_server(&self) -> bool {
        self.is_passed_over() && self.reason != Reason::Kustomization
    }
}

/// Lists the resources of unsupported operators that own objects of a cluster. An audit has no right to list them.
pub(super) fn find_unjudged_owners(objects: impl Iterator<Item = Arc<Value>>) -> Vec<Unjudged> {
    let mut owners = BTreeSet::new();
    for object in objects.filter(|object| resource_of(object).is_none()) {
        let namespace = text(&object, "/metadata/namespace");
        for owner in list(&object, "/metadata/ownerReferences") {
            let name =
                ObjectRef::new(text(owner, "/apiVersion"), text(owner, "/kind"), namespace, text(owner, "/name"));
            if Kind::of(&name).is_none() && (is_enterprise_server(&name) || is_operators(&name, &Value::Null)) {
                owners.insert(name);
            }
        }
    }
    owners
        .into_iter()
        .map(|name| Unjudged { file: Arc::clone(&CLUSTER), line: 0, name, reason: Reason::Operator(Ruleset::V0_3) })
        .collect()
}

/// What is said of them: of each kind once, at its first object.
pub(crate) fn name_unjudged(unjudged: &[Unjudged]) -> Vec<Diagnostic> {
    let mut kinds: BTreeMap<(Reason, &str, &str), Vec<&Unjudged>> = BTreeMap::new();
    for one in unjudged {
        kinds.entry((one.reason, &one.name.api_version, &one.name.kind)).or_default().push(one);
    }
    let mut diagnostics = Vec::with_capacity(kinds.len());
    for of_kind in kinds.into_values() {
        let Some((first, others)) = of_kind.split_first() else { continue };
        let more = if others.is_empty() { String::new() } else { format!(", and {} more of its kind", others.len()) };
        let (name, version) = (&first.name, &first.name.api_version);
        let message = match first.reason {
            Reason::UnknownKind => {
                format!("{name}{more}: may run Redis, but a {} of {version} is not judged", name.kind)
            }
            Reason::Kustomization => {
                "a Kustomization is not judged: build it first: `kubectl kustomize … | plimsoll check -`".to_owned()
            }
            Reason::Job => format!("{name}{more}: runs a Redis server, but a {} is not judged", name.kind),
            Reason::Operator(_) => {
                format!("{name}{more}: not judged: its Redis operator ({}) is not supported", name.group())
            }
            Reason::Placeholder => format!(
                "{name}{more}: may run Redis and is not judged: its image is a placeholder; fill it in, and pipe the result \
                 to `plimsoll check -`"
            ),
            Reason::Former(now) => format!("{name}{more}: no API server serves {version} any more; judged as {now}"),
        };
        let start = Position { line: first.line, ..Position::START };
        let diagnostic = Diagnostic { message, ..Diagnostic::default() };
        diagnostics.push(if first.line == 0 {
            diagnostic
        } else {
            diagnostic.with_location(&first.file, Span::at(start))
        });
    }
    diagnostics
}
