//! Policies together with the rights of keys and with ACLs.

use super::*;
use crate::auth::access_key::Access;
use crate::s3::access::BucketGuard;
use crate::s3::acl::{CannedAcl, Ownership, User};

#[test]
fn rights_and_policies_decide_together() {
    let block = "<BlockPublicAcls>true</BlockPublicAcls>";
    let restrict = "<RestrictPublicBuckets>true</RestrictPublicBuckets>";
    for (statements, block, rights, request, expected) in [
        (None, "", "read-only", "anna GET /photos/a", true),
        (None, "", "write-only", "anna GET /photos/a", false),
        (None, "", "read-write", "nobody GET /photos/a", false),
        (Some("Allow anna GetObject photos/*"), "", "write-only", "anna GET /photos/a", true),
        (Some("Deny anna GetObject photos/*"), "", "read-write", "anna GET /photos/a", false),
        (Some("Deny anna GetObject photos/*"), "", "read-write", "ben GET /photos/a", true),
        (Some("Deny * * photos,photos/*"), "", "read-write", "root GET /photos/a", false),
        (Some("Deny * * photos,photos/*"), "", "read-write", "root GET /photos?policy", true),
        (Some("Deny * * photos,photos/*"), "", "read-write", "root PUT /photos?policy", true),
        (Some("Deny * * photos,photos/*"), "", "read-write", "root DELETE /photos?policy", true),
        (Some("Deny * * photos,photos/*"), "", "read-write", "anna DELETE /photos?policy", false),
        // Each object is decided about later.
        (Some("Allow anna DeleteObject photos/a/*"), "", "read-only", "anna POST /photos?delete", true),
        (Some("Allow anna DeleteObject photos/a/*"), "", "read-only", "ben POST /photos?delete", false),
        (Some("Deny * DeleteObject photos/a/*"), "", "read-write", "ben POST /photos?delete", true),
        (Some("Allow * GetObject photos/*"), restrict, "write-only", "nobody GET /photos/a", false),
        (Some("Allow * GetObject photos/*"), restrict, "write-only", "anna GET /photos/a", false),
        (Some("Allow * GetObject photos/*; Allow anna * photos/*"), restrict, "write-only", "anna GET /photos/a", true),
        (
            Some("Allow * GetObject photos/* IpAddress aws:SourceIp 192.0.2.0/24"),
            restrict,
            "write-only",
            "nobody GET /photos/a",
            true,
        ),
        (None, block, "read-write", "anna PUT /photos/a x-amz-acl=public-read", false),
        (None, block, "read-write", "anna PUT /photos/a x-amz-acl=private", true),
        (None, "", "read-write", "anna PUT /photos/a x-amz-acl=public-read", true),
        (Some("unreadable"), "", "read-write", "anna GET /photos/a", false),
        (Some("unreadable"), "", "read-write", "root DELETE /photos?policy", true),
    ] {
        let text = statements.map(|text| match text {
            "unreadable" => text.to_string(),
            _ => document(&text.split(';').collect::<Vec<_>>()),
        });
        let guard = BucketGuard::new(&photos(), text.as_deref(), Some(block));
        let access = alloc::format!("rights={rights}").parse::<Access>().unwrap();
        let checked = with_request(request, |need, context| {
            guard.check(need, context.signer.is_some().then_some(&access), context).map_err(|error| error.code())
        });
        let expected = if expected { Ok(()) } else { Err(ErrorCode::AccessDenied) };
        assert_eq!(checked, expected, "{statements:?} {block}: {request}");
    }
}

#[test]
fn acls_allow_what_nothing_else_does() {
    let ownership = Ownership::ObjectWriter.to_xml();
    let public = "owner=owner&READ=everybody&FULL_CONTROL=owner";
    let ignore = "<IgnorePublicAcls>true</IgnorePublicAcls>";
    for (of_bucket, block, request, expected) in [
        (None, "", "ben GET /photos/a acl=owner=owner", false),
        (None, "", "ben GET /photos/a acl=owner=owner+READ=keys", true),
        (None, "", "nobody GET /photos/a acl=owner=owner+READ=keys", false),
        (None, ignore, "ben GET /photos/a acl=owner=owner+READ=keys", false),
        (None, ignore, "ben GET /photos/a acl=owner=owner+READ=key/ben", true),
        (None, "", "ben GET /photos/a?acl acl=owner=key/ben", true),
        // The object is missing.
        (None, "", "nobody GET /photos/a", false),
        (Some(public), "", "nobody GET /photos/a", true),
        (Some(public), "", "nobody GET /photos/a acl=owner=owner", false),
        (Some(public), "", "nobody GET /photos", true),
        (Some(public), ignore, "nobody GET /photos", false),
        (Some(public), "", "nobody PUT /photos/a", false),
        (Some("owner=owner&WRITE=everybody"), "", "nobody PUT /photos/a x-amz-tagging=a=b", true),
        (Some("owner=owner&WRITE=everybody"), "", "nobody PUT /photos/a x-amz-object-lock-legal-hold=ON", false),
        (Some("owner=owner&WRITE=everybody"), "", "nobody POST /photos?delete", false),
        (Some("owner=owner&WRITE=everybody"), "", "nobody DELETE /photos/a", false),
        (Some("owner=owner&WRITE=everybody"), "", "nobody DELETE /photos/a acl=owner=owner", false),
        (Some("owner=owner&WRITE=everybody"), "", "nobody DELETE /photos/a?uploadId=u acl=owner=owner", false),
        // Only the owner may delete an object, or end an upload.
        (Some("owner=owner&WRITE=key/ben"), "", "ben POST /photos?delete", true),
        (Some("owner=owner&WRITE=key/ben"), "", "ben DELETE /photos/a acl=owner=key/ben", true),
        (Some("owner=owner&WRITE=key/ben"), "", "ben DELETE /photos/a acl=owner=key/anna", false),
        (Some("owner=owner&WRITE=key/ben"), "", "ben DELETE /photos/a?versionId=3 acl=owner=key/ben", false),
        (Some("owner=owner&WRITE=key/ben"), "", "ben DELETE /photos/a?uploadId=u acl=owner=key/ben", true),
        (Some("owner=owner&WRITE=key/ben"), "", "ben DELETE /photos/a?uploadId=u acl=owner=key/anna", false),
        (Some("owner=owner&WRITE=key/ben"), "", "ben GET /photos/a?uploadId=u acl=owner=key/anna", false),
        (Some("owner=owner&READ=key/ben"), "", "ben DELETE /photos/a acl=owner=key/ben", false),
        (Some("owner=owner&FULL_CONTROL=key/ben"), "", "ben PUT /photos?acl", true),
        (Some("owner=owner&FULL_CONTROL=key/ben"), "", "ben PUT /photos?policy", false),
        (Some("of a later release"), "", "nobody GET /photos", false),
    ] {
        let guard = BucketGuard::new(&photos(), None, Some(block));
        let check =
            |guard: &BucketGuard| with_request(request, |need, context| guard.check(need, None, context).is_ok());
        assert!(!check(&guard.clone().with_acls(None, of_bucket)), "{request}");
        assert_eq!(check(&guard.with_acls(Some(&ownership), of_bucket)), expected, "{of_bucket:?} {block} {request}");
    }
}

/// Otherwise, a key that can only write could allow itself to read.
#[test]
fn who_changes_the_acl_of_an_object_must_be_able_to_read_it() {
    let (without, with) = (None, Some(Ownership::ObjectWriter));
    for (ownership, access, request, expected) in [
        (without, "rights=write-only", "anna PUT /photos/a?acl", true),
        (with, "rights=write-only", "anna PUT /photos/a?acl", false),
        (with, "rights=write-only", "anna PUT /photos/a?acl acl=owner=key/anna", true),
        (with, "rights=write-only", "anna PUT /photos/a x-amz-acl=public-read", true),
        (with, "rights=read-write", "anna PUT /photos/a?acl", true),
        (with, "rights=read-write&prefix=b", "anna PUT /photos/a?acl", false),
        (with, "rights=read-only", "anna GET /photos/a?acl", true),
    ] {
        let guard = BucketGuard::new(&photos(), None, None);
        let guard = guard.with_acls(ownership.map(Ownership::to_xml).as_deref(), None);
        let access = access.parse::<Access>().unwrap();
        let may = with_request(request, |need, context| guard.check(need, Some(&access), context).is_ok());
        assert_eq!(may, expected, "{ownership:?} {access} {request}");
    }
}

/// Reading the list costs a query of the catalog.
#[test]
fn the_acl_of_an_object_is_read_only_if_it_can_decide() {
    let (without, with) = (None, Some(Ownership::ObjectWriter));
    for (ownership, request, expected) in [
        (without, "anna GET /photos/a", false),
        (with, "anna GET /photos/a", true),
        (with, "anna PUT /photos/a?acl", true),
        // The list of the bucket decides about these.
        (with, "anna PUT /photos/a", false),
        (with, "anna GET /photos?acl", false),
    ] {
        let guard = BucketGuard::new(&photos(), None, None);
        let guard = guard.with_acls(ownership.map(Ownership::to_xml).as_deref(), None);
        assert_eq!(with_request(request, |need, _| guard.asks_for_acl(need)), expected, "{ownership:?} {request}");
    }
}

#[test]
fn who_sends_an_acl_with_a_new_object_needs_permission_for_that() {
    let (all, some) = ("Allow anna PutObject* photos/*", "Allow anna PutObject photos/*");
    let deny = "Allow anna PutObject photos/*; Deny * PutObjectAcl photos/*";
    let deny_public = "Allow anna PutObject* photos/*; Deny * PutObjectAcl photos/* StringLike s3:x-amz-acl public*";
    for (statements, request, expected) in [
        (some, "anna PUT /photos/a", true),
        (some, "anna PUT /photos/a x-amz-acl=private", true),
        (some, "anna PUT /photos/a x-amz-acl=public-read", false),
        (some, "anna PUT /photos/a?uploadId=u&partNumber=1 x-amz-acl=public-read", true),
        (all, "anna PUT /photos/a x-amz-acl=public-read", true),
        (deny, "root PUT /photos/a", true),
        (deny, "root PUT /photos/a x-amz-acl=public-read", false),
        (deny, "root PUT /photos/a x-amz-copy-source=films/a x-amz-acl=public-read", false),
        (deny, "root POST /photos/a?uploads x-amz-acl=public-read", false),
        // A form can have both of its fields for that.
        (deny, "root PUT /photos/a x-amz-acl=public-read x-amz-acl=private", false),
        (deny_public, "root PUT /photos/a x-amz-acl=public-read", false),
        (deny_public, "root PUT /photos/a x-amz-acl=bucket-owner-read", true),
    ] {
        let text = document(&statements.split(';').collect::<Vec<_>>());
        let guard = BucketGuard::new(&photos(), Some(&text), None);
        let check = |guard: &BucketGuard| {
            with_request(request, |need, context| {
                let is_root = context.signer.is_some_and(|signer| signer.is_root);
                guard.check(need, is_root.then_some(&Access::FULL), context).is_ok()
            })
        };
        assert!(check(&guard), "{statements}: {request}");
        assert_eq!(
            check(&guard.with_acls(Some(&Ownership::ObjectWriter.to_xml()), None)),
            expected,
            "{statements}: {request}"
        );
    }
}

#[test]
fn an_acl_for_the_source_of_a_copy_says_nothing_about_its_tags() {
    let headers: [(&str, &[u8]); 1] = [("x-amz-copy-source", b"photos/a")];
    let head = RequestHead { method: "PUT", target: b"/films/a", headers: &headers };
    let call = Call::read(&head, &[]).unwrap();
    let guard = BucketGuard::new(&photos(), None, None).with_acls(Some(&Ownership::ObjectWriter.to_xml()), None);
    let need = Need::for_source(&call).unwrap();
    for (tags, expected) in [("", true), ("is=secret", false)] {
        let tags = Tags::of_text(tags).unwrap();
        let may = with_request("ben GET /photos/a acl=owner=owner+READ=key/ben", |_, context| {
            guard.check(&need, None, &RequestContext { head: &head, new_tags: Some(&tags), ..*context }).is_ok()
        });
        assert_eq!(may, expected, "{tags:?}");
    }
}

#[test]
fn a_new_object_belongs_to_its_writer_unless_he_acts_for_the_owner() {
    let anna = User::Key("anna".parse().unwrap());
    for (ownership, request, is_within, owner) in [
        (Ownership::ObjectWriter, "anna PUT /photos/a", false, Some(anna.clone())),
        (Ownership::ObjectWriter, "anna PUT /photos/a", true, None),
        (Ownership::ObjectWriter, "nobody PUT /photos/a", false, None),
        (Ownership::ObjectWriter, "anna PUT /photos/a x-amz-acl=bucket-owner-full-control", false, Some(anna.clone())),
        (Ownership::BucketOwnerPreferred, "anna PUT /photos/a x-amz-acl=bucket-owner-full-control", false, None),
        (Ownership::BucketOwnerPreferred, "anna PUT /photos/a x-amz-acl=private", false, Some(anna)),
        (Ownership::ObjectWriter, "nobody PUT /photos/a x-amz-acl=public-read", false, Some(User::BucketOwner)),
    ] {
        let guard = BucketGuard::new(&photos(), None, None).with_acls(Some(&ownership.to_xml()), None);
        let acl = with_request(request, |_, context| {
            guard.acl_of_new(CannedAcl::read(context.head).unwrap(), context.signer.as_ref(), is_within)
        });
        assert_eq!(acl.unwrap().map(|acl| acl.owner), owner, "{ownership:?} {request}");
    }
    let block = "<BlockPublicAcls>true</BlockPublicAcls>";
    let guard = BucketGuard::new(&photos(), None, Some(block)).with_acls(Some(&Ownership::ObjectWriter.to_xml()), None);
    for (sent, code) in [(CannedAcl::PublicRead, Some(ErrorCode::AccessDenied)), (CannedAcl::Private, None)] {
        assert_eq!(guard.acl_of_new(Some(sent), None, false).err().map(|error| error.code()), code, "{sent:?}");
    }
    let none = BucketGuard::new(&photos(), None, None);
    for (sent, code) in [("private", None), ("public-read", Some(ErrorCode::AccessControlListNotSupported))] {
        let acl = none.acl_of_new(Some(CannedAcl::named(sent).unwrap()), None, false);
        assert_eq!(acl.map_err(|error| error.code()), code.map_or(Ok(None), Err), "{sent}");
    }
}

#[test]
fn a_copy_needs_both_buckets() {
    let headers: [(&str, &[u8]); 1] = [("x-amz-copy-source", b"films/a?versionId=3")];
    let call = Call::read(&RequestHead { method: "PUT", target: b"/photos/b", headers: &headers }, &[]).unwrap();
    let needs = [Need::for_call(&call).unwrap(), Need::for_source(&call).unwrap()];
    let texts = needs.each_ref().map(|need| (need.resource(), need.actions));
    assert_eq!(texts[0], ("photos/b".to_string(), [Some("PutObject"), None]));
    assert_eq!(texts[1], ("films/a".to_string(), [Some("GetObjectVersion"), None]));
    for (access, expected) in [
        ("rights=read-write&bucket=photos", [true, false]),
        ("rights=read-only", [false, true]),
        ("rights=write-only", [true, false]),
    ] {
        let access = access.parse::<Access>().unwrap();
        assert_eq!(needs.each_ref().map(|need| need.is_within(&access)), expected, "{access}");
    }
}

#[test]
fn who_copies_tags_must_be_allowed_to_read_them() {
    let (tags, none) = (Tags::of_text("is=secret").unwrap(), Tags::default());
    for (statements, directive, new_tags, expected) in [
        ("Allow anna GetObject photos/*", "COPY", &tags, SILENT),
        ("Allow anna GetObject photos/*", "COPY", &none, ALLOWED),
        ("Allow anna GetObject photos/*", "REPLACE", &tags, ALLOWED),
        ("Allow anna GetObject* photos/*", "COPY", &tags, ALLOWED),
        ("Deny anna GetObjectTagging photos/*", "COPY", &tags, DENIED),
        ("Deny anna PutObjectTagging photos/*", "REPLACE", &tags, SILENT),
        ("Allow * GetObject photos/*", "COPY", &tags, ALLOWED),
    ] {
        let headers: [(&str, &[u8]); 3] = [
            ("x-amz-copy-source", b"photos/a"),
            ("x-amz-tagging-directive", directive.as_bytes()),
            ("x-amz-tagging", b"a=b"),
        ];
        let head = RequestHead { method: "PUT", target: b"/films/a", headers: &headers };
        let call = Call::read(&head, &[]).unwrap();
        let decision = with_request("anna GET /photos/a", |_, context| {
            let context = RequestContext { head: &head, new_tags: Some(new_tags), ..*context };
            policy(statements).evaluate(&Need::for_source(&call).unwrap(), &context)
        });
        assert_eq!(decision, expected, "{statements}, {directive}");
    }
}
