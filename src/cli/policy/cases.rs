//! The test cases of `policy test`: manifests, and the expected admission result for each Redis workload in them.
//!
//! `cases/NAME/expect.yaml` lists the expectations. The optional `before.yaml` contains the objects that are already
//! stored; a workload that also appears there is sent as an update. Every other YAML file is a manifest. The extension
//! `.yml` works too.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value;

use super::files::{join_into_usage_error, list_yaml_files};
use crate::cli::args::text_file;
use crate::cli::failure::CliError;
use crate::engine::{Outcome, simulate_admission};
use crate::kubernetes::{Inventory, Lookup, ObjectRef, Seen, Snapshot};
use crate::manifests::{self, ManifestDocument, Manifests};
use crate::policy::{Labels, Policies, Ruleset, Typed};
use crate::report::CaseResult;
use crate::workload::Workload;
use crate::yaml::{Diagnostic, Path as YamlPath};

/// The file stems of a test case's `expect.yaml` and `before.yaml`, which are not read as manifests to admit.
const EXPECT: &str = "expect";
const BEFORE: &str = "before";
const CASE_FOLDER_DESCRIPTION: &str = "a folder with `expect.yaml` and manifests";

/// A test case of `policy test`, read from one folder under `cases/`.
#[derive(Debug)]
pub(crate) struct PolicyTestCase {
    name: String,
    expected: Vec<Expected>,
    /// The ruleset of `expect.yaml`, or else the oldest pin. A newer rule fails the case only if the case names it.
    ruleset: Ruleset,
    objects: Vec<Arc<Value>>,
    before: Vec<Arc<Value>>,
    /// The objects of the manifests and of `before.yaml` together, for the engine's look-ups.
    snapshot: Snapshot,
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Expect {
    /// The version of the rules that the case was written for, such as "0.13".
    ruleset: Option<String>,
    workloads: Vec<Expected>,
}

/// What is expected of one workload. The lists hold rule ids, all of them.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Expected {
    kind: String,
    #[serde(default)]
    namespace: String,
    name: String,
    /// Nothing is denied where this is not there.
    #[serde(default)]
    denied: Vec<String>,
    /// Not looked at where this is not there.
    warned: Option<Vec<String>>,
    /// Not looked at where this is not there.
    patched: Option<Vec<String>>,
}

impl PolicyTestCase {
    /// Reads all test cases in `folder`, sorted by name. The expectations may name the rules of `policies`.
    pub(crate) fn read_all_in_folder(folder: &Path, policies: &Policies) -> Result<Vec<Self>, CliError> {
        const EXPECTED: &str = "a folder `cases` with a folder for each case, beside the policies";
        let usage = |message: String| CliError::Usage(format!("{}: {message}", folder.display()));
        let entries =
            fs::read_dir(folder).map_err(|error| usage(text_file::describe_read_error(&error, false, EXPECTED)))?;
        let mut folders: Vec<PathBuf> = entries.flatten().map(|entry| entry.path()).collect();
        folders.retain(|path| path.is_dir());
        folders.sort();
        if folders.is_empty() {
            return Err(usage(format!("holds no case; expected {EXPECTED}")));
        }
        folders.iter().map(|folder| Self::read_from_folder(folder, policies)).collect()
    }

    fn read_from_folder(folder: &Path, policies: &Policies) -> Result<Self, CliError> {
        let (mut expect, mut before, mut manifests) = (Vec::new(), Vec::new(), Vec::new());
        for path in list_yaml_files(folder, CASE_FOLDER_DESCRIPTION)? {
            match path.file_stem().and_then(OsStr::to_str) {
                Some(EXPECT) => expect.push(path),
                Some(BEFORE) => before.push(path),
                _ => manifests.push(path),
            }
        }
        let usage = |message: &str| CliError::Usage(format!("{}: {message}", folder.display()));
        let (expected, written_for) = match expect.as_slice() {
            [path] => read_expect_file(path, policies)?,
            [] => return Err(usage("holds no `expect.yaml`, which lists the workloads and what is expected of them")),
            _ => return Err(usage("holds both `expect.yaml` and `expect.yml`; one is expected")),
        };
        let (objects, before) = (read_manifest_objects(&manifests)?, read_manifest_objects(&before)?);
        Ok(Self {
            name: folder.file_name().map(|name| name.to_string_lossy().into_owned()).unwrap_or_default(),
            expected,
            ruleset: Ruleset::in_force(written_for.or_else(|| policies.list_pins().min())),
            snapshot: Snapshot::complete(objects.iter().chain(&before)),
            objects,
            before,
        })
    }

    /// Simulates admission for the case's workloads, and compares the results with the expectations.
    pub(crate) fn run(&self, policies: &Policies) -> CaseResult {
        CaseResult {
            name: self.name.clone(),
            wrong: self.list_unmet_expectations(policies),
            notes: self.list_unused_before_yaml_notes(),
        }
    }

    /// Returns one message for each difference between the admission results and `expect.yaml`.
    fn list_unmet_expectations(&self, policies: &Policies) -> Vec<String> {
        let mut mismatches = Vec::new();
        let policies = &policies.clone().with_namespaces(self.collect_namespace_labels());
        let workloads: Vec<&Arc<Value>> = self
            .objects
            .iter()
            .filter(|object| policies.parse_redis_workload_using_image_aliases(object, self).is_some())
            .collect();
        for expected in &self.expected {
            match workloads.iter().find(|object| expected.refers_to(&ObjectRef::of(object))) {
                Some(object) => {
                    mismatches
                        .extend(expected.list_mismatches(&self.simulate_admission_of(policies, object), self.ruleset));
                }
                None => mismatches
                    .push(format!("{}: is not a Redis workload among the manifests", expected.format_workload_name())),
            }
        }
        for name in workloads.iter().map(|object| ObjectRef::of(object)) {
            if !self.expected.iter().any(|expected| expected.refers_to(&name)) {
                mismatches.push(format!("{name}: expect.yaml does not say what is expected of it"));
            }
        }
        mismatches
    }

    /// Returns a note for each workload in `before.yaml` that no manifest updates, which may be a mistake.
    fn list_unused_before_yaml_notes(&self) -> Vec<String> {
        let manifests: BTreeSet<ObjectRef> = self.objects.iter().map(|object| ObjectRef::of(object)).collect();
        let mut notes = Vec::new();
        for object in &self.before {
            let name = ObjectRef::of(object);
            if !manifests.contains(&name) && Workload::read(object, self).is_some() {
                notes.push(format!("{name} of before.yaml: no manifest has this name, so it is not updated"));
            }
        }
        notes
    }

    /// Returns the labels of each Namespace in the test case, since a policy may match on these labels.
    fn collect_namespace_labels(&self) -> BTreeMap<String, Labels> {
        let all = self.objects.iter().chain(&self.before);
        all.filter_map(|object| manifests::read_namespace_name_and_labels(object)).collect()
    }

    fn simulate_admission_of(&self, policies: &Policies, object: &Arc<Value>) -> Outcome {
        let target = ObjectRef::of(object);
        let old = self.before.iter().find(|before| ObjectRef::of(before) == target);
        simulate_admission(policies, object, old, self)
    }
}

/// Reads and validates an `expect.yaml`. Returns its expectations, and the ruleset that it names.
fn read_expect_file(path: &Path, policies: &Policies) -> Result<(Vec<Expected>, Option<Ruleset>), CliError> {
    let (name, text) = text_file::read_text_file(path, "what is expected of the workloads")?;
    let read = Typed::<Expect>::read(&name, &text).map_err(|errors| join_into_usage_error(&errors.0))?;
    let mut errors = Vec::new();
    let mut ruleset = None;
    match read.value.ruleset.as_deref().map(str::parse::<Ruleset>).transpose() {
        Ok(named) => ruleset = named,
        Err(error) => errors.push(Diagnostic::new(YamlPath::root("ruleset"), error.to_string())),
    }
    for (index, expected) in read.value.workloads.iter().enumerate() {
        let at = YamlPath::root("workloads").index(index);
        if read
            .value
            .workloads
            .iter()
            .take(index)
            .any(|other| other.format_workload_name() == expected.format_workload_name())
        {
            let message = format!(
                "{} is listed twice; write one entry with all that is expected",
                expected.format_workload_name()
            );
            errors.push(Diagnostic::new(at.clone(), message));
        }
        for (field, rules) in expected.list_rule_ids_by_field() {
            for (index, rule) in rules.iter().enumerate() {
                let at = at.key(field).index(index);
                errors.extend(policies.unknown_rule(rule).map(|message| Diagnostic::new(at, message)));
            }
        }
    }
    if errors.is_empty() {
        Ok((read.value.workloads, ruleset))
    } else {
        Err(join_into_usage_error(&read.with_spans(errors)))
    }
}

fn read_manifest_objects(paths: &[PathBuf]) -> Result<Vec<Arc<Value>>, CliError> {
    let manifests = Manifests::read_keeping_all_objects(paths);
    match manifests.diagnostics.first().or(manifests.skipped.first()) {
        Some(diagnostic) => Err(CliError::Usage(diagnostic.to_string())),
        None => Ok(manifests.documents.into_iter().map(ManifestDocument::into_object).collect()),
    }
}

/// A test case acts as a cluster that contains only the case's objects. No Pods run in that cluster; a workload that is
/// in `before.yaml` is sent as an update.
impl Inventory for PolicyTestCase {
    fn look(&self, lookup: &Lookup) -> Seen<&[Arc<Value>]> {
        self.snapshot.look(lookup)
    }
}

impl Expected {
    fn refers_to(&self, object: &ObjectRef) -> bool {
        self.kind == object.kind && self.name == object.name && self.namespace == object.namespace
    }

    fn format_workload_name(&self) -> String {
        ObjectRef::new("", &self.kind, &self.namespace, &self.name).to_string()
    }

    /// Returns each list of expected rule ids that is set, with its field name: `denied`, `warned` or `patched`.
    fn list_rule_ids_by_field(&self) -> impl Iterator<Item = (&'static str, &[String])> {
        let lists =
            [("denied", Some(&self.denied)), ("warned", self.warned.as_ref()), ("patched", self.patched.as_ref())];
        lists.into_iter().filter_map(|(field, rules)| Some((field, rules?.as_slice())))
    }

    fn list_mismatches(&self, outcome: &Outcome, ruleset: Ruleset) -> Vec<String> {
        let mut mismatches = Vec::new();
        for (field, rules) in self.list_rule_ids_by_field() {
            let actual = match field {
                "denied" => &outcome.denied,
                "warned" => &outcome.warned,
                _ => &outcome.patched,
            };
            let mut expected: BTreeSet<String> = rules.iter().cloned().collect();
            expected.retain(|id| !crate::rules::DELETED.contains(&id.as_str()));
            let mut actual: BTreeSet<String> = actual.iter().cloned().collect();
            actual.retain(|id| {
                expected.contains(id)
                    || crate::rules::entry(id).is_none_or(|entry| ruleset.has_rule_since(entry.info.since))
            });
            if expected != actual {
                let (expected, actual) = (format_rule_id_list(&expected), format_rule_id_list(&actual));
                mismatches
                    .push(format!("{}: {field}: expected {expected}, found {actual}", self.format_workload_name()));
            }
        }
        if outcome.unsettled {
            mismatches
                .push(format!("{}: its fixes did not settle, so nothing is patched", self.format_workload_name()));
        }
        mismatches
    }
}

fn format_rule_id_list(rule_ids: &BTreeSet<String>) -> String {
    format!("[{}]", rule_ids.iter().map(String::as_str).collect::<Vec<_>>().join(", "))
}
