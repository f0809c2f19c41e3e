//! Implements a policy's `spec.images`, which maps private images and mirrors to the public images that they behave as.

use std::fmt;
use std::str::FromStr;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::kubernetes::quote_for_shell;
use crate::workload::{is_known_server_or_sentinel_image, split_repository_and_tag};
use crate::yaml::{Diagnostic, Path};

/// The maximum number of `spec.images` entries in a policy, because each is tried on every container of a request.
pub(super) const MAX_IMAGES: usize = 64;

/// The maximum length of an image reference that is matched against `spec.images`: a name of 255 characters with a tag
/// and a digest.
const MAX_IMAGE_REFERENCE_BYTES: usize = 512;

/// A private image or a mirror, and the public image that it behaves as.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ImageAlias {
    /// The image as manifests write it, with or without its tag; `*` matches any text: `registry.example.com/team/redis*`.
    #[serde(rename = "match")]
    #[schemars(length(min = 1, max = MAX_IMAGE_REFERENCE_BYTES))]
    pub(crate) pattern: String,
    /// The public image whose entrypoint and configuration it has, such as `redis`, `valkey/valkey` or `bitnami/redis`.
    /// Without a tag, the private image's tag is taken for the version.
    #[schemars(length(min = 1, max = MAX_IMAGE_REFERENCE_BYTES))]
    pub(crate) like: String,
}

impl ImageAlias {
    /// Returns the public image that a private image behaves as; `None` if the pattern does not match.
    pub(crate) fn public_image_if_pattern_matches(&self, image: &str) -> Option<String> {
        if image.len() > MAX_IMAGE_REFERENCE_BYTES {
            return None;
        }
        let (repository, tag) = split_repository_and_tag(image);
        let tagged = image.split('@').next().unwrap_or(image);
        if ![repository, tagged, image].iter().any(|text| matches_wildcard_pattern(&self.pattern, text)) {
            return None;
        }
        Some(match (split_repository_and_tag(&self.like), tag) {
            ((like, None), Some(tag)) => format!("{like}:{tag}"),
            _ => self.like.clone(),
        })
    }

    /// Returns this image alias if its pattern and its public image are valid, and otherwise the first error's message.
    pub(crate) fn into_validated_or_error_message(self) -> Result<Self, String> {
        let pattern_error = self
            .error_message_if_pattern_is_invalid()
            .map(|error| format!("`{}`: {error}", self.pattern.escape_debug()));
        pattern_error.or_else(|| self.error_message_if_public_image_is_unknown()).map_or(Ok(self), Err)
    }

    /// Formats the alias as an `--image-like` option for a command line.
    pub(crate) fn format_as_image_like_cli_option(&self) -> String {
        format!("--image-like {}", quote_for_shell(&self.to_string()))
    }

    fn error_message_if_pattern_is_invalid(&self) -> Option<String> {
        if let Some(letter) = self.pattern.chars().find(|letter| *letter != '*' && !is_image_reference_char(*letter)) {
            let letter = letter.escape_debug();
            return Some(format!("`{letter}` is in no image's name; the only wildcard is `*`"));
        }
        let (repository, _) = split_repository_and_tag(&self.pattern);
        let name = repository.rsplit('/').next().unwrap_or(repository);
        if name.chars().all(|letter| letter == '*') {
            let example = "registry.example.com/team/redis*";
            return Some(format!("would take images of any name for Redis; write a part of the name: {example}"));
        }
        let is_known = !self.pattern.contains('*')
            && is_known_server_or_sentinel_image(&self.pattern)
            && !crate::workload::may_have_outdated_alias(&self.pattern);
        is_known.then(|| format!("Plimsoll knows `{}` and always reads it as itself; leave it out", self.pattern))
    }

    fn error_message_if_public_image_is_unknown(&self) -> Option<String> {
        const EXAMPLES: &str = "redis, valkey/valkey, bitnami/redis, bitnami/valkey, bitnami/redis-cluster, \
            redis/redis-stack-server, eqalpha/keydb, goharbor/redis-photon or quay.io/sclorg/redis-7-c9s";
        if self.like.chars().all(is_image_reference_char) && is_known_server_or_sentinel_image(&self.like) {
            return None;
        }
        let like = self.like.escape_debug();
        Some(format!("`{like}` is not a Redis image that Plimsoll knows; write one such as {EXAMPLES}"))
    }
}

/// Parses `IMAGE=PUBLIC`, the value of `--image-like`.
impl FromStr for ImageAlias {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (pattern, like) =
            text.split_once('=').ok_or("write IMAGE=PUBLIC, as in registry.example.com/redis=redis")?;
        Self { pattern: pattern.to_owned(), like: like.to_owned() }.into_validated_or_error_message()
    }
}

impl fmt::Display for ImageAlias {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}={}", self.pattern, self.like)
    }
}

/// Reports the errors in `spec.images` that the schema can't detect: bad or repeated patterns, and unknown images.
pub(super) fn validate_image_aliases(images: &[ImageAlias], field_path: &Path, diagnostics: &mut Vec<Diagnostic>) {
    for (index, alias) in images.iter().enumerate() {
        let is_repeated = images.iter().take(index).any(|earlier| earlier.pattern == alias.pattern);
        let repeated = is_repeated.then(|| "is in an earlier entry too, and the first match counts".to_owned());
        for (field, message) in [
            ("match", alias.error_message_if_pattern_is_invalid().or(repeated)),
            ("like", alias.error_message_if_public_image_is_unknown()),
        ] {
            diagnostics.extend(message.map(|message| Diagnostic::new(field_path.index(index).key(field), message)));
        }
    }
}

fn is_image_reference_char(character: char) -> bool {
    character.is_ascii_alphanumeric() || "._-/:@".contains(character)
}

/// Returns true if the whole text matches a pattern in which `*` stands for any text.
fn matches_wildcard_pattern(pattern: &str, text: &str) -> bool {
    let mut parts = pattern.split('*');
    let Some(mut rest) = parts.next().and_then(|first| text.strip_prefix(first)) else { return false };
    let Some(last) = parts.next_back() else { return rest.is_empty() };
    for part in parts {
        let Some((_, after)) = rest.split_once(part) else { return false };
        rest = after;
    }
    rest.ends_with(last)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn alias(pattern: &str, like: &str) -> ImageAlias {
        ImageAlias { pattern: pattern.to_owned(), like: like.to_owned() }
    }

    #[test]
    fn a_pattern_matches_the_whole_name_and_the_tag_is_kept() {
        for (pattern, like, image, expected) in [
            ("r.example/team/redis*", "redis", "r.example/team/redis:7.2.4", Some("redis:7.2.4")),
            ("r.example/team/redis*", "redis", "r.example/team/redis-fips", Some("redis")),
            ("r.example/team/redis", "redis:7.4", "r.example/team/redis:2026.1", Some("redis:7.4")),
            ("r.example:5000/cache", "valkey/valkey", "r.example:5000/cache:8@sha256:0a", Some("valkey/valkey:8")),
            ("r.example:5000/cache", "redis", "r.example:5000/cache@sha256:0a", Some("redis")),
            ("*/cache:7.*", "redis", "r.example/a/cache:7.2@sha256:0a", Some("redis:7.2")),
            ("*/cache:7.*", "redis", "r.example/a/cache:6.2", None),
            ("r.example/team/redis", "redis", "r.example/team/redis-ui:1", None),
            ("team/redis", "redis", "r.example/team/redis:1", None),
            ("r.example/re*redis", "redis", "r.example/redis", None),
        ] {
            assert_eq!(
                alias(pattern, like).public_image_if_pattern_matches(image).as_deref(),
                expected,
                "{pattern} {image}"
            );
        }
    }

    #[test]
    fn explains_each_invalid_alias() {
        for (pattern, like, expected) in [
            ("r.example/*", "redis", "would take images of any name"),
            ("*", "redis", "would take images of any name"),
            ("r.example/*:7", "redis", "would take images of any name"),
            ("r.example/redis[0-9]", "redis", "`[` is in no image's name"),
            ("redis:7", "bitnami/redis", "always reads it as itself"),
            ("r.example/cache", "nginx", "`nginx` is not a Redis image"),
            ("r.example/cache", "bitnami/redis-exporter", "is not a Redis image"),
            ("r.example/cache", "r.example/team/redis", "is not a Redis image"),
            ("r.example/cache", "redis:*", "is not a Redis image"),
        ] {
            let mut diagnostics = Vec::new();
            validate_image_aliases(&[alias(pattern, like)], &Path::root("images"), &mut diagnostics);
            assert!(
                matches!(&diagnostics[..], [diagnostic] if diagnostic.message.contains(expected)),
                "{pattern}: {diagnostics:?}"
            );
        }
    }

    #[test]
    fn every_example_of_the_error_is_accepted() {
        let error = alias("a", "nginx").error_message_if_public_image_is_unknown().unwrap();
        let examples = error.split_once("such as ").unwrap().1.replace(" or ", ", ");
        for like in examples.split(", ") {
            assert_eq!(alias("a", like).error_message_if_public_image_is_unknown(), None);
        }
    }
}
