// Renews parts of pages by getting the same page again, and lets remaining times tick.
// Everything else works without it.
"use strict";

const lost = document.getElementById("lost");

// getPage fetches a page of this console. What it cannot get, it says in the banner.
async function getPage(url, signal) {
  try {
    const answer = await fetch(url, { headers: { "Console-Renews": "1" }, signal });
    if (answer.status === 401) {
      location.reload(); // to the login
      return null;
    }
    const page = new DOMParser().parseFromString(await answer.text(), "text/html");
    lost.hidden = true;
    return page;
  } catch (error) {
    if (error.name !== "AbortError") {
      lost.textContent = "The console is unreachable, so this page may be out of date. Retrying.";
      lost.hidden = false;
    }
    return null;
  }
}

// replace puts a part of another page in the place of the same part of this one. The focus
// stays on the link that had it.
function replace(old, part) {
  if (!old || !part || old.innerHTML === part.innerHTML) return;
  const selected = getSelection(); // somebody is about to copy it
  if (!selected.isCollapsed && old.contains(selected.anchorNode)) return;
  const focus = old.contains(document.activeElement) ? document.activeElement.getAttribute("href") : null;
  old.replaceWith(part);
  if (focus) part.querySelector(`[href="${CSS.escape(focus)}"]`)?.focus();
}

async function renew() {
  const part = document.querySelector("[data-renew]");
  if (!part) return;
  if (!document.hidden) {
    const page = await getPage(location.href);
    if (page) {
      replace(document.querySelector(".brand"), page.querySelector(".brand"));
      replace(document.getElementById("main"), page.getElementById("main"));
      document.title = page.title;
    }
  }
  setTimeout(renew, Number(part.dataset.renew));
}
renew();

// Remaining times tick from when they came.
const came = performance.now();
function left(ms) {
  const s = Math.max(0, ms / 1000);
  if (s < 10) return s.toFixed(1) + "s";
  if (s < 60) return Math.round(s) + "s";
  const two = (n) => String(Math.floor(n)).padStart(2, "0");
  if (s < 3600) return Math.floor(s / 60) + "m " + two(s % 60) + "s";
  if (s < 86400) return Math.floor(s / 3600) + "h " + two((s % 3600) / 60) + "m";
  return Math.floor(s / 86400) + "d " + Math.floor((s % 86400) / 3600) + "h";
}
function tick() {
  for (const e of document.querySelectorAll("[data-left]")) {
    e.dataset.until ??= performance.now() + Number(e.dataset.left);
    e.textContent = left(e.dataset.until - performance.now());
  }
}
if (document.querySelector("[data-left]")) setInterval(tick, 100);

// Times are those of the reader's clock.
function localTimes(part) {
  for (const e of part.querySelectorAll("time")) {
    const at = new Date(e.dateTime);
    const today = at.toDateString() === new Date().toDateString() && !("date" in e.dataset);
    e.textContent = today ? at.toLocaleTimeString() : at.toLocaleString([], { timeZoneName: "short" });
  }
}
localTimes(document);

// Times that the reader types are in the same zone.
const zone = Intl.DateTimeFormat().resolvedOptions().timeZone;
if (zone) {
  for (const e of document.querySelectorAll("input[name=zone]")) e.value = zone;
  for (const e of document.querySelectorAll("[data-zone]")) e.textContent = zone;
}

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
for (const button of document.querySelectorAll("[data-copy]")) {
  button.hidden = false;
  button.addEventListener("click", async () => {
    const bytes = Uint8Array.from(atob(button.dataset.copy), (c) => c.charCodeAt(0));
    try {
      await copy(new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytes));
      button.textContent = "Copied";
      setTimeout(() => (button.textContent = "Copy"), 2000);
    } catch {
      say("The browser does not allow copying. Select the value, or download it.");
    }
  });
}

// The browser remembers whether lists hide their values. It keeps a cookie for at most 400 days.
const hideValues = document.getElementById("hide-values");
if (hideValues) hideValues.hidden = false;
hideValues?.addEventListener("click", () => {
  const hides = document.body.classList.toggle("hides-values");
  document.cookie = `kvorum-hides-values=1; Path=/; SameSite=Lax; Max-Age=${hides ? 400 * 86400 : 0}`;
  hideValues.textContent = hides ? "Show values" : "Hide values";
});

// The search finds while one types.
const find = document.querySelector("[data-find]");
let searching;
find?.form.addEventListener("input", async () => {
  searching?.abort();
  searching = new AbortController();
  const { signal } = searching;
  await new Promise((done) => setTimeout(done, 120));
  if (signal.aborted) return;
  const url = "/keys?" + new URLSearchParams([...new FormData(find.form)].filter(([, value]) => value));
  const page = await getPage(url, signal);
  if (!page || signal.aborted) return;
  const found = page.getElementById("found") ?? page.getElementById("main");
  found.id = "found";
  replace(document.getElementById("found"), found);
  history.replaceState(null, "", url);
});

// say shows a problem without leaving the page.
function say(text) {
  lost.textContent = text;
  lost.hidden = false;
  lost.scrollIntoView({ block: "nearest" });
}

// What the console cannot send back stays in the browser: passwords, and a form above its limit.
document.addEventListener("submit", async (event) => {
  const form = event.target;
  const body = new URLSearchParams(new FormData(form, event.submitter));
  if (body.toString().replaceAll("%0A", "%0D%0A").length > Number(form.dataset.maxBytes)) {
    event.preventDefault();
    return say("The value is too large for the console. Use kvorum put.");
  }
  if (!form.matches(".fields:has([type=password])")) return;
  event.preventDefault();
  if (form.ariaBusy) return;
  form.ariaBusy = "true";
  try {
    const answer = await fetch(form.action, { method: "POST", body });
    if (answer.redirected) return location.assign(answer.url);
    const main = new DOMParser().parseFromString(await answer.text(), "text/html").getElementById("main");
    for (const input of main.querySelectorAll("[type=password]")) input.value = body.get(input.name) ?? "";
    document.getElementById("main").replaceWith(main);
    lost.hidden = true;
    main.focus();
  } catch {
    say("The console did not answer. Your change may have taken effect: check before you retry.");
  } finally {
    form.ariaBusy = null;
  }
});

// "/" goes to the search; j and k go through lists.
document.addEventListener("keydown", (event) => {
  if (event.ctrlKey || event.metaKey || event.altKey || event.target.closest("input, textarea, select")) return;
  if (event.key === "/") {
    event.preventDefault();
    if (find) find.select();
    else location.href = "/keys";
  }
  if (event.key === "j" || event.key === "k") {
    const names = [...document.querySelectorAll(".list a.name")];
    const at = names.indexOf(document.activeElement);
    names[event.key === "j" ? at + 1 : Math.max(at - 1, 0)]?.focus();
  }
});

// Changes are added as they come.
async function follow() {
  const list = document.getElementById("changes");
  if (!list) return;
  if (!document.hidden) {
    const page = await getPage(list.dataset.follow);
    const more = page?.getElementById("changes");
    if (more) {
      list.dataset.follow = more.dataset.follow;
      localTimes(more);
      if (more.children.length) document.getElementById("quiet")?.remove();
      list.prepend(...more.children);
      while (list.children.length > 1000) list.lastElementChild.remove();
    } else if (page) {
      lost.textContent = page.querySelector("h1")?.textContent + ". Changes will appear after recovery.";
      lost.hidden = false;
    }
  }
  setTimeout(follow, 1000);
}
setTimeout(follow, 1000);
