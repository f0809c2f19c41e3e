//! Names the values of a release that its chart ignores, in the findings that they were meant to prevent.

use serde_json::Value;

use crate::engine::verdict::Judged;
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::rules::{self, Finding, Severity, Stage};
use crate::workload::{ChartRelease, Workload};

/// The values that a workload's release was rendered with.
pub(crate) struct ChartValues<'a> {
    pub(crate) values: &'a Value,
    /// The top keys that may be meant for a server, and reach none.
    pub(crate) unread_keys: &'a [&'a str],
    /// The chart that the user installs.
    pub(crate) chart: &'a str,
    /// The start of the keys there, such as `redis.` for a subchart.
    pub(crate) prefix: &'a str,
}

/// Rewrites the findings on the server of a rendered workload.
pub(crate) fn name_ignored_values(given: &ChartValues, object: &Value, workload: &Workload, judged: &mut [&mut Judged]) {
    let ChartValues { values, unread_keys, chart, prefix } = *given;
    let Some(server) = workload.servers().next() else { return };
    let Some(release) = ChartRelease::of(object, &server.name) else { return };
    let Some(section) = release.section(false) else { return };
    let resources = release.find_ignored_size(values, prefix, unread_keys);
    let own = prefix.split_terminator('.').fold(values, |values, key| &values[key]);
    for Judged { finding, .. } in judged {
        if finding.subject.split('/').next() != Some(server.name.as_str()) {
            continue;
        }
        let directive = rules::entry(&finding.rule).and_then(|entry| entry.info.adds_directive);
        let misplaced = directive.and_then(|name| release.find_ignored_directive(own, name));
        if let Some(ignored) = &misplaced {
            finding.message = format!("the chart ignores your value `{prefix}{ignored}`; {}", finding.message);
        }
        let Some(ignored) = &resources else { continue };
        if !follows_resources(finding, section.resources) {
            continue;
        }
        if finding.severity == Severity::High {
            finding.message = format!("the chart ignores your value `{}`; {}", ignored.key, finding.message);
        }
        if let Some(fix) = &mut finding.fix {
            // Amounts that fit the chart's default would shrink the server.
            fix.description = format!("first move `{}` to {} (Helm values of {chart})", ignored.key, ignored.home);
        }
    }
}

/// Returns true if the advice is about the container's resources, or derived from them.
fn follows_resources(finding: &Finding, key: &str) -> bool {
    let (Some(entry), Some(fix)) = (rules::entry(&finding.rule), &finding.fix) else { return false };
    entry.info.adds_directive == Some(MAXMEMORY)
        || entry.info.stage == Some(Stage::Request)
        || fix.description.contains(key)
        || fix.description.contains("client-output-buffer-limit")
}
