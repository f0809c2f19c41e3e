//! `plimsoll rules`: prints a table of all rules.

use std::process::ExitCode;

use clap::Args;
use clap::builder::PossibleValuesParser;

use super::failure::CliError;
use super::output::print_report;
use crate::policy::{PROFILE_NAMES, Policies};
use crate::report::{Format, RuleTable};
use crate::rules;

#[derive(Debug, Args)]
pub(crate) struct RulesCommand {
    /// Only the rules of these groups; may be repeated.
    #[arg(short, long, value_name = "GROUP", value_delimiter = ',', value_parser = build_rule_group_parser())]
    group: Vec<String>,
    /// How the rules are printed.
    #[arg(short, long, value_name = "FORMAT", value_enum, default_value_t = Format::Text)]
    output: Format,
}

impl RulesCommand {
    /// Prints all rules with their actions in each shipped profile.
    pub(crate) fn run(&self) -> Result<ExitCode, CliError> {
        let mut rules = rules::all();
        rules.retain(|rule| self.group.is_empty() || self.group.iter().any(|group| group == rule.group));
        let table = RuleTable { rules, profiles: load_shipped_profiles()? };
        print_report(self.output, &table)?;
        Ok(ExitCode::SUCCESS)
    }
}

fn build_rule_group_parser() -> PossibleValuesParser {
    let mut groups: Vec<&str> = rules::entries().map(|entry| entry.info.group).collect();
    groups.dedup();
    PossibleValuesParser::new(groups)
}

/// Returns the shipped profiles with their names.
pub(crate) fn load_shipped_profiles() -> Result<Vec<(&'static str, Policies)>, CliError> {
    let mut profiles = Vec::new();
    for name in PROFILE_NAMES {
        profiles.push((name, load_profile(name)?));
    }
    Ok(profiles)
}

pub(super) fn load_profile(name: &str) -> Result<Policies, CliError> {
    Policies::profile(name).map_err(|error| CliError::Run(error.to_string()))
}
