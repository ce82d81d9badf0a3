"use strict";
const data = JSON.parse(document.getElementById("data").textContent);
const find = (id) => document.getElementById(id);
const dark = matchMedia("(prefers-color-scheme: dark)");
const number = (value, digits = 0) =>
  value === null ? "–" : value.toLocaleString(undefined, { minimumFractionDigits: digits, maximumFractionDigits: digits });
const percent = (value) => (value === null ? "–" : number(100 * value, 1) + " %");
const money = (value) => number(value, 2) + " " + data.currency;
// Plotly reads tags in its texts: names and the currency are not markup.
const plain = (text) => text.replaceAll("&", "&amp;").replaceAll("<", "&lt;");
// It also keeps categories in an object, and drops one named "constructor" unless an invisible character follows.
const category = (name) => plain(name) + (name in {} ? "\u200b" : "");

// The saving by trading has a column of its own only where it differs from the saving.
const savingHeads = [`saving, ${data.currency}`, ...(data.tariffs_differ ? [`by trading, ${data.currency}`] : [])];
const savingCells = (one) => [one.saving, one.saving_by_trading].slice(0, savingHeads.length).map((value) => number(value, 2));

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
    marker: { color: shown.map((member) => (member.saving < 0 ? colors.to_grid : colors.traded)) },
  }], { height: 70 + 20 * shown.length, xaxis: { title: { text: plain(data.currency) } }, yaxis: { type: "category", dtick: 1 } });
}

const colors = { own_use: "#f2b134", traded: "#2a9d8f", from_grid: "#7d8ca3", to_grid: "#c8553d" };
const words = { own_use: "own generation", traded: "from members", from_grid: "from the grid", to_grid: "to the grid" };

function course(id, values, unit, xaxis = {}) {
  const bars = ["own_use", "traded", "from_grid"].map((key) => ({
    type: "bar", name: words[key], x: values.at, y: values[key], marker: { color: colors[key] },
  }));
  const fed = { type: "scatter", mode: "lines", name: words.to_grid, x: values.at, y: values.to_grid, line: { color: colors.to_grid } };
  draw(id, [...bars, fed], { barmode: "stack", bargap: 0.05, xaxis, yaxis: { title: { text: unit } } });
}

function show(place) {
  const chart = data.charts[place];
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
  const members = chart.members;
  savings(members);
  const before = data.charts[0].members;
  const bar = (name, list, color) => ({
    type: "bar", name: plain(name), x: list.map((member) => category(member.name)), y: list.map((member) => member.bill), marker: { color },
  });
  draw("bills", [bar(data.variants[0].name, before, "#7d8ca3"), bar(data.variants[place].name, members, "#2a9d8f")], {
    barmode: "group", xaxis: { type: "category" }, yaxis: { title: { text: plain(data.currency) } },
  });
  const head = ["member", `bill, ${data.currency}`, ...savingHeads];
  table(find("members"), head, members.map((member) => [member.name, number(member.bill, 2), ...savingCells(member)]));
}

// The ways of trading that save most; those that differ by less than a cent are equal.
function best() {
  const cents = (one) => Math.round(100 * one.saving);
  const most = Math.max(...data.variants.map(cents));
  if (most <= 0) return "";
  const names = data.variants.filter((one) => cents(one) === most).map((one) => `“${one.name}”`);
  const others = names.length > 3 ? `${names.splice(2).length} others` : names.pop();
  return ` The members together save most with ${names.length ? names.join(", ") + " and " : ""}${others}: ${money(most / 100)}.`;
}

document.title = find("name").textContent = data.name;
find("summary").textContent = `${data.period[0]} to ${data.period[1]}.${best()}`;
const has_co2 = data.variants.some((one) => one.co2_kg !== null);
const has_matching = data.variants.some((one) => "matching_hourly" in one.details);
find("no-co2").hidden = has_co2;
table(
  find("variants"),
  [
    "", `all bills, ${data.currency}`, ...savingHeads, "self-sufficiency", "self-consumption", "from members, kWh",
    "from the grid, kWh", "to the grid, kWh", ...(has_co2 ? ["CO₂, kg"] : []), ...(has_matching ? ["24/7 score"] : []),
  ],
  data.variants.map((one) => [
    one.name, number(one.bill, 2), ...savingCells(one), percent(one.self_sufficiency), percent(one.self_consumption),
    number(one.traded), number(one.from_grid), number(one.to_grid), ...(has_co2 ? [number(one.co2_kg)] : []),
    ...(has_matching ? [percent(one.details.matching_hourly ?? null)] : []),
  ]),
);
list(find("explanations"), data.explanations);
list(find("missing"), data.missing);
list(find("notes"), data.notes);
find("gaps").hidden = data.missing.length === 0;
find("gaps").open = data.missing.length < 4;
find("gaps").firstElementChild.textContent = "Some meters have gaps, which count as 0, so the figures are too low.";
const choice = find("variant");
data.charts.forEach((_, place) => choice.add(new Option(data.variants[place].name, place)));
choice.value = Math.min(1, data.charts.length - 1);
const again = () => show(Number(choice.value));
choice.addEventListener("change", again);
dark.addEventListener("change", again);
// Charts are as wide as the window, and paper isn't.
const PAPER = 680;
addEventListener("beforeprint", () => {
  document.body.style.setProperty("--shrink", Math.min(1, PAPER / find("day").clientWidth));
});
again();
