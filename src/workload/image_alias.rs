//! Private images that a policy declares to behave as public ones. A workload is read with the public names in their place.

use std::sync::Arc;

use serde_json::Value;

use super::detect::{is_other_program, is_server_name};
use super::flavours::is_known_image;
use super::image::{image_name, split_image, tag_numbers};
use super::model::{Container, Workload};
use super::reading::Reading;
use super::role::Role;
use crate::kubernetes::{Kind, ObjectRef, Pointer, json, list, text};

/// The source of aliases: the policies in force.
pub(crate) trait ImageAliases {
    /// The public image that an image of this workload behaves as.
    fn find_alias(&self, object: &Value, image: &str) -> Option<String>;
}

/// Publishers who build images of their own, with other entrypoints.
const OTHER_MAKERS: [&str; 4] = ["opstree", "chainguard", "dhi.io", "ubuntu"];

/// Guesses the public image that the private one of a server or Sentinel is a copy of. Only a person can confirm that.
pub(crate) fn guess_original(container: &Container, object: &Value) -> Option<String> {
    let may_serve = match container.role {
        Role::Server | Role::Sentinel => true,
        Role::Unknown => is_server_name(image_name(&container.image)),
        _ => false,
    };
    container.at.find(object).filter(|_| may_serve).and_then(guess_by_signs)
}

fn guess_by_signs(container: &Value) -> Option<String> {
    let image = text(container, "/image");
    if is_known_image(image) || is_other_program(image) || image.split('/').any(|part| OTHER_MAKERS.contains(&part)) {
        return None;
    }
    let words: Vec<&str> = image_name(image).split(['-', '_', '.']).collect();
    let has = |word: &str| words.iter().any(|one| one.trim_end_matches(|letter: char| letter.is_ascii_digit()) == word);
    let product = ["redis", "valkey", "keydb"].into_iter().find(|product| has(product))?;
    let original = match product {
        _ if has_signs_of_bitnami(container) => {
            let part = ["cluster", "sentinel"].into_iter().find(|part| has(part));
            format!("bitnami/{product}{}", part.map(|part| format!("-{part}")).unwrap_or_default())
        }
        _ if has("sentinel") => return None,
        "redis" if has("stack") && has("server") => "redis/redis-stack-server".to_owned(),
        "redis" if has("stack") => "redis/redis-stack".to_owned(),
        "redis" if has("photon") => "goharbor/redis-photon".to_owned(),
        "redis" => "redis".to_owned(),
        "valkey" if has("bundle") => "valkey/valkey-bundle".to_owned(),
        "valkey" => "valkey/valkey".to_owned(),
        _ => "eqalpha/keydb".to_owned(),
    };
    // A company's own numbering must not be taken for an old server with known flaws.
    let has_own_number = tag_numbers(image).next().is_some_and(|major| !(5..100).contains(&major));
    let original = if has_own_number { format!("{original}:latest") } else { original };
    (is_known_image(&original) && split_image(image).0 != split_image(&original).0).then_some(original)
}

fn has_signs_of_bitnami(container: &Value) -> bool {
    // Their tags end like `-debian-12-r0`.
    let tag = split_image(text(container, "/image")).1.unwrap_or_default();
    let has_their_tag = tag.split_once("-debian-").is_some_and(|(_, end)| end.contains("-r"));
    has_their_tag || json::mentions_any(container, &["bitnami", "BITNAMI_", "ALLOW_EMPTY_PASSWORD"])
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

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_original_is_guessed_from_the_name_and_the_container() {
        for (image, mount, expected) in [
            ("images.example.com/docker-remote/redis:7.4.1", "/data", Some("redis")),
            ("images.example.com:5000/mirrored-library-redis@sha256:0a", "/data", Some("redis")),
            ("images.example.com/redis:1.4.0", "/data", Some("redis:latest")),
            ("images.example.com/redis:2026.1", "/data", Some("redis:latest")),
            ("images.example.com/redis:7.4.1", "/bitnami/redis/data", Some("bitnami/redis")),
            ("images.example.com/redis-cluster:7.4.1", "/bitnami/redis/data", Some("bitnami/redis-cluster")),
            ("images.example.com/redis:7.4.1-debian-12-r0", "/data", Some("bitnami/redis")),
            ("quay.io/opstree/redis:v7.0.15", "/data", None),
            ("images.example.com/valkey:8.1", "/data", Some("valkey/valkey")),
            ("images.example.com/redis-stack-server:7.4.0-v1", "/data", Some("redis/redis-stack-server")),
            ("images.example.com/library/redis:7.4.1", "/data", None),
            ("images.example.com/redis-exporter:1", "/data", None),
            ("images.example.com/cache:7", "/data", None),
        ] {
            let container = json!({"image": image, "volumeMounts": [{"mountPath": mount}]});
            assert_eq!(guess_by_signs(&container).as_deref(), expected, "{image}");
        }
    }
}
