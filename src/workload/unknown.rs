//! Collects the facts that are unknown in the model of a workload.

use super::delivery_kinds::Delivery;
use super::model::{Container, Workload};
use super::placeholder::is_template_placeholder;
use super::probes::{NUMERIC_FIELDS, Probe};
use super::resources::Wrong;
use super::role::Role;
use super::storage::Storage;
use super::topology::Topology;
use super::unknown_fact::{FactName, UnknownFact};
use crate::kubernetes::Pointer;
use crate::needs::{Name, Needs};

/// Lists the unknown facts of a workload, each once.
pub(crate) fn list_unknown_facts(workload: &Workload) -> Vec<UnknownFact> {
    let mut facts = UnknownFactList(Vec::new());
    if workload.is_dragonfly() {
        // If Dragonfly's maxmemory was already listed as unknown, that entry is kept: it comes from flags that the
        // model does not store, and so can't be recomputed. Of Dragonfly's other facts, rules read only the memory
        // requests and limits.
        facts.0.extend(workload.unknown.iter().filter(|unknown| unknown.fact == FactName::MaxmemoryBytes).cloned());
        add_unknown_memory_facts(&mut facts, workload);
        return facts.0;
    }
    for container in &workload.containers {
        add_unknown_container_facts(&mut facts, container);
    }
    let root = Pointer::root();
    add_unknown_memory_facts(&mut facts, workload);
    facts.add_fact_once_if_needs_is_some(
        FactName::Replicas,
        workload.replicas.needs(),
        &Pointer::new("/spec/replicas"),
    );
    if let Some(sentinels) = &workload.sentinels {
        facts.add_fact_once_if_needs_is_some(FactName::Quorum, sentinels.quorum.needs(), &root);
        if sentinels.count.is_none() && workload.replicas.value().is_none() {
            facts.add_fact_once_if_needs_is_some(
                FactName::Sentinels,
                Some(&Needs::answer("how many Pods like this there are")),
                &root,
            );
        } else if sentinels.known().is_none() {
            facts.add_fact_once_if_needs_is_some(
                FactName::Sentinels,
                Some(&Needs::answer("which other Sentinels watch its master")),
                &root,
            );
        }
    }
    if let Some(governing) = &workload.governing {
        facts.add_fact_once_if_needs_is_some(
            FactName::GoverningServiceHeadless,
            governing.service.needs(),
            &Pointer::new("/spec/serviceName"),
        );
    }
    facts.add_fact_once_if_needs_is_some(FactName::DisruptionBudgets, workload.disruption_budgets.needs(), &root);
    if workload.topology == Topology::Unknown {
        facts.add_fact_once_if_needs_is_some(
            FactName::Topology,
            Some(&Needs::thing("the configuration of its servers")),
            &root,
        );
    }
    facts.0
}

/// Lists the unknown facts of one container.
pub(super) fn list_unknown_container_facts(container: &Container) -> Vec<UnknownFact> {
    let mut facts = UnknownFactList(Vec::new());
    add_unknown_container_facts(&mut facts, container);
    facts.0
}

fn add_unknown_container_facts(facts: &mut UnknownFactList, container: &Container) {
    if container.role == Role::Unknown {
        let needs = if let Delivery::Unknown(needs) = &container.delivery { Some(needs) } else { None };
        facts.add_fact_once_if_needs_is_some(FactName::Role, needs, &container.at);
    }
    if let Some((_, probe)) = container.probes.declared().find(|(_, probe)| probe.is_open && container.role.is_redis())
    {
        facts.add_fact_once_if_needs_is_some(
            FactName::Probes,
            describe_probe_number_written_as_string(probe).as_ref(),
            &probe.at,
        );
    }
    if container.role != Role::Server {
        return;
    }
    let Some(config) = &container.config else { return };
    facts.add_fact_once_if_needs_is_some(FactName::MaxmemoryBytes, config.maxmemory.needs(), &container.at);
    facts.add_fact_once_if_needs_is_some(FactName::MaxmemoryPolicy, config.maxmemory_policy.needs(), &container.at);
    facts.add_fact_once_if_needs_is_some(FactName::Persistence, config.persistence.needs(), &container.at);
    facts.add_fact_once_if_needs_is_some(
        FactName::Storage,
        container.storage.as_ref().and_then(Storage::needs),
        &container.at,
    );
}

/// Adds the memory request and limit to the list of unknown facts if a quantity is invalid, the namespace's default
/// limit can't be read, or a container's share of a Pod-level limit is unknown.
fn add_unknown_memory_facts(facts: &mut UnknownFactList, workload: &Workload) {
    let servers = workload.containers.iter().filter(|container| container.role_with_dragonfly_as_server().is_redis());
    let containers = servers.clone().flat_map(|redis| &redis.memory.malformed);
    if let Some(malformed) = containers.chain(&workload.pod_memory.malformed).next() {
        let needs = match malformed.wrong {
            Wrong::Open => Needs::thing("the amount that is filled in before it is applied")
                .with_custom_reason_for_unknown_fact("the request or limit is a placeholder"),
            _ => Needs::thing("an amount of memory that Kubernetes takes")
                .with_custom_reason_for_unknown_fact("the request or limit is not a valid quantity"),
        };
        facts.add_fact_once_if_needs_is_some(FactName::Memory, Some(&needs), &malformed.at);
    }
    for redis in servers.filter(|redis| redis.memory.limit_bytes().is_none()) {
        facts.add_fact_once_if_needs_is_some(FactName::Memory, redis.memory.default_unseen.as_ref(), &redis.at);
        if redis.memory.pod_limit.is_some() {
            let needs = Needs::thing("the memory limits of the containers that share the Pod's");
            facts.add_fact_once_if_needs_is_some(FactName::Memory, Some(&needs), &redis.at);
        }
    }
}

/// Returns the missing input for the first numeric field of a probe that is written as a string, such as
/// `timeoutSeconds: "5"`; `None` if there is no such field.
fn describe_probe_number_written_as_string(probe: &Probe) -> Option<Needs> {
    let (field, text) =
        NUMERIC_FIELDS.into_iter().find_map(|field| Some((field, probe.declared.get(field)?.as_str()?)))?;
    let needs = Needs::thing("an integer in {}").with(Name::Directive(field.to_owned()));
    Some(match text.parse::<u32>() {
        Ok(_) => needs.with_custom_reason_for_unknown_fact("{} is the string \"{}\"; remove the quotes").with(text),
        Err(_) if is_template_placeholder(text) => needs.with_custom_reason_for_unknown_fact("{} is a placeholder"),
        Err(_) => needs.with_custom_reason_for_unknown_fact("{} is not an integer, so Kubernetes rejects it"),
    })
}

struct UnknownFactList(Vec<UnknownFact>);

impl UnknownFactList {
    /// Records that `fact` is unknown for lack of the input `needs`. Does nothing if `needs` is `None` or the fact is
    /// already listed.
    fn add_fact_once_if_needs_is_some(&mut self, fact: FactName, needs: Option<&Needs>, at: &Pointer) {
        let Some(needs) = needs else { return };
        if !self.0.iter().any(|listed| listed.fact == fact) {
            self.0.push(UnknownFact { fact, needs: needs.clone(), at: at.clone() });
        }
    }
}
