// An asset's sales and purchases in the order in which they are served, with what each delivered under a seal.

import { read } from '../api.js'
import { ZONE } from '../base.js'
import { termsOf } from '../directory.js'

/** The most contracts of each owner's side that are read, and the most statements and replaced versions. */
export const MOST_CONTRACTS = 200
const MOST_STATEMENTS = 5000
const MOST_LOOKUPS = 50

/** Firm contracts deliver whatever their priority. Rules 1 serve them in turn, and break ties by id, as the node's list does. */
const byMerit = rules => (a, b) => rules === 1 ? a.priority - b.priority
  : (b.delivery === 'firm') - (a.delivery === 'firm') || a.priority - b.priority || a.age - b.age

/** The statements that a seal covers, unless they are too many. `first` are those that the view already has. */
async function sealedStatements({ assetId, epoch, watermark }, first) {
  if (watermark <= first.length) return first.slice(0, watermark)
  return watermark <= MOST_STATEMENTS ? (await read('balancing.journal', { assetId, epoch, limit: watermark })).statements : undefined
}

/** The `id`, `wh` and `amount` of each version that delivered. Without the statements, only the asset's own are known, and no amounts. */
function deliveries(seal, statements) {
  if (!statements) return seal?.contracts.map(served => ({ id: served.contractId, wh: served.total ?? served.energy })) ?? []
  const sums = new Map()
  for (const { contractId: id, energy, value, back } of statements.filter(one => one.kind === 'contract')) {
    const { wh = 0, amount = 0 } = sums.get(id) ?? {}
    sums.set(id, { id, wh: wh + (back ? -energy : energy), amount: amount + value })
  }
  return [...sums.values()]
}

/** The deliveries by the age of their PPA, which all of its versions share. A seal may name a version that was replaced since. */
async function byAge(delivered, listed) {
  const ages = new Map(listed.flatMap(one => [[one.contractId, one.age], [one.versionId, one.age]]))
  const unlisted = delivered.filter(({ id }) => !ages.has(id)).slice(0, MOST_LOOKUPS)
  // A reader of the asset's values needn't be allowed to read its contracts.
  await Promise.allSettled(unlisted.map(async ({ id }) => ages.set(id, (await read('contract.get', { contractId: id })).age)))
  return new Map(delivered.map(one => [ages.get(one.id), one]))
}

/** The Wh that went upstream without a contract or a market; negative if they came from there. */
function surplus(seal, statements) {
  const isUpstream = asset => [seal.upstream_from, seal.upstream_to].includes(asset)
  const untraded = statements.filter(one => !['contract', 'market'].includes(one.kind))
  return untraded.reduce((sum, { from, to, energy }) => sum + energy * (isUpstream(to) - isUpstream(from)), 0)
}

/** The node's words on each PPA that lacks a meter value, by id. A seal counts such a value as 0, and can't tell the difference. */
async function readGaps(assetId, epoch) {
  const diagnoses = await read('balancing.diagnosis', { assetId, from: epoch, to: epoch, zone: ZONE })
  return new Map(diagnoses.map(({ contractId, causes }) => [contractId, causes.find(cause => cause.code === 'missing_values')?.message]))
}

/**
 * Reads the merit order of an epoch. Each contract has `other`, its other side, and `wh` and `amount` if a seal tells them. One that
 * delivered nothing and lacks a meter value has a `gap`, unless that `isUnchecked`.
 */
export async function readOrder(assetId, epoch, rules, seal, firstStatements) {
  const lists = await Promise.all([
    read('meritorder.get', { assetId, epoch, limit: MOST_CONTRACTS }),
    read('contract.list', { partnerId: assetId, epoch, limit: MOST_CONTRACTS }),
  ])
  const listed = lists.flat()
  const isPartial = lists.some(list => list.length === MOST_CONTRACTS)
  const statements = seal && listed.length > 0 ? await sealedStatements(seal, firstStatements) : undefined
  const delivered = await byAge(deliveries(seal, statements).filter(one => one.wh !== 0), listed)
  const served = new Map(seal?.contracts.map(one => [one.contractId, one]))
  const contracts = listed.sort(byMerit(rules)).map(contract => {
    const { contractId, versionId = contractId, partnerId, direction } = contract
    const isOwn = contract.assetId === assetId
    const { id = versionId, wh = (statements || served.has(versionId)) ? 0 : undefined, amount } = delivered.get(contract.age) ?? {}
    return {
      ...termsOf(contract), isOwn, isSale: isOwn === (direction === 'to'), other: isOwn ? partnerId : contract.assetId,
      wh, amount, isOutdated: id !== versionId, reason: served.get(versionId)?.reason,
      hasEnded: contract.status === 'cancelled' || (contract.valid_until ?? epoch) < epoch,
    }
  })
  const idle = contracts.filter(one => one.wh === 0 && one.status === 'active' && !one.hasEnded && (one.valid_from ?? 0) <= epoch)
  if (idle.length > 0) {
    // The order is worth showing even if the node can't tell.
    const gaps = await readGaps(assetId, epoch).catch(() => undefined)
    for (const contract of idle) Object.assign(contract, { gap: gaps?.get(contract.contractId), isUnchecked: !gaps })
  }

  // A seal lists the asset's own contracts in the order in which it served them, followed by those that have ended.
  const turns = [...served.values()].filter(one => one.reason !== 'ended').map(one => one.contractId)
  const places = lists[0].map(one => turns.indexOf(one.versionId ?? one.contractId)).filter(place => place >= 0)
  const isReordered = places.some((place, at) => place < places[at - 1])
  return { assetId, epoch, contracts, isPartial, isReordered, surplus: statements && surplus(seal, statements) }
}
