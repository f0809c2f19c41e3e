//! Remembers the custom resource kinds whose list the API server has just answered with 404, which means that their
//! CRDs are not installed.

use std::collections::HashMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

use crate::kubernetes::Kind;

/// The time for which a kind counts as not installed after a 404; shorter than it takes to install a CRD and its
/// controller.
const MAX_AGE: Duration = Duration::from_secs(10);

/// The time of the last 404 for each optional kind that is not installed.
#[derive(Default)]
pub(crate) struct MissingKinds(Mutex<HashMap<&'static Kind, Instant>>);

impl MissingKinds {
    pub(super) fn record_not_found_if_custom_resource(&self, kind: &'static Kind) {
        if kind.is_defined_by_crd() {
            self.0.lock().unwrap_or_else(PoisonError::into_inner).insert(kind, Instant::now());
        }
    }

    pub(super) fn was_recently_not_found(&self, kind: &Kind) -> bool {
        let kinds = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        kinds.get(kind).is_some_and(|since| since.elapsed() < MAX_AGE)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn remembers_only_optional_kinds_and_forgets_them_later() {
        let missing = MissingKinds::default();
        missing.record_not_found_if_custom_resource(&Kind::VERTICAL_POD_AUTOSCALER);
        missing.record_not_found_if_custom_resource(&Kind::SERVICE);
        assert!(
            missing.was_recently_not_found(&Kind::VERTICAL_POD_AUTOSCALER)
                && !missing.was_recently_not_found(&Kind::SERVICE)
        );
        tokio::time::advance(MAX_AGE).await;
        assert!(!missing.was_recently_not_found(&Kind::VERTICAL_POD_AUTOSCALER));
    }
}
