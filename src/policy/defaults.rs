//! The profile, ruleset and `writeTo` of an installation, and their effect on a policy that leaves those fields out.

use std::borrow::Cow;

use serde_json::{Value, json};

use super::api::images::ImageAlias;
use super::api::schema::FixDestination;
use super::memory_size::{DefaultMemory, MemorySize};
use super::profiles::{DEFAULT_PROFILE, default_memory_of_profile};
use super::ruleset::Ruleset;
use crate::yaml::{Diagnostic, Path};

const BASELINE: &str = "baseline";
/// The `cache` profile evicts keys, so a policy never inherits it from the installation and must name it.
const CACHE: &str = "cache";

/// The settings with which Plimsoll was installed, such as `--profile` and `--ruleset`. They apply to workloads that no
/// policy matches.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct InstallationDefaults {
    pub(crate) profile: String,
    pub(crate) ruleset: Option<Ruleset>,
    pub(crate) write_to: FixDestination,
    /// The mappings from private images to the public images that they behave as (`--image-like`). They apply under
    /// every policy.
    pub(crate) images: Vec<ImageAlias>,
    /// The namespace whose exceptions every policy honours; `None` if each policy honours only the namespaces that it
    /// lists.
    pub(crate) exceptions_namespace: Option<String>,
    /// The memory limit that a new server gets, under every policy, if it sets no memory; `None` if each policy has that
    /// of the profile that it extends.
    pub(crate) default_memory: Option<DefaultMemory>,
}

impl Default for InstallationDefaults {
    fn default() -> Self {
        Self {
            profile: DEFAULT_PROFILE.to_owned(),
            ruleset: None,
            write_to: FixDestination::Workload,
            images: Vec::new(),
            exceptions_namespace: None,
            default_memory: None,
        }
    }
}

/// A field in which a policy is less strict than the installation's defaults.
struct LessStrictField {
    field: &'static str,
    /// The value that the installation's defaults have for the field, as YAML.
    installation_value: String,
    /// The less strict value that the policy has for the field, formatted for a warning.
    policy_value: String,
}

impl InstallationDefaults {
    pub(crate) fn ruleset_in_force(&self) -> Ruleset {
        Ruleset::in_force(self.ruleset)
    }

    /// Returns the default memory of workloads that no policy matches.
    pub(crate) fn default_memory_in_force(&self) -> Option<MemorySize> {
        self.default_memory.map_or(default_memory_of_profile(&self.profile), |named| named.0)
    }

    /// Returns true if both give the same answers, however each names its ruleset and its default memory.
    pub(crate) fn acts_as(&self, other: &Self) -> bool {
        self.ruleset_in_force() == other.ruleset_in_force()
            && self.default_memory_in_force() == other.default_memory_in_force()
            && *self == Self { ruleset: self.ruleset, default_memory: self.default_memory, ..other.clone() }
    }

    /// Formats these settings as command-line flags, such as `--profile baseline`.
    pub(crate) fn format_as_cli_flags(&self) -> String {
        let mut options = vec![format!("--profile {}", self.profile)];
        if let Some(ruleset) = self.ruleset {
            options.push(format!("--ruleset {ruleset}"));
        }
        if self.write_to == FixDestination::Pods {
            options.push("--write-to pods".to_owned());
        }
        options.extend(self.default_memory.map(|size| format!("--default-memory {size}")));
        options.extend(self.images.iter().map(ImageAlias::format_as_image_like_cli_option));
        options.extend(self.exceptions_namespace.iter().map(|namespace| format!("--exceptions-in {namespace}")));
        options.join(" ")
    }

    /// Returns the `RedisPolicy` with unset `extends`, `ruleset` and `writeTo` inherited from these defaults.
    pub(super) fn fill_unset_policy_fields_from_defaults<'a>(&self, policy: &'a Value) -> Cow<'a, Value> {
        // A policy's `spec` that is not a mapping is left unchanged, so that parsing the policy reports the error.
        if !policy["spec"].is_object() {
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
        if is_unset(spec, "writeTo") && self.write_to == FixDestination::Pods && !uses_config_map_delivery(spec) {
            spec["writeTo"] = json!("pods");
        }
        Cow::Owned(policy)
    }

    /// Returns a warning for each field in which a `RedisPolicy` is less strict than these defaults. A value that a
    /// policy with a `match` sets explicitly is taken as intended, and gets no warning.
    pub(crate) fn list_warnings_if_policy_is_less_strict(&self, policy: &Value) -> Vec<Diagnostic> {
        let declared_spec = &policy["spec"];
        let mut warnings = Vec::new();
        for LessStrictField { field, installation_value: installed, policy_value: instead } in
            self.list_less_strict_fields(&self.fill_unset_policy_fields_from_defaults(policy)["spec"])
        {
            let effect = format!("{instead} instead of the installation's {installed}");
            let message = if is_unset(declared_spec, field) {
                format!("is left out, so its workloads get {effect}; to keep that, write `{field}: {installed}`")
            } else if has_only_nulls_and_empty_collections(&declared_spec["match"]) {
                format!("gives every workload {effect}, since the policy has no `match`")
            } else {
                continue;
            };
            warnings.push(Diagnostic::new(Path::root("spec").key(field), message));
        }
        if self.write_to == FixDestination::Pods
            && uses_config_map_delivery(declared_spec)
            && is_unset(declared_spec, "writeTo")
        {
            let message = "`configmap` gives its workloads `writeTo: workload` instead of the installation's pods";
            warnings.push(Diagnostic::new(Path::root("spec").key("delivery"), message.to_owned()));
        }
        warnings
    }

    fn list_less_strict_fields(&self, spec: &Value) -> Vec<LessStrictField> {
        let mut lowered = Vec::new();
        let profile = spec["extends"].as_str().unwrap_or(BASELINE);
        if rank_profile_from_least_to_most_strict(profile) < rank_profile_from_least_to_most_strict(&self.profile) {
            let instead = format!("the profile {profile}");
            lowered.push(LessStrictField {
                field: "extends",
                installation_value: self.profile.clone(),
                policy_value: instead,
            });
        }
        let is_implied = uses_config_map_delivery(spec) && is_unset(spec, "writeTo");
        if self.write_to == FixDestination::Pods && spec["writeTo"] != "pods" && !is_implied {
            let instead = "`workload`, which drifts from Git,".to_owned();
            lowered.push(LessStrictField {
                field: "writeTo",
                installation_value: "pods".to_owned(),
                policy_value: instead,
            });
        }
        lowered
    }
}

/// Returns a warning if a `RedisPolicy` names a ruleset that this version of Plimsoll does not have.
pub(super) fn warning_if_policy_names_unknown_ruleset(policy: &Value) -> Option<Diagnostic> {
    let ruleset: Ruleset = policy["spec"]["ruleset"].as_str()?.parse().ok()?;
    Some(Diagnostic::new(Path::root("spec").key("ruleset"), ruleset.format_warning_if_unknown()?))
}

/// Returns the rank of a shipped profile, from 0 for the least strict; `None` for an unknown name.
fn rank_profile_from_least_to_most_strict(profile: &str) -> Option<usize> {
    [BASELINE, CACHE, "bounded", "production", "resilient"].iter().position(|name| *name == profile)
}

fn is_unset(spec: &Value, field: &str) -> bool {
    spec[field].is_null()
}

fn uses_config_map_delivery(spec: &Value) -> bool {
    spec["delivery"] == "configmap"
}

/// Returns true if a policy's `match` is null, or contains only empty lists and selectors.
fn has_only_nulls_and_empty_collections(value: &Value) -> bool {
    match value {
        Value::Object(fields) => fields.values().all(has_only_nulls_and_empty_collections),
        Value::Array(items) => items.is_empty(),
        _ => value.is_null(),
    }
}
