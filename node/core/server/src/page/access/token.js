// The reader token of a cluster with private reads. It stays in this tab, and goes to the node only in the Authorization header.

const STORED = 'gridseal-token'
const FRAGMENT = '#token='
const REFUSALS = ['not_owner', 'token_missing', 'token_invalid', 'token_expired', 'reader_unknown', 'reader_revoked']

/** A browser that blocks storage throws; what would be stored then lasts until the page is reloaded. */
export function withStorage(use) {
  try {
    return use(sessionStorage)
  } catch {
    return undefined
  }
}

let token = withStorage(storage => storage.getItem(STORED)) ?? ''

/** Replaces the token; an empty one signs out. */
export function setToken(text) {
  token = text.trim()
  withStorage(storage => storage.setItem(STORED, token))
  dispatchEvent(new Event('token'))
}

export const hasToken = () => token !== ''

/** Whether another token might overcome this error. A missing role doesn't count: the key is known. */
export const needsToken = error => REFUSALS.includes(error.code)

/** The key and the expiry of a token that the node has accepted. */
export function claims() {
  const { sub, exp } = JSON.parse(atob(token.split('.')[1].replaceAll('-', '+').replaceAll('_', '/')))
  return { key: sub, expires: exp * 1000 }
}

/** `fetch` with the token. Escaping leaves a real token as it is, and lets the node refuse any other text. */
export function request(url, options = {}) {
  const authorization = token ? { authorization: `Bearer ${encodeURIComponent(token)}` } : {}
  return fetch(url, { ...options, headers: { ...options.headers, ...authorization } })
}

function takeFromAddress() {
  if (!location.hash.startsWith(FRAGMENT)) return
  const text = location.hash.slice(FRAGMENT.length)
  history.replaceState(null, '', '#/')
  setToken(text)
}

takeFromAddress()
addEventListener('hashchange', takeFromAddress)
