//! Makes the edits of a chosen alternative in the objects.

use std::sync::Arc;

use serde_json::Value;

use super::directive::{Directive, write_directive};
use super::round::{Due, Edited, Round};
use crate::engine::FixTrust;
use crate::kubernetes::Pointer;
use crate::manifests::DocumentId;
use crate::patch::suggested::apply_edit;
use crate::rules::Edit;

/// Lists the objects that edits create.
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

/// Returns each object that an alternative changes, or else its workload as it is; `None` if an edit has no place.
pub(super) fn apply(round: &mut Round, due: &Due) -> Option<Vec<Edited>> {
    if due.chosen.trust <= FixTrust::Unsafe {
        return Some(vec![apply_as_admission(round, due)?]);
    }
    let earlier = round.drafts.clone();
    let documents = draft_edits(round, due);
    let drafts = std::mem::replace(&mut round.drafts, earlier);
    let mut edited = Vec::new();
    for document in documents? {
        let object = Arc::clone(drafts.get(&document).or(round.object(document))?);
        edited.push(Edited { document, object, description: None });
    }
    Some(edited)
}

/// A fix is written as the webhook writes it, so that the file then changes nothing in a server that the webhook has patched.
fn apply_as_admission(round: &Round, due: &Due) -> Option<Edited> {
    if !due.chosen.fields.is_empty() {
        let object = Arc::new(due.chosen.apply_to_operator_resource(round.object(due.owner)?)?);
        return Some(Edited { document: due.owner, object, description: None });
    }
    if let Some(directive) = Directive::of(due) {
        return write_directive(round, due, directive);
    }
    let document = match due.chosen.edits.first()? {
        Edit::Set { object: Some(other), .. } => round.set.find_id(due.workload, other)?,
        _ => due.owner,
    };
    Some(Edited { document, object: Arc::new(due.patch(round.object(document)?)?), description: None })
}

fn draft_edits(round: &mut Round, due: &Due) -> Option<Vec<DocumentId>> {
    let mut documents = Vec::new();
    if !due.chosen.fields.is_empty() {
        round.drafts.insert(due.owner, Arc::new(due.chosen.apply_to_operator_resource(round.object(due.owner)?)?));
    }
    for edit in &due.chosen.edits {
        let Edited { document, object, .. } = match edit {
            Edit::Set { at, .. } if *at == Pointer::root() => continue,
            Edit::Set { object: other, .. } => {
                let document = other.as_ref().map_or(Some(due.owner), |name| round.set.find_id(due.workload, name))?;
                let mut object = Value::clone(round.object(document)?);
                apply_edit(&mut object, &due.workload.workload, edit)?;
                Edited { document, object: Arc::new(object), description: None }
            }
            Edit::Directive { .. } => {
                let mut single = due.clone();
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
    Some(if documents.is_empty() { vec![due.owner] } else { documents })
}
