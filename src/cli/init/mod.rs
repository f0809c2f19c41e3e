//! `plimsoll init`: writes a repository's plimsoll.toml and, on request, matching Helm values and a CI workflow.

mod chart_values;
mod charts;
mod gate;
mod gitlab;
mod images;
mod new_file;
mod questions;
mod refusals;
mod servers;
mod settings_text;
mod workflow;

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::{env, fs};

use clap::Args;

use self::chart_values::VALUES;
use self::charts::ChartPairing;
use self::gate::{ComparisonCoverage, PathExclusions};
use self::images::PrivateImages;
use self::new_file::NewFile;
use self::questions::{Prompter, print_indented, print_paragraph};
use self::servers::{DiscoveredServer, PurposeFlag, scan_repository};
use super::args::diagnostics::warn_of_unknown_rulesets;
use super::args::project::ProjectArgs;
use super::args::settings::{SETTINGS_FILE_NAME, Settings};
use super::args::text_file;
use super::failure::CliError;
use super::output::print_to_stdout;
use crate::kubernetes::quote_for_shell;
use crate::manifests::{find_repository_root, parent_folder};
use crate::policy::{DEFAULT_PROFILE, DefaultMemory, ImageAlias, PROFILE_NAMES, Ruleset};

/// The arguments.
#[derive(Debug, Args)]
#[expect(clippy::struct_excessive_bools, reason = "the fields are flags")]
pub(crate) struct InitCommand {
    /// The folder with your manifests.
    #[arg(value_name = "DIR", default_value = ".")]
    folder: PathBuf,
    /// Also write plimsoll-values.yaml, for the Helm chart.
    #[arg(long)]
    webhook: bool,
    /// Also write a GitHub workflow, or a GitLab job.
    #[arg(long)]
    workflow: bool,
    /// baseline, bounded (the default), production, resilient or cache.
    #[arg(long, value_name = "NAME", value_parser = PROFILE_NAMES, hide_possible_values = true)]
    profile: Option<String>,
    /// The memory limit of a new server that names none, or `none`; by default 512Mi under bounded and resilient.
    #[arg(long, value_name = "SIZE")]
    default_memory: Option<DefaultMemory>,
    /// Declare a cache, queue or store, as in jobs/redis=queue.
    ///
    /// It may be repeated. A purpose alone is for each server whose purpose is neither declared nor inferred.
    #[arg(long, value_name = "NAME=PURPOSE")]
    purpose: Vec<PurposeFlag>,
    /// Declare a copy of a public image, as in registry.example.com/redis=redis; may be repeated.
    #[arg(long, value_name = "IMAGE=PUBLIC", value_delimiter = ',')]
    image_like: Vec<ImageAlias>,
    /// The ruleset to write; by default the newest.
    #[arg(long, value_name = "VERSION")]
    ruleset: Option<Ruleset>,
    /// Ask nothing, even at a terminal.
    #[arg(short, long)]
    yes: bool,
    /// A folder of charts that your releases use; may be repeated.
    #[arg(long, value_name = "DIR")]
    charts: Vec<PathBuf>,
    /// Download remote bases and charts, as `check` can.
    #[arg(long)]
    allow_download: bool,
}

impl InitCommand {
    /// Writes the files that are missing, and prints the next steps.
    pub(crate) fn run(&self) -> Result<ExitCode, CliError> {
        let charts = self.charts.iter().map(|folder| canonicalize_folder(folder)).collect::<Result<Vec<_>, _>>()?;
        let input = ProjectArgs::for_working_directory(charts.clone(), self.allow_download);
        let start_folder = canonicalize_folder(Path::new("."))?;
        let folder = self.change_to_project_folder(&input)?;
        let root = find_repository_root(&folder).unwrap_or(&folder);
        let settings_file = NewFile::new(&folder, SETTINGS_FILE_NAME, &start_folder);
        let values_file = NewFile::new(&folder, VALUES, &start_folder);
        let is_gitlab = root.join(gitlab::PIPELINE).is_file();
        let workflow_file = NewFile::new(root, if is_gitlab { gitlab::FILE } else { workflow::FILE }, &start_folder);
        // The paths are checked before any question is asked, so that the user does not answer in vain.
        for (file, is_wanted) in [(&settings_file, true), (&values_file, self.webhook), (&workflow_file, self.workflow)]
        {
            if is_wanted {
                file.ensure_path_is_safe_to_create()?;
            }
        }
        let mut steps = Vec::new();
        let is_kept = Path::new(SETTINGS_FILE_NAME).exists();
        let coverage = if is_kept {
            let settings = input.load_settings()?;
            self.reject_flags_that_change_settings(&settings)?;
            print_paragraph(&format!("Kept {settings_file}, which exists already."))?;
            ComparisonCoverage::new(&input.read_project_without_printing(&settings)?, &PathExclusions::default())
        } else {
            let own_charts: Vec<&Path> = charts.iter().filter_map(|chart| chart.strip_prefix(&folder).ok()).collect();
            self.ask_and_write_settings(&settings_file, &input, &own_charts, &mut steps)?
        };
        // The Helm values and the CI workflow are derived from plimsoll.toml on disk, so they match it whether it is
        // new or not.
        let settings = input.load_settings()?;
        if self.webhook {
            chart_values::write_helm_values(&values_file, &settings, root)?;
        }
        ask_for_prune_last(&coverage)?;
        if self.workflow {
            let subfolder = folder.strip_prefix(root).unwrap_or(Path::new(""));
            if is_gitlab {
                gitlab::write_ci_job(&workflow_file, &settings.file, root, subfolder, self.allow_download)?;
            } else {
                workflow::write_github_workflow(&workflow_file, &settings.file, subfolder, self.allow_download)?;
            }
        }
        let has_excludes = is_kept && settings.excludes.has_settings_file_patterns();
        let has_manifests = coverage.has_manifests() || has_excludes || !steps.is_empty();
        let for_files = if has_manifests {
            self.list_steps_for_files(&settings, &charts, coverage.needs_download)
        } else {
            Vec::new()
        };
        let for_cluster = list_steps_for_cluster(&settings);
        // With `--webhook`, the order is that of the README, unless nothing was judged for want of a download.
        let is_cluster_first = self.webhook && (coverage.has_servers || !coverage.needs_download);
        steps.extend(if is_cluster_first { [for_cluster, for_files] } else { [for_files, for_cluster] }.concat());
        if folder != start_folder {
            steps.insert(
                0,
                format!("cd {}", quote_path_for_shell(folder.strip_prefix(&start_folder).unwrap_or(&folder))),
            );
        }
        print_to_stdout(|page| writeln!(page.out, "\nNext steps\n  {}", steps.join("\n  ")))?;
        if has_manifests {
            coverage.print_uncompared_servers(has_excludes)?;
        }
        Ok(ExitCode::SUCCESS)
    }

    /// Changes the working directory to `DIR`, and returns the new directory. If a parent folder has a plimsoll.toml,
    /// that folder is used instead, because a new file in `DIR` would hide the existing file.
    fn change_to_project_folder(&self, input: &ProjectArgs) -> Result<PathBuf, CliError> {
        env::set_current_dir(&self.folder).map_err(|error| build_folder_error(&self.folder, &error))?;
        if let Some(folder) = input.load_settings()?.path.as_deref().map(parent_folder) {
            env::set_current_dir(&folder).map_err(|error| build_folder_error(&folder, &error))?;
        }
        canonicalize_folder(Path::new("."))
    }

    /// Fails if a flag would require an edit of the existing plimsoll.toml.
    fn reject_flags_that_change_settings(&self, settings: &Settings) -> Result<(), CliError> {
        let stored = settings.file.to_webhook_defaults();
        if self.image_like.iter().any(|alias| !stored.images.contains(alias)) {
            let advice = "add `[[image]]` with `match` and `like` there, and leave out --image-like";
            return Err(CliError::Usage(format!("{SETTINGS_FILE_NAME} exists, and is never overwritten; {advice}")));
        }
        let key = if self.profile.as_ref().is_some_and(|profile| *profile != stored.profile) {
            "profile"
        } else if self.ruleset.is_some() && self.ruleset != stored.ruleset {
            "ruleset"
        } else if self.default_memory.is_some_and(|named| named.0 != stored.default_memory_in_force()) {
            "default-memory"
        } else if !self.purpose.is_empty() {
            "purpose"
        } else {
            return Ok(());
        };
        Err(CliError::Usage(format!(
            "{SETTINGS_FILE_NAME} exists, and is never overwritten; set the {key} there, and leave out --{key}"
        )))
    }

    /// Asks the setup questions and writes plimsoll.toml. Adds the commands that download missing charts to
    /// `next_steps`.
    fn ask_and_write_settings(
        &self,
        file: &NewFile,
        input: &ProjectArgs,
        chart_folders: &[&Path],
        next_steps: &mut Vec<String>,
    ) -> Result<ComparisonCoverage, CliError> {
        let ruleset = Ruleset::in_force(self.ruleset);
        warn_of_unknown_rulesets(self.ruleset);
        let mut questions = if self.yes { Prompter::non_interactive() } else { Prompter::interactive_if_terminal() };
        let mut survey = scan_repository(input, Vec::new(), &[])?;
        let mut pairing =
            ChartPairing { entries: std::mem::take(&mut survey.guessed_charts), ..ChartPairing::default() };
        let guessed_count = pairing.entries.len();
        for values in &survey.unpaired_values {
            pairing.pair_values_with_chart(values, &mut questions)?;
        }
        let exclusions = PathExclusions::ask_which_to_exclude(&survey, &mut pairing.entries, &mut questions)?;
        let excluded = exclusions.list_chosen_patterns();
        if pairing.entries.len() > guessed_count || !excluded.is_empty() {
            survey = scan_repository(input, pairing.list_chart_folders_with_values(), &excluded)?;
        }
        survey.apply_purpose_flags(&self.purpose)?;
        print_to_stdout(|page| survey.write_server_list(page))?;
        let images = PrivateImages::ask_to_confirm_guesses(&self.image_like, &survey.guessed_aliases, &mut questions)?;
        questions.ask_purposes(&mut survey.servers)?;
        let (profile, default_memory) = (self.profile.as_deref().unwrap_or(DEFAULT_PROFILE), self.default_memory);
        print_paragraph("")?;
        let shared = settings_text::WebhookSettings { ruleset, profile, default_memory };
        let text = settings_text::format_plimsoll_toml(
            &shared,
            chart_folders,
            &exclusions,
            &pairing,
            &images,
            &survey.servers,
        );
        let memory = default_memory.map(|size| format!(", default memory {size}")).unwrap_or_default();
        file.write_unless_exists(&text, &format!("ruleset {ruleset}, profile {profile}{memory}"))?;
        print_settings_advice(&pairing, &survey.servers, &images)?;
        if let Some(paragraph) =
            refusals::describe_denied_workloads(&survey.project, &survey.boundary, &input.load_settings()?)?
        {
            print_indented(&paragraph)?;
        }
        next_steps.append(&mut pairing.pull_commands);
        Ok(ComparisonCoverage::new(&survey.project, &exclusions))
    }

    /// Returns the commands that check and fix the manifests.
    fn list_steps_for_files(
        &self,
        settings: &Settings,
        chart_folders: &[PathBuf],
        needs_download: bool,
    ) -> Vec<String> {
        let file = &settings.file;
        let mut input = Vec::new();
        if file.paths.is_empty() {
            input.push(" .".to_owned());
        }
        let configured: Vec<PathBuf> = file.chart_folders.iter().flat_map(fs::canonicalize).collect();
        if chart_folders.iter().any(|folder| !configured.contains(folder)) {
            input.extend(chart_folders.iter().map(|folder| format!(" --charts {}", quote_path_for_shell(folder))));
        }
        if self.allow_download || needs_download {
            input.push(" --allow-download".to_owned());
        }
        vec![format!("plimsoll check{}", input.concat()), format!("plimsoll fix{} --suggested", input.concat())]
    }
}

fn ask_for_prune_last(coverage: &ComparisonCoverage) -> Result<(), CliError> {
    if coverage.pruning_applications.is_empty() {
        return Ok(());
    }
    print_paragraph(&format!(
        "Add `PruneLast=true` to `syncPolicy.syncOptions` of the Application {}. Otherwise Argo CD deletes the old ConfigMap of a \
         Redis first, and no new Pod can start while an update is refused (docs/tools.md#argo-cd).",
        coverage.pruning_applications.iter().map(String::as_str).collect::<Vec<_>>().join(", ")
    ))
}

/// Returns the commands that audit a cluster and install the webhook.
fn list_steps_for_cluster(settings: &Settings) -> Vec<String> {
    let file = &settings.file;
    let mut steps = vec!["plimsoll audit -A".to_owned()];
    if Path::new(VALUES).exists() {
        steps.push(format!(
            "helm install plimsoll CHART -n plimsoll-system --create-namespace -f {VALUES} --set image.repository=IMAGE"
        ));
        steps.extend(file.policy.iter().map(|policy| format!("kubectl apply -f {}", quote_path_for_shell(policy))));
    } else {
        steps.push("plimsoll init --webhook".to_owned());
    }
    steps
}

/// Prints which entries of a new plimsoll.toml the user should review or complete.
fn print_settings_advice(
    pairing: &ChartPairing,
    servers: &[DiscoveredServer],
    images: &PrivateImages,
) -> Result<(), CliError> {
    if !pairing.entries.is_empty() {
        print_indented("Its [[chart]] entries pair charts with values files; correct them if you deploy others.")?;
    }
    if servers.iter().any(DiscoveredServer::needs_purpose_declaration) {
        print_indented("It lists the servers whose purpose you have not declared yet.")?;
    }
    if servers.iter().any(DiscoveredServer::is_inferred_queue) {
        print_indented("Declare each inferred queue there, or `check` passes although it can lose jobs.")?;
    }
    if images.has_unconfirmed_guesses() {
        print_indented(
            "It has each unconfirmed image as a comment, and such a server is judged only in part. Remove the comment \
             signs to confirm one, or give a first `init` --image-like IMAGE=PUBLIC.",
        )?;
    }
    Ok(())
}

fn canonicalize_folder(folder: &Path) -> Result<PathBuf, CliError> {
    fs::canonicalize(folder).map_err(|error| build_folder_error(folder, &error))
}

fn build_folder_error(path: &Path, error: &std::io::Error) -> CliError {
    CliError::Usage(format!("{}: {}", path.display(), text_file::describe_read_error(error, false, "a folder")))
}

fn quote_path_for_shell(path: &Path) -> String {
    quote_for_shell(&path.display().to_string())
}
