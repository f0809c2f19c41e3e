//! The kinds of objects that we know: one table for the model, the look-ups, the manifests that are kept, and the names
//! that people type.

use super::object::ObjectRef;

/// A kind of object.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Kind {
    /// Its name, as in `kind: StatefulSet`.
    pub name: &'static str,
    /// The group and version that we read.
    pub api_version: &'static str,
    /// The resource, as in the path of an API server.
    pub plural: &'static str,
    /// What kubectl calls it for short; empty where it has no such name.
    pub short: &'static str,
    /// What it is to a workload.
    pub role: KindRole,
    /// Whether its objects live in a namespace.
    pub namespaced: bool,
    /// Where its Pod template is: the root for a Pod itself, nothing for kinds without one.
    pub template: Option<&'static str>,
    /// Whether it has a scale.
    pub scales: bool,
    /// Whether a model or a review asks for all objects of this kind in a namespace.
    pub listed: bool,
}

/// What a kind of object is to a workload.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum KindRole {
    /// It is a workload, and what admission is asked about.
    Workload,
    /// It is between a workload and its Pods. Without a controller of its own it is a workload.
    Controller,
    /// It tells what Pods of a workload were made from.
    Revision,
    /// It holds what the containers of a workload start with: their configuration, their default limits.
    Configuration,
    /// It belongs to a workload, which names it or whose Pods it selects.
    Neighbour,
    /// It says something of a whole namespace or cluster.
    Surroundings,
    /// It is a Plimsoll policy, or an exception from one.
    Policy,
}

const POD_TEMPLATE: Option<&str> = Some("/spec/template");
const OPSTREE: &str = "redis.redis.opstreelabs.in/v1beta2";

/// All kinds that we know.
static KINDS: &[Kind] = &[
    Kind {
        short: "sts",
        template: POD_TEMPLATE,
        scales: true,
        listed: true,
        ..Kind::new("apps/v1", "StatefulSet", "statefulsets", KindRole::Workload)
    },
    Kind {
        short: "deploy",
        template: POD_TEMPLATE,
        scales: true,
        listed: true,
        ..Kind::new("apps/v1", "Deployment", "deployments", KindRole::Workload)
    },
    Kind {
        short: "ds",
        template: POD_TEMPLATE,
        listed: true,
        ..Kind::new("apps/v1", "DaemonSet", "daemonsets", KindRole::Workload)
    },
    Kind { short: "po", template: Some(""), listed: true, ..Kind::new("v1", "Pod", "pods", KindRole::Workload) },
    Kind {
        short: "rs",
        template: POD_TEMPLATE,
        scales: true,
        ..Kind::new("apps/v1", "ReplicaSet", "replicasets", KindRole::Controller)
    },
    Kind {
        short: "rc",
        template: POD_TEMPLATE,
        scales: true,
        ..Kind::new("v1", "ReplicationController", "replicationcontrollers", KindRole::Controller)
    },
    Kind::new(OPSTREE, "Redis", "redis", KindRole::Workload),
    Kind::new(OPSTREE, "RedisReplication", "redisreplications", KindRole::Workload),
    Kind::new(OPSTREE, "RedisSentinel", "redissentinels", KindRole::Workload),
    Kind::new(OPSTREE, "RedisCluster", "redisclusters", KindRole::Workload),
    Kind {
        short: "rf",
        ..Kind::new("databases.spotahome.com/v1", "RedisFailover", "redisfailovers", KindRole::Workload)
    },
    Kind::new("valkey.io/v1alpha1", "ValkeyCluster", "valkeyclusters", KindRole::Workload),
    Kind::new("dragonflydb.io/v1alpha1", "Dragonfly", "dragonflies", KindRole::Workload),
    Kind::ROLLOUT,
    Kind::custom_workload("apps.kruise.io/v1beta1", "StatefulSet", "statefulsets", "asts"),
    Kind::custom_workload("apps.kruise.io/v1alpha1", "CloneSet", "clonesets", "clone"),
    Kind::DEPLOYMENT_CONFIG,
    Kind::new("apps/v1", "ControllerRevision", "controllerrevisions", KindRole::Revision),
    Kind { short: "cm", ..Kind::new("v1", "ConfigMap", "configmaps", KindRole::Configuration) },
    Kind::LIMIT_RANGE,
    Kind::SERVICE,
    Kind { short: "pvc", ..Kind::new("v1", "PersistentVolumeClaim", "persistentvolumeclaims", KindRole::Neighbour) },
    Kind::POD_DISRUPTION_BUDGET,
    Kind::HORIZONTAL_POD_AUTOSCALER,
    Kind::VERTICAL_POD_AUTOSCALER,
    Kind::NETWORK_POLICY,
    Kind::CRON_JOB,
    Kind::STORAGE_CLASS,
    Kind::VOLUME_SNAPSHOT,
    Kind::VELERO_SCHEDULE,
    Kind::SERVICE_MONITOR,
    Kind::POD_MONITOR,
    Kind::PROMETHEUS_RULE,
    Kind { short: "ns", namespaced: false, ..Kind::new("v1", "Namespace", "namespaces", KindRole::Surroundings) },
    Kind::RESOURCE_QUOTA,
    Kind::PRIORITY_CLASS,
    Kind { namespaced: false, ..Kind::new("plimsoll.dev/v1alpha1", "RedisPolicy", "redispolicies", KindRole::Policy) },
    Kind::new("plimsoll.dev/v1alpha1", "RedisPolicyException", "redispolicyexceptions", KindRole::Policy),
];

/// Every look-up hashes a kind, and the name tells most apart.
impl std::hash::Hash for Kind {
    fn hash<H: std::hash::Hasher>(&self, state: &mut H) {
        self.name.hash(state);
    }
}

impl Kind {
    /// Argo's `Rollout`, which makes ReplicaSets as a Deployment does.
    pub(crate) const ROLLOUT: Self = Self::custom_workload("argoproj.io/v1alpha1", "Rollout", "rollouts", "ro");

    /// OpenShift's `DeploymentConfig`, which makes `ReplicationControllers`.
    pub(crate) const DEPLOYMENT_CONFIG: Self =
        Self::custom_workload("apps.openshift.io/v1", "DeploymentConfig", "deploymentconfigs", "dc");

    /// `LimitRange`, which gives containers their default limits.
    pub const LIMIT_RANGE: Self =
        Self { short: "limits", listed: true, ..Self::new("v1", "LimitRange", "limitranges", KindRole::Configuration) };

    /// `PodDisruptionBudget`, which says how many Pods a drain may evict at once.
    pub const POD_DISRUPTION_BUDGET: Self = Self {
        short: "pdb",
        listed: true,
        ..Self::new("policy/v1", "PodDisruptionBudget", "poddisruptionbudgets", KindRole::Neighbour)
    };

    pub(crate) const SERVICE: Self =
        Self { short: "svc", ..Self::new("v1", "Service", "services", KindRole::Neighbour) };

    pub(crate) const NETWORK_POLICY: Self = Self {
        short: "netpol",
        listed: true,
        ..Self::new("networking.k8s.io/v1", "NetworkPolicy", "networkpolicies", KindRole::Neighbour)
    };

    pub(crate) const CRON_JOB: Self = Self::neighbour("batch/v1", "CronJob", "cronjobs");
    pub(crate) const STORAGE_CLASS: Self =
        Self { namespaced: false, ..Self::neighbour("storage.k8s.io/v1", "StorageClass", "storageclasses") };
    pub(crate) const VOLUME_SNAPSHOT: Self =
        Self::neighbour("snapshot.storage.k8s.io/v1", "VolumeSnapshot", "volumesnapshots");
    pub(crate) const VELERO_SCHEDULE: Self = Self::neighbour("velero.io/v1", "Schedule", "schedules");
    pub(crate) const SERVICE_MONITOR: Self =
        Self::neighbour("monitoring.coreos.com/v1", "ServiceMonitor", "servicemonitors");
    pub(crate) const POD_MONITOR: Self = Self::neighbour("monitoring.coreos.com/v1", "PodMonitor", "podmonitors");
    pub(crate) const PROMETHEUS_RULE: Self =
        Self::neighbour("monitoring.coreos.com/v1", "PrometheusRule", "prometheusrules");

    /// Not a kind of the API server: its list for a [`service_key`](super::service_key) holds the clients of that Service.
    pub(crate) const CLIENTS: Self = Self::new("", "", "clients", KindRole::Surroundings);

    /// Not a kind of the API server: its list holds the workloads of any kind that may run Redis. Files and audits answer it.
    pub(crate) const REDIS_CANDIDATES: Self = Self::new("", "", "Redis workloads", KindRole::Surroundings);

    pub(crate) const HORIZONTAL_POD_AUTOSCALER: Self = Self {
        short: "hpa",
        listed: true,
        ..Self::new("autoscaling/v2", "HorizontalPodAutoscaler", "horizontalpodautoscalers", KindRole::Neighbour)
    };

    pub(crate) const VERTICAL_POD_AUTOSCALER: Self = Self {
        short: "vpa",
        listed: true,
        ..Self::new("autoscaling.k8s.io/v1", "VerticalPodAutoscaler", "verticalpodautoscalers", KindRole::Neighbour)
    };

    /// `ResourceQuota`, which bounds what the Pods of a namespace ask for together.
    pub const RESOURCE_QUOTA: Self = Self {
        short: "quota",
        listed: true,
        ..Self::new("v1", "ResourceQuota", "resourcequotas", KindRole::Surroundings)
    };

    /// `PriorityClass`, by which a quota may choose the Pods that it counts.
    pub const PRIORITY_CLASS: Self = Self {
        short: "pc",
        namespaced: false,
        ..Self::new("scheduling.k8s.io/v1", "PriorityClass", "priorityclasses", KindRole::Surroundings)
    };

    /// `RuntimeClass`, whose overhead counts against a quota. It is looked up by name; no audit lists it, so it is not in the
    /// table.
    pub(crate) const RUNTIME_CLASS: Self = Self {
        namespaced: false,
        ..Self::new("node.k8s.io/v1", "RuntimeClass", "runtimeclasses", KindRole::Surroundings)
    };

    /// `Report` of openreports.io, in which findings are kept. No rule asks for it, so it is not in the table.
    pub const REPORT: Self = Self::new("openreports.io/v1alpha1", "Report", "reports", KindRole::Surroundings);

    /// `PolicyReport` of wgpolicyk8s.io, which came before it.
    pub const POLICY_REPORT: Self =
        Self::new("wgpolicyk8s.io/v1alpha2", "PolicyReport", "policyreports", KindRole::Surroundings);

    /// `Node`, whose memory is compared with what Pods ask for. No rule asks for it, so it is not in the table.
    pub const NODE: Self = Self { namespaced: false, ..Self::new("v1", "Node", "nodes", KindRole::Surroundings) };

    /// Not a kind of the table: an audit reads only the Events of workloads that lack ready Pods.
    pub(crate) const EVENT: Self = Self::new("v1", "Event", "events", KindRole::Surroundings);

    /// Not a kind of the table: its list holds the Pods of a namespace, with only what their nodes' memory depends on.
    pub(crate) const PODS_OF_NAMESPACE: Self = Self::new("v1", "Pod", "pods", KindRole::Surroundings);

    /// The same for the Pods of one node, whose name takes the place of the namespace.
    pub(crate) const PODS_OF_NODE: Self = Self { namespaced: false, ..Self::PODS_OF_NAMESPACE };

    /// `MutatingWebhookConfiguration`, which tells an audit the namespaces that the webhook gets. It is not in the table either.
    pub(crate) const MUTATING_WEBHOOKS: Self = Self {
        namespaced: false,
        ..Self::new(
            "admissionregistration.k8s.io/v1",
            "MutatingWebhookConfiguration",
            "mutatingwebhookconfigurations",
            KindRole::Surroundings,
        )
    };

    /// Returns a kind that rules list beside a workload.
    const fn neighbour(api_version: &'static str, name: &'static str, plural: &'static str) -> Self {
        Self { listed: true, ..Self::new(api_version, name, plural, KindRole::Neighbour) }
    }

    const fn new(api_version: &'static str, name: &'static str, plural: &'static str, role: KindRole) -> Self {
        Self {
            name,
            api_version,
            plural,
            short: "",
            role,
            namespaced: true,
            template: None,
            scales: false,
            listed: false,
        }
    }

    /// A workload with a Pod template that only some clusters have.
    const fn custom_workload(
        api_version: &'static str,
        name: &'static str,
        plural: &'static str,
        short: &'static str,
    ) -> Self {
        let kind = Self::new(api_version, name, plural, KindRole::Workload);
        Self { short, template: POD_TEMPLATE, scales: true, listed: true, ..kind }
    }

    /// All kinds that we know.
    #[must_use]
    pub fn all() -> &'static [Self] {
        KINDS
    }

    /// The kinds of workloads that are judged.
    pub fn workloads() -> impl Iterator<Item = &'static Self> {
        KINDS.iter().filter(|kind| kind.template.is_some())
    }

    /// The kinds that findings name: workloads, and the resources of operators.
    pub(crate) fn judged() -> impl Iterator<Item = &'static Self> {
        KINDS.iter().filter(|kind| kind.is_judged())
    }

    pub(crate) fn is_judged(&self) -> bool {
        matches!(self.role, KindRole::Workload | KindRole::Controller)
    }

    /// The kinds of workloads that have a Pod template, which a ConfigMap, Service or claim under review may belong to.
    pub fn with_template() -> impl Iterator<Item = &'static Self> {
        Self::workloads().filter(|kind| kind.listed && kind.template == POD_TEMPLATE)
    }

    /// The version that took the place of one which no API server serves any more (since Kubernetes 1.16: kubernetes.io,
    /// "Deprecated API Migration Guide").
    #[must_use]
    pub fn successor(api_version: &str, kind: &str) -> Option<&'static str> {
        let is_former = matches!(api_version, "apps/v1beta1" | "apps/v1beta2" | "extensions/v1beta1");
        Self::find("apps", kind).filter(|_| is_former).map(|kind| kind.api_version)
    }

    /// The kind of this group (empty for the core group) and name.
    #[must_use]
    pub fn find(group: &str, name: &str) -> Option<&'static Self> {
        KINDS.iter().chain([&Self::RUNTIME_CLASS]).find(|kind| kind.name == name && kind.group() == group)
    }

    /// The kind of an object, in any version.
    #[must_use]
    pub fn of(object: &ObjectRef) -> Option<&'static Self> {
        Self::find(object.group(), &object.kind)
    }

    /// The kind of workload that somebody means by `sts`, `statefulsets.apps` or `STATEFULSET`. Without a group, a name that
    /// two kinds share means that of Kubernetes.
    #[must_use]
    pub fn named(text: &str) -> Option<&'static Self> {
        let text = text.to_ascii_lowercase();
        let (word, group) = text.split_once('.').map_or((text.as_str(), None), |(word, group)| (word, Some(group)));
        Self::judged().find(|kind| kind.is_called(word) && group.is_none_or(|group| group == kind.group()))
    }

    /// Like [`Kind::named`], but prefers the kind of this API version's group.
    pub(crate) fn named_in(text: &str, api_version: &str) -> Option<&'static Self> {
        let group = api_version.split_once('/').map_or("", |(group, _)| group);
        Self::named(&format!("{text}.{group}")).or_else(|| Self::named(text))
    }

    /// Returns true if an earlier kind of the table has the same name, as Kubernetes' StatefulSet has that of Kruise's.
    pub(crate) fn is_namesake(&self) -> bool {
        KINDS.iter().find(|kind| kind.name == self.name).is_some_and(|first| first != self)
    }

    fn is_called(&self, word: &str) -> bool {
        !word.is_empty() && (word == self.short || word == self.plural || word.eq_ignore_ascii_case(self.name))
    }

    /// True for the resource of a Redis operator: a workload without a Pod template, which `operators` expands.
    pub(crate) fn is_operator_resource(&self) -> bool {
        self.role == KindRole::Workload && self.template.is_none()
    }

    /// Its group: empty for the core group.
    #[must_use]
    pub fn group(&self) -> &'static str {
        self.api_version.split_once('/').map_or("", |(group, _)| group)
    }

    /// Returns true for the kinds of workloads, and for CronJobs.
    pub(crate) fn runs_pods(&self) -> bool {
        self.template.is_some() || *self == Self::CRON_JOB
    }

    /// Returns true if a CustomResourceDefinition brings the kind. Where that is not installed, its lists are empty.
    pub(crate) fn is_optional(&self) -> bool {
        let group = self.group();
        group.contains('.')
            && !["networking.k8s.io", "node.k8s.io", "scheduling.k8s.io", "storage.k8s.io"].contains(&group)
    }

    /// Whether it is of this group, in any version.
    #[must_use]
    pub fn is_of(&self, api_version: &str) -> bool {
        match api_version.split_once('/') {
            Some((group, _)) => group == self.group(),
            None => api_version == self.api_version,
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::kubernetes::snapshot::Snapshot;
    use crate::workload::Workload;

    #[test]
    fn kinds_are_known_by_every_name_that_kubectl_takes() {
        for text in ["sts", "STS", "statefulset", "StatefulSets", "statefulsets.apps", "sts.apps"] {
            assert_eq!(Kind::named(text).map(|kind| kind.name), Some("StatefulSet"), "{text}");
        }
        assert_eq!(Kind::named("po").map(|kind| kind.api_version), Some("v1"));
        assert_eq!(Kind::named("CronJob"), None);
        let kruise = Kind::find("apps.kruise.io", "StatefulSet");
        assert_eq!([Kind::named("asts"), Kind::named("statefulsets.apps.kruise.io")], [kruise; 2]);
        assert_eq!(Kind::named_in("StatefulSet", "apps.kruise.io/v1alpha1"), kruise);
        assert_eq!(Kind::named("statefulset").map(Kind::group), Some("apps"));
        assert_eq!(Kind::named("cm"), None, "it is no workload");
    }

    #[test]
    fn workloads_are_the_kinds_that_are_read() {
        for kind in Kind::all().iter().filter(|kind| !kind.is_operator_resource()) {
            let spec = json!({"containers": [{"name": "redis", "image": "redis:7.4"}]});
            let spec = if kind.name == "Pod" { spec } else { json!({"template": {"spec": spec}}) };
            let object = json!({
                "apiVersion": kind.api_version, "kind": kind.name, "metadata": {"name": "a"}, "spec": spec,
            });
            let is_read = |object: &Value| Workload::read(object, &Snapshot::new()).is_some();
            assert_eq!(is_read(&object), kind.template.is_some(), "{kind:?}");
            let mut child = object;
            child["metadata"]["ownerReferences"] = json!([{"kind": "Deployment", "name": "a", "controller": true}]);
            assert_eq!(is_read(&child), kind.role == KindRole::Workload, "a controller's {kind:?}");
        }
    }

    #[test]
    fn what_is_no_longer_served_has_a_successor() {
        for version in ["apps/v1beta1", "apps/v1beta2", "extensions/v1beta1"] {
            assert_eq!(Kind::successor(version, "Deployment"), Some("apps/v1"));
            assert_eq!(Kind::successor(version, "Ingress"), None);
        }
        assert_eq!(Kind::successor("apps/v1", "Deployment"), None);
    }

    #[test]
    fn a_group_without_its_version_is_none() {
        let [set, pod] = ["sts", "po"].map(|name| Kind::named(name).unwrap());
        assert!(set.is_of("apps/v1") && set.is_of("apps/v1beta2") && pod.is_of("v1"));
        assert!(!set.is_of("apps") && !set.is_of("v1") && !pod.is_of("apps/v1") && !pod.is_of("v2"));
    }

    /// The documents of a manifest that `deploy/` ships.
    fn documents(manifest: &str) -> Vec<serde_json::Value> {
        serde_saphyr::from_multiple(manifest).unwrap()
    }

    /// The texts of a list.
    fn words(list: &serde_json::Value) -> Vec<&str> {
        list.as_array().unwrap().iter().map(|word| word.as_str().unwrap()).collect()
    }

    #[test]
    fn every_registered_resource_is_in_the_table() {
        for document in documents(include_str!("../../deploy/manifests/webhooks.yaml")) {
            let hooks = document["webhooks"].as_array().unwrap();
            for rule in hooks.iter().flat_map(|hook| hook["rules"].as_array().unwrap()) {
                for resource in words(&rule["resources"]) {
                    let (plural, subresource) = resource.split_once('/').unwrap_or((resource, ""));
                    let group = rule["apiGroups"][0].as_str().unwrap();
                    let kind = KINDS.iter().find(|kind| kind.group() == group && kind.plural == plural);
                    let kind = kind.unwrap_or_else(|| panic!("{resource} is not in the table"));
                    assert!(subresource != "scale" || kind.scales, "{resource}");
                    let version = kind.api_version.rsplit('/').next().unwrap();
                    assert!(words(&rule["apiVersions"]).iter().any(|it| [version, "*"].contains(it)), "{resource}");
                }
            }
        }
    }
}
