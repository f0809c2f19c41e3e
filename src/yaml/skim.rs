//! Parses only the few fields that decide whether an object is relevant, and builds no values for the other fields.
//!
//! This fast path gives up at anything that `parse_yaml` would report or resolve, so that every syntax error and note
//! still comes from `parse_yaml`.

use std::borrow::Cow;

use serde_json::{Map, Value};
use serde_saphyr::granit_parser::{Event, Options, Parser, ScalarStyle, StrInput};

use super::scalar::{is_certainly_a_string, is_nan_or_infinity, resolve_scalar};

/// The nesting limit of the fast parser. Real objects are nested less deeply, and a deeper object is left to the full
/// parser.
const MAX_DEPTH: usize = 24;
/// The most keys that the fast parser accepts in one mapping, because its duplicate check compares each key with all
/// earlier keys.
const MAX_KEYS: usize = 64;

/// The position of a node in a Kubernetes object, which decides which of the node's fields the fast parser keeps.
#[derive(Clone, Copy, PartialEq, Eq)]
enum KeptFields {
    Root,
    Metadata,
    /// The `spec` of the object, its Pod template, or the `spec` of that template.
    Spec,
    PodMetadata,
    Container,
    All,
    Nothing,
}

impl KeptFields {
    fn for_child(self, key: &str) -> Self {
        match (self, key) {
            (Self::Root, "metadata") => Self::Metadata,
            (Self::Root | Self::Spec, "spec") | (Self::Spec, "template") => Self::Spec,
            (Self::Spec, "metadata") => Self::PodMetadata,
            (Self::Spec, "containers" | "initContainers") => Self::Container,
            (Self::All, _)
            | (Self::Root, "apiVersion" | "kind")
            | (Self::Metadata, "name" | "generateName" | "namespace")
            | (Self::Spec, "selector" | "clusterIP" | "volumes" | "replicas")
            | (Self::PodMetadata, "labels")
            | (
                Self::Container,
                "name" | "image" | "command" | "args" | "env" | "envFrom" | "ports" | "restartPolicy",
            ) => Self::All,
            _ => Self::Nothing,
        }
    }
}

/// Returns an object with only its kind, name, selector, cluster IP, replicas, Pod labels and volumes, and the images,
/// commands, variables and ports of its containers. Returns `None` if the text needs the full parser.
pub(crate) fn try_parse_only_identity_and_container_fields(text: &str) -> Option<Value> {
    let mut options = Options::default();
    options.emit_comments = false;
    let mut skimmer =
        SelectedFieldsParser { parser: Parser::new_from_str_with_options(text, options), keys: Vec::new() };
    let mut object = None;
    loop {
        match skimmer.next_event()? {
            Event::StreamEnd => return object,
            Event::StreamStart | Event::DocumentStart(..) | Event::DocumentEnd => {}
            event @ Event::MappingStart(..) if object.is_none() => {
                object = Some(skimmer.parse_node(event, KeptFields::Root, 0)?);
            }
            _ => return None,
        }
    }
}

struct SelectedFieldsParser<'a> {
    parser: Parser<'a, StrInput<'a>>,
    /// A stack of the keys of all mappings that are still being parsed, for the duplicate check.
    keys: Vec<Cow<'a, str>>,
}

impl<'a> SelectedFieldsParser<'a> {
    fn next_event(&mut self) -> Option<Event<'a>> {
        Some(self.parser.next()?.ok()?.0)
    }

    /// Parses a node; `None` if it has an anchor or a tag, or needs the full parser for another reason.
    fn parse_node(&mut self, event: Event<'a>, kept: KeptFields, depth: usize) -> Option<Value> {
        match event {
            Event::Scalar(text, _, 0, None) if kept == KeptFields::Nothing => {
                (!is_nan_or_infinity(&text)).then_some(Value::Null)
            }
            Event::Scalar(text, style, 0, None) => resolve_scalar(text, style, None).ok(),
            Event::MappingStart(_, 0, None) if depth < MAX_DEPTH => self.parse_mapping(kept, depth + 1),
            Event::SequenceStart(_, 0, None) if depth < MAX_DEPTH => self.parse_sequence(kept, depth + 1),
            _ => None,
        }
    }

    fn parse_sequence(&mut self, kept: KeptFields, depth: usize) -> Option<Value> {
        let mut items = Vec::new();
        loop {
            let item = match self.next_event()? {
                Event::SequenceEnd => return Some(Value::Array(items)),
                event => self.parse_node(event, kept, depth)?,
            };
            if kept != KeptFields::Nothing {
                items.push(item);
            }
        }
    }

    fn parse_mapping(&mut self, kept: KeptFields, depth: usize) -> Option<Value> {
        let start = self.keys.len();
        let mut fields = (kept != KeptFields::Nothing).then(Map::new);
        loop {
            let key = match self.next_event()? {
                Event::MappingEnd => break,
                Event::Scalar(key, style, 0, None) if style != ScalarStyle::Plain || is_certainly_a_string(&key) => key,
                _ => return None,
            };
            let before = self.keys.get(start..)?;
            if before.len() >= MAX_KEYS || before.contains(&key) {
                return None;
            }
            let (kept_in_child, event) = (kept.for_child(&key), self.next_event()?);
            let value = self.parse_node(event, kept_in_child, depth)?;
            if let (Some(fields), false) = (&mut fields, kept_in_child == KeptFields::Nothing) {
                fields.insert(key.to_string(), value);
            }
            self.keys.push(key);
        }
        self.keys.truncate(start);
        Some(fields.map_or(Value::Null, Value::Object))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const SERVICE: &str = "apiVersion: v1\nkind: Service\nmetadata: {name: web, labels: {a: b}}\n\
                           spec:\n  selector: {app: web}\n  ports: [{port: 80}]\n";

    #[test]
    fn only_the_name_and_the_selector_are_kept() {
        let (metadata, spec) = (json!({"name": "web"}), json!({"selector": {"app": "web"}}));
        let expected = json!({"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec});
        assert_eq!(try_parse_only_identity_and_container_fields(SERVICE), Some(expected));
    }

    #[test]
    fn errors_and_notes_are_left_to_the_builder() {
        let deep = format!("a: {}{}", "[".repeat(200), "]".repeat(200));
        for rest in [
            "a: [1",
            "a: {b: 1, b: 2}",
            "a: {y: 1, 'true': 2}",
            "a: {1: 1, 01: 2}",
            "a: [.nan]",
            "a: {~: 1}",
            "a: {[b]: 1}",
            "a: *b",
            "a: {<<: 1}",
            "a: !!binary '?'",
            "kind: Pod",
            "---\na: 1",
            &deep,
        ] {
            assert_eq!(try_parse_only_identity_and_container_fields(&format!("{SERVICE}{rest}\n")), None, "{rest}");
        }
    }
}
