// Reads that take a node seconds, such as a community's month. They run in the background, and views draw what is known.

import { read } from '../api.js'
import { h } from '../base.js'

/** How long a view waits for a first result before it shows the progress. */
const WAIT_MS = 1500
/** The pause between two computations of the same thing while values arrive, and otherwise: new terms send no event. */
const [BUSY_MS, IDLE_MS] = [3000, 60_000]

const jobs = new Map()
// Nothing that one key has read may be shown to the next.
for (const event of ['token', 'hashchange']) addEventListener(event, () => jobs.clear())
addEventListener('booked', () => { for (const job of jobs.values()) job.pause = BUSY_MS })

const redraw = () => dispatchEvent(new Event('changed'))

/** Repeats a read until the node has finished it, or `onProgress` returns false. */
async function finished(action, parameters, onProgress) {
  for (;;) {
    const answer = await read(action, parameters)
    if (answer.done || !onProgress(answer.progress)) return answer
  }
}

async function refresh(key, job, action, parameters) {
  Object.assign(job, { endedAt: Infinity, pause: IDLE_MS })
  const onProgress = progress => {
    if (!job.state.result) job.state = { progress }
    redraw()
    return jobs.get(key) === job
  }
  try {
    job.state = { result: await finished(action, parameters, onProgress) }
  } catch (error) {
    job.state = { error: error.message, code: error.code }
    // Without a code, the node didn't answer.
    if (!error.code) job.pause = BUSY_MS
  }
  job.endedAt = performance.now()
  redraw()
}

/** What is known of a read: its `result`, `error` with `code`, or `progress`. Another `version` starts it anew. */
export async function computed(action, parameters, version) {
  const key = JSON.stringify([action, parameters, version])
  const job = jobs.get(key) ?? { state: {}, endedAt: 0, pause: 0 }
  jobs.set(key, job)
  if (performance.now() >= job.endedAt + job.pause) {
    await Promise.race([refresh(key, job, action, parameters), new Promise(resolve => setTimeout(resolve, WAIT_MS))])
  }
  return job.state
}

/** What stands in for a result that is missing. */
export function placeholder({ error, progress }) {
  if (error) return h('p', { class: 'bad', role: 'alert' }, error)
  return h('p', { class: 'soft' }, h('label', {}, 'Adding up the month … ', h('progress', { value: progress?.epochs, max: progress?.of })))
}
