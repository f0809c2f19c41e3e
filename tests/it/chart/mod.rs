//! The Helm chart: what it renders, and what Helm 3 and 4 make of that on a real API server.

mod argo;
mod failure_policies;
mod lifecycle;
mod operations;
mod policies;
mod released;
mod rendering;
mod tutorial;
