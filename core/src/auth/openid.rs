//! Single sign-on by OpenID Connect: the settings of a provider, what it publishes, and the check of its ID tokens.
//!
//! Only the operator's variables name providers. No request can make the server call another address.

mod id_token;
mod metadata;
mod provider;

pub(crate) use self::id_token::id_of_person;
pub use self::id_token::{Algorithm, IdToken, MAX_ID_TOKEN_BYTES, Person, is_id_of_person};
pub use self::metadata::{Metadata, PublicKey, SigningKeys, WebUrl};
pub use self::provider::{Provider, Redirect};

#[cfg(test)]
mod tests;
