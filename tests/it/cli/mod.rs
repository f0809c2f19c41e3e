//! The commands as a user runs them: exit codes, what goes to which stream, contracts.

mod audit;
mod cases;
mod check;
mod difference;
mod explain;
mod forecast;
mod formats;
mod hostile;
mod impact;
mod inspect;
mod kinds;
mod neighbours;
mod operator_commands;
mod operators;
mod page;
mod policy;
mod receivers;
mod report;
mod rulesets;
mod serve;
mod shell;
mod size;
mod suppressions;
mod trial;
mod wording;
mod working_setups;
