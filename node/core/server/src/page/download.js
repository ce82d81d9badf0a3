// Saves what the page has fetched. A plain link can't, because it sends no token, and reaches only the page's own node.

import { readFile } from './api.js'
import { h } from './base.js'

/** How long the browser gets to save a download before its memory is freed. */
const KEEP_MS = 60_000

/** An id as part of a file's name. */
export const fileName = id => id.replace(/[^\p{L}\p{N}._-]+/gu, '_')

export function save(blob, name) {
  const href = URL.createObjectURL(blob)
  h('a', { href, download: name }).click()
  setTimeout(() => URL.revokeObjectURL(href), KEEP_MS)
}

async function download(link) {
  const [service, action] = link.pathname.split('/').slice(2)
  const file = await readFile(`${service}.${action}`, Object.fromEntries(new URLSearchParams(link.search)))
  save(file, link.download || `${action}.json`)
}

// A view's links to the API are fetched and saved.
document.addEventListener('click', event => {
  const link = event.target.closest('main a[href^="/api/"]')
  if (!link) return
  event.preventDefault()
  document.getElementById('download-failed')?.remove()
  download(link).catch(error => link.after(h('span', { id: 'download-failed', class: 'bad', role: 'alert' }, ` (failed: ${error.message})`)))
})
