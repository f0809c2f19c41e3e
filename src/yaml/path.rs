//! The field path of a value in an object, in the notation that users write: `spec.rules.maxmemory-missing`.

use std::fmt;

use serde_json::Value;

/// The path of a field in one of Plimsoll's objects, displayed as `spec.match.namespaces[0]`.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Path {
    segments: Vec<Segment>,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Segment {
    Key(String),
    Index(usize),
    /// An offset in characters into a string field. The offset is not displayed as part of the path.
    Character(usize),
}

impl Path {
    /// Returns the path of a top-level field, such as `spec`.
    #[must_use]
    pub(crate) fn root(key: &str) -> Self {
        Self::default().key(key)
    }

    /// Returns the path of the field `key` in the mapping at this path.
    #[must_use]
    pub(crate) fn key(&self, key: &str) -> Self {
        self.with_segment(Segment::Key(key.to_owned()))
    }

    /// Returns the path of the item `index`, from 0, in the list at this path.
    #[must_use]
    pub(crate) fn index(&self, index: usize) -> Self {
        self.with_segment(Segment::Index(index))
    }

    /// Returns the path of the character at `offset` in the string at this path.
    pub(crate) fn with_character_offset(&self, offset: usize) -> Self {
        self.with_segment(Segment::Character(offset))
    }

    /// Returns the path of the field, and the character offset into its string if this path has one.
    pub(crate) fn split_character_offset(&self) -> (Self, Option<usize>) {
        match self.segments.last() {
            Some(Segment::Character(characters)) => (self.parent(), Some(*characters)),
            _ => (self.clone(), None),
        }
    }

    /// Returns `prefix` followed by this path.
    pub(crate) fn prefixed_with(&self, prefix: &Self) -> Self {
        Self { segments: prefix.segments.iter().chain(&self.segments).cloned().collect() }
    }

    /// Returns this path relative to `prefix`, or unchanged if it does not start with `prefix`.
    pub(crate) fn relative_to_or_self(&self, prefix: &Self) -> Self {
        self.strip_prefix(prefix).unwrap_or_else(|| self.clone())
    }

    /// Returns this path relative to `prefix`; `None` if it does not start with `prefix`.
    pub(crate) fn strip_prefix(&self, prefix: &Self) -> Option<Self> {
        let below = self.segments.strip_prefix(prefix.segments.as_slice())?;
        Some(Self { segments: below.to_vec() })
    }

    pub(crate) fn segments(&self) -> &[Segment] {
        &self.segments
    }

    /// Returns the keys and indices of the path as strings, without a character offset.
    pub(crate) fn to_key_strings(&self) -> Vec<String> {
        let mut keys = Vec::with_capacity(self.segments.len());
        for segment in &self.segments {
            match segment {
                Segment::Key(key) => keys.push(key.clone()),
                Segment::Index(index) => keys.push(index.to_string()),
                Segment::Character(_) => {}
            }
        }
        keys
    }

    /// Returns the node at this path in `value`; `None` if there is no such node.
    pub(crate) fn find_value_mut<'a>(&self, value: &'a mut Value) -> Option<&'a mut Value> {
        self.segments.iter().try_fold(value, |value, segment| match segment {
            Segment::Key(key) => value.get_mut(key),
            Segment::Index(index) => value.get_mut(index),
            Segment::Character(_) => None,
        })
    }

    /// Returns the path without its last segment. The parent of the root is the root.
    pub(crate) fn parent(&self) -> Self {
        let segments = self.segments.split_last().map_or(&[] as &[Segment], |(_, above)| above);
        Self { segments: segments.to_vec() }
    }

    fn with_segment(&self, segment: Segment) -> Self {
        let mut segments = self.segments.clone();
        segments.push(segment);
        Self { segments }
    }
}

impl fmt::Display for Path {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (number, segment) in self.segments.iter().enumerate() {
            match segment {
                Segment::Character(_) => {}
                Segment::Index(index) => write!(formatter, "[{index}]")?,
                Segment::Key(key) if key.contains(['.', '/', ' ', '[']) => write!(formatter, "[{key:?}]")?,
                Segment::Key(key) if number == 0 => write!(formatter, "{key}")?,
                Segment::Key(key) => write!(formatter, ".{key}")?,
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn displays_paths_in_dotted_notation() {
        let spec = Path::root("spec");
        assert_eq!(spec.key("match").key("namespaces").index(1).to_string(), "spec.match.namespaces[1]");
        let label = spec.key("matchLabels").key("app.kubernetes.io/name");
        assert_eq!(label.to_string(), r#"spec.matchLabels["app.kubernetes.io/name"]"#);
        assert_eq!(label.parent().to_string(), "spec.matchLabels");
    }
}
