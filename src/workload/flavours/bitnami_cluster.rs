//! Bitnami's charts `redis-cluster` and `valkey-cluster` and their images, which start like those in
//! [`super::bitnami`].

use serde_json::Value;

use super::bitnami::{REDIS_FLAGS, VALKEY_FLAGS};
use super::bitnami_start;
use super::facts::FlavourFacts;
use super::variable::FlagsVariable;
use crate::kubernetes::text;
use crate::workload::image::{image_name, tag_numbers};
use crate::workload::role::Role;
use crate::workload::start::Startup;
use crate::workload::start::entrypoint::Process;
use crate::workload::topology::Topology;

/// The flavour of Bitnami's `redis-cluster` and `valkey-cluster` charts and images.
pub(crate) struct BitnamiCluster;

/// Each cluster image, its flags variable, and the first version whose start script appends that variable to the
/// command line. Older versions set the variable but never read it. Source: bitnami/containers, pull request 78628
/// (`redis-cluster`, March 2025) and issue 80647 (`valkey-cluster`, April 2025).
const FLAGS: [(&str, FlagsVariable, [u16; 3]); 2] =
    [("redis-cluster", REDIS_FLAGS, [7, 4, 3]), ("valkey-cluster", VALKEY_FLAGS, [8, 1, 2])];

impl FlavourFacts for BitnamiCluster {
    fn name(&self) -> &'static str {
        "bitnami-cluster"
    }

    fn summary(&self) -> &'static str {
        "The chart bitnami/redis-cluster or bitnami/valkey-cluster."
    }

    fn is_it(&self, container: &Value, _process: &Process) -> bool {
        let image = text(container, "/image");
        bitnami_start::is_image(image) && is_cluster_image(image)
    }

    fn role_of_image(&self, image: &str) -> Option<Role> {
        matches!(image_name(image), "redis-cluster" | "valkey-cluster").then_some(Role::Server)
    }

    fn role_of_script(&self, path: &str) -> Option<Role> {
        self.role_of_image(bitnami_start::start_script_of(path)?)
    }

    fn flags_variable(&self, container: &Value, process: &Process) -> Option<FlagsVariable> {
        let (variable, is_read) = flags_of_image(container, process)?;
        is_read.then_some(variable)
    }

    fn doubtful_flags_variable(&self, start: &Startup) -> Option<&'static str> {
        let (variable, is_read) = flags_of_image(start.container, &start.process)?;
        (!is_read).then_some(variable.name)
    }

    fn data_directory(&self, start: &Startup) -> Option<String> {
        let product = image_name(text(start.container, "/image")).strip_suffix("-cluster")?;
        bitnami_start::data_directory(start, product)
    }

    fn topology(&self, start: &Startup) -> Option<Topology> {
        let is_cluster =
            is_cluster_image(text(start.container, "/image")) || start.environment.contains_key("REDIS_NODES");
        is_cluster.then_some(Topology::Cluster)
    }
}

/// Returns the image's flags variable, and true if this version of the image is known to read it.
fn flags_of_image(container: &Value, process: &Process) -> Option<(FlagsVariable, bool)> {
    if !bitnami_start::makes_configuration(container, process) {
        return None;
    }
    let image = text(container, "/image");
    let (_, variable, since) = FLAGS.into_iter().find(|(name, _, _)| *name == image_name(image))?;
    Some((variable, tag_numbers(image).ge(since)))
}

fn is_cluster_image(image: &str) -> bool {
    image_name(image).ends_with("-cluster")
}
