//! Decides whether a new server can read the old server's files, by their RDB format and by the modules that they need.

use super::lists::Scene;
use super::scripts::CommandScope;
use super::ways::{ConfiguredValue, StartVariant};
use crate::kubernetes::array_at;
use crate::redis::{Product, TagVersion, parse_image_version_if_publisher_is_known};
use crate::rules::define::door::Door;
use crate::workload::{Container, Persistence, split_repository_and_tag};

/// The first RDB format version that is specific to Valkey. Redis can't read this version or later ones.
const FIRST_VALKEY_RDB_FORMAT: u16 = 80;
/// The last RDB format version that both Redis and Valkey can read.
const LAST_SHARED_RDB_FORMAT: u16 = 11;

type Release = (Product, TagVersion);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum DataCompatibility {
    Readable,
    /// The RDB format of one of the images is unknown.
    Unknown,
    /// The new server refuses the RDB format that the old server has written.
    RefusedFormat {
        old: Release,
        new: Release,
        written: u16,
    },
    /// Redis Stack has written the files, and the new server has no modules.
    NoModules,
    /// The new server may lack a module that the old server loaded.
    FewerModules,
}

impl Scene<'_> {
    /// Checks whether the server can read the files from before the update; `None` if the server inherits no files.
    pub(crate) fn check_old_data_compatibility(&self, server: &Container) -> Option<DataCompatibility> {
        let (old_server, persistence) = self.find_old_server_with_inherited_files(server)?;
        if !writes_rdb_format(old_server, persistence) {
            return Some(DataCompatibility::Readable);
        }
        match self.compare_rdb_formats(old_server, server) {
            refused @ DataCompatibility::RefusedFormat { .. } => Some(refused),
            other => Some(self.compare_loaded_modules(old_server, server).unwrap_or(other)),
        }
    }

    fn compare_rdb_formats(&self, old_server: &Container, server: &Container) -> DataCompatibility {
        // The same image name and tag in another registry is the same release.
        if old_server.image.rsplit('/').next() == server.image.rsplit('/').next() {
            return DataCompatibility::Readable;
        }
        let (Some(old), Some(new)) =
            (release_from_trusted_tag(self, old_server), release_from_trusted_tag(self, server))
        else {
            return DataCompatibility::Unknown;
        };
        let (Some((written, may_be_written)), Some((read, _))) = (rdb_format_range(old), rdb_format_range(new)) else {
            return DataCompatibility::Unknown;
        };
        if new_release_refuses_old_rdb_format(old, new) {
            return if may_relax_rdb_version_check(server, new) {
                DataCompatibility::Unknown
            } else {
                DataCompatibility::RefusedFormat { old, new, written }
            };
        }
        if is_newer_than_known_major_versions(new) && old.1.major != new.1.major {
            return DataCompatibility::Unknown;
        }
        // A tag without a minor version refers to the newest minor version.
        let [old_version, new_version] =
            [old, new].map(|(_, numbers)| (numbers.major, numbers.minor.unwrap_or(u16::MAX)));
        let is_upgrade = old.0 == new.0 && old_version <= new_version;
        if may_be_written <= read || is_upgrade { DataCompatibility::Readable } else { DataCompatibility::Unknown }
    }

    fn compare_loaded_modules(&self, old_server: &Container, server: &Container) -> Option<DataCompatibility> {
        let old_bundle = self.scene_before_change()?.find_module_bundle(old_server);
        let new_bundle = self.find_module_bundle(server);
        let new_release = release_from_trusted_tag(self, server);
        // The images of Redis 8 have most modules of Redis Stack.
        let lacks_own = new_release.is_some_and(|(product, numbers)| product != Product::Redis || numbers.major < 8);
        let is_bare = new_bundle.is_none() && lacks_own;
        let has_fewer = match old_bundle {
            Some(ModuleBundle::Stack) if is_bare && count_loadmodule_lines(server) == Some(0) => {
                return Some(DataCompatibility::NoModules);
            }
            // Redis Stack 7 has dropped the graph module.
            Some(ModuleBundle::Stack) if new_bundle == old_bundle => {
                release_from_trusted_tag(self, old_server)?.1.major < 7 && new_release?.1.major >= 7
            }
            Some(_) => new_bundle != old_bundle,
            None => is_bare && count_loadmodule_lines(server)? < count_loadmodule_lines(old_server)?,
        };
        has_fewer.then_some(DataCompatibility::FewerModules)
    }

    /// Returns the bundle of modules that a server's image loads, such as Redis Stack.
    fn find_module_bundle(&self, server: &Container) -> Option<ModuleBundle> {
        let has = |field: &str| !array_at(self.container_json(server), field).is_empty();
        let (bundle, has_own_start) = match split_repository_and_tag(&server.image).0.rsplit('/').next()? {
            "redis-stack" | "redis-stack-server" => (ModuleBundle::Stack, has("/command") || has("/args")),
            "valkey-bundle" => (ModuleBundle::Valkey, has("/command")),
            _ => return None,
        };
        (!has_own_start || self.may_load_modules(server)).then_some(bundle)
    }

    /// Returns false if the container's own command certainly starts the server without modules.
    pub(crate) fn may_load_modules(&self, server: &Container) -> bool {
        let names_program = !array_at(self.container_json(server), "/command").is_empty();
        let own_starts = ["entrypoint.sh", "redis-stack-server", "loadmodule", "module load"];
        self.custom_resource_kind().is_some()
            || StartVariant::list_for_container(server)
                .any(|variant| variant.directive_lines("loadmodule").is_none_or(|mut lines| lines.next().is_some()))
            || (names_program
                && StartVariant::list_for_container(server)
                    .any(|variant| variant.is_started_by_image_script(self.container_json(server))))
            || !self.script_text(CommandScope::All).certainly_lacks_all(&own_starts)
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum ModuleBundle {
    Stack,
    Valkey,
}

fn count_loadmodule_lines(server: &Container) -> Option<usize> {
    Some(StartVariant::list_for_container(server).next()?.directive_lines("loadmodule")?.count())
}

/// Returns the release in the image's tag. A digest may point to another release than the tag, so the tag of an image
/// with a digest is trusted only in files, and never causes a denial.
fn release_from_trusted_tag(scene: &Scene, server: &Container) -> Option<Release> {
    match server.image.split_once('@') {
        None => parse_image_version_if_publisher_is_known(&server.image),
        Some((tagged, _)) if scene.context().door == Door::Files => parse_image_version_if_publisher_is_known(tagged),
        Some(_) => None,
    }
}

/// Returns true if the new release is known to refuse the RDB format that the old one writes.
pub(crate) fn new_release_refuses_old_rdb_format(old: Release, new: Release) -> bool {
    let (Some((written, _)), Some((_, may_be_read))) = (rdb_format_range(old), rdb_format_range(new)) else {
        return false;
    };
    let is_foreign =
        new.0 == Product::Valkey && (LAST_SHARED_RDB_FORMAT + 1..FIRST_VALKEY_RDB_FORMAT).contains(&written);
    written > may_be_read || is_foreign
}

/// Returns true for a major version that is newer than all known ones.
fn is_newer_than_known_major_versions((product, numbers): Release) -> bool {
    matches!((product, numbers.major), (Product::Redis, 9..) | (Product::Valkey, 10..))
}

/// Returns the oldest and the newest RDB format version that a release may write.
fn rdb_format_range((product, numbers): Release) -> Option<(u16, u16)> {
    const LAST_OF_REDIS: u16 = FIRST_VALKEY_RDB_FORMAT - 1;
    Some(match (product, numbers.major, numbers.minor) {
        (Product::Redis, 4, _) => (8, 8),
        (Product::Redis | Product::KeyDb, 5 | 6, _) => (9, 9),
        (Product::Redis, 7, Some(0)) => (10, 10),
        (Product::Redis, 7, Some(2)) | (Product::Valkey, 7 | 8, _) => (11, 11),
        (Product::Redis, 7, Some(4) | None) | (Product::Redis, 8, Some(0 | 2 | 4)) => (12, 12),
        (Product::Redis, 8, Some(6)) => (13, 13),
        (Product::Redis, 8, Some(8)) => (14, 14),
        (Product::Redis, 8, None) => (12, LAST_OF_REDIS),
        (Product::Redis, 8, Some(9)) => (14, 15),
        (Product::Redis, 8, Some(10)) => (15, 15),
        (Product::Redis, 8, Some(11)) => (15, 17),
        (Product::Redis, 8, Some(12)) => (17, 17),
        (Product::Redis, 8, Some(13..)) | (Product::Redis, 9.., _) => (17, LAST_OF_REDIS),
        (Product::Valkey, 9, Some(0 | 1)) => (FIRST_VALKEY_RDB_FORMAT, FIRST_VALKEY_RDB_FORMAT),
        (Product::Valkey, 9, Some(2)) => (81, 81),
        (Product::Valkey, 9, None) => (FIRST_VALKEY_RDB_FORMAT, u16::MAX),
        (Product::Valkey, 9.., _) => (81, u16::MAX),
        _ => return None,
    })
}

/// Returns true if the server's files use the RDB format. An append-only file without an RDB preamble contains only
/// commands.
fn writes_rdb_format(server: &Container, persistence: Persistence) -> bool {
    persistence == Persistence::Rdb
        || StartVariant::list_for_container(server).all(|variant| {
            let preamble = variant.directive_value("aof-use-rdb-preamble");
            preamble == ConfiguredValue::Unset || preamble.equals_ignoring_case("yes")
        })
}

fn may_relax_rdb_version_check(server: &Container, (product, _): Release) -> bool {
    product == Product::Valkey
        && StartVariant::list_for_container(server).any(|variant| {
            let check = variant.directive_value("rdb-version-check");
            check != ConfiguredValue::Unset && !check.equals_ignoring_case("strict")
        })
}
