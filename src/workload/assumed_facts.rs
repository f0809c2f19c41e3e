//! Tracks the facts of a model that depend on assumptions, and derives the model without those facts.

use super::assumption::{AssumedFact, ModelAssumption};
use super::config::Config;
use super::fact::Fact;
use super::model::{Container, Workload};
use super::role::Role;
use super::topology::Topology;
use super::unknown::{list_unknown_container_facts, list_unknown_facts};
use super::unknown_fact::{FactName, UnknownFact};

/// The name that reports list in place of a model field, such as `persistence`, if an assumption concerns a server's
/// delivery.
const DELIVERY: &str = "delivery";

/// The assumptions that affect a whole redis.conf: if one of them is false, any line of the file may differ.
const WHOLE_FILE_ASSUMPTIONS: [ModelAssumption; 2] = [ModelAssumption::FirstStart, ModelAssumption::SymlinkIsCopy];

impl Workload {
    /// Lists the facts of all containers that depend on assumptions.
    pub(crate) fn list_assumed_facts(&self) -> impl Iterator<Item = &AssumedFact> {
        self.containers.iter().filter_map(|container| container.config.as_ref()).flat_map(|config| &config.assumed)
    }

    /// Lists each distinct pair of a model field's name and an assumption that the field depends on.
    pub(crate) fn list_field_name_and_assumption_pairs(&self) -> Vec<(&'static str, ModelAssumption)> {
        let mut pairs = Vec::new();
        for assumed in self.list_assumed_facts() {
            pairs.extend(assumed.assumptions.iter().map(|assumption| (assumed.unknown.fact.field(), *assumption)));
        }
        pairs
            .extend(self.servers().flat_map(Container::delivery_assumptions).map(|assumption| (DELIVERY, *assumption)));
        let mut listed = Vec::new();
        for pair in pairs {
            if !listed.contains(&pair) {
                listed.push(pair);
            }
        }
        listed
    }

    /// Returns a copy of the model in which every assumed fact is unknown; `None` if no fact is assumed.
    pub(crate) fn to_model_with_assumed_facts_unknown(&self) -> Option<Self> {
        self.list_assumed_facts().next()?;
        let mut proven = self.clone();
        for container in &mut proven.containers {
            let assumed = container.config.as_mut().map(|config| std::mem::take(&mut config.assumed));
            for AssumedFact { unknown, assumptions } in assumed.unwrap_or_default() {
                if assumptions.iter().any(|assumption| WHOLE_FILE_ASSUMPTIONS.contains(assumption)) {
                    make_directives_unknown_and_drop_config_errors(container, &unknown);
                }
                match (unknown.fact, &mut proven.sentinels) {
                    (FactName::Topology, _) => proven.topology = Topology::Unknown,
                    (FactName::Quorum, Some(sentinels)) => {
                        sentinels.quorum = Fact::Unknown(unknown.needs.clone());
                        sentinels.masters.clear();
                    }
                    _ => make_fact_unknown(container, &unknown),
                }
                proven.unknown.push(unknown);
            }
        }
        if !proven.containers.iter().any(|container| container.role == Role::Sentinel) {
            proven.sentinels = None;
        }
        Some(proven)
    }

    /// Compares `self`, a model built with `assumptions`, with `model_without_assumptions`, the model built without
    /// them. Returns `self` with its additional facts marked as assumed; `None` if it contradicts
    /// `model_without_assumptions`, loses a fact or adds none.
    pub(super) fn mark_added_facts_assumed_or_reject_model(
        mut self,
        model_without_assumptions: &Self,
        assumptions: &[ModelAssumption],
    ) -> Option<Self> {
        let mut adds_facts = false;
        let is_first_start = assumptions.contains(&ModelAssumption::FirstStart);
        if is_first_start && model_without_assumptions.containers.iter().any(has_certain_config_error) {
            return None;
        }
        // When assuming a first start, with no older redis.conf on the volume, a line that the server newly rejects in
        // a copied file is a real error. It is not evidence that the assumption is wrong.
        let may_refuse = is_first_start && !assumptions.contains(&ModelAssumption::UndeclaredVariableIsUnset);
        for (container, before) in self.containers.iter_mut().zip(&model_without_assumptions.containers) {
            if before.role == Role::Unknown && !container.role.is_redis() {
                container.clone_from(before);
                continue;
            }
            let is_new = before.role == Role::Unknown;
            let (unknown, unknown_before) =
                (list_unknown_container_facts(container), list_unknown_container_facts(before));
            let loses_facts = !is_new && !subtract_unknown_facts(&unknown, &unknown_before).is_empty();
            // Dragonfly loses its role if the assumptions reveal a Redis server beside it.
            let is_other_role = !is_new && container.role != before.role && before.role != Role::Dragonfly;
            if loses_facts
                || is_other_role
                || (has_certain_config_error(container) && !has_certain_config_error(before) && !may_refuse)
            {
                return None;
            }
            let mut assumed = subtract_unknown_facts(&add_server_facts_if_role_is_unknown(unknown_before), &unknown);
            if is_first_start && assumed.is_empty() {
                assumed.extend(find_fact_if_only_assumptions_reveal_config(container, before));
            }
            container.record_assumed_facts(assumed, assumptions);
            let gains_delivery = container.has_writable_delivery() && before.is_server_lacking_maxmemory_and_delivery();
            if gains_delivery && let Some(config) = &mut container.config {
                config.delivery_assumptions.extend(assumptions);
                adds_facts = true;
            }
        }
        self.unknown = list_unknown_facts(&self);
        let mut workload_facts = subtract_unknown_facts(&model_without_assumptions.unknown, &self.unknown);
        workload_facts.retain(|unknown| matches!(unknown.fact, FactName::Topology | FactName::Quorum));
        self.containers
            .iter_mut()
            .find(|container| container.role.is_redis())?
            .record_assumed_facts(workload_facts, assumptions);
        adds_facts |= self.list_assumed_facts().next().is_some();
        adds_facts.then_some(self)
    }
}

impl Container {
    /// Returns true if the container is a server whose configuration is known and sets no maxmemory above 0, and
    /// Plimsoll has no delivery through which to set one.
    pub(crate) fn is_server_lacking_maxmemory_and_delivery(&self) -> bool {
        let is_bound = |config: &Config| config.maxmemory.value().is_some_and(|setting| setting.value > 0);
        let config = self.config.as_ref().filter(|config| config.unseen.is_none() && !is_bound(config));
        self.role == Role::Server && config.is_some() && !self.has_writable_delivery()
    }

    pub(super) fn record_assumed_facts(&mut self, facts: Vec<UnknownFact>, assumptions: &[ModelAssumption]) {
        let Some(config) = &mut self.config else { return };
        for unknown in facts {
            config.assumed.push(AssumedFact { unknown, assumptions: assumptions.to_vec() });
        }
    }
}

/// Adds maxmemory, its policy, persistence and storage to a container's unknown facts, if the container's role (server,
/// Sentinel, exporter and so on) is unknown.
fn add_server_facts_if_role_is_unknown(mut unknown: Vec<UnknownFact>) -> Vec<UnknownFact> {
    use FactName::{MaxmemoryBytes, MaxmemoryPolicy, Persistence, Storage};
    if let Some(role) = unknown.iter().find(|unknown| unknown.fact == FactName::Role).cloned() {
        unknown.extend(
            [MaxmemoryBytes, MaxmemoryPolicy, Persistence, Storage].map(|fact| UnknownFact { fact, ..role.clone() }),
        );
    }
    unknown
}

fn make_fact_unknown(container: &mut Container, unknown: &UnknownFact) {
    if matches!(unknown.fact, FactName::Role | FactName::Storage) {
        container.storage = None;
    }
    if unknown.fact == FactName::Role {
        container.role = Role::Unknown;
        container.config = None;
    }
    if let Some(config) = &mut container.config {
        config.make_fact_and_other_directives_unknown(unknown);
    }
}

/// Returns the fact to mark as assumed (a Sentinel's quorum, or else persistence) if a container's configuration file
/// is readable only with assumptions; `None` if it is readable without them, or not even with them.
fn find_fact_if_only_assumptions_reveal_config(
    with_assumptions: &Container,
    without_assumptions: &Container,
) -> Option<UnknownFact> {
    let needs = without_assumptions.config.as_ref()?.unseen.clone()?;
    let fact = if with_assumptions.role == Role::Sentinel { FactName::Quorum } else { FactName::Persistence };
    with_assumptions.config.as_ref()?.unseen.is_none().then(|| UnknownFact {
        fact,
        needs,
        at: with_assumptions.at.clone(),
    })
}

/// Makes a configuration file's directives unknown and drops its errors, since a persistent volume may contain another
/// version of the file.
fn make_directives_unknown_and_drop_config_errors(container: &mut Container, unknown: &UnknownFact) {
    // An assumed topology or quorum is recorded on the workload's first Redis container, but may come from another
    // container's configuration file. It then casts no doubt on this container's file.
    let is_own = match unknown.fact {
        FactName::Topology => false,
        FactName::Quorum => container.role == Role::Sentinel,
        _ => true,
    };
    if is_own && let Some(config) = &mut container.config {
        config.make_fact_and_other_directives_unknown(unknown);
        config.problems.clear();
    }
}

/// Returns the entries of `facts` whose fact name does not occur in `excluded`.
fn subtract_unknown_facts(facts: &[UnknownFact], excluded: &[UnknownFact]) -> Vec<UnknownFact> {
    facts.iter().filter(|unknown| excluded.iter().all(|other| other.fact != unknown.fact)).cloned().collect()
}

/// Returns true if the container's server certainly rejects its configuration at startup.
fn has_certain_config_error(container: &Container) -> bool {
    container.config.iter().flat_map(|config| &config.problems).any(|problem| problem.certain)
}
