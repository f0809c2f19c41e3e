//! A property: however the same objects are laid out, `fix` gives the same objects and keeps every comment.
//! `PLIMSOLL_SEED=7` tries other layouts.

use std::fs;

use serde_json::{Map, Value};

use super::laws::list_comments;
use crate::support::command::{fix_stream, root};
use crate::support::left_out::is_test_all;
use crate::support::releases::{Release, documents, own_releases};

/// Writes YAML in a layout that is chosen anew for each value.
struct Writer {
    state: u64,
    step: usize,
    comments: usize,
    text: String,
}

impl Writer {
    /// Returns a number below `bound`.
    fn pick(&mut self, bound: usize) -> usize {
        self.state = self.state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(self.state >> 33).unwrap() % bound
    }

    /// Ends a line, perhaps with a comment or a blank line.
    fn end_line(&mut self) {
        self.comments += 1;
        let end = match self.pick(10) {
            0 => format!(" # note {}: [a, b] | >\n", self.comments),
            1 => format!("\n# note {} é\n", self.comments),
            2 => "\n\n".to_owned(),
            _ => "\n".to_owned(),
        };
        self.text.push_str(&end);
    }

    fn scalar(&mut self, value: &Value) {
        let text = value.as_str().unwrap_or("\n");
        let is_word = text.len() > 5 && text.bytes().all(|byte| byte.is_ascii_alphabetic() || b"-/".contains(&byte));
        let written = match self.pick(3) {
            0 if !text.contains(char::is_control) => format!("'{}'", text.replace('\'', "''")),
            1 if is_word => text.to_owned(),
            _ => value.to_string(),
        };
        self.text.push_str(&written);
    }

    fn flow(&mut self, value: &Value, indent: usize) {
        let (open, members, close): (_, Vec<(Option<&String>, &Value)>, _) = match value {
            Value::Object(map) => ('{', map.iter().map(|(key, value)| (Some(key), value)).collect(), '}'),
            Value::Array(items) => ('[', items.iter().map(|item| (None, item)).collect(), ']'),
            _ => return self.scalar(value),
        };
        let is_broken = !members.is_empty() && self.pick(3) == 0;
        self.text.push(open);
        for (index, (key, member)) in members.iter().enumerate() {
            if is_broken {
                self.end_line();
                self.text.push_str(&" ".repeat(indent + 2));
            }
            if let Some(key) = key {
                self.scalar(&Value::from(key.as_str()));
                self.text.push_str(": ");
            }
            self.flow(member, indent + 2);
            if index + 1 < members.len() || self.pick(4) == 0 {
                self.text.push_str(if is_broken { "," } else { ", " });
            }
        }
        if is_broken {
            self.end_line();
            self.text.push_str(&" ".repeat(indent + 1));
        }
        self.text.push(close);
    }

    /// Writes the entries of a mapping. The first one continues the line.
    fn mapping(&mut self, map: &Map<String, Value>, indent: usize) {
        for (index, (key, value)) in map.iter().enumerate() {
            self.text.push_str(&" ".repeat(if index == 0 { 0 } else { indent }));
            self.scalar(&Value::from(key.as_str()));
            self.text.push(':');
            self.block(value, indent, true);
        }
    }

    /// Writes what follows a key or a dash at `indent`, to the end of its last line.
    fn block(&mut self, value: &Value, indent: usize, has_key: bool) {
        let is_block = self.pick(6) > 0;
        match value {
            Value::Object(map) if is_block && !map.is_empty() => {
                let is_compact = !has_key && self.pick(5) > 0;
                if !is_compact {
                    self.end_line();
                }
                self.text.push_str(&" ".repeat(if is_compact { self.step - 1 } else { indent + self.step }));
                self.mapping(map, indent + self.step);
            }
            Value::Array(items) if is_block && !items.is_empty() && has_key => {
                let indent = indent + self.pick(2) * self.step;
                self.end_line();
                for item in items {
                    self.text.extend([" ".repeat(indent).as_str(), "-"]);
                    self.block(item, indent, false);
                }
            }
            Value::String(text)
                if is_block && text.starts_with(char::is_alphanumeric) && text.contains([' ', '\n']) =>
            {
                self.block_scalar(text, indent + self.step);
            }
            _ => {
                self.text.push(' ');
                self.flow(value, indent);
                self.end_line();
            }
        }
    }

    fn block_scalar(&mut self, text: &str, indent: usize) {
        let content = text.trim_end_matches('\n');
        let chomping = ["-", "", "+"][(text.len() - content.len()).min(2)];
        let is_folded = !content.contains("\n ") && !content.contains("\n\n") && self.pick(3) == 0;
        self.text.extend([if is_folded { " >" } else { " |" }, chomping, "\n"]);
        let text = if is_folded { content.replace('\n', "\n\n") + &text[content.len()..] } else { text.to_owned() };
        for line in text.lines() {
            self.text.extend([" ".repeat(if line.is_empty() { 0 } else { indent }).as_str(), line, "\n"]);
        }
    }
}

fn lay_out(objects: &[Value], seed: u64) -> String {
    let mut writer = Writer { state: seed, step: 2, comments: 0, text: String::new() };
    writer.step += writer.pick(3);
    for object in objects {
        writer.text.push_str("---\n");
        match writer.pick(8) {
            0 => writer.text.extend([format!("{object:#}\n")]),
            1 => writer.text.extend([format!("{object}\n")]),
            _ => writer.mapping(object.as_object().unwrap(), 0),
        }
    }
    if writer.pick(3) == 0 { writer.text.replace('\n', "\r\n") } else { writer.text }
}

#[test]
fn fix_gives_the_same_objects_and_keeps_comments_for_any_yaml_layout() {
    const OPTIONS: [&str; 3] = ["--unsafe", "--profile", "cache"];
    let first: u64 = std::env::var("PLIMSOLL_SEED").map_or(1, |seed| seed.parse().unwrap());
    let mut releases: Vec<Vec<Value>> = own_releases().iter().map(Release::objects).collect();
    releases.push(documents(&fs::read_to_string(root().join("tests/fixtures/operators/to-fix.yaml")).unwrap()));
    let (mut seed, mut changed) = (first << 32, 0);
    for objects in releases {
        let json: String = objects.iter().map(|object| format!("---\n{object}\n")).collect();
        let expected = documents(&fix_stream(&OPTIONS, json).out);
        changed += usize::from(expected != objects);
        for _ in 0..if is_test_all() { 40 } else { 4 } {
            seed += 1;
            let text = lay_out(&objects, seed);
            assert_eq!(documents(&text), objects, "the layout changes the meaning:\n{text}");
            let answer = fix_stream(&OPTIONS, text.as_str());
            assert!(answer.code == 0 && documents(&answer.out) == expected, "{}\n{text}", answer.err);
            assert_eq!(list_comments(&answer.out), list_comments(&text), "{text}");
            let crlf = if text.contains('\r') { answer.out.matches('\n').count() } else { 0 };
            assert_eq!(answer.out.matches("\r\n").count(), crlf, "{text}");
        }
    }
    assert!(changed > 10, "{changed}");
}
