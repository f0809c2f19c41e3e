//! Reads the passwords and certificates that one Pod names.

use std::collections::BTreeMap;

use super::access::{RedisLogin, RedisPassword};
use super::refusal::QueryError;
use super::secrets::{SecretKey, is_named_like_password};
use super::written_logins::{is_settings_file, list_logins_in_file};
use crate::cluster::{ClusterReader, ReadError};

/// A server logs each failed login.
pub(super) const MAX_PASSWORDS: usize = 3;

/// Requests each Secret once.
pub(super) struct SecretReader<'a> {
    cluster: &'a ClusterReader,
    namespace: &'a str,
    secrets: BTreeMap<String, BTreeMap<String, Vec<u8>>>,
    /// The reason why the first unreadable Secret could not be read.
    pub(super) failure: Option<String>,
}

/// The logins to try, the likeliest first.
#[derive(Default)]
pub(super) struct LoginsFromSecret {
    pub(super) logins: Vec<RedisLogin>,
    /// True if the server's own container names one of the passwords as such.
    pub(super) is_own: bool,
}

impl<'a> SecretReader<'a> {
    pub(super) fn new(cluster: &'a ClusterReader, namespace: &'a str) -> Self {
        Self { cluster, namespace, secrets: BTreeMap::new(), failure: None }
    }

    async fn read_secret(&mut self, name: &str) -> &BTreeMap<String, Vec<u8>> {
        let mut data = BTreeMap::new();
        if !self.secrets.contains_key(name) {
            match self.cluster.read_secret(self.namespace, name).await {
                Ok(found) => data = found,
                Err(ReadError::NotFound) => {}
                Err(_) if self.failure.is_some() => {}
                Err(ReadError::Forbidden) => self.failure = Some(format!("Secret {name} is forbidden")),
                Err(error) => self.failure = Some(format!("Secret {name}: {error}")),
            }
        }
        self.secrets.entry(name.to_owned()).or_insert(data)
    }

    pub(super) async fn read_value(&mut self, key: &SecretKey) -> Option<Vec<u8>> {
        self.read_secret(&key.secret).await.get(&key.key).cloned()
    }

    pub(super) async fn read_logins(mut self, keys: &[SecretKey]) -> Result<LoginsFromSecret, QueryError> {
        let (mut found, mut passwords) = (LoginsFromSecret::default(), Vec::new());
        for key in keys {
            for login in list_logins(self.read_secret(&key.secret).await, key) {
                found.is_own |= key.is_own;
                if passwords.len() < MAX_PASSWORDS && !passwords.contains(&login.password) {
                    passwords.push(login.password.clone());
                    if login.user.is_none() && key.user.is_some() {
                        found.logins.push(RedisLogin { user: key.user.clone(), ..login.clone() });
                    }
                    found.logins.push(login);
                }
            }
            if found.is_own || passwords.len() == MAX_PASSWORDS || (key.is_own && self.failure.is_some()) {
                break;
            }
        }
        if passwords.is_empty() {
            let reason = "none was recognised in the Secrets that the Pod names; use --live-credentials FILE";
            return Err(QueryError::NoSecret(self.failure.unwrap_or(reason.to_owned())));
        }
        Ok(found)
    }
}

/// Lists the logins in the values of a Secret that `wanted` selects.
fn list_logins(secret: &BTreeMap<String, Vec<u8>>, wanted: &SecretKey) -> Vec<RedisLogin> {
    let mut entries: Vec<_> = secret.iter().filter(|(key, _)| wanted.key.is_empty() || **key == wanted.key).collect();
    entries.sort_by_key(|(key, _)| !["redis", "valkey", "cache"].iter().any(|word| key.to_lowercase().contains(word)));
    let mut logins = Vec::new();
    for (key, value) in &entries {
        let Ok(text) = str::from_utf8(value) else { continue };
        let is_likely = is_named_like_password(key) || (entries.len() == 1 && !text.contains(' '));
        if is_settings_file(key, text) {
            logins.extend(list_logins_in_file(text));
        } else if wanted.is_own || (is_likely && text.trim_end().lines().count() == 1) {
            let password =
                if wanted.is_file { RedisPassword::from_first_line_of_file(text) } else { text.to_owned().into() };
            logins.push(RedisLogin { user: None, password: Some(password) });
        }
    }
    logins
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whole_secret_offers_only_what_can_be_a_password() {
        for (entries, expected) in [
            (&[("DB_PASS", "db"), ("HOST", "a"), ("MY_REDIS_PASS", "own")][..], &["own", "db"][..]),
            (&[("word", "only\n")], &["only"]),
            (&[("a.conf", "port 1\nrequirepass \"x y\"\n"), ("b", "b")], &["x y"]),
            (&[("auth.key", "-----BEGIN\nkey\n")], &[]),
            (&[("users.acl", "user default on >own ~* +@all")], &["own"]),
            (&[("auth", "user default on #5e88 ~* +@all")], &[]),
            (&[("settings", "maxmemory 2gb")], &[]),
        ] {
            let secret = entries.iter().map(|(key, value)| ((*key).to_owned(), value.as_bytes().to_vec())).collect();
            let login = |word: &&str| RedisLogin { user: None, password: Some((*word).to_owned().into()) };
            let expected: Vec<RedisLogin> = expected.iter().map(login).collect();
            assert_eq!(
                list_logins(&secret, &SecretKey { is_file: true, ..SecretKey::default() }),
                expected,
                "{entries:?}"
            );
        }
    }
}
