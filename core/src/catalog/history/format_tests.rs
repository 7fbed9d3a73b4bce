//! The exact bytes of an undo window, and the unusual windows that must stay readable.

use alloc::string::String;

use super::Window;

const PLAIN: &str = r#"{"deleted":null,"length":9,"purged":{},"shorter":null,"since":1}"#;
const FULL: &str = r#"{"deleted":[2,3],"length":9,"purged":{"a/":4},"redundancy_hold":{"asked":[5,6],"keeps":"4+2"},"shorter":[7,[8,9]],"since":1}"#;

fn rewrite(text: &str) -> Option<String> {
    Window::read(text).map(|window| window.text())
}

#[test]
fn a_window_keeps_its_bytes() {
    for text in [PLAIN, FULL, &FULL.replace(r#""4+2""#, "null")] {
        assert_eq!(rewrite(text).as_deref(), Some(text));
    }
}

#[test]
fn a_window_needs_only_its_length_beginning_and_purges() {
    for text in [
        r#"{"length":9,"purged":{"outdated":1},"since":1,"later":1}"#,
        r#"{"deleted":[2],"length":9,"purged":{},"redundancy_hold":[[5,6],null],"shorter":[7,8],"since":1}"#,
        r#"{"deleted":"x","length":9,"purged":{},"redundancy_hold":{"keeps":"4+2"},"shorter":{},"since":1}"#,
    ] {
        assert_eq!(rewrite(text).as_deref(), Some(PLAIN), "{text}");
    }
    assert_eq!(rewrite(&FULL.replace(']', ",0]")).as_deref(), Some(FULL));
    for keeps in ["5", r#""x""#] {
        assert_eq!(rewrite(&FULL.replace(r#""4+2""#, keeps)), Some(FULL.replace(r#""4+2""#, "null")));
    }
    assert_eq!(rewrite(&PLAIN.replace('9', "99999999999")), Some(PLAIN.replace('9', "31622400000")));
    for text in [r#"{"length":9,"since":1}"#, &PLAIN.replace("{}", "null"), &PLAIN.replace('9', "-9")] {
        assert_eq!(rewrite(text), None, "{text}");
    }
}
