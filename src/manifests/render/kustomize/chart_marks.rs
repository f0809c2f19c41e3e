//! Preserves the chart and template of each object through Kustomize, which drops Helm's comments. Both are added as
//! top-level fields, which no user patch touches, and are turned back into comments after the build.

use crate::manifests::document::CHART_NUMBER_PREFIX;

/// The prefix of a chart's folder name in the temporary copy of an overlay. The chart's number follows the prefix.
pub(crate) const CHART_PREFIX: &str = "chart-";
const NUMBER_FIELD: &str = "plimsollChart: ";
const SOURCE_FIELD: &str = "plimsollSource: ";
const SOURCE: &str = "# Source: ";

/// Adds the fields `plimsollChart` and `plimsollSource`, with the chart's number and the template's path, to each
/// object that Helm rendered.
pub(crate) fn tag_objects_with_chart_and_template(helm_output: &str, chart_number: usize) -> String {
    let mut pieces = Vec::new();
    let (mut source, mut is_at_start) = ("", false);
    for line in helm_output.split_inclusive('\n') {
        let content = line.trim_start();
        let mut piece = line.to_owned();
        if line.starts_with("---") {
            is_at_start = true;
        } else if let Some(path) = line.strip_prefix(SOURCE) {
            source = path.trim();
        } else if !content.is_empty() && !content.starts_with('#') && std::mem::take(&mut is_at_start) {
            let path = source.replace(|letter: char| !letter.is_ascii_alphanumeric() && !"/._-".contains(letter), "_");
            let indent = line.strip_suffix(content).unwrap_or_default();
            if let Some(rest) = content.strip_prefix('{').filter(|rest| rest.trim() != "}") {
                piece = format!("{{{NUMBER_FIELD}{chart_number}, {SOURCE_FIELD}{path}, {rest}");
            } else if content.contains(':') && !content.starts_with(['-', '[', '&', '!']) {
                piece = format!("{indent}{NUMBER_FIELD}{chart_number}\n{indent}{SOURCE_FIELD}{path}\n{line}");
            }
        }
        pieces.push(piece);
    }
    pieces.concat()
}

/// Turns the fields `plimsollChart` and `plimsollSource` in the output of Kustomize back into comments.
pub(crate) fn turn_chart_and_template_tags_into_comments(kustomize_output: &str) -> String {
    kustomize_output
        .replace(&format!("\n{NUMBER_FIELD}"), &format!("\n{CHART_NUMBER_PREFIX}"))
        .replace(&format!("\n{SOURCE_FIELD}"), &format!("\n{SOURCE}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::yaml::parse_objects;

    #[test]
    fn adds_source_fields_in_every_yaml_style_and_skips_empty_documents() {
        let bodies = ["kind: A", "# Nothing.", "\n  kind: B\n  data: {}", "{\"kind\": \"C\"}"];
        let rendering = bodies.map(|body| format!("---\n# Source: kv/templates/a b.yaml\n{body}\n")).concat();
        let read = parse_objects("", &tag_objects_with_chart_and_template(&rendering, 3));
        assert!(read.errors.is_empty() && read.objects.len() == 3);
        for object in read.objects {
            assert_eq!(object.value["plimsollChart"], 3);
            assert_eq!(object.value["plimsollSource"], "kv/templates/a_b.yaml");
        }
    }
}
