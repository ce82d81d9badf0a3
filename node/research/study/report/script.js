"use strict";
const data = JSON.parse(document.getElementById("data").textContent);
const find = (id) => document.getElementById(id);
const dark = matchMedia("(prefers-color-scheme: dark)");
const number = (value, digits = 0) =>
  value === null ? "–" : value.toLocaleString(undefined, { minimumFractionDigits: digits, maximumFractionDigits: digits });
const percent = (value) => (value === null ? "–" : number(100 * value, 1) + " %");
const amount = (value) => number(value, data.decimals);
const money = (value) => amount(value) + " " + data.currency;
// Plotly reads tags in its texts: names and the currency are not markup.
const plain = (text) => text.replaceAll("&", "&amp;").replaceAll("<", "&lt;");
// It also keeps categories in an object, and drops one named "constructor" unless an invisible character follows.
const category = (name) => plain(name) + (name in {} ? "\u200b" : "");

// The saving by trading has a column of its own only where it differs from the saving.
const savingHeads = [`saving, ${data.currency}`, ...(data.tariffs_differ ? [`by trading, ${data.currency}`] : [])];
const savingCells = (one) => [one.saving, one.saving_by_trading].slice(0, savingHeads.length).map(amount);

// Unserved energy lowers a bill, so with lines it stands beside every saving.
const hasLines = "cut" in data.variants[0];
const cutHeads = hasLines ? ["unserved, kWh", "hours without full supply", "curtailed, kWh"] : [];
const cutCells = ({ cut }) => (hasLines ? [number(cut.unserved, 1), number(cut.hours, 2), number(cut.curtailed, 1)] : []);
const totalDiffers = hasLines && data.variants.some((one) => one.cut.unserved !== data.variants[0].cut.unserved);
const differsByMember = ({ members }) => members.some((one, at) => one.cut.unserved !== data.charts[0].members[at].cut.unserved);
const unservedDiffers = totalDiffers || (hasLines && data.charts.some(differsByMember));
const unservedWords = (one) => `${number(one.cut.unserved, 1)} kWh unserved`;

function table(target, head, rows) {
  const line = (cells, kind) => {
    const row = document.createElement("tr");
    cells.forEach((cell, column) => {
      const field = row.appendChild(document.createElement(kind));
      field.textContent = cell;
      // On a phone each row is a block of its own, and names its figures itself.
      field.dataset.label = head[column];
    });
    return row;
  };
  target.replaceChildren(line(head, "th"), ...rows.map((cells) => line(cells, "td")));
}

const list = (target, lines) => {
  for (const line of lines) target.appendChild(document.createElement("li")).textContent = line;
};

function draw(id, traces, layout) {
  const ink = getComputedStyle(document.body).color;
  const line = dark.matches ? "#35414d" : "#d9dfe5";
  const axis = { gridcolor: line, zerolinecolor: line, automargin: true };
  Plotly.react(find(id), traces, {
    paper_bgcolor: "rgba(0,0,0,0)", plot_bgcolor: "rgba(0,0,0,0)", font: { color: ink, family: "system-ui, sans-serif" },
    margin: { l: 10, r: 10, t: 10, b: 10 }, legend: { orientation: "h", y: 1.02, yanchor: "bottom" }, height: 360,
    ...layout, xaxis: { ...axis, ...layout.xaxis }, yaxis: { ...axis, ...layout.yaxis },
  }, { responsive: true, displayModeBar: false });
}

// Members in the chart of savings; of more only those who save most and least.
const MOST_BARS = 40;

function savings(members) {
  const sorted = [...members].sort((one, other) => one.saving - other.saving);
  const half = MOST_BARS / 2;
  const shown = sorted.length > MOST_BARS ? [...sorted.slice(0, half), ...sorted.slice(-half)] : sorted;
  find("savings-note").textContent =
    shown.length < sorted.length ? `The ${half} of ${sorted.length} members who save most, and the ${half} who save least.` : "";
  draw("savings", [{
    type: "bar", orientation: "h", x: shown.map((member) => member.saving), y: shown.map((member) => category(member.name)),
    ...(unservedDiffers && { text: shown.map(unservedWords), textposition: "auto", insidetextfont: { color: "#000" } }),
    marker: { color: shown.map((member) => (member.saving < 0 ? colors.to_grid : colors.traded)) },
  }], { height: 70 + 20 * shown.length, xaxis: { title: { text: plain(data.currency) } }, yaxis: { type: "category", dtick: 1 } });
}

const colors = { own_use: "#f2b134", traded: "#2a9d8f", from_grid: "#7d8ca3", to_grid: "#c8553d", unserved: "#9b6bcc" };
const words = { own_use: "own generation", traded: "from members", from_grid: "from the grid", to_grid: "to the grid", unserved: "unserved" };

function course(id, values, unit, xaxis = {}) {
  const bars = ["own_use", "traded", "from_grid", "unserved"].filter((key) => key in values).map((key) => ({
    type: "bar", name: words[key], x: values.at, y: values[key], marker: { color: colors[key] },
  }));
  const fed = { type: "scatter", mode: "lines", name: words.to_grid, x: values.at, y: values.to_grid, line: { color: colors.to_grid } };
  draw(id, [...bars, fed], { barmode: "stack", bargap: 0.05, xaxis, yaxis: { title: { text: unit } } });
}

const priceColors = { buy_price: "#7d8ca3", sell_price: colors.to_grid, sharing_price: colors.traded, auction_price: "#9b6bcc", trades_price: "#3d8bd9" };
const priceWords = { buy_price: words.from_grid, sell_price: words.to_grid, sharing_price: "sharing", auction_price: "auction", trades_price: "trades" };

// Columns of the quarter-hours as lines. Where a point stands for several quarter-hours, a bar shows their range.
function overTime(id, lines, unit, factor, remark = "", limits = []) {
  find(`${id}-section`).hidden = lines.length === 0;
  if (lines.length === 0) return;
  const { at, length, series } = data.periods;
  const scaled = (values) => values.map((value) => (value === null ? null : value * factor));
  const traces = lines.flatMap(({ name, color, place, shape }) => {
    const { mean, low, high } = series[place];
    // A value between two gaps has no line.
    const size = mean.map((_, now) => ((mean[now - 1] ?? null) === null && (mean[now + 1] ?? null) === null ? 4 : 0));
    const line = {
      type: "scatter", mode: size.includes(4) ? "lines+markers" : "lines", name, legendgroup: name, x: at, y: scaled(mean),
      line: { color, width: 1.5, shape }, marker: { size, opacity: 1, line: { width: 0 } },
    };
    return !low ? [line] : [line, {
      type: "bar", legendgroup: name, showlegend: false, hoverinfo: "skip", x: at, base: scaled(low),
      y: scaled(high.map((value, now) => (value === null ? null : value - low[now]))), marker: { color, opacity: 0.25, line: { width: 0 } },
    }];
  });
  const range = traces.length > lines.length ? " Shading spans the lowest and the highest quarter-hour." : "";
  find(`${id}-note`).textContent = (length === "quarter-hour" ? "Each quarter-hour." : `The mean per ${length}.`) + range + remark;
  const dashed = limits.map(([name, value, dash]) => ({
    type: "scatter", mode: "lines", name, x: [at[0], at.at(-1)], y: [value, value], line: { color: colors.to_grid, width: 1.5, dash },
  }));
  draw(id, [...traces, ...dashed], {
    barmode: "overlay", bargap: 0, showlegend: id === "prices" || limits.length > 0, xaxis: { type: "date" }, yaxis: { title: { text: unit }, rangemode: "tozero" },
  });
}

function pricesAndCharge({ stored_wh, ...prices }) {
  const lines = Object.entries(prices).map(([key, place]) => ({
    name: priceWords[key] ?? key.replaceAll("_", " "), color: priceColors[key] ?? colors.own_use, place, shape: "hv",
  }));
  const remark = " The price from the grid includes fees and VAT. Grid prices count only where all members have the same.";
  overTime("prices", lines, `${plain(data.currency)} per kWh`, 1, remark);
  const stored = stored_wh === undefined ? [] : [{ name: "stored", color: colors.traded, place: stored_wh, shape: "linear" }];
  overTime("stored", stored, "kWh in all batteries", 1e-3);
}

// The chosen line's flow between its limits. At first, the line that is full most often is chosen.
function loading(lines) {
  find("loading-section").hidden = lines.length === 0;
  if (lines.length === 0) return;
  const charted = lines.filter((line) => line.series !== null);
  const fullest = charted.reduce((one, other) => (other.full_hours > one.full_hours ? other : one));
  const line = charted.find(({ name }) => name === find("line").value) ?? fullest;
  find("line").replaceChildren(...charted.map(({ name }) => new Option(name, name, false, name === line.name)));
  const limits = [["import limit", line.import, "dash"], ["export limit", line.export && -line.export, "dot"]];
  const omitted = charted.length < lines.length ? ` Only the ${charted.length} lines that are full most often have a chart.` : "";
  const flow = { name: "flow", color: colors.traded, place: line.series, shape: "hv" };
  overTime("loading", [flow], "kW", 1, ` Exports are negative.${omitted}`, limits.filter(([, limit]) => limit !== null));
  const head = ["line", "import limit, kW", "highest import, kW", "export limit, kW", "highest export, kW", "hours at a limit"];
  table(find("lines"), head, lines.map((one) => [
    one.name, ...[one.import, one.peak_import, one.export, one.peak_export, one.full_hours].map((value) => number(value, 2)),
  ]));
}

// A map of the unserved or the curtailed energy, by member and time.
function cuts(id, map, members, color) {
  find(`${id}-section`).hidden = !map?.members.length;
  if (find(`${id}-section`).hidden) return;
  const count = members.filter((member) => member.cut[id] > 0).length;
  const period = { 0.25: "quarter-hour", 1: "hour", 24: "24 hours" }[map.hours] ?? `${map.hours / 24} days`;
  const omitted = map.members.length < count ? ` Of ${count} members who were cut, the map has the ${map.members.length} who lost most.` : "";
  find(`${id}-note`).textContent = `The ${id} energy per ${period}.${omitted}`;
  draw(id, [{
    type: "heatmap", x: map.at, y: map.members.map((member) => category(members[member].name)), ygap: 2, hoverongaps: false,
    z: map.wh.map((row) => row.map((wh) => (wh === 0 ? null : wh / 1000))), zmin: 0, zmax: Math.max(...map.wh.map((row) => Math.max(...row))) / 1000,
    colorscale: [[0, "#fbe3b8"], [1, color]], colorbar: { thickness: 10, outlinewidth: 0, title: { text: "kWh", side: "right" } },
    hovertemplate: "%{y}, %{x}: %{z} kWh<extra></extra>",
  }], { height: 120 + 20 * map.members.length, xaxis: { type: "date" }, yaxis: { type: "category", dtick: 1, showgrid: false, autorange: "reversed" } });
}

// Figures that only some studies have: the column, its heading, and its decimals.
const extras = [
  ["shapley_distance", `distance from fair bills, ${data.currency}`, data.decimals], ["coalitions_better_alone", "coalitions better alone", 0],
  ["battery_gap", `battery gap, ${data.currency}`, data.decimals],
  ["shifted_kwh", "shifted, kWh", 1], ["saving_by_shifting", `saved by shifting, ${data.currency}`, data.decimals],
].filter(([key]) => data.variants.some((one) => key in one.details));

const swept = data.variants.filter((one) => one.sweep?.values.length);
const hundredfold = (value) => (value === null ? null : 100 * value);
const cutFigures = cutHeads.map((name, at) => [name, (one) => one.cut[["unserved", "hours", "curtailed"][at]]]);
const figures = [
  ...(unservedDiffers ? cutFigures : []),
  [`saving, ${data.currency}`, (one) => one.saving],
  ...(unservedDiffers ? [] : cutFigures),
  ...(data.tariffs_differ ? [[`saving by trading, ${data.currency}`, (one) => one.saving_by_trading]] : []),
  [`all bills, ${data.currency}`, (one) => one.bill],
  ["self-sufficiency, %", (one) => hundredfold(one.self_sufficiency)], ["self-consumption, %", (one) => hundredfold(one.self_consumption)],
  ["from members, kWh", (one) => one.traded], ["from the grid, kWh", (one) => one.from_grid], ["to the grid, kWh", (one) => one.to_grid],
  ["CO₂, kg", (one) => one.co2_kg], ["24/7 score, %", (one) => hundredfold(one.details.matching_hourly ?? null)],
  ...extras.map(([key, name]) => [name, (one) => one.details[key] ?? null]),
].filter(([, of]) => swept.some((one) => of(one) !== null));
// Of a path that is swept twice, the later value applies.
const sweptValue = (one, path) => one.sweep.values.findLast(([other]) => other === path)[1];

// The keys with several values, those with most first. Values are numbers if all have the same unit, and then in ascending order.
function sweptKeys(variants) {
  const keys = [...new Map(variants[0].sweep.values).keys()].map((path) => {
    const values = [...new Set(variants.map((one) => sweptValue(one, path)))];
    const units = values.map((value) => value.match(/^\s*[-+]?\d+(?:\.\d+)?\s*([\p{L}%][\p{L}/]*)?\s*$/u)).map((parts) => parts && (parts[1] ?? ""));
    const numeric = units.every((unit) => unit !== null && unit === units[0]);
    if (numeric) values.sort((one, other) => parseFloat(one) - parseFloat(other));
    return { path, values, numeric, title: plain(numeric && units[0] ? `${path}, ${units[0]}` : path) };
  });
  return keys.filter((key) => key.values.length > 1).sort((one, other) => other.values.length - one.values.length);
}

// The variants as they were before the sweep, each with its results.
const sweeps = [...new Set(swept.map((one) => one.sweep.base))].map((name) => {
  const variants = swept.filter((one) => one.sweep.base === name);
  return { name, variants, keys: sweptKeys(variants) };
}).filter(({ keys }) => keys.length > 0);
const curveColors = [colors.traded, colors.to_grid, colors.own_use, "#9b6bcc", colors.from_grid, "#3d8bd9"];
const sweepChoices = new Map();

// Offers a choice above the sweep, unless there is only one option, and returns the place of the chosen one.
function chosen(name, options) {
  const key = JSON.stringify([name, options]);
  if (!sweepChoices.has(key)) {
    const select = document.createElement("select");
    options.forEach((option) => select.add(new Option(option)));
    select.addEventListener("change", () => {
      sweep();
      select.focus();
    });
    document.createElement("label").append(`${name} `, select);
    sweepChoices.set(key, select);
  }
  const select = sweepChoices.get(key);
  if (options.length > 1) find("sweep-choices").append(select.parentElement);
  return select.selectedIndex;
}

function sweep() {
  find("sweep-section").hidden = sweeps.length === 0;
  if (sweeps.length === 0) return;
  find("sweep-choices").replaceChildren();
  const [figure, of] = figures[chosen("Figure", figures.map(([name]) => name))];
  // A few curves along the same key share a chart.
  const together = sweeps.length <= curveColors.length && sweeps.every(({ keys }) => keys.length === 1 && keys[0].path === sweeps[0].keys[0].path);
  const shown = together ? sweeps : [sweeps[chosen("Variant", sweeps.map(({ name }) => name))]];
  const [x, y, ...others] = shown[0].keys;
  const fixed = others.map(({ path, values }) => [path, values[chosen(path, values)]]);
  const result = (variants, ...position) => of(variants.find((one) => [...position, ...fixed].every(([path, value]) => sweptValue(one, path) === value)));
  find("sweep-note").textContent = others.length ? "The map shows the two keys with the most values, at the chosen values of the others." : "";
  if (unservedDiffers && figure.endsWith(`, ${data.currency}`)) find("sweep-note").append(" These variants leave different energy unserved, which lowers their bills.");
  const labels = (key) => key.values.map((value) => (key.numeric ? parseFloat(value) : category(value)));
  if (!y) {
    draw("sweep", shown.map(({ name, variants }, place) => ({
      type: "scatter", mode: x.numeric ? "lines+markers" : "markers", name: plain(name), x: labels(x),
      y: x.values.map((value) => result(variants, [x.path, value])),
      marker: { color: curveColors[place], size: x.values.length > 40 ? 3 : 9, symbol: place }, line: { color: curveColors[place] },
    })), { showlegend: true, xaxis: { type: x.numeric ? "linear" : "category", title: { text: x.title } }, yaxis: { title: { text: plain(figure) } } });
    return;
  }
  const z = y.values.map((row) => x.values.map((column) => result(shown[0].variants, [x.path, column], [y.path, row])));
  const decimals = figure.endsWith(`, ${data.currency}`) ? data.decimals : 2;
  const digits = z.flat().some((value) => Math.abs(value) >= 1000) || z.flat().every(Number.isInteger) ? 0 : decimals;
  const fits = x.values.length <= (innerWidth < 600 ? 5 : 12) && y.values.length <= 12;
  const axis = (key) => ({ type: "category", showgrid: false, title: { text: key.title } });
  // Light colors throughout, so that dark figures can be read on a dark screen and on paper.
  draw("sweep", [{
    type: "heatmap", x: labels(x), y: labels(y), z, colorscale: [[0, "#fdf6d8"], [0.5, "#9bd4b0"], [1, colors.traded]], hoverongaps: false,
    text: z.map((row) => row.map((value) => number(value, digits))), texttemplate: fits ? "%{text}" : "", textfont: { color: "#1c2733", size: 12 },
    hovertemplate: "%{x}, %{y}: %{text}<extra></extra>", colorbar: { thickness: 10, outlinewidth: 0, title: { text: plain(figure), side: "right" } },
  }], { xaxis: axis(x), yaxis: axis(y) });
}

// The savings of the variants that have charts, with the chosen one highlighted. A sweep has its own chart.
function ranking(place) {
  const places = data.charts.slice(1).map((chart) => chart.variant);
  find("ranking-section").hidden = places.length < 2 || sweeps.length > 0;
  if (find("ranking-section").hidden) return;
  const shown = places.map((at) => data.variants[at]);
  draw("ranking", [{
    type: "bar", orientation: "h", x: shown.map((one) => one.saving), y: shown.map((one) => category(one.name)),
    text: shown.map((one) => amount(one.saving) + (unservedDiffers ? ` (${unservedWords(one)})` : "")), insidetextfont: { color: "#000" },
    marker: { color: places.map((at) => (at === place ? colors.traded : colors.from_grid)) },
  }], { height: 70 + 32 * shown.length, xaxis: { title: { text: plain(data.currency) } }, yaxis: { type: "category", autorange: "reversed" } });
}

function show(place) {
  const chart = data.charts.find((one) => one.variant === place);
  ranking(place);
  const { names, source, target, kwh } = chart.flows;
  draw("flows", [{
    type: "sankey", valueformat: ",.0f", valuesuffix: " kWh",
    node: { label: names.map(plain), pad: 12, thickness: 14, line: { width: 0 }, color: names.map((_, at) => (at % (names.length / 2) < 2 ? "#7d8ca3" : "#2a9d8f")) },
    link: { source, target, value: kwh, color: dark.matches ? "rgba(160,175,190,.3)" : "rgba(90,110,130,.22)" },
  }], { height: Math.max(360, 13 * names.length) });
  // A label every three hours, or six on a phone.
  const hours = chart.day.at.filter((_, at) => at % (innerWidth < 600 ? 24 : 12) === 0);
  course("day", chart.day, "kWh per quarter-hour", { type: "category", tickvals: hours, tickangle: 0 });
  // Of a few days each has a label; a scale of time would part them into hours.
  course("days", chart.days, "kWh per day", chart.days.at.length < 8 ? { type: "category" } : {});
  pricesAndCharge(chart.over_time);
  const members = chart.members;
  loading(chart.lines?.lines ?? []);
  cuts("unserved", chart.lines?.unserved, members, colors.to_grid);
  cuts("curtailed", chart.lines?.curtailed, members, "#b87400");
  savings(members);
  const before = data.charts[0].members;
  const bar = (name, list, color) => ({
    type: "bar", name: plain(name), x: list.map((member) => category(member.name)), y: list.map((member) => member.bill), marker: { color },
  });
  const { shapley, shapley_error } = chart.fairness;
  const error_y = { array: shapley_error, visible: Boolean(shapley_error), color: colors.to_grid, thickness: 1.5, width: 2 };
  const fair = shapley ? [{ ...bar("fair bill", members, colors.own_use), y: shapley, error_y }] : [];
  find("bills-note").hidden = !shapley;
  const label = (one) => one.name + (unservedDiffers ? ` (${unservedWords(one)})` : "");
  draw("bills", [bar(label(data.variants[0]), before, "#7d8ca3"), bar(label(data.variants[place]), members, "#2a9d8f"), ...fair], {
    barmode: "group", xaxis: { type: "category" }, yaxis: { title: { text: plain(data.currency) } },
  });
  const fairness = [["fair bill", shapley], ["its standard error", shapley_error]].filter(([, values]) => values);
  const head = ["member", `bill, ${data.currency}`, ...fairness.map(([name]) => `${name}, ${data.currency}`), ...savingHeads, ...cutHeads];
  find("members").classList.toggle("stacked", Boolean(shapley) || hasLines);
  table(find("members"), head, members.map((member, at) => [
    member.name, amount(member.bill), ...fairness.map(([, values]) => amount(values[at])), ...savingCells(member), ...cutCells(member),
  ]));
}

// The report leads with the terms as agreed, unless unserved energy makes their saving misleading.
const leadsWithAgreed = data.agreed !== null && !totalDiffers;

function agreed() {
  if (!leadsWithAgreed) return "";
  const { saving } = data.variants[data.agreed];
  const result = saving < 0 ? `pay ${money(-saving)} more` : `save ${money(saving)}`;
  return ` With the terms as agreed, the members together ${result}.`;
}

// The ways of trading that save most; those that differ by less than the currency's minor unit are equal.
function best() {
  if (totalDiffers) {
    const [baseline, least] = [data.variants[0], data.variants[data.headline]];
    return ` Of the variants, “${least.name}” leaves the least energy unserved: ${number(least.cut.unserved, 1)} kWh, against`
      + ` ${number(baseline.cut.unserved, 1)} kWh with “${baseline.name}”. Nobody pays for unserved energy, so the lowest bills need not be the best.`;
  }
  const rounded = (one) => Math.round(10 ** data.decimals * one.saving);
  const most = Math.max(...data.variants.map(rounded));
  if (most <= 0) return "";
  if (leadsWithAgreed && rounded(data.variants[data.agreed]) === most) return "";
  const subject = leadsWithAgreed ? "They would" : "The members together";
  const names = data.variants.filter((one) => rounded(one) === most).map((one) => `“${one.name}”`);
  const others = names.length > 3 ? `${names.splice(2).length} others` : names.pop();
  return ` ${subject} save most with ${names.length ? names.join(", ") + " and " : ""}${others}: ${money(most / 10 ** data.decimals)}.`;
}

document.title = find("name").textContent = data.name;
find("summary").textContent = `${data.period[0]} to ${data.period[1]}.${agreed()}${best()}`;
const has_co2 = data.variants.some((one) => one.co2_kg !== null);
const has_matching = data.variants.some((one) => "matching_hourly" in one.details);
find("no-co2").hidden = has_co2;
table(
  find("variants"),
  [
    "", `all bills, ${data.currency}`, ...savingHeads, ...cutHeads, "self-sufficiency", "self-consumption", "from members, kWh",
    "from the grid, kWh", "to the grid, kWh", ...(has_co2 ? ["CO₂, kg"] : []), ...(has_matching ? ["24/7 score"] : []),
    ...extras.map(([, name]) => name),
  ],
  data.variants.map((one) => [
    one.name, amount(one.bill), ...savingCells(one), ...cutCells(one), percent(one.self_sufficiency), percent(one.self_consumption),
    number(one.traded), number(one.from_grid), number(one.to_grid), ...(has_co2 ? [number(one.co2_kg)] : []),
    ...(has_matching ? [percent(one.details.matching_hourly ?? null)] : []),
    ...extras.map(([key, , digits]) => number(one.details[key] ?? null, digits)),
  ]),
);
find("variants").classList.toggle("crowded", find("variants").rows[0].cells.length > 10);
list(find("explanations"), data.explanations);
if (has_matching) list(find("explanations"), ["The 24/7 score is the part of the use that own or contracted production covers in the same hour; shared energy doesn’t count"]);
list(find("warnings"), data.warnings);
list(find("missing"), data.missing);
list(find("notes"), data.notes);
find("gaps").hidden = data.missing.length === 0;
find("gaps").open = data.missing.length < 4;
const accepted = data.accepted.length > 0 ? ` Accepted: ${data.accepted.join(", ")}.` : "";
find("gaps").firstElementChild.textContent = `Some meters have gaps, which count as 0, so the figures are too low.${accepted}`;
const choice = find("variant");
for (const { variant } of data.charts) choice.add(new Option(data.variants[variant].name, variant));
choice.value = leadsWithAgreed ? data.agreed : data.headline;
const again = () => show(Number(choice.value));
choice.addEventListener("change", again);
find("line").addEventListener("change", again);
dark.addEventListener("change", again);
dark.addEventListener("change", sweep);
// Charts are as wide as the window, and paper isn't.
const PAPER = 680;
addEventListener("beforeprint", () => {
  document.body.style.setProperty("--shrink", Math.min(1, PAPER / find("day").clientWidth));
});
sweep();
again();
