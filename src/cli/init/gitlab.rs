//! The GitLab CI job that checks merge requests. The job gets its own file, because `init` never edits a file.

use std::path::Path;

use serde_json::Value;

use super::new_file::NewFile;
use super::questions::print_indented;
use super::workflow::format_check_path_arguments;
use crate::cli::args::settings_file::SettingsFile;
use crate::cli::failure::CliError;
use crate::kubernetes::{array_at, text_at};
use crate::manifests::{quote_toml_string, read_file_unless_too_large};
use crate::yaml::{decode_file, parse_objects};

pub(super) const FILE: &str = ".gitlab/plimsoll.yml";
pub(super) const PIPELINE: &str = ".gitlab-ci.yml";
const JOB: &str = include_str!("gitlab.yml");
const RULES: &str = r#"  rules:
    - if: $CI_PIPELINE_SOURCE == "merge_request_event"
    - if: $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH
"#;

/// Writes the GitLab CI job unless its file exists. `settings_folder` is the folder of plimsoll.toml, relative to the
/// repository root.
pub(super) fn write_ci_job(
    file: &NewFile,
    settings: &SettingsFile,
    repository_root: &Path,
    settings_folder: &Path,
    allows_downloads: bool,
) -> Result<(), CliError> {
    let is_whole = settings_folder.as_os_str().is_empty() && settings.paths.is_empty();
    let paths = if is_whole { ".".to_owned() } else { format_check_path_arguments(settings, settings_folder) };
    let command = format!("plimsoll check {paths}{}", if allows_downloads { " --allow-download" } else { "" });
    let mut job = JOB.replace("VERSION", env!("CARGO_PKG_VERSION")).replace("plimsoll check .", &command);
    let bytes = read_file_unless_too_large(&repository_root.join(PIPELINE)).unwrap_or_default();
    let documents = parse_objects(PIPELINE, &decode_file(&bytes).text);
    // The pipeline is the last YAML document, because a header document with `spec` may precede it.
    let pipeline = documents.objects.last().map_or(&Value::Null, |document| &document.value);
    let has_rules = has_job_for_every_merge_request(pipeline);
    if has_rules {
        job = job.replacen("  variables:\n", &format!("{RULES}  variables:\n"), 1);
    }
    let stages: Vec<&str> = array_at(pipeline, "/stages").iter().filter_map(Value::as_str).collect();
    if let Some(stage) = stages.iter().find(|stage| !stage.starts_with('.') && !stages.contains(&"test")) {
        job = job.replacen("stage: test", &format!("stage: {}", quote_toml_string(stage)), 1);
    }
    if file.write_unless_exists(&job, "checks each merge request")? {
        print_indented("In it, replace OWNER with the owner of the repository that you take Plimsoll from.")?;
        print_indented(&format!("Then add `include: [{{local: {FILE}}}]` to {PIPELINE}."))?;
        print_indented(if has_rules {
            "It runs in your merge request pipelines, and on the default branch for Code Quality."
        } else {
            "It has no `rules`, so it runs in your branch pipelines, or in those that `workflow` allows."
        })?;
        if !has_rules && may_start_merge_request_pipelines(pipeline) {
            print_indented(
                "It can't block a merge request for which your own `rules` start a pipeline, since GitLab then checks only \
                 that one. To run it there too, give every merge request a pipeline with `workflow: rules`.",
            )?;
        }
        if !allows_downloads {
            print_indented(
                "If a Redis comes from a remote chart, also give `plimsoll check` the option --allow-download.",
            )?;
        }
    }
    Ok(())
}

/// Returns true if some job's `rules` or `only` may start a merge request pipeline. A job without `rules` does not run
/// in such a pipeline.
fn may_start_merge_request_pipelines(pipeline: &Value) -> bool {
    let may_start = |rule: &Value| {
        let condition = text_at(rule, "/if");
        // A GitLab rule without `if` matches in every kind of pipeline.
        (condition.is_empty() || condition.contains("merge_request_event") || condition.contains("$CI_MERGE_REQUEST_"))
            && rule["when"] != "never"
    };
    let is_refused =
        |rule: &Value| text_at(rule, "/if").ends_with(r#"== "merge_request_event""#) && rule["when"] == "never";
    let mut jobs = pipeline.as_object().into_iter().flatten().map(|(_, job)| job);
    pipeline["workflow"]["rules"].is_null()
        && jobs.any(|job| {
            array_at(job, "/rules").iter().take_while(|rule| !is_refused(rule)).any(may_start)
                || array_at(job, "/only/refs").iter().any(|kind| kind == "merge_requests")
        })
}

/// Returns true if some job's `rules` or `only` start a pipeline for every merge request. Otherwise, Plimsoll's job
/// could be alone in a merge request pipeline, and GitLab would check only that pipeline before a merge. Returns false
/// if `workflow: rules` is set, because a job without `rules` then runs in every pipeline.
fn has_job_for_every_merge_request(pipeline: &Value) -> bool {
    let is_for_all = |rule: &Value| {
        let condition = text_at(rule, "/if");
        ["merge_request_event", "$CI_MERGE_REQUEST_I"].iter().any(|fragment| condition.contains(fragment))
            && !["&&", "!=", "!~", "null"].iter().any(|fragment| condition.contains(fragment))
            && rule["when"] != "never"
            && rule["changes"].is_null()
            && rule["exists"].is_null()
    };
    let mut jobs = pipeline.as_object().into_iter().flatten().map(|(_, job)| job);
    pipeline["workflow"]["rules"].is_null()
        && jobs.any(|job| {
            let only = if job["only"]["changes"].is_null() { array_at(job, "/only/refs") } else { &[] };
            array_at(job, "/rules").iter().any(is_for_all)
                || array_at(job, "/only").iter().chain(only).any(|kind| kind == "merge_requests")
        })
}
