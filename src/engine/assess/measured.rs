//! Reads the data size that `plimsoll adopt` has measured, and warns of a first maxmemory without one.

use serde_json::Value;

use super::assessor::Assessor;
use crate::command::{AdoptAction, Scope, format_adopt_in_message};
use crate::engine::bound::{Measured, find_maxmemory};
use crate::engine::resource::ComponentModel;
use crate::kubernetes::string_in_map;
use crate::patch::ownership;
use crate::policy::Mode;
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::rules::{ADOPT, Edit, Finding, Measurement, has_no_maxmemory};

impl Assessor<'_, '_> {
    /// Returns the size of the data in a running server that has had no maxmemory.
    pub(super) fn find_measured_data(
        &self,
        resource: &Value,
        component: &ComponentModel,
        container: &str,
    ) -> Option<Measured> {
        if !self.is_first_maxmemory(component, container) {
            return None;
        }
        let measurement = self.find_data_size_measurement(resource)?;
        Some(Measured { bytes: *measurement.data.get(container)?, time: measurement.time })
    }

    /// Warns of each first maxmemory that an adopted workload gets without a recent measurement.
    pub(crate) fn warn_of_unmeasured_first_maxmemory(&self, fixed: &[Finding], resource: &Value) -> Vec<String> {
        let (Some(old), true) = (
            self.history.old_components.first(),
            has_adopt_annotation(resource) && self.history.rollback_revision.is_none(),
        ) else {
            return Vec::new();
        };
        let measurement = self.find_data_size_measurement(resource);
        let adopt = format_adopt_in_message(Scope::of(&old.model.object), AdoptAction::Show);
        let mut warnings = Vec::new();
        let bounded = fixed.iter().filter_map(|finding| find_maxmemory_in_fix(finding));
        for (container, bytes) in bounded.filter(|(container, _)| self.is_first_maxmemory(old, container)) {
            let caveat = match measurement.as_ref().filter(|measurement| measurement.data.contains_key(container)) {
                Some(measurement) => match self.policies.now.and_then(|now| measurement.age_in_days_if_stale(now)) {
                    Some(days) => format!("its data was measured {days} days ago"),
                    None => continue,
                },
                None => "its data was not measured".to_owned(),
            };
            warnings.push(format!(
                "container {container} gets its first maxmemory, {}, but {caveat}: if it holds more, it evicts keys or \
                 refuses writes. {adopt} measures it; a higher memory limit gives it room",
                size::format_redis_size(bytes)
            ));
        }
        warnings
    }

    /// Warns of an update that adds the adopt annotation without a measurement, while the user can still measure the
    /// data before the next rollout.
    pub(crate) fn warn_of_adoption_without_measurement(&self, resource: &Value) -> Option<String> {
        let (stored, old) =
            (self.prior_object()?, self.history.old_components.first().filter(|old| old.expanded.is_none())?);
        let is_adopted_without_measurement = has_adopt_annotation(resource)
            && !has_adopt_annotation(stored)
            && Measurement::read_from_annotation(resource).is_none()
            && old.model.servers().any(has_no_maxmemory)
            && ownership::have_same_pod_template(stored, resource)
            && self.policies.effective_mode_of_policy(self.policy_for_component(resource, old)) != Mode::Observe;
        is_adopted_without_measurement.then(|| {
            format!(
                "{ADOPT} takes effect at the next change of the Pod template, not when a Pod restarts. The data was not \
                 measured: {} says whether it fits",
                format_adopt_in_message(Scope::of(&old.model.object), AdoptAction::Show)
            )
        })
    }

    fn is_first_maxmemory(&self, component: &ComponentModel, container: &str) -> bool {
        !self.is_new_workload()
            && !self.history.stored.is_some_and(|stored| stored.mark.owned_values().contains(container, MAXMEMORY))
            && find_maxmemory(self.history.find_old(component), container).is_none()
    }

    /// Reads the measurement from `resource`, or else from the stored object, because `kubectl replace` drops the
    /// annotation.
    fn find_data_size_measurement(&self, resource: &Value) -> Option<Measurement> {
        Measurement::read_from_annotation(resource).or_else(|| Measurement::read_from_annotation(self.prior_object()?))
    }
}

/// Returns the container to which a fix gives a maxmemory, and its bytes.
pub(super) fn find_maxmemory_in_fix(finding: &Finding) -> Option<(&str, u64)> {
    finding.fix.as_ref()?.edits.iter().find_map(|edit| match edit {
        Edit::Directive { container, name, value, .. } if name == MAXMEMORY => {
            Some((container.as_str(), size::parse_redis_size(value)?))
        }
        _ => None,
    })
}

fn has_adopt_annotation(object: &Value) -> bool {
    string_in_map(object, "/metadata/annotations", ADOPT) == Some("true")
}
