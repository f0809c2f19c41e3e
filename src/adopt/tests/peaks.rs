//! The peaks of bounded servers, and data that was loaded above a maxmemory.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde_json::{Value, json};

use super::{MIB, plan, server, stateful_set, stateful_set_with, with_sample};
use crate::adopt::apply::ApplyTiming;
use crate::adopt::server::QueriedServer;
use crate::rules::{ADOPT, MEASURED_ANNOTATION};

fn bounded_set() -> Value {
    stateful_set_with("args", json!(["--maxmemory", "50mb"]))
}

fn bounded_server(data_mib: u64) -> QueriedServer {
    with_sample(server(0, data_mib), |sample| sample.maxmemory = 50 * MIB)
}

#[test]
fn a_bounded_server_gets_its_peak_and_no_adoption() {
    let entry = plan(bounded_set(), vec![with_sample(bounded_server(1), |sample| sample.peak_bytes = 40 * MIB)]);
    assert!(entry.has_peak_to_record(false) && !entry.should_write_adoption_annotations());
    let mut peaks = BTreeMap::new();
    entry.add_peaks_to(&mut peaks);
    assert_eq!(peaks, BTreeMap::from([("redis".to_owned(), 40 * MIB)]));
}

#[test]
fn a_peak_needs_every_server_and_a_lasting_maxmemory() {
    let mut two = bounded_set();
    two["spec"]["replicas"] = 2.into();
    let loading = with_sample(bounded_server(1), |sample| sample.is_loading = true);
    for (set, only) in [(two, bounded_server(1)), (bounded_set(), loading), (stateful_set(1), bounded_server(1))] {
        assert!(!plan(set, vec![only]).has_peak_to_record(true));
    }
}

#[test]
fn an_excluded_workload_gets_a_peak_only_by_name() {
    let mut set = bounded_set();
    set["metadata"]["annotations"] = json!({ADOPT: "false"});
    let entry = plan(set, vec![bounded_server(1)]);
    assert!(entry.has_peak_to_record(true) && !entry.has_peak_to_record(false));
}

#[test]
fn a_peak_gives_an_undo_no_maxmemory_to_remove() {
    let time = Timestamp::UNIX_EPOCH;
    let record = json!({"v": 1, "time": time, "data": {}, "peak": {"time": time, "bytes": {"redis": 1}}});
    let mut set = stateful_set(1);
    set["metadata"]["annotations"] = json!({MEASURED_ANNOTATION: record.to_string()});
    let entry = plan(set, vec![QueriedServer { start_maxmemory: Some(50 * MIB), ..bounded_server(1) }]);
    assert!(entry.subject.has_only_peak && entry.list_server_indices_with_maxmemory_set_by_adopt().is_empty());
}

#[test]
fn data_far_above_the_maxmemory_is_recorded_whole() {
    for (data_mib, recorded_mib) in [(51, 50), (600, 600)] {
        let entry = plan(bounded_set(), vec![bounded_server(data_mib)]);
        let measurement = entry.build_measurement_annotation(ApplyTiming::Now, Timestamp::UNIX_EPOCH);
        assert_eq!(measurement.data.get("redis"), Some(&(recorded_mib * MIB)));
    }
}
