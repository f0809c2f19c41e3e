//! Renders a chart that lacks a dependency or the values which the user's CI pipeline passes. A failing template that
//! is unrelated to Redis is omitted. In a template with a Redis server, missing passwords and the missing values of
//! other objects are replaced with a placeholder.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs;
use std::path::Path;

use regex::Regex;
use serde::{Deserialize, Serialize};

use super::template::list_helm_value_paths_in_template;
use crate::manifests::render::caveats::RenderCaveats;
use crate::manifests::render::obstacle::{HELM_EXECUTION_ERROR_PREFIX, RenderError};
use crate::manifests::render::sources::signs::{RedisLikelihood, is_redis_server_name};
use crate::manifests::render::tools::command::RenderTools;
use crate::yaml::decode_file;

/// The maximum number of Helm runs for one chart. Helm reports only one failure in each run.
const MAX_RUNS: usize = 32;
/// The prefix of the comment at the end of a rendering that records which values and templates were missing.
const COMMENT_PREFIX: &str = "# plimsoll lacked values: ";
const PLACEHOLDER: &str = "placeholder-for-a-value-of-the-pipeline";
/// A regular expression for `CHART/templates/FILE:LINE` in a Helm error. It also matches the templates of subcharts.
const TEMPLATE_LOCATION_PATTERN: &str = r#"[^\s"(/]+/((?:charts/[^\s/]+/)*templates/[^\s:")]+)(?::(\d+))?"#;

/// The omitted templates and placeholder values that Helm needed to render a chart with missing values.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct MissingValueWorkarounds {
    /// The error message of the last failed Helm run; empty if Helm succeeded at once.
    pub(crate) error: String,
    /// The paths of the omitted template files, relative to the chart.
    pub(crate) files: Vec<String>,
    /// The keys of the Helm values that were set to a placeholder.
    pub(super) keys: Vec<String>,
    /// True if a dependency is not available locally. A template may then fail because it needs the dependency's
    /// helpers or default values.
    pub(crate) lacks_dependency: bool,
}

/// A chart template that an error message of Helm refers to.
struct FailedTemplate {
    path: String,
    text: String,
    line: Option<usize>,
}

impl MissingValueWorkarounds {
    /// Runs Helm repeatedly until it succeeds. After each failure, empties a template in the temporary `chart_copy` or
    /// adds placeholder values.
    pub(crate) fn retry_helm_with_workarounds(
        &mut self,
        tools: &RenderTools,
        chart_copy: &Path,
        arguments: &[OsString],
    ) -> Result<String, RenderError> {
        for _ in 0..MAX_RUNS {
            let placeholders = self.keys.iter().map(|key| OsString::from(format!("--set-string={key}={PLACEHOLDER}")));
            let all_arguments: Vec<OsString> = placeholders.chain(arguments.iter().cloned()).collect();
            self.error = match tools.run_helm_template(&all_arguments) {
                Err(RenderError::Failed(error)) => error,
                result => return result,
            };
            if let Some(path) = find_failed_template_unrelated_to_redis(&self.error, chart_copy)
                .filter(|path| !self.files.contains(path))
            {
                // The file is emptied rather than deleted, because another template may include it to compute a
                // checksum.
                fs::write(chart_copy.join(&path), "# left out\n")?;
                self.files.push(path);
                continue;
            }
            // Stop if a chart dependency is missing, because a placeholder would hide that the dependency supplies the
            // value.
            if self.lacks_dependency && !self.error.contains(HELM_EXECUTION_ERROR_PREFIX) {
                break;
            }
            let mut keys = list_possibly_missing_value_keys_from_helm_error(&self.error, chart_copy);
            keys.retain(|key| {
                !self.keys.contains(key)
                    && (is_password_or_token_key(key)
                        || is_error_in_non_redis_document_or_b64enc(&self.error, chart_copy))
            });
            if keys.is_empty() {
                break;
            }
            self.keys.append(&mut keys);
        }
        Err(RenderError::Failed(self.error.clone()))
    }

    /// Returns the YAML comment that records, at the end of a rendering, which templates were omitted and which values
    /// got placeholders; empty if Helm succeeded at once.
    pub(crate) fn serialize_as_yaml_comment(&self) -> String {
        if self.error.is_empty() {
            return String::new();
        }
        serde_json::to_string(self).map(|json| format!("\n{COMMENT_PREFIX}{json}\n")).unwrap_or_default()
    }

    pub(crate) fn parse_from_last_comment_of_rendering(rendering: &str) -> Option<Self> {
        serde_json::from_str(rendering.lines().next_back()?.strip_prefix(COMMENT_PREFIX)?).ok()
    }

    pub(crate) fn add_to_caveats(&self, caveats: &mut RenderCaveats) {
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

/// Lists the value keys whose absence may have caused a Helm error: the keys in the failing template line, and the
/// password keys in the message.
pub(crate) fn list_possibly_missing_value_keys_from_helm_error(error: &str, chart_folder: &Path) -> Vec<String> {
    let innermost =
        list_templates_named_in_error(error, chart_folder).into_iter().rfind(|template| template.line.is_some());
    // Only the top chart's templates count, because a subchart's value keys differ from the keys that the user sets.
    let Some(template) = innermost.filter(|template| template.path.starts_with("templates/")) else {
        return Vec::new();
    };
    let line = template.line.and_then(|line| template.text.lines().nth(line.checked_sub(1)?)).unwrap_or_default();
    let mut keys: BTreeSet<String> =
        list_helm_value_paths_in_template(line).iter().map(|keys| keys.join(".")).collect();
    let words = error.split(|letter: char| !letter.is_alphanumeric() && !"._".contains(letter));
    let named = words.map(|word| word.trim_start_matches(".Values").trim_matches('.'));
    keys.extend(named.filter(|word| word.contains('.') && is_password_or_token_key(word)).map(str::to_owned));
    keys.into_iter().collect()
}

/// Returns true if Helm failed in a YAML document that is unrelated to Redis, or failed only while encoding a value as
/// base64.
fn is_error_in_non_redis_document_or_b64enc(error: &str, chart_folder: &Path) -> bool {
    let Some(template) = list_templates_named_in_error(error, chart_folder).into_iter().next() else { return false };
    let mut lines = 0;
    let document = template.text.split("\n---").find(|document| {
        lines += document.matches('\n').count() + 1;
        template.line.is_some_and(|line| line <= lines)
    });
    error.contains("<b64enc>")
        || document.is_some_and(|document| !template_may_define_redis_object_or_pvc(&template.path, document))
}

fn is_password_or_token_key(key: &str) -> bool {
    let last = key.rsplit('.').next().unwrap_or_default().to_ascii_lowercase();
    ["password", "pass", "token"].iter().any(|end| last.ends_with(end))
}

/// Returns the path of the failing template so that it can be omitted; `None` if the template may define part of a
/// Redis server.
fn find_failed_template_unrelated_to_redis(error: &str, chart_folder: &Path) -> Option<String> {
    let template = list_templates_named_in_error(error, chart_folder)
        .into_iter()
        .rfind(|template| !template.path.contains("/_"))?;
    let is_notes = template.path.ends_with("/NOTES.txt");
    (is_notes || !template_may_define_redis_object_or_pvc(&template.path, &template.text)).then_some(template.path)
}

/// Returns true if a template may define a Redis server, an object that is named after Redis, or a
/// PersistentVolumeClaim.
fn template_may_define_redis_object_or_pvc(path: &str, text: &str) -> bool {
    let lower = text.to_ascii_lowercase();
    is_redis_server_name(&path.to_ascii_lowercase())
        || RedisLikelihood::from_text(text) == RedisLikelihood::Server
        || text.contains("kind: PersistentVolumeClaim")
        || lower.lines().any(|line| {
            (line.starts_with("  name:") && is_redis_server_name(line))
                || line.trim_start_matches([' ', '-']) == "port: 6379"
        })
}

/// Lists the templates that a Helm error refers to, starting with the outermost template.
fn list_templates_named_in_error(error: &str, chart_folder: &Path) -> Vec<FailedTemplate> {
    let mut templates = Vec::new();
    let Ok(pattern) = Regex::new(TEMPLATE_LOCATION_PATTERN) else { return templates };
    for captures in pattern.captures_iter(error) {
        // Paths with `..` are rejected, because a chart's own error message can contain any path.
        let Some(path) = captures.get(1).map(|path| path.as_str()).filter(|path| !path.contains("..")) else {
            continue;
        };
        let Ok(bytes) = fs::read(chart_folder.join(path)) else { continue };
        let text = decode_file(&bytes).text.into_owned();
        let line = captures.get(2).and_then(|line| line.as_str().parse().ok());
        templates.push(FailedTemplate { path: path.to_owned(), text, line });
    }
    templates
}

#[cfg(test)]
mod tests {
    use super::template_may_define_redis_object_or_pvc;

    #[test]
    fn distinguishes_redis_templates_from_clients_and_unrelated_templates() {
        for (path, text, expected) in [
            ("templates/web.yaml", "kind: Deployment\nenv:\n  - name: REDIS_HOST\n    value: redis", false),
            ("templates/secrets.yaml", "kind: Secret\ndata:\n  redis-password: x", false),
            ("templates/redis/config.yaml", "kind: ConfigMap", true),
            ("templates/all.yaml", "containers:\n  - image: redis:8", true),
            ("templates/services.yaml", "metadata:\n  name: {{ .Release.Name }}-redis", true),
            ("templates/services.yaml", "ports:\n  - port: 6379", true),
            ("templates/data.yaml", "kind: PersistentVolumeClaim", true),
        ] {
            assert_eq!(template_may_define_redis_object_or_pvc(path, text), expected, "{path}: {text}");
        }
    }
}
