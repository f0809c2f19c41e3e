//! The security rules, which check passwords, dangerous commands and images.

mod auth_missing;
mod dangerous_commands_open;
mod image_gone;
mod image_known_rce;
mod image_tag_mutable;
mod password_in_plain_text;

use super::define::registry::Entry;

/// The security rules, in the order in which every printed table lists them.
pub(crate) const RULES: &[Entry] = &[
    Entry::for_scene_rule::<auth_missing::AuthMissing>(),
    Entry::for_scene_rule::<password_in_plain_text::PasswordInPlainText>(),
    Entry::for_model_rule::<dangerous_commands_open::DangerousCommandsOpen>(),
    Entry::for_model_rule::<image_tag_mutable::ImageTagMutable>(),
    Entry::for_scene_rule::<image_gone::ImageGone>(),
    Entry::for_scene_rule::<image_known_rce::ImageKnownRce>(),
];
