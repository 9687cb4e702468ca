// Renders the overview table for a report with multiple runs. Failures are listed first so that they are not overlooked.

/**
 * A run, as far as the table shows it.
 * @typedef {object} Listed
 * @property {string} name
 * @property {"pass" | "fail" | "inconclusive"} verdict
 * @property {{chapter: string, result: string, reason: string}} row
 * @property {object[]} trace
 */

/**
 * The row of a run. Its name leads to its events, if it has any.
 * @param {Listed} run
 * @param {number} number which run of the page it is, from 1
 * @returns {Element}
 */
function tableRow(run, number) {
  const name = run.trace.length ? make("a", { href: `#run=${number}` }, run.name) : run.name;
  const result = make("span", { class: `verdict ${run.verdict}` }, run.row.result);
  return make("tr", {}, make("td", {}, result), make("td", {}, name, make("div", { class: "reason" }, run.row.reason)));
}

/**
 * How many runs had which result, and a row for each.
 * @param {Listed[]} listed
 * @returns {Element[]}
 */
function makeTable(listed) {
  /** @type {Map<string, Element[]>} */
  const chapters = new Map([["failures", []]]);
  /** @type {Map<string, number>} */
  const counts = new Map([["failed", 0], ["passed", 0]]);
  listed.forEach((run, place) => {
    const fails = run.verdict === "fail";
    const chapter = fails ? "failures" : run.row.chapter;
    const result = fails ? "failed" : run.row.result;
    chapters.set(chapter, [...chapters.get(chapter) || [], tableRow(run, place + 1)]);
    counts.set(result, (counts.get(result) || 0) + 1);
  });
  const worst = ["fail", "inconclusive"].find(verdict => listed.some(run => run.verdict === verdict)) || "pass";
  const sum = Array.from(counts, ([result, count]) => `${count} ${result}`).join(", ");
  const bodies = Array.from(chapters).filter(([, rows]) => rows.length).map(([chapter, rows]) =>
    make("tbody", {}, make("tr", {}, make("th", { colspan: 2, scope: "rowgroup" }, chapter)), ...rows));
  return [make("p", {}, make("span", { id: "sum", class: `verdict ${worst}` }, sum)), make("table", {}, ...bodies)];
}

