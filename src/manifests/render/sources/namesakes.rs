//! Texts that are named after Redis and run none: dashboards, alerts, and the names of ConfigMaps and Secrets.
//!
//! The texts are in lower case, and may be templates, so they are read by lines.

/// Kinds that only watch a server. Their queries speak of `maxmemory`.
const WATCHING_KINDS: [&str; 7] =
    ["grafanadashboard", "podmonitor", "prometheusrule", "servicemonitor", "vmpodscrape", "vmrule", "vmservicescrape"];
/// Kinds whose name says nothing, since a client of a managed Redis has them too.
const PASSIVE_KINDS: [&str; 4] = ["configmap", "externalsecret", "sealedsecret", "secret"];
/// Parts of the keys under which a `name` is that of data.
const PASSIVE_KEYS: [&str; 4] = ["configmap", "secret", "dashboard", "datasource"];

/// Returns true for a document that is a dashboard, an alert or a scrape target.
pub(crate) fn only_watches(document: &str) -> bool {
    let kind = find_kind(document);
    let is_json = document.trim_start().starts_with('{') && !document.contains("apiversion");
    WATCHING_KINDS.contains(&kind) || (document.contains("\"panels\"") && (is_json || kind == "configmap"))
}

/// Follows the keys above each line of a document.
pub(crate) struct Nesting<'a> {
    is_passive_kind: bool,
    /// The last line and those above it, each as its indentation and its key.
    keys: Vec<(usize, &'a str)>,
}

impl<'a> Nesting<'a> {
    pub(crate) fn new(document: &str) -> Self {
        Self { is_passive_kind: PASSIVE_KINDS.contains(&find_kind(document)), keys: Vec::new() }
    }

    pub(crate) fn enter(&mut self, line: &'a str) {
        let entry = line.trim_start_matches([' ', '-']);
        let Some((key, _)) = entry.split_once(':') else { return };
        let indentation = line.len() - entry.len();
        self.keys.truncate(self.keys.partition_point(|(above, _)| *above < indentation));
        self.keys.push((indentation, key));
    }

    /// Returns true if a `name` in the last line is that of data, and not of a program.
    pub(crate) fn names_data(&self) -> bool {
        let mut nearest = self.keys.iter().rev().take(2);
        self.is_passive_kind || nearest.any(|(_, key)| PASSIVE_KEYS.iter().any(|part| key.contains(part)))
    }
}

/// Returns the kind of a document; empty if it has none, or several as a template may.
fn find_kind(document: &str) -> &str {
    let mut kinds = document.lines().filter_map(|line| line.strip_prefix("kind:"));
    match (kinds.next(), kinds.next()) {
        (Some(kind), None) => kind.trim(),
        _ => "",
    }
}
