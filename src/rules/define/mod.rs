//! What a rule is made of: its traits, metadata, parameters and inputs.

pub(super) mod configured;
pub(super) mod context;
pub(super) mod door;
pub(super) mod example;
pub(super) mod harm;
pub(super) mod info;
pub(super) mod input;
pub(super) mod live_check;
pub(super) mod notice;
pub(super) mod parameters;
pub(super) mod profile;
pub(super) mod registry;
pub(super) mod rule;
pub(super) mod rule_id;
pub(super) mod same_cause;
