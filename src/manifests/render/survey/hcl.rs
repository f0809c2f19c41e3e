//! Reads the structure of a Terraform file line by line, assuming the layout of `terraform fmt`. Expressions are not
//! evaluated and unknown syntax is skipped, because the result only decides which inputs are reported as not judged.

use serde_json::{Map, Value};

/// The maximum nesting depth of the HCL maps that are read. Deeper maps are skipped.
const MAX_DEPTH: usize = 32;

/// A top-level block of a Terraform file.
pub(super) struct HclBlock {
    /// The block's type and labels, such as `resource`, `helm_release` and `cache`.
    pub(super) labels: Vec<String>,
    /// The 1-based number of the block's first line.
    pub(super) line: usize,
    /// The lines between the block's braces, without comments and heredocs.
    pub(super) lines: Vec<String>,
    pub(super) heredocs: Vec<String>,
}

pub(super) fn parse_top_level_blocks(text: &str) -> Vec<HclBlock> {
    let mut blocks: Vec<HclBlock> = Vec::new();
    let (mut depth, mut lines) = (0_usize, text.lines().enumerate());
    while let Some((index, written)) = lines.next() {
        let line = written.split(" #").next().unwrap_or_default().trim();
        if line.starts_with("/*") && !line.contains("*/") {
            lines.find(|(_, line)| line.contains("*/"));
        }
        if line.starts_with(['#', '/']) {
            continue;
        }
        if depth == 0
            && let Some((head, _)) = line.split_once('{')
        {
            let labels = head.split_whitespace().map(|label| label.trim_matches('"').to_owned()).collect();
            blocks.push(HclBlock { labels, line: index + 1, lines: Vec::new(), heredocs: Vec::new() });
        } else if let Some(block) = blocks.last_mut() {
            block.lines.push(line.to_owned());
            let marker = line.rsplit_once("<<").map(|(_, marker)| marker.trim_start_matches('-'));
            if let Some(marker) = marker.filter(|marker| is_identifier(marker)) {
                let body = lines.by_ref().map(|(_, line)| line).take_while(|line| line.trim() != marker);
                block.heredocs.push(body.collect::<Vec<_>>().join("\n"));
            }
        }
        depth = (depth + line.matches('{').count()).saturating_sub(line.matches('}').count());
    }
    blocks
}

fn is_identifier(text: &str) -> bool {
    !text.is_empty() && text.chars().all(|letter| letter.is_ascii_alphanumeric() || "_-".contains(letter))
}

impl HclBlock {
    /// Returns the attributes and inner blocks as nested maps. An expression becomes a string with its source text.
    pub(super) fn to_json(&self) -> Value {
        let mut open: Vec<(String, Map<String, Value>)> = vec![(String::new(), Map::new())];
        // Maps that are written on one line are split into several lines first.
        let text = self.lines.join("\n").replace("{ ", "{\n").replace(" }", "\n}").replace(", ", "\n");
        for line in text.lines().map(str::trim) {
            let (key, value) = line.split_once(['=', ':']).unwrap_or((line.trim_end_matches('{'), ""));
            let key = key.trim().trim_matches('"').to_owned();
            if line.starts_with('}')
                && open.len() > 1
                && let Some((name, map)) = open.pop()
                && let Some((_, outer)) = open.last_mut()
            {
                // Inner blocks may repeat, so a repeated name gets a unique suffix.
                let name = if outer.contains_key(&name) { format!("{name}#{}", outer.len()) } else { name };
                outer.insert(name, Value::Object(map));
            }
            if line.ends_with('{') && open.len() < MAX_DEPTH {
                open.push((key, Map::new()));
            } else if let Some((_, map)) = open.last_mut().filter(|_| is_identifier(&key)) {
                map.insert(key, expression_to_json(value.trim().trim_end_matches(',')));
            }
        }
        open.into_iter().next().map(|(_, map)| Value::Object(map)).unwrap_or_default()
    }

    /// Lists the contents of the block's double-quoted strings.
    pub(super) fn list_quoted_strings(&self) -> impl Iterator<Item = &str> {
        self.lines.iter().flat_map(|line| line.split('"').skip(1).step_by(2))
    }
}

fn expression_to_json(expression: &str) -> Value {
    match expression.trim_matches('"') {
        "true" => Value::Bool(true),
        "false" => Value::Bool(false),
        _ => Value::from(expression),
    }
}

/// Returns the contents of a string literal; `None` for any other expression, or for a string with interpolation or
/// escapes.
pub(super) fn parse_string_literal(expression: &str) -> Option<&str> {
    let text = expression.strip_prefix('"')?.strip_suffix('"')?;
    (!text.contains(['"', '\\']) && !text.contains("${")).then_some(text)
}
