#!/usr/bin/env bash
# Tests the checkers. Applies each bug in sim/tests/planted to a copy of the sources, and checks that the simulator
# finds it, shrinks it to at most ten entries, and draws it. Run it from the top folder:    sim/tests/planted.sh [NAME…]
# The results are in target/planted/NAME: the shrunk plan, its picture, and the output.
set -uo pipefail
cd "$(dirname "$0")/../.." || exit 1

out=$PWD/${CARGO_TARGET_DIR:-target}/planted
export CARGO_TARGET_DIR=$out/build
# With many small units, a patch makes the compiler optimize little code again.
export CARGO_PROFILE_RELEASE_CODEGEN_UNITS=256
most_entries=10
names=("$@")
if [ ${#names[@]} = 0 ]; then
    for patch in sim/tests/planted/*.patch; do
        names+=("$(basename "$patch" .patch)")
    done
fi

found=0
missed=0
for name in "${names[@]}"; do
    folder=$out/$name
    rm -rf "$folder" && mkdir -p "$folder/sources"
    git ls-files -z | xargs -0 cp --parents -t "$folder/sources"
    patch --quiet -p1 -d "$folder/sources" <"sim/tests/planted/$name.patch" || exit 1
    # Cargo distinguishes sources by their folder, so each copy is built in the same place.
    rm -rf "$out/sources" && mv "$folder/sources" "$out/sources"
    find "$out/sources/core" "$out/sources/sim" -name '*.rs' -exec touch {} +
    cargo build --quiet --release --manifest-path "$out/sources/Cargo.toml" -p lode-sim || exit 1
    # Runs of the small simulations have no plan that could be shrunk or drawn.
    small=$(sed -n 's/^Found by: --//p' "sim/tests/planted/$name.patch")
    if [ -n "$small" ]; then
        "$CARGO_TARGET_DIR/release/lode-sim" "--$small" --runs "${SIM_RUNS:-50000}" --quiet >"$folder/printed" 2>&1
        if grep -q '^seed [0-9]* violates' "$folder/printed"; then
            found=$((found + 1))
            echo "$name: found; see $folder/printed"
        else
            missed=$((missed + 1))
            echo "$name: NOT found; see $folder/printed"
        fi
        continue
    fi
    # Random plans rarely meet some bugs, so each of those has a scenario. An unknown name or a panic must not count as a finding.
    scenario=$(sed -n 's/^Scenario: //p' "sim/tests/planted/$name.patch")
    if [ -n "$scenario" ]; then
        "$CARGO_TARGET_DIR/release/lode-sim" --scenario "$scenario" --quiet >"$folder/printed" 2>&1
        if grep -q "^  !! $(sed -n 's/^Checker: //p' "sim/tests/planted/$name.patch"):" "$folder/printed"; then
            found=$((found + 1))
            echo "$name: found by its scenario; see $folder/printed"
        else
            missed=$((missed + 1))
            echo "$name: NOT found by its scenario; see $folder/printed"
        fi
        continue
    fi
    # Some bugs need the plans of a special range of seeds.
    seed=$(sed -n 's/^First seed: //p' "sim/tests/planted/$name.patch")
    "$CARGO_TARGET_DIR/release/lode-sim" --seed "${seed:-1}" --runs "${SIM_RUNS:-50000}" --shrink="$folder/plan.json" \
        --html "$folder/picture.html" >"$folder/printed" 2>&1
    status=$?
    entries=$(python3 -c 'import json, sys; plan = json.load(open(sys.argv[1])); print(len(plan["faults"]) + len(plan["operations"]))' \
        "$folder/plan.json" 2>/dev/null || echo none)
    if [ $status = 1 ] && [ "$entries" != none ] && [ "$entries" -le $most_entries ]; then
        found=$((found + 1))
        echo "$name: found, shrunk to $entries entries, drawn in $folder/picture.html"
    else
        missed=$((missed + 1))
        echo "$name: NOT as it should be (exit status $status, $entries entries); see $folder/printed"
        tail -n 20 "$folder/printed"
    fi
done
printf '%d passed, %d failed\n' "$found" "$missed"
[ $missed = 0 ]
