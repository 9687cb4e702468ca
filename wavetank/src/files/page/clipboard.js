// Copies commands and scenarios to the clipboard, and reports the result beside the button.

/** Counts the copies, so that the result of an outdated one is not reported. */
let latestCopy = 0;

/** Removes the last report, once it no longer describes what its button would copy. */
function forgetCopy() {
  latestCopy += 1;
  document.querySelectorAll(".copy-status").forEach(status => status.replaceChildren());
}

/**
 * @param {string} text
 * @param {Element} status
 * @param {() => void} select selects the text on the page, for a browser that does not let a local file copy
 */
async function copyText(text, status, select) {
  forgetCopy();
  const thisCopy = latestCopy;
  try {
    await navigator.clipboard.writeText(text);
    if (thisCopy === latestCopy) { status.textContent = "Copied."; }
  } catch {
    if (thisCopy === latestCopy) {
      select();
      status.textContent = "Press Ctrl+C to copy.";
    }
  }
}
