// Draws the nodes' logs side by side.

/** @import { Entry, NodeState, Part, Run, View } from "./model.js" */
/** @import { Copy, Group } from "./rows.js" */
import { element, nodeStates } from "./model.js";
import { groupRows, identity, isDisputed, isRemoved, rowsAt } from "./rows.js";

/**
 * @typedef {object} Cell Neighbours with the same key share one box.
 * @property {string} key
 * @property {() => HTMLElement | string} draw
 */

const TERM_COLOURS = 4;
/** @type {Cell} */
const EMPTY_CELL = { key: "empty", draw: () => "" };

/**
 * @param {HTMLElement} table
 * @param {Run} run
 * @param {View} view
 */
export function drawTable(table, run, view) {
  const states = nodeStates(run, view.nowMs);
  const snapshots = states.map((state) => state.snapshot ?? -1);
  const headings = run.nodes.map((node, column) => heading(node, states[column], states, view.nowMs));

  const lines = [tableLine("", snapshots.map(snapshotCell))];
  for (const group of groupRows(run, view, rowsAt(run, view.nowMs), snapshots)) {
    const { first, last } = indexesOf(group);
    const label = first === last ? `${first}` : `${first}–${last}`;
    if (group.form === "mixed") {
      lines.push(tableLine(label, run.nodes.map(() => mixedCell(group))));
      continue;
    }

    const removed = run.nodes.map((node) => copyCell(run, view, group, node, true));
    const held = run.nodes.map((node, column) => heldCell(run, view, group, node, snapshots[column]));
    lines.push(tableLine(label, removed), tableLine(label, held));
  }

  table.replaceChildren(element("tr", "", element("th", "", "entry"), ...headings), ...lines.flat());
}

/**
 * @param {number} node
 * @param {NodeState} state
 * @param {NodeState[]} all
 * @param {number} nowMs
 * @returns {HTMLElement}
 */
function heading(node, state, all, nowMs) {
  const name = element("b", "", `n${node}`);
  if (!state.isUp || state.role === undefined) {
    return element("th", "down", name, state.isUp === undefined ? " hasn't started" : " is down");
  }

  const { text, term, leads } = state.role;
  const isDeposed = leads && all.some(({ role }) => role?.leads && (role.term ?? 0) > (term ?? 0));
  const role = isDeposed ? "thinks that it leads" : text;
  const cell = element("th", leads && !isDeposed ? "leader" : "", name, ` ${role}`);
  if (term !== null) cell.append(` in term\u00a0${term}`);

  if (state.isCutOff) cell.append(" ", element("span", "tag", "cut off"));
  if ((state.pausedUntilMs ?? 0) > nowMs) cell.append(" ", element("span", "tag", "paused"));

  const block = state.block ? `newest block: ${state.block[0]}, hash ${state.block[1].slice(0, 6)}` : "no block yet";
  cell.append(element("small", "", block));
  return cell;
}

/**
 * Returns the table's line for these cells, or none if all are empty.
 * @param {string} label
 * @param {Cell[]} cells
 * @returns {HTMLElement[]}
 */
function tableLine(label, cells) {
  if (cells.every((cell) => cell === EMPTY_CELL)) return [];

  const line = element("tr", "", element("td", "", label));
  let start = 0;
  while (start < cells.length) {
    let end = start + 1;
    while (cells[end]?.key === cells[start].key) end += 1;

    const cell = element("td", "", cells[start].draw());
    cell.setAttribute("colspan", String(end - start));
    line.append(cell);
    start = end;
  }
  return [line];
}

/**
 * @param {Group} group
 * @returns {{first: number, last: number}}
 */
function indexesOf(group) {
  return { first: group.rows[0].first, last: group.rows[group.rows.length - 1].last };
}

/**
 * @param {Group} group
 * @returns {Cell}
 */
function mixedCell(group) {
  const differences = group.rows.filter(isDisputed).length;
  const text = differences > 0 ? `more entries; the logs differ in ${differences} of them` : "more entries";
  return { key: "mixed", draw: () => foldable(element("div", "box folded mixed", text), group) };
}

/**
 * @param {number} lastIndex
 * @returns {Cell}
 */
function snapshotCell(lastIndex) {
  if (lastIndex < 0) return EMPTY_CELL;
  return { key: `${lastIndex}`, draw: () => element("div", "box folded", `snapshot up to ${lastIndex}`) };
}

/**
 * @param {Run} run
 * @param {View} view
 * @param {Group} group
 * @param {number} node
 * @param {number} snapshot
 * @returns {Cell}
 */
function heldCell(run, view, group, node, snapshot) {
  const [row] = group.rows;
  const isInSnapshot = row.last <= snapshot;
  if (group.form === "earlier") {
    if (!isInSnapshot && !row.copies.some((copy) => copy.node === node)) return EMPTY_CELL;
    return { key: "earlier", draw: () => foldable(element("div", "box folded", "earlier entries"), group) };
  }

  const cell = copyCell(run, view, group, node, false);
  const isHeldElsewhere = row.copies.some((copy) => !isRemoved(copy));
  if (cell === EMPTY_CELL && isInSnapshot && isHeldElsewhere) {
    return { key: "snapshot", draw: () => element("div", "box folded", "covered by the snapshot") };
  }
  return cell;
}

/**
 * The cell of a node's copy that it holds, or of one that it has just removed.
 * @param {Run} run
 * @param {View} view
 * @param {Group} group
 * @param {number} node
 * @param {boolean} wantsRemoved
 * @returns {Cell}
 */
function copyCell(run, view, group, node, wantsRemoved) {
  const isWanted = (/** @type {Copy} */ copy) => copy.node === node && isRemoved(copy) === wantsRemoved;
  const copy = group.rows[0].copies.findLast(isWanted);
  if (copy === undefined) return EMPTY_CELL;

  const key = identity(group.rows[0], copy);
  if (group.form === "open") return { key, draw: () => openBox(run, view, copy) };

  const copies = group.rows.flatMap((row) => row.copies.findLast(isWanted) ?? []);
  return { key, draw: () => foldable(foldedBox(copies), group) };
}

/**
 * @param {Copy} copy
 * @returns {HTMLElement}
 */
function emptyBox({ entry, state }) {
  const box = element("div", `box ${state} colour-${entry.term % TERM_COLOURS}`);
  box.classList.toggle("forged", entry.isForged === true);
  box.append(element("span", "term", `term ${entry.term}`));
  return box;
}

/**
 * @param {Copy[]} copies Of one node, and all in the same state.
 * @returns {HTMLElement}
 */
function foldedBox(copies) {
  const count = copies.reduce((sum, { entry }) => sum + (entry.last ?? entry.first) - entry.first + 1, 0);
  const areFillers = copies.every(({ entry }) => entry.rank === "filler");
  const [singular, plural] = areFillers ? ["test write", "test writes"] : ["entry", "entries"];
  const text = `${count} ${count === 1 ? singular : plural}`;

  const box = emptyBox(copies[0]);
  box.classList.add("folded");
  box.append(isRemoved(copies[0]) ? element("s", "", text) : text);
  return box;
}

/**
 * Lets a click on a box unfold the group's rows, unless the page has none of their texts.
 * @param {HTMLElement} box
 * @param {Group} group
 * @returns {HTMLElement}
 */
function foldable(box, group) {
  const withText = group.rows.filter((row) => row.copies.every(({ entry }) => entry.rank !== "abridged"));
  if (withText.length > 0) {
    box.classList.add("foldable");
    box.dataset.indexes = withText.map((row) => row.first).join();
  }
  return box;
}

/**
 * @param {Run} run
 * @param {View} view
 * @param {Copy} copy
 * @returns {HTMLElement}
 */
function openBox(run, view, copy) {
  const { entry, state } = copy;
  const box = emptyBox(copy);
  for (const part of entry.parts) {
    const remarks = (part.remarks ?? []).filter(([atMs]) => atMs <= view.nowMs);
    const isRefused = remarks.some(([, , isRefusal]) => isRefusal);
    const text = element(isRemoved(copy) ? "s" : "span", isRefused ? "refused" : "", run.texts[part.text]);

    const notes = [...remarks.map(([, note]) => run.texts[note]), ...retryNote(run, view, entry, part)];
    box.append(element("div", "", text, ...notes.map((note) => element("em", "", note))));
  }

  if (entry.makesBlock && state === "committed") box.append(element("em", "", `makes block ${entry.first}`));
  if (entry.isForged) box.append(element("em", "bad", "forged: the leader itself has stored another entry"));
  if (state === "lost") box.append(element("em", "", "lost from the disk"));
  return box;
}

/**
 * Connects a request that was never committed in one entry with the entry that has committed it.
 * @param {Run} run
 * @param {View} view
 * @param {Entry} entry
 * @param {Part} part
 * @returns {string[]}
 */
function retryNote(run, view, entry, part) {
  if (part.request === undefined) return [];

  const attempts = run.entries.filter((other) => other.parts.some(({ request }) => request === part.request));
  if (entry.committedMs === undefined) {
    const committed = attempts.find((other) => (other.committedMs ?? Infinity) <= view.nowMs);
    return committed ? [`↻ sent again, and committed as entry ${committed.first}`] : [];
  }

  const failed = attempts.find((other) => other.committedMs === undefined && other.copies[0][1] <= view.nowMs);
  return failed ? [`↻ the same request as entry ${failed.first} of term ${failed.term}`] : [];
}
