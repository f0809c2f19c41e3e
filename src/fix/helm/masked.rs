//! Replaces the template actions (`{{ … }}`) in a text with plain tokens, so that it can be parsed and edited as YAML.

use serde_json::Value;

const OPEN: &str = "zzAction";
const CLOSE: &str = "zz";

pub(super) struct MaskedText {
    pub(super) text: String,
    /// The actions with their braces, in the order of the text.
    pub(super) actions: Vec<String>,
}

impl MaskedText {
    /// Replaces every `{{ … }}` action in a chart's template with a token.
    pub(super) fn mask_chart_template(text: &str) -> Option<Self> {
        Self::mask_matching_actions(text, |_| true)
    }

    /// Replaces the `{{ … }}` placeholders in Helm values with tokens. Braces on different lines are not a placeholder.
    pub(super) fn mask_values_placeholders(text: &str) -> Option<Self> {
        Self::mask_matching_actions(text, |action| !action.contains('\n'))
    }

    fn mask_matching_actions(text: &str, is_action: fn(&str) -> bool) -> Option<Self> {
        if text.contains(OPEN) {
            return None;
        }
        let (mut masked, mut rest) = (Self { text: String::new(), actions: Vec::new() }, text);
        while let Some(start) = rest.find("{{") {
            let (before, open) = rest.split_at(start);
            masked.text.push_str(before);
            let action = find_template_action_length(open)
                .and_then(|length| open.get(..length))
                .filter(|action| is_action(action));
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

    /// Replaces the tokens in `text`, which was derived from `self.text`, with their original `{{ … }}` actions.
    pub(super) fn restore_actions_in_text(&self, text: &str) -> String {
        let mut pieces = text.split(OPEN);
        let mut unmasked = pieces.next().unwrap_or_default().to_owned();
        for (number, after) in pieces.filter_map(split_off_action_index) {
            unmasked.extend([self.actions.get(number).map_or("", String::as_str), after]);
        }
        unmasked
    }

    pub(super) fn restore_actions_in_value(&self, value: &Value) -> Value {
        match value {
            Value::String(text) => self.restore_actions_in_text(text).into(),
            Value::Array(items) => items.iter().map(|item| self.restore_actions_in_value(item)).collect(),
            Value::Object(map) => map
                .iter()
                .map(|(key, value)| (self.restore_actions_in_text(key), self.restore_actions_in_value(value)))
                .collect(),
            other => other.clone(),
        }
    }
}

/// Returns the length of the `{{ … }}` action at the start of `text`. Braces inside a template comment are skipped.
fn find_template_action_length(text: &str) -> Option<usize> {
    let is_comment = text.trim_start_matches(['{', '-', ' ']).starts_with("/*");
    let from = if is_comment { text.find("*/")? } else { 0 };
    Some(from + text.get(from..)?.find("}}")? + 2)
}

fn split_off_action_index(text_after_token_prefix: &str) -> Option<(usize, &str)> {
    let (number, after) = text_after_token_prefix.split_once(CLOSE)?;
    Some((number.parse().ok()?, after))
}

/// Lists the index in `MaskedText::actions` of each action token in `masked_text`.
pub(super) fn list_action_indices(masked_text: &str) -> Vec<usize> {
    masked_text.split(OPEN).skip(1).filter_map(split_off_action_index).map(|(number, _)| number).collect()
}

/// Returns true if `masked_text` consists only of action tokens and white space, with at least one token.
pub(super) fn has_only_template_actions(masked_text: &str) -> bool {
    let Some(rest) = masked_text.trim_start().strip_prefix(OPEN) else { return false };
    rest.split(OPEN).all(|piece| split_off_action_index(piece).is_some_and(|(_, after)| after.trim().is_empty()))
}

/// Returns the texts before the first action and after the last; `None` if there is no action.
pub(super) fn find_text_before_and_after_actions(masked_text: &str) -> Option<(&str, &str)> {
    let (prefix, _) = masked_text.split_once(OPEN)?;
    let (_, suffix) = split_off_action_index(masked_text.rsplit_once(OPEN)?.1)?;
    Some((prefix, suffix))
}

/// Returns true if a scalar with masked template actions could render as `rendered_text`.
pub(super) fn may_render_as(masked_scalar: &str, rendered_text: &str) -> bool {
    match find_text_before_and_after_actions(masked_scalar) {
        Some((prefix, suffix)) => rendered_text.starts_with(prefix.trim()) && rendered_text.ends_with(suffix.trim()),
        None => masked_scalar == rendered_text,
    }
}
