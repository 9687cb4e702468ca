# shellcheck shell=bash

# Runs a command, and requires this exit code and this pattern in its output, whose lines are joined.
expect() {
    local code=0 output
    output=$("${@:3}" 2>&1) || code=$?
    if [[ $code != "$1" ]] || ! tr -s '\n ' ' ' <<< "$output" | grep -E -- "$2" > /dev/null; then
        printf '%s\n' "$output" "expected exit code $1 and '$2', but this gave $code: ${*:3}"
        exit 1
    fi
}

# Runs a search, which fails on any failure that is not in the file $1. As in a test in Rust, WAVETANK_ACCEPT=1
# updates that file and records its rates.
with_known() {
    local options=(--known "$1")
    [[ ${WAVETANK_ACCEPT:-0} == 0 ]] || options+=(--accept)
    "${@:2}" "${options[@]}"
}

# Each of the scenarios after $2 must fail on the implementation $2, in the way that the file $1 lists for it.
# Unlike a rate, this shows that a known bug is still reached and noticed after seeds have changed.
shows_known_bugs() {
    local scenario play=("$CARGO_TARGET_DIR/debug/wavetank" run --implementation "$2")
    for scenario in "${@:3}"; do
        step "$scenario fails" expect 1 '"failed":1' "${play[@]}" "$scenario" --json
        step "its failure is known" with_known "$1" "${play[@]}" "$scenario"
    done
}
