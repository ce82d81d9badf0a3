// Draws the view of the address, and keeps it and the nodes' health up to date.

import { ZONE, h, number } from './base.js'
import { cluster, genesis, noteReturn, readFaults, time } from './node.js'
import { source, sourceNotice } from './source.js'
import { isInGesture } from './gesture.js'
import { health } from './overview.js'
import { readView } from './routes.js'
import { subscribe } from './events.js'
import { signIn } from './access/signin.js'
import { needsToken } from './access/token.js'

const element = id => document.getElementById(id)
const view = element('view')

const say = (target, text) => { if (target.textContent !== text) target.textContent = text }

async function status() {
  const line = element('health')
  try {
    const [survey] = await Promise.all([cluster(), source()])
    noteReturn()
    const mayBeInjected = health(survey).bad && (await genesis()).development
    const { bad, text } = health(survey, mayBeInjected ? await readFaults() : undefined)
    line.className = bad ? 'bad' : 'good'
    say(line, text)
  } catch (error) {
    line.className = needsToken(error) ? '' : 'bad'
    say(line, needsToken(error) ? 'Not signed in.' : 'This node is not responding. Restart it, or open the page of another node.')
    say(element('source'), '')
    if (needsToken(error)) show(true)
  }
  const behind = Math.max(0, Math.round((Date.now() - time.ledger) / 1000))
  say(element('clock'), time.ledger ? `Last ledger write: ${new Date(time.ledger).toLocaleString()}${behind > 5 ? `, ${number(behind)} s ago` : ''}.` : '')
}

// What is drawn anew keeps the focus where it was.
const controls = () => [...view.querySelectorAll('a, button, input, select, summary')]
const key = control => control.id || control.href || `${control.parentElement?.id} ${control.textContent}`

/** Replaces the view's content. An element that is in it already stays attached, and so keeps its caret and a phone's keyboard. */
function fill(parts) {
  for (const old of [...view.childNodes]) if (!parts.includes(old)) old.remove()
  let next = view.firstChild
  for (const part of parts) {
    if (part === next) next = next.nextSibling
    else if (next) next.before(part)
    else view.append(part)
  }
}

let turn = 0
let shown
let drawn
let navigating = false
/** Draws the view of the address. A refresh draws it only if it has changed. */
async function show(isRefresh) {
  // A refresh discards a navigation that is still loading, so it must take that navigation's place.
  navigating ||= !isRefresh
  const again = !navigating
  const mine = ++turn
  const hash = location.hash
  let page
  let isSilent = false
  try {
    page = await readView(hash)
  } catch (error) {
    // After a timeout, no event may come that would draw the view again.
    if (error.isSilence) soon()
    // What is shown may well come back, but the nodes must not be drawn as they were.
    isSilent = again && error.isSilence === true
    if (again && !isSilent && !needsToken(error)) return
    page = isSilent ? shown : needsToken(error) ? signIn(error) : { title: 'Nothing to show', data: error.message, draw: () => [h('h1', {}, 'Nothing to show'), h('p', {}, error.message), h('p', {}, h('a', { href: '#/' }, 'Back to the overview'))] }
  }
  if (mine !== turn) return
  navigating = false
  const data = JSON.stringify([hash, page.data, isSilent])
  if (again && data === drawn) return
  if (again && isInGesture()) return soon()
  drawn = data
  shown = page
  const [focused, place] = [key(document.activeElement), controls().indexOf(document.activeElement)]
  const open = [...view.querySelectorAll('details[open][id]')].map(details => details.id)
  fill(page.draw({ isSilent }).flat(Infinity).filter(Boolean))
  document.title = `${page.title} · GridSeal`
  if (again) {
    for (const id of open) element(id)?.setAttribute('open', '')
    const same = place < 0 ? [] : controls().filter(control => key(control) === focused)
    ;(same.find(control => control === controls()[place]) ?? same[0])?.focus({ preventScroll: true })
  } else {
    // Whoever is typing already goes on typing.
    if (document.activeElement !== element('wanted')) view.focus({ preventScroll: true })
    scrollTo(0, 0)
  }
}

let due
let refreshing
/** Looks again soon, and not more than once a second. */
function soon() {
  due ??= setTimeout(async () => {
    // A newer refresh discards an older one, so on a slow node overlapping ones would never be drawn.
    await Promise.allSettled([refreshing])
    due = undefined
    if (!document.hidden) refreshing = Promise.all([status(), show(true)])
  }, 1000)
}

addEventListener('hashchange', () => show(false))
addEventListener('changed', soon)
// The user's own action shows at once, and again when the nodes have reacted.
addEventListener('acted', () => { show(true); soon() })
addEventListener('source', ({ detail }) => {
  const notice = sourceNotice(detail)
  say(element('source'), notice)
  // Only the page's own node sends events.
  if (notice) soon()
})
// The link's target would replace the view's address.
document.querySelector('.skip').addEventListener('click', event => {
  event.preventDefault()
  view.focus()
})
addEventListener('token', () => { listen(); status(); show(false) })
document.addEventListener('visibilitychange', () => { listen(); soon() })
element('find').addEventListener('submit', event => {
  event.preventDefault()
  const text = element('wanted').value.trim()
  element('wanted').blur()
  if (text) location.hash = `#/find/${encodeURIComponent(text)}`
})
let events
/** Listens while somebody looks: a browser has few connections to a node, for all its tabs. */
function listen() {
  events?.close()
  if (document.hidden) return
  events = subscribe('/api/events?kinds=epochs,certificate,cleared,leader,alarm')
  // Who leads is also told at the beginning.
  events.addEventListener('leader', status)
  for (const kind of ['epochs', 'certificate', 'cleared', 'alarm', 'gap', 'denied']) events.addEventListener(kind, soon)
  for (const kind of ['epochs', 'certificate', 'gap']) events.addEventListener(kind, () => dispatchEvent(new Event('booked')))
}
// Nodes that fall silent say nothing. Only the overview shows them all. Billing runs send no event either.
setInterval(() => {
  if (/^#?\/?((before|community|member)\/|assets|contracts|$)/.test(location.hash)) soon()
  else if (!document.hidden) status()
}, 4000)
element('zone').textContent = `Times are in ${ZONE}.`
listen()
status()
show(false)
