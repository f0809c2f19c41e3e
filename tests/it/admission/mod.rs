//! What the engine answers to admission requests, without an API server, and the server that carries the answers.

mod bounds;
mod brought_back;
mod callers;
mod chart_values;
mod claims;
mod config_maps;
mod dry_runs;
mod exceptions;
mod fairness;
mod hostile;
mod kinds;
mod listening;
mod lives;
mod looked_up;
mod old_data;
mod operators;
mod pods;
mod quotas;
mod ratchet;
mod scheduling;
mod secrets;
mod sentinels;
mod server;
mod services;
mod startup_probe;
mod verdicts;
