//! Clients that a change cuts off.

use super::{change, compare, edited};
use crate::support::repository::REDIS;

const SERVICE: &str = "---\n{apiVersion: v1, kind: Service, metadata: {name: pages}, \
    spec: {selector: {app: cache}, ports: [{port: 6379, targetPort: 6379}]}}\n";
const CLIENT: &str = "---\n{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {template: {metadata: \
    {labels: {app: web}}, spec: {containers: [{name: web, image: web, env: [{name: URL, value: 'redis://pages:6379'}]}]}}}}\n";

fn application() -> String {
    [REDIS, SERVICE, CLIENT].concat()
}

fn with_policy(ingress: &str) -> String {
    let start = "apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: closed}";
    format!("{}---\n{{{start}, spec: {{podSelector: {{}}, ingress: [{ingress}]}}}}", application())
}

#[test]
fn service_rename_or_port_change_fails_unless_clients_are_updated() {
    change(&application(), &[("name: pages", "name: other")])
        .fails_for("high clients-cut-off", "used by Deployment web");
    change(&application(), &[("{port: 6379", "{port: 6380")])
        .fails_for("high clients-cut-off", "no longer has port 6379");
    change(&application(), &[("pages", "other")]).passes_as(&["changed"]);
    change(&[REDIS, SERVICE].concat(), &[("pages", "other")])
        .fails_for("medium clients-cut-off", "Service pages is removed");
}

#[test]
fn server_removal_fails_unless_its_clients_are_removed_too() {
    compare(&application(), CLIENT).fails_for("high clients-cut-off", "Service pages is removed");
    compare(&application(), &[SERVICE, CLIENT].concat()).fails_for("high clients-cut-off", "no longer leads to a Pod");
    compare(&application(), "").passes_as(&["removed"]);
}

#[test]
fn a_network_policy_has_to_admit_the_clients() {
    let from = |app: &str| with_policy(&format!("{{from: [{{podSelector: {{matchLabels: {{app: {app}}}}}}}]}}"));
    compare(&application(), &with_policy("")).fails_for("high clients-cut-off", "admits nobody");
    compare(&application(), &with_policy("{ports: [{port: 9121}]}")).fails_for("high clients-cut-off", "admits nobody");
    compare(&application(), &from("shop")).fails_for("high clients-cut-off", "does not admit Deployment web");
    compare(&application(), &from("web")).passes_as(&["changed"]);
}

#[test]
fn a_new_password_needs_a_change_of_the_clients() {
    let literal = edited(&application(), &[("$(PASSWORD)", "first")]);
    change(&literal, &[("first", "second")]).fails_for("medium clients-cut-off", "another password");
    let open = edited(&application(), &[("--requirepass, $(PASSWORD), ", "")]);
    compare(&open, &application()).fails_for("medium clients-cut-off", "demand a password");
    compare(&open, &edited(&application(), &[("redis://", "redis://:$(PASSWORD)@")])).passes_as(&["restarted"]);
}

#[test]
fn a_password_in_a_shared_secret_needs_a_restart_of_the_server() {
    let secret = "---\n{apiVersion: v1, kind: Secret, metadata: {name: cache}, stringData: {password: hunter2}}\n";
    let login = "env: [{name: REDIS_PASSWORD, valueFrom: {secretKeyRef: {name: cache, key: password}}}, {name: URL";
    let shared = edited(&application(), &[("env: [{name: URL", login)]) + secret;
    let rotation = ("hunter2", "hunter3");
    change(&shared, &[rotation]).fails_for("medium clients-cut-off", "refuses new Pods of Deployment web");
    change(&shared, &[rotation, ("{labels: {app:", "{annotations: {rotated: a}, labels: {app:")])
        .passes_as(&["restarted"]);
    // Neither an encrypted value nor a client with another source proves the harm.
    for unproved in [edited(&shared, &[("stringData:", "sops: {}, stringData:")]), application() + secret] {
        assert!(!change(&unproved, &[rotation]).has("clients-cut-off"), "{unproved}");
    }
}
