//! Probes that a service mesh has redirected to its sidecar, which then probes the server with its own timeout.
//!
//! Sources: Istio, "Health Checking of Istio Services"; Kuma's application probe proxy; Open Service Mesh's injector;
//! consul-k8s, `transparent-proxy-overwrite-probes`.

use serde_json::Value;

use super::model::Container;
use super::probe_timeout::{InnerTimeout, TimeoutPlace};
use super::probes::Probe;
use crate::kubernetes::{Pointer, array_at, json, text_at};

const ISTIO: &str = "Istio";
const KUMA: &str = "Kuma";

/// The environment variable of Istio's sidecar that contains the original probes as JSON, keyed by their new paths.
const ISTIO_PROBES: &str = "ISTIO_KUBE_APP_PROBERS";
/// The largest value of `ISTIO_PROBES` that is parsed, in bytes. The work budget does not cover this parsing.
const MAX_BYTES: usize = 16 << 10;
/// The HTTP header in which the service mesh Kuma keeps the original timeout of a probe that it rewrote.
const KUMA_TIMEOUT: &str = "x-kuma-probes-timeout";

impl Probe {
    /// Returns the name of the service mesh that has rewritten this probe, if any.
    pub(crate) fn find_service_mesh_that_rewrote_probe(&self) -> Option<&'static str> {
        let get = json::at(&self.declared, "/httpGet")?;
        let first = text_at(get, "/path").split('/').nth(1).unwrap_or_default();
        match (first, get.get("port").and_then(Value::as_u64)) {
            ("app-health", _) | (_, Some(15020)) => Some(ISTIO),
            ("tcp" | "grpc", _) => Some(KUMA),
            (port, _) if port.parse::<u16>().is_ok() => Some(KUMA),
            (_, Some(15901..=15904)) => Some("Open Service Mesh"),
            (_, Some(20300..=20599)) => Some("Consul"),
            _ => None,
        }
    }
}

/// Sets `Probe::inner` of each probe that Istio or Kuma redirected to its sidecar to the timeout with which that
/// sidecar probes the server, or to `None` if the timeout can't be read.
pub(super) fn add_mesh_timeouts_to_probes(containers: &mut [Container], object: &Value) {
    if !containers
        .iter()
        .flat_map(|container| container.probes.declared())
        .any(|(_, probe)| probe.find_service_mesh_that_rewrote_probe().is_some())
    {
        return;
    }
    let istio = read_probes_saved_by_istio_and_env_pointer(containers, object);
    for Container { probes, .. } in containers {
        for probe in [&mut probes.liveness, &mut probes.readiness, &mut probes.startup].into_iter().flatten() {
            let mesh_timeout = match probe.find_service_mesh_that_rewrote_probe() {
                Some(ISTIO) => istio
                    .as_ref()
                    .and_then(|(originals, at)| read_istio_timeout_seconds_and_pointer(probe, originals, at)),
                Some(KUMA) => read_kuma_timeout_seconds_and_pointer(probe),
                _ => continue,
            };
            probe.inner = mesh_timeout.map(|(seconds, at)| InnerTimeout {
                seconds,
                place: TimeoutPlace::Field { at, before: String::new(), after: String::new() },
            });
        }
    }
}

/// Returns the JSON in which Istio saved the probes before it rewrote them, and the path of the environment variable
/// that contains it; `None` if the variable is absent, too large or invalid.
fn read_probes_saved_by_istio_and_env_pointer(containers: &[Container], object: &Value) -> Option<(Value, Pointer)> {
    for container in containers {
        let variables = array_at(container.at.find(object)?, "/env");
        let Some(index) = variables.iter().position(|entry| text_at(entry, "/name") == ISTIO_PROBES) else { continue };
        let value =
            variables.get(index).map(|entry| text_at(entry, "/value")).filter(|value| value.len() <= MAX_BYTES)?;
        return Some((serde_json::from_str(value).ok()?, container.at.join("env").key(index).key("value")));
    }
    None
}

fn read_istio_timeout_seconds_and_pointer(
    probe: &Probe,
    original_probes: &Value,
    variable_at: &Pointer,
) -> Option<(i64, Pointer)> {
    let seconds = original_probes.get(text_at(&probe.declared, "/httpGet/path"))?.get("timeoutSeconds")?.as_i64()?;
    (seconds > 0).then(|| (seconds, variable_at.clone()))
}

fn read_kuma_timeout_seconds_and_pointer(probe: &Probe) -> Option<(i64, Pointer)> {
    let mut headers = array_at(&probe.declared, "/httpGet/httpHeaders").iter();
    let header = headers.find(|header| text_at(header, "/name").eq_ignore_ascii_case(KUMA_TIMEOUT));
    let seconds = match header {
        Some(header) => text_at(header, "/value").parse::<u16>().ok()?,
        // Without the header, Kuma's probe proxy waits one second. An HTTP probe may instead go through Kuma's older
        // listener, which has no such timeout.
        None if text_at(&probe.declared, "/httpGet/path").starts_with("/tcp/") => 1,
        None => return None,
    };
    Some((seconds.into(), probe.at.join("httpGet/httpHeaders")))
}
