//! Attributes the model of an operator's child workload to the custom resource that the user wrote.

use super::fact::Fact;
use super::model::Workload;
use crate::kubernetes::{Kind, ObjectRef, Place};

impl Workload {
    /// Makes reports point to an operator's custom resource instead of its child workload. `to_resource_place` maps the
    /// place that sets a value, such as maxmemory, to the matching place in the custom resource.
    pub(crate) fn attribute_to_operator_resource(
        &mut self,
        resource: ObjectRef,
        to_resource_place: &dyn Fn(&Place) -> Place,
    ) {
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
            *place = to_resource_place(place);
        }
        self.object = resource;
    }

    /// Returns true if the model describes a child workload of a Redis operator, and is reported under the name of the
    /// operator's custom resource.
    pub(crate) fn is_attributed_to_operator_resource(&self) -> bool {
        Kind::of(&self.object).is_some_and(Kind::is_redis_operator_custom_resource)
    }
}
