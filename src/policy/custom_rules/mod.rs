//! Custom rules: CEL expressions in a `RedisPolicy`, evaluated on the workload model that `inspect` prints.
//!
//! As in Kubernetes' `ValidatingAdmissionPolicy`, an expression states a requirement, and a false result is a finding.
//! Expressions are type-checked on loading, and bounded in size and cost. If an expression fails, or reads a fact that
//! is unknown, the finding is `unknown-fact`. `docs/custom-rules.md` is the guide for authors.

mod on_demand;
mod samples;
mod words;
mod workload;

use std::collections::BTreeSet;
use std::sync::Arc;

use ::cel::Context;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::Deserialize;
use serde_json::Value;

pub(crate) use self::workload::can_custom_rules_read_objects_of_kind;
use self::workload::{LANGUAGE, SERVERS_FIELD};
use super::action::Action;
use super::api::keywords::UNTYPED;
use crate::cel::{self, CelExpression, EvalError};
use crate::kubernetes::{MAX_LABEL_BYTES, Pointer, is_valid_custom_rule_name};
use crate::purpose::KnownPurpose;
use crate::rules::{Finding, Identity, RuleId, Scene, Severity, UNKNOWN_FACT};
use crate::workload::{Config, Fact, Needs, Workload};
use crate::yaml::{Diagnostic, Path};

/// The maximum number of custom rules in one policy.
const MAX_RULES: usize = 64;
/// The maximum number of CEL evaluation steps that all custom rules of a policy may take on one workload.
const MAX_COST: u64 = 400_000;
/// The maximum length of a custom rule's message, in characters.
const MAX_MESSAGE_LENGTH: usize = 256;

/// A custom rule as it is written.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct RawCustomRule {
    /// Its name within the policy, in kebab-case: it names what is wrong.
    pub(crate) name: String,
    /// What must hold: a CEL expression over `workload`.
    pub(crate) expression: String,
    /// What is wrong where it does not hold, on one line.
    pub(crate) message: String,
    /// A CEL expression that makes a better message; where it fails, `message` is used.
    pub(crate) message_expression: Option<String>,
    /// How bad it is: medium where unset.
    pub(crate) severity: Option<Severity>,
    /// deny, warn, audit or off: warn where unset. There is no fix, so there is no mutate.
    #[serde(default)]
    #[schemars(schema_with = "build_schema_of_custom_rule_action_field")]
    pub(crate) action: Option<Action>,
}

/// Returns the schema of a custom rule's `action`. The CRD leaves the field untyped, as for built-in rules, because
/// kubectl reads a bare `off` as `false`.
fn build_schema_of_custom_rule_action_field(_: &mut SchemaGenerator) -> Schema {
    json_schema!({"type": "string", "enum": ["deny", "warn", "audit", "off"], UNTYPED: true})
}

/// A rule from a policy's `customRules`, with its CEL expressions compiled.
#[derive(Debug, Clone)]
pub(crate) struct CustomRule {
    id: RuleId,
    pub(super) name: String,
    severity: Severity,
    action: Action,
    message: String,
    expression: Arc<CelExpression>,
    message_expression: Option<Arc<CelExpression>>,
}

/// Compiles the custom rules of a policy, and appends their errors to `diagnostics`. A rule whose expressions don't
/// compile is skipped. `path` is the position of the list in the policy.
pub(crate) fn compile_custom_rules(
    policy_name: &str,
    raw_rules: &[RawCustomRule],
    path: &Path,
    diagnostics: &mut Vec<Diagnostic>,
) -> Vec<CustomRule> {
    let (mut rules, mut names) = (Vec::new(), BTreeSet::new());
    if raw_rules.len() > MAX_RULES {
        let message = format!("there are {} custom rules; at most {MAX_RULES} are allowed", raw_rules.len());
        diagnostics.push(Diagnostic::new(path.clone(), message));
        return rules;
    }
    for (index, raw) in raw_rules.iter().enumerate() {
        let path = path.index(index);
        if !names.insert(raw.name.as_str()) {
            let message = format!("there are two custom rules `{}`", raw.name);
            diagnostics.push(Diagnostic::new(path.key("name"), message));
        }
        diagnostics.extend(
            list_invalid_fields_with_error_messages(raw)
                .into_iter()
                .map(|(field, message)| Diagnostic::new(path.key(field), message)),
        );
        let expression = take_compiled_expression_or_add_diagnostic(
            &path.key("expression"),
            CelExpression::compile_condition(&LANGUAGE, &raw.expression),
            diagnostics,
        );
        // If a rule's `expression` doesn't compile, its `messageExpression` is skipped, because that is type-checked
        // against the `expression`.
        let Some(expression) = expression else { continue };
        let message =
            raw.message_expression.as_ref().map(|text| CelExpression::compile_message(&LANGUAGE, text, &expression));
        let message = message.map(|message| {
            take_compiled_expression_or_add_diagnostic(&path.key("messageExpression"), message, diagnostics)
        });
        if message.as_ref().is_some_and(Option::is_none) {
            continue;
        }
        rules.push(CustomRule {
            id: RuleId::custom(policy_name, &raw.name),
            name: raw.name.clone(),
            severity: raw.severity.unwrap_or(Severity::Medium),
            action: raw.action.unwrap_or(Action::Warn),
            message: raw.message.trim().to_owned(),
            expression: Arc::new(expression),
            message_expression: message.flatten().map(Arc::new),
        });
    }
    let cost: u64 = rules.iter().map(CustomRule::max_evaluation_steps).sum();
    if cost > MAX_COST {
        let message = format!(
            "custom rules could take {cost} steps together; at most {MAX_COST} are allowed: \
             put fewer loops within one another, or leave out a rule"
        );
        diagnostics.push(Diagnostic::new(path.clone(), message));
    }
    rules
}

/// Returns the compiled expression; on an error, appends a diagnostic at the faulty character and returns `None`.
fn take_compiled_expression_or_add_diagnostic(
    field_path: &Path,
    expression: Result<CelExpression, cel::CompileError>,
    diagnostics: &mut Vec<Diagnostic>,
) -> Option<CelExpression> {
    match expression {
        Ok(expression) => Some(expression),
        Err(error) => {
            let path =
                error.at.map_or_else(|| field_path.clone(), |place| field_path.with_character_offset(place.characters));
            diagnostics.push(Diagnostic::new(path, error.to_string()));
            None
        }
    }
}

/// Validates a custom rule's `name`, `message` and `action`. Returns each error as a field name and a message.
fn list_invalid_fields_with_error_messages(raw_rule: &RawCustomRule) -> Vec<(&'static str, String)> {
    let mut diagnostics = Vec::new();
    if !is_valid_custom_rule_name(&raw_rule.name) {
        let name = raw_rule.name.escape_debug();
        let message = format!(
            "`{name}` is not a valid name of a rule: use lower-case letters, digits and hyphens, {MAX_LABEL_BYTES} at most"
        );
        diagnostics.push(("name", message));
    }
    let length = raw_rule.message.trim().chars().count();
    if length == 0 {
        diagnostics.push(("message", "is empty; say what is wrong".to_owned()));
    } else if length > MAX_MESSAGE_LENGTH {
        diagnostics.push(("message", format!("has {length} characters; at most {MAX_MESSAGE_LENGTH} are allowed")));
    } else if !is_non_empty_single_line_within_message_limit(raw_rule.message.trim()) {
        diagnostics.push(("message", "takes one line without control characters".to_owned()));
    }
    if raw_rule.action == Some(Action::Mutate) {
        diagnostics.push(("action", "is deny, warn, audit or off: a custom rule has no fix".to_owned()));
    }
    diagnostics
}

fn is_non_empty_single_line_within_message_limit(text: &str) -> bool {
    !text.trim().is_empty() && text.chars().count() <= MAX_MESSAGE_LENGTH && !text.chars().any(char::is_control)
}

impl CustomRule {
    pub(crate) fn id(&self) -> &RuleId {
        &self.id
    }

    pub(crate) fn action(&self) -> Action {
        self.action
    }

    fn reads_server_count(&self) -> bool {
        self.expression.reads_fact(SERVERS_FIELD)
            || self.message_expression.as_ref().is_some_and(|message| message.reads_fact(SERVERS_FIELD))
    }

    fn max_evaluation_steps(&self) -> u64 {
        let message = self.message_expression.as_ref().map_or(0, |expression| expression.cost);
        self.expression.cost.saturating_add(message)
    }

    /// Evaluates the rule. Adds a finding if the expression is false, or an `unknown-fact` finding if evaluation fails.
    pub(crate) fn add_finding_if_expression_is_false_or_fails(
        &self,
        context: &Context,
        findings: &mut Vec<Finding>,
        workload: &Workload,
    ) {
        if workload.is_dragonfly() {
            return; // A workload with only Dragonfly is skipped, because custom rules are written for Redis' model.
        }
        match self.expression.evaluate_to_bool(context) {
            Ok(true) => {}
            Ok(false) => {
                let computed =
                    self.message_expression.as_ref().and_then(|computed| computed.evaluate_to_string(context).ok());
                let message = computed
                    .map(|text| text.trim().to_owned())
                    .filter(|text| is_non_empty_single_line_within_message_limit(text));
                let message = message.unwrap_or_else(|| self.message.clone());
                findings.push(self.build_finding(workload, message));
            }
            Err(error) => findings.push(self.build_unknown_fact_finding_for_failed_expression(workload, &error)),
        }
    }

    fn build_finding(&self, workload: &Workload, message: String) -> Finding {
        let identity =
            Identity { rule: self.id.clone(), workload: workload.object.clone(), subject: self.name.clone() };
        Finding::new(identity, self.severity, workload.place(Pointer::root()), message)
    }

    /// Builds the `unknown-fact` finding for a custom rule whose expression failed. The finding's `needs` lists the
    /// missing inputs of the unknown facts that the expression reads, or else describes the error.
    fn build_unknown_fact_finding_for_failed_expression(&self, workload: &Workload, error: &EvalError) -> Finding {
        let unknown_facts = workload.unknown.iter().filter(|unknown| self.expression.reads_fact(unknown.fact.field()));
        let mut needs: Vec<Needs> = unknown_facts.map(|unknown| unknown.needs.clone()).collect();
        needs.dedup();
        let needs = if needs.is_empty() && self.expression.reads_fact(SERVERS_FIELD) {
            Needs::thing("the other workloads of this Redis, which only `check` and `audit` read")
        } else if needs.is_empty() {
            Needs::thing("an expression that can be answered: {}")
                .with_custom_reason_for_unknown_fact("the expression can't be evaluated: {}")
                .with(error.to_string())
        } else {
            Needs::All(needs.into())
        };
        let message = format!("{} could not be answered: {error}", self.id);
        let identity =
            Identity { rule: UNKNOWN_FACT.into(), workload: workload.object.clone(), subject: self.id.to_string() };
        Finding::new(identity, Severity::Info, workload.place(Pointer::root()), message).needs(needs)
    }
}

/// The input of all custom rules for one workload: the model as JSON, and the names of its unknown facts.
pub(crate) struct CustomRuleInput {
    model: Value,
    unseen: Vec<&'static str>,
}

impl CustomRuleInput {
    pub(crate) fn from_workload(workload: &Workload) -> Self {
        Self {
            model: workload.to_json(),
            unseen: workload.unknown.iter().map(|unknown| unknown.fact.field()).collect(),
        }
    }

    /// Adds the CEL fields that `inspect` does not print, such as the security context and labels. Annotations and
    /// Redis directives are added only for the keys that `rules` read.
    pub(crate) fn with_pod_fields_metadata_and_directives(
        mut self,
        workload: &Workload,
        object: &Value,
        rules: &[CustomRule],
    ) -> Self {
        let Some(model) = self.model.as_object_mut() else { return self };
        on_demand::add_priority_class_security_context_version_and_init_containers(model, workload, object);
        let expressions = rules.iter().flat_map(|rule| rule.message_expression.iter().chain([&rule.expression]));
        let keys: Vec<&String> = expressions.flat_map(|expression| &expression.keys).collect();
        if !keys.is_empty() {
            on_demand::add_all_labels_and_requested_annotations(model, workload, object, &keys);
            let directives =
                keys.iter().map(|key| ((*key).clone(), read_directive_as_json_or_false_if_unknown(workload, key)));
            model.insert("directives".to_owned(), directives.collect());
        }
        self
    }

    /// Adds the CEL field `workload.servers`, the number of Redis servers, but only if a rule reads it, because
    /// counting has to read other workloads.
    pub(crate) fn with_server_count_if_any_rule_reads_it(mut self, scene: &Scene, rules: &[CustomRule]) -> Self {
        if !rules.iter().any(CustomRule::reads_server_count) {
            return self;
        }
        match (scene.count_all_servers(), self.model.as_object_mut()) {
            (Some(0), _) => {}
            (Some(count), Some(model)) => {
                model.insert(SERVERS_FIELD.to_owned(), count.into());
            }
            _ => self.unseen.push(SERVERS_FIELD),
        }
        self
    }

    pub(crate) fn with_purpose(mut self, purpose: Option<&KnownPurpose>) -> Self {
        if let Some(model) = self.model.as_object_mut() {
            model.insert("purpose".to_owned(), serde_json::json!(purpose));
        }
        self
    }

    /// Returns the CEL evaluation context, which all custom rules of a policy can share.
    pub(crate) fn to_cel_context(&self) -> Context<'_, '_> {
        LANGUAGE.build_evaluation_context(&self.model, &self.unseen)
    }
}

/// Returns the value of a Redis directive for CEL: a string, null if unset, or `false` if unknown. The value comes from
/// the server, or from the Sentinel if the workload has no server.
fn read_directive_as_json_or_false_if_unknown(workload: &Workload, directive_name: &str) -> Value {
    let container =
        workload.servers().chain(workload.redis_containers()).find_map(|container| container.config.as_ref());
    match container.map(|config| config.directive(directive_name)) {
        Some(Fact::Set(setting)) => setting.value.into(),
        // Only a known directive is null when unset. A misspelt name must not pass as unset, and so counts as unknown.
        Some(Fact::Unset) if Config::is_known_directive_name(directive_name) => Value::Null,
        Some(Fact::Unset | Fact::Unknown(_)) | None => false.into(),
    }
}

/// A compiled CEL condition outside any policy, for benchmarks and for callers that test many workloads against it.
#[derive(Debug)]
pub struct Condition(CelExpression);

impl Condition {
    /// Parses and type-checks `text` as the `expression` of a custom rule.
    ///
    /// # Errors
    /// Returns the syntax or type error, with its position in `text`.
    pub fn parse(text: &str) -> Result<Self, cel::CompileError> {
        CelExpression::compile_condition(&LANGUAGE, text).map(Self)
    }

    /// Returns true if the condition is true for `workload`. Each call converts the workload to JSON.
    ///
    /// # Errors
    /// Fails if the expression reads an unknown fact, or can't be evaluated.
    pub fn holds(&self, workload: &Workload) -> Result<bool, EvalError> {
        let facts = CustomRuleInput::from_workload(workload);
        self.0.evaluate_to_bool(&facts.to_cel_context())
    }
}

#[cfg(test)]
mod tests;
