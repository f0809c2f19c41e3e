//! Checks whether a server may get configuration from a source that the text search can't read: a Secret, an image, a
//! volume or a download.

use serde_json::Value;

use crate::budget::Meter;
use crate::kubernetes::{array_at, json_member, text_at};
use crate::shell::base_name;
use crate::workload::assumption::looks_like_credential_variable;
use crate::workload::flavours::AllFlavours;
use crate::workload::mount_paths::{mount_path, path_below};
use crate::workload::start::images::ImageKnowledge;
use crate::workload::start::pod::PodContext;

/// Programs that download or decode text, and so may produce configuration that the search can't read.
const DOWNLOAD_OR_DECODE_PROGRAMS: [&str; 11] =
    ["curl", "fetch", "wget", "git", "aws", "gsutil", "az", "vault", "kubectl", "base64", "tar"];
/// Substrings of the names of volumes that contain certificates, passwords or users rather than directives.
const CREDENTIALS: [&str; 8] = ["tls", "ssl", "cert", "passw", "auth", "acl", "token", "credential"];
/// The files in which Sentinels and Cluster nodes store their own state.
const STATE_FILES: [&str; 2] = ["sentinel.conf", "nodes.conf"];
/// The cost of comparing two names, in units of the work budget.
const WORK_OF_NAME: usize = 64;

/// Returns true if a server can get configuration only from `pod_texts`, and not from a Secret, its image, a volume or
/// a download. `command_line_texts` are the texts that make up its command line.
pub(super) fn has_no_config_source_outside_pod_texts(
    pod: &PodContext,
    server: &Value,
    command_line_texts: &[String],
    pod_texts: &[String],
    meter: &Meter,
) -> bool {
    if pod.has_injector_annotation_other_than_service_mesh()
        || !meter.work(4 * pod_texts.iter().map(String::len).sum::<usize>())
    {
        return false;
    }
    let argument_files: Vec<&str> = command_line_texts
        .iter()
        .flat_map(|text| split_into_words_and_paths(text))
        .filter(|word| looks_like_config_file_path(word))
        .collect();
    let mut files = Vec::new();
    for word in pod_texts.iter().flat_map(|text| split_into_words_and_paths(text)) {
        if DOWNLOAD_OR_DECODE_PROGRAMS.contains(&base_name(word)) {
            return false;
        }
        if looks_like_config_file_path(word) {
            files.push(word);
        }
    }
    if !meter.work(WORK_OF_NAME * files.len() * (1 + argument_files.len())) {
        return false;
    }
    // If only the command line names a configuration file, no visible script or ConfigMap creates it, so its content is
    // unknown.
    let is_named_elsewhere = |file: &&str| {
        files.iter().filter(|other| base_name(other) == base_name(file)).count() > command_line_texts.len()
    };
    if !argument_files.iter().all(is_named_elsewhere) {
        return false;
    }
    files.retain(|file| !argument_files.contains(file) && !STATE_FILES.contains(&base_name(file)));
    let visibility = UnreadableConfigSourceCheck { pod, meter, texts: pod_texts, other_files: &files };
    let others =
        array_at(pod.template, "/spec/initContainers").iter().chain(array_at(pod.template, "/spec/containers"));
    let mut writers =
        others.filter(|other| !std::ptr::eq(*other, server) && visibility.may_write_to_server_volume(other, server));
    visibility.are_image_env_and_mounts_free_of_unreadable_config(server)
        && writers.all(|writer| visibility.are_image_env_and_mounts_free_of_unreadable_config(writer))
        && !meter.is_spent()
}

/// Returns true if an init container that writes to the server's volumes also mounts a claim or the like which the server
/// lacks. That is not the server's data, so it may hold a configuration.
pub(super) fn may_copy_from_unread_volume(pod: &PodContext, server: &Value, meter: &Meter) -> bool {
    let check = UnreadableConfigSourceCheck { pod, meter, texts: &[], other_files: &[] };
    let is_unread = |mount: &Value| {
        let name = text_at(mount, "/name");
        let kinds = ["configMap", "emptyDir", "downwardAPI", "projected", "secret", "csi"];
        !kinds.iter().any(|kind| check.volume_has_source_type(name, kind))
            && !is_read_only(mount)
            && array_at(server, "/volumeMounts").iter().all(|own| text_at(own, "/name") != name)
    };
    array_at(pod.template, "/spec/initContainers").iter().any(|init| {
        check.may_write_to_server_volume(init, server) && array_at(init, "/volumeMounts").iter().any(is_unread)
    })
}

/// Splits a text into words and paths, and skips comment lines.
fn split_into_words_and_paths(text: &str) -> impl Iterator<Item = &str> {
    let lines = text.lines().filter(|line| !line.trim_start().starts_with('#'));
    let words =
        lines.flat_map(|line| line.split(|letter: char| !letter.is_alphanumeric() && !"/.-_*".contains(letter)));
    words.map(|word| word.trim_start_matches('-')) // This strips the dash in `${FILE:-/data/redis.conf}`.
}

/// Returns true if a word may name configuration files: it ends in `.conf`, or is an absolute path that ends in `*`.
fn looks_like_config_file_path(word: &str) -> bool {
    word.ends_with(".conf") || (word.starts_with('/') && word.ends_with('*'))
}

struct UnreadableConfigSourceCheck<'a> {
    pod: &'a PodContext<'a>,
    meter: &'a Meter,
    texts: &'a [String],
    /// The paths of the configuration files that the Pod's spec and ConfigMaps mention, except those on the server's
    /// command line and state files such as `nodes.conf`.
    other_files: &'a [&'a str],
}

impl UnreadableConfigSourceCheck<'_> {
    /// Returns true if a container shares a writable volume with the server. A sidecar counts only if it has a
    /// `command`, since other sidecars are exporters and agents.
    fn may_write_to_server_volume(&self, container: &Value, server: &Value) -> bool {
        let is_init =
            array_at(self.pod.template, "/spec/initContainers").iter().any(|init| std::ptr::eq(init, container));
        let (mounts, shared) = (array_at(container, "/volumeMounts"), array_at(server, "/volumeMounts"));
        if !self.meter.work(WORK_OF_NAME * (1 + mounts.len() * shared.len())) {
            return false;
        }
        let is_shared = |mount: &Value| {
            let name = text_at(mount, "/name");
            let is_fixed =
                ["configMap", "secret", "projected"].iter().any(|source| self.volume_has_source_type(name, source));
            !is_fixed && !is_read_only(mount) && shared.iter().any(|other| text_at(other, "/name") == name)
        };
        (is_init || !array_at(container, "/command").is_empty()) && mounts.iter().any(is_shared)
    }

    fn are_image_env_and_mounts_free_of_unreadable_config(&self, container: &Value) -> bool {
        let has_secret_source =
            array_at(container, "/envFrom").iter().any(|from| json_member(from, "secretRef").is_some());
        AllFlavours.knows_all_config_and_variables_of_image(container)
            && !has_secret_source
            && array_at(container, "/env")
                .iter()
                .all(|variable| self.is_variable_non_secret_or_only_a_credential(variable))
            && array_at(container, "/volumeMounts")
                .iter()
                .all(|mount| self.is_mount_presumably_free_of_unreadable_config(mount))
    }

    /// Returns true if a variable does not come from a Secret, or is named and used like a credential.
    fn is_variable_non_secret_or_only_a_credential(&self, variable: &Value) -> bool {
        let (name, key) = (text_at(variable, "/name"), text_at(variable, "/valueFrom/secretKeyRef/key"));
        if key.is_empty() {
            return true;
        }
        let mut texts =
            self.texts.iter().filter(|text| self.meter.work(WORK_OF_NAME + text.len()) && text.contains(name));
        looks_like_credential_variable(name, key)
            && !texts.any(|text| text.lines().any(|line| may_use_variable_as_config(line, name)))
    }

    fn is_mount_presumably_free_of_unreadable_config(&self, mount: &Value) -> bool {
        let (name, folder) = (text_at(mount, "/name"), mount_path(mount));
        let sources = self.pod.volume_by_name(name).map_or(&[][..], |volume| array_at(volume, "/projected/sources"));
        if !self.meter.work(WORK_OF_NAME * (1 + self.other_files.len() + sources.len())) {
            return false;
        }
        let is_secret = self.volume_has_source_type(name, "secret")
            || sources.iter().any(|source| json_member(source, "secret").is_some());
        let is_seen = ["configMap", "emptyDir", "downwardAPI", "projected"]
            .iter()
            .any(|kind| self.volume_has_source_type(name, kind));
        if is_seen && !is_secret && !self.pod.has_claim_template(name) {
            return true;
        }
        if self.other_files.iter().any(|file| file.starts_with(&*folder) || path_below(&folder, file).is_some()) {
            return false;
        }
        let names = format!("{name} {}", base_name(&folder)).to_ascii_lowercase();
        let holds_credentials = CREDENTIALS.iter().any(|part| names.contains(part)) && !names.contains("conf");
        let is_data = !is_secret && !self.volume_has_source_type(name, "csi") && !is_read_only(mount);
        holds_credentials || is_data
    }

    fn volume_has_source_type(&self, volume_name: &str, source: &str) -> bool {
        self.pod
            .volume_by_name(volume_name)
            .and_then(|volume| json_member(volume, source))
            .is_some_and(|source| !source.is_null())
    }
}

fn is_read_only(mount: &Value) -> bool {
    json_member(mount, "readOnly") == Some(&Value::Bool(true))
}

/// Returns true if a script line writes a variable to a file or passes it to a server, other than as a password or user
/// name. The variable may then contain directives.
fn may_use_variable_as_config(script_line: &str, variable_name: &str) -> bool {
    let Some(at) = ["$", "${", "$("].iter().find_map(|sigil| script_line.find(&format!("{sigil}{variable_name}")))
    else {
        return false;
    };
    let before = script_line.get(..at).unwrap_or_default().to_ascii_lowercase();
    let is_value = ["pass", "auth", "user", "-a "].iter().any(|word| before.contains(word));
    !is_value && (script_line.contains('>') || script_line.contains("-server"))
}
