//! Loads the serving certificate from files and reloads it while the server runs, or generates it in memory.
//!
//! The kubelet updates mounted files by swapping a symlink, and file watchers miss the second swap. So the files are
//! polled and hashed instead. An unusable certificate and key never replace a usable pair, and a certificate that has
//! expired or expires soon never replaces a better certificate.

use std::fs::File;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustls::pki_types::pem::{self, PemObject as _};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::WebPkiClientVerifier;
use rustls::server::danger::ClientCertVerifier;
use rustls::sign::CertifiedKey;
use rustls::{RootCertStore, ServerConfig};
use sha2::{Digest as _, Sha256};

use super::tls::{CurrentCertificate, build_server_config, crypto_provider, make_loopback_certificate};
use super::tls_error::TlsError;
use super::validity::Validity;

/// The maximum size of a certificate or key file.
const MAX_PEM_FILE_BYTES: u64 = 4 << 20;

/// The source of the webhook's TLS certificate.
#[derive(Debug, Clone)]
pub enum Certificate {
    /// A certificate and a key in PEM files. The leaf certificate comes first, then its chain. The key is in PKCS#8,
    /// PKCS#1 or SEC1 format.
    Files {
        /// The file with the leaf certificate and its chain.
        certificate: PathBuf,
        /// The file with the leaf certificate's private key.
        key: PathBuf,
    },
    /// A CA and a leaf certificate for the loopback addresses, generated at startup and never written to disk.
    Loopback,
}

/// Returns a verifier that accepts client certificates signed by a CA in the PEM file at `path`.
///
/// # Errors
/// Fails if the file can't be read or contains no usable CA certificate.
pub(crate) fn load_client_cert_verifier(path: &Path) -> Result<Arc<dyn ClientCertVerifier>, TlsError> {
    let no_certificate = |error| TlsError::NoCertificate { path: path.to_owned(), error };
    let mut authorities = RootCertStore::empty();
    for authority in CertificateDer::pem_slice_iter(&read_file_with_size_limit(path)?) {
        authorities.add(authority.map_err(no_certificate)?)?;
    }
    if authorities.is_empty() {
        return Err(no_certificate(pem::Error::NoItemsFound));
    }
    let builder = WebPkiClientVerifier::builder_with_provider(Arc::new(authorities), crypto_provider());
    builder.build().map_err(|error| TlsError::NoClientAuthority { path: path.to_owned(), error })
}

/// The result of reloading the certificate files.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ReloadOutcome {
    /// The files contain the certificate that is already served.
    Unchanged,
    /// The files contain a new certificate, which has replaced the served certificate.
    Replaced,
    /// The certificate in the files has expired, expires soon or is not valid yet, so the better, served certificate
    /// stays.
    Rejected,
}

/// The certificate that the server presents, and the source from which it was loaded.
#[derive(Debug)]
pub(crate) struct ServingCertificate {
    source: Certificate,
    current_certificate: Arc<CurrentCertificate>,
    files_hash: [u8; 32],
    ca_pem: Option<String>,
}

impl ServingCertificate {
    pub(crate) fn load(source: Certificate) -> Result<Self, TlsError> {
        let (pair, hash, authority) = match &source {
            Certificate::Files { certificate, key } => {
                let files = PemFiles::read(certificate, key)?;
                (files.parse_certificate_and_key()?, files.hash(), None)
            }
            Certificate::Loopback => {
                let (pair, authority) = make_loopback_certificate()?;
                (pair, [0; 32], Some(authority))
            }
        };
        let current = Arc::new(CurrentCertificate::new(pair));
        Ok(Self { source, current_certificate: current, files_hash: hash, ca_pem: authority })
    }

    /// Returns the CA certificate, as PEM, if the serving certificate was generated in memory; otherwise `None`.
    pub(crate) fn ca_pem(&self) -> Option<&str> {
        self.ca_pem.as_deref()
    }

    /// Returns the shared, replaceable certificate that TLS handshakes use.
    pub(crate) fn current_certificate(&self) -> Arc<CurrentCertificate> {
        Arc::clone(&self.current_certificate)
    }

    /// Builds the rustls server configuration, which presents this certificate and any later replacement.
    pub(crate) fn build_server_config(
        &self,
        client_verifier: Option<Arc<dyn ClientCertVerifier>>,
    ) -> Result<ServerConfig, TlsError> {
        build_server_config(Arc::clone(&self.current_certificate), client_verifier)
    }

    /// Reads the files again with blocking I/O, and serves their certificate if it is new and no worse than the served
    /// certificate. `now` is a Unix timestamp in seconds.
    pub(crate) fn reload(&mut self, now: i64) -> Result<ReloadOutcome, TlsError> {
        let Certificate::Files { certificate, key } = &self.source else { return Ok(ReloadOutcome::Unchanged) };
        let files = PemFiles::read(certificate, key)?;
        let hash = files.hash();
        if hash == self.files_hash {
            return Ok(ReloadOutcome::Unchanged);
        }
        // The certificate and the key may not match if the kubelet swapped the files between the two reads. The next
        // reload then succeeds.
        let pair = files.parse_certificate_and_key()?;
        if !Validity::from_leaf_certificate(&pair).should_replace(self.validity(), now) {
            return Ok(ReloadOutcome::Rejected);
        }
        self.current_certificate.replace(pair);
        self.files_hash = hash;
        Ok(ReloadOutcome::Replaced)
    }

    /// Returns the validity period of the served certificate.
    pub(crate) fn validity(&self) -> Validity {
        Validity::from_leaf_certificate(&self.current_certificate.get())
    }
}

/// The paths and contents of the certificate file and the key file.
struct PemFiles<'a> {
    certificate: (&'a Path, Vec<u8>),
    key: (&'a Path, Vec<u8>),
}

impl<'a> PemFiles<'a> {
    fn read(certificate: &'a Path, key: &'a Path) -> Result<Self, TlsError> {
        Ok(Self {
            certificate: (certificate, read_file_with_size_limit(certificate)?),
            key: (key, read_file_with_size_limit(key)?),
        })
    }

    fn hash(&self) -> [u8; 32] {
        let mut hash = Sha256::new();
        hash.update(&self.certificate.1);
        hash.update([0]);
        hash.update(&self.key.1);
        hash.finalize().into()
    }

    fn parse_certificate_and_key(&self) -> Result<CertifiedKey, TlsError> {
        let (certificate, certificate_pem) = &self.certificate;
        let (key, key_pem) = &self.key;
        let no_certificate = |error| TlsError::NoCertificate { path: certificate.to_path_buf(), error };
        let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(certificate_pem).collect();
        let chain = chain.map_err(no_certificate)?;
        if chain.is_empty() {
            return Err(no_certificate(pem::Error::NoItemsFound));
        }
        let private_key = PrivateKeyDer::from_pem_slice(key_pem)
            .map_err(|error| TlsError::NoKey { path: key.to_path_buf(), error })?;
        CertifiedKey::from_der(chain, private_key, &crypto_provider()).map_err(|error| TlsError::Unusable {
            certificate: certificate.to_path_buf(),
            key: key.to_path_buf(),
            error,
        })
    }
}

/// Reads a whole file. Fails above `MAX_PEM_FILE_BYTES`, because the path may be an endless device such as `/dev/zero`.
fn read_file_with_size_limit(path: &Path) -> Result<Vec<u8>, TlsError> {
    let to_read_error = |error| TlsError::Read { path: path.to_owned(), error };
    let mut bytes = Vec::new();
    let file = File::open(path).map_err(to_read_error)?;
    let bytes_read = file.take(MAX_PEM_FILE_BYTES + 1).read_to_end(&mut bytes).map_err(to_read_error)?;
    if bytes_read as u64 > MAX_PEM_FILE_BYTES {
        return Err(to_read_error(io::Error::other("it is larger than 4 MiB")));
    }
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use rcgen::{CertificateParams, KeyPair, date_time_ymd};

    use super::*;

    fn write_pem_files(folder: &Path, pair: &(String, String)) -> Certificate {
        let source = Certificate::Files { certificate: folder.join("tls.crt"), key: folder.join("tls.key") };
        fs::write(folder.join("tls.crt"), &pair.0).unwrap();
        fs::write(folder.join("tls.key"), &pair.1).unwrap();
        source
    }

    #[test]
    fn rejects_an_endless_device_file() {
        assert!(read_file_with_size_limit(Path::new("/dev/zero")).unwrap_err().to_string().contains("/dev/zero"));
    }

    /// The current time in these tests, as a Unix timestamp in seconds.
    const TODAY: i64 = 1_800_000_000;

    fn valid_pem_pair() -> (String, String) {
        pem_pair_valid_until(2100)
    }

    /// Returns a PEM certificate and key that are valid from 2020 until January 1 of `year`.
    fn pem_pair_valid_until(year: i32) -> (String, String) {
        let key = KeyPair::generate().unwrap();
        let mut params = CertificateParams::new(vec!["localhost".to_owned()]).unwrap();
        (params.not_before, params.not_after) = (date_time_ymd(2020, 1, 1), date_time_ymd(year, 1, 1));
        (params.self_signed(&key).unwrap().pem(), key.serialize_pem())
    }

    #[test]
    fn keeps_the_served_certificate_if_the_new_key_does_not_match() {
        let folder = tempfile::tempdir().unwrap();
        let (first, second) = (valid_pem_pair(), valid_pem_pair());
        let mut serving = ServingCertificate::load(write_pem_files(folder.path(), &first)).unwrap();
        let served = |serving: &ServingCertificate| serving.current_certificate.get().cert.clone();
        let before = served(&serving);
        assert_eq!(serving.reload(TODAY).unwrap(), ReloadOutcome::Unchanged);
        write_pem_files(folder.path(), &(second.0.clone(), first.1.clone()));
        assert!(matches!(serving.reload(TODAY), Err(TlsError::Unusable { .. })));
        assert_eq!(served(&serving), before);
        write_pem_files(folder.path(), &second);
        assert_eq!(serving.reload(TODAY).unwrap(), ReloadOutcome::Replaced);
        assert_ne!(served(&serving), before);
    }

    #[test]
    fn an_expired_certificate_does_not_replace_a_better_certificate() {
        let folder = tempfile::tempdir().unwrap();
        let mut serving =
            ServingCertificate::load(write_pem_files(folder.path(), &pem_pair_valid_until(2030))).unwrap();
        let mut reload = |year: i32, now: i64| {
            write_pem_files(folder.path(), &pem_pair_valid_until(year));
            serving.reload(now).unwrap()
        };
        assert_eq!(reload(2026, TODAY), ReloadOutcome::Rejected);
        assert_eq!(reload(2028, TODAY), ReloadOutcome::Replaced);
        let after_2028 = TODAY + 2 * 365 * 24 * 60 * 60;
        assert_eq!(reload(2027, after_2028), ReloadOutcome::Rejected, "none is valid: the later one stays");
        assert_eq!(reload(2031, after_2028), ReloadOutcome::Replaced);
    }

    #[test]
    fn load_errors_name_the_faulty_file() {
        let folder = tempfile::tempdir().unwrap();
        let (certificate, key) = valid_pem_pair();
        let error = |pair: (&str, &str)| {
            ServingCertificate::load(write_pem_files(folder.path(), &(pair.0.to_owned(), pair.1.to_owned())))
                .unwrap_err()
                .to_string()
        };
        assert!(error(("nonsense", &key)).contains("tls.crt: no PEM certificate"));
        assert!(error((&certificate, "nonsense")).contains("tls.key: no PEM private key"));
        let source = Certificate::Files { certificate: "absent.crt".into(), key: "absent.key".into() };
        assert!(ServingCertificate::load(source).unwrap_err().to_string().contains("absent.crt"));
    }

    #[test]
    fn the_loopback_certificate_has_a_future_expiry_and_a_ca() {
        let serving = ServingCertificate::load(Certificate::Loopback).unwrap();
        assert!(serving.validity().not_after > TODAY);
        assert!(serving.ca_pem().unwrap().contains("BEGIN CERTIFICATE"));
    }
}
