//! Collects the facts that are unknown in the model of a workload.

use super::model::{Container, Delivery, Workload};
use super::placeholder::is_to_be_filled_in;
use super::probes::{NUMBERS, Probe};
use super::resources::Wrong;
use super::role::Role;
use super::storage::Storage;
use super::topology::Topology;
use super::unknown_fact::{FactName, UnknownFact};
use crate::kubernetes::Pointer;
use crate::needs::{Name, Needs};

/// Lists the unknown facts of a workload, each once.
pub(crate) fn unknown_facts(workload: &Workload) -> Vec<UnknownFact> {
    let mut facts = Facts(Vec::new());
    if workload.is_dragonfly() {
        // Dragonfly's maxmemory is in flags that the model does not store, so the earlier result is kept. No rule reads
        // Dragonfly's other facts.
        facts.0.extend(workload.unknown.iter().filter(|unknown| unknown.fact == FactName::MaxmemoryBytes).cloned());
        add_memory(&mut facts, workload);
        return facts.0;
    }
    for container in &workload.containers {
        add_container(&mut facts, container);
    }
    let root = Pointer::root();
    add_memory(&mut facts, workload);
    facts.add(FactName::Replicas, workload.replicas.needs(), &Pointer::new("/spec/replicas"));
    if let Some(sentinels) = &workload.sentinels {
        facts.add(FactName::Quorum, sentinels.quorum.needs(), &root);
        if sentinels.count.is_none() && workload.replicas.value().is_none() {
            facts.add(FactName::Sentinels, Some(&Needs::answer("how many Pods like this there are")), &root);
        } else if sentinels.known().is_none() {
            facts.add(FactName::Sentinels, Some(&Needs::answer("which other Sentinels watch its master")), &root);
        }
    }
    if let Some(governing) = &workload.governing {
        facts.add(FactName::GoverningServiceHeadless, governing.service.needs(), &Pointer::new("/spec/serviceName"));
    }
    facts.add(FactName::DisruptionBudgets, workload.disruption_budgets.needs(), &root);
    if workload.topology == Topology::Unknown {
        facts.add(FactName::Topology, Some(&Needs::thing("the configuration of its servers")), &root);
    }
    facts.0
}

/// Lists the unknown facts of one container.
pub(super) fn unknown_facts_of(container: &Container) -> Vec<UnknownFact> {
    let mut facts = Facts(Vec::new());
    add_container(&mut facts, container);
    facts.0
}

fn add_container(facts: &mut Facts, container: &Container) {
    if container.role == Role::Unknown {
        let needs = if let Delivery::Unknown(needs) = &container.delivery { Some(needs) } else { None };
        facts.add(FactName::Role, needs, &container.at);
    }
    if let Some((_, probe)) = container.probes.declared().find(|(_, probe)| probe.is_open && container.role.is_redis())
    {
        facts.add(FactName::Probes, explain_string_number(probe).as_ref(), &probe.at);
    }
    if container.role != Role::Server {
        return;
    }
    let Some(config) = &container.config else { return };
    facts.add(FactName::MaxmemoryBytes, config.maxmemory.needs(), &container.at);
    facts.add(FactName::MaxmemoryPolicy, config.maxmemory_policy.needs(), &container.at);
    facts.add(FactName::Persistence, config.persistence.needs(), &container.at);
    facts.add(FactName::Storage, container.storage.as_ref().and_then(Storage::needs), &container.at);
}

/// Marks the memory as unknown if a quantity is invalid, a default limit is unseen, or a Pod-level limit is shared
/// between containers in unknown parts.
fn add_memory(facts: &mut Facts, workload: &Workload) {
    let servers = workload.containers.iter().filter(|container| container.shown_role().is_redis());
    let containers = servers.clone().flat_map(|redis| &redis.memory.malformed);
    if let Some(malformed) = containers.chain(&workload.pod_memory.malformed).next() {
        let needs = match malformed.wrong {
            Wrong::Open => Needs::thing("the amount that is filled in before it is applied")
                .because("the request or limit is a placeholder"),
            _ => Needs::thing("an amount of memory that Kubernetes takes")
                .because("the request or limit is not a valid quantity"),
        };
        facts.add(FactName::Memory, Some(&needs), &malformed.at);
    }
    for redis in servers.filter(|redis| redis.memory.limit_bytes().is_none()) {
        facts.add(FactName::Memory, redis.memory.default_unseen.as_ref(), &redis.at);
        if redis.memory.pod_limit.is_some() {
            let needs = Needs::thing("the memory limits of the containers that share the Pod's");
            facts.add(FactName::Memory, Some(&needs), &redis.at);
        }
    }
}

/// Returns the `Needs` that describes the first numeric field of a probe that is written as a string.
fn explain_string_number(probe: &Probe) -> Option<Needs> {
    let (field, text) = NUMBERS.into_iter().find_map(|field| Some((field, probe.declared.get(field)?.as_str()?)))?;
    let needs = Needs::thing("an integer in {}").with(Name::Directive(field.to_owned()));
    Some(match text.parse::<u32>() {
        Ok(_) => needs.because("{} is the string \"{}\"; remove the quotes").with(text),
        Err(_) if is_to_be_filled_in(text) => needs.because("{} is a placeholder"),
        Err(_) => needs.because("{} is not an integer, so Kubernetes rejects it"),
    })
}

struct Facts(Vec<UnknownFact>);

impl Facts {
    /// Adds `fact` as unknown, unless `needs` is `None` or the fact is already listed.
    fn add(&mut self, fact: FactName, needs: Option<&Needs>, at: &Pointer) {
        let Some(needs) = needs else { return };
        if !self.0.iter().any(|listed| listed.fact == fact) {
            self.0.push(UnknownFact { fact, needs: needs.clone(), at: at.clone() });
        }
    }
}
