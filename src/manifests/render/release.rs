//! An object that installs a chart, such as a Flux HelmRelease or an Argo CD Application.

use std::path::Path;

use super::chart::{Chart, ChartSource};
use super::layer::Layer;
use super::obstacle::Obstacle;
use super::origin::layer_of;
use super::paths::Named;
use super::plan::Plan;
use super::signs::Sign;
use crate::kubernetes::ObjectRef;
use crate::manifests::boundary::Boundary;
use crate::manifests::files::{CHART, folder_of};
use crate::manifests::set::ManifestSet;
use crate::yaml::Location;

/// One chart that an object installs.
pub(super) struct Release {
    pub(super) sign: Sign,
    pub(super) plan: Result<Plan, Obstacle>,
}

impl Release {
    /// Makes a release of the chart named `chart`; `values` are those that are written in the object.
    pub(super) fn new(chart: &str, values: &[Layer], plan: Result<Plan, Obstacle>) -> Self {
        let last = chart.trim_end_matches('/').rsplit('/').next().unwrap_or_default();
        let mut sign = Sign::of_name(last);
        for layer in values.iter().flat_map(Layer::embedded).chain(values.iter().cloned()) {
            sign = sign.max(Sign::of_values(&layer.value));
        }
        if let Ok(plan) = &plan {
            sign = sign.max(plan.sign());
        }
        Self { sign, plan }
    }
}

/// An object that may install charts, and the manifests around it.
pub(super) struct Installer<'a> {
    pub(super) name: &'a ObjectRef,
    pub(super) object: Layer,
    pub(super) location: Location,
    /// The object's own set first.
    pub(super) sets: &'a [&'a ManifestSet],
    pub(super) boundary: &'a Boundary,
}

impl Installer<'_> {
    /// Finds another object. A namespace that is not written matches any: Flux or Kustomize sets it later.
    pub(super) fn find(&self, kind: &str, namespace: &str, name: &str) -> Option<Layer> {
        let namespace = if namespace.is_empty() { self.name.namespace.as_str() } else { namespace };
        for set in self.sets {
            let named = set.documents_of_kind(kind).filter(|document| document.name.name == name);
            let matching = named.filter(|document| {
                namespace.is_empty() || document.name.namespace.is_empty() || document.name.namespace == namespace
            });
            // Several clusters may have one repository: the nearest file is this cluster's.
            if let Some(found) = matching.max_by_key(|document| count_shared(&document.file, &self.location.file)) {
                return Some(layer_of(found, set.origin()));
            }
        }
        None
    }

    /// Resolves a path in the repository that holds the object.
    pub(super) fn find_path(&self, path: &str) -> Option<Named> {
        Named::new(&folder_of(Path::new(&*self.location.file)), self.boundary)?.find_in_repository(path)
    }

    /// Finds a chart that is named by its path in a git repository, if this repository has one there.
    pub(super) fn find_chart(&self, path: &str) -> Result<ChartSource, Obstacle> {
        match self.find_path(path).filter(|folder| folder.real.join(CHART).is_file()) {
            Some(folder) => Ok(ChartSource::Local(Chart::read(folder))),
            None => Err(Obstacle::Unsupported(format!("its source {path} is in another git repository"))),
        }
    }
}

fn count_shared(one: &str, other: &str) -> usize {
    one.split('/').zip(other.split('/')).take_while(|(one, other)| one == other).count()
}
