//! A chart in a repository or registry, as a release or a dependency asks for it.

use super::version::Range;
use crate::manifests::render::obstacle::hide_quoted;

/// Stands in place of the scheme where only the name of the source is known.
const UNREAD: &str = "unread-source:";
/// Hosts on which the first part of the path names the publisher.
const SHARED_HOSTS: [&str; 9] =
    ["github", "githubusercontent", "gitlab", "bitbucket", "codeberg", "ghcr", "docker", "quay", "artifacthub"];
/// Words that publishers add to their names.
const AFFIXES: [&str; 6] = ["charts", "chart", "helm", "legacy", "labs", "io"];

#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct RemoteChart {
    pub(crate) repository: String,
    /// Empty if `repository` is the chart's whole address.
    pub(crate) name: String,
    /// A version, a range or a tag; empty for the newest.
    pub(crate) version: String,
    pub(crate) is_plain_http: bool,
}

impl RemoteChart {
    /// Makes a chart whose source, such as `HelmRepository bitnami`, is not among the files.
    pub(crate) fn of_unread_source(source: &str, name: String, version: String) -> Self {
        Self { repository: format!("{UNREAD}{source}"), name, version, is_plain_http: false }
    }

    pub(crate) fn unread_source(&self) -> Option<&str> {
        self.repository.strip_prefix(UNREAD)
    }

    pub(crate) fn title(&self) -> String {
        let name = if self.name.is_empty() { &self.repository } else { &self.name };
        hide_quoted(format!("{name} {}", self.version).trim())
    }

    /// Returns the name in its `Chart.yaml`: the last part of its address.
    pub(crate) fn chart_name(&self) -> &str {
        let address = if self.name.is_empty() { &self.repository } else { &self.name };
        let last = address.trim_end_matches('/').rsplit('/').next().unwrap_or_default();
        last.split(['@', ':']).next().unwrap_or_default()
    }

    /// Returns the server in its address, without credentials.
    pub(crate) fn host(&self) -> &str {
        let address = self.repository.split_once("://").map_or(self.repository.as_str(), |(_, rest)| rest);
        address.split('/').next().and_then(|server| server.rsplit('@').next()).unwrap_or_default()
    }

    pub(crate) fn has_digest(&self) -> bool {
        self.repository.contains("@sha256:")
    }

    /// Returns true if its address names one of these publishers, also as a folder of a mirror.
    pub(crate) fn is_from(&self, publishers: &[String]) -> bool {
        let address = format!("{}/{}", self.repository, self.name);
        let above = address.trim_end_matches('/').rsplit_once('/').map_or("", |(above, _)| above);
        above.split(['/', '.', ':', '@', ' ']).any(|word| publishers.contains(&simplify(word)))
    }

    /// Returns the arguments of `helm pull` that name it. Helm can't pull a tag that is no version, and gets the newest.
    pub(crate) fn arguments(&self) -> Vec<String> {
        let mut arguments = Vec::new();
        if !self.version.is_empty() && !self.has_digest() && Range::parse(&self.version).is_some() {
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

/// Returns the owner of an address: `bitnami` for `https://bitnami.com` and for `https://github.com/bitnami/charts`.
pub(crate) fn find_publisher(address: &str) -> Option<String> {
    let mut parts = address.split_once("://").map_or(address, |(_, rest)| rest).split('/');
    let labels: Vec<&str> = parts.next()?.split('.').collect();
    let owner = match labels.as_slice() {
        [owner, "github" | "gitlab", "io"] => owner,
        [.., host, _] if SHARED_HOSTS.contains(host) => parts.next()?,
        [.., owner, "co" | "com", _] | [.., owner, _] => owner,
        _ => return None,
    };
    Some(simplify(owner)).filter(|owner| !owner.is_empty())
}

/// Makes one name of `bitnami` and `bitnamicharts`, or of `bjw-s` and `bjw-s-labs`.
fn simplify(name: &str) -> String {
    let name = name.to_ascii_lowercase().replace(['-', '_'], "");
    let mut rest = name.as_str();
    for affix in AFFIXES {
        rest = rest.strip_suffix(affix).unwrap_or(rest);
    }
    rest.to_owned()
}
