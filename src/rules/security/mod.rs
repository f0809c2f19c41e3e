//! The security rules, which check passwords, dangerous commands and images.

mod auth_missing;
mod dangerous_commands_open;
mod image_gone;
mod image_known_rce;
mod image_tag_mutable;
mod password_in_plain_text;

use super::registry::Entry;

/// The security rules, in the order in which every printed table lists them.
pub(crate) const RULES: &[Entry] = &[
    Entry::with_scene::<auth_missing::AuthMissing>(),
    Entry::with_scene::<password_in_plain_text::PasswordInPlainText>(),
    Entry::with_model::<dangerous_commands_open::DangerousCommandsOpen>(),
    Entry::with_model::<image_tag_mutable::ImageTagMutable>(),
    Entry::with_scene::<image_gone::ImageGone>(),
    Entry::with_scene::<image_known_rce::ImageKnownRce>(),
];
