# Changes a bucket's policy for `mc anonymous set`: everybody gets $access to the names in $bucket that begin with $prefix.
# What other prefixes have stays, and so does each statement that denies, names somebody, or has a condition of another kind.

def list: if type == "array" then . else [values] end;
def bucket: "arn:aws:s3:::\($bucket)";
def objects: "\(bucket)/\($prefix)*";

def is_plain:
    .Effect == "Allow" and .Action and .Resource
    and (.Principal | . == "*" or (.AWS | list) == ["*"])
    and (.Condition // {} | del(.StringEquals["s3:prefix"]) | all(length == 0));

# A grant is one action on one resource, perhaps only for the listing of one prefix.
def grants: {action: (.Action | list[]), resource: (.Resource | list[]), prefix: (.Condition.StringEquals["s3:prefix"] // [null] | list[])};
def grant(actions; resource): {action: "s3:\(actions)", resource: resource, prefix: null};

def listing: grant("ListBucket"; bucket) | .prefix = ($prefix | select(. != "") // null);
def download: grant("GetObject"; objects), listing;
def upload:
    grant("PutObject", "DeleteObject", "AbortMultipartUpload", "ListMultipartUploadParts"; objects),
    grant("ListBucketMultipartUploads"; bucket);
def location: grant("GetBucketLocation"; bucket);

# All prefixes share two grants, which go with the last one that needs them.
def without_unused:
    if any(.action == "s3:PutObject") then . else . - [grant("ListBucketMultipartUploads"; bucket)] end
    | if any(.resource != bucket) then . else . - [location] end;

# A statement with both kinds of resources also yields pairs that mean nothing.
def has_meaning: .resource as $resource | .action | if $resource == bucket then IN((download, upload) | select(.resource != bucket).action)
    else IN((location, listing, upload) | select(.resource == bucket).action) end | not;

def statement:
    {Effect: "Allow", Principal: {AWS: ["*"]}, Action: map(.action), Resource: [.[0].resource]}
    + (.[0].prefix | if . then {Condition: {StringEquals: {"s3:prefix": [.]}}} else {} end);

.Version //= "2012-10-17"
| .Statement |= (list | map(select(is_plain | not)) + (
    map(select(is_plain) | grants | select(has_meaning and .resource != objects and . != listing))
    | without_unused + {private: [], download: [location, download], upload: [location, upload], public: [location, download, upload]}[$access]
    | unique | group_by([.resource, .prefix]) | map(statement)))
| select(.Statement != [])
