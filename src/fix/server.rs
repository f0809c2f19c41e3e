//! Tells deployed servers apart. Several may have one name, and one manifest may be deployed several times.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::kubernetes::ObjectRef;
use crate::manifests::{DocumentId, ManifestSet, ManifestWorkload};

/// A workload as one manifest, overlay or release deploys it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct DeployedServer {
    pub(crate) workload: ObjectRef,
    /// The manifest, or the overlay or release that renders it.
    pub(crate) source: Arc<str>,
}

impl DeployedServer {
    pub(crate) fn of_workload(workload: &ManifestWorkload) -> Self {
        Self { workload: workload.name().clone(), source: workload.source_file().into() }
    }

    pub(super) fn of_document(set: &ManifestSet, id: DocumentId) -> Option<Self> {
        let document = set.document(id)?;
        let source = set.rendering_source_file().unwrap_or(&document.file);
        Some(Self { workload: document.name.clone(), source: source.into() })
    }
}

/// The servers that their name alone does not identify.
pub(crate) type AmbiguousServers = BTreeMap<DeployedServer, Ambiguity>;

pub(crate) enum Ambiguity {
    /// Another file has a server of this name.
    InOtherFile,
    /// Its own file has another server of this name, which `--workload` can't tell from it.
    InSameFile,
    /// Several Flux or Argo CD objects deploy its file. Each comes with the namespace that it gives, or an empty one.
    Deployers(Vec<(ObjectRef, String)>),
}

/// One running copy of a server.
pub(super) struct Instance {
    pub(super) title: String,
    /// Empty if `kubectl apply` chooses it.
    pub(super) namespace: String,
}

pub(super) fn list_instances(server: &DeployedServer, ambiguous: &AmbiguousServers) -> Vec<Instance> {
    let DeployedServer { workload, source } = server;
    let title = match ambiguous.get(server) {
        None | Some(Ambiguity::InSameFile) => workload.to_string(),
        Some(Ambiguity::InOtherFile) => format!("{workload} of {source}"),
        Some(Ambiguity::Deployers(deployers)) => {
            let mut instances = Vec::new();
            for (deployer, namespace) in deployers {
                let mut copy = workload.clone();
                if copy.namespace.is_empty() {
                    copy.namespace.clone_from(namespace);
                }
                instances.push(Instance { title: format!("{copy} of {deployer}"), namespace: copy.namespace });
            }
            return instances;
        }
    };
    vec![Instance { title, namespace: workload.namespace.clone() }]
}
