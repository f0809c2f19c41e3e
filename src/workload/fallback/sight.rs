//! Whether configuration may reach a server from somewhere that no text shows: a Secret, an image, a volume, a download.

use serde_json::Value;

use crate::budget::Meter;
use crate::kubernetes::{list, member, text};
use crate::shell::base_name;
use crate::workload::assumption::is_credential;
use crate::workload::flavours::Flavours;
use crate::workload::start::images::Images;
use crate::workload::start::pod::Pod;

/// Programs that bring in or decode text.
const FETCHERS: [&str; 11] =
    ["curl", "fetch", "wget", "git", "aws", "gsutil", "az", "vault", "kubectl", "base64", "tar"];
/// Parts of the names of volumes that hold certificates, passwords or users, and no directives.
const CREDENTIALS: [&str; 8] = ["tls", "ssl", "cert", "passw", "auth", "acl", "token", "credential"];
/// Files that Sentinels and Cluster nodes keep for themselves.
const STATE_FILES: [&str; 2] = ["sentinel.conf", "nodes.conf"];
/// Work of comparing two names.
const WORK_OF_NAME: usize = 64;

/// Returns true if `texts` hold all that configures a server. `options` end its command line.
pub(super) fn is_all_in_sight(pod: &Pod, server: &Value, options: &[String], texts: &[String], meter: &Meter) -> bool {
    if pod.is_injected() || !meter.work(4 * texts.iter().map(String::len).sum::<usize>()) {
        return false;
    }
    let given: Vec<&str> = options.iter().flat_map(|text| split_words(text)).filter(|word| is_file(word)).collect();
    let mut files = Vec::new();
    for word in texts.iter().flat_map(|text| split_words(text)) {
        if FETCHERS.contains(&base_name(word)) {
            return false;
        }
        if is_file(word) {
            files.push(word);
        }
    }
    if !meter.work(WORK_OF_NAME * files.len() * (1 + given.len())) {
        return false;
    }
    // A file that only the command line names is made by nothing that we see.
    let is_made =
        |file: &&str| files.iter().filter(|other| base_name(other) == base_name(file)).count() > options.len();
    if !given.iter().all(is_made) {
        return false;
    }
    files.retain(|file| !given.contains(file) && !STATE_FILES.contains(&base_name(file)));
    let sight = Sight { pod, meter, texts, other_files: &files };
    let others = list(pod.template, "/spec/initContainers").iter().chain(list(pod.template, "/spec/containers"));
    let mut writers = others.filter(|other| !std::ptr::eq(*other, server) && sight.may_write_for(other, server));
    sight.sees_all_of(server) && writers.all(|writer| sight.sees_all_of(writer)) && !meter.is_spent()
}

/// Splits a text into words and paths, without its comment lines.
fn split_words(text: &str) -> impl Iterator<Item = &str> {
    let lines = text.lines().filter(|line| !line.trim_start().starts_with('#'));
    let words =
        lines.flat_map(|line| line.split(|letter: char| !letter.is_alphanumeric() && !"/.-_*".contains(letter)));
    words.map(|word| word.trim_start_matches('-')) // `${FILE:-/data/redis.conf}`
}

/// Returns true if a word may name configuration files.
fn is_file(word: &str) -> bool {
    word.ends_with(".conf") || (word.starts_with('/') && word.ends_with('*'))
}

struct Sight<'a> {
    pod: &'a Pod<'a>,
    meter: &'a Meter,
    texts: &'a [String],
    /// The configuration files that texts name beside the server's own.
    other_files: &'a [&'a str],
}

impl Sight<'_> {
    /// Returns true if a container shares a writable volume with the server. A sidecar counts only if the manifest says what
    /// it runs: the others are exporters and agents.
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

    /// Returns true if a variable comes from no Secret, or is named and used like a credential.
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

    fn has_source(&self, volume: &str, source: &str) -> bool {
        self.pod.volume(volume).and_then(|volume| member(volume, source)).is_some_and(|source| !source.is_null())
    }
}

fn is_read_only(mount: &Value) -> bool {
    member(mount, "readOnly") == Some(&Value::Bool(true))
}

/// Returns true if a line gives a variable to a file or a server, and not as the value of a password or user.
fn hands_on_whole(line: &str, variable: &str) -> bool {
    let Some(at) = ["$", "${", "$("].iter().find_map(|sign| line.find(&format!("{sign}{variable}"))) else {
        return false;
    };
    let before = line.get(..at).unwrap_or_default().to_ascii_lowercase();
    let is_value = ["pass", "auth", "user", "-a "].iter().any(|word| before.contains(word));
    !is_value && (line.contains('>') || line.contains("-server"))
}
