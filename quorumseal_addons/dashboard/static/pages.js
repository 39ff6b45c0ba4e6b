// SPDX-License-Identifier: Apache-2.0
// Keeps a page as new as the log, and copies commands.  Without it a page is the same, once loaded again.
"use strict";
(() => {
  const EVERY = 2000, AT_LEAST_EVERY = 60000, FOCUSABLE = "main :is(a, button)";
  const REST = 20; // so an open page takes a twentieth of the coordinator's time at most
  const root = document.documentElement, news = document.getElementById("news");
  let loaded = Date.now();

  const get = (address, type) => new Promise((done) => {
    const request = new XMLHttpRequest();
    request.responseType = type; // a document is parsed, never run
    request.timeout = 15000;
    request.onloadend = () => done(request.status === 200 ? request.response : null);
    request.open("GET", address);
    request.send();
  });

  const take = (page, size) => {
    const focused = [...document.querySelectorAll(FOCUSABLE)].indexOf(document.activeElement);
    for (const part of ["main", "footer"]) {
      const old = document.querySelector(part), newer = page.querySelector(part);
      if (!newer || newer.isEqualNode(old)) continue;
      old.replaceWith(document.importNode(newer, true));
      if (part === "main" && size !== root.dataset.size) news.textContent = "This page has news";
    }
    document.querySelectorAll(FOCUSABLE)[focused]?.focus({ preventScroll: true });
    root.dataset.size = page.documentElement.dataset.size;
    loaded = Date.now();
  };

  const look = async () => {
    news.textContent = "";
    const begun = Date.now(), size = document.hidden ? null : await get("/size", "text");
    if (size && (size !== root.dataset.size || Date.now() - loaded > AT_LEAST_EVERY)) {
      const page = await get(location.href, "document");
      if (page) take(page, size);
    }
    setTimeout(look, Math.max(EVERY, REST * (Date.now() - begun)));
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
  if (root.dataset.size !== "0") setTimeout(look, EVERY);
})();
