//! The findings that can be fixed by editing a manifest. No admission is simulated, and no mark is written.

use serde_json::Value;

use super::ignore::is_ignored;
use crate::engine::capacity::Capacity;
use crate::engine::capacity::running::Running;
use crate::engine::findings::charts::ChartWording;
use crate::engine::findings::evaluate::{findings_with_stage, unnamed_findings};
use crate::engine::findings::fixes::is_delivered_here;
use crate::engine::request::maker::maker_kind;
use crate::kubernetes::{Inventory, text};
use crate::operators::{Field, writer_of};
use crate::patch::resource::Draft;
use crate::policy::{Action, DeliveryMode, Policies, Policy, Target};
use crate::rules::{Applicability, Context, Door, Finding, Scene};
use crate::workload::Workload;

/// A finding that counts, with a Safe or Unsafe fix.
#[derive(Debug, Clone)]
pub(crate) struct Fixable {
    pub(crate) finding: Finding,
    /// The values of a known chart that do the same, as a sentence.
    pub(crate) values: Option<String>,
    /// True if the policy allows the fix's directive only in a ConfigMap.
    pub(crate) needs_config_map: bool,
    /// The fields of an operator's resource that the fix sets; empty for any other object.
    pub(crate) fields: Vec<(Field, Value)>,
}

impl Fixable {
    /// Returns `None` if the finding is off, ignored or excepted, or if a person has to fix it.
    pub(crate) fn new(policies: &Policies, policy: &Policy, object: &Value, finding: Finding) -> Option<Self> {
        let fix = finding.fix.as_ref()?;
        let has_edits = fix.applicability != Applicability::Display && !fix.edits.is_empty();
        let counts = policy.action(&finding.rule, finding.severity).0 != Action::Off
            && !is_ignored(object, &finding.rule)
            && policies.excepted(policy, &finding).is_none();
        (has_edits && counts && maker_kind(object).is_none()).then(|| Self {
            finding,
            values: None,
            needs_config_map: false,
            fields: Vec::new(),
        })
    }

    /// Returns an operator's resource with the fix; `None` if it has no place for it.
    pub(crate) fn write_fields(&self, resource: &Value) -> Option<Value> {
        let mut draft = Draft::new(writer_of(resource)?, resource.clone());
        self.fields.iter().all(|(field, value)| draft.put(field, value, None)).then_some(draft.object)
    }
}

/// Lists what can be fixed in a workload, with the fixes that [`super::judge`] gives.
pub(super) fn find_in_workload(
    (policies, policy): (&Policies, &Policy),
    context: &Context,
    (workload, object): (&Workload, &Value),
    inventory: &dyn Inventory,
) -> Vec<Fixable> {
    let mut findings = findings_with_stage(policy, &Scene::new(context, workload, object, inventory));
    if findings.is_empty() {
        return Vec::new();
    }
    let stored = (context.door == Door::Cluster).then_some(object);
    if stored.is_some() {
        Running::new(policy, object, object, None).withhold(&mut findings, object);
    }
    Capacity { policies, policy, inventory, stored }.withhold(&mut findings, object, workload);
    let chart = ChartWording::new(context, workload, object);
    let mut found = Vec::new();
    for finding in findings {
        let needs_config_map = !is_delivered_here(policy, &context.owned, &finding);
        if needs_config_map && policy.delivery != DeliveryMode::ConfigMap {
            continue;
        }
        if let Some(fixable) = Fixable::new(policies, policy, object, finding) {
            found.push(Fixable { values: chart.values_for(&fixable.finding), needs_config_map, ..fixable });
        }
    }
    found
}

/// Returns the fix that admission applies to a new Service that no workload names.
pub(crate) fn find_fixable_in_service(policies: &Policies, service: &Value) -> Option<Fixable> {
    let policy = policies.of(&Target::namespace(text(service, "/metadata/namespace")));
    unnamed_findings(policy, service).into_iter().find_map(|finding| Fixable::new(policies, policy, service, finding))
}
