//! The objects around a workload, with what was read of workloads before.

use std::sync::Arc;

use serde_json::Value;

use super::image_alias::{ImageAliases, read_with_aliases};
use super::model::Workload;
use super::model_cache::ModelCache;
use super::reading::Reading;
use crate::budget::Budget;
use crate::kubernetes::{Inventory, Lookup, Seen};

/// The objects around a workload, with what was read of workloads before.
#[derive(Clone, Copy)]
pub struct Surroundings<'a> {
    /// The objects.
    pub inventory: &'a dyn Inventory,
    cache: Option<&'a ModelCache>,
    aliases: Option<&'a dyn ImageAliases>,
}

impl<'a> Surroundings<'a> {
    /// These objects. Models in `cache` are not read again.
    #[must_use]
    pub fn new(inventory: &'a dyn Inventory, cache: &'a ModelCache) -> Self {
        Self { inventory, cache: Some(cache), aliases: None }
    }

    /// The same, with private images read as the public ones that they behave as.
    pub(crate) fn with_aliases(self, aliases: Option<&'a dyn ImageAliases>) -> Self {
        Self { aliases, ..self }
    }

    /// Other objects in the place of these.
    #[must_use]
    pub fn with<'b>(&self, inventory: &'b dyn Inventory) -> Surroundings<'b>
    where
        'a: 'b,
    {
        Surroundings { inventory, cache: self.cache, aliases: self.aliases }
    }

    /// The model of a workload among these objects; see [`Workload::read`].
    #[must_use]
    pub fn read_workload(&self, object: &Arc<Value>) -> Option<Arc<Workload>> {
        self.read(object).workload()
    }

    /// The same for an object that is still being changed. It is copied only where its model is not cached.
    #[must_use]
    pub fn read_draft(&self, object: &Value) -> Option<Arc<Workload>> {
        match self.cache.filter(|_| self.aliases.is_none()).and_then(|cache| cache.recall(object, self.inventory)) {
            Some(reading) => reading.workload(),
            None => self.read_workload(&Arc::new(object.clone())),
        }
    }

    /// What reading an object among these comes to.
    #[must_use]
    pub fn read(&self, object: &Arc<Value>) -> Reading {
        match self.aliases {
            Some(aliases) => read_with_aliases(object, aliases, &|object| self.read_as_written(object)),
            None => self.read_as_written(object),
        }
    }

    fn read_as_written(&self, object: &Arc<Value>) -> Reading {
        match self.cache {
            Some(cache) => cache.recall(object, self.inventory).unwrap_or_else(|| cache.read(object, self.inventory)),
            None => Reading::of_object(object, self.inventory),
        }
    }
}

impl<'a> From<&'a dyn Inventory> for Surroundings<'a> {
    /// These objects, without a model cache.
    fn from(inventory: &'a dyn Inventory) -> Self {
        Self { inventory, cache: None, aliases: None }
    }
}

impl Inventory for Surroundings<'_> {
    fn look(&self, lookup: &Lookup) -> Seen<&[Arc<Value>]> {
        self.inventory.look(lookup)
    }

    fn budget(&self) -> Option<&Budget> {
        self.inventory.budget()
    }
}
