//! Texts where a number belongs that somebody fills in before the object is applied: Helm, Flux, Ansible, a script.

use crate::redis::has_placeholder;

/// Whether a text that is not a number is one to be filled in: `${MEMORY}`, `$MEMORY`, `$(MEMORY)`, `{{ memory }}`, `<memory>`,
/// `@MEMORY@`. No number that anybody writes has such signs.
pub(crate) fn is_to_be_filled_in(text: &str) -> bool {
    let text = text.trim();
    let is_between = |open: char, close: char| text.len() > 2 && text.starts_with(open) && text.ends_with(close);
    text.contains('$') || is_between('<', '>') || is_between('@', '@') || has_placeholder(text.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_tools_fill_in_is_distinguished_from_what_is_wrong() {
        for open in
            ["${MEM}", "${MEM:=1Gi}", "$MEM", "$(MEM)Mi", "{{ .Values.memory }}", "%MEM%", "__MEM__", "<mem>", "@MEM@"]
        {
            assert!(is_to_be_filled_in(open), "{open}");
        }
        for wrong in ["1GB", "lots", "", "-1", "1 Gi", "<>", "@", "512m"] {
            assert!(!is_to_be_filled_in(wrong), "{wrong}");
        }
    }
}
