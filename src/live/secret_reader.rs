//! Reads the passwords and certificates that one Pod names.

use std::collections::BTreeMap;

use super::access::{RedisLogin, RedisPassword};
use super::refusal::QueryError;
use super::secrets::{SecretKey, is_named_like_password};
use crate::cluster::{ClusterReader, ReadError};

/// A server logs each failed login.
const MAX_PASSWORDS: usize = 3;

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
            for password in list_passwords(self.read_secret(&key.secret).await, key) {
                found.is_own |= key.is_own;
                if passwords.len() < MAX_PASSWORDS && !passwords.contains(&password) {
                    let users = key.user.clone().map(Some).into_iter().chain([None]);
                    found.logins.extend(users.map(|user| RedisLogin { user, password: Some(password.clone()) }));
                    passwords.push(password);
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

/// Lists the values of a Secret that `wanted` selects, and that can be a password.
fn list_passwords(secret: &BTreeMap<String, Vec<u8>>, wanted: &SecretKey) -> Vec<RedisPassword> {
    let mut entries: Vec<_> = secret.iter().filter(|(key, _)| wanted.key.is_empty() || **key == wanted.key).collect();
    entries.sort_by_key(|(key, _)| !["redis", "valkey", "cache"].iter().any(|word| key.to_lowercase().contains(word)));
    let mut passwords = Vec::new();
    for (key, value) in &entries {
        let Ok(text) = str::from_utf8(value) else { continue };
        let is_likely = entries.len() == 1 || is_named_like_password(key);
        if let Some(word) = text.lines().rev().find_map(|line| line.trim().strip_prefix("requirepass ")) {
            passwords.push(word.trim().trim_matches(['"', '\'']).to_owned().into());
        } else if wanted.is_own || (is_likely && text.trim_end().lines().count() == 1) {
            passwords.push(if wanted.is_file {
                RedisPassword::from_first_line_of_file(text)
            } else {
                text.to_owned().into()
            });
        }
    }
    passwords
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
        ] {
            let secret = entries.iter().map(|(key, value)| ((*key).to_owned(), value.as_bytes().to_vec())).collect();
            let expected: Vec<RedisPassword> = expected.iter().map(|word| (*word).to_owned().into()).collect();
            assert_eq!(
                list_passwords(&secret, &SecretKey { is_file: true, ..SecretKey::default() }),
                expected,
                "{entries:?}"
            );
        }
    }
}
