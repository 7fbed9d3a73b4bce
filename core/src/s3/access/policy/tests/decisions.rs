//! What one policy says about one request.

use super::*;

const CASES: &[(&str, &str, Decision)] = &[
    // Who
    ("Allow * GetObject photos/*", "nobody GET /photos/a", ALLOWED),
    ("Allow * GetObject photos/*", "anna GET /photos/a", ALLOWED),
    ("Allow anna GetObject photos/*", "anna GET /photos/a", ALLOWED),
    ("Allow anna GetObject photos/*", "ben GET /photos/a", SILENT),
    ("Allow anna GetObject photos/*", "nobody GET /photos/a", SILENT),
    ("Allow anna,ben GetObject photos/*", "ben GET /photos/a", ALLOWED),
    ("Allow keys GetObject photos/*", "ben GET /photos/a", ALLOWED),
    ("Allow keys GetObject photos/*", "root GET /photos/a", ALLOWED),
    ("Allow keys GetObject photos/*", "nobody GET /photos/a", SILENT),
    ("Deny !anna GetObject photos/*", "anna GET /photos/a", SILENT),
    ("Deny !anna GetObject photos/*", "ben GET /photos/a", DENIED),
    ("Deny !anna GetObject photos/*", "nobody GET /photos/a", DENIED),
    ("Deny !keys * photos/*", "ben GET /photos/a", SILENT),
    ("Deny !keys * photos/*", "nobody GET /photos/a", DENIED),
    ("Deny !anna,keys * photos/*", "anna GET /photos/a", SILENT),
    ("Deny !anna,keys * photos/*", "root GET /photos/a", SILENT),
    ("Deny !anna,keys * photos/*", "ben GET /photos/a", DENIED),
    // A denial wins, whatever else there is.
    ("Allow * GetObject photos/*; Deny ben * photos/*", "ben GET /photos/a", DENIED),
    ("Deny ben * photos/*; Allow * GetObject photos/*", "ben GET /photos/a", DENIED),
    ("Deny ben * photos/*; Allow * GetObject photos/*", "anna GET /photos/a", ALLOWED),
    ("Deny * * photos,photos/*", "root GET /photos/a", DENIED),
    // What
    ("Allow * getobject photos/*", "nobody HEAD /photos/a", ALLOWED),
    ("Allow * Get* photos/*", "nobody GET /photos/a?tagging", ALLOWED),
    ("Allow * GetObject photos/*", "nobody GET /photos/a?tagging", SILENT),
    ("Allow * GetObject photos/*", "nobody GET /photos/a?versionId=3", SILENT),
    ("Allow * GetObjectVersion photos/*", "nobody GET /photos/a?versionId=3", ALLOWED),
    ("Allow * GetObject photos/*", "nobody GET /photos/a?attributes", SILENT),
    ("Allow * GetObject,GetObjectAttributes photos/*", "nobody GET /photos/a?attributes", ALLOWED),
    ("Deny * GetObjectAttributes photos/*", "anna GET /photos/a?attributes", DENIED),
    ("Allow * !DeleteObject photos/*", "nobody PUT /photos/a", ALLOWED),
    ("Allow * !DeleteObject photos/*", "nobody DELETE /photos/a", SILENT),
    ("Deny * !GetObject photos/*", "anna DELETE /photos/a", DENIED),
    ("Allow * PutObject photos/*", "nobody POST /photos/a?uploads", ALLOWED),
    ("Allow * PutObject photos/*", "nobody PUT /photos/a?uploadId=u&partNumber=1", ALLOWED),
    ("Allow * PutObject photos/*", "nobody DELETE /photos/a?uploadId=u", SILENT),
    ("Allow * PutObject photos/*", "nobody PUT /photos/a x-amz-tagging=a=b", ALLOWED),
    ("Allow anna PutObject photos/*", "anna PUT /photos/a x-amz-tagging=a=b", SILENT),
    ("Allow anna PutObject,PutObjectTagging photos/*", "anna PUT /photos/a x-amz-tagging=a=b", ALLOWED),
    ("Deny * PutObjectTagging photos/*", "anna PUT /photos/a x-amz-tagging=a=b", DENIED),
    ("Deny * PutObjectTagging photos/*", "anna PUT /photos/a", SILENT),
    // Where
    ("Allow * * photos/a/?/*", "nobody GET /photos/a/1/2", ALLOWED),
    ("Allow * * photos/a/?/*", "nobody GET /photos/a/%C3%A9/2", ALLOWED),
    ("Allow * * photos/a/?/*", "nobody GET /photos/a/12/3", SILENT),
    ("Allow * * photos/A", "nobody GET /photos/a", SILENT),
    ("Allow * * !photos/private/*", "nobody GET /photos/a", ALLOWED),
    ("Allow * * !photos/private/*", "nobody GET /photos/private/a", SILENT),
    ("Deny * * !photos/public/*,photos", "anna GET /photos/a", DENIED),
    ("Allow * ListBucket photos", "nobody GET /photos?list-type=2", ALLOWED),
    ("Allow * ListBucket photos", "nobody HEAD /photos", ALLOWED),
    ("Allow * ListBucket photos", "nobody GET /photos?versions", SILENT),
    ("Allow * ListBucket photos", "nobody GET /photos?uploads", SILENT),
    ("Allow * GetBucketLocation photos", "nobody GET /photos?location", ALLOWED),
    // Settings are for keys.
    ("Allow * * photos", "nobody GET /photos?versioning", SILENT),
    ("Allow * * photos", "anna PUT /photos?policy", SILENT),
    ("Allow * * photos", "anna DELETE /photos", SILENT),
    ("Allow anna PutBucketPolicy photos", "anna PUT /photos?policy", ALLOWED),
    ("Allow anna PutBucketPolicy photos", "anna DELETE /photos?policy", SILENT),
    ("Allow keys PutLifecycleConfiguration photos", "ben DELETE /photos?lifecycle", ALLOWED),
    ("Allow anna DeleteBucket photos", "anna DELETE /photos", ALLOWED),
    ("Deny * GetBucketPublicAccessBlock photos", "root GET /photos?publicAccessBlock", DENIED),
    // A variable stands for the key.
    ("Allow keys * photos/home/${aws:username}/*", "anna GET /photos/home/anna/a", ALLOWED),
    ("Allow keys * photos/home/${aws:username}/*", "ben GET /photos/home/anna/a", SILENT),
    ("Allow * GetObject photos/home/${aws:userid}/*", "nobody GET /photos/home//a", SILENT),
    ("Deny * * !photos/home/${aws:username}/*", "ben GET /photos/home/anna/a", DENIED),
    ("Deny * * !photos/home/${aws:username}/*", "anna GET /photos/home/anna/a", SILENT),
    ("Deny * * !photos/home/${aws:username}/*", "nobody GET /photos/home/anna/a", DENIED),
    (
        "Allow keys ListBucket photos StringLike s3:prefix home/${aws:username}/*",
        "anna GET /photos?prefix=home/anna/b",
        ALLOWED,
    ),
    (
        "Allow keys ListBucket photos StringLike s3:prefix home/${aws:username}/*",
        "ben GET /photos?prefix=home/anna/b",
        SILENT,
    ),
    ("Allow * ListBucket photos StringNotLike s3:prefix home/${aws:username}/*", "nobody GET /photos?prefix=a", SILENT),
    // The connection
    ("Allow * GetObject photos/* IpAddress aws:SourceIp 192.0.2.0/24", "nobody GET /photos/a", ALLOWED),
    ("Allow * GetObject photos/* IpAddress aws:SourceIp 192.0.2.0/24", "nobody GET /photos/a ip=192.0.3.1", SILENT),
    ("Allow * GetObject photos/* IpAddress aws:SourceIp 10.0.0.1,::1", "nobody GET /photos/a ip=::1", ALLOWED),
    ("Deny * * photos/* NotIpAddress aws:SourceIp 10.0.0.0/8,192.0.2.0/24", "anna GET /photos/a", SILENT),
    ("Deny * * photos/* NotIpAddress aws:SourceIp 10.0.0.0/8,192.0.2.0/24", "anna GET /photos/a ip=11.1.1.1", DENIED),
    ("Deny * * photos/* Bool aws:SecureTransport false", "anna GET /photos/a", DENIED),
    ("Deny * * photos/* Bool aws:SecureTransport false", "anna GET /photos/a tls=1.3", SILENT),
    ("Deny * * photos/* NumericLessThan s3:TlsVersion 1.3", "anna GET /photos/a tls=1.2", DENIED),
    ("Deny * * photos/* NumericLessThan s3:TlsVersion 1.3", "anna GET /photos/a tls=1.3", SILENT),
    ("Deny * * photos/* NumericLessThan s3:TlsVersion 1.3", "anna GET /photos/a", SILENT),
    ("Deny * * photos/* NumericLessThanIfExists s3:TlsVersion 1.3", "anna GET /photos/a", DENIED),
    // The time: it is noon.
    ("Allow * * photos/* DateLessThan aws:CurrentTime 2026-12-20T12:00:01Z", "nobody GET /photos/a", ALLOWED),
    ("Allow * * photos/* DateLessThan aws:CurrentTime 2026-12-20T12:00:00Z", "nobody GET /photos/a", SILENT),
    ("Allow * * photos/* DateLessThanEquals aws:CurrentTime 2026-12-20T12:00:00Z", "nobody GET /photos/a", ALLOWED),
    ("Allow * * photos/* DateGreaterThan aws:CurrentTime 2026-12-21", "nobody GET /photos/a", SILENT),
    (
        "Allow * * photos/* DateGreaterThan aws:CurrentTime 2026-12-21",
        "nobody GET /photos/a at=2026-12-21T00:00:01Z",
        ALLOWED,
    ),
    ("Allow * * photos/* NumericGreaterThanEquals aws:EpochTime 1797768000", "nobody GET /photos/a", ALLOWED),
    ("Allow * * photos/* DateEquals aws:EpochTime 2026-12-20T12:00:00Z", "nobody GET /photos/a", ALLOWED),
    // The client and its signature
    ("Allow * * photos/* StringEquals aws:username anna", "anna GET /photos/a", ALLOWED),
    ("Allow * * photos/* StringEquals aws:userid anna", "nobody GET /photos/a", SILENT),
    ("Deny * * photos/* StringNotLike aws:userid ann*", "ben GET /photos/a", DENIED),
    ("Deny * * photos/* StringNotLike aws:userid ann*", "nobody GET /photos/a", DENIED),
    ("Deny * * photos/* StringNotEquals s3:authType REST-HEADER", "anna GET /photos/a via=query", DENIED),
    ("Deny * * photos/* StringNotEquals s3:authType REST-HEADER", "anna GET /photos/a", SILENT),
    ("Deny * * photos/* StringEquals s3:signatureversion AWS", "anna GET /photos/a via=version-2", DENIED),
    ("Deny * * photos/* StringEquals s3:signatureversion AWS", "anna GET /photos/a", SILENT),
    // Headers
    (
        "Allow * * photos/* StringLike aws:Referer https://a.org/*",
        "nobody GET /photos/a referer=https://a.org/b",
        ALLOWED,
    ),
    (
        "Allow * * photos/* StringLike aws:Referer https://a.org/*",
        "nobody GET /photos/a referer=https://b.org/",
        SILENT,
    ),
    ("Allow * * photos/* StringLike aws:Referer https://a.org/*", "nobody GET /photos/a", SILENT),
    ("Allow * * photos/* StringLikeIfExists aws:Referer https://a.org/*", "nobody GET /photos/a", ALLOWED),
    ("Allow * * photos/* StringLikeIfExists aws:Referer https://a.org/*", "nobody GET /photos/a referer=x", SILENT),
    (
        "Allow * * photos/* StringEquals aws:Referer https://a.org/*",
        "nobody GET /photos/a referer=https://a.org/b",
        SILENT,
    ),
    ("Allow * * photos/* Null aws:Referer true", "nobody GET /photos/a", ALLOWED),
    ("Allow * * photos/* Null aws:Referer false", "nobody GET /photos/a", SILENT),
    ("Deny * * photos/* StringEqualsIgnoreCase aws:UserAgent CURL", "anna GET /photos/a user-agent=curl", DENIED),
    ("Deny * * photos/* StringNotEqualsIgnoreCase aws:UserAgent CURL", "anna GET /photos/a user-agent=curl", SILENT),
    ("Deny * PutObject photos/* StringLike s3:x-amz-acl public*", "anna PUT /photos/a x-amz-acl=public-read", DENIED),
    ("Deny * PutObject photos/* StringLike s3:x-amz-acl public*", "anna PUT /photos/a", SILENT),
    ("Deny * PutObject photos/* StringNotEquals s3:x-amz-storage-class GLACIER", "anna PUT /photos/a", DENIED),
    ("Deny * PutObject photos/* StringNotEquals s3:object-lock-mode COMPLIANCE", "anna PUT /photos/a", DENIED),
    (
        "Deny * PutObject photos/* NumericGreaterThan s3:object-lock-remaining-retention-days 10",
        "anna PUT /photos/a x-amz-object-lock-mode=COMPLIANCE x-amz-object-lock-retain-until-date=2026-12-31T00:00:00Z",
        DENIED,
    ),
    (
        "Deny * PutObject photos/* NumericGreaterThan s3:object-lock-remaining-retention-days 10",
        "anna PUT /photos/a x-amz-object-lock-mode=COMPLIANCE x-amz-object-lock-retain-until-date=2026-12-30T00:00:00Z",
        SILENT,
    ),
    // The lock needs a right of its own.
    ("Allow anna PutObject photos/*", "anna PUT /photos/a x-amz-object-lock-legal-hold=ON", SILENT),
    ("Deny anna PutObjectLegalHold photos/*", "anna PUT /photos/a x-amz-object-lock-legal-hold=ON", DENIED),
    // Its value is in the body.
    (
        "Deny * PutObjectRetention photos/* StringEquals s3:object-lock-mode GOVERNANCE",
        "anna PUT /photos/a?retention",
        SILENT,
    ),
    (
        "Deny * PutObject photos/* StringNotEquals s3:x-amz-storage-class GLACIER",
        "anna PUT /photos/a x-amz-storage-class=GLACIER",
        SILENT,
    ),
    ("Deny * PutObject photos/* Null s3:x-amz-server-side-encryption true", "anna PUT /photos/a", DENIED),
    (
        "Deny * PutObject photos/* StringNotEquals s3:x-amz-server-side-encryption-customer-algorithm AES256",
        "anna PUT /photos/a x-amz-server-side-encryption-customer-algorithm=AES192",
        DENIED,
    ),
    (
        "Deny * PutObject photos/* Null s3:x-amz-server-side-encryption-customer-algorithm true",
        "anna PUT /photos/a x-amz-server-side-encryption-customer-algorithm=AES256",
        SILENT,
    ),
    // Only the request that begins an upload has these headers.
    ("Deny * PutObject photos/* Null s3:x-amz-server-side-encryption true", "anna POST /photos/a?uploads", DENIED),
    (
        "Deny * PutObject photos/* Null s3:x-amz-server-side-encryption true",
        "anna PUT /photos/a?uploadId=u&partNumber=1",
        SILENT,
    ),
    (
        "Allow * PutObject photos/* StringEquals s3:x-amz-acl private",
        "nobody PUT /photos/a?uploadId=u&partNumber=1",
        ALLOWED,
    ),
    ("Allow * PutObject photos/* StringEquals s3:x-amz-acl private", "nobody POST /photos/a?uploads", SILENT),
    // Listings
    ("Allow * ListBucket photos StringLike s3:prefix a/*", "nobody GET /photos?prefix=a/b", ALLOWED),
    ("Allow * ListBucket photos StringLike s3:prefix a/*", "nobody GET /photos?prefix=b", SILENT),
    ("Allow * ListBucket photos StringLike s3:prefix a/*", "nobody GET /photos", SILENT),
    ("Allow * ListBucket photos StringLike s3:prefix a/*", "nobody GET /photos?Prefix=a/b", SILENT),
    ("Allow * ListBucket photos StringLike s3:prefix a/*", "nobody HEAD /photos?prefix=a/b", SILENT),
    ("Allow * ListBucket photos StringEquals s3:prefix ''", "nobody GET /photos?prefix=", ALLOWED),
    ("Allow * ListBucket photos StringEquals s3:delimiter /", "nobody GET /photos?delimiter=/", ALLOWED),
    ("Allow * ListBucket photos StringEquals s3:delimiter /", "nobody GET /photos", SILENT),
    ("Allow * ListBucket photos NumericLessThanEquals s3:max-keys 10", "nobody GET /photos?max-keys=10", ALLOWED),
    ("Allow * ListBucket photos NumericLessThanEquals s3:max-keys 10", "nobody GET /photos?max-keys=11", SILENT),
    ("Allow * ListBucket photos NumericLessThanEquals s3:max-keys 10", "nobody GET /photos", SILENT),
    ("Deny * ListBucket photos NumericNotEquals s3:max-keys 10", "anna GET /photos?max-keys=11", DENIED),
    ("Deny * DeleteObjectVersion photos/* StringEquals s3:VersionId 3", "anna DELETE /photos/a?versionId=3", DENIED),
    ("Deny * DeleteObjectVersion photos/* StringEquals s3:VersionId 3", "anna DELETE /photos/a?versionId=4", SILENT),
    // Copies
    (
        "Allow anna PutObject photos/* StringLike s3:x-amz-copy-source films/a/*",
        "anna PUT /photos/a x-amz-copy-source=/films/a/%31",
        ALLOWED,
    ),
    (
        "Allow anna PutObject photos/* StringLike s3:x-amz-copy-source /films/a/*",
        "anna PUT /photos/a x-amz-copy-source=films/a/1?versionId=7",
        ALLOWED,
    ),
    (
        "Allow anna PutObject photos/* StringLike s3:x-amz-copy-source films/a/*",
        "anna PUT /photos/a x-amz-copy-source=films/b/1",
        SILENT,
    ),
    ("Allow anna PutObject photos/* StringLike s3:x-amz-copy-source films/a/*", "anna PUT /photos/a", SILENT),
    (
        "Allow anna PutObject photos/* StringEquals s3:x-amz-metadata-directive COPY",
        "anna PUT /photos/a x-amz-copy-source=films/a x-amz-metadata-directive=COPY",
        ALLOWED,
    ),
    // Tags that a copy takes over
    ("Allow anna PutObject photos/*", "anna PUT /photos/a x-amz-copy-source=films/a", ALLOWED),
    ("Allow anna PutObject photos/*", "anna PUT /photos/a x-amz-copy-source=films/a gets=is=public", SILENT),
    ("Allow anna PutObject* photos/*", "anna PUT /photos/a x-amz-copy-source=films/a gets=is=public", ALLOWED),
    ("Deny anna PutObjectTagging photos/*", "anna PUT /photos/a x-amz-copy-source=films/a gets=is=public", DENIED),
    ("Deny anna PutObjectTagging photos/*", "anna PUT /photos/a x-amz-copy-source=films/a", SILENT),
    (
        "Deny anna PutObject photos/* StringEquals s3:RequestObjectTag/is public",
        "anna PUT /photos/a x-amz-copy-source=films/a gets=is=public",
        DENIED,
    ),
    ("Allow * PutObject photos/*", "nobody PUT /photos/a x-amz-copy-source=films/a gets=is=public", ALLOWED),
    // Tags of the object
    (
        "Allow * GetObject photos/* StringEquals s3:ExistingObjectTag/is public",
        "nobody GET /photos/a has=is=public",
        ALLOWED,
    ),
    (
        "Allow * GetObject photos/* StringEquals s3:ExistingObjectTag/is public",
        "nobody GET /photos/a has=is=secret",
        SILENT,
    ),
    (
        "Allow * GetObject photos/* StringEquals s3:ExistingObjectTag/is public",
        "nobody GET /photos/a has=Is=public",
        ALLOWED,
    ),
    ("Allow * GetObject photos/* StringEquals s3:ExistingObjectTag/is public", "nobody GET /photos/a", SILENT),
    ("Deny * GetObject photos/* StringNotEquals s3:ExistingObjectTag/is public", "anna GET /photos/a", DENIED),
    // Tags in the request
    (
        "Deny * PutObject photos/* StringEquals s3:RequestObjectTag/is public",
        "anna PUT /photos/a x-amz-tagging=is=public",
        DENIED,
    ),
    (
        "Deny * PutObject photos/* StringEquals s3:RequestObjectTag/is public",
        "anna PUT /photos/a x-amz-tagging=is=secret",
        SILENT,
    ),
    (
        "Deny * PutObjectTagging photos/* StringEquals s3:RequestObjectTag/is public",
        "anna PUT /photos/a?tagging gets=is=public",
        DENIED,
    ),
    // It depends on the body, which is not read yet.
    (
        "Deny * PutObjectTagging photos/* StringEquals s3:RequestObjectTag/is public",
        "anna PUT /photos/a?tagging",
        SILENT,
    ),
    (
        "Allow * PutObjectTagging photos/* StringEquals s3:RequestObjectTag/is public",
        "nobody PUT /photos/a?tagging",
        ALLOWED,
    ),
    (
        "Deny * PutObject photos/* ForAnyValue:StringEquals s3:RequestObjectTagKeys a,b",
        "anna PUT /photos/a x-amz-tagging=b=1&c=2",
        DENIED,
    ),
    (
        "Deny * PutObject photos/* ForAnyValue:StringNotEquals s3:RequestObjectTagKeys a,b",
        "anna PUT /photos/a x-amz-tagging=a=1&b=2",
        SILENT,
    ),
    (
        "Allow * PutObject* photos/* ForAllValues:StringEquals s3:RequestObjectTagKeys a,b",
        "nobody PUT /photos/a x-amz-tagging=b=1&c=2",
        SILENT,
    ),
    (
        "Allow * PutObject* photos/* ForAllValues:StringEquals s3:RequestObjectTagKeys a,b",
        "nobody PUT /photos/a x-amz-tagging=b=1&a=2",
        ALLOWED,
    ),
    (
        "Allow * PutObject* photos/* ForAllValues:StringEquals s3:RequestObjectTagKeys a,b",
        "nobody PUT /photos/a",
        ALLOWED,
    ),
    ("Deny * PutObject photos/* ForAnyValue:StringLike s3:RequestObjectTagKeys *", "anna PUT /photos/a", SILENT),
    // All conditions must hold.
    (
        "Allow * GetObject photos/* IpAddress aws:SourceIp 192.0.2.0/24 Bool aws:SecureTransport true",
        "nobody GET /photos/a tls=1.3",
        ALLOWED,
    ),
    (
        "Allow * GetObject photos/* IpAddress aws:SourceIp 192.0.2.0/24 Bool aws:SecureTransport true",
        "nobody GET /photos/a",
        SILENT,
    ),
];

#[test]
fn policies_decide_as_on_s3() {
    for (statements, request, expected) in CASES {
        assert_eq!(evaluate(&policy(statements), request), *expected, "{statements}: {request}");
    }
}

#[test]
fn what_is_public_to_read_is_the_current_version_of_an_object() {
    let policy = BucketPolicy::read_new(BucketPolicy::public_read(&photos()).as_bytes(), &photos()).unwrap();
    for request in ["GET /photos/a", "HEAD /photos/a/b"] {
        assert_eq!(evaluate(&policy, &alloc::format!("nobody {request}")), ALLOWED, "{request}");
    }
    for request in [
        "GET /photos",
        "HEAD /photos",
        "GET /films/a",
        "GET /photos/a?versionId=3",
        "GET /photos/a?tagging",
        "GET /photos/a?attributes",
        "PUT /photos/a",
        "DELETE /photos/a",
        "POST /photos?delete",
        "PUT /photos?policy",
    ] {
        assert_eq!(evaluate(&policy, &alloc::format!("nobody {request}")), SILENT, "{request}");
    }
}

#[test]
fn a_value_that_cannot_be_tested_is_never_an_advantage() {
    let long = "a".repeat(2049);
    for (statements, expected) in [
        ("Allow * GetObject photos/* StringLike aws:Referer *", SILENT),
        ("Deny * GetObject photos/* StringLike aws:Referer b*", DENIED),
    ] {
        let policy = policy(statements);
        assert_eq!(evaluate(&policy, &alloc::format!("nobody GET /photos/a referer={long}")), expected);
        assert_eq!(evaluate(&policy, "nobody GET /photos/a referer=a referer=b"), expected);
    }
}
