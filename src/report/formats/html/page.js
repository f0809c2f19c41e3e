"use strict";
const all = [...document.querySelectorAll("details.workload")];
const search = document.getElementById("search");
const shown = document.getElementById("shown");
const more = document.getElementById("more");
// A long table would hide what follows it.
const FIRST_ROWS = 25;
let isFolded = all.length > 2 * FIRST_ROWS;
const texts = all.map((workload) => workload.textContent.toLowerCase());

function filter() {
  const words = search.value.toLowerCase().split(/\s+/).filter(Boolean);
  let count = 0;
  all.forEach((workload, index) => {
    workload.hidden = !words.every((word) => texts[index].includes(word));
    count += workload.hidden ? 0 : 1;
  });
  more.hidden = !isFolded || words.length > 0;
  all.slice(FIRST_ROWS).forEach((workload) => workload.classList.toggle("folded", !more.hidden));
  shown.textContent = words.length ? `${count} of ${all.length} shown` : "";
}

function unfold() {
  isFolded = false;
  filter();
}

// A link such as report.html#search=shop opens a search, one such as #w3 a workload.
function follow() {
  const wanted = location.hash.slice(1);
  if (wanted.startsWith("search=")) {
    try {
      search.value = decodeURIComponent(wanted.slice(7));
    } catch {
      search.value = wanted.slice(7);
    }
    filter();
    return;
  }
  const workload = document.getElementById(wanted);
  if (workload instanceof HTMLDetailsElement) {
    unfold();
    workload.hidden = false;
    workload.open = true;
    workload.scrollIntoView();
  }
}

let opened = [];
addEventListener("beforeprint", () => {
  opened = all.filter((workload) => !workload.open);
  opened.forEach((workload) => (workload.open = true));
});
addEventListener("afterprint", () => opened.forEach((workload) => (workload.open = false)));
if (search) {
  addEventListener("hashchange", follow);
  search.addEventListener("input", filter);
  more.addEventListener("click", unfold);
  search.parentElement.hidden = all.length < 2;
  filter();
  follow();
}
