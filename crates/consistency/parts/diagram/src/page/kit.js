"use strict";
// The helpers of every page. The value of the page is `data`.
const byId = (id) => document.getElementById(id);
const data = JSON.parse(byId("data").textContent);
const SVG = new DOMParser().parseFromString("<svg></svg>", "text/html").querySelector("svg").namespaceURI;
const fill = (node, attributes, children) => {
  for (const [name, value] of Object.entries(attributes ?? {})) {
    if (value === null || value === undefined || value === false) continue;
    if (name.startsWith("on")) node.addEventListener(name.slice(2), value);
    else node.setAttribute(name, value === true ? "" : value);
  }
  node.append(...children.flat(Infinity).filter((child) => child !== null && child !== undefined && child !== false));
  return node;
};
/** An element; strings among its children are text, whatever they contain. */
const el = (tag, attributes, ...children) => fill(document.createElement(tag), attributes, children);
const svg = (tag, attributes, ...children) => fill(document.createElementNS(SVG, tag), attributes, children);

/** A colour of the styles as `rgb(…)`, light or dark as the page is now. A canvas does not know the names. */
const colourOf = (name) => {
  const probe = byId("tip"), before = probe.style.color;
  probe.style.color = `var(--${name})`;
  const colour = getComputedStyle(probe).color;
  probe.style.color = before;
  return colour;
};
/** These colours, read again only when the page turns light or dark. */
const palette = (names) => {
  const root = document.documentElement;
  const look = [root.dataset.theme, root.classList.contains("printing"), matchMedia("(prefers-color-scheme: dark)").matches].join();
  if (palette.look !== look) [palette.look, palette.colours] = [look, Object.fromEntries(names.map((name) => [name, colourOf(name)]))];
  return palette.colours;
};
const clear = (colour) => colour.replace("rgb(", "rgba(").replace(")", ", 0)");
/** Fits a canvas to its place on the page, and returns its pen, width and height in pixels of the page. */
const fit = (canvas, cssHeight) => {
  const scale = window.devicePixelRatio || 1;
  const cssWidth = canvas.clientWidth || 900;
  canvas.style.height = cssHeight + "px";
  const [w, h] = [Math.round(cssWidth * scale), Math.round(cssHeight * scale)];
  if (canvas.width !== w) canvas.width = w;
  if (canvas.height !== h) canvas.height = h;
  const pen = canvas.getContext("2d");
  pen.setTransform(scale, 0, 0, scale, 0, 0);
  return [pen, cssWidth, cssHeight];
};
const shorten = (pen, text, room) => {
  if (pen.measureText(text).width <= room) return text;
  let low = 0, high = text.length;
  while (low < high) {
    const middle = (low + high + 1) >> 1;
    if (pen.measureText(text.slice(0, middle) + "…").width <= room) low = middle; else high = middle - 1;
  }
  return low > 0 ? text.slice(0, low) + "…" : "";
};

const plural = (count, one, many = one + "s") => count.toLocaleString("en") + " " + (count === 1 ? one : many);

const tip = byId("tip");
/** Shows the read-out beside a point of the window, where there is room. */
const showTip = (x, y, ...content) => {
  tip.replaceChildren(...content.flat().filter(Boolean));
  tip.hidden = false;
  const { width, height } = tip.getBoundingClientRect();
  const left = x + 16 + width > innerWidth ? x - width - 16 : x + 16;
  tip.style.left = Math.max(8, Math.min(left, innerWidth - width - 8)) + "px";
  tip.style.top = Math.max(8, Math.min(y + 14, innerHeight - height - 8)) + "px";
};
const hideTip = () => { tip.hidden = true; };
document.addEventListener("keydown", (event) => { if (event.key === "Escape") hideTip(); });
addEventListener("scroll", hideTip, { passive: true });

/** Buttons of which one is pressed. */
const choice = (label, options, chosen, choose) => {
  const group = el("span", { class: "choice", role: "group", "aria-label": label });
  const press = (value) => { for (const button of group.children) button.setAttribute("aria-pressed", button.value === value); };
  for (const [value, text] of options) {
    group.append(el("button", { type: "button", value, "aria-pressed": "false", onclick: () => { press(value); choose(value); } }, text));
  }
  press(chosen);
  return group;
};

/** Light or dark, as the system says until the button `theme` is pressed. */
const drawTheme = (changed = () => {}) => {
  const root = document.documentElement, button = byId("theme");
  const isDark = () => root.dataset.theme ? root.dataset.theme === "dark" : matchMedia("(prefers-color-scheme: dark)").matches;
  const say = () => { button.textContent = isDark() ? "☀ light" : "☾ dark"; changed(); };
  button.addEventListener("click", () => { root.dataset.theme = isDark() ? "light" : "dark"; say(); });
  matchMedia("(prefers-color-scheme: dark)").addEventListener("change", say);
  button.hidden = false;
  say();
};
