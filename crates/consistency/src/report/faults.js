// Faults of the history: a shaded band for each interval, with its label above the lanes.
/* global AXIS, EVENTS, FAULT_ROW, GUTTER, colourOf, data, folded, overlays, picture, remarks, shorten, toX, view */
{
  // The ends of each fault on the three scales. Half an event separates it from the operations.
  const faults = data.faults.map(([from, to, fromNs, toNs, label, description]) => ({
    label, description, starts: [from - 0.6, fromNs, folded(from - 0.6)], ends: [to - 0.4, toNs, folded(to - 0.4)],
  }));

  overlays.push((pen, width, height) => {
    const colour = colourOf("fault");
    let free = GUTTER, drawn = 0;
    pen.font = "600 11px system-ui, sans-serif";
    pen.fillStyle = colour;
    if (faults.length > 0) pen.fillText("faults", 8, AXIS - FAULT_ROW / 2);
    faults.forEach((fault, index) => {
      const [from, to] = [toX(fault.starts[view.scale]), toX(fault.ends[view.scale])];
      if (to < GUTTER || from > width) return;
      const left = Math.max(from, GUTTER), wide = Math.max(Math.min(to, width) - left, 2);
      pen.globalAlpha = 0.13;
      pen.fillRect(left, AXIS - FAULT_ROW, wide, height);
      pen.globalAlpha = 1;
      pen.fillRect(left, AXIS - 2, wide, 2);
      drawn++;
      // A label may extend beyond its band, up to the next one.
      const next = faults[index + 1], x = Math.max(left, free) + 4;
      const end = Math.min(width, Math.max(to, next ? toX(next.starts[view.scale]) : width));
      const text = end - x > 30 ? shorten(pen, fault.label, end - x - 4) : "";
      pen.fillText(text, x, AXIS - FAULT_ROW / 2 - 1);
      if (text) free = x + pen.measureText(text).width + 6;
    });
    picture.dataset.faults = drawn;
  });

  remarks.push((bar) => faults
    .filter((fault) => fault.starts[EVENTS] < bar.ends[EVENTS] && fault.ends[EVENTS] > bar.starts[EVENTS])
    .slice(0, 3).map((fault) => `during a fault (${fault.description})`));
}
