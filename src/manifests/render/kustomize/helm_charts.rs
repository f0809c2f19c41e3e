//! Converts an entry of Kustomize's `helmCharts` into the equivalent invocation of Helm.

use super::kustomization::ListedChart;
use crate::manifests::files::KUSTOMIZATIONS;
use crate::manifests::render::gitops::release::Release;
use crate::manifests::render::helm::helm_invocation::{HelmInvocation, Values};
use crate::manifests::render::sources::paths::Named;
use crate::manifests::render::sources::signs::Sign;
use crate::manifests::render::trace::layer::Layer;
use crate::yaml::Location;

impl ListedChart {
    pub(crate) fn kustomization(&self) -> Named {
        KUSTOMIZATIONS.iter().find_map(|name| self.folder.join(name)).unwrap_or_else(|| self.folder.clone())
    }

    pub(crate) fn read_entry(&self) -> Option<Layer> {
        Layer::of_file(&self.kustomization()).first()?.below(&format!("helmCharts/{}", self.index))
    }

    pub(crate) fn locate(&self) -> Location {
        self.read_entry().and_then(|entry| entry.locate(&[], None)).unwrap_or_else(|| self.kustomization().start())
    }

    /// Returns the Helm invocation for this `helmCharts` entry, with the values in the order in which Kustomize applies
    /// them.
    pub(crate) fn to_invocation(&self) -> HelmInvocation {
        let Some(entry) = self.read_entry() else { return HelmInvocation::new(self.source.clone(), "", "") };
        let mut invocation =
            HelmInvocation::new(self.source.clone(), &entry.text("releaseName"), &entry.text("namespace"));
        let find = |path: &Layer| self.folder.join(path.value.as_str()?).map(Values::File);
        let file = entry.below("valuesFile").as_ref().and_then(find);
        let inline = entry.below("valuesInline").map(Values::Inline);
        let ordered = match entry.text("valuesMerge").as_str() {
            "merge" => [inline, file],
            "replace" => [None, inline.or(file)],
            _ => [file, inline],
        };
        invocation.values.extend(ordered.into_iter().flatten());
        invocation.values.extend(entry.items("additionalValuesFiles").iter().filter_map(find));
        invocation
    }

    pub(crate) fn sign(&self) -> Sign {
        let invocation = self.to_invocation();
        let text_evidence =
            invocation.list_layers().iter().map(|layer| Sign::from_text(&layer.value.to_string())).max();
        let release_evidence = Release::new(self.source.name(), &[], Ok(invocation)).weigh();
        let evidence = release_evidence.max(text_evidence.unwrap_or_default());
        if release_evidence.is_likely() { evidence.with_bundle() } else { evidence }
    }
}
