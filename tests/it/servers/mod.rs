//! Servers by their version: real ones against what the tables were made from, and releases whose image decides.

mod added;
mod down;
pub(crate) mod live;
mod outages;
mod probes;
mod releases;
