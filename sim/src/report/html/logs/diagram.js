// Draws the messages around one moment: a vertical line for each node, and a row for each message or event.

/** @import { Delivery, Run, Topic, View } from "./model.js" */
import { moment } from "./model.js";

/**
 * @typedef {object} Arrow
 * @property {number} from
 * @property {number} to
 * @property {Topic} topic
 * @property {Delivery} delivery
 * @property {string} outcome What became of the message, unless it was simply read.
 *
 * @typedef {object} Mark A row of the diagram.
 * @property {number} atMs
 * @property {string} text
 * @property {Arrow} [arrow] An event has none.
 * @property {number} [repeats]
 */

const MARKS = { before: 15, after: 5 };
/** A message that took this long has its delay in its caption. */
const SLOW_MS = 100;
const LAYOUT = { width: 500, left: 88, right: 16, top: 24, rowHeight: 25, charWidth: 6.2, nowGap: 10 };
const MAX_CAPTION_CHARS = Math.floor((LAYOUT.width - LAYOUT.left) / LAYOUT.charWidth);

/**
 * Returns all marks that the reader wants to see, in chronological order.
 * @param {Run} run
 * @param {View} view
 * @returns {Mark[]}
 */
export function allMarks(run, view) {
  /** @type {Mark[]} */
  const marks = [];
  const eventMark = (/** @type {Run["events"][0]} */ event) => ({
    atMs: event.atMs,
    text: `${event.who} ${event.what}`.trim(),
  });

  // Within a millisecond, faults come first, and what a node does follows the messages that cause it.
  marks.push(...run.events.filter((event) => event.who === "").map(eventMark));
  for (const [sentMs, from, to, topic, number, delivery, readMs] of run.messages) {
    if ((topic === "filler" && !view.showsFillers) || (topic === "routine" && !view.showsRoutine)) continue;

    const text = run.texts[number];
    const outcome = outcomeOf(run, sentMs, delivery, readMs ?? sentMs);
    marks.push({ atMs: sentMs, text, arrow: { from, to, topic, delivery, outcome } });
    if (delivery === "stuck" && readMs !== null) {
      const late = `stuck since ${moment(run, sentMs)}`;
      marks.push({ atMs: readMs, text, arrow: { from, to, topic, delivery: "read", outcome: late } });
    }
  }
  marks.push(...run.events.filter((event) => event.who !== "").map(eventMark));
  return marks.sort((a, b) => a.atMs - b.atMs);
}

/**
 * @param {Run} run
 * @param {number} sentMs
 * @param {Delivery} delivery
 * @param {number} readMs
 * @returns {string}
 */
function outcomeOf(run, sentMs, delivery, readMs) {
  if (delivery === "stuck") return `stuck until ${moment(run, readMs)}`;
  if (delivery === "neverRead") return "never read";
  if (delivery === "noConnection") return "no connection";
  return readMs - sentMs >= SLOW_MS ? `read after ${readMs - sentMs} ms` : "";
}

/**
 * Takes the first marks. Attempts that fail in the same way share one.
 * @param {Mark[]} marks
 * @param {number} count
 * @returns {Mark[]}
 */
function firstMarks(marks, count) {
  /** @type {Mark[]} */
  const taken = [];
  for (const mark of marks) {
    const same = taken.find((other) => failsAlike(other, mark));
    if (same) same.repeats = (same.repeats ?? 1) + 1;
    else if (taken.length < count) taken.push({ ...mark });
    else break;
  }
  return taken;
}

/**
 * @param {Mark} a
 * @param {Mark} b
 * @returns {boolean}
 */
function failsAlike(a, b) {
  if (!a.arrow || !b.arrow || a.arrow.delivery === "read") return false;
  return (
    a.text === b.text && a.arrow.from === b.arrow.from && a.arrow.to === b.arrow.to && a.arrow.outcome === b.arrow.outcome
  );
}

/**
 * @param {string} tag
 * @param {Record<string, string | number>} attributes
 * @param {...(Node | string)} children
 * @returns {SVGElement}
 */
function shape(tag, attributes, ...children) {
  const made = document.createElementNS("http://www.w3.org/2000/svg", tag);
  for (const [name, value] of Object.entries(attributes)) made.setAttribute(name, String(value));
  made.append(...children);
  return made;
}

/**
 * @param {string} text
 * @param {number} maxChars
 * @returns {string}
 */
function clipped(text, maxChars) {
  const characters = [...text];
  return characters.length > maxChars ? `${characters.slice(0, maxChars - 1).join("")}…` : text;
}

/**
 * @param {Element} svg
 * @param {Run} run
 * @param {Mark[]} marks
 * @param {number} nowMs
 */
export function drawDiagram(svg, run, marks, nowMs) {
  const past = firstMarks(marks.filter((mark) => mark.atMs <= nowMs).reverse(), MARKS.before).reverse();
  const future = firstMarks(marks.filter((mark) => mark.atMs > nowMs), MARKS.after);
  const shown = [...past, ...future];
  const height = LAYOUT.top + LAYOUT.rowHeight * shown.length + 2 * LAYOUT.nowGap;

  const spacing = (LAYOUT.width - LAYOUT.left - LAYOUT.right - 10) / Math.max(1, run.nodes.length - 1);
  const xOf = (/** @type {number} */ node) => LAYOUT.left + 10 + run.nodes.indexOf(node) * spacing;
  const lifelines = run.nodes.flatMap((node) => [
    shape("text", { class: "node", x: xOf(node), y: 14, "text-anchor": "middle" }, `n${node}`),
    shape("path", { class: "lifeline", d: `M${xOf(node)} 20V${height}` }),
  ]);

  const rows = shown.map((mark, position) => {
    const isFuture = position >= past.length;
    const y = LAYOUT.top + LAYOUT.rowHeight * position + 16 + (isFuture ? LAYOUT.nowGap : 0);
    const row = shape("g", { class: isFuture ? "future" : "past" });
    if (mark.atMs !== shown[position - 1]?.atMs) {
      row.append(shape("text", { class: "time", x: 0, y: y + 2 }, moment(run, mark.atMs)));
    }
    row.append(mark.arrow ? messageShape(mark, mark.arrow, xOf, y) : eventShape(mark, y));
    return row;
  });

  const nowY = LAYOUT.top + LAYOUT.rowHeight * past.length + 2;
  svg.setAttribute("viewBox", `0 0 ${LAYOUT.width} ${height}`);
  svg.replaceChildren(
    ...lifelines,
    ...rows,
    shape("path", { class: "now", d: `M30 ${nowY}H${LAYOUT.width}` }),
    shape("text", { class: "now", x: 0, y: nowY + 4 }, "now"),
  );
}

/**
 * @param {Mark} mark
 * @param {number} y
 * @returns {SVGElement}
 */
function eventShape(mark, y) {
  // Bold letters are wider. The box above the diagram has the whole text.
  const maxChars = Math.floor(MAX_CAPTION_CHARS * 0.88);
  const firstClause = mark.text.split(/[,:] /)[0];
  const text = clipped(mark.text.length > maxChars ? firstClause : mark.text, maxChars);
  return shape(
    "g",
    { class: "event" },
    shape("title", {}, mark.text),
    shape("rect", { x: LAYOUT.left, y: y - 13, width: LAYOUT.width - LAYOUT.left, height: 19, rx: 4 }),
    shape("text", { x: LAYOUT.left + 5, y: y + 1 }, text),
  );
}

/**
 * @param {Mark} mark
 * @param {Arrow} arrow
 * @param {(node: number) => number} xOf
 * @param {number} y
 * @returns {SVGElement}
 */
function messageShape(mark, arrow, xOf, y) {
  const startX = xOf(arrow.from);
  const direction = Math.sign(xOf(arrow.to) - startX);
  const hasFailed = arrow.delivery !== "read";
  const tipX = xOf(arrow.to) - direction * (hasFailed ? 16 : 1);
  const tips = {
    read: `M${tipX} ${y}l${-8 * direction} -4v8z`,
    stuck: `M${tipX - 2} ${y - 4}v8m4 0v-8`,
    neverRead: `M${tipX - 4} ${y - 4}l8 8m0 -8l-8 8`,
    noConnection: `M${tipX - 3} ${y}a3 3 0 1 0 6 0a3 3 0 1 0 -6 0`,
  };

  const remarks = [arrow.outcome, mark.repeats ? `${mark.repeats} times` : ""].filter((remark) => remark !== "");
  const suffix = remarks.length > 0 ? ` (${remarks.join(", ")})` : "";
  const caption = clipped(mark.text, MAX_CAPTION_CHARS - suffix.length) + suffix;

  // The caption begins at its sender, unless it would leave the diagram.
  const captionWidth = caption.length * LAYOUT.charWidth;
  const place =
    direction > 0
      ? { x: Math.min(startX + 7, LAYOUT.width - captionWidth), "text-anchor": "start" }
      : { x: Math.max(startX - 7, LAYOUT.left + captionWidth), "text-anchor": "end" };

  return shape(
    "g",
    { class: `message ${hasFailed ? "failed" : arrow.topic}` },
    shape("title", {}, `n${arrow.from} to n${arrow.to}: ${mark.text}${suffix}`),
    shape("circle", { cx: startX, cy: y, r: 2.5 }),
    shape("path", { class: "shaft", d: `M${startX} ${y}H${tipX}` }),
    shape("path", { class: "tip", d: tips[arrow.delivery] }),
    shape("text", { ...place, y: y - 6 }, caption),
  );
}
