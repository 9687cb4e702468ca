// Shows the events that lead up to the violation, and keeps those of the selected moment in sight.

/** The lines of the story, each with its moment. A line without an event belongs to the next one, or to the violation. */
function storyLines({ run, moments, violation }) {
  let later = violation?.moment ?? moments.at(-1);
  const lines = run.story.toReversed().map(({ text, is_step: isStep, place }) => {
    const { moment, step } = run.trace[place] ?? {};
    later = moment ?? later;
    return { text: text.trim(), isStep, step, moment: later, hasEvent: Boolean(moment) };
  });
  return lines.reverse();
}

/** The story in a list element. */
function makeStory(list, lines) {
  const items = lines.map(({ text, isStep, step, moment, hasEvent }) =>
    make("li", { class: isStep ? "step" : null }, ...hasEvent ? [link(moment, text)] : explained(text, step)));
  list.replaceChildren(...items);

  /** Scrolls only the list. The line ends up at the bottom, below those that lead up to it. */
  function bringIntoSight(item) {
    const { top, bottom } = item.getBoundingClientRect();
    const sight = list.getBoundingClientRect();
    if (top < sight.top || sight.bottom < bottom) {
      // Of a line that is higher than the list, the beginning is shown.
      list.scrollTop += Math.min(Math.ceil(bottom - sight.bottom), Math.floor(top - sight.top));
    }
  }

  return {
    show(selected) {
      const lastReachedLine = lines.findLastIndex(({ moment }) => moment.place <= selected.place);
      lines.forEach(({ moment, hasEvent }, position) => {
        items[position].classList.toggle("current", hasEvent && moment === selected);
        items[position].classList.toggle("later", lastReachedLine < position);
      });
      if (items.length) { bringIntoSight(items[Math.max(0, lastReachedLine)]); }
    },
  };
}
