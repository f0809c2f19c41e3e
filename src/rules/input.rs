//! The input without which a rule is silent. The finding about an unknown fact names such rules.

use super::scene::{Answer, Scene};
use crate::workload::FactName;

/// The input of a rule, named in its `RuleTraits`.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Input {
    Fact(FactName),
    /// Whether each server demands a password.
    Password,
    /// All the lines of each server's configuration.
    Configuration,
}

impl Input {
    /// Returns true if the cause that hides `facts` hides this input too.
    pub(crate) fn is_hidden_with(self, facts: &[FactName], scene: &Scene) -> bool {
        use FactName::{MaxmemoryBytes, MaxmemoryPolicy, Persistence};
        let is_of_configuration =
            facts.iter().any(|fact| matches!(fact, MaxmemoryBytes | MaxmemoryPolicy | Persistence));
        let mut servers = scene.workload().servers();
        match self {
            Self::Fact(fact) => facts.contains(&fact),
            Self::Password => {
                is_of_configuration && servers.any(|server| scene.auth(server).password == Answer::Unknown)
            }
            Self::Configuration => {
                is_of_configuration && servers.flat_map(|server| &server.config).any(|config| config.unseen.is_some())
            }
        }
    }
}
