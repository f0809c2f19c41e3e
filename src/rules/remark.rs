//! The facts that a finding mentions beside its fault and its advice.

/// A fact that the engine or a rule adds to a finding.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Remark {
    /// The key of a value that the user has set and that the chart ignores.
    IgnoredValue(String),
    /// The chart's preset that the server's size comes from.
    Preset(&'static str),
}

/// Joins the description of a fault with its remarks.
pub(super) fn word_message(mut message: String, remarks: &[Remark]) -> String {
    for remark in remarks {
        message = match remark {
            Remark::IgnoredValue(key) => format!("the chart ignores your value `{key}`; {message}"),
            Remark::Preset(preset) => format!("the chart's resourcesPreset {preset} applies: {message}"),
        };
    }
    message
}
