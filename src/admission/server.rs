//! Starts and stops the server. One port serves admission requests over TLS, and the other serves health probes and
//! metrics over plain HTTP.

use std::net::SocketAddr;
use std::sync::Arc;

use kube::Client;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsAcceptor;

use super::certificate::managed::{CertificateFollower, CertificateWatch, PathGuard};
use super::certificate::reload::CertificateReloader;
use super::certificate::serving::{ServingCertificate, load_client_cert_verifier};
use super::config::{Config, Limits};
use super::http::connection_service::ShutdownPhase;
use super::http::listener::Listener;
use super::http::router::{AppState, Health, probes_and_metrics_router, webhook_router};
use super::http::socket::bind_listener;
use super::limits::connections::Connections;
use super::review::reviewer::Reviewer;
use super::start_error::StartError;
use super::telemetry::events::event_channel;
use super::telemetry::metrics::Metrics;
use crate::cluster::{PolicyWatch, WorkloadIndex};

/// The connection limit of the plain HTTP port, whose only clients are a metrics scraper, the kubelet or a person.
const MAX_PROBE_CONNECTIONS: usize = 64;

/// The starting point for running the webhook server; see [`Server::start`].
pub struct Server;

impl Server {
    /// Binds both ports and serves until [`Handle::shutdown`], or until the handle is dropped. It must be called
    /// on a tokio runtime.
    ///
    /// # Errors
    /// Fails if a port is in use or the certificate can't be used.
    pub fn start(config: Config) -> Result<Handle, StartError> {
        Self::start_with_certificate_watch(config, None)
    }

    /// Starts a server. If `managed_certificate` is set, the server uses the certificate from the watched Secret, and
    /// the certificate in `config` is only a placeholder until the Secret contains a usable certificate.
    pub(crate) fn start_with_certificate_watch(
        config: Config,
        managed_certificate: Option<CertificateWatch>,
    ) -> Result<Handle, StartError> {
        let Config { listen, metrics_listen, certificate, client_ca, policies, lookups, limits } = config;
        let metrics = Arc::new(Metrics::new());
        let certificate = ServingCertificate::load(certificate)?;
        let authority = certificate.ca_pem().map(str::to_owned);
        let client_verifier = client_ca.as_deref().map(load_client_cert_verifier).transpose()?;
        let acceptor = TlsAcceptor::from(Arc::new(certificate.build_server_config(client_verifier)?));
        let reviewer = Reviewer::with_metrics(policies, lookups, Arc::clone(&metrics), limits.memory_budget);
        let guard = managed_certificate.as_ref().map(|watch| Arc::new(PathGuard::new(watch)));
        let state = Arc::new(AppState::new(reviewer, Arc::clone(&metrics), guard.clone(), &limits));

        let (reviews_socket, addr) = bind_listener(listen)?;
        let plain_socket = metrics_listen.map(bind_listener).transpose()?;

        let (phase, reviews_phase) = watch::channel(ShutdownPhase::Serving);
        let (stop_probes, probes_phase) = watch::channel(ShutdownPhase::Serving);
        let connections = Connections::new(limits.max_connections);
        let reviews = Listener {
            router: webhook_router(Arc::clone(&state)),
            metrics,
            connections: Arc::clone(&connections),
            requests: Arc::default(),
            slow_lane: Arc::default(),
            limits: limits.clone(),
            phase: reviews_phase,
        };
        // The probe listener has its own connection limit, so that a metrics scraper can't use up the API server's
        // connections. It also has its own stop signal, so that probes are still answered while admission requests
        // drain.
        let probes = Listener {
            router: probes_and_metrics_router(Arc::clone(&state)),
            connections: Connections::new(MAX_PROBE_CONNECTIONS),
            requests: Arc::default(),
            slow_lane: Arc::default(),
            phase: probes_phase,
            ..reviews.clone()
        };

        let shared_state = Arc::clone(&state);
        let mut tasks = vec![match managed_certificate.zip(guard) {
            Some((watch, guard)) => tokio::spawn(
                CertificateFollower::new(watch, certificate.current_certificate(), shared_state, guard).run(),
            ),
            None => {
                tokio::spawn(CertificateReloader::new(certificate, shared_state).run(limits.certificate_poll_interval))
            }
        }];
        let mut metrics_addr = None;
        if let Some((socket, address)) = plain_socket {
            metrics_addr = Some(address);
            tasks.push(tokio::spawn(probes.serve_plain_http(socket)));
        }
        tasks.push(tokio::spawn(reviews.serve_tls(reviews_socket, acceptor)));
        Ok(Handle {
            addr,
            metrics_addr,
            ca_pem: authority,
            state,
            phase,
            _stop_probes: stop_probes,
            connections,
            limits,
            tasks,
        })
    }
}

/// A handle to a running server. Dropping the handle stops the server from accepting connections at once.
pub struct Handle {
    addr: SocketAddr,
    metrics_addr: Option<SocketAddr>,
    ca_pem: Option<String>,
    state: Arc<AppState>,
    phase: watch::Sender<ShutdownPhase>,
    /// Dropping this sender closes the port for probes and metrics.
    _stop_probes: watch::Sender<ShutdownPhase>,
    connections: Arc<Connections>,
    limits: Limits,
    tasks: Vec<JoinHandle<()>>,
}

impl Handle {
    /// Returns the address on which admission requests are served.
    #[must_use]
    pub fn addr(&self) -> SocketAddr {
        self.addr
    }

    /// Returns the address on which probes and metrics are served; `None` if that port is disabled.
    #[must_use]
    pub fn metrics_addr(&self) -> Option<SocketAddr> {
        self.metrics_addr
    }

    /// Returns the CA certificate, as PEM, if the serving certificate was generated in memory; otherwise `None`.
    #[must_use]
    pub fn ca_pem(&self) -> Option<&str> {
        self.ca_pem.as_deref()
    }

    /// Makes later reviews find related workloads through `index`.
    pub(crate) fn set_workload_index(&self, index: WorkloadIndex) {
        self.state.reviewer().set_workload_index(index);
    }

    /// Starts a background task that keeps the server's policies in sync with the policies in the cluster.
    pub fn follow(&mut self, watch: PolicyWatch) {
        let active_policies = Arc::clone(self.state.reviewer().policies());
        let metrics = Arc::clone(self.state.metrics());
        self.tasks.push(tokio::spawn(watch.run(active_policies, move |counts| metrics.set_policy_counts(counts))));
    }

    /// Starts a background task that writes Kubernetes Events for the fixes and warnings on requests from service
    /// accounts.
    pub(crate) fn start_event_writer(&mut self, client: Client) {
        let (queue, writer) = event_channel(self.state.metrics());
        self.state.reviewer().set_event_queue(queue);
        self.tasks.push(tokio::spawn(writer.write_queued_events(client)));
    }

    /// Shuts down gracefully: fails `/readyz`, waits for `shutdown_delay`, stops accepting connections, and lets the
    /// requests in flight finish. Returns true if they all finished within `drain_timeout`.
    pub async fn shutdown(self) -> bool {
        self.state.readiness().set_stopping();
        self.phase.send_replace(ShutdownPhase::ShuttingDown);
        sleep(self.limits.shutdown_delay).await;
        self.phase.send_replace(ShutdownPhase::Stopped);
        timeout(self.limits.drain_timeout, self.connections.wait_until_all_closed()).await.is_ok()
    }
}

impl Drop for Handle {
    fn drop(&mut self) {
        for task in &self.tasks {
            task.abort();
        }
    }
}

/// Serves only probes and metrics, for a process that runs no webhook. Serving stops when the returned sender is
/// dropped.
pub(crate) fn serve_probes_and_metrics<H: Health>(
    address: SocketAddr,
    health: Arc<H>,
) -> Result<watch::Sender<ShutdownPhase>, StartError> {
    let (socket, _) = bind_listener(address)?;
    let (phase_sender, phase) = watch::channel(ShutdownPhase::Serving);
    let probes = Listener {
        router: probes_and_metrics_router(health),
        metrics: Arc::new(Metrics::new()),
        connections: Connections::new(MAX_PROBE_CONNECTIONS),
        requests: Arc::default(),
        slow_lane: Arc::default(),
        limits: Limits::default(),
        phase,
    };
    tokio::spawn(probes.serve_plain_http(socket));
    Ok(phase_sender)
}
