//! `plimsoll generate alerts` and `generate dashboard`: monitoring of running servers, and of the webhook itself.

mod alert_rules;
mod alerts;
mod dashboard;
mod promql;
mod readiness;
mod thresholds;

pub(super) use self::alerts::AlertsCommand;
pub(super) use self::dashboard::DashboardCommand;
