// The ledger's actions. Each goes to the node that `source.js` chooses.

import { SILENT, accepted, command, get, isFromNode, jsonOf, post, silent } from './node.js'
import { readySource, source } from './source.js'

/** How long a node may work on a document, and how long it may fail its health checks meanwhile. */
const DOCUMENT_MS = 600_000
const SILENCE_MS = 30_000

const given = parameters => Object.fromEntries(Object.entries(parameters).filter(([, value]) => value !== undefined && value !== null))

/** Sends a read to the page's node, or through it to the `other` one. A `local` read needs no majority. */
function send(other, action, parameters, { local, signal }) {
  if (other !== undefined) return post('relay', { node: other, action, parameters: given(parameters), local }, signal)
  return get(action, { ...given(parameters), ...local && { consistency: 'local' } }, signal)
}

/** Reads what this very node has, even if it is cut off. Only a development cluster allows that. */
export const readAt = async (node, action, parameters) => jsonOf(await send(node, action, parameters, { local: true }))

/** Reads for a view. */
export const read = async (action, parameters = {}) => readAt((await source()).other, action, parameters)

/** Reads for a write that depends on the result, and so includes all that was committed before. */
export async function readLatest(action, parameters) {
  const { other } = await readySource()
  return jsonOf(await send(other, action, parameters, { local: false }))
}

export async function write(action, parameters) {
  const { other } = await readySource()
  return other === undefined ? command(action, parameters) : command('relay', { node: other, action, parameters })
}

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
  const { other } = await readySource()
  const controller = new AbortController()
  const { signal } = controller
  watch(controller, onProgress)

  try {
    const answer = await accepted(await send(other, action, parameters, { local: false, signal }))
    return await answer.blob().catch(silent)
  } catch (error) {
    throw signal.reason ?? error
  } finally {
    controller.abort()
  }
}
