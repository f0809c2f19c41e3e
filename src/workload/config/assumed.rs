//! Overrides values of a server's configuration, for example with those recorded at a rollout or found by a text
//! search, or marks them as unknown.

use super::Config;
use crate::kubernetes::Place;
use crate::needs::Needs;
use crate::redis::Bytes;
use crate::workload::fact::{Fact, Setting};
use crate::workload::unknown_fact::{FactName, UnknownFact};

impl Config {
    /// Overrides a directive with a value that does not come from the loaded configuration; `None` makes it unset. An
    /// invalid maxmemory is ignored.
    pub(crate) fn override_directive(&mut self, name: &str, value: Option<&str>, origin: &Place) {
        let text = value.map(|value| Setting { value: value.to_owned(), origin: origin.clone() });
        match name {
            "maxmemory" => {
                let bytes = value.map(|value| Bytes::parse(value.as_bytes())).transpose();
                let Ok(bytes) = bytes else { return };
                self.maxmemory = bytes.map(|bytes| Setting { value: bytes.0, origin: origin.clone() }).into();
            }
            "maxmemory-policy" => self.maxmemory_policy = text.clone().into(),
            _ => {}
        }
        self.directives.overrides.retain(|(assumed, _)| assumed != name);
        self.directives.overrides.push((name.to_owned(), text.into()));
    }

    /// Copies maxmemory and maxmemory-policy from `source`, each only if it is unknown in `self`. Returns true if
    /// maxmemory was unknown.
    pub(crate) fn fill_unknown_maxmemory_and_policy_reporting_if_maxmemory_filled(&mut self, source: &Self) -> bool {
        const POLICY: &str = "maxmemory-policy";
        if self.maxmemory_policy.is_unknown() {
            self.maxmemory_policy = source.maxmemory_policy.clone();
            self.directives.overrides.push((POLICY.to_owned(), source.directive(POLICY)));
        }
        let was_unknown = self.maxmemory.is_unknown();
        if was_unknown {
            self.maxmemory = source.maxmemory.clone();
        }
        was_unknown
    }

    /// Marks all values unknown, because the server is also configured elsewhere. Known configuration errors are kept.
    pub(crate) fn mark_all_values_unknown(&mut self, needs: &Needs) {
        self.maxmemory = Fact::Unknown(needs.clone());
        self.maxmemory_policy = Fact::Unknown(needs.clone());
        self.persistence = Fact::Unknown(needs.clone());
        self.replica_buffer_bytes = None;
        self.unseen = Some(needs.clone());
        self.directives.missing_input = Some(needs.clone());
        self.directives.overrides.clear();
        self.assumed.clear();
    }

    /// Makes the fact named by `unknown`, such as maxmemory, unknown. The replica buffer limit and every result of
    /// `Config::directive` become unknown too.
    pub(crate) fn make_fact_and_other_directives_unknown(&mut self, unknown: &UnknownFact) {
        let needs = unknown.needs.clone();
        match unknown.fact {
            FactName::MaxmemoryBytes => self.maxmemory = Fact::Unknown(needs.clone()),
            FactName::MaxmemoryPolicy => self.maxmemory_policy = Fact::Unknown(needs.clone()),
            FactName::Persistence => self.persistence = Fact::Unknown(needs.clone()),
            _ => {}
        }
        self.replica_buffer_bytes = None;
        self.directives.overrides.clear();
        self.directives.missing_input = Some(needs);
    }
}
