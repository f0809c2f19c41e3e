//! Makes one change in a way that holds for every reader of the user's own chart, also for those that are not seen.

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
use crate::kubernetes::{Pointer, plain, text};
use crate::rules::maxmemory::size::MAXMEMORY;

const HELPERS: &str = "templates/_helpers.tpl";
/// The key of the value that `--memory` adds.
const LIMIT_KEY: &str = "memoryLimit";

pub(super) struct ChartEdit<'a> {
    sources: &'a Sources<'a>,
    keys: &'a Keys<'a>,
    so_far: &'a Attempt,
    change: &'a Change<'a>,
    limit: Amount,
    /// `None` also for other people's charts, of which only a release's values are edited.
    hazard: Option<Hazard<'a>>,
}

impl<'a> ChartEdit<'a> {
    pub(super) fn new(
        sources: &'a Sources<'a>,
        keys: &'a Keys<'a>,
        so_far: &'a Attempt,
        change: &'a Change<'a>,
    ) -> Self {
        let mut edit = Self { sources, keys, so_far, change, limit: Amount::Unknown, hazard: None };
        if sources.owns_chart && keys.step.template.is_some() {
            edit.limit = edit.read_amount("limits");
            edit.hazard = Hazard::of(keys.step, change, &edit.limit);
        }
        edit
    }

    /// Reads the source of the memory under `limits` or `requests`, for all servers that the change reaches.
    fn read_amount(&self, kind: &str) -> Amount {
        let mut amounts = Vec::new();
        for resources in &self.keys.step.resources {
            if is_memory(&self.change.at) && !self.change.at.is_within(&resources.at) {
                continue;
            }
            let Some(file) = resources.template.as_deref().and_then(|path| self.sources.open(path)) else {
                return Amount::Unknown;
            };
            let at = resources.at.key(kind).key("memory");
            amounts.push(Amount::read(self.so_far.drafts.text(&file), &resources.object, &at));
        }
        Amount::agree(amounts)
    }

    /// Adds the attempts that set a value. One that may harm other releases stays out of the chart's defaults.
    pub(super) fn add_values(&self, options: &mut Vec<Attempt>, assignment: Assignment) {
        let selection = self.sources.selection;
        let veto = match self.hazard {
            // Kubernetes takes any release's limit for a missing request. One that is there is raised by its own fix.
            Some(Hazard::FirstLimit) if is_request(&self.change.at) => {
                return options.push(self.so_far.clone());
            }
            Some(Hazard::FirstLimit) if selection.memory.is_some() => None,
            // The chart has a value for just this size, which its users set beside the limit.
            Some(Hazard::Size { value, .. }) if assignment.1 == value => None,
            _ if selection.allows_unsafe => None,
            hazard => hazard.map(Hazard::explain),
        };
        let is_size = matches!(self.hazard, Some(Hazard::Size { .. })) || self.keys.step.template.is_none();
        let veto = self.sources.veto_fixed_size(self.keys.step).filter(|_| is_size).or(veto);
        self.sources.add_values(options, self.so_far, self.keys.merged, &[assignment], veto.as_ref());
    }

    /// Changes a template. `literal` is its text with the change as a literal.
    pub(super) fn write_template(&self, file: &SourceFile, literal: &str) -> Attempt {
        let Some(hazard) = self.hazard else { return self.write(file, literal) };
        let selection = self.sources.selection;
        let attempt = match hazard {
            Hazard::Size { .. } => self.derive_maxmemory(file, literal),
            Hazard::FirstLimit if selection.memory.is_none() && self.read_amount("requests") == Amount::Literal => {
                Some(self.write(file, literal))
            }
            Hazard::FirstLimit if selection.memory.is_some() || selection.allows_unsafe => {
                self.copy_limit(file, literal).or_else(|| self.add_limit_value(file, literal))
            }
            Hazard::Request if selection.allows_unsafe => {
                self.copy_limit(file, literal).or_else(|| Some(self.write(file, literal)))
            }
            Hazard::Immutable if selection.allows_unsafe => Some(self.write(file, literal)),
            _ => None,
        };
        attempt.unwrap_or_else(|| self.refuse(hazard))
    }

    /// Changes a file that a template includes. It can hold no action.
    pub(super) fn write_included(&self, path: &str) -> Option<Attempt> {
        let file = self.sources.open(path)?;
        let (old, new) = self.change.texts()?;
        let edited = change_words(old, new, self.so_far.drafts.text(&file))?;
        Some(self.hazard.map_or_else(|| self.write(&file, &edited), |hazard| self.refuse(hazard)))
    }

    fn derive_maxmemory(&self, file: &SourceFile, literal: &str) -> Option<Attempt> {
        let Some(Hazard::Size { name: MAXMEMORY, value, derived }) = self.hazard else { return None };
        let Amount::Expression(limit) = &self.limit else { return None };
        let chart = &self.keys.step.chart;
        let call = call_helper(chart, limit, value, derived)?;
        let attempt = self.write(file, &replace_added(self.so_far.drafts.text(file), literal, value, &call)?);
        let helpers = self.sources.open(HELPERS).filter(|helpers| helpers.lock.is_none());
        let home = helpers.as_deref().unwrap_or(file);
        let defined = define_helper(chart, attempt.drafts.text(home));
        Some(Attempt { follows_limit: true, ..attempt.with_text(home, &defined) })
    }

    /// Lets a request follow the value that holds the limit.
    fn copy_limit(&self, file: &SourceFile, literal: &str) -> Option<Attempt> {
        match &self.limit {
            Amount::Expression(limit) if is_request(&self.change.at) => self.write_expression(file, literal, limit),
            _ => None,
        }
    }

    /// Adds a value for a first limit to the chart's defaults, and lets the template read it.
    fn add_limit_value(&self, file: &SourceFile, literal: &str) -> Option<Attempt> {
        let key = self.choose_limit_key()?;
        let assignment = (key.clone(), self.change.new.clone());
        let mut attempt = self.write_expression(file, literal, &write_reference(&key))?;
        if let Some(drafts) = self.sources.values.write_default(&attempt.drafts, &assignment) {
            attempt.drafts = drafts;
        } else {
            let value = write_lookup("$.Values".to_owned(), &key.segments().collect::<Vec<_>>())?;
            attempt = self.write_expression(file, literal, &format!("{value} | default {}", self.change.new))?;
        }
        attempt.values.push(assignment);
        Some(attempt)
    }

    /// Chooses a free key, in the section that is named like the container or else like the workload.
    fn choose_limit_key(&self) -> Option<Pointer> {
        if let Some((key, _)) = self.so_far.values.iter().find(|(key, _)| key.as_str().ends_with(LIMIT_KEY)) {
            return Some(key.clone());
        }
        let Keys { step, merged } = *self.keys;
        let container = step.container.as_ref().map_or("redis", |container| &container.name);
        let names = [container, text(&step.new, "/metadata/name")];
        let mut sections =
            names.map(|name| Pointer::root().key(to_camel_case(name.trim_start_matches(&format!("{}-", step.chart)))));
        sections.sort_by_key(|section| find(merged, section).is_none());
        let is_free = |section: &&Pointer| {
            find(merged, section).is_none_or(|map| map.is_object() && map.get(LIMIT_KEY).is_none())
        };
        Some(sections.iter().find(is_free)?.key(LIMIT_KEY))
    }

    fn write_expression(&self, file: &SourceFile, literal: &str, expression: &str) -> Option<Attempt> {
        let action = format!("{{{{ {expression} }}}}");
        Some(
            self.write(file, &replace_added(self.so_far.drafts.text(file), literal, &plain(self.change.new), &action)?),
        )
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
