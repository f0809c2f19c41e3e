//! Decides from a client's manifest if it may have a Redis password. Anything that can't be read may contain one.

use serde_json::Value;

use super::fields::{list, text};

/// Lower-case substrings of the name of a setting that contains credentials.
const LOGIN_WORDS: [&str; 7] = ["pass", "pwd", "auth", "secret", "token", "credential", "cert"];
/// Substrings which indicate that a setting is for a system other than Redis, unless it also names Redis.
const OTHER_SYSTEMS: &str = "postgres pgpass mysql maria mongo database db_ smtp mail aws s3 oauth oidc jwt ldap rabbit amqp \
                             admin api_key secret_key sentry";
const REDIS_WORDS: [&str; 6] = ["redis", "valkey", "cache", "queue", "broker", "session"];

/// Returns true if a variable, an option or a line of a file may contain Redis credentials.
pub(super) fn may_give_login(lowercase_line: &str) -> bool {
    let name = if lowercase_line.starts_with('-') || lowercase_line.contains(" -") {
        lowercase_line
    } else {
        lowercase_line.split(['=', ':']).next().unwrap_or(lowercase_line)
    };
    let has_user =
        lowercase_line.split("://").skip(1).any(|rest| rest.contains('@')) || lowercase_line.contains("password=");
    let names_login = LOGIN_WORDS.iter().any(|word| name.contains(word)) || name.contains(" -a ");
    (has_user && !is_of_other_system(lowercase_line)) || (names_login && !is_of_other_system(name))
}

/// Returns true if a Pod uses a Secret, or has one injected, that may contain Redis credentials.
pub(super) fn may_mount_login(pod_template: &Value) -> bool {
    let containers = list(pod_template, "/spec/containers").iter().chain(list(pod_template, "/spec/initContainers"));
    for container in containers {
        let mut secrets = list(container, "/env").iter().filter(|entry| entry["valueFrom"]["secretKeyRef"].is_object());
        if secrets.any(|entry| !is_of_other_system(&text(entry, "/name").to_ascii_lowercase()))
            || list(container, "/envFrom").iter().any(|source| source["secretRef"].is_object())
        {
            return true;
        }
    }
    let mut volumes = list(pod_template, "/spec/volumes").iter();
    let mut annotations = pod_template["metadata"]["annotations"].as_object().into_iter().flatten();
    volumes.any(|volume| ["secret", "projected", "csi"].iter().any(|source| volume[source].is_object()))
        || annotations.any(|(key, _)| key.contains("vault") || key.contains("secret"))
}

fn is_of_other_system(setting: &str) -> bool {
    OTHER_SYSTEMS.split(' ').any(|word| setting.contains(word))
        && !REDIS_WORDS.iter().any(|word| setting.contains(word))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::{may_give_login, may_mount_login};

    #[test]
    fn counts_only_credentials_that_may_be_for_redis() {
        for line in
            ["redis_password=x", "url=redis://:$(pw)@jobs", "  password: x", "web --redis-auth x", "x=jobs,password=y"]
        {
            assert!(may_give_login(line), "{line}");
        }
        for line in ["redis_url=redis://jobs:6379", "postgres_password=x", "url=postgres://a:b@db", "mode=passive"] {
            assert!(!may_give_login(line), "{line}");
        }
    }

    #[test]
    fn a_secret_counts_unless_its_variable_names_another_system() {
        let with = |name: &str| json!({"spec": {"containers": [{"env": [{"name": name, "valueFrom": {"secretKeyRef": {"name": "a"}}}]}]}});
        assert!(may_mount_login(&with("PW")) && may_mount_login(&with("REDIS_DB_PASSWORD")));
        assert!(!may_mount_login(&with("DATABASE_URL")));
        assert!(may_mount_login(&json!({"spec": {"containers": [{"envFrom": [{"secretRef": {"name": "a"}}]}]}})));
        assert!(may_mount_login(&json!({"spec": {"volumes": [{"secret": {"secretName": "a"}}]}})));
    }
}
