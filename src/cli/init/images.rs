//! Images that look like copies of public ones. Only the user's word makes them count as such.

use super::questions::{Questions, say, say_below};
use crate::cli::failure::Failure;
use crate::manifests::quote_toml;
use crate::policy::ImageAlias;
use crate::workload::split_image;

/// The private images of a repository.
pub(super) struct Images {
    declared: Vec<ImageAlias>,
    /// The guesses that nobody has confirmed.
    open: Vec<ImageAlias>,
}

impl Images {
    /// Lists the guesses that no flag covers, and asks about each.
    pub(super) fn ask(
        flags: &[ImageAlias],
        guesses: &[ImageAlias],
        questions: &mut Questions,
    ) -> Result<Self, Failure> {
        let mut images = Self { declared: flags.to_vec(), open: Vec::new() };
        let is_covered = |guess: &ImageAlias| {
            flags
                .iter()
                .any(|flag| flag.resolve(&guess.pattern).is_some() || split_image(&flag.pattern).0 == guess.pattern)
        };
        let guesses: Vec<&ImageAlias> = guesses.iter().filter(|guess| !is_covered(guess)).collect();
        if guesses.is_empty() {
            return Ok(images);
        }
        say("")?;
        say(
            "These images look like copies of public ones. Plimsoll relies on that only if you say so, because its arguments \
             would replace an image's own command:",
        )?;
        for guess in &guesses {
            say_below(&format!("{}: like {}", guess.pattern, guess.like))?;
        }
        for guess in guesses {
            match confirm(guess, questions)? {
                Some(alias) => images.declared.push(alias),
                None => images.open.push(guess.clone()),
            }
        }
        Ok(images)
    }

    pub(super) fn has_open(&self) -> bool {
        !self.open.is_empty()
    }

    /// Formats the sections of plimsoll.toml. Open guesses become comments.
    pub(super) fn format(&self) -> Vec<String> {
        let entry = |alias: &ImageAlias| {
            format!("[[image]]\nmatch = {}\nlike = {}", quote_toml(&alias.pattern), quote_toml(&alias.like))
        };
        let mut sections = Vec::new();
        for alias in &self.declared {
            sections.push(format!("# This image starts as the public one does.\n{}", entry(alias)));
        }
        for guess in &self.open {
            let lines = entry(guess).replace('\n', "\n# ");
            sections.push(format!("# If this image starts as the public one does, write this, and the same under `images` in the chart's values:\n# {lines}"));
        }
        sections
    }
}

/// Asks until the answer is yes, no or a public image. Enter is no.
fn confirm(guess: &ImageAlias, questions: &mut Questions) -> Result<Option<ImageAlias>, Failure> {
    let question = format!("Is {} a copy of {}? [yes, no, or the image that it copies]", guess.pattern, guess.like);
    while let Some(answer) = questions.read_answer(&question)? {
        let like = match answer.to_lowercase().as_str() {
            "y" | "yes" => guess.like.clone(),
            "n" | "no" => break,
            _ => answer,
        };
        match (ImageAlias { pattern: guess.pattern.clone(), like }).checked() {
            Ok(alias) => return Ok(Some(alias)),
            Err(error) => say(&format!("{error}."))?,
        }
    }
    Ok(None)
}
