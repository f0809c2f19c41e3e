//! Passwords, ACL users and TLS: what a server wants is given, and said where it is missing; it is printed nowhere.

use std::fs;
use std::path::Path;

use super::{audit, installed, messages};
use crate::support::command::root;
use crate::support::control_plane::Identity;
use crate::support::redis::Redis;

const SECRET: &str = "hush-9731";

fn password_file(folder: &Path, password: &str) -> String {
    let file = folder.join("password");
    fs::write(&file, format!("{password}\n")).unwrap();
    file.display().to_string()
}

#[test]
fn a_password_is_asked_for_taken_and_never_shown() {
    let Some(program) = installed("a_password_is_asked_for_taken_and_never_shown") else { return };
    let server = Redis::start(&program, &format!("maxmemory 100mb\nrequirepass {SECRET}"));
    let address = [server.address()];
    let found = messages(&audit(&address, &[]));
    assert!(found["unknown-fact"].contains("requires a password (--live-password-file FILE"), "{found:#?}");
    let found = messages(&audit(&address, &["--live-password-file", &password_file(&server.folder, "other")]));
    assert!(found["unknown-fact"].contains("the right user and password"), "{found:#?}");
    let answer = audit(&address, &["--live-password-file", &password_file(&server.folder, SECRET)]);
    assert_eq!((answer.code, messages(&answer).len()), (0, 0), "{}", answer.err);
    assert!(!answer.out.contains(SECRET) && !answer.err.contains(SECRET));
}

/// What the user may not run is unknown; the rest is told.
#[test]
fn a_user_with_few_rights_hears_what_it_may() {
    let Some(program) = installed("a_user_with_few_rights_hears_what_it_may") else { return };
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
    assert!(says("a user that may run CONFIG GET (--live-user NAME)"), "{findings:#?}");
    assert!(says("of maxmemory 1mb"), "{findings:#?}");
}

/// The rights that docs/audit.md names are known to a server, and to a Sentinel, and are enough.
#[test]
fn the_rights_of_the_page_are_enough() {
    let Some(program) = installed("the_rights_of_the_page_are_enough") else { return };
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
fn tls_takes_the_users_authority_and_certificate() {
    let Some(program) = installed("tls_takes_the_users_authority_and_certificate") else { return };
    let identity = Identity::for_loopback();
    let folder = crate::support::control_plane::run_folder("redis-tls");
    let write = |name: &str, text: &str| {
        let file = folder.join(name);
        fs::write(&file, text).unwrap();
        file.display().to_string()
    };
    let authority = write("ca.crt", &identity.authority);
    let (certificate, key) = (write("tls.crt", &identity.certificate), write("tls.key", &identity.key));
    let port = crate::support::control_plane::free_port();
    let files = format!("tls-ca-cert-file {authority}\ntls-cert-file {certificate}\ntls-key-file {key}");
    let _server = Redis::start(&program, &format!("maxmemory 100mb\ntls-port {port}\n{files}"));
    let address = [format!("127.0.0.1:{port}")];
    let own = ["--live-ca", &authority, "--live-cert", &certificate, "--live-key", &key];
    let found = messages(&audit(&address, &[]));
    assert!(found["unknown-fact"].contains("if the server speaks TLS, give --live-ca FILE"), "{found:#?}");
    let answer = audit(&address, &own);
    assert_eq!((answer.code, messages(&answer).len()), (0, 0), "{}{}", answer.out, answer.err);
    let found = messages(&audit(&address, &own[..2]));
    assert!(found["unknown-fact"].contains("requires a connection"), "the server wants a certificate: {found:#?}");
    let other = write("other.crt", &Identity::for_loopback().authority);
    let found = messages(&audit(&address, &["--live-ca", &other, "--live-cert", &certificate, "--live-key", &key]));
    assert!(found["unknown-fact"].contains("invalid peer certificate"), "{found:#?}");
}
