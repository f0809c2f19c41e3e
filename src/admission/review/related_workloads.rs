//! Decides which items of a workload list a review needs, and when the list must be fetched again without the index.

use crate::engine::{Request, is_externally_reachable_service};
use crate::kubernetes::{Kind, Lookup, Snapshot};

/// Removes from `seen` the lists that may have come from the workload index: the lists of workloads and of custom
/// resources. Returns true if any list was removed.
///
/// The review of a ConfigMap or a `PersistentVolumeClaim` keeps its lists, because such an object is denied only on
/// account of a workload that was actually read.
pub(crate) fn remove_lists_served_by_workload_index(seen: &mut Snapshot, request: &Request) -> bool {
    if matches!(request.target.kind.as_str(), "ConfigMap" | "PersistentVolumeClaim") {
        return false;
    }
    let mut has_removed_any = false;
    let custom_kinds = Kind::all().iter().filter(|kind| kind.is_defined_by_crd());
    for kind in Kind::with_template().chain([&Kind::ALL_DEPLOYMENTS]).chain(custom_kinds) {
        let list = Lookup::All(kind, request.target.namespace.clone());
        has_removed_any |= seen.holds(&list);
        seen.remove_lookup_result(&list);
    }
    has_removed_any
}

/// Returns the name of the reviewed ConfigMap or Service, which a workload must mention to be related to it. Returns an
/// empty string, meaning no filter, for an external Service and for any other kind.
pub(crate) fn name_to_filter_workloads_by(request: &Request) -> &str {
    let is_referenced_by_name = matches!(request.target.kind.as_str(), "ConfigMap" | "Service");
    if is_referenced_by_name && !is_externally_reachable_service(request) { &request.target.name } else { "" }
}
