//! Collects the passwords of the input, for the outputs that quote it.

use crate::manifests::ManifestSet;
use crate::policy::Policies;
use crate::redis::Passwords;

/// Returns what the Redis workloads of `sets` use as passwords. One file may hold a password, and another use it.
pub(super) fn find_passwords<'a>(sets: impl IntoIterator<Item = &'a ManifestSet>, policies: &Policies) -> Passwords {
    let mut passwords = Passwords::default();
    for set in sets {
        for found in set.redis_workloads_with_image_aliases(Some(policies)) {
            let mut objects = vec![&**found.written_object()];
            for lookup in &found.workload.references {
                let referred = found.inventory().look(lookup).found().unwrap_or_default();
                objects.extend(referred.iter().map(|object| &**object).filter(|object| object["kind"] == "ConfigMap"));
            }
            passwords.add_objects(objects);
            found.workload.add_passwords_to(&mut passwords);
        }
    }
    passwords
}
