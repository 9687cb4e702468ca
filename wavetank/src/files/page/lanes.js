// Draws one lane per server and client, with time flowing downwards and one row per trace line. Only visible rows are drawn.

const ROW_HEIGHT = 24;
/** So many rows above and below are drawn as well, so that nothing is missing while one scrolls. */
const ROWS_BEYOND = 12;
/** Quiet stretches of fewer moments are not worth folding. */
const LEAST_FOLDED = 4;
/** So many moments before and after the selected one are unfolded with it. */
const OPENED_AROUND = 12;
/** More arrows than these are drawn faintly, but for those of the present event. */
const MANY_ARROWS = 60;
/** A run with so few moments is shown whole. */
const SHORT_RUN = 60;

/** The width of the numbers of events. */
const NUMBERS_WIDTH = 48;

/** The space before a client's next wait, in rows. */
const WAIT_GAP_ROWS = 0.3;
/** The least space between the names of two clients. */
const NAME_GAP = 3;

const SVG = "http://www.w3.org/2000/svg";

/** An element with attributes and children. */
function make(name, attributes, ...children) {
  const element = name.startsWith("svg:")
    ? document.createElementNS(SVG, name.slice(4)) : document.createElement(name);
  for (const [key, value] of Object.entries(attributes || {})) {
    if (value !== null && value !== undefined && value !== false) { element.setAttribute(key, value === true ? "" : value); }
  }
  element.append(...children);
  return element;
}

/** Replaces the children of an element. If one of them had the focus, the element takes it, so that Tab continues there. */
function replaceKeepingFocus(element, ...children) {
  const hadFocus = element.contains(document.activeElement);
  element.replaceChildren(...children);
  if (hadFocus) { element.focus({ preventScroll: true }); }
}

/** What steps mean whose names do not tell it. */
const MEANINGS = {
  settle: "delivers all messages, including any they trigger",
  settle_among: "delivers messages only among these servers",
  wake: "advances time for this server only",
  stall: "stalls the server's disk after this many requests",
  recover: "heals all faults",
};

/** A text, and the meaning of the step with this name if it needs one. Stored traces may lack the name. */
function explained(text, step) {
  const meaning = MEANINGS[step];
  return meaning ? [text, make("span", { class: "meaning" }, ` ${meaning}`)] : [text];
}

/** The colour of a term, as a class. There are six, so neighbours always differ. */
function termClass(term) { return term ? `term-${term % 6}` : "term-none"; }

function counted(count, noun) { return `${count} ${noun}${count === 1 ? "" : "s"}`; }

function isWarning({ level }) { return level === "warn" || level === "error"; }

/** What has a line of its own. An annotation repeats what the other lines of its event show, if there are any. */
function withLines({ things }) {
  const events = things.filter(thing => !thing.isAnnotation || isRecovery(thing));
  return (events.length ? events : things).filter(thing => thing.lit || hasLine(thing));
}

/** What an event has sent, where nothing else is told of it. */
function sends(moment) {
  const to = new Map();
  for (const { from, message, to: receiver } of moment.sent) {
    const what = `${from} sends ${message}`;
    to.set(what, (to.get(what) || []).concat(receiver));
  }
  return Array.from(to, ([what, receivers]) => `${what} to ${Array.from(new Set(receivers)).join(", ")}`).join("; ");
}

/** Whether something happened at a moment that a reader looks for. */
function isTelling({ lit, headings, things, before, servers }, run) {
  if (lit || headings.length || things.some(isRecovery) || things.some(isDifferent)) { return true; }
  // A service shows no entries, so only its clients show its progress.
  if (run.is_service && things.some(({ client, from }) => client || number(from, "c"))) { return true; }
  // Networks are mended link by link, all at once.
  return things.some(({ kind, action }) => ["done", "halted", "preempted", "members", "warning", "violation"].includes(kind) && !(action && action.mend))
    || servers.some((server, place) => server.role !== before[place].role || server.term !== before[place].term);
}

/** The rows for the listed moments of a history. Stretches without anything telling are one row each, unless they were opened. */
function makeRows(history, isListed, isOpened) {
  const rows = [];
  const add = (moment, kind, text, thing) => {
    rows.push({ kind, moment, text, thing, lit: thing ? thing.lit : moment.lit, servers: thing ? thing.servers : moment.servers });
  };
  const stall = history.violation?.stall;
  const folds = SHORT_RUN < history.moments.length;
  let quiet = [];
  const finishQuiet = () => {
    if (folds && LEAST_FOLDED <= quiet.length) {
      const [first, last] = [quiet[0], quiet[quiet.length - 1]];
      const messages = quiet.reduce((sum, { things }) => sum + things.filter(({ from }) => from).length, 0);
      const row = { kind: "fold", moment: last, first, lit: false, servers: last.servers };
      const warnings = quiet.reduce((sum, { things }) => sum + things.filter(isWarning).length, 0);
      const counts = [[quiet.length, "event"], [messages, "message"], [warnings, "logged problem"]];
      row.text = counts.filter(([count]) => count).map(([count, noun]) => counted(count, noun)).join(", ");
      quiet.forEach(moment => { moment.row = rows.length; moment.lastRow = rows.length; });
      rows.push(row);
    } else {
      quiet.forEach(addMoment);
    }
    quiet = [];
  };
  const addMoment = moment => {
    moment.headings.forEach(heading => add(moment, heading.kind, heading.text, heading));
    moment.row = rows.length;
    withLines(moment).forEach(thing => {
      if (thing.kind !== "durable" || thing.lit || isDifferent(thing)) { add(moment, thing.kind, thing.text, thing); }
    });
    if (rows.length === moment.row) {
      const durable = moment.things.find(({ kind }) => kind === "durable");
      add(moment, "sends", moment.sent.length ? sends(moment) : durable ? durable.text : "", null);
    }
    // Annotations change servers without having a row.
    rows.at(-1).servers = moment.servers;
    moment.lastRow = rows.length - 1;
  };
  for (const moment of history.moments.filter(isListed)) {
    if (isTelling(moment, history.run) || moment === stall?.from || isOpened(moment)) {
      finishQuiet();
      addMoment(moment);
    } else {
      quiet.push(moment);
    }
  }
  finishQuiet();
  const last = history.moments[history.moments.length - 1];
  if (isListed(last)) { history.headings.forEach(heading => add(last, heading.kind, heading.text, heading)); }
  // A client's wait may begin or end at a moment that is not listed.
  for (const moment of history.moments.filter(other => !isListed(other))) {
    moment.row = history.moments[moment.place - 1]?.lastRow ?? 0;
    moment.lastRow = moment.row;
  }
  return rows;
}

/** Lanes in an element. `choose` is told which moment was clicked on. */
function makeLanes(element, history, choose) {
  // The places of the moments in the folds that were clicked on.
  const opened = new Set();
  // The last moment that had no row when it was selected. Only one is kept, or the slider would unfold the whole run.
  let revealed = null;
  // The server to which the rows are limited, or 0.
  let onlyServer = 0;
  const isListed = moment => moment === revealed || concernsServer(moment, onlyServer);
  const isOpened = ({ place }) => opened.has(place) || (revealed !== null && Math.abs(place - revealed.place) <= OPENED_AROUND);
  let rows = makeRows(history, isListed, isOpened);
  let current = history.moments[history.moments.length - 1];
  let found = [];
  const stall = history.violation?.stall;
  // Half of the room is for what is written beside the lanes.
  const room = element.clientWidth / 2 - NUMBERS_WIDTH;
  const serverWidth = Math.max(20, Math.min(64, room / (history.size + 0.4 * history.clients)));
  const clientWidth = 0.4 * serverWidth;
  const width = history.size * serverWidth + history.clients * clientWidth + 8;

  const heads = make("div", { class: "heads" });
  const canvas = make("div", { class: "canvas" });
  const drawing = make("svg:svg", { "aria-hidden": "true", width });
  const list = make("div", { class: "rows" });
  canvas.append(drawing, list);
  heads.classList.toggle("narrow", serverWidth < 28);
  element.replaceChildren(heads, canvas);
  element.classList.toggle("has-path", 0 < history.run.path.length);
  element.style.setProperty("--lanes-width", `${width}px`);

  /** The middle of the lane of a server or client. */
  function x(name) {
    const server = number(name, "n");
    return server ? (server - 0.5) * serverWidth : history.size * serverWidth + (number(name, "c") - 0.5) * clientWidth;
  }
  const y = row => (row + 0.5) * ROW_HEIGHT;

  for (let server = 1; server <= history.size; server += 1) {
    heads.append(make("span", { style: `left: ${x(`n${server}`)}px` }, `n${server}`));
  }
  const addClient = (left, name) => heads.append(make("span", { style: `left: ${left}px`, class: "client" }, name));
  for (let client = 1; client <= history.clients; client += 1) { addClient(x(`c${client}`), `c${client}`); }
  // The width of a name depends on the font, so it is measured. The last name is the longest.
  const clientNames = heads.querySelectorAll(".client");
  if (1 < history.clients && clientWidth < heads.lastChild.offsetWidth + NAME_GAP) {
    clientNames.forEach(name => name.remove());
    addClient((x("c1") + x(`c${history.clients}`)) / 2, `c1–${history.clients}`);
  }

  const signs = (history.run.is_service ? "★ leader" : "★ leader, ? candidate, color: term")
    + (history.run.path.length ? ", red edge: leads up to the violation" : "");
  // The interval may begin far above the visible rows, so its label stays at the top.
  const stallSign = stall ? [make("mark", {}, `shaded: ${stall.words}, `, link(stall.from, `from event ${stall.event}`)), " "] : [];
  heads.append(make("div", { class: "signs", title: signs }, ...stallSign, signs));

  /** The lane of a server between two rows, and where it becomes something else, badges that say what. */
  function lane(id, from, to) {
    const lines = [];
    const badges = [];
    const middle = x(`n${id}`);
    const stateAt = row => (row < 0 ? history.moments[0].before : rows[row].servers)[id - 1];
    const look = ({ status, role, term }) => `${status} ${role} ${term}`;
    let start = from;
    const finish = (end, state) => {
      const top = start === 0 ? 0 : y(start) - ROW_HEIGHT;
      lines.push(make("svg:line", {
        class: `lane ${state.status} ${state.role} ${termClass(state.term)}`,
        x1: middle, x2: middle, y1: Math.max(0, top), y2: y(end) - ROW_HEIGHT,
      }));
    };
    for (let row = from; row <= to; row += 1) {
      const [before, now] = [stateAt(row - 1), stateAt(row)];
      if (look(before) !== look(now)) {
        finish(row + 1, before);
        start = row + 1;
        badges.push(...badge(now, middle, y(row)));
      }
    }
    finish(to + 2, stateAt(to));
    return { lines, badges };
  }

  /** What a server has become, on its lane: its term, with a star if it leads and a question mark if it campaigns. */
  function badge({ status, role, term }, middle, height) {
    const marks = { leader: " ★", candidate: " ?", "pre-candidate": " ??" };
    const words = { off: "off", crashed: "off", starting: "on", running: role ? "★" : "on", halted: "halted", ended: "ended", paused: "paused" };
    const text = words[status] || `t${term}${marks[role] || ""}`;
    const half = text.length * 3.6 + 5;
    const box = { x: middle - half, y: height - 8, width: 2 * half, height: 16, rx: 8 };
    return [
      make("svg:rect", { class: `badge ${status} ${role} ${termClass(term)}`, ...box }),
      make("svg:text", { class: `badge-text ${status}`, x: middle, y: height + 4 }, text),
    ];
  }

  /** A message as an arrow, from where it was sent to where it arrived or was lost. */
  function arrow(message) {
    const { sentIn: sent, moment: arrived } = message;
    const [x1, x2, y1] = [x(message.from), x(message.to), y(sent.lastRow)];
    const arrival = rowOf(message, arrived);
    const lost = message.kind === "lost";
    const isCurrent = arrived === current || sent === current;
    // What is lost does not reach its receiver.
    const part = lost ? 0.7 : 1 - 7 / Math.max(14, Math.hypot(x2 - x1, y(arrival) - y1));
    const [endX, endY] = [x1 + (x2 - x1) * part, y1 + (y(arrival) - y1) * part];
    const kind = [lost && "lost", message.lit && "lit", isCurrent && "current", termClass(message.term)].filter(Boolean).join(" ");
    const line = make("svg:line", { class: `arrow ${kind}`, x1, y1, x2: endX, y2: endY });
    if (lost) {
      const cross = `M${endX - 4} ${endY - 4}l8 8m0 -8l-8 8`;
      return [line, make("svg:path", { class: `cross ${kind}`, d: cross })];
    }
    const angle = Math.atan2(endY - y1, endX - x1) * 180 / Math.PI;
    const transform = `translate(${endX} ${endY}) rotate(${angle})`;
    return [line, make("svg:path", { class: `head ${kind}`, d: "M0 0l-9 -4.5v9z", transform })];
  }

  function rowOf(thing, moment) {
    for (let row = moment.row; row <= moment.lastRow; row += 1) {
      if (rows[row].thing === thing) { return row; }
    }
    return moment.row;
  }

  function drawRow(row, place) {
    const { kind, moment, text, lit } = row;
    const isFold = kind === "fold";
    const holds = other => (isFold ? row.first.place : moment.place) <= other.place && other.place <= moment.place;
    const isFound = isFold ? found.some(holds) : found.includes(moment);
    const isStalled = stall && stall.from.row <= place && place <= stall.until.lastRow;
    const differs = row.thing && isDifferent(row.thing);
    const plainContent = kind === "step" ? explained(text, row.thing.step) : [text];
    const content = isFold ? [`⋯ ${text}: expand`] : differs ? markedText(row.thing) : plainContent;
    const classes = [
      "row", kind, row.thing?.level, lit && "lit", differs && "different",
      isStalled && "stalled", !isHeading(row) && holds(current) && "current", isFound && "found",
    ];
    return make("div", {
      class: classes.filter(Boolean).join(" "),
      style: `top: ${place * ROW_HEIGHT}px`,
      title: text,
      "data-place": moment.place,
      "data-fold": isFold ? place : null,
    },
    make("span", { class: "number" }, place === moment.row && !isFold ? moment.event : ""),
    make("span", { class: "text" }, ...content));
  }

  /** The lanes of the clients, with a bar where one waits for an answer. */
  function clientLanes(from, to) {
    const lines = [];
    const add = (client, attributes, top, bottom) => {
      const middle = x(client);
      lines.push(make("svg:line", { ...attributes, x1: middle, x2: middle, y1: y(top), y2: y(bottom) }));
    };
    for (let client = 1; client <= history.clients; client += 1) {
      add(`c${client}`, { class: "lane of-client" }, from - 0.5, to + 0.5);
    }
    for (const { client, from: asked, to: answered } of history.waits) {
      // Without a gap, two waits in a row would look like one.
      const gap = answered?.sent.some(({ from: sender }) => sender === client) ? WAIT_GAP_ROWS : 0;
      const [top, bottom] = [asked.lastRow, answered ? answered.row - gap : rows.length];
      if (top <= to && from <= bottom && top < bottom) {
        const attributes = { class: "wait", "stroke-width": Math.min(6, clientWidth / 2) };
        add(client, attributes, Math.max(top, from - 1), Math.min(bottom, to + 1));
      }
    }
    return lines;
  }

  /** A frame around the lane of the server that makes no progress, for as long as that lasts. */
  function stallFrame({ server, from, until }) {
    const half = Math.min(14, serverWidth / 2);
    const height = (until.lastRow + 1 - from.row) * ROW_HEIGHT - 4;
    return make("svg:rect", { class: "stall", x: x(`n${server}`) - half, y: from.row * ROW_HEIGHT + 2, width: 2 * half, height, rx: 5 });
  }

  /** The messages that are under way between two rows. */
  function arrows(from, to) {
    const inSight = ({ sentIn: sent, moment: arrived }) => {
      if (!isListed(sent) || !isListed(arrived)) { return false; }
      const folded = sent.row === arrived.row && rows[sent.row].kind === "fold";
      return !folded && sent.lastRow <= to && from <= arrived.lastRow;
    };
    // Of arrows that begin and end at the same places, because they come from or go to a fold, one is enough.
    const different = new Map();
    for (const message of history.messages.filter(inSight)) {
      const { from: sender, to: receiver, sentIn, moment, kind, lit } = message;
      different.set(`${sender} ${sentIn.lastRow} ${receiver} ${rowOf(message, moment)} ${kind} ${lit}`, message);
    }
    return Array.from(different.values()).sort((one, other) => Number(one.lit) - Number(other.lit));
  }

  function draw() {
    const from = Math.max(0, Math.floor(element.scrollTop / ROW_HEIGHT) - ROWS_BEYOND);
    const end = Math.ceil((element.scrollTop + element.clientHeight) / ROW_HEIGHT);
    const to = Math.min(rows.length - 1, end + ROWS_BEYOND);
    canvas.style.height = `${rows.length * ROW_HEIGHT}px`;
    drawing.setAttribute("height", rows.length * ROW_HEIGHT);
    const servers = Array.from({ length: history.size }, (_, place) => lane(place + 1, from, to));
    const messages = arrows(from, to);
    drawing.classList.toggle("dense", MANY_ARROWS < messages.length);
    drawing.replaceChildren(
      ...stall ? [stallFrame(stall)] : [],
      ...clientLanes(from, to),
      ...servers.flatMap(({ lines }) => lines),
      ...messages.flatMap(arrow),
      ...servers.flatMap(({ badges }) => badges),
    );
    list.replaceChildren(...rows.slice(from, to + 1).map((row, place) => drawRow(row, from + place)));
  }

  function arrangeRows() { rows = makeRows(history, isListed, isOpened); }

  function open({ first, moment: last }) {
    for (let place = first.place; place <= last.place; place += 1) { opened.add(place); }
    arrangeRows();
  }

  let isDue = false;
  function drawSoon() {
    if (!isDue) {
      isDue = true;
      requestAnimationFrame(() => { isDue = false; draw(); });
    }
  }

  element.onscroll = drawSoon;
  list.onclick = event => {
    const row = event.target.closest(".row");
    if (row && row.dataset.fold) {
      const fold = rows[row.dataset.fold];
      open(fold);
      choose(fold.first);
    } else if (row) {
      choose(history.moments[row.dataset.place]);
    }
  };

  return {
    /** Shows a moment; where it is folded away, the fold is opened if that is wanted. */
    show(moment, opens) {
      current = moment;
      if (!isListed(moment) || (opens && rows[moment.row].kind === "fold")) {
        revealed = moment;
        arrangeRows();
      }
      const [top, bottom] = [moment.row - 2, moment.lastRow + 3].map(row => row * ROW_HEIGHT);
      const height = element.clientHeight - heads.offsetHeight;
      if (top < element.scrollTop || element.scrollTop + height < bottom) {
        canvas.style.height = `${rows.length * ROW_HEIGHT}px`;
        element.scrollTop = top - height / 2;
      }
      draw();
    },
    /** The moment of the next row, or of the one before. */
    beside(moment, step) {
      let row = step < 0 ? moment.row - 1 : moment.lastRow + 1;
      while (rows[row] && rows[row].moment === moment) { row += step; }
      return rows[row] ? rows[row].moment : moment;
    },
    /** Lists only the moments that concern a server, or all if it is 0. The next `show` draws them. */
    limitTo(server) {
      onlyServer = server;
      revealed = null;
      arrangeRows();
    },
    /** Marks the moments that were looked for. */
    mark(moments) {
      found = moments;
      draw();
    },
    draw,
  };
}
