//! Parses a container image reference into its name, its tag and the tag's version numbers.

/// Returns the last path segment of an image reference, without tag and digest.
pub(crate) fn image_name(image: &str) -> &str {
    let image = image.split('@').next().unwrap_or(image);
    let name = image.rsplit('/').next().unwrap_or(image);
    name.split(':').next().unwrap_or_default()
}

/// Splits an image reference into its repository and its tag, and drops the digest.
pub(crate) fn split_repository_and_tag(image: &str) -> (&str, Option<&str>) {
    let path = image.split('@').next().unwrap_or(image);
    match path.rsplit_once(':') {
        Some((repository, tag)) if !tag.contains('/') => (repository, Some(tag)),
        _ => (path, None),
    }
}

/// Returns the version numbers at the start of an image's tag, such as 7, 4 and 2 for `redis:7.4.2-alpine`.
pub(crate) fn parse_tag_version_numbers(image: &str) -> impl Iterator<Item = u16> {
    let path = image.split('@').next().unwrap_or(image);
    let name = path.rsplit('/').next().unwrap_or(path);
    let tag = name.split_once(':').map_or("", |(_, tag)| tag);
    tag.split('-').next().unwrap_or(tag).split('.').map_while(|number| number.parse().ok())
}
