//! A text whose template actions (`{{ … }}`) are replaced by plain words, so that it can be read and edited as YAML.

use serde_json::Value;

const OPEN: &str = "zzAction";
const CLOSE: &str = "zz";

pub(super) struct Masked {
    pub(super) text: String,
    /// The actions with their braces, in the order of the text.
    pub(super) actions: Vec<String>,
}

impl Masked {
    /// Masks a template of a chart.
    pub(super) fn of_template(text: &str) -> Option<Self> {
        Self::new(text, |_| true)
    }

    /// Masks the placeholders in values. Braces on different lines are none.
    pub(super) fn of_values(text: &str) -> Option<Self> {
        Self::new(text, |action| !action.contains('\n'))
    }

    fn new(text: &str, is_action: fn(&str) -> bool) -> Option<Self> {
        if text.contains(OPEN) {
            return None;
        }
        let (mut masked, mut rest) = (Self { text: String::new(), actions: Vec::new() }, text);
        while let Some(start) = rest.find("{{") {
            let (before, open) = rest.split_at(start);
            masked.text.push_str(before);
            let action = measure_action(open).and_then(|length| open.get(..length)).filter(|it| is_action(it));
            if let Some(action) = action {
                masked.text.extend([OPEN, &masked.actions.len().to_string(), CLOSE]);
                masked.actions.push(action.to_owned());
            } else {
                masked.text.push_str("{{");
            }
            rest = open.get(action.map_or(2, str::len)..)?;
        }
        masked.text.push_str(rest);
        Some(masked)
    }

    /// Puts the actions back into a text that was made from this one.
    pub(super) fn unmask(&self, text: &str) -> String {
        let mut pieces = text.split(OPEN);
        let mut unmasked = pieces.next().unwrap_or_default().to_owned();
        for (number, after) in pieces.filter_map(read_number) {
            unmasked.extend([self.actions.get(number).map_or("", String::as_str), after]);
        }
        unmasked
    }

    pub(super) fn unmask_value(&self, value: &Value) -> Value {
        match value {
            Value::String(text) => self.unmask(text).into(),
            Value::Array(items) => items.iter().map(|item| self.unmask_value(item)).collect(),
            Value::Object(map) => map.iter().map(|(key, value)| (self.unmask(key), self.unmask_value(value))).collect(),
            other => other.clone(),
        }
    }
}

/// Returns the length of the action at the start of a text. A comment may hold braces.
fn measure_action(text: &str) -> Option<usize> {
    let is_comment = text.trim_start_matches(['{', '-', ' ']).starts_with("/*");
    let from = if is_comment { text.find("*/")? } else { 0 };
    Some(from + text.get(from..)?.find("}}")? + 2)
}

fn read_number(piece: &str) -> Option<(usize, &str)> {
    let (number, after) = piece.split_once(CLOSE)?;
    Some((number.parse().ok()?, after))
}

/// Lists the numbers of the actions in a masked text.
pub(super) fn list_actions(text: &str) -> Vec<usize> {
    text.split(OPEN).skip(1).filter_map(read_number).map(|(number, _)| number).collect()
}

/// Returns true for a masked text that has actions, and nothing else but white space.
pub(super) fn is_only_actions(text: &str) -> bool {
    let Some(rest) = text.trim_start().strip_prefix(OPEN) else { return false };
    rest.split(OPEN).all(|piece| read_number(piece).is_some_and(|(_, after)| after.trim().is_empty()))
}

/// Returns the texts before the first action and after the last; `None` if there is no action.
pub(super) fn split_affixes(text: &str) -> Option<(&str, &str)> {
    let (prefix, _) = text.split_once(OPEN)?;
    let (_, suffix) = read_number(text.rsplit_once(OPEN)?.1)?;
    Some((prefix, suffix))
}

/// Returns true if a masked scalar may print this text.
pub(super) fn may_print(masked: &str, text: &str) -> bool {
    match split_affixes(masked) {
        Some((prefix, suffix)) => text.starts_with(prefix.trim()) && text.ends_with(suffix.trim()),
        None => masked == text,
    }
}
