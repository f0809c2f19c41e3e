//! Whether a server may be given a directive while its data set may be running.
//!
//! A lower maxmemory on live data evicts keys or refuses writes. So it is set where Plimsoll owned it and nobody has said
//! otherwise, or as far as the policy lets existing servers be brought under the line; else the finding says why not.

use super::context::{Context, Lifecycle};
use super::maxmemory::existing::Existing;
use super::maxmemory::size::{self, MAXMEMORY};
use super::withheld::Withheld;
use crate::workload::{Container, Fact};

/// What a server had of a directive before a request.
enum Before {
    /// Nothing, or a maxmemory of 0.
    Nothing,
    Value(String),
    Unseen,
}

impl Context<'_> {
    /// Whether a directive may be given to a server.
    ///
    /// # Errors
    /// Where data may be running that it could harm.
    pub(crate) fn check_data(&self, server: &Container, name: &str, value: &str) -> Result<(), Withheld> {
        if self.lifecycle == Lifecycle::Creating || self.owned.contains(&server.name, name) {
            return Ok(());
        }
        let before = self.before(server, name);
        let is_kept = before.is_kept_by(name, value);
        // A lower maxmemory is better than none.
        let is_only_bound = name == MAXMEMORY && is_unbounded(server);
        let is_owned_again =
            self.owned.is_waiting(&server.name, name) && (is_kept || before.is_nothing() || is_only_bound);
        // What goes with a maxmemory is given together with it: to evict keys is news to who had one before.
        let is_adoptable = name == MAXMEMORY || self.old.is_none() || self.before(server, MAXMEMORY).is_nothing();
        let is_given = match self.derivation.existing {
            Existing::Keep => false,
            Existing::Raise => name == MAXMEMORY && is_kept,
            Existing::AtRollout => is_adoptable,
        };
        if is_owned_again || is_given {
            return Ok(());
        }
        let why = match before {
            Before::Value(before) if !is_kept => format!("it had {}", show_value(name, &before)),
            _ => self.data_holder.clone().unwrap_or_else(|| "it may already hold data".to_owned()),
        };
        Err(Withheld { why, is_adoptable })
    }

    fn before(&self, server: &Container, name: &str) -> Before {
        let before = self.old.and_then(|old| old.servers().find(|before| before.name == server.name));
        let Some(config) = before.and_then(|before| before.config.as_ref()) else { return Before::Unseen };
        match config.directive(name) {
            Fact::Set(setting) if name == MAXMEMORY && size::of_directive(&setting.value) == Some(0) => Before::Nothing,
            Fact::Set(setting) => Before::Value(setting.value),
            Fact::Unset => Before::Nothing,
            Fact::Unknown(_) => Before::Unseen,
        }
    }
}

impl Before {
    fn is_nothing(&self) -> bool {
        matches!(self, Self::Nothing)
    }

    /// Whether a value takes nothing away from what there was.
    fn is_kept_by(&self, name: &str, value: &str) -> bool {
        matches!(self, Self::Value(before) if is_kept(name, before, value))
    }
}

/// Whether a server is known to have no maxmemory, or one of 0.
pub(crate) fn is_unbounded(server: &Container) -> bool {
    let maxmemory = server.config.as_ref().map(|config| &config.maxmemory);
    maxmemory.is_some_and(|fact| fact.is_unset() || fact.value().is_some_and(|setting| setting.value == 0))
}

/// Whether a value takes nothing away from the one before: a maxmemory that is no lower, else the same.
fn is_kept(name: &str, before: &str, value: &str) -> bool {
    if name != MAXMEMORY {
        return before.eq_ignore_ascii_case(value);
    }
    let sizes = size::of_directive(before).zip(size::of_directive(value));
    sizes.is_some_and(|(before, value)| before <= value)
}

/// A value as messages may show it: a number at most, since it may come from an object that was looked up.
fn show_value(name: &str, value: &str) -> String {
    let size = size::of_directive(value).filter(|_| name == MAXMEMORY);
    size.map_or_else(|| "another".to_owned(), size::directive)
}
