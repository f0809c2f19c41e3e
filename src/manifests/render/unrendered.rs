//! Reports the overlays, charts and releases that could not be rendered, and rates how serious each failure is.

use std::collections::{BTreeMap, HashSet};

use super::obstacle::Obstacle;
use super::reach::trail::Trail;
use super::sources::signs::Sign;
use crate::manifests::unjudged_inputs::{MessageLevel, RedisEvidence, UnjudgedCause, UnjudgedInput, UnjudgedInputs};
use crate::rules::Ruleset;
use crate::yaml::{Diagnostic, Location};

pub(super) const PART_TITLE: &str = "a part of the overlay";

/// An overlay, chart or release that could not be rendered.
pub(super) struct Unrendered {
    /// The name in messages, such as `the overlay` or `HelmRelease queue/redis`.
    pub(super) title: String,
    pub(super) location: Location,
    pub(super) sign: Sign,
    pub(super) obstacle: Obstacle,
    /// The advice for a failure that different chart values may fix.
    pub(super) advice: Option<String>,
    /// True for a release whose chart is not in the repository.
    pub(super) is_external: bool,
    /// True for a release whose chart is in the repository, or was found elsewhere.
    pub(super) has_chart: bool,
    /// True if the input mentions Redis only as a client would.
    pub(super) is_client: bool,
    /// The first ruleset under which this input can fail a run; `None` if that follows from the evidence for Redis
    /// alone.
    pub(super) since: Option<Ruleset>,
    pub(super) trail: Trail,
}

/// Converts unrendered inputs to `UnjudgedInputs`. Inputs that lack the same tool and have the same first ruleset share
/// one message.
pub(super) fn list_unrendered(mut inputs_to_report: Vec<Unrendered>) -> UnjudgedInputs {
    // Several overlays may lack the same part, which is reported only once.
    let mut parts = HashSet::new();
    inputs_to_report.retain(|unrendered| {
        unrendered.title != PART_TITLE
            || parts.insert((
                unrendered.location.file.clone(),
                unrendered.obstacle.clone(),
                unrendered.sign.is_likely(),
            ))
    });
    inputs_to_report.sort_by_key(|unrendered| unrendered.since);
    let mut inputs = UnjudgedInputs::default();
    for same_ruleset in inputs_to_report.chunk_by(|first, second| first.since == second.since) {
        let mut added = fold_by_tool(same_ruleset);
        added.sort_by_key(|input| input.level != MessageLevel::Error);
        for mut input in added {
            if input.level == MessageLevel::Error && input.since > Ruleset::FIRST {
                input.level = MessageLevel::Warning;
            }
            inputs.all.push(input);
        }
    }
    inputs
}

fn fold_by_tool(unrendered_inputs: &[Unrendered]) -> Vec<UnjudgedInput> {
    let mut inputs = Vec::new();
    let mut by_tool: BTreeMap<&str, Vec<&Unrendered>> = BTreeMap::new();
    for unrendered in unrendered_inputs {
        match unrendered.obstacle {
            Obstacle::MissingTool(tool) if unrendered.is_related() => {
                by_tool.entry(tool).or_default().push(unrendered);
                if unrendered.is_reported_singly() {
                    inputs.push(UnjudgedInput { level: MessageLevel::Folded, ..unrendered.to_input(0) });
                }
            }
            Obstacle::MissingTool(_) => {}
            // A repository has many releases, and most have nothing to do with Redis.
            _ if unrendered.is_expected() && !unrendered.is_related() => {}
            _ => inputs.push(unrendered.to_input(0)),
        }
    }
    for lacking_tool in by_tool.into_values() {
        if let Some(worst) =
            lacking_tool.iter().rev().max_by_key(|unrendered| (unrendered.sign.is_likely(), unrendered.sign))
        {
            let mut line = worst.to_input(lacking_tool.len() - 1);
            line.is_reported &= !worst.is_reported_singly();
            inputs.push(line);
        }
    }
    inputs
}

impl Unrendered {
    /// Returns the record for an overlay, or a part of an overlay, that could not be rendered.
    pub(super) fn new(title: &str, location: Location, sign: Sign, obstacle: Obstacle, trail: Trail) -> Self {
        let is_client = sign == Sign::Mention;
        Self {
            title: title.to_owned(),
            location,
            sign,
            obstacle,
            advice: None,
            is_external: false,
            has_chart: false,
            is_client,
            since: None,
            trail,
        }
    }

    /// Converts this input to an `UnjudgedInput`. `more_count` is the number of further inputs that its message stands
    /// for.
    fn to_input(&self, more_count: usize) -> UnjudgedInput {
        let evidence = match self.sign {
            Sign::Server | Sign::Implied | Sign::ImpliedMention => RedisEvidence::Server,
            Sign::Mention if self.is_client && more_count == 0 => RedisEvidence::Client,
            Sign::Mention => RedisEvidence::Mention,
            Sign::Faint | Sign::Absent => RedisEvidence::Absent,
        };
        let level = match evidence {
            RedisEvidence::Server if self.is_error() => MessageLevel::Error,
            RedisEvidence::Server => MessageLevel::Warning,
            RedisEvidence::Mention | RedisEvidence::Client => MessageLevel::Note,
            RedisEvidence::Absent => MessageLevel::Skipped,
        };
        let cause = match self.obstacle {
            Obstacle::MissingTool(_) => UnjudgedCause::NeedsTool,
            Obstacle::Download(_) => UnjudgedCause::NeedsDownload,
            Obstacle::Unsupported(_) | Obstacle::Outside(_) => UnjudgedCause::Unsupported,
            Obstacle::Failed(_) | Obstacle::MissingSource(_) => UnjudgedCause::Failed,
        };
        let since = match self.since {
            Some(since) => since,
            None if self.sign == Sign::Implied => Ruleset::V0_3,
            None => Ruleset::FIRST,
        };
        let is_reported = self.sign.is_likely() || self.is_reported_singly();
        UnjudgedInput {
            diagnostic: self.describe(more_count),
            evidence,
            cause,
            since,
            level,
            is_reported,
            entry: None,
            title: Some(self.title.clone()),
            has_chart: self.has_chart,
        }
    }

    fn is_related(&self) -> bool {
        self.sign >= Sign::Implied
    }

    /// Returns true if reports list this input separately, even if it shares a message with others or only mentions
    /// Redis.
    fn is_reported_singly(&self) -> bool {
        self.since.is_none() && self.is_related() && !self.is_error()
    }

    /// Returns true for a release with an external chart that can't be rendered offline. That is normal, like a
    /// resource of an unsupported operator.
    fn is_expected(&self) -> bool {
        self.is_external && !matches!(self.obstacle, Obstacle::MissingTool(_) | Obstacle::Failed(_))
    }

    fn is_error(&self) -> bool {
        self.sign == Sign::Server && !self.is_expected()
    }

    fn describe(&self, more_count: usize) -> Diagnostic {
        let (reason, help) = match &self.obstacle {
            Obstacle::MissingTool(tool) => (format!("{tool} was not found on PATH"), Some("install it")),
            Obstacle::Download(subject) if subject.starts_with("chart ") => {
                (format!("{subject} must be downloaded"), Some("pass --allow-download or --charts DIR"))
            }
            Obstacle::Download(subject) => (format!("{subject} must be downloaded"), Some("pass --allow-download")),
            Obstacle::MissingSource(source) => {
                (format!("{source} is not among the files"), Some("name its file too, and pass --allow-download"))
            }
            Obstacle::Outside(subject) => (
                format!("{subject} leads out of the repository"),
                Some("name that folder on the command line too; without git, name the top of the project"),
            ),
            Obstacle::Unsupported(reason) => {
                (reason.clone(), self.advice.as_deref().or(Some("pipe its rendering to `plimsoll check -`")))
            }
            Obstacle::Failed(reason) => (reason.clone(), self.advice.as_deref()),
        };
        let more = if more_count == 0 { String::new() } else { format!(" (and {more_count} more)") };
        let verdict = match self.sign {
            Sign::Server | Sign::Implied | Sign::ImpliedMention => "may run Redis and is not judged",
            Sign::Mention => "mentions Redis and is not judged",
            Sign::Faint | Sign::Absent => "shows no sign of Redis and is skipped",
        };
        let message = format!("{}{more} {verdict}: {reason}", self.title);
        let diagnostic = Diagnostic { message, help: help.map(str::to_owned), ..Diagnostic::default() };
        diagnostic.with_location(&self.location.file, self.location.span)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::yaml::{Position, Span};

    fn unrendered_without_helm(title: &str, sign: Sign, since: Option<Ruleset>) -> Unrendered {
        Unrendered {
            trail: Trail::default(),
            title: title.to_owned(),
            location: Location { file: "apps.yaml".into(), span: Span::at(Position::START) },
            sign,
            obstacle: Obstacle::MissingTool("helm"),
            advice: None,
            is_external: false,
            has_chart: false,
            is_client: false,
            since,
        }
    }

    #[test]
    fn groups_releases_that_lack_one_tool_but_reports_each() {
        let inputs = list_unrendered(vec![
            unrendered_without_helm("a", Sign::Implied, None),
            unrendered_without_helm("b", Sign::Mention, None),
        ]);
        let lines = inputs.list_messages(&[MessageLevel::Note, MessageLevel::Warning]);
        assert!(matches!(&*lines, [line] if line.message.starts_with("a (and 1 more)")), "{lines:?}");
        let rulesets: Vec<Ruleset> = inputs.list_passed_over().iter().map(|input| input.since).collect();
        assert_eq!(rulesets, [Ruleset::FIRST, Ruleset::V0_3]);
    }

    #[test]
    fn does_not_fail_on_a_server_of_a_later_ruleset() {
        let later = Ruleset((0, 5));
        let inputs = list_unrendered(vec![
            unrendered_without_helm("a", Sign::Server, Some(later)),
            unrendered_without_helm("b", Sign::Server, None),
        ]);
        assert!(matches!(&*inputs.list_messages(&[MessageLevel::Error]), [line] if line.message.starts_with("b may")));
        assert!(matches!(&*inputs.list_passed_over(), [input] if input.since == later));
    }
}
