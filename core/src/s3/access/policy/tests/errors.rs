//! What the error says about a policy that is wrong.

use super::*;

const POLICY: &str = r#"{
  "Version": "2012-10-17",
  "Statement": [
    {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::photos/*"},
    {
      "Sid": "Uploads",
      "Effect": "Deny",
      "Principal": {"AWS": [
        "arn:aws:iam::1:user/anna"]},
      "Action": [
        "s3:PutObject",
        "s3:DeleteObject"
      ],
      "Resource": "arn:aws:s3:::photos/in/*",
      "Condition": {
        "NotIpAddress": {
          "aws:SourceIp": "192.0.2.0/24"
        }
      }
    }
  ]
}"#;

fn message(right: &str, wrong: &str) -> String {
    assert_eq!(POLICY.matches(right).count(), 1, "{right}");
    BucketPolicy::read_new(POLICY.replace(right, wrong).as_bytes(), &photos()).unwrap_err().message().to_string()
}

#[test]
fn an_error_names_the_line_the_statement_and_what_is_wrong() {
    for (right, wrong, named, line) in [
        ("s3:DeleteObject", "s3:DeleteObjects", "s3:DeleteObjects", 12),
        ("s3:PutObject", "PutObject", "\"PutObject\"", 11),
        ("s3:DeleteObject", "s3:ListBucket", "s3:ListBucket", 12),
        ("\"Deny\"", "\"deny\"", "Effect", 7),
        ("arn:aws:iam::1:user/anna", "anna", "\"anna\"", 9),
        ("photos/in/*", "films/*", "arn:aws:s3:::films/*", 14),
        ("photos/in/*", "photos/${a}/*", "${a}", 14),
        ("\"Condition\"", "\"Conditions\"", "Conditions", 15),
        ("aws:SourceIp", "aws:SourceIb", "aws:SourceIb", 17),
        ("NotIpAddress", "NoIpAddress", "NoIpAddress", 17),
        ("192.0.2.0/24", "192.0.2.0/33", "192.0.2.0/33", 17),
        ("\"NotIpAddress\": {", "\"Null\": {\"s3:x-amz-acl\": true}, \"NotIpAddress\": {", "s3:DeleteObject", 16),
        ("\"Resource\": \"arn:aws:s3:::photos/in/*\",", "", "Resource", 5),
    ] {
        let message = message(right, wrong);
        let place = alloc::format!("(line {line}, statement 2 \"Uploads\")");
        assert!(message.contains(named) && message.ends_with(&place), "{wrong}: {message}");
    }
    assert!(message("s3:GetObject", "s3:Get").ends_with("(line 4, statement 1)"));
    assert!(message("Version", "Versions").ends_with("(line 2)"));
    assert!(message("\"s3:PutObject\",", "\"s3:PutObject\"").ends_with("at line 12 column 9"));
    assert_eq!(message("\"Sid\"", "\"Effect\""), "The element \"Effect\" is given twice. (line 7)");
}

/// An account stands for all keys, so the name of one user must never be taken for an account.
#[test]
fn only_twelve_digits_are_an_account() {
    let user = "arn:aws:iam::1:user/anna";
    assert!(BucketPolicy::read_new(POLICY.replace(user, "123456789012").as_bytes(), &photos()).is_ok());
    for wrong in ["anna-uploads", "12345678901x", "12345678901", "1234567890123"] {
        assert!(message(user, wrong).contains(wrong), "{wrong}");
    }
}

#[test]
fn a_byte_order_mark_is_passed_over() {
    let read = |text: &[u8]| BucketPolicy::read_new(text, &photos());
    assert_eq!(read(alloc::format!("\u{feff}{POLICY}").as_bytes()).unwrap(), read(POLICY.as_bytes()).unwrap());
    assert!(read(b"\xff\xfe{\0}\0").unwrap_err().message().contains("UTF-8"));
}
