// Steps, filters, and the texts beside the diagram.
let isWaiting = false;
const changed = () => {
  if (isWaiting) return;
  isWaiting = true;
  requestAnimationFrame(() => { isWaiting = false; draw(); });
};
const limit = (left, right) => {
  const [first, last] = ends(), least = view.isClock ? 1e4 : 6;
  const size = Math.min(Math.max(right - left, least), last - first);
  view.left = Math.max(first, Math.min(left, last - size));
  view.right = view.left + size;
  changed();
};
const zoom = (by, x = (width + gutter) / 2) => {
  const at = toValue(x);
  limit(at + (view.left - at) * by, at + (view.right - at) * by);
};
/** Shows so many moments that their words have room, around this one. */
const near = (moment, before = 0.4) => {
  const size = Math.max(10, Math.round((picture.clientWidth - gutter) / 34));
  if (!view.isClock) return limit(moment.place - size * before, moment.place + size * (1 - before));
  const [from, to] = [moments[Math.max(0, moment.place - size)], moments[Math.min(moments.length - 1, moment.place + size)]];
  limit(from.at, to.at);
};

const cell = (phase, node) => {
  if (phase.condition === DOWN && !data.showsCrashed) return [el("td", { colspan: 2 }, "is down")];
  const parts = [phase.condition === DOWN ? "is down" : phase.state.role, phase.state.round].filter(Boolean).join(", ");
  const notes = [phase.condition === DOWN && "its state at the crash", phase.condition === PAUSED && "paused", phase.cutFrom.length > 0 && "cannot reach " + phase.cutFrom.map((node) => names[node]).join(" ")].filter(Boolean);
  const mark = el("i", {});
  mark.style.background = `var(--${phase.condition === DOWN ? "down" : roundColour(phase.state)})`;
  const boxes = stateViews.flatMap((stateView) => stateView(node));
  return [el("td", { class: "role" }, mark, parts, notes.length > 0 && el("small", {}, notes.join("; "))), boxes.length > 0 ? el("td", { class: "rows" }, el("div", {}, boxes)) : el("td", { class: "rest" }, phase.state.rest)];
};
/** The number of a step before its first moment, and room before the others. */
const stepText = (moment) => isStep(moment) ? (moments[moment.place - 1]?.at === moment.at ? "" : moment.at + ".").padStart(4) + "  " : "";
const LINES = 150;
const drawTexts = () => {
  const now = moments[view.now];
  if (!now) { byId("now").textContent = "Nothing happened."; return; }
  const lasted = isArrow(now) && data.isTimed && now.sentAt < now.at ? `, sent at ${time(now.sentAt)}` : "";
  const place = (isStep(now) ? `step ${now.at}, ` : "") + `event ${(now.place + 1).toLocaleString("en")} of ${moments.length.toLocaleString("en")}`;
  byId("now").replaceChildren(el("b", {}, sentence(now)), el("small", {}, data.isTimed ? `${time(now.at)}${lasted}; ${place}` : place));
  byId("nodes").replaceChildren(...shownNodes.map((node) => el("tr", { class: node === now.node && "now" }, el("th", { scope: "row" }, names[node]), cell(phaseAt(node, now.place), node))));
  const log = byId("log"), seen = moments.filter((moment) => isVisible(moment) || moment === now), at = seen.indexOf(now);
  const lines = seen.slice(Math.max(0, at - LINES), at + LINES).map((moment) => el("li", { "aria-current": moment === now && "true", onclick: () => go(moment.place) },
    el("time", {}, data.isTimed ? (moment.at / 1e6).toFixed(3).padStart(9) + "  " : stepText(moment)), sentence(moment)));
  log.replaceChildren(...lines);
  const line = log.querySelector("[aria-current]");
  log.scrollTop = line.offsetTop - log.offsetTop - log.clientHeight / 2 + line.clientHeight / 2;
  byId("others").hidden = now.others.length === 0;
  byId("others").querySelector("ul").replaceChildren(...now.others.map((text) => el("li", {}, text)));
  byId("place").value = now.place;
};
const go = (place) => {
  view.now = Math.max(0, Math.min(moments.length - 1, place));
  const now = moments[view.now];
  if (now) {
    const value = valueOf(now), size = view.right - view.left;
    if (value < view.left + size * 0.03 || value > view.right - size * 0.08) limit(value - size * 0.3, value + size * 0.7);
  }
  hideTip();
  drawTexts();
  onMove.forEach((listener) => listener());
  changed();
};
/** The next moment, or the previous one, that is shown and meets the wish. */
const step = (by, wish = () => true) => {
  let place = view.now + by;
  while (moments[place] && !(isVisible(moments[place]) && wish(moments[place]))) place += by;
  if (moments[place]) go(place);
};

const chips = (host, options, shown, name) => {
  const buttons = options.map(([value, text, count]) => el("button", {
    type: "button", class: "chip", title: "Click to hide or show; shift-click to show only this", onclick: (event) => {
      if (event.shiftKey) { shown.clear(); shown.add(value); } else if (!shown.delete(value)) shown.add(value);
      say();
    },
  }, text, count && el("small", {}, " " + count.toLocaleString("en"))));
  const say = () => { buttons.forEach((button, at) => button.setAttribute("aria-pressed", shown.has(options[at][0]))); arrange(); drawTexts(); changed(); };
  const all = el("button", { type: "button", class: "chip", onclick: () => { options.forEach(([value]) => shown.add(value)); say(); } }, "all " + name);
  if (options.length > 1) host.append(...buttons, all);
  buttons.forEach((button, at) => button.setAttribute("aria-pressed", shown.has(options[at][0])));
};

const inside = (event) => { const box = picture.getBoundingClientRect(); return [event.clientX - box.left, event.clientY - box.top]; };
/** The moment at this place of the picture: the end of an arrow or a mark, or else a point of an arrow. */
const momentAt = (x, y) => {
  let best = null, least = 14;
  for (const moment of moments) {
    if (!isVisible(moment)) continue;
    const [ex, ey] = [toX(valueOf(moment)), moment.kind === ASKED || moment.kind === TOLD ? NOTES + 12 : moment.node === null || moment.kind === CONDITION ? NOTES / 2 : toY(moment.node)];
    let far = Math.hypot(ex - x, ey - y);
    if (isArrow(moment)) {
      const [sx, sy] = [toX(sentValue(moment)), toY(moment.from)], part = Math.max(0, Math.min(1, ((x - sx) * (ex - sx) + (y - sy) * (ey - sy)) / ((ex - sx) ** 2 + (ey - sy) ** 2 || 1)));
      far = Math.min(far, 3 + Math.hypot(sx + (ex - sx) * part - x, sy + (ey - sy) * part - y));
    }
    if (far < least) { least = far; best = moment; }
  }
  return best;
};
let drag = null;
picture.addEventListener("pointerdown", (event) => {
  drag = { x: inside(event)[0], left: view.left, right: view.right, hasMoved: false };
  try { picture.setPointerCapture(event.pointerId); } catch { /* the pointer no longer exists */ }
});
picture.addEventListener("pointermove", (event) => {
  const [x, y] = inside(event);
  if (!drag) {
    const moment = momentAt(x, y);
    return moment ? showTip(event.clientX, event.clientY, sentence(moment)) : hideTip();
  }
  drag.hasMoved ||= Math.abs(x - drag.x) > 4;
  const by = (drag.x - x) / (width - gutter) * (drag.right - drag.left);
  if (drag.hasMoved) limit(drag.left + by, drag.right + by);
});
picture.addEventListener("pointerup", (event) => {
  const moment = drag && !drag.hasMoved && momentAt(...inside(event));
  drag = null;
  if (moment) go(moment.place);
});
picture.addEventListener("pointercancel", () => { drag = null; });
picture.addEventListener("pointerleave", hideTip);
picture.addEventListener("wheel", (event) => {
  // Without a key the wheel moves the page, as elsewhere.
  if (Math.abs(event.deltaX) > Math.abs(event.deltaY)) { const by = event.deltaX / width * (view.right - view.left); event.preventDefault(); return limit(view.left + by, view.right + by); }
  if (!event.ctrlKey && !event.shiftKey) return;
  event.preventDefault();
  zoom(Math.exp(Math.max(-1, Math.min(1, event.deltaY * 0.002))), inside(event)[0]);
}, { passive: false });

const whole = () => limit(...ends());
const keys = {
  ArrowLeft: () => step(-1), ArrowRight: () => step(1), PageUp: () => { for (let turn = 0; turn < 10; turn++) step(-1); }, PageDown: () => { for (let turn = 0; turn < 10; turn++) step(1); },
  Home: () => go(0), End: () => go(moments.length - 1), n: () => step(1, isNews), p: () => step(-1, isNews), "+": () => zoom(0.6), "=": () => zoom(0.6), "-": () => zoom(1.6), 0: whole,
};
for (const place of [picture, byId("log")]) place.addEventListener("keydown", (event) => {
  if (event.ctrlKey || event.metaKey || event.altKey || !keys[event.key]) return;
  event.preventDefault();
  keys[event.key]();
});
for (const [id, act] of Object.entries({ back: keys.ArrowLeft, next: keys.ArrowRight, news: keys.n, closer: keys["+"], further: keys["-"], whole })) byId(id).addEventListener("click", act);
byId("place").max = Math.max(0, moments.length - 1);
byId("place").addEventListener("input", (event) => go(+event.target.value));
if (data.isTimed) byId("scale").append(choice("Horizontal axis", [["steps", "by event"], ["clock", "by time"]], "steps", (value) => {
  view.isClock = value === "clock";
  if (moments.length > 0) near(moments[view.now]);
}));
const omitted = [data.before > 0 && plural(data.before, "event") + " before", data.after > 0 && plural(data.after, "event") + " after"].filter(Boolean);
if (omitted.length > 0) byId("omitted").textContent = `Partial run: ${omitted.join(" and ")} these are omitted.`;

arrange();
chips(byId("by-node"), names.map((name, node) => [node, name]), view.nodes, "nodes");
chips(byId("by-message"), [...words].sort((a, b) => b[1] - a[1]).map(([word, count]) => [word, word, count]), view.words, "messages");
addEventListener("resize", () => { drawTexts(); changed(); });
draw();
// A run that violates a rule is read from its end, another one from its beginning. `run.html#81` begins at moment 81.
const isViolated = document.querySelector(".finding.violated") !== null, wished = parseInt(location.hash.slice(1), 10) - 1;
const first = moments[wished] ?? moments[data.opensAt] ?? (isViolated ? moments.findLast((moment) => moment.kind !== UNDER_WAY) : moments.find(isVisible) ?? moments[0]);
if (first) { near(first); go(first.place); } else drawTexts();
drawTheme(changed);
draw();
// For tests, and for the console of a browser.
window.run = { view, draw, moments, phaseAt, step, go };
