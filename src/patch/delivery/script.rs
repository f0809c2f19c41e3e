//! Owned directives as the last options of each command that starts the server in an inline script.

use std::ops::Range;

use serde_json::Value;

use super::directive::Directive;
use super::tail::{Form, Tail};
use crate::kubernetes::Pointer;
use crate::patch::edit::{self, TreeError};
use crate::redis::{EMPTY_WORD, has_option};
use crate::workload::InlineScript;

/// The inline script of a container, and the directives in it that are owned.
pub(crate) struct Script<'a> {
    pub(crate) container: &'a Pointer,
    pub(crate) owned: &'a [Directive<'a>],
}

impl Script<'_> {
    /// Puts a directive after the last word of each command.
    ///
    /// # Errors
    /// When no command starts a server, or the value would mean something to the shell.
    pub(crate) fn append(&self, object: &mut Value, directive: Directive) -> Result<(), TreeError> {
        let script =
            self.find(object).ok_or_else(|| edit::error(self.container, "no inline script starts a server"))?;
        if !are_plain_words(directive.name) || !are_plain_words(directive.value) {
            return Err(edit::error(self.container, "the value is not a plain word"));
        }
        let ends = script.commands.iter().map(|command| command.end..command.end).collect();
        let (at, text) = self.replace(&script, ends, &format_option(directive));
        edit::set(object, &at, text).map(drop)
    }

    /// Returns the position of a directive among the owned ones at the end of a command; `None` if no command has it.
    pub(crate) fn position(&self, object: &Value, directive: Directive) -> Option<usize> {
        let script = self.find(object)?;
        let mut tails = script.command_texts().map(|command| Tail::read(Form::Words, command, self.owned));
        tails.find(|tail| tail.holds(directive))?.position(directive.name)
    }

    /// Returns true if a command has an option of this name, whoever wrote it.
    pub(crate) fn is_occupied(&self, object: &Value, name: &str) -> bool {
        let Some(script) = self.find(object) else { return false };
        let words = script.command_texts().flat_map(|command| command.split([' ', '\t', '\n', '"', '\'']));
        has_option(words, name)
    }

    pub(crate) fn take_out(&self, object: &mut Value, directive: Directive) {
        self.replace_owned(object, directive, "");
    }

    /// Changes the value of an existing directive.
    pub(crate) fn rewrite(&self, object: &mut Value, directive: Directive, wanted: &str) {
        if are_plain_words(wanted) {
            self.replace_owned(object, directive, &format_option(Directive { value: wanted, ..directive }));
        }
    }

    fn find<'o>(&self, object: &'o Value) -> Option<InlineScript<'o>> {
        InlineScript::of(self.container.find(object)?)
    }

    fn replace_owned(&self, object: &mut Value, directive: Directive, with: &str) {
        let Some(script) = self.find(object) else { return };
        let option = format_option(directive);
        let mut ranges = Vec::new();
        for (range, command) in script.commands.iter().zip(script.command_texts()) {
            if Tail::read(Form::Words, command, self.owned).holds(directive)
                && let Some(start) = command.rfind(&option)
            {
                ranges.push(range.start + start..range.start + start + option.len());
            }
        }
        let (at, text) = self.replace(&script, ranges, with);
        // The script was just found there.
        let _ = edit::set(object, &at, text);
    }

    /// Returns the place of the script, and its text with each of the ascending `ranges` replaced.
    fn replace(&self, script: &InlineScript, ranges: Vec<Range<usize>>, with: &str) -> (Pointer, Value) {
        let mut text = script.text.to_owned();
        for range in ranges.into_iter().rev() {
            text.replace_range(range, with);
        }
        (self.container.key(script.field).key(script.index), Value::from(text))
    }
}

fn format_option(directive: Directive) -> String {
    format!(" {}", Form::Words.write(directive))
}

fn are_plain_words(text: &str) -> bool {
    text == EMPTY_WORD || text.split(' ').all(is_plain_word)
}

fn is_plain_word(word: &str) -> bool {
    !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._".contains(&byte))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const OWNED: [Directive; 2] =
        [Directive { name: "maxmemory", value: "384mb" }, Directive { name: "maxmemory-policy", value: "allkeys-lru" }];

    #[test]
    fn options_are_added_rewritten_and_taken_out_without_a_trace() {
        let at = Pointer::root();
        let script = Script { container: &at, owned: &OWNED };
        for template in [
            "exec redis-server \"$FILE\"@\n",
            "redis-server \\\n  --save ''@ > log 2>&1 # --maxmemory 384mb\n",
            "if [ $I = 0 ]; then redis-server a.conf@; else exec redis-server b.conf@; fi",
            "redis-server -@ <<END\nport 1\nEND",
            "redis-server --maxmemory 0@ &\nwait",
        ] {
            let with = |options: &str| json!({"command": ["sh", "-c", template.replace('@', options)]});
            let mut container = with("");
            assert_eq!(script.position(&container, OWNED[0]), None, "{template}");
            for directive in OWNED {
                script.append(&mut container, directive).unwrap();
            }
            assert_eq!(container, with(" --maxmemory 384mb --maxmemory-policy allkeys-lru"));
            assert_eq!(OWNED.map(|directive| script.position(&container, directive)), [Some(0), Some(1)]);
            script.rewrite(&mut container, OWNED[0], "1gb");
            assert_eq!(container, with(" --maxmemory 1gb --maxmemory-policy allkeys-lru"));
            script.take_out(&mut container, Directive { value: "1gb", ..OWNED[0] });
            script.take_out(&mut container, OWNED[1]);
            assert_eq!(container, with(""));
        }
    }

    #[test]
    fn a_value_that_the_shell_would_read_is_refused() {
        let at = Pointer::root();
        let mut container = json!({"command": ["sh", "-c", "redis-server"]});
        let directive = Directive { name: "maxmemory", value: "1; reboot" };
        assert!(Script { container: &at, owned: &[] }.append(&mut container, directive).is_err());
        assert_eq!(container["command"][2], "redis-server");
    }
}
