// What the treasurer's and the member's views of a community share. Days and months are the community's, whatever the browser's time zone.

import { read } from '../api.js'
import { h, section } from '../base.js'

const address = (...parts) => `#/${parts.filter(Boolean).map(encodeURIComponent).join('/')}`
export const toCommunity = (community, month) => address('community', community, month)
export const toMember = (community, member, month) => address('member', community, member, month)

export const monthName = month => new Date(`${month}-01`).toLocaleDateString(undefined, { month: 'long', year: 'numeric', timeZone: 'UTC' })
const DAY = new Intl.DateTimeFormat(undefined, { day: 'numeric', month: 'short', timeZone: 'UTC' })
/** As `3–5 Nov`, from dates such as `2026-11-03`. */
export const dayRange = (first, last = first) => DAY.formatRange(new Date(first), new Date(last))

/** A member's id as the community's file has it. */
export const shortId = member => member.split('/').at(-1)

/** A community's id as its file has it. */
export const communityName = community => community.split('/')[0]

export const readCommunities = async () => (await read('community.list')).communities

export async function readCommunity(id) {
  const found = (await readCommunities()).find(({ community }) => community === id)
  if (!found) throw new Error(`There is no community “${id}” that you may read.`)
  return found
}

export function checkMonth(month) {
  if (month === undefined) throw new Error('There is no month to show yet.')
  if (!/^\d{4}-(0[1-9]|1[0-2])$/.test(month)) throw new Error(`“${month}” is not a month such as 2026-11.`)
  return month
}

export function monthPicker(months, chosen, addressOf) {
  const options = [...new Set([...months, chosen])].sort().reverse()
  return h('div', { class: 'steps' }, h('label', { for: 'month' }, 'Month'),
    h('select', { id: 'month', onchange: event => { location.hash = addressOf(event.target.value) } },
      options.map(month => h('option', { value: month, selected: month === chosen }, monthName(month)))))
}

export const memberLink = (community, member, month) => h('a', { href: toMember(community, member, month) }, shortId(member))

/** Links to each community that the reader runs, and to its memberships in the others. */
export function communityLinks(communities) {
  const links = ({ community, operator, members }) => operator
    ? h('p', {}, h('a', { href: toCommunity(community) }, communityName(community)), ': missing values and billing runs')
    : members.map(member => h('p', {}, memberLink(community, member), ` in ${communityName(community)}: the month and the invoices`))
  return communities.length > 0 && section('Communities', communities.map(links))
}
