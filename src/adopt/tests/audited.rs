//! Audits the cluster that an adoption leaves, so that a test can compare the steps of both commands.

use serde_json::{Value, json};

use crate::adopt::plan::WorkloadAdoptionPlan;
use crate::audit::{AuditCommand, AuditRun, LiveQueryResults, RedisPodIndex, SuggestedCommandBuilder, add_next_steps};
use crate::manifests::{ManifestSet, ManifestWorkload};
use crate::policy::{Policies, ShownAdvice, WebhookNamespaceSelectors};
use crate::report::{AuditNextStep, WorkloadRisk};
use crate::rules::{ADOPT, MEASURED_ANNOTATION};
use crate::yaml::Diagnostic;

/// `audit --live`, whose servers answer as they did to `adopt`.
struct LiveAudit<'a>(&'a WorkloadAdoptionPlan);

impl AuditCommand for LiveAudit<'_> {
    type Error = ();

    fn retain_selected_workloads(&self, workloads: &mut Vec<ManifestWorkload>) -> Result<(), ()> {
        workloads.retain(|workload| workload.workload.object == *self.0.subject.workload_ref());
        Ok(())
    }

    fn query_running_servers(&self, workloads: &mut [ManifestWorkload]) -> Result<LiveQueryResults, ()> {
        for server in &self.0.servers {
            let (mut live, info) = (server.live.clone(), server.info.as_ref().map_err(drop)?);
            live.answers.info.insert("maxmemory", info.maxmemory.to_string());
            workloads[0].workload.live.push(live);
        }
        Ok(LiveQueryResults::default())
    }

    fn print_diagnostics(&self, _: &[Diagnostic]) {}
}

/// Returns the audit's step that makes the bound of `entry` last. The first of `objects` is the adopted one.
pub(super) fn find_audit_step(policies: &Policies, objects: &[Value], entry: &WorkloadAdoptionPlan) -> AuditNextStep {
    let (mut objects, workload) = (objects.to_vec(), entry.subject.workload_ref());
    let mut measurement = entry.subject.measurement.clone().unwrap();
    measurement.time = "2027-01-05T11:00:00Z".parse().unwrap();
    measurement.set.iter_mut().for_each(|set| set.pending = false);
    let annotations = json!({ADOPT: "true", MEASURED_ANNOTATION: measurement.to_annotation()});
    json_patch::merge(&mut objects[0], &json!({"metadata": {"annotations": annotations}}));
    let owner = json!({"apiVersion": "apps/v1", "kind": workload.kind, "name": workload.name, "controller": true});
    for server in &entry.servers {
        let limits = json!({"limits": {"memory": server.limit.unwrap().to_string()}});
        let status =
            json!({"name": server.container, "ready": true, "state": {"running": {"startedAt": measurement.time}}});
        objects.push(json!({"apiVersion": "v1", "kind": "Pod",
            "metadata": {"name": server.pod, "namespace": workload.namespace, "ownerReferences": [owner]},
            "spec": {"containers": [{"name": server.container, "image": "redis:7.4", "resources": limits}]},
            "status": {"phase": "Running", "containerStatuses": [status]}}));
    }
    let dump = json!({"apiVersion": "v1", "kind": "List", "items": objects}).to_string();
    let set = ManifestSet::from_text("dump.json", &dump, None).treat_absent_kinds_as_unknown();
    let run = AuditRun {
        policies,
        forecast_policies: policies,
        installed: None,
        lists_namespace_modes: false,
        is_one_batch: true,
        reads_logs: false,
        advice_for_large_batches: ShownAdvice::None,
        reach: &WebhookNamespaceSelectors::from_webhook_configurations(
            set.objects_of_kind("MutatingWebhookConfiguration"),
        ),
        nodes: None,
        pods: RedisPodIndex::from_cluster_dump(&set),
        session: None,
        now: Some(measurement.time),
    };
    let (mut report, histories) = run.run_and_build_report(set, &LiveAudit(entry)).unwrap();
    report.sort_by_risk(histories, Vec::new());
    add_next_steps(&mut report, &SuggestedCommandBuilder { has_login: true, ..SuggestedCommandBuilder::default() });
    let steps = report.triage.unwrap().steps;
    let lasting = steps.iter().find(|step| step.risk == WorkloadRisk::UntilRestart);
    lasting.unwrap_or_else(|| panic!("{steps:#?}\n{dump}")).clone()
}
