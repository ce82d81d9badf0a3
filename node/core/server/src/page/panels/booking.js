// Books and seals the trade of the panel through a node that has a majority. Repeating it after a failure books nothing twice.

import { cluster, genesis, write } from '../base.js'
import { faults as readFaults } from '../break.js'
import { isCut, reachesMajority } from './standing.js'

/** The start of the ids of the panel's contracts. It never changes any other contract. */
const PREFIX = 'page-'
const [ELECTION_MS, POLL_MS] = [20_000, 300]

/** Calls an action on any node. With `local`, a read returns what that node has, even if it is cut off. */
export const callNode = (node, action, parameters, local = false) => write('relay', { node, action, parameters, local })

/** Waits for a node that can commit. A write that is sent to any other might take effect much later. */
async function writableNode() {
  const deadline = performance.now() + ELECTION_MS
  while (performance.now() < deadline) {
    const [{ nodes }, faults] = await Promise.all([cluster(), readFaults()])
    const connected = nodes.filter(one => reachesMajority(one, faults))
    if (!connected.length) throw new Error('Nothing was booked, because no node reaches a majority. Mend a link, and try again.')
    const follows = ({ node, status }) => connected.some(leader => leader.node === status.leader && !isCut(node, leader.node, faults))
    const ready = nodes.find(one => one.status?.missing.length === 0 && follows(one))
    if (ready) return ready.node
    await new Promise(resolve => setTimeout(resolve, POLL_MS))
  }
  throw new Error('Nothing was booked, because no node is ready. See the message at the top of the page.')
}

/** Leaves one active contract with these terms in the epoch. Returns the prices of it and of those that it replaces, by id. */
async function agree(call, { seller, buyer, energy, price }, epoch) {
  const parties = { assetId: seller, partnerId: buyer }
  const listed = await call('contract.list', { ...parties, epoch }).catch(error => {
    if (error.code !== 'unknown_asset') throw error
    return []
  })
  const own = listed.filter(one => one.contractId.startsWith(PREFIX) && one.valid_from === epoch && one.valid_until === epoch)
  const active = own.filter(one => one.status === 'active')
  const kept = active.find(one => one.energy === energy && one.price === price)
  for (const { contractId } of active.filter(one => one !== kept)) await call('contract.cancel', { contractId, valid_from: epoch })
  if (!kept) {
    const terms = { direction: 'to', delivery: 'matched', energy, price, valid_from: epoch, valid_until: epoch }
    own.push(await call('contract.add', { contractId: PREFIX + Date.now().toString(36), ...parties, ...terms }))
  }
  return Object.fromEntries(own.map(one => [one.contractId, one.price]))
}

/** Books the contract and both meter values, in the ledger's units, and seals them. The epoch is by default the last that has ended. */
export async function book(wanted, givenEpoch) {
  const { seller, buyer, fedIn, drawn } = wanted
  const [{ epoch_ms: ms }, node] = await Promise.all([genesis(), writableNode()])
  const epoch = givenEpoch ?? Math.floor(Date.now() / ms) - 1
  const call = (action, parameters) => callNode(node, action, parameters)
  const prices = await agree(call, wanted, epoch)
  await call('balancing.setSettlements', [[seller, -fedIn], [buyer, drawn]].map(([meterId, wh]) => ({ meterId, epoch, drawn: wh, label: 'meter' })))
  const { held } = await call('balancing.sealEpoch', { epoch, brief: true })
  const open = held.find(one => [seller, buyer].includes(one.assetId))
  if (open) throw new Error(`The values are booked, but ${open.assetId} can’t be sealed yet. Search for epoch ${epoch} to see why.`)
  return { seller, buyer, epoch, prices }
}
