//! A workload as `adopt` sees it: its model, its policy and its annotations.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::Value;

use super::masters::{Masters, evicts_by_itself};
use super::rollout::NextRollout;
use super::server::Server;
use crate::engine::{OPT_OUT, is_opted_out};
use crate::kubernetes::{ObjectRef, field};
use crate::manifests::ManifestWorkload;
use crate::policy::{Action, Policies, Target};
use crate::purpose::KnownPurpose;
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::rules::{self, ADOPT, Derivation, Measurement, SetMaxmemory, is_unbounded};
use crate::workload::{Container, Workload};

/// A workload with servers.
pub(super) struct Subject {
    pub(super) workload: Workload,
    /// The object as it is stored: the workload, or an operator's resource.
    pub(super) stored: Arc<Value>,
    pub(super) derivation: Derivation,
    /// The reason why its owner or its policy wants it left alone.
    pub(super) exclusion: Option<String>,
    /// The operator's resource that decides its configuration.
    pub(super) resource: Option<String>,
    pub(super) is_adopted: bool,
    pub(super) measurement: Option<Measurement>,
    /// For each container, the fix of its missing maxmemory.
    pub(super) fixes: BTreeMap<String, String>,
    pub(super) rollout: NextRollout,
    pub(super) masters: Masters,
    /// True if this run may wake its eviction policy.
    pub(super) allows_eviction: bool,
    /// `None` under a ruleset that does not follow purposes.
    pub(super) purpose: Option<KnownPurpose>,
}

impl Subject {
    /// Returns a workload of which only its object is known.
    pub(super) fn new(workload: Workload, stored: Arc<Value>, derivation: Derivation) -> Self {
        let adopt = field(&stored, "/metadata/annotations", ADOPT);
        let exclusion = if is_opted_out(&stored) {
            Some(format!("it is annotated {OPT_OUT}"))
        } else {
            adopt.filter(|value| *value != "true").map(|_| format!("its annotation {ADOPT} is not \"true\""))
        };
        Self {
            exclusion,
            resource: workload.operator.as_ref().map(|kind| format!("its {kind}")),
            is_adopted: adopt == Some("true"),
            measurement: Measurement::of(&stored),
            fixes: BTreeMap::new(),
            rollout: NextRollout::default(),
            masters: Masters::default(),
            allows_eviction: false,
            purpose: None,
            workload,
            stored,
            derivation,
        }
    }

    pub(super) fn read(policies: &Policies, manifest: &ManifestWorkload) -> Self {
        let policy = policies.of(&Target::workload(&manifest.workload, manifest.object()));
        let mut subject =
            Self::new(Workload::clone(&manifest.workload), Arc::clone(manifest.resource()), policy.derivation);
        subject.masters = Masters::read(manifest, policy.derivation);
        if rules::ruleset::follows_purposes(policy.ruleset) {
            subject.purpose = manifest.purpose(policies);
        }
        if manifest.component().is_some() {
            subject.resource = Some(manifest.name().to_string());
        }
        let Some(rule) = rules::entries().find(|entry| entry.info.adds_directive == Some(MAXMEMORY)) else {
            return subject;
        };
        if policy.action(rule.info.id, rule.info.severity).0 == Action::Off {
            subject.exclusion = Some(format!("its policy switches {} off", rule.info.id));
        }
        for judged in manifest.judge(policies).into_iter().filter(|judged| judged.finding.rule == rule.info.id) {
            if let Some(by) = judged.suppressed_by {
                subject.exclusion = Some(format!("{} is suppressed ({by})", rule.info.id));
            }
            subject.fixes.extend(judged.finding.fix.map(|fix| (judged.finding.subject, fix.description)));
        }
        subject
    }

    pub(super) fn name(&self) -> &ObjectRef {
        &self.workload.object
    }

    /// Returns the number of Pods that it should have.
    pub(super) fn expected_pods(&self) -> u64 {
        let scheduled = self.stored.pointer("/status/desiredNumberScheduled").and_then(Value::as_u64);
        self.workload.replicas.value().copied().or(scheduled).unwrap_or(1)
    }

    pub(super) fn container(&self, name: &str) -> Option<&Container> {
        self.workload.servers().find(|container| container.name == name)
    }

    /// Returns the lower of the limit that a server runs under and the one that it would restart with.
    pub(super) fn limit_of(&self, server: &Server) -> Option<u64> {
        let declared = self.container(&server.container).and_then(|container| container.memory.limit_bytes());
        [server.limit, declared].into_iter().flatten().filter(|limit| *limit > 0).min()
    }

    /// Returns the maxmemory for a container's servers; `None` if they have no limit, or a tiny one.
    pub(super) fn target(&self, container: &str, servers: &[Server]) -> Option<u64> {
        let model = self.container(container)?;
        let own = servers.iter().filter(|server| server.container == container);
        let limit = own.map(|server| self.limit_of(server)).min().unwrap_or(model.memory.limit_bytes())?;
        let derived = self.derivation.maxmemory_for(&self.workload, model, limit)?;
        Some(match self.rollout.maxmemory.get(container) {
            // A user's own value may be above the limit, and a Pod may have been resized.
            Some(next) if configured_maxmemory(model).is_some() || model.memory.limit_bytes() != Some(limit) => {
                derived.min(*next)
            }
            Some(next) => *next,
            None => derived,
        })
    }

    /// Finds the record of a running maxmemory that this command has set, also if a rewritten file has brought it back.
    pub(super) fn find_set(&self, server: &Server) -> Option<&SetMaxmemory> {
        let sample = server.sample.as_ref().ok()?;
        let may_be_from_file = sample.has_file && self.container(&server.container).is_some_and(is_unbounded);
        self.records_of(server).find(|set| set.bytes == sample.maxmemory && (set.run == sample.run || may_be_from_file))
    }

    /// Lists the values that were set in a server's container, on this process or an earlier one.
    pub(super) fn records_of<'a>(&'a self, server: &Server) -> impl Iterator<Item = &'a SetMaxmemory> {
        let records = self.measurement.iter().flat_map(|measurement| &measurement.set);
        records.filter(|set| set.pod == server.pod && set.container == server.container)
    }

    /// Returns true if a server runs without maxmemory, or with one that this command has set.
    pub(super) fn may_set(&self, server: &Server) -> bool {
        server.sample.as_ref().is_ok_and(|sample| sample.maxmemory == 0) || self.find_set(server).is_some()
    }

    /// Returns the recorded maxmemory of an adopted server that runs without one.
    pub(super) fn lost_bound(&self, server: &Server) -> Option<u64> {
        if !self.is_adopted || server.sample.as_ref().ok()?.maxmemory > 0 {
            return None;
        }
        self.measurement.as_ref()?.bound_of(&server.container)
    }

    /// Returns true for a replica that takes all its master's data, whatever its own maxmemory.
    pub(super) fn ignores_maxmemory(&self, server: &Server) -> bool {
        server.sample.as_ref().is_ok_and(|sample| sample.is_replica)
            && !self.container(&server.container).is_some_and(evicts_by_itself)
    }

    /// Says where a container's maxmemory is written: in a manifest, a chart's values or a resource.
    pub(super) fn describe_fix(&self, container: &str, bytes: u64) -> String {
        let value = size::directive(bytes);
        match self.fixes.get(container).filter(|fix| fix.contains(&format!(" {value}"))) {
            Some(fix) => fix.clone(),
            None => format!("set `maxmemory {value}` in the configuration of container {container}"),
        }
    }
}

/// Returns the maxmemory of a container's configuration; `None` if it has none, or can't be read.
pub(super) fn configured_maxmemory(container: &Container) -> Option<u64> {
    Some(container.config.as_ref()?.maxmemory.value()?.value).filter(|bytes| *bytes > 0)
}
