//! Exceptions, which waive the findings of some rules on one workload until an expiry time.
//!
//! This module never reads the clock. The caller passes the time with [`Policies::at`](super::Policies::at).

use jiff::civil::{Date, Time};
use jiff::tz::Offset;
use jiff::{SignedDuration, Timestamp};

use super::api::schema::{API_VERSION, EXCEPTION};
use crate::kubernetes::{ObjectRef, has_name_generated_by_workload};
use crate::rules::Finding;

const DAY: i64 = 24 * 60 * 60;

/// A parsed `RedisPolicyException`, which waives some rules for one workload until it expires.
#[derive(Debug, Clone)]
pub(crate) struct Exception {
    /// The exception's `metadata.name`.
    pub(crate) name: String,
    /// The exception's namespace. An exception applies only if a policy lists this namespace under
    /// `spec.exceptions.namespaces`.
    pub(crate) namespace: String,
    /// The workload whose findings are waived.
    pub(crate) workload: ObjectRef,
    /// The ids of the waived rules.
    pub(crate) rules: Vec<String>,
    /// The exception's `spec.expires`. A policy's `maxDays` can end the exception earlier.
    pub(crate) expires: Timestamp,
    /// The exception's `creationTimestamp` in the cluster; `None` for an exception from a file.
    pub(crate) created: Option<Timestamp>,
}

impl Exception {
    /// Returns the exception's name for reports, such as `RedisPolicyException platform/ledger-until-q3`.
    #[must_use]
    pub(crate) fn title(&self) -> String {
        self.to_object_ref().to_string()
    }

    pub(crate) fn to_object_ref(&self) -> ObjectRef {
        ObjectRef::new(API_VERSION, EXCEPTION, &self.namespace, &self.name)
    }

    /// Returns true if the exception names the finding's rule and workload. Expiry is not checked.
    pub(crate) fn names_rule_and_workload_of_finding(&self, finding: &Finding) -> bool {
        self.rules.iter().any(|rule| *rule == *finding.rule.as_str())
            && self.names_workload_or_its_owner(&finding.workload)
    }

    /// Returns true if the exception names `workload`, or the workload that owns this Pod or ReplicaSet.
    pub(crate) fn names_workload_or_its_owner(&self, workload: &ObjectRef) -> bool {
        group_kind_namespace_and_name(&self.workload) == group_kind_namespace_and_name(workload)
            || has_name_generated_by_workload(workload, &self.workload)
    }

    /// Returns the time at which the exception ends: its `expires`, or the maximum number of days after its creation if
    /// that is earlier. An exception from a file counts as created `now`.
    pub(crate) fn effective_expiry(&self, max_days_after_creation: u16, now: Timestamp) -> Timestamp {
        let max_duration = SignedDuration::from_secs(i64::from(max_days_after_creation) * DAY);
        let capped = self.created.unwrap_or(now).checked_add(max_duration).unwrap_or(Timestamp::MAX);
        self.expires.min(capped)
    }

    /// Formats `effective_expiry` as a date, with the time of day unless the exception's `expires` is at midnight UTC.
    pub(crate) fn format_expiry_as_utc_date_or_time(&self, effective_expiry: Timestamp) -> String {
        if self.expires.as_second() % DAY == 0 {
            return to_utc_date(effective_expiry).to_string();
        }
        effective_expiry.strftime("%Y-%m-%d at %H:%M UTC").to_string()
    }
}

/// Parses a date such as `2027-03-01` as midnight UTC; `None` if `text` is not such a date.
fn parse_date_as_utc_midnight(text: &str) -> Option<Timestamp> {
    if text.len() != "2027-03-01".len() {
        return None;
    }
    let date: Date = text.parse().ok()?;
    Offset::UTC.to_timestamp(date.to_datetime(Time::midnight())).ok()
}

/// Parses an exception's `expires`: a date, or a time in UTC such as `2027-03-01T14:00:00Z`; `None` if `text` is
/// neither.
pub(crate) fn parse_expiry_as_date_or_utc_time(text: &str) -> Option<Timestamp> {
    // The CRD allows a time only as `2027-03-01T14:00:00Z`, and a file must not pass if the API server would reject it.
    parse_date_as_utc_midnight(text)
        .or_else(|| text.parse().ok().filter(|time: &Timestamp| format!("{time:.0}") == text))
}

/// Returns the date of a timestamp in UTC.
pub(crate) fn to_utc_date(moment: Timestamp) -> Date {
    Offset::UTC.to_datetime(moment).date()
}

/// Returns the API group, kind, namespace and name, which identify a workload regardless of its API version.
pub(crate) fn group_kind_namespace_and_name(object: &ObjectRef) -> (&str, &str, &str, &str) {
    (object.group(), &object.kind, &object.namespace, &object.name)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse_time(text: &str) -> Timestamp {
        text.parse().unwrap()
    }

    fn exception(created: Option<&str>) -> Exception {
        Exception {
            name: "x".to_owned(),
            namespace: "platform".to_owned(),
            workload: ObjectRef::new("apps/v1", "StatefulSet", "shop", "ledger"),
            rules: vec!["maxmemory-missing".to_owned()],
            expires: parse_date_as_utc_midnight("2027-03-01").unwrap(),
            created: created.map(parse_time),
        }
    }

    #[test]
    fn a_day_begins_at_midnight_in_utc() {
        assert_eq!(parse_date_as_utc_midnight("2027-03-01"), Some(parse_time("2027-03-01T00:00:00Z")));
        for wrong in ["2027-02-30", "2027-3-1", "tomorrow", "2027-03-01T00", "01.03.2027", ""] {
            assert_eq!(parse_date_as_utc_midnight(wrong), None, "{wrong}");
        }
    }

    #[test]
    fn an_end_is_a_day_or_a_time_in_utc() {
        assert_eq!(parse_expiry_as_date_or_utc_time("2027-03-01"), Some(parse_time("2027-03-01T00:00:00Z")));
        let expires = parse_expiry_as_date_or_utc_time("2027-03-01T14:30:00Z").unwrap();
        assert_eq!(
            Exception { expires, ..exception(None) }.format_expiry_as_utc_date_or_time(expires),
            "2027-03-01 at 14:30 UTC"
        );
        for wrong in
            ["2027-03-01T14:30:00", "2027-03-01T14:30:00+01:00", "2027-03-01T25:00:00Z", "2027-03-01T14:30:00.5Z"]
        {
            assert_eq!(parse_expiry_as_date_or_utc_time(wrong), None, "{wrong}");
        }
    }

    #[test]
    fn max_days_caps_the_expiry() {
        let now = parse_time("2027-01-10T00:00:00Z");
        let old = exception(Some("2027-01-01T12:00:00Z"));
        assert_eq!(old.effective_expiry(90, now), parse_time("2027-03-01T00:00:00Z"));
        assert_eq!(old.effective_expiry(14, now), parse_time("2027-01-15T12:00:00Z"));
        assert_eq!(exception(None).effective_expiry(14, now), parse_time("2027-01-24T00:00:00Z"));
    }
}
