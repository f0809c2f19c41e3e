//! Stores owned directives as the last words of an environment variable that the image's entrypoint appends to the
//! Redis command line.

use serde_json::{Value, json};

use super::directive::Directive;
use super::list::insert_into_list;
use super::tail::{DirectiveSyntax, Tail};
use crate::kubernetes::Pointer;
use crate::patch::edit::{self, TreeError};
use crate::redis::{HIDDEN, Passwords, arguments_may_set_directive, may_hold_password};

static EMPTY: Value = Value::String(String::new());

/// Returns the user's text in a variable as a mark records it. If it may hold a password, only its trailing white space
/// is kept: the variable itself still has the rest.
pub(crate) fn hide_password_in_original(original: Value) -> Value {
    match original.as_str() {
        Some(text) if !text.starts_with(HIDDEN) && may_hold_password(&Passwords::default(), &original) => {
            format!("{HIDDEN}{}", &text[text.trim_end().len()..]).into()
        }
        _ => original,
    }
}

/// Reverses [`hide_password_in_original`]; `None` if `original` is not hidden.
fn restore_hidden_original(original: Option<&Value>, users_text: &str) -> Option<Value> {
    let end = original?.as_str()?.strip_prefix(HIDDEN).filter(|end| end.trim().is_empty())?;
    Some(format!("{}{end}", users_text.trim_end()).into())
}

/// An environment variable of a container, with the owned directives in its value.
pub(crate) struct EnvVariable<'a> {
    pub(crate) container: &'a Pointer,
    pub(crate) name: &'a str,
    pub(crate) owned: &'a [Directive<'a>],
}

impl EnvVariable<'_> {
    /// Appends a directive to the variable's value, and creates the variable if it is missing.
    pub(crate) fn append_directive(&self, object: &mut Value, directive: Directive) -> Result<(), TreeError> {
        let option = DirectiveSyntax::Options.format_directive(directive);
        if let Some((index, old_value)) = self.find_index_and_value(object) {
            // A YAML block scalar ends in a line break, and some entrypoints ignore any text after a line break.
            let text = old_value.as_str().unwrap_or_default().trim_end();
            let joined = if text.is_empty() { option } else { format!("{text} {option}") };
            return self.write_value(object, index, joined);
        }
        insert_into_list(object, &self.container.key("env"), usize::MAX, json!({"name": self.name, "value": option}))
    }

    /// Restores a directive, unless the variable uses `valueFrom`. A missing variable is created at `env_index_if_missing`, its
    /// index in the stored object's `env`.
    pub(crate) fn append_directive_unless_value_from(
        &self,
        object: &mut Value,
        env_index_if_missing: Option<usize>,
        directive: Directive,
    ) -> Result<(), TreeError> {
        match self.find_index_and_value(object) {
            Some((index, _)) if self.uses_value_from(object, index) => Ok(()),
            Some(_) => self.append_directive(object, directive),
            None => {
                let entry = json!({"name": self.name, "value": DirectiveSyntax::Options.format_directive(directive)});
                insert_into_list(object, &self.container.key("env"), env_index_if_missing.unwrap_or(usize::MAX), entry)
            }
        }
    }

    /// Returns true if `env` lacks the variable, and a new or changed `envFrom` may set it. Restoring the owned `env`
    /// entry would then hide the value from `envFrom`.
    pub(crate) fn may_be_set_by_changed_env_from(
        &self,
        object: &Value,
        stored_object_and_container: (&Value, &Pointer),
    ) -> bool {
        let sources = |object, container: &Pointer| container.key("envFrom").find(object)?.as_array();
        let current_sources = sources(object, self.container).filter(|sources| !sources.is_empty());
        self.find_index_and_value(object).is_none()
            && current_sources.is_some()
            && current_sources != sources(stored_object_and_container.0, stored_object_and_container.1)
    }

    /// Returns the index of the variable in the container's `env`; `None` if the variable is missing.
    pub(crate) fn find_index_in_env(&self, object: &Value) -> Option<usize> {
        self.find_index_and_value(object).map(|(index, _)| index)
    }

    /// Returns the index of a directive among the owned directives at the end of the value; `None` if it is absent.
    pub(crate) fn find_index_among_owned_directives(&self, object: &Value, directive: Directive) -> Option<usize> {
        let tail = self.split_trailing_directives(object).filter(|tail| tail.contains_directive(directive))?;
        tail.find_directive_index(directive.name)
    }

    /// Returns true if the variable has the option `--<name>`, whether Plimsoll or the user wrote it.
    pub(crate) fn has_option_named(&self, object: &Value, name: &str) -> bool {
        let value = self.find_index_and_value(object).and_then(|(_, value)| value.as_str()).unwrap_or_default();
        arguments_may_set_directive(value.split_whitespace(), name)
    }

    /// Returns the variable's value without the owned directives; `None` if there is no such variable.
    pub(crate) fn read_value_without_owned_directives(&self, object: &Value) -> Option<Value> {
        let (_, value) = self.find_index_and_value(object)?;
        let Some(mut tail) = self.split_trailing_directives(object) else { return Some(value.clone()) };
        let owned: Vec<Directive> =
            self.owned.iter().copied().filter(|owned| tail.contains_directive(*owned)).collect();
        if owned.is_empty() {
            return Some(value.clone());
        }
        for owned in owned {
            tail.remove_directive(owned.name);
        }
        Some(Value::from(tail.format_whole_text()))
    }

    /// Returns true if the user's text in the variable still equals `original_value`, the value from before Plimsoll added
    /// directives. `original_value` is `None` if the variable did not exist.
    /// `stored_text` stands in for an original that is hidden.
    pub(crate) fn is_users_text_unchanged(
        &self,
        object: &Value,
        original_value: Option<&Value>,
        stored_text: &str,
    ) -> bool {
        let restored = restore_hidden_original(original_value, stored_text);
        let original_value = restored.as_ref().or(original_value);
        let users_text = self.read_value_without_owned_directives(object);
        if !self.has_any_owned_directive(object) {
            return users_text.as_ref() == original_value;
        }
        // Appending directives loses trailing whitespace, and the difference between an empty and a missing variable.
        let [users_text, was] =
            [users_text.as_ref(), original_value].map(|value| value.and_then(Value::as_str).unwrap_or_default());
        users_text.trim_end() == was.trim_end()
    }

    /// Removes a directive. If the value is then empty, also removes the variable, unless `original_value` shows that the user had
    /// declared an empty variable.
    pub(crate) fn remove_directive(&self, object: &mut Value, directive: Directive, original_value: Option<&Value>) {
        let Some(index) = self.find_index_in_env(object) else { return };
        let Some(mut tail) = self.split_trailing_directives(object) else { return };
        tail.remove_directive(directive.name);
        let text = tail.format_whole_text();
        let is_last = !self.owned.iter().any(|owned| tail.find_directive_index(owned.name).is_some());
        let restored = if is_last { restore_hidden_original(original_value, &text) } else { None };
        let original_text =
            restored.as_ref().or(original_value).and_then(Value::as_str).filter(|was| was.trim_end() == text);
        if text.is_empty() && self.uses_value_from(object, index) {
            // A merge puts the user's new `valueFrom` beside the owned `value`.
            edit::remove(object, &self.container.key("env").key(index).key("value"));
        } else if text.is_empty() && original_value.is_none_or(|was| was != "") {
            edit::remove(object, &self.container.key("env").key(index));
        } else {
            // This can't fail, because the `env` entry was just found.
            let _ = self.write_value(object, index, original_text.unwrap_or(&text).to_owned());
        }
    }

    /// Changes the value of an existing directive.
    pub(crate) fn set_directive_value(&self, object: &mut Value, directive: Directive, new_value: &str) {
        let Some(index) = self.find_index_in_env(object) else { return };
        let Some(mut tail) = self.split_trailing_directives(object).filter(|tail| tail.contains_directive(directive))
        else {
            return;
        };
        tail.replace_directive(Directive { value: new_value, ..directive });
        let text = tail.format_whole_text();
        // This can't fail, because the `env` entry was just found.
        let _ = self.write_value(object, index, text);
    }

    fn find_index_and_value<'o>(&self, object: &'o Value) -> Option<(usize, &'o Value)> {
        let list = self.container.key("env").find(object)?.as_array()?;
        let index = list.iter().rposition(|entry| entry.get("name").and_then(Value::as_str) == Some(self.name))?;
        let entry = list.get(index)?;
        // Kubernetes treats a missing `value` as an empty string.
        let fallback = if entry.get("valueFrom").is_some() { &Value::Null } else { &EMPTY };
        Some((index, entry.get("value").filter(|value| !value.is_null()).unwrap_or(fallback)))
    }

    fn split_trailing_directives<'o>(&self, object: &'o Value) -> Option<Tail<'o>> {
        let (_, value) = self.find_index_and_value(object)?;
        Some(Tail::split_off_trailing_directives(DirectiveSyntax::Options, value.as_str()?, self.owned))
    }

    fn has_any_owned_directive(&self, object: &Value) -> bool {
        self.split_trailing_directives(object)
            .is_some_and(|tail| self.owned.iter().any(|owned| tail.contains_directive(*owned)))
    }

    fn write_value(&self, object: &mut Value, env_index: usize, text: String) -> Result<(), TreeError> {
        edit::set(object, &self.container.key("env").key(env_index).key("value"), Value::from(text)).map(drop)
    }

    fn uses_value_from(&self, object: &Value, env_index: usize) -> bool {
        let value_from = self.container.key("env").key(env_index).key("valueFrom");
        value_from.find(object).is_some_and(|value_from| !value_from.is_null())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_variable_without_a_value_counts_as_empty() {
        let container = Pointer::new("");
        let variable = EnvVariable { container: &container, name: "FLAGS", owned: &[] };
        let read_users_value = |entry: Value| variable.read_value_without_owned_directives(&json!({"env": [entry]}));
        assert_eq!(read_users_value(json!({"name": "FLAGS"})), Some(json!("")));
        assert_eq!(read_users_value(json!({"name": "FLAGS", "value": null})), Some(json!("")));
        assert_eq!(read_users_value(json!({"name": "FLAGS", "valueFrom": {"secretKeyRef": {}}})), Some(Value::Null));
        assert_eq!(read_users_value(json!({"name": "OTHER"})), None);
    }
}
