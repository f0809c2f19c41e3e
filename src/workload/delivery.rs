//! Chooses a server's delivery: the place where an added directive takes effect and overrides all others.

use std::borrow::Cow;

use serde_json::Value;

use super::assumption::ModelAssumption;
use super::config::read::ServerConfigWithExecutionPaths;
use super::config::{Config, OptionAppendTarget};
use super::delivery_kinds::Delivery;
use super::flags::{
    find_flags_variable_for_delivery, find_later_flags_from_elsewhere, is_started_by_script_without_flags_variable,
    is_variable_from_elsewhere,
};
use super::flavours;
use super::flavours::variable::FlagsVariable;
use super::inline_script::InlineScript;
use super::model::Container;
use super::overlay::plan_overlay;
use super::start::Startup;
use super::start::entrypoint::ContainerProcess;
use crate::kubernetes::{array_at, strings_at, text_at};
use crate::shell::{AfterServerStart, SEVERAL_SERVERS, base_name};

impl Container {
    /// Returns the delivery for one directive. This is `self.delivery`, unless a later source sets the directive: the
    /// start script's command line overrides every file, and a flags variable may override `args`.
    #[must_use]
    pub(crate) fn delivery_of(&self, directive: &str) -> Cow<'_, Delivery> {
        let Some(config) = &self.config else { return Cow::Borrowed(&self.delivery) };
        let is_file = matches!(self.delivery, Delivery::Overlay(_) | Delivery::Display(_));
        if is_file && config.is_set_on_script_command_line(directive) {
            let advice = Delivery::Display(format!("the start script gives {directive} itself: change it there"));
            return Cow::Owned(prefer_script_to_advice(config, advice));
        }
        if let Some(name) = config.later_flags.filter(|_| config.directive(directive).value().is_some()) {
            return Cow::Owned(prefer_script_to_advice(config, display_advice_for_variable_from_elsewhere(name)));
        }
        Cow::Borrowed(&self.delivery)
    }

    /// Returns true if Plimsoll has a place where it can write directives for this container.
    pub(super) fn has_writable_delivery(&self) -> bool {
        !matches!(self.delivery, Delivery::Display(_) | Delivery::Unknown(_))
    }

    /// Lists the assumptions that the container's delivery depends on.
    pub(crate) fn delivery_assumptions(&self) -> &[ModelAssumption] {
        let config = self.config.as_ref().filter(|_| self.has_writable_delivery());
        config.map_or(&[], |config| &config.delivery_assumptions)
    }
}

/// Finds the place (`args`, a variable or an inline script) where an option can be appended to a server's command line,
/// even if its configuration files are unknown; `None` if there is no safe place.
pub(crate) fn find_where_to_append_server_option(
    start: &Startup,
    server_config: &ServerConfigWithExecutionPaths,
) -> Option<OptionAppendTarget> {
    if server_config.has_rejected_or_missing_config()
        || !server_config.path_configs.iter().all(|path_config| path_config.accepts_appended_options)
    {
        return None;
    }
    if !is_started_by_script_without_flags_variable(start)
        && server_config.path_configs.iter().all(|path_config| path_config.missing_input.is_none())
    {
        match choose_delivery_even_if_config_unreadable(start, server_config, 1) {
            Delivery::Args => return Some(OptionAppendTarget::Args),
            Delivery::Env(name) => return Some(OptionAppendTarget::Env(name)),
            _ => {}
        }
    }
    let script =
        start.process.is_scripted.then(|| InlineScript::find_sh_c_script_that_starts_server(start.container))??;
    (!may_run_several_servers_at_once(start, server_config, &script)).then_some(OptionAppendTarget::Script)
}

/// Returns true if the start script may run several servers at once. Plimsoll then appends no option, since each server
/// would get a maxmemory derived from the whole memory limit.
fn may_run_several_servers_at_once(
    start: &Startup,
    server_config: &ServerConfigWithExecutionPaths,
    script: &InlineScript,
) -> bool {
    let has_single_known_path = server_config.path_configs.len() == 1 && server_config.config.unseen.is_none();
    let runs_in_background =
        server_config.path_configs.iter().any(|path_config| path_config.after == AfterServerStart::RunsConcurrently)
            || script.text.contains("daemonize yes");
    (runs_in_background && !has_single_known_path) || start.process.unseen == Some(SEVERAL_SERVERS)
}

/// Chooses the delivery of directives for one server container. The delivery is unknown if the configuration is
/// unreadable.
pub(crate) fn choose_delivery(
    start: &Startup,
    server_config: &ServerConfigWithExecutionPaths,
    servers_in_pod: usize,
) -> Delivery {
    match &server_config.config.unseen {
        Some(needs) if server_config.config.later_flags.is_none() => Delivery::Unknown(needs.clone()),
        _ => prefer_script_to_advice(
            &server_config.config,
            choose_delivery_even_if_config_unreadable(start, server_config, servers_in_pod),
        ),
    }
}

/// Replaces the advice to write a directive by hand with the inline script, if that takes options.
fn prefer_script_to_advice(config: &Config, delivery: Delivery) -> Delivery {
    match delivery {
        Delivery::Display(_) if config.option_append_target == Some(OptionAppendTarget::Script) => Delivery::Script,
        _ => delivery,
    }
}

/// Finds a delivery that reaches a server whose configuration is partly unread; `None` if there is none, or if all was
/// read.
pub(crate) fn find_delivery_if_unread(
    start: &Startup,
    server_config: &ServerConfigWithExecutionPaths,
    servers_in_pod: usize,
) -> Option<Delivery> {
    let config = &server_config.config;
    if config.unseen.is_none() || server_config.has_rejected_or_missing_config() {
        return None;
    }
    let is_start_known = start.process.unseen.is_none() && !start.process.start_commands.is_empty();
    match choose_delivery_even_if_config_unreadable(start, server_config, servers_in_pod) {
        delivery @ (Delivery::Args | Delivery::Env(_) | Delivery::Overlay(_)) if is_start_known => Some(delivery),
        _ if config.option_append_target == Some(OptionAppendTarget::Script) => Some(Delivery::Script),
        _ => None,
    }
}

fn choose_delivery_even_if_config_unreadable(
    start: &Startup,
    server_config: &ServerConfigWithExecutionPaths,
    servers_in_pod: usize,
) -> Delivery {
    let Startup { mounts, process, .. } = start;
    let takes_options = server_config.path_configs.iter().all(|path_config| path_config.accepts_appended_options);
    if !takes_options && !process.is_scripted {
        return Delivery::Display(
            "redis-server may take what is added for a value of the last option: first split that option into separate arguments"
                .to_owned(),
        );
    }
    if let Some(variable) = find_flags_variable_for_delivery(start)
        && find_later_flags_from_elsewhere(start).is_none()
    {
        return choose_env_delivery_or_manual_advice(start, variable);
    }
    if let Some(name) = flavours::find_flags_variable_the_image_may_ignore(start) {
        return Delivery::Display(format!(
            "this version of the image may not read {name}: write the line into the configuration of the chart"
        ));
    }
    if process.is_scripted {
        return match plan_overlay(start, server_config, servers_in_pod) {
            Ok(overlay) => Delivery::Overlay(overlay),
            Err(why) => Delivery::Display(why.to_string()),
        };
    }
    if server_config.config.image_command.is_some() {
        return Delivery::Args;
    }
    choose_args_delivery_or_manual_advice(mounts.container, process)
}

/// Returns true if the container's `args` reach the server, directly or through the image's entrypoint.
pub(crate) fn has_args_or_would_pass_them_to_server(container: &Value, process: &ContainerProcess) -> bool {
    let is_server = process.argv.first().is_some_and(|program| base_name(program).ends_with("-server"));
    is_server
        || flavours::runs_server_script(process)
        || flavours::entrypoint_passes_options_to_server(text_at(container, "/image"))
        || !strings_at(container, "/args").is_empty()
}

fn choose_args_delivery_or_manual_advice(container: &Value, process: &ContainerProcess) -> Delivery {
    // A final `-` makes the server read its configuration from standard input, but only while it is the last argument.
    if process.argv.last().is_some_and(|word| word == "-") {
        return Delivery::Display("it reads its configuration from standard input: write the line there".to_owned());
    }
    if let Some(file) = flavours::find_config_path_in_image_default_command(text_at(container, "/image"))
        .filter(|_| process.argv.is_empty())
    {
        return Delivery::Display(format!("`args` would take {file} from the server: write the line there"));
    }
    if has_args_or_would_pass_them_to_server(container, process) {
        return Delivery::Args;
    }
    Delivery::Display(format!(
        "the entrypoint of image {} is not known: write the line into its configuration",
        super::image::image_name(text_at(container, "/image"))
    ))
}

/// Returns the delivery through an environment variable such as `REDIS_EXTRA_FLAGS`. If a value that Plimsoll writes to
/// `env` would not work, returns `Delivery::Display` with advice for a manual change.
fn choose_env_delivery_or_manual_advice(start: &Startup, variable: FlagsVariable) -> Delivery {
    let FlagsVariable { name, file_variable: file, reads_first_line_only: is_one_line, .. } = variable;
    if let Some(file) = file.filter(|file| {
        start.environment.get_value_if_declared_and_fully_known(file) != Some("")
            && start.environment.declares_variable(file)
    }) {
        return Delivery::Display(format!(
            "the file that env {file} names comes in place of {name}: add the option there"
        ));
    }
    if is_variable_from_elsewhere(start, name) {
        return display_advice_for_variable_from_elsewhere(name);
    }
    let entry = array_at(start.container, "/env").iter().rfind(|entry| text_at(entry, "/name") == name);
    let value = entry.map_or("", |entry| text_at(entry, "/value"));
    if is_one_line && value.trim_end().contains('\n') {
        return Delivery::Display(format!("the image reads only the first line of env {name}: add the option there"));
    }
    Delivery::Env(name.to_owned())
}

fn display_advice_for_variable_from_elsewhere(name: &str) -> Delivery {
    Delivery::Display(format!("env {name} comes from elsewhere: add the option there"))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use serde_json::{Value, json};

    use crate::kubernetes::Snapshot;
    use crate::workload::{Delivery, Workload};

    /// Returns the delivery for a server container that mounts a ConfigMap with `/c/redis.conf`.
    fn read_delivery(container: Value) -> Delivery {
        let mut container = container;
        container["name"] = json!("redis");
        container["volumeMounts"] = json!([{"name": "c", "mountPath": "/c"}]);
        let map = json!({
            "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "c"}, "data": {"redis.conf": "requirepass x\n"},
        });
        let spec = json!({"containers": [container], "volumes": [{"name": "c", "configMap": {"name": "c"}}]});
        let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a"}, "spec": spec});
        let mut workload = Workload::read(&pod, &Snapshot::complete([&Arc::new(map)])).unwrap();
        workload.containers.remove(0).delivery
    }

    #[test]
    fn does_not_overlay_a_file_that_a_script_or_probe_reads() {
        let start = |script: &str| json!({"image": "redis:7.4", "command": ["sh", "-c", script]});
        for (script, is_overlaid) in [
            ("exec redis-server /c/redis.conf", true),
            ("cp /c/redis.conf /tmp/r.conf; exec redis-server /tmp/r.conf", true),
            ("cat /c/redis.conf > /tmp/r.conf; exec redis-server /tmp/r.conf", true),
            (
                "P=$(awk '/^requirepass/{print $2}' /c/redis.conf); exec redis-server /c/redis.conf --masterauth \"$P\"",
                false,
            ),
            ("grep -q ^port /c/redis.conf || echo 6379; exec redis-server /c/redis.conf", false),
            ("cp /c/*.conf /tmp/; exec redis-server /tmp/redis.conf", true),
            ("cp /c/redis.conf /tmp/r; P=$(grep ^port /tmp/r); exec redis-server /tmp/r --replicaof a \"$P\"", false),
            ("set -e; cp /c/* /tmp/; exec redis-server /tmp/redis.conf", false),
            ("cd /c; for f in *; do cp $f /tmp/; done; exec redis-server /c/redis.conf", false),
            ("[ $(ls /c | wc -l) = 1 ] && exec redis-server /c/redis.conf", false),
            ("while read -r line; do :; done < /c/redis.conf; exec redis-server /c/redis.conf", false),
            ("perl -ne 'print' /c/redis.conf > /tmp/a; exec redis-server /c/redis.conf", false),
            ("/opt/prepare; exec redis-server /c/redis.conf", false),
            ("diff -q /c/redis.conf /data/seen; exec redis-server /c/redis.conf", false),
            ("cp -r /c /tmp/c; grep ^port /tmp/c/redis.conf; exec redis-server /c/redis.conf", false),
            ("ln -s /c /tmp/c; grep ^port /tmp/c/redis.conf; exec redis-server /c/redis.conf", false),
            ("grep ^port /c/..data/redis.conf; exec redis-server /c/redis.conf", false),
            ("for f in /c/..data/*; do test -f $f || exit 1; done; exec redis-server /c/redis.conf", false),
            ("grep ^port ${CONF:-/c/redis.conf}; exec redis-server /c/redis.conf", false),
            ("cd /c; cat *.conf | grep ^port; cd /; exec redis-server /c/redis.conf", false),
            ("trap 'grep ^port /c/redis.conf' TERM; redis-server /c/redis.conf & wait", false),
        ] {
            let actual = read_delivery(start(script));
            assert_eq!(matches!(actual, Delivery::Overlay(_)), is_overlaid, "{script}: {actual:?}");
        }
        let mut probed = start("exec redis-server /c/redis.conf");
        let command = json!(["sh", "-c", "redis-cli -a \"$(grep requirepass /c/redis.conf | cut -d' ' -f2)\" ping"]);
        probed["livenessProbe"] = json!({"exec": {"command": command}});
        assert_eq!(read_delivery(probed.clone()), Delivery::Script);
        probed["command"][2] = json!("S=redis-server; exec $S /c/redis.conf");
        let Delivery::Display(why) = read_delivery(probed) else { panic!("its probe would find nothing") };
        assert_eq!(why, "the livenessProbe may read /c/redis.conf itself: write the line there");
        for (probe, is_overlaid) in [("cd /c; cat *.conf", false), ("cat \"$CONF\"", false), ("redis-cli ping", true)] {
            let mut probed = start("exec redis-server /c/redis.conf");
            probed["env"] = json!([{"name": "CONF", "value": "/c/redis.conf"}]);
            probed["readinessProbe"] = json!({"exec": {"command": ["sh", "-c", probe]}});
            assert_eq!(matches!(read_delivery(probed), Delivery::Overlay(_)), is_overlaid, "{probe}");
        }
    }

    #[test]
    fn detects_an_include_pattern_that_matches_folders() {
        let finds =
            |text: &str| super::super::overlay::has_include_with_folder_glob(&json!({"data": {"redis.conf": text}}));
        assert!(finds("include /c/*/redis.conf\n") && finds("port 1\n INCLUDE \"/c/[a-z]*/x.conf\""));
        assert!(!finds("include /c/conf.d/*.conf\n") && !finds("# /c/*/x\nport 1"));
    }

    #[test]
    fn does_not_append_args_that_would_be_parsed_as_a_value() {
        let args = |image: &str| read_delivery(json!({"image": image, "args": ["--requirepass x"]}));
        assert_eq!(args("redis:7.4"), Delivery::Args);
        assert!(matches!(args("redis:7.0.2"), Delivery::Display(_)));
    }
}
