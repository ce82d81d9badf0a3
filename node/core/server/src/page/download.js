// Saves what the page has fetched. A plain link can't, because it sends no token.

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
