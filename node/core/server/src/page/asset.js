// An asset: its balances, one journal, its contracts in merit order, late values, and the seal with its certificate.

import { read, write } from './api.js'
import { assetLink, clock, energy, flow, h, name, plural, section, span, table, to } from './base.js'
import { genesis } from './node.js'
import { billOffer } from './bill.js'
import { course as draw } from './chart.js'
import { readRules, upstreams } from './directory.js'
import { sealedFill } from './market.js'
import { readOrder } from './merit/order.js'
import { stepOf } from './merit/reorder.js'
import { meritSections } from './merit/view.js'
import { proofCheck } from './proof.js'

/** Statements that are shown. */
const SHOWN = 200
/** Epochs in the chart: as many as half a day has quarter-hours. */
const COURSE = 48

/** Why a statement was booked. */
function why({ kind, label, contractId }) {
  return { metered: `measured, ${label}`, residual: 'passed upstream', market: 'traded in the market', contract: `contract ${contractId}`, counter: `not passed upstream: sold or bought under ${contractId}` }[kind] ?? kind
}

function upstream(asset, rules) {
  const [from, to] = upstreams(asset, rules)
  const place = which => h('span', {}, assetLink(which))
  return from === to ? ['It draws from and delivers to ', place(to), '.'] : ['It draws from ', place(from), ' and delivers to ', place(to), '.']
}

/** From whom it got how much, and to whom it gave: of what went back and forth, the difference. */
function partners(asset, epoch, statements) {
  const nets = new Map()
  for (const { from, to, energy } of statements) {
    const [other, came] = to === asset ? [from, energy] : [to, -energy]
    nets.set(other, (nets.get(other) ?? 0) + came)
  }
  const rows = [...nets].filter(([, net]) => net).sort(([, a], [, b]) => Math.abs(b) - Math.abs(a))
  return section('Net deliveries', rows.length ? table(['from → to', '#energy'],
    rows.map(([other, net]) => [net > 0 ? flow(other, asset, epoch) : flow(asset, other, epoch), energy(Math.abs(net))])) : h('p', {}, 'No net deliveries.'))
}

function lateValues(asset, epoch, late, development) {
  if (!late.length) return undefined
  const said = h('p', { role: 'status' })
  const correct = async event => {
    event.target.disabled = true
    try {
      await write('balancing.correct', { assetId: asset, epoch })
      said.textContent = 'Corrected. The new version of the seal refers to the previous one.'
    } catch (error) {
      said.textContent = error.message
      event.target.disabled = false
    }
  }
  return section('Late values',
    h('p', {}, 'These values arrived after sealing. The seal doesn’t change; a correction adds a new version that includes them.'),
    table(['from → to', '#energy'], late.map(one => [flow(one.from, one.to, epoch), energy(one.energy)])),
    development && h('div', { class: 'actions' }, h('button', { id: 'correct', onclick: correct }, 'Correct the seal')), said)
}

/** A seal, one of so many versions, with what proves it. */
function check({ assetId, epoch, version, watermark }, count) {
  const versions = Array.from({ length: count }, (_, at) => at)
  return section('The seal',
    h('p', {}, `It covers the first ${plural(watermark, 'statement')} of the journal below, and can’t be changed. `,
      count > 1 && ['Versions: ', versions.map(at => [at === version ? h('b', {}, `${at}`) : h('a', { href: to.asset(assetId, epoch, at) }, `${at}`), ' '])]),
    proofCheck('seal', 'balancing.proof', { assetId, epoch, version }))
}

export async function asset(id, given, version) {
  const course = (limit, before) => read('balancing.course', { assetId: id, limit, before })
  const [{ epoch_ms: ms, development }, about, [newest], rules] = await Promise.all([genesis(), read('asset.get', { assetId: id }), course(1), readRules()])
  const at = given === undefined ? newest?.epoch : Number(given)
  const [journal, seals = [], late, all = []] = at === undefined ? [] : await Promise.all([
    read('balancing.journal', { assetId: id, epoch: at, limit: SHOWN }),
    read('balancing.sealedBalance', { assetId: id, epoch: at, brief: true }),
    read('balancing.late', { assetId: id, epoch: at, limit: SHOWN }),
    // Centred on the chosen epoch, as far as there are later ones.
    course(COURSE, at + COURSE / 2 <= newest?.epoch ? at + COURSE / 2 : undefined),
  ])
  // A file of the archive may be damaged.
  const epochs = all.filter(one => one.got !== undefined)
  // The newest comes first.
  const seal = seals.at(version === undefined ? 0 : -1 - version)
  const now = Math.floor(Date.now() / ms)
  const order = await readOrder(id, at ?? now, rules, seal, journal?.statements)
  // Rules 1 have no order by epoch, and the view of one version of a seal wouldn't show the next.
  const context = { seal, ms, mayChange: development && rules > 1 && version === undefined, maySeal: at < now }
  const show = () => {
    const statements = journal?.statements ?? []
    const isWhole = statements.length < SHOWN
    return [
      h('h1', {}, id),
      h('p', {}, ...upstream(about, rules), about.type ? ` Type: ${about.type}.` : ''),
      at === undefined ? [h('p', {}, 'Nothing is booked to this asset yet.'), meritSections(order, context)] : [
        epochs.length > 0 && section('Energy from and to others', chart(id, epochs, at, ms), h('details', { id: 'course' }, h('summary', {}, 'As a table'),
          table(['epoch', '#received', '#delivered'], epochs.map(one => [h('a', { href: to.asset(id, one.epoch) }, span(one.epoch, ms)), energy(one.got), energy(one.gave)])))),
        h('h2', {}, span(at, ms)),
        h('p', {}, `Epoch ${at}. `, h('a', { href: to.epoch(at) }, 'All deliveries in this epoch')),
        meritSections(order, context),
        isWhole && partners(id, at, statements),
        seal ? check(seal, seals.length) : h('p', {}, 'Not sealed in this epoch yet.'),
        lateValues(id, at, late, development),
        seal?.market && sealedFill(seal.market, at),
        billOffer(id, at, ms),
        section('Journal',
          h('p', { class: 'soft' }, 'All statements, in booking order. None is ever removed: an excess is reversed by another statement.'),
          table(['from → to', '#energy', 'reason'], statements.map((one, place) => [
            flow(one.from, one.to, at), energy(one.energy),
            `${why(one)}${one.back ? ', reversal' : ''}${seal && place >= journal.watermark ? ', late' : ''}`,
          ])),
          !isWhole && h('p', { class: 'soft' }, `Showing the first ${SHOWN}. `,
            h('a', { href: `/api/balancing/journal?${new URLSearchParams({ assetId: id, epoch: at })}` }, 'All, as JSON'))),
      ],
    ]
  }
  return { title: name(id), data: [about, epochs, journal, seals.length, order, stepOf(order), late], draw: show }
}

function chart(id, epochs, at, ms) {
  const shown = [...epochs].reverse()
  const element = h('div', { class: 'chart', role: 'img', 'aria-label': 'Energy received and delivered per epoch; the table below has the same data' })
  const label = one => new Date(one.time).toLocaleString(undefined, { day: 'numeric', month: 'short', ...clock(ms) })
  // Equal labels would share a bar: the hour that repeats when the clocks go back, for one.
  const labels = shown.map(label).map((text, place, all) => all.indexOf(text) < place ? `${text} (${shown[place].epoch})` : text)
  const chosen = shown.findIndex(one => one.epoch === at)
  const open = place => { location.hash = to.asset(id, shown[place].epoch) }
  queueMicrotask(() => draw(element, labels, shown.map(one => one.got), shown.map(one => one.gave), open, chosen).catch(error => element.replaceChildren(error.message)))
  return element
}
