//! The ratchet: an update may be denied only for a finding that is new or has become worse.
//!
//! Prior findings are computed twice with the current policy: from the objects as they are stored, and from the state
//! at the last rollout, if the mark records that state. A finding must be in both results, so a ConfigMap that has just
//! changed creates no prior finding. On a rollback, the findings of the target revision don't count as new either.

use std::sync::Arc;

use serde_json::Value;

use crate::engine::assess::assessment::Assessment;
use crate::engine::request::review::Review;
use crate::engine::resource::ComponentModel;
use crate::kubernetes::json;
use crate::patch;
use crate::patch::ownership::{self, MarkedObject, Record};
use crate::rules::Finding;
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::workload::{ExternalSetting, Workload};

/// The findings after a request and before it.
#[derive(Default)]
pub(crate) struct RequestFindings<'a> {
    pub(crate) current: Vec<Assessment<'a>>,
    pub(crate) prior: PriorFindings,
}

/// The findings that existed before a request.
#[derive(Debug, Default)]
pub(crate) struct PriorFindings {
    /// The findings with the other objects as they are stored.
    pub(crate) in_stored_objects: Vec<Finding>,
    /// The findings with the settings of the last rollout; `None` if those settings are unknown, or the request is not
    /// a rollout.
    pub(crate) at_last_rollout: Option<Vec<Finding>>,
    /// The findings of the revisions that the request rolls back to. Also the findings of new components, if the same
    /// field already caused them in another component.
    pub(crate) inherited: Vec<Finding>,
}

impl PriorFindings {
    /// Returns true if `finding` existed before the request and has not become worse.
    pub(crate) fn contains_same_or_worse(&self, finding: &Finding) -> bool {
        let existed_at_rollout =
            self.at_last_rollout.as_ref().is_none_or(|prior_findings| is_no_worse_than_prior(prior_findings, finding));
        (is_no_worse_than_prior(&self.in_stored_objects, finding) && existed_at_rollout)
            || is_no_worse_than_prior(&self.inherited, finding)
    }
}

fn is_no_worse_than_prior(prior_findings: &[Finding], finding: &Finding) -> bool {
    prior_findings.iter().any(|prior| prior.is_same(finding) && finding.gap <= prior.gap)
}

/// The record in the stored object's mark, for an update that is a rollout.
pub(crate) struct RolloutHistory<'a> {
    review: &'a Review<'a>,
    stored: MarkedObject<'a>,
    record: Record,
}

impl<'a> RolloutHistory<'a> {
    /// Returns `None` if the Pod template is unchanged, or if the mark has no record.
    pub(crate) fn from_review(review: &'a Review) -> Option<Self> {
        // A record on a stored object that ran no Redis belongs to another workload, so it is ignored.
        let (stored, _) = review.prior_plain_workload()?;
        let record = Record::from_mark(&stored.mark.content)?;
        let rolls_out = !ownership::have_same_pod_template(stored.object, &review.request.object);
        rolls_out.then_some(Self { review, stored, record })
    }

    /// Returns true if the update changes only labels or annotations of the Pods, and is not a rollback.
    pub(crate) fn is_pod_restart_only(&self) -> bool {
        Record::is_restart_without_spec_change(self.stored, self.review.received())
    }

    /// Returns the stored workload with the external settings of its last rollout; `None` if no setting is known.
    pub(crate) fn stored_component_with_startup_settings(&self, old: &Workload) -> Option<ComponentModel> {
        let mut settings = self.record.list_settings_stored_pods_started_with(self.stored);
        self.add_owned_config_map_maxmemory(old, &mut settings);
        if settings.is_empty() { None } else { Some(build_component_with_external_settings(old.clone(), &settings)) }
    }

    /// Adds to `settings` the maxmemory that Plimsoll wrote into a ConfigMap. The record of a workload that was created
    /// before its ConfigMap lacks that value.
    fn add_owned_config_map_maxmemory(&self, workload: &Workload, settings: &mut Vec<ExternalSetting>) {
        for server in workload.servers() {
            let Some(maxmemory) = server.config.as_ref().and_then(|config| config.maxmemory.value()) else { continue };
            let is_recorded =
                settings.iter().any(|setting| setting.container == server.name && setting.name == MAXMEMORY);
            if is_recorded || maxmemory.origin.object.kind != "ConfigMap" {
                continue;
            }
            let Some(config_map) = self.review.surroundings.inventory.object(&maxmemory.origin.object).found() else {
                continue;
            };
            if let Some(line) = patch::list_lines_in_mark(config_map).into_iter().find(|line| line.name == MAXMEMORY) {
                settings.push(ExternalSetting {
                    container: server.name.clone(),
                    name: line.name,
                    value: Some(line.value),
                });
            }
        }
    }

    /// Returns an object and its model for each revision that the update rolls back to. Each object is the stored one
    /// with the revision's Pod template, because a rollback doesn't excuse a change in the number of replicas.
    pub(crate) fn list_rollback_targets(&self) -> Vec<(Arc<Value>, ComponentModel)> {
        let new = &self.review.request.object;
        let mut recorded = self.record.list_recorded_settings_for_pod_spec(self.stored, self.review.received());
        // A revision from before the webhook has no recorded settings, and the way back to it must free a Pending Pod.
        if recorded.is_empty()
            && self.review.is_rollout_unfinished()
            && Record::find_rollback_target(self.stored, new).is_some()
        {
            recorded.push(Vec::new());
        }
        let mut models = Vec::new();
        for mut settings in recorded {
            let mut object = self.stored.object.clone();
            let template = json::at(new, "/spec/template").cloned().unwrap_or_default();
            if let Some(spec) = object.get_mut("spec").and_then(Value::as_object_mut) {
                spec.insert("template".to_owned(), template);
            }
            let object = Arc::new(object);
            if let Some(workload) = self.review.surroundings.read_workload(&object) {
                self.add_owned_config_map_maxmemory(&workload, &mut settings);
                settings.retain(|setting| !is_maxmemory_set_in_pod_template(&workload, setting));
                models
                    .push((object, build_component_with_external_settings(Arc::unwrap_or_clone(workload), &settings)));
            }
        }
        models
    }
}

/// Returns the stored workload with the external settings of its last rollout; `None` if the mark doesn't record them.
pub(crate) fn component_at_last_rollout(review: &Review) -> Option<ComponentModel> {
    let (stored, old) = review.prior_plain_workload()?;
    let record = Record::from_mark(&stored.mark.content)?;
    Some(build_component_with_external_settings(old.clone(), record.external_settings_at_last_rollout(stored)?))
}

/// Returns true if `setting` is a maxmemory, and the Pod template itself sets the effective value.
fn is_maxmemory_set_in_pod_template(workload: &Workload, setting: &ExternalSetting) -> bool {
    let server = workload.servers().find(|server| server.name == setting.container);
    let maxmemory = server.and_then(|server| server.config.as_ref()?.maxmemory.value());
    setting.name == MAXMEMORY && maxmemory.is_some_and(|maxmemory| maxmemory.origin.object == workload.object)
}

fn build_component_with_external_settings(mut workload: Workload, settings: &[ExternalSetting]) -> ComponentModel {
    for setting in settings {
        workload.assume(setting);
    }
    ComponentModel::from_plain_workload(Arc::new(workload))
}
