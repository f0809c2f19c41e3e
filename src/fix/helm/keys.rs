//! Guesses which keys of a chart's values produce a change: from Plimsoll's table of known charts, from the conventions
//! of the bjw-s library chart, or by searching the values for the rendered value. Each guess must be verified by
//! rendering.

use std::cmp::Reverse;

use serde_json::Value;

use super::state::RenderedFix;
use super::tree::{
    FieldChange, ValueAssignment, WordDiff, append_keys_to_pointer, find_non_null_value, list_values_breadth_first,
};
use super::unwritable::UnwritableReason;
use super::value_edits::convert_edit_to_assignment;
use crate::kubernetes::{Pointer, scalar_to_string, string_in_map};
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::rules::{self, ChartKeys, Edit, Stage};

/// The maximum number of guesses of one kind. Each guess costs a rendering.
const MAX_GUESSES: usize = 2;
const SERVER_NAMES: [&str; 4] = ["redis", "valkey", "keydb", "cache"];

/// Finds the keys in the Helm values that implement one fix of a rendered object.
pub(super) struct ValuesKeyFinder<'a> {
    pub(super) fix: &'a RenderedFix,
    pub(super) merged_values: &'a Value,
}

impl ValuesKeyFinder<'_> {
    /// Returns the assignments for a chart that has a dedicated key for the directive, such as maxmemory.
    /// `release_values` excludes the chart's defaults.
    pub(super) fn find_assignments_for_dedicated_key(&self, release_values: &Value) -> Option<Vec<ValueAssignment>> {
        let keys = self.fix.container.as_ref()?.section?.directives?;
        let [Edit::Directive { name, value, .. }] = self.fix.edits() else { return None };
        let subchart_values = |values| find_non_null_value(values, &self.fix.subchart_prefix).unwrap_or(&Value::Null);
        let named = keys.list_dedicated_key_values_that_keep_eviction_policy(
            name,
            value,
            subchart_values(self.merged_values),
            subchart_values(release_values),
        );
        Some(named.into_iter().map(|(key, value)| (self.resolve_dotted_key(key), value.into())).collect())
    }

    /// Returns the assignments that implement the whole fix, according to Plimsoll's table of known charts.
    pub(super) fn find_assignments_for_known_chart(&self, changes: &[FieldChange]) -> Option<Vec<ValueAssignment>> {
        let container = self.fix.container.as_ref()?;
        let (release, section) = container.release.zip(container.section)?;
        let (resources, rendered) = (self.resolve_dotted_key(section.resources), container.at.key("resources"));
        // A chart ignores its `resourcesPreset` once `resources` is not empty, so all of `resources` must be written.
        if self.uses_resources_preset() && changes.iter().any(|change| change.at.is_within(&rendered)) {
            return Some(vec![(resources, find_non_null_value(&self.fix.new, &rendered)?.clone())]);
        }
        let prefix = &self.format_dotted_subchart_prefix();
        let keys =
            ChartKeys { chart: release.chart, section, topology: container.topology, container: &container.at, prefix };
        let mut assignments = Vec::new();
        for step in convert_changes_to_advice_steps(self.fix.edits(), changes) {
            for edit in keys.translate_step_to_value_edits(&step)? {
                assignments.push(convert_edit_to_assignment(self.merged_values, &edit)?);
            }
        }
        Some(assignments)
    }

    /// Returns true if the container's resources come from the chart's `resourcesPreset`.
    fn uses_resources_preset(&self) -> bool {
        let keys = self.fix.container.as_ref().and_then(|container| container.release.zip(container.section));
        keys.is_some_and(|(release, section)| {
            release.chart.has_presets && self.has_no_map_entries_at(&self.resolve_dotted_key(section.resources))
        })
    }

    /// Returns a reason not to write the fix if it is derived from the chart's default size, because the chart ignores
    /// the resources that the user set.
    pub(super) fn find_ignored_resources_blocker(&self) -> Option<UnwritableReason> {
        let container = self.fix.container.as_ref()?;
        let (release, section) = container.release.zip(container.section)?;
        let is_sized = matches!(self.fix.stage(), Some(Stage::Limit | Stage::Request | Stage::Maxmemory));
        let is_derived =
            is_sized && release.values_section_of_server_or_sentinel(false)?.resources == section.resources;
        match release.find_resources_under_key_the_chart_ignores(
            self.merged_values,
            &self.format_dotted_subchart_prefix(),
            &self.fix.unread_keys,
        ) {
            // A new value under the correct key would conflict with renaming the user's misplaced key.
            Some(size) if is_derived || size.is_outside_chart_prefix => {
                Some(UnwritableReason::IgnoredSize(size.key, size.correct_key))
            }
            None if is_derived && self.uses_resources_preset() => self.find_ignored_directive(MAXMEMORY),
            _ => None,
        }
    }

    /// Returns a reason not to write a directive that the user has set under a key which the chart ignores.
    pub(super) fn find_ignored_directive_blocker(&self) -> Option<UnwritableReason> {
        let [Edit::Directive { name, .. }] = self.fix.edits() else { return None };
        self.find_ignored_directive(name)
    }

    fn find_ignored_directive(&self, name: &str) -> Option<UnwritableReason> {
        self.fix.container.as_ref()?.find_ignored_directive(self.merged_values, name)
    }

    fn resolve_dotted_key(&self, dotted_key: &str) -> Pointer {
        append_keys_to_pointer(&self.fix.subchart_prefix, dotted_key.split('.'))
    }

    fn format_dotted_subchart_prefix(&self) -> String {
        self.fix.subchart_prefix.segments().map(|key| key + ".").collect()
    }

    fn has_no_map_entries_at(&self, at: &Pointer) -> bool {
        find_non_null_value(self.merged_values, at).and_then(Value::as_object).is_none_or(serde_json::Map::is_empty)
    }

    /// Returns the path of `change` relative to the fix's container; `None` if it is outside the container.
    fn find_path_within_container(&self, change: &FieldChange) -> Option<Vec<String>> {
        let container = self.fix.container.as_ref().filter(|container| change.at.is_within(&container.at))?;
        Some(change.at.segments().skip(container.at.segments().count()).collect())
    }

    /// Returns the assignment that applies `change` to the Helm value at `at`.
    pub(super) fn make_assignment_for_change(&self, at: Pointer, change: &FieldChange) -> Option<ValueAssignment> {
        let value = change.apply_to_source_value(find_non_null_value(self.merged_values, &at))?;
        Some((at, value))
    }

    /// Finds the assignments for a container's field in the bjw-s app-template chart, or in a chart built on its
    /// library.
    pub(super) fn find_assignments_for_app_template(&self, change: &FieldChange) -> Vec<ValueAssignment> {
        let label = |key: &str| string_in_map(&self.fix.old, "/metadata/labels", &format!("app.kubernetes.io/{key}"));
        let (Some(container), Some(keys)) = (&self.fix.container, self.find_path_within_container(change)) else {
            return Vec::new();
        };
        let Some(controller) = label("controller").or_else(|| label("component")) else { return Vec::new() };
        let ending = Pointer::new("/controllers").key(controller);
        let nodes =
            list_values_breadth_first(self.merged_values, &self.fix.subchart_prefix).into_iter().map(|(at, _)| at);
        let mut controllers: Vec<Pointer> = nodes.filter(|at| at.as_str().ends_with(ending.as_str())).collect();
        if let (Some(name), Some(_)) = (label("name"), label("controller")) {
            controllers.extend(
                [self.fix.subchart_prefix.key(name), self.fix.subchart_prefix.clone()]
                    .map(|at| at.join(ending.as_str())),
            );
        }
        let roots = controllers.iter().map(|at| at.key("containers").key(&container.name));
        let mut roots: Vec<Pointer> = roots.collect();
        roots.sort_by_key(|at| {
            Reverse((find_non_null_value(self.merged_values, at).is_some(), self.path_mentions_server(at)))
        });
        roots.dedup();
        roots
            .iter()
            .take(MAX_GUESSES)
            .filter_map(|root| self.make_app_template_container_assignment(root, &keys, change))
            .collect()
    }

    fn make_app_template_container_assignment(
        &self,
        root: &Pointer,
        keys: &[String],
        change: &FieldChange,
    ) -> Option<ValueAssignment> {
        let (first, rest) = keys.split_first()?;
        if let Some(kind) = first.strip_suffix("Probe") {
            return self.make_assignment_for_change(
                append_keys_to_pointer(&root.key("probes").key(kind).key("spec"), rest),
                change,
            );
        }
        if first == "env" && !find_non_null_value(self.merged_values, &root.key(first)).is_some_and(Value::is_array) {
            let variable = match rest {
                [] => change.new.as_array()?.last()?,
                _ => find_non_null_value(&self.fix.new, &change.at.parent()?)?,
            };
            return Some((root.key(first).key(variable["name"].as_str()?), variable.get("value")?.clone()));
        }
        let at = append_keys_to_pointer(root, keys);
        let value = change.apply_to_source_value(find_non_null_value(self.merged_values, &at).or(change.old))?;
        Some((at, value))
    }

    /// Searches the Helm values for the rendered value that `change` replaces, or for a map or list that contains it.
    pub(super) fn find_assignments_by_rendered_value(&self, change: &FieldChange) -> Vec<ValueAssignment> {
        let nodes = list_values_breadth_first(self.merged_values, &self.fix.subchart_prefix);
        let keys: Vec<String> = change.at.segments().collect();
        let outermost = self.fix.container.as_ref().map(|container| &container.at).filter(|at| change.at.is_within(at));
        let mut assignments = Vec::new();
        for above in change.at.ancestors().take_while(|above| Some(above) != outermost && above.segments().count() > 1)
        {
            let Some(rendered) = find_non_null_value(&self.fix.old, &above) else { continue };
            let depth = above.segments().count();
            let places =
                nodes.iter().filter(|(at, value)| may_be_source_of_rendered_value(at, value, &above, rendered));
            for at in self.keep_most_likely_source_keys(places.map(|(at, _)| at).collect(), &above) {
                assignments.extend(
                    self.make_assignment_for_change(append_keys_to_pointer(at, keys.iter().skip(depth)), change),
                );
            }
            if !assignments.is_empty() {
                return assignments;
            }
        }
        // A single word of a text may come from a Helm value, as in `maxmemory {{ .Values.maxmemory }}`.
        if let Some(words) = change.as_multi_word_texts().and_then(|(old, new)| WordDiff::between(old, new))
            && let ([old], [new]) = (words.removed.as_slice(), words.inserted.as_slice())
        {
            let places = nodes.iter().filter(|(_, value)| scalar_to_string(value) == *old).map(|(at, _)| at);
            assignments.extend(
                self.keep_most_likely_source_keys(places.collect(), &change.at)
                    .into_iter()
                    .map(|at| (at.clone(), Value::from(*new))),
            );
        }
        assignments
    }

    /// Guesses the conventional keys for a setting that the Helm values don't contain yet.
    pub(super) fn guess_assignments_at_conventional_keys(&self, change: &FieldChange) -> Vec<ValueAssignment> {
        let mut places = Vec::new();
        if let Some(keys) = self
            .find_path_within_container(change)
            .filter(|_| self.fix.container.iter().all(|container| container.section.is_none()))
        {
            places.push(append_keys_to_pointer(&self.fix.subchart_prefix, keys));
        } else if self.fix.old["kind"] == "Service" {
            let nodes = list_values_breadth_first(self.merged_values, &self.fix.subchart_prefix);
            let services = nodes.iter().filter(|(at, value)| looks_like_service_values(at, value)).map(|(at, _)| at);
            let keys: Vec<String> = change.at.segments().skip(1).collect();
            places.extend(
                self.keep_most_likely_source_keys(services.collect(), &change.at)
                    .into_iter()
                    .map(|at| append_keys_to_pointer(at, &keys)),
            );
        }
        places.into_iter().filter_map(|at| self.make_assignment_for_change(at, change)).collect()
    }

    /// Keeps the `MAX_GUESSES` keys of the values that are most likely the source of the rendered field.
    fn keep_most_likely_source_keys<'p>(
        &self,
        mut places: Vec<&'p Pointer>,
        rendered_at: &Pointer,
    ) -> Vec<&'p Pointer> {
        if places.len() > MAX_GUESSES {
            places.retain(|at| self.path_mentions_server(at));
        }
        let keys: Vec<String> = rendered_at.segments().collect();
        places.sort_by_key(|at| {
            let segments: Vec<String> = at.segments().collect();
            let shared = segments
                .iter()
                .rev()
                .zip(keys.iter().rev())
                .take_while(|(key, rendered_key)| key == rendered_key)
                .count();
            Reverse((self.path_mentions_server(at), shared))
        });
        places.truncate(MAX_GUESSES);
        places
    }

    fn path_mentions_server(&self, at: &Pointer) -> bool {
        let path = at.as_str().to_ascii_lowercase();
        SERVER_NAMES.iter().any(|name| path.contains(name))
            || at.segments().any(|key| self.fix.old["metadata"]["name"] == key)
    }
}

/// Converts a fix's changes to `rules::Step`s. A change of a probe's command is part of the step for its timeout.
fn convert_changes_to_advice_steps(edits: &[Edit], changes: &[FieldChange]) -> Vec<rules::AdviceStep> {
    if let [Edit::Directive { name, value, .. }] = edits {
        return vec![rules::AdviceStep::set_directive(name, value)];
    }
    let (commands, fields): (Vec<&FieldChange>, _) =
        changes.iter().partition(|change| change.at.as_str().contains("Probe/exec"));
    let command = commands.first().map(|change| (change.at.clone(), change.new.clone()));
    fields
        .iter()
        .map(|change| rules::AdviceStep::from_field_change(change.at.clone(), change.new, command.clone()))
        .collect()
}

/// Returns true if the template may have copied the Helm value at `at` to the rendered field at `rendered_at`.
fn may_be_source_of_rendered_value(at: &Pointer, value: &Value, rendered_at: &Pointer, rendered: &Value) -> bool {
    if let Some(text) = rendered.as_str().map(str::trim).filter(|text| text.contains(char::is_whitespace)) {
        return value.as_str().is_some_and(|own| own.trim() == text);
    }
    let [key, rendered_key] = [at, rendered_at].map(|at| at.segments().last().unwrap_or_default().to_ascii_lowercase());
    let is_index = rendered_key.parse::<usize>().is_ok();
    (rendered.is_array() || (!is_index && key.contains(&rendered_key))) && is_subset_of_rendered_value(value, rendered)
}

fn is_subset_of_rendered_value(value: &Value, rendered: &Value) -> bool {
    match value {
        Value::Object(fields) => {
            !fields.is_empty()
                && rendered.is_object()
                && fields.iter().all(|(key, member)| is_subset_of_rendered_value(member, &rendered[key]))
        }
        Value::Array(items) => !items.is_empty() && value == rendered,
        _ => scalar_to_string(value) == scalar_to_string(rendered),
    }
}

/// Returns true if a Helm value looks like the settings of a Service: `service`, or an entry directly below that key.
fn looks_like_service_values(at: &Pointer, value: &Value) -> bool {
    let is_named = |at: &Pointer| at.as_str().ends_with("/service");
    let has_port = ["port", "ports", "type"].iter().any(|key| value.get(key).is_some());
    has_port && (is_named(at) || at.parent().is_some_and(|parent| is_named(&parent)))
}
