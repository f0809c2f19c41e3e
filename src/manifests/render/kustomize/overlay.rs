//! A kustomization that is built on its own.

use std::io::Write as _;
use std::path::{Component, Path, PathBuf};
use std::sync::OnceLock;

use serde_json::{Map, Value};

use super::chart_marks::unmark;
use super::kustomization::{Drafts, Input, Role, Scan, names_secret};
use super::missing_parts::{Reduction, drop_incomplete};
use crate::kubernetes::{ObjectRef, text};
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
    /// The kustomization, or the file of a deployer that generates one.
    pub(in crate::manifests::render) file: Named,
    pub(in crate::manifests::render) folder: Named,
    /// The place that stands for the whole build.
    pub(in crate::manifests::render) anchor: Location,
    /// The object whose options are added to the kustomization.
    pub(in crate::manifests::render) deployer: Option<Deployer>,
    /// The resources of a generated kustomization.
    listed: Vec<String>,
    pub(in crate::manifests::render) is_component: bool,
    pub(in crate::manifests::render) scan: Scan,
    /// Whether its builds lack a part that may hold any object. The first build shows that.
    pub(in crate::manifests::render) is_partial: OnceLock<bool>,
}

impl Overlay {
    /// Reads a kustomization file; `None` if it is gone, or is another kind of object, such as Flux's Kustomization.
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

    /// Reads a folder with the options of its deployer. `listed` is empty if the folder has a kustomization.
    pub(in crate::manifests::render) fn deployed(
        deployer: &Deployer,
        file: &Named,
        anchor: Location,
        listed: Vec<String>,
    ) -> Self {
        let scan = scan_deployed(deployer, &listed, Drafts::new());
        let (file, folder, deployer) = (file.clone(), deployer.folder.clone(), Some(deployer.clone()));
        Self { file, folder, anchor, deployer, listed, is_component: false, scan, is_partial: OnceLock::new() }
    }

    /// Reads it again, as if the drafts were written.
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

    /// Returns the name of the file that stands for it in messages.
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
        let deployer = self.deployer.iter().flat_map(|one| one.variable_files.iter().chain([&one.file.real]));
        inputs.map(|input| &input.real).chain(deployer).map(PathBuf::as_path)
    }

    /// Guesses whether the build holds Redis. A release in it counts if `wants_releases`.
    pub(in crate::manifests::render) fn sign(&self, wants_releases: bool) -> Sign {
        let Scan { inputs, charts, remote, missing, is_blind, refusal, .. } = &self.scan;
        if *is_blind {
            return Sign::Server;
        }
        let mut sign = remote.iter().chain(missing).map(|name| Sign::of_name(name)).max().unwrap_or_default();
        let resources = self.scan.private.iter().filter(|file| !names_secret(file)).filter_map(|file| file.file_name());
        sign = resources.map(|name| Sign::of_name(&name.to_string_lossy())).fold(sign, Sign::max);
        let has_unread = !remote.is_empty() || !missing.is_empty() || matches!(refusal, Some(Obstacle::Outside(_)));
        if has_unread || !charts.is_empty() {
            sign = sign.max(Sign::Faint);
        }
        for chart in self.scan.copy.charts.iter().filter_map(|chart| chart.source.remote()) {
            sign = sign.max(Sign::of_name(&chart.name)).max(Sign::Faint);
        }
        let variables = self.deployer.as_ref().and_then(Deployer::variables);
        let options = self.deployer.as_ref().map(|deployer| Value::from(deployer.fields()).to_string());
        for text in inputs.iter().filter_map(|input| input.file.read()).chain(options) {
            let text = variables
                .as_ref()
                .and_then(|variables| variables.substitute(&text).ok())
                .map_or(text, |filled| filled.text);
            sign = sign.max(Sign::of_text(&text));
            if wants_releases && ["kind: HelmRelease", "kind: Application"].iter().any(|kind| text.contains(kind)) {
                sign = sign.max(Sign::Faint);
            }
        }
        sign = charts.iter().map(|folder| Chart::read(folder.clone()).sign()).fold(sign, Sign::max);
        if sign < Sign::Server && overlay_implies_server(&self.scan) { sign.with_bundle() } else { sign }
    }

    pub(in crate::manifests::render) fn build(&self, tools: &Tools) -> Result<Substituted, Obstacle> {
        self.substitute(self.run_kustomize(tools)?)
    }

    /// Fills in the variables of its deployer.
    pub(in crate::manifests::render) fn substitute(&self, text: String) -> Result<Substituted, Obstacle> {
        match self.deployer.as_ref().and_then(Deployer::variables) {
            Some(variables) => variables.substitute(&text),
            None => Ok(Substituted { text, undefined: Vec::new(), has_hidden_variables: false }),
        }
    }

    pub(in crate::manifests::render) fn run_kustomize(&self, tools: &Tools) -> Result<String, Obstacle> {
        let Scan { refusal, copy, has_outside_file, drafts, .. } = &self.scan;
        if let Some(refusal) = refusal {
            // Without Kustomize, a broken overlay is one of many that are not built.
            if !self.scan.missing.is_empty() {
                find_kustomize()?;
            }
            return Err(refusal.clone());
        }
        let reduction = Reduction::plan(&self.scan, tools);
        let access = match reduction.find_remote() {
            None => Access::Offline,
            Some(_) if tools.allows_download => Access::Download,
            Some(remote) => return Err(Obstacle::Download(hide_quoted(remote))),
        };
        let root = tools.new_folder()?;
        let mut copier = Copier::default();
        copier.edited = drafts.iter().map(|(file, text)| (file.clone(), text.as_str().into())).collect();
        for (number, chart) in copy.charts.iter().enumerate() {
            if !reduction.lacks_chart(number) {
                chart.source.copy(tools, &mut copier, &mirror(root.path(), &chart.place))?;
            }
        }
        for (place, file) in &copy.files {
            copier.copy_file(file, &mirror(root.path(), place))?;
        }
        for (place, text) in drafts.iter().filter(|(place, _)| !place.exists()) {
            create(&mirror(root.path(), place))?.write_all(text.as_bytes())?;
        }
        // These come last: a file that was copied as it is may have the same place.
        for (place, text) in &reduction.rewritten {
            create(&mirror(root.path(), place))?.write_all(text.as_bytes())?;
        }
        let build = Build {
            folder: &mirror(root.path(), &self.folder.real),
            access,
            uses_helm: (0..copy.charts.len()).any(|number| !reduction.lacks_chart(number)),
            // Flux builds this way. It is safe while every input is known.
            may_leave_folder: *has_outside_file && access == Access::Offline,
        };
        let text = match (tools.kustomize(&build), reduction.find_obstacle()) {
            (Ok(text), None) => text,
            (Ok(text), Some(_)) if !text.trim().is_empty() => text,
            // The rest is empty, or may need the part that is missing.
            (_, Some(missing)) => return Err(missing),
            (Err(obstacle), None) => return Err(obstacle.rename(root.path(), "")),
        };
        Ok(drop_incomplete(&unmark(&text)))
    }

    /// Lists the assumptions about the charts that stand in for its `helmCharts`.
    pub(in crate::manifests::render) fn list_stand_ins(&self, tools: &Tools) -> Vec<Assumption> {
        let mut all = Vec::new();
        for (number, chart) in self.scan.copy.charts.iter().enumerate() {
            for assumption in chart.source.list_assumptions(tools) {
                all.push(Assumption { chart_number: Some(number), ..assumption });
            }
        }
        all
    }

    /// Reads the inputs that findings may point at.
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

fn scan_deployed(deployer: &Deployer, listed: &[String], drafts: Drafts) -> Scan {
    let mut fields = deployer.fields();
    if !listed.is_empty() {
        fields.insert("resources".to_owned(), listed.into());
    }
    Scan::of_folder(&deployer.folder, fields, drafts)
}

/// Adds the values that a kustomization sets itself.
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
            origin.values.extend(layer.below("value").map(|value| value.assigned_to(text(&layer.value, "/path"), '/')));
            continue;
        }
        let mut name = ObjectRef::of(&layer.value);
        if !input.namespace.is_empty() {
            name.namespace.clone_from(&input.namespace);
        }
        origin.objects.push(SourceObject { layer, name, is_patch: input.role != Role::Resource });
    }
}

/// Returns the place of an absolute path in a copy. Relative paths then lead to the same files as outside it.
fn mirror(root: &Path, path: &Path) -> PathBuf {
    root.join(path.components().filter(|part| matches!(part, Component::Normal(_))).collect::<PathBuf>())
}
