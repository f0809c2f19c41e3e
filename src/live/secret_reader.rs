//! Reads the passwords and certificates that one Pod names.

use std::collections::{BTreeMap, BTreeSet};

use super::access::{RedisLogin, RedisPassword};
use super::refusal::QueryError;
use super::secrets::{SecretKey, UserName, is_named_like_password};
use crate::cluster::{ClusterReader, ReadError};
use crate::redis::{list_logins_of_lines, parse_login_lines_of_file};

/// A server logs each failed login.
pub(super) const MAX_PASSWORDS: usize = 3;
/// A password may have several users and spellings.
const MAX_LOGINS: usize = 3 * MAX_PASSWORDS;

/// Which of a Pod's Secret keys are read.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum KeyScope {
    /// Stop at a password that the server's own container names as such.
    UpToOwn,
    All,
}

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

impl LoginsFromSecret {
    fn add(&mut self, login: RedisLogin) {
        if self.logins.len() < MAX_LOGINS && !self.logins.contains(&login) {
            self.logins.push(login);
        }
    }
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

    async fn read_user(&mut self, password: &SecretKey) -> Option<String> {
        match password.user.as_ref()? {
            UserName::Written(name) => Some(name.clone()),
            UserName::InSecret(key) => Some(String::from_utf8(self.read_value(key).await?).ok()?.trim().to_owned()),
        }
    }

    pub(super) async fn read_logins(
        &mut self,
        keys: &[SecretKey],
        scope: KeyScope,
    ) -> Result<LoginsFromSecret, QueryError> {
        let (mut found, mut passwords) = (LoginsFromSecret::default(), BTreeSet::new());
        for key in keys {
            let user = self.read_user(key).await;
            for login in list_logins(self.read_secret(&key.secret).await, key) {
                found.is_own |= key.is_own;
                let password = login.password.as_ref().map(|password| password.as_bytes().trim_ascii().to_vec());
                if passwords.len() < MAX_PASSWORDS || passwords.contains(&password) {
                    passwords.insert(password);
                    if login.user.is_none() && user.is_some() {
                        found.add(RedisLogin { user: user.clone(), ..login.clone() });
                    }
                    found.add(login);
                }
            }
            let has_met_own = found.is_own || (key.is_own && self.failure.is_some());
            if passwords.len() == MAX_PASSWORDS || (has_met_own && scope == KeyScope::UpToOwn) {
                break;
            }
        }
        if passwords.is_empty() {
            let reason = "none was recognised in the Secrets that the Pod names; use --live-credentials FILE";
            return Err(QueryError::NoSecret(self.failure.as_deref().unwrap_or(reason).to_owned()));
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
        let lines = parse_login_lines_of_file(key, text);
        // A file of settings is no password, even if it has only one line.
        if !lines.is_empty() || key.ends_with(".conf") || key.ends_with(".acl") {
            logins.extend(list_logins_of_lines(&lines).into_iter().map(RedisLogin::from));
        } else if wanted.is_own || (is_likely && text.trim_end().lines().count() == 1) {
            for password in list_spellings(text, wanted) {
                logins.push(RedisLogin { user: None, password: Some(password) });
            }
        }
    }
    logins
}

/// Lists the passwords that a server may have made of a value. An argument keeps a final line break, while a shell and
/// a line of redis.conf drop it.
fn list_spellings(text: &str, key: &SecretKey) -> Vec<RedisPassword> {
    if key.is_file {
        return vec![RedisPassword::from_first_line_of_file(text)];
    }
    let mut spellings = vec![text, text.trim_end_matches('\n'), text.trim_ascii()];
    spellings.dedup();
    spellings.into_iter().map(|spelling| RedisPassword::from(spelling.to_owned())).collect()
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
            (&[("auth", "REQUIREPASS\town")], &["own"]),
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

    #[test]
    fn a_variable_is_tried_with_and_without_its_line_break() {
        for (text, expected) in
            [("word", &["word"][..]), ("word\n", &["word\n", "word"]), ("word\r\n", &["word\r\n", "word\r", "word"])]
        {
            let expected: Vec<_> = expected.iter().map(|word| RedisPassword::from((*word).to_owned())).collect();
            assert_eq!(list_spellings(text, &SecretKey::default()), expected, "{text:?}");
        }
    }
}
