//! Skips the folders that are not deployed: test data, archives, and copies of third-party charts. A folder is kept if
//! the command line, plimsoll.toml or a GitOps object names it.

use std::fs;
use std::path::{Path, PathBuf};

use super::find::{Sources, list_sources};
use super::paths::Named;
use super::signs::Sign;
use crate::manifests::boundary::{Boundary, find_repository};
use crate::manifests::excludes::Excludes;
use crate::manifests::files::KUSTOMIZATIONS;
use crate::manifests::parallel::map_in_parallel;
use crate::manifests::read_bounded::read_head;
use crate::manifests::render::gitops::deployer::{FLUX_GROUP, mentions_deployer};
use crate::manifests::render::helm::chart::Chart;
use crate::manifests::render::helm::public_charts::is_copy;
use crate::manifests::render::options::RenderOptions;
use crate::manifests::render::project::Project;
use crate::manifests::render::tools::vetted_copy::ChartFiles;
use crate::yaml::Diagnostic;

const MAX_LISTED: usize = 5;

/// The paths that one Flux, Argo CD, helmfile or Terraform file deploys. They are extracted from the file's text, which
/// may be a template.
struct Installation {
    paths: Vec<String>,
    /// True if the subfolders of each path are deployed too.
    is_recursive: bool,
}

/// Searches `paths` with `find`, and skips the folders that are not deployed. `undeployed` in the result lists the
/// skipped folders that may define a Redis server.
pub(crate) fn find_deployed(
    find: fn(&[PathBuf], &Excludes, &Boundary) -> Sources,
    paths: &[PathBuf],
    excludes: &Excludes,
    options: &RenderOptions,
) -> Sources {
    if !options.follows_deployments() {
        return find(paths, excludes, &options.boundary);
    }
    let mut excludes = excludes.clone();
    excludes.skips_test_data = true;
    excludes.skips_archives = true;
    excludes.deployed = paths.iter().filter_map(|path| fs::canonicalize(path).ok()).collect();
    let configured = options.charts.iter().flat_map(|(folder, _)| folder.ancestors());
    excludes.deployed.extend(configured.map(Path::to_owned));
    loop {
        let mut sources = find(paths, &excludes, &options.boundary);
        let has_values = !options.typed.files.is_empty() || !options.typed.set.is_empty();
        let is_unnamed_copy = |chart: &Chart| {
            let is_named = [&chart.folder.real, &chart.file().real].iter().any(|path| excludes.deployed.contains(path));
            let is_stored = options.vendored.iter().any(|folder| chart.folder.real.starts_with(folder));
            !has_values && !is_named && !is_stored && is_copy(chart)
        };
        if sources.undeployed.is_empty() && !sources.charts.iter().any(is_unnamed_copy) {
            return sources;
        }
        let installations = read_installations(&sources, &options.boundary);
        let mut deployed: Vec<PathBuf> =
            sources.undeployed.iter().filter_map(|path| fs::canonicalize(path).ok()).collect();
        deployed.retain(|folder| {
            !excludes.deployed.contains(folder) && installations.iter().any(|installation| installation.reaches(folder))
        });
        if !deployed.is_empty() {
            excludes.deployed.append(&mut deployed);
            continue;
        }
        let mut folders = std::mem::take(&mut sources.undeployed);
        folders.retain(|folder| hides_server(folder, &sources, &excludes, &options.boundary));
        // If the repository has no releases, a copied chart may be installed as it is, or the repository may be its
        // publisher's.
        if !installations.is_empty() {
            sources.copies = sources.charts.extract_if(.., |chart| is_unnamed_copy(chart)).collect();
            let with_server = sources.copies.iter().filter(|chart| chart.sign().is_likely());
            folders.extend(with_server.map(|chart| chart.folder.name.clone()));
        }
        return Sources { undeployed: folders, ..sources };
    }
}

/// Returns one message that counts and names the skipped folders, except for charts that a release installs; `None` if
/// there are no such folders.
pub(crate) fn name_undeployed(folders: &[PathBuf], project: &Project) -> Option<Diagnostic> {
    let mut names = Vec::new();
    for folder in folders {
        let Ok(real) = fs::canonicalize(folder) else { continue };
        if !project.releases.all.iter().any(|release| release.reads(&real.join("templates"))) {
            names.push(folder.display().to_string());
        }
    }
    let subject = match names.len() {
        0 => return None,
        1 => "1 folder is".to_owned(),
        count => format!("{count} folders are"),
    };
    if names.len() > MAX_LISTED {
        names.truncate(MAX_LISTED);
        names.push("…".to_owned());
    }
    let message = format!("{subject} left out as test data, archive or unused copy of a chart: {}", names.join(", "));
    Some(Diagnostic { message, ..Diagnostic::default() }.with_help("name a folder to include it"))
}

/// Returns true if a skipped folder may define a Redis server in a file that no overlay of the run reads.
fn hides_server(folder: &Path, sources: &Sources, excludes: &Excludes, boundary: &Boundary) -> bool {
    let mut excludes = excludes.clone();
    excludes.skips_test_data = false;
    excludes.skips_archives = false;
    let mut inside = list_sources(&[folder.to_owned()], &excludes, boundary);
    for overlay in &sources.overlays {
        inside.leave_out(&overlay.list_inputs().map(Path::to_owned).collect());
    }
    let mut files = inside.files.iter().chain(&inside.tool_files).filter_map(|file| Named::new(file, boundary));
    let mut heads = inside.unread_files.iter().filter_map(|file| String::from_utf8(read_head(file)?).ok());
    files.any(|file| Sign::from_text(&file.read().unwrap_or_default()) >= Sign::Mention)
        || heads.any(|text| Sign::from_text(&text).is_likely())
}

fn read_installations(sources: &Sources, boundary: &Boundary) -> Vec<Installation> {
    let mut files = [sources.files.as_slice(), &sources.tool_files, &sources.bases()].concat();
    files.retain(|file| file.as_os_str() != "-");
    let read = map_in_parallel(&files, |file| Installation::read(&Named::new(file, boundary)?.read()?));
    let mut installations: Vec<Installation> = read.into_iter().flatten().collect();
    for chart in sources.charts.iter().filter(|chart| chart.may_install()) {
        let chart_files = ChartFiles::list(&chart.folder, &["templates", "values.yaml"]).files;
        let texts: Vec<String> = chart_files.iter().filter_map(|chart_file| chart_file.file.read()).collect();
        installations.extend(Installation::read(&texts.join("\n")));
    }
    installations
}

impl Installation {
    fn read(text: &str) -> Option<Self> {
        let has_releases = ["kind: HelmRelease", "\"helm_release\""].iter().any(|word| text.contains(word))
            || text.lines().any(|line| line.starts_with("releases:"));
        if !has_releases && !mentions_deployer(text) {
            return None;
        }
        let mut paths = Vec::new();
        // A `path:` in the values of a Helm release does not refer to a deployed folder.
        if !mentions_deployer(text) {
            return Some(Self { paths, is_recursive: false });
        }
        for line in text.lines().filter(|line| !line.trim_start().starts_with('#')) {
            let Some((_, rest)) = line.split_once("path:") else { continue };
            if rest.trim_start().starts_with('*') {
                continue; // This is a YAML alias.
            }
            let path = rest.trim_start_matches([' ', '"', '\'']).split([' ', '"', '\'', ',', '}']).next();
            paths.extend(path.filter(|path| !path.is_empty() && !path.starts_with(['{', '/'])).map(str::to_owned));
        }
        // A path to the repository root fits every repository, so it may refer to another Flux source.
        if text.contains(FLUX_GROUP) && !text.contains("name: flux-system") {
            paths.retain(|path| !path.trim_matches(['.', '/']).is_empty());
        }
        Some(Self { paths, is_recursive: text.contains(FLUX_GROUP) || text.contains("recurse: true") })
    }

    /// Returns true if any of the paths may deploy files in a canonical folder. Without git, each ancestor folder is
    /// tried as the repository root.
    fn reaches(&self, folder: &Path) -> bool {
        let roots = find_repository(folder).map_or_else(|| folder.ancestors().skip(1).collect(), |root| vec![root]);
        self.paths.iter().any(|path| roots.iter().any(|root| self.leads_into(path, root, folder)))
    }

    fn leads_into(&self, deployed_path: &str, root: &Path, folder: &Path) -> bool {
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
