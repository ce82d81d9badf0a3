// Requests to the node that served the page. A browser lets the page call no other, so `api.js` has this one relay them if need be.

import { request } from './access/token.js'
import { sentence } from './wording.js'

const READ_MS = 8000
const WRITE_MS = 20_000

export const SILENT = 'This node is not responding.'

/** Whether a request has gone unanswered since `noteReturn` was last called. */
let wasSilent = false

/** Throws the error of a request that got no response. */
export function silent() {
  wasSilent = true
  throw Object.assign(new Error(SILENT), { isSilence: true })
}

/** Tells all who wait for it that the node responds again. */
export function noteReturn() {
  if (!wasSilent) return
  wasSilent = false
  dispatchEvent(new Event('returned'))
}

/** Shows an error through `say`, which takes a text and a CSS class. A message about a silent node is withdrawn when the node returns. */
export function showError(error, say) {
  say(error.message, 'bad')
  if (error.isSilence) addEventListener('returned', () => say('The node responds again. Try once more.', 'soft'), { once: true })
}

/** A proxy's error or login page lacks the header that every response of a node has. */
export const isFromNode = answer => answer.headers.has('gridseal-now')

/** The newest time of the ledger that a response has shown. */
export const time = { ledger: 0 }

/** Passes a node's response on, and throws for any other. */
function fromNode(answer) {
  if (!isFromNode(answer)) {
    const what = answer.redirected ? `a redirect to ${answer.url}` : `status ${answer.status}`
    throw new Error(`Something other than the node responded, with ${what}.`)
  }
  time.ledger = Math.max(time.ledger, Number(answer.headers.get('gridseal-now')))
  return answer
}

/** Passes a successful response on, and throws the API's refusal as a sentence with its `code`. */
export async function accepted(answer) {
  if (answer.ok) return answer
  const { error } = await answer.json().catch(silent)
  throw Object.assign(new Error(sentence(error.message)), { code: error.code, causes: error.causes })
}

export const jsonOf = async answer => (await accepted(answer)).json().catch(silent)

const pathOf = action => `/api/${action.replace('.', '/')}`

/** A list is sent as `name[0]`, `name[1]` and so on. */
function queryOf(parameters) {
  const pairs = ([name, value]) => Array.isArray(value) ? value.map((item, at) => [`${name}[${at}]`, item]) : [[name, value]]
  return new URLSearchParams(Object.entries(parameters).flatMap(pairs))
}

/** Sends a read. Without a `signal` it times out, because a machine without power would never answer. */
export function get(action, parameters, signal = AbortSignal.timeout(READ_MS)) {
  return request(`${pathOf(action)}?${queryOf(parameters)}`, { signal }).then(fromNode, silent)
}

export function post(action, body, signal = AbortSignal.timeout(WRITE_MS)) {
  const options = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body), signal }
  return request(pathOf(action), options).then(fromNode, silent)
}

/** Reads this node's own state. */
export const readOwn = async action => jsonOf(await get(action, { consistency: 'local' }))

/** Asks the node to do something. Without its complete response, the outcome is unknown. */
export async function command(action, body) {
  try {
    return await jsonOf(await post(action, body))
  } catch (error) {
    if (!error.code) error.message += ' The request may have taken effect.'
    throw error
  }
}

let first
/** The first log entry: how long an epoch lasts, and whether this is a development cluster. */
export function genesis() {
  first ??= readOwn('cluster.genesis').catch(error => {
    first = undefined
    throw error
  })
  return first
}

let survey
/** The statuses of all nodes. Callers that ask at the same time share one request. */
export function cluster() {
  survey ??= readOwn('cluster.nodes').finally(() => { survey = undefined })
  return survey
}

/** The response of a route that only `gridseal up` offers; undefined where it is closed. */
async function optional(path) {
  const answer = await fetch(path, { signal: AbortSignal.timeout(READ_MS / 2) }).catch(() => undefined)
  return answer?.ok && isFromNode(answer) ? answer.json() : undefined
}

/** The injected faults; undefined where this page may inject none. */
export const readFaults = () => optional('/api/break')

/** The status of live trading; undefined where this page can't switch it. */
export const liveStatus = () => optional('/api/live')
