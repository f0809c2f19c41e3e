//! The changes that a rule advises, as data. They are worded here for manifests and operators' resources, and in `chart_fix`
//! for Helm values.

use super::maxmemory::size;
use crate::rules::scene::Millicores;

/// One way to mend a finding.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Remedy {
    /// A line of redis.conf. `needs` names the servers that know it, if not all do.
    SetDirective { name: &'static str, value: String, needs: Option<&'static str> },
    /// A line for a replica and for its master.
    SetDirectiveWithMaster { name: &'static str, value: String },
    /// A lower maxmemory, in bytes.
    LowerMaxmemory(u64),
    /// A higher memory limit, as a quantity.
    RaiseLimit(String),
    /// A higher memory request and limit, as a quantity.
    RaiseMemory(String),
    /// A memory limit that only the user can choose; `amount` says how. `is_first` if other fixes wait for it.
    ChooseLimit { amount: String, is_first: bool },
    /// A change of the memory limit that has to come before the fix.
    MendLimit { verb: &'static str, explanation: String },
    /// A memory request and limit of the same size.
    EqualMemory,
    /// A CPU request, with the limit that is too low for it.
    SetCpuRequest { request: Millicores, low_limit: Option<Millicores> },
    /// A CPU limit, in cores.
    SetCpuLimit(u64),
    /// The least size of a new claim, as a quantity.
    SetClaimSize { size: String, is_template: bool },
    /// Any other, which reads the same everywhere.
    Text(String),
}

/// The reason why a claim's size has to be right from the start.
pub(super) const IMMUTABLE_TEMPLATES: &str = "volumeClaimTemplates are immutable";

impl Remedy {
    pub(crate) fn directive(name: &'static str, value: impl Into<String>) -> Self {
        Self::SetDirective { name, value: value.into(), needs: None }
    }

    fn word(&self, resources: &str) -> String {
        match self {
            Self::SetDirective { name, value, needs: None } => format!("set `{name} {value}`"),
            Self::SetDirective { name, value, needs: Some(needs) } => format!("set `{name} {value}` ({needs})"),
            Self::SetDirectiveWithMaster { name, value } => format!("set `{name} {value}` here and on its master"),
            Self::LowerMaxmemory(bytes) => format!("lower maxmemory to {}", size::directive(*bytes)),
            Self::RaiseLimit(amount) => format!("raise the limit to {amount}"),
            Self::RaiseMemory(amount) => format!("raise the memory request and limit to {amount}"),
            Self::ChooseLimit { amount, is_first: true } => format!("first set {resources}.limits.memory to {amount}"),
            Self::ChooseLimit { amount, is_first: false } => format!("set {resources}.limits.memory to {amount}"),
            Self::MendLimit { verb, explanation } => format!("first {verb} the memory limit{explanation}"),
            Self::EqualMemory => {
                format!("set {resources}.requests.memory and {resources}.limits.memory to the same amount")
            }
            Self::SetCpuRequest { request, low_limit: None } => format!("request {request} of CPU"),
            Self::SetCpuRequest { request, low_limit: Some(limit) } => {
                format!("request {request} of CPU, and raise or remove the CPU limit of {limit}")
            }
            Self::SetCpuLimit(cores) => format!("raise the CPU limit to {cores}"),
            Self::SetClaimSize { size, is_template: true } => {
                format!("request {size} or more now; {IMMUTABLE_TEMPLATES}")
            }
            Self::SetClaimSize { size, is_template: false } => format!("request {size} or more"),
            Self::Text(text) => text.clone(),
        }
    }
}

/// Words a choice of remedies for the author of a manifest.
pub(super) fn word_for_manifest(remedies: &[Remedy]) -> String {
    word_for_fields(remedies, "resources")
}

/// Words it for an object that holds the container's requests and limits in another field, such as `spec.redis.resources`.
pub(crate) fn word_for_fields(remedies: &[Remedy], resources: &str) -> String {
    let choices: Vec<String> = remedies.iter().map(|remedy| remedy.word(resources)).collect();
    choices.join(", or ")
}
