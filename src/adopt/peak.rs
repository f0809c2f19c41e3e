//! The peak of servers that have a maxmemory. With it the webhook admits a lower limit; it adopts nothing.

use std::collections::BTreeMap;

use super::decide::AdoptionStep;
use super::plan::WorkloadAdoptionPlan;
use crate::rules::has_no_maxmemory;

impl WorkloadAdoptionPlan {
    /// `is_named` is true if the command names this workload. Only then is an excluded workload annotated, or an operator's
    /// resource, whose spec may have to change for that.
    pub(super) fn has_peak_to_record(&self, is_named: bool) -> bool {
        let subject = &self.subject;
        let needs_name = self.decision.step == AdoptionStep::Excluded || subject.resource.is_some();
        let mut pods: Vec<&str> = self.servers.iter().map(|server| server.pod.as_str()).collect();
        pods.sort_unstable();
        pods.dedup();
        let are_all_bounded = self.servers.iter().all(|server| {
            let is_lasting = subject.is_adopted
                || subject.find_server_container(&server.container).is_some_and(|model| !has_no_maxmemory(model));
            is_lasting && server.info.as_ref().is_ok_and(|sample| sample.maxmemory > 0 && !sample.is_loading)
        });
        (is_named || !needs_name)
            && subject.obstacle.is_none()
            && self.decision.step != AdoptionStep::CannotMeasure
            && pods.len() as u64 >= subject.expected_pod_count().max(1)
            && are_all_bounded
    }

    /// Lists by container the maxmemory that a ConfigMap sets. The webhook gives it to new Pods if that line goes.
    pub(super) fn list_maxmemory_from_config_maps(&self) -> Vec<(String, u64)> {
        let mut values = Vec::new();
        for server in self.subject.workload.servers().filter(|_| self.subject.resource.is_none()) {
            let setting = server.config.as_ref().and_then(|config| config.maxmemory.value());
            if let Some(setting) = setting.filter(|setting| setting.origin.object.kind == "ConfigMap") {
                values.push((server.name.clone(), setting.value));
            }
        }
        values
    }

    pub(super) fn add_peaks_to(&self, by_container: &mut BTreeMap<String, u64>) {
        for server in &self.servers {
            let Ok(sample) = &server.info else { continue };
            let peak = if sample.was_peak_buffers { sample.used_bytes } else { sample.peak_bytes };
            let highest = by_container.entry(server.container.clone()).or_default();
            *highest = peak.max(*highest);
        }
    }
}
