// Lets the reader choose a moment, with the slider, the buttons, the arrow keys, or `#at=MILLISECONDS` in the address.
// The address follows, so that a moment can be passed on.

/** @import { Run, View } from "./model.js" */
import { allMarks, drawDiagram } from "./diagram.js";
import { element, moment } from "./model.js";
import { drawTable } from "./table.js";

/** How many entries one click unfolds: the newest of its box. */
const MAX_UNFOLDED = 40;

/**
 * @param {string} name
 * @returns {HTMLInputElement} Not all are inputs, but only those are used as such.
 */
function control(name) {
  return /** @type {HTMLInputElement} */ (document.getElementById(`logs-${name}`));
}

/** @type {Run} */
const recorded = JSON.parse(control("data").textContent ?? "");
/** @type {View} */
const chosen = { nowMs: 0, showsFillers: false, showsRoutine: false, unfolded: new Set() };
let wantedMarks = allMarks(recorded, chosen);

/**
 * Shows a moment that the reader has chosen.
 * @param {number | undefined} atMs Without a time, nothing changes.
 */
function go(atMs) {
  if (atMs === undefined) return;

  show(atMs);
  window.history.replaceState(null, "", `#at=${chosen.nowMs}`);
}

/**
 * @param {number} atMs
 */
function show(atMs) {
  const nowMs = Math.max(0, Math.min(recorded.endMs, atMs));
  if (nowMs !== chosen.nowMs) chosen.unfolded.clear();
  chosen.nowMs = nowMs;

  control("time").value = String(nowMs);
  control("now").textContent = moment(recorded, nowMs);
  control("previous").disabled = before(recorded.events) === undefined;
  control("next").disabled = after(recorded.events) === undefined;

  drawEvent(nowMs);
  drawTable(control("table"), recorded, chosen);
  drawDiagram(control("diagram"), recorded, wantedMarks, nowMs);
}

/**
 * Shows the latest events, and says if the page has no details of this moment.
 * @param {number} nowMs
 */
function drawEvent(nowMs) {
  const latestMs = recorded.events.findLast((event) => event.atMs <= nowMs)?.atMs;
  const lines = element("div", "");
  for (const event of recorded.events.filter(({ atMs }) => atMs === latestMs)) {
    lines.append(element("div", event.who === "!" ? "failure" : "", `${event.who} ${event.what}`.trim()));
    lines.append(...event.notes.map((note) => element("div", "note", note)));
  }

  const gap = recorded.gaps.find(([startMs, endMs]) => startMs <= nowMs && nowMs < endMs);
  if (gap) {
    const [start, end] = gap.map((atMs) => moment(recorded, atMs));
    const notice = `To stay small, this page has nothing from ${start} until ${end}, and shows the logs as they were at ${start}. --log has everything.`;
    lines.append(element("div", "bad", notice));
  }

  const time = latestMs === undefined ? "" : moment(recorded, latestMs);
  control("event").replaceChildren(element("b", "", time), lines);
}

/**
 * @param {{atMs: number}[]} items
 * @returns {number | undefined}
 */
function before(items) {
  return items.findLast(({ atMs }) => atMs < chosen.nowMs)?.atMs;
}

/**
 * @param {{atMs: number}[]} items
 * @returns {number | undefined}
 */
function after(items) {
  return items.find(({ atMs }) => atMs > chosen.nowMs)?.atMs;
}

/** Marks the events and the gaps above the slider. */
function drawTrack() {
  const share = (/** @type {number} */ ms) => `${(100 * ms) / recorded.endMs}%`;
  for (const [startMs, endMs] of recorded.gaps) {
    const mark = control("marks").appendChild(element("i", "gap"));
    mark.style.left = share(startMs);
    mark.style.width = share(endMs - startMs);
  }
  for (const { atMs, who } of recorded.events) {
    control("marks").appendChild(element("i", who === "!" ? "failure" : "")).style.left = share(atMs);
  }
}

/**
 * @param {KeyboardEvent} event
 */
function onKey(event) {
  // The slider has its own use for these keys, and elsewhere on the page they scroll.
  const { top, bottom } = control("view").getBoundingClientRect();
  const isInSight = bottom > 0 && top < window.innerHeight && top < bottom;
  if (!isInSight || event.target === control("time") || event.altKey || event.ctrlKey || event.metaKey) return;
  if (event.key !== "ArrowLeft" && event.key !== "ArrowRight") return;

  event.preventDefault();
  const items = event.shiftKey ? wantedMarks : recorded.events;
  go(event.key === "ArrowLeft" ? before(items) : after(items));
}

/**
 * @param {MouseEvent} event
 */
function onTableClick(event) {
  const box = /** @type {HTMLElement} */ (event.target).closest(".foldable");
  if (!(box instanceof HTMLElement)) return;

  const indexes = (box.dataset.indexes ?? "").split(",").map(Number);
  for (const index of indexes.slice(-MAX_UNFOLDED)) chosen.unfolded.add(index);
  show(chosen.nowMs);
}

function onChoice() {
  chosen.showsFillers = control("fillers").checked;
  chosen.showsRoutine = control("routine").checked;
  wantedMarks = allMarks(recorded, chosen);
  show(chosen.nowMs);
}

/**
 * Shows the moment in the address, and brings the view into sight.
 * @returns {boolean} Whether the address has a moment.
 */
function showLinkedMoment() {
  const linked = /^#at=(\d+)$/.exec(window.location.hash);
  if (!linked) return false;

  show(Number(linked[1]));
  control("view").closest("details")?.setAttribute("open", "");
  control("view").scrollIntoView();
  return true;
}

/** Shows the first failure, or else the first moment at which a request is discarded, or else the first fault. */
function showFirstMoment() {
  const event = recorded.events.find((one) => one.discardsRequest) ?? recorded.events.find((one) => one.who === "");
  show(recorded.firstFailureMs ?? event?.atMs ?? recorded.endMs);
}

/**
 * A link to the moment that is already in the address causes no `hashchange`.
 * @param {MouseEvent} event
 */
function onPageClick(event) {
  const link = /** @type {Element} */ (event.target).closest("a");
  if (link?.hash === window.location.hash) showLinkedMoment();
}

control("view").hidden = false;
control("view").style.setProperty("--nodes", String(recorded.nodes.length));
control("time").max = String(recorded.endMs);
control("time").addEventListener("input", () => show(Number(control("time").value)));
// Browsers limit how often the address may change, so it waits until the slider is released.
control("time").addEventListener("change", () => go(chosen.nowMs));
control("previous").addEventListener("click", () => go(before(recorded.events)));
control("next").addEventListener("click", () => go(after(recorded.events)));
control("earlier").addEventListener("click", () => go(before(wantedMarks)));
control("later").addEventListener("click", () => go(after(wantedMarks)));
control("fillers").addEventListener("change", onChoice);
control("routine").addEventListener("change", onChoice);
control("table").addEventListener("click", onTableClick);
document.addEventListener("keydown", onKey);
document.addEventListener("click", onPageClick);
window.addEventListener("hashchange", showLinkedMoment);

drawTrack();
if (!showLinkedMoment()) showFirstMoment();
