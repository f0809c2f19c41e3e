//! A program, file or folder that a container needs and does not have.

use crate::rules::fault::OutageCause;
use crate::rules::finding::{Fix, Severity};
use crate::rules::harm::Harm;
use crate::rules::info::{Doors, FixSafety};
use crate::rules::profile::{Profiles, WARN};
use crate::rules::registry::rule;
use crate::rules::rule::SceneRule;
use crate::rules::scene::Scene;
use crate::rules::violation::{Violation, ViolationMessage};
use crate::workload::{AbsenceReason, MissingFile, NeededBy, find_first_missing_file_per_container};

rule! {
    /// A program, file or folder that the server needs is not there
    ///
    /// ## What it checks
    /// The rule reports these missing things:
    ///
    /// - The program in the command of a container, an init container or a server's probe. Examples are a whole command line written as
    ///   one word, `bash` on Alpine, and a ConfigMap's script that can't be run because it has no `defaultMode`.
    /// - The script or file of a command that does nothing but run or copy it.
    /// - The configuration file, and the files of `include`, `loadmodule`, `aclfile` and TLS.
    /// - The folders of `dir`, `logfile` and `unixsocket`.
    /// - The files under `/opt/bitnami/scripts` that a start script of Bitnami's charts uses.
    ///
    /// Plimsoll knows the contents only of a ConfigMap or Secret that it can read, of an emptyDir that no other container mounts, and
    /// of the images `redis` and `valkey/valkey`. It reports nothing about claims and other images, about files that a script or hook
    /// may create, or about Pods that an operator or an injecting webhook completes.
    ///
    /// ## Why it matters
    /// The container exits at once, or never gets ready. Such paths usually come along from a host or from another image.
    /// If a `subPath` names no key, the kubelet mounts an empty folder, and the server runs without the file's settings.
    ///
    /// ## Fails
    /// ```yaml
    /// args: [--logfile, /var/log/redis/server.log]
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// args: [--logfile, ""]
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix: decide whether the path, the mount or the image is wrong.
    ///
    /// ## Sources
    /// The exits were tried on real Redis and Valkey servers. The contents of the images are from the Dockerfiles of
    /// redis/docker-library-redis and valkey-io/valkey-container; the images were not run.
    pub(crate) struct FileMissing = RuleInfo {
        id: "file-missing",
        group: "configuration",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN),
        doors: Doors::FILES_AND_CLUSTER,
        since: (0, 4),
    }
    RuleTraits {
        explains: &[OutageCause::ConfigMissing],
        harm: Some(Harm::FailedStart),
    }
}

impl SceneRule for FileMissing {
    fn check(&self, scene: &Scene, findings: &mut Vec<Violation>) {
        if !scene.is_pod_template_complete() {
            return;
        }
        let workload = scene.workload();
        for file in find_first_missing_file_per_container(workload, scene.object(), scene.inventory()) {
            let message = ViolationMessage::with_container_label(&file.container, format_missing_file_message(&file));
            let fix = Fix::display(advice_for_missing_file(&file));
            let quoted = Some(file.path).filter(|path| path.starts_with('/'));
            findings.push(
                Self::finding(workload, &file.container, file.at, message)
                    .with_quoted_text_to_redact(quoted)
                    .with_fix(fix),
            );
        }
    }
}

fn format_missing_file_message(file: &MissingFile) -> String {
    let path = &file.path;
    let cause = match &file.absence {
        AbsenceReason::NotInImage => format!("neither the image nor a volume has {path}"),
        AbsenceReason::NotInVolume(volume) => format!("{path} is not in volume {volume}"),
        AbsenceReason::WrongSubPath(volume) => {
            format!("{path} is an empty folder, since its subPath is not in volume {volume}")
        }
        AbsenceReason::NoProgramName => {
            "the first item is taken for the name of a program, and no shell reads it".to_owned()
        }
        AbsenceReason::NotExecutable => format!("{path} is not executable"),
    };
    match file.needed_by {
        NeededBy::Command => format!("its command always fails: {cause}"),
        NeededBy::BitnamiScript => format!("its start script works only in Bitnami's image: {cause}"),
        NeededBy::Probe(probe) => format!("{probe} can never pass: {cause}"),
        NeededBy::Configuration if matches!(file.absence, AbsenceReason::WrongSubPath(_)) => {
            format!("the server does not get its configuration: {cause}")
        }
        NeededBy::Configuration => format!("the server can't open its configuration, and exits: {cause}"),
        NeededBy::Directive(directive) => format!("the server exits at `{directive}`: {cause}"),
    }
}

fn advice_for_missing_file(file: &MissingFile) -> &'static str {
    match (&file.absence, file.needed_by) {
        (AbsenceReason::NoProgramName, _) => {
            "write the program and each argument as items of their own, or use `sh -c`"
        }
        (AbsenceReason::NotExecutable, _) => "set `defaultMode: 0755` on the volume",
        (AbsenceReason::WrongSubPath(_), _) => "set subPath to a key of the ConfigMap or Secret",
        (_, NeededBy::BitnamiScript) => "use Bitnami's image, or a chart that is made for this one",
        (_, NeededBy::Directive("logfile")) => "write `logfile \"\"` to log to the container's output",
        (AbsenceReason::NotInVolume(_), _) => "correct the path, or add it to the volume",
        (_, NeededBy::Command | NeededBy::Probe(_)) => {
            "use a program that the image has, or an image that has this one"
        }
        (_, NeededBy::Directive("loadmodule")) => "remove the line, or use an image that has the module at this path",
        _ => "correct the path, or mount a volume there",
    }
}
