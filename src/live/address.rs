//! The value of `--live-address`: an address, and the workload whose server listens there.

use super::query::WorkloadQuery;
use crate::kubernetes::ObjectRef;

/// A server's address from `--live-address`, with the workload that the server belongs to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ServerAddress {
    /// The workload as `KIND/NAMESPACE/NAME`, `NAMESPACE/NAME` or `NAME`; `None` for a server outside any workload.
    pub(crate) workload: Option<String>,
    pub(crate) address: String,
}

/// The reason why a `--live-address` can't be assigned to exactly one workload.
#[derive(Debug, thiserror::Error)]
pub(crate) enum AddressError {
    #[error("no audited Redis workload is called {0}; check the name, and that -n or -A covers its namespace")]
    NoWorkload(String),
    #[error("several workloads are called {0}; write KIND/NAMESPACE/NAME=HOST:PORT")]
    Ambiguous(String),
}

/// Returns true if `text` is `HOST:PORT`. A URL is rejected, since it may contain a password.
pub(crate) fn is_host_and_port(text: &str) -> bool {
    let Some((host, port)) = text.rsplit_once(':') else { return false };
    !host.is_empty() && !host.contains(['/', '@', '=']) && port.parse::<u16>().is_ok()
}

impl ServerAddress {
    /// Parses `HOST:PORT` or `WORKLOAD=HOST:PORT`; `None` for any other text.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let (workload, address) = match text.rsplit_once('=') {
            Some((workload, address)) => (Some(workload.to_owned()), address),
            None => (None, text),
        };
        let is_valid = is_host_and_port(address) && workload.as_deref() != Some("");
        is_valid.then(|| Self { workload, address: address.to_owned() })
    }

    /// Adds the address to the query of its workload. The name of an operator's resource selects the resource's first
    /// component, which runs the servers. An address without a workload is not added to any query.
    ///
    /// # Errors
    /// Fails if no workload has the given name, or if several have it.
    pub(crate) fn add_to_query_of_named_workload(&self, queries: &mut [WorkloadQuery]) -> Result<(), AddressError> {
        let Some(name) = &self.workload else { return Ok(()) };
        let is_resource = |query: &WorkloadQuery| {
            query.is_first_component && matches_qualified_name(&query.declared_setup.resource, name)
        };
        let by_resource = queries.iter().any(is_resource);
        let mut matching = queries
            .iter_mut()
            .filter(|query| if by_resource { is_resource(query) } else { matches_qualified_name(&query.object, name) });
        match (matching.next(), matching.next()) {
            (Some(query), None) => {
                query.addresses.push(self.address.clone());
                Ok(())
            }
            (None, _) => Err(AddressError::NoWorkload(name.clone())),
            _ => Err(AddressError::Ambiguous(name.clone())),
        }
    }
}

fn matches_qualified_name(object: &ObjectRef, qualified_name: &str) -> bool {
    let mut parts = qualified_name.rsplit('/');
    parts.next() == Some(&object.name)
        && parts.next().is_none_or(|namespace| namespace == object.namespace)
        && parts.next().is_none_or(|kind| kind.eq_ignore_ascii_case(&object.kind))
        && parts.next().is_none()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_an_address_with_an_optional_workload() {
        let parse = |text: &str| ServerAddress::parse(text).map(|parsed| (parsed.workload, parsed.address));
        assert_eq!(parse("localhost:6379"), Some((None, "localhost:6379".to_owned())));
        assert_eq!(parse("shop/cart=[::1]:6379"), Some((Some("shop/cart".to_owned()), "[::1]:6379".to_owned())));
        for wrong in
            ["localhost", "localhost:redis", ":6379", "=a:1", "redis://:secret@host:6379", ":secret@host:1", ""]
        {
            assert_eq!(parse(wrong), None, "{wrong}");
        }
    }
}
