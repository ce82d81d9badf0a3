// A member's view: its month in the community, and its invoices. The node decides what belongs to it.

import { read, readFile } from '../api.js'
import { h, plural, section, table } from '../base.js'
import { fileName, save } from '../download.js'
import { stacked } from '../chart.js'
import { checkMonth, communityName, dayRange, monthName, monthPicker, readCommunity, shortId, toCommunity, toMember } from './community.js'
import { computed, placeholder } from './computed.js'

/** What a member delivers is drawn below the axis. */
const FLOWS = [
  { field: 'from_community', name: 'From the community', color: '#2a9d8f', sign: 1 },
  { field: 'from_grid', name: 'From the grid', color: '#7d8ca3', sign: 1 },
  { field: 'to_community', name: 'To the community', color: '#d97706', sign: -1 },
  { field: 'to_grid', name: 'To the grid', color: '#e9c46a', sign: -1 },
]

/** What these errors mean to a reader who may read the member. */
const REFUSALS = {
  unknown_invoice: 'This month is outside the membership, or was billed before the member was entered.',
  missing_role: 'This invoice covers days on which a meter turned out to be somebody else’s, so it is no longer shown. A later invoice corrects it.',
}

const decimal = (value, digits) => value.toLocaleString(undefined, { minimumFractionDigits: digits, maximumFractionDigits: digits })
const minor = (units, digits = 2) => decimal(units / 10 ** digits, digits)
const kwh = wh => `${decimal(wh / 1000, 3)} kWh`

function dayChart(days, flows) {
  const element = h('div', { class: 'chart', role: 'img', 'aria-label': 'Energy per day; the table below has the same data' })
  const bars = flows.map(({ field, name, color, sign }) => ({ name, color, y: days.map(day => sign * day.energy[field] / 1000) }))
  queueMicrotask(() => stacked(element, days.map(day => dayRange(day.date)), bars, 'kWh').catch(error => element.replaceChildren(error.message)))
  const rows = days.map(day => [dayRange(day.date), ...flows.map(flow => kwh(day.energy[flow.field]))])
  const legend = h('ul', { class: 'legend' }, flows.map(({ name, color }) => h('li', {}, h('b', { style: `background: ${color}` }, '\u00a0'), name)))
  return [element, legend, h('details', { id: 'days' }, h('summary', {}, 'As a table'), table(['day', ...flows.map(flow => `#${flow.name.toLowerCase()}`)], rows, 'Days'))]
}

function caveats({ missing, estimated, is_incomplete: isIncomplete }) {
  const line = (kind, words) => gap =>
    h('p', { class: kind }, `Meter ${gap.meter} ${words} for ${plural(gap.quarter_hours, 'quarter-hour')}: ${dayRange(gap.first_day, gap.last_day)}.`)
  return [
    missing.map(line('bad', 'has no values')),
    estimated.map(line('warn', 'has estimated values')),
    isIncomplete && missing.length === 0 && h('p', { class: 'warn' }, 'Values of other members are missing, so your share may still be corrected.'),
  ]
}

function figures({ invoice, recorded }) {
  const { days, energy, total, saving, corrections } = invoice
  const money = units => `${minor(units, invoice.details?.decimals)} ${invoice.currency}`
  const figure = (name, value) => h('div', {}, h('dt', {}, name), h('dd', {}, value))
  const flows = FLOWS.filter(({ sign }) => sign > 0 || energy.to_community + energy.to_grid > 0)
  return [
    h('p', {}, days.length > 0 && `${dayRange(days[0].date, days.at(-1).date)}. `,
      recorded ? `Billed with invoice ${invoice.number}.` : 'Not billed yet: these figures may change.'),
    caveats(invoice),
    h('dl', { class: 'cards figures' },
      figure(total < 0 ? 'You receive' : 'You pay', money(Math.abs(total))),
      days.length > 0 && [
        figure(saving < 0 ? 'Extra cost of membership' : 'You save', money(Math.abs(saving))),
        flows.map(({ field, name }) => figure(name, kwh(energy[field]))),
      ]),
    corrections.map(({ month, amount }) => h('p', {}, `This includes a ${amount < 0 ? 'credit' : 'charge'} of ${money(Math.abs(amount))} that corrects ${monthName(month)}.`)),
    days.length > 0 && dayChart(days, flows),
  ]
}

async function download(which, format, extension) {
  // The view may be redrawn while the node works.
  const say = (textContent, className) => Object.assign(document.getElementById('invoice-status') ?? {}, { textContent, className })
  say('Preparing the invoice …', 'soft')
  try {
    let file
    do {
      file = await readFile('community.invoice', { ...which, format })
    } while (file.type === 'application/json' && JSON.parse(await file.text()).done === false)
    const name = `invoice-${which.month}-${fileName(shortId(which.member))}.${extension}`
    save(file, name)
    say(`Downloaded ${name}.`, 'soft')
  } catch (error) {
    say(REFUSALS[error.code] ?? error.message, 'bad')
  }
}

function invoices(community, member, runs, currency) {
  const button = (month, label, format, extension) =>
    h('button', { id: `${format}-${month}`, onclick: () => download({ community, member, month }, format, extension) }, label)
  const rows = runs.toReversed().map(({ month, recorded_at: time, total, decimals }) => [
    h('a', { href: toMember(community, member, month) }, monthName(month)), new Date(time).toLocaleDateString(undefined, { dateStyle: 'medium' }),
    `${minor(Math.abs(total), decimals)} ${currency} ${total < 0 ? 'to receive' : 'to pay'}`,
    h('div', { class: 'steps' }, button(month, 'Invoice', 'html', 'html'), button(month, 'Proof', 'proof', 'proof.json')),
  ])
  return section('Invoices', rows.length > 0 ? table(['month', 'issued', 'amount', 'download'], rows) : h('p', {}, 'There is no invoice yet.'),
    h('p', { id: 'invoice-status', role: 'status' }))
}

/** Without a month, it shows the newest of the membership. */
export async function memberView(community, member, given) {
  const [{ operator, months, currency }, { runs }] = await Promise.all([readCommunity(community), read('community.runs', { community, member })])
  const month = checkMonth(given ?? months.at(-1))
  const state = await computed('community.invoice', { community, member, month }, runs.length)
  const draw = () => [
    h('h1', {}, `${shortId(member)} in `, operator ? h('a', { href: toCommunity(community, month) }, communityName(community)) : communityName(community)),
    monthPicker(months, month, other => toMember(community, member, other)),
    section(monthName(month), state.result ? figures(state.result) : placeholder({ ...state, error: REFUSALS[state.code] ?? state.error })),
    invoices(community, member, runs, currency),
  ]
  return { title: shortId(member), data: [months, runs, state], draw }
}
