//! A redis.conf that is mounted, while the server starts without it.

use serde_json::Value;

use crate::kubernetes::{array_at, json, text_at};
use crate::redis::is_directive;
use crate::rules::advice::precaution::Precaution;
use crate::rules::advice::remedy::AdviceOption;
use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::fix::Severity;
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::scene::{MountedFile, Scene, StartVariant};
use crate::workload::{Container, is_known_server_or_sentinel_image, mount_path};

rule! {
    /// A mounted redis.conf is never read
    ///
    /// ## What it checks
    /// The rule reports a server that has a configuration file mounted, but is started without one. It passes if a script of its
    /// container names the file.
    ///
    /// ## Why it matters
    /// Docker Hub's images read no file by default, not even `/usr/local/etc/redis/redis.conf`. The server runs with its
    /// defaults: the password, `maxmemory` and `appendonly` in the file have no effect, and nothing reports it.
    ///
    /// ## Fails
    /// ```yaml
    /// volumeMounts: [{name: conf, mountPath: /etc/redis.conf, subPath: redis.conf}]
    /// pod: {volumes: [{name: conf, configMap: {name: cache}}]}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// args: [/etc/redis.conf]
    /// volumeMounts: [{name: conf, mountPath: /etc/redis.conf, subPath: redis.conf}]
    /// pod: {volumes: [{name: conf, configMap: {name: cache}}]}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// The fix is manual, since everything in the file takes effect at once: a password locks clients out, and
    /// `appendonly yes` over a snapshot starts the server empty.
    ///
    /// ## Sources
    /// Docker Hub, the image `redis`: "Additionally, if you want to use your own redis.conf".
    pub(crate) struct ConfigFileNotRead = RuleInfo {
        id: "config-file-not-read",
        group: "configuration",
        severity: Severity::Medium,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN),
    }
}

const PRODUCT_NAMES: [&str; 3] = ["redis", "valkey", "keydb"];

const RISK_OF_READING_FILE: &str = "a password, port or bind in the file can cut clients off";

/// The directives that set the names of the server's data files, each with its default value.
const DATA_FILE_DIRECTIVES: [(&str, &str); 3] =
    [("dbfilename", "dump.rdb"), ("appendfilename", "appendonly.aof"), ("appenddirname", "appendonlydir")];

impl SceneRule for ConfigFileNotRead {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        for server in workload.servers().filter(|server| starts_without_config_file(scene, server)) {
            let Some((mount, path)) = find_mount_index_and_path_of_unread_config(scene, scene.container_json(server))
            else {
                continue;
            };
            let message = ViolationMessage::with_container_label(
                &server.name,
                format!("{path} is mounted, but the server starts without it, so its settings have no effect"),
            );
            let fix = build_advice_to_load_config_file(scene, server, &path);
            let place = workload.place(server.at.join("volumeMounts").key(mount));
            // The file's name may be a key of a ConfigMap, which not every recipient of the finding may read.
            let quoted = Some(path).filter(|path| path.starts_with('/'));
            let finding = Self::finding(workload, &server.name, place, message).with_quoted_text_to_redact(quoted);
            findings.push(finding.with_fix(fix).with_risk_of_advice(RISK_OF_READING_FILE));
        }
    }
}

fn starts_without_config_file(scene: &Scene, server: &Container) -> bool {
    let is_read_whole = server.config.as_ref().is_some_and(|config| config.unseen.is_none());
    is_read_whole
        && scene.custom_resource_kind().is_none()
        && StartVariant::list_for_container(server).all(|variant| {
            variant.config_file_paths().is_some_and(<[String]>::is_empty)
                && (!variant.is_started_by_image_script(scene.container_json(server))
                    || is_known_server_or_sentinel_image(&server.image))
        })
}

/// Returns the mount index and the path of a configuration file that no command, variable or script refers to. If the
/// ConfigMap's files are unknown, returns a description of the folder instead of a path.
fn find_mount_index_and_path_of_unread_config<'a>(scene: &Scene<'a>, container: &'a Value) -> Option<(usize, String)> {
    let files = scene.list_mounted_files(container);
    for file in files.iter().filter(|file| is_server_config_file(file)) {
        let mut scripts =
            files.iter().filter(|script| script.file_name().contains(".sh")).filter_map(MountedFile::contents);
        if !container_mentions_file(container, file.file_name())
            && !scripts.any(|script| script.contains(file.file_name()))
        {
            return Some((file.mount_index, file.path.clone()));
        }
    }
    for (index, mount) in array_at(container, "/volumeMounts").iter().enumerate() {
        let folder = mount_path(mount);
        let product = folder.trim_start_matches("/usr/local").strip_prefix("/etc/");
        if !product.is_some_and(|product| PRODUCT_NAMES.contains(&product))
            || files.iter().any(|file| file.mount_index == index)
        {
            continue;
        }
        let name = scene.find_volume_for_mount(mount).map_or("", |volume| text_at(volume, "/configMap/name"));
        if !name.is_empty() && scene.find_config_map(name).is_none() && !container_mentions_file(container, &folder) {
            return Some((index, format!("the configuration in {folder}/")));
        }
    }
    None
}

fn is_server_config_file(file: &MountedFile) -> bool {
    let Some(stem) = file.file_name().strip_suffix(".conf").filter(|stem| !stem.contains("sentinel")) else {
        return false;
    };
    let Some(text) = file.contents() else { return PRODUCT_NAMES.contains(&stem) };
    let mut names =
        text.lines().filter_map(|line| line.split_whitespace().next()).filter(|name| !name.starts_with('#'));
    let has_product_name = PRODUCT_NAMES.iter().any(|product| stem.contains(product));
    match names.next() {
        None => false,
        Some(first) => has_product_name || names.chain([first]).all(is_directive),
    }
}

fn container_mentions_file(container: &Value, file_name: &str) -> bool {
    let fields = ["/command", "/args", "/env", "/lifecycle", "/livenessProbe", "/readinessProbe", "/startupProbe"];
    fields.iter().filter_map(|field| json::at(container, field)).any(|field| json::mentions(field, file_name))
}

fn build_advice_to_load_config_file(scene: &Scene, server: &Container, path: &str) -> AdviceOption {
    let container = scene.container_json(server);
    let is_scripted =
        StartVariant::list_for_container(server).any(|variant| variant.is_started_by_image_script(container));
    let file = if path.starts_with('/') { path } else { "the file's path" };
    let edit = if is_scripted && server.image.contains("bitnami") {
        "mount it as overrides.conf in the image's folder mounted-etc, such as /opt/bitnami/redis/mounted-etc"
            .to_owned()
    } else if is_scripted && server.image.contains("redis-stack") {
        "mount it at /redis-stack.conf".to_owned()
    } else if array_at(container, "/command").is_empty()
        && array_at(container, "/args").is_empty()
        && path.starts_with('/')
    {
        format!("add `args: [{file}]`")
    } else {
        format!("give the server {file} as its first argument")
    };
    let files = scene.list_mounted_files(container);
    let Some(lines) = files.iter().find(|file| file.path == path).and_then(MountedFile::contents) else {
        return AdviceOption::from_decision_text(format!(
            "check that its settings lose no keys and no clients, and {edit}"
        ));
    };
    let advice = format!("check that the file's settings are still meant, and {edit}");
    AdviceOption::from_decision_text(
        scene.prefix_advice_with_precaution(choose_precaution_against_data_loss(scene, server, lines), advice),
    )
}

/// Returns the precaution that the server needs to keep its data when it starts to read `config_text`, if any.
fn choose_precaution_against_data_loss(scene: &Scene, server: &Container, config_text: &str) -> Option<Precaution> {
    let config = server.config.as_ref()?;
    // Command-line options override the file, so only a directive that is not set yet takes effect.
    let new_value =
        |name: &str| find_last_directive_value(config_text, name).filter(|_| config.directive(name).is_unset());
    let directory = server.storage.as_ref().and_then(|storage| storage.directory.value());
    let moves = new_value("dir")
        .map(|new| new.trim_end_matches('/'))
        .is_some_and(|new| new != "." && directory.is_none_or(|old| old != new));
    let renames = DATA_FILE_DIRECTIVES.iter().any(|(name, default)| new_value(name).is_some_and(|new| new != *default));
    if moves || renames {
        return scene.precaution_before_moving_data(server);
    }
    new_value("appendonly").filter(|new| new.eq_ignore_ascii_case("yes")).map(|_| Precaution::TurnOnAof)
}

fn find_last_directive_value<'a>(config_text: &'a str, directive: &str) -> Option<&'a str> {
    let mut settings = config_text.lines().filter_map(|line| line.trim().split_once(char::is_whitespace));
    let (_, value) = settings.rfind(|(written, _)| written.eq_ignore_ascii_case(directive))?;
    Some(value.trim().trim_matches(['"', '\'']))
}

#[cfg(test)]
mod tests {
    use super::ConfigFileNotRead;
    use crate::rules::testing::{Fixture, advises, finds, passes, with_file};

    #[test]
    fn finds_an_unreferenced_config_file() {
        advises::<ConfigFileNotRead>(
            &with_file("name: a", "redis.conf", "appendonly yes"),
            "`args: [/conf/redis.conf]`",
        );
        advises::<ConfigFileNotRead>(&with_file("args: [--hz, '10']", "my.conf", "hz 20"), "as its first argument");
        advises::<ConfigFileNotRead>(&with_file("image: bitnami/redis:7.4", "redis.conf", "hz 20"), "mounted-etc");
        let script = "command: [sh, -c, 'exec valkey-server --hz 10']";
        finds::<ConfigFileNotRead>(&with_file(script, "valkey.conf", "hz 20"), "/conf/valkey.conf is mounted");
    }

    #[test]
    fn the_advice_begins_with_the_step_that_keeps_the_keys() {
        let with = |container: &str, lines: &str| with_file(container, "redis.conf", lines);
        advises::<ConfigFileNotRead>(&with("name: a", "AppendOnly \"yes\""), "first run `CONFIG SET appendonly yes`");
        for lines in ["dir /var/lib/redis\nappendonly yes", "dbfilename cart.rdb"] {
            advises::<ConfigFileNotRead>(&with("name: a", lines), "spare server");
        }
        for (container, lines) in [
            ("name: a", "dir ./\ndbfilename dump.rdb\nappendonly yes\nappendonly no"),
            ("name: a", "dir /data/"),
            ("args: [--appendonly, 'no']", "appendonly yes"),
        ] {
            let findings = Fixture::new(&with(container, lines)).findings_of_scene_rule(ConfigFileNotRead {});
            assert!(findings[0].fix.as_ref().unwrap().description.starts_with("check that"), "{lines}");
        }
    }

    #[test]
    fn an_unknown_config_map_counts_only_in_the_usual_folder() {
        let mounted = |folder: &str| {
            format!(
                "{{volumeMounts: [{{name: a, mountPath: {folder}}}], pod: {{volumes: [{{name: a, configMap: {{name: a}}}}]}}}}"
            )
        };
        finds::<ConfigFileNotRead>(&mounted("/usr/local/etc/redis"), "the configuration in /usr/local/etc/redis/");
        passes::<ConfigFileNotRead>(&mounted("/scripts"));
    }

    #[test]
    fn passes_if_the_server_may_read_the_file() {
        for container in [
            "args: [--include, /conf/redis.conf]",
            "command: [sh, -c, 'cp /conf/* /tmp/; exec redis-server /tmp/redis.conf']",
            "command: [sh, -c, 'exec redis-server - < /conf/redis.conf']",
            "image: example.com/redis:7.4.1",
            "image: example.com/redis:7.4.1\nargs: [--hz, '10']",
        ] {
            passes::<ConfigFileNotRead>(&with_file(container, "redis.conf", "appendonly yes"));
        }
    }

    #[test]
    fn other_files_pass() {
        for (name, text) in [("sentinel.conf", "port 26379"), ("redis.conf", "# none"), ("resolv.conf", "nameserver a")]
        {
            passes::<ConfigFileNotRead>(&with_file("name: a", name, text));
        }
    }
}
