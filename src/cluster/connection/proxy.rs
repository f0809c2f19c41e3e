//! Chooses the proxy for an API server by kubectl's rules.

use std::net::IpAddr;

use hyper::Uri;
use hyper_util::client::proxy::matcher::{Intercept, Matcher};

use super::error::ClientSetupError;

/// Returns the non-empty value of an environment variable, trying `name` and then `name` in lower case.
pub(super) fn read_non_empty_env_var_or_lowercase_form(name: &str) -> Option<String> {
    let names = [name.to_owned(), name.to_lowercase()];
    names.into_iter().find_map(|name| std::env::var(name).ok().filter(|value| !value.is_empty()))
}

/// Returns the proxy for the API server; `None` for a direct connection. The kubeconfig's `proxy-url` always
/// applies. `HTTPS_PROXY` and `HTTP_PROXY` apply unless the server is on loopback or in `NO_PROXY`.
pub(super) fn choose_proxy_from_kubeconfig_or_env(
    api_server: &Uri,
    kubeconfig_proxy_url: Option<&str>,
    read_env_var: &dyn Fn(&str) -> Option<String>,
) -> Result<Option<Intercept>, ClientSetupError> {
    if let Some(url) = kubeconfig_proxy_url.filter(|url| !url.is_empty()) {
        return parse_proxy_url("proxy-url", url, api_server).map(Some);
    }
    let name = if api_server.scheme_str() == Some("https") { "HTTPS_PROXY" } else { "HTTP_PROXY" };
    let Some(url) = read_env_var(name) else { return Ok(None) };
    if is_loopback(api_server) || matches_no_proxy(api_server, &read_env_var("NO_PROXY").unwrap_or_default()) {
        return Ok(None);
    }
    parse_proxy_url(name, &url, api_server).map(Some)
}

/// Parses the URL of a proxy. The error names the setting and not the URL, which may contain a password.
fn parse_proxy_url(
    setting_name: &'static str,
    proxy_url: &str,
    api_server: &Uri,
) -> Result<Intercept, ClientSetupError> {
    let proxy = Matcher::builder().all(proxy_url).build().intercept(api_server);
    let is_supported =
        |proxy: &Intercept| matches!(proxy.uri().scheme_str(), Some("http" | "https" | "socks5" | "socks5h"));
    proxy.filter(is_supported).ok_or(ClientSetupError::Proxy(setting_name))
}

fn is_loopback(api_server: &Uri) -> bool {
    let host = api_server.host().unwrap_or_default();
    host == "localhost" || host.trim_matches(['[', ']']).parse().is_ok_and(|address: IpAddr| address.is_loopback())
}

/// Returns true if `NO_PROXY` matches the server. Like Go, this accepts `*`, `*.DOMAIN` and `HOST:PORT`, which hyper's
/// `Matcher` does not.
fn matches_no_proxy(api_server: &Uri, no_proxy: &str) -> bool {
    let usual_port = if api_server.scheme_str() == Some("https") { 443 } else { 80 };
    let port = format!(":{}", api_server.port_u16().unwrap_or(usual_port));
    let mut hosts = Vec::new();
    for entry in no_proxy.split(',').map(str::trim) {
        if entry == "*" {
            return true;
        }
        let host = entry.strip_suffix(&port).filter(|_| entry.parse::<IpAddr>().is_err()).unwrap_or(entry);
        hosts.push(host.trim_start_matches('*').trim_matches(['[', ']']));
    }
    Matcher::builder().all("http://proxy").no(hosts.join(",")).build().intercept(api_server).is_none()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn choose_proxy_url(
        server: &'static str,
        proxy_url: Option<&str>,
        variables: &[(&str, &str)],
    ) -> Result<Option<String>, String> {
        let variable =
            |name: &str| variables.iter().find(|(known, _)| *known == name).map(|(_, value)| (*value).to_owned());
        let proxy = choose_proxy_from_kubeconfig_or_env(&Uri::from_static(server), proxy_url, &variable)
            .map_err(|error| error.to_string())?;
        Ok(proxy.map(|proxy| proxy.uri().to_string()))
    }

    #[test]
    fn no_proxy_is_compared_with_the_api_server() {
        for (server, no_proxy, is_direct) in [
            ("https://api.corp.example:6443", "", false),
            ("https://api.corp.example:6443", "proxy.example", false),
            ("https://api.corp.example:6443", "other, corp.example", true),
            ("https://api.corp.example:6443", ".corp.example", true),
            ("https://api.corp.example:6443", "*.corp.example", true),
            ("https://api.corp.example:6443", "api.corp.example:6443", true),
            ("https://api.corp.example:6443", "api.corp.example:443", false),
            ("https://10.1.2.3", "10.0.0.0/8", true),
            ("https://10.1.2.3", "10.1.2.3:443", true),
            ("https://10.1.2.3", "*", true),
            ("https://[fd00::1]:6443", "[fd00::1]:6443", true),
            ("https://127.0.0.2:6443", "", true),
            ("https://[::1]:6443", "", true),
            ("https://localhost", "", true),
            ("http://api.corp.example", "", true),
        ] {
            let proxy =
                choose_proxy_url(server, None, &[("HTTPS_PROXY", "proxy.example:3128"), ("NO_PROXY", no_proxy)])
                    .unwrap();
            assert_eq!(proxy.as_deref(), (!is_direct).then_some("http://proxy.example:3128/"), "{server} {no_proxy}");
        }
    }

    #[test]
    fn proxy_url_overrides_loopback_and_no_proxy() {
        let proxy = choose_proxy_url("https://localhost", Some("socks5://bastion:1080"), &[("NO_PROXY", "*")]);
        assert_eq!(proxy, Ok(Some("socks5://bastion:1080/".to_owned())));
    }

    #[test]
    fn error_does_not_quote_an_invalid_proxy_url() {
        let error =
            choose_proxy_url("https://api.example", None, &[("HTTPS_PROXY", "ftp://me:hunter2@proxy")]).unwrap_err();
        assert!(error.contains("HTTPS_PROXY") && !error.contains("hunter2"), "{error}");
    }
}
