// The lists of all assets and all contracts that the reader may see, a page at a time.

import { read } from './api.js'
import { ROOT, assetLink, energy, flow, h, moment, number, plural, table, to } from './base.js'
import { genesis } from './node.js'
import { hasLimit, hasPrice, originOf } from './generated.js'
import { CENT } from './money.js'
import { deliveryOf, lifetime, statusOf } from './ppa.js'

const PAGE = 100
/** The user's own contracts are sought in batches, and only among the first of a long list. */
const BATCH = 1000
const MAX_SEARCHED = 10_000

/** The assets that one draws from and delivers to. From rules 2 on, a rule with one side uses it for both. */
export function upstreams({ balancerule: rule }, rules) {
  const fallback = (rules > 1 && (rule.from ?? rule.to)) || ROOT
  return [rule.from ?? fallback, rule.to ?? fallback]
}

export const readRules = async () => (await read('cluster.status')).rules.in_force

export const assetTable = (assets, rules) => table(['asset', 'type', 'draws from', 'delivers to'],
  assets.map(asset => [h('a', { href: to.asset(asset.assetId) }, asset.assetId), asset.type ?? '', ...upstreams(asset, rules).map(id => assetLink(id))]))

/** A contract's running total isn't shown, and changes with every epoch that is sealed. */
export const termsOf = contract => ({ ...contract, balanced: undefined })

/** The most Wh that a contract delivers in an epoch. */
export const limitOf = contract => Math.min(contract.energy, contract.load_max ?? Infinity)

/** A contract's status, and the time for which it holds. Only `contract.history` tells from when it is cancelled. */
function validity(contract, ms) {
  const status = statusOf(contract, Math.floor(Date.now() / ms))
  const { start, end } = lifetime(contract)
  const isEndUnknown = contract.status === 'cancelled' && contract.cancelled_from === undefined
  if (end <= start || isEndUnknown) return status

  const dates = [start > 0 && `from ${moment(start * ms, ms)}`, end < Infinity && `until ${moment(end * ms, ms)}`].filter(Boolean)
  return dates.length > 0 ? `${status}, valid ${dates.join(' ')}` : status
}

export function contractTable(contracts, ms) {
  return table(['PPA', 'seller → buyer', 'status', '#per epoch', '#ct/kWh'], contracts.map(one => [
    [one.contractId, h('small', { class: 'soft terms' }, deliveryOf(one))],
    one.direction === 'to' ? flow(one.assetId, one.partnerId) : flow(one.partnerId, one.assetId),
    validity(one, ms),
    hasLimit(one) ? energy(limitOf(one)) : 'no limit',
    hasPrice(one) ? (one.price / CENT).toLocaleString(undefined, { minimumFractionDigits: 1, maximumFractionDigits: 4 }) : '–',
  ]))
}

/** One page of a list. `items` has one more than fits if there is a next page. `suffix` ends the addresses of the other pages. */
function listView(title, about, offset, items, drawTable, { suffix = '', none } = {}) {
  const path = title.toLowerCase()
  const turn = (label, start) => h('a', { class: 'button', href: `#/${path}/${start}${suffix}` }, label)
  const draw = () => [
    h('h1', {}, title),
    h('p', { class: 'soft' }, about),
    h('section', { 'aria-label': title }, items.length ? drawTable(items.slice(0, PAGE)) : h('p', {}, none ?? `There are no ${path} to show.`)),
    h('div', { class: 'steps' }, offset > 0 && turn('← Previous', Math.max(0, offset - PAGE)), items.length > PAGE && turn('Next →', offset + PAGE)),
  ]
  return { title, data: items, draw }
}

export async function assets(offset = 0) {
  const [found, rules] = await Promise.all([read('asset.find', { offset, limit: PAGE + 1 }), readRules()])
  const about = 'An asset is anything that has an energy balance: a meter, a house, or a group of them.'
  return listView('Assets', about, Number(offset), found, shown => assetTable(shown, rules))
}

/** Reads contracts until it has this many of the user's own, and counts the generated ones by their origin. */
async function readOwn(wanted) {
  const own = []
  const counts = new Map()
  let isComplete = false
  for (let offset = 0; !isComplete && own.length < wanted && offset < MAX_SEARCHED; offset += BATCH) {
    const batch = await read('contract.history', { offset, limit: BATCH })
    for (const contract of batch) {
      const origin = originOf(contract)
      if (origin) counts.set(origin, (counts.get(origin) ?? 0) + 1)
      else own.push(termsOf(contract))
    }
    isComplete = batch.length < BATCH
  }
  return { own, counts, isComplete }
}

const ABOUT_CONTRACTS = 'A contract sells energy from one asset to another at a fixed price.'

async function ownContracts(offset, drawTable) {
  const end = offset + PAGE + 1
  const { own, counts, isComplete } = await readOwn(end)
  const lines = [...counts].map(([origin, count]) => `${origin} has ${isComplete ? '' : 'at least '}${plural(count, 'contract')}.`)
  if (!isComplete && own.length < end) lines.push(`This list covers only the first ${number(MAX_SEARCHED)} contracts.`)

  const none = lines.length > 0 ? 'Only generated contracts were found.' : undefined
  const list = listView('Contracts', ABOUT_CONTRACTS, offset, own.slice(offset, end), drawTable, { none })
  const draw = () => [
    list.draw(),
    lines.map(line => h('p', {}, line)),
    lines.length > 0 && h('p', {}, h('a', { href: '#/contracts/0/all' }, 'Show all contracts')),
  ]
  return { ...list, data: [list.data, lines], draw }
}

export async function contracts(offset = 0, which = 'own') {
  const { epoch_ms: ms } = await genesis()
  const drawTable = shown => contractTable(shown, ms)
  if (which !== 'all') return ownContracts(Number(offset), drawTable)

  const found = await read('contract.history', { offset, limit: PAGE + 1 })
  const about = `${ABOUT_CONTRACTS} Where no price is shown, the community file has it.`
  return listView('Contracts', about, Number(offset), found.map(termsOf), drawTable, { suffix: '/all' })
}
