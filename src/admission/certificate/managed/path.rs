//! The paths at which the API server calls the webhook. With a managed certificate they end in a secret token, so that
//! no other caller can have the cluster read for it.

use sha2::{Digest as _, Sha256};

use super::x509::Authority;
use crate::engine::Hook;
use crate::kubernetes::{WEBHOOK_TOKEN_DIGITS, is_webhook_token};

pub(super) const HOOKS: [Hook; 2] = [Hook::Mutate, Hook::Validate];

/// What a path stands for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Route {
    Hook(Hook),
    /// `/`, which the API server calls for each webhook whose path is absent.
    EitherHook,
}

/// Returns the route of a path that anybody can guess.
pub(super) fn route_without_token(path: &str) -> Option<Route> {
    if path == "/" { Some(Route::EitherHook) } else { hook_of_plain_path(path).map(Route::Hook) }
}

/// Returns the path of a hook without a token.
pub(super) fn plain_path(hook: Hook) -> &'static str {
    match hook {
        Hook::Mutate => "/mutate",
        Hook::Validate => "/validate",
    }
}

/// Returns the path of a hook with the token of a CA. The handshake shows only the serving certificate, from which
/// nobody can derive the CA's random signature.
pub(super) fn token_path(hook: Hook, authority: &Authority) -> String {
    let digest = Sha256::digest(&authority.der);
    let token: String = digest.iter().take(WEBHOOK_TOKEN_DIGITS / 2).map(|byte| format!("{byte:02x}")).collect();
    format!("{}/{token}", plain_path(hook))
}

/// Returns the hook of a plain path.
pub(crate) fn hook_of_plain_path(path: &str) -> Option<Hook> {
    HOOKS.into_iter().find(|hook| plain_path(*hook) == path)
}

/// Returns the hook of a path that ends in any token.
pub(super) fn hook_of_token_path(path: &str) -> Option<Hook> {
    let (plain, token) = path.rsplit_once('/')?;
    if is_webhook_token(token) { hook_of_plain_path(plain) } else { None }
}
