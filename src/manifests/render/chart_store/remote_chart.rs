//! A reference from a release or a dependency to a chart in a Helm repository or an OCI registry.

use super::version::VersionRange;
use crate::manifests::render::obstacle::redact_credentials_and_quoted_input;

/// The prefix of a chart's repository address if its HelmRepository or similar object is not among the manifests. That
/// object's name follows the prefix, in place of a URL.
const MISSING_SOURCE_PREFIX: &str = "unread-source:";
/// The code hosts and registries on which the first segment of the URL path names a chart's publisher, as in
/// `github.com/bitnami`.
const SHARED_HOSTS: [&str; 9] =
    ["github", "githubusercontent", "gitlab", "bitbucket", "codeberg", "ghcr", "docker", "quay", "artifacthub"];
/// The suffixes that publishers add to their names, as in `bitnamicharts`.
const PUBLISHER_SUFFIXES: [&str; 6] = ["charts", "chart", "helm", "legacy", "labs", "io"];

#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct RemoteChart {
    pub(crate) repository: String,
    /// The name of the chart; empty if `repository` is the chart's whole address.
    pub(crate) name: String,
    /// The requested version, version range or tag; empty for the newest version.
    pub(crate) version: String,
    pub(crate) is_plain_http: bool,
}

impl RemoteChart {
    /// Creates a chart reference whose source object, such as `HelmRepository bitnami`, is not among the manifests.
    pub(crate) fn from_source_object_absent_from_manifests(source_name: &str, name: String, version: String) -> Self {
        Self { repository: format!("{MISSING_SOURCE_PREFIX}{source_name}"), name, version, is_plain_http: false }
    }

    pub(crate) fn source_object_name_if_absent_from_manifests(&self) -> Option<&str> {
        self.repository.strip_prefix(MISSING_SOURCE_PREFIX)
    }

    pub(crate) fn format_name_and_version(&self) -> String {
        let name = if self.name.is_empty() { &self.repository } else { &self.name };
        redact_credentials_and_quoted_input(format!("{name} {}", self.version).trim())
    }

    /// Returns the name that the chart has in its `Chart.yaml`, which is the last segment of the chart's address.
    pub(crate) fn chart_name(&self) -> &str {
        let address = if self.name.is_empty() { &self.repository } else { &self.name };
        let last = address.trim_end_matches('/').rsplit('/').next().unwrap_or_default();
        last.split(['@', ':']).next().unwrap_or_default()
    }

    /// Returns the host of the chart's repository, without credentials.
    pub(crate) fn host(&self) -> &str {
        let address = self.repository.split_once("://").map_or(self.repository.as_str(), |(_, rest)| rest);
        address.split('/').next().and_then(|server| server.rsplit('@').next()).unwrap_or_default()
    }

    pub(crate) fn has_digest(&self) -> bool {
        self.repository.contains("@sha256:")
    }

    /// Tells the user how to let Plimsoll render this very chart.
    pub(crate) fn describe_way_to_get_it(&self) -> &'static str {
        if self.source_object_name_if_absent_from_manifests().is_some() {
            "Add the definition of the chart's repository to the files, and pass --allow-download"
        } else if VersionRange::parse(&self.version).is_none() && !self.has_digest() {
            "Name a version in the release, and pass --allow-download"
        } else {
            "Pass --allow-download, or give --charts the release's own chart and version"
        }
    }

    /// Returns true if the chart's address names one of `publishers`, either in the host or as a folder of a mirror.
    pub(crate) fn address_names_any_of_publishers(&self, publishers: &[String]) -> bool {
        let address = format!("{}/{}", self.repository, self.name);
        let above = address.trim_end_matches('/').rsplit_once('/').map_or("", |(above, _)| above);
        above.split(['/', '.', ':', '@', ' ']).any(|word| publishers.contains(&normalize_publisher_name(word)))
    }

    /// Returns the arguments with which `helm pull` downloads the chart. Helm can't pull a tag that is not a version,
    /// so it then gets the newest version.
    pub(crate) fn to_helm_pull_arguments(&self) -> Vec<String> {
        let mut arguments = Vec::new();
        if !self.version.is_empty() && !self.has_digest() && VersionRange::parse(&self.version).is_some() {
            let version = self.version.split('@').next().unwrap_or_default();
            arguments.push(format!("--version={}", version.replace('_', "+")));
        }
        if self.is_plain_http {
            arguments.push("--plain-http".to_owned());
        }
        let repository = self.repository.trim_end_matches('/');
        let alias = repository.strip_prefix('@').or_else(|| repository.strip_prefix("alias:"));
        let reference = match (alias, repository.split_once("://")) {
            _ if self.name.is_empty() => repository.to_owned(),
            (Some(alias), _) => format!("{alias}/{}", self.name),
            (None, Some(("oci", _))) => format!("{repository}/{}", self.name),
            // Argo CD writes registries without a scheme.
            (None, None) => format!("oci://{repository}/{}", self.name),
            (None, Some(_)) => {
                arguments.push(format!("--repo={repository}"));
                self.name.clone()
            }
        };
        arguments.extend(["--".to_owned(), reference]);
        arguments
    }
}

/// Returns the publisher in a URL: `bitnami` for both `https://bitnami.com` and `https://github.com/bitnami/charts`.
pub(crate) fn parse_publisher_from_url(url: &str) -> Option<String> {
    let mut parts = url.split_once("://").map_or(url, |(_, rest)| rest).split('/');
    let labels: Vec<&str> = parts.next()?.split('.').collect();
    let owner = match labels.as_slice() {
        [owner, "github" | "gitlab", "io"] => owner,
        [.., host, _] if SHARED_HOSTS.contains(host) => parts.next()?,
        [.., owner, "co" | "com", _] | [.., owner, _] => owner,
        _ => return None,
    };
    Some(normalize_publisher_name(owner)).filter(|owner| !owner.is_empty())
}

/// Normalizes a publisher's name, so that `bitnami` equals `bitnamicharts`, and `bjw-s` equals `bjw-s-labs`.
fn normalize_publisher_name(name: &str) -> String {
    let name = name.to_ascii_lowercase().replace(['-', '_'], "");
    let mut rest = name.as_str();
    for affix in PUBLISHER_SUFFIXES {
        rest = rest.strip_suffix(affix).unwrap_or(rest);
    }
    rest.to_owned()
}
