// Recognises the contracts that a community, a certified study or the demonstration has generated, as `gridseal ppa list` does.

/** The ids of the assets whose contracts a community's file defines. */
export const OF_COMMUNITY = /^[^/]*\/(community|(member|house|sales|surplus)\/[^/]*)$/

/** A generated contract without a limit has at least this many Wh. */
const UNLIMITED = 2 ** 32

/** What generated this contract, such as `The community street`; undefined for a user's own. */
export function originOf({ contractId, assetId, partnerId }) {
  const sides = [assetId, partnerId]
  const community = /^([^/]*)\/\d+(\/|$)/.exec(contractId)?.[1]
  if (community && sides.every(side => OF_COMMUNITY.test(side) && side.startsWith(`${community}/`))) return `The community ${community}`

  const [, group, study] = /^((.*?) [0-9a-f]{8}) \/ /.exec(contractId) ?? []
  if (group && sides.every(side => side.startsWith(group))) return `The study ${study}`

  const isOfDemo = contractId.startsWith('ppa-') && sides.every(side => side.startsWith('LV3.101_House_'))
  return isOfDemo ? 'The demonstration' : undefined
}

/** Whether the ledger has the contract's price. It holds 0 for one that only the community file has. */
export const hasPrice = contract => contract.price !== 0 || !originOf(contract)

export const hasLimit = contract => contract.energy < UNLIMITED || !originOf(contract)
