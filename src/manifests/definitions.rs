//! Removes the schemas of CustomResourceDefinitions (CRDs) from rendered YAML. No rule reads the schemas, and they are
//! often most of the text.

const SEPARATOR: &str = "\n---\n";

/// Removes the `spec`, and everything after it, from each CustomResourceDefinition in a YAML stream.
pub(super) fn drop_crd_schemas(rendered_yaml: &str) -> String {
    let mut documents = Vec::new();
    for document in rendered_yaml.split(SEPARATOR) {
        // Keep the document if it has a `---` separator in another form, because further documents may follow that
        // separator.
        let head = document.split_once("\nspec:\n").filter(|(_, rest)| !rest.contains("\n---")).map(|(head, _)| head);
        documents.push(head.filter(|head| is_crd_header(head)).unwrap_or(document));
    }
    documents.join(SEPARATOR)
}

/// Empties the `spec` in the Helm template of one CRD; `None` unless the `spec` is literal text at the end of the
/// template.
pub(super) fn drop_crd_schema_from_template_if_literal(helm_template: &str) -> Option<String> {
    let (head, spec) = helm_template.split_once("\nspec:\n").filter(|(head, _)| is_crd_header(head))?;
    let (schema, actions) = spec.split_at(spec.find("{{").unwrap_or(spec.len()));
    let is_literal = !schema.contains("}}") && schema.lines().all(|line| line.is_empty() || line.starts_with(' '));
    let is_last = actions.lines().all(|line| matches!(line.trim_matches(['{', '}', '-', ' ']), "" | "end"));
    (is_literal && is_last).then(|| format!("{head}\nspec:\n  versions: []\n{actions}"))
}

fn is_crd_header(yaml_before_spec: &str) -> bool {
    let last = yaml_before_spec.rsplit("\n---").next().unwrap_or_default();
    last.contains("\nkind: CustomResourceDefinition\n") && last.contains("\nmetadata:\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn drops_only_a_literal_schema_at_the_end_of_a_template() {
        let head = "{{- if .Values.crds }}\nkind: CustomResourceDefinition\nmetadata:\n  name: a\nspec:\n";
        let cut = |rest: &str| drop_crd_schema_from_template_if_literal(&format!("{head}{rest}{{{{- end }}}}\n"));
        assert_eq!(cut("  group: a\n\n  scope: b\n"), Some(format!("{head}  versions: []\n{{{{- end }}}}\n")));
        for rest in
            ["  group: {{ .Values.a }}\n", "  group: a\n---\nkind: Pod\n", "  a: b\n{{ end }}\n---\nkind: Pod\n"]
        {
            assert_eq!(cut(rest), None, "{rest}");
        }
        assert_eq!(drop_crd_schema_from_template_if_literal(&head.replace("CustomResourceDefinition", "Pod")), None);
    }
}
