// Decides which entries the table shows at one moment, and which of them are folded together.

/** @import { Entry, Run, View } from "./model.js" */

/**
 * @typedef {object} Copy An entry on one node's disk, or one that has just left it.
 * @property {Entry} entry
 * @property {number} node
 * @property {"committed" | "stored" | "discarded" | "lost"} state
 *
 * @typedef {object} Row The copies at one index, or at those of consecutive abridged entries.
 * @property {number} first
 * @property {number} last
 * @property {Copy[]} copies
 *
 * @typedef {object} Group One row that is spelt out, or consecutive rows that are folded.
 * @property {"open" | "folded" | "earlier" | "mixed"} form `earlier` rows are committed, and may have several terms.
 *   The nodes agree on some `mixed` rows, and not on others.
 * @property {Row[]} rows
 */

/** How long a removed entry stays in the table, struck through. */
const REMOVED_SHOWN_MS = 2000;
/** How many rows are spelt out for each reason. */
const OPEN_ROWS = { newest: 6, newestBesideDispute: 3, disputed: 4, beforeDispute: 2 };
/** More folded groups than this in a row are folded once more. */
const MAX_FOLDED_GROUPS = 8;

/**
 * @param {Copy} copy
 * @returns {boolean}
 */
export function isRemoved(copy) {
  return copy.state === "discarded" || copy.state === "lost";
}

/**
 * @param {Run} run
 * @param {number} nowMs
 * @returns {Row[]}
 */
export function rowsAt(run, nowMs) {
  /** @type {Row[]} */
  const rows = [];
  for (const entry of run.entries) {
    const copies = copiesAt(entry, nowMs);
    if (copies.length === 0) continue;

    const previous = rows.at(-1);
    if (previous?.first === entry.first) previous.copies.push(...copies);
    else rows.push({ first: entry.first, last: entry.last ?? entry.first, copies });
  }
  return rows;
}

/**
 * @param {Entry} entry
 * @param {number} nowMs
 * @returns {Copy[]}
 */
function copiesAt(entry, nowMs) {
  const heldState = (entry.committedMs ?? Infinity) <= nowMs ? "committed" : "stored";

  /** @type {Copy[]} */
  const copies = [];
  for (const [node, storedMs, removedMs = Infinity, cause] of entry.copies) {
    if (nowMs < storedMs) continue;

    if (nowMs < removedMs) {
      copies.push({ entry, node, state: heldState });
    } else if ((cause === "discarded" || cause === "lost") && nowMs < removedMs + REMOVED_SHOWN_MS) {
      copies.push({ entry, node, state: cause });
    }
  }
  return copies;
}

/**
 * Whether the logs differ at this row, or will have to. The founders' first entries always do.
 * @param {Row} row
 * @returns {boolean}
 */
export function isDisputed(row) {
  const differs = (/** @type {Copy} */ copy) =>
    copy.entry !== row.copies[0].entry || copy.entry.committedMs === undefined || isRemoved(copy);
  return row.first > 0 && row.copies.some(differs);
}

/**
 * Chooses the rows that are spelt out: the newest, and those that explain a difference between the logs.
 * @param {Run} run
 * @param {View} view
 * @param {Row[]} rows
 * @returns {Set<Row>}
 */
function openRows(run, view, rows) {
  const isNotable = (/** @type {Copy} */ { entry }) =>
    entry.rank === "notable" || entry.rank === "newLeader" || (entry.rank === "filler" && view.showsFillers);
  const notable = rows.filter((row) => row.copies.some(isNotable));
  const disputed = rows.filter(isDisputed);
  const firstDisputed = disputed[0]?.first ?? Infinity;

  const isLoser = (/** @type {Copy} */ copy) => copy.entry.committedMs === undefined && isNotable(copy);
  const losers = disputed.filter((row) => row.copies.some(isLoser)).slice(0, OPEN_ROWS.disputed);
  const forged = disputed.filter((row) => row.copies.some((copy) => copy.entry.isForged));

  const requestsOf = (/** @type {Row} */ row) =>
    row.copies.flatMap((copy) => copy.entry.parts.flatMap((part) => part.request ?? []));
  const retried = new Set(losers.flatMap(requestsOf));
  const isRetry = (/** @type {Row} */ row) =>
    row.copies.some((copy) => copy.state === "committed") && requestsOf(row).some((id) => retried.has(id));

  const newestOf = (/** @type {number} */ node) =>
    notable.findLast((row) => row.copies.some((copy) => copy.node === node && !isRemoved(copy))) ?? [];
  const beginsTerm = (/** @type {Row} */ row) => row.copies.some((copy) => copy.entry.rank === "newLeader");
  const hasText = (/** @type {Row} */ row) => row.copies.every((copy) => copy.entry.rank !== "abridged");

  return new Set([
    ...notable.slice(disputed.length > 0 ? -OPEN_ROWS.newestBesideDispute : -OPEN_ROWS.newest),
    ...run.nodes.flatMap(newestOf),
    ...notable.filter((row) => row.first < firstDisputed).slice(-OPEN_ROWS.beforeDispute),
    ...notable.filter((row) => row.first >= firstDisputed && beginsTerm(row)).slice(0, 1),
    ...losers,
    ...forged.slice(0, OPEN_ROWS.disputed),
    ...notable.filter(isRetry).slice(0, OPEN_ROWS.disputed),
    ...rows.filter((row) => view.unfolded.has(row.first) && hasText(row)),
  ]);
}

/**
 * Names a copy's entry within its row. Equal names mean the same entry in the same state.
 * @param {Row} row
 * @param {Copy} copy
 * @returns {string}
 */
export function identity(row, copy) {
  const firstHolder = Math.min(...row.copies.filter((other) => other.entry === copy.entry).map(({ node }) => node));
  return [firstHolder, copy.entry.term, copy.state, copy.entry.isForged ?? false].join();
}

/**
 * Folds the rows that aren't spelt out, for as long as the same nodes agree on them.
 * @param {Run} run
 * @param {View} view
 * @param {Row[]} rows
 * @param {number[]} snapshots For each node, the last index that is only in its snapshot, or -1.
 * @returns {Group[]}
 */
export function groupRows(run, view, rows, snapshots) {
  const open = openRows(run, view, rows);

  /** @type {Group[]} */
  const groups = [];
  let isEarlier = true;
  let previousShape = "";
  for (const row of rows) {
    isEarlier &&= !open.has(row) && !isDisputed(row) && row.copies.every((copy) => copy.state === "committed");

    // The nodes take their snapshots at different times, which is no difference between their logs.
    const shapeOf = (/** @type {number} */ node, /** @type {number} */ column) => {
      const own = row.copies.filter((copy) => copy.node === node);
      const isInSnapshot = row.last <= snapshots[column];
      if (isEarlier) return own.length > 0 || isInSnapshot;
      return [isInSnapshot, ...own.map((copy) => identity(row, copy))].join();
    };
    const shape = open.has(row) ? "" : run.nodes.map(shapeOf).join("|");

    const previous = groups.at(-1);
    if (previous && shape !== "" && shape === previousShape) previous.rows.push(row);
    else if (open.has(row)) groups.push({ form: "open", rows: [row] });
    else groups.push({ form: isEarlier ? "earlier" : "folded", rows: [row] });
    previousShape = shape;
  }
  return withoutLongAlternations(groups);
}

/**
 * A dishonest leader can make two logs differ in every other entry, which would fill many screens.
 * @param {Group[]} groups
 * @returns {Group[]}
 */
function withoutLongAlternations(groups) {
  /** @type {Group[][]} */
  const series = [];
  for (const group of groups) {
    const previous = series.at(-1);
    if (group.form === "folded" && previous?.[0].form === "folded") previous.push(group);
    else series.push([group]);
  }

  return series.flatMap((folded) => {
    if (folded.length <= MAX_FOLDED_GROUPS) return folded;

    /** @type {Group} */
    const middle = { form: "mixed", rows: folded.slice(2, -2).flatMap((group) => group.rows) };
    return [...folded.slice(0, 2), middle, ...folded.slice(-2)];
  });
}
