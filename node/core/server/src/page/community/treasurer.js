// The treasurer's view of a community: which meters lack which days, and the billing runs.

import { read } from '../api.js'
import { h, moment, number, plural, section, table } from '../base.js'
import { checkMonth, communityName, dayRange, memberLink, monthName, monthPicker, readCommunity, toCommunity } from './community.js'
import { computed, placeholder } from './computed.js'

const DAY_MS = 86_400_000

/** Ascending days in words, with consecutive ones joined. */
function dayList(days) {
  const ranges = []
  for (const { day } of days) {
    const last = ranges.at(-1)
    if (last && Date.parse(day) - Date.parse(last[1]) === DAY_MS) last[1] = day
    else ranges.push([day, day])
  }
  return ranges.map(range => dayRange(...range)).join(', ')
}

/** A box for each day of the month, so that a day that many meters lack shows as a column. */
function strip(days, kind) {
  // A backdated change can open gaps in an earlier month than the chosen one.
  const month = days[0].day.slice(0, 7)
  const counts = new Map(days.map(({ day, epochs }) => [Number(day.slice(8)), epochs]))
  const length = new Date(Date.UTC(Number(month.slice(0, 4)), Number(month.slice(5)), 0)).getUTCDate()
  const box = day => h('span', counts.has(day) ? { class: kind, title: plural(counts.get(day), 'quarter-hour') } : {}, `${day}`)
  return h('div', { class: 'days', 'aria-hidden': 'true' }, Array.from({ length }, (_, at) => box(at + 1)))
}

function gapTable(community, month, gaps, title, kind) {
  const rows = gaps.map(({ meter, member, days }) => [
    meter, member && memberLink(community, member, month), [h('p', {}, dayList(days)), strip(days, kind)], number(days.reduce((sum, day) => sum + day.epochs, 0)),
  ])
  return rows.length > 0 && [h('h3', {}, title), table(['meter', 'member', 'days', '#quarter-hours'], rows, title)]
}

function meterValues(community, month, { missing, estimated, unsealed, prices, wrong_direction: wrongDirection, unassigned }) {
  const meters = new Set(missing.map(gap => gap.meter)).size
  const waiting = unsealed.reduce((sum, { first, last }) => sum + last - first + 1, 0)
  return [
    meters > 0
      ? h('p', { class: 'bad' }, `${plural(meters, 'meter lacks', 'meters lack')} values. Ask the grid operator for them, and run `, h('code', {}, 'gridseal community import'), '.')
      : h('p', { class: 'good' }, 'Every meter has a value for every quarter-hour that has ended.'),
    waiting > 0 && h('p', { class: 'warn' }, `${plural(waiting, 'quarter-hour is', 'quarter-hours are')} not certified yet.`),
    prices.map(problem => h('p', { class: 'bad' }, problem)),
    gapTable(community, month, missing, 'Missing values', 'state-held'),
    gapTable(community, month, wrongDirection, 'Values against the meter’s direction', 'state-held'),
    gapTable(community, month, unassigned, 'Values that belong to no member', 'state-sealed'),
    gapTable(community, month, estimated, 'Estimated values', 'state-sealed'),
  ]
}

function runList(community, runs, next) {
  const rows = runs.toReversed().map(run => [
    `${run.number}`, h('a', { href: toCommunity(community, run.month) }, monthName(run.month)), moment(run.recorded_at),
    run.incomplete ? h('span', { class: 'warn' }, 'some were missing') : 'complete',
  ])
  return section('Billing runs',
    rows.length > 0 ? table(['run', 'month', 'recorded', 'values'], rows) : h('p', {}, 'No month is billed yet.'),
    next && h('p', { class: 'soft' }, `${monthName(next)} is next. For a draft, run `, h('code', {}, `gridseal community bill --month ${next}`), '.'))
}

/** Without a month, it shows the next one to bill. */
export async function treasurer(community, given) {
  const { operator, members, months } = await readCommunity(community)
  if (!operator) throw new Error('Only the community’s treasurer may see all its meters and runs.')
  const { runs } = await read('community.runs', { community })
  const next = months.find(month => runs.every(run => run.month < month))
  const month = checkMonth(given ?? next ?? months.at(-1))
  const state = await computed('community.completeness', { community, month })
  const draw = () => [
    h('h1', {}, communityName(community)),
    monthPicker(months, month, other => toCommunity(community, other)),
    section('Meter values', state.result ? meterValues(community, month, state.result.completeness) : placeholder(state)),
    runList(community, runs, next),
    section('Members', h('ul', { class: 'members' }, members.map(member => h('li', {}, memberLink(community, member, month))))),
  ]
  return { title: communityName(community), data: [members, months, runs, state], draw }
}
