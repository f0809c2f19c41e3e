//! An exception that lasts hours holds until the same second.

use plimsoll::policy::Policies;

use super::{RELEASE_0_5, file_of, read};
use crate::support::namespace::Namespace;
use crate::support::policy::only;
use crate::support::releases::documents;
use crate::support::settings::TestSettings;

#[test]
fn exception_given_in_hours_expires_at_the_exact_second() {
    let policy = only("production", &["auth-missing"], "exceptions: {namespaces: [shop]}");
    let exception =
        read(file_of(RELEASE_0_5, "exception.yaml")).replace("metadata:\n", "metadata:\n  namespace: shop\n");
    let policies =
        Policies::parse(&[("policy.yaml".to_owned(), policy), ("exception.yaml".to_owned(), exception)]).unwrap();
    let mut open = documents(&read(file_of(RELEASE_0_5, "manifests/receipts.yaml"))).remove(0);
    open["metadata"]["name"] = "carts".into();
    for (now, is_denied) in [("2026-12-30T11:29:14Z", false), ("2026-12-30T11:29:15Z", true)] {
        let policies = policies.clone().at(now.parse().unwrap());
        let verdict = Namespace { policies, ..Namespace::new(TestSettings::profile("baseline")) }.apply(&open, None).1;
        assert_eq!(verdict.denial.is_some(), is_denied, "{now}: {verdict:?}");
    }
}
