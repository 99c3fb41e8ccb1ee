// The refresh loop. It keeps a live page current, or says why the page is not. Any other page says when it was read, and the
// loop only adds the news of an outage.
"use strict";

const refreshEvery = 2000;
const followEvery = 1000; // for the list of changes
const changesMax = 1000;
const loggedOutEvery = 60000; // the cluster logs each attempt without a login
const answerTimeout = 10000; // twice the time that the console gives a page

const isLive = () => "live" in main().dataset;

// mark says how current a live page is. Without a state, the line has only the time at which the content was read.
function mark(state) {
  const line = document.getElementById("freshness");
  line.firstChild.textContent = state ? `${state}, as of ` : "as of ";
  line.classList.toggle("behind", Boolean(state) && state !== "live");
}

// outdated says why the page is not current. Without a reason, it removes the last one.
function outdated(reason) {
  const lost = document.getElementById("lost");
  const text = reason ? `${reason}. This page may be out of date.` : "";
  if (lost.textContent !== text) lost.textContent = text; // a screen reader announces each change
  lost.hidden = !reason;
  document.body.classList.toggle("outdated", Boolean(reason));
  if (!reason) return;
  mark("not current");
  const verdict = document.querySelector("[data-page=overview] .verdict");
  if (!verdict) return;
  verdict.textContent = "The cluster's health is unknown.";
  verdict.className = "verdict bad";
}

// identity names a link or button by its row and its action, so that the focus never moves to another row or action.
function identity(e) {
  return JSON.stringify([e.closest("[data-row]")?.dataset.row, e.dataset.action, e.getAttribute("href"), e.className]);
}

// waitsForReader reports whether the content must stay as it is, because the reader is selecting or clicking in it.
function waitsForReader() {
  const selection = getSelection();
  const selected = !selection.isCollapsed && selection.containsNode(main(), true);
  if (selected) mark("paused while text is selected");
  return selected || main().matches(":active");
}

// renew replaces the content, unless the reader is using it. A new verdict is always shown.
function renew(page) {
  const verdictOf = (root) => root.querySelector(".verdict")?.textContent;
  if (verdictOf(page) === verdictOf(document)) {
    if (main().querySelector(".search:focus-within")) return mark("paused while you type");
    if (waitsForReader()) return;
  }
  const focused = main().contains(document.activeElement) && identity(document.activeElement);
  show(page);
  if (focused) {
    const same = [...main().querySelectorAll("a, button, [tabindex]")].find((e) => identity(e) === focused);
    (same ?? main()).focus({ preventScroll: true });
  }
  mark(isLive() ? "live" : "");
}

// follow adds new changes to the top of their list. While it waits for the reader, the next round asks for the same changes.
function follow(list, page) {
  if (waitsForReader()) return;
  const more = page.getElementById("changes");
  list.dataset.follow = more.dataset.follow;
  initialise(more);
  if (more.children.length) document.getElementById("quiet")?.remove();
  list.prepend(...more.children);
  if (list.children.length > changesMax) {
    while (list.children.length > changesMax || !list.lastElementChild.dataset.older) list.lastElementChild.remove();
    const cut = document.getElementById("cut");
    cut.querySelector("a").href = list.lastElementChild.dataset.older;
    cut.hidden = false;
  }
  showTimeOf(page);
  mark("live");
}

// refresh does one round, and returns the time until the next.
async function refresh() {
  const live = isLive();
  const list = live ? document.getElementById("changes") : null;
  const url = list?.dataset.follow ?? (live ? location.href : "/status");
  const answer = await fetch(url, { headers: { "Console-Renews": "1" }, signal: AbortSignal.timeout(answerTimeout) });
  if (answer.status === 401) {
    if (!main().querySelector("form[method=post]")) location.reload(); // to the login
    outdated("You are logged out: log in again in another tab");
    return loggedOutEvery;
  }
  const page = await parse(answer);
  if (!page) throw new Error(`the answer with the status ${answer.status} is not a page`);
  const members = page.querySelector(".members");
  document.querySelector(".members")?.remove();
  if (members) document.querySelector(".brand").append(members);
  const outage = answer.status === 503 || answer.status === 504;
  if (outage && !(live && main().dataset.page === "trouble")) {
    outdated(page.querySelector("h1").textContent);
    return refreshEvery;
  }
  outdated();
  if (searchFailed) search();
  if (!live) mark();
  else if (list && page.getElementById("changes")) follow(list, page);
  else renew(page);
  return list ? followEvery : refreshEvery;
}

// pause waits, but only until the tab is shown or hidden.
function pause(ms) {
  return new Promise((done) => {
    const timer = setTimeout(done, ms);
    document.onvisibilitychange = () => done(clearTimeout(timer));
  });
}

async function keepCurrent() {
  if (isLive()) mark("live");
  for (let wait = followEvery; ; ) {
    await pause(wait);
    if (document.hidden) {
      if (isLive()) mark("paused");
      continue;
    }
    wait = await refresh().catch(() => {
      document.querySelector(".members")?.remove();
      outdated("The console does not answer");
      return refreshEvery;
    });
  }
}
if (main().dataset.page !== "login") keepCurrent();
