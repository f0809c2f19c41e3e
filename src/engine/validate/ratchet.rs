//! The ratchet: on an update only what gets worse may be denied.
//!
//! Earlier findings are computed twice with the current policy: from the objects as they are, and from the state at the
//! last rollout, if the mark records it. The better result counts, so a ConfigMap changed a second ago creates no
//! earlier finding. On a rollback, the findings of the target revision are not new either.

use std::sync::Arc;

use serde_json::Value;

use crate::engine::assess::assessment::Assessment;
use crate::engine::request::review::Review;
use crate::engine::resource::Part;
use crate::kubernetes::json;
use crate::patch;
use crate::patch::ownership::{self, MarkedObject, Record};
use crate::rules::Finding;
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::workload::{ExternalSetting, Workload};

/// What is found now, and what was found before the request.
#[derive(Default)]
pub(crate) struct Findings<'a> {
    pub(crate) now: Vec<Assessment<'a>>,
    pub(crate) before: Before,
}

/// What was wrong before a request.
#[derive(Debug, Default)]
pub(crate) struct Before {
    /// With the objects as they are.
    pub(crate) found: Vec<Finding>,
    /// With what held at the last rollout; nothing where that is not known, or nothing rolls out.
    pub(crate) at_rollout: Option<Vec<Finding>>,
    /// In the revisions to which the request goes back; and in added components, by a field that others had it from.
    pub(crate) returned: Vec<Finding>,
}

impl Before {
    /// Whether a finding is no worse than what was there.
    pub(crate) fn holds(&self, finding: &Finding) -> bool {
        let held_at_rollout = self.at_rollout.as_ref().is_none_or(|before| is_no_worse(before, finding));
        (is_no_worse(&self.found, finding) && held_at_rollout) || is_no_worse(&self.returned, finding)
    }
}

fn is_no_worse(before: &[Finding], finding: &Finding) -> bool {
    before.iter().any(|before| before.is_same(finding) && finding.gap <= before.gap)
}

/// What the record in the stored object's mark says about an update that rolls out.
pub(crate) struct RolloutHistory<'a> {
    review: &'a Review<'a>,
    stored: MarkedObject<'a>,
    record: Record,
}

impl<'a> RolloutHistory<'a> {
    /// Nothing where the Pod template stays, or nobody has written down what held.
    pub(crate) fn of(review: &'a Review) -> Option<Self> {
        // A record that came with an object which ran no Redis is somebody else's.
        let (stored, _) = review.old_template()?;
        let record = Record::from_mark(&stored.mark.content)?;
        let rolls_out = !ownership::same_template(stored.object, &review.request.object);
        rolls_out.then_some(Self { review, stored, record })
    }

    /// Returns true if the update changes only labels or annotations of the Pods, and goes back to no revision.
    pub(crate) fn is_restart(&self) -> bool {
        Record::is_restart(self.stored, self.review.received())
    }

    /// The stored workload with what held when it rolled out.
    pub(crate) fn part_at_rollout(&self, old: &Workload) -> Option<Part> {
        let mut settings = self.record.settings_of_stored(self.stored);
        self.add_owned_lines(old, &mut settings);
        if settings.is_empty() { None } else { Some(assume_settings(old.clone(), &settings)) }
    }

    /// Adds the maxmemory that Plimsoll wrote into a ConfigMap. A workload that came before its ConfigMap has no record of it.
    fn add_owned_lines(&self, workload: &Workload, settings: &mut Vec<ExternalSetting>) {
        for server in workload.servers() {
            let Some(maxmemory) = server.config.as_ref().and_then(|config| config.maxmemory.value()) else { continue };
            let is_recorded = settings.iter().any(|it| it.container == server.name && it.name == MAXMEMORY);
            if is_recorded || maxmemory.origin.object.kind != "ConfigMap" {
                continue;
            }
            let Some(config_map) = self.review.surroundings.inventory.object(&maxmemory.origin.object).found() else {
                continue;
            };
            if let Some(line) = patch::marked_lines(config_map).into_iter().find(|line| line.name == MAXMEMORY) {
                settings.push(ExternalSetting {
                    container: server.name.clone(),
                    name: line.name,
                    value: Some(line.value),
                });
            }
        }
    }

    /// The stored object with each revision of it to which the update goes back. Only the Pods are gone back to: how many
    /// there are is this request's doing.
    pub(crate) fn returned_parts(&self) -> Vec<(Arc<Value>, Part)> {
        let new = &self.review.request.object;
        let mut models = Vec::new();
        for mut settings in self.record.settings_that_ran(self.stored, self.review.received()) {
            let mut object = self.stored.object.clone();
            let template = json::at(new, "/spec/template").cloned().unwrap_or_default();
            if let Some(spec) = object.get_mut("spec").and_then(Value::as_object_mut) {
                spec.insert("template".to_owned(), template);
            }
            let object = Arc::new(object);
            if let Some(workload) = self.review.surroundings.read_workload(&object) {
                self.add_owned_lines(&workload, &mut settings);
                settings.retain(|setting| !is_in_template(&workload, setting));
                models.push((object, assume_settings(Arc::unwrap_or_clone(workload), &settings)));
            }
        }
        models
    }
}

/// A stored workload with what held when it rolled out last; nothing where that is not known.
pub(crate) fn part_at_last_rollout(review: &Review) -> Option<Part> {
    let (stored, old) = review.old_template()?;
    let record = Record::from_mark(&stored.mark.content)?;
    Some(assume_settings(old.clone(), record.external_settings_at_last_rollout(stored)?))
}

/// Returns true for a maxmemory that the Pod template itself decides.
fn is_in_template(workload: &Workload, setting: &ExternalSetting) -> bool {
    let server = workload.servers().find(|server| server.name == setting.container);
    let maxmemory = server.and_then(|server| server.config.as_ref()?.maxmemory.value());
    setting.name == MAXMEMORY && maxmemory.is_some_and(|maxmemory| maxmemory.origin.object == workload.object)
}

fn assume_settings(mut workload: Workload, facts: &[ExternalSetting]) -> Part {
    for fact in facts {
        workload.assume(fact);
    }
    Part::plain(Arc::new(workload))
}
