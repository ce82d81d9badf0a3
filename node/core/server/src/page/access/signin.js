// Signing in to a jointly founded cluster, and downloads with its token.

import { fromNode, h, moment, section } from '../base.js'
import { save } from '../download.js'
import { claims, hasToken, request, setToken } from './token.js'

function submit(event) {
  event.preventDefault()
  setToken(event.target.elements.token.value)
}

/** The view that asks for a token, after the node has refused a read with this error. */
export function signIn(error) {
  const reason = error.code === 'token_expired' ? 'Your token has expired.' : error.message
  const draw = () => [
    h('h1', {}, 'Sign in'),
    error.code !== 'token_missing' && h('p', { class: 'bad', role: 'alert' }, reason),
    section('Your token',
      h('p', {}, 'This cluster shows each key only what it may read. Make a token on the machine that has your key, and paste it here:'),
      h('pre', {}, 'gridseal token --key FILE'),
      h('form', { class: 'steps', onsubmit: submit },
        h('label', { for: 'token' }, 'Token'),
        h('input', { id: 'token', type: 'password', autocomplete: 'off', required: true }),
        h('button', { class: 'main' }, 'Sign in')),
      h('p', { class: 'soft' }, 'The token can only read, and is kept until you close this tab. Never paste the key itself.')),
  ]
  return { title: 'Sign in', data: error.message, draw }
}

/** Who is signed in, and until when. */
export function signedIn() {
  const { key, expires } = claims()
  return h('div', { class: 'steps', id: 'signed-in' },
    h('p', { class: 'soft' }, 'Signed in as ', h('code', {}, key), ` until ${moment(expires)}.`),
    h('button', { id: 'sign-out', onclick: () => setToken('') }, 'Sign out'))
}

async function download(link) {
  const answer = fromNode(await request(link.href))
  if (!answer.ok) throw new Error((await answer.json()).error.message)
  const name = link.pathname.split('/').at(-1).replace(/(\.json)?$/, '.json')
  save(await answer.blob(), link.download || name)
}

// A link can't send a header, so a view's links to the API are fetched and saved instead.
document.addEventListener('click', event => {
  const link = event.target.closest('main a[href^="/api/"]')
  if (!link || !hasToken()) return
  event.preventDefault()
  document.getElementById('download-failed')?.remove()
  download(link).catch(error => link.after(h('span', { id: 'download-failed', class: 'bad', role: 'alert' }, ` (failed: ${error.message})`)))
})
