//! Parses the location of the catalog as the user writes it.

use std::fmt;
use std::path::{Path, PathBuf};
use std::str::FromStr;

use super::postgres::{PostgresUrl, PostgresUrlError};

/// Location of the catalog: `sqlite:PATH`, a `postgres://…` URL, or `none`. Displayed without the password.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CatalogUrl {
    /// `none`: there is no catalog, and the name of an object is the name of its blob.
    None,
    /// `sqlite:PATH`: a file, for API servers on one machine.
    Sqlite(PathBuf),
    /// `postgres://user:password@host:port/database`, for API servers on several machines.
    Postgres(PostgresUrl),
}

/// The text is not a valid location of a catalog.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CatalogUrlError {
    /// The text starts with none of the known prefixes.
    #[error(
        "a catalog must be sqlite:PATH, postgres://user:password@host:port/database, or none. The catalog of \
         `lode server DIR` is sqlite:DIR/lode.sys/catalog/catalog.db"
    )]
    Kind,
    /// `sqlite:` without a path.
    #[error("the path of the file is missing after sqlite: write, for example, sqlite:/var/lib/lode/catalog.db")]
    NoPath,
    /// The text is a URL such as `sqlite://file`, but SQLite catalogs take a plain path.
    #[error(
        "sqlite: must be followed by a plain path, without // and without options: write sqlite:{}",
        path.display()
    )]
    SqliteUrl {
        /// The path that was most likely meant.
        path: PathBuf,
    },
    /// The text is not a valid PostgreSQL URL.
    #[error(transparent)]
    Postgres(#[from] PostgresUrlError),
}

impl FromStr for CatalogUrl {
    type Err = CatalogUrlError;

    fn from_str(text: &str) -> Result<Self, CatalogUrlError> {
        // Files with secrets end with a line end. But a catalog may have got one into its name.
        let is_named_so = || text.strip_prefix("sqlite:").is_some_and(|path| Path::new(path).exists());
        let text = if text.trim() == text || is_named_so() { text } else { text.trim() };
        if text == "none" {
            Ok(Self::None)
        } else if let Some(path) = text.strip_prefix("sqlite:") {
            sqlite(path)
        } else if text.starts_with("postgres:") || text.starts_with("postgresql:") {
            Ok(Self::Postgres(text.parse()?))
        } else {
            Err(CatalogUrlError::Kind)
        }
    }
}

/// Refuses `sqlite://file`: Lode would read it as the file `//file` and other programs as `file`, so guessing is
/// unsafe.
fn sqlite(path: &str) -> Result<CatalogUrl, CatalogUrlError> {
    match path.strip_prefix("//") {
        _ if path.contains("://") => Err(CatalogUrlError::Kind),
        Some("") => Err(CatalogUrlError::NoPath),
        Some(rest) => Err(CatalogUrlError::SqliteUrl { path: Path::new(rest).to_owned() }),
        None if path.is_empty() => Err(CatalogUrlError::NoPath),
        None => Ok(CatalogUrl::Sqlite(Path::new(path).to_owned())),
    }
}

impl fmt::Display for CatalogUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::None => f.write_str("none"),
            Self::Sqlite(path) => write!(f, "sqlite:{}", path.display()),
            Self::Postgres(url) => url.fmt(f),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_is_read_and_shown() {
        for text in ["none", "sqlite:catalog.db", "sqlite:/var/lib/lode/a b.db", "postgres://lode@db:5432/catalog"] {
            assert_eq!(text.parse::<CatalogUrl>().unwrap().to_string(), text);
        }
    }

    #[test]
    fn what_is_no_place_is_refused() {
        for (text, error) in [
            ("", CatalogUrlError::Kind),
            ("None", CatalogUrlError::Kind),
            ("catalog.db", CatalogUrlError::Kind),
            ("mysql://db/catalog", CatalogUrlError::Kind),
            ("sqlite:", CatalogUrlError::NoPath),
            ("sqlite://", CatalogUrlError::NoPath),
            ("sqlite:///a.db", CatalogUrlError::SqliteUrl { path: "/a.db".into() }),
        ] {
            assert_eq!(text.parse::<CatalogUrl>(), Err(error), "{text}");
        }
        assert!(matches!("postgres:db".parse::<CatalogUrl>(), Err(CatalogUrlError::Postgres(_))));
    }
}
