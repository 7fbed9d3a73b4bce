#!/usr/bin/env bash
# Remembers the commit at which each step of tests/run last passed, so that a long run can be resumed. tests/run sources this
# file. Each function takes the directory of the records, which has one file for each step: `COMMIT SECONDS`.

# The commit that is checked out, followed by `+changes` unless the work tree is known to equal it.
tested_commit() {
    local commit changes
    # Without a repository of its own, git would answer for one that merely contains this directory.
    if [ ! -e .git ] || ! commit=$(git rev-parse --short=12 HEAD 2>/dev/null); then
        echo unknown+changes
    elif changes=$(git status --porcelain --untracked-files=normal 2>/dev/null) && [ -z "$changes" ]; then
        echo "$commit"
    else
        echo "$commit+changes"
    fi
}

# record_start DIRECTORY STEP. The mark stays if the step fails or is interrupted.
record_start() {
    mkdir -p "$1"
    touch "$1/$2.unfinished"
}

# record_pass DIRECTORY STEP COMMIT SECONDS, where COMMIT is what tested_commit printed before the step.
record_pass() {
    local commit=$3
    [ "$commit" = "$(tested_commit)" ] || commit=${commit%+changes}+changes
    echo "$commit $4" >"$1/$2"
    rm -f "$1/$2.unfinished"
}

# has_passed DIRECTORY STEP: whether its last run passed with exactly the present sources.
has_passed() {
    local commit
    [[ -s $1/$2 && ! -e $1/$2.unfinished ]] || return 1
    read -r commit _ <"$1/$2" || return 1
    [[ $commit != *+changes && $commit == "$(tested_commit)" ]]
}

# list_results DIRECTORY STEP…
list_results() {
    local directory=$1 name commit seconds state
    shift
    row() { printf '%-20s %-21s %7s  %s\n' "$@"; }
    row step 'last passed at' seconds "state at $(tested_commit)"
    for name in "$@"; do
        commit=never
        seconds=-
        [ ! -s "$directory/$name" ] || read -r commit seconds <"$directory/$name"
        if has_passed "$directory" "$name"; then
            state=passed
        elif [ -e "$directory/$name.unfinished" ]; then
            state='to run: the last run failed, did not finish, or had custom settings'
        else
            state='to run'
        fi
        row "$name" "$commit" "$seconds" "$state"
    done
}
