//! Bash arrays, in which some elements may exist on only one branch of the script.

use std::sync::Arc;

use crate::shell::text::PartialText;

/// An element of an array, or several adjacent ones.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum ArrayElement {
    Certain(PartialText),
    /// Elements that one branch of a script adds, so that either all or none of them exist.
    Optional(Arc<[PartialText]>),
}

/// Returns the values of the elements; `None` if any element is optional.
pub(super) fn list_values_if_no_element_is_optional(array: &[ArrayElement]) -> Option<Vec<PartialText>> {
    let leading = list_values_before_first_optional_element(array);
    (leading.len() == array.len()).then_some(leading)
}

/// Returns the values of the elements before the first optional element.
pub(super) fn list_values_before_first_optional_element(array: &[ArrayElement]) -> Vec<PartialText> {
    let mut leading = Vec::new();
    for element in array {
        let ArrayElement::Certain(text) = element else { break };
        leading.push(text.clone());
    }
    leading
}

/// Joins the arrays of two branches. The common prefix and suffix stay, and the elements between them become optional.
pub(super) fn merge_arrays_of_two_branches(first: &[ArrayElement], second: &[ArrayElement]) -> Vec<ArrayElement> {
    let start = first.iter().zip(second).take_while(|(first, second)| first == second).count();
    let (first_rest, second_rest) = (first.get(start..).unwrap_or_default(), second.get(start..).unwrap_or_default());
    let end =
        first_rest.iter().rev().zip(second_rest.iter().rev()).take_while(|(first, second)| first == second).count();
    let mut joined = first.get(..start).unwrap_or_default().to_vec();
    for rest in [first_rest, second_rest] {
        append_as_optional(&mut joined, rest.get(..rest.len() - end).unwrap_or_default());
    }
    joined.extend_from_slice(first_rest.get(first_rest.len() - end..).unwrap_or_default());
    joined
}

/// Appends `elements` to `joined` as optional elements.
fn append_as_optional(joined: &mut Vec<ArrayElement>, elements: &[ArrayElement]) {
    let mut group = Vec::new();
    for element in elements {
        match element {
            ArrayElement::Certain(text) => group.push(text.clone()),
            ArrayElement::Optional(texts) => {
                if !group.is_empty() {
                    joined.push(ArrayElement::Optional(std::mem::take(&mut group).into()));
                }
                joined.push(ArrayElement::Optional(Arc::clone(texts)));
            }
        }
    }
    if !group.is_empty() {
        joined.push(ArrayElement::Optional(group.into()));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn elements_added_by_one_branch_are_optional() {
        let element = |text: &str| ArrayElement::Certain(PartialText::from(text));
        let joined = merge_arrays_of_two_branches(
            &[element("--port"), element("1"), element("--tls")],
            &[element("--port"), element("1")],
        );
        assert_eq!(
            joined,
            [element("--port"), element("1"), ArrayElement::Optional([PartialText::from("--tls")].into())]
        );
        assert_eq!(list_values_before_first_optional_element(&joined).len(), 2);
        assert_eq!(list_values_if_no_element_is_optional(&joined), None);
    }
}
