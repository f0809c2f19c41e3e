//! Owned directives as the last words of an environment variable that the image's entrypoint appends to the command
//! line.

use serde_json::{Value, json};

use super::directive::Directive;
use super::list::insert;
use super::tail::{Form, Tail};
use crate::kubernetes::Pointer;
use crate::patch::edit::{self, TreeError};
use crate::redis::has_option;

static EMPTY: Value = Value::String(String::new());

/// A variable of a container, and the directives in it that are owned.
pub(crate) struct Variable<'a> {
    pub(crate) container: &'a Pointer,
    pub(crate) name: &'a str,
    pub(crate) owned: &'a [Directive<'a>],
}

impl Variable<'_> {
    /// Puts a directive behind all other words.
    pub(crate) fn append(&self, object: &mut Value, directive: Directive) -> Result<(), TreeError> {
        let owned = Form::Words.write(directive);
        if let Some((index, before)) = self.find(object) {
            // A block in YAML ends in a line break, behind which some entrypoints read nothing.
            let text = before.as_str().unwrap_or_default().trim_end();
            let joined = if text.is_empty() { owned } else { format!("{text} {owned}") };
            return self.write(object, index, joined);
        }
        insert(object, &self.container.key("env"), usize::MAX, json!({"name": self.name, "value": owned}))
    }

    /// Restores a directive. A missing variable is created at its position in `stored`.
    pub(crate) fn put_back(
        &self,
        object: &mut Value,
        stored: Option<usize>,
        owned: Directive,
    ) -> Result<(), TreeError> {
        match self.find(object) {
            Some((index, _)) if self.comes_from_elsewhere(object, index) => Ok(()),
            Some(_) => self.append(object, owned),
            None => {
                let entry = json!({"name": self.name, "value": Form::Words.write(owned)});
                insert(object, &self.container.key("env"), stored.unwrap_or(usize::MAX), entry)
            }
        }
    }

    /// Whether another source than in `stored` may set the variable: an owned entry would hide what that gives.
    pub(crate) fn is_given_anew(&self, object: &Value, stored: (&Value, &Pointer)) -> bool {
        let sources = |object, container: &Pointer| container.key("envFrom").find(object)?.as_array();
        let now = sources(object, self.container).filter(|sources| !sources.is_empty());
        self.find(object).is_none() && now.is_some() && now != sources(stored.0, stored.1)
    }

    /// Which entry of `env` it is.
    pub(crate) fn index(&self, object: &Value) -> Option<usize> {
        self.find(object).map(|(index, _)| index)
    }

    /// Which of our directives at its end this one is.
    pub(crate) fn position(&self, object: &Value, directive: Directive) -> Option<usize> {
        let tail = self.tail(object).filter(|tail| tail.holds(directive))?;
        tail.position(directive.name)
    }

    /// Whether there is an option of this name, whoever wrote it.
    pub(crate) fn is_occupied(&self, object: &Value, name: &str) -> bool {
        let value = self.find(object).and_then(|(_, value)| value.as_str()).unwrap_or_default();
        has_option(value.split_whitespace(), name)
    }

    /// What the user has in the variable besides the owned directives; `None` if there is no such variable.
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

    /// Whether the user's part is what it was before we added to it; `was` is `None` if there was no such variable.
    pub(crate) fn is_users_as_before(&self, object: &Value, was: Option<&Value>) -> bool {
        let users = self.users_word(object);
        if !self.holds_any(object) {
            return users.as_ref() == was;
        }
        // Our words hide a trailing blank, and whether an empty variable existed.
        let [users, was] = [users.as_ref(), was].map(|value| value.and_then(Value::as_str).unwrap_or_default());
        users.trim_end() == was.trim_end()
    }

    /// Takes a directive out, and the variable where nothing is left that the user had.
    pub(crate) fn take_out(&self, object: &mut Value, directive: Directive, was: Option<&Value>) {
        let Some(index) = self.index(object) else { return };
        let Some(mut tail) = self.tail(object) else { return };
        tail.remove(directive.name);
        let text = tail.text();
        let users = was.and_then(Value::as_str).filter(|was| was.trim_end() == text);
        if text.is_empty() && was.is_none_or(|was| was != "") {
            edit::remove(object, &self.container.key("env").key(index));
        } else {
            // The entry was just found.
            let _ = self.write(object, index, users.unwrap_or(&text).to_owned());
        }
    }

    /// Changes the value of an existing directive.
    pub(crate) fn rewrite(&self, object: &mut Value, directive: Directive, wanted: &str) {
        let Some(index) = self.index(object) else { return };
        let Some(mut tail) = self.tail(object).filter(|tail| tail.holds(directive)) else { return };
        tail.rewrite(Directive { value: wanted, ..directive });
        let text = tail.text();
        // The entry was just found.
        let _ = self.write(object, index, text);
    }

    fn find<'o>(&self, object: &'o Value) -> Option<(usize, &'o Value)> {
        let list = self.container.key("env").find(object)?.as_array()?;
        let index = list.iter().rposition(|entry| entry.get("name").and_then(Value::as_str) == Some(self.name))?;
        let entry = list.get(index)?;
        // Kubernetes takes a missing value for an empty one.
        let missing = if entry.get("valueFrom").is_some() { &Value::Null } else { &EMPTY };
        Some((index, entry.get("value").filter(|value| !value.is_null()).unwrap_or(missing)))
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
        let from = self.container.key("env").key(index).key("valueFrom");
        from.find(object).is_some_and(|from| !from.is_null())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_variable_without_a_value_is_an_empty_one() {
        let container = Pointer::new("");
        let variable = Variable { container: &container, name: "FLAGS", owned: &[] };
        let users_word = |entry: Value| variable.users_word(&json!({"env": [entry]}));
        assert_eq!(users_word(json!({"name": "FLAGS"})), Some(json!("")));
        assert_eq!(users_word(json!({"name": "FLAGS", "value": null})), Some(json!("")));
        assert_eq!(users_word(json!({"name": "FLAGS", "valueFrom": {"secretKeyRef": {}}})), Some(Value::Null));
        assert_eq!(users_word(json!({"name": "OTHER"})), None);
    }
}
