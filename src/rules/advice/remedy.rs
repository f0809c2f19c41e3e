//! The options that a rule advises for a finding, as data: suggestions with edits, and decisions for the user.

use crate::kubernetes::ObjectRef;
use crate::operators::Component;
use crate::rules::advice::precaution::Precaution;
use crate::rules::advice::step::{AdviceStep, format_steps_as_sentence, resources_field_name};
use crate::rules::define::context::{Context, Lifecycle};
use crate::rules::define::door::Door;

/// One option for resolving a finding: a suggestion with concrete edits, or a decision that the user has to make.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum AdviceOption {
    Suggestion(Suggestion),
    Decision(Decision),
}

/// Concrete edits that resolve a finding, with the precautions to take first.
#[derive(Debug, Clone, PartialEq, Default)]
pub(crate) struct Suggestion {
    pub(crate) steps: Vec<AdviceStep>,
    pub(crate) precautions: Vec<Precaution>,
    /// A condition that only the user can confirm. `plimsoll fix` never applies a suggestion that has a condition.
    pub(crate) condition: Option<String>,
    /// True if the suggestion is sound advice, but `plimsoll fix` should not apply it on its own.
    pub(crate) is_left_to_user: bool,
    /// A reason or a cost, which is printed in parentheses after the suggestion.
    pub(in crate::rules) note: Option<String>,
    audience: PrecautionAudience,
}

/// The kind of user who reads a suggestion's precautions, which decides how they are phrased.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
enum PrecautionAudience {
    /// The author of manifest files. Files don't show whether the server is deployed, so precautions are conditional.
    #[default]
    FileAuthor,
    ClusterAdmin,
    /// The sender of an admission request, who gets the brief form of the precautions.
    RequestSender,
}

/// A change for which the user has to supply something: a size, a Secret, an image, or knowledge of the application.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Decision {
    /// The user must choose a memory limit. `amount` describes how, and `is_first` is true if other fixes need the
    /// limit. `bytes` is the size that `amount` names, if any.
    ChooseLimit { amount: String, bytes: Option<u64>, is_first: bool },
    /// The user must change the memory limit before the fix can be applied.
    ChangeLimit { verb: &'static str, explanation: String },
    /// The user must set the memory request and limit to the same size.
    EqualRequestAndLimit,
    /// Any other decision, as a fixed text that does not depend on the kind of object.
    Other(String),
}

impl Suggestion {
    pub(crate) fn new(steps: Vec<AdviceStep>) -> Self {
        Self { steps, ..Self::default() }
    }

    pub(crate) fn with_condition(mut self, condition: impl Into<String>) -> Self {
        self.condition = Some(condition.into());
        self
    }

    pub(crate) fn with_note(mut self, note: impl Into<String>) -> Self {
        self.note = Some(note.into());
        self
    }

    /// Adds the precautions that are needed to apply the suggestion to the running workload, and sets their audience.
    /// For a create at admission, the precautions that concern only a running server are dropped.
    pub(in crate::rules) fn add_required_precautions(&mut self, context: &Context, workload: Option<&ObjectRef>) {
        self.precautions.extend(self.steps.iter().filter_map(|step| Precaution::required_before_step(step, workload?)));
        self.precautions.dedup();
        self.audience = match context.door {
            Door::Files => PrecautionAudience::FileAuthor,
            Door::Cluster => PrecautionAudience::ClusterAdmin,
            Door::Admission => PrecautionAudience::RequestSender,
        };
        if context.door == Door::Admission && context.old.is_none() {
            self.precautions.retain(|precaution| match precaution {
                Precaution::Delete(object, _) | Precaution::DropRollingUpdate(object) => Some(object) != workload,
                _ => context.lifecycle == Lifecycle::MayHoldData,
            });
        }
    }

    /// Formats the suggestion's edits, without its condition, precautions and note.
    pub(crate) fn format_edits(&self, component: Option<&Component>) -> String {
        format_steps_as_sentence(&self.steps, component)
    }

    /// Formats the suggestion's condition, precautions and edits, without its note.
    pub(in crate::rules) fn format_with_condition_and_precautions(&self, component: Option<&Component>) -> String {
        let mut conditions = Vec::from_iter(self.condition.as_ref().map(|condition| format!("if {condition}")));
        let mut instructions = self.format_edits(component);
        if !self.precautions.is_empty() {
            let precautions: Vec<String> = self
                .precautions
                .iter()
                .map(|precaution| precaution.format_instruction(self.audience == PrecautionAudience::RequestSender))
                .collect();
            if self.audience == PrecautionAudience::FileAuthor {
                conditions.push("if it is deployed".to_owned());
            }
            instructions = format!("first {}; then {instructions}", precautions.join(" and "));
        }
        if conditions.is_empty() { instructions } else { format!("{}, {instructions}", conditions.join(": ")) }
    }
}

impl Decision {
    /// Formats the decision as an instruction. `resources_field` is the path of the field that has the container's
    /// requests and limits.
    pub(in crate::rules) fn format_instruction(&self, resources_field: &str) -> String {
        match self {
            Self::ChooseLimit { amount, is_first: true, .. } => {
                format!("first set {resources_field}.limits.memory to {amount}")
            }
            Self::ChooseLimit { amount, is_first: false, .. } => {
                format!("set {resources_field}.limits.memory to {amount}")
            }
            Self::ChangeLimit { verb, explanation } => format!("first {verb} the memory limit{explanation}"),
            Self::EqualRequestAndLimit => {
                format!("set {resources_field}.requests.memory and {resources_field}.limits.memory to the same amount")
            }
            Self::Other(text) => text.clone(),
        }
    }
}

impl AdviceOption {
    pub(crate) fn from_decision_text(text: impl Into<String>) -> Self {
        Self::Decision(Decision::Other(text.into()))
    }

    pub(crate) fn as_suggestion(&self) -> Option<&Suggestion> {
        match self {
            Self::Suggestion(suggestion) => Some(suggestion),
            Self::Decision(_) => None,
        }
    }
}

impl AdviceStep {
    pub(crate) fn suggest_with_condition(self, condition: impl Into<String>) -> Suggestion {
        Suggestion::new(vec![self]).with_condition(condition)
    }

    pub(crate) fn suggest_with_note(self, note: impl Into<String>) -> Suggestion {
        Suggestion::new(vec![self]).with_note(note)
    }
}

impl From<AdviceStep> for AdviceOption {
    fn from(step: AdviceStep) -> Self {
        vec![step].into()
    }
}

impl From<Vec<AdviceStep>> for AdviceOption {
    fn from(steps: Vec<AdviceStep>) -> Self {
        Suggestion::new(steps).into()
    }
}

impl From<Suggestion> for AdviceOption {
    fn from(suggestion: Suggestion) -> Self {
        Self::Suggestion(suggestion)
    }
}

impl From<Decision> for AdviceOption {
    fn from(decision: Decision) -> Self {
        Self::Decision(decision)
    }
}

/// Formats advice options as one sentence. With a `component`, the sentence names the fields of the operator's custom
/// resource.
pub(crate) fn format_advice_options(options: &[AdviceOption], component: Option<&Component>) -> String {
    let mut choices = Vec::new();
    for option in options {
        choices.push(match option {
            AdviceOption::Suggestion(suggestion) => match &suggestion.note {
                Some(note) => format!("{} ({note})", suggestion.format_with_condition_and_precautions(component)),
                None => suggestion.format_with_condition_and_precautions(component),
            },
            AdviceOption::Decision(decision) => decision.format_instruction(&resources_field_name(component)),
        });
    }
    choices.join(choose_separator_between_options(options))
}

/// Returns the separator between advice options: "; or " if any option has several parts itself, otherwise ", or ".
pub(in crate::rules) fn choose_separator_between_options(options: &[AdviceOption]) -> &'static str {
    let mut suggestions = options.iter().filter_map(AdviceOption::as_suggestion);
    let has_parts = suggestions.any(|suggestion| {
        suggestion.steps.len() > 1 || suggestion.condition.is_some() || !suggestion.precautions.is_empty()
    });
    if has_parts { "; or " } else { ", or " }
}
