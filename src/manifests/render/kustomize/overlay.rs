//! A Kustomize overlay: a kustomization that is built directly, rather than only included by another kustomization.

use std::io::Write as _;
use std::path::{Component, Path, PathBuf};
use std::sync::OnceLock;

use serde_json::{Map, Value};

use super::chart_marks::unmark;
use super::kustomization::{Drafts, Input, Role, Scan, names_secret};
use super::missing_parts::{Reduction, drop_incomplete};
use crate::kubernetes::{ObjectRef, text_at};
use crate::manifests::assumption::Assumption;
use crate::manifests::boundary::Boundary;
use crate::manifests::files::folder_of;
use crate::manifests::render::gitops::deployer::Deployer;
use crate::manifests::render::gitops::variables::Substituted;
use crate::manifests::render::helm::chart::Chart;
use crate::manifests::render::obstacle::{Obstacle, hide_quoted};
use crate::manifests::render::sources::bundled::overlay_implies_server;
use crate::manifests::render::sources::paths::Named;
use crate::manifests::render::sources::signs::Sign;
use crate::manifests::render::tools::command::{Access, Build, Tools, find_kustomize};
use crate::manifests::render::tools::vetted_copy::{Copier, create};
use crate::manifests::render::trace::layer::Layer;
use crate::manifests::render::trace::origin::{Origin, SourceObject};
use crate::yaml::Location;

/// A kustomization with its inputs.
pub(crate) struct Overlay {
    /// The kustomization file, or the file of the Flux Kustomization for which a kustomization is generated.
    pub(in crate::manifests::render) file: Named,
    pub(in crate::manifests::render) folder: Named,
    /// The location at which messages about the whole build point.
    pub(in crate::manifests::render) anchor: Location,
    /// The Flux Kustomization or Argo CD Application whose options are added to the kustomization.
    pub(in crate::manifests::render) deployer: Option<Deployer>,
    /// The resources of the kustomization that Flux generates for a folder; empty if the folder has its own
    /// kustomization.
    listed: Vec<String>,
    pub(in crate::manifests::render) is_component: bool,
    pub(in crate::manifests::render) scan: Scan,
    /// True if the builds omit a resource or chart that could contain any object. The first build sets this value.
    pub(in crate::manifests::render) is_partial: OnceLock<bool>,
}

impl Overlay {
    /// Reads a kustomization file; `None` if the file is missing, or contains another kind of object, such as Flux's
    /// Kustomization.
    pub(in crate::manifests::render) fn read(file: &Path, boundary: &Boundary) -> Option<Self> {
        let (folder, file) = (Named::new(&folder_of(file), boundary)?, Named::new(file, boundary)?);
        let first = Layer::of_file(&file).into_iter().next();
        let (version, kind) = first.map(|first| (first.text("apiVersion"), first.text("kind"))).unwrap_or_default();
        if !version.is_empty() && !kind.is_empty() && !version.starts_with("kustomize.config.k8s.io/") {
            return None;
        }
        let (scan, is_component) = (Scan::of_folder(&folder, Map::new(), Drafts::new()), kind == "Component");
        Some(Self {
            anchor: file.start(),
            file,
            folder,
            deployer: None,
            listed: Vec::new(),
            is_component,
            scan,
            is_partial: OnceLock::new(),
        })
    }

    /// Reads a folder with the options of the Flux or Argo CD object that deploys it. `generated_resources` is empty if
    /// the folder has a kustomization.
    pub(in crate::manifests::render) fn deployed(
        deployer: &Deployer,
        file: &Named,
        location: Location,
        generated_resources: Vec<String>,
    ) -> Self {
        let scan = scan_deployed(deployer, &generated_resources, Drafts::new());
        let (file, folder, deployer) = (file.clone(), deployer.folder.clone(), Some(deployer.clone()));
        Self {
            file,
            folder,
            location,
            deployer,
            generated_resources,
            is_component: false,
            scan,
            is_partial: OnceLock::new(),
        }
    }

    /// Scans the overlay again as if the edited files in `drafts` were written to disk.
    pub(in crate::manifests::render) fn with_drafts(&self, drafts: Drafts) -> Self {
        let deployer = self.deployer.as_ref().map(|deployer| deployer.with_drafts(&drafts));
        let scan = match &deployer {
            Some(deployer) => scan_deployed(deployer, &self.listed, drafts),
            None => Scan::of_folder(&self.folder, Map::new(), drafts),
        };
        let (file, folder, anchor) = (self.file.clone(), self.folder.clone(), self.anchor.clone());
        Self {
            file,
            folder,
            anchor,
            deployer,
            listed: self.listed.clone(),
            is_component: false,
            scan,
            is_partial: OnceLock::new(),
        }
    }

    /// Returns the name of the file that identifies the overlay in messages.
    pub(crate) fn name(&self) -> &str {
        &self.anchor.file
    }

    pub(crate) fn has_variables(&self) -> bool {
        self.deployer.as_ref().is_some_and(|deployer| deployer.variables().is_some())
    }

    pub(crate) fn uses_charts(&self) -> bool {
        !self.scan.copy.charts.is_empty()
    }

    /// Lists the files and the folders of charts that the build depends on.
    pub(crate) fn list_inputs(&self) -> impl Iterator<Item = &Path> {
        let inputs = self.scan.inputs.iter().map(|input| &input.file).chain(&self.scan.charts);
        let deployer =
            self.deployer.iter().flat_map(|deployer| deployer.variable_files.iter().chain([&deployer.file.real]));
        inputs.map(|input| &input.real).chain(deployer).map(PathBuf::as_path)
    }

    /// Estimates how likely the build is to contain Redis. If `wants_releases` is true, a HelmRelease or Application
    /// among the inputs counts as faint evidence.
    pub(in crate::manifests::render) fn sign(&self, wants_releases: bool) -> Sign {
        let Scan { inputs, charts, remote, missing, has_unread_inputs: is_blind, refusal, .. } = &self.scan;
        if *is_blind {
            return Sign::Server;
        }
        let mut evidence = remote.iter().chain(missing).map(|name| Sign::of_name(name)).max().unwrap_or_default();
        let resources = self.scan.private.iter().filter(|file| !names_secret(file)).filter_map(|file| file.file_name());
        evidence = resources.map(|name| Sign::of_name(&name.to_string_lossy())).fold(evidence, Sign::max);
        let has_unread = !remote.is_empty() || !missing.is_empty() || matches!(refusal, Some(Obstacle::Outside(_)));
        if has_unread || !charts.is_empty() {
            evidence = evidence.max(Sign::Faint);
        }
        for chart in self.scan.copy.charts.iter().filter_map(|chart| chart.source.remote()) {
            evidence = evidence.max(Sign::of_name(&chart.name)).max(Sign::Faint);
        }
        let variables = self.deployer.as_ref().and_then(Deployer::variables);
        let options = self.deployer.as_ref().map(|deployer| Value::from(deployer.fields()).to_string());
        for text in inputs.iter().filter_map(|input| input.file.read()).chain(options) {
            let text = variables
                .as_ref()
                .and_then(|variables| variables.substitute(&text).ok())
                .map_or(text, |filled| filled.text);
            evidence = evidence.max(Sign::from_text(&text));
            if wants_releases && ["kind: HelmRelease", "kind: Application"].iter().any(|kind| text.contains(kind)) {
                evidence = evidence.max(Sign::Faint);
            }
        }
        evidence = charts.iter().map(|folder| Chart::read(folder.clone()).sign()).fold(evidence, Sign::max);
        if evidence < Sign::Server && overlay_implies_server(&self.scan) { evidence.with_bundle() } else { evidence }
    }

    pub(in crate::manifests::render) fn build(&self, tools: &Tools) -> Result<Substituted, Obstacle> {
        self.substitute(self.run_kustomize(tools)?)
    }

    /// Substitutes the `postBuild` variables of the overlay's Flux Kustomization in the output of Kustomize.
    pub(in crate::manifests::render) fn substitute(&self, text: String) -> Result<Substituted, Obstacle> {
        match self.deployer.as_ref().and_then(Deployer::variables) {
            Some(variables) => variables.substitute(&text),
            None => Ok(Substituted { text, undefined: Vec::new(), has_hidden_variables: false }),
        }
    }

    pub(in crate::manifests::render) fn run_kustomize(&self, tools: &Tools) -> Result<String, Obstacle> {
        let Scan { refusal, copy, has_outside_file, drafts, .. } = &self.scan;
        if let Some(refusal) = refusal {
            // If Kustomize is not installed, that error takes precedence: the broken overlay is then only one of many
            // unbuilt overlays.
            if !self.scan.missing.is_empty() {
                find_kustomize()?;
            }
            return Err(refusal.clone());
        }
        let build_plan = Reduction::plan(&self.scan, tools);
        let access = match build_plan.find_remote() {
            None => Access::Offline,
            Some(_) if tools.allows_download => Access::Download,
            Some(remote) => return Err(Obstacle::Download(hide_quoted(remote))),
        };
        let root = tools.new_folder()?;
        let mut copier = Copier::default();
        copier.edited = drafts.iter().map(|(file, text)| (file.clone(), text.as_str().into())).collect();
        for (number, chart) in copy.charts.iter().enumerate() {
            if !build_plan.lacks_chart(number) {
                chart.source.copy(tools, &mut copier, &mirror(root.path(), &chart.place))?;
            }
        }
        for (path, file) in &copy.files {
            copier.copy_file(file, &mirror(root.path(), path))?;
        }
        for (path, text) in drafts.iter().filter(|(path, _)| !path.exists()) {
            create(&mirror(root.path(), path))?.write_all(text.as_bytes())?;
        }
        // The rewritten kustomizations are written last, so that they overwrite any unchanged copy at the same path.
        for (path, text) in &build_plan.rewritten {
            create(&mirror(root.path(), path))?.write_all(text.as_bytes())?;
        }
        let build = Build {
            folder: &mirror(root.path(), &self.folder.real),
            access,
            uses_helm: (0..copy.charts.len()).any(|number| !build_plan.lacks_chart(number)),
            // Flux also lets a build load files outside its folder. This is safe as long as every input is known.
            may_leave_folder: *has_outside_file && access == Access::Offline,
        };
        let text = match (tools.kustomize(&build), build_plan.find_obstacle()) {
            (Ok(text), None) => text,
            (Ok(text), Some(_)) if !text.trim().is_empty() => text,
            // The missing input is reported as the cause, because the remaining build is empty or may have failed for
            // lack of it.
            (_, Some(missing)) => return Err(missing),
            (Err(error), None) => return Err(error.rename(root.path(), "")),
        };
        Ok(drop_incomplete(&unmark(&text)))
    }

    /// Lists one assumption for each chart that was substituted for a chart in the overlay's `helmCharts`.
    pub(in crate::manifests::render) fn list_stand_ins(&self, tools: &Tools) -> Vec<Assumption> {
        let mut assumptions = Vec::new();
        for (number, chart) in self.scan.copy.charts.iter().enumerate() {
            for assumption in chart.source.list_assumptions(tools) {
                assumptions.push(Assumption { chart_number: Some(number), ..assumption });
            }
        }
        assumptions
    }

    /// Reads the overlay's resources, patches and values into an `Origin`, which traces findings in the build back to
    /// the user's files.
    pub(in crate::manifests::render) fn origin(&self) -> Origin {
        let mut origin = Origin::new(self.anchor.clone());
        origin.charts =
            self.scan.copy.charts.iter().map(|chart| chart.to_invocation().origin(chart.locate())).collect();
        if let Some(Deployer { options, file, .. }) = &self.deployer {
            add_fields(
                &mut origin,
                options,
                &Input {
                    file: file.clone(),
                    role: Role::Patch,
                    namespace: String::new(),
                    owner: self.folder.real.clone(),
                },
            );
            origin.values.extend(options.below("postBuild/substitute"));
        }
        for input in &self.scan.inputs {
            match input.role {
                Role::Kustomization => {
                    for fields in Layer::of_file(&input.file) {
                        add_fields(&mut origin, &fields, input);
                    }
                }
                Role::Resource | Role::Patch => add_documents(&mut origin, Layer::of_file(&input.file), input),
                Role::Text => origin.texts.push(input.file.clone()),
                Role::Values | Role::Plugin | Role::Other => {}
            }
        }
        origin
    }
}

fn scan_deployed(deployer: &Deployer, generated_resources: &[String], drafts: Drafts) -> Scan {
    let mut fields = deployer.fields();
    if !generated_resources.is_empty() {
        fields.insert("resources".to_owned(), generated_resources.into());
    }
    Scan::of_folder(&deployer.folder, fields, drafts)
}

/// Adds the inline patches, images, replicas and ConfigMap generators of a kustomization to `origin`.
fn add_fields(origin: &mut Origin, fields: &Layer, input: &Input) {
    for field in ["patchesJson6902", "patches", "patchesStrategicMerge"] {
        for patch in fields.items(field).into_iter().rev() {
            add_documents(origin, patch.below("patch").unwrap_or(patch).embedded(), input);
        }
    }
    for field in ["images", "replicas", "configMapGenerator"] {
        origin.values.extend(fields.below(field).map(|value| value.assigned_to(field, '/')));
    }
}

fn add_documents(origin: &mut Origin, documents: Vec<Layer>, input: &Input) {
    for layer in documents.into_iter().rev() {
        if layer.value.get("op").is_some() {
            origin
                .values
                .extend(layer.below("value").map(|value| value.assigned_to(text_at(&layer.value, "/path"), '/')));
            continue;
        }
        let mut name = ObjectRef::of(&layer.value);
        if !input.namespace.is_empty() {
            name.namespace.clone_from(&input.namespace);
        }
        origin.objects.push(SourceObject { layer, name, is_patch: input.role != Role::Resource });
    }
}

/// Returns the path below `copy_root` that mirrors an absolute path. Relative references then resolve to the same files
/// in the copy as in the original.
fn mirror(copy_root: &Path, path: &Path) -> PathBuf {
    copy_root.join(path.components().filter(|component| matches!(component, Component::Normal(_))).collect::<PathBuf>())
}
