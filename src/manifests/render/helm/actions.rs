//! Masks the actions of a Go template, so that the YAML around them parses. Every byte keeps its position.

/// The underscores that show where a Go template action (`{{ … }}`) that prints a value was overwritten. Every such
/// action is longer than this string, so a search for the string finds them all.
pub(crate) const ACTION_MASK: &str = "____";
/// The keywords that begin Go template actions which print no text at their own position.
const CONTROL_KEYWORDS: [&str; 7] = ["if", "else", "end", "range", "with", "define", "/*"];

/// Replaces each Go template action (`{{ … }}`) that prints a value with underscores, and every other action with
/// spaces.
pub(crate) fn overwrite_go_template_actions_with_filler(text: &str) -> String {
    let (mut masked, mut rest) = (String::with_capacity(text.len()), text);
    while let Some(start) = rest.find("{{") {
        let (before, from) = rest.split_at(start);
        let is_comment = from.trim_start_matches(['{', '-', ' ']).starts_with("/*");
        let inside = if is_comment { from.find("*/").unwrap_or_default() } else { 0 };
        let Some(end) = from[inside..].find("}}") else { break };
        let (action, after) = from.split_at(inside + end + 2);
        masked.push_str(before);
        let starts_line = masked.trim_end_matches([' ', '\t']).chars().next_back().is_none_or(|last| last == '\n');
        let next = after.trim_start_matches([' ', '\t']);
        let is_alone = starts_line && (next.is_empty() || next.starts_with(['\n', '\r']) || next.starts_with("{{"));
        let mut filler = if is_alone || is_comment || !go_template_action_prints_scalar(action) { ' ' } else { '_' };
        for byte in action.bytes() {
            if byte == b'\n' {
                filler = ' ';
            }
            masked.push(if byte == b'\n' { '\n' } else { filler });
        }
        rest = after;
    }
    masked + rest
}

fn go_template_action_prints_scalar(action: &str) -> bool {
    let first = action.trim_matches(['{', '}', '-', ' ']).split([' ', '(']).next().unwrap_or_default();
    !CONTROL_KEYWORDS.contains(&first) && !action.contains(":=") && !action.contains("indent ")
}

/// Returns true if the YAML scalar `masked`, in which underscores replace the Go template actions, could render as
/// `rendered`.
pub(crate) fn masked_text_may_render_as(masked: &str, rendered: &str) -> bool {
    let pieces: Vec<&str> = masked.split(ACTION_MASK).collect();
    let [first, middle @ .., last] = pieces.as_slice() else { return masked == rendered };
    let Some(mut rest) = rendered.strip_prefix(first) else { return false };
    for piece in middle {
        let Some((_, after)) = rest.split_once(piece.trim_start_matches('_')) else { return false };
        rest = after;
    }
    rest.ends_with(last.trim_start_matches('_'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn masking_keeps_byte_positions() {
        let text = "{{- if .a }}\nb: {{ .ü }}-c\nd: {{- toYaml . | nindent 2 }}\n{{/* }}\n*/}}\ne: {{";
        let masked = overwrite_go_template_actions_with_filler(text);
        assert_eq!(masked.len(), text.len());
        let lines: Vec<&str> = masked.lines().map(str::trim_end).collect();
        assert_eq!(lines, ["", "b: _________-c", "d:", "", "", "e: {{"]);
    }

    #[test]
    fn masked_action_matches_any_text() {
        assert!(
            masked_text_may_render_as("_______-redis", "shop-redis")
                && masked_text_may_render_as("a/_____/b/______.yaml", "a/x/b/y.yaml")
        );
        assert!(
            !masked_text_may_render_as("_______-redis", "shop-web") && !masked_text_may_render_as("redis", "redis-2")
        );
    }
}
