//! Warns about valid exceptions that have no effect, or that end earlier than their `expires`.

use jiff::{SignedDuration, Timestamp};

use super::api::files::parse_policies_and_exceptions_from_file_texts;
use super::defaults::{InstallationDefaults, warning_if_policy_names_unknown_ruleset};
use super::exception::{Exception, to_utc_date};
use super::set::Policies;
use super::shadowing::build_warning_if_custom_rules_are_shadowed;
use crate::kubernetes::{Kind, ObjectRef};
use crate::yaml::{Diagnostic, Diagnostics, Path, Warning, format_did_you_mean_or_choices};

impl Policies {
    /// Validates policy files, given as pairs of name and text. Warns of exceptions that have no effect at `now`, and of
    /// policies that are less strict than the webhook's `installed_defaults`, if those are known.
    pub(crate) fn check(
        installed_defaults: Option<&InstallationDefaults>,
        file_names_and_texts: &[(String, String)],
        now: Timestamp,
    ) -> Result<Vec<Warning>, Diagnostics> {
        let defaults = installed_defaults.cloned().unwrap_or_default();
        let mut loaded = parse_policies_and_exceptions_from_file_texts(&defaults, file_names_and_texts)?;
        for (policy, document) in loaded.policies.iter().zip(&loaded.policy_documents) {
            let mut warnings = match installed_defaults {
                Some(defaults) => defaults.list_warnings_if_policy_is_less_strict(&document.value),
                None => Vec::new(),
            };
            warnings.extend(warning_if_policy_names_unknown_ruleset(&document.value));
            warnings.extend(
                loaded.policies.iter().filter_map(|other| build_warning_if_custom_rules_are_shadowed(policy, other)),
            );
            loaded.notes.extend(document.add_spans_and_sort_diagnostics(warnings));
        }
        let has_policies = !loaded.policies.is_empty();
        let policies =
            Self::from_policies_and_exceptions_in_files(&defaults, loaded.policies, loaded.exceptions)?.at(now);
        let warnings = policies.exceptions.iter().zip(&loaded.exception_documents).flat_map(|(exception, document)| {
            let mut warnings = policies.warn_of_expired_exception_or_unchecked_kind(exception);
            if has_policies {
                warnings.extend(policies.warn_if_exception_ignored_shortened_or_rule_unknown(exception));
            }
            document.add_spans_and_sort_diagnostics(warnings)
        });
        Ok(loaded.notes.into_iter().chain(warnings).map(Warning).collect())
    }

    /// Lists all reasons why an exception has no effect, or ends early, under these policies.
    pub(crate) fn list_why_exception_is_ineffective_or_ends_early(&self, exception: &Exception) -> Vec<Diagnostic> {
        self.warn_of_expired_exception_or_unchecked_kind(exception)
            .into_iter()
            .chain(self.warn_if_exception_ignored_shortened_or_rule_unknown(exception))
            .collect()
    }

    /// Lists the reasons why an exception has no effect under any policy: Plimsoll doesn't check its workload's kind,
    /// or it has expired.
    fn warn_of_expired_exception_or_unchecked_kind(&self, exception: &Exception) -> Vec<Diagnostic> {
        let spec = Path::root("spec");
        let mut warnings = Vec::new();
        if !Kind::of(&exception.workload).is_some_and(Kind::can_have_findings) {
            let ObjectRef { kind, api_version, .. } = &exception.workload;
            let message = format!("it lets nothing through: no {kind} of {api_version} is checked");
            warnings.push(Diagnostic::new(spec.key("workload").key("kind"), message));
        }
        if self.now.is_some_and(|now| exception.expires <= now) {
            let message = "it has already expired".to_owned();
            warnings.push(Diagnostic::new(spec.key("expires"), message));
        }
        warnings
    }

    fn warn_if_exception_ignored_shortened_or_rule_unknown(&self, exception: &Exception) -> Vec<Diagnostic> {
        let namespace = &exception.namespace;
        let spec = Path::root("spec");
        let mut warnings = Vec::new();
        match self.honoured_days(namespace) {
            None => {
                let message = format!(
                    "this exception has no effect yet; list {namespace} under spec.exceptions.namespaces in a RedisPolicy"
                );
                warnings.push(Diagnostic::new(Path::root("metadata").key("namespace"), message));
            }
            Some(days) => {
                let path = spec.key("expires");
                warnings.extend(
                    self.format_warning_if_max_days_shortens_exception(exception, days)
                        .map(|message| Diagnostic::new(path, message)),
                );
            }
        }
        let known: Vec<&str> = self.list_custom_rule_ids().collect();
        for (index, rule) in exception.rules.iter().enumerate() {
            if rule.starts_with("custom/") && !known.contains(&rule.as_str()) {
                let message =
                    format!("no policy has the rule `{rule}`{}", format_did_you_mean_or_choices(rule, &known));
                warnings.push(Diagnostic::new(spec.key("rules").index(index), message));
            }
        }
        warnings
    }

    /// Returns a warning if `max_days` ends the exception more than a day before its `expires`.
    fn format_warning_if_max_days_shortens_exception(&self, exception: &Exception, max_days: u16) -> Option<String> {
        let now = self.now.filter(|now| exception.expires > *now)?;
        let ends = exception.effective_expiry(max_days, now);
        // An exception that `maxDays` shortens by up to 24 hours gets no warning, because a day that has begun counts
        // as a whole day.
        let is_cut = exception.expires.duration_since(ends) > SignedDuration::from_hours(24);
        let ends = to_utc_date(ends);
        let message = format!(
            "it ends after {max_days} days, the most that a policy allows (spec.exceptions.maxDays): on {ends}"
        );
        is_cut.then_some(message)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const POLICY: &str = "apiVersion: plimsoll.dev/v1alpha1\nkind: RedisPolicy\nmetadata: {name: payments}\nspec:\n\
                          \x20 exceptions: {namespaces: [platform], maxDays: 30}\n\
                          \x20 customRules: [{name: exporter-missing, expression: 'true', message: m}]\n";
    const EXCEPTION: &str = "apiVersion: plimsoll.dev/v1alpha1\nkind: RedisPolicyException\n\
                             metadata: {name: e, namespace: platform}\nspec:\n\
                             \x20 workload: {apiVersion: apps/v1, kind: StatefulSet, namespace: shop, name: ledger}\n\
                             \x20 rules: [maxmemory-missing]\n  reason: a reason\n  expires: 2027-03-01\n";

    /// Replaces `from` with `to` in each file, and returns the warnings as of 20 February 2027.
    fn list_warnings_after_replacing(files: &[&str], from: &str, to: &str) -> Vec<String> {
        let name = |(index, text): (usize, &&str)| (format!("{index}.yaml"), text.replace(from, to));
        let files: Vec<(String, String)> = files.iter().enumerate().map(name).collect();
        let warnings =
            Policies::check(Some(&InstallationDefaults::default()), &files, "2027-02-20T12:00:00Z".parse().unwrap())
                .unwrap();
        warnings.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn ineffective_exception_is_reported_with_its_line() {
        let both = [POLICY, EXCEPTION];
        assert!(list_warnings_after_replacing(&both, "", "").is_empty());
        assert_eq!(
            list_warnings_after_replacing(&both, "expires: 2027-03-01", "expires: 2027-02-20"),
            ["1.yaml:8:12: warning: spec.expires: it has already expired"]
        );
        assert_eq!(
            list_warnings_after_replacing(&both, "expires: 2027-03-01", "expires: 2028-03-01"),
            ["1.yaml:8:12: warning: spec.expires: it ends after 30 days, the most that a policy allows \
                 (spec.exceptions.maxDays): on 2027-03-22"]
        );
        assert_eq!(
            list_warnings_after_replacing(&both, "namespace: platform}", "namespace: shop}"),
            ["1.yaml:3:32: warning: metadata.namespace: this exception has no effect yet; list shop under \
                 spec.exceptions.namespaces in a RedisPolicy"]
        );
        assert_eq!(
            list_warnings_after_replacing(
                &both,
                "[maxmemory-missing]",
                "[maxmemory-missing, custom/payments/exporter-mising]"
            ),
            [
                "1.yaml:6:30: warning: spec.rules[1]: no policy has the rule `custom/payments/exporter-mising`; did you mean \
                 `custom/payments/exporter-missing`?"
            ]
        );
        assert_eq!(
            list_warnings_after_replacing(&both, "apps/v1, kind: StatefulSet", "batch/v1, kind: CronJob"),
            ["1.yaml:5:42: warning: spec.workload.kind: it lets nothing through: no CronJob of batch/v1 is checked"]
        );
    }

    #[test]
    fn skips_checks_against_policies_if_the_files_have_none() {
        assert!(list_warnings_after_replacing(&[EXCEPTION], "[maxmemory-missing]", "[custom/other/rule]").is_empty());
        assert_eq!(list_warnings_after_replacing(&[EXCEPTION], "expires: 2027-03-01", "expires: 2026-03-01").len(), 1);
    }
}
