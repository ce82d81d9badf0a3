// What every view needs: asking the node, making elements, writing figures. Users' text only ever becomes text nodes.

import { request } from './access/token.js'

const SILENT = 'This node is not responding.'
const silent = () => { throw new Error(SILENT) }

/** A proxy's error or login page lacks the header that every response of a node has. */
export const isFromNode = answer => answer.headers.has('gridseal-now')

/** Passes a node's response on, and throws for any other. */
export function fromNode(answer) {
  if (isFromNode(answer)) return answer
  const what = answer.redirected ? `a redirect to ${answer.url}` : `status ${answer.status}`
  throw new Error(`Something other than the node responded, with ${what}.`)
}

/** Asks the node to read something. Times out: a machine without power would never answer. */
export async function read(action, parameters = {}) {
  const given = Object.entries(parameters).filter(([, value]) => value !== undefined && value !== null)
  const query = new URLSearchParams([...given, ['consistency', 'local']])
  const answer = await request(`/api/${action.replace('.', '/')}?${query}`, { signal: AbortSignal.timeout(8000) }).then(fromNode, silent)
  const body = await answer.json()
  time.ledger = Number(answer.headers.get('gridseal-now')) || time.ledger
  if (!answer.ok) throw refused(body)
  return body
}

/** How long a node may work on a document, and how long it may fail its health checks meanwhile. */
const DOCUMENT_MS = 600_000
const SILENCE_MS = 30_000

/** Aborts a request once its node is silent or its time is up. Until then, `onProgress` gets the seconds that have passed. */
async function watch(controller, onProgress) {
  const started = performance.now()
  let aliveAt = started

  while (true) {
    await new Promise(resolve => { setTimeout(resolve, 2000) })
    if (controller.signal.aborted) return
    const isAlive = await fetch('/healthz', { cache: 'no-store', signal: AbortSignal.timeout(8000) }).then(isFromNode, () => false)
    if (controller.signal.aborted) return

    const now = performance.now()
    if (now - started > DOCUMENT_MS) {
      controller.abort(new Error(`This node hasn’t finished within ${DOCUMENT_MS / 60_000} minutes.`))
    } else if (isAlive) {
      aliveAt = now
      onProgress?.(Math.round((now - started) / 1000))
    } else if (now - aliveAt > SILENCE_MS) {
      controller.abort(new Error(SILENT))
    }
  }
}

/** Reads a document that needn't be JSON. A bill may take minutes, so this waits while the node is alive. */
export async function readFile(action, parameters, onProgress) {
  const controller = new AbortController()
  const { signal } = controller
  const failed = () => { throw signal.reason ?? new Error(SILENT) }
  watch(controller, onProgress)

  try {
    const answer = await request(`/api/${action.replace('.', '/')}?${new URLSearchParams(parameters)}`, { signal }).then(fromNode, failed)
    if (!answer.ok) throw refused(await answer.json())
    return await answer.blob().catch(failed)
  } finally {
    controller.abort()
  }
}

/** What the API says against it, as a sentence. */
function refused({ error: { code, message } }) {
  const text = message.replace(/`([^`]*)`/g, '“$1”')
  return Object.assign(new Error(`${text[0].toUpperCase()}${text.slice(1)}.`), { code })
}

/** The ledger's time by the last answer. */
export const time = { ledger: 0 }

/** Asks the node to do something. Without its complete response, the outcome is unknown. */
export async function write(action, body) {
  const unknown = error => { throw new Error(`${error.message} The request may have taken effect.`) }
  const answer = await fetch(`/api/${action.replace('.', '/')}`, {
    method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body), signal: AbortSignal.timeout(20000),
  }).then(fromNode, silent).catch(unknown)
  const said = await answer.json().catch(silent).catch(unknown)
  if (!answer.ok) throw refused(said)
  return said
}

let first
/** The first log entry: how long an epoch lasts, and whether this is a cluster to play with. */
export const genesis = () => (first ??= read('cluster.genesis').catch(error => { first = undefined; throw error }))

let asked
/** All nodes. Who wants to know while others ask gets their answer. */
export const cluster = () => (asked ??= read('cluster.nodes').finally(() => { asked = undefined }))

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
