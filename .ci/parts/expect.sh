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
