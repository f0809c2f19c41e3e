//! A server that hangs, lies or refuses costs itself alone.

use std::io::{Read as _, Write as _};
use std::net::TcpListener;
use std::sync::atomic::{AtomicUsize, Ordering};

use super::{audit, installed, messages};
use crate::support::redis::Redis;

/// The connections that all liars have accepted.
static CONNECTIONS: AtomicUsize = AtomicUsize::new(0);

/// Something that answers the first words of everybody with these bytes, for ever if need be.
fn liar(answer: &'static [u8], is_endless: bool) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            CONNECTIONS.fetch_add(1, Ordering::Relaxed);
            let mut asked = [0; 64];
            let mut is_heard = stream.read(&mut asked).is_ok() && stream.write_all(answer).is_ok();
            while is_endless && is_heard {
                is_heard = stream.write_all(answer).is_ok();
            }
            // Held open: whoever waits for more waits for ever.
            std::thread::spawn(move || drop(stream.read_to_end(&mut Vec::new())));
        }
    });
    address
}

#[test]
fn hanging_or_malformed_server_does_not_affect_the_audit_of_others() {
    let Some(program) = installed("hanging_or_malformed_server_does_not_affect_the_audit_of_others") else { return };
    let full = Redis::start(&program, "maxmemory 1mb\nmaxmemory-policy noeviction");
    let liars = [
        (liar(b"", false), "within 2s (--live-timeout)"),
        (liar(b"HTTP/1.1 400 Bad Request\r\n\r\n", false), "in another protocol"),
        (liar(b"*1\r\n", true), "nested too deeply"),
        (liar(b"+aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa", true), "too long"),
        (liar(b"$99999999999\r\n", false), "too long"),
        (liar(b"-LOADING Redis is loading the dataset in memory\r\n", false), "is still loading"),
        (liar(b"-ERR unknown command 'INFO'\r\n", false), "the command INFO"),
        (liar(b"-\x1b[2J\r\n", false), "a successful INFO"),
    ];
    let mut addresses: Vec<String> = liars.iter().map(|(address, _)| address.clone()).collect();
    addresses.push(full.address());
    let answer = audit(&addresses, &["--live-timeout", "2s"]);
    assert_eq!(CONNECTIONS.load(Ordering::Relaxed), liars.len(), "no server is waited for twice");
    assert!(messages(&answer)["live-memory-above-80"].starts_with(&full.address()), "{}", answer.out);
    let findings = answer.json()["findings"].as_array().unwrap().clone();
    for (address, words) in &liars {
        let finding = findings.iter().find(|finding| finding["workload"]["name"] == *address).unwrap();
        let message = finding["message"].as_str().unwrap();
        assert!(message.contains(words), "{words}: {message}");
    }
    assert!(!answer.out.contains('\x1b'));
}

/// Operators rename CONFIG: what INFO says is known all the same.
#[test]
fn renamed_info_command_is_reported_as_an_unknown_fact() {
    let Some(program) = installed("renamed_info_command_is_reported_as_an_unknown_fact") else { return };
    let server = Redis::start(&program, "rename-command CONFIG \"\"\nrename-command INFO hidden");
    let found = messages(&audit(&[server.address()], &[]));
    assert!(found["unknown-fact"].contains("the command INFO, which is renamed or disabled"), "{found:#?}");
}
