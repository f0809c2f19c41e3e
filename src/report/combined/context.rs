//! Adds `--context` to the commands of a saved audit. They are saved as text, and name no context if the audit used
//! the current one.

use crate::kubernetes::quote_for_shell;

/// The starts of the commands that read or change a cluster.
const PROGRAMS: [&str; 4] = ["kubectl ", "plimsoll audit ", "plimsoll adopt ", "plimsoll why "];
/// The options with which a command already says what it reads.
const SOURCE_OPTIONS: [&str; 4] = [" --context ", " --cluster ", " --server ", " --from-dump "];

/// Names `context` in each command of a shell line.
pub(super) fn name_context_in_command(line: &str, context: &str) -> String {
    let mut named = String::with_capacity(line.len());
    for command in split_into_commands(line) {
        // What follows `--` belongs to the program that runs in the Pod.
        let own = command.split(" -- ").next().unwrap_or(command);
        let end_of_program = PROGRAMS.iter().find_map(|program| Some(own.find(program)? + program.len()));
        match end_of_program {
            Some(end) if !SOURCE_OPTIONS.iter().any(|option| own.contains(option)) => {
                let (program, arguments) = command.split_at(end);
                named.extend([program, "--context ", &quote_for_shell(context), " ", arguments]);
            }
            _ => named.push_str(command),
        }
    }
    named
}

/// Names `context` in each command that a sentence has between backticks.
pub(super) fn name_context_in_sentence(sentence: &mut String, context: &str) {
    if !PROGRAMS.iter().any(|program| sentence.contains(program)) {
        return;
    }
    let mut parts = Vec::new();
    for (index, part) in sentence.split('`').enumerate() {
        parts.push(if index.is_multiple_of(2) { part.to_owned() } else { name_context_in_command(part, context) });
    }
    *sentence = parts.join("`");
}

/// Splits a shell line after each operator that is not in single quotes.
fn split_into_commands(line: &str) -> impl Iterator<Item = &str> {
    let (mut is_quoted, mut is_escaped) = (false, false);
    line.split_inclusive(move |letter| {
        if std::mem::take(&mut is_escaped) {
            return false;
        }
        is_quoted ^= letter == '\'';
        is_escaped = !is_quoted && letter == '\\';
        !is_quoted && matches!(letter, ';' | '|' | '&' | '(')
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_command_names_the_context_once() {
        for expected in [
            "plimsoll adopt @-n a --apply; plimsoll adopt @-n b --apply",
            "kubectl @get svc/a -o yaml | kubectl @replace -f - && plimsoll fix .",
            "kubectl @exec a -- redis-cli --cluster fix a:6379",
            r"kubectl @exec a -- sh -c 'echo '\''a'\''; kubectl x'; kubectl @get pods",
            "plimsoll audit -A --from-dump saved; kubectl @logs a",
            "kubectl logs a --context 'a;kubectl b'",
            "plimsoll audit -A --server https://127.0.0.1:6443",
        ] {
            assert_eq!(
                name_context_in_command(&expected.replace('@', ""), "eu 1"),
                expected.replace('@', "--context 'eu 1' ")
            );
        }
    }

    #[test]
    fn words_outside_backticks_are_no_command() {
        let mut sentence = "kubectl prints it; run `kubectl get pods`".to_owned();
        name_context_in_sentence(&mut sentence, "prod");
        assert_eq!(sentence, "kubectl prints it; run `kubectl --context prod get pods`");
    }
}
