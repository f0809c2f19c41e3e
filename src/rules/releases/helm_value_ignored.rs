//! The rule that reports a Helm value under a key which the server's chart does not read.

use serde_json::Value;

use crate::kubernetes::{ObjectRef, Pointer, Quantity, array_at, json, scalar_to_string, text_at};
use crate::rules::define::info::{Doors, FixSafety};
use crate::rules::define::profile::{Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::scene::{Scene, Tristate};
use crate::workload::{
    Container, Fact, HELM_VALUES, IntendedEffect, MisplacedValue, Topology, UserReleaseValues,
    find_name_of_matching_bitnami_resources_preset,
};

rule! {
    /// A Helm value has no effect
    ///
    /// ## What it checks
    /// The rule reports a value that a known chart does not read, because its key belongs to another chart, version or
    /// dependency. It covers persistence, passwords, resources, directives and replicas. There is no finding if the
    /// rendered server has the setting anyway, or if the value also stands under the right key.
    ///
    /// The finding is high if the server lacks its claim, its password or its memory, or if the value is under the
    /// wrong dependency.
    ///
    /// ## Why it matters
    /// Helm accepts any key. After a move to another chart, a queue that asks for a claim runs on an emptyDir, or the chart makes
    /// a password that no client knows.
    ///
    /// ## Fails
    /// ```yaml
    /// apiVersion: helm.toolkit.fluxcd.io/v2
    /// kind: HelmRelease
    /// metadata: {name: queue, namespace: shop}
    /// spec:
    ///   chart:
    ///     spec: {chart: charts/valkey-helm, sourceRef: {kind: GitRepository, name: flux-system}}
    ///   values:
    ///     primary:
    ///       persistence: {enabled: true, size: 8Gi}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// apiVersion: helm.toolkit.fluxcd.io/v2
    /// kind: HelmRelease
    /// metadata: {name: queue, namespace: shop}
    /// spec:
    ///   chart:
    ///     spec: {chart: charts/valkey-helm, sourceRef: {kind: GitRepository, name: flux-system}}
    ///   values:
    ///     dataStorage: {enabled: true, requestedSize: 8Gi}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual. Once the value takes effect, the server restarts. The claims of a StatefulSet can't be changed in place.
    ///
    /// ## Sources
    /// The templates of the charts that Plimsoll knows.
    pub(crate) struct HelmValueIgnored = RuleInfo {
        id: "helm-value-ignored",
        group: "releases",
        severity: Severity::Medium,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN),
        doors: Doors::FILES,
    }
}

const RISK: &str = "a value that takes effect can change the password or the claim, as `check --before` shows";

impl SceneRule for HelmValueIgnored {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        let Some(server) = workload.servers().next() else { return };
        let Some(values) = scene.rendering_facts().and_then(|facts| facts.values.as_ref()) else { return };
        let Some(release) = values.recognise_chart(scene.object(), &server.name) else { return };
        let mut ignored: Vec<MisplacedValue> = Vec::new();
        let mut effects = Vec::new();
        for value in release.list_values_under_keys_the_chart_ignores(values) {
            let Some(effect) = find_unmet_helm_value_intent(scene, server, values, &value.intent) else { continue };
            if ignored.iter().all(|earlier| earlier.key != value.key) {
                ignored.push(value);
            }
            if !effects.contains(&effect) {
                effects.push(effect);
            }
        }
        let Some(first) = ignored.first() else { return };
        let is_high = ignored.iter().any(|value| value.is_outside_chart_prefix)
            || effects.iter().any(|effect| effect.severity == Severity::High);
        let keys: Vec<String> = ignored.iter().map(|value| format!("`{}`", value.key)).collect();
        let effects: Vec<String> = effects.into_iter().map(|effect| effect.description).collect();
        let chart = match values.prefix.strip_suffix('.') {
            Some(dependency) => format!("the dependency {dependency}"),
            None => format!("chart {}", release.chart.name),
        };
        let message = format!(
            "{chart} ignores {}, so the server has {}",
            format_as_english_list(&keys),
            format_as_english_list(&effects)
        );
        let at = first.key.split('.').fold(Pointer::root().key(HELM_VALUES), |at, key| at.key(key));
        let mut advice = format_advice_for_ignored_values(&ignored);
        if let Some(switch) = release.persistence_enabled_key().map(|key| format!("{}{key}", values.prefix))
            && !scene.may_have_durable_volume()
            && ignored.iter().any(|value| {
                matches!(
                    value.intent,
                    IntendedEffect::ClaimSize(_) | IntendedEffect::StorageClass(_) | IntendedEffect::ExistingClaim(_)
                )
            })
            && ignored.iter().all(|value| value.correct_key.as_ref() != Some(&switch))
        {
            advice = format!("{advice}; also set {switch} to true");
        }
        findings.push(
            Self::finding(workload, "values", workload.place(at), message)
                .with_severity(if is_high { Severity::High } else { Severity::Medium })
                .with_gap_to_allowed_value(f64::from(u32::try_from(ignored.len()).unwrap_or(u32::MAX)))
                .with_fix(Fix::display(&advice))
                .with_risk_of_advice(RISK),
        );
    }
}

/// A difference between the rendered server and the server that an ignored Helm value was meant to produce.
#[derive(PartialEq)]
struct UnmetIntent {
    /// The text that follows "so the server has" in the finding's message, such as "no password".
    description: String,
    severity: Severity,
}

impl UnmetIntent {
    fn with_high_severity(description: &str) -> Self {
        Self { description: description.to_owned(), severity: Severity::High }
    }

    fn with_medium_severity(description: &str) -> Self {
        Self { description: description.to_owned(), severity: Severity::Medium }
    }
}

/// Returns how the rendered server differs from the intent of a Helm value; `None` if it matches, or may match.
fn find_unmet_helm_value_intent(
    scene: &Scene,
    server: &Container,
    values: &UserReleaseValues,
    intent: &IntendedEffect,
) -> Option<UnmetIntent> {
    find_unmet_storage_intent(scene, intent)
        .or_else(|| find_unmet_password_intent(scene, server, values, intent))
        .or_else(|| find_unmet_memory_directive_or_topology_intent(scene, server, intent))
}

fn find_unmet_storage_intent(scene: &Scene, intent: &IntendedEffect) -> Option<UnmetIntent> {
    match intent {
        IntendedEffect::Claim(true)
        | IntendedEffect::ClaimSize(_)
        | IntendedEffect::StorageClass(_)
        | IntendedEffect::ExistingClaim(_)
            if !scene.may_have_durable_volume() =>
        {
            Some(UnmetIntent::with_high_severity("no claim for its data"))
        }
        IntendedEffect::Claim(false) if find_volume_claim_or_template(scene).is_some() => {
            Some(UnmetIntent::with_medium_severity("a claim"))
        }
        IntendedEffect::ClaimSize(size)
            if quantities_differ(
                size,
                text_at(find_volume_claim_or_template(scene)?, "/spec/resources/requests/storage"),
            ) =>
        {
            Some(UnmetIntent::with_medium_severity("a claim of another size"))
        }
        IntendedEffect::StorageClass(class)
            if class.trim_start_matches('-')
                != text_at(find_volume_claim_or_template(scene)?, "/spec/storageClassName") =>
        {
            Some(UnmetIntent::with_medium_severity("a claim without that storage class"))
        }
        IntendedEffect::ExistingClaim(name) if !contains_name_at_any_depth(scene.pod_spec(), &["/claimName"], name) => {
            Some(UnmetIntent::with_high_severity("another claim"))
        }
        _ => None,
    }
}

fn find_unmet_password_intent(
    scene: &Scene,
    server: &Container,
    values: &UserReleaseValues,
    intent: &IntendedEffect,
) -> Option<UnmetIntent> {
    let password = scene.ports_and_auth(server).password;
    match intent {
        IntendedEffect::Login(true) | IntendedEffect::Password | IntendedEffect::Secret(_)
            if password == Tristate::No =>
        {
            Some(UnmetIntent::with_high_severity("no password"))
        }
        IntendedEffect::Login(false) if password == Tristate::Yes => {
            Some(UnmetIntent::with_medium_severity("a password"))
        }
        IntendedEffect::Password if values.makes_secret => Some(UnmetIntent::with_medium_severity("another password")),
        IntendedEffect::Secret(name)
            if !contains_name_at_any_depth(
                scene.pod_spec(),
                &["/secretName", "/secretKeyRef/name", "/secretRef/name"],
                name,
            ) =>
        {
            Some(UnmetIntent::with_medium_severity("another password"))
        }
        IntendedEffect::SecretKey(key) if !json::holds(scene.pod_spec(), key) => {
            Some(UnmetIntent::with_medium_severity("its password from another key of the Secret"))
        }
        _ => None,
    }
}

fn find_unmet_memory_directive_or_topology_intent(
    scene: &Scene,
    server: &Container,
    intent: &IntendedEffect,
) -> Option<UnmetIntent> {
    let resources = &scene.container_json(server)["resources"];
    let topology = scene.workload().topology;
    match intent {
        IntendedEffect::Resources(wanted)
            if ["limits", "requests"].iter().any(|kind| {
                quantities_differ(
                    &scalar_to_string(&wanted[kind]["memory"]),
                    &scalar_to_string(&resources[kind]["memory"]),
                )
            }) =>
        {
            Some(UnmetIntent::with_high_severity("the chart's default memory"))
        }
        IntendedEffect::Preset
            if resources["limits"].is_null()
                || find_name_of_matching_bitnami_resources_preset(resources, false) == Some("nano") =>
        {
            Some(UnmetIntent::with_high_severity("the chart's default memory"))
        }
        IntendedEffect::Directive { name, argument } => match server.config.as_ref()?.directive(name) {
            // An unset directive is no difference if the wanted argument is one of these Redis defaults.
            Fact::Unset if !["no", "0", "noeviction", "everysec"].contains(&argument.as_str()) => {
                Some(UnmetIntent::with_medium_severity(&format!("no `{name}`")))
            }
            Fact::Set(set) if keyword_argument_differs(name, argument, &set.value) => {
                Some(UnmetIntent::with_medium_severity(&format!("another `{name}`")))
            }
            _ => None,
        },
        IntendedEffect::Replication(true) if topology == Topology::Standalone => {
            Some(UnmetIntent::with_medium_severity("no replicas"))
        }
        IntendedEffect::Replication(false) if topology == Topology::Replication => {
            Some(UnmetIntent::with_medium_severity("replicas"))
        }
        IntendedEffect::Sentinels if matches!(topology, Topology::Standalone | Topology::Replication) => {
            Some(UnmetIntent::with_medium_severity("no Sentinels"))
        }
        _ => None,
    }
}

/// Returns the workload's first volume claim template, or else the first PersistentVolumeClaim among its volumes.
fn find_volume_claim_or_template<'a>(scene: &Scene<'a>) -> Option<&'a Value> {
    if let Some(template) = array_at(scene.object(), "/spec/volumeClaimTemplates").first() {
        return Some(template);
    }
    let name = array_at(scene.pod_spec(), "/volumes")
        .iter()
        .find_map(|volume| volume["persistentVolumeClaim"]["claimName"].as_str())?;
    scene
        .inventory()
        .object(&ObjectRef::new("v1", "PersistentVolumeClaim", &scene.workload().object.namespace, name))
        .found()
}

/// Returns true if `wanted` is a Kubernetes quantity and `rendered` is not an equal quantity.
fn quantities_differ(wanted: &str, rendered: &str) -> bool {
    let bytes = |text: &str| Quantity::parse(text).ok().and_then(Quantity::bytes);
    bytes(wanted).is_some() && bytes(wanted) != bytes(rendered)
}

/// Returns true if a directive that takes a single keyword has different arguments in `wanted` and `rendered`. Other
/// directives are not compared, because one value has many spellings.
fn keyword_argument_differs(directive: &str, wanted: &str, rendered: &str) -> bool {
    ["appendonly", "appendfsync", "maxmemory-policy"].contains(&directive)
        && wanted.starts_with(char::is_alphabetic)
        && !wanted.eq_ignore_ascii_case(rendered)
}

/// Returns true if `value`, or any object nested in it, has the string `name` at one of the JSON pointers.
fn contains_name_at_any_depth(value: &Value, pointers: &[&str], name: &str) -> bool {
    match value {
        Value::Array(items) => items.iter().any(|item| contains_name_at_any_depth(item, pointers, name)),
        Value::Object(fields) => {
            pointers.iter().any(|pointer| text_at(value, pointer) == name)
                || fields.values().any(|field| contains_name_at_any_depth(field, pointers, name))
        }
        _ => false,
    }
}

fn format_advice_for_ignored_values(ignored: &[MisplacedValue]) -> String {
    let mut replacements = Vec::new();
    let mut steps = Vec::new();
    for MisplacedValue { key, correct_key: home, .. } in ignored {
        match home {
            Some(home) => replacements.push(format!("{home} for `{key}`")),
            None => steps.push(format!("remove `{key}`, or take a chart that has it")),
        }
    }
    if !replacements.is_empty() {
        steps.insert(0, format!("use {}", format_as_english_list(&replacements)));
    }
    steps.join("; ")
}

fn format_as_english_list(items: &[String]) -> String {
    match items.split_last() {
        Some((last, others)) if !others.is_empty() => format!("{} and {last}", others.join(", ")),
        _ => items.concat(),
    }
}
