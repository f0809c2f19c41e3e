//! Collects the passwords of the input, for the outputs that quote it.

use crate::change::list_secrets_read_at_start;
use crate::kubernetes::list_secret_texts;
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
            // A chart's values may fill a Secret under any name.
            for text in list_secrets_read_at_start(&found).into_iter().flat_map(list_secret_texts) {
                passwords.add_text(text.trim().as_bytes());
                passwords.add_objects([&text.into()]);
            }
        }
    }
    passwords
}
