//! The name of an image and the numbers of its tag.

/// The image's last path segment without tag and digest.
pub(crate) fn image_name(image: &str) -> &str {
    let image = image.split('@').next().unwrap_or(image);
    let name = image.rsplit('/').next().unwrap_or(image);
    name.split(':').next().unwrap_or_default()
}

/// The image without tag and digest, and its tag.
pub(crate) fn split_image(image: &str) -> (&str, Option<&str>) {
    let path = image.split('@').next().unwrap_or(image);
    match path.rsplit_once(':') {
        Some((repository, tag)) if !tag.contains('/') => (repository, Some(tag)),
        _ => (path, None),
    }
}

/// The numbers at the start of an image's tag: 7, 4 and 2 of `redis:7.4.2-alpine`.
pub(crate) fn tag_numbers(image: &str) -> impl Iterator<Item = u16> {
    let path = image.split('@').next().unwrap_or(image);
    let name = path.rsplit('/').next().unwrap_or(path);
    let tag = name.split_once(':').map_or("", |(_, tag)| tag);
    tag.split('-').next().unwrap_or(tag).split('.').map_while(|number| number.parse().ok())
}
