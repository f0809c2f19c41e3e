//! Reads the releases in a helmfile that are written as literal YAML. Plimsoll does not run helmfile, so the `survey`
//! module only reports the other releases as not rendered.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use super::actions::{ACTION_MASK, overwrite_go_template_actions_with_filler};
use super::chart::{ChartSource, LocalChart};
use super::helm_invocation::{HelmInvocation, ValuesArgument};
use super::job::HelmJob;
use crate::manifests::boundary::PathBoundary;
use crate::manifests::files::{CHART, has_extension, parent_folder};
use crate::manifests::render::chart_store::remote_chart::RemoteChart;
use crate::manifests::render::gitops::release::DeclaredRelease;
use crate::manifests::render::sources::paths::ReadablePath;
use crate::manifests::render::trace::layer::{YamlLayer, scalar_to_string};

/// The file extensions that a helmfile may have.
pub(crate) const HELMFILE_EXTENSIONS: [&str; 3] = ["yaml", "yml", "gotmpl"];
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
/// The top-level keys of a helmfile that Plimsoll reads, or that add nothing to a literal release.
const TOP_LEVEL_KEYS: [&str; 15] = [
    "bases",
    "commonLabels",
    "environments",
    "filepath",
    "helmBinary",
    "helmDefaults",
    "helmfiles",
    "hooks",
    "kustomizeBinary",
    "missingFileHandler",
    "namespace",
    "releases",
    "repositories",
    "templates",
    "values",
];
/// The prefix of a value that helmfile fetches from a secret store.
const SECRET_REFERENCE_PREFIX: &str = "ref+";

/// The helmfile releases that were turned into Helm jobs, each as the path of its helmfile and its JSON text.
#[derive(Default)]
pub(crate) struct LiteralHelmfileReleases(BTreeSet<(PathBuf, String)>);

struct Helmfile {
    file: ReadablePath,
    folder: ReadablePath,
    documents: Vec<YamlLayer>,
}

impl LiteralHelmfileReleases {
    /// Returns a Helm job for each literal release in the helmfiles among `paths`, and records those releases.
    pub(crate) fn record_releases_and_return_helm_jobs<'a>(
        &mut self,
        paths: impl Iterator<Item = &'a PathBuf>,
        boundary: &PathBoundary,
    ) -> Vec<HelmJob> {
        let mut jobs = Vec::new();
        for path in paths.filter(|path| has_extension(path, &HELMFILE_EXTENSIONS)) {
            let Some(helmfile) = ReadablePath::new(path, boundary)
                .and_then(|file| Helmfile::read_unless_templating_or_defaults_add_inputs(file, boundary))
            else {
                continue;
            };
            for release_entry in helmfile.documents.iter().flat_map(|document| document.list_items_at("releases")) {
                if let Some(job) = helmfile.build_job_if_release_is_literal_and_installed(&release_entry) {
                    self.0.insert((helmfile.file.canonical.clone(), release_entry.value.to_string()));
                    jobs.push(job);
                }
            }
        }
        jobs
    }

    pub(crate) fn contains_release(&self, helmfile: &ReadablePath, release: &YamlLayer) -> bool {
        self.0.contains(&(helmfile.canonical.clone(), release.value.to_string()))
    }
}

/// Returns the name of the lock file that chooses the versions of a helmfile's remote charts.
pub(in crate::manifests::render) fn name_lock_of_helmfile(helmfile: &Path) -> String {
    let name = helmfile.file_name().unwrap_or_default().to_string_lossy();
    format!("{}.lock", name.trim_end_matches(".gotmpl").trim_end_matches(".yaml").trim_end_matches(".yml"))
}

impl Helmfile {
    /// Reads a helmfile; `None` if the file is not one, or if Go templating, `helmDefaults` or an unknown key may add
    /// values or post-renderers to all of its releases.
    fn read_unless_templating_or_defaults_add_inputs(file: ReadablePath, boundary: &PathBoundary) -> Option<Self> {
        let text = file.read_text().filter(|text| has_releases_key(text) && !template_may_add_or_hide_lines(text))?;
        let documents =
            YamlLayer::parse_documents(&overwrite_go_template_actions_with_filler(&text), file.display_name());
        let adds_inputs = documents.iter().any(|document| {
            let mut keys = document.value.as_object().into_iter().flat_map(|fields| fields.keys());
            keys.any(|key| !TOP_LEVEL_KEYS.contains(&key.as_str()))
                || document.subtree_at_path("helmDefaults/postRenderer").is_some()
                || document.list_items_at("helmDefaults/args").iter().any(is_values_or_post_renderer_argument)
        });
        let folder = ReadablePath::new(&parent_folder(&file.display_path), boundary)?;
        if adds_inputs { None } else { Some(Self { file, folder, documents }) }
    }

    /// Returns the Helm job for a helmfile release; `None` unless the release is installed and the helmfile states all
    /// inputs of Helm literally.
    fn build_job_if_release_is_literal_and_installed(&self, release_entry: &YamlLayer) -> Option<HelmJob> {
        let parts = list_release_and_inherited_templates(release_entry, &self.documents);
        let is_whole = parts.len() == release_entry.list_items_at("inherit").len() + 1
            && parts.iter().all(has_only_supported_keys_with_literal_values);
        let (name, address) = (find_first_nonempty_field(&parts, "name"), find_first_nonempty_field(&parts, "chart"));
        if !is_whole
            || name.is_empty()
            || !matches!(find_first_nonempty_field(&parts, "installed").as_str(), "" | "true")
        {
            return None;
        }
        // A top-level `namespace` in the helmfile overrides the namespaces of its releases.
        let namespace =
            [find_first_nonempty_field(&self.documents, "namespace"), find_first_nonempty_field(&parts, "namespace")]
                .into_iter()
                .find(|namespace| !namespace.is_empty())
                .unwrap_or_default();
        if namespace.contains(ACTION_MASK) {
            return None;
        }
        let chart = self.resolve_chart_address(&address, find_first_nonempty_field(&parts, "version"))?;
        if matches!(chart, ChartSource::Remote(_))
            && self.folder.join_existing(name_lock_of_helmfile(&self.file.canonical)).is_some()
        {
            return None;
        }
        let mut invocation = HelmInvocation::new(chart, &name, &namespace);
        for values in read_list_unless_several_layers_define_it(&parts, "values")? {
            invocation.values.push(self.read_values_entry_if_inline_or_literal_file(values)?);
        }
        for set in read_list_unless_several_layers_define_it(&parts, "set")? {
            let value = set
                .subtree_at_path("value")
                .filter(|value| scalar_to_string(&value.value).is_some_and(|text| !text.is_empty()))?;
            invocation.values.push(ValuesArgument::from_key_and_value(&set.scalar_text_at("name"), value, false));
        }
        let mut release = DeclaredRelease::new(&address, &[], Ok(invocation));
        release.installer = Some(release_entry.clone());
        let location = release_entry.locate_value(&[], None).unwrap_or_else(|| self.file.first_line_location());
        Some(HelmJob::new(format!("the helmfile release {name}"), location, release, None))
    }

    fn resolve_chart_address(&self, address: &str, version: String) -> Option<ChartSource> {
        if address.starts_with("oci://") {
            let repository = address.to_owned();
            return Some(ChartSource::Remote(RemoteChart { repository, version, ..RemoteChart::default() }));
        }
        let (alias, name) = address.split_once('/').unwrap_or_default();
        let mut repositories = self.documents.iter().flat_map(|document| document.list_items_at("repositories"));
        let repository = repositories.find(|repository| repository.scalar_text_at("name") == alias);
        if repository.is_none()
            && let Some(folder) = self.folder.join_existing(address)
        {
            // helmfile turns a folder of plain manifests into a chart by itself, so only a folder with `Chart.yaml` is
            // accepted.
            return folder.join_existing(CHART).is_some().then(|| ChartSource::Local(LocalChart::from_folder(folder)));
        }
        if name.is_empty() || alias.is_empty() || alias.contains(['.', ':']) {
            return None;
        }
        let name = name.to_owned();
        Some(ChartSource::Remote(
            match repository.filter(|repository| !repository.scalar_text_at("url").contains(ACTION_MASK)) {
                Some(repository) => {
                    let is_plain_http = repository.scalar_text_at("plainHttp") == "true";
                    RemoteChart { repository: repository.scalar_text_at("url"), name, version, is_plain_http }
                }
                None => RemoteChart::from_source_object_absent_from_manifests(
                    &format!("the repository {alias}"),
                    name,
                    version,
                ),
            },
        ))
    }

    /// Reads one entry of a helmfile release's `values`; `None` if it names a missing file, a glob pattern or a
    /// template.
    fn read_values_entry_if_inline_or_literal_file(&self, entry: YamlLayer) -> Option<ValuesArgument> {
        let Some(path) = entry.value.as_str() else { return Some(ValuesArgument::Inline(entry)) };
        let file = self.folder.join_existing(path)?;
        let text = file.read_text()?;
        let is_template = has_extension(&file.display_path, &["gotmpl"]) && text.contains("{{");
        (!is_template && !text.contains(SECRET_REFERENCE_PREFIX)).then_some(ValuesArgument::File(file))
    }
}

pub(crate) fn has_releases_key(text: &str) -> bool {
    text.lines().any(|line| line.starts_with("releases:"))
}

/// Returns true if a Go template action may add or hide whole lines, which can't be seen after the actions are masked.
pub(crate) fn template_may_add_or_hide_lines(text: &str) -> bool {
    text.lines().any(|line| line.trim_start_matches([' ', '-']).starts_with("{{") || line.contains("toYaml"))
}

/// Lists a helmfile release, followed by the release templates that it inherits from.
pub(crate) fn list_release_and_inherited_templates(release: &YamlLayer, documents: &[YamlLayer]) -> Vec<YamlLayer> {
    let mut parts = vec![release.clone()];
    for inherited in release.list_items_at("inherit") {
        let keys = ["templates".to_owned(), inherited.scalar_text_at("template")];
        parts.extend(documents.iter().filter_map(|document| document.subtree_at_keys(&keys)));
    }
    parts
}

pub(crate) fn find_first_nonempty_field(release_and_templates: &[YamlLayer], key: &str) -> String {
    release_and_templates
        .iter()
        .map(|layer| layer.scalar_text_at(key))
        .find(|text| !text.is_empty())
        .unwrap_or_default()
}

/// Returns true if a helmfile release or release template has only known keys, and no template actions or secret
/// references.
fn has_only_supported_keys_with_literal_values(release: &YamlLayer) -> bool {
    let Some(fields) = release.value.as_object() else { return false };
    let is_inherited_whole =
        release.list_items_at("inherit").iter().all(|inherited| inherited.subtree_at_path("except").is_none());
    is_inherited_whole
        && fields.iter().all(|(key, value)| {
            let text = value.to_string();
            NEUTRAL_KEYS.contains(&key.as_str())
                || (READ_KEYS.contains(&key.as_str())
                    && !text.contains(ACTION_MASK)
                    && !text.contains(SECRET_REFERENCE_PREFIX))
        })
}

/// Returns the list under `key` in a helmfile release or in a template that it inherits; empty if none defines it.
/// Returns `None` if several do, since helmfile's merge order is not modelled.
fn read_list_unless_several_layers_define_it(release_and_templates: &[YamlLayer], key: &str) -> Option<Vec<YamlLayer>> {
    let mut lists =
        release_and_templates.iter().map(|layer| layer.list_items_at(key)).filter(|items| !items.is_empty());
    let first = lists.next().unwrap_or_default();
    lists.next().is_none().then_some(first)
}

fn is_values_or_post_renderer_argument(argument: &YamlLayer) -> bool {
    let argument = argument.value.as_str().unwrap_or_default();
    ["--set", "--values", "-f", "--post-renderer", ACTION_MASK].iter().any(|start| argument.starts_with(start))
}
