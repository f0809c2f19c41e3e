//! Renders a chart without the values that its pipeline passes, or without a dependency. A template that fails and has
//! nothing to do with Redis is left out. In a server's template, passwords and the values of other objects get a placeholder.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs;
use std::path::Path;

use regex::Regex;
use serde::{Deserialize, Serialize};

use super::template::list_value_keys;
use crate::manifests::render::caveats::Caveats;
use crate::manifests::render::obstacle::{CHART_REFUSES, Obstacle};
use crate::manifests::render::sources::signs::{Sign, is_server};
use crate::manifests::render::tools::command::Tools;

/// Bounds the runs of Helm, which names one failure at a time.
const MAX_RUNS: usize = 32;
/// Begins the comment with which a rendering says what it lacks.
const COMMENT: &str = "# plimsoll lacked values: ";
const PLACEHOLDER: &str = "placeholder-for-a-value-of-the-pipeline";
/// Matches `CHART/templates/FILE:LINE`, also of a subchart.
const PLACE: &str = r#"[^\s"(/]+/((?:charts/[^\s/]+/)*templates/[^\s:")]+)(?::(\d+))?"#;

/// The changes that made a chart render.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct MissingValues {
    /// Helm's last error.
    pub(crate) error: String,
    /// The paths in the chart of the files that are left out.
    pub(crate) files: Vec<String>,
    /// The keys that got a placeholder.
    pub(super) keys: Vec<String>,
    /// True if a dependency is not at hand. A template may then fail for its helpers or its defaults.
    pub(crate) lacks_dependency: bool,
}

/// A template that an error names.
struct FailedTemplate {
    path: String,
    text: String,
    line: Option<usize>,
}

impl MissingValues {
    /// Runs Helm until it succeeds, and edits the temporary `copy` of the chart for that.
    pub(crate) fn render(&mut self, tools: &Tools, copy: &Path, arguments: &[OsString]) -> Result<String, Obstacle> {
        for _ in 0..MAX_RUNS {
            let placeholders = self.keys.iter().map(|key| OsString::from(format!("--set-string={key}={PLACEHOLDER}")));
            let all: Vec<OsString> = placeholders.chain(arguments.iter().cloned()).collect();
            self.error = match tools.helm_template(&all) {
                Err(Obstacle::Failed(error)) => error,
                result => return result,
            };
            if let Some(path) = find_unrelated(&self.error, copy).filter(|path| !self.files.contains(path)) {
                // Another template may include it, for a checksum.
                fs::write(copy.join(&path), "# left out\n")?;
                self.files.push(path);
                continue;
            }
            // A placeholder would hide that the real dependency gives the value.
            if self.lacks_dependency && !self.error.contains(CHART_REFUSES) {
                break;
            }
            let mut keys = list_keys(&self.error, copy);
            keys.retain(|key| !self.keys.contains(key) && (is_password(key) || is_beside_server(&self.error, copy)));
            if keys.is_empty() {
                break;
            }
            self.keys.append(&mut keys);
        }
        Err(Obstacle::Failed(self.error.clone()))
    }

    /// Returns the comment for the end of a rendering; empty if nothing was missing.
    pub(crate) fn to_comment(&self) -> String {
        let json = serde_json::to_string(self).ok().filter(|_| !self.error.is_empty());
        json.map(|json| format!("\n{COMMENT}{json}\n")).unwrap_or_default()
    }

    pub(crate) fn read(rendering: &str) -> Option<Self> {
        serde_json::from_str(rendering.lines().next_back()?.strip_prefix(COMMENT)?).ok()
    }

    pub(crate) fn add_to(&self, caveats: &mut Caveats) {
        let files = self.files.join(", ");
        if !files.is_empty() && self.lacks_dependency {
            caveats.notes.push(format!("it is judged without {files}, for which Helm lacks a dependency or values"));
        } else if !files.is_empty() {
            let advice = "`fix` needs them in the `set` or `values` of a [[chart]] in plimsoll.toml";
            caveats.notes.push(format!("it is judged without {files}, for which Helm lacks values; {advice}"));
        }
        if !self.keys.is_empty() {
            caveats.assumptions.push(format!("that your pipeline passes {}", self.keys.join(", ")));
        }
    }
}

/// Lists the keys of the values that an error of Helm may miss: those in the failing line, and the passwords that it names.
pub(crate) fn list_keys(error: &str, chart: &Path) -> Vec<String> {
    let innermost = list_templates(error, chart).into_iter().rfind(|it| it.line.is_some());
    // A subchart has other keys than its release.
    let Some(template) = innermost.filter(|it| it.path.starts_with("templates/")) else { return Vec::new() };
    let line = template.line.and_then(|line| template.text.lines().nth(line.checked_sub(1)?)).unwrap_or_default();
    let mut keys: BTreeSet<String> = list_value_keys(line).iter().map(|keys| keys.join(".")).collect();
    let words = error.split(|letter: char| !letter.is_alphanumeric() && !"._".contains(letter));
    let named = words.map(|word| word.trim_start_matches(".Values").trim_matches('.'));
    keys.extend(named.filter(|word| word.contains('.') && is_password(word)).map(str::to_owned));
    keys.into_iter().collect()
}

/// Returns true if Helm fails in a document that has nothing to do with a server, or only in encoding a value.
fn is_beside_server(error: &str, chart: &Path) -> bool {
    let Some(template) = list_templates(error, chart).into_iter().next() else { return false };
    let mut lines = 0;
    let document = template.text.split("\n---").find(|document| {
        lines += document.matches('\n').count() + 1;
        template.line.is_some_and(|line| line <= lines)
    });
    error.contains("<b64enc>") || document.is_some_and(|document| !may_define_server(&template.path, document))
}

fn is_password(key: &str) -> bool {
    let last = key.rsplit('.').next().unwrap_or_default().to_ascii_lowercase();
    ["password", "pass", "token"].iter().any(|end| last.ends_with(end))
}

/// Finds the file to leave out for an error, unless it may define a part of a server.
fn find_unrelated(error: &str, chart: &Path) -> Option<String> {
    let template = list_templates(error, chart).into_iter().rfind(|template| !template.path.contains("/_"))?;
    let is_notes = template.path.ends_with("/NOTES.txt");
    (is_notes || !may_define_server(&template.path, &template.text)).then_some(template.path)
}

/// Returns true if a template may hold a server, an object that is named after one, or a claim.
fn may_define_server(path: &str, text: &str) -> bool {
    let lower = text.to_ascii_lowercase();
    is_server(&path.to_ascii_lowercase())
        || Sign::of_text(text) == Sign::Server
        || text.contains("kind: PersistentVolumeClaim")
        || lower.lines().any(|line| {
            (line.starts_with("  name:") && is_server(line)) || line.trim_start_matches([' ', '-']) == "port: 6379"
        })
}

/// Lists the templates that an error names, the outermost first.
fn list_templates(error: &str, chart: &Path) -> Vec<FailedTemplate> {
    let mut templates = Vec::new();
    let Ok(place) = Regex::new(PLACE) else { return templates };
    for found in place.captures_iter(error) {
        // A chart's own message may name any path.
        let Some(path) = found.get(1).map(|path| path.as_str()).filter(|path| !path.contains("..")) else { continue };
        let Ok(text) = fs::read_to_string(chart.join(path)) else { continue };
        let line = found.get(2).and_then(|line| line.as_str().parse().ok());
        templates.push(FailedTemplate { path: path.to_owned(), text, line });
    }
    templates
}

#[cfg(test)]
mod tests {
    use super::may_define_server;

    #[test]
    fn only_a_client_or_a_stranger_may_be_left_out() {
        for (path, text, expected) in [
            ("templates/web.yaml", "kind: Deployment\nenv:\n  - name: REDIS_HOST\n    value: redis", false),
            ("templates/secrets.yaml", "kind: Secret\ndata:\n  redis-password: x", false),
            ("templates/redis/config.yaml", "kind: ConfigMap", true),
            ("templates/all.yaml", "containers:\n  - image: redis:8", true),
            ("templates/services.yaml", "metadata:\n  name: {{ .Release.Name }}-redis", true),
            ("templates/services.yaml", "ports:\n  - port: 6379", true),
            ("templates/data.yaml", "kind: PersistentVolumeClaim", true),
        ] {
            assert_eq!(may_define_server(path, text), expected, "{path}: {text}");
        }
    }
}
