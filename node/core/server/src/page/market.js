// Markets: prices over time, and each clearing's curves, orders and certificate. A ct is a hundredth of the ledger's currency.

import { read } from './api.js'
import { assetLink, h, moment, number, plural, section, span, table } from './base.js'
import { genesis } from './node.js'
import { readAwaiting } from './certificate.js'
import { curves, prices } from './chart.js'
import { CENT } from './money.js'
import { proofCheck } from './proof.js'

/** How many clearings and orders a view shows, and how many markets get a chart on the first page. */
const CLEARINGS = 96
const ORDERS = 200
const CHARTED = 2

const decimal = (value, least, most) => value.toLocaleString(undefined, { minimumFractionDigits: least, maximumFractionDigits: most })
const kwh = wh => `${decimal(wh / 1000, 3, 3)} kWh`
const rate = price => price === null ? 'no trade' : `${decimal(price / CENT, 1, 4)} ct/kWh`
const cents = amount => `${decimal(Math.abs(amount) / CENT, 2, 2)} ct`
const traded = ({ volume, price }) => volume > 0 ? `${kwh(volume)} at ${rate(price)}` : 'no trade'
const point = (price, wh) => ({ ct: price === null ? null : price / CENT, kwh: wh / 1000 })

const toMarket = (id, last) => `#/market/${encodeURIComponent(id)}${last === undefined ? '' : `/${last}`}`
const toClearing = (id, epoch) => `#/clearing/${encodeURIComponent(id)}/${epoch}`
const button = (id, href, label) => h('a', { id, class: 'button', href }, label)

function chart(label, draw, ...data) {
  const element = h('div', { class: 'chart market', role: 'img', 'aria-label': label })
  queueMicrotask(() => draw(element, ...data).catch(error => element.replaceChildren(error.message)))
  return element
}

function priceChart({ marketId, ms, clearings }) {
  const most = Math.max(...clearings.map(one => one.members))
  const auctions = clearings.map(one => ({
    ...point(one.price, one.volume), epoch: one.epoch, time: one.epoch * ms, width: ms, isThin: one.members < most,
    note: `${moment(one.epoch * ms, ms)}<br>${traded(one)}<br>${plural(one.members, 'member')} ordered`,
  }))
  return chart('Price and traded energy of each auction', prices, auctions, epoch => { location.hash = toClearing(marketId, epoch) })
}

/** A market with its clearings up to an epoch. It omits the clocks, which would redraw the view on every read. */
async function withClearings({ marketId, members, epoch_ms: ms }, to) {
  return { marketId, members, ms, clearings: await read('market.clearings', { marketId, to, limit: CLEARINGS }) }
}

export async function readMarkets() {
  const markets = await read('market.list')
  return Promise.all(markets.map((market, at) => at < CHARTED ? withClearings(market) : { marketId: market.marketId }))
}

/** The markets on the first page. */
export function marketSections(markets) {
  const charted = markets.slice(0, CHARTED).map((market, at) => {
    const { marketId, members, clearings: [last] } = market
    return h('section', { 'aria-label': `Market ${marketId}` }, h('h2', {}, `Market ${marketId}`),
      last ? [h('p', {}, 'Last auction: ', h('b', {}, traded(last)), `. ${number(last.members)} of ${plural(members, 'member')} ordered.`), priceChart(market)]
        : h('p', {}, 'No auction has cleared yet.'),
      h('p', {}, h('a', { id: `market-${at}`, href: toMarket(marketId) }, 'Supply, demand and certificates')))
  })
  const others = markets.slice(CHARTED).map(({ marketId }) => h('li', {}, h('a', { href: toMarket(marketId) }, marketId)))
  return [charted, others.length > 0 && section('More markets', h('ul', { class: 'members' }, others))]
}

/** What a member traded in an epoch, and how much of it a seal delivers. */
export function sealedFill({ marketId, bought, sold, backed }, epoch) {
  const rest = bought + sold - backed
  return section('Market', h('p', {}, `It ${bought > 0 ? 'bought' : 'sold'} ${kwh(bought + sold)} in `, h('a', { href: toClearing(marketId, epoch) }, `the auction of ${marketId}`),
    rest > 0 ? `. Its meter values back ${kwh(backed)}, and ${kwh(rest)} is imbalance.` : '. Its meter values back all of it.'))
}

function rules(terms, ms) {
  if (!terms) return 'This market is closed.'
  const seconds = terms.gate * ms / 1000
  const gate = seconds === 0 ? '' : `${seconds < 120 ? plural(seconds, 'second') : plural(seconds / 60, 'minute')} before `
  return `Members order at ${rate(terms.min_price)} to ${rate(terms.max_price)}, until ${gate}delivery starts. ${
    terms.kind === 'uniform' ? 'All trades of an auction have one price.' : 'Each order trades at its own limit; the price shown is the buyers’ mean.'
  } Energy that is sold but not fed in costs ${rate(terms.imbalance_buy)}; energy that is bought but not used is taken back at ${rate(terms.imbalance_sell)}.`
}

function figures({ price, volume, members, surplus, certified }) {
  const figure = (name, value) => h('div', {}, h('dt', {}, name), h('dd', {}, value))
  return h('dl', { class: 'cards figures' },
    figure(surplus === 0 ? 'Price' : 'Buyers’ mean price', rate(price)), figure('Energy traded', kwh(volume)), figure('Members who ordered', number(members)),
    surplus > 0 && figure('The market keeps', cents(surplus)), figure('Certificate', certified ? '✓ certified' : 'awaits signatures'))
}

function supplyAndDemand(book) {
  if (!book.curves) return h('p', {}, `The curves reveal all members’ orders, so they need the role “reader” on “${book.marketId}”.`)
  const { supply, demand } = book.curves
  const total = side => kwh(side.reduce((sum, level) => sum + level.energy, 0))
  const levels = side => side.map(level => point(level.price, level.energy))
  return [
    h('p', {}, `Sellers offered ${total(supply)}, and buyers wanted ${total(demand)}. `,
      'The cheapest offers serve the highest bids, until the curves cross or one of them ends.'),
    chart('Supply and demand curves', curves, levels(supply), levels(demand), book.volume > 0 && { ...point(book.price, book.volume), note: `traded: ${traded(book)}` }),
  ]
}

export async function marketView(marketId, to) {
  const about = await read('market.get', { marketId })
  const market = await withClearings(about, to)
  const { clearings, ms } = market
  const [last] = clearings
  const book = last && await read('market.book', { marketId, epoch: last.epoch, limit: 1 })
  const row = one => [
    moment(one.epoch * ms, ms), h('a', { href: toClearing(marketId, one.epoch) }, one.certified ? '✓ certified' : 'awaits signatures'),
    rate(one.price), kwh(one.volume), number(one.members),
  ]
  const draw = () => [
    h('h1', {}, `Market ${marketId}`),
    h('p', { class: 'soft' }, rules(about.terms, ms)),
    section('Prices',
      last ? [h('p', { class: 'soft' }, 'Select an auction for its orders and its certificate.'), priceChart(market),
        h('details', { id: 'clearings' }, h('summary', {}, 'As a table'), table(['delivery', 'certificate', '#price', '#traded', '#members'], clearings.map(row)))]
        : h('p', {}, to ? 'There are no earlier auctions.' : 'No auction has cleared yet.'),
      h('div', { class: 'actions' },
        clearings.length === CLEARINGS && button('earlier', toMarket(marketId, clearings.at(-1).epoch - 1), 'Earlier'),
        to && button('newest', toMarket(marketId), 'Newest'))),
    last && section(`Auction for ${span(last.epoch, ms)}`, figures(last), supplyAndDemand(book),
      h('p', {}, h('a', { id: 'last-clearing', href: toClearing(marketId, last.epoch) }, 'Its orders and certificate'))),
  ]
  return { title: `Market ${marketId}`, data: [market, about.terms, book], draw }
}

function orderTable({ orders, complete, next, epoch }) {
  const row = ({ assetId, side, energy, price, filled, payment }) => [
    assetLink(assetId, epoch), side === 'bid' ? `buy ${kwh(energy)} for at most ${rate(price)}` : `sell ${kwh(energy)} for at least ${rate(price)}`,
    filled > 0 ? kwh(filled) : 'nothing', payment === 0 ? '' : `${payment > 0 ? 'pays' : 'gets'} ${cents(payment)}`,
  ]
  return section(complete ? 'Orders' : 'Your orders',
    orders.length > 0 ? table(['member', 'order', 'traded', 'payment'], orders.map(row)) : h('p', {}, 'None in this auction.'),
    next !== null && h('p', { class: 'soft' }, `Showing the first ${ORDERS}. `, h('code', {}, 'gridseal call market.book'), ' lists the rest.'))
}

function certificate(shown, awaited) {
  const { marketId, epoch, gate_at, cleared_at, block, certified } = shown
  const proofIn = ({ proof }) => {
    const isSame = ['epoch', 'price', 'volume', 'surplus', 'members', 'gate_at', 'cleared_at'].every(field => proof.clearing[field] === shown[field])
    if (!isSame || proof.clearing.market !== marketId) throw new Error('the figures on this page differ from those in the proof')
    return proof
  }
  return section('Certificate',
    h('p', {}, `The nodes cleared this auction ${decimal((cleared_at - gate_at) / 1000, 0, 3)} s after orders closed, in block ${block}. `,
      certified ? 'Enough of them computed the same result and signed it. ' : `The trades are binding, but too few nodes have signed yet. ${awaited} `,
      'This check covers the price, the energy traded and the number of members; a member’s bill proves its own trades.'),
    proofCheck('clearing', 'market.clearing', { marketId, epoch }, proofIn))
}

const NOT_CLEARED = {
  open: 'This auction hasn’t closed yet. Its orders are secret until then.',
  closed: 'This node has no clearing for this epoch: no order arrived in time, or the auction is about to clear.',
  void: 'This auction is void: it was still open when the cluster was recovered.',
}

export async function clearingView(marketId, given) {
  const [{ epoch_ms: ms }, book] = await Promise.all([genesis(), read('market.book', { marketId, epoch: given, limit: ORDERS })])
  const { epoch } = book
  const [summary] = book.state === 'cleared' ? await read('market.clearings', { marketId, from: epoch, to: epoch }) : []
  const awaited = summary && !summary.certified ? await readAwaiting() : ''
  const draw = () => [
    h('h1', {}, `Auction for ${span(epoch, ms)}`),
    h('p', {}, `Epoch ${epoch} in the market `, h('a', { href: toMarket(marketId) }, marketId), '.'),
    h('div', { class: 'steps' }, epoch > 0 && button('previous', toClearing(marketId, epoch - 1), '← Previous'), button('next', toClearing(marketId, epoch + 1), 'Next →')),
    summary ? [section('Supply and demand', figures(summary), supplyAndDemand(book)), certificate(summary, awaited), orderTable(book)] : h('p', {}, NOT_CLEARED[book.state]),
  ]
  return { title: `Auction ${epoch} of ${marketId}`, data: [book, summary, awaited], draw }
}
