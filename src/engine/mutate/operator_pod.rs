//! Gives the Pod of a known operator a start value: a maxmemory from its first second, although the operator sends the
//! resource's only later. The value comes from the resource, because a child may keep an annotation that is gone there.
//! The server must be able to keep it, since an operator may be down, or too old to send anything.

use serde_json::Value;

use crate::engine::adoption::may_give_pods_maxmemory;
use crate::engine::bound::{Occasion, ServerFacts, choose};
use crate::engine::findings::derivation::effective_maxmemory_derivation;
use crate::engine::request::review::Review;
use crate::engine::resource::{ComponentModel, expand_components, find_component};
use crate::kubernetes::{Lookup, ObjectRef, text_at};
use crate::operators::{find_operator_of_resource, find_owning_operator_resource};
use crate::patch::resource::{FieldEntries, read_entries_dropped_by_crd, with_fields_written};
use crate::patch::start_file::{StartFilePlan, has_operators_maxmemory, record_start_lines};
use crate::patch::{self, Key, Mark};
use crate::policy::Policies;
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::rules::{MAXMEMORY_POLICY, Measurement, OutputBufferClass, has_no_maxmemory};
use crate::workload::{Role, Workload};

/// Returns the look-up of the resource that `child`, the Pod's workload, was made from, if the Pod may need a start value.
pub(super) fn start_value_lookup(pod: &Workload, child: &Value) -> Option<Lookup> {
    let resource = find_owning_operator_resource(child)?;
    let may_lack = match find_operator_of_resource(&resource)?.late_delivery()?.file {
        Some(_) => pod.containers.iter().all(|container| container.role != Role::Sentinel),
        None => pod.servers().any(has_no_maxmemory),
    };
    may_lack.then_some(Lookup::Object(resource))
}

/// Returns the Pod with its start value; `None` if it needs none, or can't get one.
pub(super) fn with_start_value(
    policies: &Policies,
    review: &Review,
    child: &Value,
    resource: &ObjectRef,
    pod: &Value,
) -> Option<Value> {
    let delivery = find_operator_of_resource(resource)?.late_delivery()?;
    let stored = review.surroundings.inventory.object(resource).found()?;
    let dropped = read_entries_dropped_by_crd(stored);
    let resource = &with_fields_written(stored, dropped.iter().map(|(field, entry)| (field, &entry.set)))?;
    let components = expand_components(resource, review.surroundings);
    let component = find_component(&components, text_at(child, "/metadata/name"))?;
    let policy = component.policy(policies, resource);
    if !may_give_pods_maxmemory(policies, policy, resource) {
        return None;
    }
    let generated = component.operator_generated_redis_server()?;
    let server = &generated.name;
    let model = review.surroundings.read_draft(pod)?;
    let container = model.containers.iter().find(|container| container.name == *server)?;
    let limit = container.memory.most_bytes();
    let derivation = effective_maxmemory_derivation(policy, resource);
    let in_resource = read_live_directive(resource, component, MAXMEMORY);
    let choice = choose(&ServerFacts {
        occasion: Occasion::OperatorPod {
            in_resource: in_resource.map(|value| size::parse_redis_size(&value).unwrap_or(0)),
            is_outdated: was_dropped_for_higher_limit(&dropped, component),
            has_operators_value: delivery.file.as_ref().is_some_and(|file| has_operators_maxmemory(pod, file)),
        },
        // Only the component's model shows whether the server forks.
        derived: limit.and_then(|limit| derivation.maxmemory_for(&component.model, generated, limit)),
        adopted: Measurement::read_if_adopted(resource)
            .and_then(|adoption| adoption.maxmemory_for_next_pod(server, limit, derivation.ratio)),
        ..ServerFacts::default()
    });
    let mut directives = vec![(MAXMEMORY, size::format_redis_size(choice.into_written()?.bytes))];
    let buffers = [OutputBufferClass::Replica, OutputBufferClass::Subscriber].map(OutputBufferClass::directive_name);
    // Without its eviction policy, a full cache would refuse writes until the operator reconciles.
    for name in std::iter::once(MAXMEMORY_POLICY).chain(buffers) {
        directives.extend(read_live_directive(resource, component, name).map(|value| (name, value)));
    }
    let lines: Vec<String> = directives.iter().map(|(name, value)| format!("{name} {value}")).collect();
    let mut pod = pod.clone();
    match &delivery.file {
        Some(file) => StartFilePlan::new(&pod, server, file)?.write(&mut pod, &lines).ok()?,
        None if model.servers().any(has_no_maxmemory) => {
            let mut mark = Mark::default();
            for (name, value) in &directives {
                let (model, key) = (review.surroundings.read_draft(&pod)?, Key::directive(server, name));
                patch::add_and_record_directive((&mut pod, &mut mark), &model, &key, value, None).ok()?;
            }
            record_start_lines(&mut pod, &lines).ok()?;
        }
        None => return None,
    }
    Some(pod)
}

/// Returns true if the resource's limit has fallen since its maxmemory was dropped. No update adjusts such an entry.
fn was_dropped_for_higher_limit(dropped: &FieldEntries, component: &ComponentModel) -> bool {
    let Some(limit) = component.server_memory_limit_bytes() else { return false };
    dropped
        .iter()
        .any(|(field, entry)| field.directive_name_or_path_in_block() == MAXMEMORY && entry.limit_bytes() > Some(limit))
}

/// Returns the value that the operator sends for a directive, if the server accepts it.
fn read_live_directive(resource: &Value, component: &ComponentModel, name: &str) -> Option<String> {
    let field = component.expanded.as_ref()?.operator.find_live_field(resource, component.name(), name)?;
    field.read_effective_value(resource)?;
    let config = component.operator_generated_redis_server()?.config.as_ref()?;
    Some(config.directive(name).value()?.value.clone())
}
