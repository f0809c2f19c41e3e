//! Plans the build of an overlay without its unavailable inputs: files that are kept out of git, and remote resources
//! and charts. A missing patch or component could change any Redis server, so it still stops the build.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use super::kustomization::{Role, Scan, is_private, names_secret};
use super::loose_patches::loosen;
use crate::manifests::files::KUSTOMIZATIONS;
use crate::manifests::render::obstacle::{Obstacle, hide_quoted};
use crate::manifests::render::sources::bundled::base_implies_server;
use crate::manifests::render::sources::paths::normalize;
use crate::manifests::render::sources::signs::Sign;
use crate::manifests::render::tools::command::Tools;
use crate::yaml::Location;

/// The annotation that flags a generated ConfigMap or Secret which lacks keys because some of its source files are
/// missing.
const INCOMPLETE_ANNOTATION: &str = "plimsoll.dev/incomplete";

pub(crate) struct MissingPart {
    pub(crate) title: String,
    pub(crate) kind: PartKind,
    pub(crate) obstacle: Obstacle,
    pub(crate) sign: Sign,
    /// The canonical folder of the kustomization that refers to the missing input.
    pub(crate) owner: PathBuf,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum PartKind {
    /// A Secret manifest, or a source file of a ConfigMap or Secret generator.
    Data,
    Resource,
    /// A chart of `helmCharts`, identified by its index among the overlay's charts.
    Chart(usize),
}

/// A plan for building a Kustomize overlay without the files, remote resources and charts that are unavailable.
pub(crate) struct Reduction<'a> {
    scan: &'a Scan,
    allows_download: bool,
    pub(crate) parts: Vec<MissingPart>,
    /// The kustomizations and plugin configurations for the temporary copy, with the references to missing inputs
    /// removed.
    pub(crate) rewritten: BTreeMap<PathBuf, String>,
}

impl<'a> Reduction<'a> {
    pub(crate) fn plan(scan: &'a Scan, tools: &Tools) -> Self {
        let mut plan = Self {
            scan,
            allows_download: tools.allows_download,
            parts: Vec::new(),
            rewritten: scan.copy.rewritten.clone(),
        };
        let mut kustomizations = scan.read_kustomizations();
        for (folder, fields) in &mut kustomizations {
            plan.drop_charts(folder, fields, tools);
            plan.drop_resources(folder, fields);
            plan.drop_generator_files(folder, fields);
        }
        let owners: BTreeSet<&Path> = plan.parts.iter().map(|part| part.owner.as_path()).collect();
        for folder in owners.into_iter().flat_map(|owner| scan.list_changers(owner)).collect::<BTreeSet<_>>() {
            let Some(mut fields) = kustomizations.get(folder).cloned() else { continue };
            if plan.lacks_objects() || !scan.private.is_empty() {
                let mut charts = scan.copy.charts.iter().enumerate();
                let has_chart = charts.any(|(number, chart)| {
                    !plan.lacks_chart(number) && scan.list_changers(&chart.folder.real).contains(folder)
                });
                loosen(&mut fields, folder, scan, has_chart);
            }
            plan.rewritten.insert(folder.join(KUSTOMIZATIONS[0]), fields.to_string());
        }
        plan
    }

    pub(crate) fn lacks_objects(&self) -> bool {
        self.parts.iter().any(|part| part.kind != PartKind::Data)
    }

    pub(crate) fn lacks_chart(&self, chart_number: usize) -> bool {
        self.parts.iter().any(|part| part.kind == PartKind::Chart(chart_number))
    }

    /// Returns one note that lists the omitted inputs which are unlikely to run Redis. The other omitted inputs are
    /// reported as not judged.
    pub(crate) fn describe(&self) -> Option<String> {
        let parts = self.parts.iter().filter(|part| !part.sign.is_likely());
        let titles = Vec::from_iter(parts.map(|part| part.title.as_str()).collect::<BTreeSet<_>>());
        let verb = if titles.len() == 1 { "is" } else { "are" };
        (!titles.is_empty()).then(|| format!("it is built without {}, which {verb} not at hand", titles.join(", ")))
    }

    /// Finds a remote address that the kustomizations still refer to after the missing inputs were removed.
    pub(crate) fn find_remote(&self) -> Option<&String> {
        self.scan.remote.iter().find(|address| {
            let quoted = Value::from(address.as_str()).to_string();
            self.parts.is_empty() || self.rewritten.values().any(|text| text.contains(quoted.trim_matches('"')))
        })
    }

    /// Returns the error of the missing resource or chart that is most likely to run Redis.
    pub(crate) fn find_obstacle(&self) -> Option<Obstacle> {
        let parts = self.parts.iter().filter(|part| part.kind != PartKind::Data);
        parts.max_by_key(|part| part.sign).map(|part| part.obstacle.clone())
    }

    fn drop_charts(&mut self, folder: &Path, fields: &mut Value, tools: &Tools) {
        let Some(entries) = list_mut(fields, "helmCharts") else { return };
        for (number, chart) in self.scan.copy.charts.iter().enumerate().filter(|(_, chart)| chart.folder.real == folder)
        {
            for remote in chart.source.list_remote() {
                let Err(error @ Obstacle::Download(_)) = tools.pull(&remote) else { continue };
                entries.retain(|entry| !entry["name"].as_str().is_some_and(|name| chart.place.ends_with(name)));
                let (title, kind) = (format!("chart {}", chart.source.name()), PartKind::Chart(number));
                self.parts.push(MissingPart { title, kind, error, sign: chart.sign(), owner: folder.to_owned() });
                break;
            }
        }
    }

    fn drop_resources(&mut self, folder: &Path, fields: &mut Value) {
        for field in ["resources", "bases"] {
            let Some(entries) = list_mut(fields, field) else { continue };
            entries.retain(|entry| {
                let path = entry.as_str().unwrap_or_default();
                let is_private = self.scan.private.contains(&normalize(&folder.join(path)));
                let is_missing = is_private || (self.is_remote(path) && !self.allows_download);
                if is_missing {
                    let is_secret = is_private && names_secret(Path::new(path));
                    self.add(folder, path, if is_secret { PartKind::Data } else { PartKind::Resource });
                }
                !is_missing
            });
        }
    }

    fn drop_generator_files(&mut self, folder: &Path, fields: &mut Value) {
        for field in ["secretGenerator", "configMapGenerator"] {
            for generator in list_mut(fields, field).into_iter().flatten() {
                let count = self.parts.len();
                let mut keep = |entry: &Value| self.keep_generator_file(folder, entry, field == "secretGenerator");
                for key in ["files", "envs"] {
                    if let Some(entries) = list_mut(generator, key) {
                        entries.retain(&mut keep);
                    }
                }
                if generator.get("env").is_some_and(|entry| !keep(entry)) {
                    json_patch::merge(generator, &json!({"env": null}));
                }
                if self.parts.len() > count {
                    json_patch::merge(generator, &json!({"options": {"annotations": {INCOMPLETE_ANNOTATION: "true"}}}));
                }
            }
        }
    }

    /// Returns true if a generator's source file is available. Otherwise records the file as a missing input and
    /// returns false.
    fn keep_generator_file(&mut self, folder: &Path, entry: &Value, is_secret_generator: bool) -> bool {
        let entry = entry.as_str().unwrap_or_default();
        let path = entry.split_once('=').map_or(entry, |(_, path)| path);
        let file = normalize(&folder.join(path));
        let is_missing = if self.is_remote(path) {
            !self.allows_download
        } else {
            !file.exists() && (is_secret_generator || is_private(&file))
        };
        if is_missing {
            self.add(folder, path, PartKind::Data);
        }
        !is_missing
    }

    fn is_remote(&self, path: &str) -> bool {
        self.scan.remote.iter().any(|address| address == path)
    }

    fn add(&mut self, folder: &Path, path: &str, kind: PartKind) {
        let title = hide_quoted(path);
        let error = if self.is_remote(path) {
            Obstacle::Download(title.clone())
        } else {
            Obstacle::Failed(format!("{title} does not exist"))
        };
        let evidence = match kind {
            PartKind::Data => Sign::Absent,
            _ if base_implies_server(path) => Sign::Implied,
            _ => Sign::of_name(path),
        };
        self.parts.push(MissingPart { title, kind, error, sign: evidence, owner: folder.to_owned() });
    }
}

impl MissingPart {
    pub(crate) fn locate(&self, scan: &Scan) -> Option<Location> {
        let kustomization =
            scan.inputs.iter().find(|input| input.role == Role::Kustomization && input.owner == self.owner)?;
        Some(kustomization.file.start())
    }
}

/// Removes the generated ConfigMaps and Secrets that lack keys from the output of Kustomize, so that no rule reports
/// such a key as absent.
pub(crate) fn drop_incomplete(kustomize_output: &str) -> String {
    let annotation = format!("\n    {INCOMPLETE_ANNOTATION}: ");
    let is_data = |document: &str| document.contains("\nkind: Secret\n") || document.contains("\nkind: ConfigMap\n");
    kustomize_output
        .split_inclusive("\n---\n")
        .filter(|document| !(document.contains(&annotation) && is_data(document)))
        .collect()
}

fn list_mut<'a>(fields: &'a mut Value, key: &str) -> Option<&'a mut Vec<Value>> {
    fields.get_mut(key)?.as_array_mut()
}
