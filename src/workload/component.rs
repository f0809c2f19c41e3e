//! A workload that an operator makes, named after the resource that users write.

use super::fact::Fact;
use super::model::Workload;
use crate::kubernetes::{Kind, Lookup, ObjectRef, Place};

impl Workload {
    /// Renames the model after an operator's resource, for reports. `locate` translates the origins of its values.
    pub(crate) fn put_under(&mut self, resource: ObjectRef, locate: &dyn Fn(&Place) -> Place) {
        let mut places: Vec<&mut Place> = Vec::new();
        for config in self.containers.iter_mut().filter_map(|container| container.config.as_mut()) {
            if let Fact::Set(setting) = &mut config.maxmemory {
                places.push(&mut setting.origin);
            }
            if let Fact::Set(setting) = &mut config.maxmemory_policy {
                places.push(&mut setting.origin);
            }
            places.extend(config.problems.iter_mut().map(|problem| &mut problem.place));
        }
        if let Some(Fact::Set(quorum)) = self.sentinels.as_mut().map(|sentinels| &mut sentinels.quorum) {
            places.push(&mut quorum.origin);
        }
        for place in places {
            *place = locate(place);
        }
        // The struct is released and takes no new field, so the workload's own name becomes its last reference.
        let made = std::mem::replace(&mut self.object, resource);
        self.references.push(Lookup::Object(made));
    }

    /// The workload that the operator makes, after [`Workload::put_under`]; `None` for any other model.
    pub(crate) fn component(&self) -> Option<&ObjectRef> {
        Kind::of(&self.object).filter(|kind| kind.is_operator_resource())?;
        match self.references.last()? {
            Lookup::Object(made) => Some(made),
            Lookup::All(..) | Lookup::Pods(..) => None,
        }
    }

    /// The name in reports: `StatefulSet shop/cart`, or `RedisFailover shop/cart (rfr-cart)`.
    pub(crate) fn title(&self) -> String {
        match self.component() {
            Some(made) => format!("{} ({})", self.object, made.name),
            None => self.object.to_string(),
        }
    }
}
