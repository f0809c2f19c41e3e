//! Decides whether Plimsoll may set a directive on a server that may already have data.
//!
//! A lower maxmemory makes a server with data evict keys or refuse writes. So Plimsoll sets a directive only if it
//! owned the directive and the user has not overridden it, or if the policy's `existing` setting allows it. Otherwise
//! the fix is withheld, with a reason.

use crate::rules::define::context::{Context, Lifecycle};
use crate::rules::finding::withheld::Withheld;
use crate::rules::maxmemory::existing::Existing;
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::workload::{Container, Fact, Topology, VolumeSource, Workload};

/// The value that a server had for a directive before the request.
enum PreviousDirective {
    /// The directive was not set, or maxmemory was 0.
    Unset,
    Value(String),
    Unseen,
}

impl Context<'_> {
    /// Checks that Plimsoll may set a directive on a server.
    ///
    /// # Errors
    /// Returns the reason to withhold the fix if the server may have data that the directive could harm.
    pub(crate) fn check_directive_is_safe_for_existing_data(
        &self,
        server: &Container,
        directive: &str,
        value: &str,
    ) -> Result<(), Withheld> {
        if self.lifecycle == Lifecycle::Creating || self.owned.contains(&server.name, directive) {
            return Ok(());
        }
        let before = self.read_previous_directive(server, directive);
        let is_harmless = before.is_kept_or_raised_by(directive, value);
        // If the server now has no maxmemory at all, even a lower value than before is an improvement.
        let is_only_bound = directive == MAXMEMORY && has_no_maxmemory(server);
        let is_owned_again =
            self.owned.is_waiting(&server.name, directive) && (is_harmless || before.is_unset() || is_only_bound);
        // Set other directives only along with the first maxmemory: eviction would surprise users who already had one.
        let is_adoptable =
            directive == MAXMEMORY || self.old.is_none() || self.read_previous_directive(server, MAXMEMORY).is_unset();
        let is_allowed_by_policy = match self.derivation.existing {
            Existing::Keep => false,
            Existing::Raise => directive == MAXMEMORY && is_harmless,
            Existing::AtRollout => is_adoptable,
        };
        if is_owned_again || is_allowed_by_policy {
            return Ok(());
        }
        let why = match before {
            PreviousDirective::Value(before) if !is_harmless => {
                format!("it had {}", format_redacted_directive_value(directive, &before))
            }
            _ => self.data_holder.clone().unwrap_or_else(|| "it may already hold data".to_owned()),
        };
        Err(Withheld { why, is_adoptable })
    }

    fn read_previous_directive(&self, server: &Container, directive: &str) -> PreviousDirective {
        let before = self.old.and_then(|old| old.servers().find(|before| before.name == server.name));
        let Some(config) = before.and_then(|before| before.config.as_ref()) else { return PreviousDirective::Unseen };
        match config.directive(directive) {
            Fact::Set(setting) if directive == MAXMEMORY && size::parse_redis_size(&setting.value) == Some(0) => {
                PreviousDirective::Unset
            }
            Fact::Set(setting) => PreviousDirective::Value(setting.value),
            Fact::Unset => PreviousDirective::Unset,
            Fact::Unknown(_) => PreviousDirective::Unseen,
        }
    }
}

impl PreviousDirective {
    fn is_unset(&self) -> bool {
        matches!(self, Self::Unset)
    }

    /// Returns true if `new_value` equals the directive's previous value, or is a higher maxmemory.
    fn is_kept_or_raised_by(&self, directive: &str, new_value: &str) -> bool {
        matches!(self, Self::Value(old_value) if is_same_value_or_higher_maxmemory(directive, old_value, new_value))
    }
}

/// Returns true if a server is known to have no maxmemory, or a maxmemory of 0.
pub(crate) fn has_no_maxmemory(server: &Container) -> bool {
    let maxmemory = server.config.as_ref().map(|config| &config.maxmemory);
    maxmemory.is_some_and(|fact| fact.is_unset() || fact.value().is_some_and(|setting| setting.value == 0))
}

/// Returns false if the server is known to start empty: it is standalone, and has no volume that outlives the Pod.
pub(crate) fn may_load_data_at_startup(workload: &Workload, server: &Container) -> bool {
    has_lasting_volume(server) || workload.topology != Topology::Standalone
}

/// Returns false if the server is known to have no volume that outlives its Pod.
pub(crate) fn has_lasting_volume(server: &Container) -> bool {
    let is_empty = match server.storage.as_ref().map(|storage| &storage.volume) {
        Some(Fact::Set(volume)) => matches!(volume.source, VolumeSource::EmptyDir | VolumeSource::Memory),
        Some(Fact::Unset) => true,
        Some(Fact::Unknown(_)) | None => false,
    };
    !is_empty
}

/// Returns true if the new value of a directive equals the old value, or is a higher maxmemory.
fn is_same_value_or_higher_maxmemory(directive: &str, old_value: &str, new_value: &str) -> bool {
    if directive != MAXMEMORY {
        return old_value.eq_ignore_ascii_case(new_value);
    }
    let sizes = size::parse_redis_size(old_value).zip(size::parse_redis_size(new_value));
    sizes.is_some_and(|(old_value, new_value)| old_value <= new_value)
}

/// Formats a directive's value for a message. Only a maxmemory is shown, as a size; any other value is replaced by
/// "another", because it may come from a looked-up object.
fn format_redacted_directive_value(directive: &str, value: &str) -> String {
    let size = size::parse_redis_size(value).filter(|_| directive == MAXMEMORY);
    size.map_or_else(|| "another".to_owned(), size::format_redis_size)
}
