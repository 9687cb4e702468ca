//! The address, the story and the folds of the HTML trace follow the selected event.

use planted::{adapters::CommitsAnyTerm, black_box};

use super::{
    browser::{LAPTOP, finds, finds_at},
    grid::FIGURE_8,
    runs::drawn,
    search::EVENTFUL,
};
use crate::sandbox::Sandbox;

/// Most of this run is folded.
const QUIET: &str = r#"Scenario(story: "s", script: [run_for("1s"), expect(not(no_leader))])"#;

fn figure_8() -> String {
    drawn(FIGURE_8, planted::adapter::<CommitsAnyTerm>())
}

/// Runs a script that selects a row, and checks that a fresh page shows the same at the resulting address.
fn assert_reopens(name: &str, page: &str, select: &str) {
    let read =
        r##"found.push(location.hash, one("#slider").value, text(".row.current"), one("#only")?.value);"##;
    let selected = finds(name, page, &format!("{select}; {read}"), LAPTOP);
    assert!(selected[0].starts_with("#event="), "{selected:?}");
    assert_eq!(finds_at(name, page, &selected[0], read, LAPTOP), selected);
}

#[test]
#[ignore = "needs chromium"]
fn an_address_reopens_the_same_row_of_an_event() {
    let select = "slideUntil(() => drawn.moments[moment.place - 1]?.event === moment.event)";
    assert_reopens("address-row", &figure_8(), select);
}

#[test]
#[ignore = "needs chromium"]
fn an_address_reopens_a_segment_and_the_chosen_server() {
    let select = r##"one("#segments").click(); enter("#only", 2); search("→ bytes")"##;
    assert_reopens("address-segment", &drawn(QUIET, black_box::with(&[])), select);
}

const FOLLOW_STORY: &str = r##"
const told = drawn.moments.filter(({ things }) => things.some(({ lit, kind }) => lit && kind !== "violation"));
const lost = told.reverse().filter(visited => {
  go(visited);
  const line = all("#story .current").at(-1);
  const [inner, outer] = [line, one("#story")].map(element => element.getBoundingClientRect());
  return inner.top < outer.top - 1 || outer.bottom + 1 < inner.bottom;
});
found.push(`scrolls: ${one("#story").clientHeight < one("#story").scrollHeight}`, `out of sight: ${lost.length}`);
search("n1 appends 1@2");
found.push(`details in sight: ${["#detail h2", "#detail li", "#detail .links"].map(areInSight)}`, `flaws: ${flaws()}`);
"##;

#[test]
#[ignore = "needs chromium"]
fn the_story_follows_the_selected_event_and_leaves_room_for_its_details() {
    let expected = ["scrolls: true", "out of sight: 0", "details in sight: true,true,true", "flaws: none"];
    assert_eq!(finds("story-follows", &figure_8(), FOLLOW_STORY, LAPTOP), expected);
}

const SLIDE_INTO_FOLD: &str = r##"
const middle = Math.floor(one("#slider").max / 2);
enter("#slider", middle);
found.push(`folded: ${one(".row.current").matches(".fold")}`);
press("ArrowRight");
found.push(`moved by ${one("#slider").value - middle}`);
for (let place = 0; place <= one("#slider").max; place += OPENED_AROUND) { enter("#slider", place); }
found.push(`still folded elsewhere: ${moment.row < middle}`);
"##;

#[test]
#[ignore = "needs chromium"]
fn the_slider_opens_the_fold_of_its_event() {
    let expected = ["folded: false", "moved by 1", "still folded elsewhere: true"];
    let page = drawn(QUIET, wavetank_built_in::reference());
    assert_eq!(finds("slider-fold", &page, SLIDE_INTO_FOLD, LAPTOP), expected);
}

const PRESS_LETTERS: &str = r##"
for (const letter of "NPC") {
  const [upper, lower] = [letter, letter.toLowerCase()].map(key => {
    search("n3 crashes");
    const from = moment;
    press(key);
    return moment === from ? null : moment;
  });
  found.push(`${letter}: ${upper !== null && upper === lower}`);
}
"##;

#[test]
#[ignore = "needs chromium"]
fn the_letters_of_the_legend_work_in_both_cases() {
    let page = drawn(EVENTFUL, wavetank_built_in::reference());
    assert_eq!(finds("letters", &page, PRESS_LETTERS, LAPTOP), ["N: true", "P: true", "C: true"]);
}

const COPY_AND_SWITCH: &str = r##"
fakeClipboard();
one("#copy").click();
await nextTask();
found.push(text("#said"));
enter("#run", 1);
found.push(`in another run: [${text("#said")}]`);
"##;

#[test]
#[ignore = "needs chromium"]
fn the_note_about_a_copy_does_not_outlast_its_run() {
    let sandbox = Sandbox::new("copy-note");
    sandbox.write("one.ron", EVENTFUL);
    sandbox.write("other.ron", QUIET);
    sandbox.wavetank(&["run", "one.ron", "other.ron", "--html=runs.html"]).exited(0);
    let found = finds_at("copy-note", &sandbox.read("runs.html"), "#run=1", COPY_AND_SWITCH, LAPTOP);
    assert_eq!(found, ["Copied.", "in another run: []"]);
}

const JUMP_AND_RETURN: &str = r##"
const violation = moment;
const goBack = () => new Promise(done => {
  addEventListener("hashchange", done, { once: true });
  history.back();
});
const marked = one("#grid .marked");
const [entry] = marked.title.split(" ");
marked.click();
found.push(`its append: ${text(".row.current").includes(`appends ${entry}`)}`);
await goBack();
found.push(`back from the grid: ${moment === violation}`);
one("#story a").click();
press("ArrowRight");
found.push(`left: ${moment !== violation}`);
await goBack();
found.push(`back from the story: ${moment === violation}`);
"##;

#[test]
#[ignore = "needs chromium"]
fn an_entry_leads_to_its_append_and_back_returns_from_a_jump() {
    let expected =
        ["its append: true", "back from the grid: true", "left: true", "back from the story: true"];
    assert_eq!(finds("jump-back", &figure_8(), JUMP_AND_RETURN, LAPTOP), expected);
}
