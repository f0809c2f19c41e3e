//! Everything that a rule may read: the model, the workload's own object and the objects around it.
//!
//! A fact that the model lacks gets a small reader here, one file a topic. Readers run only when a rule asks.

mod cpu;
mod lists;
mod network_policies;
mod pod;
mod ports;
mod services;

pub(crate) use self::cpu::Millicores;
pub(crate) use self::lists::Scene;
