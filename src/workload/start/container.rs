//! The shell interpreter's view of a container: its mounts, its environment, and the known contents of its image.

use std::borrow::Cow;

use super::environment::ContainerEnvironment;
use super::filesystem::{ContainerMounts, MountedPathContent};
use super::images::ImageKnowledge;
use crate::budget::Meter;
use crate::kubernetes::{json_member, text_at};
use crate::needs::Needs;
use crate::shell::{
    CommandEffects, ContainerAtStartup, ContainerCommand, FileContent, ImageCommandBehaviour, PartialText, PathEntry,
    TextShape, UnknownPiece, base_name, normalise_path,
};
use crate::workload::assumption::{ModelAssumption, name_suggests_credential};

/// Folders that every image has.
const STANDARD_FOLDERS: [&str; 14] = [
    "/",
    "/tmp",
    "/etc",
    "/var",
    "/var/tmp",
    "/var/lib",
    "/var/run",
    "/run",
    "/usr",
    "/usr/local",
    "/usr/local/etc",
    "/opt",
    "/home",
    "/root",
];

/// The files that contain the Pod's host name.
const HOST_NAME_FILES: [&str; 2] = ["/proc/sys/kernel/hostname", "/etc/hostname"];

/// Returns true if a shell, the container runtime, the kubelet or an injecting webhook (cloud, tracing) may set a
/// variable that the manifest does not. The kubelet's are named like `CACHE_SERVICE_HOST` and `CACHE_PORT_6379_TCP`.
fn may_be_set_outside_manifest(variable_name: &str) -> bool {
    const SHELL: [&str; 24] = [
        "COLUMNS", "DIRSTACK", "EUID", "GROUPS", "HOME", "HOSTNAME", "HOSTTYPE", "IFS", "LINENO", "LINES", "MACHTYPE",
        "OLDPWD", "OPTARG", "OPTERR", "OPTIND", "OSTYPE", "PATH", "PPID", "PWD", "RANDOM", "SECONDS", "SHLVL", "TERM",
        "UID",
    ];
    const BEGINNINGS: [&str; 13] =
        ["_", "BASH", "COMP_", "EPOCH", "FUNC", "HIST", "PIPE", "PS", "SHELL", "SRANDOM", "AWS_", "AZURE_", "OTEL_"];
    SHELL.contains(&variable_name)
        || BEGINNINGS.iter().any(|prefix| variable_name.starts_with(prefix))
        || looks_like_service_link_variable(variable_name)
}

/// Returns true if a variable is named like those that the kubelet sets for Services.
fn looks_like_service_link_variable(variable_name: &str) -> bool {
    variable_name.contains("_SERVICE_") || variable_name.contains("_PORT")
}

/// Returns true for a variable name like `REDIS_VERSION`, which a known image may set. Such variables only describe the
/// installed software.
fn looks_like_image_version_or_build_variable(variable_name: &str) -> bool {
    ["_VERSION", "_URL", "_SHA", "_REVISION", "_APP_NAME"].iter().any(|end| variable_name.ends_with(end))
        || variable_name.starts_with("OS_")
}

/// The state of a container before its first command runs, against which its scripts are simulated.
pub(crate) struct ContainerContext<'s, 'a> {
    pub(crate) mounts: &'s ContainerMounts<'a>,
    pub(crate) environment: &'s ContainerEnvironment,
    /// The working directory, if known.
    pub(crate) directory: Option<&'s str>,
    /// True if an emptyDir that no other container mounts counts as empty at startup, even after a restart. This is set
    /// for a Sentinel, whose script then finds only the configuration file that it created and the Sentinel rewrote.
    pub(crate) ignores_files_of_earlier_starts: bool,
    /// True for an init container, whose emptyDirs contain only the files that earlier init containers wrote.
    pub(crate) is_init: bool,
    /// The built-in knowledge about container images.
    pub(crate) images: &'s dyn ImageKnowledge,
}

impl ContainerContext<'_, '_> {
    /// Simulates a command line in this container, using the script cache if there is one.
    pub(super) fn simulate_command(&self, invocation: &ContainerCommand) -> CommandEffects {
        let pod = self.mounts.pod;
        match pod.script_cache {
            Some(scripts) => scripts.get_cached_effects_or_simulate_command(pod.namespace, invocation, self),
            None => invocation.interpret(self),
        }
    }

    fn is_standard_working_or_mounted_folder(&self, path: &str) -> bool {
        STANDARD_FOLDERS.contains(&path)
            || self.directory.is_some_and(|directory| normalise_path(directory) == path)
            || (self.mounts.has_mount_at_or_below(path) && !self.mounts.may_be_mount_of_one_file(path))
    }

    /// Returns true if the image is known to lack `path`, and no mutating webhook may inject a file there.
    fn is_path_neither_in_image_nor_injected(&self, path: &str) -> bool {
        !self.may_get_injected_files_or_variables()
            && self.images.is_image_known_to_lack_path(text_at(self.mounts.container, "/image"), path)
    }

    fn may_get_injected_files_or_variables(&self) -> bool {
        self.budget_meter().is_spent() || self.mounts.pod.has_injector_annotation_other_than_service_mesh()
    }

    /// Returns true if `path` is a password file in a mounted Secret, and the password may be assumed to be one shell
    /// word.
    fn try_assume_secret_file_is_one_word_password(&self, path: &str) -> bool {
        let volume = self
            .mounts
            .find_mount_index_json_and_relative_path(path)
            .and_then(|(_, mount, _)| self.mounts.volume_by_name(text_at(mount, "/name")));
        let is_secret = volume.is_some_and(|volume| json_member(volume, "secret").is_some());
        is_secret
            && base_name(path).contains("passw")
            && name_suggests_credential(path)
            && self.record_assumption_if_allowed(ModelAssumption::PasswordIsOneWord)
    }

    fn to_unknown_entry(&self, path: &str, needs: Needs) -> PathEntry {
        PathEntry::Unknown(if self.mounts.may_be_unread_config(path) { needs.of_unread_config() } else { needs })
    }

    pub(super) fn record_assumption_if_allowed(&self, assumption: ModelAssumption) -> bool {
        self.mounts.pod.assumptions.try_record_assumption_if_allowed(assumption)
    }
}

impl ContainerAtStartup for ContainerContext<'_, '_> {
    fn budget_meter(&self) -> &Meter {
        &self.mounts.pod.meter
    }

    fn look_up_path(&self, path: &str) -> PathEntry {
        let path = normalise_path(path);
        match self.mounts.look_up_path(&path) {
            MountedPathContent::File(source) => {
                let text = match source.text {
                    Cow::Borrowed(text) => self.mounts.pod.to_cached_shell_text(text),
                    Cow::Owned(text) if self.budget_meter().keep(text.len()) => PartialText::from(text),
                    Cow::Owned(_) => PartialText::fully_unknown(Needs::Budget),
                };
                if self.budget_meter().is_spent() {
                    return PathEntry::Unknown(Needs::Budget);
                }
                PathEntry::File(FileContent::from_mounted_file(&path, text))
            }
            MountedPathContent::Missing => PathEntry::Missing,
            MountedPathContent::Folder => PathEntry::Folder,
            MountedPathContent::Unknown(_) if self.is_standard_working_or_mounted_folder(&path) => PathEntry::Folder,
            MountedPathContent::Unknown(needs) if HOST_NAME_FILES.contains(&&*path) => {
                let mut line = PartialText::from(UnknownPiece::new(TextShape::Word, needs));
                line.push_str("\n");
                PathEntry::File(FileContent::from(line))
            }
            MountedPathContent::Unknown(needs) if self.try_assume_secret_file_is_one_word_password(&path) => {
                PathEntry::File(FileContent::from(PartialText::from(UnknownPiece::new(TextShape::Token, needs))))
            }
            MountedPathContent::Unknown(_)
                if self.mounts.is_unmounted_or_in_empty_dir_unused_by_init_containers(&path)
                    && self.images.is_in_initially_empty_folder(self.mounts.container, &path) =>
            {
                PathEntry::Missing
            }
            MountedPathContent::Unknown(_)
                if self.is_init
                    && self.mounts.is_in_empty_dir_volume(&path)
                    && !self.mounts.may_have_unread_file(&path) =>
            {
                PathEntry::Missing
            }
            MountedPathContent::Unknown(_)
                if self.mounts.find_mount_index_json_and_relative_path(&path).is_none()
                    && self.is_path_neither_in_image_nor_injected(&path) =>
            {
                PathEntry::Missing
            }
            MountedPathContent::Unknown(_)
                if self.ignores_files_of_earlier_starts && self.mounts.is_in_unshared_empty_dir(&path) =>
            {
                PathEntry::Missing
            }
            MountedPathContent::Unknown(needs) => self.to_unknown_entry(&path, needs),
        }
    }

    fn list_folder_if_known_and_unchangeable(&self, folder: &str) -> Option<Vec<String>> {
        self.mounts.list_files_of_config_map_mounted_at(folder)
    }

    fn is_in_read_only_mount(&self, path: &str) -> bool {
        self.mounts.is_on_read_only_mount(&normalise_path(path))
    }

    fn is_symlink_created_by_volume_mount(&self, path: &str) -> bool {
        self.mounts.is_kubelet_symlink_in_api_object_volume(&normalise_path(path))
    }

    fn is_writable(&self, path: &str) -> Option<bool> {
        self.mounts.is_path_writable_if_known(&normalise_path(path), self.images)
    }

    fn is_executable(&self, path: &str) -> bool {
        self.mounts.is_executable_or_not_from_config_map(&normalise_path(path))
    }

    fn to_volume_qualified_path(&self, path: &str) -> String {
        let path = normalise_path(path);
        match self.mounts.find_mount_and_path_in_volume(&path) {
            Some((mount, inner)) if !self.mounts.mounts_config_map_secret_downward_or_projected(mount) => {
                [text_at(mount, "/name"), ":", &inner].concat()
            }
            _ => path.into_owned(),
        }
    }

    fn look_up_volume_qualified_path(&self, location: &str) -> PathEntry {
        match location.split_once(':') {
            Some((volume, inner)) if !location.starts_with('/') => {
                match self.mounts.container_path_of_volume_file(volume, inner) {
                    Some(path) => self.look_up_path(&path),
                    None => PathEntry::Unknown(Needs::thing("a file of volume {}").with(volume)),
                }
            }
            _ => self.look_up_path(location),
        }
    }

    fn environment_variable(&self, name: &str) -> PartialText {
        self.environment.value_seen_by_scripts(name)
    }

    fn is_variable_certainly_unset(&self, name: &str) -> bool {
        !self.environment.may_declare_variable(name)
            && !may_be_set_outside_manifest(name)
            && !self.may_get_injected_files_or_variables()
            && self.images.is_image_known_to_lack_variable(text_at(self.mounts.container, "/image"), name)
    }

    fn assumes_variable_is_unset(&self, name: &str) -> bool {
        !self.environment.may_declare_variable(name)
            && !may_be_set_outside_manifest(name)
            && !looks_like_image_version_or_build_variable(name)
            && self.images.knows_all_config_and_variables_of_image(self.mounts.container)
            && !self.may_get_injected_files_or_variables()
            && self.record_assumption_if_allowed(ModelAssumption::UndeclaredVariableIsUnset)
    }

    fn treats_symlink_as_copy(&self) -> bool {
        self.mounts.pod.assumptions.record_symlink_and_try_to_assume_it_is_copy()
    }

    fn assumes_grep_of_redis_cli_reply_is_one_address(&self) -> bool {
        self.record_assumption_if_allowed(ModelAssumption::AddressIsOneWord)
    }

    fn assumes_value_has_no_line_break(&self, line_start: &str) -> bool {
        find_assumption_that_value_has_no_line_break(line_start)
            .is_some_and(|assumption| self.record_assumption_if_allowed(assumption))
    }

    fn shape_implied_by_variable_name(&self, name: &str) -> TextShape {
        let shape = self.images.possible_characters_of_variable(self.mounts.container, name);
        // A variable that only the kubelet may set contains an address, a number or a name, and so no whitespace.
        let is_of_service = looks_like_service_link_variable(name) && !self.environment.may_declare_variable(name);
        let image = text_at(self.mounts.container, "/image");
        if is_of_service
            && !self.may_get_injected_files_or_variables()
            && self.images.is_image_known_to_lack_variable(image, name)
        {
            return shape.min(TextShape::Field);
        }
        shape
    }

    fn find_known_image_command(&self, name: &str, arguments: &[PartialText]) -> Option<ImageCommandBehaviour> {
        self.images.effect_of_image_command(self.mounts.container, name, arguments)
    }
}

/// Returns the assumption that rules out a line break in the unknown rest of a redis.conf line, such as
/// `PasswordIsOneWord` if the line starts with `requirepass`; `None` unless the directive takes a password or an
/// address.
fn find_assumption_that_value_has_no_line_break(redis_conf_line_start: &str) -> Option<ModelAssumption> {
    let mut words = redis_conf_line_start.split_whitespace();
    let name = words.next().filter(|name| *name != "sentinel").or_else(|| words.next())?;
    match name {
        "requirepass" | "masterauth" | "primaryauth" | "auth-pass" | "sentinel-pass" => {
            Some(ModelAssumption::PasswordIsOneWord)
        }
        "replicaof" | "slaveof" | "bind" | "monitor" | "known-replica" | "known-sentinel" => {
            Some(ModelAssumption::AddressIsOneWord)
        }
        _ => name.contains("announce-").then_some(ModelAssumption::AddressIsOneWord),
    }
}
