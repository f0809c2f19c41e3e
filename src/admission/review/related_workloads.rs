//! The lists of workloads that a review looks up: which of their items it needs, and when it must list them anew.

use crate::engine::{Request, is_external_service};
use crate::kubernetes::{Kind, Lookup, Snapshot};

/// Forgets the lists that the index may have answered, and returns true if there were any: those of workloads and of optional
/// kinds. A ConfigMap or claim keeps them: it is denied only for a workload that was read.
pub(crate) fn forget_indexed(seen: &mut Snapshot, request: &Request) -> bool {
    if matches!(request.target.kind.as_str(), "ConfigMap" | "PersistentVolumeClaim") {
        return false;
    }
    let mut had_any = false;
    for kind in Kind::with_template().chain(Kind::all().iter().filter(|kind| kind.is_optional())) {
        let list = Lookup::All(kind, request.target.namespace.clone());
        had_any |= seen.holds(&list);
        seen.forget(&list);
    }
    had_any
}

/// The name that a workload holds which has to do with the object under review; empty where it need not hold one.
pub(crate) fn name_in_workloads(request: &Request) -> &str {
    let is_named = matches!(request.target.kind.as_str(), "ConfigMap" | "Service");
    if is_named && !is_external_service(request) { &request.target.name } else { "" }
}
