//! A configuration of which something is known from elsewhere than its text, or open although its text is seen.

use super::Config;
use crate::kubernetes::Place;
use crate::needs::Needs;
use crate::redis::Bytes;
use crate::workload::fact::{Fact, Setting};
use crate::workload::unknown_fact::{FactName, UnknownFact};

impl Config {
    /// Takes a directive as it is known to have been, unset where there is no value. What is no value of it changes nothing.
    pub(crate) fn assume(&mut self, name: &str, value: Option<&str>, origin: &Place) {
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
        self.directives.assumed.retain(|(assumed, _)| assumed != name);
        self.directives.assumed.push((name.to_owned(), text.into()));
    }

    /// Takes over from another configuration what is not known of maxmemory and its policy. True where maxmemory was not.
    pub(crate) fn fill_unknown(&mut self, other: &Self) -> bool {
        const POLICY: &str = "maxmemory-policy";
        if self.maxmemory_policy.is_unknown() {
            self.maxmemory_policy = other.maxmemory_policy.clone();
            self.directives.assumed.push((POLICY.to_owned(), other.directive(POLICY)));
        }
        let is_open = self.maxmemory.is_unknown();
        if is_open {
            self.maxmemory = other.maxmemory.clone();
        }
        is_open
    }

    /// Marks all values unknown, because the server is also configured elsewhere. Refused directives stay refused.
    pub(crate) fn leave_open(&mut self, needs: &Needs) {
        self.maxmemory = Fact::Unknown(needs.clone());
        self.maxmemory_policy = Fact::Unknown(needs.clone());
        self.persistence = Fact::Unknown(needs.clone());
        self.replica_buffer_bytes = None;
        self.unseen = Some(needs.clone());
        self.directives.hidden = Some(needs.clone());
        self.directives.assumed.clear();
        self.assumed.clear();
    }

    /// Makes an assumed fact unknown again, and with it the directives that have no field of their own.
    pub(crate) fn forget(&mut self, unknown: &UnknownFact) {
        let needs = unknown.needs.clone();
        match unknown.fact {
            FactName::MaxmemoryBytes => self.maxmemory = Fact::Unknown(needs.clone()),
            FactName::MaxmemoryPolicy => self.maxmemory_policy = Fact::Unknown(needs.clone()),
            FactName::Persistence => self.persistence = Fact::Unknown(needs.clone()),
            _ => {}
        }
        self.replica_buffer_bytes = None;
        self.directives.assumed.clear();
        self.directives.hidden = Some(needs);
    }
}
