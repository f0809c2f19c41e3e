//! Decides which kustomizations are built, and with which options of Flux or Argo CD.
//!
//! The output of a build may contain further Flux Kustomizations or Argo CD Applications ("deployers"), or a ConfigMap
//! with their variables. Such overlays are built first, and the selection is repeated until no build remains. If a
//! deployer's options can't be applied, its folder is read without them.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde_json::Value;

use super::built::{Built, Overlays, explain};
use super::kustomization::Role;
use super::missing_parts::Reduction;
use super::overlay::Overlay;
use crate::kubernetes::ObjectRef;
use crate::manifests::boundary::Boundary;
use crate::manifests::files::KUSTOMIZATIONS;
use crate::manifests::parallel::map_in_batches;
use crate::manifests::read::{Keep, Manifests};
use crate::manifests::read_bounded::read_file;
use crate::manifests::render::caveats::Caveats;
use crate::manifests::render::gitops::deployer::{Deployer, mentions_deployer, read_deployers};
use crate::manifests::render::gitops::variables::Variables;
use crate::manifests::render::obstacle::Obstacle;
use crate::manifests::render::reach::files::ChangedFiles;
use crate::manifests::render::sources::find::{leave_out, list_resources};
use crate::manifests::render::sources::paths::Named;
use crate::manifests::render::sources::signs::Sign;
use crate::manifests::render::tools::command::Tools;
use crate::manifests::render::trace::layer::Layer;
use crate::manifests::set::ManifestSet;
use crate::rules::Ruleset;
use crate::yaml::Diagnostic;

/// The maximum number of build rounds, which limits how deeply Flux or Argo CD objects that deploy each other are
/// followed.
const MAX_ROUNDS: usize = 12;
/// The fields of a kustomization that may change the options of a Flux Kustomization or Argo CD Application among its
/// resources.
const CHANGING_FIELDS: [&str; 4] = ["patches", "components", "replacements", "transformers"];

/// The manifest files and Kustomize overlays that the file search found, with the errors of that search.
pub(crate) struct Found {
    pub(crate) files: Vec<PathBuf>,
    pub(crate) errors: Vec<Diagnostic>,
    pub(crate) outermost: Vec<Overlay>,
    pub(crate) inner: Vec<Overlay>,
}

pub(crate) struct Builder<'a> {
    pub(crate) tools: &'a Tools,
    pub(crate) namespace: Option<&'a str>,
    pub(crate) boundary: &'a Boundary,
    pub(crate) changed: Option<&'a ChangedFiles>,
    pub(crate) wants_releases: bool,
    /// True if rendering is turned off, so that neither Kustomize nor Helm may be started.
    pub(crate) is_off: bool,
}

/// An overlay that may be built.
struct Unit {
    overlay: Arc<Overlay>,
    sign: Sign,
    /// True if the build may output Flux Kustomizations or Argo CD Applications that differ from their source files.
    changes_deployers: bool,
    /// The names of the generated ConfigMaps that other kustomizations can refer to, because they have no hash suffix.
    generated: Vec<String>,
    result: Option<Result<ManifestSet, Obstacle>>,
}

/// Identifies a build by its folder and, if Flux or Argo CD deploys the folder, by the deploying object, its options
/// and its variables.
type Key = (PathBuf, Option<(ObjectRef, String, Option<Variables>)>);

struct Choice {
    found: Vec<Arc<Overlay>>,
    files: Vec<PathBuf>,
    /// The overlays that may be built. An entry is `None` if its Flux or Argo CD object needs no build of its own.
    units: BTreeMap<Key, Option<Unit>>,
    outermost: Vec<Key>,
    chosen: Vec<Key>,
    /// The names of the ConfigMaps and Secrets from which Flux Kustomizations take variables.
    referenced: BTreeSet<String>,
    /// The Secrets in the unrendered files, read once a Flux Kustomization refers to a Secret. Their keys show which
    /// variables have unknown values.
    secrets: Option<ManifestSet>,
}

impl Builder<'_> {
    /// Builds the overlays, and returns the manifests that needed no build, the build results, and the state of all
    /// overlays.
    pub(crate) fn build(&self, inputs: Found) -> (ManifestSet, Vec<Built>, Overlays) {
        let Found { mut files, errors, outermost, inner } = inputs;
        let outermost: Vec<Arc<Overlay>> = outermost.into_iter().map(Arc::new).collect();
        let units = map_in_batches(&outermost, 1, |overlay| Unit::new(Arc::clone(overlay), self.wants_releases));
        // Overlays without Redis need no build, but their resources may include a Namespace or HelmRepository that
        // other objects need.
        files.extend(list_resources(units.iter().filter(|unit| unit.sign == Sign::Absent).map(|unit| &*unit.overlay)));
        let mut plain = ManifestSet::read_listed(&files, errors.clone(), self.namespace);
        let keys: Vec<Key> = outermost.iter().map(|overlay| (overlay.folder.real.clone(), None)).collect();
        let mut selection = Choice {
            found: outermost.into_iter().chain(inner.into_iter().map(Arc::new)).collect(),
            files,
            units: keys.iter().cloned().zip(units.into_iter().map(Some)).collect(),
            outermost: keys,
            chosen: Vec::new(),
            referenced: BTreeSet::new(),
            secrets: None,
        };
        for round in (0..MAX_ROUNDS).rev().filter(|_| !self.is_off) {
            let before = selection.chosen.clone();
            selection.choose(&plain, self);
            if !self.build_next(&mut selection, round == 0) && selection.chosen == before {
                break;
            }
        }
        let covered = selection.list_covered();
        if !covered.is_empty() {
            leave_out(&mut selection.files, &covered);
            plain = ManifestSet::read_listed(&selection.files, errors, self.namespace);
        }
        let (built, overlays) = selection.finish();
        (plain, built, Overlays { namespace: self.namespace.map(str::to_owned), ..overlays })
    }

    /// Builds the overlays that other builds may depend on, or else all remaining overlays. Returns false if there was
    /// none to build.
    fn build_next(&self, selection: &mut Choice, is_last_round: bool) -> bool {
        let mut pending: Vec<(&Key, &Unit)> =
            selection.chosen.iter().filter_map(|key| Some((key, selection.unit(key)?))).collect();
        pending.retain(|(_, unit)| unit.result.is_none() && selection.needs(unit));
        if !is_last_round && pending.iter().any(|(_, unit)| selection.comes_first(unit)) {
            pending.retain(|(_, unit)| selection.comes_first(unit));
        }
        let scans = pending.iter().map(|(_, unit)| &unit.overlay.scan).filter(|scan| scan.refusal.is_none());
        self.tools.prefetch(scans.flat_map(|scan| &scan.copy.charts).flat_map(|chart| chart.source.list_remote()));
        let results = map_in_batches(&pending, 1, |(key, unit)| ((*key).clone(), self.build_one(unit)));
        let has_built = !results.is_empty();
        for (key, result) in results {
            if let Some(Some(unit)) = selection.units.get_mut(&key) {
                unit.result = Some(result);
            }
        }
        has_built
    }

    fn build_one(&self, Unit { overlay, sign: evidence, .. }: &Unit) -> Result<ManifestSet, Obstacle> {
        let built = match self.changed {
            Some(changed) => overlay.substitute(changed.run_kustomize(overlay, self.tools, 1)?)?,
            None => overlay.build(self.tools)?,
        };
        let mut set = ManifestSet::of_rendering(&built.text, overlay.origin(), self.namespace);
        set.facts.undefined_variables = built.undefined;
        set.facts.has_hidden_variables = built.has_hidden_variables;
        let build_plan = Reduction::plan(&overlay.scan, self.tools);
        set.is_partial = *overlay.is_partial.get_or_init(|| build_plan.lacks_objects());
        let plugins = &overlay.scan.secret_plugins;
        let mut notes: Vec<String> =
            plugins.iter().map(|kind| format!("it is built without the Secrets of the plugin {kind}")).collect();
        notes.extend(build_plan.describe());
        // An incomplete build that likely has a Redis server can fail a run under every ruleset; others only from
        // ruleset 0.4.
        if !(plugins.is_empty() && build_plan.parts.is_empty()) && *evidence < Sign::Server {
            set.since = Some(Ruleset::V0_4);
        }
        Caveats { stand_ins: overlay.list_stand_ins(self.tools), assumptions: Vec::new(), notes }.add_to(
            &mut set,
            "the overlay",
            &overlay.anchor,
        );
        Ok(set)
    }
}

impl Unit {
    fn new(overlay: Arc<Overlay>, wants_releases: bool) -> Self {
        let evidence = overlay.sign(wants_releases);
        let (mut generated, mut may_change) = (Vec::new(), overlay.deployer.is_some() || evidence > Sign::Absent);
        for input in overlay.scan.inputs.iter().filter(|input| input.role == Role::Kustomization) {
            let text = input.file.read().unwrap_or_default();
            may_change |= CHANGING_FIELDS.iter().any(|field| text.contains(field));
            if text.contains("disableNameSuffixHash") {
                let fields = Layer::of_text(&text, input.file.label());
                let generators = fields.iter().flat_map(|fields| fields.items("configMapGenerator"));
                generated.extend(generators.map(|generator| generator.text("name")));
            }
        }
        let resources = overlay.scan.inputs.iter().filter(|input| input.role == Role::Resource);
        let changes_deployers =
            may_change && resources.filter_map(|input| input.file.read()).any(|text| mentions_deployer(&text));
        Self { overlay, sign: evidence, changes_deployers, generated_config_maps: generated, result: None }
    }

    fn set(&self) -> Option<&ManifestSet> {
        self.result.as_ref()?.as_ref().ok()
    }
}

impl Choice {
    fn unit(&self, key: &Key) -> Option<&Unit> {
        self.units.get(key)?.as_ref()
    }

    fn comes_first(&self, candidate: &Unit) -> bool {
        candidate.changes_deployers || candidate.generated.iter().any(|name| self.referenced.contains(name))
    }

    fn needs(&self, candidate: &Unit) -> bool {
        candidate.sign > Sign::Absent || candidate.result.is_some() || self.comes_first(candidate)
    }

    /// Lists the source files that must not be judged as plain manifests, because the output of a build replaces them.
    fn list_covered(&self) -> BTreeSet<PathBuf> {
        let built = self.chosen.iter().filter_map(|key| self.unit(key)).filter(|unit| unit.set().is_some());
        let covering = built.filter(|unit| unit.overlay.deployer.is_some() || unit.sign == Sign::Absent);
        covering.flat_map(|unit| &unit.overlay.scan.inputs).map(|input| input.file.real.clone()).collect()
    }

    /// Reads the Flux Kustomizations and Argo CD Applications from the unrendered manifests and from the builds so far.
    fn read_deployers(&mut self, plain_manifests: &ManifestSet, boundary: &Boundary) -> Vec<Deployer> {
        let built = self.chosen.iter().filter_map(|key| self.units.get(key)?.as_ref()?.set());
        let mut sets: Vec<&ManifestSet> = std::iter::once(plain_manifests).chain(built).collect();
        let mut wants_secrets = false;
        for kustomization in sets.iter().flat_map(|set| set.of_kind("Kustomization")) {
            for reference in kustomization["spec"]["postBuild"]["substituteFrom"].as_array().into_iter().flatten() {
                self.referenced.extend(reference["name"].as_str().map(str::to_owned));
                wants_secrets |= reference["kind"] == "Secret";
            }
        }
        if wants_secrets && self.secrets.is_none() {
            self.secrets = Some(read_secrets(&self.files));
        }
        sets.extend(self.secrets.as_ref());
        let covered = self.list_covered();
        let mut deployers = Vec::new();
        for set in &sets {
            let read = read_deployers(set, &sets, boundary).into_iter();
            deployers.extend(read.filter(|deployer| set.origin().is_some() || !covered.contains(&deployer.file.real)));
        }
        deployers
    }

    fn choose(&mut self, plain_manifests: &ManifestSet, builder: &Builder) {
        let deployers = self.read_deployers(plain_manifests, builder.boundary);
        let (mut chosen, mut replaced) = (Vec::new(), Vec::new());
        for deployer in &deployers {
            let mut same_folder = deployers.iter().filter(|other| other.folder.real == deployer.folder.real);
            let is_shared = same_folder.clone().count() > 1
                && same_folder.any(|other| !other.fields().is_empty() || other.variables().is_some());
            let key = self.add_deployed(deployer, is_shared, builder);
            let unit = self.unit(&key);
            if unit.is_some_and(|unit| self.needs(unit) && !matches!(unit.result, Some(Err(_)))) {
                replaced.push(deployer.folder.real.clone());
            } else {
                chosen.extend(self.add_written(&deployer.folder.real, builder));
            }
            chosen.push(key);
        }
        let deployed = chosen.iter().filter(|(folder, deployer)| deployer.is_some() && replaced.contains(folder));
        let mut included = BTreeSet::new();
        for Unit { overlay, .. } in deployed.filter_map(|key| self.unit(key)) {
            let own = overlay.scan.inputs.iter().filter(|input| input.file.real.starts_with(&overlay.folder.real));
            included.extend(own.map(|input| &input.file.real));
        }
        let is_not_included =
            |key: &&Key| self.unit(key).is_some_and(|unit| !included.contains(&unit.overlay.file.real));
        chosen.extend(self.outermost.iter().filter(is_not_included).cloned().collect::<Vec<_>>());
        chosen.sort();
        chosen.dedup();
        self.chosen = chosen;
    }

    /// Adds a folder's kustomization as a build candidate without options of Flux or Argo CD; `None` if the file search
    /// found no kustomization there.
    fn add_written(&mut self, folder: &Path, builder: &Builder) -> Option<Key> {
        let overlay = self.found.iter().find(|overlay| overlay.folder.real == folder)?;
        let key = (folder.to_owned(), None);
        self.units.entry(key.clone()).or_insert_with(|| Some(Unit::new(Arc::clone(overlay), builder.wants_releases)));
        Some(key)
    }

    fn add_deployed(&mut self, deployer: &Deployer, is_folder_shared: bool, builder: &Builder) -> Key {
        let options = format!("{} {is_folder_shared} {}", deployer.location.file, Value::from(deployer.fields()));
        let key = (deployer.folder.real.clone(), Some((deployer.owner.clone(), options, deployer.variables())));
        if !self.units.contains_key(&key) {
            let overlay = self.read_deployed(deployer, is_folder_shared, builder.boundary);
            self.units.insert(key.clone(), overlay.map(|overlay| Unit::new(Arc::new(overlay), builder.wants_releases)));
        }
        key
    }

    /// Returns the overlay with the options of `deployer` added; `None` if the options change no object, or the file
    /// search found no manifests in the folder.
    fn read_deployed(&self, deployer: &Deployer, is_folder_shared: bool, boundary: &Boundary) -> Option<Overlay> {
        let folder = &deployer.folder;
        let written = self.found.iter().find(|overlay| overlay.folder.real == folder.real);
        let has_fields = !deployer.fields().is_empty();
        // If any Flux or Argo CD object changes a folder of plain manifests, the builds replace those files. Every
        // other object that deploys the folder then needs a build too.
        let is_needed = has_fields || is_folder_shared && written.is_none();
        if !is_needed && deployer.variables().is_none() {
            return None;
        }
        let overlay = match written {
            Some(written) if is_folder_shared => {
                Overlay::deployed(deployer, &written.file, deployer.location.clone(), Vec::new())
            }
            Some(written) => Overlay::deployed(deployer, &written.file, written.file.start(), Vec::new()),
            None if has_kustomization(&folder.real) => return None,
            None => {
                let listed = Some(self.list_resources(folder, boundary)).filter(|listed| !listed.is_empty())?;
                Overlay::deployed(deployer, &deployer.file, deployer.location.clone(), listed)
            }
        };
        let mut texts = overlay.scan.inputs.iter().filter_map(|input| input.file.read());
        (is_needed || texts.any(|text| text.contains("${"))).then_some(overlay)
    }

    /// Lists the resources of the kustomization that Flux generates for a folder without one: the manifest files, and
    /// the subfolders that have their own kustomization.
    fn list_resources(&self, folder: &Named, boundary: &Boundary) -> Vec<String> {
        let used =
            self.found.iter().flat_map(|overlay| &overlay.scan.inputs).filter(|input| input.role == Role::Resource);
        let mut paths: BTreeSet<PathBuf> = used.map(|input| input.file.real.clone()).collect();
        paths.extend(self.files.iter().filter_map(|file| fs::canonicalize(file).ok()));
        paths.extend(self.found.iter().map(|overlay| overlay.folder.real.clone()));
        let mut listed = Vec::new();
        for path in paths.iter().filter(|path| path.starts_with(&folder.real)) {
            let mut above = path.ancestors().skip(1).take_while(|above| *above != folder.real);
            if let Some(entry) = Named::new(path, boundary).filter(|_| !above.any(has_kustomization))
                && (path.is_dir() || is_manifest(&entry))
            {
                listed.push(folder.path_to(&entry));
            }
        }
        listed
    }

    fn finish(mut self) -> (Vec<Built>, Overlays) {
        let (mut built, mut overlays, mut unapplied) = (Vec::new(), Overlays::default(), Vec::new());
        for key in std::mem::take(&mut self.chosen) {
            let deployed = key.1.as_ref().map(|(owner, ..)| (owner.clone(), key.0.clone()));
            let Some(Unit { overlay, sign: evidence, result, .. }) = self.units.remove(&key).flatten() else {
                overlays.applied.extend(deployed);
                continue;
            };
            match (result, deployed) {
                (Some(Ok(set)), deployed) => {
                    overlays.applied.extend(deployed);
                    overlays.rendered.extend(set.origin().map(|origin| (Arc::clone(&overlay), Arc::clone(origin))));
                    built.push(Built { overlay, sign: evidence, result: Ok(set) });
                }
                (Some(Err(error)), Some(deployed)) => {
                    unapplied.push(deployed);
                    if evidence == Sign::Server
                        && let Some(deployer) = &overlay.deployer
                    {
                        overlays.notes.extend(explain(deployer, &error));
                    }
                }
                (Some(Err(error)), None) if evidence > Sign::Absent => {
                    overlays.failed.push(Arc::clone(&overlay));
                    built.push(Built { overlay, sign: evidence, result: Err(error) });
                }
                (None, Some(deployed)) => drop(overlays.applied.insert(deployed)),
                (_, None) => overlays.skipped.push(overlay),
            }
        }
        overlays.applied.retain(|deployed| !unapplied.contains(deployed));
        (built, overlays)
    }
}

fn read_secrets(files: &[PathBuf]) -> ManifestSet {
    let mut files = files.to_vec();
    let may_contain_secret = |bytes: Vec<u8>| String::from_utf8_lossy(&bytes).contains("Secret");
    files.retain(|file| file.as_os_str() != "-" && file.is_file() && read_file(file).is_ok_and(may_contain_secret));
    let read =
        Manifests::read_chosen(&files, |name, _, _| if name.kind == "Secret" { Keep::Value } else { Keep::Nothing });
    ManifestSet::of_documents(read.documents)
}

fn has_kustomization(folder: &Path) -> bool {
    KUSTOMIZATIONS.iter().any(|name| folder.join(name).is_file())
}

fn is_manifest(file: &Named) -> bool {
    let is_yaml = file.real.extension().is_some_and(|ending| ending == "yaml" || ending == "yml");
    is_yaml && Layer::of_file(file).iter().any(|object| !object.text("kind").is_empty())
}
