//! One run reaches TLS servers beside plain ones, and finds a password that only an init container reads.

use serde_json::json;

use super::shop::Shop;
use crate::drills::Certificates;
use crate::support::statefulset::statefulset;

const PASSWORD: &str = "only-in-the-secret";
const TLS: &str =
    "port 0\ntls-port 6379\ntls-cert-file /tls/tls.crt\ntls-key-file /tls/tls.key\ntls-ca-cert-file /tls/ca.crt";

pub(super) fn assert_one_run_reaches_every_server(shop: &Shop) {
    let Certificates { authority, key, renewed, .. } = Certificates::new();
    let secret = |name: &str, data| json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "stringData": data});
    let from = |name: &str| json!({"secret": {"secretName": name}});
    let set = |name: &str| statefulset(name).limit("128Mi").request("128Mi").volume("tls", "/tls", from("tls"));
    let options = format!("--{}", TLS.replace('\n', " --"));
    let mut portal = set("portal").args(&["/data/redis.conf"]).volume("data", "/data", json!({"emptyDir": {}})).build();
    portal["spec"]["template"]["spec"]["initContainers"] = json!([{"name": "configure", "image": "redis:7.4",
        "command": ["sh", "-c", "printf 'requirepass %s' $PORTAL_WORD >/data/redis.conf"],
        "envFrom": [{"secretRef": {"name": "portal"}}], "volumeMounts": [{"name": "data", "mountPath": "/data"}]}]);
    let objects = [
        secret("tls", json!({"ca.crt": authority, "tls.crt": renewed, "tls.key": key})),
        secret("portal", json!({"PORTAL_WORD": PASSWORD})),
        secret("hidden", json!({"redis.conf": format!("{TLS}\nrequirepass {PASSWORD}")})),
        set("secure").args(&options.split(' ').collect::<Vec<_>>()).build(),
        set("hidden").args(&["/conf/redis.conf"]).volume("conf", "/conf", from("hidden")).build(),
        portal,
    ];
    shop.deploy_elsewhere("mixed", &objects);

    let without = shop.shell("plimsoll adopt -n mixed").done();
    assert!(without.contains("TLS connection to secure-0 (pass --live-secrets, or --live-ca FILE)"), "{without}");
    shop.shell(&format!("echo '{authority}' >../ca.crt")).done();
    for flags in ["", "--live-ca ../ca.crt"] {
        let plan = shop.shell(&format!("plimsoll adopt -n mixed --live-secrets {flags}")).done();
        assert!(plan.contains("3 workloads: 3 to adopt."), "{plan}");
    }
    let result = shop.shell("plimsoll adopt -n mixed --live-secrets --apply --now --yes").done();
    assert!(result.contains("3 workloads: 3 waiting for a rollout.") && !result.contains(PASSWORD), "{result}");
    let audit = shop.shell("plimsoll audit -n mixed --live --live-secrets").stdout;
    assert!(audit.contains("3 sets of servers are serving"), "{audit}");
    shop.shell("kubectl delete statefulsets --all -n mixed").done();
}
