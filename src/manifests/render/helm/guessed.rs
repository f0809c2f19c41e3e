//! Converts the guessed environments of a project's charts into the `[[chart]]` entries of plimsoll.toml that give the
//! same renderings.

use super::environment::ChartKind;
use super::job::CHART_TITLE;
use crate::manifests::chart_entry::ChartEntry;
use crate::manifests::render::project::Project;
use crate::manifests::render::sources::paths::Named;

impl Project {
    /// Lists a `[[chart]]` entry for every environment of each chart that runs Redis in at least one guessed
    /// environment.
    pub(crate) fn list_guessed_entries(&self) -> Vec<ChartEntry> {
        let mut charts = Vec::new();
        for set in &self.renderings {
            let Some(guess) = set.origin().and_then(|origin| origin.environment.as_ref()) else { continue };
            if guess.kind != ChartKind::Installer && !set.workloads().is_empty() {
                charts.push(&guess.chart.real);
            }
        }
        let mut entries = Vec::new();
        for release in self.releases.list().iter().filter(|release| release.title == CHART_TITLE) {
            if let Some(chart) = release.invocation.local_chart().filter(|chart| charts.contains(&&chart.folder.real)) {
                entries.push(ChartEntry::new(&chart.folder.label(), release.invocation.list_files().map(Named::label)));
            }
        }
        entries
    }
}
