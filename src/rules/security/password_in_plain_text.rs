//! The rule `password-in-plain-text`: a password is written in a manifest or a ConfigMap.

use std::cell::OnceCell;
use std::collections::BTreeSet;

use serde_json::Value;

use crate::kubernetes::{ObjectRef, Place, Pointer, array_at, iter_strings_at, json, text_at};
use crate::redis::{Applied, Origin, PasswordForm, directive_name, is_password_placeholder, split_line};
use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{AUDIT, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::{ALSO_HERE, Fix, Severity};
use crate::rules::finding::remark::NEW_PASSWORD_RISK;
use crate::rules::scene::{EnvValue, MountedFile, Scene, StartVariant};
use crate::workload::{Container, Role};

rule! {
    /// A password is written in plain text
    ///
    /// ## What it checks
    /// The rule reports a Redis password that is written out in arguments, a variable's `value`, a probe, a start
    /// script or a ConfigMap that the Pod reads. References to variables, placeholders and ACL hashes pass. The finding
    /// names the place, never the password. If an init container or a script copies the file, the finding points at the
    /// line in its ConfigMap.
    ///
    /// ## Why it matters
    /// Everybody who may view the namespace can read workloads and ConfigMaps, and both end up in Git, logs and backups.
    /// Secrets have their own rights and can be encrypted at rest.
    ///
    /// ## Fails
    /// ```yaml
    /// args: [--requirepass, written-out]
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// args: [--requirepass, $(REDIS_PASSWORD)]
    /// env: [{name: REDIS_PASSWORD, valueFrom: {secretKeyRef: {name: cache, key: password}}}]
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix: the Secret has to exist first, and a password that was readable should be replaced.
    ///
    /// ## Sources
    /// Kubernetes, "Good practices for Kubernetes Secrets".
    pub(crate) struct PasswordInPlainText = RuleInfo {
        id: "password-in-plain-text",
        group: "security",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(AUDIT).production(WARN).cache(WARN),
    }
}

/// The maximum number of further places that a finding lists after its main place.
const MAX_RELATED: usize = 4;
/// The maximum number of ConfigMap lines that are searched for the source of a password.
const MAX_LINES: usize = 64;
/// The maximum length in bytes of a ConfigMap line that is searched for a password.
const MAX_LINE_BYTES: usize = 1024;
/// The stand-in that the model uses for a Secret's value when it assumes that the value is a single word.
const ASSUMED_PASSWORD: &str = "password";

impl SceneRule for PasswordInPlainText {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        let mut places = Vec::new();
        // An operator writes the password into its own ConfigMap, which the user can't prevent. The exception is
        // valkey-operator, which only copies the user's `config`.
        let is_users_file = matches!(scene.custom_resource_kind(), None | Some("ValkeyCluster"));
        let mounted = if is_users_file { OnceCell::new() } else { OnceCell::from(Vec::new()) };
        for container in &workload.containers {
            collect_passwords_in_variables(&mut places, scene, container);
            collect_passwords_in_directives(&mut places, scene, container, &mounted);
            collect_passwords_in_client_options(&mut places, scene, container);
        }
        places.retain(|place| is_users_file || place.object == workload.object);
        let mut places = places.into_iter();
        let Some(first) = places.next() else { return };
        let location = if first.object == workload.object {
            "the Pod template".to_owned()
        } else {
            format!("ConfigMap {}", first.object.name)
        };
        let message =
            format!("{location} holds a password in plain text: everybody who may view the namespace can read it");
        let fix =
            Fix::display("take it from a Secret (a variable with secretKeyRef, or a mounted file), and change it");
        let mut finding =
            Self::finding(workload, "password", first, message).with_fix(fix).with_risk_of_advice(NEW_PASSWORD_RISK);
        for place in places {
            let is_new = place != finding.at && finding.related.iter().all(|related| related.place != place);
            if is_new && finding.related.len() < MAX_RELATED {
                finding = finding.with_related_place(place, ALSO_HERE);
            }
        }
        findings.push(finding);
    }
}

fn collect_passwords_in_variables(places: &mut Vec<Place>, scene: &Scene, container: &Container) {
    let written = scene.container_json(container);
    for (index, entry) in array_at(written, "/env").iter().enumerate() {
        let name = text_at(entry, "/name");
        let is_address = name == "REDIS_ADDR" && container.role == Role::Exporter;
        if !is_address && !is_redis_password_variable(container, name) {
            continue;
        }
        let EnvValue::Text(value) = scene.read_env_variable(written, name) else { continue };
        if !looks_like_literal_password(if is_address { password_in_url(value) } else { value }) {
            continue;
        }
        places.push(match scene.find_config_map(text_at(entry, "/valueFrom/configMapKeyRef/name")) {
            Some(config_map) => place_of_config_map_key(config_map, text_at(entry, "/valueFrom/configMapKeyRef/key")),
            None => scene.workload().place(container.at.join("env").key(index)),
        });
    }
    for source in array_at(written, "/envFrom") {
        let Some(config_map) = scene.find_config_map(text_at(source, "/configMapRef/name")) else { continue };
        for (key, value) in json::at(config_map, "/data").and_then(Value::as_object).into_iter().flatten() {
            let name = format!("{}{key}", text_at(source, "/prefix"));
            if is_redis_password_variable(container, &name) && value.as_str().is_some_and(looks_like_literal_password) {
                places.push(place_of_config_map_key(config_map, key));
            }
        }
    }
}

fn collect_passwords_in_directives(
    places: &mut Vec<Place>,
    scene: &Scene,
    redis: &Container,
    mounted_lines_cache: &OnceCell<Vec<MountedLine>>,
) {
    for variant in StartVariant::list_for_container(redis) {
        for line in variant.known_config_lines().iter().filter(|line| has_literal_password(line)) {
            if line.password_equals(ASSUMED_PASSWORD) && scene.uses_required_secret() {
                continue;
            }
            let place = variant.place_of_line(line);
            // The model does not record the source of a file that an init container has copied or a script has edited.
            let is_copy = place.line.is_none() && matches!(line.origin, Origin::File { .. } | Origin::Stdin { .. });
            let lines = if is_copy {
                mounted_lines_cache.get_or_init(|| read_mounted_password_lines(scene)).as_slice()
            } else {
                &[]
            };
            places.push(
                lines
                    .iter()
                    .find(|source| source.sets_same_password_as(line))
                    .map_or(place, |source| source.place.clone()),
            );
        }
        let users = scene.read_configured_acl_file(scene.container_json(redis), variant).unwrap_or_default();
        if let Some(Origin::File { path, line }) =
            users.iter().find(|user| has_literal_password(user)).map(|user| &user.origin)
        {
            let files = scene.list_mounted_files(scene.container_json(redis));
            let place = files.iter().rfind(|file| file.path == **path).and_then(MountedFile::place_in_config_map);
            places.extend(place.map(|place| Place { line: Some(*line), ..place }));
        }
    }
}

/// A line of a mounted ConfigMap that may set a password: a directive, or a script command that writes the directive.
struct MountedLine {
    place: Place,
    words: Vec<String>,
}

impl MountedLine {
    /// Returns true if this ConfigMap line contains the directive name of `line`, followed by the same password.
    fn sets_same_password_as(&self, line: &Applied) -> bool {
        let mut words = self.words.iter().skip_while(|word| directive_name(&word.to_ascii_lowercase()) != line.name);
        words.next().is_some() && words.any(|word| line.password_equals(word.strip_prefix('>').unwrap_or(word)))
    }
}

/// Reads the lines that may set a password from the ConfigMap files that any container of the Pod mounts.
fn read_mounted_password_lines(scene: &Scene) -> Vec<MountedLine> {
    let (mut lines, mut read) = (Vec::new(), BTreeSet::new());
    for file in
        scene.list_containers_with_pointers().into_iter().flat_map(|(_, container)| scene.list_mounted_files(container))
    {
        let Some((place, text)) = file.place_in_config_map().zip(file.contents()) else { continue };
        if !read.insert((place.object.name.clone(), place.at.as_str().to_owned())) {
            continue;
        }
        for (number, line) in (1..).zip(text.lines()).filter(|(_, line)| line_may_set_password(line)) {
            if lines.len() == MAX_LINES {
                return lines;
            }
            lines.push(MountedLine {
                place: Place { line: Some(number), ..place.clone() },
                words: split_as_script_and_as_config(line),
            });
        }
    }
    lines
}

fn line_may_set_password(line: &str) -> bool {
    const NAMES: [&str; 6] = ["requirepass", "masterauth", "primaryauth", "auth-pass", "sentinel-pass", "user "];
    if line.len() > MAX_LINE_BYTES || line.trim_start().starts_with('#') {
        return false;
    }
    let line = line.to_ascii_lowercase();
    NAMES.iter().any(|name| line.contains(name))
}

/// Splits a line into words twice and returns both results: at spaces and quotes for a script, and by the rules of
/// redis.conf, in which a quoted password is one word.
fn split_as_script_and_as_config(line: &str) -> Vec<String> {
    let mut words: Vec<String> = line.split([' ', '\t', '"', '\'', '\\']).map(str::to_owned).collect();
    words.extend(split_line(line.as_bytes()).into_iter().flatten().filter_map(|word| String::from_utf8(word).ok()));
    words
}

/// Appends the places of literal passwords in `redis-cli -a …` commands and in the exporter's `--redis.password`
/// option.
fn collect_passwords_in_client_options(places: &mut Vec<Place>, scene: &Scene, container: &Container) {
    const OF_REDIS: [&str; 4] = [
        "/livenessProbe/exec/command",
        "/readinessProbe/exec/command",
        "/startupProbe/exec/command",
        "/lifecycle/preStop/exec/command",
    ];
    let commands: &[&str] = if container.role.is_redis() { &OF_REDIS } else { &["/command", "/args"] };
    for pointer in commands {
        let command = iter_strings_at(scene.container_json(container), pointer).collect::<Vec<_>>().join(" ");
        if passes_literal_password_option(&command) {
            places.push(scene.workload().place(container.at.join(pointer.trim_start_matches('/'))));
        }
    }
}

fn passes_literal_password_option(command: &str) -> bool {
    for line in command.split(['\n', ';', '|', '&']) {
        let (mut is_client, mut previous) = (false, "");
        for word in line.split([' ', '\t', '=']).filter(|word| !word.is_empty()) {
            let follows_option =
                previous.ends_with("-redis.password") || (is_client && matches!(previous, "-a" | "--pass"));
            if follows_option
                && !word.contains(['$', '`'])
                && looks_like_literal_password(word.trim_matches(['"', '\'', '\\']))
            {
                return true;
            }
            is_client |= ["redis-cli", "valkey-cli", "keydb-cli"].iter().any(|client| word.ends_with(client));
            previous = word;
        }
    }
    false
}

/// Returns true if the variable `name` is for a Redis password. In a container that does not run Redis, the name must
/// mention the product, because the password may be for another system.
fn is_redis_password_variable(container: &Container, name: &str) -> bool {
    let is_password = ["PASSWORD", "PASSWD", "_PASS", "CLI_AUTH"].iter().any(|ending| name.ends_with(ending));
    let is_of_redis =
        container.role.is_redis() || ["REDIS", "VALKEY", "KEYDB"].iter().any(|product| name.contains(product));
    is_password && is_of_redis
}

/// Returns true if `value` looks like a real password, and not like a boolean (`ALLOW_EMPTY_PASSWORD=yes`), a path or a
/// placeholder.
fn looks_like_literal_password(value: &str) -> bool {
    let is_switch = ["", "yes", "no", "true", "false", "0", "1"].iter().any(|word| value.eq_ignore_ascii_case(word));
    !is_switch && !value.starts_with('/') && !is_password_placeholder(value.as_bytes())
}

fn password_in_url(url: &str) -> &str {
    let login = url.split_once("://").and_then(|(_, rest)| rest.rsplit_once('@'));
    login.and_then(|(login, _)| login.split_once(':')).map_or("", |(_, password)| password)
}

fn has_literal_password(line: &Applied) -> bool {
    line.classify_password() == Some(PasswordForm::Literal)
}

fn place_of_config_map_key(config_map: &Value, key: &str) -> Place {
    Place::new(ObjectRef::of(config_map), Pointer::new("/data").key(key))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::PasswordInPlainText;
    use crate::rules::testing::{Fixture, passes, with_file};

    const SECRET: &str = "env: [{name: REDIS_PASSWORD, valueFrom: {secretKeyRef: {name: a, key: password}}}]";

    /// Asserts that there is exactly one finding and that it does not reveal the password. Returns the finding's
    /// pointer.
    #[track_caller]
    fn pointer_of_only_finding(objects: &str) -> String {
        let findings = Fixture::new(objects).findings_of_scene_rule(PasswordInPlainText {});
        assert_eq!(findings.len(), 1, "{objects}");
        assert!(!format!("{findings:?}").contains("swordfish"));
        findings[0].at.at.as_str().replace("/spec/template/spec/containers/0", "")
    }

    #[test]
    fn a_password_in_the_pod_template_is_found_once() {
        assert_eq!(pointer_of_only_finding("args: [--requirepass, swordfish, --masterauth, swordfish]"), "/args/0");
        assert_eq!(
            pointer_of_only_finding("{image: 'bitnami/redis:7.4', env: [{name: REDIS_PASSWORD, value: swordfish}]}"),
            "/env/0"
        );
        assert_eq!(
            pointer_of_only_finding("{args: [--requirepass, $(X)], env: [{name: X, value: swordfish}]}"),
            "/args/0"
        );
        pointer_of_only_finding("command: [sh, -c, 'exec redis-server --requirepass swordfish']");
        pointer_of_only_finding("args: [--requirepass, 'swordfish$ET!']");
        let probe = "readinessProbe: {exec: {command: [sh, -c, 'redis-cli -a \"swordfish\" ping']}}";
        assert_eq!(pointer_of_only_finding(probe), "/readinessProbe/exec/command");
    }

    #[test]
    fn a_password_in_a_config_map_is_found() {
        for line in ["requirepass swordfish", "user app on >swordfish ~* +@all"] {
            assert_eq!(
                pointer_of_only_finding(&with_file("args: [/conf/redis.conf]", "redis.conf", line)),
                "/data/redis.conf"
            );
        }
        let sentinel = "sentinel monitor m 10.0.0.1 6379 2\nsentinel auth-pass m swordfish";
        assert_eq!(
            pointer_of_only_finding(&with_file("command: [redis-sentinel, /conf/s.conf]", "s.conf", sentinel)),
            "/data/s.conf"
        );
        let acl = with_file("args: [--aclfile, /conf/users.acl]", "users.acl", "user default on >swordfish");
        assert_eq!(pointer_of_only_finding(&acl), "/data/users.acl");
        let variables = with_file("envFrom: [{configMapRef: {name: conf}}]", "REDIS_PASSWORD", "swordfish");
        assert_eq!(pointer_of_only_finding(&variables), "/data/REDIS_PASSWORD");
    }

    /// Returns the manifests of a server whose init container runs `script`. `/from/file` contains `text`, from the
    /// ConfigMap `source`.
    fn server_with_init_script(script: &str, text: &str) -> String {
        let mounts = json!([{"name": "from", "mountPath": "/from"}, {"name": "conf", "mountPath": "/conf"}]);
        let init = json!({"name": "copy", "image": "busybox", "command": ["sh", "-c", script], "volumeMounts": mounts});
        let volumes = json!([{"name": "from", "configMap": {"name": "source"}}, {"name": "conf", "emptyDir": {}}]);
        let server = json!({
            "args": ["/conf/redis.conf"], "volumeMounts": [mounts[1]], "pod": {"initContainers": [init], "volumes": volumes},
        });
        let metadata = json!({"name": "source", "namespace": "shop"});
        let source = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"file": text}});
        format!("{server}\n---\n{source}")
    }

    #[track_caller]
    fn assert_is_at_line(objects: &str, config_map: &str, line: u32) {
        let findings = Fixture::new(objects).findings_of_scene_rule(PasswordInPlainText {});
        let [finding] = findings.as_slice() else { panic!("{objects}: {findings:?}") };
        assert!(finding.message().starts_with(&format!("ConfigMap {config_map} holds")), "{objects}: {finding:?}");
        assert_eq!((finding.at.line, finding.related.len()), (Some(line), 0), "{objects}");
    }

    #[test]
    fn a_password_in_a_copied_file_is_found_at_its_source() {
        for script in [
            "cp /from/file /conf/redis.conf",
            "echo 'port 6379' > /conf/redis.conf; cat /from/file >> /conf/redis.conf",
            "sed 's/timeout 1/timeout 2/' /from/file > /conf/redis.conf",
        ] {
            for line in ["requirepass swordfish", "MASTERAUTH \"sword fish\"", "user app on >swordfish ~* +@all"] {
                let text = format!("# requirepass swordfish\ntimeout 1\n{line}\n");
                assert_is_at_line(&server_with_init_script(script, &text), "source", 3);
            }
        }
        let script = "set -e\necho 'requirepass swordfish' > /conf/redis.conf\n";
        assert_is_at_line(&server_with_init_script("sh /from/file", script), "source", 2);
        let edits = "command: [sh, -c, 'sed s/1/2/ /conf/r.conf > /tmp/r.conf; exec redis-server /tmp/r.conf']";
        assert_is_at_line(&with_file(edits, "r.conf", "timeout 1\nrequirepass swordfish\n"), "conf", 2);
    }

    #[test]
    fn a_password_that_an_init_container_writes_is_in_the_pod_template() {
        let script = "echo 'requirepass swordfish' > /conf/redis.conf";
        assert_eq!(pointer_of_only_finding(&server_with_init_script(script, "requirepass another\n")), "");
    }

    #[test]
    fn references_switches_and_hashes_pass() {
        passes::<PasswordInPlainText>(&format!("args: [--requirepass, $(REDIS_PASSWORD)]\n{SECRET}"));
        passes::<PasswordInPlainText>(&format!("args: ['--requirepass $(REDIS_PASSWORD)']\n{SECRET}"));
        passes::<PasswordInPlainText>(
            "livenessProbe: {exec: {command: [sh, -c, 'redis-cli -a \"$pw\" ping | grep -a PONG']}}",
        );
        passes::<PasswordInPlainText>(
            "env: [{name: ALLOW_EMPTY_PASSWORD, value: 'no'}, {name: REDIS_PASSWORD_FILE, value: /run/p}]",
        );
        let hash = format!("user default on #{}", "a".repeat(64));
        for line in ["requirepass \"\"", "requirepass ${PASSWORD}", "# requirepass foobared", &hash] {
            passes::<PasswordInPlainText>(&with_file("args: [/conf/redis.conf]", "redis.conf", line));
        }
    }

    #[test]
    fn passes_a_placeholder_that_the_start_script_replaces() {
        let script =
            "sed \"s/CHANGEME/$REDIS_PASSWORD/\" /conf/redis.conf > /tmp/r.conf; exec redis-server /tmp/r.conf";
        let container = format!("command: [sh, -c, '{script}']\n{SECRET}");
        passes::<PasswordInPlainText>(&with_file(&container, "redis.conf", "requirepass CHANGEME\n"));
    }
}
