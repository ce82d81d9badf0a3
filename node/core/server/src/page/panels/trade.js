// The first screen of a development cluster: a form that makes a trade, the drawing of the nodes, and each node's result.
// The form is created once and stays in the document, so that a redraw never disturbs somebody who is typing.

import { h } from '../base.js'
import { CENT } from '../money.js'
import { showError } from '../node.js'
import { book } from './booking.js'
import { keepTrades, keptTrades } from './kept.js'
import { network } from './network.js'
import { chosenEpoch, hold, offerEpochs, periodList } from './period.js'
import { readResults, resultColumns } from './results.js'
import { awaitedCertificate } from './standing.js'

/** The `seller`, `buyer` and `epoch` of each trade that this tab has sealed. The last one is shown. */
let trades = []

const input = (id, attributes) => h('input', { id: `trade-${id}`, required: true, autocomplete: 'off', ...attributes })
const party = (id, value) => input(id, { value, maxlength: 128, spellcheck: 'false', autocapitalize: 'none' })
const quantity = (id, value, min = 0) => input(id, { value, type: 'number', min, max: 1_000_000, step: 0.001 })
const inputs = {
  seller: party('seller', 'solar-farm'),
  buyer: party('buyer', 'bakery'),
  energy: quantity('energy', 5, 0.001),
  price: quantity('price', 20, -1_000_000),
  fedIn: quantity('fed-in', 4),
  drawn: quantity('drawn', 2.5),
}
const button = h('button', { id: 'trade-seal', class: 'main' }, 'Trade and seal')
const said = h('p', { id: 'trade-status', role: 'status' })
const say = (textContent, className) => Object.assign(said, { textContent, className })

/** The form's values in the ledger's units. */
function wanted() {
  const text = key => inputs[key].value.trim().normalize()
  const scaled = (key, factor) => Math.round(inputs[key].valueAsNumber * factor)
  return {
    seller: text('seller'), buyer: text('buyer'), epoch: chosenEpoch(), price: scaled('price', CENT),
    energy: scaled('energy', 1000), fedIn: scaled('fedIn', 1000), drawn: scaled('drawn', 1000),
  }
}

const isSame = (one, other) => ['seller', 'buyer', 'epoch'].every(field => one[field] === other[field])
const isCorrection = values => trades.some(trade => isSame(trade, values))
const relabel = () => { button.textContent = isCorrection(wanted()) ? 'Correct and seal again' : 'Trade and seal' }

/** Whether to scroll to the results once they are drawn. On a phone, they are below the screen. */
let isFresh = false

async function submit(event) {
  event.preventDefault()
  if (button.hasAttribute('aria-disabled')) return
  const values = wanted()
  if (!values.seller || !values.buyer || values.seller === values.buyer) return say('The seller and the buyer need two different names.', 'bad')
  const fields = Object.fromEntries(Object.entries(inputs).map(([key, { value }]) => [key, value]))
  // A disabled button would lose the keyboard's focus.
  button.setAttribute('aria-disabled', 'true')
  say('Sealing …', 'soft')
  const { seller, buyer, epoch } = values
  hold(epoch)
  try {
    await book(values)
    trades = [...trades.filter(trade => !isSame(trade, values)), { seller, buyer, epoch }]
    await keepTrades(trades, fields)
    isFresh = true
    say('Sealed.', 'soft')
  } catch (error) {
    showError(error, say)
  }
  button.removeAttribute('aria-disabled')
  relabel()
  dispatchEvent(new Event('acted'))
}

const field = (label, key, unit) => h('label', {}, label, h('span', { class: 'entry' }, inputs[key], unit && h('span', {}, unit)))
const form = h('form', { onsubmit: submit, oninput: () => { say('', ''); relabel() } },
  h('h2', { id: 's-trade' }, 'Make a trade'),
  h('div', { class: 'fields' },
    field('Seller', 'seller'), field('Buyer', 'buyer'),
    field('Sells up to', 'energy', 'kWh'), field('Price', 'price', 'ct/kWh'),
    field('Seller’s meter: fed in', 'fedIn', 'kWh'), field('Buyer’s meter: used', 'drawn', 'kWh'),
    h('label', { class: 'period' }, 'Delivered in the epoch', periodList)),
  h('div', { class: 'steps' }, button, said))
const [drawing, outcome] = [h('div', {}), h('div', { class: 'outcome' })]
const panel = h('section', { id: 'trade', 'aria-labelledby': 's-trade' }, form, drawing, outcome)

/** Brings back the trades from before a reload, and the last one's values in the form. */
async function restore() {
  const kept = await keptTrades()
  if (trades.length > 0 || !kept) return
  trades = kept.trades
  hold(trades.at(-1).epoch)
  for (const [key, field] of Object.entries(inputs)) field.value = kept.fields[key] ?? field.value
}

/** The last trade with each node's result, if there is one. */
export async function readTrade(survey) {
  if (trades.length === 0) await restore()
  const asked = trades.at(-1)
  if (!asked) return undefined
  const results = await readResults(asked, survey)
  // This page's node sends no event when another node signs or catches up.
  if (awaitedCertificate(survey) || results.some(one => ['behind', 'unsigned'].includes(one.verdict))) dispatchEvent(new Event('changed'))
  return { trade: asked, results }
}

export function tradePanel(made, survey, faults, ms) {
  offerEpochs(ms, trades.map(trade => trade.epoch))
  relabel()

  const hint = faults && survey.nodes.length > 1 ? 'Click a node or a link to cut or mend it.' : ''
  drawing.replaceChildren(h('h2', {}, 'The network ', h('small', { class: 'soft' }, hint)), ...network(survey, faults))
  outcome.replaceChildren(...made ? resultColumns(made.trade, made.results, survey, faults, ms) : [])
  if (isFresh && made?.trade === trades.at(-1)) {
    isFresh = false
    requestAnimationFrame(() => outcome.scrollIntoView({ block: 'nearest' }))
  }
  return panel
}
