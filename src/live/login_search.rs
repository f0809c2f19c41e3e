//! Keeps the best of the logins that were tried on one server. A weak user may be accepted, and so hide a better one.

use super::access::RedisLogin;
use super::answers::QueryResult;
use super::refusal::QueryError;

/// How far a login got. A later variant says more about the server.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Access {
    Refused,
    WithoutInfo,
    /// The query failed for a reason that another login would not change.
    Failed,
    WithoutSomeCommand,
    Full,
}

impl Access {
    fn of(result: &Result<QueryResult, QueryError>) -> Self {
        match result {
            Err(QueryError::NoPassword | QueryError::WrongPassword | QueryError::NoSecret(_)) => Self::Refused,
            Err(QueryError::NotPermitted(_)) => Self::WithoutInfo,
            Err(_) => Self::Failed,
            Ok(result) if result.errors.iter().any(|error| matches!(error, QueryError::NotPermitted(_))) => {
                Self::WithoutSomeCommand
            }
            Ok(_) => Self::Full,
        }
    }
}

pub(super) struct LoginSearch {
    /// The login that got furthest.
    pub(super) login: RedisLogin,
    /// The result of the query with `login`.
    pub(super) result: Result<QueryResult, QueryError>,
    pub(super) has_tried_own_secret: bool,
    tried: Vec<RedisLogin>,
    latest: Access,
}

impl LoginSearch {
    pub(super) fn new(login: &RedisLogin, result: Result<QueryResult, QueryError>) -> Self {
        let latest = Access::of(&result);
        Self { login: login.clone(), result, has_tried_own_secret: false, tried: vec![login.clone()], latest }
    }

    pub(super) fn is_over(&self) -> bool {
        matches!(self.latest, Access::Failed | Access::Full)
    }

    pub(super) fn should_try(&self, login: &RedisLogin) -> bool {
        !self.is_over() && !self.tried.contains(login)
    }

    pub(super) fn has_refused_all(&self) -> bool {
        Access::of(&self.result) == Access::Refused
    }

    /// Returns true if the first login did not suffice.
    pub(super) fn has_retried(&self) -> bool {
        self.tried.len() > 1
    }

    pub(super) fn record(&mut self, login: &RedisLogin, result: Result<QueryResult, QueryError>) {
        self.tried.push(login.clone());
        self.latest = Access::of(&result);
        if self.latest >= Access::of(&self.result) {
            (self.login, self.result) = (login.clone(), result);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn user(name: &str) -> RedisLogin {
        RedisLogin { user: Some(name.to_owned()), password: None }
    }

    #[test]
    fn a_weak_user_is_kept_until_a_better_one_is_accepted() {
        let mut search = LoginSearch::new(&user("probe"), Err(QueryError::NotPermitted("INFO")));
        search.record(&user("wrong"), Err(QueryError::WrongPassword));
        assert!(search.login == user("probe") && !search.has_refused_all() && !search.should_try(&user("wrong")));

        let errors = vec![QueryError::NotPermitted("CONFIG GET")];
        search.record(&user("metrics"), Ok(QueryResult { errors, ..QueryResult::default() }));
        search.record(&user("app"), Err(QueryError::NotPermitted("INFO")));
        assert!(search.login == user("metrics") && search.should_try(&user("admin")));

        search.record(&user("admin"), Ok(QueryResult::default()));
        assert!(search.login == user("admin") && search.is_over());
    }

    #[test]
    fn no_password_follows_a_failure_that_is_not_about_the_login() {
        for error in [QueryError::Closed, QueryError::NotRedis("too long"), QueryError::UnknownCommand("INFO")] {
            assert!(!LoginSearch::new(&RedisLogin::default(), Err(error)).should_try(&user("admin")));
        }
    }
}
