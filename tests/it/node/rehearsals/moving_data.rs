//! The procedures of docs/moving-data.md, from the text of that page.

use serde_json::{Value, json};

use super::Rehearsal;
use super::files::{Files, Shape, pod_of};
use super::site::{PATIENCE, Site};
use crate::support::control_plane::wait_until;

const PAGE: &str = include_str!("../../../../docs/moving-data.md");

pub(super) const REHEARSALS: &[Rehearsal] = &[Rehearsal {
    name: "second-release",
    rule: "storage-ephemeral",
    says: &[],
    shapes: &[Shape::Deployment, Shape::Single, Shape::Replicas],
    spoil: |_| {},
    follow: move_to_second_release,
}];

/// The addresses of the servers that the page calls `old` and `new`.
struct Servers {
    old: String,
    new: String,
}

impl Servers {
    /// Runs lines of the page.
    fn run(&self, site: &Site, lines: &str) -> String {
        let [old, new] = [&self.old, &self.new].map(|ip| site.redis_cli(ip));
        let password = site.password.as_deref().unwrap_or_default();
        let names = format!("old() {{ {old} \"$@\"; }}; new() {{ {new} \"$@\"; }}");
        site.shell(&format!("{names}; OLD_HOST={} OLD_PORT=6379 OLD_PASSWORD={password}\n{lines}", self.old)).done()
    }

    /// Takes a numbered step: stops the applications if it says so, runs its commands, and waits for what it names.
    fn take_step(&self, site: &Site, number: u32) {
        let (_, step) = PAGE.split_once(&format!("**{number}. ")).unwrap();
        let step = step.split("\n**").next().unwrap();
        let commands = step.split("```").nth(1).unwrap().trim_start_matches("sh");
        let words = step.split_whitespace().collect::<Vec<_>>().join(" ");
        if words.starts_with("Stop the applications") {
            site.stop_application();
        }
        self.run(site, commands);
        if let Some((_, condition)) = words.split_once("Wait until `") {
            let parts: Vec<&str> = condition.split('`').collect();
            wait_until(parts[2], PATIENCE, || {
                let reply = self.run(site, parts[0]);
                if reply.contains(parts[2]) { Ok(()) } else { Err(reply) }
            });
        }
        if let Some((_, field)) = words.split_once("both servers show the same `") {
            let field = format!("{}:", field.split('`').next().unwrap());
            wait_until(&field, PATIENCE, || {
                let replies = self.run(site, commands);
                let values: Vec<&str> = replies.lines().filter(|line| line.starts_with(&field)).collect();
                if values.len() == 2 && values[0] == values[1] { Ok(()) } else { Err(replies.clone()) }
            });
        }
    }
}

fn find_master(site: &Site) -> (String, String) {
    let master = site.await_pods().into_iter().find(|pod| pod.name.starts_with("store")).unwrap();
    (master.name, master.ip)
}

/// Returns the items of the list for a first claim, as those before the deployment and those after it.
fn split_first_claim() -> (Vec<&'static str>, Vec<&'static str>) {
    let (_, section) = PAGE.split_once("## Giving a running server its first claim").unwrap();
    let lines = section.split("\n## ").next().unwrap().lines();
    let mut before: Vec<&str> = lines.filter(|line| line.starts_with(|letter: char| letter.is_ascii_digit())).collect();
    let deployment = before.iter().position(|item| item.contains("apply the change")).unwrap();
    let after = before.split_off(deployment + 1);
    (before, after)
}

fn take_item(site: &Site, item: &str) {
    if item.contains("Copy the data") {
        let spare = site.shell("kubectl get pod spare -o jsonpath={.status.podIP}").done();
        let (_, master) = find_master(site);
        let is_parked = item.contains("the spare server as `old`");
        let servers = if is_parked { Servers { old: spare, new: master } } else { Servers { old: master, new: spare } };
        (3..=5).for_each(|number| servers.take_step(site, number));
    } else if let Some((_, command)) = item.split_once("Check that `") {
        let claims = site.shell(&format!("POD={}; {}", find_master(site).0, command.split('`').next().unwrap())).done();
        assert!(!claims.is_empty(), "the master's Pod has no claim");
    } else if item.contains("Start the applications, and delete the spare server") {
        site.start_application();
        site.shell("kubectl delete pod spare").done();
    } else {
        assert!(item.contains("apply the change"), "no rehearsal of: {item}");
    }
}

pub(super) fn park_keys(site: &mut Site) {
    let mut spare = json!({"name": "redis", "image": "redis:7.4", "args": ["--protected-mode", "no"]});
    spare["readinessProbe"] = site.files.server()["readinessProbe"].clone();
    site.apply(&[
        json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "spare"}, "spec": {"containers": [spare]}}),
    ]);
    site.shell("kubectl wait --for=condition=Ready --timeout=5m pod/spare").done();
    for item in split_first_claim().0 {
        take_item(site, item);
    }
}

pub(super) fn bring_keys_back(site: &mut Site) {
    for item in split_first_claim().1 {
        take_item(site, item);
    }
}

fn move_to_second_release(site: &mut Site) {
    let (_, old) = find_master(site);
    let first_release = site.files.objects.len();
    let mut second = Files::new(Shape::Single, &site.namespace, &site.folder);
    second.replace(r#""name":"store""#, r#""name":"next""#);
    second.replace(r#""app":"store""#, r#""app":"next""#);
    second.store()["spec"]["serviceName"] = "next".into();
    site.files.objects.extend(second.objects);
    site.deploy();
    let new = site.await_pods().into_iter().find(|pod| pod.name == "next-0").unwrap().ip;

    let servers = Servers { old, new };
    (3..=5).for_each(|number| servers.take_step(site, number));

    pod_of(&mut site.files.web)["containers"][0]["env"][0]["value"] = Value::from("redis://next:6379");
    site.deploy();
    site.start_application();
    site.shell(&format!("kubectl delete {}/store", site.files.objects[0]["kind"].as_str().unwrap())).done();
    site.files.objects.drain(..first_release);
    site.deploy();
}
