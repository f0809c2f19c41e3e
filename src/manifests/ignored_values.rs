//! Names the values of a release that its chart ignores, in the findings that they were meant to prevent.

use serde_json::Value;

use super::document::Document;
use super::render::Origin;
use super::subchart::list_subcharts;
use crate::engine::Judged;
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::rules::{self, Finding, Severity, Stage};
use crate::workload::{ChartRelease, Workload};

/// Rewrites the findings on the server of a rendered workload.
pub(super) fn name_ignored_values(origin: &Origin, document: &Document, workload: &Workload, judged: &mut [Judged]) {
    let Some(server) = workload.servers().next() else { return };
    let Some(release) = ChartRelease::of(document.value(), &server.name) else { return };
    let (Some(section), Some(merged)) = (release.section(false), origin.merge_values()) else { return };
    let template = document.find_template().unwrap_or_default();
    let (subcharts, chart) = (list_subcharts(&template), template.split('/').next().unwrap_or_default());
    let values = subcharts.iter().fold(&merged, |values, name| values.get(name).unwrap_or(&Value::Null));
    let prefix: String = subcharts.iter().flat_map(|name| [*name, "."]).collect();
    let resources = release.find_ignored_resources(values);
    for Judged { finding, .. } in judged {
        if finding.subject.split('/').next() != Some(server.name.as_str()) {
            continue;
        }
        let directive = rules::entry(&finding.rule).and_then(|entry| entry.info.adds_directive);
        let misplaced = directive.and_then(|name| release.find_ignored_directive(values, name));
        if let Some(ignored) = &misplaced {
            finding.message = format!("the chart ignores your value `{prefix}{ignored}`; {}", finding.message);
        }
        let Some(ignored) = &resources else { continue };
        if !follows_resources(finding, section.resources) {
            continue;
        }
        if finding.severity == Severity::High {
            finding.message = format!("the chart ignores your value `{prefix}{ignored}`; {}", finding.message);
        }
        if let Some(fix) = &mut finding.fix {
            // Amounts that fit the chart's default would shrink the server.
            fix.description =
                format!("first move `{prefix}{ignored}` to {prefix}{} (Helm values of {chart})", section.resources);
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
