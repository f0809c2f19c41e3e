//! Decides which webhook the API server would call for an object, from the webhook configurations that Plimsoll ships.
//! `matchPolicy` is ignored, since none of these resources has a second version.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use serde::Deserialize;
use serde_json::{Value, json};

use super::conditions::{CompiledCondition, MatchVariables};
use super::error::SandboxError;
use crate::cel::EvalError;
use crate::kubernetes::{Kind, ObjectRef, SelectorOperator};
use crate::manifests::{ManifestDocument, Manifests};
use crate::policy::Labels;

const MANIFEST: &str = include_str!("../../deploy/manifests/webhooks.yaml");

/// The two phases in which the API server calls webhooks before it stores an object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum WebhookPhase {
    Mutate,
    Validate,
}

/// All mutating and validating webhooks that Plimsoll registers.
pub(crate) struct RegisteredWebhooks {
    mutating: &'static [RegisteredWebhook],
    validating: &'static [RegisteredWebhook],
    /// The labels of each Namespace object in the user's manifests, by name, for matching `namespaceSelector`s.
    namespaces: BTreeMap<String, Labels>,
}

/// One webhook of a webhook configuration, with its compiled match conditions.
struct RegisteredWebhook {
    registration: Registration,
    conditions: Vec<CompiledCondition>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Registration {
    name: String,
    rules: Vec<WebhookRule>,
    #[serde(default)]
    namespace_selector: NamespaceSelector,
    #[serde(default)]
    match_conditions: Vec<MatchCondition>,
    failure_policy: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct WebhookRule {
    api_groups: Vec<String>,
    api_versions: Vec<String>,
    resources: Vec<String>,
    operations: Vec<String>,
}

/// A `namespaceSelector`. The shipped selectors have no `matchLabels`, so that field is rejected and not silently
/// ignored.
#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
struct NamespaceSelector {
    match_expressions: Vec<Requirement>,
}

#[derive(Deserialize)]
struct Requirement {
    key: String,
    operator: SelectorOperator,
    #[serde(default)]
    values: Vec<String>,
}

#[derive(Deserialize)]
struct MatchCondition {
    name: String,
    expression: String,
}

/// The parts of a create or update request that decide which webhook is called.
pub(crate) struct WebhookRequest<'a> {
    pub(crate) object: &'a ObjectRef,
    pub(crate) new: &'a Value,
    pub(crate) old: Option<&'a Value>,
}

/// The result of matching a request against the registered webhooks.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum WebhookMatch {
    /// The named webhook is called. `note` describes a match condition that could not be evaluated.
    Matched { webhook: String, note: Option<String> },
    /// A webhook is registered for the kind, but a selector or match condition excludes the object. The string is the
    /// reason.
    Skipped(String),
    /// No webhook is registered for this kind and operation.
    NotRegistered,
}

/// Returns the plural resource name of the object's kind, such as `statefulsets`; `None` for an unknown kind.
pub(crate) fn plural_resource_name(object: &ObjectRef) -> Option<&'static str> {
    Kind::of(object).map(|kind| kind.plural)
}

impl RegisteredWebhooks {
    /// Loads the webhooks that Plimsoll ships, for a cluster with these namespaces.
    pub(crate) fn from_shipped_manifest(namespaces: BTreeMap<String, Labels>) -> Result<Self, SandboxError> {
        // The webhooks are cached: `try` starts a cluster for each rendering, and compiling the conditions is most of
        // that cost.
        static SHIPPED: LazyLock<[Option<Vec<RegisteredWebhook>>; 2]> = LazyLock::new(|| {
            let documents = Manifests::parse("webhooks.yaml", MANIFEST).documents;
            ["MutatingWebhookConfiguration", "ValidatingWebhookConfiguration"]
                .map(|kind| read_webhooks_of_configuration_kind(&documents, kind))
        });
        let [Some(mutating), Some(validating)] = &*SHIPPED else {
            return Err(SandboxError::NotLoaded("the registration of the webhooks"));
        };
        Ok(Self { mutating, validating, namespaces })
    }

    /// Returns true if any webhook is registered for the kind of `object`.
    pub(crate) fn has_webhook_for_kind_of(&self, object: &ObjectRef) -> bool {
        let mut rules = self.mutating.iter().chain(self.validating).flat_map(|hook| &hook.registration.rules);
        rules.any(|rule| rule.matches_kind_of(object))
    }

    /// Returns the first webhook that matches `request`, or else the reason why the first webhook for its kind is
    /// skipped.
    pub(crate) fn find_matching_webhook(&self, phase: WebhookPhase, request: &WebhookRequest) -> WebhookMatch {
        let hooks = match phase {
            WebhookPhase::Mutate => self.mutating,
            WebhookPhase::Validate => self.validating,
        };
        let operation = if request.old.is_some() { "UPDATE" } else { "CREATE" };
        let mut first_skipped = None;
        for hook in hooks {
            let mut rules = hook.registration.rules.iter();
            if rules.any(|rule| {
                rule.matches_kind_of(request.object) && contains_value_or_wildcard(&rule.operations, operation)
            }) {
                match hook.match_namespace_selector_and_conditions(request, operation, &self.namespaces) {
                    called @ WebhookMatch::Matched { .. } => return called,
                    other => first_skipped = first_skipped.or(Some(other)),
                }
            }
        }
        first_skipped.unwrap_or(WebhookMatch::NotRegistered)
    }
}

/// Reads the webhooks of the configuration object of `kind`; `None` if it is missing or invalid.
fn read_webhooks_of_configuration_kind(documents: &[ManifestDocument], kind: &str) -> Option<Vec<RegisteredWebhook>> {
    let configuration = documents
        .iter()
        .find(|document| document.load_object().get("kind").is_some_and(|document_kind| document_kind == kind))?;
    let hooks = configuration.load_object().get("webhooks")?.clone();
    let registrations: Vec<Registration> = serde_json::from_value(hooks).ok()?;
    registrations.into_iter().map(RegisteredWebhook::from_registration).collect()
}

impl RegisteredWebhook {
    fn from_registration(registration: Registration) -> Option<Self> {
        let conditions = registration.match_conditions.iter();
        let conditions =
            conditions.map(|condition| CompiledCondition::compile_cel(&condition.name, &condition.expression));
        Some(Self { conditions: conditions.collect::<Option<_>>()?, registration })
    }

    fn match_namespace_selector_and_conditions(
        &self,
        webhook_request: &WebhookRequest,
        operation: &str,
        namespaces: &BTreeMap<String, Labels>,
    ) -> WebhookMatch {
        let namespace = &webhook_request.object.namespace;
        if !namespace.is_empty() {
            let unknown = crate::manifests::add_namespace_name_label(namespace, Labels::new());
            let labels = namespaces.get(namespace).unwrap_or(&unknown);
            let mut requirements = self.registration.namespace_selector.match_expressions.iter();
            if let Some(requirement) = requirements.find(|requirement| !requirement.is_met(labels)) {
                return WebhookMatch::Skipped(requirement.explain_namespace_exclusion(namespace, labels));
            }
        }
        let request = json!({
            "operation": operation, "name": webhook_request.object.name, "namespace": namespace, "dryRun": false,
            "kind": {"group": webhook_request.object.group(), "kind": webhook_request.object.kind},
            "resource": {"group": webhook_request.object.group(), "resource": plural_resource_name(webhook_request.object)},
        });
        let variables = MatchVariables::new(webhook_request.new, webhook_request.old, &request);
        let mut note = None;
        // A false condition skips the webhook, even if another condition fails to evaluate.
        for condition in &self.conditions {
            match condition.evaluate(&variables) {
                Ok(true) => {}
                Ok(false) => {
                    return WebhookMatch::Skipped(format!("the match condition {} does not hold", condition.name));
                }
                Err(error) => note = note.or_else(|| Some(self.describe_condition_error(condition, &error))),
            }
        }
        WebhookMatch::Matched { webhook: self.registration.name.clone(), note }
    }

    fn describe_condition_error(&self, condition: &CompiledCondition, error: &EvalError) -> String {
        let Registration { name, failure_policy, .. } = &self.registration;
        let consequence = if failure_policy == "Fail" { "refuse the object" } else { "leave the webhook out" };
        let condition = &condition.name;
        format!(
            "(the match condition {condition} of {name} can't be evaluated: {error}; an API server would {consequence}, here it is \
             asked all the same)"
        )
    }
}

impl WebhookRule {
    /// Returns true if the rule covers the kind of `object`, for any operation.
    fn matches_kind_of(&self, object: &ObjectRef) -> bool {
        let version = object.api_version.rsplit('/').next().unwrap_or_default();
        contains_value_or_wildcard(&self.api_groups, object.group())
            && contains_value_or_wildcard(&self.api_versions, version)
            && plural_resource_name(object)
                .is_some_and(|resource| contains_value_or_wildcard(&self.resources, resource))
    }
}

/// Returns true if `list` contains `wanted` or the wildcard `*`.
fn contains_value_or_wildcard(list: &[String], wanted: &str) -> bool {
    list.iter().any(|entry| entry == wanted || entry == "*")
}

impl Requirement {
    fn is_met(&self, labels: &Labels) -> bool {
        self.operator.is_satisfied_by_label_value(labels.get(&self.key).map(String::as_str), &self.values)
    }

    /// Explains why this requirement of the `namespaceSelector` excludes `namespace`.
    fn explain_namespace_exclusion(&self, namespace: &str, labels: &Labels) -> String {
        match labels.get(&self.key) {
            Some(value) if value == namespace => format!("namespace {namespace} is left out by its name"),
            Some(value) => format!("namespace {namespace} is labelled {}: {value}", self.key),
            None => format!("namespace {namespace} is not labelled {}", self.key),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn called(stage: WebhookPhase, object: &Value, old: bool, labels: &[(&str, &str)]) -> WebhookMatch {
        let labels = labels.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
        let hooks = RegisteredWebhooks::from_shipped_manifest(BTreeMap::from([("shop".to_owned(), labels)])).unwrap();
        let name = ObjectRef::of(object);
        hooks.find_matching_webhook(stage, &WebhookRequest { object: &name, new: object, old: old.then_some(object) })
    }

    fn object(kind: &str, name: &str) -> Value {
        let version = if kind.ends_with("Set") { "apps/v1" } else { "v1" };
        let container = json!({"name": name, "image": format!("shop/{name}:1"), "env": [{"name": "A", "value": "b"}]});
        let template = json!({"spec": {"containers": [container.clone()]}});
        let spec =
            json!({"template": template, "containers": [container], "ports": [{"port": 80, "targetPort": "http"}]});
        json!({"apiVersion": version, "kind": kind, "metadata": {"name": name, "namespace": "shop"}, "spec": spec})
    }

    fn matched(webhook: &str) -> WebhookMatch {
        WebhookMatch::Matched { webhook: webhook.to_owned(), note: None }
    }

    #[test]
    fn each_kind_has_its_own_webhook() {
        for (kind, hook) in [
            ("StatefulSet", "workloads"),
            ("DaemonSet", "workloads"),
            ("ConfigMap", "configmaps"),
            ("Service", "services"),
            ("Pod", "pods"),
        ] {
            let of = |stage| called(stage, &object(kind, "redis"), false, &[]);
            assert_eq!(of(WebhookPhase::Mutate), matched(&format!("{hook}.mutate.plimsoll.dev")), "{kind}");
            assert_eq!(of(WebhookPhase::Validate), matched(&format!("{hook}.validate.plimsoll.dev")), "{kind}");
        }
        let update = |stage| called(stage, &object("Service", "redis"), true, &[]);
        assert_eq!(
            update(WebhookPhase::Mutate),
            WebhookMatch::NotRegistered,
            "a Service is fixed when it is made, and never later"
        );
        assert_eq!(update(WebhookPhase::Validate), matched("services.validate.plimsoll.dev"));
        assert_eq!(called(WebhookPhase::Validate, &object("Secret", "redis"), false, &[]), WebhookMatch::NotRegistered);
    }

    #[test]
    fn each_operators_resource_has_both_webhooks() {
        for kind in Kind::all().iter().filter(|kind| kind.is_redis_operator_custom_resource()) {
            let mut resource = object(kind.name, "a");
            resource["apiVersion"] = kind.api_version.into();
            if kind.name == "Dragonfly" {
                resource["spec"] = serde_json::json!({});
                assert_eq!(called(WebhookPhase::Mutate, &resource, false, &[]), WebhookMatch::NotRegistered);
                assert_eq!(
                    called(WebhookPhase::Validate, &resource, false, &[]),
                    matched("dragonfly.validate.plimsoll.dev")
                );
                continue;
            }
            for (is_unchanged, open) in [(false, ""), (true, "-open")] {
                for (stage, verb) in [(WebhookPhase::Mutate, "mutate"), (WebhookPhase::Validate, "validate")] {
                    let webhook = format!("resources.{verb}{open}.plimsoll.dev");
                    assert_eq!(called(stage, &resource, is_unchanged, &[]), matched(&webhook));
                }
            }
        }
    }

    #[test]
    fn a_dragonfly_without_the_port_of_redis_goes_to_the_open_webhook() {
        let mut workload = object("Deployment", "cache");
        workload["apiVersion"] = "apps/v1".into();
        workload["spec"]["template"]["spec"]["containers"][0]["image"] = "ghcr.io/dragonflydb/dragonfly:v1.40.1".into();
        assert!(matches!(called(WebhookPhase::Mutate, &workload, false, &[]), WebhookMatch::Skipped(_)));
        assert_eq!(
            called(WebhookPhase::Validate, &workload, false, &[]),
            matched("workloads.validate-open.plimsoll.dev")
        );
    }

    #[test]
    fn skips_objects_that_cannot_be_redis_or_are_being_deleted() {
        let away = WebhookMatch::Skipped("the match condition may-be-redis does not hold".to_owned());
        for kind in ["StatefulSet", "ConfigMap", "Service", "Pod"] {
            for stage in [WebhookPhase::Mutate, WebhookPhase::Validate] {
                assert_eq!(called(stage, &object(kind, "web"), false, &[]), away, "{kind}");
            }
        }
        let mut going = object("StatefulSet", "redis");
        going["metadata"]["deletionTimestamp"] = "2026-11-25T12:00:00Z".into();
        let away = WebhookMatch::Skipped("the match condition not-being-deleted does not hold".to_owned());
        assert_eq!(called(WebhookPhase::Validate, &going, true, &[]), away);
    }

    #[test]
    fn mutates_a_new_pod_with_a_plan_regardless_of_its_image() {
        let mut pod = object("Pod", "web");
        pod["metadata"]["annotations"] = json!({"plimsoll.dev/plan": "{}"});
        assert_eq!(called(WebhookPhase::Mutate, &pod, false, &[]), matched("pods.mutate.plimsoll.dev"));
        assert!(matches!(called(WebhookPhase::Mutate, &pod, true, &[]), WebhookMatch::Skipped(_)));
        assert!(matches!(called(WebhookPhase::Validate, &pod, false, &[]), WebhookMatch::Skipped(_)));
    }

    #[test]
    fn skips_a_config_map_of_another_server() {
        let mut map =
            json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "web", "namespace": "shop"}});
        for (text, is_asked) in [("http { server { listen 80; } }", false), ("port 6379", true)] {
            map["data"] = json!({"default.conf": text});
            assert_eq!(
                called(WebhookPhase::Validate, &map, false, &[]) == matched("configmaps.validate.plimsoll.dev"),
                is_asked
            );
        }
    }

    /// The API server aborts a match condition that takes too long, and then skips the webhook or refuses the object.
    #[test]
    fn calls_the_webhook_for_objects_too_large_to_search() {
        let many = json!(vec!["a"; 2001]);
        for kind in ["StatefulSet", "ReplicaSet", "Pod"] {
            for at in ["/spec/template/spec/containers/0", "/spec/containers/0"] {
                let mut object = object(kind, "web");
                object.pointer_mut(at).unwrap()["args"] = many.clone();
                let is_read = at.contains("template") == (kind != "Pod");
                let is_called = matches!(
                    called(WebhookPhase::Validate, &object, false, &[]),
                    WebhookMatch::Matched { note: None, .. }
                );
                assert_eq!(is_called, is_read, "{kind} {at}");
            }
        }
        let mut map = object("ConfigMap", "web");
        map["data"] = (0..1001).map(|key| (format!("k{key}"), json!(""))).collect::<serde_json::Map<_, _>>().into();
        assert_eq!(called(WebhookPhase::Mutate, &map, false, &[]), matched("configmaps.mutate.plimsoll.dev"));
    }

    #[test]
    fn calls_the_webhook_if_a_command_names_a_redis_server() {
        let mut pod = object("Pod", "web");
        for (words, is_asked) in [(["sh", "exec redis-server"], true), (["redis-cli", "ping"], false)] {
            pod["spec"]["containers"][0]["command"] = json!(words);
            let is_called = matches!(called(WebhookPhase::Validate, &pod, false, &[]), WebhookMatch::Matched { .. });
            assert_eq!(is_called, is_asked, "{words:?}");
        }
        let mut set = object("ReplicaSet", "web");
        let words = [format!("{} /conf/redis.conf", "x".repeat(2000))];
        set["spec"]["template"]["spec"]["containers"][0]["args"] = json!(words);
        assert_eq!(called(WebhookPhase::Validate, &set, false, &[]), matched("controllers.validate.plimsoll.dev"));
        set["metadata"]["ownerReferences"] = json!([{"apiVersion": "v1", "kind": "ConfigMap", "controller": true}]);
        assert_eq!(called(WebhookPhase::Validate, &set, false, &[]), matched("controllers.validate.plimsoll.dev"));
        set["metadata"]["ownerReferences"] = json!([{"kind": "Deployment", "name": "web", "controller": true}]);
        let away = WebhookMatch::Skipped("the match condition belongs-to-nobody does not hold".to_owned());
        assert_eq!(called(WebhookPhase::Validate, &set, false, &[]), away);
    }

    #[test]
    fn skips_excluded_namespaces() {
        let off =
            called(WebhookPhase::Validate, &object("StatefulSet", "redis"), false, &[("plimsoll.dev/mode", "off")]);
        assert_eq!(off, WebhookMatch::Skipped("namespace shop is labelled plimsoll.dev/mode: off".to_owned()));
        let mut system = object("StatefulSet", "redis");
        system["metadata"]["namespace"] = "kube-system".into();
        let away = WebhookMatch::Skipped("namespace kube-system is left out by its name".to_owned());
        assert_eq!(called(WebhookPhase::Validate, &system, false, &[]), away);
    }

    #[test]
    fn a_condition_that_fails_is_reported() {
        let mut broken = object("StatefulSet", "redis");
        broken["spec"] = json!({"template": {}});
        let WebhookMatch::Matched { note: Some(note), .. } = called(WebhookPhase::Validate, &broken, false, &[]) else {
            panic!("no note")
        };
        assert!(
            note.contains("may-be-redis") && note.contains("no `spec`") && note.contains("refuse the object"),
            "{note}"
        );
    }
}
