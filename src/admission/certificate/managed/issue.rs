//! Makes keys and certificates, as changes to the Secret.

use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, PublicKeyData as _,
};
use sha2::{Digest as _, Sha256};
use time::OffsetDateTime;

use super::plan::BACKDATING;
use super::state::{CA_CRT, CA_KEY, RENEW, RENEWED, RENEWING, Signer, StoredSecret, TLS_CRT, TLS_KEY};
use super::x509::{Bundle, ORGANIZATION};

/// The lifetime of an authority, in seconds. Its serving certificate ends with it.
pub(super) const LIFETIME: i64 = 365 * 24 * 60 * 60;

/// A change to the Secret. Keys and annotations that it does not name stay.
pub(super) struct SecretChange {
    pub(super) data: Vec<(&'static str, String)>,
    /// `None` removes an annotation.
    pub(super) annotations: Vec<(&'static str, Option<String>)>,
}

/// Adds a new authority to those in `kept`, and replaces `ca.key` by its key.
pub(super) fn add_authority(secret: &StoredSecret, kept: &Bundle, now: i64) -> Result<SecretChange, rcgen::Error> {
    let key = KeyPair::generate()?;
    // Clients find an issuer by its subject, so two authorities of one bundle should differ in it.
    let hash = Sha256::digest(key.subject_public_key_info());
    let id: String = hash.iter().take(4).map(|byte| format!("{byte:02x}")).collect();
    let mut params = params(Vec::new(), &format!("plimsoll authority {id}"), now, now + LIFETIME)?;
    params.distinguished_name.push(DnType::OrganizationName, ORGANIZATION);
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    let bundle = params.self_signed(&key)?.pem() + &kept.to_pem();
    Ok(SecretChange {
        data: vec![(CA_CRT, bundle), (CA_KEY, key.serialize_pem())],
        annotations: vec![(RENEWING, secret.annotations.get(RENEW).cloned())],
    })
}

/// Replaces the serving certificate and its key, which completes a renewal.
pub(super) fn issue_certificate(
    secret: &StoredSecret,
    signer: Signer,
    dns_name: &str,
    now: i64,
) -> Result<SecretChange, rcgen::Error> {
    let names = vec![dns_name.to_owned(), format!("{dns_name}.cluster.local")];
    let mut params = params(names, "plimsoll", now, signer.authority.validity.not_after)?;
    params.is_ca = IsCa::ExplicitNoCa;
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    params.use_authority_key_identifier_extension = true;
    let issuer = Issuer::from_ca_cert_der(&signer.authority.der, signer.key)?;
    let key = KeyPair::generate()?;
    let certificate = params.signed_by(&key, &issuer)?.pem();
    let annotations = match secret.annotations.get(RENEWING) {
        Some(request) => vec![(RENEWING, None), (RENEWED, Some(request.clone()))],
        None => Vec::new(),
    };
    Ok(SecretChange { data: vec![(TLS_CRT, certificate), (TLS_KEY, key.serialize_pem())], annotations })
}

/// Replaces the trusted authorities.
pub(super) fn trust_only(bundle: &Bundle) -> SecretChange {
    SecretChange { data: vec![(CA_CRT, bundle.to_pem())], annotations: Vec::new() }
}

fn params(names: Vec<String>, common_name: &str, now: i64, end: i64) -> Result<CertificateParams, rcgen::Error> {
    let mut params = CertificateParams::new(names)?;
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, common_name);
    params.not_before = OffsetDateTime::from_unix_timestamp(now - BACKDATING).map_err(|_| rcgen::Error::Time)?;
    params.not_after = OffsetDateTime::from_unix_timestamp(end).map_err(|_| rcgen::Error::Time)?;
    Ok(params)
}
