//! A running server that is about to run out of connections.

use crate::rules::define::context::Context;
use crate::rules::define::info::{Doors, FixSafety};
use crate::rules::define::live_check::{ServerProblem, check_running_servers, percent_of_whole};
use crate::rules::define::profile::{AUDIT, Profiles};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::ModelRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::Severity;
use crate::rules::finding::gap::fraction_of;
use crate::workload::Workload;

rule! {
    /// A running server has almost as many clients as it takes
    ///
    /// ## What it checks
    /// The rule compares `connected_clients` of `INFO` with `maxclients`. More than 80% is medium. It is high if the server refuses
    /// the audit's own connection with `max number of clients reached`.
    ///
    /// ## Why it matters
    /// At the limit every new connection is refused, including those of redis-cli, probes and replicas. The usual cause is a client
    /// that opens connections and never closes them.
    ///
    /// ## Fails
    /// ```yaml
    /// live: cache-0
    /// info: {connected_clients: 9400, maxclients: 10000}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// live: cache-0
    /// info: {connected_clients: 120, maxclients: 10000}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix: `CLIENT LIST` shows who the clients are and how long they have been idle.
    ///
    /// ## Sources
    /// Redis, "Redis client handling".
    pub(crate) struct LiveClientsSpike = RuleInfo {
        id: "live-clients-spike",
        group: "live",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(AUDIT),
        doors: Doors::CLUSTER,
    }
}

const MAX_PERCENT_OF_MAXCLIENTS: u64 = 80;

impl ModelRule for LiveClientsSpike {
    fn check(&self, _: &Context, findings: &mut Vec<Finding>, workload: &Workload) {
        check_running_servers::<Self>(findings, workload, |server| {
            if server.answers.is_at_maxclients {
                return Some(ServerProblem {
                    severity: Severity::High,
                    gap: 1.0,
                    message: "refuses new connections: maxclients is reached".to_owned(),
                    fix: "find the clients that leak connections and restart them, or raise `maxclients`".to_owned(),
                });
            }
            let info = &server.answers.info;
            let (clients, max_clients) = (info.number("connected_clients")?, info.number("maxclients")?);
            if max_clients == 0 || percent_of_whole(clients, max_clients) <= MAX_PERCENT_OF_MAXCLIENTS {
                return None;
            }
            Some(ServerProblem {
                severity: Severity::Medium,
                gap: fraction_of(clients, max_clients),
                message: format!("{clients} clients are connected, and maxclients is {max_clients}"),
                fix: format!("run `CLIENT LIST` on {} to find idle clients, and use a connection pool", server.name),
            })
        });
    }
}
