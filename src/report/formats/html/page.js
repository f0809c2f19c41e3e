"use strict";
const element = (id) => document.getElementById(id);
const all = [...document.querySelectorAll("details.workload")];
const texts = new Map(all.map((row) => [row, row.textContent.toLowerCase()]));
const controls = ["search", "cluster", "namespace", "team", "show", "group"].map(element);
const [search, cluster, namespace, team, show, group] = controls;
const firstGroup = group?.querySelector("[selected]")?.value ?? "";
// A long table would hide what follows it.
const FIRST_ROWS = 25;
// So many rows and headings fit two sheets, below the summary.
const PRINTED_LINES = 36;
let isUnfolded = false;

function matches(row) {
  return (
    [cluster, namespace, team].every((control) => !control.value || row.dataset[control.id] === control.value) &&
    row.dataset.show.includes(show.value) &&
    search.value.toLowerCase().split(/\s+/).every((word) => texts.get(row).includes(word))
  );
}

// The groups come in the order of their worst rows.
function splitIntoGroups(rows) {
  const groups = new Map();
  for (const row of rows) {
    const name = row.dataset[group.value] ?? "";
    if (!groups.has(name)) groups.set(name, []);
    groups.get(name).push(row);
  }
  return groups;
}

function makeHeading(name, rows) {
  const counts = [`${rows.length} Redis`];
  for (const option of [...show.options].slice(1)) {
    const count = rows.filter((row) => row.dataset.show.includes(option.value)).length;
    if (count) counts.push(`${count} ${option.text}`);
  }
  const folded = rows.filter((row) => row.classList.contains("folded")).length;
  const heading = document.createElement("h3");
  const totals = document.createElement("small");
  totals.textContent = counts.join(", ");
  heading.append(name, " ", totals);
  if (folded) {
    const link = Object.assign(document.createElement("a"), { className: "unprinted", href: "#", text: `${folded} more` });
    link.addEventListener("click", (event) => {
      event.preventDefault();
      for (const row of rows) row.classList.remove("folded");
      link.remove();
    });
    totals.append(" ", link);
  }
  heading.classList.toggle("unprinted", rows[0].classList.contains("unprinted"));
  return heading;
}

// The worst rows are kept, whichever groups they are in.
function limitRows(rows) {
  const isFolded = !isUnfolded && rows.length > 2 * FIRST_ROWS;
  const headings = new Set();
  let lines = 0;
  let omitted = 0;
  rows.forEach((row, index) => {
    if (group.value) headings.add(row.dataset[group.value]);
    row.classList.toggle("folded", isFolded && index >= FIRST_ROWS);
    lines += row.querySelector(".name").childElementCount / 2; // A row that names its file is taller.
    if (row.classList.toggle("unprinted", lines + headings.size > PRINTED_LINES)) omitted += 1;
  });
  element("more").hidden = !isFolded;
  element("more").textContent = `Show all ${rows.length} workloads`;
  element("omitted").textContent = omitted ? `The HTML page has ${omitted} more, and all details.` : "";
}

function update() {
  for (const row of all) row.hidden = !matches(row);
  const rows = all.filter((row) => !row.hidden);
  limitRows(rows);
  const table = element("rows");
  const headings = table.querySelectorAll(":scope > h3");
  if (group.value) {
    for (const [name, members] of splitIntoGroups(rows)) table.append(makeHeading(name, members), ...members);
  } else if (table.dataset.group) {
    table.append(...all);
  }
  table.dataset.group = group.value;
  for (const heading of headings) heading.remove();
  const chosen = [search.value.trim(), cluster.value, namespace.value, team.value, show.value && show.selectedOptions[0].text].filter(Boolean);
  element("shown").textContent = chosen.length ? `${rows.length} of ${all.length} shown: ${chosen.join(", ")}` : "";
}

// The address holds the choice, so that it can be sent to a team.
function choose() {
  const chosen = controls.filter((control) => control.value || control === group);
  update();
  history.replaceState(null, "", `#${new URLSearchParams(chosen.map((control) => [control.id, control.value]))}`);
}

// A link such as report.html#team=shop&group=namespace sets the controls, and one such as #w3 opens a workload.
function follow() {
  const wanted = location.hash.slice(1);
  const row = element(wanted);
  const isRow = row instanceof HTMLDetailsElement;
  if (row && !isRow) return update();
  const values = new URLSearchParams(wanted);
  for (const control of controls) {
    const value = values.get(control.id) ?? (control === group ? firstGroup : "");
    control.value = value;
    // A team without workloads gets an empty list, not those of the others.
    if (control.value !== value) control.add(new Option(value, value, false, true));
  }
  isUnfolded ||= isRow;
  update();
  if (isRow) row.open = true;
  if (wanted) (row ?? element("filters")).scrollIntoView();
}

if (search) {
  addEventListener("hashchange", follow);
  element("filters").addEventListener("input", choose);
  element("more").addEventListener("click", () => {
    isUnfolded = true;
    update();
  });
  element("filters").hidden = all.length < 2;
  follow();
}
