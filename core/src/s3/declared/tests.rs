use super::*;

const FILE: &str = r#"{
  "buckets": [{"name": "photos", "versioning": "Enabled", "quota": "1GiB", "public": "read",
    "settings": {"cors": null}}],
  "policies": [{"name": "own", "document": {"Version": "2012-10-17", "Statement": [
    {"Effect": "Allow", "Action": "s3:*", "Resource": "arn:aws:s3:::homes/${aws:username}/*"},
    {"Effect": "Deny", "Action": ["s3:DeleteObjectVersion"], "Resource": "*", "Condition": {"StringEquals": {"jwt:groups": "a"}}}]}}],
  "groups": [{"name": "staff", "policies": ["own"], "enabled": true}],
  "users": [{"name": "ada", "secret": {"env": "ADA"}, "groups": ["staff"]},
    {"name": "bob", "secret": "hush-hush-hush"}],
  "service_accounts": [{"id": "nightly", "user": "ada", "secret": {"file": "n"}, "backup": {"buckets": ["photos"]},
    "expires": "2030-01-01T00:00:00Z"}]
}
"#;

fn read(text: &str) -> Result<Declared, Mistake> {
    Declared::read(text, &mut |source| match source {
        SecretSource::Variable(name) if name == "UNSET" => Err("it is not set".into()),
        SecretSource::Variable(name) | SecretSource::File(name) => Ok(format!("the secret in {name}")),
    })
}

#[test]
fn a_file_is_read_as_people_save_it() {
    let declared = read(&format!("\u{feff}{}", FILE.replace('\n', "\r\n"))).unwrap();
    let users: Vec<_> =
        declared.users.iter().map(|(line, user)| (*line, user.secret.as_ref().unwrap().expose())).collect();
    assert_eq!(users, [(8, "the secret in ADA"), (9, "hush-hush-hush")]);
    assert!(declared.service_accounts[0].1.adds_only && !format!("{declared:?}").contains("hush"));
}

#[test]
fn a_mistake_has_its_line_and_no_secret() {
    for (right, wrong, line) in [
        ("1GiB", "1 gigs", 2),
        ("\"cors\": null", "\"cors\": \"<a>\"", 3),
        ("s3:DeleteObjectVersion", "s3:DeleteObjectVersions", 6),
        ("\"enabled\"", "\"enable\"", 7),
        ("\"ADA\"", "\"UNSET\"", 8),
        ("\"bob\"", "\"ada\"", 9),
        ("hush-hush-hush", "hush", 9),
        ("hush-hush-hush\"", "hush-hush-hush\",", 9),
        ("2030-01-01T00:00:00Z", "soon", 11),
    ] {
        let mistake = read(&FILE.replace(right, wrong)).unwrap_err();
        assert_eq!((mistake.line, mistake.what.contains("hush")), (line, false), "{wrong}: {mistake}");
    }
}
