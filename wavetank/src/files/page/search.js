// Finds moments by server, by topic, and by any text that the page shows for them.

/**
 * Returns a function that tells whether a text has all words of a query. A number is meant whole: t4 is not t40.
 * So is each of the `names`, which are in lower case: RequestVote is not RequestVoteReply.
 */
function finder(query, names) {
  const words = query.toLowerCase().split(/\s+/).filter(Boolean).map(word => {
    const plain = word.replace(/[.*+?^${}()|[\]\\]/g, "\\$&");
    if (/\d$/.test(word)) { return new RegExp(`(?<![a-z0-9])${plain}(?!\\d)`); }
    return new RegExp(names.has(word) ? `${plain}(?![a-z])` : plain);
  });
  return text => words.every(word => word.test(text.toLowerCase()));
}

/** The servers that a thing names. */
function serversOf({ server, from, to, action }) {
  const link = action?.cut ?? action?.mend;
  if (link) { return [link.from, link.to]; }
  return [action ? actsOn(action).server : server, number(from, "n"), number(to, "n")];
}

/** Whether a thing that happened concerns a server. Everything concerns server 0, and some things the whole cluster. */
function isAbout(thing, server) {
  const isForAll = thing.kind === "violation" || isRecovery(thing) || thing.action === "mend_all";
  return !server || isForAll || serversOf(thing).includes(server);
}

/** Whether a server takes part in a moment, if only as the receiver of what is sent. */
function concernsServer({ things, sent }, server) {
  return !server || things.concat(sent).some(thing => isAbout(thing, server));
}

/**
 * A text by which a moment can be found.
 * @typedef {object} Findable
 * @property {string} text
 * @property {object} [thing] missing if the text is about the whole moment
 * @property {boolean} [needsServer] whether it is found only by a search for a certain server
 */

/** What the cards of the servers mark as new at a moment. */
function changedStates({ servers, before }) {
  const words = ({ id, status, role, term }) => `n${id} ${STATUS_WORDS[status] ?? ""} ${role} ${term ? `term ${term}` : ""}`;
  const changed = servers.filter((server, place) => server !== before[place] && words(server) !== words(before[place]));
  return changed.map(server => ({ text: words(server), thing: { server: server.id } }));
}

function findableHeading({ text, step }) { return { text: `${text} ${MEANINGS[step] ?? ""}` }; }

/** The words of a topic, after the names of the servers that a thing concerns. So "n3 election" finds what n3 has won. */
function findableTopic(thing, topic) {
  const names = serversOf(thing).filter(Boolean).map(server => `n${server}`);
  // The strip's legend has this word for all of them.
  const general = SERVER_FAULTS.has(topic) ? "faults" : "";
  return { text: [...names, topic.words, general].join(" "), thing };
}

/** @returns {Findable[]} */
function findablesOf(moment) {
  const topicsOfThing = thing => thing.topics.map(topic => findableTopic(thing, topic));
  // A change counts once, on the first server that applies it. A search for another server wants that server's line.
  const newMembers = moment.things.filter(({ kind }) => kind === "members");
  const ownChange = thing => ({ ...findableTopic(thing, MEMBERSHIP_CHANGE), needsServer: true });
  return [
    { text: String(moment.event) },
    { text: sends(moment) },
    ...moment.headings.map(findableHeading),
    ...withLines(moment).map(thing => ({ text: thing.text, thing })),
    ...moment.things.flatMap(topicsOfThing),
    ...newMembers.map(ownChange),
    ...changedStates(moment),
  ];
}

/** Returns a function that gives the moments with a text that matches a query, among those that concern a server. */
function makeSearch({ moments, headings, messages }, story) {
  const messageNames = new Set(messages.map(({ message }) => message.toLowerCase()));
  let findables = null;
  const collect = () => {
    const all = moments.map(findablesOf);
    story.forEach(({ moment, text }) => all[moment.place].push({ text }));
    // The steps after the last event are shown below it.
    all.at(-1).push(...headings.map(findableHeading));
    return all;
  };
  return (query, server) => {
    if (!query.trim()) { return []; }
    // Most readers never search, and a long run has many texts.
    findables ??= collect();
    const finds = finder(query, messageNames);
    const namesServer = Boolean(server) || /\bn\d+\b/i.test(query);
    const applies = ({ thing, needsServer }) => (namesServer || !needsServer) && (!thing || isAbout(thing, server));
    const matches = findable => applies(findable) && finds(findable.text);
    return moments.filter(moment => concernsServer(moment, server) && findables[moment.place].some(matches));
  };
}
