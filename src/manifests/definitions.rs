//! Definitions of custom resources in a rendering. No rule reads their schemas, which are often most of its text.

const SEPARATOR: &str = "\n---\n";

/// Cuts each definition off before its `spec`.
pub(super) fn drop_schemas(rendering: &str) -> String {
    let mut documents = Vec::new();
    for document in rendering.split(SEPARATOR) {
        // A separator in another form may hide further documents.
        let head = document.split_once("\nspec:\n").filter(|(_, rest)| !rest.contains("\n---")).map(|(head, _)| head);
        documents.push(head.filter(|head| is_definition(head)).unwrap_or(document));
    }
    documents.join(SEPARATOR)
}

fn is_definition(head: &str) -> bool {
    let last = head.rsplit("\n---").next().unwrap_or_default();
    last.contains("\nkind: CustomResourceDefinition\n") && last.contains("\nmetadata:\n")
}
