// Node state as rows of boxes: logs aligned by index, keys with their values.
/* global DOWN, byId, data, el, phaseAt, roundColour, shownNodes, stateViews, view, wordsAt */
{
  /** The width of a log entry with its gap, and the width beside the entries, in pixels. */
  const ENTRY = 46, BESIDE = 190;
  const cells = data.cells.map(([text, caption, round, pending]) => ({ text: wordsAt(text), caption: wordsAt(caption), round: wordsAt(round), isPending: pending === 1 }));
  const rows = data.rows.map(([label, note, first, ids]) => ({ label: wordsAt(label), note: wordsAt(note), first, cells: ids.map((id) => cells[id]) }));
  const rowsOf = (node) => phaseAt(node, view.now).state.rows.map((id) => rows[id]);
  const lastIndex = (log) => log.first + log.cells.length - 1;
  /** The boxes that each node showed last. A box that was not among them is highlighted briefly. */
  const previous = new Map();

  const box = (cell, isNew, title) => {
    const kind = ["cell", cell.round && "coloured", cell.isPending && "pending", isNew && "new"].filter(Boolean).join(" ");
    const element = el("span", { class: kind, title }, el("b", {}, cell.text), cell.caption && el("small", {}, cell.caption));
    if (cell.round) element.style.setProperty("--round", `var(--${roundColour(cell)})`);
    return element;
  };

  const commitIndex = (log) => log.first + log.cells.findLastIndex((cell) => !cell.isPending);

  /** The indexes that all logs show: as many as fit, up to the end of the longest log, but including the highest commit index. */
  const columns = () => {
    const logs = shownNodes.flatMap(rowsOf).filter((row) => row.first !== null);
    const count = Math.min(24, Math.max(3, Math.floor((byId("nodes").parentElement.clientWidth - BESIDE) / ENTRY)));
    const commit = Math.max(0, ...logs.map(commitIndex));
    const last = Math.min(Math.max(0, ...logs.map(lastIndex)), Math.max(count, commit + count - 2));
    const first = Math.max(1, last - count + 1);
    return Array.from({ length: Math.max(last - first + 1, Math.min(count, 4)) }, (_, offset) => first + offset);
  };

  const logView = (log, hasRuler, isNew) => {
    const indexes = columns(), commit = commitIndex(log);
    const entries = indexes.map((index) => {
      const cell = log.cells[index - log.first];
      if (!cell) return el("span", { class: index < log.first ? "cell compacted" : "cell absent" });
      const element = box(cell, isNew(index, cell), `index ${index}, ${cell.round}, ${cell.isPending ? "uncommitted" : "committed"}`);
      element.classList.toggle("commit", index === commit);
      return element;
    });
    const behind = log.cells.length > 0 && !indexes.includes(lastIndex(log)) ? `log ends at ${lastIndex(log)}, ` : "";
    return el("div", { class: "log" },
      hasRuler && el("div", { class: "ruler", "aria-hidden": "true" }, indexes.map((index) => el("span", {}, String(index)))),
      el("div", { class: "cells" }, entries), el("small", { class: "note" }, behind + log.note));
  };

  stateViews.push((node) => {
    const before = previous.get(node), shown = new Set();
    previous.set(node, shown);
    const hasRuler = node === shownNodes.find((other) => data.showsCrashed || phaseAt(other, view.now).condition !== DOWN);
    return rowsOf(node).map((row) => {
      const isNew = (position, cell) => {
        const key = JSON.stringify([row.label, position, cell]);
        shown.add(key);
        return before !== undefined && !before.has(key);
      };
      if (row.first !== null) return logView(row, hasRuler, isNew);
      return el("div", { class: "cells keyed" }, row.label && el("span", { class: "label" }, row.label),
        row.cells.map((cell) => box(cell, isNew(0, cell))), row.note && el("small", { class: "note" }, row.note));
    });
  });
  byId("log-legend").hidden = !rows.some((row) => row.first !== null);
}
