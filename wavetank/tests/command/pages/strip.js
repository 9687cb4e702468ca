// What the tests do on a page.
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
/** Sets the value of a control, as a reader does. */
const enter = (selector, value) => {
  one(selector).value = value;
  ["input", "change"].forEach(type => one(selector).dispatchEvent(new Event(type)));
};
/** Clicks on a link within the page, and waits until the page has followed it. */
const followLink = link => new Promise(done => {
  addEventListener("hashchange", done, { once: true });
  link.click();
});
/** Replaces the clipboard, which a page in a frame may not use, by the list that is returned. */
const fakeClipboard = () => {
  const copies = [];
  Object.defineProperty(navigator, "clipboard", { value: { writeText: async copy => { copies.push(copy); } } });
  return copies;
};
const nextTask = () => new Promise(done => setTimeout(done));
const happened = () => text("#detail li:not(.step, .sends)");
const flaws = () => faint() + (innerWidth < document.documentElement.scrollWidth ? "too wide" : "") || "none";
