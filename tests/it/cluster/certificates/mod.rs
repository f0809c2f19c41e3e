//! The managed certificate on a real API server: first start, renewal, repairs and the takeover of another certificate.

mod installation;
mod paths;
mod released;

use std::fs;
use std::process::Command;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};
use serde_json::json;
use time::{Duration, OffsetDateTime};

use self::installation::{Installation, Replica, SECRET};
use crate::support::control_plane::{Identity, PATIENCE, run, shared, wait_until};
use crate::support::webhook::{decoded, root, with_controllers};

fn request_renewal(installation: &Installation, value: &str) {
    installation.kubectl(&["annotate", "secret", SECRET, &format!("plimsoll.dev/renew={value}"), "--overwrite"]);
}

fn wait_for_renewal(installation: &Installation, value: &str) {
    let condition = format!(r"--for=jsonpath={{.metadata.annotations.plimsoll\.dev/renewed}}={value}");
    installation.kubectl(&["wait", "secret", SECRET, &condition, "--timeout=90s"]);
}

#[test]
fn a_forced_renewal_loses_no_request_and_logs_no_key() {
    let Some(cluster) = shared("a_forced_renewal_loses_no_request_and_logs_no_key") else { return };
    let installation = Installation::running(cluster, "renewed");
    let first = cluster.get("secret", installation.name, SECRET);
    let first_token = installation.await_token();
    installation.assert_lossless(|| request_renewal(&installation, "monday"));
    wait_for_renewal(&installation, "monday");

    let second = cluster.get("secret", installation.name, SECRET);
    let second_token = installation.await_token();
    assert_ne!(first_token, second_token);
    installation.assert_guesses_get_404();
    let logs: String = installation.replicas.iter().map(Replica::log).collect();
    let shown =
        logs.clone() + &installation.replicas[0].metrics() + &installation.kubectl(&["get", "events", "-o=json"]);
    for token in [first_token, second_token] {
        // An empty body is a bad request, so the path was accepted.
        assert_eq!(installation.ask(1, "POST", &format!("/validate/{token}"), 0), "400");
        assert!(!shown.contains(&token), "{shown}");
    }
    assert_eq!(logs.matches("issued a new certificate").count(), 2, "{logs}");
    for key in ["ca.key", "tls.key"] {
        assert_ne!(first["data"][key], second["data"][key]);
        for secret in [&first, &second] {
            let encoded = secret["data"][key].as_str().unwrap();
            let pem = String::from_utf8(decoded(encoded)).unwrap();
            assert!(!logs.contains(encoded) && pem.lines().all(|line| !logs.contains(line)));
        }
    }
    let lease = cluster.get("lease", installation.name, SECRET);
    assert_eq!(lease["metadata"]["ownerReferences"][0]["uid"], second["metadata"]["uid"]);
    let metrics = installation.replicas[1].metrics();
    assert!(
        metrics.contains("plimsoll_ready 1\n") && metrics.contains("plimsoll_certificate_problem 0\n"),
        "{metrics}"
    );
}

#[test]
fn an_emptied_or_wrong_ca_bundle_is_repaired() {
    let Some(cluster) = shared("an_emptied_or_wrong_ca_bundle_is_repaired") else { return };
    let installation = Installation::running(cluster, "wrong-bundle");
    let bundle = installation.ca_bundle();
    for wrong in [String::new(), STANDARD.encode("nonsense"), STANDARD.encode(Identity::for_loopback().authority)] {
        installation.set_ca_bundles(&wrong);
        wait_until(
            "caBundle",
            PATIENCE,
            || if installation.ca_bundle() == bundle { Ok(()) } else { Err(wrong.clone()) },
        );
        installation.wait_until_answered();
    }
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn an_emptied_corrupt_or_deleted_secret_loses_no_request() {
    const TEST: &str = "an_emptied_corrupt_or_deleted_secret_loses_no_request";
    let Some(cluster) = shared(TEST) else { return };
    let installation = Installation::running(cluster, "damaged-secret");
    for patch in [r#"{"data": null}"#, r#"{"data": {"tls.key": "bm9uc2Vuc2U="}}"#] {
        installation
            .assert_lossless(|| drop(installation.kubectl(&["patch", "secret", SECRET, "--type=merge", "-p", patch])));
    }
    installation.kubectl(&["delete", "secret", SECRET]);
    for index in [0, 1] {
        installation.wait_for_log(index, "Secret damaged-secret/plimsoll-tls does not exist");
        assert!(installation.replicas[index].metrics().contains("plimsoll_certificate_problem 1\n"));
    }
    installation.assert_lossless(|| drop(installation.kubectl(&["create", "secret", "generic", SECRET])));
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn another_replica_completes_the_renewal_of_a_killed_leader() {
    const TEST: &str = "another_replica_completes_the_renewal_of_a_killed_leader";
    let Some(cluster) = shared(TEST) else { return };
    let mut installation = Installation::running(cluster, "killed-leader");
    let leader = installation.replicas.iter().position(|replica| replica.log().contains("this replica leads")).unwrap();
    request_renewal(&installation, "1");
    installation.wait_for_log(leader, "a renewal was requested");
    installation.replicas[leader].server = None;
    wait_for_renewal(&installation, "1");
    installation.await_token();
    installation.start(leader);
    installation.wait_until_answered();
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn self_signed_script_certificate_is_replaced_and_its_ca_stays_trusted() {
    const TEST: &str = "self_signed_script_certificate_is_replaced_and_its_ca_stays_trusted";
    let Some(cluster) = with_controllers(TEST) else { return };
    let mut installation = Installation::new(cluster, "taken-over");
    let made = installation.folder.join("made");
    let mut script = Command::new(root().join("certs/self-signed.sh"));
    run(script.arg("--out").arg(&made).args(["--namespace", installation.name]), "").done();
    cluster.apply(installation.name, &fs::read_to_string(made.join("secret.yaml")).unwrap());
    let authority = fs::read(made.join("ca.crt")).unwrap();
    installation.set_ca_bundles(&STANDARD.encode(&authority));
    installation.grant_rights();
    installation.start(0);
    installation.start(1);
    installation.wait_until_answered();
    wait_until("Plimsoll's own certificate", PATIENCE, || {
        installation.send_requests().unwrap();
        installation.shake_hands(1, &authority).err().ok_or_else(|| installation.replicas[1].log())
    });
    let bundle = installation.ca_bundle();
    installation.shake_hands(1, &bundle).unwrap();
    assert!(bundle.ends_with(&authority), "a replica with the old certificate may still run");
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn missing_rbac_or_secret_is_logged_and_blocks_readiness_until_fixed() {
    const TEST: &str = "missing_rbac_or_secret_is_logged_and_blocks_readiness_until_fixed";
    let Some(cluster) = shared(TEST) else { return };
    let mut installation = Installation::new(cluster, "no-rights");
    installation.start(0);
    installation.start(1);
    installation.wait_for_log(0, "can't watch Secret no-rights/plimsoll-tls: the API server answered 403; allow");
    assert!(!installation.replicas[0].is_ready());
    // The alert `PlimsollCallsFailing` reads this series.
    installation.send_requests().unwrap_err();
    let failed_calls = r#"apiserver_admission_webhook_rejection_count{error_type="calling_webhook_error",name="port-"#;
    assert!(installation.kubectl(&["get", "--raw", "/metrics"]).contains(failed_calls));
    installation.grant_rights();
    installation.wait_for_log(0, "kubectl create secret generic plimsoll-tls -n no-rights");
    assert!(!installation.replicas[0].is_ready());
    installation.kubectl(&["create", "secret", "generic", SECRET]);
    installation.wait_until_answered();
}

/// Returns the data of a Secret as Plimsoll would have written it so many days ago.
fn aged_secret(namespace: &str, days: i64) -> serde_json::Value {
    let start = OffsetDateTime::from_unix_timestamp(jiff::Timestamp::now().as_second()).unwrap() - Duration::days(days);
    let params = |names: Vec<String>| {
        let mut params = CertificateParams::new(names).unwrap();
        (params.not_before, params.not_after) = (start, start + Duration::days(365));
        params
    };
    let mut authority = params(Vec::new());
    authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    authority.distinguished_name.push(DnType::OrganizationName, "plimsoll.dev");
    let (authority_key, key) = (KeyPair::generate().unwrap(), KeyPair::generate().unwrap());
    let issuer = Issuer::from_params(&authority, &authority_key);
    let leaf = params(vec![format!("plimsoll.{namespace}.svc")]).signed_by(&key, &issuer).unwrap();
    json!({
        "ca.crt": authority.self_signed(&authority_key).unwrap().pem(), "ca.key": authority_key.serialize_pem(),
        "tls.crt": leaf.pem(), "tls.key": key.serialize_pem(),
    })
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn aged_certificate_is_renewed_and_a_replaced_ca_is_dropped() {
    const TEST: &str = "aged_certificate_is_renewed_and_a_replaced_ca_is_dropped";
    let Some(cluster) = shared(TEST) else { return };
    for (name, days) in [("renewed-yesterday", 1), ("due-for-renewal", 250)] {
        let mut installation = Installation::new(cluster, name);
        let (mut data, replaced) = (aged_secret(name, days), aged_secret(name, 300));
        let authority = data["ca.crt"].as_str().unwrap().to_owned();
        data["ca.crt"] = json!(format!("{authority}{}", replaced["ca.crt"].as_str().unwrap()));
        let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": SECRET}, "stringData": data});
        cluster.apply(name, &secret.to_string());
        installation.grant_rights();
        installation.start(0);
        installation.start(1);
        installation.wait_until_answered();
        wait_until(name, PATIENCE, || {
            installation.send_requests().unwrap();
            let is_done = match days {
                1 => installation.ca_bundle() == authority.as_bytes(),
                _ => installation.shake_hands(0, authority.as_bytes()).is_err(),
            };
            if is_done { Ok(()) } else { Err(installation.replicas[0].log()) }
        });
        installation.shake_hands(0, &installation.ca_bundle()).unwrap();
    }
}
