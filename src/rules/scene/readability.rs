//! Decides whether a new server can read the old server's files, by their RDB format and by the modules that they need.

use super::lists::Scene;
use super::scripts::Commands;
use super::ways::{StartVariant, Written};
use crate::kubernetes::list;
use crate::redis::{Numbers, Product, release_of};
use crate::rules::info::Door;
use crate::workload::{Container, Persistence, split_image};

/// The first RDB format version that is specific to Valkey. Redis can't read this version or later ones.
const VALKEY_FORMAT: u16 = 80;
/// The last RDB format version that both Redis and Valkey can read.
const SHARED_FORMAT: u16 = 11;

type Release = (Product, Numbers);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Readability {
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
    pub(crate) fn find_readability(&self, server: &Container) -> Option<Readability> {
        let (old_server, persistence) = self.predecessor_with_data(server)?;
        if !writes_rdb(old_server, persistence) {
            return Some(Readability::Readable);
        }
        match self.compare_formats(old_server, server) {
            refused @ Readability::RefusedFormat { .. } => Some(refused),
            other => Some(self.compare_modules(old_server, server).unwrap_or(other)),
        }
    }

    fn compare_formats(&self, old_server: &Container, server: &Container) -> Readability {
        // The same image name and tag in another registry is the same release.
        if old_server.image.rsplit('/').next() == server.image.rsplit('/').next() {
            return Readability::Readable;
        }
        let (Some(old), Some(new)) = (known_release(self, old_server), known_release(self, server)) else {
            return Readability::Unknown;
        };
        let (Some((written, may_be_written)), Some((read, _))) = (formats_of(old), formats_of(new)) else {
            return Readability::Unknown;
        };
        if refuses_format(old, new) {
            return if may_be_relaxed(server, new) {
                Readability::Unknown
            } else {
                Readability::RefusedFormat { old, new, written }
            };
        }
        if is_unreleased(new) && old.1.major != new.1.major {
            return Readability::Unknown;
        }
        // A tag without a minor version refers to the newest minor version.
        let [old_version, new_version] =
            [old, new].map(|(_, numbers)| (numbers.major, numbers.minor.unwrap_or(u16::MAX)));
        let is_upgrade = old.0 == new.0 && old_version <= new_version;
        if may_be_written <= read || is_upgrade { Readability::Readable } else { Readability::Unknown }
    }

    fn compare_modules(&self, old_server: &Container, server: &Container) -> Option<Readability> {
        let old_bundle = self.old_scene()?.find_bundle(old_server);
        let new_bundle = self.find_bundle(server);
        let new_release = known_release(self, server);
        // The images of Redis 8 have most modules of Redis Stack.
        let lacks_own = new_release.is_some_and(|(product, numbers)| product != Product::Redis || numbers.major < 8);
        let is_bare = new_bundle.is_none() && lacks_own;
        let has_fewer = match old_bundle {
            Some(Bundle::Stack) if is_bare && count_modules(server) == Some(0) => return Some(Readability::NoModules),
            // Redis Stack 7 has dropped the graph module.
            Some(Bundle::Stack) if new_bundle == old_bundle => {
                known_release(self, old_server)?.1.major < 7 && new_release?.1.major >= 7
            }
            Some(_) => new_bundle != old_bundle,
            None => is_bare && count_modules(server)? < count_modules(old_server)?,
        };
        has_fewer.then_some(Readability::FewerModules)
    }

    /// Returns the bundle of modules that a server's image loads, such as Redis Stack.
    fn find_bundle(&self, server: &Container) -> Option<Bundle> {
        let has = |field: &str| !list(self.container(server), field).is_empty();
        let (bundle, has_own_start) = match split_image(&server.image).0.rsplit('/').next()? {
            "redis-stack" | "redis-stack-server" => (Bundle::Stack, has("/command") || has("/args")),
            "valkey-bundle" => (Bundle::Valkey, has("/command")),
            _ => return None,
        };
        (!has_own_start || self.may_load_modules(server)).then_some(bundle)
    }

    /// Returns false if the container's own command certainly starts the server without modules.
    pub(crate) fn may_load_modules(&self, server: &Container) -> bool {
        let names_program = !list(self.container(server), "/command").is_empty();
        let own_starts = ["entrypoint.sh", "redis-stack-server", "loadmodule", "module load"];
        self.operator_kind().is_some()
            || StartVariant::all(server)
                .any(|variant| variant.lines("loadmodule").is_none_or(|mut lines| lines.next().is_some()))
            || (names_program
                && StartVariant::all(server).any(|variant| variant.is_scripted_by_image(self.container(server))))
            || !self.scripts(Commands::All).lack(&own_starts)
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Bundle {
    Stack,
    Valkey,
}

fn count_modules(server: &Container) -> Option<usize> {
    Some(StartVariant::all(server).next()?.lines("loadmodule")?.count())
}

/// Returns the release in the image's tag. A digest may point to another release than the tag, so the tag of an image
/// with a digest is trusted only in files, and never causes a denial.
fn known_release(scene: &Scene, server: &Container) -> Option<Release> {
    match server.image.split_once('@') {
        None => release_of(&server.image),
        Some((tagged, _)) if scene.context().door == Door::Files => release_of(tagged),
        Some(_) => None,
    }
}

/// Returns true if the new release is known to refuse the RDB format that the old one writes.
pub(crate) fn refuses_format(old: Release, new: Release) -> bool {
    let (Some((written, _)), Some((_, may_be_read))) = (formats_of(old), formats_of(new)) else { return false };
    let is_foreign = new.0 == Product::Valkey && (SHARED_FORMAT + 1..VALKEY_FORMAT).contains(&written);
    written > may_be_read || is_foreign
}

/// Returns true for a major version that is newer than all known ones.
fn is_unreleased((product, numbers): Release) -> bool {
    matches!((product, numbers.major), (Product::Redis, 9..) | (Product::Valkey, 10..))
}

/// Returns the oldest and the newest RDB format version that a release may write.
fn formats_of((product, numbers): Release) -> Option<(u16, u16)> {
    const LAST_OF_REDIS: u16 = VALKEY_FORMAT - 1;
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
        (Product::Valkey, 9, Some(0 | 1)) => (VALKEY_FORMAT, VALKEY_FORMAT),
        (Product::Valkey, 9, Some(2)) => (81, 81),
        (Product::Valkey, 9, None) => (VALKEY_FORMAT, u16::MAX),
        (Product::Valkey, 9.., _) => (81, u16::MAX),
        _ => return None,
    })
}

/// Returns true if the server's files use the RDB format. An append-only file without an RDB preamble contains only
/// commands.
fn writes_rdb(server: &Container, persistence: Persistence) -> bool {
    persistence == Persistence::Rdb
        || StartVariant::all(server).all(|variant| {
            let preamble = variant.value("aof-use-rdb-preamble");
            preamble == Written::Unset || preamble.is("yes")
        })
}

fn may_be_relaxed(server: &Container, (product, _): Release) -> bool {
    product == Product::Valkey
        && StartVariant::all(server).any(|variant| {
            let check = variant.value("rdb-version-check");
            check != Written::Unset && !check.is("strict")
        })
}
