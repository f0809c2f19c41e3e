//! The fallback for start scripts that the interpreter can't follow: a search through every text that the Pod can read.
//!
//! A directive is assumed unset if no text names it. If only the server's final options name it, it has their value.
//! Both conclusions require that the texts contain all configuration (`sight.rs`), and that an option can be appended
//! to the command line.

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

/// Infers maxmemory and its policy by a text search, for each server for which the interpreter left them unknown.
pub(super) fn fill_in_by_search(pod: &Pod, workload: &mut Workload) {
    // The search gets a new meter, since the interpreter may have used up the Pod's work budget.
    let meter = Meter::new(pod.inventory.budget());
    let mut texts = None;
    for server in &mut workload.containers {
        let Some(container) = server.at.find(pod.object).filter(|_| needs_search(server)) else { continue };
        let Some(texts) = texts.get_or_insert_with(|| collect_texts(pod, &meter)) else { break };
        let Some(option_place) = server.config.as_ref().and_then(|config| config.last_word.clone()) else { continue };
        let options = read_options(container, &option_place);
        let has_placeholder_option =
            option_place != LastWord::Script && options.iter().any(|words| has_open_option(words));
        if !has_placeholder_option && is_all_in_sight(pod, container, &options, texts, &meter) {
            let origin = Place::new(ObjectRef::of(pod.object), server.at.clone());
            fill_in(server, option_place, &options, texts, &origin);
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

/// Returns true if a placeholder is at a position where an option could be, so that it may expand to any option.
fn has_open_option(command_line: &str) -> bool {
    let mut before = "";
    for word in command_line.split_whitespace() {
        if has_placeholder(word.as_bytes()) && !before.starts_with("--") {
            return true;
        }
        before = word;
    }
    false
}

/// Returns the texts that end the server's command line: its arguments, its flags variable, or each server command of
/// an inline script.
fn read_options(container: &Value, option_place: &LastWord) -> Vec<String> {
    match option_place {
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

fn fill_in(
    server: &mut Container,
    option_place: LastWord,
    final_options: &[String],
    pod_texts: &[String],
    origin: &Place,
) {
    let mut unknown = unknown_facts_of(server);
    let Some(config) = &mut server.config else { return };
    let mut inferred_facts = Vec::new();
    for (name, fact) in DIRECTIVES {
        if unknown.iter().all(|unknown| unknown.fact != fact) {
            continue;
        }
        let value = match search(name, final_options, pod_texts) {
            Search::Unset => None,
            Search::Given(value) => Some(value),
            Search::Named => break,
        };
        config.assume(name, value, origin);
        if config.maxmemory.is_unknown() {
            break; // The value is not a valid size, so maxmemory stays unknown.
        }
        inferred_facts.push(fact);
    }
    if !inferred_facts.is_empty() {
        unknown.retain(|unknown| inferred_facts.contains(&unknown.fact));
        server.delivery = match option_place {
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
    /// The server's final options set this value, and no other text sets the directive.
    Given(&'a str),
    /// A text names the directive, but only the interpreter could determine the effect.
    Named,
}

fn search<'a>(directive: &str, final_options: &'a [String], pod_texts: &[String]) -> Search<'a> {
    let mentions = pod_texts.iter().flat_map(|text| find_mentions(directive, text));
    let count = mentions.filter(|mention| *mention != Mention::Zero).count();
    if count == 0 {
        return Search::Unset;
    }
    let mut values = Vec::new();
    for text in final_options {
        match find_mentions(directive, text).pop() {
            Some(Mention::LastOption(value)) => values.push(value),
            _ => return Search::Named,
        }
    }
    match values.first() {
        Some(first) if values.len() == count && values.iter().all(|value| value == first) => Search::Given(first),
        _ => Search::Named,
    }
}
