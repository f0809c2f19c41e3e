//! Follows the alternatives of each finding, as `fix --suggested` writes them, and gathers the faults.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::cluster::Updates;
use super::inputs::{Input, Setting, write_stream};
use super::keys::ProvedKeys;
use super::outcome::{Outcome, State};
use super::servers::Configurations;
use crate::engine::{Alternative, FixTrust, FixableFinding};
use crate::fix::apply::{self, list_objects_created_by_edits};
use crate::fix::round::{FixRound, PendingFileFix};
use crate::kubernetes::{ObjectRef, Quantity, scalar_to_string};
use crate::manifests::{ManifestSet, ManifestWorkload};
use crate::policy::Policies;
use crate::rules::{self, Edit};
use crate::workload::Role;

#[derive(Default)]
pub(super) struct Walk {
    /// The same advice for the same kind of server is followed once in each scope.
    seen: BTreeSet<String>,
    count: usize,
    /// The names of the inputs that were read under a setting.
    pub(super) inputs: BTreeSet<String>,
    /// The rules of which a suggestion was followed.
    pub(super) rules: BTreeSet<String>,
    pub(super) keys: ProvedKeys,
    /// One example of each kind of fault.
    faults: BTreeMap<String, String>,
    updates: Updates,
    configurations: Configurations,
}

/// Returns the words of an alternative without their numbers.
pub(super) fn shape_of(advised: &FixableFinding, alternative: &Alternative) -> String {
    format!("{}: {}", advised.finding.rule, alternative.description.replace(|letter: char| letter.is_ascii_digit(), ""))
}

impl Walk {
    pub(super) fn is_due(&mut self, scope: &str, workload: &ManifestWorkload, shape: &str) -> bool {
        let kind = (&workload.name().kind, workload.workload.topology);
        self.seen.insert(format!("{scope} {kind:?} {shape}"))
    }

    pub(super) fn follow_in_manifests(&mut self, input: &Input, setting: &Setting, scope: &str) {
        self.inputs.insert(input.name.clone());
        let policies = &setting.policies;
        let objects = setting.declare(input.objects.clone());
        let set = ManifestSet::from_text("input.yaml", &write_stream(&objects), None);
        let workloads = set.redis_workloads();
        let judged = OnceCell::new();
        let place = format!("{} under {}", input.name, setting.name);
        for workload in &workloads {
            for advised in
                workload.list_fixable_findings(policies, FixTrust::Conditional).iter().filter(|it| it.action.is_some())
            {
                for alternative in advised.suggestions() {
                    if !self.is_due(scope, workload, &shape_of(advised, alternative)) {
                        continue;
                    }
                    let follow = |alternative: &Alternative| {
                        Some(State::of(apply(&workloads, workload, advised, alternative, policies)?, policies))
                    };
                    // Only a person can add a directive to a start that has no place for one.
                    let Some(after) = &follow(alternative) else { continue };
                    let before = judged.get_or_init(|| State::of(objects.clone(), policies));
                    self.record(&place, &Outcome { before, after, advised, alternative, policies });
                    if let Some(cheaper) = take_less(workload, advised, alternative).and_then(|less| follow(&less))
                        && cheaper.findings.iter().all(|judged| after.find(&judged.finding).is_some())
                        && after.find(&advised.finding).is_none()
                    {
                        self.add_fault(&place, advised, alternative, "a smaller amount does as well");
                    }
                }
            }
        }
    }

    pub(super) fn record(&mut self, place: &str, outcome: &Outcome) {
        let Outcome { advised, alternative, .. } = *outcome;
        self.count += 1;
        self.rules.insert(advised.finding.rule.to_string());
        for fault in outcome.list_faults() {
            self.add_fault(place, advised, alternative, &fault);
        }
        let is_applied = advised.suggestions().next().is_some_and(|first| first.trust == FixTrust::Suggested);
        if is_applied && rules::entry(&advised.finding.rule).is_some_and(|entry| entry.info.page.contains("Manual fix"))
        {
            self.add_fault(place, advised, alternative, "its page says `Manual fix`");
        }
        self.updates.add(place, outcome);
        self.configurations.add(outcome);
    }

    pub(super) fn add_fault(&mut self, place: &str, advised: &FixableFinding, alternative: &Alternative, fault: &str) {
        let rule = &advised.finding.rule;
        let kind = format!("{rule} {}", fault.split(':').next().unwrap_or_default());
        self.faults.entry(kind).or_insert(format!("{rule} in {place}: {}\n    {fault}", alternative.description));
    }

    /// Tries the results on a real API server and real servers, and fails for any fault.
    pub(super) fn finish(self, test: &str, least: usize) {
        println!("followed {} alternatives of {} rules", self.count, self.rules.len());
        let mut faults: Vec<String> = self.faults.into_values().collect();
        println!("{}", faults.join("\n"));
        let refusals = self.updates.apply(test);
        println!("{}", refusals.join("\n"));
        faults.extend(refusals);
        self.configurations.start_servers(test);
        assert!(faults.is_empty(), "the advice has the {} faults above", faults.len());
        assert!(self.count >= least, "only {} alternatives were followed", self.count);
    }
}

/// Returns all objects with an alternative's edits.
pub(super) fn apply(
    workloads: &[ManifestWorkload],
    workload: &ManifestWorkload,
    advised: &FixableFinding,
    alternative: &Alternative,
    policies: &Policies,
) -> Option<Vec<Value>> {
    let set = workload.manifest_set();
    let due = [PendingFileFix {
        workload,
        owner: set.find_document_id_for_workload(workload, workload.name())?,
        fixable: advised.clone(),
        chosen: alternative.clone(),
    }];
    let edited = apply::apply_chosen_alternative(&mut FixRound::new(set, policies, workloads, &due), &due[0]);
    let has_directive = alternative.edits.iter().any(|edit| matches!(edit, Edit::Directive { .. }));
    assert!(edited.is_some() || has_directive, "{} has no place for: {}", workload.name(), alternative.description);
    let edited = edited?;
    let mut objects = Vec::new();
    for (name, object) in set.list_objects() {
        let changed = edited.iter().find(|edited| ObjectRef::of(&edited.object) == *name);
        objects.push(Value::clone(changed.map_or(object, |changed| &changed.object)));
    }
    objects.extend(list_objects_created_by_edits(&alternative.edits).into_iter().cloned());
    Some(objects)
}

/// Returns the alternative with a little less of the memory, storage or Pods that it asks for.
fn take_less(workload: &ManifestWorkload, advised: &FixableFinding, alternative: &Alternative) -> Option<Alternative> {
    /// The size of an empty server, which no rule on a share of the limit counts.
    const ROUNDING: u64 = 16 << 20;
    let bytes = |value: &Value| Quantity::parse(&scalar_to_string(value)).ok()?.bytes();
    // An applied fix takes the user's own request or limit as its amount.
    let is_applied = advised.finding.fix.as_ref().is_some_and(|fix| fix.edits == alternative.edits);
    // A first limit must hold all that a running Dragonfly may use, which is more than the rules ask for.
    if advised.finding.rule == "dragonfly-limit-missing" {
        return None;
    }
    // A Sentinel has no data set that its memory could be measured against.
    if workload
        .workload
        .containers
        .iter()
        .any(|it| it.role == Role::Sentinel && advised.finding.container.as_ref() == Some(&it.name))
    {
        return None;
    }
    let mut less = alternative.clone();
    for edit in &mut less.edits {
        let Edit::Set { at, value, .. } = edit else { continue };
        let is_lowered = at
            .find(workload.written_object())
            .is_some_and(|old| bytes(old).is_none_or(|old| Some(old) > bytes(value) || old < ROUNDING));
        match at.segments().last()?.as_str() {
            "replicas" | "minReplicas" if value.as_u64() > Some(1) => *value = (value.as_u64()? - 1).into(),
            "memory" | "storage" if !is_applied && !is_lowered => {
                let amount = (bytes(value)? / 50 * 49).checked_sub(ROUNDING)?;
                if at.find(workload.written_object()).and_then(bytes) >= Some(amount) {
                    return None; // The whole increase is within the rounding.
                }
                *value = amount.to_string().into();
            }
            _ => {}
        }
    }
    (less.edits != alternative.edits).then_some(less)
}
