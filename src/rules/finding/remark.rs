//! The remarks that accompany a finding's message and advice, and the functions that join them into sentences.

use std::fmt;

use crate::rules::define::rule_id::RuleId;
use crate::rules::finding::cost::FixSideEffect;
use crate::rules::maxmemory::headroom::SafeWriteRate;
use crate::rules::maxmemory::size;

// Descriptions of risks that the advice of several rules shares.
pub(in crate::rules) const EXTERNAL_CLIENTS_CUT_OFF_RISK: &str =
    "clients outside the cluster are cut off until they follow the change";
pub(in crate::rules) const NEW_PASSWORD_RISK: &str =
    "a new password cuts off each client and replica until it has that one";
pub(in crate::rules) const WRONG_MASTER_RISK: &str = "the Pod that you name must be the master now";

/// A reason, cost or caveat that the engine or a rule adds to a finding.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum ViolationRemark {
    /// The key of a Helm value that the user has set and that the chart ignores.
    IgnoredValue(String),
    /// The name of the Helm chart's resource preset that sets the server's requests and limits.
    Preset(&'static str),
    /// The assumptions on which the finding rests, as a clause for its message.
    Assumption(String),
    /// A further clause that is appended to the finding's message.
    Detail(String),
    /// An explanation of how the value that the fix writes was derived.
    Reason(String),
    /// The bytes that the fix adds to the memory request of each Pod, and the number of Pods.
    AddedMemoryRequest {
        bytes: u64,
        pods: Option<u64>,
    },
    /// The write rate that the server can sustain during a snapshot once the fix is applied.
    WriteRate(SafeWriteRate),
    Cost(FixSideEffect),
    /// The assumptions on which the fix rests, as a clause for the advice.
    FixAssumption(String),
    /// The condition under which an operator applies the custom resource's field that the fix sets.
    Condition {
        field: String,
        condition: &'static str,
    },
    /// A fact that the user needs to know before applying the fix.
    Caveat(String),
    /// The harm that following the advice can do to a running server, as a clause.
    Risk(String),
    /// The rules that may report new findings once the user has followed the advice.
    FollowUpRules(Vec<RuleId>),
    /// The rules whose present findings may get worse once the user has followed the advice.
    WorsenedRules(Vec<RuleId>),
}

/// The position at which a remark is printed, relative to a finding's message and advice.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum RemarkPosition {
    Message,
    BeforeAdvice,
    Parenthesis,
    AfterAdvice,
}

impl ViolationRemark {
    fn position(&self) -> RemarkPosition {
        match self {
            Self::IgnoredValue(_) | Self::Preset(_) | Self::Assumption(_) | Self::Detail(_) => RemarkPosition::Message,
            Self::Reason(_) | Self::AddedMemoryRequest { .. } | Self::WriteRate(_) | Self::Cost(_) => {
                RemarkPosition::Parenthesis
            }
            Self::Risk(_) => RemarkPosition::BeforeAdvice,
            Self::FixAssumption(_)
            | Self::Condition { .. }
            | Self::Caveat(_)
            | Self::FollowUpRules(_)
            | Self::WorsenedRules(_) => RemarkPosition::AfterAdvice,
        }
    }

    pub(crate) fn is_about_fix(&self) -> bool {
        self.position() != RemarkPosition::Message
    }

    /// Returns true if the remark is shown even when the fix is only advised, not applied. Of the costs, only a silent
    /// loss of data is shown then.
    pub(crate) fn is_shown_for_unapplied_fix(&self) -> bool {
        self.as_cost().is_none_or(FixSideEffect::loses_data_silently)
    }

    /// Returns true if the remark only explains the value that a fix writes.
    pub(in crate::rules) fn explains_fix_value(&self) -> bool {
        matches!(self, Self::Reason(_) | Self::WriteRate(_))
    }

    /// Returns the remark's free text, which may quote the user's objects.
    pub(in crate::rules) fn text_mut(&mut self) -> Option<&mut String> {
        match self {
            Self::IgnoredValue(text)
            | Self::Assumption(text)
            | Self::Detail(text)
            | Self::Reason(text)
            | Self::FixAssumption(text)
            | Self::Caveat(text)
            | Self::Risk(text) => Some(text),
            Self::Preset(_)
            | Self::AddedMemoryRequest { .. }
            | Self::WriteRate(_)
            | Self::Cost(_)
            | Self::Condition { .. }
            | Self::FollowUpRules(_)
            | Self::WorsenedRules(_) => None,
        }
    }

    pub(crate) fn as_cost(&self) -> Option<&FixSideEffect> {
        match self {
            Self::Cost(cost) => Some(cost),
            _ => None,
        }
    }
}

impl fmt::Display for ViolationRemark {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::IgnoredValue(key) => write!(formatter, "the chart ignores your value `{key}`"),
            Self::Preset(preset) => write!(formatter, "you set no resources, so the chart's preset {preset} applies"),
            Self::AddedMemoryRequest { bytes, pods } => match pods {
                Some(0) => {
                    write!(formatter, "{} more to schedule for each replica", size::format_mi_rounded_up(*bytes))
                }
                None | Some(1) => write!(formatter, "{} more to schedule", size::format_mi_rounded_up(*bytes)),
                Some(pods) => {
                    let all = size::format_mi_rounded_up(bytes.saturating_mul(*pods));
                    write!(formatter, "{all} more to schedule over {pods} replicas")
                }
            },
            Self::WriteRate(rate) => rate.fmt(formatter),
            Self::Cost(cost) => cost.fmt(formatter),
            Self::FollowUpRules(rules) => write!(formatter, "{} may follow", join_rule_ids(rules)),
            Self::WorsenedRules(rules) => write!(formatter, "{} may get worse", join_rule_ids(rules)),
            Self::Condition { condition, .. } => write!(formatter, "but {condition}"),
            Self::Assumption(text)
            | Self::Detail(text)
            | Self::Reason(text)
            | Self::FixAssumption(text)
            | Self::Risk(text)
            | Self::Caveat(text) => formatter.write_str(text),
        }
    }
}

fn join_rule_ids(rules: &[RuleId]) -> String {
    let ids: Vec<&str> = rules.iter().map(RuleId::as_str).collect();
    ids.join(" and ")
}

/// The punctuation with which reasons and costs are appended to a piece of advice.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::rules) enum ReasonStyle {
    Parenthesis,
    /// Appends the reasons after a semicolon, for advice that already ends with a parenthesis.
    Clause,
}

/// Returns a finding's message, joined with those remarks that describe the problem rather than the fix.
pub(in crate::rules) fn format_message_with_remarks(mut message: String, remarks: &[ViolationRemark]) -> String {
    for remark in remarks {
        message = match remark {
            ViolationRemark::IgnoredValue(_) => format!("{remark}; {message}"),
            ViolationRemark::Preset(_) => format!("{remark}: {message}"),
            ViolationRemark::Assumption(_) => format!("{message} ({remark})"),
            ViolationRemark::Detail(_) => format!("{message}; {remark}"),
            _ => message,
        };
    }
    message
}

/// Returns a piece of advice, joined with those remarks that describe the fix.
pub(in crate::rules) fn format_advice_with_remarks(
    mut advice: String,
    remarks: &[ViolationRemark],
    style: ReasonStyle,
) -> String {
    let reasons = format_reasons_and_costs(remarks);
    if !reasons.is_empty() {
        advice = match style {
            ReasonStyle::Parenthesis => format!("{advice} ({reasons})"),
            ReasonStyle::Clause => format!("{advice}; {reasons}"),
        };
    }
    for remark in remarks {
        advice = match remark {
            ViolationRemark::FixAssumption(_) | ViolationRemark::Condition { .. } => format!("{advice}, {remark}"),
            ViolationRemark::Risk(_) => format!("note that {remark}; {advice}"),
            ViolationRemark::Caveat(_) | ViolationRemark::FollowUpRules(_) | ViolationRemark::WorsenedRules(_) => {
                format!("{advice}; {remark}")
            }
            _ => advice,
        };
    }
    advice
}

/// Joins the reasons and costs among the remarks with semicolons.
pub(in crate::rules) fn format_reasons_and_costs(remarks: &[ViolationRemark]) -> String {
    let reasons = remarks.iter().filter(|remark| remark.position() == RemarkPosition::Parenthesis);
    reasons.map(ViolationRemark::to_string).collect::<Vec<String>>().join("; ")
}
