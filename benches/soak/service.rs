//! A TCP forwarder in place of the webhook's Service. Like kube-proxy, it gives each connection to a random endpoint.

use std::io;
use std::net::Ipv4Addr;
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Builder;
use tokio::sync::Notify;
use tokio::task::JoinSet;

use crate::support::random::Random;

/// The time that the API server gets to notice closed connections.
const CLOSING_TIME: Duration = Duration::from_millis(100);

/// A forwarder on the loopback, which runs until the process ends.
pub(crate) struct Service {
    pub(crate) port: u16,
    /// The ports of the replicas that are ready.
    endpoints: Mutex<Vec<u16>>,
    closing: Notify,
}

impl Service {
    pub(crate) fn start() -> Arc<Self> {
        let runtime = Builder::new_current_thread().enable_all().build().unwrap();
        let listener = runtime.block_on(TcpListener::bind((Ipv4Addr::LOCALHOST, 0))).unwrap();
        let port = listener.local_addr().unwrap().port();
        let service = Arc::new(Self { port, endpoints: Mutex::default(), closing: Notify::new() });
        let forwarder = Arc::clone(&service);
        thread::spawn(move || runtime.block_on(forwarder.forward(listener)));
        service
    }

    pub(crate) fn add_endpoint(&self, port: u16) {
        self.endpoints.lock().unwrap().push(port);
    }

    pub(crate) fn remove_endpoint(&self, port: u16) {
        self.endpoints.lock().unwrap().retain(|&endpoint| endpoint != port);
    }

    /// Makes the API server connect anew. A write that is in flight would fail.
    pub(crate) fn close_connections(&self) {
        self.closing.notify_one();
        thread::sleep(CLOSING_TIME);
    }

    async fn forward(&self, listener: TcpListener) {
        let mut random = Random::for_test(2);
        let mut connections = JoinSet::new();
        loop {
            tokio::select! {
                () = self.closing.notified() => connections.abort_all(),
                Some(_) = connections.join_next() => {}
                accepted = listener.accept() => {
                    let endpoints = self.endpoints.lock().unwrap().clone();
                    if let Ok((client, _)) = accepted
                        && !endpoints.is_empty()
                    {
                        connections.spawn(relay(client, random.pick(&endpoints)));
                    }
                }
            }
        }
    }
}

async fn relay(mut client: TcpStream, port: u16) -> io::Result<()> {
    let mut replica = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).await?;
    client.set_nodelay(true)?;
    replica.set_nodelay(true)?;
    tokio::io::copy_bidirectional(&mut client, &mut replica).await?;
    Ok(())
}
