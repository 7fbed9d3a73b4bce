//! The cryptography that all TLS connections use.

use rustls::crypto::CryptoProvider;

/// The algorithms of ring. They include no post-quantum key exchange, which is why rustls deprecates this provider.
#[expect(deprecated, reason = "Lode, lapin and sqlx share ring, which is small and builds with a C compiler alone")]
pub(crate) fn crypto_provider() -> CryptoProvider {
    rustls::crypto::ring::default_provider()
}
