// Protects what the visitor has typed: from being lost, and from the browser's next user.
"use strict";

const changingForm = "main form[method=post]:not(.login)";

// unsaved says that the form has input which was not applied yet.
let unsaved = false;
addEventListener("beforeunload", (event) => {
  if (!unsaved) return;
  saveDraft();
  event.preventDefault();
});

// A draft is in the tab's storage, where a logout can erase it. The page's history entry has only its name, so that Back restores
// it. It includes the hidden fields that say which state the visitor started from, so a change that others make meanwhile is still
// a conflict. Passwords are never stored.
const draftKey = history.state?.draft ?? `draft-${Math.random()}`;
const draftFields = (form) => [...form.querySelectorAll("input[name], textarea")].filter((e) => e.type !== "password" && e.name !== "form-id");
const isChoice = (e) => e.type === "checkbox" || e.type === "radio";
const draftName = (e) => (isChoice(e) ? `${e.name}=${e.value}` : e.name);
const visitor = document.querySelector(".who span")?.textContent ?? "";

// withStorage returns undefined if the storage is full or blocked. Forms then work without drafts.
function withStorage(use) {
  try {
    return use(sessionStorage);
  } catch {
    return undefined;
  }
}

const storedDraft = () => withStorage((storage) => JSON.parse(storage.getItem(draftKey)));

let saving;
function saveDraft() {
  clearTimeout(saving);
  const form = document.querySelector(changingForm);
  if (!form) return;
  const fields = storedDraft() ?? {};
  for (const e of draftFields(form)) {
    if (e.type === "hidden") fields[e.name] ??= e.value;
    else fields[draftName(e)] = isChoice(e) ? e.checked : e.value;
  }
  if (!history.state) history.replaceState({ draft: draftKey }, "");
  const store = (storage) => {
    storage.setItem("visitor", visitor);
    storage.setItem(draftKey, JSON.stringify(fields));
    return true;
  };
  if (withStorage(store)) return;
  dropAllDrafts(); // to make room
  withStorage(store);
}

function dropDraft() {
  clearTimeout(saving);
  unsaved = false;
  withStorage((storage) => storage.removeItem(draftKey));
}

function dropAllDrafts() {
  withStorage((storage) => storage.clear());
}

function restoreDraft(form) {
  const fields = storedDraft();
  if (!fields) return;
  for (const e of draftFields(form)) {
    const value = fields[draftName(e)];
    if (value !== undefined) e[isChoice(e) ? "checked" : "value"] = value;
  }
  unsaved = true;
}

// The login page has no visitor, so it erases a user's drafts too.
if (withStorage((storage) => storage.getItem("visitor")) !== visitor) dropAllDrafts();
if (performance.getEntriesByType("navigation")[0]?.type === "reload") dropDraft();

// The draft waits for the first form, which may replace an error page much later.
let restored = false;
onInsert(() => {
  const form = document.querySelector(changingForm);
  if (!form || restored) return;
  restored = true;
  restoreDraft(form);
});

for (const type of ["input", "change"]) {
  document.addEventListener(type, ({ target: { form } }) => {
    if (!form?.matches(changingForm)) return;
    unsaved = true;
    clearTimeout(saving);
    if (type === "change") saveDraft();
    else saving = setTimeout(saveDraft, 500);
  });
}

// A link within a form or its alert, such as Cancel, abandons it on purpose.
document.addEventListener("click", (event) => {
  if (event.target.closest(`${changingForm} a, main .alert a`) && !event.ctrlKey && !event.metaKey && !event.shiftKey) unsaved = false;
});

// All tabs share one session. After a logout or another user's login, none keeps its page or its drafts. If a session has only
// expired, a form stays open, so that the same user can log in again and continue.
const tabs = new BroadcastChannel("visitor");
tabs.onmessage = ({ data: user }) => {
  if (!visitor || user === visitor) return;
  dropDraft();
  dropAllDrafts();
  main().replaceChildren();
  if (user) location.reload();
  else location.replace("/login?next=" + encodeURIComponent(location.pathname + location.search));
};
if (visitor) tabs.postMessage(visitor);
if (main().dataset.page === "login" && location.hash === "#logout") { // the redirect keeps the fragment of the logout's URL
  history.replaceState(null, "", location.pathname);
  tabs.postMessage("");
}
