//! The facts about a cluster that a chart can ask Helm for.

use crate::manifests::render::chart_store::version::parse_version;

#[derive(Debug, Clone, Default)]
pub(crate) struct Capabilities {
    /// `None` for the version that Helm was built for.
    pub(crate) kube_version: Option<String>,
    /// In addition to the built-in ones.
    pub(crate) api_versions: Vec<String>,
}

impl Capabilities {
    /// Returns the version of Kubernetes if it is valid, or else what is expected.
    pub(crate) fn check_kube_version(text: &str) -> Result<String, String> {
        let valid = parse_version(text).filter(|_| text.contains('.'));
        valid.map(|_| text.to_owned()).ok_or_else(|| "expected a version of Kubernetes, such as 1.32.0".to_owned())
    }

    /// Returns the options of `helm template`. Of two versions of Kubernetes, Helm takes the later one.
    pub(in crate::manifests::render) fn arguments(&self) -> Vec<String> {
        let version = self.kube_version.iter().map(|version| format!("--kube-version={version}"));
        version.chain(self.api_versions.iter().map(|api| format!("--api-versions={api}"))).collect()
    }
}
