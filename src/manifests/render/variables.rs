//! The variables of a Flux Kustomization's `postBuild`. One that is not known stays a placeholder.

use std::collections::BTreeMap;

use serde_json::Value;

use super::layer::scalar;
use super::obstacle::Obstacle;

/// The label or annotation that exempts an object, as Kustomize prints it.
const DISABLED: &str = "kustomize.toolkit.fluxcd.io/substitute: disabled";
/// Bounds the text: a long value may be used very often.
const MAX_TEXT: usize = 256 << 20;

#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Variables {
    /// `None` for a variable of a Secret.
    values: BTreeMap<String, Option<String>>,
    /// True if a source was not found, so that any variable may be set.
    pub(super) is_open: bool,
}

impl Variables {
    /// Sets the members of a map, over earlier ones.
    pub(super) fn set_all(&mut self, values: &Value) {
        for (name, value) in values.as_object().into_iter().flatten() {
            self.values.insert(name.clone(), scalar(value).map(|text| text.replace('\n', "")));
        }
    }

    /// Marks the keys of a Secret as set. Its values are never read.
    pub(super) fn hide_all(&mut self, secret: &Value) {
        for data in ["data", "stringData"].iter().filter_map(|key| secret.get(key)?.as_object()) {
            self.values.extend(data.keys().map(|name| (name.clone(), None)));
        }
    }

    /// Fills in the documents of a rendering.
    pub(super) fn substitute(&self, text: &str) -> Result<String, Obstacle> {
        let mut filled = String::with_capacity(text.len());
        for document in text.split_inclusive("\n---\n") {
            let mut rest = document;
            let is_disabled = document.lines().any(|line| line.trim() == DISABLED);
            while !is_disabled && let Some((before, after)) = rest.split_once("${") {
                filled.push_str(before);
                rest = after;
                // `$${X}` is the way to write `${X}`.
                if before.ends_with('$') {
                    filled.push('{');
                } else if let Some((value, after)) = self.expand(after) {
                    filled.push_str(value);
                    rest = after;
                } else {
                    filled.push_str("${");
                }
                if filled.len() > MAX_TEXT {
                    return Err(Obstacle::Failed(format!("its variables expand to more than {} MiB", MAX_TEXT >> 20)));
                }
            }
            filled.push_str(rest);
        }
        Ok(filled)
    }

    /// Reads `NAME}` or `NAME:=default}`, and returns the value with the text after the brace.
    fn expand<'a>(&'a self, text: &'a str) -> Option<(&'a str, &'a str)> {
        let (name, rest) = text.split_at(text.find(|c: char| !c.is_ascii_alphanumeric() && c != '_')?);
        let (operation, after) = rest.split_at(rest.find(['}', '$', '\n'])?);
        let after = after.strip_prefix('}')?;
        let default = [":=", ":-", "="].iter().find_map(|sign| operation.strip_prefix(sign));
        let value = match (self.values.get(name), default) {
            (_, None) if !operation.is_empty() => return None,
            (Some(Some(value)), Some(default)) if value.is_empty() => default,
            (Some(value), _) => value.as_deref()?,
            (None, Some(default)) if !self.is_open => default,
            (None, _) => return None,
        };
        Some((value, after))
    }
}
