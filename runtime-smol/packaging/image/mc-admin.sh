#!/bin/bash
# The part of `mc` that manages users, policies and access keys. Lode serves MinIO's admin calls at /-/admin/ too, and there their
# bodies are not encrypted. The labels and JSON fields in the output are those that scripts look for.
# shellcheck disable=SC2154 # `mc` sets the variables.

# admin METHOD CALL [BODY]: like `request`, but a failure ends the command.
admin() {
    request "$1" "-/admin/$2" "${3:-}" || fail "\`$command\` has failed: $reason"
}

# show FIELDS TEXT: prints the answer through one of these jq filters. The first is for --json, and its result is the second's input.
show() {
    if has json; then jq -c "$1 | {status: \"success\"} + ." <<<"$answer"; else jq -r "$1 | $2" <<<"$answer"; fi
}

show_store() {
    accept json 1 1 "$@"
    use_alias "$1"
    admin GET info
    show '{info: .}' '.info | (.servers[] | "\(.endpoint) is \(.state)"),
        "\(.backend.onlineDisks) drives online, \(.backend.offlineDisks) offline"'
}

# Scripts restart MinIO to apply its settings. Lode checks the permission, and goes on serving.
restart_service() {
    accept 'json wait' 1 1 "$@"
    use_alias "$1"
    admin POST 'service?action=restart&type=2'
    say "Lode needs no restart, and keeps running."
}

set_quota() {
    accept 'json size' 1 1 "$@"
    local size=${options[size]:-} body
    [[ ${size,,} =~ ^([0-9]+(\.[0-9]+)?)\ ?(([kmgtp])(i?))?b?$ ]] || fail "Give the quota with --size, such as 500MB or 10GiB."
    body=$(jq -nc --arg number "${BASH_REMATCH[1]}" --arg unit "${BASH_REMATCH[4]}" --arg binary "${BASH_REMATCH[5]}" '
        ({k: 1, m: 2, g: 3, t: 4, p: 5}[$unit] // 0) as $power
        | {quota: (($number | tonumber) * pow(if $binary == "" then 1000 else 1024 end; $power) | floor), quotatype: "hard"}')
    find_target "$1"
    [ -z "$prefix" ] || fail "A quota applies to a whole bucket, and \`$1\` is not ALIAS/BUCKET."
    admin PUT "set-bucket-quota?bucket=$bucket" "$body"
    say "\`$1\` now has a quota of $size." bucket "$bucket"
}

# What is missing from the arguments comes from the standard input, one line each.
add_user() {
    accept json 1 3 "$@"
    local name=${2:-} password=${3:-}
    [ $# -ge 2 ] || IFS= read -r name || true
    [ $# -ge 3 ] || IFS= read -rs password || true
    use_alias "$1"
    admin PUT "add-user?accessKey=$(encode "$name")" "$(json_object secretKey "$password" status enabled)"
    say "Added user \`$name\` successfully." accessKey "$name" secretKey "$password" userStatus enabled
}

user_fields='def user(name): {accessKey: name, policyName, userStatus: .status, memberOf: [{name: .memberOf[]?}]}
    | with_entries(select(.value | IN(null, "", []) | not));'

show_user() {
    accept json 2 2 "$@"
    use_alias "$1"
    admin GET "user-info?accessKey=$(encode "$2")"
    name=$2 show "$user_fields user(env.name)" '"AccessKey: \(.accessKey)", "Status: \(.userStatus)", "PolicyName: \(.policyName // "")",
        "MemberOf: [\([.memberOf[]?.name] | join(" "))]"'
}

list_users() {
    accept json 1 1 "$@"
    use_alias "$1"
    admin GET list-users
    show "$user_fields to_entries[] | .key as \$name | .value | user(\$name)" '"\(.userStatus)  \(.accessKey)  \(.policyName // "")"'
}

remove_user() {
    accept json 2 2 "$@"
    use_alias "$1"
    admin DELETE "remove-user?accessKey=$(encode "$2")"
    say "Removed user \`$2\`." accessKey "$2"
}

# set_user_status enabled|disabled ALIAS NAME
set_user_status() {
    accept json 2 2 "${@:2}"
    use_alias "$2"
    admin PUT "set-user-status?accessKey=$(encode "$3")&status=$1"
    say "User \`$3\` is $1." accessKey "$3"
}

add_to_group() {
    accept json 3 $# "$@"
    use_alias "$1"
    admin PUT update-group-members "$(json_list "${@:3}" | name=$2 jq -c '{group: env.name, members: ., isRemove: false}')"
    say "Added to group \`$2\`: ${*:3}" groupName "$2"
}

create_policy() {
    accept json 3 3 "$@"
    local document
    document=$(cat <"$3") || fail "Cannot read \`$3\`."
    use_alias "$1"
    admin PUT "add-canned-policy?name=$(encode "$2")" "$document"
    say "Saved policy \`$2\`." policy "$2"
}

show_policy() {
    accept json 2 2 "$@"
    use_alias "$1"
    admin GET "info-canned-policy?name=$(encode "$2")&v=2"
    show '{policy: .PolicyName, policyInfo: .}' '.policyInfo | tojson'
}

list_policies() {
    accept json 1 1 "$@"
    use_alias "$1"
    admin GET list-canned-policies
    show '{policy: keys[]}' .policy
}

remove_policy() {
    accept json 2 2 "$@"
    use_alias "$1"
    admin DELETE "remove-canned-policy?name=$(encode "$2")"
    say "Removed policy \`$2\`." policy "$2"
}

# change_attachment attach|detach ALIAS POLICY…
change_attachment() {
    accept 'json user group' 2 $# "${@:2}"
    local kind=user body
    ! has group || kind=group
    [[ ${options[user]+1}${options[group]+1} == 1 ]] || fail "Give either --user or --group."
    body=$(json_list "${@:3}" | name=${options[$kind]} jq -c "{policies: ., $kind: env.name}")
    use_alias "$2"
    # Scripts run again at each start.
    request POST "-/admin/idp/builtin/policy/$1" "$body" || [ "$code" = XMinioAdminPolicyChangeAlreadyApplied ] ||
        fail "\`$command\` has failed: $reason"
    say "${1^}ed for $kind \`${options[$kind]}\`: ${*:3}" $kind "${options[$kind]}"
}

# The older command, which replaces all policies of a user or group.
set_policies() {
    accept json 3 3 "$@"
    local is_group=false
    [[ $3 == user=* || $3 == group=* ]] || fail "The last argument must be user=NAME or group=NAME."
    [[ $3 == user=* ]] || is_group=true
    use_alias "$1"
    admin PUT "set-user-or-group-policy?isGroup=$is_group&policyName=$(encode "$2")&userOrGroup=$(encode "${3#*=}")"
    say "The policies of ${3%%=*} \`${3#*=}\` are now: $2" policy "$2" userOrGroup "${3#*=}"
}

# The server writes the start of 1970 for an access key that does not expire.
expiration='def expiration: .expiration | if startswith("1970") then null else .[:19] + "Z" end;'

# add_key FEWEST ALIAS [USER]: FEWEST is the number of arguments that the command needs.
add_key() {
    accept 'json access-key secret-key policy name description expiry' "$1" 2 "${@:2}"
    local document='' expiry=${options[expiry]:-} midnight=0000-00-00T00:00:00Z
    if has policy; then
        # To the server, an empty text means all of the user's permissions.
        document=$(cat <"${options[policy]}") && [ -n "$document" ] || fail "Cannot read a policy from \`${options[policy]}\`."
    fi
    # A date may lack the time, the seconds or the zone.
    [ -z "$expiry" ] || expiry+=${midnight:${#expiry}}
    use_alias "$2"
    admin PUT add-service-account "$(json_object targetUser "${3:-}" accessKey "${options[access-key]:-}" \
        secretKey "${options[secret-key]:-}" name "${options[name]:-}" description "${options[description]:-}" \
        policy "$document" expiration "$expiry")"
    show "$expiration"' .credentials | {accessKey, secretKey, expiration: expiration}' \
        '"Access Key: \(.accessKey)", "Secret Key: \(.secretKey)", "Expiration: \(.expiration // "no-expiry")"'
}

show_key() {
    accept json 2 2 "$@"
    use_alias "$1"
    admin GET "info-service-account?accessKey=$(encode "$2")"
    name=$2 show "$expiration"'
        {accessKey: env.name, parentUser, accountStatus, impliedPolicy, name, description, expiration: expiration}' \
        '"AccessKey: \(.accessKey)", "ParentUser: \(.parentUser)", "Status: \(.accountStatus)", "Name: \(.name)",
        "Description: \(.description)", "Policy: \(if .impliedPolicy then "implied" else "embedded" end)",
        "Expiration: \(.expiration // "no-expiry")"'
}

remove_key() {
    accept json 2 2 "$@"
    use_alias "$1"
    admin DELETE "delete-service-account?accessKey=$(encode "$2")"
    say "Removed access key \`$2\`." accessKey "$2"
}
