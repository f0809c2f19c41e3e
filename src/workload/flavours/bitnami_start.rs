//! Models how the entrypoint of Bitnami's images builds the configuration from mounted files and environment variables.
//!
//! Source: bitnami/containers, `rootfs/opt/bitnami/scripts` of redis and valkey: `entrypoint.sh`, `run.sh`,
//! `redis-env.sh` and, in `libredis.sh`, `redis_configure_default`. The cluster images call the same function, and
//! keydb's scripts are similar.

use serde_json::Value;

use super::bitnami_library::is_truthy_value;
use super::variable::read_file_or_env_value_within_budget;
use crate::kubernetes::{array_at, text_at};
use crate::redis::is_official_image;
use crate::shell::{ImageCommandBehaviour, PartialText, PathEntry, base_name};
use crate::workload::image::image_name;
use crate::workload::mount_paths::mount_path;
use crate::workload::start::Startup;
use crate::workload::start::entrypoint::ContainerProcess;
use crate::workload::start::way::{FilesAtStart, format_with_placeholders};

/// The script that a Bitnami image runs by default. The script's folder names the product that it starts.
const START_SCRIPT: &str = "/run.sh";

/// The paths from which Bitnami's entrypoint copies a mounted configuration file unchanged. It then ignores variables
/// such as `REDIS_AOF_ENABLED`.
const COPIED_FILES: [&str; 3] = [
    "/opt/bitnami/redis/mounted-etc/redis.conf",
    "/opt/bitnami/valkey/mounted-etc/valkey.conf",
    "/opt/bitnami/keydb/mounted-etc/keydb.conf",
];

/// The paths at which the entrypoint edits and extends a mounted configuration file.
const CHANGED_FILES: [&str; 5] = [
    "/opt/bitnami/redis/etc/redis.conf",
    "/opt/bitnami/redis/etc/redis-default.conf",
    "/opt/bitnami/valkey/etc/valkey.conf",
    "/opt/bitnami/valkey/etc/valkey-default.conf",
    "/opt/bitnami/keydb/etc/keydb.conf",
];

const SENTINEL_FILES: [&str; 2] =
    ["/opt/bitnami/redis-sentinel/mounted-etc/sentinel.conf", "/opt/bitnami/redis-sentinel/etc/sentinel.conf"];

/// Returns true if the image reference contains `bitnami`.
pub(super) fn is_bitnami_image(image: &str) -> bool {
    image.contains("bitnami")
}

/// Returns true if a container runs a Bitnami image. A mirror is recognised by a volume mounted below `/opt/bitnami/`.
pub(super) fn is_bitnami_container(container: &Value) -> bool {
    is_bitnami_image(text_at(container, "/image")) || has_mount_below(container, "/opt/bitnami/")
}

fn has_mount_below(container: &Value, folder: &str) -> bool {
    array_at(container, "/volumeMounts").iter().any(|mount| mount_path(mount).starts_with(folder))
}

/// Returns the product that a Bitnami start script runs, such as `redis` for `/opt/bitnami/scripts/redis/run.sh`.
pub(super) fn parse_product_name_from_run_sh_path(path: &str) -> Option<&str> {
    path.strip_suffix(START_SCRIPT).map(base_name)
}

/// Returns the effect of running `/run.sh` (it starts the server) or `/entrypoint.sh` (it runs its arguments) in a
/// Bitnami image; otherwise `None`. Old images had the scripts at these paths, and later images keep symbolic links.
pub(super) fn find_effect_of_top_level_run_sh_or_entrypoint_sh(
    container: &Value,
    path: &str,
) -> Option<ImageCommandBehaviour> {
    if !matches!(path, START_SCRIPT | "/entrypoint.sh")
        || !is_bitnami_container(container)
        || has_mount_below(container, path)
    {
        return None;
    }
    let script = match image_name(text_at(container, "/image")) {
        "redis" => "/opt/bitnami/scripts/redis/run.sh",
        "redis-sentinel" => "/opt/bitnami/scripts/redis-sentinel/run.sh",
        "valkey" => "/opt/bitnami/scripts/valkey/run.sh",
        _ => return None,
    };
    Some(if path == START_SCRIPT {
        ImageCommandBehaviour::RunsServer(script)
    } else {
        ImageCommandBehaviour::RunsArguments(1)
    })
}

pub(super) fn runs_bitnami_start_script(process: &ContainerProcess) -> bool {
    process.unknown_programs.iter().chain(&process.argv).any(|path| path.ends_with(START_SCRIPT))
}

/// Returns true if Bitnami's entrypoint generates the configuration: the container has no command or arguments, or runs
/// the start script.
pub(super) fn entrypoint_generates_config(container: &Value, process: &ContainerProcess) -> bool {
    let is_bare = process.argv.is_empty() && !process.is_scripted;
    (is_bitnami_image(text_at(container, "/image")) && is_bare) || runs_bitnami_start_script(process)
}

/// Returns the `dir` that the image build writes into the default redis.conf. `REDIS_DATA_DIR` does not change `dir`:
/// the start script only creates that folder.
pub(super) fn find_default_data_directory(start: &Startup, product: &str) -> Option<String> {
    let is_known =
        is_bitnami_image(text_at(start.container, "/image")) && matches!(product, "redis" | "valkey" | "keydb");
    (is_known && entrypoint_generates_config(start.container, &start.process))
        .then(|| format!("/bitnami/{product}/data"))
}

/// Returns the configuration that Bitnami's start script gives a server or Sentinel, as command-line arguments: the
/// file, followed by the directives that the script writes into it. `None` if the container does not run a Bitnami
/// image.
pub(super) fn list_server_arguments_equivalent_to_start_script(
    start: &Startup,
    files: &FilesAtStart,
    is_sentinel: bool,
) -> Option<Vec<String>> {
    if !is_bitnami_container(start.container) || is_official_image(text_at(start.container, "/image")) {
        return None;
    }
    let find = |paths: &[&str]| paths.iter().find(|path| files.may_have_file(path)).map(|path| (*path).to_owned());
    if is_sentinel {
        return Some(find(&SENTINEL_FILES).into_iter().collect());
    }
    if let Some(copied) = find(&COPIED_FILES) {
        return Some(vec![copied]);
    }
    let mut words: Vec<String> = find(&CHANGED_FILES).into_iter().collect();
    let variables = BitnamiEnvVariables::for_container(start, files);
    if entrypoint_generates_config(start.container, &start.process) {
        words.extend(variables.list_persistence_arguments());
    }
    words.extend(variables.list_arguments_to_include_overrides_file());
    Some(words)
}

/// Reads the environment variables of one Bitnami product: `REDIS_…`, `VALKEY_…` or `KEYDB_…`.
struct BitnamiEnvVariables<'v> {
    start: &'v Startup<'v>,
    files: &'v FilesAtStart<'v, 'v, 'v>,
    product: &'static str,
}

impl<'v> BitnamiEnvVariables<'v> {
    fn for_container(start: &'v Startup<'v>, files: &'v FilesAtStart<'v, 'v, 'v>) -> Self {
        let name = image_name(text_at(start.container, "/image"));
        let product = ["valkey", "keydb"].into_iter().find(|product| {
            name.starts_with(product) || has_mount_below(start.container, &format!("/opt/bitnami/{product}/"))
        });
        Self { start, files, product: product.unwrap_or("redis") }
    }

    /// Returns the non-empty value of the variable `<PRODUCT>_<name>`. The value may come from a file that
    /// `<PRODUCT>_<name>_FILE` names.
    fn get_non_empty_value_by_unprefixed_name(&self, name: &str) -> Option<PartialText> {
        let name = format!("{}_{name}", self.product.to_ascii_uppercase());
        let value = read_file_or_env_value_within_budget(self.start, self.files, &name, Some(&format!("{name}_FILE")))?;
        (!value.is_empty()).then_some(value)
    }

    /// Returns the `--appendonly` and `--save` arguments that variables such as `REDIS_AOF_ENABLED` and
    /// `REDIS_RDB_POLICY` imply. Without a variable, the append-only file is
    /// [on](super::facts::FlavourFacts::enables_aof_by_default).
    fn list_persistence_arguments(&self) -> Vec<String> {
        let mut words = Vec::new();
        let mut add = |option: &str, value: &str| words.extend([option.to_owned(), value.to_owned()]);
        if let Some(value) = self.get_non_empty_value_by_unprefixed_name("AOF_ENABLED") {
            add("--appendonly", &format_with_placeholders(&value));
        }
        let Some(policy) = self.get_non_empty_value_by_unprefixed_name("RDB_POLICY") else {
            let is_disabled = self.get_non_empty_value_by_unprefixed_name("RDB_POLICY_DISABLED");
            match is_disabled.as_ref().map(|value| (value, value.as_known_str())) {
                Some((_, Some(value))) if is_truthy_value(value) => add("--save", ""),
                Some((value, None)) => add("--save", &format_with_placeholders(value)),
                Some((_, Some(_))) | None => {}
            }
            return words;
        };
        let Some(policy) = policy.as_known_str() else {
            add("--save", &format_with_placeholders(&policy));
            return words;
        };
        // `REDIS_RDB_POLICY` lists save points as `seconds#changes`, such as `900#1 60#1000`.
        for point in policy.split_whitespace() {
            words.push("--save".to_owned());
            words.extend(point.split('#').map(str::to_owned));
        }
        words
    }

    /// Returns the `--include` arguments for Bitnami's `overrides.conf`, or the file that `REDIS_OVERRIDES_FILE` names,
    /// which is loaded last; empty if that file does not exist.
    fn list_arguments_to_include_overrides_file(&self) -> Vec<String> {
        let named =
            self.get_non_empty_value_by_unprefixed_name("OVERRIDES_FILE").map(|path| format_with_placeholders(&path));
        let is_there = match &named {
            // If a variable names the file and the path can't be inspected, the file may exist.
            Some(path) => !matches!(self.files.look_up_path(path), PathEntry::Missing | PathEntry::Folder),
            None => self.files.may_have_file(&self.default_overrides_file_path()),
        };
        let path = named.unwrap_or_else(|| self.default_overrides_file_path());
        if is_there { vec!["--include".to_owned(), path] } else { Vec::new() }
    }

    fn default_overrides_file_path(&self) -> String {
        format!("/opt/bitnami/{}/mounted-etc/overrides.conf", self.product)
    }
}
