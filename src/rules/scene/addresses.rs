//! The addresses that a client is certain to be given. A mention of a host is only a hint: it may be overridden, or no host at all.

use serde_json::Value;

use super::clients::Connection;
use super::lists::Scene;
use super::variables::Variable;
use crate::kubernetes::{Client, Mention, NamedClient, Place, Pointer, list, text, words};

/// Words in the name of a setting that holds an address.
const ADDRESS_WORDS: [&str; 7] = ["host", "addr", "url", "uri", "server", "endpoint", "connection"];

/// A Service, as one container of a client names it.
pub(crate) struct Address<'a> {
    pub(crate) service: String,
    pub(crate) port: Option<u16>,
    /// True if its setting, scheme, name or port speaks of Redis.
    pub(crate) is_of_redis: bool,
    pub(crate) at: Place,
    /// `None` in an audit, which keeps only a summary of each client.
    pub(crate) container: Option<(Pointer, &'a Value)>,
}

/// A variable or an option that names a host.
struct HostSetting {
    name: String,
    value: String,
    /// The value of its sibling for the port.
    port: Option<u16>,
}

impl<'a> Scene<'a> {
    pub(crate) fn addresses_of(&self, connection: &Connection) -> Vec<Address<'a>> {
        connection.mentions.iter().filter_map(|mention| self.read_address(&connection.from, mention)).collect()
    }

    fn read_address(&self, client: &NamedClient, mention: &Mention) -> Option<Address<'a>> {
        let object = self.inventory().object(&client.name).found()?;
        let at = client.place_of(mention);
        let service = mention.host.service.clone();
        if Client::is_summary(object) {
            // A low number may be an image's tag, as in `redis:7`.
            let port = mention.host.port.filter(|port| *port > 1024 && *port != 26379)?;
            let address = Address { service, port: Some(port), is_of_redis: port == 6379, at, container: None };
            return (address.at.object == client.name).then_some(address);
        }
        let lists =
            ["/spec/template/spec/containers", "/spec/jobTemplate/spec/template/spec/containers", "/spec/containers"];
        let containers = lists.into_iter().find(|pointer| !list(object, pointer).is_empty())?;
        for (index, container) in list(object, containers).iter().enumerate() {
            let container_at = Pointer::new(containers).key(index);
            let setting = if at.at.parent().as_ref() == Some(&container_at) {
                find_option(container, &service)
            } else {
                self.find_variable(&client.name.namespace, container, &at)
            };
            let Some(HostSetting { name, value, port }) = setting else { continue };
            let name = name.to_ascii_lowercase();
            let is_address = value.contains("://") || ADDRESS_WORDS.iter().any(|word| name.contains(word));
            // The mention may be that of a namesake in another stage.
            let is_same =
                value.contains(&service) && mention.host.port.is_none_or(|port| value.contains(&format!(":{port}")));
            // Charts write the settings for Sentinel whether or not it is in use.
            if !is_address || !is_same || name.contains("sentinel") {
                continue;
            }
            let port = if value.contains(':') { mention.host.port } else { port };
            let is_of_redis = port == Some(6379)
                || ["redis", "valkey"].iter().any(|word| name.contains(word) || value.contains(word));
            return Some(Address { service, port, is_of_redis, at, container: Some((container_at, container)) });
        }
        None
    }

    /// Finds the variable of a container that gets its value from an entry of `env`, or from a key of a ConfigMap.
    fn find_variable(&self, namespace: &str, container: &'a Value, at: &Place) -> Option<HostSetting> {
        let written = at.at.find(self.inventory().object(&at.object).found()?)?;
        let value = written.as_str().unwrap_or(text(written, "/value"));
        let name = if written.is_string() {
            let key = at.at.segments().last()?;
            let entry =
                list(container, "/env").iter().find(|entry| text(entry, "/valueFrom/configMapKeyRef/key") == key);
            entry.map_or(key, |entry| text(entry, "/name").to_owned())
        } else {
            text(written, "/name").to_owned()
        };
        let is_own = list(container, "/env").iter().rfind(|entry| entry["name"] == name) == Some(written);
        if !is_own && self.variable_in(namespace, container, &name) != Variable::Text(value) {
            return None;
        }
        let port = match name_port_setting(&name).map(|name| self.variable_in(namespace, container, &name)) {
            Some(Variable::Text(port)) => port.parse().ok(),
            _ => None,
        };
        Some(HostSetting { name, value: value.to_owned(), port })
    }
}

/// Finds the option whose value names a Service, written with `=` or as the next word.
fn find_option(container: &Value, service: &str) -> Option<HostSetting> {
    let line = [words(container, "/command"), words(container, "/args")].concat().join(" ");
    let words: Vec<&str> = line.split([' ', '\n', '=']).collect();
    let options = || {
        words.iter().zip(words.iter().skip(1)).filter(|(name, value)| name.starts_with('-') && !value.starts_with('-'))
    };
    let (name, value) = options().find(|(_, value)| value.split(['/', '@', ':', '.']).any(|part| part == service))?;
    let port_option = name_port_setting(name).unwrap_or_default();
    let port = options().find(|(name, _)| **name == port_option).and_then(|(_, port)| port.parse().ok());
    Some(HostSetting { name: (*name).to_owned(), value: (*value).to_owned(), port })
}

/// Returns `REDIS_PORT` for `REDIS_HOST`. A bare `PORT` is the client's own.
fn name_port_setting(host_setting: &str) -> Option<String> {
    for (host, port) in [("HOST", "PORT"), ("HOSTNAME", "PORT"), ("Host", "Port"), ("host", "port")] {
        if let Some(prefix) = host_setting.strip_suffix(host).filter(|prefix| prefix.contains(char::is_alphabetic)) {
            return Some(format!("{prefix}{port}"));
        }
    }
    None
}
