//! Resolves each `fix --workload` to one server. The names come from a cluster, and the files may spell them otherwise.

use std::collections::BTreeSet;
use std::path::Path;

use super::failure::CliError;
use crate::fix::{FixSelection, format_workload_argument};
use crate::kubernetes::{ObjectRef, quote_for_shell, to_printable_line};
use crate::manifests::{ManifestSet, Project};
use crate::policy::Policies;

/// A Redis workload that a name may mean.
struct NamedServer<'p> {
    /// Its name as `--workload` takes it.
    name: String,
    object: ObjectRef,
    /// False if it runs only Sentinels.
    has_data: bool,
    set: &'p ManifestSet,
    /// The manifest, or the overlay or release that renders it.
    file: String,
}

pub(super) fn resolve_names_in_stream(
    set: &ManifestSet,
    selection: &FixSelection,
    policies: &Policies,
) -> Result<FixSelection, CliError> {
    let mut workloads = BTreeSet::new();
    for wanted in &selection.workloads {
        workloads.extend(find_spellings(&[set], &list_servers(&[set], policies), wanted)?);
    }
    Ok(FixSelection { workloads, ..selection.clone() })
}

/// `format_command` returns the user's command for one path, without `--workload`.
pub(super) fn resolve_names_in_project(
    project: &Project,
    selection: &FixSelection,
    policies: &Policies,
    format_command: &dyn Fn(&Path) -> String,
) -> Result<FixSelection, CliError> {
    if selection.workloads.is_empty() {
        return Ok(selection.clone());
    }
    let sets: Vec<&ManifestSet> = project.manifest_sets().collect();
    let servers = list_servers(&sets, policies);
    let mut workloads = BTreeSet::new();
    for wanted in &selection.workloads {
        let spellings = find_spellings(&sets, &servers, wanted);
        // A server that merely has the same name must not stand in for the one in that chart.
        let is_guess = wanted.contains('/') && spellings.as_ref().is_ok_and(|found| !found.contains(wanted));
        if (spellings.is_err() || is_guess) && project.unjudged.has_redis_input_that_needs_download() {
            let advice =
                "may be in a chart that is not downloaded; add --allow-download, or give the name that the files use";
            return Err(CliError::Usage(format!("--workload: `{wanted}` {advice}")));
        }
        let spellings = spellings?;
        let fitting = list_distinct_servers(&servers, &spellings);
        let count: usize = fitting.iter().map(|server| server.list_deployers(project).len().max(1)).sum();
        if count > 1 {
            let choices = describe_choices(project, &fitting, format_command);
            return Err(CliError::Usage(format!(
                "--workload: `{wanted}` fits {count} servers, so nothing is written{choices}"
            )));
        }
        workloads.extend(spellings);
    }
    Ok(FixSelection { workloads, ..selection.clone() })
}

fn list_servers<'p>(sets: &[&'p ManifestSet], policies: &Policies) -> Vec<NamedServer<'p>> {
    let mut servers = Vec::new();
    for set in sets {
        for workload in set.redis_workloads_with_image_aliases(Some(policies)) {
            if workload.is_plain_or_first_component() {
                let file = set.rendering_source_file().unwrap_or(workload.file()).to_owned();
                let (object, has_data) = (workload.name().clone(), workload.workload.servers().next().is_some());
                servers.push(NamedServer { name: format_workload_argument(&object), object, has_data, set, file });
            }
        }
    }
    servers
}

/// Within a file, an object that is defined twice is one server, and so is a server with the Sentinels of its name.
fn list_distinct_servers<'s, 'p>(servers: &'s [NamedServer<'p>], names: &BTreeSet<String>) -> Vec<&'s NamedServer<'p>> {
    let mut fitting: Vec<&NamedServer> = servers.iter().filter(|server| names.contains(&server.name)).collect();
    fitting.sort_by_key(|server| !server.has_data);
    let mut distinct: Vec<&NamedServer> = Vec::new();
    for server in fitting {
        if !distinct.iter().any(|known| known.is_beside(server) && (known.object == server.object || !server.has_data))
        {
            distinct.push(server);
        }
    }
    distinct
}

/// Returns the names in the files that `wanted` stands for.
fn find_spellings(sets: &[&ManifestSet], servers: &[NamedServer], wanted: &str) -> Result<BTreeSet<String>, CliError> {
    // `adopt` and the audit print the cluster's namespace, which a manifest may leave to `kubectl apply -n`.
    let bare = wanted.rsplit('/').next().unwrap_or(wanted);
    let mut names: BTreeSet<String> = servers.iter().map(|server| server.name.clone()).collect();
    // A chart that no release installs is rendered under its own name in `default`.
    let is_guessed =
        |server: &&NamedServer| server.set.rendering_source_file().is_some() && server.name.starts_with("default/");
    let guessed = servers.iter().filter(is_guessed).find(|server| server.name == format!("default/{bare}"));
    for spelling in [wanted, bare].into_iter().chain(guessed.map(|server| server.name.as_str())) {
        if names.contains(spelling) {
            return Ok([spelling.to_owned()].into());
        }
    }
    let in_any_namespace: BTreeSet<String> =
        names.iter().filter(|name| name.ends_with(&format!("/{wanted}"))).cloned().collect();
    if !in_any_namespace.is_empty() {
        return Ok(in_any_namespace);
    }
    // A finding can also be about an object that runs no Redis, such as a client.
    for spelling in [wanted, bare] {
        if sets.iter().flat_map(|set| set.list_objects()).any(|(name, _)| format_workload_argument(name) == spelling) {
            return Ok([spelling.to_owned()].into());
        }
    }
    let mut hint = "";
    if servers.iter().any(|server| is_guessed(&server)) {
        hint = ". A chart's release may have another name in the cluster, so give its name from this list";
    } else if names.is_empty() {
        hint =
            ". Run this in the folder of its manifests; if you have none, see docs/adopt.md#a-limit-that-is-too-small";
        names.insert("no Redis".to_owned());
    }
    let known = Vec::from_iter(names).join(", ");
    Err(CliError::Usage(format!("--workload: there is no `{wanted}`; the input has {known}{hint}")))
}

fn describe_choices(project: &Project, fitting: &[&NamedServer], format_command: &dyn Fn(&Path) -> String) -> String {
    let mut lines = vec![String::new()];
    for (index, server) in fitting.iter().enumerate() {
        let file = Path::new(&server.file);
        let others = || {
            fitting
                .iter()
                .enumerate()
                .filter(move |(other, _)| *other != index)
                .map(|(_, other)| Path::new(&other.file))
        };
        let deployers = server.list_deployers(project);
        if deployers.len() > 1 || others().any(|other| other == file) {
            let shared = if deployers.len() > 1 { deployers.join(" and ") } else { "Several servers".to_owned() };
            lines.push(format!(
                "{}: {shared} share it; give the one that you mean its own file, overlay or values",
                server.file
            ));
            continue;
        }
        // The folder also has the server's ConfigMap, or its values.
        let folder = file.parent().filter(|folder| others().all(|other| !other.starts_with(folder)));
        lines.push(format!("{}:", server.file));
        lines.push(format!(
            "  {} --workload {}",
            format_command(folder.unwrap_or(file)),
            quote_for_shell(&server.name)
        ));
    }
    lines.dedup();
    lines.iter().map(|line| to_printable_line(line)).collect::<Vec<_>>().join("\n  ")
}

impl NamedServer<'_> {
    fn is_beside(&self, other: &Self) -> bool {
        std::ptr::eq(self.set, other.set) && self.file == other.file && self.name == other.name
    }

    fn list_deployers(&self, project: &Project) -> Vec<String> {
        project.overlays.list_deployers_of(self.set, &self.file).iter().map(ToString::to_string).collect()
    }
}
