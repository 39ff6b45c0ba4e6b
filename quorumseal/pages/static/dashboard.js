// SPDX-License-Identifier: Apache-2.0
// Refreshes the page when the log changes, and adds copy buttons to commands. The dashboard also works without it.
"use strict";
(() => {
  const EVERY = 2000, AT_LEAST_EVERY = 60000, FOCUSABLE = "main :is(a, button)";
  const REST = 20; // Waiting 20 times as long as a refresh took limits the load that each open page causes.
  const root = document.documentElement, news = document.getElementById("news");
  let loaded = Date.now();

  const get = (address, type) => new Promise((done) => {
    const request = new XMLHttpRequest();
    request.responseType = type; // A "document" response is parsed, but its scripts never run.
    request.timeout = 15000;
    request.onloadend = () => done(request.status === 200 ? request.response : null);
    request.open("GET", address);
    request.send();
  });

  const update = (page, size) => {
    const focused = [...document.querySelectorAll(FOCUSABLE)].indexOf(document.activeElement);
    for (const part of ["main", "footer"]) {
      const old = document.querySelector(part), newer = page.querySelector(part);
      if (!newer || newer.isEqualNode(old)) continue;
      old.replaceWith(document.importNode(newer, true));
      if (part === "main" && size !== root.dataset.size) news.textContent = "This page was updated";
    }
    document.querySelectorAll(FOCUSABLE)[focused]?.focus({ preventScroll: true });
    root.dataset.size = page.documentElement.dataset.size;
    loaded = Date.now();
  };

  const poll = async () => {
    news.textContent = "";
    // A refresh would discard the dates that someone is entering.
    const isPaused = document.hidden || document.activeElement?.closest("main form");
    const begun = Date.now(), size = isPaused ? null : await get("/size", "text");
    if (size && (size !== root.dataset.size || Date.now() - loaded > AT_LEAST_EVERY)) {
      const page = await get(location.href, "document");
      if (page) update(page, size);
    }
    setTimeout(poll, Math.max(EVERY, REST * (Date.now() - begun)));
  };

  document.addEventListener("click", async (event) => {
    const button = event.target.closest(".command button");
    if (!button) return;
    await navigator.clipboard.writeText(button.previousElementSibling.textContent);
    button.classList.add("copied");
    news.textContent = "Copied";
    setTimeout(() => button.classList.remove("copied"), EVERY);
  });
  root.classList.toggle("can-copy", Boolean(navigator.clipboard));
  if (root.dataset.size !== "0") setTimeout(poll, EVERY);
})();
