//! The table of the Kubernetes kinds that Plimsoll knows. The model, look-ups, the filter for manifests and the parser
//! of kind names all use it.

use super::object::ObjectRef;

/// A Kubernetes kind, such as StatefulSet, with its API version, its plural resource name and its [`KindRole`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Kind {
    /// The kind's name, as in `kind: StatefulSet`.
    pub name: &'static str,
    /// The kind's `apiVersion` in which Plimsoll reads its objects, such as `apps/v1`.
    pub(crate) api_version: &'static str,
    /// The plural resource name, as in the API server's URL paths.
    pub plural: &'static str,
    /// The short name that kubectl accepts, such as `sts`; empty if there is none.
    pub short: &'static str,
    /// The category of the kind: for example, a StatefulSet is a `Workload` and a ConfigMap is `Configuration`.
    pub role: KindRole,
    /// True if the kind is namespaced, and false if it is cluster-scoped.
    pub(crate) namespaced: bool,
    /// The JSON pointer to the Pod template: empty for a Pod itself, and `None` for a kind without a template.
    pub template: Option<&'static str>,
    /// True if the kind has the `scale` subresource.
    pub(crate) scales: bool,
    /// True if Plimsoll lists all objects of this kind in a namespace when it builds a model or reviews a request.
    pub listed: bool,
}

/// The category of a Kubernetes kind, such as workload (StatefulSet), configuration (ConfigMap) or policy
/// (`RedisPolicy`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum KindRole {
    /// A workload or an operator's resource, which the admission webhook reviews.
    Workload,
    /// An object that a workload creates to manage its Pods, such as a Deployment's ReplicaSet. If it has no controller
    /// of its own, it is checked as a workload.
    Controller,
    /// A record of the template from which a workload's Pods were created: a `ControllerRevision`.
    Revision,
    /// An object that supplies the configuration or default limits of containers: a ConfigMap or LimitRange.
    Configuration,
    /// An object that a workload names or that selects the workload's Pods, such as a claim or a Service.
    Neighbour,
    /// An object that applies to a whole namespace or cluster, such as a `ResourceQuota`.
    Surroundings,
    /// A `RedisPolicy` or a `RedisPolicyException`.
    Policy,
}

const POD_TEMPLATE: Option<&str> = Some("/spec/template");
const OPSTREE: &str = "redis.redis.opstreelabs.in/v1beta2";

/// The table of the kinds that Plimsoll knows.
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
    Kind::new_third_party_workload_kind_with_pod_template(
        "apps.kruise.io/v1beta1",
        "StatefulSet",
        "statefulsets",
        "asts",
    ),
    Kind::new_third_party_workload_kind_with_pod_template("apps.kruise.io/v1alpha1", "CloneSet", "clonesets", "clone"),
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

/// Hashes only the kind's name, for speed: every look-up hashes a kind, and few kinds share a name.
impl std::hash::Hash for Kind {
    fn hash<H: std::hash::Hasher>(&self, state: &mut H) {
        self.name.hash(state);
    }
}

impl Kind {
    /// The kind `Rollout` of Argo Rollouts, which creates ReplicaSets as a Deployment does.
    pub(crate) const ROLLOUT: Self =
        Self::new_third_party_workload_kind_with_pod_template("argoproj.io/v1alpha1", "Rollout", "rollouts", "ro");

    /// OpenShift's `DeploymentConfig`, which makes `ReplicationControllers`.
    pub(crate) const DEPLOYMENT_CONFIG: Self = Self::new_third_party_workload_kind_with_pod_template(
        "apps.openshift.io/v1",
        "DeploymentConfig",
        "deploymentconfigs",
        "dc",
    );

    /// `LimitRange`, which gives containers their default limits.
    pub const LIMIT_RANGE: Self =
        Self { short: "limits", listed: true, ..Self::new("v1", "LimitRange", "limitranges", KindRole::Configuration) };

    /// `PodDisruptionBudget`, which limits how many Pods a drain may evict at once.
    pub(crate) const POD_DISRUPTION_BUDGET: Self = Self {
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

    pub(crate) const CRON_JOB: Self = Self::new_related_kind_listed_per_namespace("batch/v1", "CronJob", "cronjobs");
    pub(crate) const STORAGE_CLASS: Self = Self {
        namespaced: false,
        ..Self::new_related_kind_listed_per_namespace("storage.k8s.io/v1", "StorageClass", "storageclasses")
    };
    pub(crate) const VOLUME_SNAPSHOT: Self =
        Self::new_related_kind_listed_per_namespace("snapshot.storage.k8s.io/v1", "VolumeSnapshot", "volumesnapshots");
    pub(crate) const VELERO_SCHEDULE: Self =
        Self::new_related_kind_listed_per_namespace("velero.io/v1", "Schedule", "schedules");
    pub(crate) const SERVICE_MONITOR: Self =
        Self::new_related_kind_listed_per_namespace("monitoring.coreos.com/v1", "ServiceMonitor", "servicemonitors");
    pub(crate) const POD_MONITOR: Self =
        Self::new_related_kind_listed_per_namespace("monitoring.coreos.com/v1", "PodMonitor", "podmonitors");
    pub(crate) const PROMETHEUS_RULE: Self =
        Self::new_related_kind_listed_per_namespace("monitoring.coreos.com/v1", "PrometheusRule", "prometheusrules");

    /// A pseudo-kind whose list contains the client workloads that connect to a Service. The look-up passes the
    /// Service's `namespace/name` in place of a namespace.
    pub(crate) const CLIENTS: Self = Self::new("", "", "clients", KindRole::Surroundings);

    /// A pseudo-kind whose list contains some of the workloads that a Service selects, each as a `LabelledWorkload`.
    /// It is looked up like `CLIENTS`.
    pub(crate) const SELECTED_WORKLOADS: Self = Self::new("", "", "selected workloads", KindRole::Surroundings);

    /// A pseudo-kind whose list contains the workloads of any kind that may run Redis. Only the file and audit doors
    /// provide it.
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

    /// `ResourceQuota`, which limits the total resources of a namespace's Pods.
    pub const RESOURCE_QUOTA: Self = Self {
        short: "quota",
        listed: true,
        ..Self::new("v1", "ResourceQuota", "resourcequotas", KindRole::Surroundings)
    };

    /// `PriorityClass`, by which a quota may select the Pods that it counts.
    pub(crate) const PRIORITY_CLASS: Self = Self {
        short: "pc",
        namespaced: false,
        ..Self::new("scheduling.k8s.io/v1", "PriorityClass", "priorityclasses", KindRole::Surroundings)
    };

    /// `RuntimeClass`, whose overhead counts against a quota. It is only looked up by name, so `KINDS` omits it.
    pub(crate) const RUNTIME_CLASS: Self = Self {
        namespaced: false,
        ..Self::new("node.k8s.io/v1", "RuntimeClass", "runtimeclasses", KindRole::Surroundings)
    };

    /// The kind `Report` of openreports.io, in which findings are stored. No rule reads it, so [`Kind::all`] omits it.
    pub(crate) const REPORT: Self = Self::new("openreports.io/v1alpha1", "Report", "reports", KindRole::Surroundings);

    /// `PolicyReport` of wgpolicyk8s.io, the predecessor of the `Report` of openreports.io.
    pub(crate) const POLICY_REPORT: Self =
        Self::new("wgpolicyk8s.io/v1alpha2", "PolicyReport", "policyreports", KindRole::Surroundings);

    /// The kind `Node`, whose memory is compared with the requests of Pods. No rule reads it, so [`Kind::all`] omits
    /// it.
    pub(crate) const NODE: Self =
        Self { namespaced: false, ..Self::new("v1", "Node", "nodes", KindRole::Surroundings) };

    /// Argo CD's `Application`, which an audit reads only to confirm a drift. `KINDS` omits it.
    pub(crate) const ARGO_APPLICATION: Self =
        Self::new("argoproj.io/v1alpha1", "Application", "applications", KindRole::Surroundings);

    /// The Kubernetes kind `Event`. The table `KINDS` omits it, because an audit reads only the Events of workloads
    /// that lack ready Pods.
    pub(crate) const EVENT: Self = Self::new("v1", "Event", "events", KindRole::Surroundings);

    /// A pseudo-kind whose list contains a namespace's Pods, reduced to the fields needed to compute node memory usage.
    pub(crate) const PODS_OF_NAMESPACE: Self = Self::new("v1", "Pod", "pods", KindRole::Surroundings);

    /// A pseudo-kind whose list contains all Deployments of a namespace, reduced to what a quota counts. The webhook's
    /// ordinary lists of workloads have only those that mention Redis.
    pub(crate) const ALL_DEPLOYMENTS: Self = Self::new("apps/v1", "Deployment", "deployments", KindRole::Surroundings);

    /// A pseudo-kind whose list contains the Pods of one node, reduced to the fields needed to compute its memory
    /// usage. A look-up passes the node's name as the namespace.
    pub(crate) const PODS_OF_NODE: Self = Self { namespaced: false, ..Self::PODS_OF_NAMESPACE };

    /// `MutatingWebhookConfiguration`, from which an audit learns which namespaces the webhook covers. `KINDS` omits
    /// it.
    pub(crate) const MUTATING_WEBHOOKS: Self = Self {
        namespaced: false,
        ..Self::new(
            "admissionregistration.k8s.io/v1",
            "MutatingWebhookConfiguration",
            "mutatingwebhookconfigurations",
            KindRole::Surroundings,
        )
    };

    /// Creates a kind that is related to workloads, such as `ServiceMonitor`, and whose objects the rules list in a
    /// workload's namespace.
    const fn new_related_kind_listed_per_namespace(
        api_version: &'static str,
        name: &'static str,
        plural: &'static str,
    ) -> Self {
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

    /// Creates a workload kind that has a Pod template and exists only in some clusters, such as Argo's `Rollout`.
    const fn new_third_party_workload_kind_with_pod_template(
        api_version: &'static str,
        name: &'static str,
        plural: &'static str,
        short: &'static str,
    ) -> Self {
        let kind = Self::new(api_version, name, plural, KindRole::Workload);
        Self { short, template: POD_TEMPLATE, scales: true, listed: true, ..kind }
    }

    /// Returns the table of the kinds that Plimsoll knows.
    #[must_use]
    pub fn all() -> &'static [Self] {
        KINDS
    }

    /// Returns the kinds that have a Pod template, and Pod itself.
    pub(crate) fn workloads() -> impl Iterator<Item = &'static Self> {
        KINDS.iter().filter(|kind| kind.template.is_some())
    }

    /// Returns the kinds that can have findings: workloads and the resources of operators.
    pub(crate) fn kinds_that_can_have_findings() -> impl Iterator<Item = &'static Self> {
        KINDS.iter().filter(|kind| kind.can_have_findings())
    }

    pub(crate) fn can_have_findings(&self) -> bool {
        matches!(self.role, KindRole::Workload | KindRole::Controller)
    }

    /// Returns the workload kinds with a `spec.template` that admission lists to find which workloads use a changed
    /// ConfigMap, Service or claim.
    pub fn with_template() -> impl Iterator<Item = &'static Self> {
        Self::workloads().filter(|kind| kind.listed && kind.template == POD_TEMPLATE)
    }

    /// Returns the API version that replaces one which Kubernetes 1.16 removed, such as `apps/v1` for a Deployment of
    /// `extensions/v1beta1`; `None` for any other version, or for an unknown kind. Source: kubernetes.io, "Deprecated
    /// API Migration Guide".
    #[must_use]
    pub(crate) fn successor(api_version: &str, kind: &str) -> Option<&'static str> {
        if !matches!(api_version, "apps/v1beta1" | "apps/v1beta2" | "extensions/v1beta1") {
            return None;
        }
        Self::find("apps", kind).map(|kind| kind.api_version)
    }

    /// Finds a kind by its API group (empty for the core group) and its name; `None` if Plimsoll doesn't know the kind.
    #[must_use]
    pub fn find(group: &str, name: &str) -> Option<&'static Self> {
        KINDS.iter().chain([&Self::RUNTIME_CLASS]).find(|kind| kind.name == name && kind.group() == group)
    }

    /// Returns the kind of an object, ignoring the version; `None` if Plimsoll doesn't know the kind.
    #[must_use]
    pub(crate) fn of(object: &ObjectRef) -> Option<&'static Self> {
        Self::find(object.group(), &object.kind)
    }

    /// Finds the workload kind for a name that a user typed, such as `sts`, `statefulsets.apps` or `STATEFULSET`. If
    /// two kinds share the name and no group is given, Kubernetes' built-in kind wins.
    #[must_use]
    pub(crate) fn named(text: &str) -> Option<&'static Self> {
        let text = text.to_ascii_lowercase();
        let (name, group) = text.split_once('.').map_or((text.as_str(), None), |(name, group)| (name, Some(group)));
        Self::kinds_that_can_have_findings().find(|kind| {
            kind.matches_name_plural_or_short_name(name) && group.is_none_or(|group| group == kind.group())
        })
    }

    /// Finds the workload kind for a name that a user typed, and prefers a kind in the group of `api_version`.
    pub(crate) fn find_workload_kind_by_name_preferring_group(
        kind_name: &str,
        api_version: &str,
    ) -> Option<&'static Self> {
        let group = api_version.split_once('/').map_or("", |(group, _)| group);
        Self::named(&format!("{kind_name}.{group}")).or_else(|| Self::named(kind_name))
    }

    /// Returns true if an earlier entry of `KINDS` has the same name, as is the case for OpenKruise's StatefulSet.
    pub(crate) fn is_shadowed_by_same_name_in_kinds_table(&self) -> bool {
        KINDS.iter().find(|kind| kind.name == self.name).is_some_and(|first| first != self)
    }

    fn matches_name_plural_or_short_name(&self, name: &str) -> bool {
        !name.is_empty() && (name == self.short || name == self.plural || name.eq_ignore_ascii_case(self.name))
    }

    /// Returns true for the custom resource of a Redis operator, such as `RedisFailover`: a workload kind without a Pod
    /// template.
    pub(crate) fn is_redis_operator_custom_resource(&self) -> bool {
        self.role == KindRole::Workload && self.template.is_none()
    }

    /// Returns the kind's API group, which is empty for the core group.
    #[must_use]
    pub fn group(&self) -> &'static str {
        self.api_version.split_once('/').map_or("", |(group, _)| group)
    }

    /// Returns true for Pods, for the kinds that have a Pod template, and for CronJobs.
    pub(crate) fn has_pod_template_or_is_cron_job(&self) -> bool {
        self.template.is_some() || *self == Self::CRON_JOB
    }

    /// Returns true if a CustomResourceDefinition defines the kind. If that is not installed, lists of the kind are
    /// empty.
    pub(crate) fn is_defined_by_crd(&self) -> bool {
        let group = self.group();
        group.contains('.')
            && !["networking.k8s.io", "node.k8s.io", "scheduling.k8s.io", "storage.k8s.io"].contains(&group)
    }

    /// Returns true if `api_version` is in this kind's API group, whatever the version.
    #[must_use]
    pub(crate) fn is_of(&self, api_version: &str) -> bool {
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
    fn finds_kinds_by_every_name_that_kubectl_accepts() {
        for text in ["sts", "STS", "statefulset", "StatefulSets", "statefulsets.apps", "sts.apps"] {
            assert_eq!(Kind::named(text).map(|kind| kind.name), Some("StatefulSet"), "{text}");
        }
        assert_eq!(Kind::named("po").map(|kind| kind.api_version), Some("v1"));
        assert_eq!(Kind::named("CronJob"), None);
        let kruise = Kind::find("apps.kruise.io", "StatefulSet");
        assert_eq!([Kind::named("asts"), Kind::named("statefulsets.apps.kruise.io")], [kruise; 2]);
        assert_eq!(Kind::find_workload_kind_by_name_preferring_group("StatefulSet", "apps.kruise.io/v1alpha1"), kruise);
        assert_eq!(Kind::named("statefulset").map(Kind::group), Some("apps"));
        assert_eq!(Kind::named("cm"), None, "it is no workload");
    }

    #[test]
    fn reads_a_model_for_exactly_the_kinds_with_a_template() {
        for kind in Kind::all().iter().filter(|kind| !kind.is_redis_operator_custom_resource()) {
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
    fn maps_removed_api_versions_to_their_successor() {
        for version in ["apps/v1beta1", "apps/v1beta2", "extensions/v1beta1"] {
            assert_eq!(Kind::successor(version, "Deployment"), Some("apps/v1"));
            assert_eq!(Kind::successor(version, "Ingress"), None);
        }
        assert_eq!(Kind::successor("apps/v1", "Deployment"), None);
    }

    #[test]
    fn is_of_requires_the_group_and_a_version() {
        let [set, pod] = ["sts", "po"].map(|name| Kind::named(name).unwrap());
        assert!(set.is_of("apps/v1") && set.is_of("apps/v1beta2") && pod.is_of("v1"));
        assert!(!set.is_of("apps") && !set.is_of("v1") && !pod.is_of("apps/v1") && !pod.is_of("v2"));
    }

    /// Parses the YAML documents of a manifest from `deploy/`.
    fn parse_documents(manifest: &str) -> Vec<serde_json::Value> {
        serde_saphyr::from_multiple(manifest).unwrap()
    }

    /// Returns the strings of a JSON array.
    fn list_strings(list: &serde_json::Value) -> Vec<&str> {
        list.as_array().unwrap().iter().map(|word| word.as_str().unwrap()).collect()
    }

    #[test]
    fn every_registered_resource_is_in_the_table() {
        for document in parse_documents(include_str!("../../deploy/manifests/webhooks.yaml")) {
            let hooks = document["webhooks"].as_array().unwrap();
            for rule in hooks.iter().flat_map(|hook| hook["rules"].as_array().unwrap()) {
                for resource in list_strings(&rule["resources"]) {
                    let (plural, subresource) = resource.split_once('/').unwrap_or((resource, ""));
                    let group = rule["apiGroups"][0].as_str().unwrap();
                    let kind = KINDS.iter().find(|kind| kind.group() == group && kind.plural == plural);
                    let kind = kind.unwrap_or_else(|| panic!("{resource} is not in the table"));
                    assert!(subresource != "scale" || kind.scales, "{resource}");
                    let version = kind.api_version.rsplit('/').next().unwrap();
                    assert!(
                        list_strings(&rule["apiVersions"]).iter().any(|listed| [version, "*"].contains(listed)),
                        "{resource}"
                    );
                }
            }
        }
    }
}
