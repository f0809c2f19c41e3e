//! Bitnami's charts `redis-cluster` and `valkey-cluster` and their images, which start like those in
//! [`super::bitnami`].

use serde_json::Value;

use super::bitnami::{REDIS_FLAGS, VALKEY_FLAGS};
use super::bitnami_start;
use super::facts::FlavourFacts;
use super::variable::FlagsVariable;
use crate::kubernetes::text_at;
use crate::workload::image::{image_name, parse_tag_version_numbers};
use crate::workload::role::Role;
use crate::workload::start::Startup;
use crate::workload::start::entrypoint::ContainerProcess;
use crate::workload::topology::Topology;

/// The flavour of Bitnami's `redis-cluster` and `valkey-cluster` charts and images.
pub(crate) struct BitnamiCluster;

/// Each cluster image, its flags variable, and the first version whose start script appends that variable to the
/// command line. Older versions set the variable but never read it. Source: bitnami/containers, pull request 78628
/// (`redis-cluster`, March 2025) and issue 80647 (`valkey-cluster`, April 2025).
const FLAGS_VARIABLES_BY_IMAGE: [(&str, FlagsVariable, [u16; 3]); 2] =
    [("redis-cluster", REDIS_FLAGS, [7, 4, 3]), ("valkey-cluster", VALKEY_FLAGS, [8, 1, 2])];

impl FlavourFacts for BitnamiCluster {
    fn name(&self) -> &'static str {
        "bitnami-cluster"
    }

    fn one_sentence_description(&self) -> &'static str {
        "The chart bitnami/redis-cluster or bitnami/valkey-cluster."
    }

    fn matches_container(&self, container: &Value, _process: &ContainerProcess) -> bool {
        let image = text_at(container, "/image");
        bitnami_start::is_bitnami_image(image) && has_image_name_ending_in_cluster(image)
    }

    fn default_role_of_image(&self, image: &str) -> Option<Role> {
        matches!(image_name(image), "redis-cluster" | "valkey-cluster").then_some(Role::Server)
    }

    fn role_started_by_image_script(&self, path: &str) -> Option<Role> {
        self.default_role_of_image(bitnami_start::parse_product_name_from_run_sh_path(path)?)
    }

    fn find_extra_flags_env_variable(&self, container: &Value, process: &ContainerProcess) -> Option<FlagsVariable> {
        let (variable, is_read) = find_flags_variable_and_whether_image_reads_it(container, process)?;
        is_read.then_some(variable)
    }

    fn find_flags_variable_the_image_may_ignore(&self, start: &Startup) -> Option<&'static str> {
        let (variable, is_read) = find_flags_variable_and_whether_image_reads_it(start.container, &start.process)?;
        (!is_read).then_some(variable.name)
    }

    fn find_default_data_directory(&self, start: &Startup) -> Option<String> {
        let product = image_name(text_at(start.container, "/image")).strip_suffix("-cluster")?;
        bitnami_start::find_default_data_directory(start, product)
    }

    fn infer_topology_from_image_and_env(&self, start: &Startup) -> Option<Topology> {
        let is_cluster = has_image_name_ending_in_cluster(text_at(start.container, "/image"))
            || start.environment.declares_variable("REDIS_NODES");
        is_cluster.then_some(Topology::Cluster)
    }
}

/// Returns the cluster image's variable for extra server options, and true if this version of the image is known to
/// read it; `None` for another image, or if its entrypoint is bypassed.
fn find_flags_variable_and_whether_image_reads_it(
    container: &Value,
    process: &ContainerProcess,
) -> Option<(FlagsVariable, bool)> {
    if !bitnami_start::entrypoint_generates_config(container, process) {
        return None;
    }
    let image = text_at(container, "/image");
    let (_, variable, since) = FLAGS_VARIABLES_BY_IMAGE.into_iter().find(|(name, _, _)| *name == image_name(image))?;
    Some((variable, parse_tag_version_numbers(image).ge(since)))
}

fn has_image_name_ending_in_cluster(image: &str) -> bool {
    image_name(image).ends_with("-cluster")
}
