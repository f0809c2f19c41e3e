//! The knowledge about container images that simulating a startup needs. The `flavours` module provides it.

use serde_json::Value;

use crate::kubernetes::text_at;
use crate::shell::{ImageCommandBehaviour, PartialText, TextShape};

/// The built-in knowledge about container images and the scripts in them.
pub(crate) trait ImageKnowledge: Sync {
    /// Returns the working directory of an image, which applies if the manifest sets no `workingDir`; `None` if
    /// unknown.
    fn default_working_directory(&self, image: &str) -> Option<&'static str>;

    /// Some images skip their own start script if the container sets `args`. For such an image, returns a description,
    /// for messages, of the input that Plimsoll then lacks to know the server's configuration; `None` for other images.
    fn describe_missing_input_if_args_skip_start_script(&self, image: &str) -> Option<&'static str>;

    /// Returns the redis.conf text of a file that ships in the image, limited to the directives that rules read; `None`
    /// if the file is unknown.
    fn redis_conf_text_bundled_in_image(&self, image: &str, path: &str) -> Option<&'static str>;

    /// Returns true if Plimsoll knows every configuration file and environment variable that the container's image
    /// itself supplies; false if the image may bring others.
    fn knows_all_config_and_variables_of_image(&self, container: &Value) -> bool;

    /// Returns true if an image is known to have no file or folder at `path`.
    fn is_image_known_to_lack_path(&self, image: &str, path: &str) -> bool;

    /// Returns true if `path` is in a folder that is empty until this container's own startup writes to it.
    fn is_in_initially_empty_folder(&self, container: &Value, path: &str) -> bool;

    /// Returns true if an image is known to set no variable with this name.
    fn is_image_known_to_lack_variable(&self, image: &str, name: &str) -> bool;

    /// Returns the class of characters that the environment variable `name` can contain even if its value is unknown,
    /// judging by how the image's start scripts use that variable.
    fn possible_characters_of_variable(&self, container: &Value, name: &str) -> TextShape;

    /// Returns the effect of a program or shell function in the container's image; `None` if it is unknown.
    fn effect_of_image_command(
        &self,
        container: &Value,
        name: &str,
        arguments: &[PartialText],
    ) -> Option<ImageCommandBehaviour>;
}

/// Returns a container's working directory: its `workingDir`, else the image's default; `None` if unknown.
pub(super) fn resolve_working_directory<'a>(container: &'a Value, images: &dyn ImageKnowledge) -> Option<&'a str> {
    match text_at(container, "/workingDir") {
        "" => images.default_working_directory(text_at(container, "/image")),
        directory => directory.starts_with('/').then_some(directory),
    }
}
