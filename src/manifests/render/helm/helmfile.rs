//! Reads the releases of helmfile that are plain YAML. The survey names the others, since Plimsoll does not run helmfile.

use std::collections::BTreeSet;
use std::path::PathBuf;

use super::actions::{MASK, mask_actions};
use super::chart::{Chart, ChartSource};
use super::helm_invocation::{HelmInvocation, Values};
use super::job::Job;
use crate::manifests::boundary::Boundary;
use crate::manifests::files::{CHART, folder_of, has_ending};
use crate::manifests::render::chart_store::remote_chart::RemoteChart;
use crate::manifests::render::gitops::release::Release;
use crate::manifests::render::sources::paths::Named;
use crate::manifests::render::trace::layer::{Layer, scalar};

/// The endings of helmfiles.
pub(crate) const ENDINGS: [&str; 3] = ["yaml", "yml", "gotmpl"];
/// The keys of a release that decide its objects, and are read.
const READ_KEYS: [&str; 8] = ["chart", "inherit", "installed", "name", "namespace", "set", "values", "version"];
/// The keys of a release that change none of its objects. Any other key may.
const NEUTRAL_KEYS: [&str; 22] = [
    "atomic",
    "cleanupOnFail",
    "createNamespace",
    "deleteTimeout",
    "deleteWait",
    "disableOpenAPIValidation",
    "disableValidation",
    "disableValidationOnInstall",
    "force",
    "historyMax",
    "hooks",
    "kubeContext",
    "labels",
    "missingFileHandler",
    "needs",
    "skipDeps",
    "skipSchemaValidation",
    "suppressDiff",
    "timeout",
    "verify",
    "wait",
    "waitForJobs",
];
/// Begins a value that helmfile fetches from a store of secrets.
const REFERENCE: &str = "ref+";

/// The releases that were read.
#[derive(Default)]
pub(crate) struct PlainReleases(BTreeSet<(PathBuf, String)>);

struct Helmfile {
    file: Named,
    folder: Named,
    documents: Vec<Layer>,
}

impl PlainReleases {
    /// Makes a job of each plain release in those of the files that are helmfiles.
    pub(crate) fn read<'a>(&mut self, paths: impl Iterator<Item = &'a PathBuf>, boundary: &Boundary) -> Vec<Job> {
        let mut jobs = Vec::new();
        for path in paths.filter(|path| has_ending(path, &ENDINGS)) {
            let Some(helmfile) = Named::new(path, boundary).and_then(|file| Helmfile::open(file, boundary)) else {
                continue;
            };
            for written in helmfile.documents.iter().flat_map(|document| document.items("releases")) {
                if let Some(job) = helmfile.read_release(&written) {
                    self.0.insert((helmfile.file.real.clone(), written.value.to_string()));
                    jobs.push(job);
                }
            }
        }
        jobs
    }

    pub(crate) fn has(&self, helmfile: &Named, release: &Layer) -> bool {
        self.0.contains(&(helmfile.real.clone(), release.value.to_string()))
    }
}

impl Helmfile {
    /// Returns `None` for another file, and for a helmfile whose every release may get more than is written.
    fn open(file: Named, boundary: &Boundary) -> Option<Self> {
        let text = file.read().filter(|text| has_releases(text) && !prints_lines(text))?;
        let documents = Layer::of_text(&mask_actions(&text), file.label());
        let adds_inputs = documents.iter().any(|document| {
            document.below("helmDefaults/postRenderer").is_some()
                || document.items("helmDefaults/args").iter().any(gives_values)
        });
        let folder = Named::new(&folder_of(&file.name), boundary)?;
        if adds_inputs { None } else { Some(Self { file, folder, documents }) }
    }

    /// Returns `None` unless the release is installed, and the file says all that Helm gets.
    fn read_release(&self, written: &Layer) -> Option<Job> {
        let parts = list_parts(written, &self.documents);
        let is_whole = parts.len() == written.items("inherit").len() + 1 && parts.iter().all(is_plain);
        let (name, address) = (find_text(&parts, "name"), find_text(&parts, "chart"));
        if !is_whole || name.is_empty() || !matches!(find_text(&parts, "installed").as_str(), "" | "true") {
            return None;
        }
        // The file's own namespace overrides those of its releases.
        let namespace = [find_text(&self.documents, "namespace"), find_text(&parts, "namespace")]
            .into_iter()
            .find(|namespace| !namespace.is_empty())
            .unwrap_or_default();
        if namespace.contains(MASK) {
            return None;
        }
        let chart = self.find_chart(&address, find_text(&parts, "version"))?;
        let mut invocation = HelmInvocation::new(chart, &name, &namespace);
        for values in list_items(&parts, "values")? {
            invocation.values.push(self.read_values(values)?);
        }
        for set in list_items(&parts, "set")? {
            let value = set.below("value").filter(|value| scalar(&value.value).is_some())?;
            invocation.values.push(Values::assignment(&set.text("name"), value, false));
        }
        let mut release = Release::new(&address, &[], Ok(invocation));
        release.installer = Some(written.clone());
        let location = written.locate(&[], None).unwrap_or_else(|| self.file.start());
        Some(Job::new(format!("the helmfile release {name}"), location, release, None))
    }

    fn find_chart(&self, address: &str, version: String) -> Option<ChartSource> {
        if address.starts_with("oci://") {
            let repository = address.to_owned();
            return Some(ChartSource::Remote(RemoteChart { repository, version, ..RemoteChart::default() }));
        }
        let (alias, name) = address.split_once('/').unwrap_or_default();
        let mut repositories = self.documents.iter().flat_map(|document| document.items("repositories"));
        let repository = repositories.find(|repository| repository.text("name") == alias);
        if repository.is_none()
            && let Some(folder) = self.folder.join(address)
        {
            // helmfile makes a chart of a folder of manifests.
            return folder.join(CHART).is_some().then(|| ChartSource::Local(Chart::read(folder)));
        }
        if name.is_empty() || alias.is_empty() || alias.contains(['.', ':']) {
            return None;
        }
        let name = name.to_owned();
        Some(ChartSource::Remote(match repository.filter(|repository| !repository.text("url").contains(MASK)) {
            Some(repository) => {
                let is_plain_http = repository.text("plainHttp") == "true";
                RemoteChart { repository: repository.text("url"), name, version, is_plain_http }
            }
            None => RemoteChart::of_unread_source(&format!("the repository {alias}"), name, version),
        }))
    }

    /// Returns `None` for a file that is missing, a pattern or a template.
    fn read_values(&self, written: Layer) -> Option<Values> {
        let Some(path) = written.value.as_str() else { return Some(Values::Inline(written)) };
        let file = self.folder.join(path)?;
        let text = file.read()?;
        let is_template = has_ending(&file.name, &["gotmpl"]) && text.contains("{{");
        (!is_template && !text.contains(REFERENCE)).then_some(Values::File(file))
    }
}

pub(crate) fn has_releases(text: &str) -> bool {
    text.lines().any(|line| line.starts_with("releases:"))
}

/// Returns true if an action may add or hide whole lines, which the masked text does not show.
pub(crate) fn prints_lines(text: &str) -> bool {
    text.lines().any(|line| line.trim_start_matches([' ', '-']).starts_with("{{") || line.contains("toYaml"))
}

/// Lists a release, then the templates that it inherits from.
pub(crate) fn list_parts(release: &Layer, documents: &[Layer]) -> Vec<Layer> {
    let mut parts = vec![release.clone()];
    for inherited in release.items("inherit") {
        let keys = ["templates".to_owned(), inherited.text("template")];
        parts.extend(documents.iter().filter_map(|document| document.below_keys(&keys)));
    }
    parts
}

pub(crate) fn find_text(parts: &[Layer], key: &str) -> String {
    parts.iter().map(|part| part.text(key)).find(|text| !text.is_empty()).unwrap_or_default()
}

/// Returns true if a release or one of its templates has only known keys, and nothing to fill in.
fn is_plain(part: &Layer) -> bool {
    let Some(fields) = part.value.as_object() else { return false };
    let is_inherited_whole = part.items("inherit").iter().all(|inherited| inherited.below("except").is_none());
    is_inherited_whole
        && fields.iter().all(|(key, value)| {
            let text = value.to_string();
            NEUTRAL_KEYS.contains(&key.as_str())
                || (READ_KEYS.contains(&key.as_str()) && !text.contains(MASK) && !text.contains(REFERENCE))
        })
}

/// Returns `None` if several parts have the list, since their order is not followed.
fn list_items(parts: &[Layer], key: &str) -> Option<Vec<Layer>> {
    let mut lists = parts.iter().map(|part| part.items(key)).filter(|items| !items.is_empty());
    let first = lists.next().unwrap_or_default();
    lists.next().is_none().then_some(first)
}

fn gives_values(argument: &Layer) -> bool {
    let argument = argument.value.as_str().unwrap_or_default();
    ["--set", "--values", "-f", "--post-renderer", MASK].iter().any(|start| argument.starts_with(start))
}
