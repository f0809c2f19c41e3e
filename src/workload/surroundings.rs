//! The inventory of objects around a workload, together with the cache of models.

use std::sync::Arc;

use serde_json::Value;

use super::image_alias::{ImageAliases, read_model_with_image_aliases};
use super::model::Workload;
use super::model_cache::ModelCache;
use super::reading::Reading;
use super::start::script_cache::ScriptCache;
use crate::budget::Budget;
use crate::kubernetes::{Inventory, Lookup, Search, Seen, SharedList};

/// The inventory of objects around a workload, together with the cache of models.
#[derive(Clone, Copy)]
pub struct Surroundings<'a> {
    /// The other objects that are known, such as ConfigMaps and Services.
    pub(crate) inventory: &'a dyn Inventory,
    cache: Option<&'a ModelCache>,
    aliases: Option<&'a dyn ImageAliases>,
}

impl<'a> Surroundings<'a> {
    /// Combines an inventory with a cache. Models in `cache` are not built again.
    #[must_use]
    pub fn new(inventory: &'a dyn Inventory, cache: &'a ModelCache) -> Self {
        Self { inventory, cache: Some(cache), aliases: None }
    }

    /// Returns these surroundings with aliases, by which a private image is read as the public image that it behaves
    /// like.
    pub(crate) fn with_image_aliases(self, aliases: Option<&'a dyn ImageAliases>) -> Self {
        Self { aliases, ..self }
    }

    /// Returns surroundings with another inventory, and the same cache and image aliases.
    #[must_use]
    pub(crate) fn with<'b>(&self, inventory: &'b dyn Inventory) -> Surroundings<'b>
    where
        'a: 'b,
    {
        Surroundings { inventory, cache: self.cache, aliases: self.aliases }
    }

    /// Returns the model of a workload, using this inventory and cache; `None` if the object is no Redis workload. See
    /// [`Workload::read`].
    #[must_use]
    pub(crate) fn read_workload(&self, object: &Arc<Value>) -> Option<Arc<Workload>> {
        self.read(object).workload()
    }

    /// Returns the model of an object to which fixes are being applied; `None` if the object is no Redis workload. The
    /// object is cloned only if its model is not cached.
    #[must_use]
    pub(crate) fn read_draft(&self, object: &Value) -> Option<Arc<Workload>> {
        let cache = if self.aliases.is_none() { self.cache } else { None };
        match cache.and_then(|cache| cache.find_cached_reading(object, self.inventory)) {
            Some(reading) => reading.workload(),
            None => self.read_workload(&Arc::new(object.clone())),
        }
    }

    /// Builds the model of an object or takes it from the cache, using this inventory and these image aliases.
    #[must_use]
    pub fn read(&self, object: &Arc<Value>) -> Reading {
        match self.aliases {
            Some(aliases) => {
                read_model_with_image_aliases(object, aliases, &|object| self.read_model_without_image_aliases(object))
            }
            None => self.read_model_without_image_aliases(object),
        }
    }

    pub(super) fn script_cache(&self) -> Option<&'a ScriptCache> {
        self.cache.map(|cache| &cache.scripts)
    }

    fn read_model_without_image_aliases(&self, object: &Arc<Value>) -> Reading {
        match self.cache {
            Some(cache) => cache
                .find_cached_reading(object, self.inventory)
                .unwrap_or_else(|| cache.build_and_cache_model(object, self.inventory)),
            None => Reading::of_object(object, self.inventory),
        }
    }
}

impl<'a> From<&'a dyn Inventory> for Surroundings<'a> {
    /// Wraps an inventory without a model cache.
    fn from(inventory: &'a dyn Inventory) -> Self {
        Self { inventory, cache: None, aliases: None }
    }
}

impl Inventory for Surroundings<'_> {
    fn look(&self, lookup: &Lookup) -> Seen<&[Arc<Value>]> {
        self.inventory.look(lookup)
    }

    fn search(&self, list: &Lookup, search: &Search) -> Seen<Vec<&Arc<Value>>> {
        self.inventory.search(list, search)
    }

    fn shared_list(&self, list: &Lookup) -> Option<&Arc<SharedList>> {
        self.inventory.shared_list(list)
    }

    fn budget(&self) -> Option<&Budget> {
        self.inventory.budget()
    }
}
