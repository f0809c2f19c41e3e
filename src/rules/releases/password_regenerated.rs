//! The rule that reports a chart's random password, which changes each time that Argo CD renders the chart.

use serde_json::Value;

use crate::kubernetes::{Pointer, array_at, json, text_at};
use crate::rules::define::info::{Doors, FixSafety};
use crate::rules::define::profile::{Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::scene::{Scene, Tristate};
use crate::workload::RandomSecretKey;

rule! {
    /// The password changes whenever Argo CD renders the chart
    ///
    /// ## What it checks
    /// Argo CD deploys a chart, and the server takes its password from a Secret that differs between two renderings. There is no
    /// finding if the Application has `ignoreDifferences` for that key and the sync option `RespectIgnoreDifferences=true`.
    ///
    /// ## Why it matters
    /// Charts keep a random password by looking up their Secret in the cluster. Argo CD renders without the cluster, so a sync
    /// stores a new one. Each Pod keeps the password that it started with, and clients get `WRONGPASS`. A chart with a checksum of
    /// its Secret also restarts the server.
    ///
    /// ## Fails
    /// ```yaml
    /// apiVersion: argoproj.io/v1alpha1
    /// kind: Application
    /// metadata: {name: cache, namespace: argocd}
    /// spec:
    ///   destination: {name: in-cluster, namespace: shop}
    ///   source:
    ///     repoURL: https://git.example.com/shop.git
    ///     path: charts/cache
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// apiVersion: argoproj.io/v1alpha1
    /// kind: Application
    /// metadata: {name: cache, namespace: argocd}
    /// spec:
    ///   destination: {name: in-cluster, namespace: shop}
    ///   source:
    ///     repoURL: https://git.example.com/shop.git
    ///     path: charts/cache
    ///     helm:
    ///       valuesObject: {existingSecret: cache-password}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual. Copy the current password into a Secret of your own first.
    ///
    /// ## Sources
    /// The templates of Bitnami's charts, and two runs of `helm template`.
    pub(crate) struct PasswordRegenerated = RuleInfo {
        id: "password-regenerated",
        group: "releases",
        severity: Severity::Medium,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN),
        doors: Doors::FILES,
    }
}

const RISK: &str = "another password than the present one cuts the clients off";

impl SceneRule for PasswordRegenerated {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        let (Some(server), Some(facts)) = (workload.servers().next(), scene.rendering_facts()) else { return };
        if facts.random_keys.is_empty() || scene.ports_and_auth(server).password == Tristate::No {
            return;
        }
        // Init containers are searched too, because they often write the password into the Redis configuration.
        let mut containers = vec![scene.container_json(server)];
        if workload.containers.first().is_some_and(|first| first.name == server.name) {
            containers.extend(array_at(scene.pod_spec(), "/initContainers"));
        }
        let is_used = |key: &&RandomSecretKey| {
            containers.iter().any(|container| reads_secret_key_as_redis_password(scene, container, key))
        };
        let Some(RandomSecretKey { secret, key }) = facts.random_keys.iter().find(is_used) else { return };
        let value = facts.values.as_ref().and_then(|values| {
            let key = values.recognise_chart(scene.object(), &server.name)?.chart.password_keys.secret?;
            Some(format!("{}{key}", values.prefix))
        });
        let message = format!(
            "the chart makes a new password (`{key}` in Secret {secret}) whenever Argo CD renders it, so the server and \
             its clients fall out of step"
        );
        let advice = format!(
            "keep the password in a Secret of your own and name it in {}, or give the Application `ignoreDifferences` \
             for that key with the sync option RespectIgnoreDifferences=true",
            value.as_deref().unwrap_or("the chart's values")
        );
        findings.push(
            Self::finding(workload, &server.name, workload.place(Pointer::root()), message)
                .with_fix(Fix::display(&advice))
                .with_risk_of_advice(RISK),
        );
    }
}

/// Returns true if a container reads this key of a Secret as its Redis password. The Secret may also contain
/// certificates and other passwords.
fn reads_secret_key_as_redis_password(
    scene: &Scene,
    container: &Value,
    RandomSecretKey { secret, key }: &RandomSecretKey,
) -> bool {
    let has_word = |name: &str, words: &[&str]| words.iter().any(|word| name.to_ascii_lowercase().contains(word));
    let is_password = |name: &str| has_word(name, &["pass", "pw", "auth", "secret", ".acl", ".conf"]);
    let is_in_variable = array_at(container, "/env").iter().any(|variable| {
        let reference = &variable["valueFrom"]["secretKeyRef"];
        reference["name"] == *secret
            && reference["key"] == *key
            && (is_password(key) || is_password(text_at(variable, "/name")))
    });
    let is_in_environment = array_at(container, "/envFrom").iter().any(|source| source["secretRef"]["name"] == *secret);
    let is_mounted = array_at(scene.pod_spec(), "/volumes").iter().any(|volume| {
        let items = array_at(volume, "/secret/items");
        volume["secret"]["secretName"] == *secret
            && (items.is_empty() || items.iter().any(|item| item["key"] == *key))
            && array_at(container, "/volumeMounts").iter().any(|mount| mount["name"] == volume["name"])
    });
    let is_redis_key = key == "password"
        || has_word(key, &["redis", "valkey", "keydb", "default", ".acl"])
        || json::mentions(container, key);
    is_in_variable || ((is_in_environment || is_mounted) && is_password(key) && is_redis_key)
}
