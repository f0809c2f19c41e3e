//! The HTTP routes and handlers of the webhook port and the metrics port. The handlers apply the per-request limits.

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

use axum::Router;
use axum::extract::{Request, State};
use axum::http::header::{CONTENT_TYPE, HeaderValue};
use axum::http::{Method, StatusCode};
use axum::middleware::map_response_with_state;
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use tokio::time::Instant;

use super::connection_service::CloseConnection;
use super::deadline::review_timeout_from_query;
use super::readiness::Readiness;
use super::refusal::Refusal;
use crate::admission::certificate::managed::{PathGuard, Route, hook_of_plain_path};
use crate::admission::config::Limits;
use crate::admission::limits::bodies::BodyReader;
use crate::admission::limits::connections::Connection;
use crate::admission::limits::review_limiter::ReviewLimiter;
use crate::admission::review::reviewer::Reviewer;
use crate::admission::telemetry::metrics::{METRICS_CONTENT_TYPE, Metrics};

/// The state that all request handlers of a server share.
pub(crate) struct AppState {
    reviewer: Reviewer,
    metrics: Arc<Metrics>,
    readiness: Readiness,
    /// `None` unless the certificate is managed. The server then answers the plain paths.
    guard: Option<Arc<PathGuard>>,
    review_limiter: ReviewLimiter,
    body_reader: BodyReader,
}

/// Builds the router of the webhook port. It has one handler, so that no route can get around the check of the path.
pub(crate) fn webhook_router(state: Arc<AppState>) -> Router {
    Router::new()
        .fallback(handle_review)
        .layer(map_response_with_state(Arc::clone(&state), count_error_response))
        .with_state(state)
}

/// The readiness and the metrics that a process serves at `/readyz` and `/metrics`.
pub(crate) trait Health: Send + Sync + 'static {
    /// Returns the reason why the process is not ready; `None` if the process is ready.
    fn not_ready_reason(&self) -> Option<&'static str>;
    /// Returns the metrics of the process in the OpenMetrics text format.
    fn format_metrics(&self) -> String;
}

/// Builds the router for `/healthz`, `/readyz` and `/metrics`.
pub(crate) fn probes_and_metrics_router<H: Health>(state: Arc<H>) -> Router {
    Router::new()
        .route("/healthz", get("ok\n"))
        .route("/readyz", get(handle_readyz::<H>))
        .route("/metrics", get(handle_metrics::<H>))
        .fallback((StatusCode::NOT_FOUND, "there is /healthz, /readyz and /metrics\n"))
        .method_not_allowed_fallback(async || (StatusCode::METHOD_NOT_ALLOWED, "only GET is served here\n"))
        .with_state(state)
}

async fn handle_review(State(state): State<Arc<AppState>>, request: Request) -> Result<Response, Refusal> {
    state.handle_admission_request(request).await
}

async fn count_error_response(State(state): State<Arc<AppState>>, response: Response) -> Response {
    if !response.status().is_success() {
        state.metrics.count_http_error_response(response.status().as_u16());
    }
    response
}

async fn handle_readyz<H: Health>(State(state): State<Arc<H>>) -> (StatusCode, &'static str) {
    state.not_ready_reason().map_or((StatusCode::OK, "ok\n"), |reason| (StatusCode::SERVICE_UNAVAILABLE, reason))
}

async fn handle_metrics<H: Health>(State(state): State<Arc<H>>) -> Response {
    ([(CONTENT_TYPE, HeaderValue::from_static(METRICS_CONTENT_TYPE))], state.format_metrics()).into_response()
}

impl Health for AppState {
    fn not_ready_reason(&self) -> Option<&'static str> {
        self.readiness.not_ready_reason()
    }

    fn format_metrics(&self) -> String {
        self.metrics.set_ready(self.readiness.not_ready_reason().is_none());
        self.metrics.set_workload_index_size(self.reviewer.count_indexed_objects());
        self.metrics.render()
    }
}

impl AppState {
    pub(crate) fn new(
        reviewer: Reviewer,
        metrics: Arc<Metrics>,
        guard: Option<Arc<PathGuard>>,
        limits: &Limits,
    ) -> Self {
        Self {
            reviewer,
            metrics,
            readiness: Readiness::default(),
            guard,
            review_limiter: ReviewLimiter::new(limits.max_reviews),
            body_reader: BodyReader::new(limits.memory_budget / 4, limits.max_body_bytes, limits.body_timeout),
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

    async fn handle_admission_request(&self, mut request: Request) -> Result<Response, Refusal> {
        let started_at = Instant::now();
        let path = request.uri().path();
        let route = match &self.guard {
            Some(guard) => guard.find_route(path).await,
            None => hook_of_plain_path(path).map(Route::Hook),
        };
        let route = route.ok_or(Refusal::NotFound)?;
        if request.method() != Method::POST {
            return Err(Refusal::NotPost);
        }
        let timeout = review_timeout_from_query(request.uri().query());
        let connection = request.extensions_mut().remove::<Arc<Connection>>();
        let body = self.body_reader.read(request.into_body()).await?;
        // The request takes a review slot and marks its connection as busy only after the whole body has arrived, so
        // that a slow sender can't block other clients.
        let _active_request = connection.as_ref().map(Connection::begin_request);
        let address = connection.as_ref().map_or(IpAddr::V4(Ipv4Addr::UNSPECIFIED), |connection| connection.address);
        let _review_permit = self.review_limiter.try_acquire(address).ok_or(Refusal::Busy)?;
        let timeout = timeout.saturating_sub(started_at.elapsed());
        let answer = match route {
            Route::Hook(hook) => self.reviewer.review(hook, &body.bytes, timeout).await?,
            Route::EitherHook => Box::pin(self.reviewer.answer_either_hook(&body.bytes, timeout)).await?,
        };
        let mut response =
            ([(CONTENT_TYPE, HeaderValue::from_static("application/json"))], answer.body).into_response();
        if answer.must_retry {
            response.extensions_mut().insert(CloseConnection);
        }
        Ok(response)
    }
}
