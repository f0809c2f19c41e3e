//! Resolves each `fix --workload` to one server. The names come from a cluster, and the files may spell them otherwise.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use serde_json::Value;

use super::failure::CliError;
use crate::fix::{Ambiguity, AmbiguousServers, DeployedServer, FixSelection, format_workload_argument};
use crate::kubernetes::{ObjectRef, quote_for_shell, to_printable_line};
use crate::manifests::{ManifestSet, Project};
use crate::policy::Policies;

/// What the command line says of the servers to fix.
pub(super) struct WantedServers<'a> {
    pub(super) names: &'a [String],
    /// Labels that their Pods have.
    pub(super) labels: &'a [(String, String)],
    pub(super) is_helm_release: bool,
}

/// A Redis workload that a name may mean.
#[derive(Clone)]
struct NamedServer<'p> {
    /// Its name as `--workload` takes it.
    name: String,
    deployed: DeployedServer,
    /// False if it runs only Sentinels.
    has_data: bool,
    pod_labels: Value,
    set: &'p ManifestSet,
}

pub(super) fn resolve_names_in_stream(
    set: &ManifestSet,
    wanted: &WantedServers,
    selection: &FixSelection,
    policies: &Policies,
) -> Result<FixSelection, CliError> {
    let mut workloads = BTreeSet::new();
    for name in wanted.names {
        workloads.extend(find_spellings(&[set], &list_servers(&[set], policies), name)?);
    }
    Ok(FixSelection { workloads, ..selection.clone() })
}

/// `command` is the user's command without `--workload`.
pub(super) fn resolve_names_in_project(
    project: &Project,
    wanted: &WantedServers,
    selection: &FixSelection,
    policies: &Policies,
    command: &str,
) -> Result<FixSelection, CliError> {
    if wanted.names.is_empty() {
        return Ok(selection.clone());
    }
    let sets: Vec<&ManifestSet> = project.manifest_sets().collect();
    let servers = list_servers(&sets, policies);
    let (mut workloads, mut meant_files) = (BTreeSet::new(), BTreeSet::new());
    for argument in wanted.names {
        let (file, name) =
            argument.rsplit_once(':').map_or((None, argument.as_str()), |(file, name)| (Some(file), name));
        let candidates = wanted.list_candidates(project, &servers, file, name)?;
        let spellings = find_spellings(&sets, &candidates, name);
        // A server that merely has the same name must not stand in for the one in that chart.
        let is_guess = name.contains('/') && spellings.as_ref().is_ok_and(|found| !found.contains(name));
        if (spellings.is_err() || is_guess) && project.unjudged.has_redis_input_that_needs_download() {
            let advice =
                "may be in a chart that is not downloaded; add --allow-download, or give the name that the files use";
            return Err(CliError::Usage(format!("--workload: `{name}` {advice}")));
        }
        let spellings = spellings?;
        let fitting = list_distinct_servers(candidates.iter().filter(|server| spellings.contains(&server.name)));
        let count = match file {
            // To name the file is to name all that deploy it.
            Some(_) => fitting.len(),
            None => fitting.iter().map(|server| server.list_deployers(project).len().max(1)).sum(),
        };
        if count > 1 {
            let choices = describe_choices(project, &fitting, command);
            return Err(CliError::Usage(format!(
                "--workload: `{name}` fits {count} servers, so nothing is written{choices}"
            )));
        }
        meant_files.extend(fitting.iter().map(|server| (server.name.clone(), server.deployed.source.clone())));
        workloads.extend(spellings);
    }
    let mut namesakes = BTreeSet::new();
    for NamedServer { name, deployed, .. } in servers {
        if workloads.contains(&name) && !meant_files.contains(&(name, deployed.source.clone())) {
            namesakes.insert(deployed);
        }
    }
    Ok(FixSelection { workloads, namesakes, ..selection.clone() })
}

impl WantedServers<'_> {
    /// Leaves out the servers of this name that the rest of the command line rules out, unless it rules out all.
    fn list_candidates<'p>(
        &self,
        project: &Project,
        servers: &[NamedServer<'p>],
        file: Option<&str>,
        name: &str,
    ) -> Result<Vec<NamedServer<'p>>, CliError> {
        let mut candidates = servers.to_vec();
        if let Some(file) = file {
            let path =
                fs::canonicalize(file).map_err(|error| CliError::Usage(format!("--workload: {file}: {error}")))?;
            candidates.retain(|server| fs::canonicalize(&*server.deployed.source).is_ok_and(|source| source == path));
            if candidates.is_empty() {
                return Err(CliError::Usage(format!("--workload: {file} deploys no Redis; give `{name}` alone")));
            }
        }
        let bare = name.rsplit('/').next().unwrap_or(name);
        keep_namesakes_if_any(&mut candidates, bare, |server| {
            self.labels.iter().all(|(key, value)| server.pod_labels[key] == **value)
        });
        if self.is_helm_release {
            keep_namesakes_if_any(&mut candidates, bare, |server| {
                project.releases.list().iter().any(|release| release.is_source_of_rendering(server.set))
            });
        }
        Ok(candidates)
    }
}

/// Keeps those servers named `name` that `fits`, if there are any.
fn keep_namesakes_if_any(servers: &mut Vec<NamedServer>, name: &str, fits: impl Fn(&NamedServer) -> bool) {
    if servers.iter().any(|server| server.deployed.workload.name == name && fits(server)) {
        servers.retain(|server| server.deployed.workload.name != name || fits(server));
    }
}

pub(super) fn list_ambiguous_servers(project: &Project, policies: &Policies) -> AmbiguousServers {
    let servers = list_servers(&project.manifest_sets().collect::<Vec<_>>(), policies);
    let mut by_name: BTreeMap<&str, Vec<&NamedServer>> = BTreeMap::new();
    for server in &servers {
        by_name.entry(&server.name).or_default().push(server);
    }
    let mut ambiguous = AmbiguousServers::new();
    for namesakes in by_name.into_values() {
        let distinct = list_distinct_servers(namesakes.iter().copied());
        for server in namesakes {
            let (source, deployers) = (&server.deployed.source, server.list_deployers(project));
            let ambiguity = if distinct.iter().filter(|other| other.deployed.source == *source).count() > 1 {
                Ambiguity::InSameFile
            } else if deployers.len() > 1 {
                Ambiguity::Deployers(deployers)
            } else if distinct.len() > 1 {
                Ambiguity::InOtherFile
            } else {
                continue;
            };
            ambiguous.insert(server.deployed.clone(), ambiguity);
        }
    }
    ambiguous
}

fn list_servers<'p>(sets: &[&'p ManifestSet], policies: &Policies) -> Vec<NamedServer<'p>> {
    let mut servers = Vec::new();
    for set in sets {
        for workload in set.redis_workloads_with_image_aliases(Some(policies)) {
            if workload.is_plain_or_first_component() {
                servers.push(NamedServer {
                    name: format_workload_argument(workload.name()),
                    deployed: DeployedServer::of_workload(&workload),
                    has_data: workload.workload.servers().next().is_some(),
                    pod_labels: workload.written_object()["spec"]["template"]["metadata"]["labels"].clone(),
                    set,
                });
            }
        }
    }
    servers
}

/// Within a file, an object that is defined twice is one server, and so is a server with the Sentinels of its name.
fn list_distinct_servers<'s, 'p>(servers: impl Iterator<Item = &'s NamedServer<'p>>) -> Vec<&'s NamedServer<'p>> {
    let mut fitting: Vec<&NamedServer> = servers.collect();
    fitting.sort_by_key(|server| !server.has_data);
    let mut distinct: Vec<&NamedServer> = Vec::new();
    for server in fitting {
        let is_known = distinct
            .iter()
            .any(|known| known.is_beside(server) && (known.deployed == server.deployed || !server.has_data));
        if !is_known {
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

fn describe_choices(project: &Project, fitting: &[&NamedServer], command: &str) -> String {
    let mut lines = vec![String::new()];
    for server in fitting {
        let file = &server.deployed.source;
        let deployers: Vec<String> = server.list_deployers(project).iter().map(|(name, _)| name.to_string()).collect();
        if deployers.len() > 1 || fitting.iter().filter(|other| other.deployed.source == *file).count() > 1 {
            let shared = if deployers.len() > 1 { deployers.join(" and ") } else { "Several servers".to_owned() };
            lines
                .push(format!("{file}: {shared} share it; give the one that you mean its own file, overlay or values"));
        } else {
            lines.push(format!("{command} --workload {}", quote_for_shell(&format!("{file}:{}", server.name))));
        }
    }
    lines.dedup();
    lines.iter().map(|line| to_printable_line(line)).collect::<Vec<_>>().join("\n  ")
}

impl NamedServer<'_> {
    fn is_beside(&self, other: &Self) -> bool {
        std::ptr::eq(self.set, other.set) && self.deployed.source == other.deployed.source && self.name == other.name
    }

    fn list_deployers(&self, project: &Project) -> Vec<(ObjectRef, String)> {
        project.overlays.list_deployers_of(self.set, &self.deployed.source)
    }
}
