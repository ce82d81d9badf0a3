// Describes PPAs in the terms of `gridseal ppa list`.

/** A share is a fraction with six decimals. */
const percent = share => `${(100 * share).toLocaleString(undefined, { maximumFractionDigits: 4 })} %`

const hasShare = ({ share }) => typeof share === 'number'

/** As `matched`, `shared 20 %` or `shared by need`. */
export function deliveryOf(contract) {
  if (contract.delivery !== 'shared') return contract.delivery
  return `shared ${hasShare(contract) ? percent(contract.share) : 'by need'}`
}

/** Whether two contracts with the priorities of one epoch are in one pool. */
function arePooled(one, other) {
  const isShared = one.delivery === 'shared' && other.delivery === 'shared'
  const isAlike = ['assetId', 'direction', 'priority'].every(field => one[field] === other[field])
  return isShared && isAlike && hasShare(one) === hasShare(other)
}

/** Groups contracts that are in merit order by their place. A pool is served as a whole, at the place of its first contract. */
export function places(contracts) {
  const all = []
  for (const contract of contracts) {
    const pool = all.find(([first]) => arePooled(first, contract))
    if (pool) pool.push(contract)
    else all.push([contract])
  }
  return all
}

export function describePool(pool) {
  const { assetId, direction } = pool[0]
  const isSale = direction === 'to'
  const byNeed = isSale ? 'in proportion to the buyers’ needs' : 'in proportion to the sellers’ surpluses'
  const how = hasShare(pool[0]) ? 'by fixed shares' : byNeed
  return `${assetId} has a pool, which divides its ${isSale ? 'surplus' : 'demand'} ${how}: ${pool.map(one => one.contractId).join(', ')}.`
}

/** The first epoch of an item of `contract.history`, and the epoch after its last. */
export function lifetime({ valid_from: first, valid_until: last, cancelled_from: cancelled }) {
  return { start: first ?? 0, end: Math.min(cancelled ?? Infinity, (last ?? Infinity) + 1) }
}

/** The status in the epoch `now`. */
export function statusOf(contract, now) {
  const { start, end } = lifetime(contract)
  if (contract.lapsed) return 'lapsed'
  if (contract.status === 'cancelled' || end <= Math.max(now, start)) return 'ended'
  return contract.status === 'active' && now < start ? 'upcoming' : contract.status
}
