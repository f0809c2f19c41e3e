//! Generates keys and certificates, and returns them as changes to the certificate Secret.

use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, PublicKeyData as _,
};
use sha2::{Digest as _, Sha256};
use time::OffsetDateTime;

use super::plan::BACKDATING_SECONDS;
use super::state::{
    CA_CRT, CA_KEY, RENEW_ANNOTATION, RENEWED_ANNOTATION, RENEWING_ANNOTATION, Signer, StoredSecret, TLS_CRT, TLS_KEY,
};
use super::x509::{CaBundle, ORGANIZATION};

/// The lifetime of a certificate authority (CA). A serving certificate expires together with its CA.
pub(super) const CA_LIFETIME_SECONDS: i64 = 365 * 24 * 60 * 60;

/// A patch for the certificate Secret. Data keys and annotations that are not listed stay unchanged.
pub(super) struct SecretChange {
    pub(super) data: Vec<(&'static str, String)>,
    /// The annotations to set. A value of `None` removes the annotation.
    pub(super) annotations: Vec<(&'static str, Option<String>)>,
}

/// Generates a new CA. The returned change sets `ca.crt` to the new CA plus `kept_authorities`, and `ca.key` to the new
/// CA's key.
pub(super) fn generate_certificate_authority(
    secret: &StoredSecret,
    kept_authorities: &CaBundle,
    now: i64,
) -> Result<SecretChange, rcgen::Error> {
    let key = KeyPair::generate()?;
    // Clients find an issuer by its subject name, so each CA in a bundle gets a distinct name from a hash of its public
    // key.
    let hash = Sha256::digest(key.subject_public_key_info());
    let id: String = hash.iter().take(4).map(|byte| format!("{byte:02x}")).collect();
    let mut params =
        base_certificate_params(Vec::new(), &format!("plimsoll authority {id}"), now, now + CA_LIFETIME_SECONDS)?;
    params.distinguished_name.push(DnType::OrganizationName, ORGANIZATION);
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    let bundle = params.self_signed(&key)?.pem() + &kept_authorities.to_pem();
    Ok(SecretChange {
        data: vec![(CA_CRT, bundle), (CA_KEY, key.serialize_pem())],
        annotations: vec![(RENEWING_ANNOTATION, secret.annotations.get(RENEW_ANNOTATION).cloned())],
    })
}

/// Issues a serving certificate. The returned change replaces `tls.crt` and `tls.key`, and records a requested renewal
/// as completed.
pub(super) fn issue_certificate(
    secret: &StoredSecret,
    signer: Signer,
    dns_name: &str,
    now: i64,
) -> Result<SecretChange, rcgen::Error> {
    let dns_names = vec![dns_name.to_owned(), format!("{dns_name}.cluster.local")];
    let mut params = base_certificate_params(dns_names, "plimsoll", now, signer.authority.validity.not_after)?;
    params.is_ca = IsCa::ExplicitNoCa;
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    params.use_authority_key_identifier_extension = true;
    let issuer = Issuer::from_ca_cert_der(&signer.authority.der, signer.key)?;
    let key = KeyPair::generate()?;
    let certificate = params.signed_by(&key, &issuer)?.pem();
    let annotations = match secret.annotations.get(RENEWING_ANNOTATION) {
        Some(request) => vec![(RENEWING_ANNOTATION, None), (RENEWED_ANNOTATION, Some(request.clone()))],
        None => Vec::new(),
    };
    Ok(SecretChange { data: vec![(TLS_CRT, certificate), (TLS_KEY, key.serialize_pem())], annotations })
}

/// Returns a change that sets `ca.crt` to exactly the CAs in `bundle`.
pub(super) fn build_change_replacing_ca_bundle(bundle: &CaBundle) -> SecretChange {
    SecretChange { data: vec![(CA_CRT, bundle.to_pem())], annotations: Vec::new() }
}

fn base_certificate_params(
    dns_names: Vec<String>,
    common_name: &str,
    now: i64,
    not_after: i64,
) -> Result<CertificateParams, rcgen::Error> {
    let mut params = CertificateParams::new(dns_names)?;
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, common_name);
    params.not_before =
        OffsetDateTime::from_unix_timestamp(now - BACKDATING_SECONDS).map_err(|_| rcgen::Error::Time)?;
    params.not_after = OffsetDateTime::from_unix_timestamp(not_after).map_err(|_| rcgen::Error::Time)?;
    Ok(params)
}
