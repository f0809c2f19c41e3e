//! Searches the commands of a Pod's containers, and the scripts that they name, as plain text without simulating them.

use std::borrow::Cow;

use memchr::memmem;
use serde_json::Value;

use super::pod::{PodContext, WORK_OF_FIELD, WORK_OF_LOOKUP};
use crate::budget::Meter;
use crate::kubernetes::{iter_strings_at, text_at};
use crate::shell::sets_one_directive_that_no_rule_reads;

/// The number of bytes that can be searched for one unit of the work budget.
pub(super) const BYTES_SEARCHED_PER_WORK: usize = 4;
/// The fixed work charged to the budget for each substring search in a script, regardless of the script's length.
const WORK_OF_SEARCH: usize = 200;

pub(crate) fn read_command_and_args(pod: &PodContext, container: &Value) -> Vec<String> {
    collect_words_within_budget(pod, iter_strings_at(container, "/command").chain(iter_strings_at(container, "/args")))
}

/// Collects a command's words until the memory budget is spent.
pub(super) fn collect_words_within_budget<'w>(
    pod: &PodContext,
    words: impl Iterator<Item = Cow<'w, str>>,
) -> Vec<String> {
    words.take_while(|word| pod.meter.lend(WORK_OF_FIELD + word.len())).map(Cow::into_owned).collect()
}

pub(super) fn any_word_contains(command_words: &[String], needle: &str) -> bool {
    command_words.iter().any(|word| word.contains(needle))
}

/// Returns true if a script contains `config set`, in any case and quoting, or a client library's `config_set(` or
/// `configSet(`. A call that sets only a directive which no rule checks is ignored.
pub(super) fn may_config_set_directive_that_rules_read(script: &str, meter: &Meter) -> bool {
    let text = script.as_bytes();
    let positions = memmem::find_iter(text, b"onfig").chain(memmem::find_iter(text, b"ONFIG"));
    // Only the text after each occurrence of "config" is examined, because most scripts don't contain that word at all.
    positions.take_while(|_| meter.work(WORK_OF_SEARCH)).any(|at| {
        let rest = script.get(at + "onfig".len()..).unwrap_or_default();
        let next = rest.trim_start_matches(|letter: char| !letter.is_ascii_alphanumeric());
        let Some((word, setting)) = next.split_at_checked("set".len()) else { return false };
        let is_apart = rest.starts_with([' ', '\t', '"', '\'', '_', '(']);
        let is_set =
            word.eq_ignore_ascii_case("set") && !setting.starts_with(|letter: char| letter.is_ascii_alphanumeric());
        ((is_apart && is_set) || rest.starts_with("Set(")) && !sets_one_directive_that_no_rule_reads(setting)
    })
}

/// Lists the name and text of each file, other than `*.conf`, in the Pod's ConfigMap volumes. Only ConfigMaps that the
/// inventory already has are used; this causes no look-up.
pub(super) fn list_name_and_text_of_non_conf_config_map_files<'a>(
    pod: &PodContext<'a>,
) -> impl Iterator<Item = (&'a str, &'a str)> {
    let volumes = pod.volumes.values().take_while(|_| pod.meter.work(WORK_OF_FIELD));
    let names = volumes.map(|volume| text_at(volume, "/configMap/name"));
    let maps = names.filter(|name| !name.is_empty() && pod.meter.work(WORK_OF_LOOKUP)).filter_map(|name| {
        pod.inventory.get_object_without_requesting_fetch(pod.config_map_ref(name))?.get("data")?.as_object()
    });
    let files = maps.flatten().take_while(|_| pod.meter.work(WORK_OF_SEARCH));
    let files = files.filter_map(|(name, script)| Some((name.as_str(), script.as_str()?)));
    files.filter(|(name, script)| !name.ends_with(".conf") && pod.meter.work(script.len() / BYTES_SEARCHED_PER_WORK))
}

/// Returns the name and text of each ConfigMap script that a command names, directly or through other scripts.
pub(crate) fn list_name_and_text_of_called_scripts<'a>(
    pod: &PodContext<'a>,
    command_words: &[String],
) -> Vec<(&'a str, &'a str)> {
    let search: usize = command_words.iter().map(|word| WORK_OF_FIELD + word.len() / BYTES_SEARCHED_PER_WORK).sum();
    let mut remaining: Vec<(&str, &str)> =
        list_name_and_text_of_non_conf_config_map_files(pod).take_while(|_| pod.meter.work(search)).collect();
    let mut called: Vec<(&str, &str)> =
        remaining.extract_if(.., |(name, _)| any_word_contains(command_words, name)).collect();
    let mut next_index = 0;
    while let Some((_, script)) = called.get(next_index) {
        next_index += 1;
        if !pod.meter.work(remaining.len() * (WORK_OF_SEARCH + script.len() / BYTES_SEARCHED_PER_WORK)) {
            break;
        }
        called.extend(remaining.extract_if(.., |(name, _)| script.contains(*name)));
    }
    called
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_config_set_in_its_common_spellings() {
        for script in [
            "redis-cli config set save ''",
            "redis-cli CONFIG  SET x 1",
            "call(\"config\", \"set\")",
            "r.config_set('a', 1)",
            "jedis.configSet(a)",
            "c.ConfigSet(ctx, a)",
            "$redis->config('SET', 'a', 1)",
        ] {
            assert!(may_config_set_directive_that_rules_read(script, &Meter::default()), "{script}");
        }
        for script in [
            "redis-cli config get save",
            "configset",
            "configSettings",
            "config_settle",
            "reset the config",
            "config settle",
            "redis-cli config set notify-keyspace-events Ex",
            "r.config_set('timeout', 0)",
        ] {
            assert!(!may_config_set_directive_that_rules_read(script, &Meter::default()), "{script}");
        }
    }
}
