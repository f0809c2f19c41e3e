//! How a directive reaches a server: the one place where it takes effect and wins.

use std::borrow::Cow;

use serde_json::Value;

use super::assumption::Assumption;
use super::config::LastWord;
use super::config::read::Read;
use super::flags::{find_variable, is_scripted};
use super::flavours;
use super::flavours::variable::FlagsVariable;
use super::inline_script::InlineScript;
use super::model::{Container, Delivery};
use super::overlay::overlay;
use super::start::Startup;
use super::start::entrypoint::Process;
use crate::kubernetes::{list, text, words};
use crate::shell::{After, SEVERAL_SERVERS, base_name};

impl Container {
    /// How this directive reaches the server: as any other does, but where the start script gives it on the command line,
    /// which wins over every file.
    #[must_use]
    pub fn delivery_of(&self, directive: &str) -> Cow<'_, Delivery> {
        let is_file = matches!(self.delivery, Delivery::Overlay(_) | Delivery::Display(_));
        if is_file && self.config.as_ref().is_some_and(|config| config.is_given_by_script(directive)) {
            return Cow::Owned(Delivery::Display(format!(
                "the start script gives {directive} itself: change it there"
            )));
        }
        Cow::Borrowed(&self.delivery)
    }

    /// Returns true if Plimsoll has a place to write directives.
    pub(super) fn has_delivery(&self) -> bool {
        !matches!(self.delivery, Delivery::Display(_) | Delivery::Unknown(_)) || self.delivers_in_script("maxmemory")
    }

    /// Lists the assumptions that the delivery rests on.
    pub(crate) fn delivery_assumptions(&self) -> &[Assumption] {
        let config = self.config.as_ref().filter(|_| self.has_delivery());
        config.map_or(&[], |config| &config.delivery_assumptions)
    }
}

/// Finds the place where an option ends the command line of a server. The server's files need not be known for that.
pub(crate) fn find_last_word(start: &Startup, read: &Read) -> Option<LastWord> {
    if read.fails_to_start() || !read.ways.iter().all(|way| way.takes_options) {
        return None;
    }
    if !is_scripted(start) && read.ways.iter().all(|way| way.hidden.is_none()) {
        match find_delivery(start, read, 1) {
            Delivery::Args => return Some(LastWord::Args),
            Delivery::Env(name) => return Some(LastWord::Env(name)),
            _ => {}
        }
    }
    let script = start.process.scripted.then(|| InlineScript::of(start.container))??;
    (!may_run_several(start, read, &script)).then_some(LastWord::Script)
}

/// Returns true if servers may run side by side: each would get the share of the whole limit.
fn may_run_several(start: &Startup, read: &Read, script: &InlineScript) -> bool {
    let is_one = read.ways.len() == 1 && read.config.unseen.is_none();
    let is_beside = read.ways.iter().any(|way| way.after == After::IsBeside) || script.text.contains("daemonize yes");
    (is_beside && !is_one) || start.process.unseen == Some(SEVERAL_SERVERS)
}

/// How directives reach one server container.
pub(crate) fn delivery(start: &Startup, read: &Read, servers: usize) -> Delivery {
    match &read.config.unseen {
        Some(needs) => Delivery::Unknown(needs.clone()),
        None => find_delivery(start, read, servers),
    }
}

fn find_delivery(start: &Startup, read: &Read, servers: usize) -> Delivery {
    let Startup { mounts, process, .. } = start;
    let takes_options = read.ways.iter().all(|way| way.takes_options);
    if !takes_options && !process.scripted {
        return Delivery::Display(
            "redis-server may take what is added for a value of the last option: first split that option into separate arguments"
                .to_owned(),
        );
    }
    if let Some(variable) = find_variable(start) {
        return deliver_by_env(start, variable);
    }
    if let Some(name) = flavours::doubtful_flags_variable(start) {
        return Delivery::Display(format!(
            "this version of the image may not read {name}: write the line into the configuration of the chart"
        ));
    }
    if process.scripted {
        return match overlay(start, read, servers) {
            Ok(overlay) => Delivery::Overlay(overlay),
            Err(why) => Delivery::Display(why.to_string()),
        };
    }
    if read.config.image_command.is_some() {
        return Delivery::Args;
    }
    deliver_by_args(mounts.container, process)
}

/// Whether `args` are the server's own words: it is named itself, or the image's entrypoint hands them on.
pub(crate) fn hands_on_args(container: &Value, process: &Process) -> bool {
    let is_server = process.argv.first().is_some_and(|program| base_name(program).ends_with("-server"));
    is_server
        || flavours::runs_server_script(process)
        || flavours::takes_arguments(text(container, "/image"))
        || !words(container, "/args").is_empty()
}

fn deliver_by_args(container: &Value, process: &Process) -> Delivery {
    // A lone `-` at the end is standard input, and stops being it when words follow.
    if process.argv.last().is_some_and(|word| word == "-") {
        return Delivery::Display("it reads its configuration from standard input: write the line there".to_owned());
    }
    if let Some(file) = flavours::default_file(text(container, "/image")).filter(|_| process.argv.is_empty()) {
        return Delivery::Display(format!("`args` would take {file} from the server: write the line there"));
    }
    if hands_on_args(container, process) {
        return Delivery::Args;
    }
    Delivery::Display(format!(
        "the entrypoint of image {} is not known: write the line into its configuration",
        super::image::image_name(text(container, "/image"))
    ))
}

/// The variable of the image's entrypoint, where what is written into `env` is what that reads.
fn deliver_by_env(start: &Startup, variable: FlagsVariable) -> Delivery {
    let FlagsVariable { name, file, is_one_line, .. } = variable;
    if let Some(file) =
        file.filter(|file| start.environment.get(file) != Some("") && start.environment.contains_key(file))
    {
        return Delivery::Display(format!(
            "the file that env {file} names comes in place of {name}: add the option there"
        ));
    }
    let entry = list(start.container, "/env").iter().rfind(|entry| text(entry, "/name") == name);
    let is_from_elsewhere = match entry {
        Some(entry) => entry.get("valueFrom").is_some_and(|from| !from.is_null()),
        // An entry of `env` would hide what `envFrom` gives.
        None => start.environment.may_hold(name),
    };
    if is_from_elsewhere {
        return Delivery::Display(format!("env {name} comes from elsewhere: add the option there"));
    }
    let value = entry.map_or("", |entry| text(entry, "/value"));
    if is_one_line && value.trim_end().contains('\n') {
        return Delivery::Display(format!("the image reads only the first line of env {name}: add the option there"));
    }
    Delivery::Env(name.to_owned())
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use serde_json::{Value, json};

    use crate::kubernetes::Snapshot;
    use crate::workload::{Delivery, Workload};

    /// How directives reach a server that is started so, with `/c/redis.conf` of a ConfigMap.
    fn delivery(container: Value) -> Delivery {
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
    fn a_file_that_others_read_stays_as_it_is() {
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
            let found = delivery(start(script));
            assert_eq!(matches!(found, Delivery::Overlay(_)), is_overlaid, "{script}: {found:?}");
        }
        let mut probed = start("exec redis-server /c/redis.conf");
        let command = json!(["sh", "-c", "redis-cli -a \"$(grep requirepass /c/redis.conf | cut -d' ' -f2)\" ping"]);
        probed["livenessProbe"] = json!({"exec": {"command": command}});
        let Delivery::Display(why) = delivery(probed) else { panic!("its probe would find nothing") };
        assert_eq!(why, "the livenessProbe may read /c/redis.conf itself: write the line there");
        for (probe, is_overlaid) in [("cd /c; cat *.conf", false), ("cat \"$CONF\"", false), ("redis-cli ping", true)] {
            let mut probed = start("exec redis-server /c/redis.conf");
            probed["env"] = json!([{"name": "CONF", "value": "/c/redis.conf"}]);
            probed["readinessProbe"] = json!({"exec": {"command": ["sh", "-c", probe]}});
            assert_eq!(matches!(delivery(probed), Delivery::Overlay(_)), is_overlaid, "{probe}");
        }
    }

    #[test]
    fn our_folder_is_not_put_where_an_include_finds_it() {
        let finds = |text: &str| super::super::overlay::includes_folders(&json!({"data": {"redis.conf": text}}));
        assert!(finds("include /c/*/redis.conf\n") && finds("port 1\n INCLUDE \"/c/[a-z]*/x.conf\""));
        assert!(!finds("include /c/conf.d/*.conf\n") && !finds("# /c/*/x\nport 1"));
    }

    #[test]
    fn nothing_is_added_behind_words_that_would_swallow_it() {
        let args = |image: &str| delivery(json!({"image": image, "args": ["--requirepass x"]}));
        assert_eq!(args("redis:7.4"), Delivery::Args);
        assert!(matches!(args("redis:7.0.2"), Delivery::Display(_)));
    }
}
