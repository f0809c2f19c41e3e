//! Everything that a rule may read: the model, the workload's own object and the objects around it.
//!
//! A fact that the model lacks gets a small reader here, one file a topic. Readers run only when a rule asks.

mod added;
mod answers;
mod auth;
mod auth_variables;
mod autoscalers;
mod budgets;
mod clients;
mod commands;
mod cpu;
mod data_set;
mod dragonfly;
mod endpoint;
mod hosts;
mod kept_data;
mod lists;
mod mesh;
mod monitors;
mod mounts;
mod network_policies;
mod peers;
mod pod;
mod ports;
mod probes;
mod reach;
mod replication;
mod resource;
mod scripts;
mod services;
mod state_files;
mod threads;
mod variables;
mod ways;

pub(crate) use self::answers::{Answer, Auth, Port};
pub(crate) use self::autoscalers::MemoryScaler;
pub(crate) use self::budgets::DisruptionBudget;
pub(crate) use self::commands::runs_bitnami_script;
pub(crate) use self::cpu::Millicores;
pub(crate) use self::dragonfly::{Dragonfly, Maxmemory as DragonflyMaxmemory, Threads as DragonflyThreads};
pub(crate) use self::endpoint::Endpoint;
pub(crate) use self::lists::Scene;
pub(crate) use self::monitors::Scraping;
pub(crate) use self::mounts::{MountedFile, mount_at};
pub(crate) use self::network_policies::Direction;
pub(crate) use self::peers::count_pods;
pub(crate) use self::probes::{ClientCall, Host, ProbeScript};
pub(crate) use self::reach::LocalOnly;
pub(crate) use self::replication::{StartsAs, keeps_nothing};
pub(crate) use self::scripts::{Commands, Scripts};
pub(crate) use self::services::{is_external, is_headless, is_internal_balancer, service_selects};
pub(crate) use self::threads::Threads;
pub(crate) use self::variables::Variable;
pub(crate) use self::ways::{Way, Written};
