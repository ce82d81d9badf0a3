// Charts, by the library that the node brings. It is large: it comes while the node is asked for what is drawn, and the first chart runs it,
// when all that is said in words is there.

// The number is the library's: what browsers keep is another one's otherwise.
const LIBRARY = 'page/plotly.js?3.0.1'
document.head.append(Object.assign(document.createElement('link'), { rel: 'preload', as: 'script', href: LIBRARY }))

let library
function plotly() {
  library ??= new Promise((resolve, reject) => {
    const script = document.createElement('script')
    script.src = LIBRARY
    script.onload = () => resolve(globalThis.Plotly)
    script.onerror = () => { library = undefined; reject(new Error('The chart library failed to load.')) }
    document.head.append(script)
  })
  return library
}

// The library reads tags in its texts; names are none.
const plain = text => text.replaceAll('&', '&amp;').replaceAll('<', '&lt;')
// Names of one place mostly begin alike.
const short = (text, most) => text.length > most ? `…${text.slice(1 - most)}` : text
const css = name => getComputedStyle(document.body).getPropertyValue(name).trim()
const dark = matchMedia('(prefers-color-scheme: dark)')
const shown = new Map()
dark.addEventListener('change', () => {
  for (const [element, draw] of shown) {
    if (element.isConnected) draw()
    else shown.delete(element)
  }
})

async function draw(element, make, layout) {
  const Plotly = await plotly()
  const again = () => {
    const line = dark.matches ? '#34404b' : '#d8dfe6'
    const axis = { gridcolor: line, zerolinecolor: line, automargin: true, fixedrange: true }
    return Plotly.react(element, make(dark.matches), {
      paper_bgcolor: 'rgba(0,0,0,0)', plot_bgcolor: 'rgba(0,0,0,0)', font: { color: css('color') || getComputedStyle(document.body).color, family: 'system-ui, sans-serif', size: 13 },
      margin: { l: 8, r: 8, t: 8, b: 14 }, height: 300, ...layout, xaxis: { ...axis, ...layout.xaxis }, yaxis: { ...axis, ...layout.yaxis },
    }, { responsive: true, displayModeBar: false })
  }
  // Live trading replaces a chart every two seconds; the library holds on to each until it is purged.
  for (const old of shown.keys()) {
    if (!old.isConnected && shown.delete(old)) Plotly.purge(old)
  }
  // After a resize the library takes the element's height, which would otherwise collapse.
  element.style.height = `${layout.height ?? 300}px`
  shown.set(element, again)
  await again()
  return element
}

/**
 * Who delivers to whom: names, and flows of watt-hours as places in them. Whoever delivers stands on the left, whoever receives on the right,
 * and what passes through `pool` goes through the middle. `open` is told which name was clicked.
 */
export async function flows(element, names, list, pool, open) {
  const nodes = []
  const node = (place, side) => {
    const at = nodes.findIndex(known => known.place === place && (known.side === side || place === pool))
    return at < 0 ? nodes.push({ place, side }) - 1 : at
  }
  const links = list.map(flow => ({ source: node(flow.from, 'left'), target: node(flow.to, 'right'), value: flow.energy }))
  const color = dark => ({
    node: nodes.map(({ side, place }) => place === pool ? '#7d8ca3' : side === 'left' ? '#d97706' : dark ? '#2dd4bf' : '#0f766e'),
    link: dark ? 'rgba(148,163,184,.35)' : 'rgba(71,85,105,.25)',
  })
  // Names stand beside each other; a letter takes about 7 pixels. Right of the pool stands its own name, too.
  const letters = side => Math.floor(element.clientWidth / 7 / (pool === undefined || side === 'left' ? 2.2 : 4.2))
  const said = '%{customdata}<br>%{value}<extra></extra>'
  await draw(element, dark => [{
    type: 'sankey', valueformat: ',.0f', valuesuffix: ' Wh', arrangement: 'snap',
    node: {
      label: nodes.map(({ place, side }) => plain(short(names[place], letters(place === pool ? 'pool' : side)))), customdata: nodes.map(({ place }) => plain(names[place])), hovertemplate: said,
      pad: 14, thickness: 16, line: { width: 0 }, color: color(dark).node,
    },
    link: {
      customdata: list.map(flow => plain(`${names[flow.from]} → ${names[flow.to]}`)), hovertemplate: said,
      source: links.map(link => link.source), target: links.map(link => link.target), value: links.map(link => link.value), color: color(dark).link,
    },
  }], { height: element.closest('.steady') ? element.clientHeight : Math.min(900, 80 + 20 * nodes.length) })
  element.on('plotly_click', event => {
    const point = event.points[0]
    if (point.sourceLinks) open(nodes[point.pointNumber].place)
  })
}

/** What an asset got and gave by epoch. `open` is told which was clicked. The one at `chosen` is marked. */
export async function course(element, labels, got, gave, open, chosen) {
  const mark = { type: 'rect', layer: 'below', x0: chosen - 0.5, x1: chosen + 0.5, yref: 'paper', y0: 0, y1: 1, fillcolor: 'rgba(125,140,163,.35)', line: { width: 0 } }
  const bar = (label, y, color) => ({ type: 'bar', name: label, x: labels, y, marker: { color } })
  await draw(element, () => [bar('received', got, '#2a9d8f'), bar('delivered', gave.map(wh => -wh), '#d97706')], {
    barmode: 'relative', bargap: labels.length < 6 ? 0.8 : 0.1, legend: { orientation: 'h', y: 1.05, yanchor: 'bottom' },
    shapes: chosen >= 0 && labels.length > 1 ? [mark] : [],
    xaxis: { type: 'category', nticks: element.clientWidth < 500 ? 4 : 8 }, yaxis: { title: { text: 'Wh' } },
  })
  element.on('plotly_click', event => open(event.points[0].pointNumber))
}

/** Stacked bars, each series with a `name`, a `color` and its values `y`. */
export function stacked(element, labels, series, unit) {
  return draw(element, () => series.map(({ name, color, y }) => ({ type: 'bar', name, x: labels, y, marker: { color } })), {
    barmode: 'relative', bargap: labels.length < 6 ? 0.7 : 0.15, showlegend: false,
    xaxis: { type: 'category', nticks: element.clientWidth < 500 ? 4 : 12 }, yaxis: { title: { text: unit } },
  })
}
