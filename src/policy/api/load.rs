//! Builds a `Policy` from a `RedisPolicy` object. All errors are reported in one pass, each with its place.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::Value;
use sha2::{Digest as _, Sha256};

use super::crd::POLICY_SPEC;
use super::images::validate_image_aliases;
use super::matching::validate_namespace_names;
use super::object::{validate_and_parse_spec, validate_kind_and_metadata};
use super::schema::{DeliveryMode, Derive, FixDestination, POLICY, ProfileName, RawMaxmemory, RawRule, RawSpec};
use crate::kubernetes::ObjectRef;
use crate::policy::action::Action;
use crate::policy::custom_rules::{self};
use crate::policy::model::{FindingActions, Policy, RuleSetting};
use crate::policy::profiles::{PROFILE_NAMES, PROFILES, default_memory_of_profile};
use crate::rules::{self, Derivation, DeriveMethod, RuleInfo, Writes};
use crate::yaml::{self, Diagnostic, Diagnostics, Path, format_did_you_mean_or_choices};

/// Loads a shipped profile, such as `baseline`.
pub(crate) fn load_profile(name: &str) -> Result<Policy, Diagnostics> {
    let mut policy = read_profile(name)?;
    policy.settle_unnamed_rules(&[]);
    Ok(policy)
}

/// Reads a shipped profile as its file has it, for a policy to extend.
fn read_profile(name: &str) -> Result<Policy, Diagnostics> {
    let text = PROFILES.iter().find(|(profile, _)| *profile == name).map(|(_, text)| *text);
    let Some(text) = text else {
        let message = format!("`{name}` does not exist; write one of {}", PROFILE_NAMES.join(", "));
        return Err(Diagnostic::of_file("profile", message).into());
    };
    let file = format!("policies/{name}.yaml");
    let documents = yaml::parse_objects(&file, text);
    let Some(document) = documents.objects.first() else {
        return Err(Diagnostic::of_file(&file, "holds no policy").into());
    };
    let mut diagnostics = Vec::new();
    let policy = build_policy_from_spec_on_top_of_profile(
        &document.value,
        Some(Policy::new_without_rules(name)),
        &mut diagnostics,
    );
    let policy = policy.ok_or_else(|| Diagnostics(document.add_spans_and_sort_diagnostics(diagnostics)))?;
    Ok(Policy { default_memory: default_memory_of_profile(name), ..policy })
}

/// Returns an error if `policy` has the same name or priority as one of `loaded_policies`.
pub(crate) fn find_name_or_priority_conflict<'a>(
    mut loaded_policies: impl Iterator<Item = &'a Policy>,
    policy: &Policy,
) -> Option<Diagnostic> {
    loaded_policies.find_map(|other| {
        let spec = Path::root("spec");
        if other.name == policy.name {
            let message = format!("there are two policies of the name {}", policy.name);
            return Some(Diagnostic::new(Path::root("metadata").key("name"), message));
        }
        let message = format!(
            "policies {} and {} both have priority {}; the highest matching one wins whole, so give each its own",
            other.name, policy.name, policy.priority
        );
        (other.priority == policy.priority).then(|| Diagnostic::new(spec.key("priority"), message))
    })
}

/// Parses a `RedisPolicy` object, or returns all of its errors.
pub(crate) fn validate_and_parse_policy(object: &Value) -> Result<Policy, Vec<Diagnostic>> {
    let mut diagnostics = Vec::new();
    validate_kind_and_metadata(object, POLICY, &mut diagnostics)?;
    let policy = build_policy_from_spec_on_top_of_profile(object, None, &mut diagnostics);
    if diagnostics.is_empty() { policy.ok_or(diagnostics) } else { Err(diagnostics) }
}

/// Builds a policy by applying the spec of `object` on top of `base`, or on top of the profile that the spec extends.
/// Errors go to `diagnostics`; `None` if they prevent building it.
fn build_policy_from_spec_on_top_of_profile(
    object: &Value,
    base: Option<Policy>,
    diagnostics: &mut Vec<Diagnostic>,
) -> Option<Policy> {
    let is_profile = base.is_some();
    // Shipped profiles skip schema validation, because building the schema takes longer than most runs of the CLI. A
    // test validates the profiles instead.
    let schema = if is_profile { &Value::Null } else { &*POLICY_SPEC };
    let spec: RawSpec = validate_and_parse_spec(object, schema, diagnostics)?;
    let at = Path::root("spec");
    let listed_rule_ids: Vec<String> = spec.rules.keys().cloned().collect();
    let base = match (base, spec.extends) {
        (Some(base), None) => base,
        (_, extends) => match read_profile(extends.unwrap_or(ProfileName::Baseline).name()) {
            Ok(profile) => profile,
            Err(error) => {
                diagnostics.push(Diagnostic::new(at.key("extends"), error.to_string()));
                return None;
            }
        },
    };
    validate_policy_spec(&spec, &at, diagnostics);
    let writes = merge_expected_write_rate_and_snapshot_time(&spec.maxmemory, base.writes.unwrap_or(Writes::ASSUMED));
    let derivation = merge_maxmemory_derivation(&spec.maxmemory, base.derivation, writes);
    let mut policy = Policy {
        name: ObjectRef::of(object).name,
        checksum: if is_profile { String::new() } else { hash_policy_spec_to_short_hex(object) },
        priority: spec.priority,
        matches: spec.matches,
        mode: spec.mode.unwrap_or(base.mode),
        derivation,
        writes: derivation.headroom().or(spec.maxmemory.writes_per_second.map(|_| writes)),
        delivery: spec.delivery.unwrap_or(base.delivery),
        write_to: spec.write_to.unwrap_or(base.write_to),
        purpose: spec.purpose,
        replaces: spec.replaces.unwrap_or(base.replaces),
        on_error: spec.on_error.unwrap_or(base.on_error),
        on_budget: spec.on_budget.unwrap_or(base.on_budget),
        on_recovery: spec.on_recovery.unwrap_or(base.on_recovery),
        default_memory: base.default_memory,
        rules: base.rules,
        ruleset: None,
        custom: Vec::new(),
        images: spec.images,
        exceptions: spec.exceptions,
        exempt_users: spec.exempt_users,
    };
    if matches!(spec.maxmemory.derive, Some(Derive::Resilient | Derive::Headroom)) {
        for setting in policy.rules.values_mut().filter(|setting| setting.has_fix_that_limits_client_output_buffer()) {
            setting.response = FindingActions { action: Action::Mutate, otherwise: Action::Warn };
        }
    }
    apply_rule_settings(&mut policy, spec.rules, &at.key("rules"), diagnostics);
    policy.custom =
        custom_rules::compile_custom_rules(&policy.name, &spec.custom_rules, &at.key("customRules"), diagnostics);
    match spec.ruleset.as_deref().map(str::parse).transpose() {
        Ok(pin) => policy.pin(pin),
        Err(error) => diagnostics.push(Diagnostic::new(at.key("ruleset"), format!("{error}"))),
    }
    if !is_profile {
        policy.settle_unnamed_rules(&listed_rule_ids);
    }
    Some(policy)
}

fn apply_rule_settings(
    policy: &mut Policy,
    settings_by_rule_id: BTreeMap<String, RawRule>,
    field_path: &Path,
    diagnostics: &mut Vec<Diagnostic>,
) {
    for (id, rule) in settings_by_rule_id {
        let field_path = field_path.key(&id);
        match rules::entry(&id) {
            Some(entry) => diagnostics.extend(apply_rule_setting_and_return_errors(policy, entry, rule, &field_path)),
            None if rules::DELETED.contains(&id.as_str()) => {}
            None => diagnostics.push(Diagnostic::new(field_path, format_unknown_rule_error(&id))),
        }
    }
}

fn hash_policy_spec_to_short_hex(object: &Value) -> String {
    let mut spec = object["spec"].clone();
    spec.sort_all_objects();
    format!("{:.16x}", Sha256::digest(spec.to_string()))
}

fn validate_policy_spec(spec: &RawSpec, spec_path: &Path, diagnostics: &mut Vec<Diagnostic>) {
    spec.matches.validate(&spec_path.key("match"), diagnostics);
    let namespaces_path = spec_path.key("exceptions").key("namespaces");
    validate_namespace_names(
        &spec.exceptions.namespaces,
        "name each: there is no pattern",
        &namespaces_path,
        diagnostics,
    );
    validate_image_aliases(&spec.images, &spec_path.key("images"), diagnostics);
    validate_exempt_users(&spec.exempt_users, &spec_path.key("exemptUsers"), diagnostics);
    diagnostics.extend(error_if_write_to_pods_has_config_map_delivery(spec.write_to, spec.delivery));
}

fn error_if_write_to_pods_has_config_map_delivery(
    write_to: Option<FixDestination>,
    delivery: Option<DeliveryMode>,
) -> Option<Diagnostic> {
    let message =
        "`configmap` changes your ConfigMaps, which is the drift that `writeTo: pods` avoids; remove one of them";
    let is_drift = write_to == Some(FixDestination::Pods) && delivery == Some(DeliveryMode::ConfigMap);
    is_drift.then(|| Diagnostic::new(Path::root("spec").key("delivery"), message.to_owned()))
}

fn format_unknown_rule_error(rule_id: &str) -> String {
    let ids: Vec<&str> = rules::entries().map(|entry| entry.info.id).collect();
    format!(
        "there is no rule `{rule_id}`{} (`plimsoll rules` lists them)",
        format_did_you_mean_or_choices(rule_id, &ids)
    )
}

fn merge_expected_write_rate_and_snapshot_time(raw: &RawMaxmemory, base: Writes) -> Writes {
    Writes {
        per_second: raw.writes_per_second.unwrap_or(base.per_second),
        snapshot_seconds: raw.snapshot_seconds.unwrap_or(base.snapshot_seconds),
    }
}

fn merge_maxmemory_derivation(raw: &RawMaxmemory, base: Derivation, writes: Writes) -> Derivation {
    Derivation {
        ratio: raw.ratio.unwrap_or(base.ratio),
        override_: raw.override_.unwrap_or(base.override_),
        method: match raw.derive {
            Some(Derive::Ratio) => DeriveMethod::Ratio,
            Some(Derive::Headroom) => DeriveMethod::Headroom(writes),
            Some(Derive::Resilient) => DeriveMethod::Resilient,
            None => base.headroom().map_or(base.method, |_| DeriveMethod::Headroom(writes)),
        },
        asked_percent: None,
        existing: raw.existing.unwrap_or(base.existing),
    }
}

/// The prefix of every service account's user name.
const SERVICE_ACCOUNT_PREFIX: &str = "system:serviceaccount:";

fn validate_exempt_users(users: &[String], field_path: &Path, diagnostics: &mut Vec<Diagnostic>) {
    for (index, user) in users.iter().enumerate() {
        let stem = user.strip_suffix('*').unwrap_or(user);
        let message = if user == "*" {
            "`*` would exempt everybody; use mode: observe for that"
        } else if stem != user && SERVICE_ACCOUNT_PREFIX.starts_with(stem) && !stem.is_empty() {
            "would exempt all service accounts; name a namespace: system:serviceaccount:backup:*"
        } else if stem.is_empty() {
            "is empty"
        } else if stem.contains('*') {
            "takes a `*` only at the end"
        } else {
            continue;
        };
        diagnostics.push(Diagnostic::new(field_path.index(index), message.to_owned()));
    }
}

/// Applies one entry of `spec.rules` to the policy, and returns the entry's errors. Unset fields keep the profile's
/// values. An `action` applies to all severities except those under the entry's `severities`.
fn apply_rule_setting_and_return_errors(
    policy: &mut Policy,
    rule_definition: &rules::Entry,
    rule: RawRule,
    field_path: &Path,
) -> Vec<Diagnostic> {
    let mut diagnostics = Vec::new();
    let profile = policy.rules.get(rule_definition.info.id);
    let inherited = profile.map(|setting| setting.response);
    let inherited = inherited.unwrap_or(FindingActions { action: Action::Audit, otherwise: Action::Audit });
    let fallback = if inherited.action == Action::Mutate { inherited.otherwise } else { Action::Warn };
    let response =
        pair_action_with_action_for_unfixed_findings(rule.action.unwrap_or(inherited.action), rule.otherwise, fallback);
    let action_path = if rule.is_bare_action { field_path.clone() } else { field_path.key("action") };
    diagnostics.extend(rule.action.and_then(|written| {
        error_if_mutate_is_set_for_rule_without_safe_fix(rule_definition.info, written, &action_path)
    }));
    diagnostics.extend(rule.otherwise.and_then(|_| {
        error_for_otherwise_field_unless_action_is_mutate(response.action, &field_path.key("otherwise"))
    }));
    let kept = profile.filter(|_| rule.action.is_none()).map(|setting| setting.severities.clone());
    let mut severities = kept.unwrap_or_default();
    severities.extend(rule.severities.into_iter().map(|(severity, raw)| {
        let field_path = field_path.key("severities").key(severity.name());
        let action_path = if raw.is_bare_action { field_path.clone() } else { field_path.key("action") };
        diagnostics.extend(error_if_mutate_is_set_for_rule_without_safe_fix(
            rule_definition.info,
            raw.action,
            &action_path,
        ));
        diagnostics.extend(
            raw.otherwise.and_then(|_| {
                error_for_otherwise_field_unless_action_is_mutate(raw.action, &field_path.key("otherwise"))
            }),
        );
        (severity, pair_action_with_action_for_unfixed_findings(raw.action, raw.otherwise, Action::Warn))
    }));
    let check = match (profile, &rule.params) {
        (Some(profile), None) => Ok(Arc::clone(&profile.check)),
        (_, params) => rule_definition.build(params.as_ref()).map(Arc::from),
    };
    match check {
        Ok(check) => {
            let setting = RuleSetting {
                info: rule_definition.info,
                check,
                response,
                severities,
                is_only_for_caches: false,
                is_advisory: false,
            };
            policy.rules.insert(rule_definition.info.id, setting);
        }
        Err(error) => diagnostics.push(Diagnostic::new(field_path.key("params"), error.to_string())),
    }
    diagnostics
}

/// Pairs an action with the action for findings that stay unfixed. For `mutate`, unfixed findings get `otherwise`, or
/// `default_otherwise` if that is `None`. For any other action, they get the action itself.
fn pair_action_with_action_for_unfixed_findings(
    action: Action,
    otherwise: Option<Action>,
    default_otherwise: Action,
) -> FindingActions {
    let otherwise = if action == Action::Mutate { otherwise.unwrap_or(default_otherwise) } else { action };
    FindingActions { action, otherwise }
}

/// Returns an error if the action is `mutate` and the rule never has a safe fix.
fn error_if_mutate_is_set_for_rule_without_safe_fix(
    info: &RuleInfo,
    action: Action,
    field_path: &Path,
) -> Option<Diagnostic> {
    let message = format!("{} has no safe fix, so nothing can be mutated; write deny, warn, audit or off", info.id);
    (action == Action::Mutate && !info.fix.is_ever_safe()).then(|| Diagnostic::new(field_path.clone(), message))
}

/// Returns an error for an `otherwise` that has no effect, because the written or inherited action is not `mutate`.
fn error_for_otherwise_field_unless_action_is_mutate(action: Action, field_path: &Path) -> Option<Diagnostic> {
    let message = format!(
        "is for what `mutate` can't fix, and the action here is {}; leave it out, or write action: mutate",
        action.name()
    );
    (action != Action::Mutate).then(|| Diagnostic::new(field_path.clone(), message))
}
