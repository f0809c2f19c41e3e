//! Applies the edits of a chosen fix or suggestion to the objects in memory.

use std::sync::Arc;

use serde_json::Value;

use super::directive::{DirectiveToWrite, write_directive};
use super::round::{FixRound, ObjectAfterFix, PendingFileFix};
use crate::engine::FixTrust;
use crate::kubernetes::Pointer;
use crate::manifests::DocumentId;
use crate::patch::suggested::apply_edit;
use crate::rules::Edit;

/// Lists the new Kubernetes objects that `edits` create.
pub(super) fn list_objects_created_by_edits(edits: &[Edit]) -> Vec<&Value> {
    let mut objects = Vec::new();
    for edit in edits {
        if let Edit::Set { at, value, .. } = edit
            && *at == Pointer::root()
        {
            objects.push(value);
        }
    }
    objects
}

/// Returns the objects that the chosen alternative changes, or the unchanged workload if it changes none; `None` if an
/// edit can't be applied.
pub(super) fn apply_chosen_alternative(round: &mut FixRound, selected: &PendingFileFix) -> Option<Vec<ObjectAfterFix>> {
    if selected.chosen.trust <= FixTrust::Unsafe {
        return Some(vec![apply_fix_like_webhook(round, selected)?]);
    }
    let mut replaced = Vec::new();
    let edited = apply_suggestion_to_drafts(round, selected, &mut replaced);
    // The caller decides whether the edits count.
    for (document, draft) in replaced.into_iter().rev() {
        match draft {
            Some(draft) => round.drafts.insert(document, draft),
            None => round.drafts.remove(&document),
        };
    }
    edited
}

/// Applies a fix exactly as the webhook would, so that deploying the fixed file does not change a server that the
/// webhook has already patched.
fn apply_fix_like_webhook(round: &FixRound, selected: &PendingFileFix) -> Option<ObjectAfterFix> {
    if !selected.chosen.fields.is_empty() {
        let object = Arc::new(selected.chosen.apply_to_operator_resource(round.current_object(selected.owner)?)?);
        return Some(ObjectAfterFix { document: selected.owner, object, description: None });
    }
    if let Some(directive) = DirectiveToWrite::from_selected_alternative(selected) {
        return write_directive(round, selected, directive);
    }
    let document = match selected.chosen.edits.first()? {
        Edit::Set { object: Some(other), .. } => round.set.find_document_id_for_workload(selected.workload, other)?,
        _ => selected.owner,
    };
    Some(ObjectAfterFix {
        document,
        object: Arc::new(selected.apply_to_copy(round.current_object(document)?)?),
        description: None,
    })
}

/// Returns the edited objects. `replaced` collects what the drafts held before each edit, also if a later one fails.
fn apply_suggestion_to_drafts(
    round: &mut FixRound,
    selected: &PendingFileFix,
    replaced: &mut Vec<(DocumentId, Option<Arc<Value>>)>,
) -> Option<Vec<ObjectAfterFix>> {
    let mut documents = Vec::new();
    if !selected.chosen.fields.is_empty() {
        let object = Arc::new(selected.chosen.apply_to_operator_resource(round.current_object(selected.owner)?)?);
        replaced.push((selected.owner, round.drafts.insert(selected.owner, object)));
    }
    for edit in &selected.chosen.edits {
        let ObjectAfterFix { document, object, .. } = match edit {
            Edit::Set { at, .. } if *at == Pointer::root() => continue,
            Edit::Set { object: other, .. } => {
                let document = other.as_ref().map_or(Some(selected.owner), |name| {
                    round.set.find_document_id_for_workload(selected.workload, name)
                })?;
                let mut object = Value::clone(round.current_object(document)?);
                apply_edit(&mut object, &selected.workload.workload, edit)?;
                ObjectAfterFix { document, object: Arc::new(object), description: None }
            }
            Edit::Directive { .. } => {
                let mut single = selected.clone();
                single.chosen.edits = vec![edit.clone()];
                let edited = write_directive(round, &single, DirectiveToWrite::from_selected_alternative(&single)?)?;
                if edited.description.is_none() && round.current_object(edited.document) == Some(&edited.object) {
                    return None;
                }
                edited
            }
        };
        replaced.push((document, round.drafts.insert(document, object)));
        if !documents.contains(&document) {
            documents.push(document);
        }
    }
    if documents.is_empty() {
        documents.push(selected.owner);
    }
    let mut edited = Vec::new();
    for document in documents {
        let object = Arc::clone(round.current_object(document)?);
        edited.push(ObjectAfterFix { document, object, description: None });
    }
    Some(edited)
}
