//! The law of sizes: `check`, the audit and a second `adopt` accept whatever size the webhook, `adopt`, `fix` or `size`
//! writes or advises, and a Pod runs with its template's value. `PLIMSOLL_SEED` gives other cases.

use std::sync::Arc;

use serde_json::{Value, json};

use super::first_limits::{plan_under, policies, read_set};
use super::{MIB, plan, server, stateful_set, stateful_set_with, with_sample};
use crate::adopt::decide::AdoptionStep;
use crate::adopt::server::QueriedServer;
use crate::adopt::subject::configured_nonzero_maxmemory;
use crate::engine::simulate_admission;
use crate::fix::{FixSelection, fix_manifests};
use crate::kubernetes::{Quantity, Snapshot};
use crate::manifests::{ManifestSet, STDIN};
use crate::next::{BoundedServer, MemoryShortage};
use crate::patch::MARK_ANNOTATION;
use crate::policy::{Policies, Target};
use crate::purpose::{PURPOSE, Purpose};
use crate::rules::GivenMemory;
use crate::rules::maxmemory::first_limit::FirstLimit;
use crate::sizing::{
    Load, LoadInput, PersistenceKind, RecommendedSizes, SizingProfile, TopologyKind, build_stateful_set_fragment,
};
use crate::workload::Workload;
use crate::yaml::format_as_block_yaml;

const CASES: usize = 60;
/// `fix` judges a workload many times.
const FIX_CASES: usize = 20;
const CONTAINER: &str = "/spec/template/spec/containers/0";
const BUFFER: &str = "--client-output-buffer-limit";
const SIZE_RULES: [&str; 3] = ["memory-limit-missing", "maxmemory-missing", "maxmemory-above-ratio"];

/// A linear congruential generator.
struct Random(u64);

impl Random {
    fn new() -> Self {
        Self(std::env::var("PLIMSOLL_SEED").map_or(0, |seed| seed.parse().unwrap()))
    }

    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        choices[usize::try_from(self.0 >> 33).unwrap() % choices.len()]
    }

    fn policies(&mut self) -> Policies {
        policies(self.pick(&["bounded", "bounded", "resilient", "baseline"]))
    }

    /// Returns a StatefulSet without a limit.
    fn workload(&mut self, maxmemory: Option<&str>) -> Value {
        let topologies: [&[&str]; 4] =
            [&[], &["--save", ""], &["--replicaof", "main", "6379"], &["--cluster-enabled", "yes"]];
        let buffers: [&[&str]; 7] = [
            &[],
            &[BUFFER, "replica 256mb 64mb 60"],
            &[BUFFER, "replica 1gb 0 0", BUFFER, "pubsub 32mb 8mb 60"],
            &[BUFFER, "replica 0 0 0"],
            &[BUFFER, "pubsub 256mb 0 0"],
            &[BUFFER, "pubsub 0 0 0"],
            &[BUFFER, "replica 0 0 0", BUFFER, "pubsub 1gb 0 0"],
        ];
        let mut args = [self.pick(&topologies), self.pick(&buffers)].concat();
        if let Some(maxmemory) = maxmemory {
            args.extend(["--maxmemory", maxmemory]);
        }
        let mut set = stateful_set_with("args", json!(args));
        set.pointer_mut(CONTAINER).unwrap()["resources"] = match self.pick(&[None, Some("64Mi"), Some("600Mi")]) {
            Some(request) => json!({"requests": {"memory": request}}),
            None => json!({}),
        };
        if let Some(purpose) = self.pick(&[None, Some("cache"), Some("queue"), Some("store")]) {
            set["metadata"]["annotations"] = json!({PURPOSE: purpose});
        }
        set
    }
}

fn with_limit(object: &Value, limit: u64) -> Value {
    let (mut object, memory) = (object.clone(), json!({"memory": Quantity::of_bytes(limit).to_string()}));
    object.pointer_mut(CONTAINER).unwrap()["resources"] = json!({"limits": memory, "requests": memory});
    object
}

/// Marks the limit as Plimsoll's, as the rollout after an adoption does.
fn with_owned_limit(object: &Value) -> Value {
    let mut object = object.clone();
    let limit = object.pointer(CONTAINER).unwrap()["resources"]["limits"]["memory"].clone();
    let annotation = &mut object["metadata"]["annotations"][MARK_ANNOTATION];
    let mut mark: Value = serde_json::from_str(annotation.as_str().unwrap_or(r#"{"v":1}"#)).unwrap();
    mark["redis/resources.limits.memory"] = json!({"set": limit});
    *annotation = mark.to_string().into();
    object
}

fn create(policies: &Policies, object: &Value) -> Arc<Value> {
    simulate_admission(policies, &Arc::new(object.clone()), None, &Snapshot::complete([])).stored
}

/// Returns the object that `fix -` prints.
fn fix(policies: &Policies, object: &Value, selection: &FixSelection) -> Value {
    let text = format_as_block_yaml(object, 2) + "\n";
    let outcome = fix_manifests(&mut ManifestSet::from_text(STDIN, &text, None), policies, selection, text.as_bytes());
    assert!(outcome.refused.is_empty(), "{:?}: {object}", outcome.refused);
    let printed = ManifestSet::from_text(STDIN, outcome.files.first().map_or(&text, |file| &file.new_text), None);
    let workloads = printed.redis_workloads();
    Value::clone(workloads[0].written_object())
}

/// Runs `fix - --workload shop/a --memory`.
fn resize(policies: &Policies, object: &Value, limit: u64) -> Value {
    let workloads = ["shop/a".to_owned()].into();
    let mut selection = FixSelection { workloads, memory: Some(limit), resizes: true, ..FixSelection::default() };
    selection.add_rules_of_resize();
    fix(&policies.with_given_memory(GivenMemory::Resize(limit)), object, &selection)
}

/// Returns one Pod of the fragment that `size` prints; `None` if it refuses the load.
fn size(input: LoadInput) -> Option<Value> {
    let args: &[&str] = match input.topology {
        Some(TopologyKind::Cluster) => &["--cluster-enabled", "yes"],
        Some(TopologyKind::Replication | TopologyKind::Sentinel) => &["--replicaof", "main", "6379"],
        Some(TopologyKind::Standalone) | None => &[],
    };
    let floors = FirstLimit { request: None, default_memory: Some(512 * MIB) };
    let floors = input.profile.reserves_for_full_fork_and_limits_buffers().then_some(floors);
    let sizes = RecommendedSizes::for_load(Load::validate_and_fill_defaults(input).ok()?, floors);
    Some(complete_fragment(build_stateful_set_fragment(&sizes, "a").body, args))
}

fn complete_fragment(mut set: Value, args: &[&str]) -> Value {
    set["metadata"]["namespace"] = json!("shop");
    set["spec"]["replicas"] = json!(1);
    set["spec"]["template"]["spec"]["containers"].as_array_mut().unwrap().truncate(1);
    let server = set.pointer_mut(CONTAINER).unwrap();
    server["image"] = json!("redis:7.4");
    server["args"].as_array_mut().unwrap().extend(args.iter().map(|word| json!(word)));
    set
}

/// Returns the limit and the maxmemory.
fn read_sizes(object: &Value) -> (Option<u64>, Option<u64>) {
    let workload = Workload::read(object, &Snapshot::complete([])).unwrap();
    let container = workload.servers().next().unwrap();
    (container.memory.limit_bytes(), configured_nonzero_maxmemory(container))
}

fn running(object: &Value, data_mib: u64) -> QueriedServer {
    let (limit, maxmemory) = read_sizes(object);
    with_sample(QueriedServer { limit, ..server(0, data_mib) }, |info| info.maxmemory = maxmemory.unwrap_or(0))
}

/// Returns the audit's verdict on a bounded server.
#[expect(clippy::unwrap_in_result, reason = "`None` is a verdict")]
fn find_shortage(policies: &Policies, object: &Value) -> Option<MemoryShortage> {
    let workload = Workload::read(object, &Snapshot::complete([])).unwrap();
    let (Some(limit), Some(maxmemory)) = read_sizes(object) else { panic!("it is not bounded: {object}") };
    let container = workload.servers().next().unwrap();
    let server = BoundedServer { workload: &workload, object, container, maxmemory, limit };
    MemoryShortage::find(server, policies.of(&Target::workload(&workload, object)).derivation)
}

/// Lists the advice of `check` on the sizes.
fn check(policies: &Policies, object: &Value) -> Vec<String> {
    let set = read_set(object);
    let mut advice = Vec::new();
    for judged in set.redis_workloads()[0].judge(policies) {
        if SIZE_RULES.iter().any(|rule| judged.finding.rule == *rule) {
            advice.push(judged.finding.fix.map(|fix| fix.description).unwrap_or_default());
        }
    }
    advice
}

fn read_maxmemory_of_new_pod(policies: &Policies, set: &Value) -> Option<u64> {
    let owner = json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "a", "controller": true});
    let pod = json!({"apiVersion": "v1", "kind": "Pod", "spec": set["spec"]["template"]["spec"],
        "metadata": {"name": "a-0", "namespace": "shop", "ownerReferences": [owner]}});
    let inventory = Snapshot::complete([&Arc::new(set.clone())]);
    read_sizes(&simulate_admission(policies, &Arc::new(pod), None, &inventory).stored).1
}

#[track_caller]
fn assert_accepted(policies: &Policies, stored: &Value, data_mib: u64) {
    assert_eq!(check(policies, stored), [""; 0], "{stored}");
    assert_eq!(find_shortage(policies, stored).map(|shortage| shortage.describe()), None, "{stored}");
    let decision = plan_under(policies, stored, running(stored, data_mib)).decision;
    assert_eq!(decision.step, AdoptionStep::HasUserSetMaxmemory, "{}: {stored}", decision.message);
    assert!(!decision.is_full, "{stored}");

    let (limit, maxmemory) = read_sizes(stored);
    assert_eq!(read_maxmemory_of_new_pod(policies, stored), maxmemory, "{stored}");
    // Beside an unread configuration, a raise keeps the value and the limit that the mark names for it.
    let raised = with_limit(stored, limit.unwrap() + 64 * MIB);
    assert_eq!(read_maxmemory_of_new_pod(policies, &raised), maxmemory, "{raised}");
}

#[test]
fn a_limit_of_the_webhook_is_accepted() {
    let (mut random, mut bounded) = (Random::new(), 0);
    for _ in 0..CASES {
        let maxmemory = random.pick(&[None, None, Some("40mb"), Some("500m"), Some("2gb")]);
        let (policies, object) = (random.policies(), random.workload(maxmemory));
        let stored = create(&policies, &object);
        // Without a default memory, a server that names no size gets no limit.
        if read_sizes(&stored).0.is_some() {
            assert_accepted(&policies, &stored, 1);
            bounded += 1;
        }
    }
    assert!(bounded > CASES / 2, "{bounded}");
}

#[test]
fn a_first_limit_of_adopt_is_accepted() {
    let mut random = Random::new();
    for _ in 0..CASES {
        let maxmemory = random.pick(&[None, None, Some("1000m"), Some("2gb")]);
        let (policies, object, data) = (random.policies(), random.workload(maxmemory), random.pick(&[1, 190, 900]));
        let limit = plan_under(&policies, &object, running(&object, data)).subject.first_limits["redis"];
        assert_accepted(&policies, &with_owned_limit(&create(&policies, &with_limit(&object, limit))), data);
        if maxmemory.is_some() {
            let written = read_sizes(&create(&policies, &object)).0;
            assert!(written.is_none_or(|written| written == limit), "{written:?} and {limit}: {object}");
        }
    }
}

#[test]
fn every_command_advises_one_higher_limit_and_accepts_it() {
    let mut random = Random::new();
    for _ in 0..CASES {
        let (maxmemory, limit, data) = random.pick(&[("40mb", 50, 35), ("500mb", 400, 390), ("1g", 1024, 900)]);
        let (policies, object) = (random.policies(), with_limit(&random.workload(Some(maxmemory)), limit * MIB));
        let advised = find_shortage(&policies, &object).unwrap().fitting_limit;
        let decision = plan_under(&policies, &object, running(&object, data)).decision;
        assert_eq!(decision.needed_limit, Some(advised), "{}: {object}", decision.message);
        let advice = check(&policies, &object).concat();
        assert!(advice.contains(&format!(" {}Mi", advised / MIB)), "{advice}: {object}");
        assert_accepted(&policies, &with_owned_limit(&create(&policies, &with_limit(&object, advised))), data);
    }
}

#[test]
fn a_first_limit_of_fix_is_accepted() {
    let mut random = Random::new();
    for _ in 0..FIX_CASES {
        let maxmemory = random.pick(&[None, None, Some("40mb"), Some("500m"), Some("2gb")]);
        let (policies, object) = (random.policies(), random.workload(maxmemory));
        let given = random.pick(&[256, 500, 1024]) * MIB;
        let selection = FixSelection { memory: Some(given), ..FixSelection::default() };
        let fixed = fix(&policies.with_given_memory(GivenMemory::FirstLimit(given)), &object, &selection);
        assert!(read_sizes(&fixed).0 >= Some(given), "{fixed}");
        assert_accepted(&policies, &fixed, 1);
        assert_eq!(read_sizes(&create(&policies, &fixed)), read_sizes(&fixed), "{fixed}");
    }
}

#[test]
fn fix_writes_either_advised_size_and_it_is_accepted() {
    let mut random = Random::new();
    for _ in 0..FIX_CASES {
        let (maxmemory, limit) = random.pick(&[("40mb", 50), ("500mb", 400), ("1g", 1024)]);
        let (policies, object) = (random.policies(), with_limit(&random.workload(Some(maxmemory)), limit * MIB));
        let shortage = find_shortage(&policies, &object).unwrap();

        let raised = resize(&policies, &object, shortage.fitting_limit);
        assert_eq!(read_sizes(&raised), (Some(shortage.fitting_limit), read_sizes(&object).1), "{raised}");
        assert_accepted(&policies, &raised, 1);
        assert_accepted(&policies, &resize(&policies, &raised, 2 * shortage.fitting_limit), 1);

        let rules = vec!["maxmemory-above-ratio".to_owned()];
        let lowered = fix(&policies, &object, &FixSelection { rules, allows_unsafe: true, ..FixSelection::default() });
        assert_eq!(read_sizes(&lowered), (Some(limit * MIB), shortage.fitting_maxmemory), "{lowered}");
        assert_accepted(&policies, &lowered, 1);
    }
}

#[test]
fn the_sizes_of_size_are_accepted() {
    use {PersistenceKind as Persistence, TopologyKind as Topology};

    let (mut random, mut sized) = (Random::new(), 0);
    for _ in 0..CASES {
        let (name, profile) =
            random.pick(&[("bounded", SizingProfile::Bounded), ("baseline", SizingProfile::Baseline)]);
        let data = random.pick(&[1, 190, 900, 30_000]);
        let topology =
            random.pick(&[Topology::Standalone, Topology::Replication, Topology::Sentinel, Topology::Cluster]);
        let shards = if topology == Topology::Cluster { 3 } else { 1 };
        let input = LoadInput {
            data_bytes: Some(shards * data * MIB),
            purpose: random.pick(&[None, Some(Purpose::Cache), Some(Purpose::Queue), Some(Purpose::Store)]),
            profile,
            writes_per_second: random.pick(&[None, Some(0), Some(90_000)]),
            persistence: random.pick(&[None, None, Some(Persistence::Rdb), Some(Persistence::None)]),
            topology: Some(topology),
            ..LoadInput::default()
        };
        let Some(set) = size(input) else { continue };
        let policies = policies(name);
        assert_accepted(&policies, &set, data);
        assert_eq!(read_sizes(&create(&policies, &set)), read_sizes(&set), "{set}");
        if profile == SizingProfile::Bounded {
            // The webhook derives the same maxmemory for that limit.
            let mut unbounded = set.clone();
            unbounded.pointer_mut(CONTAINER).unwrap()["args"].as_array_mut().unwrap().drain(..2);
            assert_eq!(read_sizes(&create(&policies, &unbounded)), read_sizes(&set), "{set}");
        }
        sized += 1;
    }
    assert!(sized > CASES / 2, "{sized}");
}

#[test]
fn two_caches_above_their_limit_are_told_one_limit_each() {
    let policies = policies("bounded");
    let small = ["--save", "", "--maxmemory", "40mb", "--maxmemory-policy", "allkeys-lru"];
    let large = ["--maxmemory", "500mb", "--maxmemory-policy", "allkeys-lru"];
    for (args, limit, advised, step) in
        [(&small[..], 50, 76, "raise the limit"), (&large[..], 400, 1062, "run `CONFIG SET maxmemory 184mb`")]
    {
        let set = with_limit(&stateful_set_with("args", json!(args)), limit * MIB);
        assert_eq!(find_shortage(&policies, &set).unwrap().fitting_limit, advised * MIB);
        let message = plan_under(&policies, &set, running(&set, 20)).decision.message;
        assert!(message.starts_with(step), "{message}");
        for advice in [check(&policies, &set).concat(), message] {
            assert!(advice.contains(&format!(" {advised}Mi")), "{advice}");
        }
    }
}

#[test]
fn an_unread_buffer_does_not_count_without_known_replicas() {
    let mut set =
        with_limit(&stateful_set_with("args", json!(["/conf/redis.conf", "--maxmemory", "238mb"])), 512 * MIB);
    set.pointer_mut(CONTAINER).unwrap()["volumeMounts"] = json!([{"name": "conf", "mountPath": "/conf"}]);
    set["spec"]["template"]["spec"]["volumes"] = json!([{"name": "conf", "secret": {"secretName": "a"}}]);
    let maxmemory = json!({"via": "args", "set": "238mb", "limit": "512Mi", "derive": "resilient:0.75"});
    set["metadata"]["annotations"] =
        json!({MARK_ANNOTATION: json!({"v": 1, "redis/maxmemory": maxmemory}).to_string()});
    // This includes a raise to 576Mi, after which the Pod once ran with 268mb.
    assert_accepted(&policies("bounded"), &with_owned_limit(&set), 20);
}

#[test]
fn a_lower_maxmemory_is_offered_first_if_the_data_of_every_server_fits() {
    let mut set = with_limit(&stateful_set(2), 400 * MIB);
    set.pointer_mut(CONTAINER).unwrap()["args"] = json!(["--maxmemory", "500mb"]);
    let decide = |data_mib| {
        let second = with_sample(running(&set, data_mib), |info| info.run_id = "other".to_owned());
        plan(set.clone(), vec![running(&set, 20), QueriedServer { pod: "a-1".to_owned(), ..second }]).decision
    };
    let message = decide(20).message;
    assert!(
        message.starts_with("run `CONFIG SET maxmemory 300mb` on each server, which needs no restart"),
        "{message}"
    );
    assert!(message.contains("raise the limit to 667Mi"), "{message}");
    assert_eq!(decide(290).needed_limit, Some(667 * MIB));
}

#[test]
fn an_unlimited_subscriber_needs_no_higher_limit() {
    let policies = policies("bounded");
    let mut set = stateful_set_with("args", json!(["--save", "", BUFFER, "pubsub 0 0 0"]));
    set.pointer_mut(CONTAINER).unwrap()["resources"] = json!({});
    let stored = create(&policies, &set);
    assert_eq!(read_sizes(&stored), (Some(512 * MIB), Some(312 * MIB)));
    assert_accepted(&policies, &stored, 1);
}
