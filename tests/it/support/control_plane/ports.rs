//! Ports for servers that must be told their port before they start.
//!
//! The kernel gives ports from 32768 up to every client and to every bind to port 0, so one of those may be taken between
//! our look at it and the server's start. These ports lie below that range.

use std::net::{Ipv4Addr, TcpStream, UdpSocket};
use std::ops::Range;
use std::sync::Mutex;

/// A node of a Redis Cluster also listens this far above its port.
const BUS_OFFSET: u16 = 10_000;
const PORTS: Range<u16> = 12_000..22_000;
const BLOCK_SIZE: u16 = 100;

/// The ports of one process.
struct Ports {
    unused: Range<u16>,
    /// A UDP socket on the first port of each block keeps other test processes out of the block.
    claims: Vec<UdpSocket>,
}

/// Returns a port that is free and that no other test gets. The same holds for its cluster bus port.
pub(crate) fn free_port() -> u16 {
    static OURS: Mutex<Ports> = Mutex::new(Ports::new());
    OURS.lock().unwrap().take()
}

impl Ports {
    const fn new() -> Self {
        Self { unused: 0..0, claims: Vec::new() }
    }

    fn take(&mut self) -> u16 {
        loop {
            match self.unused.next() {
                Some(port) if is_free(port) && is_free(port + BUS_OFFSET) => return port,
                Some(_) => {}
                None => self.claim_block(),
            }
        }
    }

    fn claim_block(&mut self) {
        for first in PORTS.step_by(BLOCK_SIZE.into()) {
            if let Ok(claim) = UdpSocket::bind((Ipv4Addr::LOCALHOST, first)) {
                self.claims.push(claim);
                self.unused = first..first + BLOCK_SIZE;
                return;
            }
        }
        panic!("other test runs hold all ports of {PORTS:?}; end some of them");
    }
}

/// Connects instead of binding: a child that another thread forks would hold a listener open until its `exec`.
fn is_free(port: u16) -> bool {
    TcpStream::connect((Ipv4Addr::LOCALHOST, port)).is_err()
}

#[test]
fn a_port_is_skipped_if_it_or_its_bus_port_is_taken() {
    let mut ports = Ports::new();
    let [taken, bus_taken, free] = [(); 3].map(|()| ports.take());
    let _listeners =
        [taken, bus_taken + BUS_OFFSET].map(|port| std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, port)).unwrap());
    ports.unused = taken..free + 1;
    assert_eq!(ports.take(), free);
}

#[test]
fn two_test_runs_share_no_port() {
    let mut runs = [Ports::new(), Ports::new()];
    let mut given = std::collections::BTreeSet::new();
    for _ in 0..=BLOCK_SIZE {
        for run in &mut runs {
            let port = run.take();
            assert!(given.insert(port) && given.insert(port + BUS_OFFSET), "{port} was given twice");
        }
    }
    assert!(given.last().is_some_and(|&highest| highest < 32_768));
}
