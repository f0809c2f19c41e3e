//! `fix --workload` changes one server, in trees where all servers have the same name.

use serde_json::{Value, json};

use super::commands_law::{list_commands, run_printed};
use super::deployed::read;
use crate::support::random::Random;
use crate::support::repository::Repository;
use crate::support::statefulset::statefulset;

const SERVER: &str = "apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: redis
spec:
  serviceName: redis
  selector: {matchLabels: {app: redis}}
  template:
    metadata: {labels: {app: redis}}
    spec:
      containers:
        - name: redis
          image: redis:7.2.4
          args: [--appendonly, \"yes\"]
";
const RESOURCES: &str = "          resources: {limits: {memory: 256Mi}, requests: {memory: 256Mi}}\n";
const TEMPLATED: &str = "          resources: {{ toJson .Values.resources }}\n";
const FIX: &str = "fix . --memory 512Mi --workload";

#[derive(Debug, Clone, Copy, PartialEq)]
enum Layout {
    ArgoFolder,
    ArgoOverlay,
    /// The Application deploys the base that the overlays use.
    ArgoBase,
    /// Every Application of this layout deploys the same folder.
    ArgoSharedFolder,
    ArgoChart,
    FluxOverlay,
    /// Every Kustomization of this layout deploys the same folder into its own namespace.
    FluxSharedFolder,
}

const LAYOUTS: [Layout; 7] = [
    Layout::ArgoFolder,
    Layout::ArgoOverlay,
    Layout::ArgoBase,
    Layout::ArgoSharedFolder,
    Layout::ArgoChart,
    Layout::FluxOverlay,
    Layout::FluxSharedFolder,
];

impl Layout {
    fn folder(self, namespace: &str) -> String {
        match self {
            Self::ArgoFolder | Self::ArgoOverlay | Self::FluxOverlay => format!("teams/{namespace}"),
            Self::ArgoBase => "base".to_owned(),
            Self::ArgoSharedFolder => "common".to_owned(),
            Self::FluxSharedFolder => "fleet".to_owned(),
            Self::ArgoChart => "chart".to_owned(),
        }
    }

    fn deployer(self, namespace: &str) -> Value {
        let path = self.folder(namespace);
        if matches!(self, Self::FluxOverlay | Self::FluxSharedFolder) {
            let source = json!({"kind": "GitRepository", "name": "flux-system"});
            return json!({"apiVersion": "kustomize.toolkit.fluxcd.io/v1", "kind": "Kustomization",
                "metadata": {"name": namespace, "namespace": "flux-system"},
                "spec": {"path": path, "targetNamespace": namespace, "sourceRef": source}});
        }
        let mut source = json!({"repoURL": "https://git.example.com/fleet.git", "path": path});
        if self == Self::ArgoChart {
            source["helm"] = json!({"valuesObject": {"resources": {"limits": {"memory": "256Mi"}}}});
        }
        json!({"apiVersion": "argoproj.io/v1alpha1", "kind": "Application", "metadata": {"name": namespace, "namespace": "argocd"},
            "spec": {"source": source, "destination": {"namespace": namespace}}})
    }

    fn write(self, repository: &Repository, namespace: &str) {
        let deployer = serde_saphyr::to_string(&self.deployer(namespace)).unwrap();
        repository.write(&format!("deployers/{namespace}.yaml"), &deployer);
        let (folder, server) = (self.folder(namespace), format!("{SERVER}{RESOURCES}"));
        match self {
            Self::ArgoFolder | Self::ArgoSharedFolder | Self::FluxSharedFolder => {
                repository.write(&format!("{folder}/redis.yaml"), &server);
            }
            Self::ArgoOverlay | Self::ArgoBase | Self::FluxOverlay => {
                repository.write(&format!("{folder}/kustomization.yaml"), "resources: [../../base]\n");
                repository.write("base/kustomization.yaml", "resources: [redis.yaml]\n");
                repository.write("base/redis.yaml", &server);
            }
            Self::ArgoChart => {
                repository.write("chart/Chart.yaml", "apiVersion: v2\nname: store\nversion: 1.0.0\n");
                repository.write("chart/values.yaml", "resources: {}\n");
                repository.write("chart/templates/redis.yaml", &format!("{SERVER}{TEMPLATED}"));
            }
        }
    }

    /// Returns the deployer with what it deploys, without the help of Plimsoll.
    fn render(self, repository: &Repository, namespace: &str) -> String {
        let folder = self.folder(namespace);
        let build = match self {
            Self::ArgoFolder | Self::ArgoSharedFolder | Self::FluxSharedFolder => format!("cat {folder}/*"),
            Self::ArgoOverlay | Self::ArgoBase | Self::FluxOverlay => format!("kustomize build {folder}"),
            Self::ArgoChart => format!("helm template {folder} --set resources.limits.memory=256Mi"),
        };
        repository.shell(&format!("cat deployers/{namespace}.yaml && {build}"))
    }
}

fn write_tree(test: &str, layouts: &[Layout]) -> Option<Repository> {
    let repository = Repository::with_tools(test, &[("README", "")])?.committed();
    for (number, layout) in layouts.iter().enumerate() {
        layout.write(&repository, &format!("team{number}"));
    }
    Some(repository)
}

fn render_all(repository: &Repository, layouts: &[Layout]) -> Vec<String> {
    layouts.iter().enumerate().map(|(number, layout)| layout.render(repository, &format!("team{number}"))).collect()
}

#[test]
fn every_other_server_stays_as_it_is() {
    let mut random = Random::for_test(141);
    for round in 0..3 * LAYOUTS.len() {
        let meant = LAYOUTS[round % LAYOUTS.len()];
        let second = if round < LAYOUTS.len() { meant } else { random.pick(&LAYOUTS) };
        let layouts = [meant, second, random.pick(&LAYOUTS)];
        let Some(repository) = write_tree("fix::namesakes", &layouts) else { return };
        let before = render_all(&repository, &layouts);
        let answer = repository.plimsoll(&format!("{FIX} team0/redis"));
        let after = render_all(&repository, &layouts);
        let context = format!("{layouts:?}\n{}{}", answer.out, answer.err);
        assert_eq!(after[1..], before[1..], "{context}");

        let uses_base =
            |layout: &Layout| matches!(layout, Layout::ArgoOverlay | Layout::ArgoBase | Layout::FluxOverlay);
        let is_shared = match meant {
            Layout::ArgoSharedFolder => layouts[1..].contains(&meant),
            Layout::ArgoBase => layouts[1..].iter().any(uses_base),
            _ => false,
        };
        if is_shared {
            assert_eq!(after[0], before[0], "{context}");
        } else {
            // A chart without a value for maxmemory can't give it to one release.
            assert!(
                after[0].contains("512Mi") && (after[0].contains("238mb") || meant == Layout::ArgoChart),
                "{context}"
            );
        }
    }
}

#[test]
fn a_name_that_fits_two_servers_prints_a_command_for_each() {
    let layouts = [Layout::ArgoFolder, Layout::ArgoOverlay];
    let Some(repository) = write_tree("fix::two_servers", &layouts) else { return };
    let mut before = render_all(&repository, &layouts);
    let refused = repository.plimsoll(&format!("{FIX} redis"));
    assert_eq!((refused.code, render_all(&repository, &layouts)), (2, before.clone()));
    let commands: Vec<&str> =
        refused.err.lines().filter_map(|line| line.trim().strip_prefix("plimsoll fix ")).collect();
    assert_eq!(commands.len(), 2, "{}", refused.err);
    for (number, command) in commands.into_iter().enumerate() {
        repository.plimsoll(&format!("fix {command}"));
        let after = render_all(&repository, &layouts);
        assert!(after[number].contains("512Mi") && after[number].contains("238mb"), "{command}: {}", after[number]);
        assert_eq!(after[1 - number], before[1 - number]);
        before = after;
    }
}

#[test]
fn each_held_server_gets_its_own_measurement_and_a_command_that_reaches_it() {
    for layout in [Layout::ArgoFolder, Layout::ArgoOverlay, Layout::ArgoSharedFolder, Layout::FluxSharedFolder] {
        let layouts = [layout; 2];
        let Some(repository) = write_tree("fix::held_namesakes", &layouts) else { return };
        let before = render_all(&repository, &layouts);
        let said = repository.plimsoll("fix .").out;
        assert_eq!(render_all(&repository, &layouts), before, "{said}");
        for namespace in ["team0", "team1"] {
            assert_eq!(said.matches(&format!("`kubectl -n {namespace} exec ")).count(), 1, "{layout:?}: {said}");
        }
        for command in list_commands(&said).into_iter().filter(|command| command.contains("--workload")) {
            assert_eq!(run_printed(&repository, command).code, 0, "{layout:?}: {command}");
        }
        let after = render_all(&repository, &layouts);
        assert!(after.iter().all(|text| text.contains("116mb")), "{layout:?}: {said}{after:?}");
    }
}

#[test]
fn a_release_name_and_labels_tell_a_server_from_its_namesakes() {
    let server = |app: &str| format!("{}{RESOURCES}", SERVER.replace("app: redis", &format!("app: {app}")));
    let files = [
        ("mail/Chart.yaml", "apiVersion: v2\nname: mail\nversion: 1.0.0\n"),
        ("mail/templates/redis.yaml", &server("mail")),
        ("shop/Chart.yaml", "apiVersion: v2\nname: shop\nversion: 1.0.0\n"),
        ("shop/templates/redis.yaml", &server("shop")),
        ("plain/shop.yaml", &server("shop")),
        ("plain/wiki.yaml", &server("wiki")),
    ];
    for (options, meant) in
        [("--release-name a -n web -l app=shop", "shop/templates/redis.yaml"), ("-l app=wiki", "plain/wiki.yaml")]
    {
        let Some(repository) = Repository::with_tools("fix::release_and_labels", &files) else { return };
        let answer = repository.plimsoll(&format!("{FIX} web/redis {options}"));
        for (file, text) in files {
            assert_eq!(read(&repository, file) != text, file == meant, "{file}: {}{}", answer.out, answer.err);
        }
    }
}

#[test]
fn a_second_definition_and_sentinels_are_no_other_server() {
    let server = statefulset("redis").namespace("shop").limit("256Mi").build();
    let sentinels = statefulset("redis").namespace("shop").command(&["redis-sentinel", "/data/sentinel.conf"]);
    for other in [server.clone(), sentinels.limit("64Mi").build_as("Deployment")] {
        let repository = Repository::new(&[("redis.yaml", &format!("{other}\n---\n{server}\n"))]);
        let answer = repository.plimsoll(&format!("{FIX} shop/redis"));
        let fixed = read(&repository, "redis.yaml");
        assert!(fixed.split("---").last().unwrap().contains("238mb"), "{}{fixed}", answer.err);
        assert_eq!(fixed.contains("64Mi"), other["kind"] == "Deployment", "{fixed}");
    }
}

#[test]
fn no_command_is_printed_for_servers_that_only_their_kind_tells_apart() {
    let [set, deployment] =
        ["StatefulSet", "Deployment"].map(|kind| statefulset("redis").namespace("shop").build_as(kind));
    let repository = Repository::new(&[("redis.yaml", &format!("{set}\n---\n{deployment}\n"))]);
    let answer = repository.plimsoll("fix . --suggested");
    let printed = answer.out + &answer.err;
    assert!(printed.contains("several servers named shop/redis") && !printed.contains("--workload"), "{printed}");
    let refused = repository.plimsoll(&format!("{FIX} shop/redis"));
    assert!(refused.code == 2 && refused.err.contains("its own file"), "{}", refused.err);
}

#[test]
fn a_folder_that_two_applications_deploy_is_not_changed_for_one() {
    let Some(repository) = write_tree("fix::shared_folder", &[Layout::ArgoSharedFolder; 2]) else { return };
    let answer = repository.plimsoll(&format!("{FIX} team0/redis"));
    assert_eq!(answer.code, 2);
    assert!(answer.err.contains("Application argocd/team0 and Application argocd/team1 share it"), "{}", answer.err);
}

#[test]
fn no_patch_is_offered_for_a_base_that_another_overlay_uses() {
    let application = |name: &str, path: &str| {
        format!(
            "---\napiVersion: argoproj.io/v1alpha1\nkind: Application\nmetadata: {{name: {name}, namespace: argocd}}
spec:\n  source: {{repoURL: 'https://git.example.com/a.git', path: {path}}}\n  destination: {{namespace: {name}}}\n"
        )
    };
    let (applications, server) =
        (application("prod", "base") + &application("stage", "stage"), statefulset("redis").build().to_string());
    let files = [
        ("applications.yaml", applications.as_str()),
        ("base/kustomization.yaml", "resources: [redis.yaml]\n"),
        ("base/redis.yaml", &server),
        ("stage/kustomization.yaml", "resources: [../base]\n"),
    ];
    let Some(repository) = Repository::with_tools("fix::namesakes::shared_base", &files) else { return };
    let said = repository.plimsoll("fix . --workload prod/redis --memory 2Gi").out;
    assert!(said.contains("Nothing was fixed") && !said.contains("To paste"), "{said}");
}
