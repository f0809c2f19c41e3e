//! Reports the overlays, charts and releases that could not be rendered, and rates how serious each failure is.

use std::collections::{BTreeMap, HashSet};

use super::obstacle::RenderError;
use super::reach::trail::ChangeStatus;
use super::sources::signs::RedisLikelihood;
use crate::manifests::unjudged_inputs::{MessageLevel, RedisEvidence, UnjudgedCause, UnjudgedInput, UnjudgedInputs};
use crate::yaml::{Diagnostic, Location};

pub(super) const OVERLAY_PART_TITLE: &str = "a part of the overlay";

/// An overlay, chart or release that could not be rendered.
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(super) struct UnrenderedInput {
    /// The name in messages, such as `the overlay` or `HelmRelease queue/redis`.
    pub(super) title: String,
    pub(super) location: Location,
    pub(super) redis_likelihood: RedisLikelihood,
    pub(super) obstacle: RenderError,
    /// The advice to show if different chart values may fix the failure to render; `None` otherwise.
    pub(super) advice: Option<String>,
    /// True for a release whose chart is not in the repository.
    pub(super) is_external: bool,
    /// True for a release whose chart is in the repository, or was found elsewhere.
    pub(super) has_chart: bool,
    /// True if the input mentions Redis only as a client would.
    pub(super) is_client: bool,
    /// True if Plimsoll guessed the values or the chart. The guess may be why rendering failed, so that is no error.
    pub(super) is_guessed: bool,
    pub(super) change_status: ChangeStatus,
}

/// Converts unrendered inputs to `UnjudgedInputs`. Inputs that lack the same tool share one message.
pub(super) fn convert_to_unjudged_inputs(mut inputs_to_report: Vec<UnrenderedInput>) -> UnjudgedInputs {
    // Several overlays may lack the same resource or chart, which is reported only once.
    let mut parts = HashSet::new();
    inputs_to_report.retain(|unrendered| {
        unrendered.title != OVERLAY_PART_TITLE
            || parts.insert((
                unrendered.location.file.clone(),
                unrendered.obstacle.clone(),
                unrendered.redis_likelihood.is_server_likely(),
            ))
    });
    UnjudgedInputs { all: group_messages_by_missing_tool(&inputs_to_report) }
}

fn group_messages_by_missing_tool(unrendered_inputs: &[UnrenderedInput]) -> Vec<UnjudgedInput> {
    let mut inputs = Vec::new();
    let mut by_tool: BTreeMap<&str, Vec<&UnrenderedInput>> = BTreeMap::new();
    for unrendered in unrendered_inputs {
        match unrendered.obstacle {
            RenderError::MissingTool(tool) if unrendered.may_involve_redis() => {
                by_tool.entry(tool).or_default().push(unrendered);
                if unrendered.needs_own_entry_in_reports() {
                    inputs.push(UnjudgedInput { level: MessageLevel::Folded, ..unrendered.to_unjudged_input(0) });
                }
            }
            RenderError::MissingTool(_) => {}
            // An unavailable external chart without evidence of Redis gets no message, because repositories have many
            // such releases.
            _ if unrendered.is_external_chart_unavailable_or_unsupported() && !unrendered.may_involve_redis() => {}
            _ => inputs.push(unrendered.to_unjudged_input(0)),
        }
    }
    for lacking_tool in by_tool.into_values() {
        if let Some(worst) = lacking_tool
            .iter()
            .rev()
            .max_by_key(|input| (input.redis_likelihood.is_server_likely(), input.redis_likelihood, !input.is_guessed))
        {
            let mut line = worst.to_unjudged_input(lacking_tool.len() - 1);
            line.is_reported &= !worst.needs_own_entry_in_reports();
            inputs.push(line);
        }
    }
    inputs
}

impl UnrenderedInput {
    /// Returns the record for an overlay, or a part of an overlay, that could not be rendered.
    pub(super) fn new(
        title: &str,
        location: Location,
        redis_likelihood: RedisLikelihood,
        obstacle: RenderError,
        change_status: ChangeStatus,
    ) -> Self {
        let is_client = redis_likelihood == RedisLikelihood::Mention;
        Self {
            title: title.to_owned(),
            location,
            redis_likelihood,
            obstacle,
            advice: None,
            is_external: false,
            has_chart: false,
            is_client,
            is_guessed: false,
            change_status,
        }
    }

    /// Converts this input to an `UnjudgedInput`, whose message also stands for `other_input_count` further inputs.
    fn to_unjudged_input(&self, other_input_count: usize) -> UnjudgedInput {
        let evidence = match self.redis_likelihood {
            RedisLikelihood::Server
            | RedisLikelihood::SwitchedOn
            | RedisLikelihood::Implied
            | RedisLikelihood::ImpliedMention => RedisEvidence::Server,
            RedisLikelihood::Mention if self.is_client && other_input_count == 0 => RedisEvidence::Client,
            RedisLikelihood::Mention => RedisEvidence::Mention,
            RedisLikelihood::Faint | RedisLikelihood::Absent => RedisEvidence::Absent,
        };
        let level = match evidence {
            RedisEvidence::Server if self.is_error() => MessageLevel::Error,
            RedisEvidence::Server => MessageLevel::Warning,
            RedisEvidence::Mention | RedisEvidence::Client => MessageLevel::Note,
            RedisEvidence::Absent => MessageLevel::Skipped,
        };
        let cause = match self.obstacle {
            RenderError::MissingTool(_) => UnjudgedCause::NeedsTool,
            RenderError::NeedsDownload(_) => UnjudgedCause::NeedsDownload,
            RenderError::Unsupported(_) | RenderError::OutsideBoundary(_) => UnjudgedCause::Unsupported,
            RenderError::Failed(_) | RenderError::MissingSource(_) => UnjudgedCause::Failed,
        };
        let is_reported = self.redis_likelihood.is_server_likely() || self.needs_own_entry_in_reports();
        UnjudgedInput {
            diagnostic: self.to_diagnostic(other_input_count),
            evidence,
            cause,
            level,
            is_reported,
            entry: None,
            title: Some(self.title.clone()),
            has_chart: self.has_chart,
        }
    }

    fn may_involve_redis(&self) -> bool {
        self.redis_likelihood >= RedisLikelihood::SwitchedOn
    }

    /// Returns true if reports list this input separately, even if it shares a message with others or only mentions
    /// Redis.
    fn needs_own_entry_in_reports(&self) -> bool {
        !self.is_guessed && self.may_involve_redis() && !self.is_error()
    }

    /// Returns true if a release's chart is outside the repository and is unavailable offline or unsupported. That is
    /// normal, unlike a missing tool or a Helm error.
    fn is_external_chart_unavailable_or_unsupported(&self) -> bool {
        self.is_external && !matches!(self.obstacle, RenderError::MissingTool(_) | RenderError::Failed(_))
    }

    fn is_error(&self) -> bool {
        self.redis_likelihood == RedisLikelihood::Server
            && !self.is_guessed
            && !self.is_external_chart_unavailable_or_unsupported()
    }

    fn to_diagnostic(&self, other_input_count: usize) -> Diagnostic {
        let (reason, help) = match &self.obstacle {
            RenderError::MissingTool(tool) => (format!("{tool} was not found on PATH"), Some("install it")),
            RenderError::NeedsDownload(subject) if subject.starts_with("chart ") => {
                (format!("{subject} must be downloaded"), Some("pass --allow-download or --charts DIR"))
            }
            RenderError::NeedsDownload(subject) => {
                (format!("{subject} must be downloaded"), Some("pass --allow-download"))
            }
            RenderError::MissingSource(source) => {
                (format!("{source} is not among the files"), Some("name its file too, and pass --allow-download"))
            }
            RenderError::OutsideBoundary(subject) => (
                format!("{subject} leads out of the repository"),
                Some("name that folder on the command line too; without git, name the top of the project"),
            ),
            RenderError::Unsupported(reason) => {
                (reason.clone(), self.advice.as_deref().or(Some("pipe its rendering to `plimsoll check -`")))
            }
            RenderError::Failed(reason) => (reason.clone(), self.advice.as_deref()),
        };
        let more = if other_input_count == 0 { String::new() } else { format!(" (and {other_input_count} more)") };
        let verdict = match self.redis_likelihood {
            RedisLikelihood::Server
            | RedisLikelihood::SwitchedOn
            | RedisLikelihood::Implied
            | RedisLikelihood::ImpliedMention => "may run Redis and is not judged",
            RedisLikelihood::Mention => "mentions Redis and is not judged",
            RedisLikelihood::Faint | RedisLikelihood::Absent => "shows no sign of Redis and is skipped",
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

    fn unrendered_without_helm(title: &str, sign: RedisLikelihood) -> UnrenderedInput {
        UnrenderedInput {
            change_status: ChangeStatus::default(),
            title: title.to_owned(),
            location: Location { file: "apps.yaml".into(), span: Span::empty_at(Position::START) },
            redis_likelihood: sign,
            obstacle: RenderError::MissingTool("helm"),
            advice: None,
            is_external: false,
            has_chart: false,
            is_client: false,
            is_guessed: false,
        }
    }

    #[test]
    fn groups_releases_that_lack_one_tool_but_reports_each() {
        let inputs = convert_to_unjudged_inputs(vec![
            unrendered_without_helm("a", RedisLikelihood::Implied),
            unrendered_without_helm("b", RedisLikelihood::Mention),
        ]);
        let lines = inputs.list_messages(&[MessageLevel::Note, MessageLevel::Warning]);
        assert!(matches!(&*lines, [line] if line.message.starts_with("a (and 1 more)")), "{lines:?}");
        let titles: Vec<_> =
            inputs.list_reported_inputs_except_errors().into_iter().filter_map(|input| input.title).collect();
        assert_eq!(titles, ["a", "b"]);
    }

    #[test]
    fn a_guess_that_does_not_render_is_reported_but_is_no_error() {
        let failed = |title, is_guessed| UnrenderedInput {
            is_guessed,
            obstacle: RenderError::Failed("a value is missing".to_owned()),
            ..unrendered_without_helm(title, RedisLikelihood::Server)
        };
        let inputs = convert_to_unjudged_inputs(vec![failed("a", true), failed("b", false)]);
        assert!(matches!(&*inputs.list_messages(&[MessageLevel::Error]), [line] if line.message.starts_with("b may")));
        let reported = inputs.list_reported_inputs_except_errors();
        assert!(matches!(&*reported, [input] if input.title.as_deref() == Some("a")), "{reported:?}");
    }

    #[test]
    fn a_guess_does_not_hide_the_error_of_a_missing_tool() {
        let inputs = convert_to_unjudged_inputs(vec![
            UnrenderedInput { is_guessed: true, ..unrendered_without_helm("a", RedisLikelihood::Server) },
            unrendered_without_helm("b", RedisLikelihood::Server),
        ]);
        let errors = inputs.list_messages(&[MessageLevel::Error]);
        assert!(matches!(&*errors, [line] if line.message.starts_with("b (and 1 more)")), "{errors:?}");
    }
}
