//! What a finding quotes of other objects than the one under review. Who writes a workload may name a ConfigMap in it that he
//! may not read: he hears where something is wrong there, and none of its text.
//!
//! A word is known by its source, never by its shape: a rule names what it quotes (`quoting`), and [`Needs`] keep names apart
//! from our words. The rest of a message is the rule's own text, and stays.

use std::cell::Cell;

use serde_json::Value;

use crate::engine::request::review::Review;
use crate::kubernetes::{Inventory, KindRole, json};
use crate::rules::Finding;
use crate::workload::{Needs, Workload, is_path_of_image};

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
    /// The models that the findings were made from.
    models: Vec<&'a Workload>,
    has_foreign_text: bool,
    /// How often the object may still be searched.
    searches: Cell<usize>,
}

impl<'a> Quotes<'a> {
    pub(crate) fn of(review: &'a Review<'_>) -> Self {
        let models = review.new.iter().map(|part| &*part.model);
        let mut quotes = Self::of_surroundings(&review.request.object, models, &review.surroundings);
        quotes.models.extend(review.related.iter().map(|related| &*related.workload));
        quotes.has_foreign_text |= !review.related.is_empty();
        quotes
    }

    /// Built from an object and all others that these models were read from.
    pub(crate) fn of_surroundings(
        own: &'a Value,
        models: impl IntoIterator<Item = &'a Workload>,
        inventory: &dyn Inventory,
    ) -> Self {
        let models = Vec::from_iter(models);
        let mut references = models.iter().flat_map(|model| &model.references);
        let has_foreign_text = references.any(|lookup| {
            lookup.kind().is_some_and(|kind| kind.role == KindRole::Configuration)
                && inventory.look(lookup).found().is_some()
        });
        Self { own, models, has_foreign_text, searches: Cell::new(MAX_SEARCHED / json::size(own)) }
    }

    /// Whether the object under review spells a word. After too many searches nothing counts as its own.
    fn is_own(&self, word: &str) -> bool {
        let left = self.searches.get();
        self.searches.set(left.saturating_sub(1));
        left > 0 && contains(self.own, word)
    }

    /// Takes out of a finding all that only other objects say. Numbers, and names of our own, stay.
    pub(crate) fn hide(&self, finding: &mut Finding) {
        if let Some(path) = finding.quoted.take_if(|quoted| quoted.starts_with('/')) {
            self.hide_path(finding, &path);
        }
        if finding.rule.is_custom() && self.has_foreign_text {
            self.hide_fields_of_models(finding);
        }
        // Wherever it is: a variable or a script may have it from elsewhere.
        if let Some(quoted) = finding.quoted.take().filter(|quoted| !self.is_own(quoted))
            && let Some((before, after)) = finding.message.rsplit_once(&format!("{quoted}:"))
        {
            finding.message = format!("{before}{HIDDEN}:{after}");
        }
        self.hide_needs(&mut finding.message, finding.needs.as_mut());
        if let Some(fix) = &mut finding.fix {
            self.hide_needs(&mut fix.description, fix.needs.as_mut());
        }
    }

    fn hide_path(&self, finding: &mut Finding, path: &str) {
        let shown = self.without_foreign(path);
        for text in finding.fix.iter_mut().map(|fix| &mut fix.description).chain([&mut finding.message]) {
            *text = replace_whole(text, path, &shown);
        }
    }

    /// Hides the free text that the expression of a custom rule can take from a model: its needs and its data directory.
    fn hide_fields_of_models(&self, finding: &mut Finding) {
        for model in &self.models {
            for unknown in &model.unknown {
                self.hide_needs(&mut finding.message, Some(&mut unknown.needs.clone()));
            }
            for storage in model.containers.iter().filter_map(|container| container.storage.as_ref()) {
                if let Some(directory) = storage.directory.value() {
                    self.hide_path(finding, directory);
                }
            }
        }
    }

    /// Takes what is foreign out of the names in what something needs, and out of the text that says so.
    fn hide_needs(&self, text: &mut String, needs: Option<&mut Needs>) {
        let Some(needs) = needs else { return };
        let shown = needs.with_names(&|name| self.without_foreign(name));
        *text = text.replace(&needs.reason(), &shown.reason()).replace(&needs.to_string(), &shown.to_string());
        *needs = shown;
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
        if !self.has_foreign_text || is_path_of_image(name) {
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

/// Replaces a path where it is not the part of a longer word: `/purpose` is also the end of our annotation.
fn replace_whole(text: &str, path: &str, shown: &str) -> String {
    let (mut replaced, mut end) = (String::new(), 0);
    for (at, _) in text.match_indices(path) {
        let (before, after) = (&text[..at], &text[at + path.len()..]);
        if !before.ends_with(char::is_alphanumeric) && !after.starts_with(char::is_alphanumeric) {
            replaced.push_str(&text[end..at]);
            replaced.push_str(shown);
            end = at + path.len();
        }
    }
    replaced + &text[end..]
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
    use crate::rules::testing::{Fixture, with_file};
    use crate::rules::{self, Fix, Identity, RuleId, Severity, UNKNOWN_FACT};

    /// Returns the quotes of an object that reads a ConfigMap.
    fn quotes_of(own: &Value) -> Quotes<'_> {
        Quotes { own, models: Vec::new(), has_foreign_text: true, searches: Cell::new(usize::MAX) }
    }

    fn finding_of(rule: RuleId, message: &str) -> Finding {
        let workload = ObjectRef::new("apps/v1", "StatefulSet", "shop", "cart");
        let at = Place::new(workload.clone(), Pointer::root());
        Finding::new(Identity { rule, workload, subject: String::new() }, Severity::Info, at, message.to_owned())
    }

    fn texts_of(finding: &Finding) -> String {
        format!("{}; {}", finding.message, finding.fix.as_ref().map_or("", |fix| &fix.description))
    }

    /// The object spells all that its example holds, so any word that is hidden would be the rule's.
    #[test]
    fn no_rule_loses_a_word_of_its_own_on_its_example() {
        for entry in rules::entries().filter(|entry| entry.info.group != "releases") {
            let fixture = Fixture::failing(entry.info.page);
            let own: Value = fixture.objects.iter().map(|object| Value::clone(object)).collect();
            for mut finding in fixture.findings(&*entry.configure(None).unwrap()) {
                let written = texts_of(&finding);
                quotes_of(&own).hide(&mut finding);
                assert_eq!(texts_of(&finding), written, "{}", entry.info.id);
            }
        }
    }

    #[test]
    fn no_rule_shows_a_path_that_only_a_config_map_spells() {
        let mut hidden = 0;
        for (container, key, text) in [
            ("image: redis:7.4", "redis-canary.conf", "maxmemory 1mb"),
            ("args: [/conf/r.conf]", "r.conf", "include /conf/canary.conf"),
            ("args: [/conf/r.conf]", "r.conf", "dir /conf/canary\nappendonly yes"),
            ("args: [/conf/r.conf]", "r.conf", "logfile /canary/log"),
            ("args: [/conf/r.conf]", "r.conf", "/canary/line yes"),
            ("args: [/conf/r.conf]", "r.conf", "include /canary/more.conf"),
            ("command: [sh, /conf/r.sh]", "r.sh", "exec redis-server /canary/redis.conf"),
        ] {
            let fixture = Fixture::new(&with_file(container, key, text));
            for entry in rules::entries() {
                for mut finding in fixture.findings(&*entry.configure(None).unwrap()) {
                    hidden += usize::from(texts_of(&finding).contains("canary"));
                    quotes_of(&fixture.objects[0]).hide(&mut finding);
                    assert!(!texts_of(&finding).contains("canary"), "{}", texts_of(&finding));
                }
            }
        }
        assert!(hidden >= 7, "{hidden}");
    }

    #[test]
    fn a_quoted_path_is_not_taken_out_of_our_words() {
        let mut finding = finding_of(UNKNOWN_FACT.into(), "/purpose is read-only")
            .quoting(Some("/purpose".to_owned()))
            .fix(Fix::display("mount (/purpose), or annotate it with `plimsoll.dev/purpose: cache`"));
        quotes_of(&Value::Null).hide(&mut finding);
        assert_eq!(
            texts_of(&finding),
            "/… is read-only; mount (/…), or annotate it with `plimsoll.dev/purpose: cache`"
        );
    }

    #[test]
    fn a_custom_rule_keeps_its_words_and_loses_the_data_directory() {
        let script = "mkdir -p /hidden/folder; exec redis-server --dir /hidden/folder";
        let fixture = Fixture::new(&with_file("command: [sh, /conf/start.sh]", "start.sh", script));
        let (own, inventory) = (&*fixture.objects[0], &fixture.inventory);
        let model = Workload::read(own, inventory).unwrap();
        let message = "use /srv/files, not /hidden/folder";
        let mut finding = finding_of(RuleId::custom("house", "paths"), message);
        Quotes::of_surroundings(own, [&model], inventory).hide(&mut finding);
        assert_eq!(finding.message, "use /srv/files, not /…/…");
    }

    #[test]
    fn what_a_fact_needs_keeps_our_words_and_loses_names() {
        let own = json!({"kind": "StatefulSet", "metadata": {"name": "cart"}});
        let quotes = quotes_of(&own);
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
        let own = Value::from("backups");
        let quotes = Quotes { searches: Cell::new(1), ..quotes_of(&own) };
        assert_eq!(["backups"; 2].map(|name| quotes.without_foreign(name)), ["backups", HIDDEN]);
    }
}
