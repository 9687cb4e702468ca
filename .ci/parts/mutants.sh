# shellcheck shell=bash
# The job `mutants`: mutation testing, in one build of the sources with all bugs in them.

# Runs the tool. With SMALL=1 it gets only the mutants that the first argument names.
mutants() {
    local only=()
    [[ -z ${SMALL:-} ]] || read -r -a only <<< "$1"
    cargo run --locked --package mutants -- --shard "$shard" "${only[@]/#/--only=}" "${@:2}"
}

# Each of these is found in the first seed, also on tokio.
quick_bugs="quorum-off-by-one second-vote-in-a-term"
# One for each Raft: in Python, in JavaScript, tiny-raft and joint-raft.js.
quick_others="half-is-a-majority refusal-counted-as-a-vote candidate-never-tries-again pre-vote-ignores-the-log"

part_bugs() {
    step "random runs find them" mutants "correct $quick_bugs" --seeds "$(amount 4000 20)"
}

part_questions() {
    need python3 nodejs:node
    need_go
    start_interpreters_quickly
    step "each question finds its bug" mutants "$quick_bugs $quick_others" --exam
    WAVETANK_TIMER_SEEDS=$(amount 8 1) step "no question depends on lucky timers" \
        tests_named timers:: cargo_shared test --test programs -- --include-ignored
    step "model checking finds rare bugs" mutants new-leader-stays-joint --scopes
}

part_other_bugs() {
    need python3 nodejs:node
    start_interpreters_quickly
    step "the exam finds them" mutants "$quick_others" --others
}

part_automatic() {
    need python3 nodejs:node
    start_interpreters_quickly
    # The automatic mutants have no stable names, so a small run takes a small shard instead.
    shard=$(amount "$shard" 1/200) step "the exam finds them" mutants "" --automatic
    shard=$(amount "$shard" 1/200) step "the questions find near misses" mutants "" --near-misses
}

part_shrink() {
    step "failures get short" mutants "$quick_bugs" --shrink --quick
}

part_shrink_others() {
    need python3 nodejs:node
    start_interpreters_quickly
    step "failures on tokio get short" mutants "$quick_bugs" --shrink --quick --tokio --seeds 16
    step "failures of programs get short" mutants "half-is-a-majority refusal-counted-as-a-vote no-election" \
        --shrink --quick --others --seeds 16
    shard=$(amount 1/1 1/21) step "failures keep their bug" mutants "" --pairs --seeds 30
}
