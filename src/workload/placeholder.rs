//! Recognises placeholders for numbers, which Helm, Flux, Ansible or a script replaces before the object is applied.

use crate::redis::has_placeholder;

/// Returns true if a text is a placeholder: `${MEMORY}`, `$MEMORY`, `$(MEMORY)`, `{{ memory }}`, `<memory>` or
/// `@MEMORY@`. A mistyped number does not contain these characters.
pub(crate) fn is_template_placeholder(text: &str) -> bool {
    let text = text.trim();
    let is_between = |open: char, close: char| text.len() > 2 && text.starts_with(open) && text.ends_with(close);
    text.contains('$') || is_between('<', '>') || is_between('@', '@') || has_placeholder(text.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn distinguishes_placeholders_from_invalid_values() {
        for placeholder in
            ["${MEM}", "${MEM:=1Gi}", "$MEM", "$(MEM)Mi", "{{ .Values.memory }}", "%MEM%", "__MEM__", "<mem>", "@MEM@"]
        {
            assert!(is_template_placeholder(placeholder), "{placeholder}");
        }
        for wrong in ["1GB", "lots", "", "-1", "1 Gi", "<>", "@", "512m"] {
            assert!(!is_template_placeholder(wrong), "{wrong}");
        }
    }
}
