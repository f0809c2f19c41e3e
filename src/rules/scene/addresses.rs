//! The Service addresses that a client workload is certainly configured with. A mere mention of a host name is only a
//! hint, because the value may be overridden or may not be a host at all.

use serde_json::Value;

use super::clients::ClientConnection;
use super::lists::Scene;
use super::variables::EnvValue;
use crate::kubernetes::{ClientFacts, HostMention, NamedClient, Place, Pointer, array_at, strings_at, text_at};

/// Substrings which suggest that an environment variable or a command-line option contains an address.
const ADDRESS_WORDS: [&str; 7] = ["host", "addr", "url", "uri", "server", "endpoint", "connection"];

/// The address of a Service, as it is configured in one container of a client workload.
pub(crate) struct ConfiguredAddress<'a> {
    pub(crate) service: String,
    pub(crate) port: Option<u16>,
    /// True if the name of the setting, the URL scheme, the host name or the port suggests Redis.
    pub(crate) looks_like_redis: bool,
    pub(crate) at: Place,
    /// The client's container and its JSON pointer; `None` in an audit, which keeps only a summary of each client.
    pub(crate) container: Option<(Pointer, &'a Value)>,
}

/// An environment variable or a command-line option whose value is a host.
struct HostSetting {
    name: String,
    value: String,
    /// The value of the matching port setting, such as `REDIS_PORT` for `REDIS_HOST`.
    port: Option<u16>,
}

impl<'a> Scene<'a> {
    pub(crate) fn list_configured_addresses(&self, connection: &ClientConnection) -> Vec<ConfiguredAddress<'a>> {
        connection
            .mentions
            .iter()
            .filter_map(|mention| self.read_address_from_host_mention(&connection.from, mention))
            .collect()
    }

    fn read_address_from_host_mention(
        &self,
        client: &NamedClient,
        mention: &HostMention,
    ) -> Option<ConfiguredAddress<'a>> {
        let object = self.inventory().object(&client.name).found()?;
        let at = client.place_of_host_mention(mention);
        let service = mention.host.service.clone();
        if ClientFacts::is_stub_object_with_client_facts(object) {
            // A low number may be an image tag, as in `redis:7`, rather than a port.
            let port = mention.host.port.filter(|port| *port > 1024 && *port != 26379)?;
            let address =
                ConfiguredAddress { service, port: Some(port), looks_like_redis: port == 6379, at, container: None };
            return (address.at.object == client.name).then_some(address);
        }
        let lists =
            ["/spec/template/spec/containers", "/spec/jobTemplate/spec/template/spec/containers", "/spec/containers"];
        let containers = lists.into_iter().find(|pointer| !array_at(object, pointer).is_empty())?;
        for (index, container) in array_at(object, containers).iter().enumerate() {
            let container_at = Pointer::new(containers).key(index);
            let setting = if at.at.parent().as_ref() == Some(&container_at) {
                find_host_command_line_option(container, &service)
            } else {
                self.find_host_env_variable(&client.name.namespace, container, &at)
            };
            let Some(HostSetting { name, value, port }) = setting else { continue };
            let name = name.to_ascii_lowercase();
            let is_address = value.contains("://") || ADDRESS_WORDS.iter().any(|word| name.contains(word));
            // The mention may come from an object of the same name in another environment, so this value must match it.
            let is_same =
                value.contains(&service) && mention.host.port.is_none_or(|port| value.contains(&format!(":{port}")));
            // Sentinel settings are skipped, because charts write them whether or not Sentinel is in use.
            if !is_address || !is_same || name.contains("sentinel") {
                continue;
            }
            let port = if value.contains(':') { mention.host.port } else { port };
            let is_of_redis = port == Some(6379)
                || ["redis", "valkey"].iter().any(|word| name.contains(word) || value.contains(word));
            return Some(ConfiguredAddress {
                service,
                port,
                looks_like_redis: is_of_redis,
                at,
                container: Some((container_at, container)),
            });
        }
        None
    }

    /// Returns the container's environment variable whose value is written at `value_place`, which is an `env` entry or
    /// a key of a ConfigMap.
    fn find_host_env_variable(
        &self,
        namespace: &str,
        container: &'a Value,
        value_place: &Place,
    ) -> Option<HostSetting> {
        let written = value_place.at.find(self.inventory().object(&value_place.object).found()?)?;
        let value = written.as_str().unwrap_or(text_at(written, "/value"));
        let name = if written.is_string() {
            let key = value_place.at.segments().last()?;
            let entry = array_at(container, "/env")
                .iter()
                .find(|entry| text_at(entry, "/valueFrom/configMapKeyRef/key") == key);
            entry.map_or(key, |entry| text_at(entry, "/name").to_owned())
        } else {
            text_at(written, "/name").to_owned()
        };
        let is_own = array_at(container, "/env").iter().rfind(|entry| entry["name"] == name) == Some(written);
        if !is_own && self.read_env_variable_in_namespace(namespace, container, &name) != EnvValue::Text(value) {
            return None;
        }
        let port = match derive_port_setting_name(&name)
            .map(|name| self.read_env_variable_in_namespace(namespace, container, &name))
        {
            Some(EnvValue::Text(port)) => port.parse().ok(),
            _ => None,
        };
        Some(HostSetting { name, value: value.to_owned(), port })
    }
}

/// Returns the container's command-line option whose value names a Service, as `--host=NAME` or `--host NAME`.
fn find_host_command_line_option(container: &Value, service_name: &str) -> Option<HostSetting> {
    let line = [strings_at(container, "/command"), strings_at(container, "/args")].concat().join(" ");
    let words: Vec<&str> = line.split([' ', '\n', '=']).collect();
    let options = || {
        words.iter().zip(words.iter().skip(1)).filter(|(name, value)| name.starts_with('-') && !value.starts_with('-'))
    };
    let (name, value) =
        options().find(|(_, value)| value.split(['/', '@', ':', '.']).any(|part| part == service_name))?;
    let port_option = derive_port_setting_name(name).unwrap_or_default();
    let port = options().find(|(name, _)| **name == port_option).and_then(|(_, port)| port.parse().ok());
    Some(HostSetting { name: (*name).to_owned(), value: (*value).to_owned(), port })
}

/// Returns the name of the port setting that matches a host setting, such as `REDIS_PORT` for `REDIS_HOST`. Returns
/// `None` for a bare `HOST`, because a bare `PORT` is the client's own listening port.
fn derive_port_setting_name(host_setting: &str) -> Option<String> {
    for (host, port) in [("HOST", "PORT"), ("HOSTNAME", "PORT"), ("Host", "Port"), ("host", "port")] {
        if let Some(prefix) = host_setting.strip_suffix(host).filter(|prefix| prefix.contains(char::is_alphabetic)) {
            return Some(format!("{prefix}{port}"));
        }
    }
    None
}
