//! Applies the edits of a chosen fix or suggestion to the objects in memory.

use std::sync::Arc;

use serde_json::Value;

use super::directive::{Directive, write_directive};
use super::round::{Due, Edited, Round};
use crate::engine::FixTrust;
use crate::kubernetes::Pointer;
use crate::manifests::DocumentId;
use crate::patch::suggested::apply_edit;
use crate::rules::Edit;

/// Lists the new Kubernetes objects that `edits` create.
pub(super) fn list_new_objects(edits: &[Edit]) -> Vec<&Value> {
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
pub(super) fn apply(round: &mut Round, selected: &Due) -> Option<Vec<Edited>> {
    if selected.chosen.trust <= FixTrust::Unsafe {
        return Some(vec![apply_as_admission(round, selected)?]);
    }
    let previous_drafts = round.drafts.clone();
    let documents = draft_edits(round, selected);
    let drafts = std::mem::replace(&mut round.drafts, previous_drafts);
    let mut edited = Vec::new();
    for document in documents? {
        let object = Arc::clone(drafts.get(&document).or(round.object(document))?);
        edited.push(Edited { document, object, description: None });
    }
    Some(edited)
}

/// Applies a fix exactly as the webhook would, so that deploying the fixed file does not change a server that the
/// webhook has already patched.
fn apply_as_admission(round: &Round, selected: &Due) -> Option<Edited> {
    if !selected.chosen.fields.is_empty() {
        let object = Arc::new(selected.chosen.apply_to_operator_resource(round.object(selected.owner)?)?);
        return Some(Edited { document: selected.owner, object, description: None });
    }
    if let Some(directive) = Directive::of(selected) {
        return write_directive(round, selected, directive);
    }
    let document = match selected.chosen.edits.first()? {
        Edit::Set { object: Some(other), .. } => round.set.find_id(selected.workload, other)?,
        _ => selected.owner,
    };
    Some(Edited { document, object: Arc::new(selected.patch(round.object(document)?)?), description: None })
}

fn draft_edits(round: &mut Round, selected: &Due) -> Option<Vec<DocumentId>> {
    let mut documents = Vec::new();
    if !selected.chosen.fields.is_empty() {
        round.drafts.insert(
            selected.owner,
            Arc::new(selected.chosen.apply_to_operator_resource(round.object(selected.owner)?)?),
        );
    }
    for edit in &selected.chosen.edits {
        let Edited { document, object, .. } = match edit {
            Edit::Set { at, .. } if *at == Pointer::root() => continue,
            Edit::Set { object: other, .. } => {
                let document =
                    other.as_ref().map_or(Some(selected.owner), |name| round.set.find_id(selected.workload, name))?;
                let mut object = Value::clone(round.object(document)?);
                apply_edit(&mut object, &selected.workload.workload, edit)?;
                Edited { document, object: Arc::new(object), description: None }
            }
            Edit::Directive { .. } => {
                let mut single = selected.clone();
                single.chosen.edits = vec![edit.clone()];
                let edited = write_directive(round, &single, Directive::of(&single)?)?;
                if edited.description.is_none() && round.object(edited.document) == Some(&edited.object) {
                    return None;
                }
                edited
            }
        };
        round.drafts.insert(document, object);
        if !documents.contains(&document) {
            documents.push(document);
        }
    }
    Some(if documents.is_empty() { vec![selected.owner] } else { documents })
}
