#!/bin/bash
# The part of `mc` that lists and copies objects.
# shellcheck disable=SC2154 # `mc` sets the variables.

declare -A content_types=(
    [css]=text/css [csv]=text/csv [htm]=text/html [html]=text/html [md]=text/markdown [txt]=text/plain [yaml]=text/yaml [yml]=text/yaml
    [gz]=application/gzip [js]=application/javascript [json]=application/json [mjs]=application/javascript [pdf]=application/pdf
    [tar]=application/x-tar [wasm]=application/wasm [xml]=application/xml [zip]=application/zip
    [avif]=image/avif [gif]=image/gif [ico]=image/x-icon [jpeg]=image/jpeg [jpg]=image/jpeg [png]=image/png [svg]=image/svg+xml
    [webp]=image/webp [mp3]=audio/mpeg [wav]=audio/x-wav [mp4]=video/mp4 [webm]=video/webm [woff]=font/woff [woff2]=font/woff2
)

# from_listing FILTER [OPTION OF JQ…]: applies the filter to the XML in `answer`.
from_listing() {
    jq -Rs -L "$library" "${@:2}" "include \"listing\"; $1" <<<"$answer"
}

# list_pages DELIMITER FILTER [OPTION OF JQ…]: lists `prefix` in `bucket`, and applies the filter to each page.
list_pages() {
    local token=''
    while true; do
        request GET "$bucket?${token:+continuation-token=$(encode "$token")&}${1:+delimiter=%2F&}list-type=2&prefix=$(encode "$prefix")" ||
            fail "Cannot list \`$bucket\`: $reason"
        from_listing "${@:2}"
        token=$(from_listing 'text("NextContinuationToken")' --raw-output)
        [ -n "$token" ] || break
    done
}

# Whether `prefix` names a folder in `bucket`, although it may lack the last slash.
is_remote_folder() {
    [[ -n $prefix && $prefix != */ ]] || return 0
    # A key that may only upload cannot list.
    request GET "$bucket?list-type=2&max-keys=1&prefix=$(encode "$prefix/")" && [[ $answer == *'<Contents>'* ]]
}

is_remote() {
    [[ $1 =~ ^[A-Za-z] ]] && find_alias "${1%%/*}"
}

list() {
    accept 'json recursive' 1 $# "$@"
    local target delimiter=/ format=line
    ! has recursive || delimiter=''
    ! has json || format='{status: "success"} + . | tojson'
    for target; do
        if [[ ${target%/} != */* ]]; then
            ! has recursive || unknown "ls --recursive of all buckets"
            use_alias "$target"
            request GET '' || fail "Cannot list \`$target\`: $reason"
            from_listing "entries | $format" --raw-output
            continue
        fi
        find_target "$target"
        [ -z "$prefix" ] || ! is_remote_folder || prefix=${prefix%/}/
        # Names begin behind the last slash of the prefix.
        list_pages "$delimiter" "entries | .key |= ltrimstr(\$folder) | select(.key != \"\") | $format" \
            --raw-output --arg folder "${prefix%"${prefix##*/}"}"
    done
}

# upload_file FILE KEY: into `bucket`.
upload_file() {
    local file=$1 extension=${1##*.} type
    # To curl, the name - means the standard input.
    [[ $file == /* ]] || file=./$file
    extension=${extension,,}
    type=${content_types[${extension:-none}]:-application/octet-stream}
    upload=$file request PUT "$bucket/$(encode "$2" /)" '' --header "content-type: $type" || fail "Cannot upload \`$1\`: $reason"
}

# download_object KEY FILE: from `bucket`. A failure leaves an existing file as it is.
download_object() {
    local file=$2 partial
    [[ $file == /* ]] || file=./$file
    mkdir -p "${file%/*}/" || fail "Cannot create the directory for \`$2\`."
    [[ $1 != */ ]] || return 0
    [[ ! -e $file || -f $file && ! -L $file ]] || fail "Cannot replace \`$2\`, which is not a regular file."
    partial=${file%/*}/.mc-download-$$
    if ! download=$partial request GET "$bucket/$(encode "$1" /)"; then
        rm -f "$partial"
        fail "Cannot download \`$1\`: $reason"
    fi
    mv "$partial" "$file"
}

# copy_one NAME RELATIVE_NAME: copies a file or an object key. If `target` is a folder, the copy gets the relative name in it.
copy_one() {
    local suffix=''
    [ "$is_folder" = no ] || suffix=$2
    case $direction in
        upload) upload_file "$1" "$target_prefix$suffix" ;;
        download)
            [[ /$suffix/ != */../* ]] || fail "Cannot download \`$1\`, because its name leads out of \`$target\`."
            download_object "$1" "$target$suffix"
            ;;
        within)
            request PUT "$target_bucket/$(encode "$target_prefix$suffix" /)" '' --header "x-amz-copy-source: /$bucket/$(encode "$1" /)" ||
                fail "Cannot copy \`$1\`: $reason"
            # A slow copy has sent its status before it can fail.
            [[ $answer == *'<CopyObjectResult'* ]] || fail "Cannot copy \`$1\`: $answer"
            ;;
    esac
    echo "\`$1\` -> \`$target$suffix\`"
}

# copy_each START NEW_START COMMAND…: copies the names that the command prints, each followed by a zero byte. To get its relative
# name, the start of each is replaced. Sets `count`.
copy_each() {
    local name names relative
    # The list is complete before the first copy, which may go into the folder that is being listed.
    mapfile -d '' names < <("${@:3}")
    wait $! || exit 1
    count=${#names[@]}
    for name in "${names[@]}"; do
        # Links to files are followed, and links to directories are not.
        [[ $direction != upload || ! -d $name ]] || continue
        [[ $direction != upload || -f $name ]] || fail "\`$name\` is not a file."
        relative=$2${name#"$1"}
        # The source folder itself may be an object.
        [ -z "$relative" ] || copy_one "$name" "$relative"
    done
}

# With a slash at its end, a source stands for its content. Without one, the copy also has the source's own name.
copy_from_local() {
    local directory=${1%/}/ own_name=''
    if [ ! -d "$1" ]; then
        [ -f "$1" ] || fail "\`$1\` is neither a file nor in an alias."
        copy_one "$1" "${1##*/}"
        return
    fi
    has recursive || fail "\`$1\` is a directory: add --recursive."
    [[ $directory == /* ]] || directory=./$directory
    [[ $1 == */ ]] || own_name=$(cd "$directory" && echo "${PWD##*/}/")
    copy_each "$directory" "$own_name" find "$directory" ! -type d -print0
}

copy_from_remote() {
    local own_name=''
    find_target "$1"
    if ! has recursive; then
        [[ -n $prefix && $prefix != */ ]] || fail "\`$1\` is a folder: add --recursive."
        copy_one "$prefix" "${prefix##*/}"
        return
    fi
    [[ -n $prefix || $1 == */ ]] || own_name=$bucket/
    copy_each "${prefix%"${prefix##*/}"}" "$own_name" list_pages '' 'entries | .key + "\u0000"' --join-output
    [[ $count != 0 || -z $prefix ]] || fail "There is no object in \`$1\`."
}

copy() {
    accept recursive 2 $# "$@"
    local target=${!#} source is_folder=no is_target_remote=no target_bucket target_prefix direction count
    if is_remote "$target"; then
        is_target_remote=yes
        find_target "$target"
        ! is_remote_folder || is_folder=yes
    else
        [[ $target != */ && ! -d $target ]] || is_folder=yes
    fi
    [[ $# == 2 || $is_folder == yes ]] || fail "Several sources need a folder as their target: add a slash to \`$target\`."
    ! has recursive || is_folder=yes
    [ $is_folder = no ] || target=${target%/}/
    for source in "${@:1:$#-1}"; do
        direction=upload
        ! is_remote "$source" || direction=download
        if [ $is_target_remote = yes ]; then
            [ $direction = upload ] || direction=within
            [[ $direction == upload || ${source%%/*} == "${target%%/*}" ]] || unknown "cp from one alias to another"
            find_target "$target"
            target_bucket=$bucket target_prefix=$prefix
        elif [ $direction = upload ]; then
            fail "Neither \`$source\` nor \`$target\` begins with an alias: create one with \`mc alias set\`."
        fi
        if [ $direction = upload ]; then copy_from_local "$source"; else copy_from_remote "$source"; fi
    done
}
