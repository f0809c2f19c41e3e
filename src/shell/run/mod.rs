//! The interpreter that runs a container's scripts to find the servers that they start and the files that they write.
#![allow(clippy::option_option, reason = "the outer one is a path that has ended, the inner one what is known")]

mod absent;
mod arrays;
mod braces;
mod branches;
mod breadth;
mod builtins;
pub(crate) mod call;
pub(crate) mod clients;
mod conditions;
pub(crate) mod content;
mod copies;
mod copy;
mod declare;
mod field;
pub(crate) mod files;
pub(crate) mod interpreter;
mod jumps;
mod known;
mod lists;
mod loops;
pub(crate) mod names;
mod parameters;
pub(crate) mod paths;
mod pipes;
mod programs;
mod reading;
mod redirects;
pub(crate) mod searching;
mod sed;
mod servers;
pub(crate) mod shared;
mod simple;
mod sourcing;
mod spending;
mod splitting;
pub(crate) mod start;
pub(crate) mod state;
mod state_join;
mod streams;
#[cfg(test)]
mod tests;
mod tools;
mod words;
pub(crate) mod world;
pub(crate) mod wrappers;
mod writing;
