//! Recognises YAML that mentions Redis but does not run it: dashboards, alerts, and the names of ConfigMaps and
//! Secrets.
//!
//! The input is in lower case. It may be a template, so it is read line by line instead of being parsed.

/// The kinds that only monitor a server. Their queries may mention `maxmemory`.
const MONITORING_KINDS: [&str; 7] =
    ["grafanadashboard", "podmonitor", "prometheusrule", "servicemonitor", "vmpodscrape", "vmrule", "vmservicescrape"];
/// The kinds for which the name `redis` is no evidence of a server, because clients of a managed Redis have such
/// objects too.
const DATA_KINDS: [&str; 4] = ["configmap", "externalsecret", "sealedsecret", "secret"];
/// Substrings of the YAML keys under which a `name` refers to data, such as a Secret, and not to a program.
const DATA_KEY_PARTS: [&str; 4] = ["configmap", "secret", "dashboard", "datasource"];

/// Returns true for a document that is a dashboard, an alert or a scrape target.
pub(crate) fn is_monitoring_document(document: &str) -> bool {
    let kind = read_kind_if_unique_or_empty(document);
    let is_json = document.trim_start().starts_with('{') && !document.contains("apiversion");
    MONITORING_KINDS.contains(&kind) || (document.contains("\"panels\"") && (is_json || kind == "configmap"))
}

/// Tracks the parent keys of the current line while a YAML document is read line by line.
pub(crate) struct ParentKeyTracker<'a> {
    is_data_kind: bool,
    /// The indentation and key of the current line and of each of its parents, outermost first.
    keys: Vec<(usize, &'a str)>,
}

impl<'a> ParentKeyTracker<'a> {
    pub(crate) fn new(document: &str) -> Self {
        Self { is_data_kind: DATA_KINDS.contains(&read_kind_if_unique_or_empty(document)), keys: Vec::new() }
    }

    pub(crate) fn advance_to_line(&mut self, line: &'a str) {
        let entry = line.trim_start_matches([' ', '-']);
        let Some((key, _)) = entry.split_once(':') else { return };
        let indentation = line.len() - entry.len();
        self.keys.truncate(self.keys.partition_point(|(above, _)| *above < indentation));
        self.keys.push((indentation, key));
    }

    /// Returns true if a `name` in the current line refers to data, such as a Secret, and not to a program.
    pub(crate) fn is_inside_secret_or_config_data(&self) -> bool {
        let mut nearest = self.keys.iter().rev().take(2);
        self.is_data_kind || nearest.any(|(_, key)| DATA_KEY_PARTS.iter().any(|part| key.contains(part)))
    }
}

/// Returns the `kind` of a document; an empty string if there is no `kind`, or several as in a template.
fn read_kind_if_unique_or_empty(document: &str) -> &str {
    let mut kinds = document.lines().filter_map(|line| line.strip_prefix("kind:"));
    match (kinds.next(), kinds.next()) {
        (Some(kind), None) => kind.trim(),
        _ => "",
    }
}
