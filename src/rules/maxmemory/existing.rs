//! What a policy makes of servers that ran before it.

use schemars::JsonSchema;
use serde::Deserialize;

/// What becomes of a server that runs without a maxmemory set by Plimsoll, at a rollout that its user makes anyway.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum Existing {
    /// Nothing is derived.
    #[default]
    Keep,
    /// maxmemory is derived where that is not below the one before. Without one before, nothing is.
    Raise,
    /// maxmemory is derived as for a new server.
    AtRollout,
}
