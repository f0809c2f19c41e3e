//! Stores owned directives as the last words of an environment variable that the image's entrypoint appends to the
//! Redis command line.

use serde_json::{Value, json};

use super::directive::Directive;
use super::list::insert;
use super::tail::{Form, Tail};
use crate::kubernetes::Pointer;
use crate::patch::edit::{self, TreeError};
use crate::redis::has_option;

static EMPTY: Value = Value::String(String::new());

/// An environment variable of a container, with the owned directives in its value.
pub(crate) struct Variable<'a> {
    pub(crate) container: &'a Pointer,
    pub(crate) name: &'a str,
    pub(crate) owned: &'a [Directive<'a>],
}

impl Variable<'_> {
    /// Appends a directive to the variable's value, and creates the variable if it is missing.
    pub(crate) fn append(&self, object: &mut Value, directive: Directive) -> Result<(), TreeError> {
        let option = Form::Words.write(directive);
        if let Some((index, old_value)) = self.find(object) {
            // A YAML block scalar ends in a line break, and some entrypoints ignore any text after a line break.
            let text = old_value.as_str().unwrap_or_default().trim_end();
            let joined = if text.is_empty() { option } else { format!("{text} {option}") };
            return self.write(object, index, joined);
        }
        insert(object, &self.container.key("env"), usize::MAX, json!({"name": self.name, "value": option}))
    }

    /// Restores a directive, unless the variable uses `valueFrom`. A missing variable is created at `stored_index`, its
    /// index in the stored object's `env`.
    pub(crate) fn put_back(
        &self,
        object: &mut Value,
        stored_index: Option<usize>,
        directive: Directive,
    ) -> Result<(), TreeError> {
        match self.find(object) {
            Some((index, _)) if self.comes_from_elsewhere(object, index) => Ok(()),
            Some(_) => self.append(object, directive),
            None => {
                let entry = json!({"name": self.name, "value": Form::Words.write(directive)});
                insert(object, &self.container.key("env"), stored_index.unwrap_or(usize::MAX), entry)
            }
        }
    }

    /// Returns true if `env` lacks the variable, and a new or changed `envFrom` may set it. Restoring the owned `env`
    /// entry would then hide the value from `envFrom`.
    pub(crate) fn is_given_anew(&self, object: &Value, stored: (&Value, &Pointer)) -> bool {
        let sources = |object, container: &Pointer| container.key("envFrom").find(object)?.as_array();
        let current_sources = sources(object, self.container).filter(|sources| !sources.is_empty());
        self.find(object).is_none() && current_sources.is_some() && current_sources != sources(stored.0, stored.1)
    }

    /// Returns the index of the variable in the container's `env`; `None` if the variable is missing.
    pub(crate) fn index(&self, object: &Value) -> Option<usize> {
        self.find(object).map(|(index, _)| index)
    }

    /// Returns the index of a directive among the owned directives at the end of the value; `None` if it is absent.
    pub(crate) fn position(&self, object: &Value, directive: Directive) -> Option<usize> {
        let tail = self.tail(object).filter(|tail| tail.holds(directive))?;
        tail.position(directive.name)
    }

    /// Returns true if the variable has the option `--<name>`, whether Plimsoll or the user wrote it.
    pub(crate) fn is_occupied(&self, object: &Value, name: &str) -> bool {
        let value = self.find(object).and_then(|(_, value)| value.as_str()).unwrap_or_default();
        has_option(value.split_whitespace(), name)
    }

    /// Returns the variable's value without the owned directives; `None` if there is no such variable.
    pub(crate) fn users_word(&self, object: &Value) -> Option<Value> {
        let (_, value) = self.find(object)?;
        let Some(mut tail) = self.tail(object) else { return Some(value.clone()) };
        let owned: Vec<Directive> = self.owned.iter().copied().filter(|owned| tail.holds(*owned)).collect();
        if owned.is_empty() {
            return Some(value.clone());
        }
        for owned in owned {
            tail.remove(owned.name);
        }
        Some(Value::from(tail.text()))
    }

    /// Returns true if the user's text in the variable still equals `was`, the value from before Plimsoll added
    /// directives. `was` is `None` if the variable did not exist.
    pub(crate) fn is_users_as_before(&self, object: &Value, was: Option<&Value>) -> bool {
        let users_text = self.users_word(object);
        if !self.holds_any(object) {
            return users_text.as_ref() == was;
        }
        // Appending directives loses trailing whitespace, and the difference between an empty and a missing variable.
        let [users_text, was] =
            [users_text.as_ref(), was].map(|value| value.and_then(Value::as_str).unwrap_or_default());
        users_text.trim_end() == was.trim_end()
    }

    /// Removes a directive. If the value is then empty, also removes the variable, unless `was` shows that the user had
    /// declared an empty variable.
    pub(crate) fn take_out(&self, object: &mut Value, directive: Directive, was: Option<&Value>) {
        let Some(index) = self.index(object) else { return };
        let Some(mut tail) = self.tail(object) else { return };
        tail.remove(directive.name);
        let text = tail.text();
        let original_text = was.and_then(Value::as_str).filter(|was| was.trim_end() == text);
        if text.is_empty() && was.is_none_or(|was| was != "") {
            edit::remove(object, &self.container.key("env").key(index));
        } else {
            // This can't fail, because the `env` entry was just found.
            let _ = self.write(object, index, original_text.unwrap_or(&text).to_owned());
        }
    }

    /// Changes the value of an existing directive.
    pub(crate) fn rewrite(&self, object: &mut Value, directive: Directive, new_value: &str) {
        let Some(index) = self.index(object) else { return };
        let Some(mut tail) = self.tail(object).filter(|tail| tail.holds(directive)) else { return };
        tail.rewrite(Directive { value: new_value, ..directive });
        let text = tail.text();
        // This can't fail, because the `env` entry was just found.
        let _ = self.write(object, index, text);
    }

    fn find<'o>(&self, object: &'o Value) -> Option<(usize, &'o Value)> {
        let list = self.container.key("env").find(object)?.as_array()?;
        let index = list.iter().rposition(|entry| entry.get("name").and_then(Value::as_str) == Some(self.name))?;
        let entry = list.get(index)?;
        // Kubernetes treats a missing `value` as an empty string.
        let fallback = if entry.get("valueFrom").is_some() { &Value::Null } else { &EMPTY };
        Some((index, entry.get("value").filter(|value| !value.is_null()).unwrap_or(fallback)))
    }

    fn tail<'o>(&self, object: &'o Value) -> Option<Tail<'o>> {
        let (_, value) = self.find(object)?;
        Some(Tail::read(Form::Words, value.as_str()?, self.owned))
    }

    fn holds_any(&self, object: &Value) -> bool {
        self.tail(object).is_some_and(|tail| self.owned.iter().any(|owned| tail.holds(*owned)))
    }

    fn write(&self, object: &mut Value, index: usize, text: String) -> Result<(), TreeError> {
        edit::set(object, &self.container.key("env").key(index).key("value"), Value::from(text)).map(drop)
    }

    fn comes_from_elsewhere(&self, object: &Value, index: usize) -> bool {
        let value_from = self.container.key("env").key(index).key("valueFrom");
        value_from.find(object).is_some_and(|value_from| !value_from.is_null())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_variable_without_a_value_counts_as_empty() {
        let container = Pointer::new("");
        let variable = Variable { container: &container, name: "FLAGS", owned: &[] };
        let read_users_value = |entry: Value| variable.users_word(&json!({"env": [entry]}));
        assert_eq!(read_users_value(json!({"name": "FLAGS"})), Some(json!("")));
        assert_eq!(read_users_value(json!({"name": "FLAGS", "value": null})), Some(json!("")));
        assert_eq!(read_users_value(json!({"name": "FLAGS", "valueFrom": {"secretKeyRef": {}}})), Some(Value::Null));
        assert_eq!(read_users_value(json!({"name": "OTHER"})), None);
    }
}
