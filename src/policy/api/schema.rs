//! The serde types of `RedisPolicy` and `RedisPolicyException`. The CRDs, the validation and the parsing all derive
//! from these types, and `kubectl explain` shows the comments on their fields.

use std::collections::BTreeMap;
use std::fmt;
use std::marker::PhantomData;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::{self, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::{Map, Value, json};

use super::images::{ImageAlias, MAX_IMAGES};
use super::matching::RawMatch;
use crate::policy::action::{Action, Mode};
use crate::policy::custom_rules::RawCustomRule;
use crate::purpose::Purpose;
use crate::rules::{self, Existing, Ratio, Severity};

/// The API group of `RedisPolicy` and `RedisPolicyException`.
pub(crate) const GROUP: &str = "plimsoll.dev";
/// The `apiVersion` of `RedisPolicy` and `RedisPolicyException`.
pub(crate) const API_VERSION: &str = "plimsoll.dev/v1alpha1";
/// The Kubernetes `kind` of a policy object.
pub(crate) const POLICY: &str = "RedisPolicy";
/// The Kubernetes `kind` of an exception object.
pub(crate) const EXCEPTION: &str = "RedisPolicyException";

/// The number of days for which an exception is honoured if the policy sets no `exceptions.maxDays`.
pub(crate) const EXCEPTION_DAYS: u16 = 90;
/// The largest value that a policy may set for `exceptions.maxDays`.
pub(crate) const MAX_EXCEPTION_DAYS: u16 = 3650;

/// What is wanted of the Redis workloads that this policy matches. The highest matching policy wins whole; where none
/// matches, the profile holds that the webhook was started with.
#[derive(Debug, Clone, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub(crate) struct RawSpec {
    /// The shipped profile that this policy starts from. What is written here goes over it, rule by rule. Unset: the
    /// installation's profile, or baseline if that is cache.
    pub(crate) extends: Option<ProfileName>,
    /// Of all policies that match a workload the one with the highest priority holds, alone. No two policies may have the
    /// same.
    pub(crate) priority: i32,
    /// Which workloads this policy is for: those that meet all of what is written. Empty: all.
    #[serde(rename = "match")]
    pub(crate) matches: RawMatch,
    /// How far this policy may go.
    pub(crate) mode: Option<Mode>,
    /// How maxmemory is derived from the memory limit.
    pub(crate) maxmemory: RawMaxmemory,
    /// The version, such as 0.13, to which the rules are pinned: a newer rule only warns. Unset: the installation's.
    #[schemars(length(max = 32), extend("x-kubernetes-validations" = [
        {"rule": r"self.matches('^([0-9]{1,4}[.][0-9]{1,4}|latest)?$')", "message": "write a number, such as 0.13, or latest"}
    ]))]
    pub(crate) ruleset: Option<String>,
    /// The purpose of the servers. A workload's annotation `plimsoll.dev/purpose` can only make it
    /// stricter.
    pub(crate) purpose: Option<Purpose>,
    /// How a derived maxmemory gets to the server.
    pub(crate) delivery: Option<DeliveryMode>,
    /// Where the fixes of a workload are written: into the `workload`, or into its `pods`, which Argo CD does not take for
    /// drift. Unset: the installation's.
    pub(crate) write_to: Option<FixDestination>,
    /// What happens where a Safe fix would replace a value that the user wrote.
    pub(crate) replaces: Option<Replaces>,
    /// What happens to a request when its review fails by an internal error of Plimsoll.
    pub(crate) on_error: Option<OnError>,
    /// What happens to a request whose object takes more memory or time than one review may.
    pub(crate) on_budget: Option<OnBudget>,
    /// The strongest answer to a workload that is created again over its own claim or Pods. Unset: the profile's, which is
    /// `warn` for bounded.
    pub(crate) on_recovery: Option<OnRecovery>,
    /// What is done about the findings of each rule, by the rule's id: an action (`deny`), or an action with more
    /// (`{action: mutate, otherwise: warn, severities: {high: deny}, params: {…}}`). `plimsoll rules` lists them all.
    #[schemars(schema_with = "rules_schema")]
    pub(crate) rules: BTreeMap<String, RawRule>,
    /// Rules of your own, in CEL over the model of a workload.
    pub(crate) custom_rules: Vec<RawCustomRule>,
    /// Private images and mirrors, each with the public image that it behaves as. The first match counts. Images that
    /// Plimsoll knows are always read as themselves.
    #[schemars(length(max = MAX_IMAGES))]
    pub(crate) images: Vec<ImageAlias>,
    /// Whose RedisPolicyExceptions are honoured.
    pub(crate) exceptions: RawExceptions,
    /// Users whose requests are neither patched nor denied nor warned of under this policy: exact names, or with a `*` at
    /// the end all that start alike, such as `system:serviceaccount:platform:*`.
    pub(crate) exempt_users: Vec<String>,
}

/// The shipped profiles.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum ProfileName {
    /// For everybody: it kills nothing that works.
    Baseline,
    /// For data sets that must survive.
    Production,
    /// For caches whose loss is acceptable.
    Cache,
    /// As production, with `derive: resilient`.
    Resilient,
    /// As resilient, but it refuses only a server that can't work or can't be bounded.
    Bounded,
}

impl ProfileName {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Baseline => "baseline",
            Self::Production => "production",
            Self::Cache => "cache",
            Self::Resilient => "resilient",
            Self::Bounded => "bounded",
        }
    }
}

/// How maxmemory is derived.
#[derive(Debug, Clone, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub(crate) struct RawMaxmemory {
    /// The way it is derived. `resilient` gives (limit - 12Mi) / 2.1, or / 1.6 where the server never forks, and limits the
    /// buffers of replicas and clients with it.
    pub(crate) derive: Option<Derive>,
    /// The share of the memory limit that maxmemory may take at most: above 0, up to 1. Profiles say 0.75.
    pub(crate) ratio: Option<Ratio>,
    /// Writes a second to expect while a snapshot runs, 200 where unset: what `headroom` leaves room for.
    pub(crate) writes_per_second: Option<u32>,
    /// Seconds that a snapshot takes. Where unset, maxmemory at 100 MB/s, and slower under a CPU limit below one core.
    pub(crate) snapshot_seconds: Option<u32>,
    /// Whether a maxmemory of the user's above the ratio is lowered to it.
    #[serde(rename = "override")]
    pub(crate) override_: Option<bool>,
    /// What becomes of servers that run without a maxmemory of Plimsoll's, at a rollout that their user makes anyway. The
    /// annotation `plimsoll.dev/adopt: "true"` on a workload is `atRollout` for that one.
    pub(crate) existing: Option<Existing>,
}

/// How maxmemory is derived.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Derive {
    /// The ratio of the memory limit.
    Ratio,
    /// What is left of the memory limit after fragmentation, a fork and the replica buffers, never above the ratio.
    Headroom,
    /// What leaves room for a fork under any writes, never above the ratio. The buffers of replicas and clients
    /// are limited with it.
    Resilient,
}

/// How a derived maxmemory gets to the server.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum DeliveryMode {
    /// Where it takes effect: arguments, environment, the operator's field or an overlay of the configuration.
    Auto,
    /// In the mounted ConfigMap.
    ConfigMap,
    /// Not at all: the finding follows `otherwise`.
    Deny,
}

/// Where the fixes of a workload are written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum FixDestination {
    /// Into its Pod template.
    Workload,
    /// Into an annotation of its Pod template, and from there into each Pod that is created.
    Pods,
}

/// What happens where a Safe fix would replace a value that the user wrote.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Replaces {
    /// It is replaced.
    Mutate,
    /// The object is refused, with the fix shown: for manifests that a GitOps tool would put back.
    Deny,
}

/// What happens to a request when one review fails by an internal error.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum OnError {
    /// It passes, with a warning.
    Allow,
    /// It is refused.
    Deny,
}

/// What happens to a request whose object takes more memory or time than one review may.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum OnBudget {
    /// It passes unchecked, with a warning.
    Warn,
    /// It is refused, unless what is stored takes too much as well or the Pods stay as they are.
    Deny,
}

/// The strongest answer to a workload that is created again.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum OnRecovery {
    /// It is never refused.
    Warn,
    /// It is refused like a new one, except for a fix that is held back to protect its data.
    Deny,
}

/// Whose exceptions are honoured.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub(crate) struct RawExceptions {
    /// The namespaces in which a RedisPolicyException counts; empty: none. Who may write there may exempt workloads.
    pub(crate) namespaces: Vec<String>,
    /// The most days, from its creation, that an exception holds, whatever it says itself.
    #[schemars(range(min = 1, max = MAX_EXCEPTION_DAYS))]
    pub(crate) max_days: u16,
}

impl Default for RawExceptions {
    fn default() -> Self {
        Self { namespaces: Vec::new(), max_days: EXCEPTION_DAYS }
    }
}

/// Keeps the findings of some rules on one workload from being denied or fixed, for a time.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct RawException {
    /// The workload, in any namespace.
    pub(crate) workload: RawWorkload,
    /// The ids of the rules whose findings are let through.
    #[schemars(length(min = 1))]
    pub(crate) rules: Vec<String>,
    /// Why, for those who read it later.
    #[schemars(length(min = 1))]
    #[expect(dead_code, reason = "the schema demands it, and only people read it")]
    pub(crate) reason: String,
    /// The day or the time, in UTC, from which it no longer holds, such as 2027-03-01.
    #[schemars(length(max = 32), extend("x-kubernetes-validations" = [
        {"rule": r"self.matches('^[0-9]{4}-[0-9]{2}-[0-9]{2}(T[0-9]{2}:[0-9]{2}:[0-9]{2}Z)?$')", "message": "write a day as 2027-03-01, or a time as 2027-03-01T14:00:00Z"}
    ]))]
    pub(crate) expires: String,
}

/// The workload that an exception is for.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct RawWorkload {
    /// Its group and version, such as apps/v1.
    #[schemars(length(min = 1))]
    pub(crate) api_version: String,
    /// Its kind, such as StatefulSet.
    #[schemars(length(min = 1))]
    pub(crate) kind: String,
    /// Its namespace.
    #[schemars(length(min = 1))]
    pub(crate) namespace: String,
    /// Its name.
    #[schemars(length(min = 1))]
    pub(crate) name: String,
}

/// The schema keyword that gives the noun for a mapping's keys in error messages, as in "there is no rule `x`".
pub(crate) const KEY_NOUN_KEYWORD: &str = "x-plimsoll-noun";

/// Builds the schema of `spec.rules`, with one property for each rule. A rule's value may be a bare action, or `off`,
/// which YAML 1.1 reads as `false`. So the value is untyped for the API server, and Plimsoll validates it.
fn rules_schema(generator: &mut SchemaGenerator) -> Schema {
    let mut properties = Map::new();
    for entry in rules::entries() {
        let params = entry.schema(generator);
        properties.insert(entry.info.id.to_owned(), build_rule_entry_schema(entry.info.summary.trim(), &params));
    }
    for entry in rules::entries() {
        let Some(alias) = entry.info.alias else { continue };
        let params = entry.schema(generator);
        properties
            .insert(alias.to_owned(), build_rule_entry_schema(&format!("Another name for {}", entry.info.id), &params));
    }
    for id in rules::DELETED {
        let no_params = json_schema!({"type": "object"});
        properties.insert(id.to_owned(), build_rule_entry_schema("A deleted rule, which has no effect", &no_params));
    }
    json_schema!({"type": "object", "properties": properties, "additionalProperties": false, KEY_NOUN_KEYWORD: "rule"})
}

fn build_rule_entry_schema(summary: &str, params: &Schema) -> Value {
    let actions = json!({"type": "string", "enum": ["mutate", "deny", "warn", "audit", "off"]});
    let otherwise = json!({"type": "string", "enum": ["deny", "warn", "audit", "off"]});
    let response = json!({"oneOf": [actions, {
        "type": "object", "additionalProperties": false, "required": ["action"],
        "properties": {"action": actions, "otherwise": otherwise},
    }]});
    let severities: Map<String, Value> =
        Severity::ALL.iter().map(|severity| (severity.name().to_owned(), response.clone())).collect();
    let severities = json!({"type": "object", "properties": severities, "additionalProperties": false, KEY_NOUN_KEYWORD: "severity"});
    json!({"description": summary, "oneOf": [actions, {
        "type": "object", "additionalProperties": false,
        "properties": {"action": actions, "otherwise": otherwise, "severities": severities, "params": params},
    }]})
}

/// One entry of a policy's `spec.rules`: a bare action, or a mapping with an action and further settings.
#[derive(Debug, Clone)]
pub(crate) struct RawRule {
    /// True if the rule's entry is written as a bare action, and not as a mapping.
    pub(crate) is_bare_action: bool,
    pub(crate) action: Option<Action>,
    pub(crate) otherwise: Option<Action>,
    pub(crate) severities: BTreeMap<Severity, RawResponse>,
    pub(crate) params: Option<Value>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RawFullRule {
    action: Option<Action>,
    otherwise: Option<Action>,
    /// The actions for the rule's findings of particular severities.
    #[serde(default)]
    severities: BTreeMap<Severity, RawResponse>,
    params: Option<Value>,
}

impl<'de> Deserialize<'de> for RawRule {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(ActionOrMappingVisitor(PhantomData::<RawFullRule>)).map(|rule| match rule {
            ActionOrMapping::Short(action) => {
                let severities = BTreeMap::new();
                Self { is_bare_action: true, action: Some(action), otherwise: None, severities, params: None }
            }
            ActionOrMapping::Full(full) => Self {
                is_bare_action: false,
                action: full.action,
                otherwise: full.otherwise,
                severities: full.severities,
                params: full.params,
            },
        })
    }
}

/// One entry of a rule's `severities`: an action, and for `mutate` the action for findings that can't be fixed.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RawResponse {
    /// True if the severity's entry is written as a bare action, and not as a mapping.
    pub(crate) is_bare_action: bool,
    pub(crate) action: Action,
    pub(crate) otherwise: Option<Action>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RawFullResponse {
    action: Action,
    otherwise: Option<Action>,
}

impl<'de> Deserialize<'de> for RawResponse {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(ActionOrMappingVisitor(PhantomData::<RawFullResponse>)).map(|response| {
            match response {
                ActionOrMapping::Short(action) => Self { is_bare_action: true, action, otherwise: None },
                ActionOrMapping::Full(full) => {
                    Self { is_bare_action: false, action: full.action, otherwise: full.otherwise }
                }
            }
        })
    }
}

enum ActionOrMapping<T> {
    Short(Action),
    Full(T),
}

/// A visitor for a bare action or a mapping. Unlike `#[serde(untagged)]`, it reports the actual error and not "no
/// variant matched".
struct ActionOrMappingVisitor<T>(PhantomData<T>);

impl<'de, T: Deserialize<'de>> Visitor<'de> for ActionOrMappingVisitor<T> {
    type Value = ActionOrMapping<T>;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("mutate, deny, warn, audit, off or a mapping with an `action`")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Self::Value, E> {
        Action::deserialize(de::value::StrDeserializer::new(text)).map(ActionOrMapping::Short)
    }

    fn visit_map<A: de::MapAccess<'de>>(self, map: A) -> Result<Self::Value, A::Error> {
        T::deserialize(de::value::MapAccessDeserializer::new(map)).map(ActionOrMapping::Full)
    }
}
