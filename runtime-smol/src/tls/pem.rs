//! Files in PEM, as editors save them, and as people join and paste them.

use std::path::Path;
use std::{fs, io};

const DASHES: &str = "-----";

/// Reads a file, and [tidies](tidy) it.
pub(crate) fn read(file: &Path) -> io::Result<Vec<u8>> {
    Ok(tidy(&fs::read(file)?).into_bytes())
}

/// Gives each BEGIN and END a line of its own, because the parser skips all other sections in silence. Their lines get lost
/// where a file without a last line end is joined to another, or passes through YAML, JSON or a form.
pub(super) fn tidy(bytes: &[u8]) -> String {
    // PEM is ASCII. This drops byte order marks, and the other half of UTF-16.
    let text: String = bytes.iter().filter(|byte| (1..128).contains(*byte)).copied().map(char::from).collect();
    let text = text.replace("\\r", "\n").replace("\\n", "\n").replace("X509 CERTIFICATE", "CERTIFICATE");
    let mut tidied = String::new();
    for mut line in text.split(['\r', '\n']).map(str::trim).filter(|line| !is_comment(line)) {
        while let Some((before, label, behind)) = boundary_in(line) {
            tidied.extend(before.split_whitespace().chain(["\n", DASHES, label, DASHES, "\n"]));
            line = behind;
        }
        tidied.extend(line.split_whitespace().chain(["\n"]));
    }
    tidied
}

/// A CA that was commented out must stay out.
fn is_comment(line: &str) -> bool {
    let before = line.split_once(DASHES).map_or("", |(before, _)| before);
    line.starts_with(['#', ';']) || before.trim() == "//"
}

/// The text before the first BEGIN or END, that between its dashes, and that behind it.
fn boundary_in(line: &str) -> Option<(&str, &str, &str)> {
    let at = ["-----BEGIN ", "-----END "].into_iter().filter_map(|start| line.find(start)).min()?;
    let (before, rest) = line.split_at(at);
    let (label, behind) = rest.strip_prefix(DASHES)?.split_once(DASHES)?;
    Some((before, label, behind))
}

#[cfg(test)]
mod tests {
    use base64::Engine as _;
    use base64::engine::general_purpose::STANDARD;
    use proptest::collection::vec;
    use proptest::prelude::*;
    use rustls::pki_types::CertificateDer;
    use rustls::pki_types::pem::PemObject as _;

    use super::*;

    fn sections(bytes: &[u8]) -> Vec<Vec<u8>> {
        CertificateDer::pem_slice_iter(tidy(bytes).as_bytes()).map(|section| section.unwrap().to_vec()).collect()
    }

    #[test]
    fn a_comment_stays_one() {
        assert!(sections(b"# -----BEGIN CERTIFICATE-----\nMA==\n#-----END CERTIFICATE-----\n").is_empty());
    }

    proptest! {
        #[test]
        fn no_section_is_lost(all in vec(vec(any::<u8>(), 1..99), 1..4), end in r"\n|\r\n|\r| |\n    |\\n| \n\n|", between in "\n?\u{feff}?") {
            let section = |one| format!("-----BEGIN CERTIFICATE-----{end}{}{end}-----END CERTIFICATE-----", STANDARD.encode(one));
            let text = all.iter().map(section).collect::<Vec<_>>().join(&between);
            prop_assert_eq!(&sections(text.as_bytes()), &all);
            prop_assert_eq!(sections(&text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>()), all);
        }
    }
}
