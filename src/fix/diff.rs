//! Prints the changes to a file as a unified diff, with passwords redacted.

use std::io;
use std::ops::Range;
use std::path::Path;

use anstyle::{AnsiColor, Style};
use serde_json::Value;
use similar::udiff::UnifiedHunkHeader;
use similar::{Algorithm, ChangeTag, DiffOp, capture_diff, group_diff_ops};

use super::file::{EditedFile, split_concatenated_json_values};
use crate::kubernetes::to_printable_line;
use crate::redis::{HIDDEN, Passwords, Redacted, find_password_free_prefix, is_template_line_without_literal_secret};
use crate::report::{Page, holds_ci_command};
use crate::yaml::{redact_document, split_documents};

const FILE: Style = Style::new().bold();
const HUNK: Style = AnsiColor::Cyan.on_default();
const ADDED: Style = AnsiColor::Green.on_default();
const REMOVED: Style = AnsiColor::Red.on_default();

const YAML_EXTENSIONS: [&str; 3] = ["yaml", "yml", "json"];

/// Lines of context around a change.
const CONTEXT: usize = 3;
/// A long file is compared in pieces of so many documents, since a comparison costs the square of its changes.
const DOCUMENTS_AT_ONCE: usize = 50;

/// A function that redacts a document.
type Hide<'a> = &'a dyn Fn(&Value) -> Value;

/// Writes the diff of one file. The real lines are compared, and the redacted ones are printed.
pub(crate) fn write_redacted_diff(page: &mut Page<'_>, file: &EditedFile, known: &Passwords) -> io::Result<()> {
    let [old, new] = [&file.old_text, &file.new_text].map(|text| text.split_inclusive('\n').collect::<Vec<_>>());
    let hunks = group_diff_ops(compare_lines(&old, &new), CONTEXT);
    let operations = hunks.iter().flatten();
    // A `configMapGenerator` may read any file, such as a redis.conf, so the edited file is not always YAML.
    let is_yaml = Path::new(&*file.name)
        .extension()
        .is_none_or(|extension| YAML_EXTENSIONS.iter().any(|known| extension == *known));
    let redact = if is_yaml { redact_shown_yaml_documents } else { redact_non_yaml_file };
    let old_ranges: Vec<_> = operations.clone().map(DiffOp::old_range).collect();
    let added = operations.filter(|operation| !matches!(operation, DiffOp::Equal { .. }));
    let hide = |document: &Value| hide_passwords(known, document);
    let texts = [
        redact(&file.old_text, &old_ranges, &hide),
        redact(&file.new_text, &added.map(DiffOp::new_range).collect::<Vec<_>>(), &hide),
    ];
    let [old_shown, new_shown] = texts.each_ref().map(|text| text.split_inclusive('\n').collect::<Vec<_>>());
    // A line that would have to be hidden or escaped is omitted from the context, so that the diff still applies.
    let is_suspect = |index: usize| {
        let Some(line) = old.get(index) else { return false };
        old_shown.get(index) != Some(line) || hide_doubtful_words(&old_shown, index).is_some() || holds_ci_command(line)
    };
    // `git apply` drops the first folder of a path.
    let needs_folder = file.name.contains('/') && !file.name.starts_with('/') && !file.name.starts_with("./");
    let name = to_printable_line(&format!("{}{}", if needs_folder { "./" } else { "" }, file.name));
    let old_name = if file.old_bytes.is_empty() { "/dev/null" } else { name.as_str() };
    writeln!(page.out, "{FILE}--- {old_name}{FILE:#}\n{FILE}+++ {name}{FILE:#}")?;
    for hunk in hunks.iter().flat_map(|hunk| split_hunk_around_omitted_lines(hunk, is_suspect)) {
        writeln!(page.out, "{HUNK}{}{HUNK:#}", UnifiedHunkHeader::new(&hunk))?;
        for change in hunk.iter().flat_map(|operation| operation.iter_changes(&old, &new)) {
            let line = match change.old_index() {
                Some(index) => old_shown.get(index),
                None => change.new_index().and_then(|index| new_shown.get(index)),
            };
            // The first line after a change is never omitted.
            let unchanged = change.old_index().filter(|_| change.tag() == ChangeTag::Equal);
            let shortened = unchanged.and_then(|index| hide_doubtful_words(&old_shown, index));
            write_diff_line(page, change.tag(), shortened.as_deref().or(line.copied()).unwrap_or(HIDDEN), known)?;
        }
    }
    Ok(())
}

/// Hides an unchanged line from the first word on that may be a secret, which can stand under any name and in any
/// comment. Returns `None` if the line has no such word.
fn hide_doubtful_words(lines: &[&str], index: usize) -> Option<String> {
    let (above, whole) = (index.checked_sub(1).and_then(|above| lines.get(above)), lines.get(index)?);
    let line = whole.trim_end();
    let prefix = find_password_free_prefix(above.unwrap_or(&""), line, None);
    // Even the value of a harmless field can be an address with a login.
    let login = line.find(['@', '=']).map(|at| line[..at].rfind(' ').unwrap_or(0));
    let length = login.into_iter().chain(prefix.rest_marker.map(|_| prefix.length)).min()?;
    let (shown, rest) = line.split_at(length);
    let blanks = &rest[..rest.len() - rest.trim_start().len()];
    Some(format!("{shown}{blanks}{HIDDEN}{}", &whole[line.len()..]))
}

/// Compares two texts. A line that starts with `::` counts as changed, because a CI runner would obey it as context.
fn compare_lines(old: &[&str], new: &[&str]) -> Vec<DiffOp> {
    let (old_markers, new_markers) = (list_document_markers(old), list_document_markers(new));
    let mut ends = Vec::new();
    // After an added document, the markers no longer pair up.
    if old_markers.len() == new_markers.len() {
        ends.extend(old_markers.into_iter().zip(new_markers).step_by(DOCUMENTS_AT_ONCE).skip(1));
    }
    ends.push((old.len(), new.len()));
    let old: Vec<_> = old.iter().map(|line| (*line, false)).collect();
    let new: Vec<_> = new.iter().map(|line| (*line, line.trim_start().starts_with("::"))).collect();
    let mut operations: Vec<DiffOp> = Vec::new();
    let (mut old_start, mut new_start) = (0, 0);
    for (old_end, new_end) in ends {
        for operation in capture_diff(Algorithm::Myers, &old, old_start..old_end, &new, new_start..new_end) {
            match (operations.last_mut(), operation) {
                (Some(DiffOp::Equal { len, .. }), DiffOp::Equal { len: more, .. }) => *len += more,
                _ => operations.push(operation),
            }
        }
        (old_start, new_start) = (old_end, new_end);
    }
    operations
}

fn list_document_markers(lines: &[&str]) -> Vec<usize> {
    (0..lines.len()).filter(|index| lines[*index].trim_end() == "---").collect()
}

/// Splits a hunk so that its context omits the old lines for which `should_omit_line` is true. The first line after a
/// change always stays, because `git apply` needs it.
fn split_hunk_around_omitted_lines(hunk: &[DiffOp], should_omit_line: impl Fn(usize) -> bool) -> Vec<Vec<DiffOp>> {
    let (mut hunks, mut current_hunk) = (Vec::new(), Vec::new());
    for (position, operation) in hunk.iter().enumerate() {
        let DiffOp::Equal { old_index, new_index, len } = *operation else {
            current_hunk.push(*operation);
            continue;
        };
        let equal_range = |skip, len| DiffOp::Equal { old_index: old_index + skip, new_index: new_index + skip, len };
        let mut omitted = (position.min(1)..len).filter(|offset| should_omit_line(old_index + offset));
        let Some(first) = omitted.next() else {
            current_hunk.push(*operation);
            continue;
        };
        if position > 0 {
            current_hunk.push(equal_range(0, first));
            hunks.push(std::mem::take(&mut current_hunk));
        }
        let end = omitted.next_back().unwrap_or(first) + 1;
        current_hunk.extend((position + 1 < hunk.len()).then(|| equal_range(end, len - end)));
    }
    hunks.extend((!current_hunk.is_empty()).then_some(current_hunk));
    hunks
}

fn write_diff_line(page: &mut Page<'_>, tag: ChangeTag, line: &str, known: &Passwords) -> io::Result<()> {
    let (marker, style) = match tag {
        ChangeTag::Equal => (' ', Style::new()),
        ChangeTag::Delete => ('-', REMOVED),
        ChangeTag::Insert => ('+', ADDED),
    };
    let text = known.hide_in_line(&redact_password_in_comment(line.strip_suffix('\n').unwrap_or(line)));
    // Output to a pipe keeps its tabs and carriage returns, because `patch` needs them.
    let text = if page.width.is_some() { to_printable_line(&text.trim_end().replace('\t', "    ")) } else { text };
    writeln!(page.out, "{style}{marker}{text}{style:#}")?;
    if line.ends_with('\n') { Ok(()) } else { writeln!(page.out, "\\ No newline at end of file") }
}

/// Redacts the YAML documents that overlap `shown_lines` (zero-based, ascending). Line numbers are preserved.
fn redact_shown_yaml_documents(text: &str, shown_lines: &[Range<usize>], hide: Hide) -> String {
    let (mut redacted, mut copied) = (String::with_capacity(text.len()), 0);
    for part in split_documents(text.as_bytes()) {
        let written = text.get(part.start..part.end).unwrap_or_default();
        let next = shown_lines.get(shown_lines.partition_point(|lines| lines.end < part.line));
        if next.is_none_or(|lines| lines.start >= part.line + written.matches('\n').count()) {
            continue;
        }
        for piece in split_concatenated_json_values(text, part) {
            let written = text.get(piece.start..piece.end).unwrap_or_default();
            redacted.push_str(text.get(copied..piece.start).unwrap_or_default());
            redacted
                .push_str(&redact_document(written, HIDDEN, hide).unwrap_or_else(|| redact_unparsable_text(written)));
            copied = piece.end;
        }
    }
    redacted + text.get(copied..).unwrap_or_default()
}

/// Redacts a file that is not YAML, such as a redis.conf, as if it were a value in a ConfigMap.
fn redact_non_yaml_file(text: &str, _: &[Range<usize>], _: Hide) -> String {
    let shown = Redacted::object(&Value::from(text)).into_value();
    let shown = shown.as_str().filter(|shown| shown.lines().count() == text.lines().count());
    shown.map_or_else(|| redact_unparsable_text(text), str::to_owned)
}

/// Hides the lines of a text that can't be parsed, except for document separators and comments.
fn redact_unparsable_text(text: &str) -> String {
    if text.contains("{{") && !text.contains("kind: Secret") && !text.contains("PRIVATE KEY") {
        return redact_helm_template(text);
    }
    let is_harmless = |line: &str| matches!(line.trim(), "" | "---") || line.trim_start().starts_with('#');
    text.split('\n').map(|line| if is_harmless(line) { line } else { HIDDEN }).collect::<Vec<_>>().join("\n")
}

/// Redacts a Helm template, which is not valid YAML. After a line that names a secret, the lines that may contain its
/// value are hidden too.
fn redact_helm_template(text: &str) -> String {
    let mut shown = Vec::new();
    // The indentation of the last line that names a secret, and whether the next value may be that secret.
    let (mut secret_indent, mut hides_next) = (usize::MAX, false);
    for line in text.split('\n') {
        let (indent, content) = line.split_at(line.len() - line.trim_start().len());
        let is_content = !content.is_empty() && !content.starts_with("{{");
        let is_hidden = !content.is_empty() && (hides_next || indent.len() > secret_indent);
        if is_template_line_without_literal_secret(content) {
            shown.push(line.to_owned());
        } else {
            shown.push(if is_hidden { format!("{indent}{HIDDEN}") } else { redact_passwords_in_text(line) });
        }
        if is_content && indent.len() <= secret_indent {
            hides_next = redact_passwords_in_text(&format!("{line} value")).ends_with(HIDDEN);
            secret_indent = if hides_next { indent.len() } else { usize::MAX };
        } else if is_content {
            hides_next = false;
        }
    }
    shown.join("\n")
}

fn redact_passwords_in_text(text: &str) -> String {
    Redacted::object(&Value::from(text)).value().as_str().unwrap_or(HIDDEN).to_owned()
}

fn hide_passwords(known: &Passwords, document: &Value) -> Value {
    let mut shown = Redacted::with(known, document).into_value();
    hide_secret_data(&mut shown, false);
    shown
}

/// Hides all data of Secrets, also in Lists, generators and inline patches.
fn hide_secret_data(value: &mut Value, is_secret: bool) {
    let is_secret = is_secret || value.get("kind").is_some_and(|kind| kind == "Secret" || kind == "SecretList");
    let is_secret = is_secret || value.pointer("/target/kind").is_some_and(|kind| kind == "Secret");
    match value {
        Value::Array(items) => items.iter_mut().for_each(|item| hide_secret_data(item, is_secret)),
        Value::Object(map) => {
            for (key, member) in map {
                match key.as_str() {
                    "items" | "spec" | "source" | "sources" | "kustomize" | "patches" => {
                        hide_secret_data(member, is_secret);
                    }
                    "secretGenerator" => *member = Value::Null,
                    "patch" => *member = redact_kustomize_patch(member, is_secret),
                    "patchesJson6902" | "patchesStrategicMerge" => {
                        for entry in member.as_array_mut().into_iter().flatten() {
                            hide_secret_data(entry, is_secret);
                            if entry.as_str().is_some_and(|text| text.contains('\n')) {
                                *entry = redact_kustomize_patch(entry, is_secret);
                            }
                        }
                    }
                    "data" | "stringData" if is_secret => *member = Value::Null,
                    _ => {}
                }
            }
        }
        _ => {}
    }
}

fn redact_kustomize_patch(patch: &Value, targets_secret: bool) -> Value {
    match patch.as_str() {
        Some(text) if !targets_secret => {
            redact_document(text, HIDDEN, &|patch| hide_passwords(&Passwords::default(), patch))
                .unwrap_or_else(|| redact_unparsable_text(text))
                .into()
        }
        _ => Value::Null,
    }
}

/// Hides a password that was commented out.
fn redact_password_in_comment(line: &str) -> String {
    let Some((code, comment)) = line.split_once('#') else { return line.to_owned() };
    format!("{code}#{}", redact_passwords_in_text(comment))
}

#[cfg(test)]
mod tests {
    use similar::capture_diff_slices;

    use super::*;

    #[test]
    fn a_file_that_is_compared_in_pieces_gets_the_same_diff() {
        let (mut old, mut new) = (String::new(), String::new());
        for number in 0..3 * DOCUMENTS_AT_ONCE {
            let document = format!("---\nname: cache-{number}\n");
            let added = if number % 7 == 0 { "limit: 1Gi\n" } else { "" };
            old.push_str(&document);
            new.extend([document.as_str(), added]);
        }
        let (old, new): (Vec<&str>, Vec<&str>) = (old.lines().collect(), new.lines().collect());
        assert_eq!(compare_lines(&old, &new), capture_diff_slices(Algorithm::Myers, &old, &new));
    }
}
