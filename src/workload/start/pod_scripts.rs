//! Searches the commands of a Pod's containers, and the scripts that they name, as plain text without simulating them.

use std::borrow::Cow;

use memchr::memmem;
use serde_json::Value;

use super::pod::{Pod, WORK_OF_FIELD, WORK_OF_LOOKUP};
use crate::budget::Meter;
use crate::kubernetes::{said, text};
use crate::shell::is_unrelated;

/// The number of bytes that can be searched for one unit of the work budget.
pub(super) const SEARCHED: usize = 4;
/// The fixed work charged to the budget for each search, regardless of the text's length.
const WORK_OF_FIND: usize = 200;

pub(crate) fn said_by(pod: &Pod, container: &Value) -> Vec<String> {
    take_words(pod, said(container, "/command").chain(said(container, "/args")))
}

/// Collects a command's words until the memory budget is spent.
pub(super) fn take_words<'w>(pod: &Pod, words: impl Iterator<Item = Cow<'w, str>>) -> Vec<String> {
    words.take_while(|word| pod.meter.lend(WORK_OF_FIELD + word.len())).map(Cow::into_owned).collect()
}

pub(super) fn mentions_name(command_words: &[String], needle: &str) -> bool {
    command_words.iter().any(|word| word.contains(needle))
}

/// Returns true if a script contains `config set`, in any case and quoting, or a client library's `config_set(` or
/// `configSet(`.
pub(super) fn says_config_set(script: &str, meter: &Meter) -> bool {
    let text = script.as_bytes();
    let positions = memmem::find_iter(text, b"onfig").chain(memmem::find_iter(text, b"ONFIG"));
    // Most scripts don't contain "config" at all, so the search starts from that word.
    positions.take_while(|_| meter.work(WORK_OF_FIND)).any(|at| {
        let rest = script.get(at + "onfig".len()..).unwrap_or_default();
        let next = rest.trim_start_matches(|letter: char| !letter.is_ascii_alphanumeric());
        let Some((word, setting)) = next.split_at_checked("set".len()) else { return false };
        let is_apart = rest.starts_with([' ', '\t', '"', '\'', '_', '(']);
        let is_set =
            word.eq_ignore_ascii_case("set") && !setting.starts_with(|letter: char| letter.is_ascii_alphanumeric());
        ((is_apart && is_set) || rest.starts_with("Set(")) && !is_unrelated(setting)
    })
}

/// Lists the name and text of each file, other than `*.conf`, in the Pod's ConfigMap volumes. Only ConfigMaps that the
/// inventory already has are used; this causes no look-up.
pub(super) fn scripts_of<'a>(pod: &Pod<'a>) -> impl Iterator<Item = (&'a str, &'a str)> {
    let volumes = pod.volumes.values().take_while(|_| pod.meter.work(WORK_OF_FIELD));
    let names = volumes.map(|volume| text(volume, "/configMap/name"));
    let maps = names
        .filter(|name| !name.is_empty() && pod.meter.work(WORK_OF_LOOKUP))
        .filter_map(|name| pod.inventory.peek(pod.config_map_ref(name))?.get("data")?.as_object());
    let files = maps.flatten().take_while(|_| pod.meter.work(WORK_OF_FIND));
    let files = files.filter_map(|(name, script)| Some((name.as_str(), script.as_str()?)));
    files.filter(|(name, script)| !name.ends_with(".conf") && pod.meter.work(script.len() / SEARCHED))
}

/// Returns the name and text of each ConfigMap script that a command names, directly or through other scripts.
pub(crate) fn scripts_behind<'a>(pod: &Pod<'a>, command_words: &[String]) -> Vec<(&'a str, &'a str)> {
    let search: usize = command_words.iter().map(|word| WORK_OF_FIELD + word.len() / SEARCHED).sum();
    let mut remaining: Vec<(&str, &str)> = scripts_of(pod).take_while(|_| pod.meter.work(search)).collect();
    let mut called: Vec<(&str, &str)> =
        remaining.extract_if(.., |(name, _)| mentions_name(command_words, name)).collect();
    let mut next_index = 0;
    while let Some((_, script)) = called.get(next_index) {
        next_index += 1;
        if !pod.meter.work(remaining.len() * (WORK_OF_FIND + script.len() / SEARCHED)) {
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
            assert!(says_config_set(script, &Meter::default()), "{script}");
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
            assert!(!says_config_set(script, &Meter::default()), "{script}");
        }
    }
}
