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
use self::charts::Pairing;
use self::gate::{Coverage, Exclusions};
use self::images::Images;
use self::new_file::NewFile;
use self::questions::{Questions, say, say_below};
use self::servers::{PurposeFlag, Server, describe_cost, read_servers};
use super::args::project::ProjectArgs;
use super::args::settings::{FILE, Settings};
use super::args::text_file;
use super::failure::Failure;
use super::output::print;
use super::purposes::note_older_ruleset;
use crate::kubernetes::quote_for_shell;
use crate::manifests::{find_repository, folder_of};
use crate::policy::{ALL_PROFILE_NAMES, ImageAlias, InstallationDefaults, MemorySize};
use crate::rules::ruleset::{
    Ruleset, RulesetParseError, should_infer_and_respect_server_purpose,
    should_use_settings_file_in_try_audit_and_adopt,
};

const DEFAULT_PROFILE: &str = "bounded";

/// The arguments.
#[derive(Debug, Args)]
#[expect(clippy::struct_excessive_bools, reason = "the fields are flags")]
pub(crate) struct Init {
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
    #[arg(long, value_name = "NAME", value_parser = ALL_PROFILE_NAMES, hide_possible_values = true)]
    profile: Option<String>,
    /// The memory limit of a new server that names none, such as 512Mi.
    #[arg(long, value_name = "SIZE")]
    default_memory: Option<MemorySize>,
    /// Declare a cache, queue or store, as in jobs/redis=queue.
    ///
    /// It may be repeated. A purpose alone is for each server whose purpose is neither declared nor inferred.
    #[arg(long, value_name = "NAME=PURPOSE")]
    purpose: Vec<PurposeFlag>,
    /// Declare a copy of a public image, as in registry.example.com/redis=redis; may be repeated.
    #[arg(long, value_name = "IMAGE=PUBLIC", value_delimiter = ',')]
    image_like: Vec<ImageAlias>,
    /// The ruleset to write; by default the newest.
    #[arg(long, value_name = "VERSION", value_parser = parse_known_ruleset)]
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

fn parse_known_ruleset(text: &str) -> Result<Ruleset, RulesetParseError> {
    let ruleset = Ruleset::parse_number_or_latest(text)?;
    if ruleset.format_warning_if_unknown().is_some() { Err(RulesetParseError::Unknown) } else { Ok(ruleset) }
}

impl Init {
    /// Writes the files that are missing, and prints the next steps.
    pub(crate) fn run(&self) -> Result<ExitCode, Failure> {
        let charts = self.charts.iter().map(|folder| resolve_folder(folder)).collect::<Result<Vec<_>, _>>()?;
        let input = ProjectArgs::of_working_directory(charts.clone(), self.allow_download);
        let start_folder = resolve_folder(Path::new("."))?;
        let folder = self.enter_project(&input)?;
        let root = find_repository(&folder).unwrap_or(&folder);
        let settings_file = NewFile::new(&folder, FILE, &start_folder);
        let values_file = NewFile::new(&folder, VALUES, &start_folder);
        let is_gitlab = root.join(gitlab::PIPELINE).is_file();
        let workflow_file = NewFile::new(root, if is_gitlab { gitlab::FILE } else { workflow::FILE }, &start_folder);
        // The paths are checked before any question is asked, so that the user does not answer in vain.
        for (file, is_wanted) in [(&settings_file, true), (&values_file, self.webhook), (&workflow_file, self.workflow)]
        {
            if is_wanted {
                file.check_path()?;
            }
        }
        let mut steps = Vec::new();
        let is_kept = Path::new(FILE).exists();
        let coverage = if is_kept {
            let settings = input.load_settings()?;
            self.refuse_changes(&settings)?;
            say(&format!("Kept {settings_file}, which exists already."))?;
            Coverage::new(&input.read_quietly(&settings)?, &Exclusions::default())
        } else {
            let own_charts: Vec<&Path> = charts.iter().filter_map(|chart| chart.strip_prefix(&folder).ok()).collect();
            self.write_settings(&settings_file, &input, &own_charts, &mut steps)?
        };
        // The Helm values and the CI workflow are derived from plimsoll.toml on disk, so they match it whether it is
        // new or not.
        let settings = input.load_settings()?;
        if self.webhook {
            chart_values::write(&values_file, &settings, root)?;
        }
        if self.workflow {
            let subfolder = folder.strip_prefix(root).unwrap_or(Path::new(""));
            if is_gitlab {
                gitlab::write(&workflow_file, &settings.file, root, subfolder, self.allow_download)?;
            } else {
                workflow::write(&workflow_file, &settings.file, subfolder, self.allow_download)?;
            }
        }
        steps.extend(self.list_next_steps(&settings, &charts));
        if folder != start_folder {
            steps.insert(0, format!("cd {}", quote_path(folder.strip_prefix(&start_folder).unwrap_or(&folder))));
        }
        print(|page| writeln!(page.out, "\nNext steps\n  {}", steps.join("\n  ")))?;
        coverage.print(is_kept && settings.excludes.has_written())?;
        Ok(ExitCode::SUCCESS)
    }

    /// Changes the working directory to `DIR`, and returns the new directory. If a parent folder has a plimsoll.toml,
    /// that folder is used instead, because a new file in `DIR` would hide the existing file.
    fn enter_project(&self, input: &ProjectArgs) -> Result<PathBuf, Failure> {
        env::set_current_dir(&self.folder).map_err(|error| not_a_folder(&self.folder, &error))?;
        if let Some(folder) = input.load_settings()?.path.as_deref().map(folder_of) {
            env::set_current_dir(&folder).map_err(|error| not_a_folder(&folder, &error))?;
        }
        resolve_folder(Path::new("."))
    }

    /// Fails if a flag would require an edit of the existing plimsoll.toml.
    fn refuse_changes(&self, settings: &Settings) -> Result<(), Failure> {
        let stored = settings.file.defaults();
        if self.image_like.iter().any(|alias| !stored.images.contains(alias)) {
            let advice = "add `[[image]]` with `match` and `like` there, and leave out --image-like";
            return Err(Failure::Usage(format!("{FILE} exists, and is never overwritten; {advice}")));
        }
        let key = if self.profile.as_ref().is_some_and(|profile| *profile != stored.profile) {
            "profile"
        } else if self.ruleset.is_some() && self.ruleset != stored.ruleset {
            "ruleset"
        } else if self.default_memory.is_some() && self.default_memory != stored.default_memory {
            "default-memory"
        } else if !self.purpose.is_empty() {
            "purpose"
        } else {
            return Ok(());
        };
        Err(Failure::Usage(format!(
            "{FILE} exists, and is never overwritten; set the {key} there, and leave out --{key}"
        )))
    }

    /// Asks the setup questions and writes plimsoll.toml. Adds the commands that download missing charts to
    /// `next_steps`.
    fn write_settings(
        &self,
        file: &NewFile,
        input: &ProjectArgs,
        chart_folders: &[&Path],
        next_steps: &mut Vec<String>,
    ) -> Result<Coverage, Failure> {
        let ruleset = self.ruleset.unwrap_or(Ruleset::CURRENT);
        let mut questions = if self.yes { Questions::unasked() } else { Questions::at_terminal() };
        let mut survey = read_servers(input, ruleset, Vec::new(), &[])?;
        let mut pairing = Pairing { entries: std::mem::take(&mut survey.guessed), ..Pairing::default() };
        let guessed_count = pairing.entries.len();
        for values in &survey.unpaired {
            pairing.add(values, &mut questions)?;
        }
        let exclusions = Exclusions::ask(&survey, &mut pairing.entries, &mut questions)?;
        let excluded = exclusions.list_chosen();
        if pairing.entries.len() > guessed_count || !excluded.is_empty() {
            survey = read_servers(input, ruleset, pairing.to_settings(), &excluded)?;
        }
        survey.declare(&self.purpose)?;
        print(|page| survey.write_list(page))?;
        let images = Images::ask(&self.image_like, &survey.copies, &mut questions)?;
        if should_infer_and_respect_server_purpose(Some(ruleset)) {
            questions.ask_purposes(&mut survey.servers)?;
        } else if !self.purpose.is_empty() {
            note_older_ruleset();
        }
        let offered = self.profile.as_deref().unwrap_or(DEFAULT_PROFILE);
        if [DEFAULT_PROFILE, "resilient"].contains(&offered) {
            say("")?;
            say(&describe_cost(offered, &survey.servers))?;
        }
        let profile = match &self.profile {
            Some(profile) => profile.as_str(),
            None => questions.ask_profile(DEFAULT_PROFILE)?,
        };
        let default_memory = match self.default_memory {
            Some(size) => Some(size),
            None => questions.ask_default_memory()?,
        };
        say("")?;
        let shared = settings_text::Rules { ruleset, profile, default_memory };
        let text = settings_text::format(&shared, chart_folders, &exclusions, &pairing, &images, &survey.servers);
        file.write(&text, &format!("ruleset {ruleset}, profile {profile}"))?;
        print_settings_advice(&pairing, &survey.servers, &images)?;
        for paragraph in refusals::describe(&survey.project, &survey.boundary, &input.load_settings()?)? {
            say_below(&paragraph)?;
        }
        next_steps.append(&mut pairing.commands);
        Ok(Coverage::new(&survey.project, &exclusions))
    }

    /// Returns the commands that the user should run next. All of them use the same ruleset and profile.
    fn list_next_steps(&self, settings: &Settings, chart_folders: &[PathBuf]) -> Vec<String> {
        let file = &settings.file;
        let mut input = Vec::new();
        if file.paths.is_empty() {
            input.push(" .".to_owned());
        }
        let configured: Vec<PathBuf> = file.chart_folders.iter().flat_map(fs::canonicalize).collect();
        if chart_folders.iter().any(|folder| !configured.contains(folder)) {
            input.extend(chart_folders.iter().map(|folder| format!(" --charts {}", quote_path(folder))));
        }
        if self.allow_download {
            input.push(" --allow-download".to_owned());
        }
        let mut steps =
            vec![format!("plimsoll check{}", input.concat()), format!("plimsoll fix{} --suggested", input.concat())];
        if should_use_settings_file_in_try_audit_and_adopt(file.ruleset)
            || file.defaults() == InstallationDefaults::default()
        {
            steps.push("plimsoll audit -A".to_owned());
        } else {
            steps.push(format!("plimsoll audit -A {}", file.defaults().format_as_cli_flags()));
        }
        if Path::new(VALUES).exists() {
            steps.push(format!("helm install plimsoll CHART -n plimsoll-system --create-namespace -f {VALUES}"));
            steps.extend(file.policy.iter().map(|policy| format!("kubectl apply -f {}", quote_path(policy))));
        } else {
            steps.push("plimsoll init --webhook".to_owned());
        }
        steps
    }
}

/// Prints which entries of a new plimsoll.toml the user should review or complete.
fn print_settings_advice(pairing: &Pairing, servers: &[Server], images: &Images) -> Result<(), Failure> {
    if !pairing.entries.is_empty() {
        say_below("Its [[chart]] entries pair charts with values files; correct them if you deploy others.")?;
    }
    if servers.iter().any(Server::needs_declaration) {
        say_below("It lists the servers whose purpose you have not declared yet.")?;
    }
    if servers.iter().any(Server::is_inferred_queue) {
        say_below("Declare each inferred queue there, or `check` passes although it can lose jobs.")?;
    }
    if images.has_open() {
        say_below(
            "It has each unconfirmed image as a comment, and such a server is judged only in part. Remove the comment \
             signs to confirm one, or give a first `init` --image-like IMAGE=PUBLIC.",
        )?;
    }
    Ok(())
}

fn resolve_folder(folder: &Path) -> Result<PathBuf, Failure> {
    fs::canonicalize(folder).map_err(|error| not_a_folder(folder, &error))
}

fn not_a_folder(path: &Path, error: &std::io::Error) -> Failure {
    Failure::Usage(format!("{}: {}", path.display(), text_file::why(error, false, "a folder")))
}

fn quote_path(path: &Path) -> String {
    quote_for_shell(&path.display().to_string())
}
