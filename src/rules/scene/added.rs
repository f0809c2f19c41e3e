//! Fixes that add the directives which accompany a maxmemory: `save ""` and the limits on client output buffers.

use super::lists::Scene;
use crate::rules::advice::directive::DirectiveValue;
use crate::rules::define::context::{Context, Lifecycle};
use crate::rules::finding::applicability::Applicability;
use crate::rules::finding::fix::Fix;
use crate::rules::maxmemory::resilient::{OutputBufferClass, has_spare_memory_for_output_buffers};
use crate::workload::Container;

impl Scene<'_> {
    /// Returns true if a server is being created, or already had this directive. The policy's `existing` setting does
    /// not give the directive to any other server.
    pub(crate) fn is_new_server_or_had_directive(&self, server: &Container, directive_name: &str) -> bool {
        let Context { lifecycle, owned, .. } = self.context();
        let last_run =
            self.deleted_workload.and_then(|previous| previous.servers().find(|previous| previous.name == server.name));
        *lifecycle == Lifecycle::Creating
            || owned.contains(&server.name, directive_name)
            || owned.is_waiting(&server.name, directive_name)
            || last_run
                .and_then(|previous| previous.config.as_ref())
                .is_some_and(|previous| previous.directive(directive_name).value().is_some())
    }

    /// Returns the fix that adds a directive to a server, treating the server as if it were being created.
    pub(crate) fn propose_directive_as_for_new_server(
        &self,
        server: &Container,
        directive_name: &str,
        value: DirectiveValue,
    ) -> Fix {
        let context = self.context();
        let as_new = Context::new(context.door, Lifecycle::Creating, context.derivation);
        Fix::for_setting_directive(&as_new, server, directive_name, value, Vec::new())
    }

    /// Returns the safe fix that sizes a Redis buffer as a share of the memory limit; `None` if the buffer's directive
    /// is already set, or if Plimsoll may not set it.
    pub(crate) fn propose_buffer_size_from_memory_limit(
        &self,
        server: &Container,
        buffer: OutputBufferClass,
    ) -> Option<Fix> {
        let name = buffer.directive_name();
        let (value, derived) = buffer.derive_directive_value(server)?;
        let goes_with_maxmemory =
            self.context().derivation.is_resilient() && has_spare_memory_for_output_buffers(server);
        if !server.config.as_ref()?.directive(name).is_unset()
            || !(goes_with_maxmemory || self.is_new_server_or_had_directive(server, name))
        {
            return None;
        }
        let value = DirectiveValue::from(value).because(buffer.describe_share()).derived(derived.limit, derived.by);
        Some(self.propose_directive_as_for_new_server(server, name, value))
            .filter(|proposed| proposed.applicability == Applicability::Safe)
    }
}
