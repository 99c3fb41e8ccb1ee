// What all pages share: times, copying, hidden values, the search and keyboard shortcuts. The other scripts build on it.
"use strict";

const main = () => document.getElementById("main");

// initialisers prepare a part of a page: the whole page when it is loaded, and whatever is inserted later.
const initialisers = [];
function onInsert(initialise) {
  initialisers.push(initialise);
  initialise(document);
}
function initialise(part) {
  for (const one of initialisers) one(part);
}

// parse returns the page in an answer, or null if the answer is not a page of the console.
async function parse(answer) {
  if (!answer.headers.get("Content-Type")?.startsWith("text/html")) return null;
  const page = new DOMParser().parseFromString(await answer.text(), "text/html");
  return page.getElementById("main") && page;
}

// show replaces the content of this page with that of another one.
function show(page) {
  const part = page.getElementById("main");
  document.title = page.title;
  main().replaceWith(part);
  initialise(part);
  showTimeOf(page);
}

// showTimeOf says when the content was read.
function showTimeOf(page) {
  const time = page.querySelector("#freshness time");
  if (!time) return;
  initialise(time.parentElement);
  document.querySelector("#freshness time").replaceWith(time);
}

// say shows a problem without leaving the page. Without a text, it removes the last one.
function say(text) {
  const problem = document.getElementById("problem");
  problem.textContent = text ?? "";
  problem.hidden = !text;
}

const two = (n) => String(Math.floor(n)).padStart(2, "0");

// Remaining times count down from when they arrived.
function left(ms) {
  const s = Math.max(0, ms / 1000);
  if (s < 10) return s.toFixed(1) + "s";
  if (s < 60) return Math.round(s) + "s";
  if (s < 3600) return Math.floor(s / 60) + "m " + two(s % 60) + "s";
  if (s < 86400) return Math.floor(s / 3600) + "h " + two((s % 3600) / 60) + "m";
  return Math.floor(s / 86400) + "d " + Math.floor((s % 86400) / 3600) + "h";
}
function tick(part) {
  for (const e of part.querySelectorAll("[data-left]")) {
    e.dataset.until ??= performance.now() + Number(e.dataset.left);
    e.textContent = left(e.dataset.until - performance.now());
  }
}
onInsert(tick);
setInterval(() => tick(document), 100);

// Times are shown in the reader's zone, in a form that the console's fields accept.
onInsert((part) => {
  for (const e of part.querySelectorAll("time")) {
    const at = new Date(e.dateTime);
    const east = -at.getTimezoneOffset();
    const wall = new Date(at.getTime() + east * 60000).toISOString().slice(0, 19).replace("T", " ");
    e.textContent = `${wall} ${east < 0 ? "-" : "+"}${two(Math.abs(east) / 60)}:${two(Math.abs(east) % 60)}`;
  }
});

// Times that the reader types are in the same zone.
onInsert((part) => {
  const zone = Intl.DateTimeFormat().resolvedOptions().timeZone;
  if (!zone) return;
  for (const e of part.querySelectorAll("input[name=zone]")) e.value = zone;
  for (const e of part.querySelectorAll("[data-zone]")) e.textContent = zone;
});

// copy puts a text on the clipboard. Over plain HTTP, browsers offer only the older command.
async function copy(text) {
  if (navigator.clipboard) return navigator.clipboard.writeText(text);
  const supply = (event) => {
    event.clipboardData.setData("text/plain", text);
    event.preventDefault();
  };
  document.addEventListener("copy", supply);
  const copied = document.execCommand("copy");
  document.removeEventListener("copy", supply);
  if (!copied) throw new Error("the browser refused to copy");
}

// A copy button copies the value as it is stored, not as it is formatted.
onInsert((part) => {
  for (const button of part.querySelectorAll("[data-copy]")) button.hidden = false;
});
document.addEventListener("click", async (event) => {
  const button = event.target.closest("[data-copy]");
  if (!button) return;
  const bytes = Uint8Array.from(atob(button.dataset.copy), (c) => c.charCodeAt(0));
  try {
    await copy(new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytes));
    button.textContent = "Copied";
    setTimeout(() => (button.textContent = "Copy"), 2000);
  } catch {
    say("The browser does not allow copying. Select the value, or download it.");
  }
});

// The browser remembers whether lists hide their values. It keeps a cookie for at most 400 days.
const hideValues = document.getElementById("hide-values");
if (hideValues) hideValues.hidden = false;
hideValues?.addEventListener("click", () => {
  const hides = document.body.classList.toggle("hides-values");
  document.cookie = `kvorum-hides-values=1; Path=/; SameSite=Lax; Max-Age=${hides ? 400 * 86400 : 0}`;
  hideValues.textContent = hides ? "Show values" : "Hide values";
});

// The search finds while one types. If it fails for a temporary reason, the refresh loop repeats it.
let searching;
let searchFailed = false;
async function search() {
  searching?.abort();
  searching = new AbortController();
  searchFailed = false;
  const { signal } = searching;
  await new Promise((done) => setTimeout(done, 120));
  const url = "/keys?" + new URLSearchParams([...new FormData(document.querySelector("[data-find]"))].filter(([, value]) => value));
  const page = await fetch(url, { signal }).then(parse).catch(() => null);
  if (signal.aborted) return;
  searchFailed = !page || Boolean(page.querySelector(".retries"));
  if (!page) return say("The console did not answer, so the list does not match the search.");
  if (page.querySelector("[data-page=login]")) return location.assign(url);
  const found = document.getElementById("found");
  found.replaceChildren(...(page.getElementById("found") ?? page.getElementById("main")).childNodes);
  initialise(found);
  showTimeOf(page);
  say();
  history.replaceState(null, "", url);
}
document.addEventListener("input", ({ target: { form } }) => {
  if (form?.matches("[data-find]")) search();
});

// "/" goes to the search; j and k go through lists.
document.addEventListener("keydown", (event) => {
  if (event.ctrlKey || event.metaKey || event.altKey || event.target.closest("input, textarea, select")) return;
  if (event.key === "/") {
    event.preventDefault();
    const find = document.querySelector("[data-find] #prefix");
    if (find) find.select();
    else location.href = "/keys";
  }
  if (event.key === "j" || event.key === "k") {
    const names = [...document.querySelectorAll(".list a.name")];
    const at = names.indexOf(document.activeElement);
    names[event.key === "j" ? at + 1 : Math.max(at - 1, 0)]?.focus();
  }
});
