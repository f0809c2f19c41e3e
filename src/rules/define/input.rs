//! The input that a rule needs in order to report anything. The notice about an unknown fact lists the rules that could
//! not run without it.

use crate::rules::scene::{Scene, Tristate};
use crate::workload::FactName;

/// The input without which a rule reports nothing. Each rule declares it in its `RuleInfo`.
#[derive(Debug, Clone, Copy)]
pub(crate) enum RequiredRuleInput {
    Fact(FactName),
    /// The knowledge of whether each server requires a password.
    Password,
    /// All the lines of each server's configuration.
    Configuration,
}

impl RequiredRuleInput {
    /// Returns true if this input is unknown for the same reason as `unknown_facts`, such as an unreadable ConfigMap.
    pub(crate) fn is_unknown_for_same_reason_as(self, unknown_facts: &[FactName], scene: &Scene) -> bool {
        use FactName::{MaxmemoryBytes, MaxmemoryPolicy, Persistence};
        let is_of_configuration =
            unknown_facts.iter().any(|fact| matches!(fact, MaxmemoryBytes | MaxmemoryPolicy | Persistence));
        let mut servers = scene.workload().servers();
        match self {
            Self::Fact(fact) => unknown_facts.contains(&fact),
            Self::Password => {
                is_of_configuration && servers.any(|server| scene.ports_and_auth(server).password == Tristate::Unknown)
            }
            Self::Configuration => {
                is_of_configuration && servers.flat_map(|server| &server.config).any(|config| config.unseen.is_some())
            }
        }
    }
}
