//! What a finding quotes of other objects than the one under review. Who writes a workload may name a ConfigMap in it that he
//! may not read: he hears where something is wrong there, and none of its text.

use std::cell::Cell;

use serde_json::Value;

use crate::engine::request::review::Review;
use crate::kubernetes::{Inventory, KindRole, json};
use crate::rules::Finding;
use crate::workload::{Needs, Workload};

/// The placeholder for a hidden word.
const HIDDEN: &str = "…";
/// The separators between names in a text.
const SIGNS: [char; 9] = [' ', '/', '`', ',', ';', ':', '(', ')', '='];
/// Shorter parts count only with their whole prefix: single letters occur in any object.
const MIN_WORD: usize = 5;
/// Parts of a name that are looked for in the object.
const MAX_PARTS: usize = 16;
/// Bytes that are searched for one answer: a usual object a thousand times.
const MAX_SEARCHED: usize = 64 << 20;
/// The working directory of the official images, which no object has to name.
const DATA: &str = "data";

/// The object under review, and whether its answer rests on the text of others.
pub(crate) struct Quotes<'a> {
    own: &'a Value,
    has_foreign_text: bool,
    /// How often the object may still be searched.
    searches: Cell<usize>,
}

impl<'a> Quotes<'a> {
    pub(crate) fn of(review: &Review<'a>) -> Self {
        let models = review.new.iter().map(|part| &*part.model);
        let mut quotes = Self::of_surroundings(&review.request.object, models, &review.surroundings);
        quotes.has_foreign_text |= !review.related.is_empty();
        quotes
    }

    /// Built from an object and all others that these models were read from.
    pub(crate) fn of_surroundings<'m>(
        own: &'a Value,
        models: impl IntoIterator<Item = &'m Workload>,
        inventory: &dyn Inventory,
    ) -> Self {
        let mut references = models.into_iter().flat_map(|model| &model.references);
        let has_foreign_text = references.any(|lookup| {
            lookup.kind().is_some_and(|kind| kind.role == KindRole::Configuration)
                && inventory.look(lookup).found().is_some()
        });
        Self { own, has_foreign_text, searches: Cell::new(MAX_SEARCHED / json::size(own)) }
    }

    /// Whether the object under review spells a word. After too many searches nothing counts as its own.
    fn is_own(&self, word: &str) -> bool {
        let left = self.searches.get();
        self.searches.set(left.saturating_sub(1));
        left > 0 && contains(self.own, word)
    }

    /// Takes out of a finding all that only other objects say. Numbers, and names of our own, stay.
    pub(crate) fn hide(&self, finding: &mut Finding) {
        // A path may hold blanks, so that the text does not tell where it ends.
        if let Some(path) = finding.quoted.take_if(|quoted| quoted.starts_with('/')) {
            let shown = self.without_foreign(&path);
            for text in finding.fix.iter_mut().map(|fix| &mut fix.description).chain([&mut finding.message]) {
                *text = text.replace(&path, &shown);
            }
        }
        // Wherever it is: a variable or a script may have it from elsewhere.
        if let Some(quoted) = finding.quoted.take().filter(|quoted| !self.is_own(quoted))
            && let Some((before, after)) = finding.message.rsplit_once(&format!("{quoted}:"))
        {
            finding.message = format!("{before}{HIDDEN}:{after}");
        }
        self.hide_in_text(&mut finding.message, finding.needs.as_mut());
        if let Some(fix) = &mut finding.fix {
            self.hide_in_text(&mut fix.description, fix.needs.as_mut());
        }
    }

    /// Takes what is foreign out of the names in what something needs, and out of the paths in the text that says so.
    fn hide_in_text(&self, text: &mut String, needs: Option<&mut Needs>) {
        if let Some(needs) = needs {
            let shown = needs.with_names(&|name| self.without_foreign(name));
            *text = text.replace(&needs.reason(), &shown.reason()).replace(&needs.to_string(), &shown.to_string());
            *needs = shown;
        }
        let words = text.split_inclusive(' ');
        *text = words.map(|word| if is_path(word) { self.without_foreign(word) } else { word.to_owned() }).collect();
    }

    /// Hides the subject as well, for output that shows it: it may be a word from a configuration.
    pub(crate) fn hide_with_subject(&self, finding: &mut Finding) {
        if let Some(quoted) = finding.quoted.as_deref().filter(|quoted| !self.is_own(quoted)) {
            finding.subject = finding.subject.replace(quoted, HIDDEN);
        }
        self.hide(finding);
    }

    /// A name or path with only those parts that the object under review spells itself. To hide what others hold would not do: a
    /// start script can change their text in any way.
    fn without_foreign(&self, name: &str) -> String {
        if !self.has_foreign_text {
            return name.to_owned();
        }
        let (mut shown, mut end) = (String::new(), 0);
        for (at, part) in name.split_inclusive(SIGNS).enumerate() {
            if at == MAX_PARTS {
                return shown + HIDDEN;
            }
            end += part.len();
            let (word, so_far) = (part.trim_end_matches(SIGNS), name[..end].trim_matches(SIGNS));
            let is_own = so_far == DATA || self.is_own(if word.len() < MIN_WORD { so_far } else { word });
            shown.push_str(&if word.is_empty() || is_own { part.to_owned() } else { hide_name(part) });
        }
        shown
    }
}

fn is_path(word: &str) -> bool {
    word.trim_start_matches(SIGNS).len() < word.len() && word.contains('/')
}

/// Replaces a name with the placeholder and keeps trailing punctuation.
fn hide_name(part: &str) -> String {
    format!("{HIDDEN}{}", &part[part.trim_end_matches(SIGNS).len()..])
}

/// Whether this is in any text or key of a tree.
fn contains(tree: &Value, word: &str) -> bool {
    match tree {
        Value::String(text) => text.contains(word),
        Value::Array(list) => list.iter().any(|value| contains(value, word)),
        Value::Object(map) => map.iter().any(|(key, value)| key.contains(word) || contains(value, word)),
        Value::Null | Value::Bool(_) | Value::Number(_) => false,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::kubernetes::{ObjectRef, Place, Pointer};
    use crate::rules::{Identity, Severity, UNKNOWN_FACT};

    #[test]
    fn what_a_fact_needs_keeps_our_words_and_loses_names() {
        let own = json!({"kind": "StatefulSet", "metadata": {"name": "cart"}});
        let quotes = Quotes { own: &own, has_foreign_text: true, searches: Cell::new(usize::MAX) };
        let workload = ObjectRef::new("apps/v1", "StatefulSet", "shop", "cart");
        let identity =
            Identity { rule: UNKNOWN_FACT.into(), workload: workload.clone(), subject: "maxmemory_policy".to_owned() };
        let at = Place::new(workload, Pointer::root());
        let needs = Needs::thing("the text of {} after {}").with("/secret/place.conf");
        let needs = needs.with(Needs::directive("maxmemory-policy"));
        let message = format!("cannot determine maxmemory-policy: {}", needs.reason());
        let mut finding = Finding::new(identity, Severity::Info, at, message).needs(needs);
        quotes.hide_with_subject(&mut finding);
        let shown = "the text of /…/… after the value that maxmemory-policy gets at startup";
        assert_eq!(finding.message, format!("cannot determine maxmemory-policy: depends on {shown}"));
        assert_eq!(finding.needs.unwrap().to_string(), shown);
    }

    #[test]
    fn after_too_many_searches_everything_is_hidden() {
        let quotes = Quotes { own: &Value::from("backups"), has_foreign_text: true, searches: Cell::new(1) };
        assert_eq!(["backups"; 2].map(|name| quotes.without_foreign(name)), ["backups", HIDDEN]);
    }
}
