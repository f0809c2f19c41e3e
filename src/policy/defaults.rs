//! The profile, ruleset and `writeTo` of an installation, and their effect on a policy that leaves those fields out.

use std::borrow::Cow;

use serde_json::{Value, json};

use super::api::images::ImageAlias;
use super::api::schema::WriteTo;
use super::memory_size::MemorySize;
use crate::rules::ruleset::{Ruleset, policies_inherit};
use crate::yaml::{Diagnostic, Path};

const BASELINE: &str = "baseline";
/// This profile evicts keys, so a policy gets it only by naming it.
const CACHE: &str = "cache";

/// The settings for workloads that no policy matches.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Defaults {
    pub(crate) profile: String,
    pub(crate) ruleset: Option<Ruleset>,
    pub(crate) write_to: WriteTo,
    /// The private images, which count under every policy.
    pub(crate) images: Vec<ImageAlias>,
    /// The namespace whose exceptions count under every policy.
    pub(crate) exceptions_in: Option<String>,
    /// The memory limit of a new server that names no memory, which counts under every policy.
    pub(crate) default_memory: Option<MemorySize>,
}

impl Default for Defaults {
    fn default() -> Self {
        Self {
            profile: BASELINE.to_owned(),
            ruleset: None,
            write_to: WriteTo::Workload,
            images: Vec::new(),
            exceptions_in: None,
            default_memory: None,
        }
    }
}

/// A field in which a policy falls below the installation.
struct Lowered {
    field: &'static str,
    /// The installation's value, as YAML.
    installed: String,
    /// The policy's value, for people.
    instead: String,
}

impl Defaults {
    /// Returns the options that choose these settings.
    pub(crate) fn to_options(&self) -> String {
        let mut options = vec![format!("--profile {}", self.profile)];
        if let Some(ruleset) = self.ruleset {
            options.push(format!("--ruleset {ruleset}"));
        }
        if self.write_to == WriteTo::Pods {
            options.push("--write-to pods".to_owned());
        }
        options.extend(self.default_memory.map(|size| format!("--default-memory {size}")));
        options.extend(self.images.iter().map(ImageAlias::to_option));
        options.extend(self.exceptions_in.iter().map(|namespace| format!("--exceptions-in {namespace}")));
        options.join(" ")
    }

    /// Returns a `RedisPolicy` with the fields that it inherits.
    pub(super) fn complete<'a>(&self, policy: &'a Value) -> Cow<'a, Value> {
        // Loading reports a spec of another type.
        if !policies_inherit(self.ruleset) || !policy["spec"].is_object() {
            return Cow::Borrowed(policy);
        }
        let mut policy = policy.clone();
        let spec = &mut policy["spec"];
        if is_unset(spec, "extends") && self.profile != CACHE {
            spec["extends"] = json!(self.profile);
        }
        if is_unset(spec, "ruleset") {
            spec["ruleset"] = json!(self.ruleset);
        }
        if is_unset(spec, "writeTo") && self.write_to == WriteTo::Pods && !writes_config_maps(spec) {
            spec["writeTo"] = json!("pods");
        }
        Cow::Owned(policy)
    }

    /// Warns of each setting that a `RedisPolicy` lowers. A value that it names for some workloads is taken as intended.
    pub(crate) fn warn_of_lowering(&self, policy: &Value) -> Vec<Diagnostic> {
        let written = &policy["spec"];
        let mut warnings = Vec::new();
        for Lowered { field, installed, instead } in self.find_lowered(&self.complete(policy)["spec"]) {
            let effect = format!("{instead} instead of the installation's {installed}");
            let message = if is_unset(written, field) {
                format!("is left out, so its workloads get {effect}; to keep that, write `{field}: {installed}`")
            } else if is_blank(&written["match"]) {
                format!("gives every workload {effect}, since the policy has no `match`")
            } else {
                continue;
            };
            warnings.push(Diagnostic::new(Path::root("spec").key(field), message));
        }
        if self.write_to == WriteTo::Pods && writes_config_maps(written) && is_unset(written, "writeTo") {
            let message = "`configmap` gives its workloads `writeTo: workload` instead of the installation's pods";
            warnings.push(Diagnostic::new(Path::root("spec").key("delivery"), message.to_owned()));
        }
        warnings
    }

    fn find_lowered(&self, spec: &Value) -> Vec<Lowered> {
        let mut lowered = Vec::new();
        let profile = spec["extends"].as_str().unwrap_or(BASELINE);
        if strictness(profile) < strictness(&self.profile) {
            let instead = format!("the profile {profile}");
            lowered.push(Lowered { field: "extends", installed: self.profile.clone(), instead });
        }
        let ruleset = spec["ruleset"].as_str().and_then(|text| text.parse().ok()).unwrap_or(Ruleset::FIRST);
        if let Some(installed) = self.ruleset
            && ruleset < installed
        {
            let instead = format!("the rules of {ruleset}");
            lowered.push(Lowered { field: "ruleset", installed: format!("\"{installed}\""), instead });
        }
        let is_implied = writes_config_maps(spec) && is_unset(spec, "writeTo");
        if self.write_to == WriteTo::Pods && spec["writeTo"] != "pods" && !is_implied {
            let instead = "`workload`, which drifts from Git,".to_owned();
            lowered.push(Lowered { field: "writeTo", installed: "pods".to_owned(), instead });
        }
        lowered
    }
}

/// Warns of a `RedisPolicy` that may lower a whole installation whose settings are unknown.
pub(super) fn warn_of_possible_lowering(policy: &Value) -> Option<Diagnostic> {
    let spec = &policy["spec"];
    let unset: Vec<&str> = ["extends", "ruleset"].into_iter().filter(|field| is_unset(spec, field)).collect();
    if unset.is_empty() || !is_blank(&spec["match"]) {
        return None;
    }
    let message = format!(
        "this policy covers the whole cluster; add `{}`, or it may be laxer than a webhook with a ruleset before {}",
        unset.join("` and `"),
        Ruleset::first_with(policies_inherit)
    );
    Some(Diagnostic::new(Path::root("spec"), message))
}

/// Warns of a `RedisPolicy` that names a ruleset which this version does not have.
pub(super) fn warn_of_unknown_ruleset(policy: &Value) -> Option<Diagnostic> {
    let ruleset: Ruleset = policy["spec"]["ruleset"].as_str()?.parse().ok()?;
    Some(Diagnostic::new(Path::root("spec").key("ruleset"), ruleset.warn_if_unknown()?))
}

/// Orders the profiles by how much they do.
fn strictness(profile: &str) -> Option<usize> {
    [BASELINE, CACHE, "bounded", "production", "resilient"].iter().position(|name| *name == profile)
}

fn is_unset(spec: &Value, field: &str) -> bool {
    spec[field].is_null()
}

fn writes_config_maps(spec: &Value) -> bool {
    spec["delivery"] == "configmap"
}

/// Returns true for a `match` that holds nothing but empty lists and selectors.
fn is_blank(value: &Value) -> bool {
    match value {
        Value::Object(fields) => fields.values().all(is_blank),
        Value::Array(items) => items.is_empty(),
        _ => value.is_null(),
    }
}
