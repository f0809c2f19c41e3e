//! What the rules say: each on its own example, all of them on whole releases, and the files that are written from them.

mod answers;
mod dated_facts;
pub(crate) mod down;
mod dragonfly;
pub(crate) mod examples;
mod expected;
mod generated;
mod lines;
mod logins;
pub(crate) mod outages;
mod recorded;
mod releases;
mod replication;
mod security;
mod services;
mod well_run;
