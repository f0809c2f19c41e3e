//! Parses small files such as policies into objects, and keeps the source text so that diagnostics can be located.

use std::sync::Arc;

use serde_json::Value;

use super::diagnostic::Diagnostic;
use super::locate::{SpanQuery, find_spans};
use super::misread::find_values_parsed_as_tags;
use super::parse::parse_document;
use super::part::{DocumentRange, split_documents};
use super::path::Path;

/// One object that was parsed from a file, with the source text of the file.
#[derive(Debug)]
pub(crate) struct ObjectWithSource {
    pub(crate) value: Value,
    /// A diagnostic for each unquoted value that starts with `!`, which YAML parses as a tag.
    pub(crate) tag_diagnostics: Vec<Diagnostic>,
    file: Arc<str>,
    text: Arc<str>,
    document_range: DocumentRange,
    /// The path of the object in its YAML document, such as `items[3]` in a `List`.
    path_in_document: Path,
}

/// The objects of a file, with the errors and notes from parsing it.
#[derive(Debug, Default)]
pub(crate) struct ParsedObjects {
    /// The objects, with each `List` replaced by its items. Empty documents are omitted.
    pub(crate) objects: Vec<ObjectWithSource>,
    /// The errors of the documents that could not be parsed.
    pub(crate) errors: Vec<Diagnostic>,
    /// Notes on values that are ignored, such as the first value of a duplicate key.
    pub(crate) notes: Vec<Diagnostic>,
}

/// Parses all documents of a file. `file` is the file name for diagnostics.
pub(crate) fn parse_objects(file: &str, text: &str) -> ParsedObjects {
    let (file, text): (Arc<str>, Arc<str>) = (Arc::from(file), Arc::from(text));
    let mut documents = ParsedObjects::default();
    for part in split_documents(text.as_bytes()) {
        let parsed = parse_document(&file, text.as_bytes(), part);
        documents.notes.extend(parsed.notes);
        if parsed.items.is_empty() {
            documents.errors.extend(parsed.errors);
            continue;
        }
        let tags = find_values_parsed_as_tags(text.get(part.start..part.end).unwrap_or_default());
        let intended_texts: Vec<(Path, String)> =
            tags.iter().filter_map(|tag| Some((tag.path.clone(), tag.intended_text.clone()?))).collect();
        let misread: Vec<Diagnostic> = tags.into_iter().map(|tag| tag.into_diagnostic(&file, part)).collect();
        for item in parsed.items {
            let (file, text, above) = (Arc::clone(&file), Arc::clone(&text), item.path);
            let misread =
                misread.iter().filter_map(|diagnostic| diagnostic.with_path_relative_to_object(&above)).collect();
            let mut document = ObjectWithSource {
                value: item.value,
                tag_diagnostics: misread,
                file,
                text,
                document_range: part,
                path_in_document: above,
            };
            document.restore_strings_misread_as_yaml_tags(&intended_texts);
            documents.objects.push(document);
        }
    }
    documents
}

impl ObjectWithSource {
    /// Replaces each value that YAML parsed as a tag with the text that the author intended, such as `!has(x)`.
    fn restore_strings_misread_as_yaml_tags(&mut self, intended_texts: &[(Path, String)]) {
        for (path, text) in intended_texts {
            let Some(path) = path.strip_prefix(&self.path_in_document) else { continue };
            if let Some(value) = path.find_value_mut(&mut self.value) {
                *value = text.as_str().into();
            }
        }
    }

    /// Adds the file and the span to each diagnostic that has no span, and sorts the diagnostics by line.
    pub(crate) fn add_spans_and_sort_diagnostics(&self, mut diagnostics: Vec<Diagnostic>) -> Vec<Diagnostic> {
        let queries: Vec<SpanQuery> =
            diagnostics.iter().map(|diagnostic| SpanQuery::new(&self.path_in_document, &diagnostic.path)).collect();
        let spans = find_spans(self.text.as_bytes(), self.document_range, &queries);
        for (diagnostic, span) in diagnostics.iter_mut().zip(spans) {
            if diagnostic.span.is_none() {
                (diagnostic.file, diagnostic.span) = (Some(Arc::clone(&self.file)), Some(span));
            }
        }
        diagnostics.sort_by_key(|diagnostic| diagnostic.span.map(|span| span.start.line));
        diagnostics
    }
}

impl Diagnostic {
    /// Returns the diagnostic with its path relative to `object_path`; `None` if the path is outside that object.
    fn with_path_relative_to_object(&self, object_path: &Path) -> Option<Self> {
        let path = self.path.strip_prefix(object_path)?;
        Some(Self { path, ..self.clone() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Parses a text that must contain exactly one object.
    fn parse_single_object(text: &str) -> ObjectWithSource {
        let mut documents = parse_objects("x.yaml", text);
        assert_eq!(documents.errors, []);
        assert_eq!(documents.objects.len(), 1);
        documents.objects.remove(0)
    }

    /// Returns the span of the field at `path`, as `line:column-line:column`.
    fn format_span(document: &ObjectWithSource, path: &Path) -> String {
        let placed = document.add_spans_and_sort_diagnostics(vec![Diagnostic::new(path.clone(), "")]);
        let span = placed[0].span.unwrap();
        format!("{}:{}-{}:{}", span.start.line, span.start.column, span.end.line, span.end.column)
    }

    #[test]
    fn finds_the_span_of_every_key_and_item() {
        let text = "a: 1\nb:\n  c: [x,\n    z]\n  d: {e: null, f: true}\n---\n---\ng: 0.5\n";
        let documents = parse_objects("x.yaml", text).objects;
        assert_eq!(documents.len(), 2);
        let first = &documents[0];
        assert_eq!(first.value, serde_json::json!({"a": 1, "b": {"c": ["x", "z"], "d": {"e": null, "f": true}}}));
        let b = Path::root("b");
        assert_eq!(format_span(first, &b), "2:1-5:24");
        assert_eq!(format_span(first, &b.key("c")), "3:3-4:7");
        assert_eq!(format_span(first, &b.key("c").index(1)), "4:5-4:6");
        assert_eq!(format_span(first, &b.key("d").key("f")), "5:19-5:23");
        assert_eq!(format_span(first, &b.key("d").key("absent")), "5:3-5:24", "the nearest place above");
        assert_eq!(format_span(&documents[1], &Path::root("g")), "8:4-8:7");
        let placed = documents[1].add_spans_and_sort_diagnostics(vec![Diagnostic::new(Path::root("g"), "")]);
        let span = placed[0].span.unwrap();
        assert_eq!(text.get(span.start.byte..span.end.byte), Some("0.5"));
    }

    /// Asserts the printed errors, notes and tag diagnostics of `text`.
    #[track_caller]
    fn assert_diagnostics(text: &str, expected: &[&str]) {
        let documents = parse_objects("x.yaml", text);
        let misread = documents.objects.iter().flat_map(|object| &object.tag_diagnostics);
        let reported: Vec<String> =
            documents.errors.iter().chain(&documents.notes).chain(misread).map(ToString::to_string).collect();
        assert_eq!(reported, expected);
    }

    #[test]
    fn a_key_that_occurs_twice_is_reported_with_both_lines() {
        assert_diagnostics(
            "k: v\n---\nb: {x: 1, x: 2}\n",
            &[
                "x.yaml:3:11: b.x: key `x` is duplicated in this mapping; first on line 3; the last one counts, as in kubectl",
            ],
        );
        let broken = parse_objects("x.yaml", "b: {c: 1, c: 2}\nd: *nope\n").errors;
        let places = broken.iter().map(|error| error.span.unwrap().start);
        assert_eq!(places.map(|start| (start.line, start.column)).collect::<Vec<_>>(), [(2, 4)], "{broken:?}");
        assert_diagnostics(
            "a: 1\nb: {c: 1}\na: 2\n",
            &[
                "x.yaml:3:1: a: key `a` is duplicated in this mapping; first on line 1; the last one counts, as in kubectl",
            ],
        );
        assert_diagnostics(
            "a: 1\nb: {c: 1, c: 2, c: 3}\na: 2\n",
            &[
                "x.yaml:2:11: b.c: key `c` is duplicated in this mapping; first on line 2; the last one counts, as in kubectl",
                "x.yaml:2:17: b.c: key `c` is duplicated in this mapping; first on line 2; the last one counts, as in kubectl",
                "x.yaml:3:1: a: key `a` is duplicated in this mapping; first on line 1; the last one counts, as in kubectl",
            ],
        );
        assert_eq!(parse_objects("x.yaml", "a: 1\na: 2\n").objects[0].value["a"], 2);
    }

    #[test]
    fn reports_and_restores_text_that_yaml_parses_as_a_tag() {
        for (text, column, meant) in [
            ("a:\n- expression: !has(x.y) # none\n", 15, "!has(x.y)"),
            ("a:\n- expression: !x.y == 3\n", 15, "!x.y == 3"),
            ("a:\n- {expression: !x.y, name: b}\n", 16, "!x.y"),
        ] {
            let expected = format!(
                "x.yaml:2:{column}: a[0].expression: YAML reads what starts with `!` as a tag and leaves it out; put \
                 the expression in quotes, or write it as a block after `|`"
            );
            assert_diagnostics(text, &[&expected]);
            assert_eq!(parse_single_object(text).value["a"][0]["expression"], meant);
        }
        assert_diagnostics("a: \"!x\"\nb: !!str 3\nc: '!x: y'\n", &[]); // Quoted strings and standard tags are fine.
    }

    /// Asserts the `line:column` at which the word `mark` in the string `b.a` is located.
    #[track_caller]
    fn assert_located_at(text: &str, expected: &str) {
        let document = parse_single_object(text);
        let value = document.value["b"]["a"].as_str().unwrap();
        let before = value.split("mark").next().unwrap().chars().count();
        let found = format_span(&document, &Path::root("b").key("a").with_character_offset(before));
        assert_eq!(found.split('-').next(), Some(expected), "{text}");
    }

    #[test]
    fn locates_a_character_of_a_string_in_every_scalar_style() {
        assert_located_at("b:\n  a: |\n    one\n\n    two mark\n", "5:9");
        assert_located_at("b:\n  a: |\n    one\n    mark\n", "4:5");
        assert_located_at("b:\n  a: >-\n    one\n    two mark\n  c: 1\n", "4:9");
        assert_located_at("b:\n  a: one\n    two\n    mark\n", "4:5");
        assert_located_at("b:\n  a: \"one\\n two\\n \\\"mark\"\n  c: 1\n", "2:21");
        assert_located_at("b:\n  a: 'it''s\n    mark'\n", "3:5");
        assert_located_at("b: {c: 1, a: mark}\n", "1:14");
    }

    #[test]
    fn splits_lists_into_their_items() {
        let text = "apiVersion: v1\nkind: List\nitems:\n- kind: A\n- kind: B\n  spec: {c: !d}\n";
        let objects = parse_objects("x.yaml", text).objects;
        assert_eq!(objects.len(), 2);
        assert_eq!(objects[1].value["kind"], "B");
        assert_eq!(format_span(&objects[1], &Path::root("spec").key("c")).split(':').next(), Some("6"));
        assert_eq!(objects[1].tag_diagnostics[0].path.to_string(), "spec.c");
        assert!(objects[0].tag_diagnostics.is_empty());
        let typed = parse_single_object("apiVersion: g/v1\nkind: AList\nitems: [{spec: 1}]\n");
        assert_eq!(typed.value, serde_json::json!({"spec": 1, "kind": "A", "apiVersion": "g/v1"}));
    }

    #[test]
    fn explains_syntax_errors_in_plain_language() {
        let first_error = |text: &str| parse_objects("x.yaml", text).errors[0].to_string();
        let quote = "put the expression in quotes, or write it as a block after `|`";
        assert!(first_error("a:\n- expression: x ? y : z\n").ends_with(quote));
        assert!(
            first_error("a:\n- expression: 'a' + x\n").ends_with(quote),
            "{}",
            first_error("a:\n- expression: 'a' + x\n")
        );
        assert!(first_error("a:\n- messageExpression: \"a\" + x\n").ends_with(quote));
        assert!(first_error("a:\n- expression: ['a'].exists(x, true)\n").ends_with(quote));
        assert!(first_error("message: note: it breaks\n").contains("put the text of `message` in quotes"));
        assert!(first_error("a: 1\n b: 2\n").contains("unexpected `b`"));
        assert!(first_error("a: 1\n b: 2\n").starts_with("x.yaml:2:"));
        assert!(first_error("a:\n\tb: 2\n").contains("not with tabs"));
        assert!(first_error("a: .nan\n").contains("not numbers that a field can take"));
        assert!(
            first_error("a: 1\nb: {{ .Values.b }}\n").starts_with("x.yaml:2:4: a template, not a manifest; render it")
        );
        for text in ["a: .nan\n", "a:\n\tb: 2\n", "a: [1\n", "a: *b\n", "a: 1\n b: 2\n"] {
            assert!(!first_error(text).contains(" at line "), "the line is told once: {}", first_error(text));
        }
    }

    #[test]
    fn parses_the_documents_after_an_invalid_one() {
        let documents = parse_objects("x.yaml", "a: [\n---\nb: 1\n");
        assert_eq!((documents.errors.len(), documents.objects.len()), (1, 1));
    }
}
