//! Skips the folders that are not deployed: test data, archives, and copies of third-party charts. A folder is kept if
//! the command line, plimsoll.toml or a GitOps object names it.

use std::fs;
use std::path::{Path, PathBuf};

use super::find::{ProjectSources, find_all_as_plain_files};
use super::paths::ReadablePath;
use super::signs::RedisLikelihood;
use crate::manifests::boundary::{PathBoundary, find_repository_root};
use crate::manifests::excludes::Excludes;
use crate::manifests::files::KUSTOMIZATIONS;
use crate::manifests::parallel::map_in_parallel;
use crate::manifests::read_bounded::read_start_of_file;
use crate::manifests::render::gitops::deployer::{FLUX_GROUP, may_contain_flux_kustomization_or_application};
use crate::manifests::render::helm::chart::LocalChart;
use crate::manifests::render::helm::public_charts::is_third_party_chart;
use crate::manifests::render::options::RenderOptions;
use crate::manifests::render::project::Project;
use crate::manifests::render::tools::vetted_copy::ChartFiles;
use crate::yaml::{Diagnostic, decode_file};

const MAX_LISTED_FOLDERS: usize = 5;

/// The paths that one Flux, Argo CD, helmfile or Terraform file deploys. They are extracted from the file's text, which
/// may be a template.
struct DeployedPaths {
    paths: Vec<String>,
    /// True if the subfolders of each path are deployed too.
    is_recursive: bool,
}

/// Searches `paths` with `find`, and skips the folders that are not deployed. `undeployed` in the result lists the
/// skipped folders that may define a Redis server.
pub(crate) fn find_sources_skipping_undeployed_folders(
    find: fn(&[PathBuf], &Excludes, &PathBoundary) -> ProjectSources,
    paths: &[PathBuf],
    excludes: &Excludes,
    options: &RenderOptions,
) -> ProjectSources {
    let mut excludes = excludes.clone();
    excludes.skips_test_data = true;
    excludes.skips_archives = true;
    excludes.deployed = paths.iter().filter_map(|path| fs::canonicalize(path).ok()).collect();
    let configured = options.charts.iter().flat_map(|(folder, _)| folder.ancestors());
    excludes.deployed.extend(configured.map(Path::to_owned));
    loop {
        let mut sources = find(paths, &excludes, &options.boundary);
        let has_values = !options.command_line_values.files.is_empty() || !options.command_line_values.set.is_empty();
        let is_unnamed_copy = |chart: &LocalChart| {
            let is_named = [&chart.folder.canonical, &chart.chart_yaml_file().canonical]
                .iter()
                .any(|path| excludes.deployed.contains(path));
            let is_stored = options.vendored.iter().any(|folder| chart.folder.canonical.starts_with(folder));
            !has_values && !is_named && !is_stored && is_third_party_chart(chart)
        };
        if sources.undeployed.is_empty() && !sources.charts.iter().any(is_unnamed_copy) {
            return sources;
        }
        let installations = read_paths_deployed_by_gitops_files(&sources, &options.boundary);
        let mut deployed: Vec<PathBuf> =
            sources.undeployed.iter().filter_map(|path| fs::canonicalize(path).ok()).collect();
        deployed.retain(|folder| {
            !excludes.deployed.contains(folder)
                && installations.iter().any(|installation| installation.may_deploy_folder(folder))
        });
        if !deployed.is_empty() {
            excludes.deployed.append(&mut deployed);
            continue;
        }
        let mut folders = std::mem::take(&mut sources.undeployed);
        folders.retain(|folder| may_skipped_folder_define_redis(folder, &sources, &excludes, &options.boundary));
        // Copies of public charts are skipped only if the repository declares releases. Otherwise a copy may be
        // installed as it is, or the repository may be the publisher's.
        if !installations.is_empty() {
            sources.public_chart_copies = sources.charts.extract_if(.., |chart| is_unnamed_copy(chart)).collect();
            let with_server =
                sources.public_chart_copies.iter().filter(|chart| chart.cached_redis_likelihood().is_server_likely());
            folders.extend(with_server.map(|chart| chart.folder.display_path.clone()));
        }
        return ProjectSources { undeployed: folders, ..sources };
    }
}

/// Returns one message that counts and names the skipped folders, except for charts that a release installs; `None` if
/// there are no such folders.
pub(crate) fn describe_skipped_folders(folders: &[PathBuf], project: &Project) -> Option<Diagnostic> {
    let mut names = Vec::new();
    for folder in folders {
        let Ok(real) = fs::canonicalize(folder) else { continue };
        if !project.releases.all.iter().any(|release| release.depends_on_file(&real.join("templates"))) {
            names.push(folder.display().to_string());
        }
    }
    let subject = match names.len() {
        0 => return None,
        1 => "1 folder is".to_owned(),
        count => format!("{count} folders are"),
    };
    if names.len() > MAX_LISTED_FOLDERS {
        names.truncate(MAX_LISTED_FOLDERS);
        names.push("…".to_owned());
    }
    let message = format!("{subject} left out as test data, archive or unused copy of a chart: {}", names.join(", "));
    Some(Diagnostic { message, ..Diagnostic::default() }.with_help("name a folder to include it"))
}

/// Returns true if a skipped folder may define a Redis server in a file that no overlay of the run reads.
fn may_skipped_folder_define_redis(
    folder: &Path,
    sources: &ProjectSources,
    excludes: &Excludes,
    boundary: &PathBoundary,
) -> bool {
    let mut excludes = excludes.clone();
    excludes.skips_test_data = false;
    excludes.skips_archives = false;
    let mut inside = find_all_as_plain_files(&[folder.to_owned()], &excludes, boundary);
    for overlay in &sources.overlays {
        inside.remove_files(&overlay.list_input_paths().map(Path::to_owned).collect());
    }
    let mut files = inside.files.iter().chain(&inside.tool_files).filter_map(|file| ReadablePath::new(file, boundary));
    let mut heads = inside.unread_files.iter().filter_map(|file| read_start_of_file(file));
    files.any(|file| RedisLikelihood::from_text(&file.read_text().unwrap_or_default()) >= RedisLikelihood::Mention)
        || heads.any(|head| is_text_with_likely_server(&head))
}

fn is_text_with_likely_server(bytes: &[u8]) -> bool {
    let decoded = decode_file(bytes);
    decoded.require_text().is_ok() && RedisLikelihood::from_text(&decoded.text).is_server_likely()
}

fn read_paths_deployed_by_gitops_files(sources: &ProjectSources, boundary: &PathBoundary) -> Vec<DeployedPaths> {
    let mut files = [sources.files.as_slice(), &sources.tool_files, &sources.list_overlay_resource_files()].concat();
    files.retain(|file| file.as_os_str() != "-");
    let read =
        map_in_parallel(&files, |file| DeployedPaths::from_file_text(&ReadablePath::new(file, boundary)?.read_text()?));
    let mut installations: Vec<DeployedPaths> = read.into_iter().flatten().collect();
    for chart in sources.charts.iter().filter(|chart| chart.may_render_applications_or_helm_releases()) {
        let chart_files = ChartFiles::list_in_chart(&chart.folder, &["templates", "values.yaml"]).files;
        let texts: Vec<String> = chart_files.iter().filter_map(|chart_file| chart_file.file.read_text()).collect();
        installations.extend(DeployedPaths::from_file_text(&texts.join("\n")));
    }
    installations
}

impl DeployedPaths {
    fn from_file_text(text: &str) -> Option<Self> {
        let has_releases = ["kind: HelmRelease", "\"helm_release\""].iter().any(|word| text.contains(word))
            || text.lines().any(|line| line.starts_with("releases:"));
        if !has_releases && !may_contain_flux_kustomization_or_application(text) {
            return None;
        }
        let mut paths = Vec::new();
        // A `path:` in the values of a Helm release does not refer to a deployed folder.
        if !may_contain_flux_kustomization_or_application(text) {
            return Some(Self { paths, is_recursive: false });
        }
        for line in text.lines().filter(|line| !line.trim_start().starts_with('#')) {
            let Some((_, rest)) = line.split_once("path:") else { continue };
            if rest.trim_start().starts_with('*') {
                continue; // A value that begins with `*` is a YAML alias, and not a path.
            }
            let path = rest.trim_start_matches([' ', '"', '\'']).split([' ', '"', '\'', ',', '}']).next();
            paths.extend(path.filter(|path| !path.is_empty() && !path.starts_with(['{', '/'])).map(str::to_owned));
        }
        // A Flux path to the repository root is ignored unless the file names `flux-system`, because it may refer to
        // another repository.
        if text.contains(FLUX_GROUP) && !text.contains("name: flux-system") {
            paths.retain(|path| !path.trim_matches(['.', '/']).is_empty());
        }
        Some(Self { paths, is_recursive: text.contains(FLUX_GROUP) || text.contains("recurse: true") })
    }

    /// Returns true if any of the paths may deploy files in a canonical folder. Without git, each ancestor folder is
    /// tried as the repository root.
    fn may_deploy_folder(&self, folder: &Path) -> bool {
        let roots =
            find_repository_root(folder).map_or_else(|| folder.ancestors().skip(1).collect(), |root| vec![root]);
        self.paths.iter().any(|path| roots.iter().any(|root| self.does_path_deploy_folder(path, root, folder)))
    }

    fn does_path_deploy_folder(&self, deployed_path: &str, root: &Path, folder: &Path) -> bool {
        let mut parts = deployed_path.split('/').filter(|part| !part.is_empty() && *part != ".");
        let mut above = root.to_owned();
        for name in folder.strip_prefix(root).unwrap_or(folder) {
            let is_entered = match parts.next() {
                Some("**") => return true,
                Some(part) => name == part || part.contains(['*', '{']),
                None => self.is_recursive && !KUSTOMIZATIONS.iter().any(|file| above.join(file).is_file()),
            };
            if !is_entered {
                return false;
            }
            above.push(name);
        }
        true
    }
}
