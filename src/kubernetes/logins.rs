//! Decides from a client's manifest if it may have a Redis password. Anything that can't be read may contain one.

use serde_json::Value;

use super::fields::{array_at, text_at};

/// Lower-case substrings of the name of a setting that contains credentials.
const LOGIN_WORDS: [&str; 7] = ["pass", "pwd", "auth", "secret", "token", "credential", "cert"];
/// Space-separated substrings which indicate that a client's setting, such as `POSTGRES_PASSWORD`, is for a system
/// other than Redis, unless the setting also names Redis.
const OTHER_SYSTEMS: &str = "postgres pgpass mysql maria mongo database db_ smtp mail aws s3 oauth oidc jwt ldap rabbit amqp \
                             admin api_key secret_key sentry";
const REDIS_WORDS: [&str; 6] = ["redis", "valkey", "cache", "queue", "broker", "session"];

/// Returns true if a client's environment variable, command-line option or configuration line may contain Redis
/// credentials.
pub(super) fn may_contain_redis_credentials(lowercase_line: &str) -> bool {
    let name = if lowercase_line.starts_with('-') || lowercase_line.contains(" -") {
        lowercase_line
    } else {
        lowercase_line.split(['=', ':']).next().unwrap_or(lowercase_line)
    };
    let has_user =
        lowercase_line.split("://").skip(1).any(|rest| rest.contains('@')) || lowercase_line.contains("password=");
    let names_login = LOGIN_WORDS.iter().any(|word| name.contains(word)) || name.contains(" -a ");
    (has_user && !is_setting_for_system_other_than_redis(lowercase_line))
        || (names_login && !is_setting_for_system_other_than_redis(name))
}

/// Returns true if a Pod uses a Secret, or has one injected, that may contain Redis credentials.
pub(super) fn may_get_redis_credentials_from_secret(pod_template: &Value) -> bool {
    let containers =
        array_at(pod_template, "/spec/containers").iter().chain(array_at(pod_template, "/spec/initContainers"));
    for container in containers {
        let mut secrets =
            array_at(container, "/env").iter().filter(|entry| entry["valueFrom"]["secretKeyRef"].is_object());
        if secrets.any(|entry| !is_setting_for_system_other_than_redis(&text_at(entry, "/name").to_ascii_lowercase()))
            || array_at(container, "/envFrom").iter().any(|source| source["secretRef"].is_object())
        {
            return true;
        }
    }
    let mut volumes = array_at(pod_template, "/spec/volumes").iter();
    let mut annotations = pod_template["metadata"]["annotations"].as_object().into_iter().flatten();
    volumes.any(|volume| ["secret", "projected", "csi"].iter().any(|source| volume[source].is_object()))
        || annotations.any(|(key, _)| key.contains("vault") || key.contains("secret"))
}

fn is_setting_for_system_other_than_redis(setting: &str) -> bool {
    OTHER_SYSTEMS.split(' ').any(|word| setting.contains(word))
        && !REDIS_WORDS.iter().any(|word| setting.contains(word))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::{may_contain_redis_credentials, may_get_redis_credentials_from_secret};

    #[test]
    fn counts_only_credentials_that_may_be_for_redis() {
        for line in
            ["redis_password=x", "url=redis://:$(pw)@jobs", "  password: x", "web --redis-auth x", "x=jobs,password=y"]
        {
            assert!(may_contain_redis_credentials(line), "{line}");
        }
        for line in ["redis_url=redis://jobs:6379", "postgres_password=x", "url=postgres://a:b@db", "mode=passive"] {
            assert!(!may_contain_redis_credentials(line), "{line}");
        }
    }

    #[test]
    fn a_secret_counts_unless_its_variable_names_another_system() {
        let with = |name: &str| json!({"spec": {"containers": [{"env": [{"name": name, "valueFrom": {"secretKeyRef": {"name": "a"}}}]}]}});
        assert!(
            may_get_redis_credentials_from_secret(&with("PW"))
                && may_get_redis_credentials_from_secret(&with("REDIS_DB_PASSWORD"))
        );
        assert!(!may_get_redis_credentials_from_secret(&with("DATABASE_URL")));
        assert!(may_get_redis_credentials_from_secret(
            &json!({"spec": {"containers": [{"envFrom": [{"secretRef": {"name": "a"}}]}]}})
        ));
        assert!(may_get_redis_credentials_from_secret(
            &json!({"spec": {"volumes": [{"secret": {"secretName": "a"}}]}})
        ));
    }
}
