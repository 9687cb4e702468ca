// What the tests of the strip and of services do on a page.
const one = selector => document.querySelector(selector);
const all = selector => Array.from(document.querySelectorAll(selector));
const text = selector => all(selector).map(({ innerText }) => innerText.replace(/\s+/g, " ").trim()).join("; ");
const press = (key, target = document.body) => target.dispatchEvent(new KeyboardEvent("keydown", { key, bubbles: true }));
/** Clicks on the strip, at a share of the width that some shapes cover. */
const click = (selector, share = 0.5) => {
  one("#strip").scrollIntoView();
  const { left, top, width, height } = one(`#strip ${selector}`).getBoundingClientRect();
  const [clientX, clientY] = [left + share * width, top + height / 2];
  document.elementFromPoint(clientX, clientY).dispatchEvent(new MouseEvent("click", { clientX, clientY, bubbles: true }));
};
const isCursorAt = selector => {
  const [cursor, shape] = [".cursor", selector].map(part => one(`#strip ${part}`).getBoundingClientRect());
  return shape.left <= cursor.right && cursor.left <= shape.right;
};
const search = words => {
  one("#search").value = words;
  one("#search").dispatchEvent(new Event("input"));
  press("Enter", one("#search"));
};
const happened = () => text("#detail li:not(.step, .sends)");
const flaws = () => faint() + (innerWidth < document.documentElement.scrollWidth ? "too wide" : "") || "none";
