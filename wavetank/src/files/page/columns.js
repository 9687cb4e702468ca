// Chooses the columns of the grid of logs. A column is `{ from, to }`, and is a fold if it has several indexes.
//
// The columns fit the width, so a long log needs no more elements than a short one.

/** The least widths of a column: with a fold or a snapshot, with a command, and with only a term. */
const FOLD_WIDTH = 68;
const COMMAND_WIDTH = 62;
const TERM_WIDTH = 56;
const DIGIT_WIDTH = 7;
/** Columns grow up to this width if there is room. */
const WIDEST_COLUMN = 104;

/** Splits the indexes into the longest stretches in which no row changes its look. Each pinned index stands alone. */
function equalStretches(rows, pinned) {
  const ends = new Set(pinned.flatMap(index => [index - 1, index]));
  const addTerms = log => {
    for (let index = log.base.index + 1; index <= log.last; index += 1) {
      if (entryAt(log, index).term !== entryAt(log, index + 1)?.term) { ends.add(index); }
    }
  };
  for (const { log, commit, durable, before } of rows) {
    ends.add(log.base.index).add(Math.min(commit, log.last)).add(durable);
    addTerms(log);
    if (before.log !== log) { addTerms(before.log); }
  }
  const sorted = Array.from(ends).filter(index => 0 < index).sort((one, other) => one - other);
  return sorted.map((to, place) => ({ from: (sorted[place - 1] ?? 0) + 1, to }));
}

function columnName({ from, to }) { return from === to ? String(from) : `${from}–${to}`; }

/** Widens columns from their `least` width towards the `wanted` one. Those that lack little are served first. */
function widenColumns(columns, room, least, wanted) {
  const widths = new Map(columns.map(column => [column, least(column)]));
  const lack = column => wanted(column) - least(column);
  let spare = Math.max(0, room - totalWidth(columns, least));
  for (const column of columns.toSorted((one, other) => lack(one) - lack(other))) {
    const added = Math.min(spare, lack(column));
    widths.set(column, least(column) + added);
    spare -= added;
  }
  return widths;
}

function totalWidth(columns, width) { return columns.reduce((sum, column) => sum + width(column), 0); }

/**
 * Chooses columns that fit into `room` pixels, and gives each its width. The pinned indexes are never folded.
 * `commandWidth` gives the width that the commands at an index need.
 */
function chooseColumns(rows, pinned, room, leastWidth, commandWidth) {
  const bases = rows.map(({ log }) => log.base.index);
  const width = column => Math.max(
    column.from < column.to || (column.from === 1 && bases.some(Boolean)) ? FOLD_WIDTH : leastWidth,
    columnName(column).length * DIGIT_WIDTH + 8,
  );
  const wholeWidth = column => column.from < column.to ? width(column) : Math.max(width(column), commandWidth(column.from));
  const isPinned = ({ from, to }) => from === to && pinned.includes(from);
  const isAgreed = ({ to }) => new Set(rows.flatMap(({ log }) => entryAt(log, to)?.term ?? [])).size <= 1
    && rows.some(({ commit }) => to <= commit);
  const endsLog = ({ to }) => rows.some(({ log }) => log.last === to);
  let columns = equalStretches(rows, pinned);

  // If even the stretches are too many, old ones are joined. What tells the logs apart is given up last, and never for
  // the sake of a command.
  const areAgreed = (left, right) => isAgreed(left) && isAgreed(right) && !endsLog(left);
  const joinRules = [
    { mayJoin: (left, right) => areAgreed(left, right) && !bases.includes(left.to), needed: wholeWidth },
    { mayJoin: areAgreed, needed: width },
    { mayJoin: left => !endsLog(left), needed: width },
    { mayJoin: () => true, needed: width },
  ];
  for (const { mayJoin, needed } of joinRules) {
    let excess = totalWidth(columns, needed) - room;
    columns = columns.reduce((joined, column) => {
      const last = joined.at(-1);
      if (0 < excess && last && !isPinned(last) && !isPinned(column) && mayJoin(last, column)) {
        const both = { from: last.from, to: column.to };
        excess -= needed(last) + needed(column) - needed(both);
        joined[joined.length - 1] = both;
      } else {
        joined.push(column);
      }
      return joined;
    }, []);
  }

  // The remaining room goes to the entries nearest to a pinned index or to the end of a log.
  const anchors = pinned.concat(rows.map(({ log }) => log.last).filter(Boolean));
  const distance = index => anchors.reduce((least, anchor) => Math.min(least, Math.abs(anchor - index)), Infinity);
  const hasEntries = index => rows.some(({ log, before }) => entryAt(log, index) || entryAt(before.log, index));
  const unfolded = ({ from, to }, index) => [{ from, to: index - 1 }, { from: index, to: index }, { from: index + 1, to }]
    .filter(column => column.from <= column.to);
  for (;;) {
    const edges = columns.filter(({ from, to }) => from < to).flatMap(fold => [fold.from, fold.to].map(index => ({ fold, index })));
    const [next] = edges.filter(({ index }) => hasEntries(index))
      .sort((one, other) => distance(one.index) - distance(other.index) || other.index - one.index);
    if (!next) { break; }
    const wider = columns.flatMap(column => column === next.fold ? unfolded(column, next.index) : [column]);
    // The newest entry is worth a column even if a command then has to be shortened.
    const needed = next.index === columns.at(-1).to ? width : wholeWidth;
    if (room < totalWidth(wider, needed)) { break; }
    columns = wider;
  }
  const widths = widenColumns(columns, room, width, wholeWidth);
  const spare = Math.max(0, Math.floor((room - totalWidth(columns, wholeWidth)) / columns.length));
  const widest = leastWidth === TERM_WIDTH ? FOLD_WIDTH : WIDEST_COLUMN;
  const grown = needed => Math.max(needed, Math.min(widest, needed + spare));
  return columns.map(column => ({ ...column, width: grown(widths.get(column)) }));
}
