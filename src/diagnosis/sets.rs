//! A set of servers and Sentinels, which should have one master or be one Redis Cluster.

use std::rc::Rc;

use super::member::{HostPort, QueryOutcome, RedisInstance};
use crate::workload::{ADDRESS_ONLY_KIND, Fields};

/// The time within which a Sentinel pings the other Sentinels, plus a margin.
const PING_SECONDS: u64 = 5;

/// A group of servers that replicate the same data or form one Redis Cluster, together with their Sentinels.
#[derive(Default)]
pub(super) struct ServerSet<'a> {
    pub(super) servers: Vec<&'a RedisInstance>,
    pub(super) sentinels: Vec<&'a RedisInstance>,
    pub(super) sentinel_views: Vec<SentinelViewOfMaster<'a>>,
    /// The masters in the namespace that no Sentinel monitors; only those with replicas, if there are any. It is filled
    /// only for a set of Sentinels without servers.
    pub(super) unmonitored_masters: Rc<[&'a RedisInstance]>,
}

/// One Sentinel's view of one master that it monitors.
#[derive(Clone, Copy)]
pub(super) struct SentinelViewOfMaster<'a> {
    pub(super) sentinel: &'a RedisInstance,
    /// The monitored master's entry in the Sentinel's reply to `SENTINEL MASTERS`.
    pub(super) fields: &'a Fields,
}

/// The evidence that a Sentinel reaches more Sentinels than belong to its set.
pub(super) struct ExcessSentinels<'a> {
    pub(super) watch: SentinelViewOfMaster<'a>,
    /// The number of usable Sentinels that `SENTINEL CKQUORUM` reports.
    pub(super) usable: u64,
    /// The number of Sentinels that are known to belong to this set of servers, from its Pods and manifests.
    pub(super) expected: u64,
}

impl<'a> ServerSet<'a> {
    pub(super) fn is_monitored_by(&self, view: SentinelViewOfMaster) -> bool {
        self.servers.iter().any(|server| {
            view.reports_as_master(server) || (server.is_replica() && server.master_address() == view.master_address())
        })
    }

    pub(super) fn has_only_sentinels_whose_master_is_down(&self) -> bool {
        self.servers.is_empty()
            && !self.sentinel_views.is_empty()
            && self.sentinel_views.iter().all(|view| view.master_has_flag("s_down"))
    }

    pub(super) fn is_non_cluster_without_sentinels(&self) -> bool {
        self.sentinels.is_empty() && self.servers.iter().all(|server| server.info_number("cluster_enabled") == 0)
    }

    pub(super) fn servers_and_sentinels(&self) -> impl Iterator<Item = &'a RedisInstance> {
        self.servers.iter().chain(&self.sentinels).copied()
    }

    pub(super) fn filter_servers(&self, predicate: impl Fn(&RedisInstance) -> bool) -> Vec<&'a RedisInstance> {
        self.servers.iter().copied().filter(|server| predicate(server)).collect()
    }

    pub(super) fn masters(&self) -> Vec<&'a RedisInstance> {
        self.filter_servers(RedisInstance::is_master)
    }

    pub(super) fn replicas(&self) -> Vec<&'a RedisInstance> {
        self.filter_servers(RedisInstance::is_replica)
    }

    pub(super) fn stopped_servers(&self) -> Vec<&'a RedisInstance> {
        self.filter_servers(|server| server.response == QueryOutcome::Down)
    }

    pub(super) fn unqueried_servers(&self) -> Vec<&'a RedisInstance> {
        self.filter_servers(|server| matches!(server.response, QueryOutcome::NotQueried(_)))
    }

    pub(super) fn have_all_servers_answered(&self) -> bool {
        self.servers.iter().all(|server| server.response == QueryOutcome::Answered)
    }

    /// Finds a Sentinel that reaches more Sentinels than belong to the set; `None` if no Sentinel does.
    pub(super) fn find_sentinel_that_reaches_foreign_sentinels(&self) -> Option<ExcessSentinels<'a>> {
        let youngest = self.sentinels.iter().map(|sentinel| sentinel.info_number("uptime_in_seconds")).min()?;
        let pods = u64::try_from(self.sentinels.len()).ok()?;
        for &watch in
            self.sentinel_views.iter().filter(|watch| watch.sentinel.declared_setup.object.kind != ADDRESS_ONLY_KIND)
        {
            let expected = pods.max(watch.sentinel.declared_setup.sentinel_count);
            // The `CKQUORUM` reply begins like `OK 3 usable Sentinels`. The Sentinel of a replaced Pod is counted until
            // it is detected as down, so recently started sets are skipped.
            let usable =
                watch.master_field_text("ckquorum").split(' ').nth(1).and_then(|count| count.parse().ok()).unwrap_or(0);
            if usable > expected
                && youngest > watch.master_field_number("down-after-milliseconds") / 1000 + PING_SECONDS
            {
                return Some(ExcessSentinels { watch, usable, expected });
            }
        }
        None
    }

    /// Returns true if the Sentinels monitor several masters in this set, under different master names.
    pub(super) fn has_several_sentinel_master_names(&self) -> bool {
        self.sentinel_views
            .first()
            .is_some_and(|first| self.sentinel_views.iter().any(|watch| watch.master_name() != first.master_name()))
    }
}

impl<'a> SentinelViewOfMaster<'a> {
    pub(super) fn master_name(self) -> &'a str {
        self.master_field_text("name")
    }

    pub(super) fn master_field_text(self, field: &str) -> &'a str {
        self.fields.text(field).unwrap_or_default()
    }

    pub(super) fn master_field_number(self, field: &str) -> u64 {
        self.fields.number(field).unwrap_or(0)
    }

    pub(super) fn master_has_flag(self, flag: &str) -> bool {
        self.master_field_text("flags").split(',').any(|listed| listed == flag)
    }

    pub(super) fn master_address(self) -> Option<HostPort> {
        HostPort::from_reply_fields(self.fields, "ip", "port")
    }

    pub(super) fn format_master_address(self) -> String {
        self.master_address().map_or_else(|| "?".to_owned(), |address| address.to_string())
    }

    /// Returns true if the Sentinel reports this server as its master.
    pub(super) fn reports_as_master(self, server: &RedisInstance) -> bool {
        let id = self.master_field_text("runid");
        (!id.is_empty() && id == server.info_text("run_id"))
            || self.master_address().is_some_and(|address| server.has_address(&address))
    }
}
