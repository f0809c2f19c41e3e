//! An object that installs a chart, such as a Flux HelmRelease or an Argo CD Application.

use std::path::Path;

use super::ignores::read_ignored_rules_if_reason_is_given;
use crate::kubernetes::ObjectRef;
use crate::manifests::boundary::PathBoundary;
use crate::manifests::files::{CHART, parent_folder};
use crate::manifests::render::helm::chart::{ChartSource, LocalChart};
use crate::manifests::render::helm::helm_invocation::HelmInvocation;
use crate::manifests::render::obstacle::RenderError;
use crate::manifests::render::sources::bundled::{
    has_dependency_with_enabled_bundled_redis, has_enabled_bundled_redis, read_default_values,
};
use crate::manifests::render::sources::paths::ReadablePath;
use crate::manifests::render::sources::signs::RedisLikelihood;
use crate::manifests::render::trace::layer::{YamlLayer, scalar_to_string};
use crate::manifests::render::trace::origin::layer_from_document;
use crate::manifests::set::ManifestSet;
use crate::policy::IgnoredRule;
use crate::purpose::{PURPOSE, Purpose};
use crate::workload::UndefinedVariable;
use crate::yaml::Location;

/// One Helm release that a manifest declares, such as a Flux HelmRelease or a source of an Argo CD Application.
pub(crate) struct DeclaredRelease {
    /// The likelihood that the Helm release runs Redis. It is complete only after
    /// [`Self::compute_and_cache_redis_likelihood`].
    pub(crate) redis_evidence: RedisLikelihood,
    /// The name or path of the release's chart, as the manifest writes it.
    pub(crate) chart_address: String,
    /// The Helm values written in the HelmRelease or Application; `None` once
    /// [`Self::compute_and_cache_redis_likelihood`] has consumed them.
    pub(crate) inline_values: Option<Vec<YamlLayer>>,
    pub(crate) invocation: Result<HelmInvocation, RenderError>,
    /// The release's chart, which may be known even if the values are not; `None` if the chart could not be resolved.
    pub(crate) chart: Option<ChartSource>,
    /// The object that installs the release, such as a Flux HelmRelease, if there is such an object.
    pub(crate) installer: Option<YamlLayer>,
    /// The name and folder of the release's Argo CD Application, if an ApplicationSet generates that Application.
    pub(crate) application: Option<String>,
    /// The Flux variables that the installing object uses and that have no value.
    pub(crate) undefined_variables: Vec<UndefinedVariable>,
    pub(crate) has_hidden_variables: bool,
}

impl DeclaredRelease {
    /// Creates a release of the chart `chart_address`. `inline_values` are the Helm values written in the installing
    /// object.
    pub(crate) fn new(
        chart_address: &str,
        inline_values: &[YamlLayer],
        invocation: Result<HelmInvocation, RenderError>,
    ) -> Self {
        Self {
            redis_evidence: RedisLikelihood::Absent,
            chart_address: chart_address.to_owned(),
            inline_values: Some(inline_values.to_vec()),
            chart: invocation.as_ref().ok().map(|invocation| invocation.chart.clone()),
            invocation,
            installer: None,
            application: None,
            undefined_variables: Vec::new(),
            has_hidden_variables: false,
        }
    }

    /// Estimates, stores and returns the likelihood that the release runs Redis. This reads the whole chart, so it is
    /// deferred until the release is needed.
    pub(crate) fn compute_and_cache_redis_likelihood(&mut self) -> RedisLikelihood {
        let Some(values) = self.inline_values.take() else { return self.redis_evidence };
        let (chart, invocation) = (&self.chart_address, &self.invocation);
        let last = chart.trim_end_matches('/').rsplit('/').next().unwrap_or_default();
        let mut evidence = RedisLikelihood::from_chart_or_image_name(last);
        let written: Vec<YamlLayer> =
            values.iter().flat_map(YamlLayer::parse_embedded_yaml).chain(values.iter().cloned()).collect();
        for layer in &written {
            evidence = evidence.max(RedisLikelihood::from_chart_values(&layer.value));
        }
        if let Ok(invocation) = invocation {
            evidence = evidence.max(invocation.estimate_redis_likelihood());
        }
        let mut layers = invocation.as_ref().map(HelmInvocation::read_user_values_as_yaml_maps).unwrap_or_default();
        layers.extend(written);
        let is_bundled = match invocation.as_ref().ok().and_then(HelmInvocation::local_chart) {
            Some(local) => has_dependency_with_enabled_bundled_redis(local, &layers),
            None => has_enabled_bundled_redis(chart, &layers),
        };
        if is_bundled {
            evidence = evidence.raise_to_implied_server();
        }
        if invocation.is_err() {
            evidence = evidence.max(
                self.chart
                    .as_ref()
                    .and_then(ChartSource::as_local)
                    .map(LocalChart::cached_redis_likelihood)
                    .unwrap_or_default(),
            );
        }
        self.redis_evidence = self.redis_evidence.max(evidence);
        self.redis_evidence
    }

    /// Returns true if the release's chart is in this repository and mentions Redis, but its values enable no Redis
    /// server.
    pub(crate) fn local_chart_mentions_redis_but_enables_no_server(&self) -> bool {
        let Some(chart) = self.chart.as_ref().and_then(ChartSource::as_local) else { return false };
        let mut layers =
            self.invocation.as_ref().map(HelmInvocation::read_user_values_as_yaml_maps).unwrap_or_default();
        layers.extend(read_default_values(chart));
        let evidence = self
            .invocation
            .as_ref()
            .map_or_else(|_| chart.cached_redis_likelihood(), HelmInvocation::estimate_redis_likelihood);
        evidence == RedisLikelihood::Mention
            && layers.iter().all(|layer| RedisLikelihood::from_chart_values(&layer.value) == RedisLikelihood::Absent)
    }

    /// Lists the rules that the ignore annotation on the release's installing object switches off.
    pub(crate) fn list_ignored_rules(&self) -> Vec<IgnoredRule> {
        self.installer
            .as_ref()
            .map(|installer| read_ignored_rules_if_reason_is_given(&installer.value))
            .unwrap_or_default()
    }

    /// Returns the purpose that the annotation on the release's HelmRelease or Application declares; `None` if the
    /// annotation is missing or invalid.
    pub(crate) fn read_declared_purpose(&self) -> Option<Purpose> {
        self.installer.as_ref()?.value.pointer("/metadata/annotations")?.get(PURPOSE)?.as_str()?.parse().ok()
    }

    /// Sets the release's chart if no `helm template` call could be built for the release. Such a release is not
    /// rendered, so the chart's files decide if it is reported as a possible Redis.
    pub(crate) fn with_chart_if_invocation_is_error(mut self, chart: Option<ChartSource>) -> Self {
        if self.invocation.is_err() {
            self.chart = chart;
        }
        self
    }
}

/// A Flux, Argo CD or k3s object that may install Helm charts, with the manifests in which its references are resolved.
pub(crate) struct ChartInstaller<'a> {
    pub(crate) name: &'a ObjectRef,
    pub(crate) object: YamlLayer,
    pub(crate) location: Location,
    /// The sets of manifests to search for referenced objects, starting with the installing object's own set.
    pub(crate) sets: &'a [&'a ManifestSet],
    pub(crate) boundary: &'a PathBoundary,
    /// The `kustomization.yaml` files that Kustomize was not run on. Their `configMapGenerator` may supply Helm values.
    pub(crate) unbuilt_kustomizations: &'a [ReadablePath],
}

impl ChartInstaller<'_> {
    /// Finds an object that this HelmRelease or Application refers to, preferring the nearest file. An empty
    /// `namespace` means the referring object's own. An unset namespace matches every namespace, because Flux or
    /// Kustomize sets it later.
    pub(crate) fn find_object_in_nearest_file(&self, kind: &str, namespace: &str, name: &str) -> Option<YamlLayer> {
        let namespace = if namespace.is_empty() { self.name.namespace.as_str() } else { namespace };
        for set in self.sets {
            let named = set.documents_of_kind(kind).filter(|document| document.name.name == name);
            let matching = named.filter(|document| {
                namespace.is_empty() || document.name.namespace.is_empty() || document.name.namespace == namespace
            });
            // Several clusters may share one repository, so the file with the nearest path is assumed to be this
            // cluster's.
            if let Some(nearest) =
                matching.max_by_key(|document| count_common_leading_path_segments(&document.file, &self.location.file))
            {
                return Some(layer_from_document(nearest, set.origin()));
            }
        }
        None
    }

    /// Finds the file from which an unbuilt kustomization generates the entry `key` of the ConfigMap `config_map_name`.
    pub(crate) fn find_file_that_generates_config_map_key(
        &self,
        config_map_name: &str,
        key: &str,
    ) -> Option<ReadablePath> {
        let mut files = Vec::new();
        for file in self
            .unbuilt_kustomizations
            .iter()
            .filter(|file| file.read_text().is_some_and(|text| text.contains(config_map_name)))
        {
            let (fields, folder) = (
                YamlLayer::read_documents(file).pop(),
                ReadablePath::new(&parent_folder(&file.display_path), self.boundary),
            );
            let Some((fields, folder)) = fields.zip(folder) else { continue };
            for generator in fields
                .list_items_at("configMapGenerator")
                .iter()
                .filter(|generator| generator.scalar_text_at("name") == config_map_name)
            {
                let namespace = [fields.scalar_text_at("namespace"), generator.scalar_text_at("namespace")]
                    .into_iter()
                    .find(|namespace| !namespace.is_empty());
                if namespace
                    .is_some_and(|namespace| !self.name.namespace.is_empty() && namespace != self.name.namespace)
                {
                    continue;
                }
                for entry in generator.list_items_at("files").iter().filter_map(|entry| scalar_to_string(&entry.value))
                {
                    let key_and_path = entry.split_once('=').or_else(|| Some((entry.rsplit('/').next()?, &entry)));
                    files.extend(
                        key_and_path
                            .filter(|(entry_key, _)| *entry_key == key)
                            .and_then(|(_, path)| folder.join_existing(path)),
                    );
                }
            }
        }
        // If several files are equally near the installing object, there is no way to know which belongs to this
        // cluster.
        let nearness =
            |file: &ReadablePath| count_common_leading_path_segments(&file.display_name(), &self.location.file);
        let nearest = files.iter().max_by_key(|file| nearness(file))?;
        files
            .iter()
            .all(|file| file.canonical == nearest.canonical || nearness(file) < nearness(nearest))
            .then(|| nearest.clone())
    }

    /// Resolves a path relative to the root of the git repository that contains the installing object.
    pub(crate) fn find_path_in_repository(&self, path: &str) -> Option<ReadablePath> {
        ReadablePath::new(&parent_folder(Path::new(&*self.location.file)), self.boundary)?
            .resolve_from_repository_root(path)
    }

    /// Returns the chart at `path` in this git repository, or an error if this repository has no chart there.
    pub(crate) fn find_chart_in_repository(&self, path: &str) -> Result<ChartSource, RenderError> {
        match self.find_path_in_repository(path).filter(|folder| folder.canonical.join(CHART).is_file()) {
            Some(folder) => Ok(ChartSource::Local(LocalChart::from_folder(folder))),
            None => Err(RenderError::Unsupported(format!("its source {path} is in another git repository"))),
        }
    }
}

fn count_common_leading_path_segments(first: &str, second: &str) -> usize {
    first.split('/').zip(second.split('/')).take_while(|(first, second)| first == second).count()
}
