//! The Kubernetes version and API versions that a chart can read from Helm's `.Capabilities`.

use crate::manifests::render::chart_store::version::parse_version;

#[derive(Debug, Clone, Default)]
pub(crate) struct Capabilities {
    /// The Kubernetes version; `None` selects the version that Helm was built for.
    pub(crate) kube_version: Option<String>,
    /// The API versions that the cluster has in addition to Helm's built-in list.
    pub(crate) api_versions: Vec<String>,
}

impl Capabilities {
    /// Returns `text` if it is a valid Kubernetes version, or else an error message that describes the expected format.
    pub(crate) fn validate_kube_version(text: &str) -> Result<String, String> {
        if text.contains('.') && parse_version(text).is_some() {
            Ok(text.to_owned())
        } else {
            Err("expected a version of Kubernetes, such as 1.32.0".to_owned())
        }
    }

    /// Returns the `--kube-version` and `--api-versions` options for `helm template`. If `--kube-version` is passed
    /// twice, Helm uses the later option.
    pub(in crate::manifests::render) fn to_helm_arguments(&self) -> Vec<String> {
        let version = self.kube_version.iter().map(|version| format!("--kube-version={version}"));
        version.chain(self.api_versions.iter().map(|api| format!("--api-versions={api}"))).collect()
    }
}
