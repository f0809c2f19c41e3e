//! Expands the abbreviated examples on a rule's page into whole manifests and `redis-cli` sessions.

use std::fmt::Write as _;

use serde_json::Value;

use crate::kubernetes::scalar_to_string;
use crate::rules::expand_example_to_statefulset;

/// The maximum length of a line on which a YAML map or list is written in flow style.
const MAX_FLOW_WIDTH: usize = 76;

/// Converts a rule's doc comment to Markdown, and expands its examples into whole manifests.
pub(super) fn expand_yaml_examples_in_page(doc_comment: &str) -> String {
    // Each line of a doc comment starts with one space, which is removed.
    let lines: Vec<&str> = doc_comment.lines().map(|line| line.strip_prefix(' ').unwrap_or(line)).collect();
    let markdown = lines.join("\n");
    let mut text = String::new();
    let mut rest = markdown.as_str();
    while let Some((before, block)) = rest.split_once("```yaml\n") {
        let Some((example, after)) = block.split_once("\n```") else { break };
        text.push_str(before);
        if before.ends_with("## Fails\n") || before.ends_with("## Fixed\n") {
            text.push_str(&expand_example_to_full_manifests(example));
        } else {
            let _ = write!(text, "```yaml\n{example}\n```");
        }
        rest = after;
    }
    text + rest
}

fn expand_example_to_full_manifests(example: &str) -> String {
    let (mut manifests, mut blocks) = (Vec::new(), Vec::new());
    for written in example.split("\n---\n") {
        match serde_saphyr::from_str::<Value>(written) {
            Ok(document) if document.get("live").is_some() => {
                blocks.push(format!("```text\n{}```", format_redis_cli_session(&document)));
            }
            Ok(document) if document.get("kind").is_none() => {
                let mut manifest = String::new();
                for comment in written.lines().take_while(|line| line.starts_with('#')) {
                    let _ = writeln!(manifest, "{comment}");
                }
                write_yaml_block(&mut manifest, &expand_example_to_statefulset(document), 0);
                manifests.push(manifest);
            }
            _ => manifests.push(format!("{written}\n")),
        }
    }
    if !manifests.is_empty() {
        blocks.insert(0, format!("```yaml\n{}```", manifests.join("---\n")));
    }
    blocks.join("\n")
}

/// Formats the replies of an example's running server as a `redis-cli` session.
fn format_redis_cli_session(server: &Value) -> String {
    let name = scalar_to_string(&server["live"]);
    let mut text = String::new();
    if let Some(limit) = server["limit"].as_str() {
        let _ = writeln!(text, "# {name} has a memory limit of {limit}");
    }
    for (key, command) in [("info", "INFO"), ("cluster", "CLUSTER INFO"), ("pauses", "LATENCY LATEST")] {
        let Some(fields) = server[key].as_object() else { continue };
        let _ = writeln!(text, "{name}> {command}");
        for (field, value) in fields {
            let _ = writeln!(text, "{field}:{}", scalar_to_string(value));
        }
    }
    for (directive, value) in server["config"].as_object().into_iter().flatten() {
        let _ = writeln!(text, "{name}> CONFIG GET {directive}\n{}", scalar_to_string(value));
    }
    if let Some(slots) = server["served"].as_array() {
        let slots: Vec<String> = slots.iter().map(scalar_to_string).collect();
        let _ = writeln!(text, "# in CLUSTER SHARDS, the slots with a working master are {}", slots.join(" and "));
    }
    for master in server["masters"].as_array().into_iter().flatten() {
        let _ = writeln!(
            text,
            "{name}> SENTINEL CKQUORUM {}\n{}",
            scalar_to_string(&master["name"]),
            scalar_to_string(&master["ckquorum"])
        );
    }
    text
}

/// Writes the entries of a map or a list as YAML, each on one line if it fits. A serializer's block style would triple
/// their length.
fn write_yaml_block(yaml: &mut String, value: &Value, indent: usize) {
    for (key, value) in value.as_object().into_iter().flatten() {
        write_yaml_entry(yaml, &format!("{:indent$}{}:", "", quote_yaml_string_if_needed(key)), value, indent + 2);
    }
    for item in value.as_array().into_iter().flatten() {
        let prefix = format!("{:indent$}-", "");
        if item.is_object() && !fits_on_one_line(&prefix, item) {
            let mut block = String::new();
            write_yaml_block(&mut block, item, indent + 2);
            let _ = write!(yaml, "{prefix} {}", block.trim_start());
        } else {
            write_yaml_entry(yaml, &prefix, item, indent + 2);
        }
    }
}

fn write_yaml_entry(yaml: &mut String, prefix: &str, value: &Value, indent: usize) {
    match value {
        Value::String(lines) if lines.contains('\n') => {
            let _ = writeln!(yaml, "{prefix} |{}", if lines.ends_with('\n') { "" } else { "-" });
            for line in lines.lines() {
                let _ = writeln!(yaml, "{:indent$}{line}", "");
            }
        }
        Value::Object(_) | Value::Array(_) if !fits_on_one_line(prefix, value) => {
            let _ = writeln!(yaml, "{prefix}");
            write_yaml_block(yaml, value, indent);
        }
        _ => {
            let _ = writeln!(yaml, "{prefix} {}", format_flow_style_yaml(value));
        }
    }
}

fn fits_on_one_line(prefix: &str, value: &Value) -> bool {
    let flow = format_flow_style_yaml(value);
    prefix.len() + flow.len() < MAX_FLOW_WIDTH && !flow.contains("\\n")
}

fn format_flow_style_yaml(value: &Value) -> String {
    match value {
        Value::Object(fields) => {
            let fields: Vec<String> = fields
                .iter()
                .map(|(key, value)| format!("{}: {}", quote_yaml_string_if_needed(key), format_flow_style_yaml(value)))
                .collect();
            format!("{{{}}}", fields.join(", "))
        }
        Value::Array(items) => format!("[{}]", items.iter().map(format_flow_style_yaml).collect::<Vec<_>>().join(", ")),
        Value::String(text) => quote_yaml_string_if_needed(text),
        _ => value.to_string(),
    }
}

/// Quotes a string unless it is a simple word that YAML reads as a string.
fn quote_yaml_string_if_needed(text: &str) -> String {
    let is_word = text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_./".contains(&byte));
    let is_plain = is_word && serde_saphyr::to_string(&text).is_ok_and(|written| written.trim_end() == text);
    if is_plain { text.to_owned() } else { Value::from(text).to_string() }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read_examples(markdown: &str) -> Vec<Value> {
        let blocks = markdown.split("```yaml\n").skip(1).map(|rest| rest.split("```").next().unwrap());
        blocks.flat_map(|block| serde_saphyr::from_multiple::<Value>(block).unwrap()).collect()
    }

    #[test]
    fn expands_examples_to_the_objects_that_the_rule_is_tested_on() {
        for rule in crate::rules::all() {
            let mut written = read_examples(&rule.page.replace("\n ", "\n"));
            written.retain(|document| document.get("live").is_none());
            let tested: Vec<Value> = written.into_iter().map(expand_example_to_statefulset).collect();
            assert_eq!(read_examples(&expand_yaml_examples_in_page(rule.page)), tested, "{}", rule.id);
        }
    }
}
