//! Each command that a message quotes is run, in a repository and beside a real API server.

use std::collections::BTreeSet;
use std::fs;

use regex::Regex;

use super::manifests::Release;
use crate::support::command::root;
use crate::support::control_plane::{shared, shared_with_helm};
use crate::support::repository::{REDIS, Repository, answer};

/// Lists the arguments of the quoted commands. One that has none only names the command, as `plimsoll serve` does.
fn list_commands() -> BTreeSet<String> {
    let quoted = Regex::new(r"`plimsoll (\w+ [^`]+)`").unwrap();
    let mut commands = BTreeSet::new();
    for entry in ignore::Walk::new(root().join("src")).flatten() {
        let text = fs::read_to_string(entry.path()).unwrap_or_default();
        for line in text.lines().filter(|line| !line.trim_start().starts_with("//")) {
            commands.extend(quoted.captures_iter(line).map(|found| found[1].to_owned()));
        }
    }
    commands
}

#[test]
fn commands_quoted_in_messages_run_without_error() {
    let Some(cluster) = shared("commands_quoted_in_messages_run_without_error") else { return };
    let namespace = cluster.namespace("quoted-commands");
    let manifest = Release::new("cart").manifest();
    cluster.apply(&namespace, &manifest);
    let any_namespace = Regex::new(r"-n (\{+[^}]*\}+|NAMESPACE)").unwrap();
    let adopt = format!("adopt sts/cart -n {namespace}");
    let commands = list_commands();
    assert!(commands.len() > 20, "{commands:?}");
    for command in commands {
        let mut line = any_namespace.replace(&command, format!("-n {namespace}")).into_owned();
        for (placeholder, value) in [
            ("KIND/NAME", "sts/cart"),
            ("{workload}", "sts/cart"),
            ("adopt {arguments}", &adopt),
            ("adopt {}", &adopt),
            ("--undo", "--undo --yes"),
            ("NAME", "resilient"),
            ("RULE", "maxmemory-missing"),
            ("{0}", "maxmemory-missing"),
            ("PATH", "."),
            ("FILE", "out.json"),
            ("--apply", "--apply --yes"), // There is no terminal to ask at.
            ("generate values", "generate values -"),
        ] {
            line = line.replace(placeholder, value);
        }
        if line == "exception create" {
            line += " sts/cart -n shop --rule maxmemory-missing --for 7d --reason test";
        }
        let repository = Repository::new(&[("cart.yaml", &manifest)]).committed();
        let mut plimsoll = repository.command(env!("CARGO_BIN_EXE_plimsoll"));
        let input = fs::File::open(repository.root().join("cart.yaml")).unwrap();
        let ran = answer(plimsoll.args(line.split(' ')).env("KUBECONFIG", cluster.kubeconfig()).stdin(input));
        assert!(ran.code != 2 && ran.code < 20 && !ran.err.contains("error"), "{line}: {} {}", ran.code, ran.err);
    }
}

#[test]
fn suggested_commands_check_workloads_deployed_by_terraform() {
    let Some(cluster) = shared_with_helm("suggested_commands_check_workloads_deployed_by_terraform") else { return };
    let namespace = cluster.namespace("terraform-commands");
    let chart = Repository::new(&[
        ("Chart.yaml", "{apiVersion: v2, name: shop, version: 1.0.0}"),
        ("templates/redis.yaml", &REDIS.replace("192mb", "4gb")),
    ]);
    cluster.helm(&["install", "shop", chart.root().to_str().unwrap(), "-n", &namespace]).done();
    let names = format!("name = \"shop\"\nnamespace = \"{namespace}\"");
    let spec = "spec {\ntemplate {\nspec {\ncontainer {\nimage = \"redis:8\"\n}\n}\n}\n}";
    for resource in [
        format!("\"helm_release\" \"a\" {{\n{names}\nchart = \"redis\"\nset {{\nname = \"a\"\nvalue = \"b\"\n}}\n}}"),
        format!("\"kubernetes_deployment\" \"a\" {{\nmetadata {{\n{names}\n}}\n{spec}\n}}"),
    ] {
        let main = format!("resource {resource}\n");
        let Some(repository) = Repository::with_tools("named_commands::terraform", &[("main.tf", &main)]) else {
            return;
        };
        let said = repository.check(". -o json").out;
        let command = said.split('`').find(|part| part.ends_with("| plimsoll check -")).expect(&said);
        let mut shell = repository.command("/bin/sh");
        shell.args(["-c", &command.replace("plimsoll", env!("CARGO_BIN_EXE_plimsoll"))]);
        let judged = answer(shell.env("KUBECONFIG", cluster.kubeconfig()));
        assert!(judged.out.contains("maxmemory 4gb"), "{command}: {}{}", judged.out, judged.err);
    }
}
