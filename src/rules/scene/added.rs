//! The directives that go with a maxmemory: `save ""` and the limits on output buffers.

use super::lists::Scene;
use crate::rules::context::{Context, Lifecycle};
use crate::rules::directive::DirectiveValue;
use crate::rules::finding::Applicability;
use crate::rules::maxmemory::resilient::{Buffer, has_room_for_buffers};
use crate::rules::proposal::Proposal;
use crate::workload::Container;

impl Scene<'_> {
    /// Returns true if a server is new, or has had this directive. The policy's `existing` gives it to no other.
    pub(crate) fn is_new_or_had(&self, server: &Container, name: &str) -> bool {
        let Context { lifecycle, owned, .. } = self.context();
        let last_run = self.last_run.and_then(|ran| ran.servers().find(|ran| ran.name == server.name));
        *lifecycle == Lifecycle::Creating
            || owned.contains(&server.name, name)
            || owned.is_waiting(&server.name, name)
            || last_run.and_then(|ran| ran.config.as_ref()).is_some_and(|ran| ran.directive(name).value().is_some())
    }

    /// Returns the fix that gives a server a directive as if it were new.
    pub(crate) fn add_directive(&self, server: &Container, name: &str, value: DirectiveValue) -> Proposal {
        let context = self.context();
        let as_new = Context::new(context.door, Lifecycle::Creating, context.derivation);
        Proposal::directive(&as_new, server, name, value, Vec::new())
    }

    /// Returns the Safe fix that sizes a buffer to the memory limit; `None` if somebody sets it, or Plimsoll may not.
    pub(crate) fn size_buffer(&self, server: &Container, buffer: Buffer) -> Option<Proposal> {
        let name = buffer.directive();
        let (value, derived) = buffer.derive(server)?;
        let goes_with_maxmemory = self.context().derivation.is_resilient() && has_room_for_buffers(server);
        if !server.config.as_ref()?.directive(name).is_unset()
            || !(goes_with_maxmemory || self.is_new_or_had(server, name))
        {
            return None;
        }
        let share = format!("1/{} of the limit", buffer.divisor());
        let value = DirectiveValue::from(value).because(share).derived(derived.limit, derived.by);
        Some(self.add_directive(server, name, value))
            .filter(|proposal| proposal.fix.applicability == Applicability::Safe)
    }
}
