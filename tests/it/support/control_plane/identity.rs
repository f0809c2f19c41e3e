//! The certificates of a run.

use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair};

/// Returns the parameters and the key of a new authority.
pub(super) fn authority(name: &str) -> (CertificateParams, KeyPair) {
    let mut params = CertificateParams::new(Vec::new()).unwrap();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.distinguished_name.push(rcgen::DnType::CommonName, name);
    (params, KeyPair::generate().unwrap())
}

/// A certificate authority and a leaf that it signed, as PEM.
#[derive(Debug)]
pub(crate) struct Identity {
    pub(crate) authority: String,
    pub(crate) certificate: String,
    pub(crate) key: String,
}

impl Identity {
    pub(crate) fn for_loopback() -> Self {
        // The last is the Service `kubernetes`, as Pods call it.
        Self::for_names(&["127.0.0.1", "localhost", "10.96.0.1"])
    }

    pub(crate) fn for_names(names: &[&str]) -> Self {
        let (params, authority_key) = authority("authority of the tests");
        let authority = params.self_signed(&authority_key).unwrap().pem();
        let issuer = Issuer::new(params, authority_key);
        let key = KeyPair::generate().unwrap();
        let names: Vec<String> = names.iter().map(|&name| name.to_owned()).collect();
        let leaf = CertificateParams::new(names).unwrap().signed_by(&key, &issuer).unwrap();
        Self { authority, certificate: leaf.pem(), key: key.serialize_pem() }
    }
}
