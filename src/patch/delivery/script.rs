//! Stores owned directives as the last options of each command that starts the Redis server in an inline shell script.

use std::ops::Range;

use serde_json::Value;

use super::directive::Directive;
use super::tail::{DirectiveSyntax, Tail};
use crate::kubernetes::Pointer;
use crate::patch::edit::{self, TreeError};
use crate::redis::{EMPTY_WORD, arguments_may_set_directive};
use crate::workload::InlineScript;

/// The inline shell script of a container, with the owned directives in that script.
pub(crate) struct Script<'a> {
    pub(crate) container: &'a Pointer,
    pub(crate) owned: &'a [Directive<'a>],
}

impl Script<'_> {
    /// Appends a directive as an option to each command that starts the server.
    ///
    /// # Errors
    /// Fails if no command starts a server, or if the directive has characters that the shell would interpret.
    pub(crate) fn append_directive(&self, object: &mut Value, directive: Directive) -> Result<(), TreeError> {
        let script = self
            .find_inline_script(object)
            .ok_or_else(|| edit::unwritable_path_error(self.container, "no inline script starts a server"))?;
        if !are_shell_safe_words(directive.name) || !are_shell_safe_words(directive.value) {
            return Err(edit::unwritable_path_error(self.container, "the value is not a plain word"));
        }
        let ends = script.commands.iter().map(|command| command.end..command.end).collect();
        let (at, text) = self.build_text_with_replacements(&script, ends, &format_option(directive));
        edit::set(object, &at, text).map(drop)
    }

    /// Returns the index of a directive among the owned options at the end of a server command; `None` if no command
    /// has the directive.
    pub(crate) fn find_index_among_owned_directives(&self, object: &Value, directive: Directive) -> Option<usize> {
        let script = self.find_inline_script(object)?;
        let mut tails = script
            .list_server_command_texts()
            .map(|command| Tail::split_off_trailing_directives(DirectiveSyntax::Options, command, self.owned));
        tails.find(|tail| tail.contains_directive(directive))?.find_directive_index(directive.name)
    }

    /// Returns true if a server command has the option `--<name>`, whether Plimsoll or the user wrote it.
    pub(crate) fn has_option_named(&self, object: &Value, name: &str) -> bool {
        let Some(script) = self.find_inline_script(object) else { return false };
        let words = script.list_server_command_texts().flat_map(|command| command.split([' ', '\t', '\n', '"', '\'']));
        arguments_may_set_directive(words, name)
    }

    pub(crate) fn remove_directive(&self, object: &mut Value, directive: Directive) {
        self.replace_owned_option(object, directive, "");
    }

    /// Changes the value of an existing directive.
    pub(crate) fn set_directive_value(&self, object: &mut Value, directive: Directive, new_value: &str) {
        if are_shell_safe_words(new_value) {
            self.replace_owned_option(object, directive, &format_option(Directive { value: new_value, ..directive }));
        }
    }

    fn find_inline_script<'o>(&self, object: &'o Value) -> Option<InlineScript<'o>> {
        InlineScript::find_sh_c_script_that_starts_server(self.container.find(object)?)
    }

    fn replace_owned_option(&self, object: &mut Value, directive: Directive, replacement: &str) {
        let Some(script) = self.find_inline_script(object) else { return };
        let option = format_option(directive);
        let mut ranges = Vec::new();
        for (range, command) in script.commands.iter().zip(script.list_server_command_texts()) {
            if Tail::split_off_trailing_directives(DirectiveSyntax::Options, command, self.owned)
                .contains_directive(directive)
                && let Some(start) = command.rfind(&option)
            {
                ranges.push(range.start + start..range.start + start + option.len());
            }
        }
        let (at, text) = self.build_text_with_replacements(&script, ranges, replacement);
        // This can't fail, because the script was just read from `at`.
        let _ = edit::set(object, &at, text);
    }

    /// Returns the pointer to the script, and the script's text with `replacement` in place of each range. `ranges`
    /// must be in ascending order.
    fn build_text_with_replacements(
        &self,
        script: &InlineScript,
        ranges: Vec<Range<usize>>,
        replacement: &str,
    ) -> (Pointer, Value) {
        let mut text = script.text.to_owned();
        for range in ranges.into_iter().rev() {
            text.replace_range(range, replacement);
        }
        (self.container.key(script.field).key(script.index), Value::from(text))
    }
}

fn format_option(directive: Directive) -> String {
    format!(" {}", DirectiveSyntax::Options.format_directive(directive))
}

fn are_shell_safe_words(text: &str) -> bool {
    text == EMPTY_WORD || text.split(' ').all(is_shell_safe_word)
}

fn is_shell_safe_word(word: &str) -> bool {
    !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._".contains(&byte))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const OWNED: [Directive; 2] =
        [Directive { name: "maxmemory", value: "384mb" }, Directive { name: "maxmemory-policy", value: "allkeys-lru" }];

    #[test]
    fn adding_rewriting_and_removing_options_restores_the_script() {
        let at = Pointer::root();
        let script = Script { container: &at, owned: &OWNED };
        for template in [
            "exec redis-server \"$FILE\"@\n",
            "redis-server \\\n  --save ''@ > log 2>&1 # --maxmemory 384mb\n",
            "if [ $I = 0 ]; then redis-server a.conf@; else exec redis-server b.conf@; fi",
            "redis-server -@ <<END\nport 1\nEND",
            "redis-server --maxmemory 0@ &\nwait",
        ] {
            let container_with = |options: &str| json!({"command": ["sh", "-c", template.replace('@', options)]});
            let mut container = container_with("");
            assert_eq!(script.find_index_among_owned_directives(&container, OWNED[0]), None, "{template}");
            for directive in OWNED {
                script.append_directive(&mut container, directive).unwrap();
            }
            assert_eq!(container, container_with(" --maxmemory 384mb --maxmemory-policy allkeys-lru"));
            assert_eq!(
                OWNED.map(|directive| script.find_index_among_owned_directives(&container, directive)),
                [Some(0), Some(1)]
            );
            script.set_directive_value(&mut container, OWNED[0], "1gb");
            assert_eq!(container, container_with(" --maxmemory 1gb --maxmemory-policy allkeys-lru"));
            script.remove_directive(&mut container, Directive { value: "1gb", ..OWNED[0] });
            script.remove_directive(&mut container, OWNED[1]);
            assert_eq!(container, container_with(""));
        }
    }

    #[test]
    fn refuses_a_value_with_shell_syntax() {
        let at = Pointer::root();
        let mut container = json!({"command": ["sh", "-c", "redis-server"]});
        let directive = Directive { name: "maxmemory", value: "1; reboot" };
        assert!(Script { container: &at, owned: &[] }.append_directive(&mut container, directive).is_err());
        assert_eq!(container["command"][2], "redis-server");
    }
}
