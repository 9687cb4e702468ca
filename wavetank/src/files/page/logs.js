// An immutable log, as the trace knows it at one moment.
//
// A run may have as many versions of a log as the log has entries. So versions share one array, which only ever grows.
// A version owns the indexes after `base.index` up to `last`, and `stored[0]` is the entry after the index `offset`.

const NOTHING = { index: 0, term: 0 };

/** The name that traces give a client's request. */
function requestName({ client, sequence }) { return `c${client} #${sequence}`; }

function emptyLog(base = NOTHING) { return { base, last: base.index, offset: base.index, stored: [] }; }

/** The entry at an index, unless it is in the snapshot or beyond the end. */
function entryAt({ base, last, offset, stored }, index) {
  return base.index < index && index <= last ? stored[index - offset - 1] : undefined;
}

/** The log that follows `base`, keeps the entries up to the index `kept`, and then has the added ones. */
function changedLog(log, base, kept, added) {
  const keepsAny = base.index < kept && log.base.index <= base.index && base.index < log.last;
  const end = keepsAny ? Math.min(kept, log.last) : base.index;
  let { offset, stored } = keepsAny ? log : emptyLog(base);
  if (added.length && end < offset + stored.length) {
    // Other versions still need the entries that these replace.
    [offset, stored] = [base.index, stored.slice(base.index - offset, end - offset)];
  }
  for (const entry of added) { stored.push(entry); }
  return { base, last: end + added.length, offset, stored };
}

/** The last index up to which a power loss would leave a log as it is. */
function durableIndex(log, disk) {
  let index = Math.max(log.base.index, Math.min(log.last, disk.base.index));
  while (index < log.last && entryAt(log, index + 1).term === entryAt(disk, index + 1)?.term) { index += 1; }
  return index;
}
