//! The Helm chart: what it renders, and what Helm 3 and 4 make of that on a real API server.

mod lifecycle;
mod released;
mod rendering;
