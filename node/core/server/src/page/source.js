// The one rule for which node the page asks. That is its own node while it can commit. Otherwise, a development cluster's page asks
// another node that reaches a majority. If there is none, the page shows its own node's data, and says that this may be old.

import { cluster, genesis, readFaults, readOwn } from './node.js'
import { isCut, reachesMajority } from './panels/standing.js'

/** A view sends many reads at once, which share a choice. */
const KEPT_MS = 500
const ELECTION_MS = 20_000
const POLL_MS = 300

/** A node's own status takes seconds to notice a cut, so the injected faults count too. */
function canCommit({ node, status }, faults) {
  const { leader } = status
  if (status.missing.length > 0 || !Number.isInteger(leader) || isCut(node, leader, faults)) return false
  return reachesMajority({ node: leader, status }, faults)
}

/**
 * The choice has the `other` node to ask, if any, and this page's `own`. It says whether the chosen node's data `isCurrent`, whether
 * that node `isReady` for writes, and whether none will be ready soon because the cluster `isDivided`.
 */
async function choose() {
  const [{ development }, status] = await Promise.all([genesis(), readOwn('cluster.status')])
  const own = status.node
  if (!development) return { own, isCurrent: status.majority, isReady: status.majority, isDivided: !status.majority }

  const faults = await readFaults()
  if (canCommit({ node: own, status }, faults)) return { own, isCurrent: true, isReady: true }

  const responding = (await cluster()).nodes.filter(one => one.status)
  const connected = responding.filter(one => reachesMajority(one, faults) && 2 * responding.length > one.status.voters.length)
  const ready = responding.find(one => canCommit(one, faults))
  const chosen = ready ?? connected.find(one => one.node === own) ?? connected[0]
  if (!chosen) return { own, isCurrent: false, isDivided: true }

  const other = chosen.node === own ? undefined : chosen.node
  return { own, other, isCurrent: chosen.status.majority, isReady: chosen === ready }
}

let kept
const forget = () => { kept = undefined }
for (const kind of ['acted', 'changed', 'token']) addEventListener(kind, forget)

/** The node that reads go to. Each new choice is announced by the event `source`. */
export function source() {
  if (kept) return kept

  const choice = choose()
  kept = choice
  const expire = () => { if (kept === choice) forget() }
  const announce = detail => {
    setTimeout(expire, KEPT_MS)
    dispatchEvent(new CustomEvent('source', { detail }))
  }
  choice.then(announce, expire)
  return choice
}

/** Waits for a node that can commit. A write that is sent to any other might take effect much later. */
export async function readySource() {
  const deadline = performance.now() + ELECTION_MS
  while (performance.now() < deadline) {
    forget()
    const choice = await source()
    if (choice.isReady) return choice
    if (choice.isDivided) throw new Error('This needs a majority of the nodes, and the page reaches none. See the message at the top, and try again.')
    await new Promise(resolve => { setTimeout(resolve, POLL_MS) })
  }
  throw new Error('No node is ready. See the message at the top of the page, and try again.')
}

/** What the reader must know about a choice; empty if the page shows its own node's current data. */
export function sourceNotice({ own, other, isCurrent }) {
  if (!isCurrent) return `Node ${other ?? own} reaches no majority, so the data below may be old.`
  return other === undefined ? '' : `Node ${own} serves this page, but can’t take writes, so the page asks node ${other}.`
}
