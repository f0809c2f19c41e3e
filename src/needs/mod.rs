//! Describes the input that is missing when a fact is unknown. It is data, and is worded only for messages.

use std::fmt;
use std::sync::Arc;

use crate::budget;
use crate::kubernetes::{Lookup, ObjectRef};

/// So many needs may speak of one another. A hostile script can make any number of them.
const MAX_DEPTH: usize = 4;

/// What it would take to see a fact. Its text is for people: whoever has to tell one need from another matches on the type.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Needs {
    /// An object, or all of a kind, that nobody looked up or could look up.
    Lookup(Arc<Lookup>),
    /// An object that is not there, or not yet.
    Absent(Arc<ObjectRef>),
    /// What a failed look-up needed, as its caller reported it.
    Reported(Arc<str>),
    /// The value of an environment variable.
    Variable(Arc<str>),
    /// Scripts and files that take less work and memory to read.
    Budget,
    /// Something else that nobody can see.
    Thing(Words),
    /// The answer to a question that all that can be seen leaves open.
    Answer(Words),
    /// The same, where the answer is which branch of a start script is taken.
    Branch(Words),
    /// All of these.
    All(Arc<[Self]>),
}

/// Our own words, and the names that they speak of. Text of an object is always a name: a part of the words is none, since
/// these are written here.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Words {
    /// Without any name.
    Plain(&'static str),
    /// With names.
    Named(Arc<Named>),
}

/// A phrase with a name for each `{}`.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Named {
    words: &'static str,
    names: Vec<Name>,
    /// The clause that messages show in place of "depends on" and the words. It takes the same names.
    reason: Option<&'static str>,
    /// How many needs speak of one another here.
    depth: usize,
}

/// What words speak of: a text of an object, or what something else needs.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Name {
    /// The name of a file, variable or program.
    Text(String),
    /// A word of our own, such as the name of a directive that we ask for, whatever an object says.
    Directive(String),
    /// What something else needs.
    Needs(Needs),
}

impl Needs {
    /// This object.
    #[must_use]
    pub fn object(name: ObjectRef) -> Self {
        Self::Lookup(Arc::new(Lookup::Object(name)))
    }

    /// An object that is not there, or not yet.
    #[must_use]
    pub fn absent(name: ObjectRef) -> Self {
        Self::Absent(Arc::new(name))
    }

    /// The value of this variable.
    #[must_use]
    pub fn variable(name: &str) -> Self {
        Self::Variable(name.into())
    }

    /// The value of this directive, which something fills in when the server starts.
    #[must_use]
    pub fn directive(name: &str) -> Self {
        Self::thing("the value that {} gets at startup").with(Name::Directive(name.to_owned()))
    }

    /// A noun phrase that follows "depends on": `the text of {}`. [`Needs::with`] says which.
    #[must_use]
    pub const fn thing(words: &'static str) -> Self {
        Self::Thing(Words::Plain(words))
    }

    /// An open question that follows "depends on": `what {} prints`. [`Needs::with`] says which.
    #[must_use]
    pub const fn answer(words: &'static str) -> Self {
        Self::Answer(Words::Plain(words))
    }

    /// What follows "which branch of the start script": `sets {}`. [`Needs::with`] says which.
    #[must_use]
    pub const fn branch(words: &'static str) -> Self {
        Self::Branch(Words::Plain(words))
    }

    /// Puts a name where the next `{}` is in its words.
    #[must_use]
    pub fn with(self, name: impl Into<Name>) -> Self {
        match self {
            Self::Thing(words) => Self::Thing(words.with(name.into())),
            Self::Answer(words) => Self::Answer(words.with(name.into())),
            Self::Branch(words) => Self::Branch(words.with(name.into())),
            other => other,
        }
    }

    /// Puts a word of our own where the next `{}` is. Unlike a name, it is never hidden.
    pub(crate) fn with_own(self, word: &dyn fmt::Display) -> Self {
        self.with(Name::Directive(word.to_string()))
    }

    /// Gives a [`Needs::thing`] its own [reason](Needs::reason), for words that can't follow "depends on".
    pub(crate) fn because(self, reason: &'static str) -> Self {
        let Self::Thing(words) = self else { return self };
        let mut named = words.into_named();
        Arc::make_mut(&mut named).reason = Some(reason);
        Self::Thing(Words::Named(named))
    }

    /// Says why the fact is unknown, as a clause: `ConfigMap shop/cart was not read`.
    pub(crate) fn reason(&self) -> String {
        let part = Part(self);
        match self {
            Self::Lookup(lookup) if matches!(**lookup, Lookup::Object(_)) => format!("{part} was not read"),
            Self::Lookup(_) => format!("the {part} were not read"),
            Self::Absent(name) => format!("{name} does not exist (yet)"),
            Self::Reported(text) => format!("requires {text}"),
            Self::Budget => "the scripts and configuration files are too large to analyse".to_owned(),
            Self::All(all) => all.iter().map(Self::reason).collect::<Vec<_>>().join("; "),
            Self::Thing(Words::Named(named)) => match named.reason {
                Some(reason) => {
                    Self::Thing(Words::Named(Arc::new(Named { words: reason, ..Named::clone(named) }))).to_string()
                }
                None => format!("depends on {part}"),
            },
            Self::Variable(_) | Self::Thing(_) | Self::Answer(_) | Self::Branch(_) => format!("depends on {part}"),
        }
    }

    /// The same with every name as `show` shows it.
    #[must_use]
    pub fn with_names(&self, show: &dyn Fn(&str) -> String) -> Self {
        let shown = |name: &ObjectRef| ObjectRef { name: show(&name.name), ..name.clone() };
        match self {
            Self::Lookup(lookup) => match &**lookup {
                Lookup::Object(name) => Self::object(shown(name)),
                Lookup::All(_, _) | Lookup::Pods(_, _) => self.clone(),
            },
            Self::Absent(name) => Self::absent(shown(name)),
            Self::Variable(name) => Self::variable(&show(name)),
            Self::Reported(_) | Self::Budget => self.clone(),
            Self::Thing(words) => Self::Thing(words.with_names(show)),
            Self::Answer(words) => Self::Answer(words.with_names(show)),
            Self::Branch(words) => Self::Branch(words.with_names(show)),
            Self::All(all) => Self::All(all.iter().map(|needs| needs.with_names(show)).collect()),
        }
    }

    fn depth(&self) -> usize {
        match self {
            Self::Thing(Words::Named(named))
            | Self::Answer(Words::Named(named))
            | Self::Branch(Words::Named(named)) => named.depth,
            _ => 0,
        }
    }

    /// Writes it as a part of other words: `what sed prints`.
    fn write_part(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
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
            Self::Thing(words) | Self::Answer(words) => words.write(formatter),
            Self::Branch(words) => {
                formatter.write_str("which branch of the start script ")?;
                words.write(formatter)
            }
            Self::All(all) => {
                for (at, needs) in all.iter().enumerate() {
                    write!(formatter, "{}{needs}", if at == 0 { "" } else { ", " })?;
                }
                Ok(())
            }
        }
    }
}

/// The missing input, as the JSON field `needs` has it: `ConfigMap shop/cart`, `to know what sed prints`.
impl fmt::Display for Needs {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if matches!(self, Self::Answer(_) | Self::Branch(_)) {
            formatter.write_str("to know ")?;
        }
        self.write_part(formatter)
    }
}

/// A need without the "to know" before a question.
struct Part<'a>(&'a Needs);

impl fmt::Display for Part<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.write_part(formatter)
    }
}

impl Words {
    fn into_named(self) -> Arc<Named> {
        match self {
            Self::Plain(words) => Arc::new(Named { words, names: Vec::new(), reason: None, depth: 1 }),
            Self::Named(named) => named,
        }
    }

    fn with(self, name: Name) -> Self {
        let mut named = self.into_named();
        let changed = Arc::make_mut(&mut named);
        match name {
            Name::Needs(needs) if needs.depth() == MAX_DEPTH => changed.names.push(Name::from("…")),
            name => {
                changed.depth = changed.depth.max(1 + name.depth());
                changed.names.push(name);
            }
        }
        Self::Named(named)
    }

    fn with_names(&self, show: &dyn Fn(&str) -> String) -> Self {
        let Self::Named(named) = self else { return self.clone() };
        let shown = named.names.iter().map(|name| match name {
            Name::Text(text) => Name::Text(show(text)),
            Name::Directive(name) => Name::Directive(name.clone()),
            Name::Needs(needs) => Name::Needs(needs.with_names(show)),
        });
        Self::Named(Arc::new(Named { names: shown.collect(), ..**named }))
    }

    fn write(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let named = match self {
            Self::Plain(words) => return formatter.write_str(words),
            Self::Named(named) => named,
        };
        let mut names = named.names.iter();
        for (at, words) in named.words.split("{}").enumerate() {
            let name = if at == 0 { None } else { names.next() };
            match name {
                Some(Name::Text(text) | Name::Directive(text)) => formatter.write_str(text)?,
                Some(Name::Needs(needs)) => needs.write_part(formatter)?,
                None => {}
            }
            formatter.write_str(words)?;
        }
        Ok(())
    }
}

impl Name {
    fn depth(&self) -> usize {
        if let Self::Needs(needs) = self { needs.depth() } else { 0 }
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
    fn a_reason_is_a_clause() {
        let config_map = ObjectRef::new("v1", "ConfigMap", "shop", "a");
        assert_eq!(Needs::object(config_map.clone()).reason(), "ConfigMap shop/a was not read");
        assert_eq!(Needs::absent(config_map).reason(), "ConfigMap shop/a does not exist (yet)");
        assert_eq!(Needs::answer("what {} prints").with("sed").reason(), "depends on what sed prints");
        let own = Needs::thing("a valid {}").because("{} is broken").with("start.sh");
        assert_eq!((own.to_string().as_str(), own.reason().as_str()), ("a valid start.sh", "start.sh is broken"));
        assert_eq!(own.with_names(&|_| "…".to_owned()).reason(), "… is broken");
    }

    #[test]
    fn only_names_are_shown_otherwise() {
        let needs =
            Needs::thing("{} of {}").with("key").with(Needs::object(ObjectRef::new("v1", "ConfigMap", "shop", "key")));
        assert_eq!(needs.with_names(&|name| name.to_uppercase()).to_string(), "KEY of ConfigMap shop/KEY");
        assert_eq!(Needs::directive("dir").with_names(&|_| String::new()), Needs::directive("dir"));
    }

    /// Each command of a script may need what the one before needs.
    #[test]
    fn a_long_chain_is_cut() {
        let mut needs = Needs::Budget;
        for _ in 0..100_000 {
            needs = Needs::thing("{} after {}").with("a").with(needs);
        }
        assert!(needs.to_string().len() < 200, "{needs}");
    }
}
