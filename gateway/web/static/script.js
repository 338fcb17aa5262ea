// The pages work without this. It copies, shows what is new, and finds while one types.
"use strict";

document.addEventListener("click", async (event) => {
  const button = event.target.closest("[data-copy]");
  if (!button) return;
  const text = button.parentElement.querySelector("code");
  try {
    await navigator.clipboard.writeText(text.textContent);
    button.textContent = "Copied";
    setTimeout(() => { button.textContent = "Copy"; }, 2000);
  } catch { // Browsers have no clipboard for pages without TLS.
    getSelection().selectAllChildren(text);
  }
});

// A menu closes when one clicks beside it, opens a dialog from it, or presses Escape.
document.addEventListener("click", (event) => {
  for (const menu of document.querySelectorAll(".menu[open]")) {
    if (!menu.contains(event.target)) {
      menu.open = false;
    } else if (event.target.closest("[popovertarget]")) {
      menu.open = false;
      menu.querySelector("summary").focus(); // The dialog gives the focus back to where it was.
    }
  }
});
document.addEventListener("keydown", (event) => {
  const menu = document.querySelector(".menu[open]");
  if (event.key !== "Escape" || !menu || document.querySelector(":popover-open")) return;
  menu.open = false;
  menu.querySelector("summary").focus();
});

// dress shows what needs a script.
function dress(part) {
  for (const button of part.querySelectorAll("[data-copy]")) button.hidden = false;
}
dress(document);

async function load(address, headers) {
  const answer = await fetch(address, { headers: { Accept: "text/html", ...headers } });
  if (answer.status === 401) location.reload(); // the session has ended: this asks for a login
  if (!answer.ok) throw new Error(answer.status);
  return new DOMParser().parseFromString(await answer.text(), "text/html");
}

// A live part is loaded again when there is news, while somebody looks at it and is not in the middle of something.
const live = document.querySelector("[data-live]");
if (live) {
  const pause = 3000, burst = 5; // After some looks in a row there is one for each pause, however much happens.
  let news = false, loading = false, looked = -Infinity, polling, source;
  const busy = () => document.hidden || live.querySelector(":focus-visible, details[open], dialog[open], :popover-open") || !getSelection().isCollapsed;
  setInterval(async () => {
    if (!news || loading || busy() || performance.now() - looked < pause) return;
    news = false;
    loading = true;
    looked = Math.max(looked, performance.now() - burst * pause) + pause;
    let next;
    try {
      next = (await load(location.href, { "X-Atoll-Unattended": "1" })).querySelector("[data-live]"); // This keeps no session alive.
    } catch { // The node may be gone: the next try finds another one.
      setTimeout(() => { news = true; }, 1000);
    }
    document.querySelector("[data-stale]").hidden = Boolean(next);
    if (next && !busy()) {
      dress(next);
      live.replaceChildren(...next.childNodes);
    } else if (next) {
      news = true;
    }
    loading = false;
  }, 200);

  const poll = () => { polling ??= setInterval(() => { news = true; }, pause); };
  // A page that nobody looks at must not keep a connection: browsers have few for each server.
  const listen = () => {
    source?.close();
    if (document.hidden) return;
    source = new EventSource(live.dataset.live);
    source.onmessage = () => { news = true; };
    source.onerror = () => { if (source.readyState === EventSource.CLOSED) poll(); };
  };
  if (live.dataset.live) {
    listen();
    document.addEventListener("visibilitychange", listen); // which tells of all since the page was made
  } else {
    poll();
  }
}

const search = document.querySelector("[data-search]");
document.addEventListener("keydown", (event) => {
  if (event.key === "/" && !event.target.closest("input, select, textarea")) {
    event.preventDefault();
    search.focus();
  }
});
if (document.querySelector("[data-found]")) {
  let waiting;
  search.addEventListener("input", () => {
    clearTimeout(waiting);
    waiting = setTimeout(async () => {
      const text = search.value;
      const address = "./?search=" + encodeURIComponent(text);
      try {
        const next = await load(address);
        if (text !== search.value) return;
        dress(next);
        document.querySelector("[data-found]").replaceWith(next.querySelector("[data-found]"));
        history.replaceState(null, "", address); // so that it is there when one comes back
      } catch { // The button searches as well, and shows what is wrong.
      }
    }, 100);
  });
}

// An invitation has its code after the #, which browsers don't send.
const invitation = document.querySelector("[data-fragment]");
if (invitation) {
  const fill = () => { if (location.hash.startsWith("#atoll")) invitation.value = location.href; };
  fill();
  addEventListener("hashchange", fill);
}
