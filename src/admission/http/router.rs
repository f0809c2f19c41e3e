//! The HTTP routes and handlers of the webhook port and the metrics port. The handlers apply the per-request limits.

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

use axum::Router;
use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::http::header::{CONTENT_TYPE, HeaderValue};
use axum::middleware::map_response_with_state;
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use tokio::time::Instant;

use super::deadline::read_budget;
use super::readiness::Readiness;
use super::refusal::Refusal;
use crate::admission::config::Limits;
use crate::admission::limits::bodies::Bodies;
use crate::admission::limits::callers::Callers;
use crate::admission::limits::connections::Connection;
use crate::admission::review::reviewer::Reviewer;
use crate::admission::telemetry::metrics::{METRICS_CONTENT_TYPE, Metrics};
use crate::engine::Hook;

/// The state that all request handlers of a server share.
pub(crate) struct AppState {
    reviewer: Reviewer,
    metrics: Arc<Metrics>,
    readiness: Readiness,
    callers: Callers,
    bodies: Bodies,
}

/// Builds the router for `/mutate` and `/validate`.
pub(crate) fn webhook(state: Arc<AppState>) -> Router {
    Router::new()
        .route("/mutate", post(mutate))
        .route("/validate", post(validate))
        .fallback(async || Refusal::NotFound)
        .method_not_allowed_fallback(async || Refusal::NotPost)
        .layer(map_response_with_state(Arc::clone(&state), count_refusal))
        .with_state(state)
}

/// The readiness and the metrics that a process serves at `/readyz` and `/metrics`.
pub(crate) trait Health: Send + Sync + 'static {
    /// Returns the reason why the process is not ready; `None` if the process is ready.
    fn obstacle(&self) -> Option<&'static str>;
    /// Returns the metrics of the process in the OpenMetrics text format.
    fn metrics(&self) -> String;
}

/// Builds the router for `/healthz`, `/readyz` and `/metrics`.
pub(crate) fn probes_and_metrics<H: Health>(state: Arc<H>) -> Router {
    Router::new()
        .route("/healthz", get("ok\n"))
        .route("/readyz", get(is_ready::<H>))
        .route("/metrics", get(render_metrics::<H>))
        .fallback((StatusCode::NOT_FOUND, "there is /healthz, /readyz and /metrics\n"))
        .method_not_allowed_fallback(async || (StatusCode::METHOD_NOT_ALLOWED, "only GET is served here\n"))
        .with_state(state)
}

async fn mutate(State(state): State<Arc<AppState>>, request: Request) -> Result<Response, Refusal> {
    state.review(Hook::Mutate, request).await
}

async fn validate(State(state): State<Arc<AppState>>, request: Request) -> Result<Response, Refusal> {
    state.review(Hook::Validate, request).await
}

async fn count_refusal(State(state): State<Arc<AppState>>, response: Response) -> Response {
    if !response.status().is_success() {
        state.metrics.count_refusal(response.status().as_u16());
    }
    response
}

async fn is_ready<H: Health>(State(state): State<Arc<H>>) -> (StatusCode, &'static str) {
    state.obstacle().map_or((StatusCode::OK, "ok\n"), |reason| (StatusCode::SERVICE_UNAVAILABLE, reason))
}

async fn render_metrics<H: Health>(State(state): State<Arc<H>>) -> Response {
    ([(CONTENT_TYPE, HeaderValue::from_static(METRICS_CONTENT_TYPE))], state.metrics()).into_response()
}

impl Health for AppState {
    fn obstacle(&self) -> Option<&'static str> {
        self.readiness.obstacle()
    }

    fn metrics(&self) -> String {
        self.metrics.set_ready(self.readiness.obstacle().is_none());
        self.metrics.set_indexed(self.reviewer.count_indexed());
        self.metrics.render()
    }
}

impl AppState {
    pub(crate) fn new(reviewer: Reviewer, metrics: Arc<Metrics>, limits: &Limits) -> Self {
        Self {
            reviewer,
            metrics,
            readiness: Readiness::default(),
            callers: Callers::new(limits.max_reviews),
            bodies: Bodies::new(limits.memory_budget / 4, limits.max_body_bytes, limits.body_timeout),
        }
    }

    pub(crate) fn reviewer(&self) -> &Reviewer {
        &self.reviewer
    }

    pub(crate) fn metrics(&self) -> &Arc<Metrics> {
        &self.metrics
    }

    /// Returns the state behind `/readyz`. Kubernetes routes no clients to a replica that is not ready.
    pub(crate) fn readiness(&self) -> &Readiness {
        &self.readiness
    }

    async fn review(&self, hook: Hook, mut request: Request) -> Result<Response, Refusal> {
        let started_at = Instant::now();
        let timeout = read_budget(request.uri().query());
        let connection = request.extensions_mut().remove::<Arc<Connection>>();
        let body = self.bodies.read(request.into_body()).await?;
        // The request takes a review slot and marks its connection as busy only after the whole body has arrived, so
        // that a slow sender can't block other clients.
        let _active_request = connection.as_ref().map(Connection::answer);
        let address = connection.as_ref().map_or(IpAddr::V4(Ipv4Addr::UNSPECIFIED), |connection| connection.address);
        let _review_permit = self.callers.begin(address).ok_or(Refusal::Busy)?;
        let answer = self.reviewer.answer(hook, &body.bytes, timeout.saturating_sub(started_at.elapsed())).await?;
        Ok(([(CONTENT_TYPE, HeaderValue::from_static("application/json"))], answer).into_response())
    }
}
