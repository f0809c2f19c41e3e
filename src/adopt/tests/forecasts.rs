//! The forecast beside a printed step is what follows from that very step, and `adopt` and the audit print the same one.
//!
//! `Shape::follow` is a model of Kubernetes and Redis that shares nothing with the forecast. `node::adopt::forecasts`
//! follows a sample on real servers.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::audited::find_audit_step;
use super::first_limits::{adopt_command, policies};
use super::{after_apply, server, with_sample};
use crate::adopt::plan::WorkloadAdoptionPlan;
use crate::adopt::remaining::{Progress, RemainingStep, StepGroup};
use crate::adopt::rollout::{MaxmemoryAfterRollout, RolloutPrediction};
use crate::adopt::server::QueriedServer;
use crate::adopt::subject::AdoptionCandidate;
use crate::live::WorkloadQuery;
use crate::manifests::ManifestSet;
use crate::policy::Policies;
use crate::report::AuditNextStep;
use crate::workload::{Answers, Fields, LiveServer};

const FIRST_MASTER: &str = "a-1";
const CLUSTER_WITHOUT_NODES_FILE: &str = include_str!("../../../tests/data/steps/cluster-without-nodes-file.yaml");

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Controller {
    StatefulSet,
    StatefulSetOnDelete,
    Deployment,
    DeploymentRecreate,
    DaemonSet,
    DaemonSetSurge,
    ReplicaSet,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Volume {
    None,
    EmptyDir,
    Claim,
    HostPath,
    Nfs,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Saving {
    Off,
    /// The configuration has save points, and `CONFIG SET` has removed them.
    Stopped,
    Snapshots,
    AppendOnly,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Setup {
    Single,
    /// A single server whose configuration is in a Secret.
    Unread,
    Replica,
    Cluster,
    ClusterWithoutNodesFile,
    /// Three servers, whose Sentinels find their master at run time.
    Sentinels,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Owner {
    User,
    UnknownOperator,
    OpsTree,
    OpsTreeWithMaxmemory,
}

#[derive(Debug, Clone, Copy)]
struct Shape {
    controller: Controller,
    volume: Volume,
    saving: Saving,
    setup: Setup,
    owner: Owner,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Action {
    ChangeTemplate,
    ChangeTemplateUnderRecreate,
    DeletePods,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Fate {
    Untouched,
    Kept,
    MayBeLost,
}

fn pick<T: Copy>(state: &mut u64, choices: &[T]) -> T {
    *state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
    choices[usize::try_from(*state >> 33).unwrap() % choices.len()]
}

fn parse_fields(pairs: &[(&str, &str)]) -> Fields {
    pairs.iter().map(|&(name, value)| (name.to_owned(), value.to_owned())).collect()
}

impl Shape {
    fn choose(state: &mut u64) -> Self {
        use Controller::{
            DaemonSet, DaemonSetSurge, Deployment, DeploymentRecreate, ReplicaSet, StatefulSet, StatefulSetOnDelete,
        };
        let [user, unknown] = [Owner::User, Owner::UnknownOperator];
        let owner =
            pick(state, &[user, user, user, unknown, unknown, unknown, Owner::OpsTree, Owner::OpsTreeWithMaxmemory]);
        if owner != user && owner != unknown {
            let volume = pick(state, &[Volume::None, Volume::Claim, Volume::Claim]);
            let setup = pick(state, &[Setup::Single, Setup::Cluster, Setup::ClusterWithoutNodesFile]);
            return Self { controller: StatefulSet, volume, saving: Saving::AppendOnly, setup, owner };
        }
        let mut controllers =
            vec![StatefulSet, StatefulSetOnDelete, Deployment, DeploymentRecreate, DaemonSet, DaemonSetSurge];
        // A ReplicaSet that has an owner is no workload.
        if owner == user {
            controllers.push(ReplicaSet);
        }
        let controller = pick(state, &controllers);
        let mut setups = vec![Setup::Single, Setup::Single, Setup::Unread, Setup::Replica];
        if matches!(controller, StatefulSet | StatefulSetOnDelete) {
            setups.extend([Setup::Cluster, Setup::ClusterWithoutNodesFile]);
            setups.extend((owner == user).then_some([Setup::Sentinels; 2]).into_iter().flatten());
        }
        let volumes = [Volume::None, Volume::EmptyDir, Volume::Claim, Volume::Claim, Volume::HostPath, Volume::Nfs];
        let savings = [Saving::Off, Saving::Stopped, Saving::Snapshots, Saving::Snapshots, Saving::AppendOnly];
        Self {
            controller,
            volume: pick(state, &volumes),
            saving: pick(state, &savings),
            setup: pick(state, &setups),
            owner,
        }
    }

    fn is_cluster(self) -> bool {
        matches!(self.setup, Setup::Cluster | Setup::ClusterWithoutNodesFile)
    }

    fn writes_to_lasting_volume(self) -> bool {
        matches!(self.saving, Saving::Snapshots | Saving::AppendOnly)
            && matches!(self.volume, Volume::Claim | Volume::HostPath | Volume::Nfs)
    }

    /// Returns true if the new Pod starts before the old one has ended.
    fn overlaps(self, action: Action) -> bool {
        match self.controller {
            Controller::StatefulSet | Controller::StatefulSetOnDelete | Controller::DaemonSet => false,
            Controller::DaemonSetSurge | Controller::ReplicaSet => true,
            Controller::Deployment => action != Action::ChangeTemplateUnderRecreate,
            Controller::DeploymentRecreate => action == Action::DeletePods,
        }
    }

    fn follow(self, action: Action) -> Fate {
        let ignores_template = matches!(self.controller, Controller::StatefulSetOnDelete | Controller::ReplicaSet);
        if ignores_template && action != Action::DeletePods {
            return Fate::Untouched;
        }
        let stays_on_node = matches!(self.controller, Controller::DaemonSet | Controller::DaemonSetSurge);
        let loads_all = self.writes_to_lasting_volume()
            && (self.volume != Volume::HostPath || stays_on_node)
            && !self.overlaps(action)
            && self.setup != Setup::ClusterWithoutNodesFile;
        if loads_all || self.setup == Setup::Replica { Fate::Kept } else { Fate::MayBeLost }
    }

    fn list_arguments(self) -> Vec<&'static str> {
        let mut arguments = match self.setup {
            Setup::Unread => return vec!["/settings/redis.conf"],
            Setup::Single => vec![],
            Setup::Sentinels => vec!["--replicaof", "a-0.a", "6379"],
            Setup::Replica => vec!["--replicaof", "other", "6379"],
            Setup::Cluster => vec!["--cluster-enabled", "yes"],
            Setup::ClusterWithoutNodesFile => {
                vec!["--cluster-enabled", "yes", "--cluster-config-file", "/tmp/nodes.conf"]
            }
        };
        arguments.extend(["--save", if self.saving == Saving::Off { "" } else { "60 1" }]);
        arguments.extend(["--appendonly", if self.saving == Saving::AppendOnly { "yes" } else { "no" }]);
        arguments
    }

    fn build_workload(self) -> Value {
        let (kind, mut spec) = match self.controller {
            Controller::StatefulSet => ("StatefulSet", json!({})),
            Controller::StatefulSetOnDelete => ("StatefulSet", json!({"updateStrategy": {"type": "OnDelete"}})),
            Controller::Deployment => ("Deployment", json!({})),
            Controller::DeploymentRecreate => ("Deployment", json!({"strategy": {"type": "Recreate"}})),
            Controller::DaemonSet => ("DaemonSet", json!({})),
            Controller::DaemonSetSurge => ("DaemonSet", json!({"updateStrategy": {"rollingUpdate": {"maxSurge": 1}}})),
            Controller::ReplicaSet => ("ReplicaSet", json!({})),
        };
        let (mut mounts, mut volumes) = (Vec::new(), Vec::new());
        if self.setup == Setup::Unread {
            mounts.push(json!({"name": "settings", "mountPath": "/settings"}));
            volumes.push(json!({"name": "settings", "secret": {"secretName": "a"}}));
        }
        match self.volume {
            Volume::None => {}
            Volume::EmptyDir => volumes.push(json!({"name": "data", "emptyDir": {}})),
            Volume::Claim if kind == "StatefulSet" => {
                spec["volumeClaimTemplates"] = json!([{"metadata": {"name": "data"}, "spec": {}}]);
            }
            Volume::Claim => volumes.push(json!({"name": "data", "persistentVolumeClaim": {"claimName": "a"}})),
            Volume::HostPath => volumes.push(json!({"name": "data", "hostPath": {"path": "/mnt/a"}})),
            Volume::Nfs => volumes.push(json!({"name": "data", "nfs": {"server": "files", "path": "/a"}})),
        }
        if self.volume != Volume::None {
            mounts.push(json!({"name": "data", "mountPath": "/data"}));
        }
        let container = json!({"name": "redis", "image": "redis:7.4", "args": self.list_arguments(),
            "resources": {"limits": {"memory": "128Mi"}}, "volumeMounts": mounts});
        spec["template"] = json!({"spec": {"containers": [container], "volumes": volumes}});
        let mut object = json!({"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": "a", "namespace": "shop"}, "spec": spec});
        if kind == "DaemonSet" {
            object["status"] = json!({"desiredNumberScheduled": 1});
        } else if self.is_cluster() || self.setup == Setup::Sentinels {
            object["spec"]["replicas"] = json!(3);
        }
        if self.owner == Owner::UnknownOperator {
            object["metadata"]["ownerReferences"] =
                json!([{"apiVersion": "apps.example.com/v1", "kind": "Portal", "name": "shop", "controller": true}]);
        }
        object
    }

    fn build_resource(self) -> Value {
        let config = json!({"image": "quay.io/opstree/redis:v7.2.6", "resources": {"limits": {"memory": "128Mi"}}});
        let claim = json!({"spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}});
        let mut spec = json!({"kubernetesConfig": config});
        if self.volume == Volume::Claim {
            spec["storage"]["volumeClaimTemplate"] = claim.clone();
        }
        if self.is_cluster() {
            spec["clusterSize"] = json!(3);
            spec["persistenceEnabled"] = json!(self.volume == Volume::Claim);
        }
        if self.setup == Setup::Cluster {
            spec["storage"]["nodeConfVolume"] = json!(true);
            spec["storage"]["nodeConfVolumeClaimTemplate"] = claim;
        }
        if self.owner == Owner::OpsTreeWithMaxmemory {
            spec["redisConfig"] = json!({"dynamicConfig": ["maxmemory 50mb"]});
        }
        let kind = if self.is_cluster() { "RedisCluster" } else { "Redis" };
        json!({"apiVersion": "redis.redis.opstreelabs.in/v1beta2", "kind": kind,
            "metadata": {"name": "a", "namespace": "shop"}, "spec": spec})
    }

    fn build_answers(self) -> Answers {
        let role = if self.setup == Setup::Replica { "slave" } else { "master" };
        let aof = if self.saving == Saving::AppendOnly { "1" } else { "0" };
        let save = if matches!(self.saving, Saving::Off | Saving::Stopped) { "" } else { "60 1" };
        Answers {
            info: parse_fields(&[("role", role), ("aof_enabled", aof)]),
            config: parse_fields(&[("save", save), ("dir", "/data")]),
            ..Answers::default()
        }
    }

    fn build_objects(self) -> Vec<Value> {
        let is_plain = matches!(self.owner, Owner::User | Owner::UnknownOperator);
        let mut objects = vec![if is_plain { self.build_workload() } else { self.build_resource() }];
        if self.setup == Setup::Sentinels {
            let script =
                "echo \"sentinel monitor main $(hostname -i) 6379 2\" >/tmp/s.conf; exec redis-sentinel /tmp/s.conf";
            let sentinel = json!({"name": "sentinel", "image": "redis:7.4", "command": ["sh", "-c", script]});
            objects.push(
                json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "a-sentinel", "namespace": "shop"},
                "spec": {"replicas": 3, "template": {"spec": {"containers": [sentinel]}}}}),
            );
        }
        objects
    }

    fn find_step(self, policies: &Policies) -> RemainingStep {
        self.find_both_steps(policies, &self.build_objects()).0
    }

    /// Returns the step of `adopt`, and that of the audit.
    fn find_both_steps(self, policies: &Policies, objects: &[Value]) -> (RemainingStep, AuditNextStep) {
        let manifests = json!({"apiVersion": "v1", "kind": "List", "items": objects}).to_string();
        let mut entry = adopt(policies, &manifests, &self.build_answers());
        if self.setup == Setup::Sentinels {
            for server in entry.servers.iter_mut().filter(|server| server.pod != FIRST_MASTER) {
                server.info.as_mut().unwrap().is_replica = true;
                server.live.answers.info.insert("role", "slave".to_owned());
            }
        }
        (find_step(&entry), find_audit_step(policies, objects, &entry))
    }

    /// Follows the steps for Sentinels, and fails if one replaces the master of that moment, or if a Pod stays.
    fn follow_failover(self, lines: &[String]) {
        let (mut master, mut replaced) = (FIRST_MASTER, BTreeSet::new());
        let (mut is_held, mut has_new_template) = (self.controller == Controller::StatefulSetOnDelete, false);
        let mut syncing = None;
        for line in lines {
            let words: Vec<&str> = line.split(' ').collect();
            match words[..] {
                ["kubectl", "patch", ..] => is_held = line.contains("OnDelete"),
                ["kubectl", "rollout", "restart", ..] => has_new_template = true,
                ["kubectl", "delete", "pod", pod, ..] => {
                    assert!(has_new_template && pod != master && syncing.is_none(), "{line}: {lines:#?}");
                    replaced.insert(pod);
                    syncing = Some(pod);
                }
                _ if line.contains("SENTINEL FAILOVER") => {
                    assert_eq!(syncing.replace(master), None, "{lines:#?}");
                    master = replaced.first().unwrap();
                }
                _ if line.contains("master_link_status") => syncing = syncing.filter(|pod| !words.contains(pod)),
                _ => assert!(line.starts_with('#'), "{line}"),
            }
            assert!(is_held || !has_new_template || replaced.len() == 3, "a rolling update begins: {lines:#?}");
        }
        assert_eq!((replaced.len(), is_held), (3, self.controller == Controller::StatefulSetOnDelete), "{lines:#?}");
    }
}

/// Returns the plan of the first workload after `--apply --now`. Each of its servers gives these answers.
fn adopt(policies: &Policies, manifests: &str, answers: &Answers) -> WorkloadAdoptionPlan {
    let set = ManifestSet::from_text("a.yaml", manifests, None);
    let mut manifest = set.redis_workloads().remove(0);
    let subject = AdoptionCandidate::from_manifest(policies, &manifest, true);
    let mut entry = WorkloadAdoptionPlan::new(subject, WorkloadQuery::for_standalone_address("a:1"));
    let container = manifest.workload.servers().next().unwrap().name.clone();
    for index in 0..usize::try_from(entry.subject.expected_pod_count()).unwrap() {
        let queried = server(index, 1);
        let (name, answers) = (queried.pod.clone(), answers.clone());
        let live = LiveServer { name, container: container.clone(), limit_bytes: queried.limit, answers };
        entry.servers.push(QueriedServer { container: container.clone(), live, ..queried });
    }
    entry.forecast_steps(policies, &mut manifest);
    if entry.subject.resource.is_some() {
        entry.subject.rollout =
            RolloutPrediction::for_operator(&manifest.workload, entry.subject.keeps_adoption_in_new_pods());
    }
    if manifest.name().kind == "ReplicaSet" {
        entry.subject.rollout.outlook = MaxmemoryAfterRollout::Lost("no webhook patches it".to_owned());
    }
    entry.update_decision();
    let maxmemory = entry.planned_maxmemory(&entry.servers[0]).unwrap();
    let bounded = entry.servers.iter().map(|server| with_sample(server.clone(), |info| info.maxmemory = maxmemory));
    let bounded: Vec<QueriedServer> = bounded.collect();
    after_apply(entry, bounded)
}

fn find_step(entry: &WorkloadAdoptionPlan) -> RemainingStep {
    entry.find_remaining_step(&adopt_command(""), &[]).unwrap()
}

/// Returns `None` for a step that asks for no restart.
fn read_action(step: &RemainingStep) -> Option<Action> {
    match step.command.as_deref() {
        Some(command) if command.contains("delete pod") => Some(Action::DeletePods),
        Some(command) if command.contains("Recreate") => Some(Action::ChangeTemplateUnderRecreate),
        Some(_) => Some(Action::ChangeTemplate),
        None if step.advice.contains("Deleting a Pod") => Some(Action::DeletePods),
        None => step.advice.contains("The rollout").then_some(Action::ChangeTemplate),
    }
}

#[test]
fn each_printed_step_does_what_its_forecast_says() {
    let policies = policies("bounded");
    let mut state = std::env::var("PLIMSOLL_SEED").map_or(1, |seed| seed.parse::<u64>().unwrap());
    let (mut met, mut withheld, mut failovers) = (BTreeSet::new(), 0, 0);
    for _ in 0..200 {
        let shape = Shape::choose(&mut state);
        let (step, audited) = shape.find_both_steps(&policies, &shape.build_objects());
        assert_eq!(audited.command, step.command.clone().unwrap_or_default(), "{shape:?}");
        assert_eq!(audited.manual, step.values, "{shape:?}");
        if shape.setup == Setup::Sentinels {
            shape.follow_failover(&step.values);
            failovers += 1;
        }
        let Some(action) = read_action(&step) else { continue };
        let (fate, advice, command) = (shape.follow(action), &step.advice, step.command.as_deref().unwrap_or(""));
        let case = format!("{shape:?}\n{fate:?}, in {:?}: {advice}\n{command}", step.group);

        assert_eq!(step.group == StepGroup::DeletesData, fate == Fate::MayBeLost, "{case}");
        assert_eq!(advice.contains("without a restart"), fate == Fate::Untouched, "{case}");
        assert_eq!(audited.message.contains("without a restart"), fate == Fate::Untouched, "{case}");
        if step.group == StepGroup::KeepsData
            || advice.contains("its data comes back")
            || audited.message.contains("data comes back")
        {
            assert_eq!(fate, Fate::Kept, "{case}");
        }
        if matches!(shape.controller, Controller::StatefulSetOnDelete | Controller::ReplicaSet) {
            assert!(!command.contains("rollout status"), "{case}");
        }
        if action == Action::DeletePods && shape.overlaps(action) && shape.writes_to_lasting_volume() {
            assert_eq!(command, "", "{case}");
            withheld += 1;
        }
        if !command.is_empty() {
            met.insert((action, fate));
        }
    }
    assert!(withheld > 0, "no deletion would have shared a folder");
    assert!(failovers > 0, "no servers were under Sentinels");
    for action in [Action::ChangeTemplate, Action::DeletePods] {
        assert!(met.contains(&(action, Fate::Kept)) && met.contains(&(action, Fate::MayBeLost)), "{met:?}");
    }
}

#[test]
fn both_commands_name_the_step_of_each_kind_of_server() {
    let plain = Shape {
        controller: Controller::StatefulSet,
        volume: Volume::Claim,
        saving: Saving::AppendOnly,
        setup: Setup::Single,
        owner: Owner::User,
    };
    let from_argo =
        json!({"metadata": {"annotations": {"argocd.argoproj.io/tracking-id": "shop:apps/StatefulSet:shop/a"}}});
    for (shape, change, first) in [
        (plain, json!({}), "kubectl rollout restart sts/a -n shop && kubectl rollout status sts/a -n shop"),
        (plain, from_argo, "plimsoll fix . --workload shop/a --memory 128Mi"),
        (Shape { setup: Setup::Sentinels, ..plain }, json!({}), "kubectl patch sts/a -n shop"),
        (
            Shape { controller: Controller::DeploymentRecreate, ..plain },
            json!({"spec": {"paused": true}}),
            "spec.paused is true",
        ),
        (Shape { owner: Owner::OpsTree, ..plain }, json!({}), "plimsoll fix . --workload shop/a --memory 128Mi"),
        (
            Shape { owner: Owner::OpsTreeWithMaxmemory, ..plain },
            json!({}),
            "kubectl patch redis.redis.redis.opstreelabs.in/a",
        ),
    ] {
        let mut objects = shape.build_objects();
        json_patch::merge(&mut objects[0], &change);
        let (step, audited) = shape.find_both_steps(&policies("bounded"), &objects);
        let lines: Vec<String> = step.command.into_iter().chain(step.values).collect();
        assert!(
            lines.first().unwrap_or(&step.advice).starts_with(first),
            "{shape:?} {change}: {} {lines:?}",
            step.advice
        );
        assert!(audited.message.contains(&step.advice), "{}\n{}", audited.message, step.advice);
        assert_eq!(audited.list_lines().collect::<Vec<_>>(), lines);
    }
}

#[test]
fn a_server_whose_configuration_is_unread_is_asked_whether_it_saves() {
    let policies = policies("bounded");
    let shape = Shape {
        controller: Controller::Deployment,
        volume: Volume::Claim,
        saving: Saving::Snapshots,
        setup: Setup::Unread,
        owner: Owner::User,
    };
    assert_eq!(read_action(&shape.find_step(&policies)), Some(Action::ChangeTemplateUnderRecreate));

    let manifest = shape.build_workload().to_string();
    let mut elsewhere = shape.build_answers();
    elsewhere.config.insert("dir", "/tmp".to_owned());
    assert_eq!(find_step(&adopt(&policies, &manifest, &elsewhere)).group, StepGroup::DeletesData);

    let silent = find_step(&adopt(&policies, &manifest, &Answers::default()));
    assert!(silent.command.is_none() && silent.advice.contains("two servers on one folder"), "{}", silent.advice);
}

#[test]
fn the_restart_of_an_operators_cluster_without_its_nodes_file_deletes_data() {
    let step = find_step(&adopt(&policies("bounded"), CLUSTER_WITHOUT_NODES_FILE, &Answers::default()));
    assert_eq!(step.group, StepGroup::DeletesData);
    assert!(step.advice.contains("the Cluster has to be created again"), "{}", step.advice);
    assert!(!step.advice.contains("comes back"), "{}", step.advice);
}

#[test]
fn a_broken_cluster_is_not_called_bounded_without_a_word() {
    for (assigned, is_broken) in [("16384", false), ("850", true), ("0", true)] {
        let object = super::stateful_set_with("args", json!(["--cluster-enabled", "yes", "--maxmemory", "50mb"]));
        let mut node = with_sample(server(0, 1), |info| info.maxmemory = 50 << 20);
        node.live.answers.cluster = parse_fields(&[("cluster_slots_assigned", assigned)]);
        let entry = super::plan(object, vec![node]);
        assert_eq!(entry.progress(), Progress::Bounded);
        assert_eq!(entry.decision.message.contains("its Cluster is broken"), is_broken);
        let step = entry.find_remaining_step(&adopt_command(""), &[]);
        assert_eq!(step.is_some_and(|step| step.advice.contains("its Cluster is broken")), is_broken);
    }
}
