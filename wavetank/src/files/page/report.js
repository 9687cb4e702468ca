// Shows the findings of an exploration or an exam, as `command/findings.rs` defines them. Texts only ever become text nodes.

/** @typedef {{tone: string, marked: string, rest: string}} Line */

/** An item with more details than these has them collapsed. */
const OPEN_DETAILS = 10;

const LEGEND = "New means that no file of known failures lists it. Run the commands in the folder above. "
  + "n1 is a server, c1 a client, t2 a term, 1@2 the entry of term 1 at index 2, and ∅ a missing key.";

/** @type {(tone: string, text: string) => Element} */
const tag = (tone, text) => make("span", { class: `tag ${tone.toLowerCase()}` }, text);

/** @type {(text: string) => string} */
const capitalised = text => text.charAt(0).toUpperCase() + text.slice(1);

/** @type {(summary: string, ...content: (Element | string)[]) => Element} */
const collapsed = (summary, ...content) => make("details", {}, make("summary", {}, summary), ...content);

/**
 * A command with a button that copies it.
 * @param {string | null} command
 */
function commandLine(command) {
  if (!command) { return null; }
  const code = make("code", { class: "command", title: "click to select" }, command);
  const button = make("button", { type: "button", "aria-label": `Copy ${command}` }, "Copy");
  const status = make("span", { class: "copy-status", role: "status" });
  button.onclick = () => copyText(command, status, () => getSelection().selectAllChildren(code));
  return make("div", { class: "copyable" }, code, status, button);
}

/**
 * The questions that fail in one way, each with a link to its trace.
 * @param {number[]} places their positions among the runs
 * @param {Listed[]} runs
 */
function failedQuestions(places, runs) {
  if (!places.length) { return null; }
  const item = place => make("li", {}, resultTag(runs[place]), " ", runLink(runs[place], place), " ", runId(runs[place]));
  const legend = resultLegend(places.map(place => runs[place]));
  const list = some => make("ul", { class: "questions" }, ...some.map(item));
  // One bug may stop most questions, which would push the command off the screen.
  const further = places.slice(OPEN_DETAILS);
  const more = further.length ? collapsed(`${further.length} more`, list(further)) : "";
  return make("div", {}, list(places.slice(0, OPEN_DETAILS)), more, ...legend);
}

/** @param {{listed: string[], unlisted: number}} seeds */
function seedList({ listed, unlisted }) {
  return listed.join(", ") + (unlisted ? ` and ${unlisted.toLocaleString("en")} more` : "");
}

/**
 * A list of the facts that have a value.
 * @param {Record<string, Element | string | null>} facts
 */
function factList(facts) {
  const present = Object.entries(facts).filter(([, value]) => value);
  return make("dl", {}, ...present.flatMap(([name, value]) => [make("dt", {}, name), make("dd", {}, value)]));
}

/**
 * @param {object} failure
 * @param {number} place
 * @param {object[]} runs all runs of the page
 */
function failureCard(failure, place, runs) {
  const { name, cause, count, steps, trace } = failure;
  const lines = failure.report.flatMap(({ marked, rest }) => [make("b", {}, marked), `${rest}\n`]);
  return make("article", { class: "failure", id: `failure-${place + 1}` },
    make("h3", {}, tag("Failed", "new"), `${place + 1}. ${name}`, make("small", {}, count),
      trace ? make("a", { href: `#run=${runs.indexOf(trace) + 1}` }, "Open the trace") : ""),
    make("p", { class: "cause" }, cause),
    make("div", { class: "lines" }, failure.evidence.join("\n")),
    factList({
      "Questions": failedQuestions(failure.questions, runs),
      "Seeds": seedList(failure.seeds),
      "Invariant": failure.invariant,
      "Required faults": failure.needs.join("; "),
      "Settings": failure.settings,
      "Steps": steps.length ? make("ol", {}, ...steps.map(step => make("li", {}, step))) : "see the full report",
      "Reproduce": commandLine(failure.command),
      "Unshrunk seed": commandLine(failure.seed_command),
      "Trace": trace ? null : "not included: add --html trace.html to the command",
    }),
    collapsed("Full report", make("pre", {}, ...lines, `signature: ${failure.signature}`)));
}

/** @param {{status: Line, reason: string, example: string | null, command: string | null}} known */
function knownCard({ status, reason, example, command }) {
  return make("article", { class: "known" },
    make("h3", {}, tag(status.tone, status.marked.trim()), status.rest),
    factList({ "Example": example, "Accepted because": reason, "Unshrunk seed": commandLine(command) }));
}

/**
 * The questions that have no result for one reason.
 * @param {{text: string, questions: {place: number, variant: string | null}[]}} reason
 * @param {Listed[]} runs
 */
function reasonGroup({ text, questions }, runs) {
  const item = ({ place, variant }) => {
    const run = runs[place];
    // The page has the trace of only one variant of each question.
    const name = variant ? `${run.name} (${variant})` : runLink(run, place);
    return make("li", {}, name, " ", runId(run));
  };
  const heading = make("p", {}, make("b", {}, text), ` (${questions.length})`);
  return make("div", { class: "same-reason" }, heading, make("ul", {}, ...questions.map(item)));
}

/**
 * @param {{text: string, details: string[], reasons: object[]}[]} items
 * @param {Listed[]} runs
 */
function itemList(items, runs) {
  const entry = ({ text, details, reasons }) => {
    if (reasons.length) { return make("li", {}, collapsed(text, ...reasons.map(reason => reasonGroup(reason, runs)))); }
    const more = make("div", { class: "lines" }, details.join("\n").trimEnd());
    return make("li", {}, ...OPEN_DETAILS < details.length ? [collapsed(text, more)] : [text, more]);
  };
  return items.length ? [make("ul", {}, ...items.map(entry))] : [];
}

/** @param {{heading: string, columns: string[], rows: object[], lines: string[]}} section */
function testedSection({ heading, columns, rows, lines }) {
  if (!rows.length && !lines.length) { return make("p", {}, capitalised(heading)); }
  const row = ({ name, counts, meaning, seed }) => make("tr", { class: counts.at(-1) ? null : "idle" },
    make("td", {}, name, make("div", { class: "meaning" }, meaning ?? "")),
    ...counts.map(count => make("td", {}, count.toLocaleString("en"))),
    make("td", {}, seed ?? ""));
  const table = make("table", {}, make("tr", {}, ...[...columns, "first seed"].map(column => make("th", {}, column))), ...rows.map(row));
  return collapsed(capitalised(heading), rows.length ? table : "", make("div", { class: "lines" }, lines.join("\n")));
}

/**
 * One row for each new failure, if their cards do not fit on a screen.
 * @param {{name: string, cause: string, count: string}[]} failures
 */
function failureIndex(failures) {
  const row = ({ name, cause, count }, place) => make("tr", {},
    make("td", {}, make("a", { href: `#failure-${place + 1}` }, `${place + 1}. ${name}`), " ", make("span", { class: "meaning" }, cause)),
    make("td", {}, count));
  const order = "Start with the first: the most direct and frequent come first. Several may share one bug, which may be a known one.";
  return 1 < failures.length ? [make("p", { class: "meaning" }, order), make("table", {}, ...failures.map(row))] : [];
}

/**
 * @param {{headline: string, origin: string | null, findings: object}} report
 * @param {object[]} runs all runs of the page
 * @returns {(Element | string)[]}
 */
function makeReport({ headline, origin, findings }, runs) {
  const { verdict, objection, failures, unlisted_failures: unlisted, known, untested } = findings;
  const warnings = findings.warnings.map(text => ({ text, details: [], reasons: [] })).concat(findings.notices);
  const cards = failures.map((failure, place) => failureCard(failure, place, runs));
  if (unlisted) { cards.push(make("p", {}, `The output of the command lists ${unlisted} more.`)); }
  const sections = [
    ["new", `New failures (${failures.length + unlisted})`, cards.length ? [make("p", { class: "meaning" }, LEGEND), ...failureIndex(failures), ...cards] : []],
    ["known", "Known failures", known.map(knownCard)],
    ["simulated", "Simulated", findings.simulated.map(line => make("p", {}, capitalised(line.trim())))],
    ["untested", "Not tested", itemList(untested, runs)],
    ["warnings", `Warnings and notes (${warnings.length})`, itemList(warnings, runs)],
    ["tested", "Tested", [...findings.tested.map(testedSection), ...findings.figures.map(line => make("p", { class: "meaning" }, line))]],
  ].filter(([, , content]) => content.length);
  const links = sections.map(([id, heading]) => make("a", { href: `#${id}` }, heading));
  if (runs.some(({ row }) => row)) { links.push(make("a", { href: "#table" }, "All questions")); }
  return [
    make("p", { id: "headline" }, tag(verdict.tone, verdict.marked), capitalised(headline)),
    make("p", {}, capitalised(verdict.marked + verdict.rest)),
    make("p", {}, capitalised(findings.scope.join("; "))),
    make("p", { class: "meaning" }, origin ? `From ${origin}` : ""),
    make("p", { class: "cause" }, objection ?? ""),
    make("nav", {}, ...links),
    ...sections.map(([id, heading, content]) => make("section", { id }, make("h2", {}, heading), ...content)),
    make("footer", {}, "Each seed determines one random run. A pass does not prove that there is no bug."),
  ];
}
