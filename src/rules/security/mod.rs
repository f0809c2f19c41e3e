//! Rules on passwords, open commands and images.

mod auth_missing;
mod dangerous_commands_open;
mod image_gone;
mod image_known_rce;
mod image_tag_mutable;
mod password_in_plain_text;

use super::harm::Harm;
use super::input::Input;
use super::registry::Entry;

/// The rules of this group, in the order of every table that we print.
pub(crate) const RULES: &[Entry] = &[
    Entry::with_scene::<auth_missing::AuthMissing>()
        .reads(Input::Password)
        .widened_by(auth_missing::is_added)
        .with_values(auth_missing::in_values),
    Entry::with_scene::<password_in_plain_text::PasswordInPlainText>(),
    Entry::new::<dangerous_commands_open::DangerousCommandsOpen>(),
    Entry::new::<image_tag_mutable::ImageTagMutable>(),
    Entry::with_scene::<image_gone::ImageGone>()
        .widened_by(image_gone::is_added)
        .leads_to(Harm::FailedPull)
        .with_values(image_gone::in_values),
    Entry::with_scene::<image_known_rce::ImageKnownRce>().widened_by(image_known_rce::is_added),
];
