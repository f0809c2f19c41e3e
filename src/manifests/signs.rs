//! Classifies YAML or JSON text without parsing it, for documents that fail to parse or are too large to parse.

use crate::kubernetes::has_redis_keyword;
use crate::yaml::DecodedFile;

/// For each key in `MANIFEST_KEYS`, true if the key occurs at the top level of a document.
#[derive(Debug, Default, Clone, Copy)]
struct TopLevelKeys([bool; MANIFEST_KEYS.len()]);

const MANIFEST_KEYS: [&str; 5] = ["apiVersion", "kind", "metadata", "items", "spec"];

/// The strings that occur only in Helm chart templates.
const HELM_WORDS: [&str; 9] =
    [".Values", ".Release", ".Chart", ".Capabilities", ".Files", "{{-", "{{ include ", "{{ template ", "{{/*"];

/// Returns true if a text begins like a Kubernetes object, a List, or an array of objects. This function does not
/// allocate.
pub(super) fn looks_like_manifest(text: &str) -> bool {
    let keys = find_top_level_keys(text);
    let TopLevelKeys([_, kind, _, items, _]) = keys;
    keys.are_those_of_a_manifest() || (kind && items && text.contains("apiVersion"))
}

/// Returns true if a text is the lower half of a workload that a stray `---` has split.
pub(super) fn is_lower_half_of_split_workload(text: &str) -> bool {
    let TopLevelKeys([.., spec]) = find_top_level_keys(text);
    let first = text.lines().find(|line| !line.trim().is_empty() && !line.trim_start().starts_with(['#', '-']));
    text.contains("containers:") && (spec || first.is_some_and(|line| line.starts_with(' ')))
}

/// Returns true if a manifest mentions Redis, or is a workload that is cut off before its image.
pub(super) fn mentions_redis_or_is_truncated_workload(text: &str) -> bool {
    has_redis_keyword(text.as_bytes()) || (!text.contains("image") && text.lines().any(is_workload_kind_line))
}

/// Returns true for an object of a common kind that does not mention Redis, and mounts no script that could start
/// Redis.
pub(super) fn is_clearly_unrelated_to_redis(text: &str) -> bool {
    let kind = text.lines().find_map(|line| line.strip_prefix("kind: "));
    let is_plain = match kind.map(str::trim_end) {
        Some("Service" | "ConfigMap") => true,
        Some("Deployment" | "StatefulSet" | "DaemonSet") => !text.contains("volumeMounts") && !text.contains("$("),
        _ => false,
    };
    is_plain && !has_redis_keyword(text.to_ascii_lowercase().as_bytes())
}

fn is_workload_kind_line(line: &str) -> bool {
    let Some((key, value)) = line.split_once(':') else { return false };
    let kind = value.trim_matches([' ', '"', '\'', ',']);
    ["kind", "\"kind\""].contains(&key.trim()) && ["StatefulSet", "Deployment", "DaemonSet", "Pod"].contains(&kind)
}

/// Returns true if a file is a Helm chart template. Outside a `templates` folder, `{{ … }}` in quotes, comments and
/// block scalars is ignored, because rendered manifests contain such text for Prometheus or Vault.
pub(super) fn is_chart_template(file: &str, text: &str) -> bool {
    let is_rendered = text.starts_with("---\n# Source: ");
    if file.split(['/', '\\']).any(|folder| folder == "templates") && text.contains("{{") && !is_rendered {
        return true;
    }
    let mut block: Option<usize> = None;
    for line in text.lines().filter(|line| !line.trim().is_empty()) {
        let indent = line.len() - line.trim_start().len();
        if block.is_some_and(|above| indent > above) {
            continue;
        }
        block = line.trim_end().trim_end_matches(['-', '+']).ends_with(['|', '>']).then_some(indent);
        let Some((before, _)) = line.split_once("{{") else { continue };
        let is_text = before.contains('#') || ['"', '\''].iter().any(|quote| before.matches(*quote).count() % 2 == 1);
        if !is_text && HELM_WORDS.iter().any(|word| line.contains(word)) {
            return true;
        }
    }
    false
}

/// Returns true for a gzip or zip file, which may hold a manifest without showing any sign of it.
pub(super) fn is_archive(bytes: &[u8]) -> bool {
    bytes.starts_with(b"\x1F\x8B") || bytes.starts_with(b"PK\x03\x04")
}

/// Returns the reason why the text that was `decoded` from `bytes` may lack some of their objects.
pub(crate) fn find_reason_not_to_trust_text(bytes: &[u8], decoded: &DecodedFile) -> Option<String> {
    match decoded.require_text() {
        Err(error) => Some(error.to_string()),
        Ok(()) if has_objects_that_text_lacks(bytes, &decoded.text) => {
            Some("mixes UTF-16 with another encoding; save it as UTF-8".to_owned())
        }
        Ok(()) => None,
    }
}

/// Returns true if `bytes` show more objects than their decoded `text`, as when `>>` has appended in another encoding.
pub(super) fn has_objects_that_text_lacks(bytes: &[u8], text: &str) -> bool {
    bytes.contains(&0)
        && keep_ascii_characters(bytes).matches("apiVersion").count() > text.matches("apiVersion").count()
}

/// Returns the non-NUL ASCII characters of `bytes`, whatever their encoding.
pub(super) fn keep_ascii_characters(bytes: &[u8]) -> String {
    bytes.iter().filter(|byte| **byte != 0 && byte.is_ascii()).map(|byte| char::from(*byte)).collect()
}

/// Collects the top-level keys of a text, and stops as soon as they identify a manifest.
fn find_top_level_keys(text: &str) -> TopLevelKeys {
    let mut keys = TopLevelKeys::default();
    let (mut top, mut start) = (None, 0);
    for line in text.split_inclusive(['\n', '\r']) {
        let content = line.trim_start_matches(|letter: char| letter.is_whitespace() || "-\u{FEFF}".contains(letter));
        let indent = line.len() - content.len();
        start += line.len();
        if content.is_empty() || content.starts_with(['#', '%']) || content.starts_with("{{") {
            continue;
        }
        // Lines that are indented deeper than the first key are nested, and are skipped. This also works for a
        // top-level list.
        if indent > *top.get_or_insert(indent) {
            continue;
        }
        if content.starts_with(['{', '[']) {
            keys.record_flow_style_keys(text.as_bytes().get(start - content.len()..).unwrap_or_default());
            break;
        }
        keys.record_if_manifest_key(content.split([':', ' ', '\n']).next().unwrap_or_default().as_bytes());
        if keys.are_those_of_a_manifest() {
            break;
        }
    }
    keys
}

impl TopLevelKeys {
    fn are_those_of_a_manifest(self) -> bool {
        let Self([version, kind, metadata, items, spec]) = self;
        (version && (kind || metadata || items)) || (metadata && (kind || spec))
    }

    fn record_if_manifest_key(&mut self, raw_key: &[u8]) {
        let key = match raw_key.trim_ascii() {
            [b'"' | b'\'', key @ .., b'"' | b'\''] | key => key,
        };
        for (is_found, name) in self.0.iter_mut().zip(MANIFEST_KEYS) {
            *is_found |= key.eq_ignore_ascii_case(name.as_bytes());
        }
    }

    /// Adds the keys of the outermost mappings in JSON or flow-style YAML.
    fn record_flow_style_keys(&mut self, text: &[u8]) {
        let (mut depth, mut key_start) = (0_usize, 0);
        let (mut is_quoted, mut is_escaped) = (false, false);
        for (at, byte) in text.iter().enumerate() {
            match byte {
                _ if is_escaped => is_escaped = false,
                b'\\' => is_escaped = true,
                b'"' => is_quoted = !is_quoted,
                // A JSON string can't span lines, so a missing quote affects only its own line.
                b'\n' => (is_quoted, key_start) = (false, at),
                _ if is_quoted => {}
                b'{' => (depth, key_start) = (depth + 1, at + 1),
                b'}' => depth = depth.saturating_sub(1),
                b',' => key_start = at + 1,
                b':' if depth == 1 => {
                    self.record_if_manifest_key(text.get(key_start..at).unwrap_or_default());
                    key_start = at;
                    if self.are_those_of_a_manifest() {
                        return;
                    }
                }
                _ => {}
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recognises_manifests_by_their_top_level_keys() {
        for text in [
            "# a\n---\napiVersion: v1\n\tbroken\nkind: Pod\n",
            "  Kind: Pod\n  metadata:\n",
            "- apiVersion: v1\n  kind: Pod\n",
            "{\"apiVersion\":\"v1\",\"items\":[",
            "// a\n[{\n  \"a\": \"\\\"{\",\n  \"kind\": \"Pod,\n  \"metadata\": {",
            "--- {apiVersion: v1, kind: Pod",
        ] {
            assert!(looks_like_manifest(text), "{text}");
        }
        for text in [
            "services:\n  redis:\n    image: [redis\n",
            "master:\n  kind: StatefulSet\nextraDeploy:\n- apiVersion: v1\n  kind: Pod\n",
            "apiVersion: v2\nname: redis\n",
            "{\"definitions\": {\"apiVersion\": 1, \"kind\": 2}, \"a\": \"kind: b, metadata: c\"}",
        ] {
            assert!(!looks_like_manifest(text), "{text}");
        }
    }

    #[test]
    fn ignores_template_actions_inside_rendered_text() {
        assert!(is_chart_template("a.yaml", "a: |\n  b\nc: {{ .Values.c }}\n"));
        assert!(is_chart_template("chart/templates/a.yaml", "a: {{ $a }}\n"));
        for text in
            ["a: |-\n  {{- with secret }}\n\n  {{- end }}\n", "a: '{{- b }}'\n", "# {{ .Values }}\n", "a: {{ b }}"]
        {
            assert!(!is_chart_template("a.yaml", text), "{text}");
        }
    }
}
