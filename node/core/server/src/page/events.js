// Subscribes to the node's events. An EventSource can't send a header, so with a token the stream is read with fetch.

import { hasToken, request } from './access/token.js'

const RETRY_MS = 3000

/** Reports the name of each event until the stream ends. Returns whether a new connection may succeed. */
async function readNames(url, signal, report) {
  const answer = await request(url, { signal })
  if (!answer.ok) return answer.status !== 401 && answer.status !== 403
  // Nothing is resumed, so whatever happened before this connection is missed.
  report('gap')
  const reader = answer.body.pipeThrough(new TextDecoderStream()).getReader()
  let rest = ''
  for (let part = await reader.read(); !part.done; part = await reader.read()) {
    const lines = (rest + part.value).split('\n')
    rest = lines.pop()
    for (const line of lines.filter(one => one.startsWith('event: '))) report(line.slice('event: '.length))
  }
  return true
}

/** An event target with `close`, as an EventSource is. Its events need not carry data. */
export function subscribe(url) {
  if (!hasToken()) return new EventSource(url)
  const [target, closing] = [new EventTarget(), new AbortController()]
  const connect = async () => {
    const again = await readNames(url, closing.signal, name => target.dispatchEvent(new Event(name))).catch(() => true)
    if (again && !closing.signal.aborted) setTimeout(connect, RETRY_MS)
  }
  connect()
  return Object.assign(target, { close: () => closing.abort() })
}
