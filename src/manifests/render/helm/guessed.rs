//! Converts the guessed environments of a project's charts into the `[[chart]]` entries of plimsoll.toml that give the
//! same renderings.

use super::environment::ChartKind;
use super::job::STANDALONE_CHART_TITLE;
use crate::manifests::chart_entry::SettingsChartEntry;
use crate::manifests::render::project::Project;
use crate::manifests::render::sources::paths::ReadablePath;

impl Project {
    /// Lists a `[[chart]]` entry for every environment of each chart that runs Redis in at least one guessed
    /// environment.
    pub(crate) fn list_entries_for_guessed_redis_chart_environments(&self) -> Vec<SettingsChartEntry> {
        let mut charts = Vec::new();
        for set in &self.renderings {
            let Some(guess) = set.origin().and_then(|origin| origin.environment.as_ref()) else { continue };
            if guess.kind != ChartKind::AppOfApps && !set.redis_workloads().is_empty() {
                charts.push(&guess.chart.canonical);
            }
        }
        let mut entries = Vec::new();
        for release in self.releases.list().iter().filter(|release| release.title == STANDALONE_CHART_TITLE) {
            if let Some(chart) =
                release.invocation.local_chart().filter(|chart| charts.contains(&&chart.folder.canonical))
            {
                entries.push(SettingsChartEntry::new(
                    &chart.folder.display_name(),
                    release.invocation.list_values_files().map(ReadablePath::display_name),
                ));
            }
        }
        entries
    }
}
