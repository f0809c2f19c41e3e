//! The GitLab job that checks merge requests. It gets a file of its own, because `init` edits none.

use std::path::Path;

use serde_json::Value;

use super::new_file::NewFile;
use super::questions::say_below;
use super::workflow::list_paths;
use crate::cli::args::settings_file::SettingsFile;
use crate::cli::failure::Failure;
use crate::kubernetes::{list, text};
use crate::manifests::{quote_toml, read_file};
use crate::yaml::read_documents;

pub(super) const FILE: &str = ".gitlab/plimsoll.yml";
pub(super) const PIPELINE: &str = ".gitlab-ci.yml";
const JOB: &str = include_str!("gitlab.yml");
const RULES: &str = r#"  rules:
    - if: $CI_PIPELINE_SOURCE == "merge_request_event"
    - if: $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH
"#;

/// Writes the job. `folder` leads from the top of the repository to plimsoll.toml.
pub(super) fn write(
    file: &NewFile,
    settings: &SettingsFile,
    top: &Path,
    folder: &Path,
    downloads: bool,
) -> Result<(), Failure> {
    let is_whole = folder.as_os_str().is_empty() && settings.paths.is_empty();
    let paths = if is_whole { ".".to_owned() } else { list_paths(settings, folder) };
    let command = format!("plimsoll check {paths}{}", if downloads { " --allow-download" } else { "" });
    let mut job = JOB.replace("VERSION", env!("CARGO_PKG_VERSION")).replace("plimsoll check .", &command);
    let bytes = read_file(&top.join(PIPELINE)).unwrap_or_default();
    let documents = read_documents(PIPELINE, &String::from_utf8_lossy(&bytes));
    // A header with `spec` may come first.
    let pipeline = documents.objects.last().map_or(&Value::Null, |document| &document.value);
    let has_rules = has_merge_request_job(pipeline);
    if has_rules {
        job = job.replacen("  variables:\n", &format!("{RULES}  variables:\n"), 1);
    }
    let stages: Vec<&str> = list(pipeline, "/stages").iter().filter_map(Value::as_str).collect();
    if let Some(stage) = stages.iter().find(|stage| !stage.starts_with('.') && !stages.contains(&"test")) {
        job = job.replacen("stage: test", &format!("stage: {}", quote_toml(stage)), 1);
    }
    if file.write(&job, "checks each merge request")? {
        say_below("In it, replace OWNER with the owner of the repository that you take Plimsoll from.")?;
        say_below(&format!("Then add `include: [{{local: {FILE}}}]` to {PIPELINE}."))?;
        say_below(if has_rules {
            "It runs in your merge request pipelines, and on the default branch for Code Quality."
        } else {
            "It has no `rules`, so it runs in your branch pipelines, or in those that `workflow` allows."
        })?;
        if !has_rules && has_some_merge_request_pipelines(pipeline) {
            say_below(
                "It can't block a merge request for which your own `rules` start a pipeline, since GitLab then checks only \
                 that one. To run it there too, give every merge request a pipeline with `workflow: rules`.",
            )?;
        }
        if !downloads {
            say_below("If a Redis comes from a remote chart, also give `plimsoll check` the option --allow-download.")?;
        }
    }
    Ok(())
}

/// Returns true if a job's own rules may give a merge request a pipeline, in which no job without rules runs.
fn has_some_merge_request_pipelines(pipeline: &Value) -> bool {
    let may_start = |rule: &Value| {
        let condition = text(rule, "/if");
        // A rule without `if` holds in every kind of pipeline.
        (condition.is_empty() || condition.contains("merge_request_event") || condition.contains("$CI_MERGE_REQUEST_"))
            && rule["when"] != "never"
    };
    let is_refused =
        |rule: &Value| text(rule, "/if").ends_with(r#"== "merge_request_event""#) && rule["when"] == "never";
    let mut jobs = pipeline.as_object().into_iter().flatten().map(|(_, job)| job);
    pipeline["workflow"]["rules"].is_null()
        && jobs.any(|job| {
            list(job, "/rules").iter().take_while(|rule| !is_refused(rule)).any(may_start)
                || list(job, "/only/refs").iter().any(|kind| kind == "merge_requests")
        })
}

/// Returns true if a job's own rules give every merge request a pipeline. Otherwise ours could be alone in one, and GitLab
/// would check only that before a merge. Under `workflow`, a job without rules runs in every pipeline.
fn has_merge_request_job(pipeline: &Value) -> bool {
    let is_for_all = |rule: &Value| {
        let condition = text(rule, "/if");
        ["merge_request_event", "$CI_MERGE_REQUEST_I"].iter().any(|word| condition.contains(word))
            && !["&&", "!=", "!~", "null"].iter().any(|word| condition.contains(word))
            && rule["when"] != "never"
            && rule["changes"].is_null()
            && rule["exists"].is_null()
    };
    let mut jobs = pipeline.as_object().into_iter().flatten().map(|(_, job)| job);
    pipeline["workflow"]["rules"].is_null()
        && jobs.any(|job| {
            let only = if job["only"]["changes"].is_null() { list(job, "/only/refs") } else { &[] };
            list(job, "/rules").iter().any(is_for_all)
                || list(job, "/only").iter().chain(only).any(|kind| kind == "merge_requests")
        })
}
