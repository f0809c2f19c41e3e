//! Passwords, ACL users and TLS: what a server wants is given, and said where it is missing; it is printed nowhere.

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::path::Path;
use std::process::Command;

use super::{audit, installed, messages};
use crate::servers::live::servers_at_hand;
use crate::support::command::root;
use crate::support::control_plane::{Identity, PATIENCE, free_port, run, run_folder, wait_until};
use crate::support::left_out::left_out;
use crate::support::redis::Redis;

const SECRET: &str = "hush-9731";

fn password_file(folder: &Path, password: &str) -> String {
    let file = folder.join("password");
    fs::write(&file, format!("{password}\n")).unwrap();
    file.display().to_string()
}

#[test]
fn live_password_is_required_accepted_and_never_printed() {
    let Some(program) = installed("live_password_is_required_accepted_and_never_printed") else { return };
    let server = Redis::start(&program, &format!("maxmemory 100mb\nrequirepass {SECRET}"));
    let address = [server.address()];
    let found = messages(&audit(&address, &[]));
    assert!(found["unknown-fact"].contains("--live-secrets"), "{found:#?}");
    assert!(found["unknown-fact"].contains("(--live-password-file FILE"), "{found:#?}");
    let found = messages(&audit(&address, &["--live-password-file", &password_file(&server.folder, "other")]));
    assert!(found["unknown-fact"].contains("authentication failed"), "{found:#?}");
    let answer = audit(&address, &["--live-password-file", &password_file(&server.folder, SECRET)]);
    assert_eq!((answer.code, messages(&answer).len()), (0, 0), "{}", answer.err);
    assert!(!answer.out.contains(SECRET) && !answer.err.contains(SECRET));
}

/// What the user may not run is unknown; the rest is told.
#[test]
fn info_only_acl_user_gets_memory_findings_and_a_config_get_hint() {
    let Some(program) = installed("info_only_acl_user_gets_memory_findings_and_a_config_get_hint") else { return };
    let acl =
        format!("user default off\nuser auditor on >{SECRET} -@all +info\nmaxmemory 1mb\nmaxmemory-policy noeviction");
    let server = Redis::start(&program, &acl);
    let set = crate::support::statefulset::statefulset("cart").namespace("shop").args(&["--hz", "20"]).build();
    let dump = server.folder.join("dump.json");
    fs::write(&dump, set.to_string()).unwrap();
    let its = format!("cart={}", server.address());
    let password = password_file(&server.folder, SECRET);
    let more = ["--from-dump", dump.to_str().unwrap(), "--live-user", "auditor", "--live-password-file", &password];
    let answer = audit(&[its], &more);
    let report = answer.json();
    let findings = report["findings"].as_array().unwrap();
    let says = |words: &str| findings.iter().any(|finding| finding["message"].as_str().unwrap().contains(words));
    assert!(says("an ACL user that may run CONFIG GET"), "{findings:#?}");
    assert!(says("of maxmemory 1mb"), "{findings:#?}");
}

/// The rights that docs/audit.md names are known to a server, and to a Sentinel, and are enough.
#[test]
fn documented_acl_permissions_suffice_for_a_live_audit() {
    let Some(program) = installed("documented_acl_permissions_suffice_for_a_live_audit") else { return };
    let page = fs::read_to_string(root().join("docs/audit.md")).unwrap();
    let rights: Vec<&str> = page.lines().filter(|line| line.starts_with("-@all ")).collect();
    let acl = |rights: &str| format!("user default off\nuser auditor on >{SECRET} {rights}");
    let server = Redis::start(&program, &format!("cluster-enabled yes\n{}", acl(rights[0])));
    let watch = format!("sentinel monitor mymaster 127.0.0.1 {} 1", server.port);
    let sentinel = Redis::start_sentinel(&program, &format!("{watch}\n{}", acl(rights[1])));
    let password = password_file(&server.folder, SECRET);
    let more = ["--live-user", "auditor", "--live-password-file", &password];
    let found = messages(&audit(&[server.address(), sentinel.address()], &more));
    assert!(!found.contains_key("unknown-fact"), "{found:#?}");
}

#[test]
fn tls_uses_the_given_ca_and_client_certificate() {
    let Some(program) = installed("tls_uses_the_given_ca_and_client_certificate") else { return };
    let identity = Identity::for_loopback();
    let folder = run_folder("redis-tls");
    let write = |name: &str, text: &str| {
        let file = folder.join(name);
        fs::write(&file, text).unwrap();
        file.display().to_string()
    };
    let authority = write("ca.crt", &identity.authority);
    let (certificate, key) = (write("tls.crt", &identity.certificate), write("tls.key", &identity.key));
    let port = free_port();
    let files = format!("tls-ca-cert-file {authority}\ntls-cert-file {certificate}\ntls-key-file {key}");
    let _server = Redis::start(&program, &format!("maxmemory 100mb\ntls-port {port}\n{files}"));
    let address = [format!("127.0.0.1:{port}")];
    let own = ["--live-ca", &authority, "--live-cert", &certificate, "--live-key", &key];
    let found = messages(&audit(&address, &[]));
    assert!(found["unknown-fact"].contains("if it uses TLS, pass --live-ca FILE"), "{found:#?}");
    let answer = audit(&address, &own);
    assert_eq!((answer.code, messages(&answer).len()), (0, 0), "{}{}", answer.out, answer.err);
    let found = messages(&audit(&address, &own[..2]));
    assert!(found["unknown-fact"].contains("pass --live-cert and --live-key"), "{found:#?}");
    let damaged = format!("{}-----BEGIN CERTIFICATE-----\n!\n-----END CERTIFICATE-----\n", identity.certificate);
    let damaged = write("damaged.crt", &damaged);
    let answer = audit(&address, &["--live-ca", &authority, "--live-cert", &damaged, "--live-key", &key]);
    assert!(answer.code == 2 && answer.err.contains("--live-cert"), "{}", answer.err);
    let other = write("other.crt", &Identity::for_loopback().authority);
    let found = messages(&audit(&address, &["--live-ca", &other, "--live-cert", &certificate, "--live-key", &key]));
    assert!(found["unknown-fact"].contains("not issued by a trusted CA; pass its own with --live-ca"), "{found:#?}");
}

/// The certificates that `openssl` makes by default, which redis-cli takes.
#[test]
fn openssl_certificates_are_accepted_or_rejected_with_a_reason() {
    const TEST: &str = "openssl_certificates_are_accepted_or_rejected_with_a_reason";
    let Some(program) = installed(TEST) else { return };
    if Command::new("openssl").arg("version").output().is_err() {
        return left_out(TEST, "no openssl");
    }
    let folder = run_folder("redis-openssl");
    let openssl = |line: &str| run(Command::new("openssl").current_dir(&folder).args(line.split(' ')), "").done();
    let new_key = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes";
    openssl(&format!(
        "req -x509 {new_key} -keyout ca.key -out ca.crt -subj /CN=ca -addext subjectAltName=IP:127.0.0.1"
    ));
    openssl(&format!("req -new {new_key} -keyout v1.key -out v1.csr -subj /CN=redis"));
    openssl("x509 -req -in v1.csr -CA ca.crt -CAkey ca.key -set_serial 7 -out v1.crt");
    let file = |name: &str| folder.join(name).display().to_string();
    let ask = |own: &str, client_key: &str| {
        let (port, own) = (free_port(), file(own));
        let files = format!("tls-ca-cert-file {}\ntls-cert-file {own}.crt\ntls-key-file {own}.key", file("ca.crt"));
        let _server = Redis::start(&program, &format!("maxmemory 100mb\ntls-port {port}\n{files}"));
        let (authority, certificate, key) = (file("ca.crt"), file("v1.crt"), file(client_key));
        audit(
            &[format!("127.0.0.1:{port}")],
            &["--live-ca", &authority, "--live-cert", &certificate, "--live-key", &key],
        )
    };
    let answer = ask("ca", "v1.key");
    assert_eq!((answer.code, messages(&answer).len()), (0, 0), "{}{}", answer.out, answer.err);
    let answer = ask("ca", "ca.crt");
    assert!(answer.code == 2 && answer.err.contains("--live-key"), "{}", answer.err);
    if !openssl("x509 -in v1.crt -noout -text").contains("Version: 1") {
        return left_out(TEST, "this openssl makes no X.509 v1 certificates");
    }
    let found = messages(&ask("v1", "v1.key"));
    assert!(found["unknown-fact"].contains("X.509 version 1, which is not supported; issue it again"), "{found:#?}");
}

#[test]
fn server_at_maxclients_is_a_high_finding_with_or_without_an_acl_user() {
    for (name, program) in servers_at_hand("a server that is out of connections") {
        let server = Redis::start(&program, &format!("maxclients 1\nuser auditor on >{SECRET} +@all"));
        let _held = wait_until("the only connection", PATIENCE, || {
            let (mut stream, mut reply) = (TcpStream::connect(server.address()).unwrap(), [0; 5]);
            stream
                .write_all(b"PING\r\n")
                .and_then(|()| stream.read_exact(&mut reply))
                .map_err(|error| error.to_string())?;
            if &reply == b"+PONG" { Ok(stream) } else { Err("it is taken".to_owned()) }
        });
        let password = password_file(&server.folder, SECRET);
        for more in [&[][..], &["--live-user", "auditor", "--live-password-file", &password]] {
            let answer = audit(&[server.address()], more);
            assert!(messages(&answer)["live-clients-spike"].contains("maxclients is reached"), "{name}");
            assert!(answer.code == 14 && !answer.out.contains("password"), "{name}: {}", answer.out);
        }
    }
}

#[test]
fn quorum_is_unknown_without_permission_for_ckquorum() {
    for (name, program) in servers_at_hand("a Sentinel that refuses CKQUORUM") {
        let master = Redis::start(&program, "save \"\"");
        let user = format!("user poor on >{SECRET} -@all +info +sentinel|masters");
        let sentinel =
            Redis::start_sentinel(&program, &format!("sentinel monitor m 127.0.0.1 {} 2\n{user}", master.port));
        let password = password_file(&master.folder, SECRET);
        let answer =
            audit(&[sentinel.address()], &["--live-user", "poor", "--live-password-file", &password, "--strict"]);
        assert!(messages(&answer)["unknown-fact"].contains("may run SENTINEL CKQUORUM"), "{name}: {}", answer.out);
        assert_ne!(answer.code, 0, "{name}");
    }
}
