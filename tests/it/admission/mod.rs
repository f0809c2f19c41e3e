//! What the engine answers to admission requests, without an API server, and the server that carries the answers.

mod bounds;
mod callers;
mod claims;
mod config_maps;
mod exceptions;
mod fairness;
mod hostile;
mod lives;
mod looked_up;
mod pods;
mod quotas;
mod ratchet;
mod secrets;
mod server;
mod services;
mod verdicts;
