//! How an owner writes a server's memory into the files that it is deployed from.

use serde_json::Value;

use super::change::RedisChange;
use super::shortage::is_owned;
use super::template_owner::TemplateOwner;
use crate::command::FixTarget;
use crate::kubernetes::{Quantity, scalar_to_string, string_in_map};
use crate::manifests::ManifestWorkload;
use crate::patch::ownership::MEMORY_LIMIT_PATH;
use crate::policy::{DEFAULT_PROFILE, PROFILE_NAMES, Policy};
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::rules::{IGNORE, has_no_maxmemory};
use crate::workload::{
    ChartRelease, Container, Delivery, SUBCHART_HINT, find_name_of_matching_bitnami_resources_preset,
    is_from_helm_chart,
};

/// The values that a server should have, in bytes. One that is `None` stays as it is, or is left to `fix`.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Bound {
    pub(crate) limit: Option<u64>,
    pub(crate) maxmemory: Option<u64>,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Files {
    /// `None` where `fix` could not write the maxmemory.
    pub(crate) fix: Option<FixTarget>,
    /// `fix` raises a written maxmemory only together with a written limit.
    pub(super) can_raise_maxmemory: bool,
    pub(crate) chart: Option<ChartValues>,
    /// The name and the memory limit of each server's container.
    servers: Vec<(String, Option<u64>)>,
}

/// Where a known chart takes the resources of a server.
#[derive(Debug, Clone)]
pub(crate) struct ChartValues {
    name: &'static str,
    key: &'static str,
    /// The resources of a preset, which any value under `key` switches off.
    preset: Option<Value>,
}

impl Bound {
    /// Names the values for those who write them by hand.
    pub(crate) fn describe(self, restart: Option<&RedisChange>) -> String {
        let maxmemory = self.maxmemory.map(|bytes| format!("maxmemory {}", size::format_mb_rounded_up(bytes)));
        let limit =
            self.limit.map(|limit| format!(" with a memory limit and request of {}", Quantity::of_bytes(limit)));
        let annotation = restart.and_then(|restart| restart.accepting_annotation.as_ref());
        let annotation = annotation.map(|value| format!(" (and the annotation `{IGNORE}: {value}`)"));
        [maxmemory.as_deref().unwrap_or("a maxmemory"), &limit.unwrap_or_default(), &annotation.unwrap_or_default()]
            .concat()
    }
}

impl Files {
    pub(super) fn read(manifest: &ManifestWorkload, policy: &Policy, owner: Option<&TemplateOwner>) -> Self {
        let (workload, object) = (&*manifest.workload, manifest.object());
        let mut files = Self { can_raise_maxmemory: true, ..Self::default() };
        let mut has_place = !matches!(owner, Some(TemplateOwner::Terraform | TemplateOwner::Resource(_)));
        for server in workload.servers() {
            let limit = server.memory.limit_bytes();
            files.servers.push((server.name.clone(), limit));
            files.can_raise_maxmemory &= has_no_maxmemory(server)
                || is_owned(object, server, MAXMEMORY)
                || (limit.is_some() && !is_owned(object, server, MEMORY_LIMIT_PATH));
            has_place &= manifest.component().is_some() || has_place_for_maxmemory(server);
        }
        if let Some(server) = workload.servers().next().filter(|_| workload.operator.is_none())
            && let Some(release) = ChartRelease::recognise_from_workload(object, &server.name)
            && let Some(section) = release.values_section_of_server_or_sentinel(false)
        {
            let resources = server.at.key("resources").find(object);
            let preset = resources.filter(|set| find_name_of_matching_bitnami_resources_preset(set, true).is_some());
            files.chart =
                Some(ChartValues { name: release.chart.name, key: section.resources, preset: preset.cloned() });
            has_place &= section.directives.is_some();
        }
        files.fix = has_place.then(|| read_fix_target(manifest, policy, owner));
        files
    }

    /// Lists the values that give the servers this memory limit.
    pub(crate) fn list_values_for_limit(&self, limit: u64) -> Vec<String> {
        let amount = Quantity::of_bytes(limit);
        let assign = |key: &str| format!("{key}.limits.memory={amount},{key}.requests.memory={amount}");
        let Some(ChartValues { name, key, preset }) = &self.chart else {
            // Another server of the Pod may need its higher limit.
            let servers = self.servers.iter().filter(|(_, present)| *present <= Some(limit));
            return servers.map(|(name, _)| format!("container {name}: {}", assign("resources"))).collect();
        };
        let mut values = vec![assign(key)];
        if let Some(preset) = preset {
            let cpu = |kind| format!("{key}.{kind}.cpu={}", scalar_to_string(&preset[kind]["cpu"]));
            values.extend(["requests", "limits"].map(cpu));
        }
        vec![format!("values of chart {name}: {}", values.join(",")), SUBCHART_HINT.to_owned()]
    }
}

fn has_place_for_maxmemory(server: &Container) -> bool {
    let is_written = server.config.as_ref().is_some_and(|config| config.maxmemory.value().is_some());
    let has_delivery = !matches!(*server.delivery_of(MAXMEMORY), Delivery::Display(_) | Delivery::Unknown(_));
    // `fix` never writes over a value that it can't read.
    is_written || (has_no_maxmemory(server) && has_delivery)
}

fn read_fix_target(manifest: &ManifestWorkload, policy: &Policy, owner: Option<&TemplateOwner>) -> FixTarget {
    let (name, object) = (manifest.name(), manifest.written_object());
    let [release, namespace] = ["meta.helm.sh/release-name", "meta.helm.sh/release-namespace"]
        .map(|key| string_in_map(object, "/metadata/annotations", key));
    let is_other_profile = policy.name != DEFAULT_PROFILE && PROFILE_NAMES.contains(&policy.name.as_str());
    let mut target = FixTarget {
        workloads: [format!("{}/{}", name.namespace, name.name).trim_start_matches('/').to_owned()].into(),
        release: release.map(str::to_owned).zip(namespace.map(str::to_owned)),
        profile: is_other_profile.then(|| policy.name.clone()),
        // A GitOps repository usually names a chart, and does not hold it.
        allows_download: is_from_helm_chart(object) && matches!(owner, Some(TemplateOwner::GitOps(_))),
        ..FixTarget::default()
    };
    for (key, value) in object["spec"]["selector"]["matchLabels"].as_object().into_iter().flatten() {
        // Each chart would be rendered with the release's name.
        if let Some(value) = value.as_str().filter(|value| Some(*value) != release) {
            target.labels.insert(format!("{key}={value}"));
        }
    }
    target
}
