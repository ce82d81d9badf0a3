// The merit order of an asset's sales and purchases, and where the energy of a sealed epoch went.

import { assetLink, energy, h, moment, plural, section, table } from '../base.js'
import { contractTable, limitOf } from '../directory.js'
import { hasLimit, hasPrice } from '../generated.js'
import { amount, rate } from '../money.js'
import { deliveryOf, describePool, places } from '../ppa.js'
import { marked } from '../wording.js'
import { MOST_CONTRACTS } from './order.js'
import { isMovable, moveButtons, sealControls, stepOf, whyFixed } from './reorder.js'

const REASONS = {
  partner_sealed: 'the partner’s epoch was already sealed',
  fulfilled: 'its limit was reached',
  exhausted: 'none was left, or none was needed',
  below_load_min: 'less than its minimum was left',
  ended: 'its deliveries were reversed',
}

const SALES = { title: 'Sales, in merit order', other: 'buyer', way: 'to', sign: 1 }
const PURCHASES = { title: 'Purchases, in merit order', other: 'seller', way: 'from', sign: -1 }

/** How many missing meter values are explained below a table. */
const SHOWN_GAPS = 3

const small = text => text && h('small', { class: 'soft' }, text)

function whyIdle(contract, epoch, ms) {
  if (contract.valid_from > epoch) return `begins ${moment(contract.valid_from * ms, ms)}`
  if (contract.status !== 'active') return `it is ${contract.status}`
  if (contract.isUnchecked && contract.reason === 'exhausted') return 'none was left or needed, or a meter value is missing'
  return contract.gap ? 'a meter value is missing' : REASONS[contract.reason]
}

function orderTable(side, contracts, order, { seal, ms }, movable) {
  const { epoch, surplus } = order
  const rest = Math.max(0, side.sign * (surplus ?? 0))
  const total = contracts.reduce((sum, one) => sum + (one.wh ?? 0), rest)
  const share = (wh, kind) => [energy(wh), wh > 0 && h('span', { class: `share ${kind}`, style: `width: ${100 * wh / total}%` })]
  const delivered = contract => {
    const why = contract.wh ? (contract.isOutdated || contract.status !== 'active') && 'sealed under earlier terms' : whyIdle(contract, epoch, ms)
    if (contract.wh !== undefined) return [share(contract.wh, 'traded'), small(why)]
    return small(why || (seal ? `see the ${side.other}` : 'not sealed yet'))
  }
  const terms = contract => [
    deliveryOf(contract), hasLimit(contract) && `up to ${energy(limitOf(contract))}`,
    movable.length > 0 && !contract.isOwn && 'ranked by the buyer',
  ].filter(Boolean).join(', ')
  const row = (contract, place) => [
    `${place + 1}`, [h('b', {}, contract.contractId), small(terms(contract))], assetLink(contract.other, epoch), delivered(contract),
    ...hasPrice(contract) ? [rate(contract.price), contract.amount !== undefined && amount(contract.amount)] : ['–', '–'],
    movable.includes(contract) && moveButtons(order, movable, contract),
  ]
  const rows = places(contracts).flatMap((members, place) => members.map(contract => row(contract, place)))
  if (surplus !== undefined) rows.push(['', 'the rest', assetLink(seal[`upstream_${side.way}`], epoch), share(rest, 'rest'), '', '', ''])
  const head = ['no.', 'PPA', side.other, 'delivered', '#price', '#amount', ...movable.length > 0 ? ['#move'] : []]
  return h('div', { class: 'merit' }, table(head, rows.map(row => row.slice(0, head.length)), side.title))
}

function sideSection(side, order, context) {
  const all = order.contracts.filter(one => one.isSale === (side === SALES))
  if (!all.length) return undefined
  const ended = all.filter(one => one.hasEnded && !one.wh)
  const current = all.filter(one => !ended.includes(one))
  const candidates = side === SALES && context.mayChange ? current.filter(isMovable) : []
  const fixed = candidates.length > 1 && whyFixed(order)
  const movable = candidates.length > 1 && !fixed ? candidates : []
  const lacking = side === SALES && order.surplus < 0 && current.some(one => one.wh > 0)
  const ranked = places(current)
  const gaps = current.filter(one => one.gap).slice(0, SHOWN_GAPS)
  return section(side.title,
    current.length > 1 && h('p', { class: 'soft' }, ranked.length > 1 && 'PPAs are served from the top. ', fixed,
      movable.length > 0 && 'A move applies from this epoch on, and replaces any later order.'),
    ranked.filter(members => members.length > 1).map(pool => h('p', {}, describePool(pool))),
    current.length > 0 && orderTable(side, current, order, context, movable),
    gaps.map(one => h('p', { class: 'warn' }, 'Warning: ', marked(one.gap))),
    order.isReordered && current.length > 1 && !stepOf(order).text && h('p', { class: 'warn' }, 'These deliveries were sealed under an earlier order.'),
    lacking && h('p', {}, `It also drew ${energy(-order.surplus)} from `, assetLink(context.seal.upstream_from, order.epoch), '.'),
    order.isPartial && h('p', { class: 'soft' }, `At most ${MOST_CONTRACTS} of its own contracts are shown, and as many of its partners’.`),
    movable.length > 0 && sealControls(order, context.seal ? 'Seal again' : context.maySeal && 'Seal this epoch'),
    ended.length > 0 && h('details', { id: `ended-${side.way}` }, h('summary', {}, plural(ended.length, 'ended PPA')), contractTable(ended, context.ms)))
}

/** The context has the `seal` that is shown, an epoch's `ms`, and whether the user `mayChange` the order and `maySeal` the epoch. */
export const meritSections = (order, context) => [SALES, PURCHASES].map(side => sideSection(side, order, context))
