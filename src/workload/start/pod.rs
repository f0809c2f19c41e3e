//! The Pod template that containers are read from, with the objects around it.

use std::cell::RefCell;
use std::collections::{BTreeMap, HashMap};

use serde_json::Value;

use super::shell::text::Text;
use crate::budget::Meter;
use crate::kubernetes::{Inventory, Lookup, ObjectRef, Pointer, Seen, list, text};
use crate::workload::needs::Needs;

/// Work of looking at a field of an object.
pub(super) const WORK_OF_FIELD: usize = 32;
/// Work of finding an object that was looked up.
pub(super) const WORK_OF_LOOKUP: usize = 500;

/// Texts up to this size are copied as often as they are read.
const SMALL: usize = 256;

/// A Pod template and its surroundings: what all its containers share.
pub(crate) struct Pod<'a> {
    /// The object that holds the template.
    pub(crate) object: &'a Value,
    pub(crate) namespace: &'a str,
    pub(crate) template: &'a Value,
    /// Where the template stands in the object.
    pub(crate) template_at: Pointer,
    /// The volumes of the template, by name.
    pub(crate) volumes: BTreeMap<&'a str, &'a Value>,
    /// The indices of the object's claim templates, by name.
    pub(crate) claim_templates: BTreeMap<&'a str, usize>,
    /// The objects around it. Whatever is looked up here is something that the model needs.
    pub(crate) inventory: &'a dyn Inventory,
    /// The same objects, for what counts only where it is there for another reason: the model does not need it.
    pub(crate) beside: &'a dyn Inventory,
    /// What reading it has taken so far.
    pub(crate) meter: Meter,
    /// Long texts of objects that were read, by where they are in memory: containers share files.
    pub(crate) texts: RefCell<HashMap<*const u8, Text>>,
}

impl<'a> Pod<'a> {
    /// The volumes of a template, by name; the first of each name.
    pub(crate) fn volumes_of(template: &'a Value) -> BTreeMap<&'a str, &'a Value> {
        list(template, "/spec/volumes").iter().rev().map(|volume| (text(volume, "/name"), volume)).collect()
    }

    /// The indices of the claim templates of a StatefulSet, by name; the first of each name.
    pub(crate) fn claim_templates_of(object: &'a Value) -> BTreeMap<&'a str, usize> {
        let templates = list(object, "/spec/volumeClaimTemplates").iter().enumerate().rev();
        templates.map(|(index, template)| (text(template, "/metadata/name"), index)).collect()
    }

    /// The volume of this name.
    pub(crate) fn volume(&self, name: &str) -> Option<&'a Value> {
        self.volumes.get(name).copied()
    }

    /// Whether a claim template of a StatefulSet has this name: it wins over a volume.
    pub(crate) fn has_claim_template(&self, name: &str) -> bool {
        self.claim_templates.contains_key(name)
    }

    /// A text of an object, as scripts read it; unknown where there is no room for it.
    pub(crate) fn read_text(&self, text: &'a str) -> Text {
        let mut texts = self.texts.borrow_mut();
        if let Some(known) = texts.get(&text.as_ptr()).filter(|known| known.size() == text.len()) {
            return known.clone();
        }
        if !self.meter.keep(text.len()) {
            return Text::any(Needs::Budget);
        }
        let read = Text::from(text);
        if text.len() > SMALL {
            texts.insert(text.as_ptr(), read.clone());
        }
        read
    }

    /// What a ConfigMap of its namespace is called.
    pub(crate) fn config_map_ref(&self, name: &str) -> ObjectRef {
        ObjectRef::new("v1", "ConfigMap", self.namespace, name)
    }

    /// A ConfigMap of its namespace.
    pub(crate) fn config_map(&self, name: &str) -> Seen<&'a Value> {
        self.inventory.first(&Lookup::Object(self.config_map_ref(name)))
    }
}
