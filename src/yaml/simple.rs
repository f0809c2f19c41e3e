//! Simple documents into trees, straight from the events of the parser: the way through serde takes twice as long.
//!
//! Anchors, tags, merges, unusual numbers and every error are left to that way. A property holds that both read alike.

use std::borrow::Cow;

use serde_json::{Map, Value};
use serde_saphyr::granit_parser::{Event, Options, Parser, ScalarStyle};

use super::tree::MAX_DEPTH;

/// What the parser says of a node without an anchor.
const NO_ANCHOR: usize = 0;

/// The tree of a text that is one simple document; nothing for any other text.
pub(super) fn read_simple(text: &str) -> Option<Value> {
    let mut options = Options::default();
    options.emit_comments = false;
    // The nodes that were read, and where among them each open mapping or sequence begins.
    let (mut nodes, mut open) = (Vec::with_capacity(64), Vec::new());
    for event in Parser::new_from_str_with_options(text, options) {
        match event.ok()?.0 {
            Event::StreamStart | Event::DocumentStart(_, None) | Event::DocumentEnd | Event::StreamEnd => {}
            Event::Scalar(text, ScalarStyle::Plain, NO_ANCHOR, None) => nodes.push(read_unquoted(text)?),
            Event::Scalar(text, _, NO_ANCHOR, None) => nodes.push(Value::from(&*text)),
            Event::MappingStart(_, NO_ANCHOR, None) | Event::SequenceStart(_, NO_ANCHOR, None)
                if open.len() < MAX_DEPTH / 2 =>
            {
                open.push(nodes.len());
            }
            Event::SequenceEnd => {
                let mut items = nodes.split_off(open.pop()?);
                items.shrink_to_fit();
                nodes.push(Value::Array(items));
            }
            Event::MappingEnd => {
                let map = pair_up(nodes.drain(open.pop()?..))?;
                nodes.push(Value::Object(map));
            }
            _ => return None,
        }
    }
    nodes.pop().filter(|root| root.is_object() && nodes.is_empty())
}

/// Keys and values in turn, where each key is a text and occurs once.
fn pair_up(mut nodes: impl ExactSizeIterator<Item = Value>) -> Option<Map<String, Value>> {
    let mut map = Map::with_capacity(nodes.len() / 2);
    while let Some(key) = nodes.next() {
        let Value::String(key) = key else { return None };
        if key == "<<" || map.insert(key, nodes.next()?).is_some() {
            return None;
        }
    }
    Some(map)
}

/// A scalar without quotes, where it is certain what it is.
fn read_unquoted(text: Cow<str>) -> Option<Value> {
    const SPECIAL: [&str; 9] = ["y", "n", "yes", "no", "on", "off", "true", "false", "null"];
    match &*text {
        "" | "~" | "null" => Some(Value::Null),
        "true" => Some(true.into()),
        "false" => Some(false.into()),
        "0" => Some(0.into()),
        word if SPECIAL.iter().any(|special| word.eq_ignore_ascii_case(special)) => None,
        word if may_be_number(word) => {
            word.parse::<u64>().ok().filter(|_| !word.starts_with(['0', '+'])).map(Value::from)
        }
        _ => Some(Value::String(text.into_owned())),
    }
}

/// Whether a word may be a number in some notation: `0755`, `1e3`, `-.inf`, but not `128Mi`, `-c` or `7.4.2`.
fn may_be_number(word: &str) -> bool {
    let unsigned = word.strip_prefix(['+', '-']).unwrap_or(word);
    match unsigned.bytes().next() {
        Some(b'0'..=b'9' | b'_') => unsigned.bytes().all(is_of_number) && unsigned.matches('.').count() < 2,
        Some(b'.') => !unsigned.contains('/'),
        _ => ["inf", "infinity", "nan"].iter().any(|name| unsigned.eq_ignore_ascii_case(name)),
    }
}

fn is_of_number(byte: u8) -> bool {
    byte.is_ascii_hexdigit() || b"+-._xXoO".contains(&byte)
}
