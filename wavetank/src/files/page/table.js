// Renders the overview table for a report with multiple runs. Failures are listed first so that they are not overlooked.

/**
 * A run, as far as the table shows it.
 * @typedef {object} Listed
 * @property {string} name
 * @property {"pass" | "fail" | "inconclusive"} verdict
 * @property {{chapter: string, id: string | null, result: string, meaning: string | null, reason: string}} row
 * @property {object[]} trace
 */

/** @type {(run: Listed) => Element} */
const resultTag = ({ verdict, row }) => make("span", { class: `verdict ${verdict}` }, row.result);

/** @type {(run: Listed) => Element | string} */
const runId = ({ row }) => row.id ? make("code", { class: "id" }, row.id) : "";

/**
 * The name of a run, which leads to its events if it has any.
 * @param {Listed} run
 * @param {number} place its position among the runs of the page
 */
function runLink({ name, trace }, place) {
  return trace.length ? make("a", { href: `#run=${place + 1}` }, name) : name;
}

/**
 * A line for each result among these runs that needs an explanation.
 * @param {Listed[]} listed
 */
function resultLegend(listed) {
  const lines = new Set(listed.filter(({ row }) => row.meaning).map(({ row }) => `${row.result}: ${row.meaning}`));
  return Array.from(lines, line => make("p", { class: "meaning" }, line));
}

/**
 * @param {Listed} run
 * @param {number} place its position among the runs of the page
 */
function tableRow(run, place) {
  const reason = make("div", { class: "reason" }, run.row.reason);
  return make("tr", {}, make("td", {}, resultTag(run)), make("td", {}, runLink(run, place), " ", runId(run), reason));
}

/** Reduces a text so that "prevote", "PreVote", "pre-vote" and "pre_vote" are the same. */
function comparable(text) { return text.toLowerCase().replace(/[-_]/g, ""); }

/** The words of a query, and its phrases in quotes. A row must have them all, in any order. */
function filterTerms(query) {
  const terms = comparable(query).match(/"[^"]*"?|[^\s"]+/g) ?? [];
  return terms.map(term => term.replaceAll('"', ""));
}

/**
 * A field that hides the rows that do not match it, and the chapters without a match.
 * @param {Element[]} bodies each begins with its heading
 * @param {Map<Element, Listed>} runOfRow
 */
function tableFilter(bodies, runOfRow) {
  const field = make("input", { id: "filter", type: "search", placeholder: 'Filter: "not reached" snapshot', "aria-label": "filter the table" });
  const matches = make("span", { id: "matches", class: "meaning", role: "status" });
  field.oninput = () => {
    const terms = filterTerms(field.value);
    for (const [element, { name, row }] of runOfRow) {
      const text = comparable([row.result, row.chapter, row.id ?? "", name, row.reason].join("\n"));
      element.hidden = !terms.every(term => text.includes(term));
    }
    const isMatch = element => runOfRow.has(element) && !element.hidden;
    bodies.forEach(body => { body.hidden = !Array.from(body.rows).some(isMatch); });
    const count = Array.from(runOfRow.keys()).filter(isMatch).length;
    matches.textContent = terms.length ? `${count} of ${runOfRow.size}` : "";
  };
  return make("p", {}, field, " ", matches);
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
  /** @type {Map<Element, Listed>} */
  const runOfRow = new Map();
  listed.forEach((run, place) => {
    const fails = run.verdict === "fail";
    const chapter = fails ? "failures" : run.row.chapter;
    const result = fails ? "failed" : run.row.result;
    const element = tableRow(run, place);
    runOfRow.set(element, run);
    chapters.set(chapter, [...chapters.get(chapter) || [], element]);
    counts.set(result, (counts.get(result) || 0) + 1);
  });
  const worst = ["fail", "inconclusive"].find(verdict => listed.some(run => run.verdict === verdict)) || "pass";
  const sum = Array.from(counts, ([result, count]) => `${count} ${result}`).join(", ");
  const bodies = Array.from(chapters).filter(([, rows]) => rows.length).map(([chapter, rows]) =>
    make("tbody", {}, make("tr", {}, make("th", { colspan: 2, scope: "rowgroup" }, chapter)), ...rows));
  return [
    make("p", {}, make("span", { id: "sum", class: `verdict ${worst}` }, sum)),
    ...resultLegend(listed),
    tableFilter(bodies, runOfRow),
    make("table", {}, ...bodies),
  ];
}
