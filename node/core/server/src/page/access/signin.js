// Signing in with a reader token.

import { h, moment, section } from '../base.js'
import { claims, setToken } from './token.js'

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
