//! A workload's purpose together with its source.

use std::fmt;
use std::sync::Arc;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::value::{PURPOSE, Purpose};

/// The purpose of a workload's servers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(deny_unknown_fields, rename = "purpose")]
pub(crate) struct KnownPurpose {
    pub(crate) value: Purpose,
    pub(crate) source: PurposeSource,
    /// The evidence for an inferred purpose, for people.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) sign: Option<String>,
    /// The harm that eviction does to this cache.
    #[serde(skip)]
    pub(crate) eviction_risk: Option<&'static str>,
    /// The eviction policy that the application's makers chose for this queue or store.
    #[serde(skip)]
    pub(crate) shipped_policy: Option<&'static str>,
    /// The data that is lost for good with this store's keys.
    #[serde(skip)]
    pub(crate) only_copy_of: Option<&'static str>,
    /// The clients that show no purpose, if another client shows this one.
    #[serde(skip)]
    pub(crate) other_clients: Vec<String>,
}

/// The place that declares a purpose, or the kind of sign from which it is inferred.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum PurposeSource {
    /// Declared on the workload, its Pod template or an operator's resource.
    Annotation,
    /// Declared in a policy.
    Policy,
    /// Declared on the object that deploys the workload.
    Release,
    /// Declared in plimsoll.toml.
    Settings,
    /// Inferred from the server's labels.
    Labels,
    /// Inferred from a client.
    Client,
}

/// The evidence on a workload's purpose that is available only from a repository's files.
#[derive(Debug)]
pub(crate) struct RepositoryEvidence {
    /// The strictest purpose that plimsoll.toml or the workload's release declares.
    pub(crate) declared: Option<KnownPurpose>,
    /// The JSON summaries of the application workloads that refer to the Redis workload's Services.
    pub(crate) clients: Vec<Arc<Value>>,
    /// The purposes that are inferred from applications that reach the Redis workload through a proxy.
    pub(crate) through_proxies: Vec<KnownPurpose>,
    /// For a rendered workload, the NetworkPolicies of its namespace that are in plain files next to its source.
    pub(crate) network_policies: Vec<Arc<Value>>,
}

impl PurposeSource {
    pub(crate) fn is_inferred(self) -> bool {
        matches!(self, Self::Labels | Self::Client)
    }

    pub(crate) fn is_visible_to_webhook(self) -> bool {
        matches!(self, Self::Annotation | Self::Policy | Self::Labels)
    }
}

impl KnownPurpose {
    pub(crate) fn from_declaration(value: Purpose, source: PurposeSource) -> Self {
        Self {
            value,
            source,
            sign: None,
            eviction_risk: None,
            shipped_policy: None,
            only_copy_of: None,
            other_clients: Vec::new(),
        }
    }

    /// Returns the strictest of `purposes` (queue, then store, then cache), or the first of equally strict ones.
    /// Returns `None` if `purposes` is empty.
    pub(crate) fn merge_into_strictest(purposes: impl IntoIterator<Item = Self>) -> Option<Self> {
        purposes.into_iter().reduce(|first, second| {
            let (mut strictest, other) = if second.value > first.value { (second, first) } else { (first, second) };
            strictest.only_copy_of = strictest.only_copy_of.or(other.only_copy_of);
            // One application's default eviction policy is not valid for the keys of another queue or store on the same
            // server.
            if other.is_queue_or_store() && other.shipped_policy != strictest.shipped_policy {
                strictest.shipped_policy = None;
            }
            strictest
        })
    }

    pub(crate) fn is_application_default_eviction_policy(&self, maxmemory_policy: &str) -> bool {
        self.shipped_policy.is_some_and(|shipped| shipped.eq_ignore_ascii_case(maxmemory_policy))
    }

    pub(crate) fn is_declared(&self) -> bool {
        !self.source.is_inferred()
    }

    pub(crate) fn is_declared_queue(&self) -> bool {
        self.value == Purpose::Queue && self.is_declared()
    }

    pub(crate) fn is_declared_queue_or_store(&self) -> bool {
        self.is_queue_or_store() && self.is_declared()
    }

    /// Returns true for a cache that is declared, or inferred from the server's own labels. One client is not enough
    /// evidence, since the server may have other clients.
    pub(crate) fn is_cache_by_declaration_or_labels(&self) -> bool {
        self.value == Purpose::Cache && self.source != PurposeSource::Client
    }

    pub(crate) fn is_queue_or_store(&self) -> bool {
        self.value != Purpose::Cache
    }

    /// Names the server in a message, such as `this queue`, followed by the evidence if the purpose is inferred.
    pub(crate) fn describe_as_purpose_with_evidence(&self) -> String {
        match &self.sign {
            Some(sign) => format!("this {} (inferred from {sign})", self.value),
            None => format!("this {}", self.value),
        }
    }
}

impl fmt::Display for KnownPurpose {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let value = self.value;
        match self.source {
            PurposeSource::Annotation => write!(formatter, "{value}, declared by {PURPOSE}"),
            PurposeSource::Policy => write!(formatter, "{value}, declared by its policy"),
            PurposeSource::Release => write!(formatter, "{value}, declared on its release"),
            PurposeSource::Settings => write!(formatter, "{value}, declared in plimsoll.toml"),
            PurposeSource::Labels | PurposeSource::Client => {
                write!(formatter, "{value}, inferred from {}", self.sign.as_deref().unwrap_or("a sign"))
            }
        }
    }
}
