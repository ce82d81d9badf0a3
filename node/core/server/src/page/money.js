// Prices and amounts. The ledger counts both in millionths of a currency that it doesn't name.

import { assetLink, energy, h, section, table } from './base.js'

const MILLION = 1e6
/** A hundredth of the currency. */
export const CENT = 10_000
const decimal = (millionths, least, most) =>
  (millionths / MILLION).toLocaleString(undefined, { minimumFractionDigits: least, maximumFractionDigits: most })

/** The headings of the columns that `priced` fills. */
export const PRICE_COLUMNS = ['#price per kWh', '#amount']

/** What watt-hours cost at a price per kWh, in millionths. */
export const cost = (wh, price) => wh * price / 1000

/** With four decimals, because a quarter-hour's trade is often worth less than a cent. */
export const amount = millionths => decimal(millionths || 0, 4, 4)

/** The cells for a contract's price and for the amount of what it delivered; either may be unknown. */
export function priced(price, wh) {
  if (price === undefined) return ['', '']
  return [decimal(price, 3, 6), wh > 0 ? amount(cost(wh, price)) : '']
}

/** What contracts that others own delivered to or from an asset, by its whole journal of an epoch. */
export function partnerContracts(contracts, statements, epoch) {
  const delivered = new Map()
  for (const statement of statements.filter(one => one.kind === 'contract')) {
    const before = delivered.get(statement.contractId) ?? 0
    delivered.set(statement.contractId, before + (statement.back ? -statement.energy : statement.energy))
  }
  const rows = contracts.filter(contract => delivered.get(contract.contractId) > 0).map(({ contractId, assetId, direction, price }) => {
    const wh = delivered.get(contractId)
    return [contractId, h('span', {}, direction === 'to' ? 'from ' : 'to ', assetLink(assetId, epoch)), energy(wh), ...priced(price, wh)]
  })
  return rows.length > 0 && section('Contracts of its partners', table(['contract', 'with', '#delivered', ...PRICE_COLUMNS], rows))
}
