//! The facts about a workload from which its next step is chosen.

use serde_json::Value;

use super::change::RedisChange;
use super::files::{Bound, Files};
use super::pod_hold::PodHold;
use super::start_step::StartStep;
use super::template_owner::TemplateOwner;
use crate::kubernetes::ObjectRef;
use crate::kubernetes::capacity::count_updated_pods;
use crate::manifests::ManifestWorkload;
use crate::policy::{Policies, Target};
use crate::rules::PodReplacement;
use crate::workload::Workload;

#[derive(Debug, Clone)]
pub(crate) struct Situation {
    /// The object that the owner deploys: the workload, or the resource of a known operator.
    pub(crate) deployed: ObjectRef,
    /// True if a known operator makes the workload from `deployed`.
    pub(crate) is_component: bool,
    pub(crate) owner: Option<TemplateOwner>,
    pub(crate) hold: Option<PodHold>,
    pub(crate) update_strategy: Value,
    /// True if some Pods are of an older revision, and no partition keeps them so.
    pub(crate) has_old_pods: bool,
    /// `None` unless the workload is an operator's, and its Pods have no maxmemory of their own.
    pub(crate) start_step: Option<StartStep>,
    pub(crate) files: Files,
    /// What a rollout does to the running servers.
    pub(crate) restart: Option<RedisChange>,

    // `adopt` and the audit fill in the rest, from what they have measured.
    pub(crate) bound: Bound,
    pub(crate) rollout: Rollout,
    pub(crate) obstacle: Option<Obstacle>,
    /// Empty unless all servers were asked.
    pub(crate) roles: Vec<ServerRole>,
}

/// What the next rollout leaves in the Pod template.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) enum Rollout {
    /// The template has its limit and its maxmemory already.
    Configured,
    /// The webhook adds the maxmemory, and the limit if there is none.
    #[default]
    AddsMaxmemory,
    /// The template has a maxmemory, and the webhook adds the limit.
    AddsLimit,
    /// The text of this and the other variants is the cause.
    LacksMaxmemory(String),
    LacksLimit(String),
    Unknown(String),
}

/// What comes before any rollout. Each text says what was measured or what failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Obstacle {
    StuckPod {
        name: String,
        reason: &'static str,
    },
    BrokenCluster(String),
    Unmeasured(String),
    /// The data may have outgrown the limit that was recorded for it.
    Outdated(String),
    /// A maxmemory would wake an eviction policy.
    WouldEvict(String),
    /// The data needs more. `is_recorded` is true if no Pod has the present limit yet.
    TooSmall {
        why: String,
        is_recorded: bool,
    },
    /// Only the owner can correct the configuration. `restarts` is false if that may need no rollout.
    Misconfigured {
        advice: String,
        restarts: bool,
    },
}

#[derive(Debug, Clone)]
pub(crate) struct ServerRole {
    pub(crate) pod: String,
    pub(crate) is_replica: bool,
}

impl Situation {
    pub(crate) fn new(workload: &Workload, deployed: &Value) -> Self {
        let number = |pointer| deployed.pointer(pointer).and_then(Value::as_u64).unwrap_or(0);
        // The status counts even if it lags, because the annotations of `adopt` raise a Deployment's generation.
        let has_old_pods = number("/status/observedGeneration") > 0
            && number("/spec/updateStrategy/rollingUpdate/partition") == 0
            && count_updated_pods(deployed) < workload.count_expected_pods(deployed);
        Self {
            deployed: ObjectRef::of(deployed),
            is_component: ObjectRef::of(deployed) != workload.object,
            owner: TemplateOwner::find(workload, deployed),
            hold: None,
            update_strategy: deployed["spec"]["updateStrategy"].clone(),
            has_old_pods,
            start_step: None,
            files: Files::default(),
            restart: None,
            bound: Bound::default(),
            rollout: Rollout::default(),
            obstacle: None,
            roles: Vec::new(),
        }
    }

    /// `is_enforced` is false if no webhook patches the Pods of the namespace.
    pub(crate) fn read(manifest: &ManifestWorkload, policies: &Policies, is_enforced: bool) -> Self {
        let policy = policies.of(&Target::workload(&manifest.workload, manifest.object()));
        let known = Self::new(&manifest.workload, manifest.written_object());
        Self {
            is_component: manifest.component().is_some(),
            hold: PodHold::find(manifest),
            start_step: manifest.read_late_start(policies).map(|late| StartStep::new(manifest, late, is_enforced)),
            files: Files::read(manifest, policy, known.owner.as_ref()),
            ..known
        }
    }

    /// Adds what each way to replace the Pods does to the servers.
    pub(crate) fn add_forecasts(&mut self, predict: impl Fn(PodReplacement) -> Option<RedisChange>) {
        self.restart = predict(PodReplacement::Rollout);
        if let Some(step) = self.start_step.as_mut().filter(|step| step.deletes_pods()) {
            step.deletion = predict(PodReplacement::Deletion);
        }
    }

    pub(super) fn restart_is(&self, test: impl Fn(&RedisChange) -> bool) -> bool {
        self.restart.as_ref().is_some_and(test)
    }

    pub(super) fn is_rolling_out(&self) -> bool {
        self.has_old_pods && self.restart_is(|restart| restart.restarts)
    }

    /// Returns true if the data would come back, but for a rolling update that puts two servers on one folder.
    pub(super) fn needs_only_recreate(&self) -> bool {
        self.deployed.kind == "Deployment" && self.restart_is(RedisChange::only_shares_folder)
    }

    pub(super) fn pod(&self, name: &str) -> ObjectRef {
        ObjectRef::new("v1", "Pod", &self.deployed.namespace, name)
    }
}

impl Rollout {
    pub(super) fn gets_values(&self) -> bool {
        matches!(self, Self::AddsMaxmemory | Self::AddsLimit)
    }
}
