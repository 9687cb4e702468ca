// Walks through the page of a run as a reader does, and tells what shows.
const found = [];
const one = selector => document.querySelector(selector);
const all = selector => Array.from(document.querySelectorAll(selector));
const press = (key, target) => (target || document.body).dispatchEvent(new KeyboardEvent("keydown", { key, bubbles: true, cancelable: true }));
/** The moment that is shown, and whether its row is in sight. */
const here = () => {
  const row = one(".row.current").getBoundingClientRect();
  const lanes = one("#lanes").getBoundingClientRect();
  const inSight = lanes.top <= row.top && row.bottom <= lanes.bottom;
  return `${one("#detail h2").firstChild.textContent.trim()} ${inSight ? "in sight" : "out of sight"}`;
};
const server = id => one(`[data-server="${id}"]`).innerText.replace(/\s+/g, " ");

found.push(`opens at ${here()}: ${one(".row.current.violation") ? "the violation" : "something else"}`);
found.push(`says ${one("#verdict").textContent}`);
found.push(`the story ends: ${all("#story li").pop().textContent.replace(/\s+/g, " ")}`);
found.push(`n3: ${server(3)}`);
press("ArrowLeft");
found.push(`left: ${here()}`);
press("ArrowRight");
found.push(`right: ${here()}`);
press("c");
found.push(`cause: ${here()}`);
press("c");
found.push(`its cause: ${here()}`);
press("Home");
found.push(`home: ${here()}`);
one("#slider").value = 3;
one("#slider").dispatchEvent(new Event("input"));
found.push(`slider: ${here()}`);
const row = all(".row.message").find(({ innerText }) => innerText.includes("RequestVote"));
// In a narrow window, the lanes end below the first screen.
one("#lanes").scrollIntoView({ block: "nearest" });
const box = row.querySelector(".text").getBoundingClientRect();
document.elementFromPoint(box.left + 20, box.top + box.height / 2).click();
found.push(`click: ${here()}, at ${location.hash}`);
found.push(`changed: ${all("#servers .new").map(({ innerText }) => innerText.trim()).join(", ")}`);
press("/");
found.push(`search has the focus: ${document.activeElement.id === "search"}`);
one("#search").value = "t1 n2";
one("#search").dispatchEvent(new Event("input"));
press("Enter", one("#search"));
found.push(`found: ${one("#hits").textContent}, ${here()}`);
one("#copy").click();
found.push(`copied: ${one("#copied").value.replace(/\n/g, "⏎")}`);

found.push(`too faint: ${faint()}`);
found.push(`too wide: ${innerWidth < document.documentElement.scrollWidth}`);
tell(found);
