//! Bitnami's charts `redis`, `valkey` and `keydb` and their images, whose entrypoints write the configuration.
//!
//! Source: bitnami/containers, `rootfs/opt/bitnami/scripts` of redis, redis-sentinel, valkey and keydb.

use serde_json::Value;

use super::bitnami_start::{is_image, is_of_bitnami, makes_configuration, runs_start_script, start_script_of};
use super::facts::FlavourFacts;
use super::variable::FlagsVariable;
use super::{bitnami_library, bitnami_start};
use crate::kubernetes::{Inventory, Seen, json, text};
use crate::shell::{Known, Shape, Text};
use crate::workload::image::{image_name, tag_numbers};
use crate::workload::role::Role;
use crate::workload::start::Startup;
use crate::workload::start::entrypoint::Process;
use crate::workload::start::filesystem::Found;
use crate::workload::start::way::WayFiles;
use crate::workload::topology::Topology;

/// The flavour.
pub(crate) struct Bitnami;

/// `run.sh` reads the first line of its variable, and puts what it is given itself behind that.
pub(super) const REDIS_FLAGS: FlagsVariable = FlagsVariable {
    name: "REDIS_EXTRA_FLAGS",
    file: Some("REDIS_EXTRA_FLAGS_FILE"),
    is_one_line: true,
    is_last: false,
};

/// The same of Valkey's images.
pub(super) const VALKEY_FLAGS: FlagsVariable =
    FlagsVariable { name: "VALKEY_EXTRA_FLAGS", file: Some("VALKEY_EXTRA_FLAGS_FILE"), ..REDIS_FLAGS };

/// The same of `KeyDB`'s image.
const KEYDB_FLAGS: FlagsVariable =
    FlagsVariable { name: "KEYDB_EXTRA_FLAGS", file: Some("KEYDB_EXTRA_FLAGS_FILE"), ..REDIS_FLAGS };

/// The entrypoint and the scripts of the charts alone write here.
const OWN_FOLDERS: [&str; 3] =
    ["/opt/bitnami/redis/etc/", "/opt/bitnami/valkey/etc/", "/opt/bitnami/redis-sentinel/etc/prepare-"];

/// Whether the configuration that the entrypoint makes keeps an append-only file.
const AOF_VARIABLES: [&str; 3] = ["REDIS_AOF_ENABLED", "VALKEY_AOF_ENABLED", "KEYDB_AOF_ENABLED"];

/// The script of a replica, in the ConfigMap of a release that has any.
const REPLICA_SCRIPT: &str = "/data/start-replica.sh";

/// The chart `keydb` mounts this script into every server of a release that has replicas, and of no other.
/// Source: bitnami/charts, `bitnami/keydb/templates/health-configmap.yaml`.
const KEYDB_REPLICA_PROBE: &str = "/opt/bitnami/scripts/health/ping_readiness_master.sh";

impl FlavourFacts for Bitnami {
    fn name(&self) -> &'static str {
        "bitnami"
    }

    fn summary(&self) -> &'static str {
        "The chart bitnami/redis or bitnami/valkey."
    }

    fn is_it(&self, container: &Value, _process: &Process) -> bool {
        let image = text(container, "/image");
        is_image(image) && !image_name(image).ends_with("-cluster")
    }

    fn role_of_image(&self, image: &str) -> Option<Role> {
        match image_name(image) {
            "redis" | "valkey" | "keydb" => Some(Role::Server),
            "redis-sentinel" | "valkey-sentinel" => Some(Role::Sentinel),
            _ => None,
        }
    }

    fn role_of_script(&self, path: &str) -> Option<Role> {
        self.role_of_image(start_script_of(path)?)
    }

    fn makes_command_line(&self, process: &Process) -> bool {
        runs_start_script(process)
    }

    fn flags_variable(&self, container: &Value, process: &Process) -> Option<FlagsVariable> {
        if !makes_configuration(container, process) {
            return None;
        }
        match image_name(text(container, "/image")) {
            "redis" => Some(REDIS_FLAGS),
            "valkey" => Some(VALKEY_FLAGS),
            "keydb" => Some(KEYDB_FLAGS),
            _ => None,
        }
    }

    /// The entrypoint runs what it is given, and options are not a program.
    fn replaced_start(&self, image: &str) -> Option<&'static str> {
        if !is_image(image) {
            return None;
        }
        Some(match image_name(image) {
            "redis" | "redis-cluster" => {
                "the image's start script, which `args` replace (it takes options from REDIS_EXTRA_FLAGS)"
            }
            "valkey" | "valkey-cluster" => {
                "the image's start script, which `args` replace (it takes options from VALKEY_EXTRA_FLAGS)"
            }
            _ => "the image's start script, which `args` replace",
        })
    }

    fn own_words(&self, start: &Startup, files: &WayFiles, is_sentinel: bool) -> Option<Vec<String>> {
        bitnami_start::own_words(start, files, is_sentinel)
    }

    fn is_fresh_folder(&self, container: &Value, path: &str) -> bool {
        is_of_bitnami(container) && OWN_FOLDERS.iter().any(|folder| path.starts_with(folder))
    }

    fn shape_of_variable(&self, container: &Value, name: &str) -> Option<Shape> {
        if !is_of_bitnami(container) {
            return None;
        }
        match name {
            "REDISPORT"
            | "SERVPORT"
            | "SENTINEL_SERVICE_PORT"
            | "REDIS_MASTER_HOST"
            | "REDIS_MASTER_PORT_NUMBER"
            | "VALKEY_PRIMARY_HOST"
            | "VALKEY_PRIMARY_PORT_NUMBER" => Some(Shape::Word),
            _ if name.ends_with("PASSWORD") => Some(Shape::Field),
            _ => None,
        }
    }

    fn known_command(&self, container: &Value, name: &str, arguments: &[Text]) -> Option<Known> {
        bitnami_start::follow_link(container, name)
            .or_else(|| bitnami_library::known_command(is_of_bitnami(container), name, arguments))
    }

    /// Where no redis.conf is mounted the entrypoint writes `appendonly yes`, unless a variable says otherwise.
    fn appends_by_default(&self, start: &Startup) -> bool {
        makes_configuration(start.container, &start.process)
            && !AOF_VARIABLES.iter().any(|name| start.environment.may_hold(name))
    }

    /// The build writes `save ""` into the image's file (`postunpack.sh`), but not for Redis 6.2 and the cluster images.
    fn has_snapshots_off(&self, start: &Startup) -> bool {
        let image = text(start.container, "/image");
        let is_off = match image_name(image) {
            "redis" => tag_numbers(image).next().is_none_or(|major| major >= 7),
            name => matches!(name, "valkey" | "keydb"),
        };
        is_off && makes_configuration(start.container, &start.process)
    }

    fn data_directory(&self, start: &Startup) -> Option<String> {
        bitnami_start::data_directory(start, image_name(text(start.container, "/image")))
    }

    /// With `REDIS_SENTINEL_HOST` the script asks a Sentinel for the master.
    fn master_host(&self, start: &Startup) -> Option<String> {
        let read = |name: &str| {
            ["REDIS", "VALKEY"].iter().find_map(|product| start.environment.get(&format!("{product}_{name}")))
        };
        let is_replica = makes_configuration(start.container, &start.process)
            && matches!(read("REPLICATION_MODE"), Some("replica" | "slave"))
            && read("SENTINEL_HOST").is_none();
        is_replica.then(|| read("MASTER_HOST").or_else(|| read("PRIMARY_HOST")).unwrap_or("${…}").to_owned())
    }

    /// The image calls a lone server `master` too; the scripts of a release with replicas hold their own.
    fn topology(&self, start: &Startup) -> Option<Topology> {
        if has_keydb_replicas(start) {
            return Some(Topology::Replication);
        }
        let variables = ["REDIS_REPLICATION_MODE", "VALKEY_REPLICATION_MODE", "KEYDB_REPLICATION_MODE"];
        let mode = variables.iter().find_map(|name| start.environment.get(name))?;
        let is_replica = matches!(mode, "replica" | "slave");
        Some(if is_replica || has_replica_script(start) { Topology::Replication } else { Topology::Standalone })
    }
}

fn has_keydb_replicas(start: &Startup) -> bool {
    image_name(text(start.container, "/image")) == "keydb"
        && matches!(start.mounts.find(KEYDB_REPLICA_PROBE), Found::File(_))
}

fn has_replica_script(start: &Startup) -> bool {
    let script_at = start.process.script_at.as_ref();
    let Some(place) = script_at.filter(|place| place.object.kind == "ConfigMap") else { return false };
    match start.pod.inventory.object(&place.object) {
        Seen::Found(config_map) => json::at(config_map, REPLICA_SCRIPT).is_some(),
        Seen::Absent | Seen::Unknown(_) => false,
    }
}
