//! The settings for downloading Helm charts, and the advice that is shown when a download fails.

use std::time::Duration;

use super::remote_chart::RemoteChart;
use crate::manifests::render::obstacle::{Obstacle, hide_quoted};

/// The number of charts that are downloaded at once. It is small because Helm may need half a gigabyte for the index of
/// a large repository.
pub(crate) const PARALLEL_DOWNLOADS: usize = 4;

/// The lower-case words in a Helm error that indicate a failed or missing login.
const REFUSALS: [&str; 4] = ["unauthorized", "forbidden", "denied", "credential"];

#[derive(Debug, Clone, Copy)]
pub(crate) struct Downloads {
    /// The time limit for each call of Helm.
    pub(crate) timeout: Duration,
    /// The callback that prints a progress message.
    pub(crate) report: fn(&str),
}

impl Downloads {
    pub(crate) const DEFAULT_SECONDS: u64 = 60;

    pub(in crate::manifests::render) fn announce(self, chart: &RemoteChart) {
        (self.report)(&format!("downloading {}", describe(chart)));
    }

    /// Rewrites an error from Helm so that it names the chart and suggests a solution.
    pub(in crate::manifests::render) fn explain(
        self,
        chart: &RemoteChart,
        obstacle: Obstacle,
        has_timed_out: bool,
    ) -> Obstacle {
        let Obstacle::Failed(error) = obstacle else { return obstacle };
        let lower = error.to_ascii_lowercase();
        let cause = if has_timed_out {
            format!(
                "the server took more than {} s; raise --download-timeout, or pass --charts DIR",
                self.timeout.as_secs()
            )
        } else if REFUSALS.iter().any(|word| lower.contains(word)) {
            let login = if chart.repository.starts_with("http") {
                format!("helm repo add NAME {} --username USER", hide_quoted(&chart.repository))
            } else {
                format!("helm registry login {}", chart.host())
            };
            format!("{error}; log in with `{login}`")
        } else if lower.contains("not found") || lower.contains("could not locate") {
            format!("{error}; correct its name or version, or pass --charts DIR")
        } else {
            error
        };
        Obstacle::Failed(format!("{} can't be downloaded: {cause}", describe(chart)))
    }
}

impl Default for Downloads {
    fn default() -> Self {
        Self { timeout: Duration::from_secs(Self::DEFAULT_SECONDS), report: |_| {} }
    }
}

fn describe(chart: &RemoteChart) -> String {
    let title = format!("{} {}", chart.chart_name(), chart.version);
    format!("chart {} from {}", title.trim_end(), chart.host())
}
