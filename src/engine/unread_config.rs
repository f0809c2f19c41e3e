//! Says that Plimsoll's maxmemory overrides a configuration that it can't read, and how to hand it over.

use serde_json::Value;

use super::adoption::find_adopted_maxmemory;
use super::request::intent::OPT_OUT;
use crate::command::{AdoptAction, Scope, format_adopt_in_message};
use crate::kubernetes::{Inventory, ObjectRef};
use crate::patch::{Entry, Key, ownership};
use crate::policy::{Policies, Policy};
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::workload::{Container, Needs, Surroundings, Workload};

/// An owned or adopted maxmemory that comes after an unread part of a server's configuration.
pub(super) struct OverridingMaxmemory<'w> {
    pub(super) server: &'w Container,
    pub(super) unread: &'w Needs,
    bytes: u64,
}

pub(crate) fn find_overriding_maxmemory(
    policies: &Policies,
    policy: &Policy,
    object: &Value,
    workload: &Workload,
    inventory: &dyn Inventory,
) -> Option<u64> {
    let surroundings = Surroundings::from(inventory).with_image_aliases(policies.image_aliases());
    list_overriding_maxmemory(policies, policy, object, workload, surroundings).first().map(|found| found.bytes)
}

pub(super) fn list_overriding_maxmemory<'w>(
    policies: &Policies,
    policy: &Policy,
    object: &Value,
    workload: &'w Workload,
    surroundings: Surroundings,
) -> Vec<OverridingMaxmemory<'w>> {
    let mut overriding = Vec::new();
    for server in workload.servers() {
        let config = server.config.as_ref().filter(|config| config.later_flags.is_none());
        let Some(unread) = config.and_then(|config| config.unseen.as_ref()).filter(|needs| !needs.is_object()) else {
            continue;
        };
        let owned = ownership::still_owned(object);
        let written = owned.entries.get(&Key::directive(&server.name, MAXMEMORY)).and_then(Entry::maxmemory_bytes);
        let Some(bytes) = written.or_else(|| find_adopted_maxmemory(policies, policy, object, server)) else {
            continue;
        };
        // A search of the Pod's texts may have shown that they set none.
        let Some(unpatched) = surroundings.read_draft(&ownership::roll_out(object, owned).object) else { continue };
        if unpatched.servers().any(|own| own.name == server.name && own.find_unread_source_of_maxmemory().is_some()) {
            overriding.push(OverridingMaxmemory { server, unread, bytes });
        }
    }
    overriding
}

impl OverridingMaxmemory<'_> {
    pub(super) fn to_clauses(&self, workload: &ObjectRef) -> Vec<String> {
        vec![
            format!(
                "the added maxmemory {} overrides any in the configuration of container {}, which Plimsoll can't read",
                size::format_redis_size(self.bytes),
                self.server.name
            ),
            format!(
                "to hand it over, deploy your own maxmemory with a memory limit that fits it, then run `kubectl annotate{} {OPT_OUT}=true`",
                Scope::of(workload)
            ),
            "both steps can restart its Pods, and a server that keeps no files on a volume then loses its keys"
                .to_owned(),
        ]
    }
}

/// Formats the command that bounds a running workload at once.
pub(super) fn format_adopt_command(workload: &ObjectRef) -> String {
    format_adopt_in_message(Scope::of(workload), AdoptAction::SetNow)
}
