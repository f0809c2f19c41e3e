//! The values that a new release needs beside its sizes to pass `check`: a password, probes, a budget and so on.

use serde_json::{Value, json};

use super::load::TopologyKind;
use super::sizes::Sizes;
use crate::rules::maxmemory::disk::DEFAULT_GRACE_SECONDS;
use crate::workload::{Chart, Mode, Section, ValueSetting};

/// The key of the password in its Secret.
pub(super) const PASSWORD_KEY: &str = "password";

/// A shell's expression for a new password.
const RANDOM: &str = "$(od -An -N24 -tx1 /dev/urandom | tr -d ' \\n')";

/// Adds the values, and returns the remarks on them.
pub(super) fn complete(
    values: &mut Value,
    (chart, mode): (&Chart, &Mode),
    sections: &[&Section],
    sizes: &Sizes,
    release: &str,
) -> Vec<String> {
    let is_replicated = sizes.load.pods() > 1;
    let has_sentinels = sizes.load.topology == TopologyKind::Sentinel;
    let sentinel = chart.sentinel.as_ref().filter(|_| has_sentinels);
    for prefix in
        sections.iter().chain(&sentinel).filter_map(|section| section.probes).filter(|_| !chart.has_patient_probes)
    {
        set(values, &format!("{prefix}livenessProbe.timeoutSeconds"), 5.into());
        set(values, &format!("{prefix}readinessProbe"), json!({"enabled": true, "timeoutSeconds": 5}));
    }
    for section in sections {
        if let Some(key) = section.grace_period.filter(|_| sizes.grace_seconds > DEFAULT_GRACE_SECONDS) {
            set(values, key, sizes.grace_seconds.into());
        }
        set_all(values, section.disruption_budget.filter(|_| is_replicated).unwrap_or_default());
    }
    set_all(values, mode.extras);
    if let Some(key) = chart.exporter {
        set(values, key, true.into());
    }
    if is_replicated && !chart.spreads_pods {
        let selector = json!({"matchLabels": {"app.kubernetes.io/name": chart.name}});
        let term = json!({"topologyKey": "kubernetes.io/hostname", "labelSelector": selector});
        let key = "affinity.podAntiAffinity.preferredDuringSchedulingIgnoredDuringExecution";
        set(values, key, json!([{"weight": 100, "podAffinityTerm": term}]));
    }
    let mut remarks =
        vec!["They are for a new release. For a deployed one, run `plimsoll fix . --suggested`.".to_owned()];
    remarks.extend(restrict_clients(values, chart, sections).map(str::to_owned));
    if !chart.images.is_empty() {
        use_legacy_images(values, chart, has_sentinels);
        remarks.push(
            "Bitnami's free images are in bitnamilegacy, and get no updates: name your own if you can.".to_owned(),
        );
    }
    let secret = format!("{release}-password");
    remarks.extend(add_password(values, chart, &secret, has_sentinels));
    if let Some(better) = mode.better_chart {
        remarks
            .push(format!("WARNING: `check` fails for this chart in this topology; it passes with --chart {better}."));
    }
    remarks
}

/// Turns the chart's NetworkPolicy on, and says whom that admits.
fn restrict_clients(values: &mut Value, chart: &Chart, sections: &[&Section]) -> Option<&'static str> {
    if !chart.namespace_policy.is_empty() {
        set_all(values, chart.namespace_policy);
        return Some("Only Pods of its namespace may connect.");
    }
    for section in sections {
        set(values, section.network_policy?, json!({"enabled": true, "allowExternal": false}));
    }
    Some("Only Pods with the label `FULLNAME-client: \"true\"` may connect; Helm's notes spell it out.")
}

fn use_legacy_images(values: &mut Value, chart: &Chart, has_sentinels: bool) {
    set(values, "global.security.allowInsecureImages", true.into());
    set(values, "image.repository", format!("bitnamilegacy/{}", chart.name).into());
    set(values, "metrics.image.repository", "bitnamilegacy/redis-exporter".into());
    if has_sentinels {
        set(values, "sentinel.image.repository", format!("bitnamilegacy/{}-sentinel", chart.name).into());
    }
}

fn add_password(values: &mut Value, chart: &Chart, secret: &str, has_sentinels: bool) -> Vec<String> {
    let keys = &chart.password_keys;
    let Some(key) = keys.secret else { return Vec::new() };
    if let Some(switch) = keys.switch {
        set(values, switch, true.into());
    }
    if let Some(key_in_secret) = keys.secret_key {
        set(values, key, secret.into());
        set(values, key_in_secret, PASSWORD_KEY.into());
    } else if has_sentinels {
        return vec![format!("Give it a password with {key}, as the chart's README describes.")];
    }
    let source = json!({"secretKeyRef": {"name": secret, "key": PASSWORD_KEY}});
    for (key, value) in keys.extras.iter().filter_map(|setting| setting.fill(&source)) {
        set(values, key, value);
    }
    ask_for_secret(secret)
}

pub(super) fn ask_for_secret(name: &str) -> Vec<String> {
    let command = format!("  kubectl create secret generic {name} --from-literal={PASSWORD_KEY}={RANDOM}");
    vec!["First create its Secret in the same namespace:".to_owned(), command]
}

/// Merges a value in at a dotted key.
pub(super) fn set(values: &mut Value, key: &str, value: Value) {
    json_patch::merge(values, &key.rsplit('.').fold(value, |inner, name| json!({name: inner})));
}

pub(super) fn set_all(values: &mut Value, settings: &[ValueSetting]) {
    for (key, value) in settings.iter().filter_map(|setting| setting.literal()) {
        set(values, key, value);
    }
}
