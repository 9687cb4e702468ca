// Finds the first lines in which two runs differ, and marks the words that differ in them.

function firstLine(text) { return text.split("\n")[0]; }

/** The position of the first item in which two lists differ, or -1 if they are equal. */
function firstMismatch(one, other) {
  const longer = one.length < other.length ? other : one;
  return longer.findIndex((_, place) => one[place] !== other[place]);
}

/** A text, with a mark around each part that the other text does not have in the same place. */
function withMarks(text, otherText) {
  // The spaces count as words, so that the words add up to the text.
  const [words, otherWords] = [text, otherText].map(whole => whole.split(/(\s+)/));
  const mark = part => make("mark", {}, part);
  if (words.length === otherWords.length) {
    return words.map((word, place) => word === otherWords[place] ? word : mark(word));
  }
  const start = firstMismatch(words, otherWords);
  const equalAtEnd = firstMismatch(words.slice(start).reverse(), otherWords.slice(start).reverse());
  const end = words.length - equalAtEnd;
  return [words.slice(0, start).join(""), mark(words.slice(start, end).join("")), words.slice(end).join("")];
}

/** The lines of a run that may show how it differs. What a Raft logs may differ between equal runs. */
function comparedLines({ trace, opens_at: opensAt, own_verdict: ownVerdict }) {
  const lines = trace.filter(thing => opensAt <= thing.event && hasLine(thing) && !isHeading(thing) && thing.kind !== "logged");
  // Unless the messages are verdicts, they describe the event at which the page opens. Later lines would distract from it.
  return ownVerdict ? lines : lines.filter(({ event }) => event === lines[0].event);
}

/** The first line of each run that the other one does not have. A line is undefined if its run has no more lines. */
function differentLines(runs) {
  const lines = runs.map(comparedLines);
  const place = firstMismatch(...lines.map(things => things.map(({ text }) => text)));
  return lines.map(things => things[place]);
}

/** A line of text for each run that names the difference. */
function differenceInWords(runs) {
  const lines = differentLines(runs);
  if (runs[0].own_verdict && lines.some(Boolean)) {
    return lines.map(line => line ? firstLine(line.text) : "the run ends here");
  }
  const messages = runs.map(({ message }) => message.split("\n"));
  const place = Math.max(0, firstMismatch(...messages));
  return messages.map(message => message[place] ?? "nothing");
}

/** Gives the first different line of each run its `otherText`, against which it is marked. */
function noteDifference(runs) {
  const lines = differentLines(runs);
  lines.forEach((line, place) => {
    if (line) { line.otherText = lines[1 - place]?.text ?? ""; }
  });
}

function isDifferent({ otherText }) { return otherText !== undefined; }

/** The first line of a thing's text, with marks if the other run differs there. */
function markedText(thing) {
  const text = firstLine(thing.text);
  return isDifferent(thing) ? withMarks(text, firstLine(thing.otherText)) : [text];
}
