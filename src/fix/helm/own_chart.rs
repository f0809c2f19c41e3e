//! Makes a change in the user's own chart so that it is safe for every release, including those outside the repository.

use std::sync::Arc;

use super::amount::Amount;
use super::attempt::{Attempt, Sources};
use super::drafts::SourceFile;
use super::follow::{call_helper, define_helper, replace_added};
use super::hazard::{Hazard, is_request};
use super::keys::Keys;
use super::outline::{write_lookup, write_reference};
use super::tree::{Assignment, Change, change_words, find};
use crate::fix::growth::is_memory;
use crate::kubernetes::{Pointer, scalar_to_string, text_at};
use crate::rules::maxmemory::size::MAXMEMORY;

const HELPERS: &str = "templates/_helpers.tpl";
/// The key that is added to the chart's values for a new memory limit, such as that of `--memory`.
const LIMIT_KEY: &str = "memoryLimit";

pub(super) struct ChartEdit<'a> {
    sources: &'a Sources<'a>,
    keys: &'a Keys<'a>,
    so_far: &'a Attempt,
    change: &'a Change<'a>,
    limit: Amount,
    /// The risk to other releases; always `None` for a third-party chart, since only a release's values are edited
    /// then.
    hazard: Option<Hazard<'a>>,
}

impl<'a> ChartEdit<'a> {
    pub(super) fn new(
        sources: &'a Sources<'a>,
        keys: &'a Keys<'a>,
        base_attempt: &'a Attempt,
        change: &'a Change<'a>,
    ) -> Self {
        let mut edit = Self { sources, keys, base_attempt, change, limit: Amount::Unknown, hazard: None };
        if sources.owns_chart && keys.step.template.is_some() {
            edit.limit = edit.read_amount("limits");
            edit.hazard = Hazard::of(keys.step, change, &edit.limit);
        }
        edit
    }

    /// Determines how the templates produce the memory under `limits` or `requests`, for all servers that the change
    /// affects.
    fn read_amount(&self, requests_or_limits: &str) -> Amount {
        let mut amounts = Vec::new();
        for resources in &self.keys.step.resources {
            if is_memory(&self.change.at) && !self.change.at.is_within(&resources.at) {
                continue;
            }
            let Some(file) = resources.template.as_deref().and_then(|path| self.sources.open(path)) else {
                return Amount::Unknown;
            };
            let at = resources.at.key(requests_or_limits).key("memory");
            amounts.push(Amount::read(self.so_far.drafts.text(&file), &resources.object, &at));
        }
        Amount::agree(amounts)
    }

    /// Adds the attempts that set a Helm value. A value that may harm other releases is not written into the chart's
    /// defaults.
    pub(super) fn add_values(&self, attempts: &mut Vec<Attempt>, assignment: Assignment) {
        let selection = self.sources.selection;
        let defaults_blocker = match self.hazard {
            // Skip the request: Kubernetes defaults a missing request to each release's limit, and an existing request
            // is raised by a separate fix.
            Some(Hazard::FirstLimit) if is_request(&self.change.at) => {
                return attempts.push(self.so_far.clone());
            }
            Some(Hazard::FirstLimit) if selection.memory.is_some() => None,
            // The chart has a dedicated value for this size, which its users set together with the limit.
            Some(Hazard::Size { value, .. }) if assignment.1 == value => None,
            _ if selection.allows_unsafe => None,
            hazard => hazard.map(Hazard::explain),
        };
        let is_size = matches!(self.hazard, Some(Hazard::Size { .. })) || self.keys.step.template.is_none();
        let defaults_blocker = self.sources.veto_fixed_size(self.keys.step).filter(|_| is_size).or(defaults_blocker);
        self.sources.add_values(attempts, self.so_far, self.keys.merged, &[assignment], defaults_blocker.as_ref());
    }

    /// Returns the attempt that edits a template. `text_with_literal` is the template with the new value written as a
    /// literal.
    pub(super) fn write_template(&self, file: &SourceFile, text_with_literal: &str) -> Attempt {
        let Some(hazard) = self.hazard else { return self.write(file, text_with_literal) };
        let selection = self.sources.selection;
        let attempt = match hazard {
            Hazard::Size { .. } => self.derive_maxmemory(file, text_with_literal),
            Hazard::FirstLimit if selection.memory.is_none() && self.read_amount("requests") == Amount::Literal => {
                Some(self.write(file, text_with_literal))
            }
            Hazard::FirstLimit if selection.memory.is_some() || selection.allows_unsafe => {
                self.copy_limit(file, text_with_literal).or_else(|| self.add_limit_value(file, text_with_literal))
            }
            Hazard::Request if selection.allows_unsafe => {
                self.copy_limit(file, text_with_literal).or_else(|| Some(self.write(file, text_with_literal)))
            }
            Hazard::Immutable if selection.allows_unsafe => Some(self.write(file, text_with_literal)),
            _ => None,
        };
        attempt.unwrap_or_else(|| self.refuse(hazard))
    }

    /// Returns the attempt that edits a file which a template includes through `.Files`. Such a file can't contain
    /// template actions.
    pub(super) fn write_included(&self, path_in_chart: &str) -> Option<Attempt> {
        let file = self.sources.open(path_in_chart)?;
        let (old, new) = self.change.texts()?;
        let edited = change_words(old, new, self.so_far.drafts.text(&file))?;
        Some(self.hazard.map_or_else(|| self.write(&file, &edited), |hazard| self.refuse(hazard)))
    }

    fn derive_maxmemory(&self, file: &SourceFile, text_with_literal: &str) -> Option<Attempt> {
        let Some(Hazard::Size { name: MAXMEMORY, value, derived }) = self.hazard else { return None };
        let Amount::Expression(limit) = &self.limit else { return None };
        let chart = &self.keys.step.chart;
        let call = call_helper(chart, limit, value, derived)?;
        let attempt = self.write(file, &replace_added(self.so_far.drafts.text(file), text_with_literal, value, &call)?);
        let helpers = self.sources.open(HELPERS).filter(|helpers| helpers.lock.is_none());
        let helper_file = helpers.as_deref().unwrap_or(file);
        let defined = define_helper(chart, attempt.drafts.text(helper_file));
        Some(Attempt { follows_limit: true, ..attempt.with_text(helper_file, &defined) })
    }

    /// Returns the attempt that sets the memory request to the template expression of the limit.
    fn copy_limit(&self, file: &SourceFile, text_with_literal: &str) -> Option<Attempt> {
        match &self.limit {
            Amount::Expression(limit) if is_request(&self.change.at) => {
                self.write_expression(file, text_with_literal, limit)
            }
            _ => None,
        }
    }

    /// Adds a new memory limit as a value in the chart's defaults, and makes the template read that value.
    fn add_limit_value(&self, file: &SourceFile, text_with_literal: &str) -> Option<Attempt> {
        let key = self.choose_limit_key()?;
        let assignment = (key.clone(), self.change.new.clone());
        let mut attempt = self.write_expression(file, text_with_literal, &write_reference(&key))?;
        if let Some(drafts) = self.sources.values.write_default(&attempt.drafts, &assignment) {
            attempt.drafts = drafts;
        } else {
            let value = write_lookup("$.Values".to_owned(), &key.segments().collect::<Vec<_>>())?;
            attempt =
                self.write_expression(file, text_with_literal, &format!("{value} | default {}", self.change.new))?;
        }
        attempt.values.push(assignment);
        Some(attempt)
    }

    /// Chooses an unused key for the memory limit, in the section of the values named after the container or the
    /// workload.
    fn choose_limit_key(&self) -> Option<Pointer> {
        if let Some((key, _)) = self.so_far.values.iter().find(|(key, _)| key.as_str().ends_with(LIMIT_KEY)) {
            return Some(key.clone());
        }
        let Keys { step, merged_values: merged } = *self.keys;
        let container = fix.container.as_ref().map_or("redis", |container| &container.name);
        let names = [container, text_at(&fix.new, "/metadata/name")];
        let mut sections =
            names.map(|name| Pointer::root().key(to_camel_case(name.trim_start_matches(&format!("{}-", fix.chart)))));
        sections.sort_by_key(|section| find(merged, section).is_none());
        let is_free = |section: &&Pointer| {
            find(merged, section).is_none_or(|map| map.is_object() && map.get(LIMIT_KEY).is_none())
        };
        Some(sections.iter().find(is_free)?.key(LIMIT_KEY))
    }

    fn write_expression(&self, file: &SourceFile, text_with_literal: &str, expression: &str) -> Option<Attempt> {
        let action = format!("{{{{ {expression} }}}}");
        Some(self.write(
            file,
            &replace_added(
                self.so_far.drafts.text(file),
                text_with_literal,
                &scalar_to_string(self.change.new),
                &action,
            )?,
        ))
    }

    fn write(&self, file: &SourceFile, text: &str) -> Attempt {
        Attempt { file: Some(Arc::clone(&file.name)), ..self.so_far.clone() }.with_text(file, text)
    }

    fn refuse(&self, hazard: Hazard) -> Attempt {
        Attempt { obstacle: Some(hazard.explain()), ..self.so_far.clone() }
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
