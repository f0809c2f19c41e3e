//! Prints the result of applying one object in `plimsoll try`, in the style of kubectl's messages.

use std::io;

use anstyle::{AnsiColor, Style};

use crate::kubernetes::to_printable_line;
use crate::report::page::{BOLD, DIM, Page};
use crate::report::text::object_diff::write_diff;
use crate::report::text::wrapping::{page_width, wrap_lines, write_wrapped};
use crate::report::trial::{ApplyResult, Denial, Remark, StoredAs, TriedObject, WebhookEffect};

pub(super) const ERROR_STYLE: Style = AnsiColor::Red.on_default();
const SUCCESS_STYLE: Style = AnsiColor::Green.on_default();
const WARNING_STYLE: Style = AnsiColor::Yellow.on_default();

/// The indentation of the notes, warnings and diff below an object's name.
const INDENT: usize = 4;
/// The indentation from which a line of a denial is code to copy. Such lines are not wrapped, which would break them.
const CODE_INDENT: usize = 6;

pub(super) fn write_apply_result(page: &mut Page<'_>, object: &TriedObject) -> io::Result<()> {
    let (style, result) = describe_result(&object.result);
    writeln!(page.out, "  {BOLD}{}{BOLD:#} {style}{result}{style:#}", to_printable_line(&object.name))?;
    for note in &object.notes {
        write_wrapped(page, INDENT, DIM, note)?;
    }
    for warning in &object.warnings {
        write_labelled_message(page, WARNING_STYLE, "Warning:", warning)?;
    }
    if let Some(remark) = object.remark {
        write_wrapped(page, INDENT, DIM, describe_remark(remark))?;
    }
    if let Some(denial) = &object.denial {
        write_denial(page, denial)?;
    }
    match &object.change {
        Some(change) => write_diff(page, change),
        None => Ok(()),
    }
}

fn describe_result(result: &ApplyResult) -> (Style, String) {
    let (stored, effect) = match result {
        ApplyResult::KeptAway(why) => return (SUCCESS_STYLE, format!("not sent: {why}")),
        ApplyResult::Refused => return (ERROR_STYLE, "refused".to_owned()),
        ApplyResult::Stored(stored, effect) => (stored, effect),
    };
    let verb = match stored {
        StoredAs::Created => "created",
        StoredAs::Configured => "configured",
        StoredAs::Unchanged => "unchanged",
    };
    match effect {
        WebhookEffect::None => (SUCCESS_STYLE, verb.to_owned()),
        WebhookEffect::Reported => (WARNING_STYLE, verb.to_owned()),
        WebhookEffect::Changed => (WARNING_STYLE, format!("{verb}, changed on its way in")),
    }
}

fn describe_remark(remark: Remark) -> &'static str {
    match remark {
        Remark::FixNotStored => "(refused as a whole: what the webhook changed is not stored either)",
        Remark::ChangesStored => {
            "(the manifest says what it said before; the webhook knows its own changes by its annotation and makes \
             them again, so what is stored stays the same and no Pod restarts)"
        }
    }
}

/// Writes a denial as kubectl prints it.
fn write_denial(page: &mut Page<'_>, denial: &Denial) -> io::Result<()> {
    let Denial { file, webhook, message } = denial;
    let mut lines = message.lines();
    let first = lines.next().unwrap_or_default();
    let error = format!("error when creating \"{file}\": admission webhook \"{webhook}\" denied the request: {first}");
    write_labelled_message(page, ERROR_STYLE, "Error from server (Forbidden):", &error)?;
    for line in lines {
        let depth = line.len() - line.trim_start().len();
        if depth >= CODE_INDENT {
            writeln!(page.out, "{:INDENT$}{ERROR_STYLE}{}{ERROR_STYLE:#}", "", to_printable_line(line))?;
        } else {
            write_wrapped(page, INDENT + depth, ERROR_STYLE, line)?;
        }
    }
    Ok(())
}

/// Writes a wrapped message after a styled label, such as `Warning:`.
fn write_labelled_message(page: &mut Page<'_>, style: Style, label: &str, message: &str) -> io::Result<()> {
    for (index, line) in wrap_lines(&format!("{label} {message}"), INDENT, page_width(page)).iter().enumerate() {
        match line.trim_start().strip_prefix(label) {
            Some(rest) if index == 0 => writeln!(page.out, "{:INDENT$}{style}{label}{style:#}{rest}", "")?,
            _ => writeln!(page.out, "{line}")?,
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::trial::ObjectChange;
    use serde_json::json;

    fn object(warnings: Vec<String>, change: Option<ObjectChange>) -> TriedObject {
        let name = "statefulset.apps/cart".to_owned();
        let result = ApplyResult::Stored(StoredAs::Created, WebhookEffect::None);
        TriedObject { name, result, notes: Vec::new(), warnings, remark: None, denial: None, change }
    }

    #[test]
    fn wraps_long_text_with_a_hanging_indent() {
        let words = ["word"; 15].join(" ");
        let mut out = Vec::new();
        let mut page = Page::new(&mut out, Some(60));
        write_apply_result(&mut page, &object(vec![words], None)).unwrap();
        let text = anstream::adapter::strip_str(std::str::from_utf8(&out).unwrap()).to_string();
        let (first, second) = (["word"; 9].join(" "), ["word"; 6].join(" "));
        assert_eq!(text, format!("  statefulset.apps/cart created\n    Warning: {first}\n      {second}\n"));
    }

    #[test]
    fn prints_no_terminal_control_characters() {
        let bell = "a\u{1b}]0;title\u{7}b";
        let (before, after) = (json!({"text": "one\n"}), json!({"text": format!("one\n{bell}\n"), "more": bell}));
        let mut object =
            object(vec![bell.to_owned()], ObjectChange::between(&before, &after, &crate::redis::Passwords::default()));
        object.name = bell.to_owned();
        let mut out = Vec::new();
        write_apply_result(&mut Page::new(&mut out, Some(80)), &object).unwrap();
        let text = String::from_utf8(out).unwrap();
        assert!(!text.contains('\u{7}') && !text.contains("\u{1b}]"), "{text:?}");
    }
}
