//! The Secret keys from which a Pod takes the password of its server.

use serde_json::Value;

use crate::diagnosis::PasswordSource;
use crate::kubernetes::{array_at, strings_at, text_at};
use crate::workload::{clean_absolute_path, item_path, mount_path, path_below, sub_path};

/// The variables in which images, charts and operators keep a server's password, the likeliest first.
const PASSWORD_VARIABLES: [&str; 8] = [
    "REDIS_PASSWORD",
    "VALKEY_PASSWORD",
    "KEYDB_PASSWORD",
    "REDISCLI_AUTH",
    "VALKEYCLI_AUTH",
    "REDIS_AUTH",
    "REDIS_PASS",
    "AUTH",
];
/// The environment variables in which images and charts name the ACL user that a server's password belongs to.
const USER_VARIABLES: [&str; 5] = ["VALKEY_USER", "VALKEY_USERNAME", "REDIS_USER", "REDIS_USERNAME", "VALKEYCLI_USER"];
const SENTINEL_VARIABLES: [&str; 3] = ["REDIS_SENTINEL_PASSWORD", "VALKEY_SENTINEL_PASSWORD", "SENTINELAUTH"];
/// The files from which valkey-helm's init container takes the password of the user `default`, in the order that it
/// tries them.
const CHART_FILES: [&str; 2] = ["/valkey-users-secret/default", "/valkey-auth-secret/default-password"];
/// The file names under which a mounted Secret commonly holds a server's password. Plain `password` is omitted, since
/// it may belong to anything.
const FILE_NAMES: [&str; 3] = ["redis-password", "valkey-password", "keydb-password"];
/// The maximum number of Secret keys that are tried for one server. With `envFrom` there are many candidates, since
/// only reading the Secret shows which keys exist.
const MAX_KEYS: usize = 24;

/// A key of a Secret in the Pod's namespace.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct SecretKey {
    pub(super) secret: String,
    /// Empty if the Pod takes all keys of the Secret.
    pub(super) key: String,
    /// True if the Pod mounts the key as a file. Start scripts drop the last line break of a file.
    pub(super) is_file: bool,
    /// The ACL user that the container which references this key names.
    pub(super) user: Option<UserName>,
    /// True if an environment variable of the server's own container references this Secret key. False means that the
    /// key is only a guess.
    pub(super) is_own: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum UserName {
    Written(String),
    InSecret(Box<SecretKey>),
}

/// The ACL user and the password source that are available to a command inside a server's container.
#[derive(Debug, Clone, Default)]
pub(super) struct ContainerLogin {
    pub(super) user: Option<String>,
    pub(super) password: Option<PasswordSource>,
}

impl ContainerLogin {
    pub(super) fn from_container_env(pod: &Value, container_name: &str, is_sentinel: bool) -> Self {
        let Some(container) =
            array_at(pod, "/spec/containers").iter().find(|container| text_at(container, "/name") == container_name)
        else {
            return Self::default();
        };
        for variable in list_candidate_password_variables(container, is_sentinel) {
            let file = find_env_entry(container, &format!("{variable}_FILE"));
            let password = match (find_env_entry(container, &variable), file) {
                (Some(_), _) => PasswordSource::Variable(variable),
                (None, Some(file)) => PasswordSource::File(text_at(file, "/value").to_owned()),
                (None, None) => continue,
            };
            let user = match find_acl_user_in_env_unless_requirepass_is_used(container) {
                Some(UserName::Written(name)) => Some(name),
                _ => None,
            };
            return Self { user, password: Some(password) };
        }
        Self::default()
    }
}

fn list_candidate_password_variables(container: &Value, is_sentinel: bool) -> Vec<String> {
    let mut variables = list_variables_used_as_requirepass_value(container);
    if is_sentinel {
        variables.extend(SENTINEL_VARIABLES.map(str::to_owned));
    }
    variables.extend(PASSWORD_VARIABLES.map(str::to_owned));
    variables
}

fn find_acl_user_in_env_unless_requirepass_is_used(container: &Value) -> Option<UserName> {
    let user =
        find_user_in_variable(container, USER_VARIABLES.iter().find(|name| find_env_entry(container, name).is_some())?);
    // A password that follows `requirepass` belongs to the user `default`, so no other user is returned for it.
    user.filter(|_| list_variables_used_as_requirepass_value(container).is_empty())
}

fn find_user_in_variable(container: &Value, variable: &str) -> Option<UserName> {
    match text_at(find_env_entry(container, variable)?, "/value") {
        "" => find_secret_key_of_variable(container, variable).map(|key| UserName::InSecret(Box::new(key))),
        name => Some(UserName::Written(name.to_owned())),
    }
}

/// Lists the passwords in rules such as `--user $(NAME) on >$(PASSWORD)`, each with its user.
fn list_keys_of_user_rules(container: &Value) -> Vec<SecretKey> {
    let line = join_command_and_variables(container);
    let words: Vec<&str> = line.split_whitespace().map(|word| word.trim_matches(['"', '\'', '\\'])).collect();
    let find_key = |variable: &str| {
        let mut possible = list_env_from_secret_keys_that_may_set_variable(container, variable).into_iter();
        find_secret_key_of_variable(container, variable).or_else(|| possible.next())
    };
    let mut keys = Vec::new();
    for rule in words.split(|word| ["--user", "user"].contains(word)).skip(1) {
        let Some((name, rest)) = rule.split_first() else { continue };
        let user = match parse_variable(name) {
            Some(variable) => find_user_in_variable(container, &variable)
                .or_else(|| Some(UserName::InSecret(Box::new(find_key(&variable)?)))),
            None => Some(UserName::Written((*name).to_owned())),
        };
        let password =
            rest.iter().find_map(|word| parse_variable(word.strip_prefix('>')?.trim_start_matches(['"', '\''])));
        keys.extend(password.and_then(|variable| find_key(&variable)).map(|key| SecretKey { user, ..key }));
    }
    keys
}

/// Lists the Secret keys that may contain the password of a container's server, the likeliest first.
pub(super) fn list_candidate_password_secret_keys(
    pod: &Value,
    container_name: &str,
    is_sentinel: bool,
) -> Vec<SecretKey> {
    let mut containers: Vec<&Value> = array_at(pod, "/spec/containers").iter().collect();
    containers.extend(array_at(pod, "/spec/initContainers"));
    // Search the server's container first, then the others: an init container or an exporter may have the password too.
    containers.sort_by_key(|container| text_at(container, "/name") != container_name);
    let mut keys = Vec::new();
    // The valkey-helm chart's password files come first, since the chart's exporter may log in as another user.
    for path in CHART_FILES {
        keys.extend(containers.iter().find_map(|container| find_secret_key_mounted_at(pod, container, path)));
    }
    // A server's own rules say which password belongs to which user. `requirepass` names one with all rights.
    let own = containers.first().filter(|container| text_at(container, "/name") == container_name);
    if let Some(container) = own.filter(|container| list_variables_used_as_requirepass_value(container).is_empty()) {
        keys.extend(list_keys_of_user_rules(container));
    }
    for container in &containers {
        let first = keys.len();
        let mut possible = Vec::new();
        for variable in &list_candidate_password_variables(container, is_sentinel) {
            keys.extend(find_secret_key_of_variable(container, variable));
            let file = find_env_entry(container, &format!("{variable}_FILE"));
            keys.extend(file.and_then(|file| find_secret_key_mounted_at(pod, container, text_at(file, "/value"))));
            possible.extend(list_env_from_secret_keys_that_may_set_variable(container, variable));
        }
        keys.extend(possible);
        for key in keys.iter_mut().skip(first) {
            key.user = find_acl_user_in_env_unless_requirepass_is_used(container);
            // A Sentinel's container also references its master's password, so a key found there is only a guess.
            key.is_own = !is_sentinel && text_at(container, "/name") == container_name;
        }
    }
    for container in &containers {
        keys.extend(
            list_candidate_password_files(container)
                .iter()
                .filter_map(|path| find_secret_key_mounted_at(pod, container, path)),
        );
    }
    keys.truncate(MAX_KEYS);
    for guess in list_other_secret_keys(pod, container_name).into_iter().take(MAX_KEYS) {
        if !keys.iter().any(|key| key.secret == guess.secret && key.key == guess.key) {
            keys.push(guess);
        }
    }
    keys
}

pub(super) fn list_server_and_init_containers<'a>(pod: &'a Value, server_name: &str) -> Vec<&'a Value> {
    let server = array_at(pod, "/spec/containers").iter().find(|container| text_at(container, "/name") == server_name);
    server.into_iter().chain(array_at(pod, "/spec/initContainers")).collect()
}

pub(super) fn is_named_like_password(name: &str) -> bool {
    let name = name.to_lowercase();
    ["pass", "pw", "auth", "secret"].iter().any(|word| name.contains(word))
}

/// Lists whatever else a start script could take from Secrets, the likeliest first.
fn list_other_secret_keys(pod: &Value, server_name: &str) -> Vec<SecretKey> {
    let (mut likely, mut whole, mut others) = (Vec::new(), Vec::new(), Vec::new());
    for container in list_server_and_init_containers(pod, server_name) {
        let line = [strings_at(container, "/command"), strings_at(container, "/args")].concat().join(" ");
        let mut variables: Vec<&Value> = array_at(container, "/env").iter().collect();
        variables.sort_by_key(|variable| !line.contains(text_at(variable, "/name")));
        let mut paths: Vec<&str> =
            line.split(|letter: char| letter.is_whitespace() || "\"'()<`;=".contains(letter)).collect();
        for variable in variables {
            let name = text_at(variable, "/name");
            match find_secret_key_of_variable(container, name) {
                Some(key) if is_named_like_password(name) || is_named_like_password(&key.key) => likely.push(key),
                Some(key) => others.push(key),
                None => paths.push(text_at(variable, "/value")),
            }
        }
        likely.extend(paths.iter().filter_map(|path| find_secret_key_mounted_at(pod, container, path)));
        for source in array_at(container, "/envFrom").iter().filter_map(|source| source.get("secretRef")) {
            whole.push(SecretKey { secret: text_at(source, "/name").to_owned(), ..SecretKey::default() });
        }
        for mount in array_at(container, "/volumeMounts") {
            let folder = mount_path(mount);
            whole.extend(find_secret_key_mounted_at(pod, container, &folder));
            for item in list_secret_sources(pod, mount).flat_map(|source| array_at(source, "/items")) {
                whole.extend(find_secret_key_mounted_at(
                    pod,
                    container,
                    &format!("{folder}/{}", text_at(item, "/path")),
                ));
            }
        }
    }
    [likely, whole, others].concat()
}

fn list_secret_sources<'a>(pod: &'a Value, mount: &Value) -> impl Iterator<Item = &'a Value> {
    let volume = array_at(pod, "/spec/volumes").iter().find(|volume| volume["name"] == mount["name"]);
    let sources = volume.into_iter().flat_map(|volume| array_at(volume, "/projected/sources").iter().chain([volume]));
    sources.filter_map(|source| source.get("secret"))
}

/// Lists the environment variables that are the value of `requirepass`, as in `--requirepass $PW`, in a container's
/// command, args or `env` values.
fn list_variables_used_as_requirepass_value(container: &Value) -> Vec<String> {
    let line = join_command_and_variables(container);
    let values = line.split("requirepass").skip(1);
    values.filter_map(|rest| parse_variable(rest.trim_start_matches([' ', '\\', '\n', '"', '\'']))).collect()
}

fn join_command_and_variables(container: &Value) -> String {
    let mut line = [strings_at(container, "/command"), strings_at(container, "/args")].concat();
    line.extend(array_at(container, "/env").iter().map(|entry| text_at(entry, "/value").to_owned()));
    line.join(" ")
}

/// Returns the name of the variable with which `text` begins, as in `$(NAME)`, `${NAME}` or `$NAME`.
fn parse_variable(text: &str) -> Option<String> {
    let letters = text.strip_prefix('$')?.trim_start_matches(['$', '(', '{']).chars();
    Some(letters.take_while(|letter| letter.is_ascii_alphanumeric() || *letter == '_').collect())
}

/// Lists the files that may contain a server's password: the paths in `requirepass $(cat PATH)`, and then names such as
/// `redis-password` in each volume mount.
fn list_candidate_password_files(container: &Value) -> Vec<String> {
    let line = [strings_at(container, "/command"), strings_at(container, "/args")].concat().join(" ");
    let mut paths = Vec::new();
    for rest in line.split("requirepass").skip(1) {
        let command = rest.trim_start_matches([' ', '\\', '\n', '"', '$', '(', '`']);
        let Some(path) = command.strip_prefix("cat ").or(command.strip_prefix('<')) else { continue };
        paths.extend(path.split([' ', '"', '\'', ')', '`']).find(|word| !word.is_empty()).map(str::to_owned));
    }
    for mount in array_at(container, "/volumeMounts").iter().filter(|mount| sub_path(mount).is_empty()) {
        let folder = mount_path(mount);
        paths.extend(FILE_NAMES.map(|name| format!("{folder}/{name}")));
    }
    paths
}

fn find_env_entry<'a>(container: &'a Value, variable_name: &str) -> Option<&'a Value> {
    array_at(container, "/env").iter().rfind(|entry| text_at(entry, "/name") == variable_name)
}

fn find_secret_key_of_variable(container: &Value, variable_name: &str) -> Option<SecretKey> {
    let reference = find_env_entry(container, variable_name)?.pointer("/valueFrom/secretKeyRef")?;
    let [secret, key] = ["/name", "/key"].map(|at| text_at(reference, at).to_owned());
    Some(SecretKey { secret, key, is_file: false, ..SecretKey::default() })
}

fn list_env_from_secret_keys_that_may_set_variable(container: &Value, variable_name: &str) -> Vec<SecretKey> {
    let mut keys = Vec::new();
    // A later `envFrom` source overrides an earlier source, so the list is searched backwards.
    for source in array_at(container, "/envFrom").iter().rev() {
        let secret = text_at(source, "/secretRef/name");
        if !secret.is_empty()
            && let Some(key) = variable_name.strip_prefix(text_at(source, "/prefix"))
        {
            keys.push(SecretKey {
                secret: secret.to_owned(),
                key: key.to_owned(),
                is_file: false,
                ..SecretKey::default()
            });
        }
    }
    keys
}

/// Finds the Secret key that is mounted at `path` in the container; `None` if no Secret provides that path.
pub(super) fn find_secret_key_mounted_at(pod: &Value, container: &Value, path: &str) -> Option<SecretKey> {
    if !path.starts_with('/') {
        return None;
    }
    let path = clean_absolute_path(path);
    let mut mounts = Vec::new();
    for mount in array_at(container, "/volumeMounts") {
        mounts.extend(path_below(&mount_path(mount), &path).map(|rest| (mount, rest)));
    }
    let (mount, rest) = mounts.into_iter().min_by_key(|(_, rest)| rest.len())?;
    let file = format!("{}/{rest}", sub_path(mount));
    let file = file.trim_matches('/');
    for source in list_secret_sources(pod, mount) {
        let key = match array_at(source, "/items") {
            [] => Some(file),
            items => items.iter().find(|item| item_path(item) == file).map(|item| text_at(item, "/key")),
        };
        if let Some(key) = key {
            let secret = source.get("secretName").or(source.get("name"))?.as_str()?;
            return Some(SecretKey {
                secret: secret.to_owned(),
                key: key.to_owned(),
                is_file: true,
                ..SecretKey::default()
            });
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    fn list_key_names(spec: &str, is_sentinel: bool) -> Vec<String> {
        let pod: Value = serde_saphyr::from_str(&format!("{{spec: {spec}}}")).unwrap();
        let keys = list_candidate_password_secret_keys(&pod, "redis", is_sentinel).into_iter();
        keys.map(|key| format!("{}/{}", key.secret, key.key)).collect()
    }

    fn secret_env_yaml(name: &str, key: &str) -> String {
        format!("{{name: {name}, valueFrom: {{secretKeyRef: {{name: s, key: {key}}}}}}}")
    }

    #[test]
    fn lists_the_requirepass_variable_first_and_unrelated_variables_last() {
        let env = [
            secret_env_yaml("DB_PASSWORD", "db"),
            secret_env_yaml("REDIS_PASSWORD", "usual"),
            secret_env_yaml("PW", "own"),
        ]
        .join(", ");
        for args in ["[--requirepass, $(PW)]", r#"[sh, -c, 'redis-server --requirepass "${PW}" --save ""']"#] {
            let spec = format!("{{containers: [{{name: redis, args: {args}, env: [{env}]}}]}}");
            assert_eq!(list_key_names(&spec, false), ["s/own", "s/usual", "s/db"], "{args}");
        }
    }

    #[test]
    fn follows_a_users_name_into_the_secret() {
        let env = [secret_env_yaml("NAME", "user"), secret_env_yaml("WORD", "word")].join(", ");
        let in_secret =
            UserName::InSecret(Box::new(SecretKey { secret: "s".into(), key: "user".into(), ..SecretKey::default() }));
        for (args, user) in [
            (r#"[--user, default, "off", --user, $(NAME), "on", ">$(WORD)", "~*"]"#, &in_secret),
            (r#"[sh, -c, 'redis-server --user "${NAME}" on ">${WORD}" "~*"']"#, &in_secret),
            (r#"[--user, shop, "on", ">$(WORD)"]"#, &UserName::Written("shop".to_owned())),
        ] {
            let spec = format!("{{spec: {{containers: [{{name: redis, args: {args}, env: [{env}]}}]}}}}");
            let first =
                list_candidate_password_secret_keys(&serde_saphyr::from_str(&spec).unwrap(), "redis", false).remove(0);
            assert_eq!((first.key.as_str(), first.user.as_ref()), ("word", Some(user)), "{args}");
        }
    }

    #[test]
    fn lists_keys_of_the_server_container_before_other_containers() {
        let (usual, own) =
            (secret_env_yaml("REDIS_PASSWORD", "usual"), secret_env_yaml("REDIS_SENTINEL_PASSWORD", "sentinel"));
        let exporter = secret_env_yaml("REDIS_PASSWORD", "exporter");
        let spec = format!("{{containers: [{{name: a, env: [{exporter}]}}, {{name: redis, env: [{usual}, {own}]}}]}}");
        assert_eq!(list_key_names(&spec, false), ["s/usual", "s/exporter", "s/sentinel"]);
        assert_eq!(list_key_names(&spec, true), ["s/sentinel", "s/usual", "s/exporter"]);
    }

    #[test]
    fn resolves_a_password_file_to_its_mounted_secret_key() {
        for (mount, volume, expected) in [
            ("mountPath: /secrets/", "secret: {secretName: s}", &["s/pw", "s/"][..]),
            ("mountPath: /secrets", "secret: {secretName: s, items: [{key: k, path: pw}]}", &["s/k"]),
            ("mountPath: /secrets/pw, subPath: k", "projected: {sources: [{secret: {name: s}}]}", &["s/k"]),
            ("mountPath: /secrets", "secret: {secretName: s, items: [{key: pw, path: other}]}", &["s/pw"]),
            ("mountPath: /secret", "secret: {secretName: s}", &["s/"]),
            ("mountPath: /secrets", "emptyDir: {}", &[]),
        ] {
            let env = "[{name: REDIS_PASSWORD_FILE, value: /secrets/pw}]";
            let container = format!("{{name: redis, env: {env}, volumeMounts: [{{name: v, {mount}}}]}}");
            let spec = format!("{{containers: [{container}], volumes: [{{name: v, {volume}}}]}}");
            let mut named = list_key_names(&spec, false);
            named.retain(|key| !FILE_NAMES.iter().any(|name| key.ends_with(name)));
            assert_eq!(named, expected, "{mount} {volume}");
        }
    }

    #[test]
    fn a_secret_that_only_an_init_container_mounts_is_found() {
        for (path, script, first) in [
            ("/valkey-auth-secret", "init.sh", "s/default-password"),
            ("/valkey-users-secret", "init.sh", "s/default"),
            ("/auth", r#"echo "requirepass $(cat /auth/word)" >redis.conf"#, "s/word"),
            ("/auth", "init.sh", "s/redis-password"),
        ] {
            let init = format!("{{name: init, args: ['{script}'], volumeMounts: [{{name: v, mountPath: {path}}}]}}");
            let volume = "{name: v, secret: {secretName: s}}";
            let spec = format!("{{containers: [{{name: redis}}], initContainers: [{init}], volumes: [{volume}]}}");
            assert_eq!(list_key_names(&spec, false)[0], first);
        }
    }

    #[test]
    fn env_from_is_searched_under_its_prefix() {
        let spec = "{containers: [{name: redis, envFrom: [{prefix: VALKEY_, secretRef: {name: s}}, {configMapRef: {name: c}}]}]}";
        assert_eq!(list_key_names(spec, false), ["s/PASSWORD", "s/"]);
    }

    #[test]
    fn guesses_among_the_variables_of_init_containers_but_not_of_sidecars() {
        let [host, own, foreign] = [("HOST", "host"), ("PORTAL_PASSWORD", "own"), ("DB_PASSWORD", "db")]
            .map(|(name, key)| secret_env_yaml(name, key));
        let spec = format!(
            "{{containers: [{{name: redis}}, {{name: app, env: [{foreign}]}}], initContainers: [{{env: [{host}, {own}]}}]}}"
        );
        assert_eq!(list_key_names(&spec, false), ["s/own", "s/host"]);
    }
}
