//! The fallback for start scripts that the interpreter can't follow: a search through every text that the Pod can read.
//!
//! A directive is assumed unset if no text names it. If only the server's command line names it, it has that value.
//! Both conclusions require that the texts contain all configuration (`sight.rs`), and that an option can be appended
//! to the command line.

mod mentions;
mod sight;
#[cfg(test)]
mod tests;
mod texts;

use serde_json::Value;

use self::mentions::{DirectiveMention, find_directive_mentions};
use self::sight::{has_no_config_source_outside_pod_texts, may_copy_from_unread_volume};
use self::texts::collect_pod_and_config_map_texts;
use super::assumption::ModelAssumption;
use super::config::OptionAppendTarget;
use super::delivery_kinds::Delivery;
use super::inline_script::InlineScript;
use super::model::{Container, Workload};
use super::role::Role;
use super::start::pod::PodContext;
use super::unknown::{list_unknown_container_facts, list_unknown_facts};
use super::unknown_fact::FactName;
use crate::budget::Meter;
use crate::kubernetes::{Inventory, ObjectRef, Place, array_at, iter_strings_at, text_at};
use crate::redis::has_placeholder;

const DIRECTIVES: [(&str, FactName); 2] =
    [("maxmemory", FactName::MaxmemoryBytes), ("maxmemory-policy", FactName::MaxmemoryPolicy)];

/// Infers maxmemory and its policy by a text search, for each server for which the interpreter left them unknown.
pub(super) fn infer_maxmemory_settings_by_text_search(pod: &PodContext, workload: &mut Workload) {
    // The search gets a new meter, since the interpreter may have used up the Pod's work budget.
    let meter = Meter::new(pod.inventory.budget());
    let mut texts = None;
    for server in &mut workload.containers {
        let Some(container) =
            server.at.find(pod.object).filter(|_| should_search_texts_for_maxmemory_or_policy(server))
        else {
            continue;
        };
        let Some(texts) = texts.get_or_insert_with(|| collect_pod_and_config_map_texts(pod, &meter)) else { break };
        let Some(option_place) = server.config.as_ref().and_then(|config| config.option_append_target.clone()) else {
            continue;
        };
        let options = read_server_command_line_texts(container, &option_place);
        let has_placeholder_option = option_place != OptionAppendTarget::Script
            && options.iter().any(|words| has_placeholder_in_option_position(words));
        if has_placeholder_option || !has_no_config_source_outside_pod_texts(pod, container, &options, texts, &meter) {
            continue;
        }
        if let Some(config) = &server.config
            && (config.lacks_file_on_volume() || may_copy_from_unread_volume(pod, container, &meter))
        {
            continue;
        }
        let origin = Place::new(ObjectRef::of(pod.object), server.at.clone());
        assume_maxmemory_settings_from_texts(server, option_place, &options, texts, &origin);
    }
    workload.is_cut_short |= meter.is_cut_short();
    if texts.is_some() {
        workload.unknown = list_unknown_facts(workload);
    }
}

fn should_search_texts_for_maxmemory_or_policy(container: &Container) -> bool {
    let config = container.config.as_ref().filter(|_| container.role == Role::Server);
    let Some(config) = config.filter(|config| config.option_append_target.is_some() && config.problems.is_empty())
    else {
        return false;
    };
    config.maxmemory.is_unknown() || config.maxmemory_policy.is_unknown()
}

/// Returns true if a placeholder such as `${X}` in a command line does not follow an option's name, so that it may
/// expand to any option.
fn has_placeholder_in_option_position(command_line: &str) -> bool {
    let mut before = "";
    for word in command_line.split_whitespace() {
        if has_placeholder(word.as_bytes()) && !before.starts_with("--") {
            return true;
        }
        before = word;
    }
    false
}

/// Returns the texts to whose end Plimsoll would append a server option: the container's command line, a variable such
/// as `REDIS_EXTRA_FLAGS`, or each server command of an inline script.
fn read_server_command_line_texts(container: &Value, option_place: &OptionAppendTarget) -> Vec<String> {
    match option_place {
        OptionAppendTarget::Args => {
            let words: Vec<_> =
                iter_strings_at(container, "/command").chain(iter_strings_at(container, "/args")).collect();
            vec![words.join(" ")]
        }
        OptionAppendTarget::Env(name) => {
            let entry = array_at(container, "/env").iter().rfind(|entry| text_at(entry, "/name") == name);
            vec![entry.map_or("", |entry| text_at(entry, "/value")).to_owned()]
        }
        OptionAppendTarget::Script => InlineScript::find_sh_c_script_that_starts_server(container)
            .iter()
            .flat_map(InlineScript::list_server_command_texts)
            .map(str::to_owned)
            .collect(),
    }
}

fn assume_maxmemory_settings_from_texts(
    server: &mut Container,
    option_place: OptionAppendTarget,
    command_line_texts: &[String],
    pod_texts: &[String],
    origin: &Place,
) {
    let mut unknown = list_unknown_container_facts(server);
    let Some(config) = &mut server.config else { return };
    let mut inferred_facts = Vec::new();
    for (name, fact) in DIRECTIVES {
        if unknown.iter().all(|unknown| unknown.fact != fact) {
            continue;
        }
        let value = match search_texts_for_directive(name, command_line_texts, pod_texts) {
            DirectiveSearchResult::Unset => None,
            DirectiveSearchResult::SetOnCommandLine(value) => Some(value),
            DirectiveSearchResult::Inconclusive => break,
        };
        config.override_directive(name, value, origin);
        if config.maxmemory.is_unknown() {
            break; // The value is not a valid size, so maxmemory stays unknown.
        }
        inferred_facts.push(fact);
    }
    if !inferred_facts.is_empty() {
        unknown.retain(|unknown| inferred_facts.contains(&unknown.fact));
        server.delivery = match option_place {
            OptionAppendTarget::Args => Delivery::Args,
            OptionAppendTarget::Env(name) => Delivery::Env(name),
            OptionAppendTarget::Script => Delivery::Script,
        };
        server.record_assumed_facts(unknown, &[ModelAssumption::UnnamedDirectiveIsUnset]);
    }
}

/// The result of searching a Pod's scripts, arguments and ConfigMaps for the name of a directive.
enum DirectiveSearchResult<'a> {
    Unset,
    /// The server's command line sets the directive to this value, and no script or ConfigMap of the Pod sets it too.
    SetOnCommandLine(&'a str),
    /// A script or file names the directive, but a text search can't determine its value.
    Inconclusive,
}

fn search_texts_for_directive<'a>(
    directive: &str,
    command_line_texts: &'a [String],
    pod_texts: &[String],
) -> DirectiveSearchResult<'a> {
    let mentions = pod_texts.iter().flat_map(|text| find_directive_mentions(directive, text));
    let count = mentions.filter(|mention| *mention != DirectiveMention::Zero).count();
    if count == 0 {
        return DirectiveSearchResult::Unset;
    }
    let mut values = Vec::new();
    for text in command_line_texts {
        match find_directive_mentions(directive, text).pop() {
            Some(DirectiveMention::LastOption(value)) => values.push(value),
            _ => return DirectiveSearchResult::Inconclusive,
        }
    }
    match values.first() {
        Some(first) if values.len() == count && values.iter().all(|value| value == first) => {
            DirectiveSearchResult::SetOnCommandLine(first)
        }
        _ => DirectiveSearchResult::Inconclusive,
    }
}
