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

# Runs a search with the known failures in the file $1. Without a current rate, a known failure could hide a
# new one, so that fails here. UPDATE_GOLDEN=1 records the rates.
with_rates() {
    WAVETANK_REQUIRE_RATES=1 "${@:2}" --known "$1" ${UPDATE_GOLDEN:+--accept} && return
    echo "if only a rate is missing, record it with: UPDATE_GOLDEN=1 .ci/run ${part:-PART}"
    return 1
}
