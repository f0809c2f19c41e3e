//! The naming conventions that charts and users follow for the Services of one Redis.

use super::lists::Scene;
use crate::kubernetes::{Kind, ObjectRef, text_at};

const PRODUCTS: [&str; 3] = ["", "redis", "valkey"];
const ENDINGS: [&str; 6] = ["", "master", "primary", "headless", "service", "svc"];

/// Strips the trailing product and role words from a name: `cart-redis-master` becomes `cart`, and `redis` becomes
/// empty.
pub(crate) fn strip_product_and_role_suffixes(mut name: &str) -> &str {
    while !name.is_empty() {
        let (rest, last) = name.rsplit_once('-').unwrap_or(("", name));
        if !PRODUCTS.contains(&last) && !ENDINGS.contains(&last) && last != "deployment" {
            break;
        }
        name = rest;
    }
    name
}

/// Lists the names that a Service may have had under another chart.
pub(crate) fn list_service_name_variants(service_name: &str) -> Vec<String> {
    let mut names = Vec::new();
    for product in PRODUCTS {
        for ending in ENDINGS {
            let words: Vec<&str> = [strip_product_and_role_suffixes(service_name), product, ending]
                .into_iter()
                .filter(|word| !word.is_empty())
                .collect();
            names.push(words.join("-"));
        }
    }
    names.retain(|name| name != service_name && !ENDINGS.contains(&name.as_str()));
    names
}

impl Scene<'_> {
    /// Returns true if a known custom resource or Flux `HelmRelease` may create a Service of this name, or the Pods
    /// behind it.
    pub(crate) fn operator_or_flux_may_create_service(&self, service_name: &str) -> bool {
        let kinds = Kind::all().iter().filter(|kind| kind.is_redis_operator_custom_resource());
        let mut resources = kinds.flat_map(|kind| self.list_in_own_namespace(kind).unwrap_or_default());
        if resources.any(|resource| service_name.contains(text_at(resource, "/metadata/name"))) {
            return true;
        }
        let beginnings = service_name.match_indices('-').filter_map(|(end, _)| service_name.get(..end));
        for name in beginnings.chain([service_name]) {
            for version in ["v2", "v2beta2", "v2beta1"] {
                let version = format!("helm.toolkit.fluxcd.io/{version}");
                let release = ObjectRef::new(&version, "HelmRelease", &self.workload().object.namespace, name);
                if self.inventory().object(&release).found().is_some() {
                    return true;
                }
            }
        }
        false
    }
}
