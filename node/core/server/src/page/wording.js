// The nodes' messages as the page shows them. A message marks names and commands with backticks.

const MARKED = /`([^`]*)`/g

/** As plain text, with quotation marks. */
export const plain = message => message.replace(MARKED, '“$1”')

/** As a whole sentence of plain text. */
export function sentence(message) {
  const text = plain(message)
  return `${text[0].toUpperCase()}${text.slice(1)}${text.endsWith('.') ? '' : '.'}`
}

/** As texts and `code` elements, from which a command can be copied. */
export function marked(message) {
  const code = textContent => Object.assign(document.createElement('code'), { textContent })
  return message.split(MARKED).map((part, at) => at % 2 ? code(part) : part)
}
