//! Private images that look like copies of public images. Plimsoll treats them as copies only if the user confirms it.

use super::questions::{Prompter, print_indented, print_paragraph};
use crate::cli::failure::CliError;
use crate::manifests::quote_toml_string;
use crate::policy::ImageAlias;
use crate::workload::split_repository_and_tag;

/// The private images of a repository.
pub(super) struct PrivateImages {
    declared: Vec<ImageAlias>,
    /// The guessed image aliases that the user has not confirmed.
    unconfirmed: Vec<ImageAlias>,
}

impl PrivateImages {
    /// Prints the guessed image aliases that no `--image-like` covers, and asks the user to confirm each.
    pub(super) fn ask_to_confirm_guesses(
        declared_aliases: &[ImageAlias],
        guesses: &[ImageAlias],
        questions: &mut Prompter,
    ) -> Result<Self, CliError> {
        let mut images = Self { declared: declared_aliases.to_vec(), unconfirmed: Vec::new() };
        let is_covered = |guess: &ImageAlias| {
            declared_aliases.iter().any(|alias| {
                alias.public_image_if_pattern_matches(&guess.pattern).is_some()
                    || split_repository_and_tag(&alias.pattern).0 == guess.pattern
            })
        };
        let guesses: Vec<&ImageAlias> = guesses.iter().filter(|guess| !is_covered(guess)).collect();
        if guesses.is_empty() {
            return Ok(images);
        }
        print_paragraph("")?;
        print_paragraph(
            "These images look like copies of public ones. Plimsoll relies on that only if you say so, because its arguments \
             would replace an image's own command:",
        )?;
        for guess in &guesses {
            print_indented(&format!("{}: like {}", guess.pattern, guess.like))?;
        }
        for guess in guesses {
            match ask_to_confirm_image_alias(guess, questions)? {
                Some(alias) => images.declared.push(alias),
                None => images.unconfirmed.push(guess.clone()),
            }
        }
        Ok(images)
    }

    pub(super) fn has_unconfirmed_guesses(&self) -> bool {
        !self.unconfirmed.is_empty()
    }

    /// Formats the `[[image]]` sections of plimsoll.toml. Unconfirmed guesses are commented out.
    pub(super) fn format_toml_sections(&self) -> Vec<String> {
        let entry = |alias: &ImageAlias| {
            format!(
                "[[image]]\nmatch = {}\nlike = {}",
                quote_toml_string(&alias.pattern),
                quote_toml_string(&alias.like)
            )
        };
        let mut sections = Vec::new();
        for alias in &self.declared {
            sections.push(format!("# This image starts as the public one does.\n{}", entry(alias)));
        }
        for guess in &self.unconfirmed {
            let lines = entry(guess).replace('\n', "\n# ");
            sections.push(format!("# If this image starts as the public one does, write this, and the same under `images` in the chart's values:\n# {lines}"));
        }
        sections
    }
}

/// Asks if an image is a copy until the answer is yes, no or a public image. Returns `None` for no or an empty answer.
fn ask_to_confirm_image_alias(guess: &ImageAlias, questions: &mut Prompter) -> Result<Option<ImageAlias>, CliError> {
    let question = format!("Is {} a copy of {}? [yes, no, or the image that it copies]", guess.pattern, guess.like);
    while let Some(answer) = questions.ask_and_read_line(&question)? {
        let like = match answer.to_lowercase().as_str() {
            "y" | "yes" => guess.like.clone(),
            "n" | "no" => break,
            _ => answer,
        };
        match (ImageAlias { pattern: guess.pattern.clone(), like }).into_validated_or_error_message() {
            Ok(alias) => return Ok(Some(alias)),
            Err(error) => print_paragraph(&format!("{error}."))?,
        }
    }
    Ok(None)
}
