//! Private images that a policy declares to behave as public ones. A workload is read with the public names in their place.

use std::sync::Arc;

use serde_json::Value;

use super::detect::is_other_program;
use super::flavours::is_known_image;
use super::model::{Container, Workload};
use super::reading::Reading;
use crate::kubernetes::{Kind, ObjectRef, Pointer, list, text};

/// The source of aliases: the policies in force.
pub(crate) trait ImageAliases {
    /// The public image that an image of this workload behaves as.
    fn find_alias(&self, object: &Value, image: &str) -> Option<String>;
}

/// Reads an object with `read`, with aliases in the place of its images.
pub(super) fn read_with_aliases(
    object: &Arc<Value>,
    aliases: &dyn ImageAliases,
    read: &dyn Fn(&Arc<Value>) -> Reading,
) -> Reading {
    let Some(aliased) = replace_images(object, aliases) else { return read(object) };
    match (read(object), read(&Arc::new(aliased))) {
        (Reading::Workload(own), Reading::Workload(aliased)) if !hides_anything(&own, &aliased) => {
            restore_images(aliased, object)
        }
        // An alias is never an exemption. Its look-ups stay wanted, since their answers may show more.
        (Reading::Workload(mut own), aliased) => {
            let references = &mut Arc::make_mut(&mut own).references;
            references.extend_from_slice(aliased.references());
            references.sort();
            references.dedup();
            Reading::Workload(own)
        }
        (_, Reading::Workload(aliased)) => restore_images(aliased, object),
        (own, Reading::NotRedis) => own,
        (_, undecided) => undecided,
    }
}

/// A copy of a workload with aliases in the place of its images; `None` if none has one.
fn replace_images(object: &Value, aliases: &dyn ImageAliases) -> Option<Value> {
    let template = Pointer::new(Kind::of(&ObjectRef::of(object))?.template?);
    let mut copy: Option<Value> = None;
    for field in ["/spec/containers", "/spec/initContainers"] {
        for (index, container) in list(template.find(object)?, field).iter().enumerate() {
            let image = text(container, "/image");
            // A pattern such as `team/redis*` matches the exporter too, and our options would stop that.
            if is_known_image(image) || is_other_program(image) {
                continue;
            }
            let Some(alias) = aliases.find_alias(object, image) else { continue };
            let at = template.join(field).key(index).key("image");
            *copy.get_or_insert_with(|| object.clone()).pointer_mut(at.as_str())? = alias.into();
        }
    }
    copy
}

/// Whether the aliases take away a server, a Sentinel or a maxmemory that is seen without them.
fn hides_anything(own: &Workload, aliased: &Workload) -> bool {
    let has_maxmemory =
        |container: &Container| container.config.as_ref().is_some_and(|config| config.maxmemory.value().is_some());
    own.containers.iter().zip(&aliased.containers).any(|(own, aliased)| {
        (own.role.is_redis() && aliased.role != own.role) || (has_maxmemory(own) && !has_maxmemory(aliased))
    })
}

/// Puts the images back as they are written.
fn restore_images(mut workload: Arc<Workload>, object: &Value) -> Reading {
    for container in &mut Arc::make_mut(&mut workload).containers {
        if let Some(written) = container.at.find(object) {
            text(written, "/image").clone_into(&mut container.image);
        }
    }
    Reading::Workload(workload)
}
