//! Dependencies that must be downloaded. An empty chart takes the place of each, so that the rest is rendered.

use serde_json::{Value, json};

use crate::manifests::render::sources::signs::Sign;

/// Begins the comment that an empty chart prints in place of a missing dependency.
const LEFT_OUT: &str = "# plimsoll left out: ";

/// A dependency that is turned on, and was not at hand.
pub(crate) struct LeftOut {
    /// The chart's name and version.
    pub(crate) title: String,
    pub(crate) sign: Sign,
}

impl LeftOut {
    /// Returns the files of an empty chart. Helm decides whether it is turned on, and merges its values.
    pub(crate) fn make_empty_chart(name: &str, title: &str) -> [(&'static str, String); 2] {
        let chart = json!({"apiVersion": "v2", "name": name, "version": "0.0.0", "description": title});
        let template = format!("{LEFT_OUT}{{{{ toJson (list .Chart.Description .Values) }}}}\n");
        [("Chart.yaml", chart.to_string()), ("templates/left-out.yaml", template)]
    }

    /// Lists those of a rendering, the likeliest to hold Redis first.
    pub(crate) fn list(rendering: &str) -> Vec<Self> {
        let mut all = Vec::new();
        for comment in rendering.lines().filter_map(|line| line.strip_prefix(LEFT_OUT)) {
            let Ok((title, mut values)) = serde_json::from_str::<(String, Value)>(comment) else { continue };
            if let Some(fields) = values.as_object_mut() {
                fields.remove("global");
            }
            all.push(Self { sign: Sign::of_name(&title).max(Sign::of_values(&values)), title });
        }
        all.sort_by_key(|one| std::cmp::Reverse(one.sign));
        all
    }
}
