//! Generates a values file for Plimsoll's Helm chart that matches plimsoll.toml.

use std::path::{Path, PathBuf};

use regex::Regex;

use super::new_file::NewFile;
use super::questions::print_indented;
use crate::cli::args::diagnostics::warn_of_unknown_rulesets;
use crate::cli::args::settings::Settings;
use crate::cli::failure::CliError;
use crate::manifests::{PathBoundary, find_all_as_plain_files, quote_toml_string, read_file_unless_too_large};
use crate::policy::{DEFAULT_PROFILE, Ruleset};
use crate::report::format_count_with_noun;
use crate::yaml::decode_file;

pub(super) const VALUES: &str = "plimsoll-values.yaml";

const WRITE_TO_PODS: &str =
    "\n# Argo CD takes a patched workload for drift, which this avoids (docs/tools.md).\nwriteTo: pods\n";

const APPLICATION_KIND: &str = r#"(?m)^[^#\n]*\bkind["']?: *["']?Application(Set)?\b"#;

/// Writes plimsoll-values.yaml from the settings unless the file exists, and prints advice on using it.
pub(super) fn write_helm_values(file: &NewFile, settings: &Settings, repository_root: &Path) -> Result<(), CliError> {
    let profile = settings.file.to_webhook_defaults().profile;
    warn_of_unknown_rulesets(settings.file.ruleset);
    let ruleset = settings.file.ruleset.map(|pin| Ruleset::in_force(Some(pin)).to_string());
    let application = find_argo_application_file(settings, repository_root);
    let mut shared = vec![format!("ruleset: \"{}\"", ruleset.as_deref().unwrap_or_default())];
    if profile != DEFAULT_PROFILE {
        shared.push(format!("profile: {profile}"));
    }
    shared.extend(settings.file.default_memory.map(|size| format!("defaultMemory: {size}")));
    let write_to = if application.is_some() { WRITE_TO_PODS } else { "" };
    let text = format!(
        "\
# Values for Plimsoll's Helm chart. They leave the mode alone: upgrade with --reset-then-reuse-values to keep it.

# Keep these as in plimsoll.toml, so that the webhook and `plimsoll check` agree.
{}
{write_to}{}
# The webhook does not read plimsoll.toml. Purposes reach it as the annotation plimsoll.dev/purpose,
# which `plimsoll fix` writes into your manifests (with --unsafe where that restarts Pods).
",
        shared.join("\n"),
        format_images_section(settings)
    );
    let ruleset = ruleset.map_or("no ruleset".to_owned(), |ruleset| format!("ruleset {ruleset}"));
    let mut summary = format!("{ruleset}, profile {profile}");
    if application.is_some() {
        summary.push_str(", writeTo pods");
    }
    if !settings.file.images.is_empty() {
        summary = format!("{summary}, {}", format_count_with_noun(settings.file.images.len(), "image"));
    }
    if !file.write_unless_exists(&text, &summary)? {
        return Ok(());
    }
    if let Some(application) = application {
        let name = application.strip_prefix(repository_root).unwrap_or(&application).display();
        print_indented(&format!("Fixes go into Pods, since Argo CD ({name}) takes a patched workload for drift."))?;
    }
    if let Some(file) = find_terraform_file(repository_root) {
        let name = file.strip_prefix(repository_root).unwrap_or(&file).display();
        print_indented(&format!(
            "Terraform ({name}) fails or drifts on a patched workload. Before you enforce, write the limit and the \
             maxmemory into each Redis that it deploys (docs/tools.md#terraform)."
        ))?;
    }
    if !settings.file.purposes.is_empty() {
        print_indented("Purposes reach the webhook as annotations: run `plimsoll fix`, and deploy its changes.")?;
    }
    if !settings.file.ignored.is_empty() {
        print_indented("The webhook does not follow [[ignore]]; it needs exceptions (`plimsoll exception`).")?;
    }
    print_indented("The CHART to install is the folder deploy/chart of Plimsoll's source.")
}

/// Formats the value `images`; empty if plimsoll.toml names no copy of an image.
fn format_images_section(settings: &Settings) -> String {
    let mut images = Vec::new();
    for alias in &settings.file.images {
        images.push(format!(
            "  - {{match: {}, like: {}}}\n",
            quote_toml_string(&alias.pattern),
            quote_toml_string(&alias.like)
        ));
    }
    if !images.is_empty() {
        images.insert(0, "\n# The copies of public images, as in plimsoll.toml.\nimages:\n".to_owned());
    }
    images.concat()
}

/// Finds a Terraform file that deploys a workload with the Kubernetes provider.
fn find_terraform_file(repository_root: &Path) -> Option<PathBuf> {
    let resource =
        Regex::new(r#"(?m)^\s*resource\s+"?kubernetes_(manifest|deployment|stateful_set|daemon_?set)"#).ok()?;
    for entry in ignore::WalkBuilder::new(repository_root).sort_by_file_path(Ord::cmp).build().flatten() {
        let is_terraform = entry.path().extension().is_some_and(|extension| extension == "tf" || extension == "tofu");
        if is_terraform && entry.file_type().is_some_and(|kind| kind.is_file()) {
            let bytes = read_file_unless_too_large(entry.path()).unwrap_or_default();
            if resource.is_match(&decode_file(&bytes).text) {
                return Some(entry.into_path());
            }
        }
    }
    None
}

/// Finds a file that defines an Argo CD `Application` or `ApplicationSet`. The search is textual, because many such
/// files are templates that Plimsoll does not render.
fn find_argo_application_file(settings: &Settings, repository_root: &Path) -> Option<PathBuf> {
    let kind = Regex::new(APPLICATION_KIND).ok()?;
    let paths = [repository_root.to_owned()];
    let mut excludes = settings.excludes.clone();
    excludes.skips_test_data = true;
    find_all_as_plain_files(&paths, &excludes, &PathBoundary::from_enclosing_repositories(&paths))
        .files
        .into_iter()
        .find(|file| {
            let bytes = read_file_unless_too_large(file).unwrap_or_default();
            let text = decode_file(&bytes).text;
            text.contains("argoproj.io/v1") && kind.is_match(&text)
        })
}
