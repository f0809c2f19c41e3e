//! Detects what a user intends for the owned values with an update: to take them over, to lower a memory request, or to
//! opt out.

use std::sync::Arc;

use serde_json::Value;

use super::marks::RequestMarks;
use super::sender::{Sender, read_last_applied_configuration};
use crate::engine::verdict::Request;
use crate::kubernetes::capacity::parse_quantity_as_bytes;
use crate::kubernetes::string_in_map;
use crate::operators::{ResourceField, find_operator_of_resource};
use crate::patch::ownership::owned::read_field_at_key;
use crate::patch::ownership::{self, MEMORY_REQUEST_PATH, MarkContent, MarkedObject, ParsedMark, Record, Update};
use crate::patch::{Entry, Mark, resource};

/// The annotation by which a user has Plimsoll's values removed from a workload, if set to `true`.
pub(crate) const OPT_OUT: &str = "plimsoll.dev/opt-out";

pub(crate) fn is_opted_out(object: &Value) -> bool {
    string_in_map(object, "/metadata/annotations", OPT_OUT) == Some("true")
}

/// The changes to the owned values that the user intends with an update.
#[derive(Debug, Clone, Default)]
#[expect(clippy::struct_excessive_bools, reason = "independent wishes")]
pub(crate) struct Intent {
    /// True if a person edits the stored object with kubectl, instead of applying a manifest.
    pub(crate) is_edit: bool,
    /// True if the sender is known to apply a manifest.
    pub(crate) is_apply: bool,
    /// True for Helm 3, whose request does not show that its manifest has a value which is stored already.
    pub(crate) hides_unchanged_values: bool,
    /// True if the owned values are in a plan, so that the Pod template of a request never contains them.
    pub(crate) is_planned: bool,
    /// True if this update adds the annotation [`OPT_OUT`].
    pub(crate) opts_out: bool,
    /// True if the update lowers an owned memory request. Applying the original manifest again doesn't count.
    pub(crate) lowers_request: bool,
    /// The stored mark without the values that the user has written since; `None` if there are no such values.
    mark_after_takeover: Option<Arc<ParsedMark>>,
    /// The user's manifest, once for each source that reveals it, such as kubectl's last applied configuration or
    /// `managedFields`.
    manifests: Arc<[Value]>,
}

impl Intent {
    /// `manifest` is the received object if the user is known to have written all of it.
    pub(crate) fn read(
        request: &Request,
        marks: &RequestMarks,
        sender: Option<&Sender>,
        manifest: Option<Value>,
    ) -> Self {
        let Some(stored) = marks.stored(request) else { return Self::default() };
        let (received, is_resource) = (&*request.object, find_operator_of_resource(&request.target).is_some());
        let owned = resource::read_owned_entries(stored, is_resource);
        let (mut mark, received_mark) = (stored.all_mark_entries().clone(), marks.received(request).all_mark_entries());
        if owned.entries.is_empty() && mark.entries.is_empty() {
            return Self::default();
        }
        let is_edit = sender.is_some_and(|sender| sender.is_manual_edit_of_marked_object(request));
        let opts_out = is_opted_out(received) && !is_opted_out(stored.object);
        let mut manifests: Vec<Value> = read_last_applied_configuration(received).into_iter().chain(manifest).collect();
        if !is_resource && let Some(sender) = sender {
            manifests.extend(sender.extract_users_manifest(stored, marks.received(request), opts_out));
        }
        let mut is_taken_over = !is_resource && clear_awaited_values_set_by_user(&mut mark, &owned, &manifests);
        if owned.entries.is_empty() && !is_taken_over {
            return Self::default();
        }
        let mut lowers_request = false;
        for (key, entry) in &owned.entries {
            let field =
                ResourceField::from_mark_entry(&key.container, &key.path, entry.via.as_deref()).filter(|_| is_resource);
            let is_written = manifests.iter().any(|manifest| match &field {
                Some(field) => {
                    resource::has_marked_value(manifest, field, entry)
                        && resource::has_marked_value(received, field, entry)
                }
                None => ownership::manifest_has_owned_value(manifest, received, &owned, key),
            });
            // On reinvocation, the received mark may come from Plimsoll's own earlier answer to this request.
            if is_written
                || (received_mark.entries.get(key) == Some(&Entry::awaited())
                    && ownership::has_marked_value(received, &owned, key))
            {
                is_taken_over = true;
                mark.entries.remove(key);
                // A directive, request or limit stays in the mark as awaited, in case the user removes it later. Other
                // fixes are always safe and need no entry.
                if entry.is_directive() || key.is_request_or_limit() {
                    let via = if is_resource { entry.via.clone() } else { None };
                    mark.entries.insert(key.clone(), Entry { via, ..Entry::awaited() });
                }
            } else if key.path == MEMORY_REQUEST_PATH {
                let requested = field.map_or_else(
                    || read_field_at_key(received, key).cloned(),
                    |field| field.read_effective_value(received),
                );
                lowers_request |=
                    is_memory_request_lowered(requested.as_ref(), entry, received_mark.entries.get(key), is_edit);
            }
        }
        let mark_after_takeover = is_taken_over.then(|| Arc::new(build_mark_with_entries(stored, mark)));
        Self {
            is_edit,
            is_apply: sender.is_some_and(Sender::applies_manifest),
            hides_unchanged_values: sender.is_some_and(|sender| sender.manager.starts_with("helm") && !sender.is_apply),
            is_planned: false,
            opts_out,
            lowers_request,
            mark_after_takeover,
            manifests: manifests.into(),
        }
    }

    /// Returns true if Plimsoll may change the Pod template even though the user left it unchanged.
    pub(crate) fn may_force_rollout(&self) -> bool {
        self.opts_out || self.lowers_request
    }

    /// Returns true if the user's manifest contains any directive that `mark` lists.
    pub(crate) fn manifest_has_any_directive_in_mark(&self, mark: &Mark) -> bool {
        let mut directives = mark.entries.iter().filter(|(_, entry)| entry.is_directive());
        directives
            .any(|(key, _)| self.manifests.iter().any(|manifest| ownership::has_marked_value(manifest, mark, key)))
    }

    /// Returns the stored object with a mark that no longer owns the values that the user takes over in this update.
    pub(crate) fn stored_with_mark_after_user_takeover<'a>(&'a self, stored: MarkedObject<'a>) -> MarkedObject<'a> {
        self.mark_after_takeover.as_ref().map_or(stored, |mark| mark.with_object(stored.object))
    }

    /// Classifies the update as a rollout, or as an update that leaves the Pod template unchanged.
    pub(crate) fn classify_update(&self, stored: MarkedObject, received: MarkedObject) -> Update {
        let stored = self.stored_with_mark_after_user_takeover(stored);
        if self.may_force_rollout() {
            return Update::Rollout(ownership::begin_rollout_from_stored_mark(stored.mark, received.object));
        }
        match ownership::classify_update(stored, received) {
            // Moving values from a plan into the Pod template restarts the Pods anyway, so keeping the stored order
            // only helps without a plan.
            Update::Rollout(rollout) if !self.is_planned => {
                ownership::order::restore_stored_option_order(stored, received)
                    .map_or(Update::Rollout(rollout), Update::Unchanged)
            }
            update => update,
        }
    }
}

/// Returns the stored mark with other entries. Its record moves along, since a digest leaves the marked values out.
fn build_mark_with_entries(stored: MarkedObject, listed: Mark) -> ParsedMark {
    let mut after = ParsedMark::from_content(stored.object, MarkContent { listed, ..stored.mark.content.clone() });
    if let Some(record) = Record::from_mark(&after.content) {
        after.content.record = Some(record.moved_to(stored, after.with_object(stored.object)).to_json());
    }
    after
}

/// Returns true if the sender wants a lower memory request than the one that Plimsoll set, which `entry` records.
fn is_memory_request_lowered(
    requested: Option<&Value>,
    entry: &Entry,
    received_entry: Option<&Entry>,
    is_edit: bool,
) -> bool {
    let requested = requested.and_then(parse_quantity_as_bytes);
    let is_original = requested == entry.was.as_ref().and_then(parse_quantity_as_bytes);
    // A copy of the object from before its limit was raised has the request that Plimsoll set at that time.
    let is_copied = requested == received_entry.and_then(|received_entry| parse_quantity_as_bytes(&received_entry.set));
    requested.is_some() && requested < parse_quantity_as_bytes(&entry.set) && !is_copied && (is_edit || !is_original)
}

/// Clears the recorded value of each awaited directive that the user's manifest contains, because the directive would
/// otherwise count as owned again. Returns true if `mark` changed.
fn clear_awaited_values_set_by_user(mark: &mut Mark, owned: &Mark, manifests: &[Value]) -> bool {
    let before = mark.clone();
    for (key, entry) in &mut mark.entries {
        let is_waiting = entry.via.is_some() && !owned.entries.contains_key(key);
        if is_waiting && manifests.iter().any(|manifest| ownership::has_marked_value(manifest, &before, key)) {
            *entry = Entry::awaited();
        }
    }
    *mark != before
}
