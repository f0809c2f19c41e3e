//! What the tests share: running commands, building manifests, a namespace in memory, a real control plane.

pub(crate) mod attacks;
pub(crate) mod chart;
pub(crate) mod client;
pub(crate) mod command;
pub(crate) mod control_plane;
pub(crate) mod deployed;
pub(crate) mod floods;
pub(crate) mod growths;
pub(crate) mod left_out;
pub(crate) mod namespace;
pub(crate) mod operators;
pub(crate) mod plain;
pub(crate) mod plans;
pub(crate) mod policy;
pub(crate) mod random;
pub(crate) mod redis;
pub(crate) mod releases;
pub(crate) mod renewal;
pub(crate) mod repository;
pub(crate) mod said;
pub(crate) mod serving;
pub(crate) mod stalls;
pub(crate) mod statefulset;
pub(crate) mod terminal;
pub(crate) mod warning;
pub(crate) mod webhook;
