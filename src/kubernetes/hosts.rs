//! Finds the names of Services and Pods in a line of configuration. Passwords in URLs are cut off first.

use serde::{Deserialize, Serialize};

/// Lower-case substrings which indicate that the bare names in a line of configuration are host names.
const HOST_WORDS: [&str; 9] = ["host", "addr", "url", "uri", "server", "node", "endpoint", "seed", "-h "];
/// Substrings of a setting's name after which the rest of the line may be a password.
const SECRET_WORDS: [&str; 3] = ["pass", "secret", "token"];
const REDIS_SCHEMES: [&str; 5] = ["redis", "rediss", "valkey", "valkeys", "tcp"];

/// The Service, or the Pod behind a Service, that a DNS name such as `redis-0.redis.shop.svc` refers to.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct ServiceHost {
    pub(crate) namespace: String,
    pub(crate) service: String,
    pub(crate) pod: Option<String>,
    pub(crate) port: Option<u16>,
}

/// Returns the Services and Pods that a line of a client's configuration may name as hosts. A host name without a
/// namespace is resolved in `default_namespace`.
pub(crate) fn find_possible_service_hosts_in_config_line(line: &str, default_namespace: &str) -> Vec<ServiceHost> {
    let line = line.to_ascii_lowercase();
    let names_hosts = HOST_WORDS.iter().any(|word| line.contains(word));
    let mut hosts = Vec::new();
    let mut is_after_secret_word = false;
    for word in line.split([' ', '\t', ',', ';', '"', '\'', '[', ']']).filter(|word| !word.is_empty()) {
        let url = word.split_once("://");
        let address = match url {
            Some((scheme, rest)) if REDIS_SCHEMES.iter().any(|known| scheme.ends_with(known)) => rest,
            Some(_) => continue,
            None => {
                let (key, value) = word.split_once('=').unwrap_or((word, word));
                is_after_secret_word |= key == "-a" || SECRET_WORDS.iter().any(|secret| key.contains(secret));
                value
            }
        };
        let address = address.rsplit('@').next().unwrap_or_default().split(['/', '?']).next().unwrap_or_default();
        let (name, port) = match address.split_once(':') {
            Some((name, port)) => (name, port.parse().ok()),
            None => (address, None),
        };
        if url.is_some() || (!is_after_secret_word && (port.is_some() || (names_hosts && !word.ends_with(':')))) {
            add_each_service_or_pod_dns_name_may_mean(&mut hosts, name, port, default_namespace);
        }
    }
    hosts
}

/// Returns the hosts in a line of a proxy's configuration. Proxies embed `HOST:PORT` in tokens such as `TCP:cache:6379`
/// and `cache:6379:1`.
pub(super) fn find_upstream_hosts_in_proxy_config_line(line: &str, default_namespace: &str) -> Vec<ServiceHost> {
    let mut hosts = Vec::new();
    for word in line.split_whitespace() {
        let without_password = word.rsplit('@').next().unwrap_or_default();
        for address in without_password.split(|letter: char| !letter.is_ascii_alphanumeric() && !".-:".contains(letter))
        {
            for (name, port) in address.split(':').zip(address.split(':').skip(1)) {
                if let Ok(port) = port.parse()
                    && name.starts_with(char::is_alphabetic)
                {
                    add_each_service_or_pod_dns_name_may_mean(&mut hosts, name, Some(port), default_namespace);
                }
            }
        }
    }
    // Host names without a port are searched only if the line has no `HOST:PORT`. In a proxy's `server redis1
    // cache:6379`, for example, the bare name `redis1` is just an alias.
    if hosts.is_empty() {
        find_possible_service_hosts_in_config_line(&line.replace(['{', '}'], " "), default_namespace)
    } else {
        hosts
    }
}

/// Adds each interpretation of a DNS name: `a.b` is a Service in namespace `b`, or a Pod behind Service `b`.
fn add_each_service_or_pod_dns_name_may_mean(
    hosts: &mut Vec<ServiceHost>,
    name: &str,
    port: Option<u16>,
    default_namespace: &str,
) {
    let (name, has_svc_suffix) = match name.split_once(".svc") {
        Some((name, rest)) if rest.is_empty() || rest.starts_with('.') => (name, true),
        _ => (name, false),
    };
    let labels: Vec<&str> = name.split('.').collect();
    if !labels.iter().all(|label| super::names::is_dns_label(label)) {
        return;
    }
    let interpretations = match labels.as_slice() {
        [service] => vec![(None, *service, default_namespace)],
        [first, second] if !has_svc_suffix && first.ends_with(|last: char| last.is_ascii_digit()) => {
            vec![(None, *first, *second), (Some(*first), *second, default_namespace)]
        }
        [service, namespace] => vec![(None, *service, *namespace)],
        [pod, service, namespace] => vec![(Some(*pod), *service, *namespace)],
        _ => Vec::new(),
    };
    for (pod, service, namespace) in interpretations {
        hosts.push(ServiceHost {
            namespace: namespace.to_owned(),
            service: service.to_owned(),
            pod: pod.map(str::to_owned),
            port,
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn list_hosts(line: &str) -> Vec<String> {
        let hosts = find_possible_service_hosts_in_config_line(line, "shop").into_iter();
        hosts.map(|host| format!("{}/{}/{}", host.namespace, host.service, host.pod.unwrap_or_default())).collect()
    }

    #[test]
    fn reads_hosts_as_cluster_dns_resolves_them() {
        assert_eq!(list_hosts("REDIS_HOST=cache"), ["shop/cache/"]);
        assert_eq!(list_hosts("X=cache.data.svc.cluster.local:6379"), ["data/cache/"]);
        assert_eq!(list_hosts("X=redis://cache-0.nodes.data:6379/2"), ["data/nodes/cache-0"]);
        assert_eq!(list_hosts("X=cache-0.nodes:6379"), ["nodes/cache-0/", "shop/nodes/cache-0"]);
        assert!(list_hosts("APP_NAME=cache").is_empty());
        assert!(list_hosts("API_URL=http://cache").is_empty());
    }

    #[test]
    fn finds_upstreams_in_the_syntax_of_each_proxy() {
        for line in [
            "server first cache:6379 check",
            "- cache:6379:1 first",
            "proxy_pass cache:6379;",
            "TCP:cache:6379,nodelay",
            "{address: cache}",
            "--to=redis://me:1234@cache:6379",
        ] {
            let services: Vec<String> =
                find_upstream_hosts_in_proxy_config_line(line, "shop").into_iter().map(|host| host.service).collect();
            assert_eq!(services, ["cache"], "{line}");
        }
    }

    #[test]
    fn never_reads_a_password_as_a_host() {
        for line in [
            "URL=redis://me:hunter2@cache",
            "REDIS_HOST_PASSWORD=hunter2",
            "-h cache -a hunter2",
            "url=redis://cache?password=hunter2",
        ] {
            assert!(
                !format!("{:?}", find_possible_service_hosts_in_config_line(line, "shop")).contains("hunter2"),
                "{line}"
            );
        }
    }
}
