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

# Runs a search or a test that has known failures. Without a current rate, a known failure could hide a
# new one, so that fails here.
require_rates() {
    local code=0 output
    output=$("$@" 2>&1) || code=$?
    printf '%s\n' "$output"
    if [[ $(tr -s '\n ' ' ' <<< "$output") == *"has no rate for"* ]]; then
        echo "error: the known failures have a missing or stale rate. To record it: UPDATE_GOLDEN=1 .ci/run ${part:-PART}"
        return 1
    fi
    return "$code"
}

# Runs a search with the known failures in the file $1. UPDATE_GOLDEN=1 records their rates.
with_rates() {
    require_rates "${@:2}" --known "$1" ${UPDATE_GOLDEN:+--accept}
}
