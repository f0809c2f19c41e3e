//! The parts of a finding: its severity, identity and fix. Each fix belongs to a finding and has an
//! `Applicability`, which decides whether it may be applied automatically.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::kubernetes::{ObjectRef, Place, Pointer};
use crate::rules::advice::remedy::{AdviceOption, format_advice_options};
use crate::rules::advice::step::{AdviceStep, format_steps_as_sentence};
use crate::rules::define::rule_id::RuleId;
use crate::rules::finding::applicability::Applicability;
use crate::rules::finding::remark::ViolationRemark;
use crate::rules::finding::withheld::Withheld;
use crate::rules::maxmemory::derived::Derived;
use crate::workload::Needs;

/// The label of a related place that has the same problem as the finding's main place.
pub(crate) const ALSO_HERE: &str = "also here";

/// How bad a finding is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    /// Worth knowing.
    Info,
    /// Costs you when something else breaks.
    Low,
    /// An outage under load, failover or repair.
    Medium,
    /// An outage or data loss is a matter of time.
    High,
}

impl Severity {
    /// All severities, least severe first.
    pub(crate) const ALL: [Self; 4] = [Self::Info, Self::Low, Self::Medium, Self::High];

    /// Returns the severity's lowercase name, as used in every output format.
    #[must_use]
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Info => "info",
            Self::Low => "low",
            Self::Medium => "medium",
            Self::High => "high",
        }
    }
}

impl fmt::Display for Severity {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.pad(self.name())
    }
}

/// The fields that identify a finding across runs and across changes to the workload.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Identity {
    /// The rule's id, or that of a [`Notice`](crate::rules::Notice).
    pub(crate) rule: RuleId,
    /// The workload that the finding is about.
    pub(crate) workload: ObjectRef,
    /// The name of the container, volume or directive that the finding is about; never an index or a value.
    pub(crate) subject: String,
}

/// A second place that is relevant to a finding, with a label.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Related {
    /// The object and field that the label refers to.
    pub(crate) place: Place,
    /// A short description of the field at `place`, such as `the limit`.
    pub(crate) label: String,
}

/// A change that resolves a finding: a description, and the edits if it can be applied automatically.
#[derive(Debug, Clone, PartialEq)]
pub struct Fix {
    /// The safety level, which decides whether the fix may be applied automatically.
    pub applicability: Applicability,
    /// A description of the change, in the imperative: `raise the request to the limit`.
    pub description: String,
    /// The advice to show instead of `description` if the policy leaves it to the user to set directives.
    pub(crate) by_hand: Option<String>,
    /// The reason why the fix is not `Safe` for this workload, although it can be for others.
    pub(crate) withheld: Option<Withheld>,
    /// True if the fix replaces a value that the user wrote; false if it only adds values.
    pub(crate) replaces: bool,
    /// The reason why the namespace lacks the capacity for the fix. If this is set, even a safe fix is not applied.
    pub(crate) no_room: Option<String>,
    /// The missing input that the fix depends on, and that its description mentions.
    pub(crate) needs: Option<Needs>,
    /// The edits that the fix makes, in order.
    pub edits: Vec<Edit>,
    /// The changes that the fix makes or describes; empty if `options` contain them.
    pub(crate) steps: Vec<AdviceStep>,
    /// The options that the description offers; empty if the only option is the edits or one decision of the user.
    pub(crate) options: Vec<AdviceOption>,
    /// The reasons, costs and caveats, until the finding that gets the fix adds them to its own remarks.
    pub(crate) remarks: Vec<ViolationRemark>,
}

impl Fix {
    /// A fix that the webhook may apply.
    #[must_use]
    pub(crate) fn safe(description: &str) -> Self {
        Self::new(Applicability::Safe, description)
    }

    /// A fix that is applied only if the user asks for it.
    #[must_use]
    pub(crate) fn unsafe_(description: &str) -> Self {
        Self::new(Applicability::Unsafe, description)
    }

    /// A fix that is only shown as advice, because the user has to decide on the change.
    #[must_use]
    pub(crate) fn display(description: &str) -> Self {
        Self::new(Applicability::Display, description)
    }

    /// Creates a fix with the given applicability and no edits.
    #[must_use]
    pub(crate) fn new(applicability: Applicability, description: &str) -> Self {
        Self {
            applicability,
            description: description.to_owned(),
            by_hand: None,
            withheld: None,
            no_room: None,
            needs: None,
            replaces: false,
            edits: Vec::new(),
            steps: Vec::new(),
            options: Vec::new(),
            remarks: Vec::new(),
        }
    }

    /// Downgrades a `Safe` fix to `Unsafe`, and clears the reason in `withheld`.
    #[must_use]
    pub(crate) fn at_most_unsafe(mut self) -> Self {
        if self.applicability == Applicability::Safe {
            self.applicability = Applicability::Unsafe;
        }
        self.withheld = None;
        self
    }

    /// Adds an edit that overwrites a field that the user has set in the finding's workload.
    #[must_use]
    pub(crate) fn replace(mut self, at: Pointer, value: impl Into<Value>) -> Self {
        self.replaces = true;
        self.add(at, value)
    }

    /// Adds an edit that sets a missing field in the finding's workload. Missing parent objects are created.
    #[must_use]
    pub(crate) fn add(self, at: Pointer, value: impl Into<Value>) -> Self {
        self.edit(Edit::Set { object: None, at, value: value.into() })
    }

    /// Appends an edit of any kind to the fix.
    #[must_use]
    pub(crate) fn edit(mut self, edit: Edit) -> Self {
        self.edits.reserve_exact(1); // Most fixes have a single edit, and a report can contain thousands of fixes.
        self.edits.push(edit);
        self
    }

    /// Returns a manual fix that lists options from which the user has to choose.
    pub(crate) fn manual_from_options(options: Vec<AdviceOption>) -> Self {
        let description = format_advice_options(&options, None);
        Self { options, ..Self::display(&description) }
    }

    /// Returns a fix that consists of one step and is described by that step's text.
    pub(in crate::rules) fn from_step(applicability: Applicability, step: AdviceStep) -> Self {
        Self::new(applicability, &format_steps_as_sentence(std::slice::from_ref(&step), None)).with_step(step)
    }

    /// Adds a step that replaces no value that the user wrote. The step's edits are added too, unless the fix is manual.
    pub(in crate::rules) fn with_step(mut self, step: AdviceStep) -> Self {
        if self.applicability != Applicability::Display {
            self = step.to_edits_if_self_contained().into_iter().flatten().fold(self, Self::edit);
        }
        self.steps.push(step);
        self
    }

    /// Sets whether the fix replaces a value that the user wrote.
    pub(in crate::rules) fn with_replaces_user_value(mut self, replaces_user_value: bool) -> Self {
        self.replaces = replaces_user_value;
        self
    }

    /// Replaces the fix's description with a list of options, of which the fix's edits implement the first.
    pub(crate) fn with_advice_options(mut self, options: Vec<AdviceOption>) -> Self {
        self.description = format_advice_options(&options, None);
        self.by_hand = None;
        self.steps.clear();
        self.options = options;
        self.remarks.retain(|remark| remark.as_cost().is_some());
        self
    }

    pub(crate) fn with_remark(mut self, remark: ViolationRemark) -> Self {
        self.remarks.push(remark);
        self
    }

    /// Turns the fix into advice with this description and no edits.
    pub(crate) fn make_manual(&mut self, description: &str) {
        let old = std::mem::replace(self, Self::display(description));
        (self.needs, self.steps, self.options) = (old.needs, old.steps, old.options);
    }
}

impl<R: Into<AdviceOption>> From<R> for Fix {
    fn from(option: R) -> Self {
        Self::manual_from_options(vec![option.into()])
    }
}

/// One change that a fix makes. The `patch` module turns edits into a JSON Patch (RFC 6902).
#[derive(Debug, Clone, PartialEq)]
pub enum Edit {
    /// Sets a field of an object to a value.
    Set {
        /// The object to change; `None` for the finding's workload.
        object: Option<ObjectRef>,
        /// The JSON pointer to the field to set.
        at: Pointer,
        /// The new value of the field.
        value: Value,
    },
    /// Sets a directive on a server container, through the container's [`crate::workload::Delivery`].
    Directive {
        /// The container's name.
        container: String,
        /// The directive's name.
        name: String,
        /// The directive's value, in the syntax of redis.conf.
        value: String,
        /// The memory limit and the formula that the value was derived from, to be recorded in the mark.
        derived: Option<Derived>,
    },
}
