//! The secret paths through a rollback, a deleted registration and stale watches.

use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::{fs, io, thread};

use serde_json::{Value, json};

use super::installation::{Installation, KINDS, SECRET};
use super::request_renewal;
use crate::support::chart::paths;
use crate::support::control_plane::{PATIENCE, shared, wait_until};

/// Sets or removes the plain paths while requests are sent. None may fail.
fn switch_under_requests(installation: &Installation, is_plain: bool) {
    thread::scope(|scope| {
        let switch = scope.spawn(|| installation.set_plain_paths(is_plain));
        while !switch.is_finished() {
            installation.send_requests().unwrap();
        }
    });
    installation.send_requests().unwrap();
    assert_eq!(paths(installation.cluster, installation.name) == ["/mutate", "/validate"], is_plain);
}

#[test]
fn plain_paths_are_answered_only_while_registered_and_a_new_registration_gets_the_token() {
    const TEST: &str = "plain_paths_are_answered_only_while_registered_and_a_new_registration_gets_the_token";
    let Some(cluster) = shared(TEST) else { return };
    let installation = Installation::running(cluster, "plain-paths");
    let token = installation.await_token();
    switch_under_requests(&installation, true);
    installation.wait_for_log(0, "a webhook's path has no token");

    switch_under_requests(&installation, false);
    assert_eq!(installation.await_token(), token);
    wait_until("the plain paths to close", PATIENCE, || {
        installation.send_requests().unwrap();
        let statuses = [0, 1].map(|index| installation.ask(index, "GET", "/mutate", 0));
        if statuses == ["404", "404"] { Ok(()) } else { Err(statuses.join(" ")) }
    });
    installation.assert_guesses_get_404();

    installation.kubectl(&["delete", &KINDS.join(","), installation.name]);
    installation.register();
    assert_eq!(installation.await_token(), token);
    installation.wait_until_answered();
}

/// Leads the replicas to the test's API server through a relay, and returns the connections that it accepts.
fn relay(installation: &Installation) -> Arc<Mutex<Vec<TcpStream>>> {
    let file = installation.folder.join("kubeconfig");
    let mut kubeconfig: Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
    let server = &mut kubeconfig["clusters"][0]["cluster"]["server"];
    let target = server.as_str().unwrap().trim_start_matches("https://").to_owned();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    *server = json!(format!("https://{}", listener.local_addr().unwrap()));
    fs::write(&file, kubeconfig.to_string()).unwrap();
    let connections = Arc::new(Mutex::new(Vec::new()));
    let accepted = Arc::clone(&connections);
    thread::spawn(move || {
        for near in listener.incoming().flatten() {
            let far = TcpStream::connect(&target).unwrap();
            for (from, to) in [(&near, &far), (&far, &near)] {
                let (mut from, mut to) = (from.try_clone().unwrap(), to.try_clone().unwrap());
                thread::spawn(move || (io::copy(&mut from, &mut to), to.shutdown(Shutdown::Both)));
            }
            accepted.lock().unwrap().push(near);
        }
    });
    connections
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn replicas_with_stale_watches_lose_no_request_in_a_renewal_or_a_rollback() {
    const TEST: &str = "replicas_with_stale_watches_lose_no_request_in_a_renewal_or_a_rollback";
    let Some(cluster) = shared(TEST) else { return };
    let mut installation = Installation::new(cluster, "stale-watches");
    let connections = relay(&installation);
    installation.grant_rights();
    installation.kubectl(&["create", "secret", "generic", SECRET]);
    installation.start(0);
    installation.start(1);
    installation.wait_until_answered();
    let before = paths(cluster, installation.name);

    // The watches break, and may not start again.
    installation.grant_verbs(&["get", "patch"]);
    for connection in connections.lock().unwrap().drain(..) {
        drop(connection.shutdown(Shutdown::Both));
    }
    for index in [0, 1] {
        installation.wait_for_log(index, "the API server answered 403; allow");
    }
    request_renewal(&installation, "1");
    wait_until("new paths", 2 * PATIENCE, || {
        installation.send_requests().unwrap();
        let now = paths(cluster, installation.name);
        if now.iter().any(|path| before.contains(path)) { Err(installation.replicas[0].log()) } else { Ok(()) }
    });
    installation.send_requests().unwrap();
    installation.assert_guesses_get_404();
    switch_under_requests(&installation, true);
}
