//! The variables of a Flux Kustomization's `postBuild`. One that is not known stays a placeholder.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::kubernetes::ObjectRef;
use crate::manifests::render::obstacle::Obstacle;
use crate::manifests::render::trace::layer::{Layer, scalar};
use crate::workload::UndefinedVariable;

/// The label or annotation that exempts an object, as Kustomize prints it.
const DISABLED: &str = "kustomize.toolkit.fluxcd.io/substitute: disabled";
/// Bounds the text: a long value may be used very often.
const MAX_TEXT: usize = 256 << 20;

#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Variables {
    /// `None` for a variable of a Secret.
    values: BTreeMap<String, Option<String>>,
    /// True if a source was not found, so that any variable may be set.
    pub(crate) is_open: bool,
    /// True if a parent Kustomization may add sources that were not applied here.
    pub(crate) may_inherit: bool,
}

/// A rendering with its variables filled in.
pub(crate) struct Substituted {
    pub(crate) text: String,
    /// These stay in the text: some versions of Flux empty them, and others refuse the build.
    pub(crate) undefined: Vec<UndefinedVariable>,
    pub(crate) has_hidden_variables: bool,
}

impl Variables {
    /// Returns true if it is certain that no variable is set.
    pub(crate) fn is_empty(&self) -> bool {
        self.values.is_empty() && !self.is_open
    }

    /// Sets the members of a map, over earlier ones.
    pub(crate) fn set_all(&mut self, values: &Value) {
        for (name, value) in values.as_object().into_iter().flatten() {
            self.values.insert(name.clone(), scalar(value).map(|text| text.replace('\n', "")));
        }
    }

    /// Marks the keys of a Secret as set. Its values are never read.
    pub(crate) fn hide_all(&mut self, secret: &Value) {
        for data in ["data", "stringData"].iter().filter_map(|key| secret.get(key)?.as_object()) {
            self.values.extend(data.keys().map(|name| (name.clone(), None)));
        }
    }

    /// Fills in the documents of a rendering.
    pub(crate) fn substitute(&self, text: &str) -> Result<Substituted, Obstacle> {
        let mut filled = String::with_capacity(text.len());
        let mut undefined = Vec::new();
        for document in text.split_inclusive("\n---\n") {
            let start = filled.len();
            let mut names = BTreeSet::new();
            let mut rest = document;
            let is_disabled = document.lines().any(|line| line.trim() == DISABLED);
            while !is_disabled && let Some((before, after)) = rest.split_once('$') {
                filled.push_str(before);
                let expression = after.strip_prefix('{');
                if let Some((value, after)) = expression.and_then(|expression| self.expand(expression)) {
                    filled.push_str(value);
                    rest = after;
                } else {
                    names.extend(expression.and_then(|expression| self.find_undefined(expression)));
                    filled.push('$');
                    // `$$` is the way to write `$`.
                    rest = after.strip_prefix('$').unwrap_or(after);
                }
                if filled.len() > MAX_TEXT {
                    return Err(Obstacle::Failed(format!("its variables expand to more than {} MiB", MAX_TEXT >> 20)));
                }
            }
            filled.push_str(rest);
            if !names.is_empty()
                && let Some(object) = Layer::of_text(&filled[start..], "".into()).first()
            {
                let object = Some(ObjectRef::of(&object.value));
                undefined.extend(
                    names.into_iter().map(|name| UndefinedVariable { name: name.to_owned(), object: object.clone() }),
                );
            }
        }
        let has_hidden_variables = self.is_open || self.may_inherit || self.values.values().any(Option::is_none);
        Ok(Substituted { text: filled, undefined, has_hidden_variables })
    }

    /// Returns the name at the start of an expression, if it certainly has neither a value nor a default.
    fn find_undefined<'a>(&self, expression: &'a str) -> Option<&'a str> {
        let (name, rest) = expression.split_at(expression.find(|c: char| !c.is_ascii_alphanumeric() && c != '_')?);
        let has_default = rest.trim_start_matches(':').starts_with(['=', '-', '+', '?']);
        let may_be_set = self.is_open || self.may_inherit || self.values.contains_key(name);
        if name.is_empty() || has_default || may_be_set { None } else { Some(name) }
    }

    /// Reads `NAME}` or `NAME:=default}`, and returns the value with the text after the brace.
    fn expand<'a>(&'a self, text: &'a str) -> Option<(&'a str, &'a str)> {
        let (name, rest) = text.split_at(text.find(|c: char| !c.is_ascii_alphanumeric() && c != '_')?);
        let (operation, after) = rest.split_at(rest.find(['}', '$', '\n'])?);
        let after = after.strip_prefix('}')?;
        // Unlike a shell, Flux takes the text after each of these for a default.
        let default = [":=", ":-", ":?", ":+", "="].iter().find_map(|sign| operation.strip_prefix(sign));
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
