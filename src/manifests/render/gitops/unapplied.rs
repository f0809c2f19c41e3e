//! Reports the Flux and Argo CD objects that deploy a Redis and set fields which Plimsoll's rendering does not apply.

use std::fs;
use std::path::{Path, PathBuf};

use super::fields::{list_source_paths, list_unapplied};
use super::file_pattern::{Wanted, find_matching, split_pattern};
use super::ignores::list_deployed_folders;
use crate::kubernetes::{array_at, text_at};
use crate::manifests::boundary::{Boundary, find_repository};
use crate::manifests::document::Document;
use crate::manifests::files::{CHART, folder_of};
use crate::manifests::render::helm::job::Job;
use crate::manifests::render::sources::paths::Named;
use crate::manifests::render::trace::origin::layer_of;
use crate::manifests::set::ManifestSet;
use crate::yaml::Diagnostic;

/// The Kustomize options that may change a Redis server.
const CHANGING_OPTIONS: [&str; 4] = ["patches", "components", "images", "replicas"];
const HELP: &str = "correct them, or pipe its rendering to `plimsoll check -`";

pub(crate) struct UnappliedDeployer<'a> {
    pub(crate) note: Diagnostic,
    pub(crate) document: &'a Document,
    /// The canonical paths of the deployed folders that contain a Redis server.
    pub(crate) folders: Vec<PathBuf>,
}

/// Returns a note if a release that may run Redis was rendered without some fields of its installing object.
pub(crate) fn name_release(job: &Job, rendering: &ManifestSet) -> Option<Diagnostic> {
    let fields = list_unapplied(&job.release.installer.as_ref()?.value);
    if fields.is_empty() || (!job.release.sign.is_likely() && rendering.workloads().is_empty()) {
        return None;
    }
    let diagnostic = Diagnostic { message: describe(&job.title, &fields), ..Diagnostic::default() };
    Some(diagnostic.with_help(HELP).with_location(&job.location.file, job.location.span))
}

/// Lists the Flux and Argo CD objects that deploy a folder with Redis and set fields which the rendering does not
/// apply.
pub(crate) fn name_deployers<'a>(sets: &[&'a ManifestSet], boundary: &Boundary) -> Vec<UnappliedDeployer<'a>> {
    let mut deployers = Vec::new();
    let mut server_files = None;
    for set in sets {
        for document in
            ["Kustomization", "Application", "ApplicationSet"].iter().flat_map(|kind| set.documents_of_kind(kind))
        {
            let mut fields = list_unapplied(document.value());
            fields.extend(list_late_options(document, set));
            if fields.is_empty() {
                continue;
            }
            let mut folders =
                list_deployed_folders(document, &layer_of(document, set.origin()), &document.file, boundary);
            folders.extend(list_generated_folders(document, boundary));
            folders.extend(find_deployed_top(document));
            let files = server_files.get_or_insert_with(|| list_server_files(sets));
            if files.iter().any(|file| folders.iter().any(|folder| file.starts_with(folder))) {
                let note = document.diagnostic(describe(&document.name.to_string(), &fields)).with_help(HELP);
                folders.retain(|folder| files.iter().any(|file| file.starts_with(folder)));
                deployers.push(UnappliedDeployer { note, document, folders });
            }
        }
    }
    deployers
}

fn describe(title: &str, fields: &[String]) -> String {
    format!(
        "{title} may run Redis and is not judged as it is deployed: these fields are not applied: {}",
        fields.join(", ")
    )
}

/// Lists the Kustomize options of an Application that an ApplicationSet or a chart generates. These options are not
/// applied, because overlays are built before such Applications exist.
fn list_late_options(document: &Document, set: &ManifestSet) -> Vec<String> {
    let application = match document.value().pointer("/spec/template") {
        Some(template) => template,
        None if set.origin().is_some_and(|origin| origin.chart.is_some()) => &**document.value(),
        None => return Vec::new(),
    };
    let mut fields = Vec::new();
    for path in list_source_paths(application) {
        let options = CHANGING_OPTIONS.map(|option| format!("{path}/kustomize/{option}"));
        fields.extend(
            options
                .iter()
                .filter(|option| !array_at(application, &format!("/{option}")).is_empty())
                .map(|option| option.replace('/', ".")),
        );
    }
    fields
}

/// Returns the root folder of the repository if `document` is a Flux Kustomization that deploys the whole repository.
fn find_deployed_top(document: &Document) -> Option<PathBuf> {
    let spec = &document.value()["spec"];
    if text_at(spec, "/sourceRef/name") != "flux-system" || !text_at(spec, "/path").trim_matches(['.', '/']).is_empty()
    {
        return None;
    }
    find_repository(&fs::canonicalize(&*document.file).ok()?).map(Path::to_owned)
}

/// Lists the canonical folders that an ApplicationSet may deploy, except charts.
fn list_generated_folders(document: &Document, boundary: &Boundary) -> Vec<PathBuf> {
    let Some(file_folder) = Named::new(&folder_of(Path::new(&*document.file)), boundary) else { return Vec::new() };
    let spec = &document.value()["spec"];
    let mut patterns: Vec<&str> = list_source_paths(&spec["template"])
        .iter()
        .map(|source| text_at(spec, &format!("/template/{source}/path")))
        .collect();
    let directories =
        array_at(spec, "/generators").iter().flat_map(|generator| array_at(generator, "/git/directories"));
    patterns.extend(directories.filter(|entry| entry["exclude"] != true).map(|entry| text_at(entry, "/path")));
    let mut folders = Vec::new();
    for pattern in patterns.into_iter().filter(|pattern| !pattern.is_empty()) {
        match split_pattern(pattern) {
            None => folders.extend(file_folder.find_in_repository(pattern)),
            Some(("", rest)) if rest.contains("{{") && !array_at(spec, "/generators/0/git/directories").is_empty() => {}
            // A template parameter in the path may stand for any folder below the literal prefix of the path.
            Some((above, rest)) if rest.contains("{{") => folders.extend(file_folder.find_in_repository(above)),
            Some((above, rest)) => {
                let matching =
                    file_folder.find_in_repository(above).map(|above| find_matching(&above, rest, Wanted::Folders));
                folders.extend(matching.into_iter().flatten().map(|(_, folder)| folder));
            }
        }
    }
    folders.into_iter().map(|folder| folder.real).filter(|folder| !folder.join(CHART).is_file()).collect()
}

/// Lists the canonical files of the Redis workloads, their overlays and their releases.
fn list_server_files(sets: &[&ManifestSet]) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for set in sets {
        for workload in set.workloads() {
            files.extend(fs::canonicalize(workload.file()));
            files.extend(set.find_base(workload.name()).and_then(|(file, _)| fs::canonicalize(&*file).ok()));
        }
    }
    files
}
