//! Reads a server's directives on each execution path of its container's start. A start script with branches has
//! several paths.

use serde_json::Value;

use crate::kubernetes::{Place, array_at, iter_strings_at, text_at};
use crate::redis::{
    Applied, DirectiveConflict, HardenedImage, Stage, directive_name, find_directive_conflict, has_placeholder,
    is_official_image,
};
use crate::workload::{Config, Container, ExecutionPathConfig, WrongStart};

/// One execution path by which a container starts its server or Sentinel, with the resulting configuration.
#[derive(Clone, Copy)]
pub(crate) struct StartVariant<'a> {
    config: &'a Config,
    loaded_path: &'a ExecutionPathConfig,
}

/// The value of a directive: the first argument of the directive's last line, which overrides earlier lines.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ConfiguredValue<'a> {
    Unset,
    Text(&'a str),
    /// The directive is set or may be set, but its value contains an unresolved placeholder.
    WithPlaceholder(&'a str),
    Unknown,
}

impl ConfiguredValue<'_> {
    pub(crate) fn equals_ignoring_case(self, value: &str) -> bool {
        matches!(self, Self::Text(text) if text.eq_ignore_ascii_case(value))
    }
}

impl<'a> StartVariant<'a> {
    /// Lists the execution paths by which a container starts. A server or Sentinel has at least one; other containers
    /// have none.
    pub(crate) fn list_for_container(container: &'a Container) -> impl Iterator<Item = Self> {
        container.config.iter().flat_map(|config| {
            config.directives.path_configs.iter().map(move |path| Self { config, loaded_path: path })
        })
    }

    /// Returns the configuration lines of the directive `name` in order; `None` if an unreadable source may add more.
    pub(crate) fn directive_lines(self, name: &str) -> Option<impl Iterator<Item = &'a Applied>> {
        let loaded = &*self.loaded_path.loaded;
        let is_refused = loaded.problems.iter().any(|problem| {
            problem.stage == Stage::Config && problem.directive.as_deref().map(directive_name) == Some(name)
        });
        // The model may take a directive's value from an operator or from the mark, without any configuration line.
        let is_set_elsewhere = self.config.directives.overrides.iter().any(|(assumed, _)| assumed == name);
        let is_hidden = self.is_command_line_unknown()
            || is_set_elsewhere
            || self.loaded_path.missing_input_if_unreadable_file_may_set_directive(name).is_some();
        (!is_hidden && !is_refused).then(|| loaded.all(name))
    }

    /// Returns the configuration lines that could be read. The server may load further lines that are unknown.
    pub(crate) fn known_config_lines(self) -> &'a [Applied] {
        &self.loaded_path.loaded.applied
    }

    /// Returns the effective value of the directive `name`. Don't use this method for passwords.
    pub(crate) fn directive_value(self, name: &str) -> ConfiguredValue<'a> {
        let Some(lines) = self.directive_lines(name) else { return ConfiguredValue::Unknown };
        let Some(line) = lines.last() else { return ConfiguredValue::Unset };
        match line.words.first().and_then(|word| word.text()) {
            Some(text) if has_placeholder(text.as_bytes()) => ConfiguredValue::WithPlaceholder(text),
            Some(text) => ConfiguredValue::Text(text),
            None => ConfiguredValue::Unknown,
        }
    }

    /// Returns a conflict between directives that makes the server exit; `None` unless all lines were read and
    /// accepted.
    pub(crate) fn find_fatal_directive_conflict(self) -> Option<DirectiveConflict<'a>> {
        let loaded = &*self.loaded_path.loaded;
        let is_accepted = loaded.problems.iter().all(|problem| problem.stage == Stage::Start);
        if self.is_command_line_unknown() || !loaded.unseen.is_empty() || !is_accepted {
            return None;
        }
        find_directive_conflict(loaded)
    }

    /// Returns the place in the manifests where a configuration line is written.
    pub(crate) fn place_of_line(self, line: &Applied) -> Place {
        self.loaded_path.places.place_of_directive(&line.origin)
    }

    /// Returns the place of the last line that sets the directive `name`, or else the place of the container.
    pub(crate) fn place_of_directive(self, name: &str) -> Place {
        self.loaded_path
            .loaded
            .last(name)
            .map_or_else(|| self.loaded_path.places.place_of_container(), |line| self.place_of_line(line))
    }

    /// Returns the paths of the configuration files in the order of reading; `None` if the command line is unknown.
    pub(crate) fn config_file_paths(self) -> Option<&'a [String]> {
        (!self.is_command_line_unknown()).then_some(&self.loaded_path.loaded.files)
    }

    /// Returns the hardened image that the container runs, or that its image is declared to be like.
    pub(crate) fn hardened_image(self) -> Option<HardenedImage> {
        self.loaded_path.hardened_image
    }

    /// Returns the reason why a hardened image can't run the container's `command` or `args`.
    pub(crate) fn wrong_start(self) -> Option<WrongStart> {
        self.loaded_path.wrong_start
    }

    /// Returns true if the server is the container's main process.
    pub(crate) fn is_main_process(self) -> bool {
        self.loaded_path.is_server_main_process()
    }

    /// Returns true if a script runs the server in the foreground, and has no fallback if the server fails.
    pub(crate) fn runs_in_script_foreground(self) -> bool {
        self.loaded_path.script_waits_for_server_then_exits()
    }

    /// Returns true if a script in the image builds the server's command line, and so may add directives that the model
    /// lacks.
    pub(crate) fn is_started_by_image_script(self, container: &Value) -> bool {
        let image = text_at(container, "/image");
        let is_plain = is_official_image(image) && !image.contains("redis-stack") && !image.contains("keydb");
        let names_program = !array_at(container, "/command").is_empty()
            || iter_strings_at(container, "/args")
                .next()
                .is_some_and(|word| !word.starts_with('-') && !word.ends_with(".conf"));
        !is_plain && (self.loaded_path.starts_with_image_arguments || !names_program)
    }

    fn is_command_line_unknown(self) -> bool {
        self.config.directives.missing_input.is_some() || self.loaded_path.missing_input.is_some()
    }
}
