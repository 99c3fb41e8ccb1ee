// Submits forms in place, and protects what the visitor has typed. An answer that is not a redirect replaces the page's content, so
// the browser's history has no entry that would submit a form again.
"use strict";

const changingForm = "main form[method=post]:not(.login)";

// unsaved says that the form has input which was not applied yet.
let unsaved = false;
addEventListener("beforeunload", (event) => {
  if (unsaved) event.preventDefault();
});

// A draft is stored in the page's history entry, so that Back restores it. It includes the hidden fields that say which state the
// visitor started from, so a change that others make meanwhile is still a conflict. Passwords are never stored.
const visitor = () => document.querySelector(".who span")?.textContent ?? "";
const draftFields = (form) => [...form.querySelectorAll("input[name], textarea")].filter((e) => e.type !== "password" && e.name !== "form-id");
const isChoice = (e) => e.type === "checkbox" || e.type === "radio";
const draftName = (e) => (isChoice(e) ? `${e.name}=${e.value}` : e.name);

let saving;
function saveDraft(form) {
  clearTimeout(saving);
  const fields = history.state?.fields ?? {};
  for (const e of draftFields(form)) {
    if (e.type === "hidden") fields[e.name] ??= e.value;
    else fields[draftName(e)] = isChoice(e) ? e.checked : e.value;
  }
  history.replaceState({ visitor: visitor(), fields }, "");
}

function dropDraft() {
  clearTimeout(saving);
  unsaved = false;
  history.replaceState(null, "");
}

function restoreDraft(form) {
  for (const e of draftFields(form)) {
    const value = history.state.fields[draftName(e)];
    if (value !== undefined) e[isChoice(e) ? "checked" : "value"] = value;
  }
  unsaved = true;
}

// The draft waits for the first form, which may replace an error page much later. A reload discards it.
const reloaded = performance.getEntriesByType("navigation")[0]?.type === "reload";
if (history.state && (reloaded || history.state.visitor !== visitor())) dropDraft();
let restored = false;
onInsert(() => {
  const form = document.querySelector(changingForm);
  if (!form || restored) return;
  restored = true;
  if (history.state) restoreDraft(form);
});

for (const type of ["input", "change"]) {
  document.addEventListener(type, ({ target: { form } }) => {
    if (!form?.matches(changingForm)) return;
    unsaved = true;
    clearTimeout(saving);
    if (type === "change") saveDraft(form);
    else saving = setTimeout(saveDraft, 500, form);
  });
}

// A link within a form or its alert, such as Cancel, abandons it on purpose.
document.addEventListener("click", (event) => {
  if (event.target.closest(`${changingForm} a, main .alert a`) && !event.ctrlKey && !event.metaKey && !event.shiftKey) unsaved = false;
});

// send submits a form, and shows the answer. It reports whether the browser is leaving the page.
async function send(form, body) {
  const answer = await fetch(form.getAttribute("action"), { method: "POST", body });
  if (answer.redirected) {
    dropDraft();
    location.assign(answer.url);
    return true;
  }
  const page = await parse(answer);
  if (!page) throw new Error(`the answer with the status ${answer.status} is not a page`);
  show(page);
  say();
  for (const input of main().querySelectorAll("[type=password]")) input.value = body.get(input.name) ?? ""; // they are not sent back
  if (!document.querySelector(changingForm)) dropDraft();
  scrollTo(0, 0);
  main().focus({ preventScroll: true });
  return false;
}

function release(form) {
  form.ariaBusy = null;
  form.querySelector("[data-pressed]")?.removeAttribute("data-pressed");
}

document.addEventListener("submit", async (event) => {
  const form = event.target;
  if (!form.matches(changingForm)) return;
  event.preventDefault();
  if (form.ariaBusy) return;
  const body = new URLSearchParams(new FormData(form, event.submitter));
  if (body.toString().length > Number(form.dataset.maxBytes)) return say("The value is too large for the console. Use kvorum put.");
  form.ariaBusy = "true";
  event.submitter?.setAttribute("data-pressed", "");
  const leaving = await send(form, body).catch(() => say("The console did not answer. Your change may have taken effect: check before you retry."));
  if (!leaving) release(form);
});

// A page that comes back from the browser's cache after its form has succeeded would only repeat that submission.
addEventListener("pageshow", (event) => {
  if (event.persisted && document.querySelector("form[aria-busy]")) location.reload();
});

// The second click of a double click must not press a button of the answer to the first, such as "Save anyway".
document.addEventListener("click", (event) => {
  if (event.detail > 1 && event.target.closest("main form[method=post] button")) event.preventDefault();
});
