//! Bash arrays, in which some elements may exist on only one branch of the script.

use std::sync::Arc;

use crate::shell::text::Text;

/// An element of an array, or several adjacent ones.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Element {
    One(Text),
    /// Elements that one branch of a script adds, so that either all or none of them exist.
    Maybe(Arc<[Text]>),
}

/// Returns the values of the elements; `None` if any element is optional.
pub(super) fn certain(array: &[Element]) -> Option<Vec<Text>> {
    let leading = leading(array);
    (leading.len() == array.len()).then_some(leading)
}

/// Returns the values of the elements before the first optional element.
pub(super) fn leading(array: &[Element]) -> Vec<Text> {
    let mut leading = Vec::new();
    for element in array {
        let Element::One(text) = element else { break };
        leading.push(text.clone());
    }
    leading
}

/// Joins the arrays of two branches. The common prefix and suffix stay, and the elements between them become optional.
pub(super) fn join(first: &[Element], second: &[Element]) -> Vec<Element> {
    let start = first.iter().zip(second).take_while(|(first, second)| first == second).count();
    let (first_rest, second_rest) = (first.get(start..).unwrap_or_default(), second.get(start..).unwrap_or_default());
    let end =
        first_rest.iter().rev().zip(second_rest.iter().rev()).take_while(|(first, second)| first == second).count();
    let mut joined = first.get(..start).unwrap_or_default().to_vec();
    for rest in [first_rest, second_rest] {
        add_maybe(&mut joined, rest.get(..rest.len() - end).unwrap_or_default());
    }
    joined.extend_from_slice(first_rest.get(first_rest.len() - end..).unwrap_or_default());
    joined
}

/// Appends `elements` to `joined` as optional elements.
fn add_maybe(joined: &mut Vec<Element>, elements: &[Element]) {
    let mut group = Vec::new();
    for element in elements {
        match element {
            Element::One(text) => group.push(text.clone()),
            Element::Maybe(texts) => {
                if !group.is_empty() {
                    joined.push(Element::Maybe(std::mem::take(&mut group).into()));
                }
                joined.push(Element::Maybe(Arc::clone(texts)));
            }
        }
    }
    if !group.is_empty() {
        joined.push(Element::Maybe(group.into()));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn elements_added_by_one_branch_are_optional() {
        let element = |text: &str| Element::One(Text::from(text));
        let joined = join(&[element("--port"), element("1"), element("--tls")], &[element("--port"), element("1")]);
        assert_eq!(joined, [element("--port"), element("1"), Element::Maybe([Text::from("--tls")].into())]);
        assert_eq!(leading(&joined).len(), 2);
        assert_eq!(certain(&joined), None);
    }
}
