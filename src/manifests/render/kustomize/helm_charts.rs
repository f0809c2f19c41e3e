//! Converts an entry of Kustomize's `helmCharts` into the equivalent invocation of Helm.

use super::kustomization::HelmChartsEntry;
use crate::manifests::files::KUSTOMIZATIONS;
use crate::manifests::render::gitops::release::DeclaredRelease;
use crate::manifests::render::helm::helm_invocation::{HelmInvocation, ValuesArgument};
use crate::manifests::render::sources::paths::ReadablePath;
use crate::manifests::render::sources::signs::RedisLikelihood;
use crate::manifests::render::trace::layer::YamlLayer;
use crate::yaml::Location;

impl HelmChartsEntry {
    pub(crate) fn kustomization_file(&self) -> ReadablePath {
        KUSTOMIZATIONS.iter().find_map(|name| self.folder.join_existing(name)).unwrap_or_else(|| self.folder.clone())
    }

    pub(crate) fn read_helm_charts_entry(&self) -> Option<YamlLayer> {
        YamlLayer::read_documents(&self.kustomization_file())
            .first()?
            .subtree_at_path(&format!("helmCharts/{}", self.index))
    }

    pub(crate) fn locate_in_kustomization(&self) -> Location {
        self.read_helm_charts_entry()
            .and_then(|entry| entry.locate_value(&[], None))
            .unwrap_or_else(|| self.kustomization_file().first_line_location())
    }

    /// Returns the Helm invocation for this `helmCharts` entry, with the values in the order in which Kustomize applies
    /// them.
    pub(crate) fn to_helm_invocation(&self) -> HelmInvocation {
        let Some(entry) = self.read_helm_charts_entry() else {
            return HelmInvocation::new(self.source.clone(), "", "");
        };
        let mut invocation = HelmInvocation::new(
            self.source.clone(),
            &entry.scalar_text_at("releaseName"),
            &entry.scalar_text_at("namespace"),
        );
        let find = |path: &YamlLayer| self.folder.join_existing(path.value.as_str()?).map(ValuesArgument::File);
        let file = entry.subtree_at_path("valuesFile").as_ref().and_then(find);
        let inline = entry.subtree_at_path("valuesInline").map(ValuesArgument::Inline);
        let ordered = match entry.scalar_text_at("valuesMerge").as_str() {
            "merge" => [inline, file],
            "replace" => [None, inline.or(file)],
            _ => [file, inline],
        };
        invocation.values.extend(ordered.into_iter().flatten());
        invocation.values.extend(entry.list_items_at("additionalValuesFiles").iter().filter_map(find));
        invocation
    }

    pub(crate) fn estimate_redis_evidence(&self) -> RedisLikelihood {
        let invocation = self.to_helm_invocation();
        let text_evidence = invocation
            .read_user_values_as_yaml_maps()
            .iter()
            .map(|layer| RedisLikelihood::from_text(&layer.value.to_string()))
            .max();
        let release_evidence =
            DeclaredRelease::new(self.source.name(), &[], Ok(invocation)).compute_and_cache_redis_likelihood();
        let evidence = release_evidence.max(text_evidence.unwrap_or_default());
        if release_evidence.is_server_likely() { evidence.raise_to_implied_server() } else { evidence }
    }
}
