//! Reads the assignments in one line of a file that a shell may also read.
//!
//! Docker and systemd read such files too, and take more characters as they are. A secret may have any of them:
//!
//! | value | is read |
//! |---|---|
//! | `abc`, `'a$b'`, `"a\"b"`, `'a'\''b'`, `"abc";`, `abc # comment` | as in a shell |
//! | `abc;` | as in a shell, with [`Doubt::Semicolon`] |
//! | `a$b&c`, `"a$b"` | as it stands, with [`Doubt::Literal`] |
//! | `$NAME`, `${name}`, `$(command)`, `a\$b`, `a b`, `"abc`, `“abc”` | not: a [`Fault`] |

/// The characters that mean something to a shell in a value without quotes.
const SPECIAL: [char; 12] = ['$', '`', '"', '\'', '\\', ';', '&', '|', '<', '>', '(', ')'];

/// `NAME=VALUE`.
pub(crate) struct Assignment<'a> {
    pub(crate) name: &'a str,
    pub(crate) value: Result<Value, Fault>,
}

/// It has no `Debug`, because it may be a secret.
pub(crate) struct Value {
    pub(crate) text: String,
    pub(crate) doubt: Option<Doubt>,
}

/// Why the writer of a value may have meant another one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Doubt {
    /// It has no quotes, and a semicolon follows, which may be its last character.
    Semicolon,
    /// A shell would change it.
    Literal,
}

/// Why a value cannot be read. The message follows the name of the variable, and never has a part of the value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Fault {
    #[error("has a quote that is not closed in this line")]
    OpenQuote,
    #[error("has more text after its value: quote a value with spaces, or begin a comment with a space and #")]
    MoreText,
    #[error(
        "refers to a variable or a command, which only a shell can fill in: write the value itself, in single quotes"
    )]
    Substitution,
    #[error("has a backslash that a shell would remove: write the value itself, in single quotes")]
    Backslash,
    #[error("has a non-ASCII character, such as a typographic quote: if that is meant, put the value in single quotes")]
    BeyondAscii,
    #[error("has a character that is not UTF-8: save the file as UTF-8")]
    Undecodable,
}

/// The assignments in this line. There may be several, and `export` before them. There may also be spaces around an equals
/// sign. The first thing that is something else ends the list.
pub(crate) fn assignments(line: &str) -> Vec<Assignment<'_>> {
    let mut found: Vec<Assignment<'_>> = Vec::new();
    let (mut rest, mut is_export, mut follows_value) = (line, false, false);
    loop {
        rest = rest.trim_start();
        let (name, after) = rest.split_at(rest.find(|character| !is_of_name(character)).unwrap_or(rest.len()));
        // At the start of a line, a semicolon begins a comment for systemd.
        if rest.is_empty() || rest.starts_with('#') || line.trim_start().starts_with(';') {
            return found;
        } else if let Some(next) = rest.strip_prefix(';') {
            (rest, is_export, follows_value) = (next, false, false);
        } else if let Some(text) = after.trim_start().strip_prefix('=').filter(|_| !name.is_empty()) {
            match value(text) {
                Ok((value, next)) => {
                    found.push(Assignment { name, value: Ok(value) });
                    (rest, follows_value) = (next, true);
                }
                Err(fault) => {
                    found.push(Assignment { name, value: Err(fault) });
                    return found;
                }
            }
        } else if !follows_value && (name == "export" || (is_export && !name.is_empty())) {
            (rest, is_export) = (after, true);
        } else {
            if let Some(last) = found.last_mut().filter(|_| follows_value) {
                last.value = Err(Fault::MoreText);
            }
            return found;
        }
    }
}

/// The text to write after an equals sign, so that a shell and [`assignments`] read this value.
pub(crate) fn quote(value: &str) -> String {
    if is_plain(value) { value.to_owned() } else { format!("'{}'", value.replace('\'', r"'\''")) }
}

const fn is_of_name(character: char) -> bool {
    character.is_ascii_alphanumeric() || character == '_'
}

/// Whether a shell takes this value as it stands, without quotes.
fn is_plain(word: &str) -> bool {
    let is_expanded = word.starts_with('~') || word.contains(":~");
    word.is_ascii() && !(word.contains(SPECIAL) || word.contains(char::is_whitespace) || is_expanded)
}

/// The value after an equals sign, and the rest of the line.
fn value(after_sign: &str) -> Result<(Value, &str), Fault> {
    let text = after_sign.trim_start();
    if text.starts_with(['"', '\'']) {
        return quoted(text);
    }
    let whole = text.split(char::is_whitespace).next().unwrap_or_default();
    let word = whole.strip_suffix(';').unwrap_or(whole);
    if !word.is_ascii() {
        return Err(Fault::BeyondAscii);
    }
    if is_substitution(word) {
        return Err(Fault::Substitution);
    }
    if word.chars().zip(whole.chars().skip(1)).any(|(one, next)| one == '\\' && SPECIAL.contains(&next)) {
        return Err(Fault::Backslash);
    }
    let may_be_comment = word.starts_with('#') && text.len() < after_sign.len();
    let doubt = if word.len() < whole.len() {
        Some(Doubt::Semicolon)
    } else {
        (may_be_comment || !is_plain(word)).then_some(Doubt::Literal)
    };
    Ok((Value { text: word.to_owned(), doubt }, text.split_at(word.len()).1))
}

/// A value that begins with a quote, and the rest of the line.
fn quoted(line: &str) -> Result<(Value, &str), Fault> {
    // `exposed` is the part of the text in which a shell looks for variables and commands.
    let (mut text, mut exposed) = (String::new(), String::new());
    let (mut characters, mut open) = (line.chars(), None);
    let rest = loop {
        let rest = characters.as_str();
        match (open, characters.next()) {
            (Some(_), None) => return Err(Fault::OpenQuote),
            (None, None | Some(';')) => break rest,
            (None, Some(space)) if space.is_whitespace() => break rest,
            (None, Some(quote @ ('"' | '\''))) => open = Some(quote),
            (Some(quote), Some(character)) if character == quote => open = None,
            (Some('\''), Some(character)) => text.push(character),
            (None, Some('\\')) => text.push(characters.next().ok_or(Fault::Backslash)?),
            (Some(_), Some('\\')) if characters.as_str().starts_with(['"', '\\', '$', '`']) => {
                text.extend(characters.next());
            }
            (None, Some(character)) if character == ',' || SPECIAL.contains(&character) => return Err(Fault::MoreText),
            (None | Some(_), Some(character)) => {
                text.push(character);
                exposed.push(character);
            }
        }
    };
    if text.contains(char::REPLACEMENT_CHARACTER) {
        return Err(Fault::Undecodable);
    }
    if is_substitution(&exposed) {
        return Err(Fault::Substitution);
    }
    Ok((Value { text, doubt: exposed.contains(['$', '`']).then_some(Doubt::Literal) }, rest))
}

/// Whether a text is meant for a shell to fill in, rather than a random secret with a `$` in it.
fn is_substitution(text: &str) -> bool {
    let is_variable = |name: &str| {
        name.starts_with(|first: char| first.is_ascii_uppercase())
            && name.chars().all(|character| is_of_name(character) && !character.is_ascii_lowercase())
    };
    let encloses = |start: &str, end: char| text.split_once(start).is_some_and(|(_, rest)| rest.contains(end));
    text.strip_prefix('$').is_some_and(|rest| is_variable(rest) || rest.starts_with(['(', '\'']))
        || encloses("${", '}')
        || encloses("$(", ')')
        || (text.starts_with('`') && encloses("`", '`'))
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use proptest::prelude::*;

    use super::*;

    type Read = Result<(String, Option<Doubt>), Fault>;

    fn read(line: &str) -> Option<Read> {
        let found = assignments(line).into_iter().find(|assignment| assignment.name == "A")?;
        Some(found.value.map(|value| (value.text, value.doubt)))
    }

    #[test]
    fn a_line_is_read_as_people_write_it() {
        for line in [
            "A=b",
            "  export\tA=b",
            "A = b ",
            "A=\"b\";",
            "export A='b' # it's \"mine",
            "A=b ; export A",
            "export B=\"a; A=c\" A=b C=d",
            "B=a; export B; A=b",
        ] {
            assert_eq!(read(line), Some(Ok(("b".to_owned(), None))), "{line}");
        }
        for line in ["", "A", "AA=b", "# A=b", "B=A=b", "B=c # A=b", " ;A=b", "echo A=b", "[A]"] {
            assert_eq!(read(line), None, "{line}");
        }
    }

    #[test]
    fn a_secret_may_have_any_characters() {
        for (written, text, doubt) in [
            ("b=#+/", "b=#+/", None),
            (r"'$B\'", r"$B\", None),
            (r#""a\"\$\b""#, r#"a"$\b"#, None),
            (r"'a'\''b'", "a'b", None),
            ("b;", "b", Some(Doubt::Semicolon)),
            (r#"pa$$w&r;d"\x"#, r#"pa$$w&r;d"\x"#, Some(Doubt::Literal)),
            ("\"$ecret\"", "$ecret", Some(Doubt::Literal)),
        ] {
            assert_eq!(read(&format!("A={written}")), Some(Ok((text.to_owned(), doubt))), "{written}");
        }
    }

    #[test]
    fn what_only_a_shell_can_read_is_refused() {
        for (written, fault) in [
            ("\"b", Fault::OpenQuote),
            ("'b\"", Fault::OpenQuote),
            ("b c", Fault::MoreText),
            ("\"b\",", Fault::MoreText),
            ("$MINIO_ROOT_PASSWORD", Fault::Substitution),
            ("\"${b:-c}\"", Fault::Substitution),
            ("$(cat file)", Fault::Substitution),
            ("\"`cat file`\"", Fault::Substitution),
            (r"b\$c", Fault::Backslash),
            ("“b”", Fault::BeyondAscii),
            ("'caf\u{fffd}'", Fault::Undecodable),
        ] {
            assert_eq!(read(&format!("A={written}")), Some(Err(fault)), "{written}");
        }
    }

    proptest! {
        #[test]
        fn what_is_quoted_is_read_back(value in "[ -~é“]{0,12}") {
            prop_assert_eq!(read(&format!("A={}", quote(&value))), Some(Ok((value, None))));
        }

        #[test]
        fn no_line_makes_it_panic(line: String, near in "(export|[Aé=$\"'\\\\;# \u{a0}]){0,12}") {
            let _read_or_not = (assignments(&line), assignments(&near));
        }

        #[test]
        fn a_shell_agrees_where_there_is_no_doubt(written in r#"(1|#|\\|;|\$|'[1 $"\\;]{0,3}'|"[1 $'\\;]{0,3}"){0,4}"#) {
            let line = format!("A={written}");
            let Some(Ok((text, None))) = read(&line) else { return Ok(()) };
            let script = format!("{line}\nprintf %s \"$A\"");
            let ran = Command::new("/bin/sh").env("PATH", "/nowhere").args(["-c", &script]).output().unwrap();
            // What follows the value may be no valid command.
            if ran.status.success() && ran.stderr.is_empty() {
                prop_assert_eq!(String::from_utf8(ran.stdout).unwrap(), text);
            }
        }
    }
}
