//! `plimsoll explain`: the page of a rule, a profile or the rulesets.

use std::process::ExitCode;

use clap::Args;

use super::failure::CliError;
use super::output::print_text;
use super::rules::{load_profile, load_shipped_profiles};
use crate::policy::{PROFILE_NAMES, Ruleset};
use crate::report::{ExplainPage, RulePage};
use crate::rules::{self, NOTICES};

#[derive(Debug, Args)]
pub(crate) struct ExplainCommand {
    /// The id of a rule, a profile such as `resilient`, `profiles` or `rulesets`.
    #[arg(value_name = "NAME")]
    name: String,
}

impl ExplainCommand {
    /// Prints the documentation for the given name. For an unknown name, the error suggests similar names.
    pub(crate) fn run(&self) -> Result<ExitCode, CliError> {
        if let Some(topic) = find_profile_or_ruleset_topic(&self.name)? {
            print_text(&topic)?;
            return Ok(ExitCode::SUCCESS);
        }
        if let Some(notice) = rules::notice(&self.name) {
            print_text(notice)?;
            return Ok(ExitCode::SUCCESS);
        }
        if let Some((policy, _)) = self.name.strip_prefix("custom/").and_then(|rest| rest.split_once('/')) {
            let explanation = "is a custom rule: what it checks is in spec.customRules of RedisPolicy";
            return Err(CliError::Usage(format!("`{}` {explanation} {policy}", self.name)));
        }
        if rules::DELETED.contains(&self.name.as_str()) {
            return Err(CliError::Usage(format!("the rule `{}` has been deleted; CHANGELOG.md says why", self.name)));
        }
        let Some(entry) = rules::entry(&self.name) else {
            let similar_ids = find_similar_rule_or_topic_names(&self.name);
            let guess = if similar_ids.is_empty() {
                String::new()
            } else {
                format!(" did you mean {}?", similar_ids.join(" or "))
            };
            return Err(CliError::Usage(format!(
                "there is no rule `{}`;{guess} `plimsoll rules` lists them",
                self.name
            )));
        };
        print_text(&RulePage { rule: entry.info, profiles: load_shipped_profiles()? })?;
        Ok(ExitCode::SUCCESS)
    }
}

fn find_profile_or_ruleset_topic(name: &str) -> Result<Option<ExplainPage>, CliError> {
    let is_number = !name.is_empty() && name.parse::<Ruleset>().is_ok();
    if is_number || matches!(name, "ruleset" | "rulesets" | "latest") {
        return Ok(Some(ExplainPage::for_rulesets(Ruleset::CURRENT)));
    }
    Ok(match name {
        "profile" | "profiles" => Some(ExplainPage::for_all_profiles()),
        _ if PROFILE_NAMES.contains(&name) => Some(ExplainPage::for_profile(name, &load_profile(name)?)),
        _ => None,
    })
}

/// Returns up to three names of rules, notices or topics that resemble `name`, with the closest first.
fn find_similar_rule_or_topic_names(name: &str) -> Vec<&'static str> {
    let similarity = |id: &str| similar::TextDiff::from_chars(name, id).ratio();
    let known_ids = rules::entries().map(|entry| entry.info.id).chain(NOTICES.iter().map(|notice| notice.id));
    let known_ids = known_ids.chain(PROFILE_NAMES).chain(["profiles", "rulesets"]);
    let mut ids: Vec<(f32, &'static str)> = known_ids.map(|id| (similarity(id), id)).collect();
    ids.retain(|(similarity, _)| *similarity >= 0.6);
    ids.sort_by(|first, second| second.0.total_cmp(&first.0));
    ids.into_iter().take(3).map(|(_, id)| id).collect()
}
