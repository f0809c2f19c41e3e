//! A workload that an operator makes, named after the resource that users write.

use super::fact::Fact;
use super::model::Workload;
use crate::kubernetes::{Kind, ObjectRef, Place};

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
        self.object = resource;
    }

    /// Returns true if it is named after an operator's resource.
    pub(crate) fn is_under_resource(&self) -> bool {
        Kind::of(&self.object).is_some_and(Kind::is_operator_resource)
    }
}
