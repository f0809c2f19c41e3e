//! Pairs values files with their charts, for the `[[chart]]` entries of plimsoll.toml.

use std::fs;
use std::path::{Path, PathBuf};

use super::questions::{Prompter, print_paragraph};
use crate::cli::failure::CliError;
use crate::cli::output::print_bytes;
use crate::manifests::{SettingsChartEntry, UnpairedValues, UserChartValues};
use crate::workload::KnownChart;

#[derive(Default)]
pub(super) struct ChartPairing {
    pub(super) entries: Vec<SettingsChartEntry>,
    /// The `[[chart]]` entries whose chart has not been downloaded yet.
    pub(super) missing_charts: Vec<SettingsChartEntry>,
    /// The shell commands that download the missing charts.
    pub(super) pull_commands: Vec<String>,
}

impl ChartPairing {
    /// Asks which chart a values file is for, and records the answer. The default is the public chart that the file's
    /// keys match, if exactly one matches.
    pub(super) fn pair_values_with_chart(
        &mut self,
        values: &UnpairedValues,
        questions: &mut Prompter,
    ) -> Result<(), CliError> {
        let UnpairedValues { file, charts } = values;
        let entry = |path| SettingsChartEntry { path, values: vec![file.clone()], ..SettingsChartEntry::default() };
        let guess = if let [chart] = &charts[..] { Some(chart.name_with_repository()) } else { None };
        let Some(answer) = ask_for_chart(file, guess.as_deref(), questions)? else {
            if !charts.is_empty() {
                print_paragraph(&format!("{file} fits several charts. Get yours with one of these commands:"))?;
            }
            return charts
                .iter()
                .try_for_each(|chart| print_bytes(format!("  {}\n", chart.format_helm_pull_command()).as_bytes()));
        };
        match KnownChart::list_offered_by_init_command()
            .into_iter()
            .find(|chart| chart.name_with_repository() == answer && !is_local_chart_folder(&answer))
        {
            None => self.entries.push(entry(answer)),
            Some(chart) if is_local_chart_folder(&chart.vendored_folder_path()) => {
                self.entries.push(entry(chart.vendored_folder_path()));
            }
            Some(chart) => {
                print_paragraph(&format!(
                    "{file} is taken for values of {answer}. Get that chart as shown below, with the --version that you run."
                ))?;
                self.missing_charts.push(entry(chart.vendored_folder_path()));
                if !self.pull_commands.contains(&chart.format_helm_pull_command()) {
                    self.pull_commands.push(chart.format_helm_pull_command());
                }
            }
        }
        Ok(())
    }

    /// Returns the folder and the values of each paired chart, in the form that the render options use.
    pub(super) fn list_chart_folders_with_values(&self) -> Vec<(PathBuf, UserChartValues)> {
        let mut charts = Vec::new();
        for SettingsChartEntry { path, values, set, .. } in &self.entries {
            let files = values.iter().map(PathBuf::from).collect();
            let values = UserChartValues { files, set: set.clone(), ..UserChartValues::default() };
            charts.extend(fs::canonicalize(path).map(|folder| (folder, values)));
        }
        charts
    }
}

/// Asks which chart a values file is for. Returns a chart's folder or a public chart's name; the default is the guess.
fn ask_for_chart(
    values_file: &str,
    guessed_chart: Option<&str>,
    questions: &mut Prompter,
) -> Result<Option<String>, CliError> {
    let question = format!(
        "Which chart is {values_file} for? [{}]",
        guessed_chart.unwrap_or("a folder, or a name such as bitnami/redis")
    );
    let ids: Vec<String> =
        KnownChart::list_offered_by_init_command().into_iter().map(KnownChart::name_with_repository).collect();
    while let Some(answer) = questions.ask_and_read_line(&question)? {
        if is_local_chart_folder(&answer) || ids.contains(&answer) {
            return Ok(Some(answer));
        }
        print_paragraph(&format!(
            "Type a chart's folder below this one, or one of {}, or press Enter.",
            ids.join(", ")
        ))?;
    }
    Ok(guessed_chart.map(str::to_owned))
}

/// Returns true if `folder` is the relative path of a Helm chart inside the working directory.
fn is_local_chart_folder(folder: &str) -> bool {
    let (Ok(canonical), Ok(working_directory)) = (fs::canonicalize(folder), fs::canonicalize(".")) else {
        return false;
    };
    Path::new(folder).is_relative()
        && canonical.starts_with(working_directory)
        && canonical.join("Chart.yaml").is_file()
}
