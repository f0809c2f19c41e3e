//! Describes the effects of the shell scripts and functions inside Bitnami's images.
//!
//! Source: bitnami/containers, `prebuildfs/opt/bitnami/scripts` (`liblog.sh`, `libvalidations.sh`, `libos.sh`,
//! `libfile.sh`) and `rootfs/opt/bitnami/scripts` of redis, redis-cluster, redis-sentinel and valkey. The functions are
//! alike in the images of Redis 6.2 to 8.2 and Valkey 7.2 to 9.0.

use crate::needs::Needs;
use crate::shell::{ImageCommandBehaviour, PartialText, TextShape, UnknownPiece, base_name};

/// The folder that contains the scripts in Bitnami's images.
const SCRIPTS_FOLDER: &str = "/opt/bitnami/scripts/";

/// Returns the effect that the shell interpreter simulates for one of Bitnami's scripts or functions, such as starting
/// the server; `None` for other commands. The functions have generic names, such as `info`, so they are recognised only
/// in Bitnami's images.
pub(super) fn find_effect_of_bitnami_script_or_function(
    is_bitnami_image: bool,
    command_name: &str,
    arguments: &[PartialText],
) -> Option<ImageCommandBehaviour> {
    if let Some(path) = command_name.strip_prefix(SCRIPTS_FOLDER) {
        return find_effect_of_script(path);
    }
    if !is_bitnami_image {
        return None;
    }
    match command_name {
        // These helper functions print only to standard error.
        "info" | "warn" | "debug" | "error" | "log" | "stderr_print" | "debug_execute" | "ensure_dir_exists" => {
            Some(ImageCommandBehaviour::HasNoEffect)
        }
        "is_boolean_yes" => Some(ImageCommandBehaviour::ReturnsStatus(
            arguments.first().and_then(PartialText::as_known_str).map(is_truthy_value),
        )),
        "is_yes_no_value"
        | "is_true_false_value"
        | "is_empty_value"
        | "is_positive_int"
        | "validate_ipv4"
        | "is_hostname_resolved"
        | "is_mounted_dir_empty"
        | "is_dir_empty"
        | "am_i_root"
        | "is_file_writable" => Some(ImageCommandBehaviour::ReturnsStatus(None)),
        // `retry_while` repeats a command until it succeeds.
        "retry_while" => Some(ImageCommandBehaviour::EvaluatesArgument(1)),
        // The charts' start scripts define these functions, which print a node's port and the hash of its name.
        "get_port" | "host_id" => {
            Some(ImageCommandBehaviour::Prints(unknown_one_word_output_of_shell_function(command_name)))
        }
        "replace_in_file" => Some(ImageCommandBehaviour::ReplacesInFile),
        _ => None,
    }
}

fn find_effect_of_script(path_in_scripts_folder: &str) -> Option<ImageCommandBehaviour> {
    match base_name(path_in_scripts_folder) {
        // Sourcing a `lib*` script only defines functions.
        library if !path_in_scripts_folder.contains('/') && library.starts_with("lib") => {
            Some(ImageCommandBehaviour::HasNoEffect)
        }
        "entrypoint.sh" => Some(ImageCommandBehaviour::RunsArguments(1)),
        "run.sh" => Some(ImageCommandBehaviour::StartsServer),
        _ => None,
    }
}

fn unknown_one_word_output_of_shell_function(function_name: &str) -> PartialText {
    let mut line =
        PartialText::from(UnknownPiece::new(TextShape::Word, Needs::answer("what {} prints").with(function_name)));
    line.push_str("\n");
    line
}

/// Returns true if Bitnami's scripts treat a variable's value as "yes".
pub(super) fn is_truthy_value(value: &str) -> bool {
    value == "1" || value.eq_ignore_ascii_case("yes") || value.eq_ignore_ascii_case("true")
}
