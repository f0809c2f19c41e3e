//! An object that installs a chart, such as a Flux HelmRelease or an Argo CD Application.

use std::path::Path;

use super::ignores::read_ignored;
use crate::kubernetes::ObjectRef;
use crate::manifests::boundary::Boundary;
use crate::manifests::files::{CHART, folder_of};
use crate::manifests::render::helm::chart::{Chart, ChartSource};
use crate::manifests::render::helm::helm_invocation::HelmInvocation;
use crate::manifests::render::obstacle::Obstacle;
use crate::manifests::render::sources::bundled::{bundles_server, depends_on_bundle, read_defaults};
use crate::manifests::render::sources::paths::Named;
use crate::manifests::render::sources::signs::Sign;
use crate::manifests::render::trace::layer::{Layer, scalar};
use crate::manifests::render::trace::origin::layer_of;
use crate::manifests::set::ManifestSet;
use crate::policy::IgnoredRule;
use crate::purpose::{PURPOSE, Purpose};
use crate::rules::Ruleset;
use crate::workload::UndefinedVariable;
use crate::yaml::Location;

/// One Helm release that a manifest declares, such as a Flux HelmRelease or a source of an Argo CD Application.
pub(crate) struct Release {
    /// The strength of the evidence that the release runs Redis. It is complete only after
    /// [`Self::compute_redis_evidence`].
    pub(crate) sign: Sign,
    /// The name or path of the release's chart, as the manifest writes it.
    pub(crate) address: String,
    /// The Helm values written in the installing object; `None` once [`Self::compute_redis_evidence`] has consumed
    /// them.
    pub(crate) written: Option<Vec<Layer>>,
    pub(crate) invocation: Result<HelmInvocation, Obstacle>,
    /// The release's chart, which may be known even if the values are not.
    pub(crate) chart: Option<ChartSource>,
    /// The ruleset that the user must name before this release can fail a run.
    pub(crate) since: Option<Ruleset>,
    /// The object that installs the release, such as a Flux HelmRelease, if there is such an object.
    pub(crate) installer: Option<Layer>,
    /// The name and folder of the release's Argo CD Application, if an ApplicationSet generates that Application.
    pub(crate) application: Option<String>,
    /// The Flux variables that the installing object uses and that have no value.
    pub(crate) undefined_variables: Vec<UndefinedVariable>,
    pub(crate) has_hidden_variables: bool,
}

impl Release {
    /// Creates a release of the chart `chart_address`. `inline_values` are the Helm values written in the installing
    /// object.
    pub(crate) fn new(
        chart_address: &str,
        inline_values: &[Layer],
        invocation: Result<HelmInvocation, Obstacle>,
    ) -> Self {
        Self {
            sign: Sign::Absent,
            address: chart_address.to_owned(),
            written: Some(inline_values.to_vec()),
            chart: invocation.as_ref().ok().map(|invocation| invocation.chart.clone()),
            invocation,
            installer: None,
            application: None,
            since: None,
            undefined_variables: Vec::new(),
            has_hidden_variables: false,
        }
    }

    /// Estimates, stores and returns the evidence that the release runs Redis. This reads the whole chart, so it is
    /// deferred until the release is needed.
    pub(crate) fn weigh(&mut self) -> Sign {
        let Some(values) = self.written.take() else { return self.sign };
        let (chart, invocation) = (&self.address, &self.invocation);
        let last = chart.trim_end_matches('/').rsplit('/').next().unwrap_or_default();
        let mut evidence = Sign::of_name(last);
        let written: Vec<Layer> = values.iter().flat_map(Layer::embedded).chain(values.iter().cloned()).collect();
        for layer in &written {
            evidence = evidence.max(Sign::of_values(&layer.value));
        }
        if let Ok(invocation) = invocation {
            evidence = evidence.max(invocation.sign());
        }
        let mut layers = invocation.as_ref().map(HelmInvocation::list_layers).unwrap_or_default();
        layers.extend(written);
        let is_bundled = match invocation.as_ref().ok().and_then(HelmInvocation::local_chart) {
            Some(local) => depends_on_bundle(local, &layers),
            None => bundles_server(chart, &layers),
        };
        if is_bundled {
            evidence = evidence.with_bundle();
        }
        if invocation.is_err() {
            evidence =
                evidence.max(self.chart.as_ref().and_then(ChartSource::local).map(Chart::sign).unwrap_or_default());
        }
        self.sign = self.sign.max(evidence);
        self.sign
    }

    /// Returns true if the release's chart is in this repository and mentions Redis, but its values enable no Redis
    /// server.
    pub(crate) fn is_client(&self) -> bool {
        let Some(chart) = self.chart.as_ref().and_then(ChartSource::local) else { return false };
        let mut layers = self.invocation.as_ref().map(HelmInvocation::list_layers).unwrap_or_default();
        layers.extend(read_defaults(chart));
        let evidence = self.invocation.as_ref().map_or_else(|_| chart.sign(), HelmInvocation::sign);
        evidence == Sign::Mention && layers.iter().all(|layer| Sign::of_values(&layer.value) == Sign::Absent)
    }

    /// Lists the rules that the ignore annotation on the release's installing object switches off.
    pub(crate) fn list_ignored(&self) -> Vec<IgnoredRule> {
        self.installer.as_ref().map(|installer| read_ignored(&installer.value)).unwrap_or_default()
    }

    /// Returns the purpose that the annotation on the release's installing object declares.
    pub(crate) fn purpose(&self) -> Option<Purpose> {
        self.installer.as_ref()?.value.pointer("/metadata/annotations")?.get(PURPOSE)?.as_str()?.parse().ok()
    }

    /// Sets the chart if the release has no Helm invocation. Such a release is not rendered, so the chart's contents
    /// decide if it is reported.
    pub(crate) fn with_chart(mut self, chart: Option<ChartSource>) -> Self {
        if self.invocation.is_err() {
            self.chart = chart;
        }
        self
    }
}

/// A Flux, Argo CD or k3s object that may install Helm charts, with the manifests in which its references are resolved.
pub(crate) struct Installer<'a> {
    pub(crate) name: &'a ObjectRef,
    pub(crate) object: Layer,
    pub(crate) location: Location,
    /// The sets of manifests to search for referenced objects, starting with the installing object's own set.
    pub(crate) sets: &'a [&'a ManifestSet],
    pub(crate) boundary: &'a Boundary,
    /// The kustomizations that were not built.
    pub(crate) unbuilt: &'a [Named],
}

impl Installer<'_> {
    /// Finds an object that the installing object refers to. An unset namespace matches every namespace, because Flux
    /// or Kustomize sets it later.
    pub(crate) fn find(&self, kind: &str, namespace: &str, name: &str) -> Option<Layer> {
        let namespace = if namespace.is_empty() { self.name.namespace.as_str() } else { namespace };
        for set in self.sets {
            let named = set.documents_of_kind(kind).filter(|document| document.name.name == name);
            let matching = named.filter(|document| {
                namespace.is_empty() || document.name.namespace.is_empty() || document.name.namespace == namespace
            });
            // Several clusters may share one repository, so the file with the nearest path is assumed to be this
            // cluster's.
            if let Some(nearest) = matching.max_by_key(|document| count_shared(&document.file, &self.location.file)) {
                return Some(layer_of(nearest, set.origin()));
            }
        }
        None
    }

    /// Finds the file from which an unbuilt kustomization generates the entry `key` of the ConfigMap `config_map_name`.
    pub(crate) fn find_generated(&self, config_map_name: &str, key: &str) -> Option<Named> {
        let mut files = Vec::new();
        for file in self.unbuilt.iter().filter(|file| file.read().is_some_and(|text| text.contains(config_map_name))) {
            let (fields, folder) = (Layer::of_file(file).pop(), Named::new(&folder_of(&file.name), self.boundary));
            let Some((fields, folder)) = fields.zip(folder) else { continue };
            for generator in
                fields.items("configMapGenerator").iter().filter(|generator| generator.text("name") == config_map_name)
            {
                let namespace = [fields.text("namespace"), generator.text("namespace")]
                    .into_iter()
                    .find(|namespace| !namespace.is_empty());
                if namespace
                    .is_some_and(|namespace| !self.name.namespace.is_empty() && namespace != self.name.namespace)
                {
                    continue;
                }
                for entry in generator.items("files").iter().filter_map(|entry| scalar(&entry.value)) {
                    let key_and_path = entry.split_once('=').or_else(|| Some((entry.rsplit('/').next()?, &entry)));
                    files.extend(
                        key_and_path.filter(|(entry_key, _)| *entry_key == key).and_then(|(_, path)| folder.join(path)),
                    );
                }
            }
        }
        // If several files are equally near the installing object, there is no way to know which belongs to this
        // cluster.
        let nearness = |file: &Named| count_shared(&file.label(), &self.location.file);
        let nearest = files.iter().max_by_key(|file| nearness(file))?;
        files
            .iter()
            .all(|file| file.real == nearest.real || nearness(file) < nearness(nearest))
            .then(|| nearest.clone())
    }

    /// Resolves a path relative to the root of the git repository that contains the installing object.
    pub(crate) fn find_path(&self, path: &str) -> Option<Named> {
        Named::new(&folder_of(Path::new(&*self.location.file)), self.boundary)?.find_in_repository(path)
    }

    /// Returns the chart at `path` in this git repository, or an error if this repository has no chart there.
    pub(crate) fn find_chart(&self, path: &str) -> Result<ChartSource, Obstacle> {
        match self.find_path(path).filter(|folder| folder.real.join(CHART).is_file()) {
            Some(folder) => Ok(ChartSource::Local(Chart::read(folder))),
            None => Err(Obstacle::Unsupported(format!("its source {path} is in another git repository"))),
        }
    }
}

fn count_shared(first: &str, second: &str) -> usize {
    first.split('/').zip(second.split('/')).take_while(|(first, second)| first == second).count()
}
