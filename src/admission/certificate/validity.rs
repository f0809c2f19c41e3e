//! The validity period of a certificate, and the decisions that depend on it: expiry warnings, renewal and replacement.

use rustls::sign::CertifiedKey;
use x509_parser::parse_x509_certificate;

/// A certificate counts as expiring soon during this many seconds before its expiry, or during the last tenth of its
/// lifetime if that is under 70 days. A working issuer has renewed the certificate by then: cert-manager renews after
/// two thirds of the lifetime.
const EXPIRES_SOON_SECONDS: i64 = 7 * 24 * 60 * 60;

/// The validity period of a certificate, as Unix timestamps in seconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Validity {
    pub(crate) not_before: i64,
    pub(crate) not_after: i64,
}

/// The status of a certificate at a given time. The variants are ordered from worst to best.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ValidityStatus {
    /// The certificate has expired or is not valid yet, so no client accepts it.
    Invalid,
    ExpiresSoon,
    Good,
}

impl Validity {
    /// Returns the validity period of the leaf certificate. A certificate that can't be parsed is never valid.
    pub(crate) fn from_leaf_certificate(pair: &CertifiedKey) -> Self {
        Self::from_der(pair.cert.first().map(|leaf| &**leaf).unwrap_or_default())
    }

    /// Returns the validity period of a DER certificate. A certificate that can't be parsed is never valid.
    pub(crate) fn from_der(der: &[u8]) -> Self {
        parse_x509_certificate(der).map_or(Self { not_before: i64::MAX, not_after: i64::MIN }, |(_, leaf)| {
            let validity = leaf.validity();
            Self { not_before: validity.not_before.timestamp(), not_after: validity.not_after.timestamp() }
        })
    }

    pub(crate) fn status_at(self, now: i64) -> ValidityStatus {
        let lifetime = self.not_after.saturating_sub(self.not_before);
        if now < self.not_before || now > self.not_after {
            ValidityStatus::Invalid
        } else if self.not_after.saturating_sub(now) < EXPIRES_SOON_SECONDS.min(lifetime / 10) {
            ValidityStatus::ExpiresSoon
        } else {
            ValidityStatus::Good
        }
    }

    /// Returns true once two thirds of the certificate's lifetime have passed.
    pub(crate) fn should_renew(self, now: i64) -> bool {
        self.not_after.saturating_sub(now) < self.not_after.saturating_sub(self.not_before) / 3
    }

    /// Returns true if a new certificate with this validity should replace the served certificate. The better status
    /// wins. With equal status, the new certificate wins if it is `Good` or expires no earlier.
    pub(crate) fn should_replace(self, served: Self, now: i64) -> bool {
        let (new_status, served_status) = (self.status_at(now), served.status_at(now));
        new_status > served_status
            || (new_status == served_status
                && (new_status == ValidityStatus::Good || self.not_after >= served.not_after))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: i64 = 24 * 60 * 60;

    fn validity_in_days(not_before: i64, not_after: i64) -> Validity {
        Validity { not_before: not_before * DAY, not_after: not_after * DAY }
    }

    #[test]
    fn expires_soon_in_the_last_week_or_the_last_tenth_of_the_lifetime() {
        let status_on_day = |day: i64| validity_in_days(0, 365).status_at(day * DAY);
        assert_eq!([-1, 0, 357, 359, 366].map(status_on_day), {
            use ValidityStatus::{ExpiresSoon, Good, Invalid};
            [Invalid, Good, Good, ExpiresSoon, Invalid]
        });
        assert_eq!(validity_in_days(0, 10).status_at(8 * DAY), ValidityStatus::Good);
        assert_eq!(validity_in_days(0, 10).status_at(9 * DAY + 1), ValidityStatus::ExpiresSoon);
    }

    #[test]
    fn a_worse_certificate_never_replaces_the_served_certificate() {
        let now = 50 * DAY;
        let (good, other, soon, expired, not_yet_valid) = (
            validity_in_days(0, 90),
            validity_in_days(10, 80),
            validity_in_days(0, 51),
            validity_in_days(0, 40),
            validity_in_days(60, 90),
        );
        for (new, served, replaces) in [
            (good, other, true),
            (other, good, true),
            (soon, good, false),
            (expired, good, false),
            (not_yet_valid, good, false),
            (expired, soon, false),
            (soon, expired, true),
            (good, soon, true),
            (expired, not_yet_valid, false),
            (not_yet_valid, expired, true),
        ] {
            assert_eq!(new.should_replace(served, now), replaces, "{new:?} for {served:?}");
        }
    }
}
