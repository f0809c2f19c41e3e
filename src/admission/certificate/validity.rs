//! How long a certificate is still good for.

use rustls::sign::CertifiedKey;
use x509_parser::parse_x509_certificate;

/// A certificate expires soon from here on, in seconds before its end; for one of less than 70 days from its last tenth on.
/// Whoever renews it in time has done so by then: cert-manager does after two thirds.
const SOON: i64 = 7 * 24 * 60 * 60;

/// When a certificate is valid, in seconds since 1970.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Validity {
    pub(crate) not_before: i64,
    pub(crate) not_after: i64,
}

/// What a certificate is worth at a moment. The order is that of worth.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Worth {
    /// It has expired, or is not valid yet: no client accepts it.
    Invalid,
    ExpiresSoon,
    Good,
}

impl Validity {
    /// That of the leaf. What can't be read is never valid.
    pub(crate) fn of(pair: &CertifiedKey) -> Self {
        Self::of_certificate(pair.cert.first().map(|leaf| &**leaf).unwrap_or_default())
    }

    /// Reads the validity of a certificate in DER. One that can't be read is never valid.
    pub(crate) fn of_certificate(der: &[u8]) -> Self {
        parse_x509_certificate(der).map_or(Self { not_before: i64::MAX, not_after: i64::MIN }, |(_, leaf)| {
            let validity = leaf.validity();
            Self { not_before: validity.not_before.timestamp(), not_after: validity.not_after.timestamp() }
        })
    }

    pub(crate) fn worth(self, now: i64) -> Worth {
        let lifetime = self.not_after.saturating_sub(self.not_before);
        if now < self.not_before || now > self.not_after {
            Worth::Invalid
        } else if self.not_after.saturating_sub(now) < SOON.min(lifetime / 10) {
            Worth::ExpiresSoon
        } else {
            Worth::Good
        }
    }

    /// Returns true once two thirds of the lifetime are over.
    pub(crate) fn is_due(self, now: i64) -> bool {
        self.not_after.saturating_sub(now) < self.not_after.saturating_sub(self.not_before) / 3
    }

    /// Whether a new certificate of this validity takes the place of the one that is served.
    pub(crate) fn replaces(self, served: Self, now: i64) -> bool {
        let (new, old) = (self.worth(now), served.worth(now));
        new > old || (new == old && (new == Worth::Good || self.not_after >= served.not_after))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: i64 = 24 * 60 * 60;

    fn days(not_before: i64, not_after: i64) -> Validity {
        Validity { not_before: not_before * DAY, not_after: not_after * DAY }
    }

    #[test]
    fn soon_is_a_week_or_the_last_tenth() {
        let worth = |day: i64| days(0, 365).worth(day * DAY);
        assert_eq!([-1, 0, 357, 359, 366].map(worth), {
            use Worth::{ExpiresSoon, Good, Invalid};
            [Invalid, Good, Good, ExpiresSoon, Invalid]
        });
        assert_eq!(days(0, 10).worth(8 * DAY), Worth::Good);
        assert_eq!(days(0, 10).worth(9 * DAY + 1), Worth::ExpiresSoon);
    }

    #[test]
    fn nothing_worse_replaces_what_is_served() {
        let now = 50 * DAY;
        let (good, other, soon, expired, later) = (days(0, 90), days(10, 80), days(0, 51), days(0, 40), days(60, 90));
        for (new, served, replaces) in [
            (good, other, true),
            (other, good, true),
            (soon, good, false),
            (expired, good, false),
            (later, good, false),
            (expired, soon, false),
            (soon, expired, true),
            (good, soon, true),
            (expired, later, false),
            (later, expired, true),
        ] {
            assert_eq!(new.replaces(served, now), replaces, "{new:?} for {served:?}");
        }
    }
}
