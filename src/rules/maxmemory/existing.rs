//! A policy's setting for the maxmemory of servers that were running before the policy applied.

use schemars::JsonSchema;
use serde::Deserialize;

/// What becomes of a server that runs without a maxmemory set by Plimsoll, at a rollout that its user makes anyway.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Existing {
    /// A server without maxmemory gets none, and no request is raised.
    #[default]
    Keep,
    /// A maxmemory that is taken away is replaced. Without one before, nothing is derived. No request is raised.
    Raise,
    /// maxmemory is derived and the memory request is raised, as for a new server.
    AtRollout,
}
