//! Defines `Scene`, and its methods that list objects from the inventory. The other files of this module build on them.

use std::cell::OnceCell;
use std::sync::Arc;

use serde_json::Value;

use super::answers::Auth;
use super::script_text::ScriptText;
use crate::kubernetes::{Inventory, Kind, KindRole, Lookup, ObjectRef, Search, Seen};
use crate::operators::Component;
use crate::purpose::{KnownPurpose, RepositoryEvidence};
use crate::rules::define::context::Context;
use crate::rules::define::door::Door;
use crate::rules::maxmemory::headroom::Writes;
use crate::rules::scene::before::WorkloadBeforeChange;
use crate::workload::{Container, ImageAliases, RenderingFacts, Surroundings, Workload, depends_on_unknown_image};

/// The context of a rule: one workload with the objects around it.
pub(crate) struct Scene<'a> {
    context: &'a Context<'a>,
    workload: &'a Workload,
    object: &'a Value,
    /// The workload's Pod template, or JSON null if it has none.
    pub(super) template: &'a Value,
    inventory: &'a dyn Inventory,
    /// The inventory with the cache for the models of other workloads.
    pub(super) peers: Surroundings<'a>,
    /// The component that this workload represents, if an operator makes the workload from a custom resource.
    pub(super) component: Option<&'a Component>,
    rendering: Option<&'a RenderingFacts>,
    /// The objects of the repository's other files and releases that concern the workload.
    pub(super) repository: Option<&'a RepositoryEvidence>,
    writes: Option<Writes>,
    /// The memory limit in bytes for a new server that specifies no memory.
    default_memory: Option<u64>,
    pub(super) image_aliases: Option<&'a dyn ImageAliases>,
    may_go_back: bool,
    pub(super) purpose: Option<KnownPurpose>,
    /// The model of a deleted workload that last ran on the same data.
    pub(super) deleted_workload: Option<&'a Workload>,
    /// The state of the workload before the change that is being evaluated.
    pub(super) before: Option<WorkloadBeforeChange<'a>>,
    /// The cached port and credential settings, with one entry for each container of the workload.
    pub(super) auths: OnceCell<Vec<Auth>>,
    pub(super) services: OnceCell<Vec<&'a Value>>,
    pub(super) has_external_replicas: OnceCell<bool>,
    /// The cached script texts, with one entry for each variant of `CommandScope`.
    pub(super) scripts: [OnceCell<ScriptText>; 3],
}

impl<'a> Scene<'a> {
    /// Creates the scene of `workload`, which was read from `object`.
    pub(crate) fn new(
        context: &'a Context<'a>,
        workload: &'a Workload,
        object: &'a Value,
        inventory: &'a dyn Inventory,
    ) -> Self {
        Self {
            context,
            workload,
            object,
            template: workload.template.find(object).unwrap_or(&Value::Null),
            inventory,
            peers: inventory.into(),
            component: None,
            rendering: None,
            repository: None,
            writes: None,
            default_memory: None,
            image_aliases: None,
            may_go_back: false,
            purpose: None,
            deleted_workload: None,
            before: None,
            auths: OnceCell::new(),
            services: OnceCell::new(),
            has_external_replicas: OnceCell::new(),
            scripts: Default::default(),
        }
    }

    /// Returns the same scene with another model of the workload.
    pub(crate) fn with_workload_model<'b>(&'b self, workload: &'b Workload) -> Scene<'b> {
        let scene = Scene::new(self.context, workload, self.object, self.inventory);
        Scene {
            peers: self.peers,
            component: self.component,
            rendering: self.rendering,
            repository: self.repository,
            image_aliases: self.image_aliases,
            may_go_back: self.may_go_back,
            deleted_workload: self.deleted_workload,
            before: self.before,
            purpose: self.purpose.clone(),
            has_external_replicas: self.has_external_replicas.clone(),
            ..scene
        }
    }

    /// Reads other workloads through the cache of `surroundings`, since many rules ask for the same ones.
    pub(crate) fn with_model_cache(self, surroundings: Surroundings<'a>) -> Self {
        Self { peers: surroundings.with(self.inventory).with_image_aliases(None), ..self }
    }

    /// Returns the inventory with the caches of models and scripts.
    pub(crate) fn surroundings(&self) -> Surroundings<'a> {
        self.peers
    }

    /// Marks the scene's workload as a component of an operator's custom resource.
    pub(crate) fn with_operator_component(self, component: &'a Component) -> Self {
        Self { component: Some(component), ..self }
    }

    pub(crate) fn with_rendering_facts(self, rendering: Option<&'a RenderingFacts>) -> Self {
        Self { rendering, ..self }
    }

    /// Sets the related objects from the repository's other files. They are dropped at admission, even if the `check`
    /// command only simulates admission.
    pub(crate) fn with_repository_evidence(self, repository: Option<&'a RepositoryEvidence>) -> Self {
        let repository = if self.context.door == Door::Admission { None } else { repository };
        Self { repository, ..self }
    }

    /// Returns the facts about how the manifest was rendered; `None` unless the workload was read from files.
    pub(crate) fn rendering_facts(&self) -> Option<&'a RenderingFacts> {
        self.rendering
    }

    /// Records whether the request may restore an earlier state of the workload, as a rollback does.
    pub(crate) fn with_may_restore_earlier_state(self, may_restore_earlier_state: bool) -> Self {
        Self { may_go_back: may_restore_earlier_state, ..self }
    }

    pub(crate) fn may_restore_earlier_state(&self) -> bool {
        self.may_go_back
    }

    /// Sets the write load that the policy expects while the server saves a snapshot.
    pub(crate) fn with_expected_writes(self, writes: Option<Writes>) -> Self {
        Self { writes, ..self }
    }

    /// Returns the write load that the policy expects while the server saves a snapshot; `None` if the policy sets
    /// none.
    pub(crate) fn expected_writes(&self) -> Option<Writes> {
        self.writes
    }

    pub(crate) fn with_default_memory_limit(self, default_memory: Option<u64>) -> Self {
        Self { default_memory, ..self }
    }

    pub(crate) fn default_memory_limit(&self) -> Option<u64> {
        self.default_memory
    }

    pub(crate) fn with_image_aliases(self, image_aliases: Option<&'a dyn ImageAliases>) -> Self {
        Self { image_aliases, ..self }
    }

    /// Returns true if an entry in `images` may make the container's maxmemory known.
    pub(crate) fn depends_on_unknown_image(&self, container: &Container) -> bool {
        depends_on_unknown_image(self.workload, container, self.object, self.image_aliases)
    }

    pub(crate) fn context(&self) -> &'a Context<'a> {
        self.context
    }

    pub(crate) fn workload(&self) -> &'a Workload {
        self.workload
    }

    pub(crate) fn object(&self) -> &'a Value {
        self.object
    }

    pub(crate) fn inventory(&self) -> &'a dyn Inventory {
        self.inventory
    }

    /// Lists the objects of a kind in the workload's namespace; `None` if the list is unknown.
    ///
    /// The calling rule must declare the kind in [`RuleInfo::needs`](crate::rules::RuleInfo::needs). The list is empty
    /// if the kind is not installed.
    pub(crate) fn list_in_own_namespace(&self, kind: &'static Kind) -> Option<&'a [Arc<Value>]> {
        self.list_in_namespace(kind, &self.workload.object.namespace)
    }

    /// Lists the objects of a kind in all namespaces; `None` at admission, or if only some namespaces were read.
    pub(crate) fn list_in_all_namespaces(&self, kind: &'static Kind) -> Option<&'a [Arc<Value>]> {
        let objects = self.list_in_namespace(kind, Lookup::ALL_NAMESPACES);
        if self.context.door == Door::Admission { None } else { objects }
    }

    /// Returns the workloads of the namespace that may run Redis, including this workload. The list is empty at
    /// admission.
    pub(crate) fn redis_candidates_in_namespace(&self) -> &'a [Arc<Value>] {
        self.list_in_own_namespace(&Kind::REDIS_CANDIDATES).unwrap_or_default()
    }

    /// Returns true if the inventory comes from a cluster or a cluster dump, so that a missing object does not exist.
    /// An object that is missing from manifest files may still be deployed by other means.
    pub(crate) fn has_complete_inventory(&self) -> bool {
        let namespace = ObjectRef::new("v1", "Namespace", "", &self.workload.object.namespace);
        self.context.door == Door::Cluster && self.inventory.object(&namespace) != Seen::Absent
    }

    /// Lists at least those objects of the workload's namespace that `search` wants, as [`Inventory::search`] does.
    pub(crate) fn search_own_namespace(&self, kind: &'static Kind, search: &Search) -> Seen<Vec<&'a Value>> {
        self.search_namespace(kind, &self.workload.object.namespace, search)
    }

    /// Lists at least those of [`Self::redis_candidates_in_namespace`] that `search` wants.
    pub(crate) fn search_redis_candidates(&self, search: &Search) -> Vec<&'a Value> {
        self.search_own_namespace(&Kind::REDIS_CANDIDATES, search).found().unwrap_or_default()
    }

    /// Lists at least those Services of the namespace that `search` wants; none if they can't be listed.
    pub(crate) fn search_services(&self, search: &Search) -> Vec<&'a Value> {
        self.search_own_namespace(&Kind::SERVICE, search).found().unwrap_or_default()
    }

    /// Returns the search for the objects that select all of the workload's Pods, or one by its name.
    pub(crate) fn selecting_own_pods(&self) -> Search {
        let own = &self.workload.object;
        Search::selecting(&own.namespace, self.pod_labels()).or_pod_of(&own.name)
    }

    pub(super) fn search_namespace(
        &self,
        kind: &'static Kind,
        namespace: &str,
        search: &Search,
    ) -> Seen<Vec<&'a Value>> {
        if !self.may_list(kind) {
            return Seen::Unknown(String::new());
        }
        let found = self.inventory.search(&Lookup::All(kind, namespace.to_owned()), search);
        found.map(|objects| objects.into_iter().map(|object| &**object).collect())
    }

    pub(super) fn list_in_namespace(&self, kind: &'static Kind, namespace: &str) -> Option<&'a [Arc<Value>]> {
        if !self.may_list(kind) {
            return None;
        }
        self.inventory.look(&Lookup::All(kind, namespace.to_owned())).listed()
    }

    /// The `check` command simulates admission with all files loaded, and must not see more than the webhook would.
    fn may_list(&self, kind: &Kind) -> bool {
        self.context.door != Door::Admission || (kind.listed && kind.role == KindRole::Neighbour)
    }
}
