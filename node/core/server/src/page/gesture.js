// Whether the user is in the middle of a click or of choosing from a list. Redrawing the view then would discard the gesture.

/** A gesture counts as ended after this long: browsers don't always report that a list has closed. */
const LONGEST_MS = 8000

let endsAt = 0
const begin = () => { endsAt = performance.now() + LONGEST_MS }
const end = () => { endsAt = 0 }
const isList = event => event.target instanceof HTMLSelectElement

addEventListener('pointerdown', begin, true)
addEventListener('keydown', event => { if (isList(event) && event.key !== 'Tab') begin() }, true)
addEventListener('pointerup', event => { if (!isList(event)) end() }, true)
for (const kind of ['pointercancel', 'change']) addEventListener(kind, end, true)

export const isInGesture = () => performance.now() < endsAt
