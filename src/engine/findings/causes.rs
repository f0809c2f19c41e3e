//! Groups the unknown facts of a workload by their cause, so that each cause produces only one finding.

use crate::workload::{FactName, Needs, UnknownFact, Workload};

/// Returns, for each missing input, a representative unknown fact and the names of the facts that the input leaves
/// unknown. The representative gives the finding its identity. It is maxmemory if that is in the group, and otherwise
/// the first fact.
pub(super) fn group_unknown_facts_by_cause(workload: &Workload) -> Vec<(&UnknownFact, Vec<FactName>)> {
    let mut groups: Vec<(&UnknownFact, Vec<FactName>)> = Vec::new();
    for unknown in &workload.unknown {
        let cause = find_cause_of_unknown_fact(workload, unknown);
        match groups.iter_mut().find(|(first, _)| first.needs == *cause) {
            // An unknown topology follows from the group's other unknown facts, so the message omits it.
            Some(_) if unknown.fact == FactName::Topology => {}
            Some((first, facts)) => {
                facts.push(unknown.fact);
                if unknown.fact == FactName::MaxmemoryBytes {
                    *first = unknown;
                }
            }
            None => groups.push((unknown, vec![unknown.fact])),
        }
    }
    groups
}

/// Returns the missing input that makes `unknown` unknown. An unknown topology is attributed to an unreadable
/// configuration or an unknown role, if the workload has either.
fn find_cause_of_unknown_fact<'a>(workload: &'a Workload, unknown: &'a UnknownFact) -> &'a Needs {
    if unknown.fact != FactName::Topology {
        return &unknown.needs;
    }
    let config = workload.servers().find_map(|server| server.config.as_ref()?.unseen.as_ref());
    let role = workload.unknown.iter().find(|other| other.fact == FactName::Role).map(|role| &role.needs);
    config.or(role).unwrap_or(&unknown.needs)
}
