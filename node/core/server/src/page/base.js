// What every view needs: making elements, and writing figures. Users' text only ever becomes text nodes.

/** An element with attributes and children. Strings become text, whatever is in them. */
export function h(name, attributes = {}, ...children) {
  const element = document.createElement(name)
  for (const [key, value] of Object.entries(attributes)) {
    if (key.startsWith('on')) element.addEventListener(key.slice(2), value)
    else if (value !== undefined && value !== false) element.setAttribute(key, value === true ? '' : value)
  }
  element.append(...children.flat(Infinity).filter(child => child !== undefined && child !== null && child !== false))
  return element
}

/** A table. Cells are texts or elements; those in columns named `#…` are figures. */
export function table(head, rows, caption) {
  const columns = head.map(name => name.startsWith('#') ? { name: name.slice(1), class: 'number' } : { name })
  const cells = (tag, list) => list.map((cell, at) => h(tag, { class: columns[at].class, scope: tag === 'th' ? 'col' : undefined }, cell))
  return h('div', { class: 'wide' }, h('table', { 'aria-label': caption },
    h('thead', {}, h('tr', {}, cells('th', columns.map(column => column.name)))),
    h('tbody', {}, rows.map(row => h('tr', {}, cells('td', row))))))
}

export const section = (title, ...children) => {
  const id = `s-${title.toLowerCase().replace(/[^a-z]+/g, '-')}`
  return h('section', { 'aria-labelledby': id }, h('h2', { id }, title), ...children)
}

export const number = value => Number(value).toLocaleString()
/** Watt-hours as kWh, without rounding. */
export const energy = wh => `${number(wh / 1000)} kWh`
/** As `nodes 1, 2 and 3`. */
export const named = nodes => nodes.length === 1 ? `node ${nodes[0]}` : `nodes ${nodes.slice(0, -1).join(', ')} and ${nodes.at(-1)}`
export const plural = (count, one, many = `${one}s`) => `${number(count)} ${count === 1 ? one : many}`

/** A word of a command that is pasted into a shell. Another party may have chosen it. */
export const quoted = text => /^[\w./:=-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`

export const ROOT = 'eaf_generic_balancegroup'
export const name = asset => asset === ROOT ? 'the grid' : asset

/** Addresses of views: each can be shared. */
export const to = {
  epoch: (epoch, group) => `#/epoch/${epoch}${group && group !== ROOT ? `/${encodeURIComponent(group)}` : ''}`,
  asset: (asset, epoch, version) =>
    `#/asset/${encodeURIComponent(asset)}${epoch === undefined ? '' : `/${epoch}`}${version === undefined ? '' : `/${version}`}`,
}
/** From whom to whom, with links. */
export const flow = (from, to, epoch) => h('span', {}, assetLink(from, epoch), ' → ', assetLink(to, epoch))
export const assetLink = (asset, epoch) => asset === ROOT ? name(asset) : h('a', { href: to.asset(asset, epoch) }, parted(asset))
/** A name that can be broken between its parts: on a phone its number stays whole. */
const parted = text => text.split(/(?<=[_.:/])/).map((part, at) => [at > 0 && h('wbr'), part])

/** The time zone of all times on the page: the browser's. */
export const ZONE = Intl.DateTimeFormat().resolvedOptions().timeZone ?? 'UTC'
const CLOCK = { hour: '2-digit', minute: '2-digit' }
/** The format of a time of day, with seconds if epochs of this length need them. */
export const clock = epochMs => epochMs % 60000 ? { ...CLOCK, second: '2-digit' } : CLOCK
/** A time in milliseconds, for people. */
export const moment = (ms, epochMs = 0) => new Date(ms).toLocaleString(undefined, { weekday: 'short', day: 'numeric', month: 'short', year: 'numeric', ...clock(epochMs) })
/** When an epoch was. */
export const span = (epoch, ms) => `${moment(epoch * ms, ms)} – ${new Date((epoch + 1) * ms).toLocaleTimeString(undefined, { ...clock(ms), timeZoneName: 'short' })}`

/** How far an epoch is, in a word, a letter and a sentence. */
export function state(epoch) {
  const is = (word, letter, sentence) => ({ word, letter, sentence })
  if (epoch.archived) return is('certified', '✓', 'Sealed, certified and archived.')
  if (!epoch.statements) return is('open', '○', 'Nothing is booked in this epoch yet.')
  if (!epoch.seals) return is('open', '○', 'Open: nothing is sealed yet.')
  if (epoch.open) {
    return is('held', '!', `Partly sealed: ${plural(epoch.open, 'asset has', 'assets have')} values that no seal covers yet.`)
  }
  if (!epoch.certified) return is('sealed', '…', 'Sealed; too few nodes have signed yet.')
  if (epoch.corrections) {
    return is('corrected', '↻', `Sealed and certified, with ${plural(epoch.corrections, 'correction')} for late values.`)
  }
  return is('certified', '✓', 'Sealed and certified: a quorum of nodes computed the same result.')
}
export const STATES = {
  open: ['○', 'open'], sealed: ['…', 'sealed'], certified: ['✓', 'certified'], corrected: ['↻', 'corrected'], held: ['!', 'partly open'],
}
