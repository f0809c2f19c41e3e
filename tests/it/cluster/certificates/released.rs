//! The Secret of an earlier release is served as it is. Its recorded certificates are the pattern for new ones with keys.

use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose,
};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use serde_json::{Value, json};
use time::{Duration, OffsetDateTime};
use x509_parser::extensions::ParsedExtension;
use x509_parser::parse_x509_certificate;

use super::installation::{Installation, SECRET};
use crate::released::{RELEASE_0_2, file_of, read_json};
use crate::support::control_plane::shared;

/// The namespace in which the Secret was recorded.
const NAMESPACE: &str = "released-secret";

fn certificates(pem: &Value) -> Vec<CertificateDer<'static>> {
    CertificateDer::pem_slice_iter(pem.as_str().unwrap().as_bytes()).map(Result::unwrap).collect()
}

/// Lists everything in a certificate that depends neither on its key nor on the date.
fn outline(der: &[u8]) -> Vec<String> {
    let (_, certificate) = parse_x509_certificate(der).unwrap();
    let mut lines = vec![
        format!("{} by {}", certificate.subject(), certificate.issuer()),
        format!("{:?} {:?}", certificate.public_key().algorithm, certificate.signature_algorithm),
        format!("{:?}", certificate.validity().not_after - certificate.validity().not_before),
    ];
    for extension in certificate.extensions() {
        lines.push(match extension.parsed_extension() {
            ParsedExtension::SubjectKeyIdentifier(_) | ParsedExtension::AuthorityKeyIdentifier(_) => {
                extension.oid.to_string()
            }
            parsed => format!("{parsed:?}, critical: {}", extension.critical),
        });
    }
    lines
}

/// Copies the subject and the lifetime of a recorded certificate, as if it were issued now.
fn params_like(der: &[u8], names: &[String]) -> CertificateParams {
    let (_, recorded) = parse_x509_certificate(der).unwrap();
    let mut params = CertificateParams::new(names).unwrap();
    params.distinguished_name = DistinguishedName::new();
    for part in recorded.subject().iter_attributes() {
        let oid: Vec<u64> = part.attr_type().iter().unwrap().collect();
        params.distinguished_name.push(DnType::from_oid(&oid), part.as_str().unwrap());
    }
    let now = OffsetDateTime::from_unix_timestamp(jiff::Timestamp::now().as_second()).unwrap();
    params.not_before = now - Duration::hours(1);
    params.not_after = params.not_before + (recorded.validity().not_after - recorded.validity().not_before).unwrap();
    params
}

/// Returns the recorded Secret with new keys, and with certificates that differ from the recorded ones in nothing else.
fn secret_with_keys() -> Value {
    let recorded = read_json(file_of(RELEASE_0_2, "secret.json"));
    let layout = &recorded["stringData"];
    let (mut bundle, mut issuers) = (String::new(), Vec::new());
    for der in certificates(&layout["ca.crt"]) {
        let (mut params, key) = (params_like(&der, &[]), KeyPair::generate().unwrap());
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        bundle += &params.self_signed(&key).unwrap().pem();
        issuers.push(Issuer::new(params, key));
    }
    let names = [format!("plimsoll.{NAMESPACE}.svc"), format!("plimsoll.{NAMESPACE}.svc.cluster.local")];
    let (mut params, key) = (params_like(&certificates(&layout["tls.crt"])[0], &names), KeyPair::generate().unwrap());
    params.is_ca = IsCa::ExplicitNoCa;
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    params.use_authority_key_identifier_extension = true;
    let data = json!({
        "ca.crt": bundle, "ca.key": issuers[0].key().serialize_pem(),
        "tls.crt": params.signed_by(&key, &issuers[0]).unwrap().pem(), "tls.key": key.serialize_pem(),
    });

    for (name, pattern) in layout.as_object().unwrap() {
        if name.ends_with(".key") {
            let label = format!("-----BEGIN {}-----", pattern.as_str().unwrap());
            assert!(data[name].as_str().unwrap().starts_with(&label), "{name}");
        } else {
            let [made, wanted] = [&data[name], pattern].map(certificates);
            assert!(made.iter().map(|der| outline(der)).eq(wanted.iter().map(|der| outline(der))), "{name}");
        }
    }
    let mut secret = recorded;
    secret["stringData"] = data;
    secret
}

#[test]
fn tls_secret_of_an_earlier_release_is_served_and_not_rewritten() {
    let secret = secret_with_keys();
    let Some(cluster) = shared("tls_secret_of_an_earlier_release_is_served_and_not_rewritten") else { return };
    let mut installation = Installation::new(cluster, NAMESPACE);
    cluster.kubectl(&["create", "-f", "-"], &secret.to_string()).done();
    let version = || cluster.get("secret", NAMESPACE, SECRET)["metadata"]["resourceVersion"].take();
    let before = version();
    installation.grant_rights();
    installation.start(0);
    installation.start(1);
    // The webhooks have no caBundle yet, so an answer proves that the leader has read the Secret.
    installation.wait_until_answered();

    let data = &secret["stringData"];
    let bundle = installation.ca_bundle();
    assert_eq!(String::from_utf8_lossy(&bundle), data["ca.crt"].as_str().unwrap());
    for index in [0, 1] {
        assert_eq!(installation.shake_hands(index, &bundle).unwrap(), certificates(&data["tls.crt"])[0]);
        assert!(installation.replicas[index].metrics().contains("plimsoll_certificate_problem 0\n"));
    }
    assert_eq!(version(), before);
}
