//! A program, file or folder that a container needs and does not have.

use serde_json::Value;

use crate::kubernetes::{Snapshot, array_at, text_at};
use crate::rules::advice::chart_fix::ChartTopic;
use crate::rules::define::context::Lifecycle;
use crate::rules::define::door::Door;
use crate::rules::define::harm::Harm;
use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{DENY, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::fault::OutageCause;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::scene::Scene;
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
    /// of the images `redis` and `valkey/valkey`, and of some folders of the hardened images. It reports nothing about claims and other
    /// images, about files that a script or hook may create, or about Pods that an operator or an injecting webhook completes.
    ///
    /// The webhook refuses a workload only for its configuration file and its includes, and names the rest in its first warning. It
    /// also only warns in these cases:
    ///
    /// - An update depends on what a ConfigMap holds, which the same apply may still change.
    /// - An optional or projected ConfigMap lacks the key.
    /// - A label or an annotation of the Pods suggests that another webhook adds files.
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
        profiles: Profiles::all(WARN).production(DENY),
        explains: &[OutageCause::ConfigMissing],
        harm: Some(Harm::FailedStart),
        is_essential: true,
        is_partial_at_admission: true,
        chart_topic: Some(ChartTopic::Line("include")),
    }
}

impl SceneRule for FileMissing {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        let is_admission = scene.context().door == Door::Admission;
        if !scene.is_pod_template_complete() {
            return;
        }
        for file in find_first_missing_file_per_container(workload, scene.object(), scene.surroundings()) {
            let is_never_denied =
                is_admission && !(is_config_file_that_stops_server(&file) && is_proved_by_request(scene, &file));
            let message = ViolationMessage::with_container_label(&file.container, format_missing_file_message(&file));
            let fix = Fix::display(advice_for_missing_file(&file));
            let quoted = Some(file.path).filter(|path| path.starts_with('/'));
            let mut finding = Self::finding(workload, &file.container, file.at, message)
                .with_quoted_text_to_redact(quoted)
                .with_fix(fix);
            finding.is_never_denied = is_never_denied;
            findings.push(finding);
        }
    }
}

/// A wrong `subPath` gives a folder, which the server reads as an empty file.
fn is_config_file_that_stops_server(file: &MissingFile) -> bool {
    file.needed_by == NeededBy::Configuration && !matches!(file.absence, AbsenceReason::WrongSubPath(_))
}

/// Returns true if neither another webhook nor a later object of the same apply is likely to bring the file.
fn is_proved_by_request(scene: &Scene, file: &MissingFile) -> bool {
    let (workload, object) = (scene.workload(), scene.object());
    if workload.template.find(object).is_some_and(may_ask_webhook_for_files) {
        return false;
    }
    // A new workload may wait for its ConfigMap, since its Pods can't start before. If it were admitted, it would then
    // start without a maxmemory.
    let may_wait = scene.context().lifecycle == Lifecycle::Creating
        && match &file.absence {
            AbsenceReason::NotInVolume(name) => array_at(scene.pod_spec(), "/volumes").iter().any(|volume| {
                let source = &volume["configMap"];
                text_at(volume, "/name") == name && source.is_object() && source["optional"] != true
            }),
            _ => true,
        };
    may_wait
        || find_first_missing_file_per_container(workload, object, scene.surroundings().with(&Snapshot::new()))
            .iter()
            .any(|alone| alone.container == file.container && alone.path == file.path)
}

/// Returns true for the signs of an injector that are too weak to drop a finding. A mesh's proxy adds no files.
fn may_ask_webhook_for_files(template: &Value) -> bool {
    let maps = ["labels", "annotations"].into_iter().filter_map(|field| template["metadata"][field].as_object());
    maps.flat_map(|map| map.keys()).any(|key| {
        ["inject", "vault"].iter().any(|word| key.contains(word))
            && !["istio.io/", "linkerd.io/", "kuma.io/"].iter().any(|mesh| key.contains(mesh))
    })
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
