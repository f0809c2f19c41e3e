//! Reads the releases in a helmfile that are written as literal YAML. Plimsoll does not run helmfile, so the `survey`
//! module only reports the other releases as not rendered.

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

/// The file extensions that a helmfile may have.
pub(crate) const ENDINGS: [&str; 3] = ["yaml", "yml", "gotmpl"];
/// The keys of a helmfile release that affect its rendered objects and that Plimsoll supports.
const READ_KEYS: [&str; 8] = ["chart", "inherit", "installed", "name", "namespace", "set", "values", "version"];
/// The keys of a helmfile release that affect none of its rendered objects. Any unknown key is assumed to affect them.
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
/// The prefix of a value that helmfile fetches from a secret store.
const SECRET_REFERENCE_PREFIX: &str = "ref+";

/// The helmfile releases that were turned into Helm jobs, each as the path of its helmfile and its JSON text.
#[derive(Default)]
pub(crate) struct PlainReleases(BTreeSet<(PathBuf, String)>);

struct Helmfile {
    file: Named,
    folder: Named,
    documents: Vec<Layer>,
}

impl PlainReleases {
    /// Returns a Helm job for each literal release in the helmfiles among `paths`, and records those releases.
    pub(crate) fn read<'a>(&mut self, paths: impl Iterator<Item = &'a PathBuf>, boundary: &Boundary) -> Vec<Job> {
        let mut jobs = Vec::new();
        for path in paths.filter(|path| has_ending(path, &ENDINGS)) {
            let Some(helmfile) = Named::new(path, boundary).and_then(|file| Helmfile::open(file, boundary)) else {
                continue;
            };
            for release_entry in helmfile.documents.iter().flat_map(|document| document.items("releases")) {
                if let Some(job) = helmfile.read_release(&release_entry) {
                    self.0.insert((helmfile.file.real.clone(), release_entry.value.to_string()));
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
    /// Returns `None` if the file is no helmfile, or if templating or `helmDefaults` may add inputs to all of its
    /// releases.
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

    /// Returns the Helm job for a helmfile release; `None` unless the release is installed and the helmfile states all
    /// inputs of Helm literally.
    fn read_release(&self, release_entry: &Layer) -> Option<Job> {
        let parts = list_parts(release_entry, &self.documents);
        let is_whole = parts.len() == release_entry.items("inherit").len() + 1 && parts.iter().all(is_plain);
        let (name, address) = (find_text(&parts, "name"), find_text(&parts, "chart"));
        if !is_whole || name.is_empty() || !matches!(find_text(&parts, "installed").as_str(), "" | "true") {
            return None;
        }
        // A top-level `namespace` in the helmfile overrides the namespaces of its releases.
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
        release.installer = Some(release_entry.clone());
        let location = release_entry.locate(&[], None).unwrap_or_else(|| self.file.start());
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
            // helmfile turns a folder of plain manifests into a chart by itself, so only a folder with `Chart.yaml` is
            // accepted.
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

    /// Reads one entry of a helmfile release's `values`; `None` if it names a missing file, a glob pattern or a
    /// template.
    fn read_values(&self, entry: Layer) -> Option<Values> {
        let Some(path) = entry.value.as_str() else { return Some(Values::Inline(entry)) };
        let file = self.folder.join(path)?;
        let text = file.read()?;
        let is_template = has_ending(&file.name, &["gotmpl"]) && text.contains("{{");
        (!is_template && !text.contains(SECRET_REFERENCE_PREFIX)).then_some(Values::File(file))
    }
}

pub(crate) fn has_releases(text: &str) -> bool {
    text.lines().any(|line| line.starts_with("releases:"))
}

/// Returns true if a Go template action may add or hide whole lines, which can't be seen after the actions are masked.
pub(crate) fn prints_lines(text: &str) -> bool {
    text.lines().any(|line| line.trim_start_matches([' ', '-']).starts_with("{{") || line.contains("toYaml"))
}

/// Lists a helmfile release, followed by the release templates that it inherits from.
pub(crate) fn list_parts(release: &Layer, documents: &[Layer]) -> Vec<Layer> {
    let mut parts = vec![release.clone()];
    for inherited in release.items("inherit") {
        let keys = ["templates".to_owned(), inherited.text("template")];
        parts.extend(documents.iter().filter_map(|document| document.below_keys(&keys)));
    }
    parts
}

pub(crate) fn find_text(release_and_templates: &[Layer], key: &str) -> String {
    release_and_templates.iter().map(|layer| layer.text(key)).find(|text| !text.is_empty()).unwrap_or_default()
}

/// Returns true if a helmfile release or release template has only known keys, and no template actions or secret
/// references.
fn is_plain(release: &Layer) -> bool {
    let Some(fields) = release.value.as_object() else { return false };
    let is_inherited_whole = release.items("inherit").iter().all(|inherited| inherited.below("except").is_none());
    is_inherited_whole
        && fields.iter().all(|(key, value)| {
            let text = value.to_string();
            NEUTRAL_KEYS.contains(&key.as_str())
                || (READ_KEYS.contains(&key.as_str())
                    && !text.contains(MASK)
                    && !text.contains(SECRET_REFERENCE_PREFIX))
        })
}

/// Returns the list under `key`; `None` if several layers define that list, since helmfile's merge order is not
/// modelled.
fn list_items(release_and_templates: &[Layer], key: &str) -> Option<Vec<Layer>> {
    let mut lists = release_and_templates.iter().map(|layer| layer.items(key)).filter(|items| !items.is_empty());
    let first = lists.next().unwrap_or_default();
    lists.next().is_none().then_some(first)
}

fn gives_values(argument: &Layer) -> bool {
    let argument = argument.value.as_str().unwrap_or_default();
    ["--set", "--values", "-f", "--post-renderer", MASK].iter().any(|start| argument.starts_with(start))
}
