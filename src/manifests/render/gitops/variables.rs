//! Substitutes the `postBuild` variables of a Flux Kustomization. A variable with an unknown value stays as `${NAME}`.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::kubernetes::ObjectRef;
use crate::manifests::render::obstacle::RenderError;
use crate::manifests::render::trace::layer::{YamlLayer, scalar_to_string};
use crate::workload::UndefinedVariable;

/// The label or annotation that exempts an object from Flux's variable substitution, as Kustomize prints it.
const SUBSTITUTION_DISABLED: &str = "kustomize.toolkit.fluxcd.io/substitute: disabled";
/// The maximum size of a rendering after substitution. A long value that is used very often could otherwise exhaust
/// memory.
const MAX_EXPANDED_BYTES: usize = 256 << 20;

#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct FluxVariables {
    /// The value of each variable by name; `None` if the value comes from a Secret.
    values: BTreeMap<String, Option<String>>,
    /// True if a ConfigMap or Secret of `substituteFrom` was not found, so that any variable may be set.
    pub(crate) has_unknown_source: bool,
    /// True if a parent Flux Kustomization may patch in `substituteFrom` entries that were not applied here.
    pub(crate) may_inherit: bool,
}

/// The output of Kustomize after the substitution of Flux's variables.
pub(crate) struct SubstitutedRendering {
    pub(crate) text: String,
    /// The variables without a value. They stay in the text, because some versions of Flux replace them with an empty
    /// string and others fail the build.
    pub(crate) undefined: Vec<UndefinedVariable>,
    pub(crate) has_hidden_variables: bool,
}

impl FluxVariables {
    /// Returns true if it is certain that no variable is set.
    pub(crate) fn is_certainly_empty(&self) -> bool {
        self.values.is_empty() && !self.has_unknown_source
    }

    /// Sets one variable for each entry of the map `values`, and overwrites earlier variables of the same name.
    pub(crate) fn set_from_map(&mut self, values: &Value) {
        for (name, value) in values.as_object().into_iter().flatten() {
            self.values.insert(name.clone(), scalar_to_string(value).map(|text| text.replace('\n', "")));
        }
    }

    /// Records each key of a Secret as a variable that is set to an unknown value. The Secret's values are never read.
    pub(crate) fn set_secret_keys_as_unknown(&mut self, secret: &Value) {
        for data in ["data", "stringData"].iter().filter_map(|key| secret.get(key)?.as_object()) {
            self.values.extend(data.keys().map(|name| (name.clone(), None)));
        }
    }

    /// Replaces the `${NAME}` variables in every YAML document of a rendering.
    pub(crate) fn substitute_in_rendering(&self, text: &str) -> Result<SubstitutedRendering, RenderError> {
        let mut filled = String::with_capacity(text.len());
        let mut undefined = Vec::new();
        for document in text.split_inclusive("\n---\n") {
            let start = filled.len();
            let mut names = BTreeSet::new();
            let mut rest = document;
            let is_disabled = document.lines().any(|line| line.trim() == SUBSTITUTION_DISABLED);
            while !is_disabled && let Some((before, after)) = rest.split_once('$') {
                filled.push_str(before);
                let expression = after.strip_prefix('{');
                if let Some((value, after)) =
                    expression.and_then(|expression| self.expand_leading_variable_and_return_rest(expression))
                {
                    filled.push_str(value);
                    rest = after;
                } else {
                    names.extend(
                        expression.and_then(|expression| self.leading_variable_name_if_certainly_undefined(expression)),
                    );
                    filled.push('$');
                    // In Flux's syntax, `$$` is the escape for a literal `$`.
                    rest = after.strip_prefix('$').unwrap_or(after);
                }
                if filled.len() > MAX_EXPANDED_BYTES {
                    return Err(RenderError::Failed(format!(
                        "its variables expand to more than {} MiB",
                        MAX_EXPANDED_BYTES >> 20
                    )));
                }
            }
            filled.push_str(rest);
            if !names.is_empty()
                && let Some(object) = YamlLayer::parse_documents(&filled[start..], "".into()).first()
            {
                let object = Some(ObjectRef::of(&object.value));
                undefined.extend(
                    names.into_iter().map(|name| UndefinedVariable { name: name.to_owned(), object: object.clone() }),
                );
            }
        }
        let has_hidden_variables =
            self.has_unknown_source || self.may_inherit || self.values.values().any(Option::is_none);
        Ok(SubstitutedRendering { text: filled, undefined, has_hidden_variables })
    }

    /// Returns the variable name at the start of `expression`, if that variable certainly has neither a value nor a
    /// default.
    fn leading_variable_name_if_certainly_undefined<'a>(&self, expression: &'a str) -> Option<&'a str> {
        let (name, rest) = expression.split_at(expression.find(|c: char| !c.is_ascii_alphanumeric() && c != '_')?);
        let has_default = rest.trim_start_matches(':').starts_with(['=', '-', '+', '?']);
        let may_be_set = self.has_unknown_source || self.may_inherit || self.values.contains_key(name);
        if name.is_empty() || has_default || may_be_set { None } else { Some(name) }
    }

    /// Parses a Flux variable, `NAME}` or `NAME:=default}`, at the start of `text`. Returns its value and the text
    /// after the brace; `None` if the value is unknown or undefined.
    fn expand_leading_variable_and_return_rest<'a>(&'a self, text: &'a str) -> Option<(&'a str, &'a str)> {
        let (name, rest) = text.split_at(text.find(|c: char| !c.is_ascii_alphanumeric() && c != '_')?);
        let (operation, after) = rest.split_at(rest.find(['}', '$', '\n'])?);
        let after = after.strip_prefix('}')?;
        // Unlike a shell, Flux treats the text after each of these operators as a default value.
        let default = [":=", ":-", ":?", ":+", "="].iter().find_map(|operator| operation.strip_prefix(operator));
        let value = match (self.values.get(name), default) {
            (_, None) if !operation.is_empty() => return None,
            (Some(Some(value)), Some(default)) if value.is_empty() => default,
            (Some(value), _) => value.as_deref()?,
            (None, Some(default)) if !self.has_unknown_source => default,
            (None, _) => return None,
        };
        Some((value, after))
    }
}
