# Reads S3's listings for `mc ls` and `mc cp`. An entry has the fields that `mc ls --json` prints.

def from_hexadecimal: reduce (ascii_downcase | explode[] | if . > 96 then . - 87 else . - 48 end) as $digit (0; . * 16 + $digit);

# The character for an entity such as `amp`, `#34` or `#xA`.
def character:
    {amp: "&", lt: "<", gt: ">", quot: "\"", apos: "'"}[.]
    // ([if startswith("#x") then .[2:] | from_hexadecimal else .[1:] | tonumber end] | implode);

def unescape: split("&") | .[0] + (.[1:] | map(split(";") | (.[0] | character) + (.[1:] | join(";"))) | join(""));

def elements($name): split("<\($name)>")[1:][] | split("</\($name)>")[0] // "";
def text($name): first(elements($name) | unescape) // "";

def folder($key; $time): {type: "folder", key: $key, size: 0, lastModified: $time};

def entries:
    (elements("Bucket") | folder(text("Name") + "/"; text("CreationDate"))),
    (elements("Contents") | text("Key") as $key | {
        type: (if $key | endswith("/") then "folder" else "file" end), key: $key, size: (text("Size") | tonumber),
        lastModified: text("LastModified"), etag: (text("ETag") | ltrimstr("\"") | rtrimstr("\"")), storageClass: text("StorageClass")
    }),
    (elements("CommonPrefixes") | folder(text("Prefix"); now | todate));

def size:
    [., 0] | until(.[0] < 1024; [.[0] / 1024, .[1] + 1]) | . as [$number, $power]
    | if $power > 0 and $number < 9.95 then $number * 10 | round | "\(. / 10 | floor).\(. % 10)" else $number | round | tostring end
    | . + ["B", "KiB", "MiB", "GiB", "TiB"][$power];

def line:
    ["[\(.lastModified[:10]) \(.lastModified[11:19]) UTC]\(("       " + (.size | size))[-7:])", .storageClass // empty, .key] | join(" ");
