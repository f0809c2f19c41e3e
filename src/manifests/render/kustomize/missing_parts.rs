//! Plans the build of an overlay without its unavailable inputs: files that are kept out of git, and remote resources
//! and charts. A missing patch or component could change any Redis server, so it still stops the build.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use super::kustomization::{InputRole, KustomizationScan, has_secret_in_file_name, seems_deliberately_uncommitted};
use super::loose_patches::make_patches_tolerate_missing_objects;
use crate::manifests::files::KUSTOMIZATIONS;
use crate::manifests::render::obstacle::{RenderError, redact_credentials_and_quoted_input};
use crate::manifests::render::sources::bundled::remote_base_bundles_redis;
use crate::manifests::render::sources::paths::normalize_path_lexically;
use crate::manifests::render::sources::signs::RedisLikelihood;
use crate::manifests::render::tools::command::RenderTools;
use crate::yaml::Location;

/// The annotation that flags a generated ConfigMap or Secret which lacks keys because some of its source files are
/// missing.
const INCOMPLETE_ANNOTATION: &str = "plimsoll.dev/incomplete";

pub(crate) struct MissingBuildInput {
    pub(crate) title: String,
    pub(crate) kind: MissingBuildInputKind,
    pub(crate) error: RenderError,
    pub(crate) redis_evidence: RedisLikelihood,
    /// The canonical folder of the kustomization that refers to the missing input.
    pub(crate) kustomization_folder: PathBuf,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum MissingBuildInputKind {
    /// A Secret manifest, or a source file of a ConfigMap or Secret generator.
    Data,
    Resource,
    /// A chart of `helmCharts`, identified by its index among the overlay's charts.
    Chart(usize),
}

/// A plan for building a Kustomize overlay without the files, remote resources and charts that are unavailable.
pub(crate) struct PartialBuildPlan<'a> {
    scan: &'a KustomizationScan,
    allows_download: bool,
    pub(crate) missing_inputs: Vec<MissingBuildInput>,
    /// The kustomizations and plugin configurations for the temporary copy, with the references to missing inputs
    /// removed.
    pub(crate) rewritten: BTreeMap<PathBuf, String>,
}

impl<'a> PartialBuildPlan<'a> {
    pub(crate) fn from_scan(scan: &'a KustomizationScan, tools: &RenderTools) -> Self {
        let mut plan = Self {
            scan,
            allows_download: tools.allows_download,
            missing_inputs: Vec::new(),
            rewritten: scan.copy.rewritten.clone(),
        };
        let mut kustomizations = scan.parse_kustomizations_by_folder();
        for (folder, fields) in &mut kustomizations {
            plan.omit_unavailable_charts(folder, fields, tools);
            plan.omit_unavailable_resources(folder, fields);
            plan.omit_unavailable_generator_files(folder, fields);
        }
        let owners: BTreeSet<&Path> =
            plan.missing_inputs.iter().map(|part| part.kustomization_folder.as_path()).collect();
        for folder in owners
            .into_iter()
            .flat_map(|owner| scan.list_kustomization_folders_that_modify(owner))
            .collect::<BTreeSet<_>>()
        {
            let Some(mut fields) = kustomizations.get(folder).cloned() else { continue };
            if plan.omits_resources_or_charts() || !scan.uncommitted_resources.is_empty() {
                let mut charts = scan.copy.charts.iter().enumerate();
                let has_chart = charts.any(|(number, chart)| {
                    !plan.omits_chart(number)
                        && scan.list_kustomization_folders_that_modify(&chart.folder.canonical).contains(folder)
                });
                make_patches_tolerate_missing_objects(&mut fields, folder, scan, has_chart);
            }
            plan.rewritten.insert(folder.join(KUSTOMIZATIONS[0]), fields.to_string());
        }
        plan
    }

    pub(crate) fn omits_resources_or_charts(&self) -> bool {
        self.missing_inputs.iter().any(|part| part.kind != MissingBuildInputKind::Data)
    }

    pub(crate) fn omits_chart(&self, chart_number: usize) -> bool {
        self.missing_inputs.iter().any(|part| part.kind == MissingBuildInputKind::Chart(chart_number))
    }

    /// Returns one note that lists the omitted inputs which are unlikely to run Redis; `None` if there are none. The
    /// other omitted inputs are reported as not judged.
    pub(crate) fn format_omitted_inputs_note(&self) -> Option<String> {
        let parts = self.missing_inputs.iter().filter(|part| !part.redis_evidence.is_server_likely());
        let titles = Vec::from_iter(parts.map(|part| part.title.as_str()).collect::<BTreeSet<_>>());
        let verb = if titles.len() == 1 { "is" } else { "are" };
        (!titles.is_empty()).then(|| format!("it is built without {}, which {verb} not at hand", titles.join(", ")))
    }

    /// Finds a remote address that the kustomizations still refer to after the missing inputs were removed.
    pub(crate) fn find_remote_address_that_build_still_needs(&self) -> Option<&String> {
        self.scan.remote.iter().find(|address| {
            let quoted = Value::from(address.as_str()).to_string();
            self.missing_inputs.is_empty()
                || self.rewritten.values().any(|text| text.contains(quoted.trim_matches('"')))
        })
    }

    /// Returns the error of the omitted resource or chart that is most likely to run Redis; `None` if none is omitted.
    pub(crate) fn error_of_omitted_input_likeliest_to_run_redis(&self) -> Option<RenderError> {
        let parts = self.missing_inputs.iter().filter(|part| part.kind != MissingBuildInputKind::Data);
        parts.max_by_key(|part| part.redis_evidence).map(|part| part.error.clone())
    }

    fn omit_unavailable_charts(&mut self, folder: &Path, kustomization: &mut Value, tools: &RenderTools) {
        let Some(entries) = find_array_mut(kustomization, "helmCharts") else { return };
        for (number, chart) in
            self.scan.copy.charts.iter().enumerate().filter(|(_, chart)| chart.folder.canonical == folder)
        {
            for remote in chart.source.list_charts_to_download() {
                let Err(error @ RenderError::NeedsDownload(_)) = tools.find_or_download_chart(&remote) else {
                    continue;
                };
                entries.retain(|entry| !entry["name"].as_str().is_some_and(|name| chart.path_in_copy.ends_with(name)));
                let (title, kind) = (format!("chart {}", chart.source.name()), MissingBuildInputKind::Chart(number));
                self.missing_inputs.push(MissingBuildInput {
                    title,
                    kind,
                    error,
                    redis_evidence: chart.estimate_redis_evidence(),
                    kustomization_folder: folder.to_owned(),
                });
                break;
            }
        }
    }

    fn omit_unavailable_resources(&mut self, folder: &Path, kustomization: &mut Value) {
        for field in ["resources", "bases"] {
            let Some(entries) = find_array_mut(kustomization, field) else { continue };
            entries.retain(|entry| {
                let path = entry.as_str().unwrap_or_default();
                let is_private =
                    self.scan.uncommitted_resources.contains(&normalize_path_lexically(&folder.join(path)));
                let is_missing = is_private || (self.is_remote_address(path) && !self.allows_download);
                if is_missing {
                    let is_secret = is_private && has_secret_in_file_name(Path::new(path));
                    self.record_missing_input(
                        folder,
                        path,
                        if is_secret { MissingBuildInputKind::Data } else { MissingBuildInputKind::Resource },
                    );
                }
                !is_missing
            });
        }
    }

    fn omit_unavailable_generator_files(&mut self, folder: &Path, kustomization: &mut Value) {
        for field in ["secretGenerator", "configMapGenerator"] {
            for generator in find_array_mut(kustomization, field).into_iter().flatten() {
                let count = self.missing_inputs.len();
                let mut keep = |entry: &Value| {
                    self.keep_generator_file_or_record_missing(folder, entry, field == "secretGenerator")
                };
                for key in ["files", "envs"] {
                    if let Some(entries) = find_array_mut(generator, key) {
                        entries.retain(&mut keep);
                    }
                }
                if generator.get("env").is_some_and(|entry| !keep(entry)) {
                    json_patch::merge(generator, &json!({"env": null}));
                }
                if self.missing_inputs.len() > count {
                    json_patch::merge(generator, &json!({"options": {"annotations": {INCOMPLETE_ANNOTATION: "true"}}}));
                }
            }
        }
    }

    /// Returns true if a generator's source file is available. Otherwise records the file as a missing input and
    /// returns false.
    fn keep_generator_file_or_record_missing(
        &mut self,
        folder: &Path,
        entry: &Value,
        is_secret_generator: bool,
    ) -> bool {
        let entry = entry.as_str().unwrap_or_default();
        let path = entry.split_once('=').map_or(entry, |(_, path)| path);
        let file = normalize_path_lexically(&folder.join(path));
        let is_missing = if self.is_remote_address(path) {
            !self.allows_download
        } else {
            !file.exists() && (is_secret_generator || seems_deliberately_uncommitted(&file))
        };
        if is_missing {
            self.record_missing_input(folder, path, MissingBuildInputKind::Data);
        }
        !is_missing
    }

    fn is_remote_address(&self, path: &str) -> bool {
        self.scan.remote.iter().any(|address| address == path)
    }

    fn record_missing_input(&mut self, folder: &Path, path: &str, kind: MissingBuildInputKind) {
        let title = redact_credentials_and_quoted_input(path);
        let error = if self.is_remote_address(path) {
            RenderError::NeedsDownload(title.clone())
        } else {
            RenderError::Failed(format!("{title} does not exist"))
        };
        let evidence = match kind {
            MissingBuildInputKind::Data => RedisLikelihood::Absent,
            _ if remote_base_bundles_redis(path) => RedisLikelihood::Implied,
            _ => RedisLikelihood::from_chart_or_image_name(path),
        };
        self.missing_inputs.push(MissingBuildInput {
            title,
            kind,
            error,
            redis_evidence: evidence,
            kustomization_folder: folder.to_owned(),
        });
    }
}

impl MissingBuildInput {
    pub(crate) fn locate_referring_kustomization(&self, scan: &KustomizationScan) -> Option<Location> {
        let kustomization = scan.inputs.iter().find(|input| {
            input.role == InputRole::Kustomization && input.kustomization_folder == self.kustomization_folder
        })?;
        Some(kustomization.file.first_line_location())
    }
}

/// Removes the generated ConfigMaps and Secrets that lack keys from the output of Kustomize, so that no rule reports
/// such a key as absent.
pub(crate) fn drop_generated_objects_with_missing_keys(kustomize_output: &str) -> String {
    let annotation = format!("\n    {INCOMPLETE_ANNOTATION}: ");
    let is_data = |document: &str| document.contains("\nkind: Secret\n") || document.contains("\nkind: ConfigMap\n");
    kustomize_output
        .split_inclusive("\n---\n")
        .filter(|document| !(document.contains(&annotation) && is_data(document)))
        .collect()
}

fn find_array_mut<'a>(fields: &'a mut Value, key: &str) -> Option<&'a mut Vec<Value>> {
    fields.get_mut(key)?.as_array_mut()
}
