//! Describes the input that is missing when a fact is unknown. A `Needs` is data, and is formatted only for messages.

use std::fmt;
use std::sync::Arc;

use crate::budget;
use crate::kubernetes::{Lookup, ObjectRef};

/// The maximum depth to which one `Needs` may contain another. A hostile script could otherwise nest them without
/// limit.
const MAX_DEPTH: usize = 4;

/// The missing input without which a fact stays unknown. Its text is only for display: code should match on the
/// variant.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Needs {
    /// An object, or a list of objects, that was not looked up or could not be looked up.
    Lookup(Arc<Lookup>),
    /// An object that does not exist, or not yet.
    Absent(Arc<ObjectRef>),
    /// The input that a failed look-up or query was missing, such as a password, as ready-made text.
    Reported(Arc<str>),
    /// The value of an environment variable.
    Variable(Arc<str>),
    /// The fact is unknown because reading the workload's scripts and files exceeds the budget for work and memory.
    Budget,
    /// An input that Plimsoll can't read and that no other variant covers, described by a noun phrase.
    Thing(Words),
    /// The answer to a question that can't be decided from the readable input, such as "what sed prints".
    Answer(Words),
    /// The branch that a start script takes, if the readable input does not decide it.
    Branch(Words),
    /// Several missing inputs, all of which are needed.
    All(Arc<[Self]>),
}

/// A message template with the names to insert into it. The template is a constant of Plimsoll, so text from a user's
/// object can only appear as a [`Name`].
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Words {
    /// A message template that is complete as it is, without inserted names.
    Plain(&'static str),
    /// A message template together with the names that fill its `{}` placeholders.
    Named(Arc<Named>),
}

/// A message template together with the names, such as file names, that fill its `{}` placeholders.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Named {
    template: &'static str,
    names: Vec<Name>,
    /// A custom explanation of why the fact is unknown, with the same placeholders as the template; `None` if the
    /// explanation is "depends on" followed by the template.
    reason: Option<&'static str>,
    /// The depth to which other `Needs` values are nested in `names`.
    depth: usize,
    /// True if the input is a file on a volume that may hold the owner's configuration.
    is_unread_config: bool,
}

/// A value that fills a `{}` in the message of a [`Needs`].
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum Name {
    /// The name of a file, variable or program.
    Text(String),
    /// A name that comes from Plimsoll and not from a user's object, such as a directive. It is never redacted.
    Directive(String),
    /// Another missing input, nested in this message.
    Needs(Needs),
}

impl Needs {
    /// Creates the `Needs` for an object that was not read.
    #[must_use]
    pub(crate) fn object(name: ObjectRef) -> Self {
        Self::Lookup(Arc::new(Lookup::Object(name)))
    }

    /// Creates the `Needs` for an object that does not exist, or not yet.
    #[must_use]
    pub(crate) fn absent(name: ObjectRef) -> Self {
        Self::Absent(Arc::new(name))
    }

    /// Creates the `Needs` for the value of an environment variable.
    #[must_use]
    pub(crate) fn variable(variable_name: &str) -> Self {
        Self::Variable(variable_name.into())
    }

    /// Creates the `Needs` for the value of a directive that is only filled in when the server starts.
    #[must_use]
    pub(crate) fn directive(directive_name: &str) -> Self {
        Self::thing("the value that {} gets at startup").with(Name::Directive(directive_name.to_owned()))
    }

    /// Creates a `Needs` from a noun phrase that follows "depends on", such as `the text of {}`. [`Needs::with`] fills
    /// in each `{}`.
    #[must_use]
    pub(crate) const fn thing(noun_phrase_template: &'static str) -> Self {
        Self::Thing(Words::Plain(noun_phrase_template))
    }

    /// Creates a `Needs` from a question that follows "depends on", such as `what {} prints`. [`Needs::with`] fills in
    /// each `{}`.
    #[must_use]
    pub(crate) const fn answer(question_template: &'static str) -> Self {
        Self::Answer(Words::Plain(question_template))
    }

    /// Creates a `Needs` from a phrase that follows "which branch of the start script", such as `sets {}`.
    /// [`Needs::with`] fills in each `{}`.
    #[must_use]
    pub(crate) const fn branch(branch_effect_template: &'static str) -> Self {
        Self::Branch(Words::Plain(branch_effect_template))
    }

    /// Fills the next `{}` of the message template with `placeholder_value`.
    #[must_use]
    pub(crate) fn with(self, placeholder_value: impl Into<Name>) -> Self {
        match self {
            Self::Thing(words) => Self::Thing(words.fill_next_placeholder(placeholder_value.into())),
            Self::Answer(words) => Self::Answer(words.fill_next_placeholder(placeholder_value.into())),
            Self::Branch(words) => Self::Branch(words.fill_next_placeholder(placeholder_value.into())),
            other => other,
        }
    }

    /// Fills the next `{}` of the message template with a name that comes from Plimsoll, and so is never redacted.
    pub(crate) fn fill_next_placeholder_with_unredacted_name(self, name: &dyn fmt::Display) -> Self {
        self.with(Name::Directive(name.to_string()))
    }

    /// Replaces the default explanation of a [`Needs::thing`], "depends on …", with `reason`. This is for a phrase that
    /// can't follow "depends on". Other variants are returned unchanged.
    pub(crate) fn with_custom_reason_for_unknown_fact(self, reason: &'static str) -> Self {
        let Self::Thing(words) = self else { return self };
        let mut named = words.into_template_with_names();
        Arc::make_mut(&mut named).reason = Some(reason);
        Self::Thing(Words::Named(named))
    }

    /// Records that a [`Needs::thing`] is a file on a volume that may hold the owner's configuration.
    pub(crate) fn of_unread_config(self) -> Self {
        let Self::Thing(words) = self else { return self };
        let mut named = words.into_template_with_names();
        Arc::make_mut(&mut named).is_unread_config = true;
        Self::Thing(Words::Named(named))
    }

    pub(crate) fn is_unread_config(&self) -> bool {
        matches!(self, Self::Thing(Words::Named(named)) if named.is_unread_config)
    }

    /// Returns true for an object that a later request may find.
    pub(crate) fn is_object(&self) -> bool {
        match self {
            Self::Lookup(_) | Self::Absent(_) => true,
            Self::All(all) => all.iter().any(Self::is_object),
            _ => false,
        }
    }

    /// Formats the reason why the fact is unknown as a clause, such as `ConfigMap shop/cart was not read`.
    pub(crate) fn format_reason_for_unknown_fact(&self) -> String {
        let phrase = NeedsPhrase(self);
        match self {
            Self::Lookup(lookup) if matches!(**lookup, Lookup::Object(_)) => format!("{phrase} was not read"),
            Self::Lookup(_) => format!("the {phrase} were not read"),
            Self::Absent(name) => format!("{name} does not exist (yet)"),
            Self::Reported(text) => format!("requires {text}"),
            Self::Budget => "the scripts and configuration files are too large to analyse".to_owned(),
            Self::All(all) => all.iter().map(Self::format_reason_for_unknown_fact).collect::<Vec<_>>().join("; "),
            Self::Thing(Words::Named(named)) => match named.reason {
                Some(reason) => {
                    Self::Thing(Words::Named(Arc::new(Named { template: reason, ..Named::clone(named) }))).to_string()
                }
                None => format!("depends on {phrase}"),
            },
            Self::Variable(_) | Self::Thing(_) | Self::Answer(_) | Self::Branch(_) => format!("depends on {phrase}"),
        }
    }

    /// Returns a copy in which `map_name` has replaced each name from a user's object, for example to redact it.
    #[must_use]
    pub(crate) fn with_names(&self, map_name: &dyn Fn(&str) -> String) -> Self {
        let map_object = |name: &ObjectRef| ObjectRef { name: map_name(&name.name), ..name.clone() };
        match self {
            Self::Lookup(lookup) => match &**lookup {
                Lookup::Object(name) => Self::object(map_object(name)),
                Lookup::All(_, _) | Lookup::Pods(_, _) => self.clone(),
            },
            Self::Absent(name) => Self::absent(map_object(name)),
            Self::Variable(name) => Self::variable(&map_name(name)),
            Self::Reported(_) | Self::Budget => self.clone(),
            Self::Thing(words) => Self::Thing(words.map_user_supplied_names(map_name)),
            Self::Answer(words) => Self::Answer(words.map_user_supplied_names(map_name)),
            Self::Branch(words) => Self::Branch(words.map_user_supplied_names(map_name)),
            Self::All(all) => Self::All(all.iter().map(|needs| needs.with_names(map_name)).collect()),
        }
    }

    fn nesting_depth(&self) -> usize {
        match self {
            Self::Thing(Words::Named(named))
            | Self::Answer(Words::Named(named))
            | Self::Branch(Words::Named(named)) => named.depth,
            _ => 0,
        }
    }

    /// Writes the missing input as a phrase that fits into a longer message, such as `what sed prints`.
    fn write_phrase(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Lookup(lookup) => match &**lookup {
                Lookup::Object(name) => write!(formatter, "{name}"),
                Lookup::All(kind, namespace) => write!(formatter, "{} objects of {namespace}", kind.name),
                Lookup::Pods(namespace, _) => write!(formatter, "Pod objects of {namespace}"),
            },
            Self::Absent(name) => write!(formatter, "{name}, which is not there (yet)"),
            Self::Reported(text) => formatter.write_str(text),
            Self::Variable(name) => write!(formatter, "the value of {name}"),
            Self::Budget => formatter.write_str(budget::NEEDS),
            Self::Thing(words) | Self::Answer(words) => words.write_with_names_filled_in(formatter),
            Self::Branch(words) => {
                formatter.write_str("which branch of the start script ")?;
                words.write_with_names_filled_in(formatter)
            }
            Self::All(all) => {
                for (index, needs) in all.iter().enumerate() {
                    write!(formatter, "{}{needs}", if index == 0 { "" } else { ", " })?;
                }
                Ok(())
            }
        }
    }
}

/// Formats the missing input for the JSON field `needs`, such as `ConfigMap shop/cart` or `to know what sed prints`.
impl fmt::Display for Needs {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if matches!(self, Self::Answer(_) | Self::Branch(_)) {
            formatter.write_str("to know ")?;
        }
        self.write_phrase(formatter)
    }
}

/// Displays a `Needs` without the "to know" that precedes a question.
struct NeedsPhrase<'a>(&'a Needs);

impl fmt::Display for NeedsPhrase<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.write_phrase(formatter)
    }
}

impl Words {
    fn into_template_with_names(self) -> Arc<Named> {
        match self {
            Self::Plain(template) => {
                Arc::new(Named { template, names: Vec::new(), reason: None, depth: 1, is_unread_config: false })
            }
            Self::Named(named) => named,
        }
    }

    fn fill_next_placeholder(self, name: Name) -> Self {
        let mut named = self.into_template_with_names();
        let changed = Arc::make_mut(&mut named);
        match name {
            Name::Needs(needs) if needs.nesting_depth() == MAX_DEPTH => changed.names.push(Name::from("…")),
            name => {
                changed.depth = changed.depth.max(1 + name.nesting_depth());
                changed.names.push(name);
            }
        }
        Self::Named(named)
    }

    fn map_user_supplied_names(&self, map_name: &dyn Fn(&str) -> String) -> Self {
        let Self::Named(named) = self else { return self.clone() };
        let mapped = named.names.iter().map(|name| match name {
            Name::Text(text) => Name::Text(map_name(text)),
            Name::Directive(name) => Name::Directive(name.clone()),
            Name::Needs(needs) => Name::Needs(needs.with_names(map_name)),
        });
        Self::Named(Arc::new(Named { names: mapped.collect(), ..**named }))
    }

    fn write_with_names_filled_in(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let named = match self {
            Self::Plain(words) => return formatter.write_str(words),
            Self::Named(named) => named,
        };
        let mut names = named.names.iter();
        for (index, words) in named.template.split("{}").enumerate() {
            let name = if index == 0 { None } else { names.next() };
            match name {
                Some(Name::Text(text) | Name::Directive(text)) => formatter.write_str(text)?,
                Some(Name::Needs(needs)) => needs.write_phrase(formatter)?,
                None => {}
            }
            formatter.write_str(words)?;
        }
        Ok(())
    }
}

impl Name {
    fn nesting_depth(&self) -> usize {
        if let Self::Needs(needs) = self { needs.nesting_depth() } else { 0 }
    }
}

impl From<&str> for Name {
    fn from(text: &str) -> Self {
        Self::Text(text.to_owned())
    }
}

impl From<String> for Name {
    fn from(text: String) -> Self {
        Self::Text(text)
    }
}

impl From<&String> for Name {
    fn from(text: &String) -> Self {
        Self::Text(text.clone())
    }
}

impl From<Needs> for Name {
    fn from(needs: Needs) -> Self {
        Self::Needs(needs)
    }
}

impl From<&Needs> for Name {
    fn from(needs: &Needs) -> Self {
        Self::Needs(needs.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_the_missing_input() {
        let reads = |needs: Needs, text: &str| assert_eq!(needs.to_string(), text);
        reads(Needs::answer("what {} prints").with("sed"), "to know what sed prints");
        reads(Needs::branch("sets {}").with("A"), "to know which branch of the start script sets A");
        let after =
            Needs::thing("the text of {} after {}").with("/r.conf").with(Needs::answer("what {} prints").with("sed"));
        reads(after, "the text of /r.conf after what sed prints");
        reads(Needs::absent(ObjectRef::new("v1", "Secret", "shop", "a")), "Secret shop/a, which is not there (yet)");
    }

    #[test]
    fn formats_the_reason_as_a_clause() {
        let config_map = ObjectRef::new("v1", "ConfigMap", "shop", "a");
        assert_eq!(Needs::object(config_map.clone()).format_reason_for_unknown_fact(), "ConfigMap shop/a was not read");
        assert_eq!(Needs::absent(config_map).format_reason_for_unknown_fact(), "ConfigMap shop/a does not exist (yet)");
        assert_eq!(
            Needs::answer("what {} prints").with("sed").format_reason_for_unknown_fact(),
            "depends on what sed prints"
        );
        let own = Needs::thing("a valid {}").with_custom_reason_for_unknown_fact("{} is broken").with("start.sh");
        assert_eq!(
            (own.to_string().as_str(), own.format_reason_for_unknown_fact().as_str()),
            ("a valid start.sh", "start.sh is broken")
        );
        assert_eq!(own.with_names(&|_| "…".to_owned()).format_reason_for_unknown_fact(), "… is broken");
    }

    #[test]
    fn maps_only_names_that_come_from_objects() {
        let needs =
            Needs::thing("{} of {}").with("key").with(Needs::object(ObjectRef::new("v1", "ConfigMap", "shop", "key")));
        assert_eq!(needs.with_names(&|name| name.to_uppercase()).to_string(), "KEY of ConfigMap shop/KEY");
        assert_eq!(Needs::directive("dir").with_names(&|_| String::new()), Needs::directive("dir"));
    }

    /// Each command of a script may depend on the missing input of the previous command, so the nesting must be
    /// limited.
    #[test]
    fn truncates_deeply_nested_needs() {
        let mut needs = Needs::Budget;
        for _ in 0..100_000 {
            needs = Needs::thing("{} after {}").with("a").with(needs);
        }
        assert!(needs.to_string().len() < 200, "{needs}");
    }
}
