// A day of a development cluster: its totals, and the epoch in which contracts delivered the most.

import { read } from '../api.js'
import { energy, h, moment, section, span, to } from '../base.js'
import { gridFlows } from '../epoch.js'
import { hasPrice } from '../generated.js'
import { CENT, cost } from '../money.js'

const DAY_MS = 86_400_000
/** Each epoch takes one read, so a day is added up only if it has few and small ones. */
const [MOST_EPOCHS, MOST_STATEMENTS] = [96, 10_000]
/** Fewer sealed epochs aren't shown as a day. */
const LEAST_EPOCHS = 8
const READS_AT_ONCE = 4

const sum = (list, of) => list.reduce((total, one) => total + of(one), 0)
const isLarge = epoch => epoch.statements > MOST_STATEMENTS
export const isSealed = epoch => Boolean(epoch.seals || epoch.archived) && !epoch.open

async function readTotals(summary) {
  const data = await read('balancing.epoch', { epoch: summary.epoch, limit: 100 })
  return {
    summary,
    ...gridFlows(data),
    traded: sum(data.deliveries, one => one.energy),
    worth: sum(data.deliveries, one => cost(one.energy, one.price)),
    hasPrices: data.deliveries.every(hasPrice),
    isPartial: data.contracts > data.deliveries.length,
  }
}

/** The totals of the day that was shown last, by the state of their epoch. */
let known = new Map()
const keyOf = ({ epoch, statements, seals }) => `${epoch} ${statements} ${seals}`

/**
 * The 24 hours that contain the most of these epochs, so that a single trade of today doesn't displace the demonstration.
 * Undefined if there is no such day, or if nothing was traded in it.
 */
async function readDay(epochs, ms) {
  const length = DAY_MS / ms
  const dayUpTo = (last, list) => list.filter(one => (one.seals || one.archived) && one.epoch <= last && one.epoch > last - length)
  const fullest = epochs.map(one => dayUpTo(one.epoch, epochs)).reduce((best, day) => day.length > best.length ? day : best, [])
  if (fullest.length < LEAST_EPOCHS) return undefined
  const last = fullest[0].epoch
  const day = dayUpTo(last, last === epochs[0].epoch ? epochs : await read('balancing.epochs', { before: last + 1, limit: length }))
  // The list doesn't have the sizes of archived epochs.
  if (fullest[0].archived && isLarge(await read('balancing.epoch', { epoch: last, limit: 1 }))) return undefined
  const [waiting, totals] = [[...day], []]
  await Promise.all(Array.from({ length: READS_AT_ONCE }, async () => {
    for (let one = waiting.pop(); one; one = waiting.pop()) totals.push(known.get(keyOf(one)) ?? await readTotals(one))
  }))
  known = new Map(totals.map(one => [keyOf(one.summary), one]))
  totals.sort((a, b) => a.summary.epoch - b.summary.epoch)
  const peak = totals.reduce((best, one) => one.traded > best.traded ? one : best)
  return peak.traded > 0 ? { totals, peak } : undefined
}

let [shown, shownKey, isReading] = [{ isPending: true }, undefined, false]

/** The `day` as far as it is known. Its many reads run in the background; until the first have ended, it `isPending`. */
export function dayOf(epochs, ms) {
  if (epochs.length < LEAST_EPOCHS || DAY_MS / ms > MOST_EPOCHS || DAY_MS % ms || epochs.some(isLarge)) return {}
  const key = epochs.map(keyOf).join()
  if (key === shownKey || isReading) return shown
  isReading = true
  readDay(epochs, ms).then(day => {
    const event = new Event(shown.isPending ? 'acted' : 'changed')
    shown = { day }
    shownKey = key
    dispatchEvent(event)
  }, () => { shown = {} }).finally(() => { isReading = false })
  return shown
}

export function daySection({ totals, peak }, ms) {
  const [first, end] = [totals[0].summary.epoch, totals.at(-1).summary.epoch + 1]
  const total = field => sum(totals, one => one[field])
  const isPartial = totals.some(one => one.isPartial)
  const price = (total('worth') / CENT / (total('traded') / 1000)).toLocaleString(undefined, { maximumFractionDigits: 1 })
  const figures = [
    ['Traded by contract', `${isPartial ? 'over ' : ''}${energy(total('traded'))}`],
    ['Average price', totals.every(one => one.hasPrices) ? `${isPartial ? 'about ' : ''}${price} ct/kWh` : '–'],
    ['From the grid', energy(total('fromGrid'))],
    ['To the grid', energy(total('toGrid'))],
  ]
  const bar = one => {
    const { epoch } = one.summary
    const style = `grid-column: ${epoch - first + 1}; height: ${100 * one.traded / peak.traded}%`
    // The keyboard reaches these epochs in the list further down.
    return h('a', { href: to.epoch(epoch), class: one === peak && 'peak', style, tabindex: -1, title: `${span(epoch, ms)}: ${energy(one.traded)} traded` })
  }
  return section('A day of trading',
    h('dl', { class: 'cards figures' }, figures.map(([label, value]) => h('div', {}, h('dt', {}, label), h('dd', {}, value)))),
    h('div', { class: 'profile', role: 'group', 'aria-label': 'Energy traded in each epoch' }, totals.map(bar)),
    h('p', { class: 'axis soft' }, [first, end].map(epoch => h('span', {}, moment(epoch * ms, ms)))))
}
