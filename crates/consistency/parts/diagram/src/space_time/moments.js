// The moments, and from them the state of each node at any time.
const [RECEIVED, LOST, UNDER_WAY, ASKED, TOLD, NEWS, STEP, CONDITION, LINKS, NOTE] = [0, 1, 2, 3, 4, 5, 6, 7, 8, 9];
const [UP, PAUSED, DOWN] = [0, 1, 2];
const names = data.names, wordsAt = (place) => data.texts[place];
const stateFrom = ([role, rank, round, rest, ...rows]) => ({ role: wordsAt(role), rank, round: wordsAt(round), rest: wordsAt(rest), rows });
const moments = data.moments.map((fields, place) => {
  const [at, kind, node, text, state, other, sentAt, sentPlace, why] = fields, last = fields[fields.length - 1];
  const moment = { place, at, kind, node, text: wordsAt(text), state: state && stateFrom(state), others: (last?.others ?? []).map(wordsAt) };
  if (kind <= UNDER_WAY) Object.assign(moment, { from: other, sentAt, sentPlace, word: moment.text.split(/[\s({:]/, 1)[0], why: kind === LOST ? wordsAt(why) : "" });
  if (kind === CONDITION) moment.condition = other;
  if (kind === LINKS) moment.cut = other;
  return moment;
});
// Without times, `at` is the number of the step, and all moments of a step have the same alternatives.
const isStep = (moment) => !data.isTimed && moment.at > 0;
const alternatives = new Map(moments.filter((moment) => isStep(moment) && moment.others.length > 0).map((moment) => [moment.at, moment.others]));
for (const moment of moments) if (isStep(moment)) moment.others = alternatives.get(moment.at) ?? [];
const isArrow = (moment) => moment.kind <= UNDER_WAY;

/** Of each node its phases: from a moment on, a state, a condition, and the nodes that it does not reach. */
const phases = data.start.map(([state, condition, cutFrom]) => [{ place: -1, at: -Infinity, state: stateFrom(state), condition, cutFrom }]);
const change = (node, moment, parts) => {
  const list = phases[node], last = list[list.length - 1];
  if (last.place === moment.place) Object.assign(last, parts);
  else list.push({ ...last, place: moment.place, at: moment.at, ...parts });
};
for (const moment of moments) {
  if (moment.state) change(moment.node, moment, { state: moment.state });
  if (moment.kind === CONDITION) change(moment.node, moment, { condition: moment.condition });
  if (moment.kind !== LINKS) continue;
  names.forEach((_, node) => {
    const cutFrom = moment.cut.filter(([from]) => from === node).map(([, to]) => to);
    if (cutFrom.join() !== phases[node][phases[node].length - 1].cutFrom.join()) change(node, moment, { cutFrom });
  });
}
/** The phase of a node right after this moment. */
const phaseAt = (node, place) => {
  const list = phases[node];
  let low = 0, high = list.length;
  while (low < high) { const middle = (low + high) >> 1; if (list[middle].place <= place) low = middle + 1; else high = middle; }
  return list[Math.max(0, low - 1)];
};

const rounds = [...new Set([...phases.flat().map((phase) => phase.state.round), ...data.cells.map((cell) => wordsAt(cell[2]))])].filter(Boolean);
/** The name of the colour of a round; without rounds, that of the role. */
const roundColour = (state) => state.round ? "r" + (1 + rounds.indexOf(state.round) % 6) : "r0";

/** The kinds of messages, the most frequent first. */
const words = new Map();
for (const moment of moments) if (isArrow(moment)) words.set(moment.word, (words.get(moment.word) ?? 0) + 1);

const view = { isClock: false, left: 0, right: 1, now: 0, nodes: new Set(names.keys()), words: new Set([...words.keys()].filter((word) => !data.hidden.includes(word))) };
const chapters = data.chapters.map(([place, title, text]) => ({ place, title, text }));
/** Extension points: functions that draw a node's state, and functions that run after each move to another event. */
const stateViews = [], onMove = [];
/** The position of the cut at each node, and whether a message is sent before the cut and received after it. */
const cutAt = new Map(data.cut.map((place) => [moments[place].node, place]));
const crossesCut = (moment) => moment.kind === RECEIVED && moment.sentPlace <= cutAt.get(moment.from) && moment.place > cutAt.get(moment.node);
const isVisible = (moment) => {
  if (moment.kind === STEP) return false;
  if (isArrow(moment)) return view.nodes.has(moment.node) && view.nodes.has(moment.from) && view.words.has(moment.word);
  return moment.node === null || view.nodes.has(moment.node);
};
/** What the whole cluster notices: new roles and rounds, faults and their ends, notes. */
const isNews = (moment) => moment.kind === CONDITION || moment.kind === LINKS || moment.kind === NOTE || (moment.kind === NEWS && moment.text.startsWith("is "));

const time = (ns) => (ns / 1e6).toLocaleString("en", { minimumFractionDigits: 3, maximumFractionDigits: 3 }) + " ms";
const who = (moment) => {
  if (isArrow(moment)) return `${names[moment.from]} ${["→", "✕", "⋯"][moment.kind]} ${names[moment.node]}`;
  return moment.kind === CONDITION || moment.node === null ? "" : names[moment.node];
};
const sentence = (moment) => [who(moment), (moment.kind === ASKED ? "request " : "") + moment.text].filter(Boolean).join("  ")
  + (moment.kind === LOST ? ` (${moment.why})` : moment.kind === UNDER_WAY ? " (in flight)" : "");
