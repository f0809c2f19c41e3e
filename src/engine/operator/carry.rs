//! Carries owned values into a request, and finds the components that it restarts. An update that restarts none gets nothing
//! else, except in the fields that the operator applies to running servers.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::engine::request::intent::is_opted_out;
use crate::kubernetes::capacity::bytes;
use crate::kubernetes::{Snapshot, json};
use crate::operators::{CONTAINER, Component, Field, Operator, expand, operator_of, same_meaning};
use crate::patch::ownership::MarkedObject;
use crate::patch::ownership::report::lowest_limit;
use crate::patch::resource::{Draft, Marked, has_original, holds};
use crate::patch::{Entry, Mark};
use crate::rules::maxmemory::size::MAXMEMORY;

/// The timings of a probe that Kubernetes fills in.
const PROBE_DEFAULTS: [(&str, u64); 4] =
    [("timeoutSeconds", 1), ("periodSeconds", 10), ("successThreshold", 1), ("failureThreshold", 3)];

/// A request with the owned values put back.
pub(crate) struct Carried {
    pub(super) draft: Draft,
    /// The mark of the stored resource; on a create, the one that the request brings.
    pub(super) before: Marked,
    /// The components that are new, or that the user's change restarts.
    pub(crate) rolling: BTreeSet<String>,
    /// The live fields that are decided afresh even if nothing restarts.
    reopened: Vec<Field>,
    /// All components.
    names: Vec<String>,
}

impl Carried {
    pub(crate) fn new(operator: &'static dyn Operator, stored: Option<MarkedObject>, received: MarkedObject) -> Self {
        let mut before = Marked::from_parsed(stored.unwrap_or(received));
        let (stored, received) = (stored.map(|stored| stored.object), received.object);
        if stored.is_none() {
            before.waiting.clear();
        }
        let mut draft = Draft::new(operator, received.clone());
        draft.marked.waiting.clone_from(&before.waiting);
        let bare = draft.clone().without(&before.owned).object;
        let names: Vec<String> = read_templates(&bare).into_iter().map(|template| template.name).collect();
        for (field, entry) in &before.owned {
            let is_read = names.iter().any(|name| operator.reads(&bare, name, field));
            carry(&mut draft, field, entry, is_read);
        }
        let rolling = match stored {
            // An opt-out restarts the components that have owned values.
            Some(stored) if is_opted_out(received) && !is_opted_out(stored) => {
                draft.restore_order(stored);
                let mut rolling = find_restarted(operator, stored, &draft.object);
                let readers =
                    names.iter().filter(|name| before.owned.keys().any(|field| operator.reads(&bare, name, field)));
                rolling.extend(readers.cloned());
                rolling
            }
            Some(stored) => {
                draft.restore_order(stored);
                find_restarted(operator, stored, &draft.object)
            }
            None => names.iter().cloned().collect(),
        };
        let reopened = stored.map(|stored| find_reopened(&draft, stored)).unwrap_or_default();
        Self { draft, before, rolling, reopened, names }
    }

    /// Returns true if the rules may change any field.
    pub(crate) fn may_be_fixed(&self) -> bool {
        !self.rolling.is_empty() || !self.reopened.is_empty()
    }

    /// Returns true if a change of the field restarts no Pod that would stay.
    pub(super) fn may_change(&self, field: &Field) -> bool {
        self.reopened.contains(field)
            || self
                .names
                .iter()
                .all(|name| self.rolling.contains(name) || !self.draft.operator.reads(&self.draft.object, name, field))
    }
}

/// Lists the live fields from which the user removes a value that had replaced Plimsoll's, and those whose maxmemory lags
/// behind the limit.
fn find_reopened(draft: &Draft, stored: &Value) -> Vec<Field> {
    let mut reopened = Vec::new();
    for field in draft.marked.waiting.keys() {
        if field.is_live() && field.get(stored).is_some() && field.get(&draft.object).is_none() {
            reopened.push(field.clone());
        }
    }
    for (field, entry) in &draft.marked.owned {
        if field.is_live()
            && field.name() == MAXMEMORY
            && lowest_limit(&draft.object, field).as_ref().and_then(bytes) > entry.limit_bytes()
        {
            reopened.push(field.clone());
        }
    }
    reopened
}

/// Keeps an owned value in the draft, or puts it back, unless the user has set another.
fn carry(draft: &mut Draft, field: &Field, entry: &Entry, is_read: bool) {
    let is_held = holds(&draft.object, field, entry);
    // The operator would send both lines at each pass, and the lower one would evict.
    let is_doubled = field.is_live() && entry.was.is_none() && field.values(&draft.object).len() > 1;
    if is_held && is_read && !is_doubled {
        draft.marked.owned.insert(field.clone(), entry.clone());
        return;
    }
    if !is_held && is_read && has_original(&draft.object, field, entry) && draft.put_back(field, entry) {
        return;
    }
    draft.take_out(field, entry);
    if entry.is_directive() {
        draft.marked.waiting.insert(field.clone(), entry.clone());
    }
}

/// Expands a resource by itself: other objects change no image, resources or probe.
fn read_templates(resource: &Value) -> Vec<Component> {
    expand(resource, &Snapshot::new()).map_or_else(Vec::new, |expansion| expansion.components)
}

/// Returns true if a change of a resource surely restarts the Pods of a component.
pub(crate) fn restarts_component(old: &Value, new: &Value, component: &Component) -> bool {
    operator_of(&component.resource)
        .is_some_and(|operator| find_restarted(operator, old, new).contains(&component.name))
}

/// Names the components of `new` that `stored` lacks, or whose Pod template surely differs.
fn find_restarted(operator: &dyn Operator, stored: &Value, new: &Value) -> BTreeSet<String> {
    let [stored, new] = [stored, new].map(|resource| {
        let mut resource = resource.clone();
        Mark::remove(&mut resource);
        resource
    });
    let old = read_templates(&stored);
    let mut restarted = BTreeSet::new();
    for template in read_templates(&new) {
        let before = old.iter().find(|old| old.name == template.name).map(|old| fingerprint(operator, &stored, old));
        if !before.is_some_and(|before| same_meaning(&before, &fingerprint(operator, &new, &template))) {
            restarted.insert(template.name);
        }
    }
    restarted
}

/// Collects what is known to go into a Pod template.
fn fingerprint(operator: &dyn Operator, resource: &Value, template: &Component) -> Value {
    let container = json::at(&template.object, CONTAINER).unwrap_or(&Value::Null);
    let mut probes = ["/livenessProbe", "/readinessProbe", "/startupProbe"].map(|at| json::at(container, at).cloned());
    for probe in probes.iter_mut().flatten().filter_map(Value::as_object_mut) {
        probe.retain(|name, value| !PROBE_DEFAULTS.iter().any(|(key, default)| key == name && value == default));
    }
    json!([container["image"], container["resources"], probes, operator.template_inputs(resource, &template.name)])
}
