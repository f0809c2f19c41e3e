//! The API server's answers to dry runs of an audit's fixes, and the order in which the fixes are best applied.

use serde::{Deserialize, Serialize};

use crate::kubernetes::ObjectRef;
use crate::rules::Applicability;

/// A fix and the API server's answer to a dry run of it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Repair {
    /// The rule of the finding that is fixed.
    pub(crate) rule: String,
    /// The workload of the finding.
    pub(crate) workload: ObjectRef,
    /// The container, volume or directive that the finding is about.
    pub(crate) subject: String,
    /// The description of the fix, in the imperative.
    pub(crate) fix: String,
    /// The safety of the fix: safe, unsafe or for display only.
    pub(crate) applicability: Applicability,
    /// True if the fix restarts the Pods of the workload.
    pub(crate) restarts: bool,
    /// The message with which the API server refuses the fix; `None` if the fix is accepted.
    pub(crate) refused: Option<String>,
}

impl Repair {
    /// Sorts accepted fixes before refused fixes, then safe before unsafe, then fixes without a restart first.
    pub(crate) fn sort_safest_first(repairs: &mut [Self]) {
        repairs.sort_by_key(|repair| {
            (repair.refused.is_some(), repair.applicability != Applicability::Safe, repair.restarts)
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sorts_the_safest_repair_first() {
        let repair = |rule: &str, applicability, restarts, refused: bool| Repair {
            rule: rule.to_owned(),
            workload: ObjectRef::new("apps/v1", "StatefulSet", "shop", "cart"),
            subject: "redis".to_owned(),
            fix: String::new(),
            applicability,
            restarts,
            refused: refused.then(String::new),
        };
        let mut repairs = [
            repair("refused", Applicability::Safe, false, true),
            repair("unsafe", Applicability::Unsafe, false, false),
            repair("restarts", Applicability::Safe, true, false),
            repair("safest", Applicability::Safe, false, false),
        ];
        Repair::sort_safest_first(&mut repairs);
        assert_eq!(repairs.map(|repair| repair.rule), ["safest", "restarts", "unsafe", "refused"]);
    }
}
