//! The page of a diff names the difference, shows it on both sides, and moves the sides together.

use super::{
    browser::{SIGHTS, finds, finds_at},
    exam::{COMMITS_ANY_TERM, RAFT},
};
use crate::{examples, needs, sandbox::Sandbox};

const WALK_BOTH_SIDES: &str = r##"
found.push(text("#difference dt"), all("#difference dd").map(line => plain(line).match(/commit \d/)).join("; "));
found.push(`marked: ${text("#difference mark")}`, `flaws: ${flaws()}`);
found.push(...await inBoth(() => `${text("#verdict")}, marked: ${text(".row.current mark")}`));
found.push(...await inBoth(() => text("#seen").replace(/, \d+ lost messages?/, "")));
const showsDifference = () => ["h1", ".row.current mark", "#detail mark"].every(areInSight);
found.push(`in sight: ${await inBoth(showsDifference)}`);
found.push(`only parts scroll: ${await inBoth(() => document.documentElement.scrollHeight <= innerHeight)}`);

const scrollTop = () => one("#lanes").scrollTop;
const before = await inBoth(scrollTop);
await inSide(0, () => {
  one("#lanes").scrollTop -= 100;
  one("#lanes").dispatchEvent(new Event("scroll"));
});
found.push(`scrolled by ${(await inBoth(scrollTop)).map((top, place) => before[place] - top)}`);

await inSide(1, () => press("Home"));
found.push(`at the start: ${await inBoth(() => moment.place === 0)}`);
await inSide(0, () => one("#wrong").click());
found.push(`in sight again: ${await inBoth(showsDifference)}`);
await inSide(0, () => search("n3 crashes"));
found.push(`lined up: ${areEqual(await inBoth(() => one(".row.current").getBoundingClientRect().top))}`);
found.push(location.hash);
"##;

#[test]
#[ignore = "needs chromium and node"]
fn both_sides_show_the_difference_and_move_together() {
    needs::program("node");
    let sandbox = Sandbox::new("diff-sides");
    sandbox.write("old.js", RAFT);
    sandbox.write("new.js", &examples::edited(RAFT, &[COMMITS_ANY_TERM]));
    let builds = ["--implementation=node ./old.js", "--with=node ./new.js"];
    let example = ["--show=older-term-committed-by-counting/1", "--html=both.html"];
    sandbox.wavetank(&[&["diff"][..], &builds, &example].concat()).exited(0);
    let page = sandbox.read("both.html");
    let script = |steps: &str| [include_str!("diff.js"), steps].concat();

    let mut found = finds("diff-sides", &page, &script(WALK_BOTH_SIDES), SIGHTS[0]);
    let address = found.pop().expect("the script reports the address");
    let expected = [
        "the old build; the new build",
        "commit 2; commit 3",
        "marked: 2; 3",
        "flaws: none",
        "passed, marked: 2",
        "failed, marked: 3",
        "Seen: 2 elections, 1 crash, 2 disk stalls",
        "Seen: 2 elections, 1 crash, 2 disk stalls",
        "in sight: true,true",
        "only parts scroll: true,true",
        "scrolled by 100,100",
        "at the start: true,true",
        "in sight again: true,true",
        "lined up: true",
    ];
    assert_eq!(found, expected, "{address}");

    let read = script("found.push(...await inBoth(() => happened()));");
    assert_eq!(finds_at("diff-sides", &page, &address, &read, SIGHTS[0]), ["n3 crashes"; 2]);
}
