//! Converts reports to JSON. The formats are stable, and have schemas in `docs/schemas/`.

mod difference;
mod impact;
mod marks;

use schemars::generate::SchemaSettings;
use schemars::transform::RecursiveTransform;
use schemars::{JsonSchema, Schema};
use serde::Serialize;
use serde_json::{Map, Value, json};

use crate::policy::{Policies, Target};
use crate::purpose::KnownPurpose;
use crate::report::Model;
use crate::report::format::ToJson;
use crate::report::rule_table::RuleTable;
use crate::report::snapshot::SnapshotView;
use crate::rules::{ClientEndpoint, RuleInfo};
use crate::workload::WorkloadView;

/// The value of the field `version` in the JSON output.
const VERSION: u32 = 1;

#[derive(Debug, Serialize, JsonSchema)]
#[schemars(
    deny_unknown_fields,
    title = "What `plimsoll inspect -o json` prints",
    extend("$id" = "https://plimsoll.dev/schemas/inspect.schema.json"),
)]
struct Models<'a> {
    #[schemars(extend("const" = VERSION))]
    version: u32,
    workloads: Vec<ModelView<'a>>,
    /// The workloads that run Dragonfly, of which Redis' settings say nothing. Absent if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    dragonflies: Vec<ModelView<'a>>,
}

impl<'a> Models<'a> {
    fn new(models: &'a [Model]) -> Self {
        let mut output = Self { version: VERSION, workloads: Vec::new(), dragonflies: Vec::new() };
        for model in models {
            let list = if model.workload.is_dragonfly() { &mut output.dragonflies } else { &mut output.workloads };
            list.push(ModelView::new(model));
        }
        output
    }
}

/// One Redis workload. A field is null where it is unset; an unknown one is null too, and is named under `unknown`.
#[derive(Debug, Serialize, JsonSchema)]
#[schemars(deny_unknown_fields, rename = "workload")]
struct ModelView<'a> {
    #[serde(flatten)]
    workload: WorkloadView<'a>,
    /// Where clients connect; null without a Service, and for servers that clients must not use directly.
    endpoint: Option<&'a ClientEndpoint>,
    /// Absent if it is neither declared nor inferred.
    #[serde(skip_serializing_if = "Option::is_none")]
    purpose: Option<&'a KnownPurpose>,
    /// One for each server that is known to fork, and has a memory limit.
    snapshots: Vec<SnapshotView<'a>>,
}

impl<'a> ModelView<'a> {
    fn new(model: &'a Model) -> Self {
        let workload = &model.workload;
        let snapshots = workload.servers().filter_map(|server| SnapshotView::for_server(workload, server)).collect();
        Self {
            workload: WorkloadView { component: model.component.as_deref(), ..workload.view() },
            endpoint: model.endpoint.as_ref(),
            purpose: model.purpose.as_ref(),
            snapshots,
        }
    }
}

/// Builds the output of `inspect -o json`. The schema is `docs/schemas/inspect.schema.json`.
impl ToJson for [Model] {
    fn to_json(&self) -> Value {
        json!(Models::new(self))
    }
}

/// Returns the JSON Schema of the output of `inspect -o json`.
#[must_use]
pub fn models_schema() -> Value {
    let settings =
        SchemaSettings::draft2020_12().for_serialize().with_transform(RecursiveTransform(join_description_lines));
    settings.into_generator().into_root_schema_for::<Models>().to_value()
}

/// Joins the lines of a schema's description, which come from a wrapped doc comment, into one line.
fn join_description_lines(schema: &mut Schema) {
    if let Some(Value::String(description)) = schema.get_mut("description") {
        *description = description.replace('\n', " ");
    }
}

/// Builds the output of `rules -o json`: each rule with its action in each profile.
impl ToJson for RuleTable {
    fn to_json(&self) -> Value {
        rules_to_json(&self.rules, &self.profiles)
    }
}

fn rules_to_json(rules: &[RuleInfo], profiles: &[(&str, Policies)]) -> Value {
    let rules: Vec<Value> = rules.iter().map(|rule| rule_to_json(rule, profiles)).collect();
    json!({"version": VERSION, "rules": rules})
}

fn rule_to_json(rule: &RuleInfo, profiles: &[(&str, Policies)]) -> Value {
    let mut actions = Map::new();
    for (name, policies) in profiles {
        let (action, otherwise) = policies.of(&Target::namespace("")).action(rule.id, rule.severity);
        actions.insert((*name).to_owned(), json!({"action": action, "otherwise": otherwise}));
    }
    json!({
        "id": rule.id,
        "group": rule.group,
        "severity": rule.severity,
        "summary": rule.summary.trim(),
        "fix": rule.fix.symbol(),
        "doors": rule.doors.to_string(),
        "actions": actions,
    })
}
