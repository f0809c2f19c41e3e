//! The order in which the servers under Sentinels are replaced, where a rolling update might leave no master.

use serde_json::{Value, json};

use super::plan::{AdoptCommand, WorkloadAdoptionPlan};
use super::remaining::{RemainingStep, StepGroup};
use super::rollout::MaxmemoryAfterRollout;
use super::server::QueriedServer;
use crate::kubernetes::{quote_for_shell, text_at};

const ORDER: &str = "replace the replicas, fail over, and then replace the old master";

impl WorkloadAdoptionPlan {
    /// Returns `None` unless a rollout keeps the maxmemory, and the workload has Sentinels whose master is unknown.
    pub(super) fn find_order_under_sentinels(&self, adopt: &AdoptCommand) -> Option<RemainingStep> {
        let subject = &self.subject;
        let is_kept = matches!(
            subject.rollout.outlook,
            MaxmemoryAfterRollout::AlreadyConfigured | MaxmemoryAfterRollout::AddedByWebhook
        );
        if !is_kept || subject.template_owner.is_some() || !subject.restart.as_ref()?.has_sentinels_of_unknown_master {
            return None;
        }
        let is_replica = |server: &&QueriedServer| server.info.as_ref().is_ok_and(|info| info.is_replica);
        let (replicas, masters): (Vec<_>, Vec<_>) = self.servers.iter().partition(is_replica);
        let ([master], [_, ..], "StatefulSet") = (&masters[..], &replicas[..], subject.workload_ref().kind.as_str())
        else {
            let advice = format!("its next rollout makes its maxmemory permanent, but may leave no master. So {ORDER}");
            return Some(RemainingStep { group: StepGroup::DeletesData, ..RemainingStep::new(advice, None) });
        };
        let target = self.format_target(adopt);
        let place = format!("-n {}{}", quote_for_shell(&subject.workload_ref().namespace), adopt.cluster_options);
        let is_on_delete = text_at(&subject.stored, "/spec/updateStrategy/type") == "OnDelete";
        let mut lines = Vec::new();
        if !is_on_delete {
            lines.push(format_strategy_patch(&target, "OnDelete", &Value::Null));
        }
        if subject.rollout.outlook != MaxmemoryAfterRollout::AlreadyConfigured {
            lines.push(format!("kubectl rollout restart {target}"));
        }
        for replica in replicas {
            lines.push(format!("kubectl delete pod {} {place}", quote_for_shell(&replica.pod)));
            lines.push(format!("# Wait until `INFO replication` on {} says master_link_status:up.", replica.pod));
        }
        // The Sentinels find a replica up to ten seconds late. One that they miss goes on following the old master.
        lines.push(
            "# Wait until `SENTINEL REPLICAS NAME` on each Sentinel lists the new Pods. Compare the addresses, because \
             deleted Pods stay on that list. `SENTINEL MASTERS` has the name."
                .to_owned(),
        );
        // The old master would accept writes for some seconds after the failover, and then drop them.
        lines.push(format!(
            "# On {}, run `CLIENT PAUSE 30000 WRITE` just before the next step. Writes to it then wait for 30 s, and so does \
             its change of role. Before Redis 6.2, stop the writers instead.",
            master.pod
        ));
        lines.push("# On one Sentinel, run `SENTINEL FAILOVER NAME`, and repeat both after NOGOODSLAVE.".to_owned());
        lines.push(format!("# Wait until `INFO replication` on {} says master_link_status:up.", master.pod));
        lines.push(format!("kubectl delete pod {} {place}", quote_for_shell(&master.pod)));
        if is_on_delete {
            // The owner's choice looks like the first patch of an earlier run.
            lines.push("# If you set OnDelete only for these steps, restore your update strategy now.".to_owned());
        } else {
            // The first patch has removed the owner's partition.
            let settings = &subject.stored["spec"]["updateStrategy"]["rollingUpdate"];
            lines.push(format_strategy_patch(&target, "RollingUpdate", settings));
        }
        let advice = format!("a rolling update may leave no master, so {ORDER}. Take these steps one at a time:");
        Some(RemainingStep { values: lines, ..RemainingStep::new(advice, None) })
    }
}

fn format_strategy_patch(target: &str, kind: &str, rolling_update: &Value) -> String {
    let patch = json!({"spec": {"updateStrategy": {"type": kind, "rollingUpdate": rolling_update}}});
    format!("kubectl patch {target} -p {}", quote_for_shell(&patch.to_string()))
}
