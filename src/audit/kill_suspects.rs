//! Names what can have killed a server whose maxmemory fits its limit.

use super::pods::PodState;
use crate::diagnosis::{RecoveryCommand, RecoveryStep};
use crate::kubernetes::ObjectRef;
use crate::live::WorkloadQuery;
use crate::manifests::ManifestWorkload;
use crate::report::Incident;
use crate::rules::Ratio;
use crate::rules::maxmemory::resilient::ForkBehavior;
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::workload::{Answers, MemoryContent};

/// A few replies of this share of the limit can kill a server.
const LARGE_KEYS_PER_LIMIT: u64 = 100;

/// Amounts are in bytes.
struct KilledServer<'a> {
    maxmemory: u64,
    limit: u64,
    forks: ForkBehavior,
    /// What it answers since its restart.
    answers: Option<&'a Answers>,
}

pub(super) fn add_suspects_to_oom_kills(incidents: &mut [Incident], workload: &ManifestWorkload, pods: &[&PodState]) {
    let model = &workload.workload;
    for incident in
        incidents.iter_mut().filter(|incident| incident.is_current_oom_kill() && incident.explanation.is_none())
    {
        let server = model.servers().find(|server| incident.container.as_ref() == Some(&server.name));
        let Some((server, pod)) = server.zip(incident.pods.first()) else { continue };
        let live = model.live.iter().find(|live| live.name == *pod && live.container == server.name);
        let maxmemory =
            server.config.as_ref().and_then(|config| config.maxmemory.value()).map_or(0, |setting| setting.value);
        let limit = live.and_then(|live| live.limit_bytes).or(server.memory.limit_bytes()).unwrap_or(0);
        if maxmemory == 0 || maxmemory > Ratio::GUIDE.of(limit) {
            continue;
        }
        let answers = live.map(|live| &live.answers).filter(|answers| answers.info.number(MAXMEMORY).is_some());
        let start = pods.iter().find(|state| state.name.name == *pod).and_then(|state| state.start_maxmemory);
        let start = start.unwrap_or(0).max(maxmemory);
        let forks = ForkBehavior::for_server(model, server);
        let mut suspects = KilledServer { maxmemory: start, limit, forks, answers }.describe_suspects();
        if start > maxmemory {
            let [start, sent] = [start, maxmemory].map(size::format_redis_size);
            suspects =
                format!("it starts with maxmemory {start}, and its operator may not have sent {sent}; {suspects}");
        }
        let is_down = incident.is_down && answers.is_none();
        let at_start =
            if is_down { ". If it dies at every start, it loads more data than its limit holds" } else { "" };
        incident.explanation = Some(suspects + at_start);
        if !is_down {
            incident.check_of_suspects = plan_search_for_large_keys(workload, pod);
        }
    }
}

fn plan_search_for_large_keys(workload: &ManifestWorkload, pod: &str) -> Option<RecoveryStep> {
    let pod = ObjectRef::new("v1", "Pod", &workload.name().namespace, pod);
    let query = WorkloadQuery::without_diagnosis(&workload.workload, workload.object(), workload.inventory());
    let server =
        query.build_redis_cli_endpoint_for_server_in_pod(&pod, workload.workload.template.find(workload.object())?)?;
    let advice = "find its largest keys, and let clients read those in pages";
    Some(RecoveryStep::new(advice, vec![RecoveryCommand::redis_command(&server, &["--bigkeys"])]))
}

impl KilledServer<'_> {
    fn describe_suspects(&self) -> String {
        let mean_key =
            self.answers.and_then(|answers| answers.bytes_of(MemoryContent::Data).checked_div(answers.count_keys()));
        let replies = match mean_key.filter(|bytes| *bytes > self.limit / LARGE_KEYS_PER_LIMIT) {
            Some(bytes) => format!("likely, since its keys average {}", size::format_mb_rounded_up(bytes)),
            None => "possible".to_owned(),
        };
        let fork = match self.forks {
            ForkBehavior::Never => "unlikely, since it neither saves nor has a known replica",
            ForkBehavior::Maybe if self.maxmemory <= self.forks.largest_maxmemory_for_limit(self.limit) => {
                "unlikely, since the limit has room for a copy of the data"
            }
            ForkBehavior::Maybe => "likely under heavy writes; see whether its last log ends in a save",
        };
        let raised = match self.answers.and_then(|answers| answers.info.number(MAXMEMORY)) {
            None => "possible; `CONFIG GET maxmemory` shows the running value".to_owned(),
            Some(0) => "likely, since it now runs without any".to_owned(),
            Some(bytes) if bytes > self.maxmemory => {
                format!("likely, since it now runs with {}", size::format_redis_size(bytes))
            }
            Some(_) => "not seen since the restart".to_owned(),
        };
        format!(
            "its maxmemory {} fits the limit, but does not bound large replies: those are {replies}; `redis-cli --bigkeys` finds their keys. \
             A fork is {fork}. An application that raises maxmemory is {raised}",
            size::format_redis_size(self.maxmemory)
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_evidence_makes_a_suspect_likely() {
        for (configured, running, keys, likely) in [
            (116, 116, 1, "those are likely, since its keys average 84mb"),
            (192, 192, 9000, "A fork is likely"),
            (116, 500, 9000, "is likely, since it now runs with 500mb"),
        ] {
            let mut answers = Answers::default();
            answers.info.insert("used_memory", (84 << 20).to_string());
            answers.info.insert(MAXMEMORY, (running << 20).to_string());
            answers.info.insert("db0", format!("keys={keys},expires=0"));
            let (maxmemory, forks) = (configured << 20, ForkBehavior::Maybe);
            let text = KilledServer { maxmemory, limit: 256 << 20, forks, answers: Some(&answers) }.describe_suspects();
            assert!(text.contains(likely) && text.matches(" likely").count() == 1, "{text}");
        }
    }
}
