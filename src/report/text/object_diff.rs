//! Prints the difference between two versions of an object as a YAML diff, with the field path of each change.

use std::io;

use anstyle::{AnsiColor, Style};
use similar::{Algorithm, ChangeTag, DiffOp, DiffTag, capture_diff_slices, group_diff_ops};

use super::wrapping::{page_width, write_wrapped};
use super::yaml_lines::{self, YamlLine};
use crate::kubernetes::to_printable_line;
use crate::report::page::{DIM, Page};
use crate::report::trial::ObjectChange;

const ADDED: Style = AnsiColor::Green.on_default();
const REMOVED: Style = AnsiColor::Red.on_default();
const PLACE: Style = AnsiColor::Cyan.on_default();

/// The number of unchanged lines that are shown around a change.
const CONTEXT_LINES: usize = 1;
const INDENT: usize = 4;

/// Writes the change of an object as a YAML diff.
pub(super) fn write_diff(page: &mut Page<'_>, change: &ObjectChange) -> io::Result<()> {
    let (before, after) =
        (yaml_lines::to_yaml_lines(change.before.value()), yaml_lines::to_yaml_lines(change.after.value()));
    let (old, new) = (collect_line_texts(&before), collect_line_texts(&after));
    let groups = group_diff_ops(capture_diff_slices(Algorithm::Patience, &old, &new), CONTEXT_LINES);
    if groups.iter().flatten().all(|operation| operation.tag() == DiffTag::Equal) {
        return write_wrapped(page, INDENT, DIM, "(the change is next to a password: not shown)");
    }
    groups.iter().try_for_each(|group| write_hunk(page, &collect_hunk_lines(group, &before, &after)))
}

fn collect_line_texts(lines: &[YamlLine]) -> Vec<&str> {
    lines.iter().map(|line| line.text.as_str()).collect()
}

/// Returns the lines of one diff hunk. Leading context is kept to locate the change, and trailing context is dropped.
fn collect_hunk_lines<'a>(
    group: &[DiffOp],
    before: &'a [YamlLine],
    after: &'a [YamlLine],
) -> Vec<(ChangeTag, &'a YamlLine)> {
    let mut lines = Vec::new();
    for operation in group {
        for change in operation.iter_changes(before, after) {
            let line = match (change.old_index(), change.new_index()) {
                (Some(index), _) => before.get(index),
                (None, index) => index.and_then(|index| after.get(index)),
            };
            lines.extend(line.map(|line| (change.tag(), line)));
        }
    }
    let end = lines.iter().rposition(|(tag, _)| *tag != ChangeTag::Equal);
    lines.truncate(end.map_or(0, |last| last + 1));
    lines
}

fn write_hunk(page: &mut Page<'_>, lines: &[(ChangeTag, &YamlLine)]) -> io::Result<()> {
    let changed = lines.iter().find(|(tag, _)| *tag != ChangeTag::Equal);
    let place = to_printable_line(changed.map_or("", |(_, line)| line.path.as_str()));
    writeln!(page.out, "{:INDENT$}{PLACE}@@ {place} @@{PLACE:#}", "")?;
    let common = lines.iter().map(|(_, line)| measure_indent(&line.text)).min().unwrap_or(0);
    for (tag, line) in lines {
        let (marker, style) = match tag {
            ChangeTag::Equal => (' ', DIM),
            ChangeTag::Delete => ('-', REMOVED),
            ChangeTag::Insert => ('+', ADDED),
        };
        let text = truncate_line(line.text.get(common..).unwrap_or_default(), page_width(page));
        writeln!(page.out, "{:INDENT$}{style}{marker} {text}{style:#}", "")?;
    }
    Ok(())
}

/// Truncates a YAML line to the page width. Lines are not wrapped, since the mark annotation is long and only repeats
/// the rest of the diff.
fn truncate_line(text: &str, width: usize) -> String {
    let text = to_printable_line(text);
    let max_chars = width.saturating_sub(INDENT + 2).max(20);
    if text.chars().count() <= max_chars {
        return text;
    }
    text.chars().take(max_chars - 1).chain(['…']).collect()
}

fn measure_indent(text: &str) -> usize {
    text.len() - text.trim_start().len()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::redis::Passwords;
    use serde_json::{Value, json};

    fn format_diff(before: &Value, after: &Value) -> String {
        let mut out = Vec::new();
        let change = ObjectChange::between(before, after, &Passwords::default()).unwrap();
        write_diff(&mut Page::new(&mut out, Some(80)), &change).unwrap();
        anstream::adapter::strip_str(std::str::from_utf8(&out).unwrap()).to_string()
    }

    #[test]
    fn hides_a_change_next_to_a_password() {
        let text = |seconds: u8| json!({"probe": format!("REDISCLI_AUTH=hunter2 timeout {seconds} redis-cli ping")});
        assert_eq!(format_diff(&text(1), &text(5)), "    (the change is next to a password: not shown)\n");
        assert!(ObjectChange::between(&text(1), &text(1), &Passwords::default()).is_none());
    }

    #[test]
    fn names_the_container_in_the_hunk_header() {
        let object = |memory: &str| json!({"containers": [{"name": "redis", "requests": {"memory": memory}}, {"name": "other", "a": 1}]});
        assert_eq!(
            format_diff(&object("1Mi"), &object("1Gi")),
            "    @@ containers[redis].requests @@\n      requests:\n    -   memory: 1Mi\n    +   memory: 1Gi\n"
        );
    }
}
