//! The words of a Pod's containers and the scripts that they name, searched without running them.

use std::borrow::Cow;

use memchr::memmem;
use serde_json::Value;

use super::pod::{Pod, WORK_OF_FIELD, WORK_OF_LOOKUP};
use crate::budget::Meter;
use crate::kubernetes::{said, text};
use crate::shell::is_unrelated;

/// Bytes of a text that are searched in the time in which one is read.
pub(super) const SEARCHED: usize = 4;
/// Work of a search, whatever it goes through.
const WORK_OF_FIND: usize = 200;

pub(crate) fn said_by(pod: &Pod, container: &Value) -> Vec<String> {
    take_words(pod, said(container, "/command").chain(said(container, "/args")))
}

/// The words for which there is room.
pub(super) fn take_words<'w>(pod: &Pod, words: impl Iterator<Item = Cow<'w, str>>) -> Vec<String> {
    words.take_while(|word| pod.meter.lend(WORK_OF_FIELD + word.len())).map(Cow::into_owned).collect()
}

pub(super) fn mentions_name(said: &[String], name: &str) -> bool {
    said.iter().any(|word| word.contains(name))
}

/// Whether a text holds `config set`, in whatever case and quotes, or a client library's call: `config_set(`, `configSet(`.
pub(super) fn says_config_set(script: &str, meter: &Meter) -> bool {
    let text = script.as_bytes();
    let found = memmem::find_iter(text, b"onfig").chain(memmem::find_iter(text, b"ONFIG"));
    // Most scripts hold no such word at all.
    found.take_while(|_| meter.work(WORK_OF_FIND)).any(|at| {
        let rest = script.get(at + "onfig".len()..).unwrap_or_default();
        let next = rest.trim_start_matches(|letter: char| !letter.is_ascii_alphanumeric());
        let Some((word, setting)) = next.split_at_checked("set".len()) else { return false };
        let is_apart = rest.starts_with([' ', '\t', '"', '\'', '_', '(']);
        let is_set =
            word.eq_ignore_ascii_case("set") && !setting.starts_with(|letter: char| letter.is_ascii_alphanumeric());
        ((is_apart && is_set) || rest.starts_with("Set(")) && !is_unrelated(setting)
    })
}

/// The scripts in the ConfigMaps of a Pod, by their names. None is looked up for this alone.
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

/// The scripts that words name, and those that these name in turn.
pub(crate) fn scripts_behind<'a>(pod: &Pod<'a>, said: &[String]) -> Vec<(&'a str, &'a str)> {
    let search: usize = said.iter().map(|word| WORK_OF_FIELD + word.len() / SEARCHED).sum();
    let mut left: Vec<(&str, &str)> = scripts_of(pod).take_while(|_| pod.meter.work(search)).collect();
    let mut behind: Vec<(&str, &str)> = left.extract_if(.., |(name, _)| mentions_name(said, name)).collect();
    let mut read = 0;
    while let Some((_, script)) = behind.get(read) {
        read += 1;
        if !pod.meter.work(left.len() * (WORK_OF_FIND + script.len() / SEARCHED)) {
            break;
        }
        behind.extend(left.extract_if(.., |(name, _)| script.contains(*name)));
    }
    behind
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn config_set_is_found_as_people_write_it() {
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
