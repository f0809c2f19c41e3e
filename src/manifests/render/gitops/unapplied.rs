//! Reports the Flux and Argo CD objects that deploy a Redis and set fields which Plimsoll's rendering does not apply.

use std::fs;
use std::path::{Path, PathBuf};

use super::fields::{list_field_paths_of_argo_sources, list_fields_that_rendering_does_not_apply};
use super::file_pattern::{DirEntryKind, find_entries_matching_glob, split_glob_into_literal_folder_and_rest};
use super::ignores::list_deployed_non_chart_folders;
use crate::kubernetes::{array_at, text_at};
use crate::manifests::boundary::{PathBoundary, find_repository_root};
use crate::manifests::document::ManifestDocument;
use crate::manifests::files::{CHART, parent_folder};
use crate::manifests::render::helm::job::HelmJob;
use crate::manifests::render::sources::paths::ReadablePath;
use crate::manifests::render::trace::origin::layer_from_document;
use crate::manifests::set::ManifestSet;
use crate::yaml::Diagnostic;

/// The Kustomize options that may change a Redis server.
const CHANGING_OPTIONS: [&str; 4] = ["patches", "components", "images", "replicas"];
const HELP: &str = "correct them, or pipe its rendering to `plimsoll check -`";

pub(crate) struct DeployerWithUnappliedFields<'a> {
    pub(crate) note: Diagnostic,
    pub(crate) document: &'a ManifestDocument,
    /// The canonical paths of the deployed folders that contain a Redis server.
    pub(crate) folders: Vec<PathBuf>,
}

/// Returns a note if a Helm release that may run Redis was rendered without applying some fields of its HelmRelease or
/// Application; `None` otherwise.
pub(crate) fn report_unapplied_fields_of_redis_release(job: &HelmJob, rendering: &ManifestSet) -> Option<Diagnostic> {
    let fields = list_fields_that_rendering_does_not_apply(&job.release.installer.as_ref()?.value);
    if fields.is_empty() || (!job.release.redis_evidence.is_server_likely() && rendering.redis_workloads().is_empty()) {
        return None;
    }
    let diagnostic =
        Diagnostic { message: format_unapplied_fields_message(&job.title, &fields), ..Diagnostic::default() };
    Some(diagnostic.with_help(HELP).with_location(&job.location.file, job.location.span))
}

/// Lists the Flux and Argo CD objects that deploy a folder with Redis and set fields which the rendering does not
/// apply.
pub(crate) fn list_redis_deployers_with_unapplied_fields<'a>(
    sets: &[&'a ManifestSet],
    boundary: &PathBoundary,
) -> Vec<DeployerWithUnappliedFields<'a>> {
    let mut deployers = Vec::new();
    let mut server_files = None;
    for set in sets {
        for document in
            ["Kustomization", "Application", "ApplicationSet"].iter().flat_map(|kind| set.documents_of_kind(kind))
        {
            let mut fields = list_fields_that_rendering_does_not_apply(document.load_object());
            fields.extend(list_kustomize_fields_if_application_is_generated(document, set));
            if fields.is_empty() {
                continue;
            }
            let mut folders = list_deployed_non_chart_folders(
                document,
                &layer_from_document(document, set.origin()),
                &document.file,
                boundary,
            );
            folders.extend(list_non_chart_folders_application_set_may_deploy(document, boundary));
            folders.extend(find_repository_root_if_flux_deploys_it(document));
            let files = server_files.get_or_insert_with(|| list_redis_workload_files(sets));
            if files.iter().any(|file| folders.iter().any(|folder| file.starts_with(folder))) {
                let note = document
                    .make_diagnostic_at_start(format_unapplied_fields_message(&document.name.to_string(), &fields))
                    .with_help(HELP);
                folders.retain(|folder| files.iter().any(|file| file.starts_with(folder)));
                deployers.push(DeployerWithUnappliedFields { note, document, folders });
            }
        }
    }
    deployers
}

fn format_unapplied_fields_message(title: &str, fields: &[String]) -> String {
    format!(
        "{title} may run Redis and is not judged as it is deployed: these fields are not applied: {}",
        fields.join(", ")
    )
}

/// Lists the Kustomize options of an Application that an ApplicationSet or a chart generates. These options are not
/// applied, because overlays are built before such Applications exist.
fn list_kustomize_fields_if_application_is_generated(document: &ManifestDocument, set: &ManifestSet) -> Vec<String> {
    let application = match document.load_object().pointer("/spec/template") {
        Some(template) => template,
        None if set.origin().is_some_and(|origin| origin.chart.is_some()) => &**document.load_object(),
        None => return Vec::new(),
    };
    let mut fields = Vec::new();
    for path in list_field_paths_of_argo_sources(application) {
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
fn find_repository_root_if_flux_deploys_it(document: &ManifestDocument) -> Option<PathBuf> {
    let spec = &document.load_object()["spec"];
    if text_at(spec, "/sourceRef/name") != "flux-system" || !text_at(spec, "/path").trim_matches(['.', '/']).is_empty()
    {
        return None;
    }
    find_repository_root(&fs::canonicalize(&*document.file).ok()?).map(Path::to_owned)
}

/// Lists the canonical folders that an ApplicationSet may deploy, except charts.
fn list_non_chart_folders_application_set_may_deploy(
    document: &ManifestDocument,
    boundary: &PathBoundary,
) -> Vec<PathBuf> {
    let Some(file_folder) = ReadablePath::new(&parent_folder(Path::new(&*document.file)), boundary) else {
        return Vec::new();
    };
    let spec = &document.load_object()["spec"];
    let mut patterns: Vec<&str> = list_field_paths_of_argo_sources(&spec["template"])
        .iter()
        .map(|source| text_at(spec, &format!("/template/{source}/path")))
        .collect();
    let directories =
        array_at(spec, "/generators").iter().flat_map(|generator| array_at(generator, "/git/directories"));
    patterns.extend(directories.filter(|entry| entry["exclude"] != true).map(|entry| text_at(entry, "/path")));
    let mut folders = Vec::new();
    for pattern in patterns.into_iter().filter(|pattern| !pattern.is_empty()) {
        match split_glob_into_literal_folder_and_rest(pattern) {
            None => folders.extend(file_folder.resolve_from_repository_root(pattern)),
            Some(("", rest)) if rest.contains("{{") && !array_at(spec, "/generators/0/git/directories").is_empty() => {}
            // A template parameter in the path may stand for any folder below the literal prefix of the path.
            Some((above, rest)) if rest.contains("{{") => {
                folders.extend(file_folder.resolve_from_repository_root(above));
            }
            Some((above, rest)) => {
                let matching = file_folder
                    .resolve_from_repository_root(above)
                    .map(|above| find_entries_matching_glob(&above, rest, DirEntryKind::Folders));
                folders.extend(matching.into_iter().flatten().map(|(_, folder)| folder));
            }
        }
    }
    folders.into_iter().map(|folder| folder.canonical).filter(|folder| !folder.join(CHART).is_file()).collect()
}

/// Lists the canonical files of the Redis workloads, their overlays and their releases.
fn list_redis_workload_files(sets: &[&ManifestSet]) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for set in sets {
        for workload in set.redis_workloads() {
            files.extend(fs::canonicalize(workload.file()));
            files.extend(
                set.find_file_and_name_of_base_resource(workload.name())
                    .and_then(|(file, _)| fs::canonicalize(&*file).ok()),
            );
        }
    }
    files
}
