//! The settings for downloading Helm charts, and the advice that is shown when a download fails.

use std::time::Duration;

use super::remote_chart::RemoteChart;
use crate::manifests::render::obstacle::{RenderError, redact_credentials_and_quoted_input};

/// The number of charts that are downloaded at once. It is small because Helm may need half a gigabyte for the index of
/// a large repository.
pub(crate) const PARALLEL_DOWNLOADS: usize = 4;

/// The lower-case words in a Helm error that indicate a failed or missing login.
const AUTH_ERROR_WORDS: [&str; 4] = ["unauthorized", "forbidden", "denied", "credential"];

#[derive(Debug, Clone, Copy)]
pub(crate) struct DownloadSettings {
    /// The time limit for each call of Helm.
    pub(crate) timeout: Duration,
    /// The callback that prints a progress message.
    pub(crate) report_progress: fn(&str),
}

impl DownloadSettings {
    pub(crate) const DEFAULT_SECONDS: u64 = 60;

    pub(in crate::manifests::render) fn report_download_start(self, chart: &RemoteChart) {
        (self.report_progress)(&format!("downloading {}", describe_chart_and_host(chart)));
    }

    /// Rewrites an error from Helm so that it names the chart and suggests a solution.
    pub(in crate::manifests::render) fn add_advice_to_download_error(
        self,
        chart: &RemoteChart,
        render_error: RenderError,
        has_timed_out: bool,
    ) -> RenderError {
        let RenderError::Failed(error) = render_error else { return render_error };
        let lower = error.to_ascii_lowercase();
        let cause = if has_timed_out {
            format!(
                "the server took more than {} s; raise --download-timeout, or pass --charts DIR",
                self.timeout.as_secs()
            )
        } else if AUTH_ERROR_WORDS.iter().any(|word| lower.contains(word)) {
            let login = if chart.repository.starts_with("http") {
                format!("helm repo add NAME {} --username USER", redact_credentials_and_quoted_input(&chart.repository))
            } else {
                format!("helm registry login {}", chart.host())
            };
            format!("{error}; log in with `{login}`")
        } else if lower.contains("not found") || lower.contains("could not locate") {
            format!("{error}; correct its name or version, or pass --charts DIR")
        } else {
            error
        };
        RenderError::Failed(format!("{} can't be downloaded: {cause}", describe_chart_and_host(chart)))
    }
}

impl Default for DownloadSettings {
    fn default() -> Self {
        Self { timeout: Duration::from_secs(Self::DEFAULT_SECONDS), report_progress: |_| {} }
    }
}

fn describe_chart_and_host(chart: &RemoteChart) -> String {
    let title = format!("{} {}", chart.chart_name(), chart.version);
    format!("chart {} from {}", title.trim_end(), chart.host())
}
