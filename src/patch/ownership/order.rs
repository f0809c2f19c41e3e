//! Preserves the stored order of the command-line options that Plimsoll wrote. A manifest may take the options over in
//! a different order, as `plimsoll fix` does for a server that an earlier release adopted. A different order alone must
//! not restart the server.

use serde_json::Value;

use super::mark::Mark;
use super::marked::MarkedObject;
use super::template::have_same_pod_template;
use super::update::with_owned_values_restored;
use crate::kubernetes::{Pointer, array_at};
use crate::patch::container_path;
use crate::patch::delivery::directive::Directive;
use crate::patch::delivery::tail::{DirectiveSyntax, Tail};
use crate::redis::split_directive_name_and_value;
use crate::workload::InlineScript;

/// The container fields that can contain Redis command-line options.
const OPTION_FIELDS: [&str; 3] = ["command", "args", "env"];

/// A container whose command-line options differ from those of the stored object only in their order.
pub(crate) struct ReorderedContainer {
    pub(crate) container: String,
    /// The names of the reordered options, in the stored order.
    pub(crate) option_names: Vec<String>,
    at: Pointer,
}

/// Returns `new` with its options in the stored order; `None` if the Pod template still differs from the stored one.
pub(crate) fn restore_stored_option_order(stored: MarkedObject, new: MarkedObject) -> Option<Value> {
    let mut copy = with_owned_values_restored(stored, new);
    for ReorderedContainer { at, .. } in
        find_containers_with_reordered_options(stored.object, stored.all_mark_entries(), &copy)
    {
        for field in OPTION_FIELDS.map(|field| at.key(field)) {
            if let Some(words) = copy.pointer_mut(field.as_str()) {
                words.clone_from(field.find(stored.object)?);
            }
        }
    }
    have_same_pod_template(&copy, stored.object).then_some(copy)
}

/// Lists the containers in which `new` only reorders the options that `mark` lists, whether Plimsoll still owns the
/// options or the user took them over.
pub(crate) fn find_containers_with_reordered_options(
    stored: &Value,
    mark: &Mark,
    new: &Value,
) -> Vec<ReorderedContainer> {
    let keys: Vec<_> = mark.entries.iter().filter(|(_, entry)| entry.is_directive()).map(|(key, _)| key).collect();
    let mut reordered = Vec::new();
    for keys in keys.chunk_by(|first, second| first.container == second.container) {
        let [first, _, ..] = keys else { continue };
        let Some(at) = container_path::find_container_pointer(stored, &first.container) else { continue };
        let (Some(before), Some(after)) = (at.find(stored), at.find(new)) else { continue };
        if OPTION_FIELDS.iter().all(|field| before.get(field) == after.get(field)) {
            continue;
        }
        let marked: Vec<Directive> = keys.iter().map(|key| Directive { name: &key.path, value: "" }).collect();
        let (before, after) =
            (SortedOptions::from_container(before, &marked), SortedOptions::from_container(after, &marked));
        if before.fields == after.fields && before.names != after.names {
            reordered.push(ReorderedContainer { container: first.container.clone(), option_names: before.names, at });
        }
    }
    reordered
}

/// The [`OPTION_FIELDS`] of a container, normalised for comparison: the options that the mark lists are sorted by name
/// if they are at the end of the server's command or of an environment variable.
struct SortedOptions {
    fields: [Vec<Value>; 3],
    /// The names of the sorted options, in their original order.
    names: Vec<String>,
}

impl SortedOptions {
    fn from_container(container: &Value, marked: &[Directive]) -> Self {
        let (mut command, mut args) = (array_at(container, "/command").to_vec(), array_at(container, "/args").to_vec());
        let mut names = match InlineScript::find_sh_c_script_that_starts_server(container) {
            Some(script) => {
                let words = if script.field == "command" { &mut command } else { &mut args };
                words
                    .get_mut(script.index)
                    .map(|word| sort_marked_options_in_script(word, &script, marked))
                    .unwrap_or_default()
            }
            None => sort_marked_options_in_args(&mut args, marked),
        };
        let mut env = array_at(container, "/env").to_vec();
        for variable in &mut env {
            if let Some(Value::String(text)) = variable.get_mut("value") {
                let (sorted, option_names) = sort_marked_options_in_text(text, marked);
                *text = sorted;
                names.extend(option_names);
            }
        }
        Self { fields: [command, args, env], names }
    }
}

fn sort_marked_options_in_script(word: &mut Value, script: &InlineScript, marked: &[Directive]) -> Vec<String> {
    let (mut text, mut names) = (script.text.to_owned(), Vec::new());
    for range in script.commands.iter().rev() {
        let (sorted, option_names) =
            sort_marked_options_in_text(script.text.get(range.clone()).unwrap_or_default(), marked);
        text.replace_range(range.clone(), &sorted);
        names = option_names;
    }
    *word = text.into();
    names
}

/// Sorts the `marked` options at the end of `text`. Returns the new text, and the option names in their original order.
fn sort_marked_options_in_text(text: &str, marked: &[Directive]) -> (String, Vec<String>) {
    let mut tail = Tail::split_off_trailing_directives(DirectiveSyntax::Options, text, marked);
    let names = tail.directives.iter().map(|directive| directive.name.to_owned()).collect();
    tail.directives.sort_by_key(|directive| directive.name);
    (tail.format_whole_text(), names)
}

fn sort_marked_options_in_args(args: &mut Vec<Value>, marked: &[Directive]) -> Vec<String> {
    let mut options: Vec<(String, Vec<Value>)> = Vec::new();
    while let Some(start) = args.iter().rposition(|word| word.as_str().is_some_and(|word| word.starts_with("--"))) {
        let line = args.iter().skip(start).filter_map(Value::as_str).collect::<Vec<_>>().join(" ");
        let Some((name, _)) = line.strip_prefix("--").and_then(split_directive_name_and_value) else { break };
        // If an option is given twice, Redis uses the last value, so duplicates must not be reordered.
        if marked.iter().all(|directive| directive.name != name) || options.iter().any(|(other, _)| other == name) {
            break;
        }
        options.insert(0, (name.to_owned(), args.split_off(start)));
    }
    let names = options.iter().map(|(name, _)| name.clone()).collect();
    options.sort_by(|(first, _), (second, _)| first.cmp(second));
    args.extend(options.into_iter().flat_map(|(_, words)| words));
    names
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::patch::ownership::ParsedMark;

    fn reorder_as_stored(stored: &Value, new: &Value) -> Option<Value> {
        super::restore_stored_option_order(
            ParsedMark::read(stored).with_object(stored),
            ParsedMark::read(new).with_object(new),
        )
    }

    const SIZE: &str = "--maxmemory 116mb";
    const REPLICA: &str = "--client-output-buffer-limit replica 64mb 0 0";
    const PUBSUB: &str = "--client-output-buffer-limit pubsub 25mb 6400kb 60";

    /// Returns a workload whose three directives were taken over.
    fn workload(options: &[&str], is_script: bool) -> Value {
        let mark = json!({"v": 1, "redis/maxmemory": {"set": null},
            "redis/client-output-buffer-limit replica": {"set": null},
            "redis/client-output-buffer-limit pubsub": {"set": null}});
        let line = options.join(" ");
        let container = if is_script {
            json!({"name": "redis", "command": ["sh", "-c", format!("exec redis-server {line}\n")]})
        } else {
            json!({"name": "redis", "args": line.split(' ').collect::<Vec<_>>()})
        };
        json!({"kind": "Deployment", "metadata": {"annotations": {"plimsoll.dev/applied": mark.to_string()}},
            "spec": {"template": {"spec": {"containers": [container]}}}})
    }

    #[test]
    fn only_the_order_of_marked_options_is_kept() {
        for is_script in [false, true] {
            let stored = workload(&["--hz 10", SIZE, REPLICA, PUBSUB], is_script);
            let kept = |options: &[&str]| reorder_as_stored(&stored, &workload(options, is_script));
            assert_eq!(kept(&["--hz 10", PUBSUB, SIZE, REPLICA]).as_ref(), Some(&stored));
            for changed in [
                &["--hz 20", SIZE, PUBSUB, REPLICA][..],
                &["--hz 10", "--maxmemory 100mb", PUBSUB, REPLICA],
                &["--hz 10", PUBSUB, REPLICA],
                &[SIZE, "--hz 10", PUBSUB, REPLICA],
            ] {
                assert_eq!(kept(changed), None, "{changed:?}");
            }
            let twice = workload(&[SIZE, "--maxmemory 100mb"], is_script);
            assert_eq!(reorder_as_stored(&twice, &workload(&["--maxmemory 100mb", SIZE], is_script)), None);
        }
    }
}
