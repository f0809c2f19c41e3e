//! How Bitnami's images start: what their entrypoint makes of the files and variables that it is given.
//!
//! Source: bitnami/containers, `rootfs/opt/bitnami/scripts` of redis and valkey: `entrypoint.sh`, `run.sh`, `redis-env.sh`
//! and, in `libredis.sh`, `redis_configure_default`. Those of redis-cluster and valkey-cluster call the same, and keydb's are alike.

use serde_json::Value;

use super::bitnami_library::is_yes;
use super::variable::read_variable;
use crate::kubernetes::{list, text};
use crate::redis::is_official_image;
use crate::shell::{AtPath, Known, Text, base_name};
use crate::workload::image::image_name;
use crate::workload::start::Startup;
use crate::workload::start::entrypoint::Process;
use crate::workload::start::way::{WayFiles, shown};

/// The script that an image of Bitnami's runs when it is given nothing. Its folder says what it starts.
const START_SCRIPT: &str = "/run.sh";

/// A file mounted here is copied as it is, and nothing is made of the variables then.
const COPIED_FILES: [&str; 3] = [
    "/opt/bitnami/redis/mounted-etc/redis.conf",
    "/opt/bitnami/valkey/mounted-etc/valkey.conf",
    "/opt/bitnami/keydb/mounted-etc/keydb.conf",
];

/// A file mounted here is what the entrypoint changes and adds to.
const CHANGED_FILES: [&str; 5] = [
    "/opt/bitnami/redis/etc/redis.conf",
    "/opt/bitnami/redis/etc/redis-default.conf",
    "/opt/bitnami/valkey/etc/valkey.conf",
    "/opt/bitnami/valkey/etc/valkey-default.conf",
    "/opt/bitnami/keydb/etc/keydb.conf",
];

const SENTINEL_FILES: [&str; 2] =
    ["/opt/bitnami/redis-sentinel/mounted-etc/sentinel.conf", "/opt/bitnami/redis-sentinel/etc/sentinel.conf"];

/// Whether an image is one of Bitnami's, by its path.
pub(super) fn is_image(image: &str) -> bool {
    image.contains("bitnami")
}

/// Whether a container is of an image of Bitnami's, or of a mirror of one: something is mounted where only those look.
pub(super) fn is_of_bitnami(container: &Value) -> bool {
    is_image(text(container, "/image")) || mounts_below(container, "/opt/bitnami/")
}

fn mounts_below(container: &Value, folder: &str) -> bool {
    list(container, "/volumeMounts").iter().any(|mount| text(mount, "/mountPath").starts_with(folder))
}

/// What a start script of Bitnami's starts: `redis` of `/opt/bitnami/scripts/redis/run.sh`.
pub(super) fn start_script_of(path: &str) -> Option<&str> {
    path.strip_suffix(START_SCRIPT).map(base_name)
}

/// The scripts behind `/run.sh` and `/entrypoint.sh`. Old images had them there, and later ones keep links.
pub(super) fn follow_link(container: &Value, path: &str) -> Option<Known> {
    if !matches!(path, START_SCRIPT | "/entrypoint.sh") || !is_of_bitnami(container) || mounts_below(container, path) {
        return None;
    }
    let script = match image_name(text(container, "/image")) {
        "redis" => "/opt/bitnami/scripts/redis/run.sh",
        "redis-sentinel" => "/opt/bitnami/scripts/redis-sentinel/run.sh",
        "valkey" => "/opt/bitnami/scripts/valkey/run.sh",
        _ => return None,
    };
    Some(if path == START_SCRIPT { Known::RunsServer(script) } else { Known::Runs(1) })
}

pub(super) fn runs_start_script(process: &Process) -> bool {
    process.runs.iter().chain(&process.argv).any(|path| path.ends_with(START_SCRIPT))
}

/// Whether Bitnami's entrypoint makes the configuration: its image is given nothing, or its start script is run.
pub(super) fn makes_configuration(container: &Value, process: &Process) -> bool {
    let is_bare = process.argv.is_empty() && !process.scripted;
    (is_image(text(container, "/image")) && is_bare) || runs_start_script(process)
}

/// The `dir` that the build writes into the image's file. `REDIS_DATA_DIR` does not change it: at a start that folder is only
/// created.
pub(super) fn data_directory(start: &Startup, product: &str) -> Option<String> {
    let is_known = is_image(text(start.container, "/image")) && matches!(product, "redis" | "valkey" | "keydb");
    (is_known && makes_configuration(start.container, &start.process)).then(|| format!("/bitnami/{product}/data"))
}

/// What the start script gives a server or Sentinel, as words of a command line: the file, and what it writes into that.
pub(super) fn own_words(start: &Startup, files: &WayFiles, is_sentinel: bool) -> Option<Vec<String>> {
    if !is_of_bitnami(start.container) || is_official_image(text(start.container, "/image")) {
        return None;
    }
    let find = |paths: &[&str]| paths.iter().find(|path| files.has_file(path)).map(|path| (*path).to_owned());
    if is_sentinel {
        return Some(find(&SENTINEL_FILES).into_iter().collect());
    }
    if let Some(copied) = find(&COPIED_FILES) {
        return Some(vec![copied]);
    }
    let mut words: Vec<String> = find(&CHANGED_FILES).into_iter().collect();
    let variables = Variables::of(start, files);
    if makes_configuration(start.container, &start.process) {
        words.extend(variables.persistence());
    }
    words.extend(variables.overrides());
    Some(words)
}

/// The variables of one product's images, `REDIS_…`, `VALKEY_…` or `KEYDB_…`.
struct Variables<'v> {
    start: &'v Startup<'v>,
    files: &'v WayFiles<'v, 'v, 'v>,
    product: &'static str,
}

impl<'v> Variables<'v> {
    fn of(start: &'v Startup<'v>, files: &'v WayFiles<'v, 'v, 'v>) -> Self {
        let name = image_name(text(start.container, "/image"));
        let product = ["valkey", "keydb"].into_iter().find(|product| {
            name.starts_with(product) || mounts_below(start.container, &format!("/opt/bitnami/{product}/"))
        });
        Self { start, files, product: product.unwrap_or("redis") }
    }

    /// A variable that is not empty. Each may be given by a file, which a second one names.
    fn get(&self, name: &str) -> Option<Text> {
        let name = format!("{}_{name}", self.product.to_ascii_uppercase());
        let value = read_variable(self.start, self.files, &name, Some(&format!("{name}_FILE")))?;
        (!value.is_empty()).then_some(value)
    }

    /// What the variables say of persistence. Where nobody sets one of the append-only file, it is
    /// [on](super::facts::FlavourFacts::appends_by_default).
    fn persistence(&self) -> Vec<String> {
        let mut words = Vec::new();
        let mut add = |option: &str, value: &str| words.extend([option.to_owned(), value.to_owned()]);
        if let Some(value) = self.get("AOF_ENABLED") {
            add("--appendonly", &shown(&value));
        }
        let Some(policy) = self.get("RDB_POLICY") else {
            let is_disabled = self.get("RDB_POLICY_DISABLED");
            match is_disabled.as_ref().map(|value| (value, value.known())) {
                Some((_, Some(value))) if is_yes(value) => add("--save", ""),
                Some((value, None)) => add("--save", &shown(value)),
                Some((_, Some(_))) | None => {}
            }
            return words;
        };
        let Some(policy) = policy.known() else {
            add("--save", &shown(&policy));
            return words;
        };
        // `900#1 60#1000`
        for point in policy.split_whitespace() {
            words.push("--save".to_owned());
            words.extend(point.split('#').map(str::to_owned));
        }
        words
    }

    /// The file that is included at the end, if there is one.
    fn overrides(&self) -> Vec<String> {
        let named = self.get("OVERRIDES_FILE").map(|path| shown(&path));
        let is_there = match &named {
            // Of one that is named and can't be seen nobody knows that it is not there.
            Some(path) => !matches!(self.files.look(path), AtPath::Missing | AtPath::Folder),
            None => self.files.has_file(&self.default_overrides()),
        };
        let path = named.unwrap_or_else(|| self.default_overrides());
        if is_there { vec!["--include".to_owned(), path] } else { Vec::new() }
    }

    fn default_overrides(&self) -> String {
        format!("/opt/bitnami/{}/mounted-etc/overrides.conf", self.product)
    }
}
