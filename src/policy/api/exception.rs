//! Parses and validates a `RedisPolicyException`. An exception that could never match a finding is an error.

use jiff::Timestamp;
use serde_json::Value;

use super::crd::EXCEPTION_SPEC;
use super::object::{find_string_at, validate_and_parse_spec, validate_kind_and_metadata};
use super::schema::{EXCEPTION, RawException, RawWorkload};
use crate::kubernetes::{
    Kind, ObjectRef, is_api_version_of_custom_resource, is_dns_label, is_dns_subdomain, is_valid_custom_rule_name,
};
use crate::policy::exception::{Exception, parse_expiry_as_date_or_utc_time};
use crate::rules;
use crate::yaml::{Diagnostic, Path, format_did_you_mean_or_choices};

/// Parses a `RedisPolicyException` object, or returns all of its errors.
pub(crate) fn validate_and_parse_exception(object: &Value) -> Result<Exception, Vec<Diagnostic>> {
    let mut errors = Vec::new();
    validate_kind_and_metadata(object, EXCEPTION, &mut errors)?;
    let raw: Option<RawException> = validate_and_parse_spec(object, &EXCEPTION_SPEC, &mut errors);
    let spec = Path::root("spec");
    let name = ObjectRef::of(object);
    let Some(raw) = raw else { return Err(errors) };
    validate_workload_reference(&raw.workload, &spec.key("workload"), &mut errors);
    for (index, id) in raw.rules.iter().enumerate() {
        if let Some(message) = error_message_if_rule_id_cannot_be_waived(id) {
            errors.push(Diagnostic::new(spec.key("rules").index(index), message));
        }
    }
    let expires = parse_expiry_as_date_or_utc_time(&raw.expires);
    if expires.is_none() {
        let example = if raw.expires.contains(':') { "2027-03-01T14:00:00Z" } else { "2027-03-01" };
        let message = format!("`{}` is not a date; write it as {example}", raw.expires);
        errors.push(Diagnostic::new(spec.key("expires"), message));
    }
    match expires {
        Some(expires) if errors.is_empty() => Ok(Exception {
            name: name.name,
            namespace: name.namespace,
            workload: ObjectRef::new(
                &raw.workload.api_version,
                &raw.workload.kind,
                &raw.workload.namespace,
                &raw.workload.name,
            ),
            rules: raw.rules.iter().map(|id| rules::resolve_rule_alias(id).to_owned()).collect(),
            expires,
            created: find_string_at(object, "/metadata/creationTimestamp")
                .and_then(|text| text.parse::<Timestamp>().ok()),
        }),
        _ => Err(errors),
    }
}

/// Returns an error if `exception` has the same namespace and name as one of `loaded_exceptions`.
pub(crate) fn find_duplicate_exception_error<'a>(
    mut loaded_exceptions: impl Iterator<Item = &'a Exception>,
    exception: &Exception,
) -> Option<Diagnostic> {
    let is_duplicate =
        loaded_exceptions.any(|other| (&other.namespace, &other.name) == (&exception.namespace, &exception.name));
    let message = format!(
        "there are two exceptions {}/{}; only one of them can be in a cluster",
        exception.namespace, exception.name
    );
    is_duplicate.then(|| Diagnostic::new(Path::root("metadata").key("name"), message))
}

/// Reports the fields of an exception's `spec.workload` that can't match any workload which Plimsoll checks.
fn validate_workload_reference(workload: &RawWorkload, field_path: &Path, errors: &mut Vec<Diagnostic>) {
    let mut refuse = |field: &str, message: String| errors.push(Diagnostic::new(field_path.key(field), message));
    let kind = &workload.kind;
    // Several projects define a kind `Redis` or `Rollout`, so an exception may name such a kind in an API group that
    // Plimsoll doesn't know.
    let is_other_project = |known: &Kind| {
        known.is_defined_by_crd()
            && !known.is_of(&workload.api_version)
            && is_api_version_of_custom_resource(&workload.api_version)
    };
    match Kind::find_workload_kind_by_name_preferring_group(kind, &workload.api_version)
        .filter(|known| !is_other_project(known))
    {
        Some(known) => {
            if known.name != kind {
                refuse("kind", format!("`{kind}` is not a kind; write {}", known.name));
            }
            if !known.is_of(&workload.api_version) {
                let (found, right) = (&workload.api_version, known.api_version);
                refuse("apiVersion", format!("a {} is of `{right}`, not of `{found}`; write {right}", known.name));
            }
        }
        None if matches!(workload.api_version.as_str(), "v1" | "apps/v1") => {
            let names: Vec<&str> =
                Kind::workloads().filter(|kind| !kind.is_defined_by_crd()).map(|kind| kind.name).collect();
            refuse(
                "kind",
                format!(
                    "`{kind}` is not a kind of workload that Plimsoll checks{}",
                    format_did_you_mean_or_choices(kind, &names)
                ),
            );
        }
        None => {}
    }
    if !is_dns_label(&workload.namespace) {
        refuse(
            "namespace",
            format!("`{}` is not a valid name of a namespace; write one whole name", workload.namespace),
        );
    }
    if !is_dns_subdomain(&workload.name) {
        let kind = Kind::named(kind).map_or(kind.as_str(), |known| known.name);
        refuse("name", format!("`{}` is not a valid name of a {kind}; write one whole name", workload.name));
    }
}

/// Returns an error message if an exception's `rule_id` names no rule that can be waived; `None` if the id is valid.
fn error_message_if_rule_id_cannot_be_waived(rule_id: &str) -> Option<String> {
    let Some(custom) = rule_id.strip_prefix("custom/") else {
        let is_known = rules::entry(rule_id).is_some() || rules::DELETED.contains(&rule_id);
        return (!is_known).then(|| format_error_for_unknown_or_report_only_rule(rule_id));
    };
    let is_whole = custom
        .split_once('/')
        .is_some_and(|(policy, name)| is_dns_subdomain(policy) && is_valid_custom_rule_name(name));
    (!is_whole).then(|| format!("`{rule_id}` names no custom rule; write custom/POLICY/NAME with both names whole"))
}

fn format_error_for_unknown_or_report_only_rule(rule_id: &str) -> String {
    if rules::notice(rule_id).is_some() {
        return format!("`{rule_id}` is reported and never denied, so no exception applies to it");
    }
    let custom = if rule_id.contains('*') { "" } else { "; a custom rule is written custom/POLICY/NAME" };
    let ids: Vec<&str> = rules::entries().map(|entry| entry.info.id).collect();
    let suggestion = format_did_you_mean_or_choices(rule_id, &ids);
    let more = if suggestion.is_empty() { custom } else { suggestion.as_str() };
    format!("there is no rule `{rule_id}`{more} (`plimsoll rules` lists them)")
}
