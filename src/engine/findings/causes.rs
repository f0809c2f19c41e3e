//! Groups the unknown facts of a workload by their cause, so that one cause makes one finding.

use crate::workload::{FactName, Needs, UnknownFact, Workload};

/// Returns each cause with the facts that it hides. The fact that stands for a cause gives the finding its identity:
/// maxmemory if it is among them, else the first.
pub(super) fn group_by_cause(workload: &Workload) -> Vec<(&UnknownFact, Vec<FactName>)> {
    let mut groups: Vec<(&UnknownFact, Vec<FactName>)> = Vec::new();
    for unknown in &workload.unknown {
        let cause = cause_of(workload, unknown);
        match groups.iter_mut().find(|(first, _)| first.needs == *cause) {
            // The message need not name what follows from the others.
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

/// An unknown topology follows from a configuration or a role that could not be seen.
fn cause_of<'a>(workload: &'a Workload, unknown: &'a UnknownFact) -> &'a Needs {
    if unknown.fact != FactName::Topology {
        return &unknown.needs;
    }
    let config = workload.servers().find_map(|server| server.config.as_ref()?.unseen.as_ref());
    let role = workload.unknown.iter().find(|other| other.fact == FactName::Role).map(|role| &role.needs);
    config.or(role).unwrap_or(&unknown.needs)
}
