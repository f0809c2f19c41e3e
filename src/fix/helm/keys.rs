//! Guesses the keys of a chart's values that make a change: from the table of charts, from the conventions of bjw-s's
//! library chart, or by finding the rendered value among the values. Only a rendering tells whether a guess is right.

use std::cmp::Reverse;

use serde_json::Value;

use super::state::RenderedFix;
use super::tree::{Assignment, Change, Words, below, find, list_nodes};
use super::unwritable::Unwritable;
use super::value_edits::assign_edit;
use super::values::name_key;
use crate::kubernetes::{Pointer, field, plain};
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::rules::{self, ChartKeys, Edit, Stage};

/// The most guesses of one kind: each costs a rendering.
const MAX_GUESSES: usize = 2;
const SERVER_NAMES: [&str; 4] = ["redis", "valkey", "keydb", "cache"];

/// One fix of a rendered object, and the values that the object was rendered with.
pub(super) struct Keys<'a> {
    pub(super) step: &'a RenderedFix,
    pub(super) merged: &'a Value,
}

impl Keys<'_> {
    /// Returns the values for a chart in which maxmemory has a key of its own. `given` lacks the chart's defaults.
    pub(super) fn find_named(&self, given: &Value) -> Option<Vec<Assignment>> {
        let keys = self.step.container.as_ref()?.section?.directives?;
        let [Edit::Directive { name, value, .. }] = self.step.edits() else { return None };
        let own = |values| find(values, &self.step.prefix).unwrap_or(&Value::Null);
        let named = keys.set_named(name, value, own(self.merged), own(given));
        Some(named.into_iter().map(|(key, value)| (self.key(key), value.into())).collect())
    }

    /// Returns the values that the table of charts has for the whole fix.
    pub(super) fn find_in_table(&self, changes: &[Change]) -> Option<Vec<Assignment>> {
        let container = self.step.container.as_ref()?;
        let (release, section) = container.release.zip(container.section)?;
        let (resources, rendered) = (self.key(section.resources), container.at.key("resources"));
        // A chart drops its whole preset once `resources` holds anything.
        if self.has_preset() && changes.iter().any(|it| it.at.is_within(&rendered)) {
            return Some(vec![(resources, find(&self.step.new, &rendered)?.clone())]);
        }
        let prefix = &self.dotted_prefix();
        let keys =
            ChartKeys { chart: release.chart, section, topology: container.topology, container: &container.at, prefix };
        let mut assignments = Vec::new();
        for step in list_steps(self.step.edits(), changes) {
            for edit in keys.to_edits(&step)? {
                assignments.push(assign_edit(self.merged, &edit)?);
            }
        }
        Some(assignments)
    }

    /// Returns true if the container's resources are a preset of the chart.
    fn has_preset(&self) -> bool {
        let keys = self.step.container.as_ref().and_then(|container| container.release.zip(container.section));
        keys.is_some_and(|(release, section)| release.chart.has_presets && self.is_empty(&self.key(section.resources)))
    }

    /// Returns true if the fix is derived from a preset of resources that the deployed chart may not have.
    pub(super) fn follows_assumed_preset(&self) -> bool {
        let has_stand_in = self.step.container.as_ref().is_some_and(|container| container.has_stand_in);
        has_stand_in && matches!(self.step.stage(), Some(Stage::Request | Stage::Maxmemory)) && self.has_preset()
    }

    /// Returns the reason to wait if the fix is derived from the chart's default, while the user's resources are ignored.
    pub(super) fn describe_ignored_resources(&self) -> Option<Unwritable> {
        let container = self.step.container.as_ref()?;
        let (release, section) = container.release.zip(container.section)?;
        let is_sized = matches!(self.step.stage(), Some(Stage::Limit | Stage::Request | Stage::Maxmemory));
        let is_derived = is_sized && release.section(false)?.resources == section.resources;
        match release.find_ignored_size(self.merged, &self.dotted_prefix(), &self.step.unread_keys) {
            // Any new value under the right name would be in the way of renaming the wrong one.
            Some(size) if is_derived || size.is_stray => Some(Unwritable::IgnoredSize(size.key, size.home)),
            None if is_derived && self.has_preset() => self.describe_ignored_maxmemory(),
            _ => None,
        }
    }

    /// Names a key without effect under which the user wrote a maxmemory, if the server has none.
    pub(super) fn describe_ignored_maxmemory(&self) -> Option<Unwritable> {
        let container = self.step.container.as_ref().filter(|container| container.lacks_maxmemory)?;
        let ignored = container.release?.find_ignored_directive(find(self.merged, &self.step.prefix)?, MAXMEMORY)?;
        let [ignored, home] =
            [ignored, container.section?.directives?.key(MAXMEMORY)].map(|key| name_key(&self.key(&key)));
        Some(Unwritable::IgnoredDirectives(ignored, home))
    }

    fn key(&self, dotted: &str) -> Pointer {
        below(&self.step.prefix, dotted.split('.'))
    }

    fn dotted_prefix(&self) -> String {
        self.step.prefix.segments().map(|key| key + ".").collect()
    }

    fn is_empty(&self, at: &Pointer) -> bool {
        find(self.merged, at).and_then(Value::as_object).is_none_or(serde_json::Map::is_empty)
    }

    /// Returns the keys of a change below the fix's container.
    fn in_container(&self, change: &Change) -> Option<Vec<String>> {
        let container = self.step.container.as_ref().filter(|container| change.at.is_within(&container.at))?;
        Some(change.at.segments().skip(container.at.segments().count()).collect())
    }

    /// Makes a change at a place of the values.
    pub(super) fn assign(&self, at: Pointer, change: &Change) -> Option<Assignment> {
        let value = change.apply(find(self.merged, &at))?;
        Some((at, value))
    }

    /// Finds a container's field in app-template, or in another chart that is built on its library.
    pub(super) fn find_in_controllers(&self, change: &Change) -> Vec<Assignment> {
        let label = |key: &str| field(&self.step.old, "/metadata/labels", &format!("app.kubernetes.io/{key}"));
        let (Some(container), Some(keys)) = (&self.step.container, self.in_container(change)) else {
            return Vec::new();
        };
        let Some(controller) = label("controller").or_else(|| label("component")) else { return Vec::new() };
        let ending = Pointer::new("/controllers").key(controller);
        let nodes = list_nodes(self.merged, &self.step.prefix).into_iter().map(|(at, _)| at);
        let mut found: Vec<Pointer> = nodes.filter(|at| at.as_str().ends_with(ending.as_str())).collect();
        if let (Some(name), Some(_)) = (label("name"), label("controller")) {
            found.extend([self.step.prefix.key(name), self.step.prefix.clone()].map(|at| at.join(ending.as_str())));
        }
        let roots = found.iter().map(|at| at.key("containers").key(&container.name));
        let mut roots: Vec<Pointer> = roots.collect();
        roots.sort_by_key(|at| Reverse((find(self.merged, at).is_some(), self.is_about_server(at))));
        roots.dedup();
        roots.iter().take(MAX_GUESSES).filter_map(|root| self.assign_in_container(root, &keys, change)).collect()
    }

    fn assign_in_container(&self, root: &Pointer, keys: &[String], change: &Change) -> Option<Assignment> {
        let (first, rest) = keys.split_first()?;
        if let Some(kind) = first.strip_suffix("Probe") {
            return self.assign(below(&root.key("probes").key(kind).key("spec"), rest), change);
        }
        if first == "env" && !find(self.merged, &root.key(first)).is_some_and(Value::is_array) {
            let variable = match rest {
                [] => change.new.as_array()?.last()?,
                _ => find(&self.step.new, &change.at.parent()?)?,
            };
            return Some((root.key(first).key(variable["name"].as_str()?), variable.get("value")?.clone()));
        }
        let at = below(root, keys);
        let value = change.apply(find(self.merged, &at).or(change.old))?;
        Some((at, value))
    }

    /// Finds the changed value, or a map or list around it, among the values.
    pub(super) fn find_rendered(&self, change: &Change) -> Vec<Assignment> {
        let nodes = list_nodes(self.merged, &self.step.prefix);
        let keys: Vec<String> = change.at.segments().collect();
        let outermost = self.step.container.as_ref().map(|it| &it.at).filter(|at| change.at.is_within(at));
        let mut found = Vec::new();
        for above in change.at.ancestors().take_while(|above| Some(above) != outermost && above.segments().count() > 1)
        {
            let Some(rendered) = find(&self.step.old, &above) else { continue };
            let depth = above.segments().count();
            let places = nodes.iter().filter(|(at, value)| is_source(at, value, &above, rendered));
            for at in self.rank(places.map(|(at, _)| at).collect(), &above) {
                found.extend(self.assign(below(at, keys.iter().skip(depth)), change));
            }
            if !found.is_empty() {
                return found;
            }
        }
        // One word of a text may be a value, as in `maxmemory {{ .Values.maxmemory }}`.
        if let Some(words) = change.texts().and_then(|(old, new)| Words::compare(old, new))
            && let ([old], [new]) = (words.removed.as_slice(), words.inserted.as_slice())
        {
            let places = nodes.iter().filter(|(_, value)| plain(value) == *old).map(|(at, _)| at);
            found.extend(self.rank(places.collect(), &change.at).into_iter().map(|at| (at.clone(), Value::from(*new))));
        }
        found
    }

    /// Guesses the usual keys for what the values don't have yet.
    pub(super) fn guess(&self, change: &Change) -> Vec<Assignment> {
        let mut places = Vec::new();
        if let Some(keys) =
            self.in_container(change).filter(|_| self.step.container.iter().all(|it| it.section.is_none()))
        {
            places.push(below(&self.step.prefix, keys));
        } else if self.step.old["kind"] == "Service" {
            let nodes = list_nodes(self.merged, &self.step.prefix);
            let services = nodes.iter().filter(|(at, value)| is_service(at, value)).map(|(at, _)| at);
            let keys: Vec<String> = change.at.segments().skip(1).collect();
            places.extend(self.rank(services.collect(), &change.at).into_iter().map(|at| below(at, &keys)));
        }
        places.into_iter().filter_map(|at| self.assign(at, change)).collect()
    }

    /// Keeps the places that are most likely the source of a rendered one.
    fn rank<'p>(&self, mut places: Vec<&'p Pointer>, rendered: &Pointer) -> Vec<&'p Pointer> {
        if places.len() > MAX_GUESSES {
            places.retain(|at| self.is_about_server(at));
        }
        let keys: Vec<String> = rendered.segments().collect();
        places.sort_by_key(|at| {
            let own: Vec<String> = at.segments().collect();
            let shared = own.iter().rev().zip(keys.iter().rev()).take_while(|(one, other)| one == other).count();
            Reverse((self.is_about_server(at), shared))
        });
        places.truncate(MAX_GUESSES);
        places
    }

    fn is_about_server(&self, at: &Pointer) -> bool {
        let path = at.as_str().to_ascii_lowercase();
        SERVER_NAMES.iter().any(|name| path.contains(name))
            || at.segments().any(|key| self.step.old["metadata"]["name"] == key)
    }
}

/// Lists the steps that a fix's changes stand for. The change of a probe's command belongs to its timeout.
fn list_steps(edits: &[Edit], changes: &[Change]) -> Vec<rules::Step> {
    if let [Edit::Directive { name, value, .. }] = edits {
        return vec![rules::Step::directive(name, value)];
    }
    let (commands, fields): (Vec<&Change>, _) = changes.iter().partition(|it| it.at.as_str().contains("Probe/exec"));
    let command = commands.first().map(|change| (change.at.clone(), change.new.clone()));
    fields.iter().map(|change| rules::Step::of_change(change.at.clone(), change.new, command.clone())).collect()
}

/// Returns true if a value may be the one that a rendered value was copied from.
fn is_source(at: &Pointer, value: &Value, rendered_at: &Pointer, rendered: &Value) -> bool {
    if let Some(text) = rendered.as_str().map(str::trim).filter(|text| text.contains(char::is_whitespace)) {
        return value.as_str().is_some_and(|own| own.trim() == text);
    }
    let [key, rendered_key] = [at, rendered_at].map(|at| at.segments().last().unwrap_or_default().to_ascii_lowercase());
    let is_index = rendered_key.parse::<usize>().is_ok();
    (rendered.is_array() || (!is_index && key.contains(&rendered_key))) && is_part_of(value, rendered)
}

fn is_part_of(value: &Value, rendered: &Value) -> bool {
    match value {
        Value::Object(fields) => !fields.is_empty() && fields.iter().all(|(key, it)| is_part_of(it, &rendered[key])),
        Value::Array(items) => !items.is_empty() && value == rendered,
        _ => plain(value) == plain(rendered),
    }
}

/// Returns true for `service`, or for one of several under that key.
fn is_service(at: &Pointer, value: &Value) -> bool {
    let is_named = |at: &Pointer| at.as_str().ends_with("/service");
    let has_port = ["port", "ports", "type"].iter().any(|key| value.get(key).is_some());
    has_port && (is_named(at) || at.parent().is_some_and(|parent| is_named(&parent)))
}
