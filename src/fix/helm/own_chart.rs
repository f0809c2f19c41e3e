//! Makes a change in the user's own chart so that it is safe for every release, including those outside the repository.

use std::sync::Arc;

use super::amount::QuantitySource;
use super::attempt::{HelmEditAttempt, ReleaseSources};
use super::drafts::HelmSourceFile;
use super::follow::{
    append_maxmemory_helper_definition, format_maxmemory_helper_call, replace_added_literal_with_action,
};
use super::hazard::{ChartEditRisk, is_memory_request};
use super::keys::ValuesKeyFinder;
use super::outline::{format_nil_safe_lookup, format_values_reference};
use super::tree::{FieldChange, ValueAssignment, apply_word_diff_to_text, find_non_null_value};
use crate::fix::growth::is_memory_request_or_limit;
use crate::kubernetes::{Pointer, scalar_to_string, text_at};
use crate::rules::maxmemory::size::MAXMEMORY;

const HELPERS: &str = "templates/_helpers.tpl";
/// The key that is added to the chart's values for a new memory limit, such as that of `--memory`.
const LIMIT_KEY: &str = "memoryLimit";

pub(super) struct ChartEdit<'a> {
    sources: &'a ReleaseSources<'a>,
    keys: &'a ValuesKeyFinder<'a>,
    base_attempt: &'a HelmEditAttempt,
    change: &'a FieldChange<'a>,
    limit_source: QuantitySource,
    /// The risk to other releases; always `None` for a third-party chart, since only a release's values are edited
    /// then.
    risk: Option<ChartEditRisk<'a>>,
}

impl<'a> ChartEdit<'a> {
    pub(super) fn new(
        sources: &'a ReleaseSources<'a>,
        keys: &'a ValuesKeyFinder<'a>,
        base_attempt: &'a HelmEditAttempt,
        change: &'a FieldChange<'a>,
    ) -> Self {
        let mut edit = Self { sources, keys, base_attempt, change, limit_source: QuantitySource::Unknown, risk: None };
        if sources.owns_chart && keys.fix.template.is_some() {
            edit.limit_source = edit.trace_memory_source("limits");
            edit.risk = ChartEditRisk::find_for_change(keys.fix, change, &edit.limit_source);
        }
        edit
    }

    /// Determines how the templates produce the memory under `limits` or `requests`, for all servers that the change
    /// affects.
    fn trace_memory_source(&self, requests_or_limits: &str) -> QuantitySource {
        let mut amounts = Vec::new();
        for resources in &self.keys.fix.resources {
            if is_memory_request_or_limit(&self.change.at) && !self.change.at.is_within(&resources.at) {
                continue;
            }
            let Some(file) = resources.template.as_deref().and_then(|path| self.sources.open_chart_file(path)) else {
                return QuantitySource::Unknown;
            };
            let at = resources.at.key(requests_or_limits).key("memory");
            amounts.push(QuantitySource::trace_in_template(
                self.base_attempt.drafts.current_text(&file),
                &resources.object,
                &at,
            ));
        }
        QuantitySource::common_or_unknown(amounts)
    }

    /// Adds the attempts that set a Helm value. A value that may harm other releases is not written into the chart's
    /// defaults.
    pub(super) fn add_attempts_for_assignment(&self, attempts: &mut Vec<HelmEditAttempt>, assignment: ValueAssignment) {
        let selection = self.sources.selection;
        let defaults_blocker = match self.risk {
            // Skip the request: Kubernetes defaults a missing request to each release's limit, and an existing request
            // is raised by a separate fix.
            Some(ChartEditRisk::FirstLimit) if is_memory_request(&self.change.at) => {
                return attempts.push(self.base_attempt.clone());
            }
            Some(ChartEditRisk::FirstLimit) if selection.memory.is_some() => None,
            // The chart has a dedicated value for this size, which its users set together with the limit.
            Some(ChartEditRisk::Size { value, .. }) if assignment.1 == value => None,
            _ if selection.allows_unsafe => None,
            hazard => hazard.map(ChartEditRisk::to_unwritable_reason),
        };
        let is_size = matches!(self.risk, Some(ChartEditRisk::Size { .. }));
        let defaults_blocker = self
            .sources
            .find_reason_not_to_hardcode_size_in_published_chart(self.keys.fix)
            .filter(|_| is_size)
            .or(defaults_blocker);
        self.sources.add_attempts_that_set_values(
            attempts,
            self.base_attempt,
            self.keys.merged_values,
            &[assignment],
            defaults_blocker.as_ref(),
        );
    }

    /// Returns the attempt that edits a template. `text_with_literal` is the template with the new value written as a
    /// literal.
    pub(super) fn make_template_edit_attempt(&self, file: &HelmSourceFile, text_with_literal: &str) -> HelmEditAttempt {
        let Some(hazard) = self.risk else { return self.make_attempt_with_file_text(file, text_with_literal) };
        let selection = self.sources.selection;
        let attempt = match hazard {
            ChartEditRisk::Size { .. } => self.try_computing_maxmemory_from_limit(file, text_with_literal),
            ChartEditRisk::FirstLimit
                if selection.memory.is_none() && self.trace_memory_source("requests") == QuantitySource::Literal =>
            {
                Some(self.make_attempt_with_file_text(file, text_with_literal))
            }
            // Without a request in the template, no release can have one above the limit.
            ChartEditRisk::FirstLimit
                if selection.memory.is_some()
                    || selection.allows_unsafe
                    || self.trace_memory_source("requests") == QuantitySource::Absent =>
            {
                self.try_setting_request_to_limit_expression(file, text_with_literal)
                    .or_else(|| self.try_adding_limit_as_chart_value(file, text_with_literal))
            }
            ChartEditRisk::Request if selection.allows_unsafe => self
                .try_setting_request_to_limit_expression(file, text_with_literal)
                .or_else(|| Some(self.make_attempt_with_file_text(file, text_with_literal))),
            ChartEditRisk::Immutable if selection.allows_unsafe => {
                Some(self.make_attempt_with_file_text(file, text_with_literal))
            }
            _ => None,
        };
        attempt.unwrap_or_else(|| self.make_blocked_attempt(hazard))
    }

    /// Returns the attempt that edits a file which a template includes through `.Files`. Such a file can't contain
    /// template actions.
    pub(super) fn make_included_file_edit_attempt(&self, path_in_chart: &str) -> Option<HelmEditAttempt> {
        let file = self.sources.open_chart_file(path_in_chart)?;
        let (old, new) = self.change.as_multi_word_texts()?;
        let edited = apply_word_diff_to_text(old, new, self.base_attempt.drafts.current_text(&file))?;
        Some(self.risk.map_or_else(
            || self.make_attempt_with_file_text(&file, &edited),
            |hazard| self.make_blocked_attempt(hazard),
        ))
    }

    fn try_computing_maxmemory_from_limit(
        &self,
        file: &HelmSourceFile,
        text_with_literal: &str,
    ) -> Option<HelmEditAttempt> {
        let Some(ChartEditRisk::Size { name: MAXMEMORY, value, derived }) = self.risk else { return None };
        let QuantitySource::Expression(limit) = &self.limit_source else { return None };
        let chart = &self.keys.fix.chart;
        let call = format_maxmemory_helper_call(chart, limit, value, derived)?;
        let attempt = self.make_attempt_with_file_text(
            file,
            &replace_added_literal_with_action(
                self.base_attempt.drafts.current_text(file),
                text_with_literal,
                value,
                &call,
            )?,
        );
        let helpers = self.sources.open_chart_file(HELPERS).filter(|helpers| helpers.read_only_reason.is_none());
        let helper_file = helpers.as_deref().unwrap_or(file);
        let defined = append_maxmemory_helper_definition(chart, attempt.drafts.current_text(helper_file));
        Some(HelmEditAttempt { follows_limit: true, ..attempt.with_file_text(helper_file, &defined) })
    }

    /// Returns the attempt that sets the memory request to the template expression of the limit.
    fn try_setting_request_to_limit_expression(
        &self,
        file: &HelmSourceFile,
        text_with_literal: &str,
    ) -> Option<HelmEditAttempt> {
        match &self.limit_source {
            QuantitySource::Expression(limit) if is_memory_request(&self.change.at) => {
                self.make_attempt_with_template_expression(file, text_with_literal, limit)
            }
            _ => None,
        }
    }

    /// Adds a new memory limit as a value in the chart's defaults, and makes the template read that value.
    fn try_adding_limit_as_chart_value(
        &self,
        file: &HelmSourceFile,
        text_with_literal: &str,
    ) -> Option<HelmEditAttempt> {
        let key = self.choose_values_key_for_limit()?;
        let assignment = (key.clone(), self.change.new.clone());
        let mut attempt =
            self.make_attempt_with_template_expression(file, text_with_literal, &format_values_reference(&key))?;
        if let Some(drafts) = self.sources.values.write_to_chart_defaults(&attempt.drafts, &assignment) {
            attempt.drafts = drafts;
        } else {
            let value = format_nil_safe_lookup("$.Values".to_owned(), &key.segments().collect::<Vec<_>>())?;
            attempt = self.make_attempt_with_template_expression(
                file,
                text_with_literal,
                &format!("{value} | default {}", self.change.new),
            )?;
        }
        attempt.values.push(assignment);
        attempt.adds_value = true;
        Some(attempt)
    }

    /// Chooses an unused key for the memory limit, in the section of the values named after the container or the
    /// workload.
    fn choose_values_key_for_limit(&self) -> Option<Pointer> {
        if let Some((key, _)) = self.base_attempt.values.iter().find(|(key, _)| key.as_str().ends_with(LIMIT_KEY)) {
            return Some(key.clone());
        }
        let ValuesKeyFinder { fix, merged_values: merged } = *self.keys;
        let container = fix.container.as_ref().map_or("redis", |container| &container.name);
        let names = [container, text_at(&fix.new, "/metadata/name")];
        let mut sections =
            names.map(|name| Pointer::root().key(to_camel_case(name.trim_start_matches(&format!("{}-", fix.chart)))));
        sections.sort_by_key(|section| find_non_null_value(merged, section).is_none());
        let is_free = |section: &&Pointer| {
            find_non_null_value(merged, section).is_none_or(|map| map.is_object() && map.get(LIMIT_KEY).is_none())
        };
        Some(sections.iter().find(is_free)?.key(LIMIT_KEY))
    }

    fn make_attempt_with_template_expression(
        &self,
        file: &HelmSourceFile,
        text_with_literal: &str,
        expression: &str,
    ) -> Option<HelmEditAttempt> {
        let action = format!("{{{{ {expression} }}}}");
        Some(self.make_attempt_with_file_text(
            file,
            &replace_added_literal_with_action(
                self.base_attempt.drafts.current_text(file),
                text_with_literal,
                &scalar_to_string(self.change.new),
                &action,
            )?,
        ))
    }

    fn make_attempt_with_file_text(&self, file: &HelmSourceFile, text: &str) -> HelmEditAttempt {
        HelmEditAttempt { file: Some(Arc::clone(&file.name)), ..self.base_attempt.clone() }.with_file_text(file, text)
    }

    fn make_blocked_attempt(&self, hazard: ChartEditRisk) -> HelmEditAttempt {
        HelmEditAttempt { blocker: Some(hazard.to_unwritable_reason()), ..self.base_attempt.clone() }
    }
}

fn to_camel_case(name: &str) -> String {
    let mut words = name.split(['-', '.']);
    let mut joined = words.next().unwrap_or_default().to_owned();
    for word in words {
        let mut letters = word.chars();
        joined.extend(letters.next().map(|first| first.to_ascii_uppercase()));
        joined.extend(letters);
    }
    joined
}
