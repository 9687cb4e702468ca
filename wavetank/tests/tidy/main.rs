//! House rules that no compiler checks, applied to every file of the workspace.
//!
//! A rule is a function from files to complaints, so each is tried on files made up to break it before it is believed
//! about the real ones.

mod tree;
mod sources;
mod imports;
mod services;
mod scenarios;
mod documents;
mod reference;
mod revisions;
mod profile;
mod ignored;
mod known_failures;
mod changed;

use tree::File;

/// Applies a rule to the workspace.
fn assert_tidy(rule: fn(&[File]) -> Vec<String>) {
    let files = tree::workspace();
    assert!(files.iter().any(|file| file.path == "sim/src/lib.rs"), "this is not the workspace");
    let complaints = rule(&files);
    assert!(complaints.is_empty(), "{} complaints:\n{}", complaints.len(), complaints.join("\n"));
}

#[test]
fn sources_have_no_leftover_markers() {
    assert_tidy(sources::leftovers);
}

#[test]
fn every_source_file_begins_with_a_module_comment() {
    assert_tidy(sources::missing_pages);
}

#[test]
fn services_are_told_apart_only_in_the_listed_places() {
    assert_tidy(services::unlisted_decisions);
}

#[test]
fn no_file_is_too_long() {
    assert_tidy(sources::long_files);
}

#[test]
fn no_path_of_one_machine_is_mentioned() {
    assert_tidy(sources::absolute_paths);
}

#[test]
fn no_message_names_a_file_that_only_a_clone_has() {
    assert_tidy(sources::files_of_a_clone);
}

#[test]
fn every_member_inherits_the_lints() {
    assert_tidy(sources::members_without_lints);
}

#[test]
fn modules_are_in_reading_order() {
    assert_tidy(imports::out_of_order);
}

#[test]
fn scenarios_and_snapshots_come_in_pairs() {
    assert_tidy(scenarios::unpaired);
}

#[test]
fn documents_point_to_files_that_exist() {
    assert_tidy(documents::dead_links);
}

#[test]
fn documents_mention_files_that_exist() {
    assert_tidy(documents::unknown_paths);
}

#[test]
fn the_tests_on_the_page_about_tests_are_those_of_the_example() {
    assert_tidy(documents::uncompiled_examples);
}

#[test]
fn documents_have_the_address_of_the_manifest() {
    assert_tidy(documents::other_addresses);
}

#[test]
fn documents_list_every_check() {
    assert_tidy(documents::unlisted_checks);
}

#[test]
fn the_reference_says_what_the_code_says() {
    assert_tidy(reference::outdated_tables);
}

#[test]
fn documents_point_to_headings_that_exist() {
    assert_tidy(documents::dead_anchors);
}

#[test]
fn revisions_follow_the_golden_hashes() {
    assert_tidy(revisions::outdated);
}

#[test]
fn known_failures_were_accepted_for_the_current_exam() {
    assert_tidy(known_failures::outdated);
}

#[test]
fn the_update_covers_every_file_of_known_failures() {
    assert_tidy(known_failures::not_updated);
}

#[test]
fn a_change_of_any_file_selects_a_part_of_ci() {
    assert_tidy(changed::untested);
}

#[test]
fn the_examples_have_the_profile_of_the_guide() {
    assert_tidy(profile::outdated_copy);
}

#[test]
fn ci_runs_the_ignored_tests_of_every_test_binary() {
    assert_tidy(ignored::unlisted);
}
