//! Checks whether a server may get configuration from a source that the text search can't read: a Secret, an image, a
//! volume or a download.

use serde_json::Value;

use crate::budget::Meter;
use crate::kubernetes::{list, member, text};
use crate::shell::base_name;
use crate::workload::assumption::is_credential;
use crate::workload::flavours::Flavours;
use crate::workload::start::images::Images;
use crate::workload::start::pod::Pod;

/// Programs that download or decode text, and so may produce configuration that the search can't read.
const FETCHERS: [&str; 11] =
    ["curl", "fetch", "wget", "git", "aws", "gsutil", "az", "vault", "kubectl", "base64", "tar"];
/// Substrings of the names of volumes that contain certificates, passwords or users rather than directives.
const CREDENTIALS: [&str; 8] = ["tls", "ssl", "cert", "passw", "auth", "acl", "token", "credential"];
/// The files in which Sentinels and Cluster nodes store their own state.
const STATE_FILES: [&str; 2] = ["sentinel.conf", "nodes.conf"];
/// The cost of comparing two names, in units of the work budget.
const WORK_OF_NAME: usize = 64;

/// Returns true if `pod_texts` contain all configuration of a server. `final_options` are the texts that end its
/// command line.
pub(super) fn is_all_in_sight(
    pod: &Pod,
    server: &Value,
    final_options: &[String],
    pod_texts: &[String],
    meter: &Meter,
) -> bool {
    if pod.has_injection_annotation() || !meter.work(4 * pod_texts.iter().map(String::len).sum::<usize>()) {
        return false;
    }
    let argument_files: Vec<&str> =
        final_options.iter().flat_map(|text| split_words(text)).filter(|word| is_file(word)).collect();
    let mut files = Vec::new();
    for word in pod_texts.iter().flat_map(|text| split_words(text)) {
        if FETCHERS.contains(&base_name(word)) {
            return false;
        }
        if is_file(word) {
            files.push(word);
        }
    }
    if !meter.work(WORK_OF_NAME * files.len() * (1 + argument_files.len())) {
        return false;
    }
    // If only the command line names a configuration file, no visible script or ConfigMap creates it, so its content is
    // unknown.
    let is_named_elsewhere =
        |file: &&str| files.iter().filter(|other| base_name(other) == base_name(file)).count() > final_options.len();
    if !argument_files.iter().all(is_named_elsewhere) {
        return false;
    }
    files.retain(|file| !argument_files.contains(file) && !STATE_FILES.contains(&base_name(file)));
    let visibility = Sight { pod, meter, texts: pod_texts, other_files: &files };
    let others = list(pod.template, "/spec/initContainers").iter().chain(list(pod.template, "/spec/containers"));
    let mut writers = others.filter(|other| !std::ptr::eq(*other, server) && visibility.may_write_for(other, server));
    visibility.sees_all_of(server) && writers.all(|writer| visibility.sees_all_of(writer)) && !meter.is_spent()
}

/// Splits a text into words and paths, and skips comment lines.
fn split_words(text: &str) -> impl Iterator<Item = &str> {
    let lines = text.lines().filter(|line| !line.trim_start().starts_with('#'));
    let words =
        lines.flat_map(|line| line.split(|letter: char| !letter.is_alphanumeric() && !"/.-_*".contains(letter)));
    words.map(|word| word.trim_start_matches('-')) // This strips the dash in `${FILE:-/data/redis.conf}`.
}

/// Returns true if a word may name configuration files: it ends in `.conf`, or is an absolute path that ends in `*`.
fn is_file(word: &str) -> bool {
    word.ends_with(".conf") || (word.starts_with('/') && word.ends_with('*'))
}

struct Sight<'a> {
    pod: &'a Pod<'a>,
    meter: &'a Meter,
    texts: &'a [String],
    /// The configuration files that the Pod's texts name, other than those on the server's command line.
    other_files: &'a [&'a str],
}

impl Sight<'_> {
    /// Returns true if a container shares a writable volume with the server. A sidecar counts only if it has a
    /// `command`, since other sidecars are exporters and agents.
    fn may_write_for(&self, container: &Value, server: &Value) -> bool {
        let is_init = list(self.pod.template, "/spec/initContainers").iter().any(|init| std::ptr::eq(init, container));
        let (mounts, shared) = (list(container, "/volumeMounts"), list(server, "/volumeMounts"));
        if !self.meter.work(WORK_OF_NAME * (1 + mounts.len() * shared.len())) {
            return false;
        }
        let is_shared = |mount: &Value| {
            let name = text(mount, "/name");
            let is_fixed = ["configMap", "secret", "projected"].iter().any(|source| self.has_source(name, source));
            !is_fixed && !is_read_only(mount) && shared.iter().any(|other| text(other, "/name") == name)
        };
        (is_init || !list(container, "/command").is_empty()) && mounts.iter().any(is_shared)
    }

    fn sees_all_of(&self, container: &Value) -> bool {
        let has_secret_source = list(container, "/envFrom").iter().any(|from| member(from, "secretRef").is_some());
        Flavours.is_known(container)
            && !has_secret_source
            && list(container, "/env").iter().all(|variable| self.sees_variable(variable))
            && list(container, "/volumeMounts").iter().all(|mount| self.sees_mount(mount))
    }

    /// Returns true if a variable does not come from a Secret, or is named and used like a credential.
    fn sees_variable(&self, variable: &Value) -> bool {
        let (name, key) = (text(variable, "/name"), text(variable, "/valueFrom/secretKeyRef/key"));
        if key.is_empty() {
            return true;
        }
        let mut texts =
            self.texts.iter().filter(|text| self.meter.work(WORK_OF_NAME + text.len()) && text.contains(name));
        is_credential(name, key) && !texts.any(|text| text.lines().any(|line| hands_on_whole(line, name)))
    }

    fn sees_mount(&self, mount: &Value) -> bool {
        let (name, folder) = (text(mount, "/name"), text(mount, "/mountPath"));
        let sources = self.pod.volume(name).map_or(&[][..], |volume| list(volume, "/projected/sources"));
        if !self.meter.work(WORK_OF_NAME * (1 + self.other_files.len() + sources.len())) {
            return false;
        }
        let is_secret =
            self.has_source(name, "secret") || sources.iter().any(|source| member(source, "secret").is_some());
        let is_seen =
            ["configMap", "emptyDir", "downwardAPI", "projected"].iter().any(|kind| self.has_source(name, kind));
        if is_seen && !is_secret && !self.pod.has_claim_template(name) {
            return true;
        }
        if self.other_files.iter().any(|file| file.starts_with(folder)) {
            return false;
        }
        let names = format!("{name} {}", base_name(folder.trim_end_matches('/'))).to_ascii_lowercase();
        let holds_credentials = CREDENTIALS.iter().any(|part| names.contains(part)) && !names.contains("conf");
        let is_data = !is_secret && !self.has_source(name, "csi") && !is_read_only(mount);
        holds_credentials || is_data
    }

    fn has_source(&self, volume_name: &str, source: &str) -> bool {
        self.pod.volume(volume_name).and_then(|volume| member(volume, source)).is_some_and(|source| !source.is_null())
    }
}

fn is_read_only(mount: &Value) -> bool {
    member(mount, "readOnly") == Some(&Value::Bool(true))
}

/// Returns true if a script line passes a variable to a file or a server, other than as the value of a password or
/// user.
fn hands_on_whole(script_line: &str, variable_name: &str) -> bool {
    let Some(at) = ["$", "${", "$("].iter().find_map(|sigil| script_line.find(&format!("{sigil}{variable_name}")))
    else {
        return false;
    };
    let before = script_line.get(..at).unwrap_or_default().to_ascii_lowercase();
    let is_value = ["pass", "auth", "user", "-a "].iter().any(|word| before.contains(word));
    !is_value && (script_line.contains('>') || script_line.contains("-server"))
}
