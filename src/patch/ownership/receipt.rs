//! The receipt proves to the validating webhook that the mutating webhook answered an update. The validating call may
//! reach another replica, and can't repeat the mutation, because the object already contains the patch.
//!
//! The mark stores the receipt as `"receipt":"9f2c41aa0b7d3e58"`, a digest of the stored object's uid, generation and
//! mark. A receipt that is copied from another update is therefore invalid, and other webhooks can change the new
//! object without invalidating the receipt.

use serde_json::{Value, json};

use super::annotation::mark_text;
use super::digests::digest;
use super::marked::{MarkedObject, ParsedMark};
use super::template::have_same_pod_template;
use crate::kubernetes::json;

/// Returns true if the mark `new` has the receipt that the mutating webhook writes for an update of `stored`.
pub(crate) fn has_valid_receipt(stored: &Value, new: &ParsedMark) -> bool {
    new.content.receipt == Some(compute_receipt_for_update(stored))
}

/// Returns true if an update changes neither the Pod template nor the entries and record of the mark. Such an update
/// keeps the stored receipt, so that applying a manifest twice stores the same object.
pub(crate) fn is_template_and_mark_unchanged(stored: MarkedObject, new: MarkedObject) -> bool {
    have_same_pod_template(stored.object, new.object)
        && stored.all_mark_entries() == new.all_mark_entries()
        && stored.mark.content.record == new.mark.content.record
}

/// Returns the receipt for an update of `stored`.
pub(crate) fn compute_receipt_for_update(stored: &Value) -> Value {
    let mut state = vec![json!(mark_text(stored)), json!(json::at(stored, "/metadata/generation"))];
    state.extend(json::at(stored, "/metadata/uid").cloned());
    digest(&Value::from(state)).into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::patch::ownership::MarkContent;
    use crate::patch::{MARK_ANNOTATION as ANNOTATION, Mark};

    fn issue_receipt(stored: &Value, new: &mut Value) {
        MarkContent { receipt: Some(compute_receipt_for_update(stored)), ..MarkContent::read(new) }
            .write_to_object(new);
    }

    #[test]
    fn receipt_is_valid_for_only_one_update() {
        let mark = r#"{"v":1,"redis/readinessProbe.timeoutSeconds":{"set":5}}"#;
        let first = json!({"metadata": {"generation": 1, "annotations": {ANNOTATION: mark}}});
        let mut second = first.clone();
        assert!(!has_valid_receipt(&first, &ParsedMark::read(&second)));
        issue_receipt(&first, &mut second);
        assert_eq!(Mark::of(&second), Mark::of(&first));
        Mark::default().write(&mut second);
        assert!(has_valid_receipt(&first, &ParsedMark::read(&second)));
        assert!(!has_valid_receipt(&second, &ParsedMark::read(&second)), "an apply brings the stored mark along");
        let mut returned = first;
        returned["metadata"]["generation"] = json!(3);
        assert!(!has_valid_receipt(&returned, &ParsedMark::read(&second)), "a rollback brings an earlier mark along");
    }

    #[test]
    fn receipt_is_valid_for_only_one_object() {
        let [stored, other_object] = ["a", "b"].map(|uid| json!({"metadata": {"uid": uid, "generation": 1}}));
        let mut updated = stored.clone();
        issue_receipt(&stored, &mut updated);
        assert!(has_valid_receipt(&stored, &ParsedMark::read(&updated)));
        assert!(!has_valid_receipt(&other_object, &ParsedMark::read(&updated)));
    }
}
