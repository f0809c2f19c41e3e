//! Starting a server, and stopping it: reviews over TLS on one port, probes and metrics in plain on the other.

use std::net::SocketAddr;
use std::sync::Arc;

use kube::Client;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsAcceptor;

use super::certificate::managed::{CertificateFollower, CertificateWatch};
use super::certificate::reload::CertificateReload;
use super::certificate::serving::{ServingCertificate, trust_clients};
use super::config::{Config, Limits};
use super::http::connection_service::Phase;
use super::http::listener::Listener;
use super::http::router::{AppState, Health, probes_and_metrics, webhook};
use super::http::socket::bind;
use super::limits::connections::Connections;
use super::review::reviewer::Reviewer;
use super::start_error::StartError;
use super::telemetry::events::event_channel;
use super::telemetry::metrics::Metrics;
use crate::cluster::{PolicyWatch, WorkloadIndex};

/// Connections to the plain port: a scraper, the kubelet, a person.
const MAX_PLAIN_CONNECTIONS: usize = 64;

/// Starts servers.
pub struct Server;

impl Server {
    /// Binds both ports and serves until [`Handle::shutdown`], or until the handle is dropped.
    ///
    /// # Errors
    /// When a port is taken or the certificate can't be used.
    #[expect(clippy::unused_async, reason = "released API; it has to run on a tokio runtime")]
    pub async fn start(config: Config) -> Result<Handle, StartError> {
        Self::start_with(config, None)
    }

    /// Starts a server. With a `managed` certificate, the one in `config` only stands in until the Secret holds one.
    pub(crate) fn start_with(config: Config, managed: Option<CertificateWatch>) -> Result<Handle, StartError> {
        let Config { listen, metrics_listen, certificate, client_ca, policies, lookups, limits } = config;
        let metrics = Arc::new(Metrics::new());
        let certificate = ServingCertificate::load(certificate)?;
        let authority = certificate.authority().map(str::to_owned);
        let clients = client_ca.as_deref().map(trust_clients).transpose()?;
        let acceptor = TlsAcceptor::from(Arc::new(certificate.server_config(clients)?));
        let reviewer = Reviewer::with_metrics(policies, lookups, Arc::clone(&metrics), limits.memory_budget);
        let state = Arc::new(AppState::new(reviewer, Arc::clone(&metrics), &limits));

        let (reviews_socket, addr) = bind(listen)?;
        let plain_socket = metrics_listen.map(bind).transpose()?;

        let (phase, reviews_phase) = watch::channel(Phase::Serving);
        let (stop_probes, probes_phase) = watch::channel(Phase::Serving);
        let connections = Connections::new(limits.max_connections);
        let reviews = Listener {
            router: webhook(Arc::clone(&state)),
            metrics,
            connections: Arc::clone(&connections),
            requests: Arc::default(),
            lane: Arc::default(),
            limits: limits.clone(),
            phase: reviews_phase,
        };
        // Connections of its own, so that no scraper takes a place from the API server; and a stop of its own, so that
        // probes are answered while the reviews are drained.
        let probes = Listener {
            router: probes_and_metrics(Arc::clone(&state)),
            connections: Connections::new(MAX_PLAIN_CONNECTIONS),
            requests: Arc::default(),
            lane: Arc::default(),
            phase: probes_phase,
            ..reviews.clone()
        };

        let shared = Arc::clone(&state);
        let mut tasks = vec![match managed {
            Some(watch) => tokio::spawn(CertificateFollower::new(watch, certificate.current(), shared).run()),
            None => tokio::spawn(CertificateReload::new(certificate, shared).run(limits.certificate_poll_interval)),
        }];
        let mut metrics_addr = None;
        if let Some((socket, address)) = plain_socket {
            metrics_addr = Some(address);
            tasks.push(tokio::spawn(probes.serve_plain(socket)));
        }
        tasks.push(tokio::spawn(reviews.serve_tls(reviews_socket, acceptor)));
        Ok(Handle {
            addr,
            metrics_addr,
            authority,
            state,
            phase,
            _stop_probes: stop_probes,
            connections,
            limits,
            tasks,
        })
    }
}

/// A running server. Dropping it stops accepting at once.
pub struct Handle {
    addr: SocketAddr,
    metrics_addr: Option<SocketAddr>,
    authority: Option<String>,
    state: Arc<AppState>,
    phase: watch::Sender<Phase>,
    /// Ends the plain port when dropped.
    _stop_probes: watch::Sender<Phase>,
    connections: Arc<Connections>,
    limits: Limits,
    tasks: Vec<JoinHandle<()>>,
}

impl Handle {
    /// The address for reviews.
    #[must_use]
    pub fn addr(&self) -> SocketAddr {
        self.addr
    }

    /// The address for probes and metrics.
    #[must_use]
    pub fn metrics_addr(&self) -> Option<SocketAddr> {
        self.metrics_addr
    }

    /// The authority of a certificate made in memory.
    #[must_use]
    pub fn ca_pem(&self) -> Option<&str> {
        self.authority.as_deref()
    }

    /// From now on reviews find other workloads through the index.
    pub(crate) fn use_index(&self, index: WorkloadIndex) {
        self.state.reviewer().use_index(index);
    }

    /// From now on the policies in force are those of the cluster.
    pub fn follow(&mut self, watch: PolicyWatch) {
        let in_force = Arc::clone(self.state.reviewer().policies());
        let metrics = Arc::clone(self.state.metrics());
        self.tasks.push(tokio::spawn(watch.run(in_force, move |counts| metrics.set_policies(counts))));
    }

    /// From now on the fixes and warnings of service accounts' requests become Events.
    pub(crate) fn write_events(&mut self, client: Client) {
        let (queue, writer) = event_channel(self.state.metrics());
        self.state.reviewer().queue_events(queue);
        self.tasks.push(tokio::spawn(writer.run(client)));
    }

    /// Ends readiness, waits for the shutdown delay, stops accepting and lets the requests in flight end. True where
    /// all of them ended within the time for draining.
    pub async fn shutdown(self) -> bool {
        self.state.readiness().stop();
        self.phase.send_replace(Phase::Leaving);
        sleep(self.limits.shutdown_delay).await;
        self.phase.send_replace(Phase::Stopped);
        timeout(self.limits.drain_timeout, self.connections.wait_until_closed()).await.is_ok()
    }
}

impl Drop for Handle {
    fn drop(&mut self) {
        for task in &self.tasks {
            task.abort();
        }
    }
}

/// Serves the probes and metrics of a process that answers no reviews, until what it gives is dropped.
pub(crate) fn serve_probes<H: Health>(address: SocketAddr, health: Arc<H>) -> Result<watch::Sender<Phase>, StartError> {
    let (socket, _) = bind(address)?;
    let (end, phase) = watch::channel(Phase::Serving);
    let probes = Listener {
        router: probes_and_metrics(health),
        metrics: Arc::new(Metrics::new()),
        connections: Connections::new(MAX_PLAIN_CONNECTIONS),
        requests: Arc::default(),
        lane: Arc::default(),
        limits: Limits::default(),
        phase,
    };
    tokio::spawn(probes.serve_plain(socket));
    Ok(end)
}
