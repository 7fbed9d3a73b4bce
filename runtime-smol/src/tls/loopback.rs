//! Accepts any certificate of a server on this machine.

use std::net::IpAddr;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{CertificateError, DigitallySignedStruct, Error, SignatureScheme};

#[derive(Debug)]
pub(super) struct OnlyLoopback(pub(super) WebPkiSupportedAlgorithms);

impl ServerCertVerifier for OnlyLoopback {
    fn verify_server_cert(
        &self,
        _certificate: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp_response: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let is_loopback = matches!(name, ServerName::IpAddress(ip) if IpAddr::from(*ip).is_loopback());
        if is_loopback { Ok(ServerCertVerified::assertion()) } else { Err(CertificateError::UnknownIssuer.into()) }
    }

    // With any certificate, a signature proves nothing. And rustls cannot read the key of one of version 1.
    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn verify_tls13_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.supported_schemes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_other_host_is_trusted() {
        let verifier = OnlyLoopback(crate::tls::crypto_provider().signature_verification_algorithms);
        let is_trusted = |host: &str| {
            let name = ServerName::try_from(host).unwrap();
            verifier.verify_server_cert(&CertificateDer::from(&[][..]), &[], &name, &[], UnixTime::now()).is_ok()
        };
        assert_eq!(["127.0.0.1", "::1", "10.0.0.1", "localhost"].map(is_trusted), [true, true, false, false]);
    }
}
