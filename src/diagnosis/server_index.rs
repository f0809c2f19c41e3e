//! Finds the few servers that another server or a Sentinel may refer to, so that no set scans a whole namespace.
//!
//! It may find too many servers, but never too few: the caller still tests each one.

use std::collections::{BTreeSet, HashMap};

use super::member::{HostPort, RedisInstance};
use super::shape::list_names_in_host;
use crate::kubernetes::ObjectRef;

/// What a server is filed under.
#[derive(PartialEq, Eq, Hash)]
pub(super) enum ServerKey<'a> {
    Resource(&'a ObjectRef),
    WatchedBy(&'a ObjectRef),
    /// The name of its workload, or of a Service that selects it.
    Name(String),
    Address(HostPort),
    /// The address of a replica's master.
    Follows(Option<HostPort>),
    RunId(&'a str),
    ReplicationId(&'a str),
}

impl ServerKey<'_> {
    /// Lists the keys of the servers that may have this DNS name.
    pub(super) fn list_for_host(host: &str) -> Vec<Self> {
        list_names_in_host(host).into_iter().map(|name| Self::Name(name.to_owned())).collect()
    }

    pub(super) fn list_for_address(address: HostPort) -> Vec<Self> {
        let mut keys = Self::list_for_host(&address.host);
        keys.push(Self::Address(address));
        keys
    }
}

/// The positions of servers in a list, by what others may know of them.
pub(super) struct ServerIndex<'a>(HashMap<ServerKey<'a>, Vec<usize>>);

impl<'a> ServerIndex<'a> {
    pub(super) fn new(servers: &[&'a RedisInstance]) -> Self {
        let mut positions: HashMap<ServerKey, Vec<usize>> = HashMap::new();
        for (position, server) in servers.iter().enumerate() {
            for key in list_keys(server) {
                positions.entry(key).or_default().push(position);
            }
        }
        Self(positions)
    }

    /// Returns the positions of the servers that have one of `keys`.
    pub(super) fn find(&self, keys: impl IntoIterator<Item = ServerKey<'a>>) -> BTreeSet<usize> {
        keys.into_iter().filter_map(|key| self.0.get(&key)).flatten().copied().collect()
    }
}

fn list_keys(server: &RedisInstance) -> Vec<ServerKey<'_>> {
    let setup = &server.declared_setup;
    let mut keys = vec![ServerKey::Resource(&setup.resource)];
    keys.extend(setup.watched_by.iter().map(ServerKey::WatchedBy));
    keys.extend(setup.list_own_names().into_iter().map(|name| ServerKey::Name(name.to_owned())));
    keys.extend(server.address_known_to_peers().map(ServerKey::Address));
    keys.extend(server.address_ignoring_announce_directives().map(ServerKey::Address));
    keys.extend(server.answers.info.text("run_id").map(ServerKey::RunId));
    keys.extend(server.list_replication_ids().into_iter().map(ServerKey::ReplicationId));
    if server.is_replica() {
        keys.push(ServerKey::Follows(server.master_address()));
    }
    keys
}
