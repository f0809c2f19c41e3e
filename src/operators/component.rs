//! A component: one workload that an operator makes from its custom resource.

use std::sync::Arc;

use serde_json::Value;

use super::field_map::FieldMap;
use super::made::{BorrowedComponentInventory, ComponentInventory};
use super::note::FieldNote;
use super::switch::FeatureSwitch;
use crate::kubernetes::{Inventory, Kind, ObjectRef, Place, Pointer, text_at};
use crate::redis::EMPTY_WORD;
use crate::workload::{Fact, FactName, Needs, Surroundings, Topology, Workload};

/// The JSON pointer to the server or Sentinel container, which is the first container of every component.
pub(crate) const CONTAINER: &str = "/spec/template/spec/containers/0";

/// One workload that an operator makes from its custom resource.
#[derive(Debug, Clone)]
pub(crate) struct Component {
    /// The name of the StatefulSet or Deployment that the operator makes.
    pub(crate) name: String,
    /// The custom resource that the component is made from.
    pub(crate) resource: ObjectRef,
    /// The StatefulSet or Deployment, with the resource's labels, annotations and uid, and without an owner. Directives
    /// that the operator sets with `CONFIG SET` are modelled as `args` of [`CONTAINER`], so that they override the
    /// configuration file as they do on the running server.
    pub(crate) object: Arc<Value>,
    /// The names of the workloads that differ from this component only in name: the other nodes of a ValkeyCluster.
    pub(crate) twins: Vec<String>,
    /// True if this component is a copy of another one under a different name. Only
    /// [`expand_including_identical_workloads`](super::table::expand_including_identical_workloads) returns such copies.
    pub(crate) is_twin: bool,
    /// The resource's field that accepts redis.conf directives; `None` for Sentinels.
    pub(crate) directives: Option<Pointer>,
    /// The features that the component lacks, each with the resource's field that would enable it.
    pub(crate) switches: Vec<FeatureSwitch>,
    /// The notes on ignored or refused fields of the custom resource; empty for all but the resource's first component
    /// that runs Redis.
    pub(crate) notes: Vec<FieldNote>,
    /// The ConfigMaps, Services, claims and PodDisruptionBudgets that the operator generates together with the
    /// workload.
    pub(super) generated_objects: Vec<Arc<Value>>,
    pub(super) fields: FieldMap,
    /// The JSON pointer to the block of the resource that configures this component, such as `/spec/redis`.
    pub(super) source_block: Pointer,
    pub(super) facts: ComponentFacts,
}

/// The facts about a component that its StatefulSet or Deployment cannot express.
#[derive(Debug, Clone, Default)]
pub(super) struct ComponentFacts {
    /// True if the operator never creates the StatefulSet's governing Service, and nothing depends on that Service.
    pub(super) lacks_governing_service: bool,
    /// True if the operator makes one Pod the master of the others.
    pub(super) is_replicated: bool,
    /// The JSON pointer to a field that is true, and so keeps the operator from replacing the master's Pod.
    pub(super) switch_that_holds_master: Option<&'static str>,
    /// The workload whose Sentinels monitor this component's servers; `None` if there is none.
    pub(super) watched_by: Option<ObjectRef>,
    /// The directives that the operator sets with `CONFIG SET` on a server whose command is a script, so that they
    /// can't be modelled as `args`. Each is a name, a value and the resource field that it comes from.
    pub(super) directives_set_at_runtime: Vec<(String, String, Pointer)>,
    /// The input that is missing to know the real values of directives that have only a placeholder in the component's
    /// `args`; `None` if there are no placeholders.
    pub(super) placeholder_needs: Option<Needs>,
    /// True if the servers have no maxmemory unless the operator runs with a feature gate, which may be on.
    pub(super) has_maxmemory_only_by_gate: bool,
    /// The bytes of the owner's maxmemory, if it is in a file that the servers read only with that gate.
    pub(super) maxmemory_in_gated_file: Option<u64>,
    /// The JSON pointer to the first line in the resource's list of directives that `CONFIG SET` refuses; `None` if
    /// none is refused. The operator sends no later line.
    pub(super) refused_line: Option<Pointer>,
    /// The place in the resource where users should put a directive with an empty value, such as `save ""`, because the
    /// operator would send the quotes literally to `CONFIG SET`; `None` if the operator has no such problem.
    pub(super) location_for_empty_value: Option<&'static str>,
}

impl Component {
    /// Describes where to write a directive that would have no effect at the end of [`Self::directives`]; `None` if
    /// appending the directive there works.
    pub(crate) fn describe_where_to_put_directive_if_appending_fails(&self, directive_value: &str) -> Option<String> {
        match (self.facts.location_for_empty_value, self.first_line_that_config_set_refuses()) {
            (Some(place), _) if directive_value == EMPTY_WORD => Some(format!("in {place}")),
            (_, Some(line)) => Some(format!("before the refused line {}", super::format_field_path(line))),
            _ => None,
        }
    }

    /// Returns `base` with the operator's generated objects added. [`Component::object`] is read and judged with this
    /// inventory.
    pub(crate) fn inventory_with_generated_objects<'a>(
        &self,
        base: &'a dyn Inventory,
    ) -> BorrowedComponentInventory<'a> {
        self.owned_inventory_with_generated_objects(Surroundings::from(base))
    }

    /// Returns an inventory that owns `base` and adds the objects that the operator generates for this component.
    pub(crate) fn owned_inventory_with_generated_objects<B: Inventory>(&self, base: B) -> ComponentInventory<B> {
        ComponentInventory::new(base, &self.generated_objects)
    }

    /// Reads the component's model; `None` if the resource's custom command does not start Redis.
    pub(crate) fn read_workload_model(&self, surroundings: Surroundings) -> Option<Workload> {
        let inventory = self.inventory_with_generated_objects(surroundings.inventory);
        let mut workload = Arc::unwrap_or_clone(surroundings.with(&inventory).read_workload(&self.object)?);
        self.apply_operator_facts_to_model(&mut workload);
        Some(workload)
    }

    /// Adds the facts that [`Component::object`] cannot express to its model, such as the replication that the operator
    /// sets up.
    pub(crate) fn apply_operator_facts_to_model(&self, workload: &mut Workload) {
        if self.facts.lacks_governing_service {
            workload.governing = None;
        }
        if self.facts.is_replicated {
            workload.topology = Topology::Replication;
        }
        if let Some(sentinels) = &self.facts.watched_by {
            workload.watched_by = Some(sentinels.clone());
            workload.topology = Topology::Sentinel;
        }
        let Some(server) = workload.containers.first_mut() else { return };
        let Some(config) = server.config.as_mut() else { return };
        for (name, value, field) in &self.facts.directives_set_at_runtime {
            config.override_directive(name, Some(value), &Place::new(self.resource.clone(), field.clone()));
            workload.unknown.retain(|unknown| Some(unknown.fact) != fact_name_for_maxmemory_or_its_policy(name));
        }
        let Some(needs) = &self.facts.placeholder_needs else { return };
        if config.maxmemory.needs() == Some(&Needs::directive("maxmemory")) {
            config.maxmemory = Fact::Unknown(needs.clone());
        }
        if config.maxmemory_policy.needs() == Some(&Needs::directive("maxmemory-policy")) {
            config.maxmemory_policy = Fact::Unknown(needs.clone());
        }
        for name in ["maxmemory", "maxmemory-policy"] {
            let unknowns = workload
                .unknown
                .iter_mut()
                .filter(|unknown| Some(unknown.fact) == fact_name_for_maxmemory_or_its_policy(name));
            for unknown in unknowns.filter(|unknown| unknown.needs == Needs::directive(name)) {
                unknown.needs = needs.clone();
            }
        }
    }

    /// Returns the resource field that the operator copies to `workload_pointer` in [`Component::object`], even if the
    /// field is unset; `None` if the operator fixes or derives that value.
    pub(crate) fn find_resource_field_copied_to(&self, workload_pointer: &Pointer) -> Option<Pointer> {
        self.fields.find_field_copied_to(workload_pointer)
    }

    /// Translates a place in the component, or in an object generated with it, to the nearest field of the resource. A
    /// place in one of the user's own objects is returned unchanged.
    pub(crate) fn translate_place_to_resource(&self, place: &Place) -> Place {
        let is_own = place.object == ObjectRef::of(&self.object);
        if !is_own && !self.has_generated_object(&place.object) {
            return place.clone();
        }
        let field = self.fields.find_source_field((!is_own).then_some(&place.object), place);
        // Line and column stay valid only in a text that was copied whole, such as an inline script.
        let is_copy = is_own && self.find_resource_field_copied_to(&place.at).is_some();
        Place {
            object: self.resource.clone(),
            at: field.unwrap_or_else(|| self.source_block.clone()),
            line: place.line.filter(|_| is_copy),
            column: place.column.filter(|_| is_copy),
        }
    }

    /// Prefixes a finding's subject with the component's name, so that the findings of two components stay distinct.
    pub(crate) fn prefix_subject_with_component_name(&self, finding_subject: &str) -> String {
        format!("{}/{finding_subject}", self.name)
    }

    /// Returns the first line of `dynamicConfig` or `customConfig` that `CONFIG SET` refuses; `None` if none is
    /// refused. The operator sends no later line.
    pub(crate) fn first_line_that_config_set_refuses(&self) -> Option<&Pointer> {
        self.facts.refused_line.as_ref()
    }

    pub(crate) fn has_maxmemory_only_by_gate(&self) -> bool {
        self.facts.has_maxmemory_only_by_gate
    }

    pub(crate) fn switch_that_holds_master(&self) -> Option<&'static str> {
        self.facts.switch_that_holds_master
    }

    pub(crate) fn maxmemory_in_gated_file(&self) -> Option<u64> {
        self.facts.maxmemory_in_gated_file
    }

    /// Returns the name of the server or Sentinel container.
    pub(crate) fn redis_container_name(&self) -> &str {
        text_at(&self.object, &format!("{CONTAINER}/name"))
    }

    /// Returns true if `place` is the whole block of the resource that configures this component.
    /// [`Component::translate_place_to_resource`] falls back to that block if it finds no nearer field.
    pub(crate) fn is_whole_resource_block_of_component(&self, place: &Place) -> bool {
        place.object == self.resource && place.at == self.source_block
    }

    /// Gives a component's model the custom resource's name, and translates the places of the model's values to the
    /// resource's fields, so that findings point at what the user wrote.
    pub(crate) fn rename_model_and_map_its_places_to_resource(&self, workload: &mut Workload) {
        workload
            .attribute_to_operator_resource(self.resource.clone(), &|place| self.translate_place_to_resource(place));
    }

    /// Lists the objects of `kind` that the operator generates together with the workload.
    pub(crate) fn generated_objects_of_kind(&self, kind: &'static Kind) -> impl Iterator<Item = &Value> {
        self.generated_objects.iter().map(|made| &**made).filter(move |made| text_at(made, "/kind") == kind.name)
    }

    /// Returns true if the operator generates `object` together with the workload.
    pub(crate) fn has_generated_object(&self, object: &ObjectRef) -> bool {
        self.generated_objects.iter().any(|made| ObjectRef::of(made) == *object)
    }
}

fn fact_name_for_maxmemory_or_its_policy(directive: &str) -> Option<FactName> {
    match directive {
        "maxmemory" => Some(FactName::MaxmemoryBytes),
        "maxmemory-policy" => Some(FactName::MaxmemoryPolicy),
        _ => None,
    }
}
