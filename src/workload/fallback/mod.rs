//! The fallback for starts that the interpreter can't follow: a search through every text that the Pod can reach.
//!
//! A directive that no text names is unset, and one that only the server's last options name has their value. Both need all
//! configuration to be in sight (`sight.rs`), and a place where an option is the last word.

mod mentions;
mod sight;
#[cfg(test)]
mod tests;
mod texts;

use serde_json::Value;

use self::mentions::{Mention, find_mentions};
use self::sight::is_all_in_sight;
use self::texts::collect_texts;
use super::assumption::Assumption;
use super::config::LastWord;
use super::inline_script::InlineScript;
use super::model::{Container, Delivery, Workload};
use super::role::Role;
use super::start::pod::Pod;
use super::unknown::{unknown_facts, unknown_facts_of};
use super::unknown_fact::FactName;
use crate::budget::Meter;
use crate::kubernetes::{Inventory, ObjectRef, Place, list, said, text};
use crate::redis::has_placeholder;

const DIRECTIVES: [(&str, FactName); 2] =
    [("maxmemory", FactName::MaxmemoryBytes), ("maxmemory-policy", FactName::MaxmemoryPolicy)];

/// Fills in maxmemory and its policy for the servers of which the interpreter could not tell them.
pub(super) fn fill_in_by_search(pod: &Pod, workload: &mut Workload) {
    // The interpreter may have spent the Pod's own meter.
    let meter = Meter::new(pod.inventory.budget());
    let mut texts = None;
    for server in &mut workload.containers {
        let Some(container) = server.at.find(pod.object).filter(|_| needs_search(server)) else { continue };
        let Some(texts) = texts.get_or_insert_with(|| collect_texts(pod, &meter)) else { break };
        let Some(last_word) = server.config.as_ref().and_then(|config| config.last_word.clone()) else { continue };
        let options = read_options(container, &last_word);
        let is_open = last_word != LastWord::Script && options.iter().any(|words| has_open_option(words));
        if !is_open && is_all_in_sight(pod, container, &options, texts, &meter) {
            let origin = Place::new(ObjectRef::of(pod.object), server.at.clone());
            fill_in(server, last_word, &options, texts, &origin);
        }
    }
    workload.is_cut_short |= meter.is_cut_short();
    if texts.is_some() {
        workload.unknown = unknown_facts(workload);
    }
}

fn needs_search(container: &Container) -> bool {
    let config = container.config.as_ref().filter(|_| container.role == Role::Server);
    let Some(config) = config.filter(|config| config.last_word.is_some() && config.problems.is_empty()) else {
        return false;
    };
    config.maxmemory.is_unknown() || config.maxmemory_policy.is_unknown()
}

/// Returns true if a placeholder stands where an option could, and so may become any.
fn has_open_option(words: &str) -> bool {
    let mut before = "";
    for word in words.split_whitespace() {
        if has_placeholder(word.as_bytes()) && !before.starts_with("--") {
            return true;
        }
        before = word;
    }
    false
}

/// Returns the texts that end the server's command line: one for each command of an inline script, else one.
fn read_options(container: &Value, last_word: &LastWord) -> Vec<String> {
    match last_word {
        LastWord::Args => {
            let words: Vec<_> = said(container, "/command").chain(said(container, "/args")).collect();
            vec![words.join(" ")]
        }
        LastWord::Env(name) => {
            let entry = list(container, "/env").iter().rfind(|entry| text(entry, "/name") == name);
            vec![entry.map_or("", |entry| text(entry, "/value")).to_owned()]
        }
        LastWord::Script => {
            InlineScript::of(container).iter().flat_map(InlineScript::command_texts).map(str::to_owned).collect()
        }
    }
}

fn fill_in(server: &mut Container, last_word: LastWord, options: &[String], texts: &[String], origin: &Place) {
    let mut unknown = unknown_facts_of(server);
    let Some(config) = &mut server.config else { return };
    let mut found = Vec::new();
    for (name, fact) in DIRECTIVES {
        if unknown.iter().all(|unknown| unknown.fact != fact) {
            continue;
        }
        let value = match search(name, options, texts) {
            Search::Unset => None,
            Search::Given(value) => Some(value),
            Search::Named => break,
        };
        config.assume(name, value, origin);
        if config.maxmemory.is_unknown() {
            break; // The value is not a size.
        }
        found.push(fact);
    }
    if !found.is_empty() {
        unknown.retain(|unknown| found.contains(&unknown.fact));
        server.delivery = match last_word {
            LastWord::Args => Delivery::Args,
            LastWord::Env(name) => Delivery::Env(name),
            LastWord::Script => Delivery::in_script(),
        };
        server.record_assumed(unknown, &[Assumption::NamedNowhere]);
    }
}

/// The result of a search for a directive.
enum Search<'a> {
    Unset,
    /// The server's last options give this value, and no other text names one.
    Given(&'a str),
    /// Some text names it, to an effect that only the interpreter could tell.
    Named,
}

fn search<'a>(name: &str, options: &'a [String], texts: &[String]) -> Search<'a> {
    let mentions = texts.iter().flat_map(|text| find_mentions(name, text));
    let count = mentions.filter(|mention| *mention != Mention::Zero).count();
    if count == 0 {
        return Search::Unset;
    }
    let mut values = Vec::new();
    for text in options {
        match find_mentions(name, text).pop() {
            Some(Mention::LastOption(value)) => values.push(value),
            _ => return Search::Named,
        }
    }
    match values.first() {
        Some(first) if values.len() == count && values.iter().all(|value| value == first) => Search::Given(first),
        _ => Search::Named,
    }
}
