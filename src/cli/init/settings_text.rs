//! The text of a new plimsoll.toml. Only the user's own answers become declarations; guesses stay comments.

use std::path::Path;

use super::charts::ChartPairing;
use super::gate::PathExclusions;
use super::images::PrivateImages;
use super::servers::DiscoveredServer;
use crate::kubernetes::to_printable_line;
use crate::manifests::{SettingsChartEntry, quote_toml_string};
use crate::policy::{DEFAULT_PROFILE, DefaultMemory, Ruleset};
use crate::purpose::Purpose;

/// The settings that plimsoll.toml shares with the webhook.
pub(super) struct WebhookSettings<'a> {
    pub(super) ruleset: Ruleset,
    pub(super) profile: &'a str,
    pub(super) default_memory: Option<DefaultMemory>,
}

pub(super) fn format_plimsoll_toml(
    settings: &WebhookSettings,
    chart_folders: &[&Path],
    exclusions: &PathExclusions,
    pairing: &ChartPairing,
    images: &PrivateImages,
    servers: &[DiscoveredServer],
) -> String {
    let WebhookSettings { ruleset, profile, default_memory } = settings;
    let mut sections = vec![format!(
        "# The rules in force. An upgrade of Plimsoll enforces no new ones until you raise this.\nruleset = \"{ruleset}\""
    )];
    if *profile != DEFAULT_PROFILE {
        sections.push(format!("# `plimsoll explain profiles` compares the profiles.\nprofile = \"{profile}\""));
    }
    if let Some(size) = default_memory {
        sections.push(format!("# The memory limit of a new server that names none.\ndefault-memory = \"{size}\""));
    }
    if !chart_folders.is_empty() {
        let folders: Vec<String> =
            chart_folders.iter().map(|folder| quote_toml_string(&folder.to_string_lossy())).collect();
        sections.push(format!("# The charts that your releases use.\ncharts = [{}]", folders.join(", ")));
    }
    sections.extend(exclusions.format_toml_section());
    if !pairing.entries.is_empty() {
        sections.push(
            "# Each chart is judged with these values, and with no others. Add an entry for a new environment."
                .to_owned(),
        );
        sections.extend(pairing.entries.iter().map(format_chart_entry));
    }
    for entry in &pairing.missing_charts {
        let lines = format_chart_entry(entry).replace('\n', "\n# ");
        sections.push(format!(
            "# Once this chart is there, Plimsoll pairs it by its keys. To settle that, write:\n# {lines}"
        ));
    }
    sections.extend(images.format_toml_sections());
    sections.push(
        "# Purposes: a cache evicts keys when it is full, a store drops nothing, and a queue also keeps\n\
         # its jobs through a restart. `plimsoll fix` writes them as annotations, which the webhook reads."
            .to_owned(),
    );
    for server in servers {
        if let Some(purpose) = server.chosen_purpose {
            sections.push(format_purpose_entry(server, purpose.name(), servers));
        }
    }
    if let Some(text) = describe_undeclared_purposes(servers) {
        let comments: Vec<String> = text.lines().map(|line| format!("# {line}")).collect();
        sections.push(comments.join("\n"));
    }
    sections.join("\n\n") + "\n"
}

fn format_chart_entry(entry: &SettingsChartEntry) -> String {
    entry.to_toml_lines().join("\n")
}

/// Formats a `[[purpose]]` entry of plimsoll.toml that matches `server` and no other server.
fn format_purpose_entry(server: &DiscoveredServer, purpose: &str, all_servers: &[DiscoveredServer]) -> String {
    if server.name.is_empty() {
        return format!("[[purpose]]\nvalue = \"{purpose}\"\npaths = [{}]", quote_toml_string(&server.file));
    }
    let mut name = server.namespaced_name();
    // A leading `/` is added, because a bare name would also match servers of the same file that have a namespace.
    if all_servers.iter().any(|other| other.name == name && other.file == server.file && !other.namespace.is_empty()) {
        name.insert(0, '/');
    }
    let entry = format!("[[purpose]]\nvalue = \"{purpose}\"\nworkloads = [{}]", quote_toml_string(&name));
    if server.needs_file { format!("{entry}\npaths = [{}]", quote_toml_string(&server.file)) } else { entry }
}

/// Lists the servers without a declared purpose, followed by an example `[[purpose]]` entry; `None` if there are
/// servers and all of them are declared.
fn describe_undeclared_purposes(servers: &[DiscoveredServer]) -> Option<String> {
    if servers.is_empty() {
        return Some("[[purpose]]\nvalue = \"queue\"\nworkloads = [\"NAMESPACE/NAME\"]".to_owned());
    }
    let undeclared: Vec<&DiscoveredServer> = servers.iter().filter(|server| !server.has_declared_purpose()).collect();
    let example = undeclared.iter().find(|server| server.needs_purpose_declaration()).or(undeclared.first())?;
    let value = example.detected_purpose.as_ref().map_or(Purpose::Store, |known| known.value);
    let list: String = undeclared
        .iter()
        .map(|server| format!("  {}\n", to_printable_line(&server.format_name_and_purpose())))
        .collect();
    Some(format!(
        "Not declared:\n{list}Declare one like this:\n{}",
        format_purpose_entry(example, value.name(), servers)
    ))
}
