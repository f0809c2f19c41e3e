//! The facts of a model that rest on assumptions, and the model without them.

use std::sync::Arc;

use super::assumption::{AssumedFact, Assumption};
use super::config::{Config, HiddenReading};
use super::fact::Fact;
use super::model::{Container, Workload};
use super::reading::Reading;
use super::role::Role;
use super::topology::Topology;
use super::unknown::{unknown_facts, unknown_facts_of};
use super::unknown_fact::{FactName, UnknownFact};
use crate::needs::Needs;

/// The name under which an assumption about the delivery of a directive is listed.
const DELIVERY: &str = "delivery";

/// The assumptions without which no line of a configuration is proved.
const OF_WHOLE_FILE: [Assumption; 3] = [Assumption::FirstStart, Assumption::Link, Assumption::LongPattern];

impl Workload {
    /// Lists the facts that rest on assumptions.
    pub(crate) fn assumed_facts(&self) -> impl Iterator<Item = &AssumedFact> {
        self.containers.iter().filter_map(|container| container.config.as_ref()).flat_map(|config| &config.assumed)
    }

    /// Returns true if a fact was read through a symbolic link.
    pub(crate) fn rests_on_link(&self) -> bool {
        self.assumed_facts().any(|assumed| assumed.assumptions.contains(&Assumption::Link))
    }

    /// Lists each assumption with the field that rests on it, once.
    pub(crate) fn assumptions(&self) -> Vec<(&'static str, Assumption)> {
        let mut pairs = Vec::new();
        for assumed in self.assumed_facts() {
            pairs.extend(assumed.assumptions.iter().map(|assumption| (assumed.unknown.fact.field(), *assumption)));
        }
        pairs.extend(self.servers().flat_map(Container::delivery_assumptions).map(|found| (DELIVERY, *found)));
        let mut listed = Vec::new();
        for pair in pairs {
            if !listed.contains(&pair) {
                listed.push(pair);
            }
        }
        listed
    }

    /// Returns the model with every assumed fact unknown again; `None` if nothing is assumed.
    pub(crate) fn without_assumptions(&self) -> Option<Self> {
        self.assumed_facts().next()?;
        let mut proven = self.clone();
        for container in &mut proven.containers {
            let assumed = container.config.as_mut().map(|config| std::mem::take(&mut config.assumed));
            for AssumedFact { unknown, assumptions } in assumed.unwrap_or_default() {
                if assumptions.iter().any(|assumption| OF_WHOLE_FILE.contains(assumption)) {
                    forget_file(container, &unknown);
                }
                match (unknown.fact, &mut proven.sentinels) {
                    (FactName::Topology, _) => proven.topology = Topology::Unknown,
                    (FactName::Quorum, Some(sentinels)) => {
                        sentinels.quorum = Fact::Unknown(unknown.needs.clone());
                        sentinels.masters.clear();
                    }
                    _ => forget(container, &unknown),
                }
                proven.unknown.push(unknown);
            }
        }
        if !proven.containers.iter().any(|container| container.role == Role::Sentinel) {
            proven.sentinels = None;
        }
        Some(proven)
    }

    /// Notes the reading in which Secrets hide their projected volumes.
    pub(super) fn keep_hidden_reading(&mut self, reading: Reading) {
        self.is_cut_short |= reading.is_cut_short();
        let hidden = reading.workload();
        let unknown = hidden.as_ref().map(|hidden| find_missing(&hidden.unknown, &self.unknown)).unwrap_or_default();
        for (index, container) in self.containers.iter_mut().enumerate() {
            let Some(config) = &mut container.config else { continue };
            let before = hidden.as_ref().and_then(|hidden| hidden.containers.get(index)?.config.clone());
            config.hidden_reading = Some(Arc::new(HiddenReading { config: before, unknown: unknown.clone() }));
        }
    }

    /// Returns the model in which Secrets hide their projected volumes; `None` if the Pod projects none.
    pub(crate) fn hidden_by_secrets(&self) -> Option<Self> {
        self.containers.iter().find_map(|container| container.config.as_ref()?.hidden_reading.as_ref())?;
        let mut model = self.clone();
        for container in &mut model.containers {
            let Some(config) = &mut container.config else { continue };
            let Some(hidden) = config.hidden_reading.take() else { continue };
            match &hidden.config {
                // The same files give the same configuration, which a caller may have amended since.
                Some(before) if before.files == config.files && before.unseen == config.unseen => {}
                Some(before) => config.clone_from(before),
                None => (container.role, container.config, container.storage) = (Role::Unknown, None, None),
            }
            for unknown in &hidden.unknown {
                match (unknown.fact, &mut model.sentinels) {
                    (FactName::Topology, _) => model.topology = Topology::Unknown,
                    (FactName::Storage, _) => container.storage = None,
                    (FactName::Quorum, Some(sentinels)) => {
                        sentinels.quorum = Fact::Unknown(unknown.needs.clone());
                        sentinels.masters.clear();
                    }
                    _ => {}
                }
            }
        }
        if !model.containers.iter().any(|container| container.role == Role::Sentinel) {
            model.sentinels = None;
        }
        Some(model)
    }

    /// Marks the configuration as assumed, for a start that fits the budget only by shortcuts. The budget decides what a
    /// released ruleset may deny, so a faster reading must not prove more.
    pub(super) fn rest_on_shortcuts(&mut self) {
        use FactName::{MaxmemoryBytes, MaxmemoryPolicy, Persistence, Quorum, Storage};
        let assumed: Vec<FactName> = self.assumed_facts().map(|assumed| assumed.unknown.fact).collect();
        for container in &mut self.containers {
            let mut facts = match container.role {
                Role::Sentinel => vec![Quorum],
                _ => vec![MaxmemoryBytes, MaxmemoryPolicy, Persistence, Storage],
            };
            if self.sentinels.is_none() {
                facts.push(FactName::Topology);
            }
            // A refusal leaves every fact unknown, and must not count as proved either.
            if !is_refused(container) {
                facts
                    .retain(|fact| !assumed.contains(fact) && self.unknown.iter().all(|unknown| unknown.fact != *fact));
            }
            let Some(config) = &mut container.config else { continue };
            config.rests_on_shortcuts = true;
            for fact in facts {
                let unknown = UnknownFact { fact, needs: Needs::Budget, at: container.at.clone() };
                config.assumed.push(AssumedFact { unknown, assumptions: vec![Assumption::LongPattern] });
            }
        }
    }

    /// Returns `self`, which was read with `assumptions`, if it knows more than the `proven` model and contradicts it nowhere.
    pub(super) fn filling_in(mut self, proven: &Self, assumptions: &[Assumption]) -> Option<Self> {
        let mut knows_more = false;
        let is_first_start = assumptions.contains(&Assumption::FirstStart);
        if is_first_start && proven.containers.iter().any(is_refused) {
            return None;
        }
        // A line that is fatal in a copied file does not speak against an empty volume.
        let may_refuse = is_first_start && !assumptions.contains(&Assumption::UndeclaredVariable);
        for (container, before) in self.containers.iter_mut().zip(&proven.containers) {
            if before.role == Role::Unknown && !container.role.is_redis() {
                container.clone_from(before);
                continue;
            }
            let is_new = before.role == Role::Unknown;
            let (unknown, unknown_before) = (unknown_facts_of(container), unknown_facts_of(before));
            let knows_less = !is_new && !find_missing(&unknown, &unknown_before).is_empty();
            let is_other_role = !is_new && container.role != before.role;
            if knows_less || is_other_role || (is_refused(container) && !is_refused(before) && !may_refuse) {
                return None;
            }
            let mut assumed = find_missing(&with_facts_of_role(unknown_before), &unknown);
            if is_first_start && assumed.is_empty() {
                assumed.extend(find_fact_of_file(container, before));
            }
            container.record_assumed(assumed, assumptions);
            let is_reached_now = container.has_delivery() && before.lacks_delivery();
            if let Some(config) = container.config.as_mut().filter(|_| is_reached_now) {
                config.delivery_assumptions.extend(assumptions);
                knows_more = true;
            }
        }
        self.unknown = unknown_facts(&self);
        let mut of_workload = find_missing(&proven.unknown, &self.unknown);
        of_workload.retain(|unknown| matches!(unknown.fact, FactName::Topology | FactName::Quorum));
        self.containers
            .iter_mut()
            .find(|container| container.role.is_redis())?
            .record_assumed(of_workload, assumptions);
        knows_more |= self.assumed_facts().next().is_some();
        knows_more.then_some(self)
    }
}

impl Container {
    /// Returns true if a server's configuration is known and has no bound, but Plimsoll has no place to write one.
    pub(super) fn lacks_delivery(&self) -> bool {
        let is_bound = |config: &Config| config.maxmemory.value().is_some_and(|setting| setting.value > 0);
        let config = self.config.as_ref().filter(|config| config.unseen.is_none() && !is_bound(config));
        self.role == Role::Server && config.is_some() && !self.has_delivery()
    }

    pub(super) fn record_assumed(&mut self, facts: Vec<UnknownFact>, assumptions: &[Assumption]) {
        let Some(config) = &mut self.config else { return };
        for unknown in facts {
            config.assumed.push(AssumedFact { unknown, assumptions: assumptions.to_vec() });
        }
    }
}

/// Adds the facts of a server to an unknown role: nothing was known of them either.
fn with_facts_of_role(mut unknown: Vec<UnknownFact>) -> Vec<UnknownFact> {
    use FactName::{MaxmemoryBytes, MaxmemoryPolicy, Persistence, Storage};
    if let Some(role) = unknown.iter().find(|unknown| unknown.fact == FactName::Role).cloned() {
        unknown.extend(
            [MaxmemoryBytes, MaxmemoryPolicy, Persistence, Storage].map(|fact| UnknownFact { fact, ..role.clone() }),
        );
    }
    unknown
}

/// Makes one fact of a container unknown.
fn forget(container: &mut Container, unknown: &UnknownFact) {
    if matches!(unknown.fact, FactName::Role | FactName::Storage) {
        container.storage = None;
    }
    if unknown.fact == FactName::Role {
        container.role = Role::Unknown;
        container.config = None;
    }
    if let Some(config) = &mut container.config {
        config.forget(unknown);
    }
}

/// Returns a fact that stands for a configuration file which only `container` has read, if no other fact does.
fn find_fact_of_file(container: &Container, before: &Container) -> Option<UnknownFact> {
    let needs = before.config.as_ref()?.unseen.clone()?;
    let fact = if container.role == Role::Sentinel { FactName::Quorum } else { FactName::Persistence };
    container.config.as_ref()?.unseen.is_none().then(|| UnknownFact { fact, needs, at: container.at.clone() })
}

/// Makes the lines of a file unknown that a kept volume may hold in another version, and with them what the server refuses.
fn forget_file(container: &mut Container, unknown: &UnknownFact) {
    // Facts of the whole workload are recorded with its first container.
    let is_own = match unknown.fact {
        FactName::Topology => false,
        FactName::Quorum => container.role == Role::Sentinel,
        _ => true,
    };
    if is_own && let Some(config) = &mut container.config {
        config.forget(unknown);
        config.problems.clear();
    }
}

/// Returns the facts that `others` does not have.
fn find_missing(facts: &[UnknownFact], others: &[UnknownFact]) -> Vec<UnknownFact> {
    facts.iter().filter(|one| others.iter().all(|other| other.fact != one.fact)).cloned().collect()
}

/// Returns true if the server would not start. An assumption that leads there is wrong.
fn is_refused(container: &Container) -> bool {
    container.config.iter().flat_map(|config| &config.problems).any(|problem| problem.certain)
}
