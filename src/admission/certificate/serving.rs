//! The serving certificate: read from files and read again while we serve, or made in memory.
//!
//! A kubelet swaps mounted files by a link, which file watchers miss the second time: so the files are read and hashed
//! every few seconds. A pair that can't be used never replaces one that can, nor one that is over, or soon, a better one.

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

use super::tls::{CurrentCertificate, make_loopback_certificate, provider, server_config};
use super::tls_error::TlsError;
use super::validity::Validity;

/// Bytes of a file with certificates that are read.
const MAX_FILE: u64 = 4 << 20;

/// Where the serving certificate comes from.
#[derive(Debug, Clone)]
pub enum Certificate {
    /// PEM files: the leaf first, then its chain; the key in PKCS#8, PKCS#1 or SEC1.
    Files {
        /// The certificate and its chain.
        certificate: PathBuf,
        /// The leaf's private key.
        key: PathBuf,
    },
    /// An authority and a leaf for the loopback addresses, made at start and never written.
    Loopback,
}

/// Takes the certificates of clients that an authority of this PEM file has signed.
///
/// # Errors
/// When the file can't be read, or holds no authority.
pub(crate) fn trust_clients(path: &Path) -> Result<Arc<dyn ClientCertVerifier>, TlsError> {
    let no_certificate = |error| TlsError::NoCertificate { path: path.to_owned(), error };
    let mut authorities = RootCertStore::empty();
    for authority in CertificateDer::pem_slice_iter(&read_file(path)?) {
        authorities.add(authority.map_err(no_certificate)?)?;
    }
    if authorities.is_empty() {
        return Err(no_certificate(pem::Error::NoItemsFound));
    }
    let builder = WebPkiClientVerifier::builder_with_provider(Arc::new(authorities), provider());
    builder.build().map_err(|error| TlsError::NoClientAuthority { path: path.to_owned(), error })
}

/// What came of reading the certificate files again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reloaded {
    /// They hold what is served.
    Unchanged,
    /// What they hold is served from now on.
    Replaced,
    /// What they hold has expired, will soon or is not valid yet, and what is served is better.
    Refused,
}

/// The certificate in use, and where it came from.
#[derive(Debug)]
pub(crate) struct ServingCertificate {
    source: Certificate,
    current: Arc<CurrentCertificate>,
    hash: [u8; 32],
    authority: Option<String>,
}

impl ServingCertificate {
    pub(crate) fn load(source: Certificate) -> Result<Self, TlsError> {
        let (pair, hash, authority) = match &source {
            Certificate::Files { certificate, key } => {
                let files = PemFiles::read(certificate, key)?;
                (files.parse_pair()?, files.hash(), None)
            }
            Certificate::Loopback => {
                let (pair, authority) = make_loopback_certificate()?;
                (pair, [0; 32], Some(authority))
            }
        };
        let current = Arc::new(CurrentCertificate::new(pair));
        Ok(Self { source, current, hash, authority })
    }

    /// The authority of a certificate made in memory, as PEM.
    pub(crate) fn authority(&self) -> Option<&str> {
        self.authority.as_deref()
    }

    /// The slot that handshakes take their certificate from.
    pub(crate) fn current(&self) -> Arc<CurrentCertificate> {
        Arc::clone(&self.current)
    }

    /// How handshakes are made with this certificate, and with those that replace it.
    pub(crate) fn server_config(&self, clients: Option<Arc<dyn ClientCertVerifier>>) -> Result<ServerConfig, TlsError> {
        server_config(Arc::clone(&self.current), clients)
    }

    /// Reads the files again, `now` in seconds since 1970. Blocks on files.
    pub(crate) fn reload(&mut self, now: i64) -> Result<Reloaded, TlsError> {
        let Certificate::Files { certificate, key } = &self.source else { return Ok(Reloaded::Unchanged) };
        let files = PemFiles::read(certificate, key)?;
        let hash = files.hash();
        if hash == self.hash {
            return Ok(Reloaded::Unchanged);
        }
        let pair = files.parse_pair()?; // The two may be read across a swap; then the next read is right.
        if !Validity::of(&pair).replaces(self.validity(), now) {
            return Ok(Reloaded::Refused);
        }
        self.current.replace(pair);
        self.hash = hash;
        Ok(Reloaded::Replaced)
    }

    /// When what is served is valid.
    pub(crate) fn validity(&self) -> Validity {
        Validity::of(&self.current.get())
    }
}

/// The two files as read.
struct PemFiles<'a> {
    certificate: (&'a Path, Vec<u8>),
    key: (&'a Path, Vec<u8>),
}

impl<'a> PemFiles<'a> {
    fn read(certificate: &'a Path, key: &'a Path) -> Result<Self, TlsError> {
        Ok(Self { certificate: (certificate, read_file(certificate)?), key: (key, read_file(key)?) })
    }

    fn hash(&self) -> [u8; 32] {
        let mut hash = Sha256::new();
        hash.update(&self.certificate.1);
        hash.update([0]);
        hash.update(&self.key.1);
        hash.finalize().into()
    }

    fn parse_pair(&self) -> Result<CertifiedKey, TlsError> {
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
        CertifiedKey::from_der(chain, private_key, &provider()).map_err(|error| TlsError::Unusable {
            certificate: certificate.to_path_buf(),
            key: key.to_path_buf(),
            error,
        })
    }
}

/// All of a file, which may be a device without end.
fn read_file(path: &Path) -> Result<Vec<u8>, TlsError> {
    let failed = |error| TlsError::Read { path: path.to_owned(), error };
    let mut bytes = Vec::new();
    let file = File::open(path).map_err(failed)?;
    let read = file.take(MAX_FILE + 1).read_to_end(&mut bytes).map_err(failed)?;
    if read as u64 > MAX_FILE {
        return Err(failed(io::Error::other("it is larger than 4 MiB")));
    }
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use rcgen::{CertificateParams, KeyPair, date_time_ymd};

    use super::*;

    fn write(folder: &Path, pair: &(String, String)) -> Certificate {
        let source = Certificate::Files { certificate: folder.join("tls.crt"), key: folder.join("tls.key") };
        fs::write(folder.join("tls.crt"), &pair.0).unwrap();
        fs::write(folder.join("tls.key"), &pair.1).unwrap();
        source
    }

    #[test]
    fn a_device_without_end_is_refused() {
        assert!(read_file(Path::new("/dev/zero")).unwrap_err().to_string().contains("/dev/zero"));
    }

    /// The day on which these tests happen, in seconds since 1970.
    const TODAY: i64 = 1_800_000_000;

    fn pair() -> (String, String) {
        pair_until(2100)
    }

    /// Valid from 2020 to the first day of a year.
    fn pair_until(year: i32) -> (String, String) {
        let key = KeyPair::generate().unwrap();
        let mut params = CertificateParams::new(vec!["localhost".to_owned()]).unwrap();
        (params.not_before, params.not_after) = (date_time_ymd(2020, 1, 1), date_time_ymd(year, 1, 1));
        (params.self_signed(&key).unwrap().pem(), key.serialize_pem())
    }

    #[test]
    fn keeps_the_last_good_pair() {
        let folder = tempfile::tempdir().unwrap();
        let (first, second) = (pair(), pair());
        let mut serving = ServingCertificate::load(write(folder.path(), &first)).unwrap();
        let served = |serving: &ServingCertificate| serving.current.get().cert.clone();
        let before = served(&serving);
        assert_eq!(serving.reload(TODAY).unwrap(), Reloaded::Unchanged);
        write(folder.path(), &(second.0.clone(), first.1.clone()));
        assert!(matches!(serving.reload(TODAY), Err(TlsError::Unusable { .. })));
        assert_eq!(served(&serving), before);
        write(folder.path(), &second);
        assert_eq!(serving.reload(TODAY).unwrap(), Reloaded::Replaced);
        assert_ne!(served(&serving), before);
    }

    #[test]
    fn what_has_expired_is_not_loaded_over_what_is_good() {
        let folder = tempfile::tempdir().unwrap();
        let mut serving = ServingCertificate::load(write(folder.path(), &pair_until(2030))).unwrap();
        let mut reload = |year: i32, now: i64| {
            write(folder.path(), &pair_until(year));
            serving.reload(now).unwrap()
        };
        assert_eq!(reload(2026, TODAY), Reloaded::Refused);
        assert_eq!(reload(2028, TODAY), Reloaded::Replaced);
        let after_2028 = TODAY + 2 * 365 * 24 * 60 * 60;
        assert_eq!(reload(2027, after_2028), Reloaded::Refused, "none is valid: the later one stays");
        assert_eq!(reload(2031, after_2028), Reloaded::Replaced);
    }

    #[test]
    fn says_which_file_is_wrong() {
        let folder = tempfile::tempdir().unwrap();
        let (certificate, key) = pair();
        let error = |pair: (&str, &str)| {
            ServingCertificate::load(write(folder.path(), &(pair.0.to_owned(), pair.1.to_owned())))
                .unwrap_err()
                .to_string()
        };
        assert!(error(("nonsense", &key)).contains("tls.crt: no PEM certificate"));
        assert!(error((&certificate, "nonsense")).contains("tls.key: no PEM private key"));
        let source = Certificate::Files { certificate: "absent.crt".into(), key: "absent.key".into() };
        assert!(ServingCertificate::load(source).unwrap_err().to_string().contains("absent.crt"));
    }

    #[test]
    fn knows_when_the_leaf_expires() {
        let serving = ServingCertificate::load(Certificate::Loopback).unwrap();
        assert!(serving.validity().not_after > TODAY);
        assert!(serving.authority().unwrap().contains("BEGIN CERTIFICATE"));
    }
}
