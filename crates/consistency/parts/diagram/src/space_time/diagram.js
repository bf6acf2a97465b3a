// Draws the visible part of the diagram. `view` is that part; steps.js changes it.
const picture = byId("picture");
const NOTES = 24, CLIENTS = 30, HEIGHTS = [7, 13, 19, 26];
const hasClients = moments.some((moment) => moment.kind === ASKED || moment.kind === TOLD);
let width = 0, height = 0, gutter = 90, lane = 60, colours = {}, shownNodes = [], rowOf = [], labels = [];

const above = () => NOTES + (hasClients ? CLIENTS : 0);
const below = () => (view.isClock ? 22 : 6) + (chapters.length > 0 ? 22 : 0);
/** Writes a label unless it overlaps an earlier one, and returns whether it did. */
const drawLabel = (pen, text, x, y) => {
  const end = x + pen.measureText(text).width;
  if (end > width || labels.some((other) => Math.abs(other.y - y) < 11 && x < other.end + 5 && other.x < end + 5)) return false;
  labels.push({ x, y, end, text, font: pen.font, colour: pen.fillStyle });
  return true;
};
/** The labels, above all lines. */
const flushLabels = (pen) => {
  Object.assign(pen, { strokeStyle: colours.panel, lineWidth: 3, lineJoin: "round" });
  for (const { x, y, text, font, colour } of labels) {
    Object.assign(pen, { font, fillStyle: colour });
    pen.strokeText(text, x, y);
    pen.fillText(text, x, y);
  }
  pen.lineWidth = 1;
};
const arrange = () => {
  shownNodes = [...view.nodes].sort((a, b) => a - b);
  rowOf = names.map((_, node) => shownNodes.indexOf(node));
  gutter = innerWidth < 640 ? 44 : 72;
  lane = Math.max(54, Math.min(74, Math.floor((Math.max(innerHeight, 500) * (chapters.length > 0 ? 0.42 : 0.55) - above()) / Math.max(shownNodes.length, 1))));
};
const readColours = () => {
  colours = palette(["ink", "quiet", "line", "faint", "panel", "accent", "bad", "warn", "ground", "snapshot", "down", "paused", "cut", "r0", "r1", "r2", "r3", "r4", "r5", "r6"]);
};
const toX = (value) => gutter + (value - view.left) / (view.right - view.left) * (width - gutter);
const toValue = (x) => view.left + (x - gutter) / (width - gutter) * (view.right - view.left);
const toY = (node) => above() + (rowOf[node] + 0.5) * lane;
/** A message that has not arrived is where it was sent. */
const valueOf = (moment) => moment.kind === UNDER_WAY ? sentValue(moment) : view.isClock ? moment.at : moment.place;
/** Messages leave at the input that caused them, but stay on their side of a cut. Without such an input, they leave between two moments. */
const departure = ({ from, sentAt, sentPlace }) => {
  for (let place = sentPlace - 1; moments[place]?.node === from && moments[place].at === sentAt; place--) {
    const { kind } = moments[place];
    if (kind === RECEIVED || kind === ASKED) return place;
    if (place === cutAt.get(from) || (kind !== NEWS && kind !== STEP && kind !== TOLD)) break;
  }
  return sentPlace - 0.5;
};
const sentValue = (moment) => view.isClock ? moment.sentAt : moment.departure ??= departure(moment);
/** The ends of the whole diagram. */
const ends = () => {
  const last = moments.findLast((moment) => moment.kind !== UNDER_WAY);
  if (!last) return [0, 1];
  const [from, to] = view.isClock ? [moments[0].at, last.at] : [0, last.place];
  const aside = Math.max((to - from) * 0.01, view.isClock ? 1e5 : 1);
  return [from - aside, to + aside];
};

const drawLane = (pen, node) => {
  const y = toY(node), list = phases[node];
  pen.fillStyle = colours.line;
  pen.fillRect(gutter, y - 0.5, width - gutter, 1);
  let free = -Infinity;
  list.forEach((phase, at) => {
    const next = list[at + 1];
    const from = Math.max(gutter, phase.place < 0 ? gutter : toX(valueOf(phase))), to = Math.min(width, next ? toX(valueOf(next)) : width);
    if (to <= gutter || from >= width || to - from < 0.2) return;
    const part = names.length > 1 ? phase.cutFrom.length / (names.length - 1) : 0;
    if (part > 0) {
      pen.globalAlpha = part > 0.5 ? 0.2 : 0.05;
      pen.fillStyle = colours.cut;
      pen.fillRect(from, y - lane / 2 + 1, to - from, lane - 2);
      pen.globalAlpha = 1;
    }
    if (phase.condition === DOWN) {
      pen.fillStyle = colours.down;
      pen.fillRect(from, y - 13, Math.max(to - from, 2), 26);
      return;
    }
    const tall = HEIGHTS[phase.state.rank] ?? HEIGHTS[0];
    pen.fillStyle = colours[roundColour(phase.state)];
    pen.fillRect(from, y - tall / 2, to - from, tall);
    if (phase.condition === PAUSED) {
      pen.globalAlpha = 0.55;
      pen.fillStyle = colours.paused;
      pen.fillRect(from, y - lane / 2 + 4, to - from, lane - 8);
      pen.globalAlpha = 1;
    }
    // The name of the phase, where it begins or where the picture does, and only if it is another one.
    const before = list[at - 1], isNew = !before || from === gutter || before.condition === DOWN || before.state.role !== phase.state.role || before.state.round !== phase.state.round;
    const label = [phase.state.role.replace(/^(a|an|at|the) /, ""), phase.state.round].filter(Boolean).join(", ");
    if (isNew && from > gutter && to - from > 12) {
      pen.fillStyle = colours.ink;
      pen.beginPath();
      pen.arc(from, y, 3, 0, 7);
      pen.fill();
    }
    if (!isNew || !label || from < free) return;
    const end = list.slice(at + 1).find((it) => it.state.role !== phase.state.role || it.state.round !== phase.state.round || it.condition === DOWN);
    const room = Math.min(width, end ? toX(valueOf(end)) : width) - from - 6;
    const shown = room > 26 ? shorten(pen, label, room) : "";
    if (shown.length < 4) return;
    pen.fillStyle = colours.quiet;
    drawLabel(pen, shown, from + 3, y - lane / 2 + 8);
    free = from + pen.measureText(shown).width + 8;
  });
};

/** Both ends of an arrow. A lost message ends on its way, and one that was lost at once still has some. */
const endsOf = (moment) => {
  const [x1, y1, x2, y2] = [toX(sentValue(moment)), toY(moment.from), toX(valueOf(moment)), toY(moment.node)];
  if (moment.kind === UNDER_WAY) return [x1, y1, x1 + 22, y1 + (y2 - y1) * 0.35];
  return moment.kind === LOST ? [x1, y1, x1 + Math.max((x2 - x1) * 0.6, 7), y2 - Math.sign(y2 - y1) * lane / 2] : [x1, y1, x2, y2];
};
const drawArrow = (pen, moment, isNow) => {
  const [x1, y1, ex, ey] = endsOf(moment), isLost = moment.kind === LOST;
  if (Math.max(x1, ex) < gutter || Math.min(x1, ex) > width) return;
  const angle = Math.atan2(ey - y1, ex - x1);
  pen.strokeStyle = pen.fillStyle = isNow ? colours.accent : isLost ? colours.bad : crossesCut(moment) ? colours.warn : colours.ink;
  pen.globalAlpha = isNow || crossesCut(moment) ? 1 : isLost ? 0.75 : 0.6;
  pen.lineWidth = isNow || crossesCut(moment) ? 3 : 1.2;
  pen.setLineDash(moment.kind === RECEIVED ? [] : [4, 3]);
  pen.beginPath();
  pen.moveTo(x1, y1);
  pen.lineTo(ex, ey);
  pen.stroke();
  pen.setLineDash([]);
  if (isLost) {
    pen.font = "bold 12px system-ui, sans-serif";
    pen.textAlign = "center";
    pen.fillText("✕", ex, ey);
    pen.textAlign = "left";
  } else if (moment.kind === RECEIVED) {
    pen.beginPath();
    pen.moveTo(ex, ey);
    for (const turn of [-0.4, 0.4]) pen.lineTo(ex - 8 * Math.cos(angle + turn), ey - 8 * Math.sin(angle + turn));
    pen.fill();
  }
  pen.globalAlpha = 1;
  pen.lineWidth = 1;
};
/** So many arrows are drawn as plain lines, all at once. */
const MANY = 1500;
const drawLines = (pen, arrows) => {
  for (const isLost of [false, true]) {
    pen.strokeStyle = isLost ? colours.bad : colours.ink;
    pen.globalAlpha = 0.25;
    pen.beginPath();
    for (const moment of arrows) {
      if ((moment.kind === LOST) !== isLost) continue;
      const [x1, y1, x2, y2] = endsOf(moment);
      pen.moveTo(x1, y1);
      pen.lineTo(x2, y2);
    }
    pen.stroke();
  }
  pen.globalAlpha = 1;
};
/** The events up to a violation, and the last message for the node that acted last. */
const causes = document.querySelector(".finding.violated") ? moments.slice(0, (data.opensAt ?? Infinity) + 1) : [];
const finalNode = causes.findLast((moment) => moment.node !== null && moment.kind !== LOST && moment.kind !== UNDER_WAY)?.node;
const finalMessage = causes.findLast((moment) => moment.kind === RECEIVED && moment.node === finalNode);
/** The message that is highlighted, and labelled in full. */
const focusedMessage = () => finalMessage && view.now > finalMessage.place && !isArrow(moments[view.now]) ? finalMessage : moments[view.now];
/** The kind of a message beside its arrival, where no other word stands. */
const drawWord = (pen, moment) => {
  const [, from, x, y] = endsOf(moment), isLost = moment.kind === LOST, isBelow = y < from;
  if (x < gutter + 4) return;
  const brief = moment.text.split(" (")[0].replace(/\s+/g, " "), head = brief.replace(/ \w+=.*/, "");
  const text = moment === focusedMessage() ? shorten(pen, brief, width - gutter - 12) : head.length <= 14 ? head : moment.word + (/: (yes|no)$/.exec(brief)?.[0] ?? "");
  const left = Math.min(x + (isLost ? 8 : 3), x > width ? x : width - pen.measureText(text).width - 4);
  pen.fillStyle = moment === focusedMessage() ? colours.accent : isLost ? colours.bad : colours.ink;
  const offsets = isLost ? [0] : isBelow ? [19, 31] : [-17, -29];
  (moment === focusedMessage() ? [...offsets, 19, 0] : offsets).some((by) => drawLabel(pen, text, left, y + by));
};

const drawCut = (pen) => {
  const points = shownNodes.filter((node) => cutAt.has(node)).map((node) => [toX(valueOf(moments[cutAt.get(node)])), toY(node)]);
  if (points.length === 0) return;
  const [[topX, top], [x, y]] = [points[0], points[points.length - 1]];
  Object.assign(pen, { strokeStyle: colours.snapshot, fillStyle: colours.snapshot, lineWidth: 2.5 });
  pen.setLineDash([7, 4]);
  pen.beginPath();
  for (const point of [[topX, top - lane / 2], ...points, [x, y + lane / 2]]) pen.lineTo(...point);
  pen.stroke();
  pen.setLineDash([]);
  pen.lineWidth = 1;
  drawLabel(pen, "consistent cut", x + 6, y + lane / 2 - 6);
};
/** Fades what has not happened yet, and marks the event of each chapter with its number. */
const drawChapters = (pen, nowX) => {
  const y = above() + shownNodes.length * lane + 12;
  Object.assign(pen, { fillStyle: colours.panel, globalAlpha: 0.45 });
  pen.fillRect(nowX + 8, above(), width, y - 12 - above());
  Object.assign(pen, { globalAlpha: 1, font: "600 12px system-ui, sans-serif", textAlign: "center" });
  chapters.forEach(({ place }, index) => {
    const x = toX(valueOf(moments[place]));
    pen.fillStyle = place <= view.now ? colours.accent : colours.quiet;
    pen.beginPath();
    pen.arc(x, y, 9, 0, 7);
    pen.fill();
    pen.fillStyle = colours.ground;
    pen.fillText(index + 1, x, y + 1);
  });
  pen.textAlign = "left";
};

/** Requests and answers above the lanes, and what happens to the whole cluster above those. */
const drawAbove = (pen, seen) => {
  pen.font = "11px system-ui, sans-serif";
  // Faults and notes, requests, responses.
  const texts = [[], [], []];
  for (const moment of seen) {
    const isClient = moment.kind === ASKED || moment.kind === TOLD;
    if (!isClient && !(isNews(moment) && moment.kind !== NEWS)) continue;
    const x = toX(valueOf(moment));
    if (x < gutter - 1) continue;
    if (isClient) {
      pen.strokeStyle = moment.place === view.now ? colours.accent : colours.line;
      pen.beginPath();
      pen.moveTo(x, NOTES + (moment.kind === ASKED ? 12 : 27));
      pen.lineTo(x, toY(moment.node));
      pen.stroke();
    }
    texts[moment.kind === TOLD ? 2 : +isClient].push({ x, moment, text: isClient ? (moment.kind === ASKED ? "▼ " : "▲ ") + moment.text.replace(/^(answers |response )?(r|admin-)[\d.]+: |^answers /, "") : moment.text });
  }
  texts.forEach((list, isClient) => {
    list.forEach(({ x, moment, text }, at) => {
      const room = (list[at + 1]?.x ?? width) - x - 6, y = [NOTES / 2, NOTES + 6, NOTES + 21][isClient];
      pen.fillStyle = moment.place === view.now ? colours.accent : isClient ? colours.ink : moment.kind === NOTE ? colours.accent : colours.bad;
      pen.fillText(room > 34 ? shorten(pen, text, room) : isClient ? text[0] : "•", x - 4, y);
    });
  });
};

const drawTime = (pen) => {
  if (!view.isClock) return;
  const rough = (view.right - view.left) / Math.max((width - gutter) / 110, 1);
  let step = 10 ** Math.floor(Math.log10(rough));
  for (const factor of [1, 2, 5, 10]) if (step * factor >= rough) { step *= factor; break; }
  pen.fillStyle = colours.quiet;
  for (let at = Math.max(0, Math.ceil(view.left / step) * step); at <= view.right; at += step) {
    pen.fillRect(toX(at), height - 18, 1, 5);
    pen.fillText((at / 1e6).toLocaleString("en", { maximumFractionDigits: 3 }) + " ms", toX(at) + 4, height - 10);
  }
};

const draw = () => {
  arrange();
  let pen;
  [pen, width, height] = fit(picture, above() + shownNodes.length * lane + below());
  labels = [];
  readColours();
  pen.clearRect(0, 0, width, height);
  pen.textBaseline = "middle";
  pen.font = "11px system-ui, sans-serif";
  pen.save();
  pen.beginPath();
  pen.rect(gutter, 0, width - gutter, height);
  pen.clip();
  shownNodes.forEach((node) => drawLane(pen, node));
  drawTime(pen);
  const seen = moments.filter((moment) => isVisible(moment) && valueOf(moment) >= view.left && (isArrow(moment) ? sentValue(moment) : valueOf(moment)) <= view.right);
  drawAbove(pen, seen);
  const arrows = seen.filter(isArrow), now = moments[view.now];
  if (arrows.length > MANY) drawLines(pen, arrows);
  else arrows.forEach((moment) => { if (moment !== now) drawArrow(pen, moment, moment === focusedMessage()); });
  pen.font = "10.5px system-ui, sans-serif";
  drawCut(pen);
  // The current message gets its label first, and lost ones last.
  const priority = (moment) => moment === focusedMessage() ? -1 : moment.kind;
  if (arrows.length < (width - gutter) / 9) arrows.filter((moment) => moment.kind !== UNDER_WAY).sort((a, b) => priority(a) - priority(b) || (finalMessage ? b.place - a.place : 0)).forEach((moment) => drawWord(pen, moment));
  if (now && chapters.length > 0) drawChapters(pen, toX(valueOf(now)));
  flushLabels(pen);
  if (now) {
    const x = toX(valueOf(now));
    pen.fillStyle = colours.accent;
    pen.globalAlpha = 0.35;
    pen.fillRect(x - 1, 0, 2, height);
    pen.globalAlpha = 1;
    if (isArrow(now) && isVisible(now)) drawArrow(pen, now, true);
    else if (now.node !== null && view.nodes.has(now.node)) {
      pen.beginPath();
      pen.arc(x, toY(now.node), 6, 0, 7);
      pen.fill();
    }
  }
  pen.restore();
  pen.fillStyle = colours.ink;
  pen.font = "600 13px system-ui, sans-serif";
  shownNodes.forEach((node) => pen.fillText(shorten(pen, names[node], gutter - 12), 8, toY(node)));
  pen.font = "11px system-ui, sans-serif";
  pen.fillStyle = colours.quiet;
  if (hasClients && gutter > 60) pen.fillText("clients", 8, NOTES + 12);
  // For tests: what is drawn.
  Object.assign(picture.dataset, { lanes: shownNodes.length, arrows: arrows.length, moments: moments.length, now: view.now });
};
