//! The addresses that the server listens on.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener};
use std::sync::Arc;

use plimsoll::admission::{Config, Server};
use plimsoll::kubernetes::MemoryLookups;
use plimsoll::policy::Policies;

use crate::support::left_out::left_out;
use crate::support::plain;
use crate::support::serving::on_loopback;

#[test]
fn the_unspecified_ipv6_address_serves_both_families() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let config = on_loopback(Policies::profile("baseline").unwrap(), Arc::new(MemoryLookups::default()));
    let config = Config { metrics_listen: Some("[::]:0".parse().unwrap()), ..config };
    let server = runtime.block_on(async { Server::start(config) }).unwrap();
    let port = server.metrics_addr().unwrap().port();
    let status = |address: IpAddr| plain::get(SocketAddr::new(address, port), "/readyz").unwrap().0;
    assert_eq!(status(Ipv4Addr::LOCALHOST.into()), 200);
    if TcpListener::bind("[::1]:0").is_err() {
        return left_out("the_unspecified_ipv6_address_serves_both_families", "this machine has no IPv6");
    }
    assert_eq!(status(Ipv6Addr::LOCALHOST.into()), 200);
}
