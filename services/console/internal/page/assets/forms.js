// Submits forms in place. An answer that is not a redirect replaces the page's content, so the browser's history has no entry that
// would submit a form again.
"use strict";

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
