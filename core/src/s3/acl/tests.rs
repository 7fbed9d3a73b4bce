use alloc::string::ToString as _;

use proptest::prelude::*;
use proptest::sample::select;

use super::*;
use crate::s3::call::Owner;

fn owner() -> Owner {
    Owner { id: "root-key".into(), display_name: "root".into() }
}

fn key(id: &str) -> User {
    User::Key(id.parse().unwrap())
}

const WITH_A_KEY: &str = "anna ben";
const EVERYBODY: &str = "nobody anna ben";

/// A list, an action on a bucket or an object, and who may do it. The object belongs to anna.
const CASES: &[(CannedAcl, &str, &str)] = &[
    (CannedAcl::Private, "ListBucket", "anna"),
    (CannedAcl::Private, "GetObject", "anna"),
    (CannedAcl::PublicRead, "ListBucketVersions", EVERYBODY),
    (CannedAcl::PublicRead, "GetObjectVersion", EVERYBODY),
    (CannedAcl::PublicRead, "PutObject", "anna"),
    (CannedAcl::PublicRead, "GetObjectAcl", "anna"),
    (CannedAcl::PublicRead, "GetBucketAcl", "anna"),
    (CannedAcl::PublicReadWrite, "PutObject", EVERYBODY),
    (CannedAcl::PublicReadWrite, "PutBucketAcl", "anna"),
    (CannedAcl::PublicReadWrite, "PutObjectAcl", "anna"),
    (CannedAcl::PublicReadWrite, "DeleteObject", ""),
    (CannedAcl::PublicReadWrite, "AbortMultipartUpload", ""),
    (CannedAcl::PublicReadWrite, "PutBucketPolicy", ""),
    (CannedAcl::AuthenticatedRead, "GetObject", WITH_A_KEY),
    (CannedAcl::AuthenticatedRead, "ListBucket", WITH_A_KEY),
    (CannedAcl::BucketOwnerFullControl, "GetObject", "anna"),
];

#[test]
fn a_list_allows_what_its_name_says() {
    for (name, action, expected) in CASES {
        let acl = Acl::canned(*name, key("anna"));
        let may = |client: &&str, ignores_public| {
            let key = client.parse().ok().filter(|_| *client != "nobody");
            acl.allows_on_bucket(action, key.as_ref(), ignores_public)
                || acl.allows_on_object(action, key.as_ref(), ignores_public)
        };
        let clients = ["nobody", "anna", "ben"];
        let allowed = clients.into_iter().filter(|client| may(client, false)).collect::<alloc::vec::Vec<_>>().join(" ");
        assert_eq!(allowed, *expected, "{name:?} {action}");
        assert_eq!(acl.is_public(), name.is_public());
        assert!(!may(&"nobody", true) && !may(&"ben", true), "{name:?} {action}");
    }
}

#[test]
fn the_owner_can_always_change_the_list() {
    let empty = "<AccessControlPolicy><AccessControlList/></AccessControlPolicy>";
    let acl = Acl::read(empty.as_bytes(), key("anna"), &owner()).unwrap();
    let [anna, ben] = ["anna", "ben"].map(|id| id.parse().unwrap());
    assert!(acl.allows_on_object("PutObjectAcl", Some(&anna), true));
    assert!(!acl.allows_on_object("GetObject", Some(&anna), false));
    assert!(!acl.allows_on_object("PutObjectAcl", Some(&ben), false));
}

#[test]
fn what_no_list_can_say_is_refused() {
    let read = |grant: &str| {
        let text = alloc::format!(
            "<AccessControlPolicy><AccessControlList><Grant>{grant}</Grant></AccessControlList></AccessControlPolicy>"
        );
        Acl::read(text.as_bytes(), User::BucketOwner, &owner()).map_err(|error| error.code())
    };
    let full = "<Permission>FULL_CONTROL</Permission>";
    let grantee = |inner: &str| alloc::format!("<Grantee>{inner}</Grantee>{full}");
    assert_eq!(read(&grantee("<ID>root-key</ID>")), Ok(Acl::private(User::BucketOwner)));
    for (grant, code) in [
        (grantee("<ID>a*b</ID>"), unknown_user("a*b").code()),
        (grantee("<URI>http://acs.amazonaws.com/groups/s3/LogDelivery</URI>"), ErrorCode::InvalidArgument),
        (grantee("<EmailAddress>a@example.org</EmailAddress>"), ErrorCode::UnresolvableGrantByEmailAddress),
        (grantee(""), ErrorCode::MalformedXML),
        (full.into(), ErrorCode::MalformedXML),
        ("<Grantee><ID>anna</ID></Grantee><Permission>ALL</Permission>".into(), ErrorCode::MalformedACLError),
    ] {
        assert_eq!(read(&grant), Err(code), "{grant}");
    }
    assert!("owner=owner&READ=everybody&until=2030".parse::<Acl>().is_err());
}

#[test]
fn a_bucket_without_acls_accepts_what_holds_anyway() {
    for (sent, expected) in [
        (None, true),
        (Some(CannedAcl::BucketOwnerFullControl), true),
        (Some(CannedAcl::Private), true),
        (Some(CannedAcl::PublicRead), false),
    ] {
        assert_eq!(Ownership::check_without_acls(sent).is_ok(), expected, "{sent:?}");
    }
    for (ownership, _) in [(Ownership::BucketOwnerEnforced, 0), (Ownership::ObjectWriter, 0)] {
        assert_eq!(Ownership::read(ownership.to_xml().as_bytes()), Ok(ownership));
    }
}

proptest! {
    #[test]
    fn every_list_is_read_back(
        grants in proptest::collection::btree_set(
            (select(&["everybody", "keys", "owner", "key/anna", "key/b.c-d_e", "key/r%26d%3D%25 ü"][..]), 0_usize..5), 0..6),
        by in select(&["owner", "key/anna"][..]),
    ) {
        let grants = grants.iter().map(|(who, what)| alloc::format!("&{}={who}", Permission::ALL[*what].1));
        let acl: Acl = alloc::format!("owner={by}{}", grants.collect::<String>()).parse().unwrap();
        prop_assert_eq!(acl.to_string().parse(), Ok(acl.clone()));
        prop_assert_eq!(Acl::read(acl.to_xml(&owner()).as_bytes(), acl.owner.clone(), &owner()), Ok(acl));
    }

    #[test]
    fn no_text_makes_it_panic(text: String, body: alloc::vec::Vec<u8>) {
        let _read = (text.parse::<Acl>(), Acl::read(&body, User::BucketOwner, &owner()), Ownership::read(&body));
    }
}
