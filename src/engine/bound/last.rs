//! A server's last bound: the limit and the maxmemory that it has had, whoever wrote them.
//!
//! After all fixes, a rollout gets back either value if that is proved gone (`assess/last_bound.rs`). A new Pod gets the
//! maxmemory too, since its ConfigMap can change without a rollout (`mutate/last_bound.rs`).

use super::choice::{Bound, KEPT};
use super::fit::keep_or_raise;
use super::server::{Earlier, ServerFacts};
use crate::patch::ownership::{MEMORY_LIMIT_PATH, MEMORY_REQUEST_PATH, MarkedObject, Record};
use crate::patch::{Entry, Key, Mark};
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::rules::{MeasuredPeak, Ratio};
use crate::workload::Container;

/// Sizes are in bytes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct LastBound {
    pub(crate) limit: Option<u64>,
    pub(crate) request: Option<u64>,
    pub(crate) maxmemory: Option<u64>,
}

impl LastBound {
    /// `server` is the stored container, with the settings of its last rollout.
    pub(crate) fn read(stored: MarkedObject, server: &Container, ratio: Ratio) -> Self {
        let limit = server.memory.limit_bytes();
        let maxmemory = Earlier::from_server(server).map(|earlier| earlier.bytes);
        Self {
            limit,
            request: server.memory.request.as_ref().map(|request| request.bytes).or(server.memory.default_request),
            maxmemory: maxmemory.or_else(|| find_recorded_maxmemory(stored, &server.name, limit, ratio)),
        }
    }

    /// Returns the limit and the request that `mark` lists for a container, with this maxmemory.
    pub(crate) fn with_amounts_of(self, mark: &Mark, container: &str) -> Self {
        let [limit, request] = [MEMORY_LIMIT_PATH, MEMORY_REQUEST_PATH]
            .map(|path| mark.entries.get(&Key::directive(container, path)).and_then(Entry::amount_bytes));
        Self { limit, request, ..self }
    }

    /// Returns true if the server had both values, and the policy admits them together.
    pub(crate) fn is_complete(&self, ratio: Ratio) -> bool {
        self.limit.zip(self.maxmemory).is_some_and(|(limit, maxmemory)| maxmemory <= ratio.of(limit))
    }

    /// Returns the limit that comes back. It covers the `request`, or else the API server would call the update invalid,
    /// and Flux with `force` would delete the workload.
    pub(crate) fn choose_limit(&self, default: Option<u64>, request: Option<u64>, needed: Option<u64>) -> Option<u64> {
        Some([default, request, needed].into_iter().flatten().fold(self.limit?, u64::max))
    }

    /// Returns the request that must come back with `limit`. A Pod without one asks for its limit, and might fit no node.
    pub(crate) fn choose_request(&self, limit: u64) -> Option<u64> {
        self.request.or(self.limit).filter(|request| *request < limit)
    }

    /// Returns the maxmemory that comes back. One that reaches the limit was no bound, and falls to the policy's ratio.
    pub(crate) fn choose_maxmemory(&self, server: &ServerFacts) -> Option<Bound> {
        let earlier = Earlier { bytes: self.maxmemory?, limit: self.limit, formula: None };
        let kept = keep_or_raise(&earlier, server);
        match find_highest_maxmemory(server).filter(|_| Some(kept.bytes) >= server.limit) {
            Some(bytes) => Some(Bound { bytes, formula: Some(KEPT.to_owned()), ..kept }),
            None => Some(kept),
        }
    }
}

/// Returns the maxmemory for a new Pod of a bounded server; `None` if the one that it has `configured` stays.
pub(crate) fn choose_maxmemory_for_pod(last: u64, configured: Option<u64>, server: &ServerFacts) -> Option<u64> {
    let highest = find_highest_maxmemory(server);
    match configured {
        Some(bytes) => highest.filter(|_| server.limit.is_some_and(|limit| bytes >= limit)),
        None => Some(last.max(server.derived.unwrap_or(0)).min(highest.unwrap_or(u64::MAX))),
    }
    .filter(|bytes| *bytes > 0)
}

fn find_highest_maxmemory(server: &ServerFacts) -> Option<u64> {
    Some(server.derivation.ratio.of(server.limit?) >> 20 << 20).filter(|bytes| *bytes > 0)
}

/// Returns the last maxmemory as far as the annotations of a workload show it: that of its ConfigMap at the last rollout
/// or measurement, or else Plimsoll's own. A value above the ratio of `limit` was no bound.
pub(crate) fn find_recorded_maxmemory(
    workload: MarkedObject,
    container: &str,
    limit: Option<u64>,
    ratio: Ratio,
) -> Option<u64> {
    let fits = |bytes: &u64| *bytes > 0 && limit.is_none_or(|limit| *bytes <= ratio.of(limit));
    let at_rollout = Record::from_mark(&workload.mark.content).and_then(|record| record.find_maxmemory(container));
    let measured = MeasuredPeak::read(workload.object).and_then(|peak| peak.maxmemory.get(container).copied());
    let marked = workload.all_mark_entries().entries.get(&Key::directive(container, MAXMEMORY));
    let configured = [at_rollout, measured].into_iter().flatten().filter(fits).max();
    configured.or(marked.and_then(Entry::maxmemory_bytes).filter(fits))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::patch::ownership::ParsedMark;
    use crate::rules::Derivation;

    const MIB: u64 = 1 << 20;

    fn server(limit: u64, derived: u64) -> ServerFacts {
        ServerFacts { limit: Some(limit * MIB), derived: Some(derived * MIB), ..ServerFacts::default() }
    }

    #[test]
    fn the_limit_is_the_highest_and_the_request_never_grows() {
        let last = LastBound { limit: Some(256), request: None, maxmemory: Some(100) };
        assert_eq!(last.choose_limit(None, Some(128), None), Some(256));
        assert_eq!(last.choose_limit(Some(512), None, Some(300)), Some(512));
        assert_eq!(last.choose_limit(Some(512), Some(600), None), Some(600));
        assert_eq!(last.choose_limit(Some(512), Some(600), Some(700)), Some(700));
        assert_eq!((last.choose_request(256), last.choose_request(512)), (None, Some(256)));
        assert_eq!(LastBound { request: Some(64), ..last }.choose_request(256), Some(64));
        assert_eq!(LastBound::default().choose_limit(Some(512), None, None), None);
    }

    #[test]
    fn the_maxmemory_is_kept_or_raised_and_fits() {
        for (had, limit, derived, expected) in
            [(100, 1024, 481, 481), (700, 1024, 481, 700), (700, 512, 238, 238), (2000, 1024, 481, 768)]
        {
            let last = LastBound { limit: Some(1024 * MIB), request: None, maxmemory: Some(had * MIB) };
            assert_eq!(last.choose_maxmemory(&server(limit, derived)).unwrap().bytes, expected * MIB, "{had} {limit}");
        }
    }

    #[test]
    fn a_pod_keeps_any_value_below_its_limit() {
        for (last, configured, expected) in [
            (200, None, Some(238)),
            (300, None, Some(300)),
            (900, None, Some(384)),
            (200, Some(512), Some(384)),
            (200, Some(511), None),
        ] {
            let chosen = choose_maxmemory_for_pod(last * MIB, configured.map(|mib| mib * MIB), &server(512, 238));
            assert_eq!(chosen, expected.map(|mib| mib * MIB), "{last} {configured:?}");
        }
    }

    #[test]
    fn a_recorded_value_counts_only_if_it_fitted() {
        let mark = json!({"v": 1, "redis/maxmemory": {"via": "args", "set": "116mb"},
            "revisions": {"template": "a", "seen": [{"pod": "b", "redis/maxmemory": "400mb"}]}});
        let object = json!({"metadata": {"annotations": {"plimsoll.dev/applied": mark.to_string()}}});
        let mark = ParsedMark::read(&object);
        let find = |container, limit: u64| {
            find_recorded_maxmemory(
                mark.with_object(&object),
                container,
                Some(limit * MIB),
                Derivation::default().ratio,
            )
        };
        assert_eq!([find("redis", 1024), find("redis", 256)], [Some(400 * MIB), Some(116 * MIB)]);
        assert_eq!([find("redis", 128), find("other", 1024)], [None, None]);
    }
}
