//! Pairs values files with their charts, for the `[[chart]]` entries of plimsoll.toml.

use std::fs;
use std::path::{Path, PathBuf};

use super::questions::{Questions, say};
use crate::cli::failure::Failure;
use crate::cli::output::print_bytes;
use crate::manifests::{ChartEntry, ChartValues, UnpairedValues};
use crate::workload::KnownChart;

#[derive(Default)]
pub(super) struct Pairing {
    pub(super) entries: Vec<ChartEntry>,
    /// The `[[chart]]` entries whose chart has not been downloaded yet.
    pub(super) waiting: Vec<ChartEntry>,
    /// The shell commands that download the missing charts.
    pub(super) commands: Vec<String>,
}

impl Pairing {
    /// Asks which chart a values file is for, and records the answer. The default is the public chart that the file's
    /// keys match, if exactly one matches.
    pub(super) fn add(&mut self, values: &UnpairedValues, questions: &mut Questions) -> Result<(), Failure> {
        let UnpairedValues { file, charts } = values;
        let entry = |path| ChartEntry { path, values: vec![file.clone()], ..ChartEntry::default() };
        let guess = if let [chart] = &charts[..] { Some(chart.name_with_repository()) } else { None };
        let Some(answer) = ask_for_chart(file, guess.as_deref(), questions)? else {
            if !charts.is_empty() {
                say(&format!("{file} fits several charts. Get yours with one of these commands:"))?;
            }
            return charts
                .iter()
                .try_for_each(|chart| print_bytes(format!("  {}\n", chart.format_helm_pull_command()).as_bytes()));
        };
        match KnownChart::list_offered_by_init()
            .into_iter()
            .find(|chart| chart.name_with_repository() == answer && !is_chart(&answer))
        {
            None => self.entries.push(entry(answer)),
            Some(chart) if is_chart(&chart.vendored_folder_path()) => {
                self.entries.push(entry(chart.vendored_folder_path()))
            }
            Some(chart) => {
                say(&format!(
                    "{file} is taken for values of {answer}. Get that chart as shown below, with the --version that you run."
                ))?;
                self.waiting.push(entry(chart.vendored_folder_path()));
                if !self.commands.contains(&chart.format_helm_pull_command()) {
                    self.commands.push(chart.format_helm_pull_command());
                }
            }
        }
        Ok(())
    }

    /// Returns the folder and the values of each paired chart, in the form that the render options use.
    pub(super) fn to_settings(&self) -> Vec<(PathBuf, ChartValues)> {
        let mut charts = Vec::new();
        for ChartEntry { path, values, set, .. } in &self.entries {
            let files = values.iter().map(PathBuf::from).collect();
            let values = ChartValues { files, set: set.clone(), ..ChartValues::default() };
            charts.extend(fs::canonicalize(path).map(|folder| (folder, values)));
        }
        charts
    }
}

/// Asks which chart a values file is for. Returns a chart's folder or a public chart's name; the default is the guess.
fn ask_for_chart(
    values_file: &str,
    guessed_chart: Option<&str>,
    questions: &mut Questions,
) -> Result<Option<String>, Failure> {
    let question = format!(
        "Which chart is {values_file} for? [{}]",
        guessed_chart.unwrap_or("a folder, or a name such as bitnami/redis")
    );
    let ids: Vec<String> =
        KnownChart::list_offered_by_init().into_iter().map(KnownChart::name_with_repository).collect();
    while let Some(answer) = questions.read_answer(&question)? {
        if is_chart(&answer) || ids.contains(&answer) {
            return Ok(Some(answer));
        }
        say(&format!("Type a chart's folder below this one, or one of {}, or press Enter.", ids.join(", ")))?;
    }
    Ok(guessed_chart.map(str::to_owned))
}

/// Returns true if `folder` is the relative path of a Helm chart inside the working directory.
fn is_chart(folder: &str) -> bool {
    let (Ok(canonical), Ok(working_directory)) = (fs::canonicalize(folder), fs::canonicalize(".")) else {
        return false;
    };
    Path::new(folder).is_relative()
        && canonical.starts_with(working_directory)
        && canonical.join("Chart.yaml").is_file()
}
