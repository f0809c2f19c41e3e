//! Looks up the effective value of any directive, and the place that sets it. Values are computed on demand, since most
//! rules read few directives.

use std::collections::BTreeMap;

use super::load::{ExecutionPathConfig, missing_input_when_execution_paths_differ};
use crate::needs::Needs;
use crate::redis::{self, Origin, Stage};
use crate::workload::fact::{Fact, Setting};

/// A server's loaded configuration, kept so that rules can look up single directives.
#[derive(Debug, Clone)]
pub(crate) struct EffectiveDirectives {
    /// The configuration that the server loads on each execution path of its startup.
    pub(crate) path_configs: Vec<ExecutionPathConfig>,
    /// The missing input that makes every directive unknown; `None` if the configuration is readable.
    pub(crate) missing_input: Option<Needs>,
    /// True if a start script builds the server's command line.
    pub(crate) is_scripted: bool,
    /// The values, by directive name, that override the loaded configuration, such as those recorded at a rollout or
    /// found by a text search.
    pub(crate) overrides: Vec<(String, Fact<Setting<String>>)>,
}

impl EffectiveDirectives {
    /// Returns the effective value of a directive, with the place that sets it.
    pub(crate) fn get_effective_value(&self, directive_name: &str) -> Fact<Setting<String>> {
        if let Some((_, value)) = self.overrides.iter().find(|(assumed, _)| assumed == directive_name) {
            return value.clone();
        }
        self.find_value_common_to_all_execution_paths(directive_name, |path_config| {
            let (value, origin) = path_config.loaded.setting(directive_name)?;
            Some(Setting { value, origin: path_config.places.place_of_directive(origin) })
        })
    }

    /// Returns the setting that `read_setting` gives on all execution paths, with the first path's origin. The result
    /// is unknown if the paths disagree or the directive can't be read.
    pub(crate) fn find_value_common_to_all_execution_paths<T: PartialEq>(
        &self,
        directive: &str,
        read_setting: impl Fn(&ExecutionPathConfig) -> Option<Setting<T>>,
    ) -> Fact<Setting<T>> {
        if let Some(needs) = self.find_missing_input_for_directive(directive) {
            return Fact::Unknown(needs);
        }
        let mut settings = self.path_configs.iter().map(read_setting);
        let first = settings.next().flatten();
        let value = first.as_ref().map(|first| &first.value);
        if settings.any(|other| other.as_ref().map(|other| &other.value) != value) {
            return Fact::Unknown(missing_input_when_execution_paths_differ(&self.path_configs));
        }
        first.into()
    }

    /// Returns the directives that have the same known value on all execution paths, formatted as by `CONFIG GET`.
    /// Passwords and overridden directives are omitted.
    pub(crate) fn list_known_settings_without_passwords(&self) -> BTreeMap<String, String> {
        let mut settings_by_path = self.path_configs.iter().map(|path_config| path_config.loaded.settings());
        let mut settings = settings_by_path.next().unwrap_or_default();
        for other in settings_by_path {
            settings.retain(|name, value| other.get(name) == Some(value));
        }
        settings.retain(|name, _| {
            self.find_missing_input_for_directive(name).is_none()
                && !self.overrides.iter().any(|(known, _)| known == name)
        });
        settings
    }

    /// Returns true if the start script passes the directive on the server's command line.
    pub(crate) fn is_set_on_script_command_line(&self, directive: &str) -> bool {
        self.is_scripted && self.is_set_on_command_line(directive)
    }

    pub(super) fn is_set_on_command_line(&self, directive: &str) -> bool {
        self.path_configs.iter().any(|path_config| is_directive_set_on_command_line(path_config, directive))
    }

    /// Returns the missing input that makes a directive unknown; `None` if the directive can be read.
    pub(crate) fn find_missing_input_for_directive(&self, directive: &str) -> Option<Needs> {
        let hidden = self.missing_input.clone();
        hidden.or_else(|| {
            self.path_configs
                .iter()
                .find_map(|path_config| path_config.find_missing_input_for_directive(redis::directive_name(directive)))
        })
    }
}

fn is_directive_set_on_command_line(path_config: &ExecutionPathConfig, directive: &str) -> bool {
    path_config.loaded.setting(directive).is_some_and(|(_, origin)| matches!(origin, Origin::Args { .. }))
}

impl ExecutionPathConfig {
    fn find_missing_input_for_directive(&self, name: &str) -> Option<Needs> {
        let hidden =
            self.missing_input.clone().or_else(|| self.missing_input_if_unreadable_file_may_set_directive(name));
        if hidden.is_some() {
            return hidden;
        }
        let is_refused = self.loaded.problems.iter().any(|problem| is_error_in_directive(problem, name));
        // Formatting a directive's value is slow, so skip alphanumeric values, which contain no placeholder such as
        // `${X}`. `dir` is always formatted, since it also depends on the working directory.
        let mut words =
            self.loaded.all(redis::strip_client_class_from_buffer_limit_name(name)).flat_map(|line| &line.words);
        let may_have_placeholder =
            name == "dir" || words.any(|word| !word.unredacted_bytes().iter().all(u8::is_ascii_alphanumeric));
        let setting = if may_have_placeholder { self.loaded.setting(name) } else { None };
        let has_placeholder = setting.is_some_and(|(value, _)| redis::has_placeholder(value.as_bytes()));
        (has_placeholder || is_refused).then(|| Needs::directive(name))
    }
}

/// Returns true if `problem` is the server's rejection of a line that sets the directive `directive_name`.
fn is_error_in_directive(problem: &redis::Problem, directive_name: &str) -> bool {
    let directive = problem.directive.as_deref().map(redis::directive_name);
    problem.stage == Stage::Config
        && directive == Some(redis::strip_client_class_from_buffer_limit_name(directive_name))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use serde_json::{Value, json};

    use crate::kubernetes::Snapshot;
    use crate::workload::{Config, Fact, Workload};

    fn config(container: Value, file: &str) -> Config {
        let mut container = container;
        container["name"] = json!("redis");
        container["image"] = json!("redis:7.4");
        container["volumeMounts"] = json!([{"name": "conf", "mountPath": "/conf"}]);
        let object = json!({
            "apiVersion": "v1",
            "kind": "Pod",
            "metadata": {"name": "cache", "namespace": "shop"},
            "spec": {"containers": [container], "volumes": [{"name": "conf", "configMap": {"name": "conf"}}]},
        });
        let mut surroundings = Snapshot::new();
        surroundings.insert_object(Arc::new(json!({
            "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "conf", "namespace": "shop"},
            "data": {"redis.conf": file},
        })));
        Workload::read(&object, &surroundings).unwrap().containers.remove(0).config.unwrap()
    }

    #[track_caller]
    fn read_value_and_origin(config: &Config, name: &str) -> Option<(String, String)> {
        match config.directive(name) {
            Fact::Set(setting) => {
                let line = setting.origin.line.map_or(String::new(), |line| format!(":{line}"));
                Some((setting.value, format!("{}{line}", setting.origin.at)))
            }
            Fact::Unset => None,
            Fact::Unknown(needs) => panic!("{name} needs {needs}"),
        }
    }

    #[test]
    fn reads_any_directive_with_its_origin() {
        let args = json!({"args": ["/conf/redis.conf", "--maxmemory-policy", "AllKeys-LRU"]});
        let config =
            config(args, "maxmemory 805306368\nmaxmemory-policy noeviction\nslave-priority 0\nrequirepass x\n");
        let at = |place: &str| format!("/spec/containers/0/{place}");
        assert_eq!(read_value_and_origin(&config, "maxmemory-policy"), Some(("allkeys-lru".into(), at("args/1"))));
        assert_eq!(read_value_and_origin(&config, "maxmemory"), Some(("768mb".into(), "/data/redis.conf:1".into())));
        assert_eq!(read_value_and_origin(&config, "replica-priority"), Some(("0".into(), "/data/redis.conf:3".into())));
        assert_eq!(
            read_value_and_origin(&config, "slave-priority"),
            read_value_and_origin(&config, "replica-priority")
        );
        assert_eq!(
            read_value_and_origin(&config, "requirepass"),
            Some(("(redacted)".into(), "/data/redis.conf:4".into()))
        );
        assert_eq!(read_value_and_origin(&config, "appendfsync"), None);
    }

    #[test]
    fn a_directive_with_a_placeholder_is_unknown() {
        let config = config(json!({"args": ["/conf/redis.conf"]}), "maxmemory-policy ${POLICY}\nlogfile ${LOG}\n");
        let needs = |name: &str| config.directive(name).needs().map(ToString::to_string);
        assert_eq!(needs("maxmemory-policy").as_deref(), Some("the value that maxmemory-policy gets at startup"));
        assert_eq!(needs("logfile").as_deref(), Some("the value that logfile gets at startup"));
        assert_eq!(needs("maxmemory"), None);
    }

    #[test]
    fn directives_of_an_unreadable_file_are_unknown() {
        let config = config(json!({"args": ["/elsewhere/redis.conf"]}), "");
        assert!(config.directive("maxmemory-policy").needs().is_some());
    }
}
