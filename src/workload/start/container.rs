//! The shell interpreter's view of a container: its mounts, its environment, and the known contents of its image.

use std::borrow::Cow;

use super::environment::Environment;
use super::filesystem::{Found, Mounts};
use super::images::Images;
use crate::budget::Meter;
use crate::kubernetes::{member, text};
use crate::needs::Needs;
use crate::shell::{AtPath, Content, Effects, Invocation, Known, Shape, Text, Unknown, World, base_name, normalise};
use crate::workload::assumption::{Assumption, names_credential};

/// Folders that every image has.
const FOLDERS: [&str; 14] = [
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
fn is_set_by_others(variable_name: &str) -> bool {
    const SHELL: [&str; 24] = [
        "COLUMNS", "DIRSTACK", "EUID", "GROUPS", "HOME", "HOSTNAME", "HOSTTYPE", "IFS", "LINENO", "LINES", "MACHTYPE",
        "OLDPWD", "OPTARG", "OPTERR", "OPTIND", "OSTYPE", "PATH", "PPID", "PWD", "RANDOM", "SECONDS", "SHLVL", "TERM",
        "UID",
    ];
    const BEGINNINGS: [&str; 13] =
        ["_", "BASH", "COMP_", "EPOCH", "FUNC", "HIST", "PIPE", "PS", "SHELL", "SRANDOM", "AWS_", "AZURE_", "OTEL_"];
    SHELL.contains(&variable_name)
        || BEGINNINGS.iter().any(|prefix| variable_name.starts_with(prefix))
        || is_of_service(variable_name)
}

/// Returns true if a variable is named like those that the kubelet sets for Services.
fn is_of_service(variable_name: &str) -> bool {
    variable_name.contains("_SERVICE_") || variable_name.contains("_PORT")
}

/// Returns true if a known image may set a variable of this name. Such variables only describe the installed software.
fn is_of_build(variable_name: &str) -> bool {
    ["_VERSION", "_URL", "_SHA", "_REVISION", "_APP_NAME"].iter().any(|end| variable_name.ends_with(end))
        || variable_name.starts_with("OS_")
}

/// The state of a container before its first command runs, against which its scripts are simulated.
pub(crate) struct ContainerWorld<'s, 'a> {
    pub(crate) mounts: &'s Mounts<'a>,
    pub(crate) environment: &'s Environment,
    /// The working directory, if known.
    pub(crate) directory: Option<&'s str>,
    /// True if a private emptyDir counts as empty at startup. This is set for a Sentinel, which keeps rewriting its
    /// configuration file, so that after a restart its script finds only what the script itself created.
    pub(crate) keeps_files: bool,
    /// True for an init container, whose emptyDirs contain only the files that earlier init containers wrote.
    pub(crate) is_init: bool,
    /// The built-in knowledge about container images.
    pub(crate) images: &'s dyn Images,
}

impl ContainerWorld<'_, '_> {
    /// Simulates a command line in this container, using the script cache if there is one.
    pub(super) fn run(&self, invocation: &Invocation) -> Effects {
        let pod = self.mounts.pod;
        match pod.scripts {
            Some(scripts) => scripts.run(pod.namespace, invocation, self),
            None => invocation.run_in(self),
        }
    }

    fn is_folder(&self, path: &str) -> bool {
        FOLDERS.contains(&path) || self.directory == Some(path) || self.mounts.are_below(path)
    }

    /// Returns true if the image is known to lack `path`, and no injector may add it.
    fn lacks(&self, path: &str) -> bool {
        !self.is_injected() && self.images.lacks(text(self.mounts.container, "/image"), path)
    }

    fn is_injected(&self) -> bool {
        self.meter().is_spent() || self.mounts.pod.has_injection_annotation()
    }

    /// Returns true if `path` is a password file in a mounted Secret, and the password may be assumed to be one shell
    /// word.
    fn assumes_password(&self, path: &str) -> bool {
        let volume = self.mounts.mount(path).and_then(|(_, mount, _)| self.mounts.volume(text(mount, "/name")));
        let is_secret = volume.is_some_and(|volume| member(volume, "secret").is_some());
        is_secret && base_name(path).contains("passw") && names_credential(path) && self.assume(Assumption::Password)
    }

    pub(super) fn assume(&self, assumption: Assumption) -> bool {
        self.mounts.pod.assumptions.assume(assumption)
    }
}

impl World for ContainerWorld<'_, '_> {
    fn meter(&self) -> &Meter {
        &self.mounts.pod.meter
    }

    fn look(&self, path: &str) -> AtPath {
        let path = normalise(path);
        match self.mounts.find(&path) {
            Found::File(source) => {
                let text = match source.text {
                    Cow::Borrowed(text) => self.mounts.pod.read_text(text),
                    Cow::Owned(text) if self.meter().keep(text.len()) => Text::from(text),
                    Cow::Owned(_) => Text::any(Needs::Budget),
                };
                if self.meter().is_spent() {
                    return AtPath::Unknown(Needs::Budget);
                }
                AtPath::File(Content::of_object(&path, text))
            }
            Found::Missing => AtPath::Missing,
            Found::Folder => AtPath::Folder,
            Found::Unknown(_) if self.is_folder(&path) => AtPath::Folder,
            Found::Unknown(needs) if HOST_NAME_FILES.contains(&&*path) => {
                let mut line = Text::from(Unknown::new(Shape::Word, needs));
                line.push_str("\n");
                AtPath::File(Content::from(line))
            }
            Found::Unknown(needs) if self.assumes_password(&path) => {
                AtPath::File(Content::from(Text::from(Unknown::new(Shape::Token, needs))))
            }
            Found::Unknown(_)
                if self.mounts.is_own_volume(&path) && self.images.is_fresh_folder(self.mounts.container, &path) =>
            {
                AtPath::Missing
            }
            Found::Unknown(_) if self.is_init && self.mounts.is_empty_dir(&path) => AtPath::Missing,
            Found::Unknown(_) if self.mounts.mount(&path).is_none() && self.lacks(&path) => AtPath::Missing,
            Found::Unknown(_) if self.keeps_files && self.mounts.is_private_volume(&path) => AtPath::Missing,
            Found::Unknown(needs) => AtPath::Unknown(needs),
        }
    }

    fn list(&self, folder: &str) -> Option<Vec<String>> {
        self.mounts.list(folder)
    }

    fn is_given(&self, path: &str) -> bool {
        self.mounts.is_given(&normalise(path))
    }

    fn is_link(&self, path: &str) -> bool {
        self.mounts.is_link(&normalise(path))
    }

    fn is_writable(&self, path: &str) -> Option<bool> {
        self.mounts.is_writable(&normalise(path), self.images)
    }

    fn is_executable(&self, path: &str) -> bool {
        self.mounts.is_executable(&normalise(path))
    }

    fn locate(&self, path: &str) -> String {
        let path = normalise(path);
        match self.mounts.place_in_volume(&path) {
            Some((mount, inner)) if !self.mounts.is_of_object(mount) => [text(mount, "/name"), ":", &inner].concat(),
            _ => path.into_owned(),
        }
    }

    fn look_at_location(&self, location: &str) -> AtPath {
        match location.split_once(':') {
            Some((volume, inner)) if !location.starts_with('/') => match self.mounts.path_of(volume, inner) {
                Some(path) => self.look(&path),
                None => AtPath::Unknown(Needs::thing("a file of volume {}").with(volume)),
            },
            _ => self.look(location),
        }
    }

    fn variable(&self, name: &str) -> Text {
        self.environment.text(name)
    }

    fn lacks_variable(&self, name: &str) -> bool {
        !self.environment.may_hold(name)
            && !is_set_by_others(name)
            && !self.is_injected()
            && self.images.lacks_variable(text(self.mounts.container, "/image"), name)
    }

    fn assumes_unset(&self, name: &str) -> bool {
        !self.environment.may_hold(name)
            && !is_set_by_others(name)
            && !is_of_build(name)
            && self.images.is_known(self.mounts.container)
            && !self.is_injected()
            && self.assume(Assumption::UndeclaredVariable)
    }

    fn assumes_link_is_copy(&self) -> bool {
        self.mounts.pod.assumptions.assume_link()
    }

    fn assumes_one_address(&self) -> bool {
        self.assume(Assumption::Address)
    }

    fn assumes_one_line(&self, line_start: &str) -> bool {
        find_assumption(line_start).is_some_and(|assumption| self.assume(assumption))
    }

    fn shape_of_variable(&self, name: &str) -> Shape {
        let shape = self.images.shape_of_variable(self.mounts.container, name);
        // A variable that only the kubelet may set contains an address, a number or a name, and so no whitespace.
        let is_of_service = is_of_service(name) && !self.environment.may_hold(name);
        let image = text(self.mounts.container, "/image");
        if is_of_service && !self.is_injected() && self.images.lacks_variable(image, name) {
            return shape.min(Shape::Field);
        }
        shape
    }

    fn known_command(&self, name: &str, arguments: &[Text]) -> Option<Known> {
        self.images.known_command(self.mounts.container, name, arguments)
    }
}

/// Returns the assumption under which the unknown rest of a redis.conf line contains no line break, given the line's
/// start.
fn find_assumption(line_start: &str) -> Option<Assumption> {
    let mut words = line_start.split_whitespace();
    let name = words.next().filter(|name| *name != "sentinel").or_else(|| words.next())?;
    match name {
        "requirepass" | "masterauth" | "primaryauth" | "auth-pass" | "sentinel-pass" => Some(Assumption::Password),
        "replicaof" | "slaveof" | "bind" | "monitor" | "known-replica" | "known-sentinel" => Some(Assumption::Address),
        _ => name.contains("announce-").then_some(Assumption::Address),
    }
}
