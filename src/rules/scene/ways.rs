//! The directives of each way in which a container may start its server. A start script with branches has several.

use serde_json::Value;

use crate::kubernetes::{Place, list, said, text};
use crate::redis::{Applied, Conflict, Stage, directive_name, find_conflict, has_placeholder, is_official_image};
use crate::workload::{Config, Container, LoadedWay};

/// One way to start a server or Sentinel.
#[derive(Clone, Copy)]
pub(crate) struct StartVariant<'a> {
    config: &'a Config,
    way: &'a LoadedWay,
}

/// The first value of the line that wins.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Written<'a> {
    Unset,
    Text(&'a str),
    /// The line exists or may exist, but its value has a placeholder.
    Open(&'a str),
    Unknown,
}

impl Written<'_> {
    pub(crate) fn is(self, value: &str) -> bool {
        matches!(self, Self::Text(text) if text.eq_ignore_ascii_case(value))
    }
}

impl<'a> StartVariant<'a> {
    /// Lists the ways of a server or Sentinel: at least one. Other containers have none.
    pub(crate) fn all(container: &'a Container) -> impl Iterator<Item = Self> {
        container.config.iter().flat_map(|config| config.directives.ways.iter().map(move |way| Self { config, way }))
    }

    /// Returns the lines of a directive in order; `None` if something unread may add to them.
    pub(crate) fn lines(self, name: &str) -> Option<impl Iterator<Item = &'a Applied>> {
        let loaded = &*self.way.loaded;
        let is_refused = loaded.problems.iter().any(|problem| {
            problem.stage == Stage::Config && problem.directive.as_deref().map(directive_name) == Some(name)
        });
        // An operator or a mark may know a value that no line has.
        let is_set_elsewhere = self.config.directives.assumed.iter().any(|(assumed, _)| assumed == name);
        let is_hidden = self.is_hidden() || is_set_elsewhere || self.way.needs_file(name).is_some();
        (!is_hidden && !is_refused).then(|| loaded.all(name))
    }

    /// Returns the lines that were read, although others may be unread.
    pub(crate) fn lines_read(self) -> &'a [Applied] {
        &self.way.loaded.applied
    }

    /// Returns the value of a directive that is not a password.
    pub(crate) fn value(self, name: &str) -> Written<'a> {
        let Some(lines) = self.lines(name) else { return Written::Unknown };
        let Some(line) = lines.last() else { return Written::Unset };
        match line.words.first().and_then(|word| word.text()) {
            Some(text) if has_placeholder(text.as_bytes()) => Written::Open(text),
            Some(text) => Written::Text(text),
            None => Written::Unknown,
        }
    }

    /// Returns the conflict that ends the server; `None` unless all lines were read and accepted.
    pub(crate) fn conflict(self) -> Option<Conflict<'a>> {
        let loaded = &*self.way.loaded;
        let is_accepted = loaded.problems.iter().all(|problem| problem.stage == Stage::Start);
        if self.is_hidden() || !loaded.unseen.is_empty() || !is_accepted {
            return None;
        }
        find_conflict(loaded)
    }

    /// Returns the place of a line.
    pub(crate) fn place(self, line: &Applied) -> Place {
        self.way.places.of_origin(&line.origin)
    }

    /// Returns the place of the line that wins, else that of the container.
    pub(crate) fn place_of(self, name: &str) -> Place {
        self.way.loaded.last(name).map_or_else(|| self.way.places.container(), |line| self.place(line))
    }

    /// Returns the paths of the configuration files in the order of reading; `None` if the command line is unknown.
    pub(crate) fn files(self) -> Option<&'a [String]> {
        (!self.is_hidden()).then_some(&self.way.loaded.files)
    }

    /// Returns true if the server is the container's own process.
    pub(crate) fn is_main_process(self) -> bool {
        self.way.is_main_process()
    }

    /// Returns true if a script runs the server in the foreground, with no other start to fall back on.
    pub(crate) fn is_awaited(self) -> bool {
        self.way.is_awaited()
    }

    /// Returns true if a script of the image makes the command line, and so may add directives that the model lacks.
    pub(crate) fn is_scripted_by_image(self, container: &Value) -> bool {
        let image = text(container, "/image");
        let is_plain = is_official_image(image) && !image.contains("redis-stack") && !image.contains("keydb");
        let names_program = !list(container, "/command").is_empty()
            || said(container, "/args").next().is_some_and(|word| !word.starts_with('-') && !word.ends_with(".conf"));
        !is_plain && (self.way.is_of_image || !names_program)
    }

    fn is_hidden(self) -> bool {
        self.config.directives.hidden.is_some() || self.way.hidden.is_some()
    }
}
