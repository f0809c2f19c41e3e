//! Image aliases: a policy can declare that a private image behaves like a public image. The workload is then read with
//! the public name.

use std::sync::Arc;

use serde_json::Value;

use super::detect::{is_exporter_proxy_or_tool_image, name_suggests_only_a_redis_server};
use super::flavours::is_known_server_or_sentinel_image;
use super::image::{image_name, parse_tag_version_numbers, split_repository_and_tag};
use super::model::{Container, Workload};
use super::reading::Reading;
use super::role::Role;
use crate::kubernetes::{Kind, ObjectRef, Pointer, array_at, json, text_at};
use crate::redis::{HardenedImage, is_behind_docker_hub_proxy};

/// A source of image aliases, each of which declares that a private image behaves like a public image. The active
/// policies implement this trait.
pub(crate) trait ImageAliases {
    /// Returns the public image that a policy declares `image` to behave like in the workload `object`; `None` if no
    /// policy does.
    fn find_public_alias_for_image(&self, object: &Value, image: &str) -> Option<String>;
}

/// Publishers that build their own Redis images, whose entrypoints differ from those of the known images.
const PUBLISHERS_WITH_OWN_ENTRYPOINTS: [&str; 4] = ["opstree", "chainguard", "dhi.io", "ubuntu"];

/// Returns true for a known image that earlier releases needed an alias for. Settings with such an alias stay valid.
pub(crate) fn may_have_outdated_alias(image: &str) -> bool {
    HardenedImage::identify(image).is_some() || is_behind_docker_hub_proxy(image)
}

/// Returns true if an entry in `images` may make the container's maxmemory known.
pub(crate) fn depends_on_unknown_image(
    workload: &Workload,
    container: &Container,
    object: &Value,
    aliases: Option<&dyn ImageAliases>,
) -> bool {
    if is_known_server_or_sentinel_image(&container.image) {
        return false;
    }
    let depends_on_image = match (container.role, &container.config) {
        (Role::Server, Some(config)) => {
            config.maxmemory.needs().is_some_and(|needs| !needs.is_object() && !needs.is_unread_config())
        }
        (Role::Unknown, _) => {
            guess_public_image_behind_private_copy(container, object).is_some() || workload.servers().next().is_none()
        }
        _ => false,
    };
    depends_on_image
        && aliases.is_none_or(|aliases| aliases.find_public_alias_for_image(object, &container.image).is_none())
}

/// Guesses the public image, such as `redis`, of which a server's or Sentinel's private image is a copy; `None` if
/// there is no guess. The user has to confirm the guess.
pub(crate) fn guess_public_image_behind_private_copy(container: &Container, object: &Value) -> Option<String> {
    let may_serve = match container.role {
        Role::Server | Role::Sentinel => true,
        Role::Unknown => name_suggests_only_a_redis_server(image_name(&container.image)),
        _ => false,
    };
    if !may_serve {
        return None;
    }
    guess_public_original_of_private_image(container.at.find(object)?)
}

fn guess_public_original_of_private_image(container: &Value) -> Option<String> {
    let image = text_at(container, "/image");
    if is_known_server_or_sentinel_image(image)
        || is_exporter_proxy_or_tool_image(image)
        || image.split('/').any(|part| PUBLISHERS_WITH_OWN_ENTRYPOINTS.contains(&part))
    {
        return None;
    }
    let words: Vec<&str> = image_name(image).split(['-', '_', '.']).collect();
    let has = |word: &str| {
        words.iter().any(|candidate| candidate.trim_end_matches(|letter: char| letter.is_ascii_digit()) == word)
    };
    let product = ["redis", "valkey", "keydb"].into_iter().find(|product| has(product))?;
    // Chainguard also builds images that start as Bitnami's do.
    let hardened = guess_hardened_repository(image).filter(|_| !has("bitnami"));
    let original = match (product, hardened) {
        (_, Some(repository)) => {
            let is_other_build = ["sentinel", "cluster", "stack", "bundle", "iamguarded"].into_iter().any(has)
                || split_repository_and_tag(image).1.is_some_and(|tag| tag.contains("sentinel"));
            (!is_other_build).then(|| format!("{repository}/{product}"))?
        }
        _ if looks_like_bitnami_container(container) => {
            let part = ["cluster", "sentinel"].into_iter().find(|part| has(part));
            format!("bitnami/{product}{}", part.map(|part| format!("-{part}")).unwrap_or_default())
        }
        _ if has("sentinel") => return None,
        ("redis", _) if has("stack") && has("server") => "redis/redis-stack-server".to_owned(),
        ("redis", _) if has("stack") => "redis/redis-stack".to_owned(),
        ("redis", _) if has("photon") => "goharbor/redis-photon".to_owned(),
        ("redis", _) => "redis".to_owned(),
        ("valkey", _) if has("bundle") => "valkey/valkey-bundle".to_owned(),
        ("valkey", _) => "valkey/valkey".to_owned(),
        _ => "eqalpha/keydb".to_owned(),
    };
    // A major version outside 5 to 99 in the tag is taken for a company's own numbering, so that it is not mistaken for
    // an old Redis version with known flaws.
    let has_own_number = parse_tag_version_numbers(image).next().is_some_and(|major| !(5..100).contains(&major));
    let original = if has_own_number { format!("{original}:latest") } else { original };
    (is_known_server_or_sentinel_image(&original)
        && split_repository_and_tag(image).0 != split_repository_and_tag(&original).0)
        .then_some(original)
}

/// Returns the home of the hardened images that a name points to. Docker calls a mirror `ORGANIZATION/dhi-redis`, and
/// Chainguard's customers pull `cgr.dev/ORGANIZATION/redis`.
fn guess_hardened_repository(image: &str) -> Option<&'static str> {
    split_repository_and_tag(image).0.split(['/', '-', '_', '.']).find_map(|word| match word {
        "dhi" => Some("dhi.io"),
        "cgr" | "chainguard" => Some("cgr.dev/chainguard"),
        _ => None,
    })
}

fn looks_like_bitnami_container(container: &Value) -> bool {
    // Bitnami's image tags end in a suffix such as `-debian-12-r0`.
    let tag = split_repository_and_tag(text_at(container, "/image")).1.unwrap_or_default();
    let has_bitnami_tag = tag.split_once("-debian-").is_some_and(|(_, end)| end.contains("-r"));
    has_bitnami_tag || json::any_string_value_contains_any(container, &["bitnami", "BITNAMI_", "ALLOW_EMPTY_PASSWORD"])
}

/// Builds the model of an object with `read_model`, after replacing each private image by the public image that a
/// policy declares as its alias.
pub(super) fn read_model_with_image_aliases(
    object: &Arc<Value>,
    aliases: &dyn ImageAliases,
    read_model: &dyn Fn(&Arc<Value>) -> Reading,
) -> Reading {
    let Some(aliased) = copy_with_aliased_images(object, aliases) else { return read_model(object) };
    match (read_model(object), read_model(&Arc::new(aliased))) {
        (Reading::Workload(original), Reading::Workload(aliased))
            if !aliases_hide_server_or_maxmemory(&original, &aliased) =>
        {
            restore_manifest_image_names(aliased, object)
        }
        // An image alias must never exempt a workload from rules, so keep the model built without aliases. Add the
        // look-ups of the aliased model, whose results may reveal more.
        (Reading::Workload(mut original), aliased) => {
            let references = &mut Arc::make_mut(&mut original).references;
            references.extend_from_slice(aliased.references());
            references.sort();
            references.dedup();
            Reading::Workload(original)
        }
        (_, Reading::Workload(aliased)) => restore_manifest_image_names(aliased, object),
        (original, Reading::NotRedis) => original,
        (_, undecided) => undecided,
    }
}

/// Returns a copy of a workload object with each image replaced by its alias; `None` if no image has an alias.
fn copy_with_aliased_images(object: &Value, aliases: &dyn ImageAliases) -> Option<Value> {
    let template = Pointer::new(Kind::of(&ObjectRef::of(object))?.template?);
    let mut copy: Option<Value> = None;
    for field in ["/spec/containers", "/spec/initContainers"] {
        for (index, container) in array_at(template.find(object)?, field).iter().enumerate() {
            let image = text_at(container, "/image");
            // Known images are never aliased. A pattern such as `team/redis*` matches an exporter's image too, and the
            // exporter would break if Plimsoll gave it a server's options.
            if is_known_server_or_sentinel_image(image) || is_exporter_proxy_or_tool_image(image) {
                continue;
            }
            let Some(alias) = aliases.find_public_alias_for_image(object, image) else { continue };
            let at = template.join(field).key(index).key("image");
            *copy.get_or_insert_with(|| object.clone()).pointer_mut(at.as_str())? = alias.into();
        }
    }
    copy
}

/// Returns true if the model built with image aliases lacks a server, a Sentinel or a maxmemory that the model built
/// without them has.
fn aliases_hide_server_or_maxmemory(original: &Workload, aliased: &Workload) -> bool {
    let has_maxmemory =
        |container: &Container| container.config.as_ref().is_some_and(|config| config.maxmemory.value().is_some());
    original.containers.iter().zip(&aliased.containers).any(|(original, aliased)| {
        (original.role.is_redis() && aliased.role != original.role)
            || (has_maxmemory(original) && !has_maxmemory(aliased))
    })
}

/// Sets each container's image in the model back from its public alias to the name in the manifest.
fn restore_manifest_image_names(mut workload: Arc<Workload>, object: &Value) -> Reading {
    for container in &mut Arc::make_mut(&mut workload).containers {
        if let Some(written) = container.at.find(object) {
            text_at(written, "/image").clone_into(&mut container.image);
        }
    }
    Reading::Workload(workload)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn guesses_the_public_image_from_the_name_and_the_mounts() {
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
            ("cgr.dev/example.com/valkey:9.1", "/data", Some("cgr.dev/chainguard/valkey")),
            ("images.example.com/cgr.dev/example.com/redis-fips:8", "/data", Some("cgr.dev/chainguard/redis")),
            ("images.example.com/chainguard-remote/redis", "/data", Some("cgr.dev/chainguard/redis")),
            ("cgr.dev/example.com/redis-bitnami:8", "/data", Some("bitnami/redis")),
            ("cgr.dev/example.com/redis-iamguarded:8", "/data", None),
            ("images.example.com/dhi/redis:8.8", "/bitnami/redis/data", Some("dhi.io/redis")),
            ("example/dhi-valkey:9.1-dev", "/data", Some("dhi.io/valkey")),
            ("example/dhi-valkey:9.1-sentinel", "/data", None),
            ("example/dhi-keydb:6", "/data", None),
            ("images.example.com/gandhi/redis:8.8", "/data", Some("redis")),
        ] {
            let container = json!({"image": image, "volumeMounts": [{"mountPath": mount}]});
            assert_eq!(guess_public_original_of_private_image(&container).as_deref(), expected, "{image}");
        }
    }
}
